"""Wire and storage format of catalog records: chunks (subtrees) and deltas (changes between two versions).

A chunk holds all records under one Merkle trie prefix as a deflated `[key, value, key, value, ...]` list ordered by
SHA-256(key). A delta has the same layout, ordered by key, with nil for deletions. Chunks are untrusted: the caller must
check the decoded records against the signed root hash. See protocol/spec/core.md §9.5 and catalog.md.
"""

from __future__ import annotations

import hashlib
import zlib
from collections.abc import Mapping, Sequence

import msgpack
from msgspec import Struct

from coopnode.protocol import limits
from coopnode.protocol.catalog.records import check_collection
from coopnode.protocol.encoding import check_value_count, deflate, encode, inflate, unpack
from coopnode.protocol.errors import ProtocolError, RejectionReason

_sha256 = hashlib.sha256
PART_BYTES = 32 * 1024
_FLUSH_MARKER = b"\0\0\xff\xff"  # Written by zlib at the end of each flush.
_OVERHEAD_BYTES = 8  # Maximum MessagePack overhead per key-value pair.


class RecordChunk(Struct, frozen=True):
    """The records of one Merkle subtree, ordered by key hash, with their digests (trie entries)."""

    keys: list[bytes]
    values: list[bytes]
    entries: bytes


def encode_chunk(records: Sequence[tuple[bytes, bytes]]) -> bytes:
    """Compress catalog records into a chunk. The (key, value) pairs must be ordered by SHA-256(key).

    A large chunk is one zlib stream with a full flush about every `PART_BYTES`, so that `read_chunk_value` can inflate
    a single part.
    """
    flat: list[bytes] = []
    for pair in records:
        flat.extend(pair)
    part_count = sum(map(len, flat)) // PART_BYTES + 1
    if part_count == 1:
        return deflate(msgpack.packb(flat, use_bin_type=True))
    compressor = zlib.compressobj(1)
    part_length = -(-len(records) // part_count) * 2
    output = [compressor.compress(_array_header(len(flat)))]
    for start in range(0, len(flat), part_length):
        part = flat[start : start + part_length]
        output.append(compressor.flush(zlib.Z_FULL_FLUSH))
        output.append(compressor.compress(msgpack.packb(part, use_bin_type=True)[len(_array_header(len(part))) :]))
    return b"".join((*output, compressor.flush()))


def read_chunk_value(packed: bytes, key: bytes, value_hash: bytes, position: float) -> bytes | None:
    """Read one record's value from a compressed batch of records (a chunk) by decompressing only part of it.

    `position` estimates where the record is in the chunk, from 0 to 1. Returns None if no value matching `value_hash`
    is found there; the caller must then decode the whole chunk.
    """
    offsets = list[int]()
    end = packed.find(_FLUSH_MARKER)
    while end >= 0:
        offsets.append(end + len(_FLUSH_MARKER))
        end = packed.find(_FLUSH_MARKER, offsets[-1])
    estimate = int(position * len(offsets))
    for index in (estimate, estimate - 1, estimate + 1):
        if 0 <= index < len(offsets):
            value = _find_in_part(packed[offsets[index] : (*offsets, None)[index + 1]], key)
            if value is not None and _sha256(value).digest() == value_hash:
                return value
    return None


def _find_in_part(part: bytes, key: bytes) -> bytes | None:
    try:
        raw = zlib.decompressobj(-zlib.MAX_WBITS).decompress(part, limits.MAX_CHUNK_BYTES)
        unpacker = msgpack.Unpacker(max_buffer_size=limits.MAX_CHUNK_BYTES)
        unpacker.feed(raw)
        flat = list(unpacker)
    except (zlib.error, ValueError, msgpack.UnpackException):
        return None  # The flush marker can also occur by chance inside the data.
    value = next((value for candidate, value in zip(flat[::2], flat[1::2], strict=False) if candidate == key), None)
    return value if isinstance(value, bytes) else None


def _array_header(count: int) -> bytes:
    """Return the MessagePack header of an array with `count` elements."""
    header = msgpack.Packer().pack_array_header(count)
    assert isinstance(header, bytes)
    return header


def decode_chunk(packed: bytes, prefix: str) -> RecordChunk:
    """Decode a chunk (all records of the Merkle subtree at the hex `prefix`) and compute the records' digests.

    Raises ProtocolError: chunk_mismatch if a record is out of order or outside the prefix, record_key for an invalid
    key, or an encoding error.
    """
    raw = inflate(packed, limits.MAX_CHUNK_BYTES + limits.CHUNK_ENTRIES * _OVERHEAD_BYTES)
    check_value_count(raw)
    flat = unpack(raw)
    if type(flat) is not list or len(flat) % 2 or len(flat) > 2 * limits.CHUNK_ENTRIES:
        raise ProtocolError(
            RejectionReason.WRONG_SHAPE, f"a chunk must be a list of at most {limits.CHUNK_ENTRIES} key-value pairs"
        )
    if not set(map(type, flat)) <= {bytes}:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "a chunk may only contain byte strings")
    keys = flat[::2]
    values = flat[1::2]
    if keys and (max(map(len, keys)) > limits.MAX_KEY_BYTES or min(map(len, keys)) == 0):
        raise ProtocolError(RejectionReason.RECORD_KEY, f"a key must be 1 to {limits.MAX_KEY_BYTES} bytes long")
    if values and max(map(len, values)) > limits.MAX_VALUE_BYTES:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"a record exceeds {limits.MAX_VALUE_BYTES} bytes")
    key_hashes = [_sha256(key).digest() for key in keys]
    # The hashes are strictly ascending, so only the first and last need a prefix check.
    if any(map(bytes.__ge__, key_hashes, key_hashes[1:])):
        raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "the records of a chunk are not in trie order")
    if key_hashes and not (key_hashes[0].hex().startswith(prefix) and key_hashes[-1].hex().startswith(prefix)):
        raise ProtocolError(RejectionReason.CHUNK_MISMATCH, "a record is outside the chunk's prefix")
    entries = b"".join(
        [
            key_hash + _sha256(value).digest() + (len(key) + len(value)).to_bytes(4, "big")
            for key_hash, key, value in zip(key_hashes, keys, values, strict=True)
        ]
    )
    return RecordChunk(keys, values, entries)


