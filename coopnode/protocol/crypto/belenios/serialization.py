"""Fixed-size binary fields, and the compact JSON that Belenios hashes and signs."""

from __future__ import annotations

import base64
import hashlib
import json
from itertools import accumulate, pairwise

from coopnode.protocol.errors import ProtocolError, RejectionReason


def split_fields(data: bytes, name: str, *sizes: int) -> list[bytes]:
    """Split the message called `name` into fields of the given sizes. Raises ProtocolError (wrong_shape)."""
    if len(data) != sum(sizes):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"the {name} must have {sum(sizes)} bytes, not {len(data)}")
    return [data[start:end] for start, end in pairwise(accumulate(sizes, initial=0))]


def split_items(data: bytes, size: int) -> list[bytes]:
    """Split a field into items of `size` bytes."""
    return [data[start : start + size] for start in range(0, len(data), size)]


def dump_json(value: object) -> str:
    """Serialize without spaces, keeping the order of keys."""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def hash_base64(text: str) -> str:
    """Return the SHA-256 of `text` in Base64 without padding."""
    return base64.b64encode(hashlib.sha256(text.encode()).digest()).decode().rstrip("=")
