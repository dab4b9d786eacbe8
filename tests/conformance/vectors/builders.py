"""Builders shared by all vector generators: deterministic keys and valid or invalid signed objects.

Each vector's expected verdict is written by hand. `make_vector` records a problem if either implementation (the
production code or the naive reference) disagrees.
"""

from __future__ import annotations

import hashlib
import struct
import zlib
from collections.abc import Callable, Iterable
from typing import Any

from coopnode.protocol.catalog import trie
from coopnode.protocol.catalog.head import ZERO_HASH
from coopnode.protocol.crypto import keys, signing
from coopnode.protocol.crypto.signing import NO_COOP
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from tests.conformance import adapters, reference

Vector = dict[str, Any]
NOW_MS = 1_800_000_000_000
PROBLEMS: list[str] = []
"""Vectors with an unexpected verdict. No files are written unless this is empty."""


def make_vector(name: str, what: str, op: str, expect: str = "ok", /, **inputs: Any) -> Vector:
    """Return a vector, after running both implementations and recording any disagreement."""
    entry: Vector = {"name": name, "description": what, "op": op, "in": inputs, "expect": expect}
    outputs = []
    for implementation in (adapters, reference):
        try:
            out: dict[str, Any] | None = implementation.OPERATIONS[op](inputs)
            verdict = "ok"
        except ProtocolError as error:
            out = None
            verdict = error.reason.value
        except reference.RejectionError as rejection:
            out = None
            verdict = rejection.reason
        if verdict != expect:
            PROBLEMS.append(f"{name}: {implementation.__name__} says {verdict}, the vector expects {expect}")
        outputs.append(out)
    if outputs[0] != outputs[1]:
        PROBLEMS.append(f"{name}: the readers differ: {outputs[0]} and {outputs[1]}")
    return entry if outputs[0] is None else {**entry, "out": outputs[0]}


SHARED: dict[str, Any] = {}
"""Long values used by many vectors, by name. Each file stores them only once."""


def share_value(name: str, value: Any) -> Any:
    """Register a value so that vector files refer to it as `@name`."""
    assert SHARED.setdefault(name, value) == value, name
    return value


def compact_shared(value: Any, used: dict[str, Any]) -> Any:
    """Replace shared values with `@name` references and add their definitions to `used`."""
    for name, shared_value in SHARED.items():
        if shared_value == value:
            used[name] = shared_value
            return f"@{name}"
    if type(value) is dict:
        return {key: compact_shared(item, used) for key, item in value.items()}
    return [compact_shared(item, used) for item in value] if type(value) is list else value


def expand_shared(value: Any, shared: dict[str, Any]) -> Any:
    """Replace `@name` references with their values."""
    if type(value) is str and value.startswith("@"):
        return shared[value[1:]]
    if type(value) is dict:
        return {key: expand_shared(item, shared) for key, item in value.items()}
    return [expand_shared(item, shared) for item in value] if type(value) is list else value


# Building blocks


def make_seed(name: str) -> bytes:
    return hashlib.sha256(b"coopnode vector seed " + name.encode()).digest()


def make_public_key(name: str) -> bytes:
    return keys.derive_public_key(make_seed(name))


def make_bytes(name: str, length: int) -> bytes:
    return hashlib.sha256(b"coopnode vector bytes " + name.encode()).digest()[:length]


def sign_object(domain: str, signer: str, value: Any, coop: bytes = NO_COOP) -> bytes:
    body = value if type(value) is bytes else encode(value)
    return signing.sign_object(domain, coop, body, make_seed(signer)).to_bytes()


def make_stored_zlib(raw: bytes) -> bytes:
    """Return a zlib stream of stored blocks, which does not depend on the installed zlib version."""
    parts = [raw[i : i + 65535] for i in range(0, len(raw), 65535)] or [b""]
    blocks = [bytes([part is parts[-1]]) + struct.pack("<HH", len(part), len(part) ^ 0xFFFF) + part for part in parts]
    return b"\x78\x01" + b"".join(blocks) + zlib.adler32(raw).to_bytes(4, "big")


