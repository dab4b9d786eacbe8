"""Verify each Ed25519 signature once per test process.

The nodes of an in-process co-op all verify the same signatures, which takes a fifth of such a test's time. Only
OpenSSL's successful results are remembered; coopnode's own checks of keys and signatures run every time.
"""

from __future__ import annotations

import hashlib

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey


class CachingPublicKey:
    """Stands in for `Ed25519PublicKey` in `coopnode.protocol.crypto.keys`."""

    def __init__(self, key: Ed25519PublicKey) -> None:
        self._key = key
        self._valid: set[tuple[bytes, bytes]] = set()

    @classmethod
    def from_public_bytes(cls, data: bytes) -> CachingPublicKey:
        """Load a 32-byte public key."""
        return cls(Ed25519PublicKey.from_public_bytes(data))

    def verify(self, signature: bytes, message: bytes) -> None:
        """Raise InvalidSignature unless `signature` is this key's signature of `message`."""
        entry = bytes(signature), hashlib.sha256(message).digest()
        if entry not in self._valid:
            self._key.verify(signature, message)
            self._valid.add(entry)