CatalogDelta = Mapping[str, Mapping[bytes, bytes | None]]
"""Changes to a catalog: collection -> key -> new value, or None for a deletion."""


class DeltaSummary(Struct, frozen=True):
    """Hash, operation count and size of a catalog delta, as signed by the catalog's author."""

    root: bytes
    count: int
    size: int


def encode_delta(delta: CatalogDelta) -> dict[str, bytes]:
    """Encode the changes between two catalog versions as one uncompressed byte string per record type."""
    return {
        name: encode([item for key in sorted(changes) for item in (key, changes[key])])
        for name, changes in sorted(delta.items())
        if changes
    }


def summarize_delta(bodies: Mapping[str, bytes]) -> DeltaSummary:
    """Return the hash, operation count and size of the changes between two catalog versions.

    `bodies` maps record types to their encoded changes and may be untrusted. Raises ProtocolError if it is malformed.
    The hash is the SHA-256 of the byte 0x05 followed by `[[record type, count, SHA-256(body)], ...]`.
    """
    rows: list[list[object]] = []
    total = 0
    for name, body in sorted(bodies.items()):
        flat = unpack(body)
        if type(flat) is not list or len(flat) % 2:
            raise ProtocolError(RejectionReason.WRONG_SHAPE, "a delta must be a list of key-value pairs")
        count = len(flat) // 2
        total += count
        rows.append([name, count, _sha256(body).digest()])
    return DeltaSummary(_sha256(b"\x05" + encode(rows)).digest(), total, sum(len(body) for body in bodies.values()))


def decode_delta(bodies: Mapping[str, bytes]) -> dict[str, dict[bytes, bytes | None]]:
    """Decode the changes between two catalog versions.

    Raises ProtocolError (wrong_shape, record_key, too_large, not_canonical, malformed).
    """
    total = 0
    size = 0
    delta: dict[str, dict[bytes, bytes | None]] = {}
    for name, body in bodies.items():
        check_collection(name)
        size += len(body)
        if size > limits.MAX_DELTA_BYTES:
            raise ProtocolError(RejectionReason.TOO_LARGE, f"the delta exceeds {limits.MAX_DELTA_BYTES} bytes")
        check_value_count(body)
        flat = unpack(body)
        if type(flat) is not list or len(flat) % 2 or not flat:
            raise ProtocolError(RejectionReason.WRONG_SHAPE, "a delta must be a list of key-value pairs")
        keys = flat[::2]
        values = flat[1::2]
        _check_operations(keys, values)
        if encode(flat) != body:
            raise ProtocolError(RejectionReason.NOT_CANONICAL, "the delta is not canonically encoded")
        total += len(keys)
        delta[name] = dict(zip(keys, values, strict=True))
    if total > limits.MAX_DELTA_OPS:
        raise ProtocolError(
            RejectionReason.TOO_LARGE, f"a delta may have at most {limits.MAX_DELTA_OPS} operations, got {total}"
        )
    return delta


def _check_operations(keys: list[object], values: list[object]) -> None:
    previous = b""
    for key, value in zip(keys, values, strict=True):
        if type(key) is not bytes or not (value is None or type(value) is bytes):
            raise ProtocolError(
                RejectionReason.WRONG_SHAPE, "an operation must have a bytes key and a bytes or nil value"
            )
        if not 1 <= len(key) <= limits.MAX_KEY_BYTES:
            raise ProtocolError(RejectionReason.RECORD_KEY, f"a key must be 1 to {limits.MAX_KEY_BYTES} bytes long")
        if key <= previous:
            raise ProtocolError(RejectionReason.NOT_CANONICAL, "operations must be sorted by key, without duplicates")
        if value is not None and len(value) > limits.MAX_VALUE_BYTES:
            raise ProtocolError(RejectionReason.TOO_LARGE, f"a record exceeds {limits.MAX_VALUE_BYTES} bytes")
        previous = key
