"""Ed25519 with consistent verification across implementations.

RFC 8032 leaves edge cases open and libraries differ on them. We first require S < L, y < p for A and R, and that
neither point has low order; the library then checks the cofactorless equation. Other implementations must apply these
checks in the same order. See protocol/spec/core.md §2.3.
"""

from __future__ import annotations

import hashlib
from functools import lru_cache

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason

PUBLIC_KEY_BYTES = 32
SIGNATURE_BYTES = 64
SEED_BYTES = 32

FIELD_PRIME = 2**255 - 19
GROUP_ORDER = 2**252 + 27742317777372353535851937790883648493

# The y coordinates of the eight points of order 1, 2, 4 and 8 (RFC 7748, section 7). The sign bit is masked before
# comparing.
_ORDER_8_Y = 2707385501144840649318225287225658788936804267575313519463743609750303402022
LOW_ORDER_Y = frozenset({0, 1, FIELD_PRIME - 1, _ORDER_8_Y, FIELD_PRIME - _ORDER_8_Y})


def check_point(encoded: bytes) -> None:
    """Raise ProtocolError (bad_key) for a non-canonical or low-order point."""
    if len(encoded) != PUBLIC_KEY_BYTES:
        raise ProtocolError(RejectionReason.BAD_KEY, "a key must be 32 bytes long")
    y = int.from_bytes(encoded, "little") & ((1 << 255) - 1)
    if y >= FIELD_PRIME:
        raise ProtocolError(RejectionReason.BAD_KEY, "the key is not in canonical form")
    if y in LOW_ORDER_Y:
        raise ProtocolError(RejectionReason.BAD_KEY, "the key is a point of low order")


def verify_signature(public_key: bytes, signature: bytes, message: bytes) -> None:
    """Verify an Ed25519 signature. Raises ProtocolError (bad_key, bad_signature)."""
    key = _load_public_key(public_key)
    if len(signature) != SIGNATURE_BYTES:
        raise ProtocolError(RejectionReason.BAD_SIGNATURE, "a signature must be 64 bytes long")
    if int.from_bytes(signature[32:], "little") >= GROUP_ORDER:
        raise ProtocolError(RejectionReason.BAD_SIGNATURE, "the signature's S is not in canonical form")
    try:
        check_point(signature[:32])
        key.verify(signature, message)
    except ProtocolError as error:
        raise ProtocolError(
            RejectionReason.BAD_SIGNATURE, "the signature's R is non-canonical or of low order"
        ) from error
    except InvalidSignature as error:
        raise ProtocolError(RejectionReason.BAD_SIGNATURE, "the signature does not match the data") from error


def sign(seed: bytes, message: bytes) -> bytes:
    """Sign `message` with the 32-byte private key `seed`."""
    return _load_private_key(seed).sign(message)


def derive_public_key(seed: bytes) -> bytes:
    """Return the 32-byte public key for `seed`."""
    return _load_private_key(seed).public_key().public_bytes_raw()


def compute_key_id(public: bytes) -> bytes:
    """Return the short ID of a public key: the first 8 bytes of its SHA-256."""
    return hashlib.sha256(public).digest()[:8]


@lru_cache(maxsize=16)
def _load_private_key(seed: bytes) -> Ed25519PrivateKey:
    # Cached because deriving the public half takes as long as signing.
    if len(seed) != SEED_BYTES:
        raise InternalError("an Ed25519 seed must be 32 bytes long")
    return Ed25519PrivateKey.from_private_bytes(seed)


@lru_cache(maxsize=16_384)
def _load_public_key(public: bytes) -> Ed25519PublicKey:
    # Cached because members sign many objects and the point check is expensive.
    check_point(public)
    return Ed25519PublicKey.from_public_bytes(public)
