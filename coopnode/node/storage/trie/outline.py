"""In-memory outline of a collection's Merkle trie: its chunks and inner nodes, without the records.

Each has a summary: its hash, record count and size. A million records need about 4,400 nodes. The `collections` module
reads and writes the rows.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from coopnode.protocol.catalog import trie
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY, SubtreeSummary


class ChunkRow(Struct, frozen=True):
    """The ID and summary (hash, record count, size) of one chunk."""

    chunk_id: int
    summary: SubtreeSummary
    overlay_count: int
    """Number of the chunk's changes that are stored in the overlay table rather than in its body."""


class TrieOutline:
    """The structure of a collection's Merkle trie: its chunks by hash prefix, and the inner nodes above them.

    No chunk's prefix is a prefix of another chunk's.
    """

    def __init__(self, chunks: dict[str, ChunkRow]) -> None:
        self.chunks = chunks
        self.inner: dict[str, SubtreeSummary] = {}
        for prefix in self.list_ancestors(chunks):
            self.inner[prefix] = self.compute_inner_summary(prefix)

    @staticmethod
    def list_ancestors(prefixes: Iterable[str]) -> list[str]:
        """Return the prefixes of all trie nodes above the nodes at *prefixes*, deepest first."""
        ancestors = {prefix[:length] for prefix in prefixes for length in range(len(prefix))}
        return sorted(ancestors, key=len, reverse=True)

    def locate_chunk(self, key_hex: str) -> str:
        """Return the prefix of the chunk that holds a key, or at which a chunk for it would be created.

        Given the prefix of an inner node instead of a whole key hash, return that prefix.
        """
        prefix = ""
        while prefix not in self.chunks and prefix in self.inner and prefix != key_hex:
            prefix = key_hex[: len(prefix) + 1]
        return prefix

    def get_summary(self, prefix: str) -> SubtreeSummary | None:
        """Return the hash, record count and size of the subtree at *prefix*, or None if it lies inside a chunk."""
        row = self.chunks.get(prefix)
        if row is not None:
            return row.summary
        summary = self.inner.get(prefix)
        if summary is not None:
            return summary
        covered = any(prefix[:length] in self.chunks for length in range(len(prefix)))
        return None if covered else EMPTY_SUMMARY

    def get_children(self, prefix: str) -> list[SubtreeSummary]:
        """Return the hash, record count and size of each of an inner trie node's sixteen children."""
        result = []
        for nibble in trie.HEX:
            row = self.chunks.get(prefix + nibble)
            result.append(row.summary if row is not None else self.inner.get(prefix + nibble, EMPTY_SUMMARY))
        return result

    def compute_inner_summary(self, prefix: str) -> SubtreeSummary:
        """Compute the hash, record count and size of a subtree with more than 16 records from its children."""
        return trie.join_summaries(self.get_children(prefix))

    def list_chunks_under(self, prefix: str) -> list[str]:
        """Return the prefixes of the chunks at or below *prefix*."""
        if prefix in self.chunks:
            return [prefix]
        if prefix not in self.inner:
            return []
        return [chunk_prefix for nibble in trie.HEX for chunk_prefix in self.list_chunks_under(prefix + nibble)]

    @property
    def root(self) -> SubtreeSummary:
        """The hash, record count and size of the whole collection."""
        return self.get_summary("") or EMPTY_SUMMARY
