"""Signed objects with domain separation.

A signed object is `signature (64 bytes) || body`. The signature covers `"coopnode/<domain>/v1" || 0x00 || co-op ID (32
bytes) || body`, so it cannot be reused for another object type or co-op. Hashing and verification use the received
bytes and never re-encode them. See protocol/spec/core.md §2.4.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable

from msgspec import Struct

from coopnode.protocol.crypto import keys
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason

COOP_ID_BYTES = 32
NO_COOP = bytes(COOP_ID_BYTES)
"""Placeholder co-op ID for signing key changes, since a member's identity belongs to no co-op."""


class SignedObject(Struct, frozen=True):
    """A body and its signature. Check the signature with `verify_object`."""

    signature: bytes
    body: bytes

    @property
    def object_id(self) -> bytes:
        """SHA-256 of the body (32 bytes), which is independent of the signature."""
        return hashlib.sha256(self.body).digest()

    def to_bytes(self) -> bytes:
        """Return the wire encoding."""
        return self.signature + self.body


def parse_signed_object(data: bytes, max_body_bytes: int) -> SignedObject:
    """Split data into signature and body. Raises ProtocolError (truncated, too_large)."""
    if len(data) <= keys.SIGNATURE_BYTES:
        raise ProtocolError(RejectionReason.TRUNCATED, "a signed object must be longer than its signature")
    if len(data) > keys.SIGNATURE_BYTES + max_body_bytes:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"a body may have at most {max_body_bytes} bytes")
    return SignedObject(data[: keys.SIGNATURE_BYTES], data[keys.SIGNATURE_BYTES :])


def build_signing_input(domain: str, coop_id: bytes, body: bytes) -> bytes:
    """Return the bytes covered by a signature."""
    if len(coop_id) != COOP_ID_BYTES:
        raise InternalError("a co-op ID must be 32 bytes long")
    return b"coopnode/" + domain.encode() + b"/v1\0" + coop_id + body


def sign_object(domain: str, coop_id: bytes, body: bytes, seed: bytes) -> SignedObject:
    """Sign `body` for the given domain and co-op."""
    return SignedObject(keys.sign(seed, build_signing_input(domain, coop_id, body)), body)


def verify_object(signed: SignedObject, domain: str, coop_id: bytes, public_key: bytes) -> None:
    """Verify the signature for the given domain and co-op. Raises ProtocolError (bad_key, bad_signature)."""
    keys.verify_signature(public_key, signed.signature, build_signing_input(domain, coop_id, signed.body))


def rank_conflicting(objects: Iterable[bytes]) -> list[bytes]:
    """Return the distinct ones of an author's conflicting signed objects by ascending ID. The first one wins."""
    return sorted(set(objects), key=lambda data: parse_signed_object(data, len(data)).object_id)
