"""The members and strangers whom the checks play (core.md §3)."""

from __future__ import annotations

import os
import time
from copy import copy
from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from tests.conformance.reference.encoding import ZERO_HASH, encode_canonical, sha256, signing_input

Fields = dict[str, Any]
DAY_MS = 86_400_000


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def get_id(signed: bytes) -> bytes:
    return sha256(signed[64:])


def corrupt(data: bytes) -> bytes:
    """Flip a bit of the first byte, which in a signed object is part of the signature."""
    return bytes([data[0] ^ 1]) + data[1:]


class Member:
    """An identity with its secret keys. It is a stranger until a block admits it."""

    def __init__(self, coop_id: bytes) -> None:
        self.coop_id = coop_id
        self.log: list[bytes] = []
        self.decryption_key = os.urandom(32)
        self.instance = os.urandom(8)
        self._rotation_key = Ed25519PrivateKey.generate()
        self._revision = now_ms() * 1000
        self._add_key()
        self.id = get_id(self.log[0])[:20]
        self.party = self.id + b"\0"
        self.name = f"Member {self.id.hex()[:8]}"

    def _add_key(self) -> None:
        self._key = Ed25519PrivateKey.generate()
        self.epoch = len(self.log)
        rotation_key = self._rotation_key.public_key().public_bytes_raw()
        statement = {
            "v": 1,
            "kind": "identity",
            "seq": len(self.log),
            "prev": get_id(self.log[-1]) if self.log else None,
            "key": self._key.public_key().public_bytes_raw(),
            "epoch": self.epoch,
            "rotation": [rotation_key],
            "next": None,
            "by": rotation_key,
        }
        body = encode_canonical(statement)
        self.log = [*self.log, self._rotation_key.sign(signing_input("identity", ZERO_HASH, body)) + body]

    def with_next_key(self) -> Member:
        """Return this member after a key change."""
        successor = copy(self)
        successor._add_key()
        return successor

    def with_wrong_key(self) -> Member:
        """Return an impostor, who shows this member's log but lacks their key."""
        impostor = copy(self)
        impostor._key = Ed25519PrivateKey.generate()
        return impostor

    def sign(self, context: str, value: Any) -> bytes:
        """Return a signed object. Bytes are taken as an encoded body."""
        body = value if isinstance(value, bytes) else encode_canonical(value)
        return self._key.sign(signing_input(context, self.coop_id, body)) + body

    def sign_map(self, kind: str, **fields: Any) -> bytes:
        """Sign the fields along with those that packets and statements have in common."""
        return self.sign(kind, {"v": 1, "kind": kind, "member": self.id, "epoch": self.epoch, **fields})

    def sign_statement(self, kind: str, **fields: Any) -> bytes:
        self._revision += 1
        return self.sign_map(kind, revision=self._revision, **fields)
