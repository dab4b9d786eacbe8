"""On-disk storage of collections (a catalog's records of one type) in compressed batches called chunks.

A chunk's compressed records are immutable, so replication can copy them in one piece. Edits go to the `recent_records`
table and update the chunk's record hashes. Once a quarter of its records have changed, the chunk is rewritten under a
new ID.

Chunks downloaded from a peer stay hidden ("staged") until the sync ends. Callers must check the resulting root hashes
against those that the catalog's owner signed.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections import OrderedDict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import groupby
from typing import NamedTuple, TypeVar

from coopnode.node.storage.rows import build_upsert
from coopnode.node.storage.table import to_placeholders
from coopnode.node.storage.trie.chunk_cache import ChunkCache, MissingChunkBodyError, decode_chunk_body
from coopnode.node.storage.trie.chunk_rows import (
    HashedEdit,
    HashedRow,
    apply_edits,
    build_entries,
    filter_effective_edits,
    get_hash_range,
)
from coopnode.node.storage.trie.outline import ChunkRow, TrieOutline
from coopnode.node.storage.trie.record_lookup import PartialReadError, read_single_record
from coopnode.protocol.catalog import chunks, trie
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY, SubtreeSummary
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import CHUNK_ENTRIES, KIB, LEAF_ENTRIES

_sha256 = hashlib.sha256
T = TypeVar("T")

# Chunks split in sixteen above the split limits and merge below the merge limits. The gap prevents a record that comes
# and goes from causing repeated splits and merges.
SPLIT_BYTES = 512 * KIB
MERGE_ENTRIES = 256
MERGE_BYTES = 300 * KIB
# With more changes than this in one chunk, the chunk is reported instead of the individual changes.
MAX_INDIVIDUAL_CHANGES = 64
MAX_CACHED_OUTLINES = 256
MAX_KNOWN_COLLECTIONS = 2_000
MAX_RECENT_READS = 400
_INSERT_ENTRIES = "INSERT INTO chunk_entries (chunk_id, entries) VALUES (?, ?)"
_CHUNK_EXISTS = "SELECT 1 FROM chunks WHERE id = ? AND staged >= 0"


@dataclass(slots=True)
class CollectionChanges:
    """The records added, changed and removed in one collection, reported to consumers such as the search index."""

    new_chunks: list[int] = field(default_factory=list)
    """Chunks that contain only new records."""
    replaced_chunks: list[int] = field(default_factory=list)
    put: dict[bytes, bytes] = field(default_factory=dict)
    removed: list[bytes] = field(default_factory=list)
    rewritten: list[str] = field(default_factory=list)
    """Prefixes whose chunks were replaced, as detected by polling. Their deleted records are not listed."""
    is_reset: bool = False
    """Whether all previous records were dropped at once, without being listed."""

    def merge(self, later: CollectionChanges) -> None:
        """Merge in the changes that happened after these."""
        self.new_chunks.extend(later.new_chunks)
        self.replaced_chunks.extend(later.replaced_chunks)
        for key in later.removed:
            self.put.pop(key, None)
        self.removed = [key for key in self.removed if key not in later.put] + later.removed
        self.put.update(later.put)


class _KnownChunks(NamedTuple):
    """Chunks without later edits that were found in one version of a collection. Most have the same depth."""

    root: bytes
    depth: int
    ids: dict[str, int]
    """By key hash prefix."""


class StaleOutlineError(Exception):
    """The cached trie structure refers to a chunk that another connection has rewritten."""


class CollectionStore:
    """Reads and writes the chunks of all collections on one connection."""

    def __init__(self, connection: sqlite3.Connection, chunk_cache: ChunkCache | None = None) -> None:
        self._db = connection
        self._outlines: OrderedDict[int, tuple[bytes, TrieOutline]] = OrderedDict()
        self._recent_reads: dict[tuple[bytes, bytes], bytes | None] = {}
        self._known_chunks: dict[int, _KnownChunks] = {}
        self._chunk_cache = ChunkCache() if chunk_cache is None else chunk_cache

    def clear_cache(self) -> None:
        """Discard cached trie structures and chunks after a rollback."""
        self._outlines.clear()
        self._chunk_cache.clear()

    # Reads

    def get(self, collection_id: int, key: bytes, root: bytes | None = None) -> bytes | None:
        """Return the value of *key*, or None. Given the collection's committed *root* hash, most reads need no SQL."""
        if root is None:
            return self._read_record(collection_id, key, None)
        # A search reads each result twice, to compare and to show it.
        if (value := self._recent_reads.get((root, key))) is None:
            if len(self._recent_reads) >= MAX_RECENT_READS:
                self._recent_reads.clear()
            value = self._recent_reads[root, key] = self._read_record(collection_id, key, root)
        return value

    def get_from_each(self, collection_ids: Sequence[int], key: bytes) -> dict[int, bytes]:
        """Return the value of one key by collection ID, where it exists, in three statements."""
        key_hash = _sha256(key).digest()
        condition = f"collection_id IN ({to_placeholders(collection_ids)})"
        rows = self._db.execute(
            f"SELECT id, collection_id FROM chunks WHERE {condition} AND staged = 0"
            " AND prefix = substr(CAST(? AS TEXT), 1, length(prefix))",
            (*collection_ids, key_hash.hex()),
        )
        owners = dict(rows.fetchall())
        sql = f"SELECT chunk_id, body FROM chunk_bodies WHERE chunk_id IN ({to_placeholders(owners)})"
        values = {
            owners[chunk_id]: decode_chunk_body(body)[0].get(key) if body else None
            for chunk_id, body in self._db.execute(sql, tuple(owners))
        }
        if len(values) < len(owners):
            raise MissingChunkBodyError
        sql = f"SELECT collection_id, value FROM recent_records WHERE {condition} AND key_hash = ?"
        values.update(self._db.execute(sql, (*collection_ids, key_hash)).fetchall())
        return {collection_id: bytes(value) for collection_id, value in values.items() if value is not None}

    def _read_record(self, collection_id: int, key: bytes, root: bytes | None) -> bytes | None:
        key_hash = _sha256(key).digest()
        key_hex = key_hash.hex()
        known = self._known_chunks.get(collection_id)
        if known is not None and known.root == root:
            body = self._chunk_cache.get(known.ids.get(key_hex[: known.depth], 0))
            if body is not None:
                return body.get(key)
        # Chunk prefixes do not overlap, so a key can only be in the last chunk that sorts at or before it.
        row = self._db.execute(
            "SELECT /* cached */ id, prefix, recent, size FROM chunks WHERE collection_id = ? AND staged = 0"
            " AND prefix <= ? ORDER BY prefix DESC LIMIT 1",
            (collection_id, key_hex),
        ).fetchone()
        if row is None or not key_hex.startswith(row[1]):
            return None
        if row[2]:
            overlay_row = self._db.execute(
                "SELECT value FROM recent_records WHERE collection_id = ? AND key_hash = ?", (collection_id, key_hash)
            ).fetchone()
            if overlay_row is not None:
                return None if overlay_row[0] is None else bytes(overlay_row[0])
        elif root is not None:
            if known is None or known.root != root:
                if len(self._known_chunks) > MAX_KNOWN_COLLECTIONS:
                    self._known_chunks.clear()
                known = self._known_chunks[collection_id] = _KnownChunks(root, len(row[1]), {})
            known.ids[row[1]] = row[0]
        if row[3] >= chunks.PART_BYTES and self._chunk_cache.is_full and self._chunk_cache.get(row[0]) is None:
            with suppress(PartialReadError):
                return read_single_record(self._db, row[0], key_hash, key)
        return self._load_body(row[0]).get(key)

    def iter_records(self, collection_id: int) -> Iterator[tuple[bytes, bytes]]:
        """Yield (key, value) for all records in trie order, one chunk at a time."""
        for prefix in self.list_chunk_prefixes(collection_id):
            yield from self.get_records_by_prefix(collection_id, prefix)

    def list_chunk_prefixes(self, collection_id: int, first: str = "", last: str = "g") -> list[str]:
        """Return the sorted prefixes of the current chunks that may hold hex key hashes from *first* to *last*."""
        up_to = "FROM chunks WHERE collection_id = ? AND staged = 0 AND prefix <= ?"
        rows = self._db.execute(
            f"SELECT prefix {up_to} AND prefix >= (SELECT coalesce(max(prefix), '') {up_to}) ORDER BY prefix",
            (collection_id, last, collection_id, first),
        )
        return [row[0] for row in rows]

    def get_records_by_prefix(self, collection_id: int, prefix: str) -> list[tuple[bytes, bytes]]:
        """Return the current (key, value) pairs of the chunk at *prefix*."""
        row = self._db.execute(
            "SELECT id, recent FROM chunks WHERE collection_id = ? AND staged = 0 AND prefix = ?",
            (collection_id, prefix),
        ).fetchone()
        if row is None:
            return []
        if not row[1]:  # No overlay to merge, so the keys need not be hashed.
            return list(self._load_body(row[0]).items())
        return [(key, value) for _, key, value in self._load_rows(collection_id, prefix, *row)]

    def get_chunk_records(self, chunk_id: int) -> dict[bytes, bytes] | None:
        """Return a chunk's records as first written, without later edits, or None if the chunk no longer exists."""
        row = self._db.execute(_CHUNK_EXISTS, (chunk_id,)).fetchone()
        return None if row is None else self._load_body(chunk_id, is_scan=True)

    def get_outline(self, collection_id: int, root: bytes) -> TrieOutline:
        """Return the trie structure (chunks and inner nodes) of a collection whose current root hash is *root*."""
        cached = self._outlines.get(collection_id)
        if cached is not None and cached[0] == root:
            self._outlines.move_to_end(collection_id)
            return cached[1]
        rows = self._db.execute(
            "SELECT prefix, id, count, size, hash, recent FROM chunks WHERE collection_id = ? AND staged = 0",
            (collection_id,),
        )
        outline = TrieOutline(
            {row[0]: ChunkRow(row[1], SubtreeSummary(row[2], row[3], row[4]), row[5]) for row in rows}
        )
        self._cache_outline(collection_id, outline)
        return outline

    def get_summary(self, collection_id: int, root: bytes, prefix: str) -> SubtreeSummary:
        """Return the hash, record count and size of the subtree at *prefix*."""
        outline = self.get_outline(collection_id, root)
        summary = outline.get_summary(prefix)
        if summary is not None:
            return summary
        return trie.summarize_entries(self.get_entries(collection_id, root, prefix), len(prefix))

    def get_entries(self, collection_id: int, root: bytes, prefix: str) -> bytes:
        """Return the packed trie entries (key hash, value hash, size) of the records whose key hash has *prefix*."""
        return self._read_with_outline(collection_id, root, lambda outline: self._collect_entries(outline, prefix))

    def get_encoded_chunk(self, collection_id: int, root: bytes, prefix: str) -> bytes:
        """Return the records whose key hash starts with *prefix*, encoded as one chunk."""
        return self._read_with_outline(
            collection_id, root, lambda outline: self._encode_subtree(collection_id, outline, prefix)
        )

    def _read_with_outline(self, collection_id: int, root: bytes, read: Callable[[TrieOutline], T]) -> T:
        """Call *read* with the cached trie structure. On StaleOutlineError, reload it and retry."""
        try:
            return read(self.get_outline(collection_id, root))
        except StaleOutlineError:
            self._outlines.pop(collection_id)
            return read(self.get_outline(collection_id, root))

    def _collect_entries(self, outline: TrieOutline, prefix: str) -> bytes:
        chunk_ids = [outline.chunks[chunk_prefix].chunk_id for chunk_prefix in outline.list_chunks_under(prefix)]
        if chunk_ids:
            return b"".join(self._load_entries(chunk_id) for chunk_id in chunk_ids)
        ancestor = outline.chunks.get(outline.locate_chunk(prefix))
        if ancestor is None:
            return b""
        return trie.filter_by_prefix(self._load_entries(ancestor.chunk_id), prefix)

    def _encode_subtree(self, collection_id: int, outline: TrieOutline, prefix: str) -> bytes:
        row = outline.chunks.get(prefix)
        if row is not None and not row.overlay_count:
            body = self._db.execute("SELECT body FROM chunk_bodies WHERE chunk_id = ?", (row.chunk_id,)).fetchone()
            if body is None:
                raise StaleOutlineError
            return bytes(body[0])
        chunk_prefixes = outline.list_chunks_under(prefix) or [outline.locate_chunk(prefix)]
        rows = [
            chunk_row
            for chunk_prefix in chunk_prefixes
            if chunk_prefix in outline.chunks
            for chunk_row in self._get_chunk_rows(collection_id, outline, chunk_prefix)
        ]
        return chunks.encode_chunk([(key, value) for key_hash, key, value in rows if key_hash.hex().startswith(prefix)])

    # Writes

    def apply_changes(
        self, collection_id: int, root: bytes, changes: Mapping[bytes, bytes | None]
    ) -> tuple[SubtreeSummary, CollectionChanges]:
        """Write and delete records; return the collection's new hash, count and size, and the effective changes."""
        changed = CollectionChanges()
        outline = self.get_outline(collection_id, root)
        groups: dict[str, list[HashedEdit]] = {}
        for key_hash, key, value in sorted((_sha256(key).digest(), key, value) for key, value in changes.items()):
            groups.setdefault(outline.locate_chunk(key_hash.hex()), []).append((key_hash, key, value))
        dirty: set[str] = set()
        for prefix, group in groups.items():
            self._edit_chunk(collection_id, outline, prefix, group, dirty, changed)
        return self._update_ancestors(collection_id, outline, dirty), changed

    def stage_subtree(
        self, collection_id: int, prefix: str, summary: SubtreeSummary, entries: bytes, body: bytes
    ) -> int:
        """Store a verified subtree downloaded from a peer, hidden until the sync ends. Return its chunk ID."""
        self._delete_staged(collection_id, prefix)
        return self._insert_chunk(collection_id, prefix, summary, entries, body, staged=1)

    def stage_edits(self, collection_id: int, root: bytes, prefix: str, edits: list[HashedEdit]) -> int:
        """Stage the chunks under *prefix* that the sorted *edits* change, and return their number of records."""
        outline = self.get_outline(collection_id, root)
        if prefix in outline.inner or not edits:
            children = groupby(edits, lambda edit: edit[0].hex()[: len(prefix) + 1])
            return sum(self.stage_edits(collection_id, root, child, list(group)) for child, group in children)
        low, high = get_hash_range(prefix)
        current = self._get_chunk_rows(collection_id, outline, outline.locate_chunk(prefix))
        rows = apply_edits([row for row in current if low <= row[0] <= high], edits)
        self._stage_rows(collection_id, prefix, rows, build_entries(rows))
        return len(rows)

    def _stage_rows(self, collection_id: int, prefix: str, rows: list[HashedRow], entries: bytes) -> None:
        if not needs_split(SubtreeSummary(len(rows), trie.sum_entry_sizes(entries), b"")):
            body = chunks.encode_chunk([(key, value) for _, key, value in rows])
            self.stage_subtree(collection_id, prefix, trie.summarize_entries(entries, len(prefix)), entries, body)
            return
        start = 0
        for nibble, part in zip(trie.HEX, trie.split_entries(entries, len(prefix)), strict=True):
            end = start + trie.count_entries(part)
            self._stage_rows(collection_id, prefix + nibble, rows[start:end], part)
            start = end

    def get_staged_summary(self, collection_id: int, prefix: str) -> SubtreeSummary | None:
        """Return the hash, count and size of the subtree that a running sync stored at exactly *prefix*, or None."""
        row = self._db.execute(
            "SELECT count, size, hash FROM chunks WHERE collection_id = ? AND staged = 1 AND prefix = ?",
            (collection_id, prefix),
        ).fetchone()
        return None if row is None else SubtreeSummary(*row)

    def discard_staged(self, collection_id: int) -> None:
        """Discard the subtrees that an unfinished sync has downloaded."""
        self._delete_staged(collection_id, "")

    def commit_staged(
        self, collection_id: int, root: bytes, *, is_urgent: bool = False
    ) -> tuple[SubtreeSummary, CollectionChanges]:
        """Replace current subtrees with those that a sync downloaded; return the new root summary and the changes.

        If *is_urgent*, no records are read or deleted: the changes lack `removed`, and `delete_replaced` must follow.
        """
        outline = self.get_outline(collection_id, root)
        staged = self._db.execute(
            "SELECT id, prefix, count, size, hash FROM chunks WHERE collection_id = ? AND staged = 1 ORDER BY prefix",
            (collection_id,),
        ).fetchall()
        changed = CollectionChanges()
        dirty: set[str] = set()
        for chunk_id, prefix, count, size, digest in staged:
            self._split_covering_chunk(collection_id, outline, prefix, dirty)
            old_prefixes = outline.list_chunks_under(prefix)
            for old_prefix in old_prefixes:
                if not is_urgent:
                    old_rows = self.get_records_by_prefix(collection_id, old_prefix)
                    new_records = self._load_body(chunk_id)
                    changed.removed.extend(key for key, _ in old_rows if key not in new_records)
                self._remove_chunk(collection_id, outline, old_prefix, keep_records=is_urgent)
                dirty.add(prefix)
                for length in range(len(prefix), len(old_prefix)):
                    outline.inner.pop(old_prefix[:length], None)
            if not count:
                self._delete_chunk(chunk_id)
                continue
            (changed.replaced_chunks if old_prefixes else changed.new_chunks).append(chunk_id)
            outline.chunks[prefix] = ChunkRow(chunk_id, SubtreeSummary(count, size, digest), 0)
            dirty.add(prefix)
        self._db.execute("UPDATE chunks SET staged = 0 WHERE collection_id = ? AND staged = 1", (collection_id,))
        return self._update_ancestors(collection_id, outline, dirty), changed

    def delete_replaced(self, limit: int) -> bool:
        """Delete up to *limit* replaced chunks of any collection. Return False if there are none."""
        rows = self._db.execute("SELECT id FROM chunks WHERE staged < 0 LIMIT ?", (limit,)).fetchall()
        for (chunk_id,) in rows:
            self._delete_chunk(chunk_id)
        return bool(rows)

    def rebuild_entries(self) -> None:
        """Hash the records of all chunks again. A chunk that cannot be read is left for `coopnode doctor` to find."""
        self._db.execute("DELETE FROM chunk_entries")
        stored = self._db.execute("SELECT id, collection_id, prefix, staged, recent FROM chunks").fetchall()
        for chunk_id, collection_id, prefix, staged, overlay_count in stored:
            with suppress(MissingChunkBodyError, ProtocolError):
                rows = self._load_rows(collection_id, prefix, chunk_id, 0 if staged else overlay_count)
                self._db.execute(_INSERT_ENTRIES, (chunk_id, build_entries(rows)))

    # Internals

    def _edit_chunk(
        self,
        collection_id: int,
        outline: TrieOutline,
        prefix: str,
        group: list[HashedEdit],
        dirty: set[str],
        changed: CollectionChanges,
    ) -> None:
        row = outline.chunks.get(prefix)
        old_entries = b"" if row is None else self._load_entries(row.chunk_id)
        group, edits = filter_effective_edits(old_entries, group)
        if not group:
            return
        dirty.add(prefix)
        changed.removed.extend(key for _, key, value in group if value is None)
        is_bulk = len(group) > MAX_INDIVIDUAL_CHANGES
        if not is_bulk:
            changed.put.update({key: value for _, key, value in group if value is not None})
        if row is None or is_bulk:
            chunk_ids = self._rewrite_chunk(collection_id, outline, prefix, group, dirty)
            if is_bulk:
                (changed.replaced_chunks if old_entries else changed.new_chunks).extend(chunk_ids)
            return
        entries = trie.apply_changes(old_entries, edits)
        summary = trie.summarize_entries(entries, len(prefix))
        overlay_count = len(group) + row.overlay_count
        if needs_split(summary) or overlay_count * 4 >= summary.count:
            self._rewrite_chunk(collection_id, outline, prefix, group, dirty)
            return
        self._db.executemany(
            build_upsert("recent_records", key=("collection_id", "key_hash"), columns=("key", "value")),
            [(collection_id, key_hash, key, value) for key_hash, key, value in group],
        )
        self._db.execute("UPDATE chunk_entries SET entries = ? WHERE chunk_id = ?", (entries, row.chunk_id))
        self._db.execute(
            "UPDATE chunks SET count = ?, size = ?, hash = ?, recent = ? WHERE id = ?",
            (summary.count, summary.size, summary.hash, overlay_count, row.chunk_id),
        )
        outline.chunks[prefix] = ChunkRow(row.chunk_id, summary, overlay_count)

    def _rewrite_chunk(
        self, collection_id: int, outline: TrieOutline, prefix: str, group: list[HashedEdit], dirty: set[str]
    ) -> list[int]:
        """Rewrite a chunk with its edits, splitting it if necessary, and return the new chunk IDs."""
        after = apply_edits(self._get_chunk_rows(collection_id, outline, prefix), group)
        self._remove_chunk(collection_id, outline, prefix)
        return self._write_chunks(collection_id, outline, prefix, after, dirty)

    def _write_chunks(
        self,
        collection_id: int,
        outline: TrieOutline,
        prefix: str,
        rows: list[HashedRow],
        dirty: set[str],
        entries: bytes | None = None,
    ) -> list[int]:
        """Write rows sorted by key hash as one or more chunks, and return the chunk IDs."""
        if not rows:
            return []
        if entries is None:  # Recursive calls pass their slice of the entries, so values are hashed only once.
            entries = build_entries(rows)
        if len(rows) > CHUNK_ENTRIES or (len(rows) > LEAF_ENTRIES and trie.sum_entry_sizes(entries) > SPLIT_BYTES):
            # Placeholder until `_update_ancestors` computes the summary.
            outline.inner[prefix] = EMPTY_SUMMARY
            chunk_ids: list[int] = []
            start = 0
            for nibble, part in zip(trie.HEX, trie.split_entries(entries, len(prefix)), strict=True):
                end = start + trie.count_entries(part)
                chunk_ids.extend(
                    self._write_chunks(collection_id, outline, prefix + nibble, rows[start:end], dirty, part)
                )
                start = end
            return chunk_ids
        summary = trie.summarize_entries(entries, len(prefix))
        body = chunks.encode_chunk([(key, value) for _, key, value in rows])
        chunk_id = self._insert_chunk(collection_id, prefix, summary, entries, body, staged=0)
        outline.chunks[prefix] = ChunkRow(chunk_id, summary, 0)
        dirty.add(prefix)
        return [chunk_id]

    def _update_ancestors(self, collection_id: int, outline: TrieOutline, dirty: set[str]) -> SubtreeSummary:
        """Recompute the trie nodes above the changed (*dirty*) chunks, merging subtrees that have become small."""
        for prefix in TrieOutline.list_ancestors(dirty):
            if prefix in outline.chunks:
                continue  # Already merged with its siblings.
            children = outline.get_children(prefix)
            count = sum(child.count for child in children)
            size = sum(child.size for child in children)
            outline.inner.pop(prefix, None)
            if count <= MERGE_ENTRIES and size <= MERGE_BYTES:
                self._merge_children(collection_id, outline, prefix)
            else:
                outline.inner[prefix] = trie.join_summaries(children)
        self._cache_outline(collection_id, outline)
        return outline.root

    def _merge_children(self, collection_id: int, outline: TrieOutline, prefix: str) -> None:
        rows: list[HashedRow] = []
        for nibble in trie.HEX:
            if prefix + nibble in outline.chunks:
                rows.extend(self._get_chunk_rows(collection_id, outline, prefix + nibble))
                self._remove_chunk(collection_id, outline, prefix + nibble)
        self._write_chunks(collection_id, outline, prefix, rows, set())

    def _split_covering_chunk(self, collection_id: int, outline: TrieOutline, prefix: str, dirty: set[str]) -> None:
        """Split the chunk that covers *prefix* until the records under *prefix* share no chunk with other records."""
        ancestor = outline.locate_chunk(prefix)
        while len(ancestor) < len(prefix) and ancestor in outline.chunks:
            rows = self._get_chunk_rows(collection_id, outline, ancestor)
            self._remove_chunk(collection_id, outline, ancestor)
            dirty.add(ancestor)
            # Placeholder until `_update_ancestors` computes the summary.
            outline.inner[ancestor] = EMPTY_SUMMARY
            for nibble in trie.HEX:
                child_prefix = ancestor + nibble
                self._write_chunks(
                    collection_id,
                    outline,
                    child_prefix,
                    [row for row in rows if row[0].hex().startswith(child_prefix)],
                    dirty,
                )
            ancestor = prefix[: len(ancestor) + 1]

    def _get_chunk_rows(self, collection_id: int, outline: TrieOutline, prefix: str) -> list[HashedRow]:
        row = outline.chunks.get(prefix)
        if row is None:
            return []
        if self._db.execute(_CHUNK_EXISTS, (row.chunk_id,)).fetchone() is None:
            raise StaleOutlineError  # The body may still be cached.
        return self._load_rows(collection_id, prefix, row.chunk_id, row.overlay_count)

    def _load_rows(self, collection_id: int, prefix: str, chunk_id: int, overlay_count: int) -> list[HashedRow]:
        """Return a chunk's rows in key hash order, including edits that are not yet merged into it."""
        rows = [(_sha256(key).digest(), key, value) for key, value in self._load_body(chunk_id).items()]
        if not overlay_count:
            return rows
        edits = self._db.execute(
            "SELECT key_hash, key, value FROM recent_records WHERE collection_id = ? AND key_hash BETWEEN ? AND ?",
            (collection_id, *get_hash_range(prefix)),
        )
        return apply_edits(rows, edits)

    def _remove_chunk(
        self, collection_id: int, outline: TrieOutline, prefix: str, *, keep_records: bool = False
    ) -> None:
        row = outline.chunks.pop(prefix, None)
        if row is None:
            return
        if keep_records:  # The ID keeps (collection, staged, prefix) unique.
            self._db.execute("UPDATE chunks SET staged = -id WHERE id = ?", (row.chunk_id,))
        else:
            self._delete_chunk(row.chunk_id)
        if row.overlay_count:
            self._db.execute(
                "DELETE FROM recent_records WHERE collection_id = ? AND key_hash BETWEEN ? AND ?",
                (collection_id, *get_hash_range(prefix)),
            )

    def _insert_chunk(
        self, collection_id: int, prefix: str, summary: SubtreeSummary, entries: bytes, body: bytes, *, staged: int
    ) -> int:
        cursor = self._db.execute(
            "INSERT INTO chunks (collection_id, staged, prefix, count, size, hash) VALUES (?, ?, ?, ?, ?, ?)",
            (collection_id, staged, prefix, summary.count, summary.size, summary.hash),
        )
        chunk_id = cursor.lastrowid or 0
        self._db.execute(_INSERT_ENTRIES, (chunk_id, entries))
        self._db.execute("INSERT INTO chunk_bodies (chunk_id, body) VALUES (?, ?)", (chunk_id, body))
        return chunk_id

    def _delete_chunk(self, chunk_id: int) -> None:
        self._db.execute("DELETE FROM chunk_entries WHERE chunk_id = ?", (chunk_id,))
        self._db.execute("DELETE FROM chunk_bodies WHERE chunk_id = ?", (chunk_id,))
        # Last, because the backup's triggers need this row to tell that the others are another member's.
        self._db.execute("DELETE FROM chunks WHERE id = ?", (chunk_id,))
        self._chunk_cache.discard(chunk_id)

    def _delete_staged(self, collection_id: int, prefix: str) -> None:
        rows = self._db.execute(
            "SELECT id FROM chunks WHERE collection_id = ? AND staged = 1 AND prefix >= ? AND prefix < ?",
            (collection_id, prefix, prefix + "g"),
        ).fetchall()
        for (chunk_id,) in rows:
            self._delete_chunk(chunk_id)

    def _load_entries(self, chunk_id: int) -> bytes:
        row = self._db.execute("SELECT entries FROM chunk_entries WHERE chunk_id = ?", (chunk_id,)).fetchone()
        if row is None:
            raise StaleOutlineError
        return bytes(row[0])

    def _load_body(self, chunk_id: int, *, is_scan: bool = False) -> dict[bytes, bytes]:
        cached = self._chunk_cache.get(chunk_id)
        if cached is not None:
            return cached
        row = self._db.execute("SELECT body FROM chunk_bodies WHERE chunk_id = ?", (chunk_id,)).fetchone()
        if row is None:
            raise MissingChunkBodyError
        return decode_chunk_body(row[0])[0] if is_scan else self._chunk_cache.decode_and_put(chunk_id, row[0])

    def _cache_outline(self, collection_id: int, outline: TrieOutline) -> None:
        self._outlines[collection_id] = (outline.root.hash, outline)
        self._outlines.move_to_end(collection_id)
        if len(self._outlines) > MAX_CACHED_OUTLINES:
            self._outlines.popitem(last=False)


def needs_split(summary: SubtreeSummary) -> bool:
    """Return whether a chunk with this record count and size must be split."""
    return summary.count > CHUNK_ENTRIES or (summary.count > LEAF_ENTRIES and summary.size > SPLIT_BYTES)
