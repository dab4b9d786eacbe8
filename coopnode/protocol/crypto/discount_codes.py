"""Hide a discount code's terms from everyone who does not know the code. See protocol/spec/orders.md, section 11.1."""

from __future__ import annotations

import hashlib

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

NONCE_BYTES = 12


def normalize_code(text: str) -> str:
    """Return a code in capitals and without white space."""
    return "".join(text.split()).upper()


def derive_code_key(code: str, seller_id: bytes) -> bytes:
    """Return the key of a seller's code. It takes about 50 ms and 16 MB, to slow down guessing."""
    password = normalize_code(code).encode(errors="replace")
    salt = b"coopnode discount code" + seller_id
    return hashlib.scrypt(password, salt=salt, n=2**14, r=8, p=1, dklen=32)


def encrypt_terms(key: bytes, terms: bytes, nonce: bytes) -> bytes:
    """Return the field `encrypted` of a code's record. The nonce must be random."""
    return nonce + ChaCha20Poly1305(key).encrypt(nonce, terms, None)


def decrypt_terms(key: bytes, encrypted: bytes) -> bytes:
    """Return the encoded terms. Raises ValueError unless they were encrypted under this key."""
    try:
        return ChaCha20Poly1305(key).decrypt(encrypted[:NONCE_BYTES], encrypted[NONCE_BYTES:], None)
    except InvalidTag:
        raise ValueError("wrong key") from None
