"""The prime-order subgroup of Ed25519, on top of libsodium.

A point is its 32-byte encoding (RFC 8032 §5.1.2). A scalar is an `int`, encoded as 32 little-endian bytes. libsodium
refuses the scalar 0 and the identity; this module supports both, because an attacker can make them occur in sums.
"""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Iterable
from functools import cache, reduce
from typing import Any

from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason

GROUP_NAME = "Ed25519"
ORDER = 2**252 + 27742317777372353535851937790883648493
POINT_BYTES = 32
SCALAR_BYTES = 32
SEED_BYTES = 32
IDENTITY = b"\x01" + bytes(31)
GENERATOR = b"\x58" + b"\x66" * 31


@cache
def _load_sodium() -> Any:
    """Import PyNaCl on first use, since most processes never see a secret ballot."""
    from nacl import bindings

    return bindings


def check_point(point: bytes) -> None:
    """Raise ProtocolError (bad_key) unless `point` is canonical and of prime order, which excludes the identity."""
    if len(point) != POINT_BYTES or not _load_sodium().crypto_core_ed25519_is_valid_point(point):
        raise _point_error(point)


def multiply(scalar: int, point: bytes = GENERATOR) -> bytes:
    """Return `scalar` times `point`. Raises ProtocolError (bad_key) unless the point is the identity or valid.

    libsodium validates the point as part of the multiplication, so calling `check_point` too would add half the cost.
    """
    scalar %= ORDER
    if point == IDENTITY:
        return IDENTITY
    if scalar == 0:
        check_point(point)
        return IDENTITY
    product: bytes
    if point == GENERATOR:
        product = _load_sodium().crypto_scalarmult_ed25519_base_noclamp(encode_scalar(scalar))
        return product
    try:
        product = _load_sodium().crypto_scalarmult_ed25519_noclamp(encode_scalar(scalar), point)
    except RuntimeError as error:
        raise _point_error(point) from error
    return product


def add(first: bytes, second: bytes) -> bytes:
    """Return the sum of two points that are known to be in the group."""
    if first == IDENTITY:
        return second
    if second == IDENTITY:
        return first
    total: bytes = _load_sodium().crypto_core_ed25519_add(first, second)
    return total


def add_all(points: Iterable[bytes]) -> bytes:
    """Return the sum of points that are known to be in the group; the identity if there are none."""
    return reduce(add, points, IDENTITY)


def subtract(first: bytes, second: bytes) -> bytes:
    """Return the difference of two points that are known to be in the group."""
    difference: bytes = _load_sodium().crypto_core_ed25519_sub(first, second)
    return difference


def encode_scalar(scalar: int) -> bytes:
    """Return the canonical encoding of `scalar` modulo the group order."""
    return (scalar % ORDER).to_bytes(SCALAR_BYTES, "little")


def decode_scalar(data: bytes) -> int:
    """Decode 32 bytes. Raises ProtocolError (not_canonical) unless the value is below the group order."""
    scalar = int.from_bytes(data, "little")
    if scalar >= ORDER:
        raise ProtocolError(RejectionReason.NOT_CANONICAL, "a scalar is not reduced modulo the group order")
    return scalar


def derive_scalar(seed: bytes, label: str) -> int:
    """Derive a uniform scalar from a secret seed. Different labels give independent scalars."""
    if len(seed) != SEED_BYTES:
        raise InternalError(f"a seed has {SEED_BYTES} bytes, not {len(seed)}")
    return int.from_bytes(hmac.digest(seed, label.encode(), "sha512"), "little") % ORDER


def hash_to_scalar(text: str) -> int:
    """Return the SHA-256 of `text` as a big-endian number modulo the group order, as Belenios computes challenges."""
    return int.from_bytes(hashlib.sha256(text.encode()).digest(), "big") % ORDER


def format_points(*points: bytes) -> str:
    """Write points as Belenios does in hashes and JSON: big-endian hex, separated by commas."""
    return ",".join([point[::-1].hex() for point in points])


def _point_error(point: bytes) -> ProtocolError:
    return ProtocolError(RejectionReason.BAD_KEY, f"{point[:POINT_BYTES].hex()} is not a point of prime order")
