"""Creditor references (ISO 11649), which tie a bank transfer to an order.

The reference is part of the signed quote. `OrderTable.list_by_payment_reference` finds the order again.
"""

from __future__ import annotations

import hashlib
import re
from string import ascii_uppercase

_ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
"""Crockford's Base32, which omits the letters that are misread when typed from paper."""
_BODY_CHARS = 12
_LETTER_VALUES = {ord(letter): str(value) for value, letter in enumerate(ascii_uppercase, 10)}
_REFERENCE = re.compile(rf"(?=(RF[0-9]{{2}}[{_ALPHABET}]{{{_BODY_CHARS}}}))")


def derive_payment_reference(thread_id: bytes) -> str:
    """Return an order's reference: RF, two check digits and 12 characters.

    The buyer chooses the order's ID, so it is hashed: taking over another order's reference needs 2**60 attempts.
    """
    from stdnum.iso7064 import mod_97_10

    digest = hashlib.sha256(b"coopnode/payment-reference/v1\0" + thread_id).digest()
    body = "".join(_ALPHABET[byte % len(_ALPHABET)] for byte in digest[:_BODY_CHARS])
    return f"RF{mod_97_10.calc_check_digits(f'{body}RF')}{body}"


def find_payment_references(text: str) -> list[str]:
    """Return the order references with valid check digits in a transfer's remittance text.

    Case, spaces and punctuation are ignored, since banks wrap lines anywhere.
    """
    candidates = _REFERENCE.findall(re.sub("[^0-9A-Z]", "", text.upper()))
    return [reference for reference in dict.fromkeys(candidates) if _has_valid_check_digits(reference)]


def _has_valid_check_digits(reference: str) -> bool:
    """Check ISO 7064 MOD 97-10. Far faster than `stdnum`, which matters for statements with thousands of lines."""
    return int((reference[4:] + reference[:4]).translate(_LETTER_VALUES)) % 97 == 1
