"""Persistent Merkle trie that rehashes only the paths affected by a change.

It stores the digests of records (entries), not the records. Updates return a new trie that shares unchanged subtrees.
Hashes equal those computed by `trie`, regardless of update order. See protocol/spec/core.md §4.1.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from coopnode.protocol.catalog import trie
from coopnode.protocol.catalog.trie import ENTRY_BYTES

MAX_FLAT_ENTRIES = 64
"""Subtrees up to this size are stored flat and rehashed whole, which is faster for bulk updates."""


class IncrementalTrie(Struct, frozen=True):
    """An immutable subtree with its cached hash."""

    count: int
    size: int
    hash: bytes
    entries: bytes
    """Sorted entries of a flat subtree; empty if it has children."""
    children: tuple[IncrementalTrie, ...] = ()
    """Either sixteen children or none."""

    def with_changes(self, changes: Mapping[bytes, bytes | None], depth: int = 0) -> IncrementalTrie:
        """Return a copy of this subtree with `changes` applied: SHA-256(key) -> record digest, or None to delete."""
        if not changes:
            return self
        if not self.children:
            return build_trie(trie.apply_changes(self.entries, changes), depth)
        parts: list[dict[bytes, bytes | None]] = [{} for _ in self.children]
        for key_hash, entry in changes.items():
            byte = key_hash[depth // 2]
            parts[byte & 15 if depth % 2 else byte >> 4][key_hash] = entry
        changed_children = zip(self.children, parts, strict=True)
        return _join_children(tuple(child.with_changes(part, depth + 1) for child, part in changed_children), depth)

    def get_entries(self) -> bytes:
        """Return the digests (trie entries) of all records in the subtree, sorted and concatenated."""
        return self.entries + b"".join([child.get_entries() for child in self.children])


EMPTY_TRIE = IncrementalTrie(0, 0, trie.EMPTY_HASH, b"")


def build_trie(packed: bytes, depth: int = 0) -> IncrementalTrie:
    """Build the trie subtree at `depth` from sorted record digests."""
    count = len(packed) // ENTRY_BYTES
    if not count:
        return EMPTY_TRIE
    if count <= MAX_FLAT_ENTRIES:
        return IncrementalTrie(count, trie.sum_entry_sizes(packed), trie.hash_subtree(packed, depth), packed)
    return _join_children(tuple(build_trie(part, depth + 1) for part in trie.split_entries(packed, depth)), depth)


def _join_children(children: tuple[IncrementalTrie, ...], depth: int) -> IncrementalTrie:
    """Build the trie subtree at `depth` from its 16 children."""
    count = sum(child.count for child in children)
    if count <= MAX_FLAT_ENTRIES:
        return build_trie(b"".join([child.get_entries() for child in children]), depth)
    size = sum(child.size for child in children)
    return IncrementalTrie(count, size, trie.hash_node(count, size, [child.hash for child in children]), b"", children)
