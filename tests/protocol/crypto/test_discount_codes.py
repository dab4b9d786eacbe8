"""The encryption of a discount code's terms."""

from __future__ import annotations

import pytest

from coopnode.protocol.crypto.discount_codes import decrypt_terms, derive_code_key, encrypt_terms

pytestmark = pytest.mark.quick


def test_terms_open_only_for_the_same_code_and_seller() -> None:
    encrypted = encrypt_terms(derive_code_key("SPRING", bytes(20)), b"terms", bytes(12))
    assert decrypt_terms(derive_code_key(" Spring ", bytes(20)), encrypted) == b"terms"
    for code, seller_id in (("WINTER", bytes(20)), ("SPRING", b"x" * 20)):
        with pytest.raises(ValueError, match="wrong key"):
            decrypt_terms(derive_code_key(code, seller_id), encrypted)
