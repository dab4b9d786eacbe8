"""The 16-ary Merkle trie that commits to a set of records.

Functions operate on entries, the sorted 68-byte digests of records. A subtree is a leaf if and only if it has at most
16 entries, so the root depends only on the content and not on the order of updates. See protocol/spec/core.md §4.1.

    entry = SHA-256(key) 32 B || SHA-256(value) 32 B || len(key) + len(value), 4 B big-endian
    leaf  = SHA-256(0x01 || entries)
    node  = SHA-256(0x02 || count 8 B || size 8 B || left || right)     over 16 children, by a
    pair  = SHA-256(0x03 || left || right)                              binary tree of depth 4
    empty = 32 zero bytes
"""

from __future__ import annotations

import hashlib
from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import InternalError
from coopnode.protocol.limits import LEAF_ENTRIES

ENTRY_BYTES = 68
HASH_BYTES = 32
EMPTY_HASH = bytes(HASH_BYTES)
HEX = "0123456789abcdef"

_sha256 = hashlib.sha256


class SubtreeSummary(Struct, frozen=True):
    """A subtree's record count, total size of keys and values, and hash."""

    count: int
    size: int
    hash: bytes


EMPTY_SUMMARY = SubtreeSummary(0, 0, EMPTY_HASH)


def make_entry(key: bytes, value: bytes) -> bytes:
    """Return a record's trie entry: 68 bytes holding its key hash, value hash and size."""
    return _sha256(key).digest() + _sha256(value).digest() + (len(key) + len(value)).to_bytes(4, "big")


def make_entries(records: Iterable[tuple[bytes, bytes]]) -> bytes:
    """Return the sorted trie entries (record digests) of (key, value) pairs with distinct keys."""
    return b"".join(sorted([make_entry(key, value) for key, value in records]))


def count_entries(packed: bytes) -> int:
    """Return the number of 68-byte trie entries in `packed`."""
    return len(packed) // ENTRY_BYTES


def sum_entry_sizes(packed: bytes) -> int:
    """Return the total size of the keys and values of the records whose packed digests are given."""
    # Summing each byte column with a strided slice takes four C loops instead of a Python loop.
    return (
        (sum(packed[64::ENTRY_BYTES]) << 24)
        + (sum(packed[65::ENTRY_BYTES]) << 16)
        + (sum(packed[66::ENTRY_BYTES]) << 8)
        + sum(packed[67::ENTRY_BYTES])
    )


