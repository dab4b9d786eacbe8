"""Message encryption, including interoperability with an independent HPKE implementation."""

from __future__ import annotations

import json
from itertools import product
from pathlib import Path

import pytest

from coopnode.protocol.crypto import encryption
from coopnode.protocol.errors import RejectionReason
from tests.conformance.reference import hpke
from tests.protocol.builders import COOP, derive_bytes, make_member, raises_rejection

pytestmark = pytest.mark.quick


VECTORS = Path(__file__).parents[3].parent / "shared" / "vectors" / "hpke-rfc9180"
ANNA, BERT, CLEO = (make_member(number).member_id for number in (1, 2, 3))
CONTENT_KEY = derive_bytes("content key")
RECIPIENT_KEY = derive_bytes("mail key")
MESSAGE_ID = derive_bytes("letter")
RECIPIENT_PUBLIC_KEY = encryption.derive_encryption_public_key(RECIPIENT_KEY)
INFO = encryption.build_hpke_info(COOP, ANNA, BERT, MESSAGE_ID)


def test_wrapped_key_unwraps_only_with_recipient_key() -> None:
    wrapped = encryption.wrap_key(CONTENT_KEY, RECIPIENT_PUBLIC_KEY, INFO)
    assert len(wrapped) == encryption.WRAPPED_BYTES
    assert encryption.unwrap_key(wrapped, RECIPIENT_KEY, INFO) == CONTENT_KEY
    with raises_rejection(RejectionReason.DECRYPTION_FAILED):
        encryption.unwrap_key(wrapped, derive_bytes("another mail key"), INFO)


def test_wrapped_key_is_bound_to_coop_parties_and_message() -> None:
    wrapped = encryption.wrap_key(CONTENT_KEY, RECIPIENT_PUBLIC_KEY, INFO)
    contexts = product(
        (COOP, derive_bytes("co-op 2")), (ANNA, CLEO), (BERT, CLEO), (MESSAGE_ID, derive_bytes("letter 2"))
    )
    others = [encryption.build_hpke_info(*parts) for parts in contexts if parts != (COOP, ANNA, BERT, MESSAGE_ID)]
    assert len(others) == 15
    for other in others:
        with raises_rejection(RejectionReason.DECRYPTION_FAILED):
            encryption.unwrap_key(wrapped, RECIPIENT_KEY, other)


def test_key_wrapping_is_randomized() -> None:
    assert encryption.wrap_key(CONTENT_KEY, RECIPIENT_PUBLIC_KEY, INFO) != encryption.wrap_key(
        CONTENT_KEY, RECIPIENT_PUBLIC_KEY, INFO
    )


@pytest.mark.parametrize("point", [bytes(32), b"\x01" + bytes(31), bytes(31)], ids=["zero", "one", "short"])
def test_wrapping_rejects_low_order_or_malformed_public_key(point: bytes) -> None:
    with raises_rejection(RejectionReason.BAD_KEY):
        encryption.wrap_key(CONTENT_KEY, point, INFO)


def test_corrupted_ciphertext_fails_to_decrypt() -> None:
    wrapped = encryption.wrap_key(CONTENT_KEY, RECIPIENT_PUBLIC_KEY, INFO)
    ciphertext = encryption.encrypt_content(b"hello", MESSAGE_ID, CONTENT_KEY)
    assert encryption.decrypt_content(ciphertext, MESSAGE_ID, CONTENT_KEY) == b"hello"
    for bad in (bytes(32) + wrapped[32:], wrapped[:-1], wrapped[:10], bytes(80)):
        with raises_rejection(RejectionReason.DECRYPTION_FAILED):
            encryption.unwrap_key(bad, RECIPIENT_KEY, INFO)
    for candidate, message_id, key in (
        (ciphertext[:-1], MESSAGE_ID, CONTENT_KEY),
        (ciphertext, CONTENT_KEY, CONTENT_KEY),
        (ciphertext, MESSAGE_ID, MESSAGE_ID),
        (b"", MESSAGE_ID, CONTENT_KEY),
    ):
        with raises_rejection(RejectionReason.DECRYPTION_FAILED):
            encryption.decrypt_content(candidate, message_id, key)


def test_interoperates_with_reference_hpke() -> None:
    assert hpke.unseal(encryption.wrap_key(CONTENT_KEY, RECIPIENT_PUBLIC_KEY, INFO), RECIPIENT_KEY, INFO) == CONTENT_KEY
    assert (
        encryption.unwrap_key(
            hpke.seal(CONTENT_KEY, RECIPIENT_PUBLIC_KEY, INFO, derive_bytes("short-lived")), RECIPIENT_KEY, INFO
        )
        == CONTENT_KEY
    )


@pytest.mark.skipif(
    not VECTORS.is_dir(), reason="shared: the RFC 9180 vectors are not available next to the repository"
)
def test_reference_hpke_matches_rfc_9180_vectors() -> None:
    vectors = json.loads((VECTORS / "base-x25519.json").read_bytes())
    (vector,) = [
        row for row in vectors if (row["mode"], row["kem_id"], row["kdf_id"], row["aead_id"]) == (0, 0x20, 1, 3)
    ]
    fields = {name: bytes.fromhex(value) for name, value in vector.items() if type(value) is str}
    first = {name: bytes.fromhex(value) for name, value in vector["encryptions"][0].items()}
    key, nonce = hpke.key_schedule(fields["skEm"], fields["pkRm"], fields["enc"], fields["pkRm"], fields["info"])
    assert (key, nonce) == (fields["key"], fields["base_nonce"])
    encrypted = hpke.seal(first["pt"], fields["pkRm"], fields["info"], fields["skEm"], first["aad"])
    assert encrypted == fields["enc"] + first["ct"]
    assert hpke.unseal(encrypted, fields["skRm"], fields["info"], first["aad"]) == first["pt"]