def make_zlib_bomb(length: int) -> bytes:
    """Return a zlib stream of at least `length` zeros: one fixed block with a literal and runs of 258."""
    runs = -(-(length - 1) // 258)
    bit_string = "1" + "10" + "00110000" + ("11000101" + "00000") * runs + "0000000"
    bit_string += "0" * (-len(bit_string) % 8)
    block = bytes(int(bit_string[i : i + 8][::-1], 2) for i in range(0, len(bit_string), 8))
    return b"\x78\x01" + block + zlib.adler32(bytes(1 + 258 * runs)).to_bytes(4, "big")


def get_object_id(data: bytes) -> bytes:
    return hashlib.sha256(data[64:]).digest()


def get_slot(data: bytes) -> bytes:
    return statements.decode_statement(data).slot


def make_identity_fields(name: str, **changes: Any) -> dict[str, Any]:
    value = {
        "v": 1,
        "kind": "identity",
        "seq": 0,
        "prev": None,
        "rotation": [make_public_key(f"{name} rotation 1"), make_public_key(f"{name} rotation 2")],
        "key": make_public_key(f"{name} key 0"),
        "epoch": 0,
        "next": hashlib.sha256(make_public_key(f"{name} paper")).digest(),
        "by": make_public_key(f"{name} rotation 1"),
    }
    return {**value, **changes}


def make_key_change(name: str, previous: bytes, by: str, seq: int = 1, epoch: int = 1, **changes: Any) -> bytes:
    """Return a successor of `previous` with a new signing key, signed by the key named `by`."""
    value = make_identity_fields(
        name,
        seq=seq,
        prev=get_object_id(previous),
        epoch=epoch,
        key=make_public_key(f"{name} key {epoch}"),
        by=make_public_key(by),
    )
    return sign_object("identity", by, {**value, **changes})


def make_identity(name: str) -> bytes:
    return sign_object("identity", f"{name} rotation 1", make_identity_fields(name))


def make_member_id(name: str) -> bytes:
    return get_object_id(make_identity(name))[:20]


COOP = bytes.fromhex("1fb34c81a0d94c1f78d8e00f532e01d9e1deb079a14d7b8c2e7844312ed2387b")
"""An arbitrary co-op ID, used by all vectors that have no genesis of their own."""


def make_statement(
    kind: str,
    name: str,
    fields: dict[str, Any],
    *,
    epoch: int = 0,
    revision: int = 1,
    coop: bytes = COOP,
    key: int = 0,
    **changes: Any,
) -> bytes:
    """Return a statement, not necessarily valid, signed with the named member's key number `key`."""
    value = {
        "v": 1,
        "kind": kind,
        "member": make_member_id(name),
        "epoch": epoch,
        "revision": revision,
        **fields,
        **changes,
    }
    return sign_object(kind, f"{name} key {key}", value, coop)


def to_hex_list(items: Iterable[bytes]) -> list[str]:
    return [item.hex() for item in items]


RecordPairs = list[tuple[bytes, bytes]]


def make_records(number: int) -> RecordPairs:
    return [(f"sku-{i}".encode(), encode({"title": f"Article {i}"})) for i in range(number)]


def records_to_hex(items: RecordPairs) -> list[list[str]]:
    return [to_hex_list(record) for record in items]


def sort_by_key_hash(items: RecordPairs) -> RecordPairs:
    return sorted(items, key=lambda record: hashlib.sha256(record[0]).digest())


def make_chunk(items: RecordPairs, pack: Callable[[Any], bytes] = encode) -> bytes:
    return make_stored_zlib(pack([item for pair in items for item in pair]))


def make_head_row(**changes: Any) -> list[Any]:
    row = {
        "v": 1,
        "member": make_member_id("anna"),
        "stream": 0,
        "epoch": 0,
        "rev": NOW_MS * 1000,
        "instance": make_bytes("instance", 8),
        "prev": ZERO_HASH,
        "root": trie.compute_state_root({}),
        "records": 0,
        "bytes": 0,
        "since": 0,
        "delta_root": ZERO_HASH,
        "delta_op_count": 0,
        "delta_bytes": 0,
        "flags": 0,
    }
    return list({**row, **changes}.values())


def make_head(by: str = "anna key 0", **changes: Any) -> bytes:
    return sign_object("head", by, make_head_row(**changes), COOP)


def flip_bit(data: bytes, at: int = -1) -> bytes:
    changed = bytearray(data)
    changed[at] ^= 1
    return bytes(changed)