def summarize_entries(packed: bytes, depth: int = 0) -> SubtreeSummary:
    """Return the record count, size and hash of the subtree at `depth` that holds these sorted record digests."""
    return SubtreeSummary(len(packed) // ENTRY_BYTES, sum_entry_sizes(packed), hash_subtree(packed, depth))


def hash_subtree(packed: bytes, depth: int) -> bytes:
    """Return the hash of the trie subtree at `depth` that holds these sorted record digests."""
    count = len(packed) // ENTRY_BYTES
    if count == 0:
        return EMPTY_HASH
    if count <= LEAF_ENTRIES:
        return _sha256(b"\x01" + packed).digest()
    max_leaf_bytes = LEAF_ENTRIES * ENTRY_BYTES
    hashes = []
    for part in split_entries(packed, depth):
        # Most children are leaves, so hash them inline to avoid a call.
        if not part:
            hashes.append(EMPTY_HASH)
        elif len(part) <= max_leaf_bytes:
            hashes.append(_sha256(b"\x01" + part).digest())
        else:
            hashes.append(hash_subtree(part, depth + 1))
    return hash_node(count, sum_entry_sizes(packed), hashes)


def split_entries(packed: bytes, depth: int) -> list[bytes]:
    """Split the sorted record digests of a trie node at `depth` among its 16 children."""
    column = packed[depth // 2 :: ENTRY_BYTES]
    if depth % 2 == 0:
        low = 0
        step = 16
    else:  # All entries share the high half of this byte.
        low = column[0] & 0xF0 if column else 0
        step = 1
    parts = []
    start = 0
    for bound in range(low + step, low + 17 * step, step):
        end = bisect_left(column, bound, start)  # The last bound is above every possible byte in the column.
        parts.append(packed[start * ENTRY_BYTES : end * ENTRY_BYTES])
        start = end
    return parts


def hash_node(count: int, total_size: int, children: Sequence[bytes]) -> bytes:
    """Hash an inner trie node from the hashes of its 16 children."""
    level = children
    while len(level) > 2:
        pairs = iter(level)
        # `hash_pair` is inlined because this line takes half of the time of hashing a catalog.
        level = [
            EMPTY_HASH if left == right == EMPTY_HASH else _sha256(b"\x03" + left + right).digest()
            for left, right in zip(pairs, pairs, strict=True)
        ]
    return hash_node_halves(count, total_size, level[0], level[1])


def hash_pair(left: bytes, right: bytes) -> bytes:
    """Combine the hashes of two sibling subtrees. If both are empty, the result is `EMPTY_HASH`."""
    if left == EMPTY_HASH and right == EMPTY_HASH:
        return EMPTY_HASH  # Nodes near the leaves are sparse, so this halves the hashing there.
    return _sha256(b"\x03" + left + right).digest()


def hash_node_halves(count: int, total_size: int, left: bytes, right: bytes) -> bytes:
    """Hash an inner trie node from its record count, total size and the hashes of its left and right halves."""
    return _sha256(b"\x02" + count.to_bytes(8, "big") + total_size.to_bytes(8, "big") + left + right).digest()


def join_summaries(children: Sequence[SubtreeSummary]) -> SubtreeSummary:
    """Return the record count, size and hash of an inner trie node, given those of its 16 children.

    Raises InternalError for 16 or fewer records, because such a subtree is a leaf and is hashed differently.
    """
    count = sum(child.count for child in children)
    total = sum(child.size for child in children)
    if len(children) != 16 or count <= LEAF_ENTRIES:
        raise InternalError("only a node with 16 children and more than 16 entries can be joined")
    return SubtreeSummary(count, total, hash_node(count, total, [child.hash for child in children]))


def apply_changes(packed: bytes, changes: Mapping[bytes, bytes | None]) -> bytes:
    """Apply `changes` (SHA-256(key) -> new digest, or None to delete) to sorted record digests; return the result."""
    parts = []
    start = 0
    for key_hash in sorted(changes):
        offset = bisect_entries(packed, key_hash) * ENTRY_BYTES
        parts += [packed[start:offset], changes[key_hash] or b""]
        start = offset + ENTRY_BYTES if packed.startswith(key_hash, offset) else offset
    return b"".join([*parts, packed[start:]])


def filter_by_prefix(packed: bytes, prefix: str) -> bytes:
    """Return the sorted record digests whose key hash starts with the hex `prefix`."""
    start = bisect_entries(packed, bytes.fromhex(prefix.ljust(64, "0")))
    end = bisect_entries(packed, bytes.fromhex(prefix.ljust(64, "f")), after=True)
    return packed[start * ENTRY_BYTES : end * ENTRY_BYTES]


def find_entry(packed: bytes, key_hash: bytes) -> bytes | None:
    """Return the record digest with this `key_hash` from a packed, sorted list, or None."""
    index = bisect_entries(packed, key_hash)
    entry = packed[index * ENTRY_BYTES : (index + 1) * ENTRY_BYTES]
    return entry if entry[:HASH_BYTES] == key_hash else None


def bisect_entries(packed: bytes, key_hash: bytes, *, after: bool = False) -> int:
    """Return how many of the sorted record digests precede `key_hash`, counting an equal one if `after` is set."""
    low = 0
    high = len(packed) // ENTRY_BYTES
    while low < high:
        middle = (low + high) // 2
        middle_hash = packed[middle * ENTRY_BYTES : middle * ENTRY_BYTES + HASH_BYTES]
        if middle_hash < key_hash or (after and middle_hash == key_hash):
            low = middle + 1
        else:
            high = middle
    return low


def compute_state_root(collections: Mapping[str, SubtreeSummary]) -> bytes:
    """Return the root hash of a catalog, over its non-empty collections in name order."""
    return _sha256(b"\x04" + encode_state_body(collections)).digest()


def encode_state_body(collections: Mapping[str, SubtreeSummary]) -> bytes:
    """Encode the `[[collection, count, size, root], ...]` list from which a catalog's root hash is computed."""
    return encode(
        [
            [name, summary.count, summary.size, summary.hash]
            for name, summary in sorted(collections.items())
            if summary.count
        ],
    )
