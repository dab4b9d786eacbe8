"""The local copies of members' catalogs: their signed versions, records and recent changes (deltas).

A *stream* is the public or the members-only part of a catalog; its *head* is its signed version and root hash. A stream
consists of *collections* (records of one type), each a Merkle trie stored in chunks. A *summary* is a subtree's hash,
record count and size.

A node may skip some collections. It then stores only their summaries (`remote_summaries`), which suffice to compute the
root hash. Callers check that hash against the signed one.
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice

from msgspec import Struct

from coopnode.node.storage.query_cache import CachingConnection
from coopnode.node.storage.table import Table, to_placeholders
from coopnode.node.storage.trie.chunk_cache import ChunkCache
from coopnode.node.storage.trie.chunk_rows import HashedEdit
from coopnode.node.storage.trie.collections import CollectionChanges, CollectionStore
from coopnode.node.storage.trie.prefetch import RecordPrefetcher
from coopnode.node.storage.trie.scan import ScanBatch, scan_collection
from coopnode.protocol.catalog import records, trie
from coopnode.protocol.catalog.chunks import CatalogDelta
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.catalog.trie import EMPTY_HASH, EMPTY_SUMMARY, SubtreeSummary
from coopnode.protocol.limits import CHUNK_ENTRIES, KIB, MAX_CHUNK_BYTES, MIB, STREAM_PUBLIC
from coopnode.protocol.p2p.catalog_sync import SubtreeReplacement

MAX_DELTA_BYTES = 8 * MIB
"""Size of the deltas retained per catalog. Peers that are further behind compare Merkle tries instead."""
MAX_BOUNDED_RECORDS = 10_000
MAX_BOUNDED_BYTES = 4 * 1024 * 1024
MAX_CACHED_STATES = 1_000
MAX_DELTA_COUNT = 4_096
"""Maximum number of catalog versions for which deltas are retained."""
DELTA_PRUNING_INTERVAL = 64
"""Pruning reads all of a catalog's deltas, so it waits for this many small ones."""


class CollectionRow(Struct, frozen=True):
    """One record type (collection) of a catalog: row ID, hash, record count, size, and whether it is stored locally."""

    collection_id: int
    summary: SubtreeSummary
    is_local: bool = True

    @property
    def local_summary(self) -> SubtreeSummary:
        """The hash, count and size of the locally stored records."""
        return self.summary if self.is_local else EMPTY_SUMMARY


class StreamState(Struct, frozen=True):
    """The local copy of a catalog. `head` is its signed version, or None before the first sync completes."""

    stream_id: int
    stream: StreamId
    head: bytes | None
    collections: Mapping[str, CollectionRow]
    desync: str | None

    @property
    def all_summaries(self) -> dict[str, SubtreeSummary]:
        """Hash, count and size of each non-empty collection (record type), whether stored locally or not."""
        return {name: collection.summary for name, collection in self.collections.items() if collection.summary.count}

    @property
    def local_summaries(self) -> dict[str, SubtreeSummary]:
        """Hash, record count and size of each non-empty collection (record type) that is stored locally."""
        return {name: row.summary for name, row in self.collections.items() if row.is_local and row.summary.count}

    @property
    def remote_summaries(self) -> dict[str, SubtreeSummary]:
        """Signed hash, record count and size of each collection (record type) that this node does not replicate."""
        return {name: collection.summary for name, collection in self.collections.items() if not collection.is_local}

    @property
    def root(self) -> bytes:
        """The catalog's root hash over all collections, whether or not they are stored locally."""
        return trie.compute_state_root(self.all_summaries)


class CatalogTable(Table):
    """Access to members' catalogs and their records on one connection."""

    def __init__(self, connection: sqlite3.Connection, chunk_cache: ChunkCache | None = None) -> None:
        super().__init__(connection)
        self._tries = CollectionStore(connection, chunk_cache)
        self._prefetcher = RecordPrefetcher(connection, chunk_cache or ChunkCache())
        self._data_version: int | None = None
        self._states: dict[StreamId, StreamState] = {}
        self._saved_delta_counts = Counter[int]()

    def begin_read(self, data_version: int | None) -> None:
        """Let a read-only transaction reuse what earlier ones with the same *data_version* have loaded."""
        if data_version != self._data_version or len(self._states) > MAX_CACHED_STATES:
            self._data_version = data_version
            self._states = {}

    def clear_cache(self) -> None:
        """Discard cached data after a rollback."""
        self._tries.clear_cache()

    # Reads

    def get_stream(self, stream: StreamId) -> StreamState | None:
        """Return the stored state of a catalog (its public or members-only part), or None if it is unknown."""
        if (state := self._states.get(stream)) is not None:
            return state
        state = self.get_streams([stream.member_id], stream.number).get(stream.member_id)
        if state is not None and self._data_version is not None:
            self._states[stream] = state
        return state

    def get_streams(self, member_ids: Sequence[bytes], number: int) -> dict[bytes, StreamState]:
        """Like `get_stream` for many members, by member ID and in one statement."""
        rows = self._db.execute(
            "SELECT /* cached */ s.member_id, s.id, s.head, s.desync, c.id, c.name, c.count, c.size, c.root, c.is_local"
            " FROM streams s LEFT JOIN collections c ON c.stream_id = s.id"
            f" WHERE s.number = ? AND s.member_id IN ({to_placeholders(member_ids)})",
            (number, *member_ids),
        )
        states = {}
        by_member: dict[bytes, dict[str, CollectionRow]] = {}
        for member_id, stream_id, head, desync, collection_id, name, count, size, root, is_local in rows:
            collections = by_member.setdefault(member_id, {})
            if collection_id is not None:
                collections[name] = CollectionRow(collection_id, SubtreeSummary(count, size, root), bool(is_local))
            states[member_id] = StreamState(stream_id, StreamId(member_id, number), head, collections, desync)
        return states

    def get_from_each(self, states: Iterable[StreamState], collection: str, key: bytes) -> dict[bytes, bytes]:
        """Return the record with one key, such as the profile, from each catalog that has it, by member ID."""
        authors = {
            state.collections[collection].collection_id: state.stream.member_id
            for state in states
            if collection in state.collections
        }
        values = self._tries.get_from_each(list(authors), key)
        return {authors[collection_id]: value for collection_id, value in values.items()}

    def list_streams(self, *, include_incomplete: bool = False) -> list[StreamState]:
        """Return all synced catalogs and, with *include_incomplete*, those still being fetched for the first time."""
        sql = "SELECT member_id, number FROM streams WHERE head IS NOT NULL OR ? = 1 ORDER BY id"
        streams = self._list(StreamId, sql, (include_incomplete,))
        return [state for state in map(self.get_stream, streams) if state is not None]

    def iter_stream_totals(self) -> Iterator[tuple[StreamId, bytes, int, int, str | None]]:
        """Yield (ID, signed version, record count, size in bytes, sync error or None) for every synced catalog."""
        rows = self._db.execute(
            "SELECT s.member_id, s.number, s.head, coalesce(sum(c.count), 0), coalesce(sum(c.size), 0), s.desync"
            " FROM streams s LEFT JOIN collections c ON c.stream_id = s.id WHERE s.head IS NOT NULL GROUP BY s.id"
        )
        for member_id, number, head, count, size, desync in rows:
            yield StreamId(member_id, number), head, count, size, desync

    def list_changed_since(self, seq: int) -> list[tuple[StreamId, int]]:
        """Return (catalog ID, sequence number) for each catalog that changed after change number *seq*."""
        rows = self._db.execute(
            "SELECT member_id, number, changed_seq FROM streams WHERE changed_seq > ? ORDER BY changed_seq", (seq,)
        )
        return [(StreamId(member_id, number), changed_seq) for member_id, number, changed_seq in rows]

    def list_chunk_prefixes(self, stream: StreamId, collection: str, first: str = "", last: str = "g") -> list[str]:
        """Return the sorted prefixes of a collection's chunks that may hold hex key hashes from *first* to *last*."""
        state = self.get_stream(stream)
        if state is None or collection not in state.collections:
            return []
        return self._tries.list_chunk_prefixes(state.collections[collection].collection_id, first, last)

    def get_records_by_prefix(self, stream: StreamId, collection: str, prefix: str) -> list[tuple[bytes, bytes]]:
        """Return the catalog records in the storage chunk for the key hash *prefix*, as (key, value) pairs, or []."""
        state = self.get_stream(stream)
        if state is None or collection not in state.collections:
            return []
        return self._tries.get_records_by_prefix(state.collections[collection].collection_id, prefix)

    def scan(self, stream: StreamId, collection: str, start: str, batch_size: int) -> ScanBatch:
        """Return the next batch of about *batch_size* records of a synced catalog. *start* is a cursor, "" for the
        first batch.
        """
        state = self.get_stream(stream)
        if state is None or state.head is None or collection not in state.collections:
            return ScanBatch({}, None)
        return scan_collection(self._db, state.collections[collection].collection_id, start, batch_size)

    def get_chunk_outline(self, state: StreamState, collection: str) -> dict[str, tuple[int, int]]:
        """Return {key hash prefix: (chunk ID, count)} for the storage chunks of one record type in a catalog.

        The count is the number of recent record changes not yet merged into the chunk.
        """
        rows = self._db.execute(
            "SELECT prefix, chunks.id, recent FROM chunks JOIN collections ON collections.id = collection_id"
            " WHERE stream_id = ? AND name = ? AND staged = 0",
            (state.stream_id, collection),
        )
        return {prefix: (chunk_id, overlay_count) for prefix, chunk_id, overlay_count in rows}

    def iter_overlay(self, state: StreamState, collection: str) -> Iterator[tuple[bytes, bytes | None]]:
        """Yield (key, value) for recent record changes not yet merged into a collection's storage chunks.

        A value of None is a deletion.
        """
        yield from self._db.execute(
            "SELECT key, value FROM recent_records JOIN collections ON id = collection_id WHERE stream_id = ? "
            "AND name = ?",
            (state.stream_id, collection),
        )

    def get_last_change_seq(self) -> int:
        """Return the sequence number of the latest change to any catalog."""
        row = self._db.execute("SELECT /* cached */ coalesce(max(changed_seq), 0) FROM streams").fetchone()
        return int(row[0])

    def get_stream_change_seq(self, stream: StreamId) -> int:
        """Return the local sequence number of the latest change to one catalog."""
        return self._get(int, "SELECT changed_seq FROM streams WHERE member_id = ? AND number = ?", stream) or 0

    def count_records(self, collection: str) -> int:
        """Return how many records of one type (*collection*) are stored locally across all members' catalogs."""
        return self._get_int(
            "SELECT coalesce(sum(c.count), 0) FROM collections c JOIN streams s ON s.id = c.stream_id"
            " WHERE c.name = ? AND c.is_local = 1 AND s.head IS NOT NULL",
            (collection,),
        )

    def count_by_member(self, collection: str) -> dict[bytes, int]:
        """Return how many records of one type each member publishes, whether or not they are stored here."""
        rows = self._db.execute(
            "SELECT s.member_id, c.count FROM collections c JOIN streams s ON s.id = c.stream_id"
            " WHERE c.name = ? AND s.number = ? AND s.head IS NOT NULL",
            (collection, records.get_stream_number(collection)),
        )
        return dict(rows.fetchall())

    def has_remote_listings(self) -> bool:
        """Return whether any catalog has listings or stock that are not stored here."""
        return self._exists("SELECT 1 FROM collections WHERE is_local = 0 AND name IN (?, ?) LIMIT 1", (LISTING, STOCK))

    def get_collection_roots(self, collection: str) -> dict[bytes, bytes]:
        """Return the Merkle root hash of *collection* in each member's locally stored catalog, by member ID."""
        rows = self._db.execute(
            "SELECT s.member_id, c.root FROM collections c JOIN streams s ON s.id = c.stream_id"
            " WHERE c.name = ? AND c.is_local = 1 AND s.number = ?",
            (collection, records.get_stream_number(collection)),
        )
        return {bytes(member_id): bytes(root) for member_id, root in rows}

    def prefetch_listings(self, listings: Iterable[tuple[bytes, str]]) -> None:
        """Prefetch listings, given as (member ID, SKU), and their stock for the current read transaction.

        Saves PostgreSQL round trips, and on SQLite a statement for each seller.
        """
        listings = list(listings)
        if isinstance(self._db, CachingConnection) and self._data_version is not None:
            sellers = {member_id for member_id, _sku in listings}
            if missing := sorted(seller for seller in sellers if StreamId(seller, STREAM_PUBLIC) not in self._states):
                for state in self.get_streams(missing, STREAM_PUBLIC).values():
                    self._states[state.stream] = state
        self._prefetcher.prefetch(
            (StreamId(member_id, STREAM_PUBLIC), collection, key)
            for member_id, sku in listings
            for collection, key in ((LISTING, records.make_listing_key(sku)), (STOCK, records.make_stock_key(sku)))
        )

    def clear_prefetched(self) -> None:
        """Discard the prefetched catalog records when the read transaction ends."""
        self._prefetcher.clear()

    def get(self, stream: StreamId, collection: str, key: bytes) -> bytes | None:
        """Return the encoded value of a catalog record, or None."""
        if isinstance(self._db, CachingConnection):  # Elsewhere, loading the state would cost a round trip more.
            state = self._states.get(stream) or self.get_stream(stream)
            return None if state is None else self.get_from_state(state, collection, key)
        if (locator := (stream, collection, key)) in self._prefetcher.records:
            return self._prefetcher.records[locator]
        row = self._db.execute(
            "SELECT c.id FROM collections c JOIN streams s ON s.id = c.stream_id"
            " WHERE s.member_id = ? AND s.number = ? AND c.name = ?",
            (stream.member_id, stream.number, collection),
        ).fetchone()
        return None if row is None else self._tries.get(row[0], key)

    def get_from_state(self, state: StreamState, collection: str, key: bytes) -> bytes | None:
        """Return a catalog record's value, or None. Faster than `get` because the catalog's *state* is already loaded.

        *state* must have been read in the same database snapshot.
        """
        if self._prefetcher.records and (locator := (state.stream, collection, key)) in self._prefetcher.records:
            return self._prefetcher.records[locator]
        if (stored := state.collections.get(collection)) is None:
            return None
        is_committed = self._data_version is not None and stored.is_local
        return self._tries.get(stored.collection_id, key, stored.summary.hash if is_committed else None)

    def iter_records(self, stream: StreamId, collection: str) -> Iterator[tuple[bytes, bytes]]:
        """Yield (key, value) for all records in one collection (record type) of a catalog."""
        state = self.get_stream(stream)
        if state is not None and collection in state.collections:
            yield from self._tries.iter_records(state.collections[collection].collection_id)

    def list_bounded(self, stream: StreamId, collection: str) -> list[tuple[bytes, bytes]]:
        """Like `iter_records`, for a small collection that pages read whole. Its author could publish millions."""
        rows = []
        size = 0
        for row in islice(self.iter_records(stream, collection), MAX_BOUNDED_RECORDS):
            if (size := size + len(row[1])) > MAX_BOUNDED_BYTES:
                break
            rows.append(row)
        return rows

    def get_chunk_records(self, chunk_id: int) -> dict[bytes, bytes] | None:
        """Return the catalog records in a storage chunk, or None if the chunk has since been replaced."""
        return self._tries.get_chunk_records(chunk_id)

    def get_summary(self, state: StreamState, collection: str, prefix: str) -> SubtreeSummary:
        """Return the hash, record count and size of a catalog's Merkle subtree at *prefix*."""
        if (stored := state.collections.get(collection)) is None:
            return EMPTY_SUMMARY
        return self._tries.get_summary(stored.collection_id, stored.local_summary.hash, prefix)

    def get_entries(self, state: StreamState, collection: str, prefix: str) -> bytes:
        """Return each catalog record's key hash, value hash and size as bytes, for the Merkle subtree at *prefix*."""
        if (stored := state.collections.get(collection)) is None:
            return b""
        return self._tries.get_entries(stored.collection_id, stored.local_summary.hash, prefix)

    def get_trie_node(self, state: StreamState, collection: str, prefix: str) -> bytes | list[SubtreeSummary]:
        """Return a catalog's Merkle subtree for a peer: its encoded records if they fit in one chunk.

        For a larger subtree, return the hash, record count and size of each of its sixteen children.
        """
        if (stored := state.collections.get(collection)) is None:
            return b""
        summary = self.get_summary(state, collection, prefix)
        if summary.count <= CHUNK_ENTRIES and summary.size <= MAX_CHUNK_BYTES:
            return self._tries.get_encoded_chunk(stored.collection_id, stored.local_summary.hash, prefix)
        return [self.get_summary(state, collection, prefix + nibble) for nibble in trie.HEX]

    # Writes

    def get_or_create_stream(self, stream: StreamId) -> StreamState:
        """Return the stored state of a catalog, creating an empty one if necessary."""
        if (state := self.get_stream(stream)) is not None:
            return state
        self._db.execute("INSERT OR IGNORE INTO streams (member_id, number) VALUES (?, ?)", stream)
        return self._reload(stream)

    def apply_deltas(
        self, state: StreamState, deltas: CatalogDelta
    ) -> tuple[StreamState, dict[str, CollectionChanges]]:
        """Write and delete a catalog's records, and return its new state and the changes per collection.

        The caller must check the new root hash against the signed one.
        """
        changed: dict[str, CollectionChanges] = {}
        for name, changes in deltas.items():
            collection = self._get_or_create_collection(state, name)
            summary, changed[name] = self._tries.apply_changes(
                collection.collection_id, collection.local_summary.hash, changes
            )
            self._set_summary(collection.collection_id, summary)
        return self._reload(state.stream), changed

    def stage_subtree(self, state: StreamState, change: SubtreeReplacement) -> int:
        """Store a verified part of a catalog's Merkle trie until the sync completes, and return its chunk ID."""
        collection = self._get_or_create_collection(state, change.collection)
        entries = b"" if change.chunk is None else change.chunk.entries
        return self._tries.stage_subtree(
            collection.collection_id, change.prefix, change.summary, entries, change.packed
        )

    def stage_edits(self, state: StreamState, name: str, prefix: str, edits: list[HashedEdit]) -> int:
        """Prepare a part of a catalog's Merkle trie with *edits* for `commit_staged`; return its record count."""
        collection = self._get_or_create_collection(state, name)
        return self._tries.stage_edits(collection.collection_id, collection.local_summary.hash, prefix, edits)

    def get_staged_mark(self, state: StreamState) -> tuple[int, int]:
        """Return the number and the highest ID of a catalog's staged chunks, which change whenever they do."""
        count, last_id = self._db.execute(
            "SELECT count(*), coalesce(max(chunks.id), 0) FROM chunks"
            " JOIN collections ON collections.id = collection_id WHERE stream_id = ? AND staged = 1",
            (state.stream_id,),
        ).fetchone()
        return count, last_id

    def get_staged_summary(self, state: StreamState, collection: str, prefix: str) -> SubtreeSummary:
        """Return the hash, record count and size that a catalog's Merkle subtree will have after the running sync."""
        stored = state.collections.get(collection)
        if stored is None:
            return EMPTY_SUMMARY
        staged = self._tries.get_staged_summary(stored.collection_id, prefix)
        return staged if staged is not None else self.get_summary(state, collection, prefix)

    def commit_staged(
        self,
        state: StreamState,
        remote_summaries: Mapping[str, SubtreeSummary] | None = None,
        *,
        is_urgent: bool = False,
    ) -> tuple[StreamState, dict[str, CollectionChanges]]:
        """Commit the catalog records that a sync has downloaded; return the new state and the changes per collection.

        *remote_summaries* holds the hash, count and size of each collection that this node does not replicate. For
        *is_urgent*, see `CollectionStore.commit_staged`.
        """
        remote_summaries = remote_summaries or {}
        state, changed = self.mark_remote(state, remote_summaries)
        for name, collection in state.collections.items():
            if name not in remote_summaries:
                summary, changed[name] = self._tries.commit_staged(
                    collection.collection_id, collection.local_summary.hash, is_urgent=is_urgent
                )
                self._set_summary(collection.collection_id, summary)
        return self._reload(state.stream), changed

    def delete_replaced_chunks(self, limit: int) -> bool:
        """Delete up to *limit* chunks that an urgent `commit_staged` has left behind. Return False if none."""
        return self._tries.delete_replaced(limit)

    def rebuild_entries(self) -> None:
        """Compute the hashes of all records. Backups leave them out, since a sale would add up to 70 kB of them."""
        self._tries.rebuild_entries()

    def mark_remote(
        self, state: StreamState, remote_summaries: Mapping[str, SubtreeSummary]
    ) -> tuple[StreamState, dict[str, CollectionChanges]]:
        """Stop replicating some collections of a catalog: delete their records but keep their signed hashes.

        Return the catalog's new state and the changes per collection.
        """
        changed: dict[str, CollectionChanges] = {}
        for name, signed in remote_summaries.items():
            collection = self._get_or_create_collection(state, name)
            if collection.is_local:
                self._delete_records(collection.collection_id)
                changed[name] = CollectionChanges(is_reset=True)
            self._set_summary(collection.collection_id, signed, is_local=False)
        return (self._reload(state.stream) if remote_summaries else state), changed

    def delete_stream_data(self, state: StreamState) -> dict[str, CollectionChanges]:
        """Delete a catalog's records, change history and signed version, and return the changes per collection."""
        for collection in state.collections.values():
            self._delete_records(collection.collection_id)
        for table in ("deltas", "collections"):
            self._db.execute(f"DELETE FROM {table} WHERE stream_id = ?", (state.stream_id,))
        self.clear_head(state.stream)
        return {name: CollectionChanges(is_reset=True) for name in state.collections}

    def delete_deltas(self, state: StreamState) -> None:
        """Delete the stored changes between a catalog's versions, when they can no longer be served to peers."""
        self._db.execute("DELETE FROM deltas WHERE stream_id = ?", (state.stream_id,))

    def discard_staged(self, state: StreamState) -> None:
        """Discard the catalog records that an unfinished sync has downloaded."""
        for collection in state.collections.values():
            self._tries.discard_staged(collection.collection_id)

    def set_head(self, state: StreamState, head: bytes) -> int:
        """Save *head* as the signed version of a catalog's stored records; return the change's sequence number."""
        seq = self.get_last_change_seq() + 1
        self._db.execute(
            "UPDATE streams SET head = ?, changed_seq = ?, desync = NULL WHERE id = ?", (head, seq, state.stream_id)
        )
        return seq

    def clear_head(self, stream: StreamId) -> None:
        """Invalidate a catalog's signed version. Its records are not served until a new one arrives."""
        self._db.execute(
            "UPDATE streams SET head = NULL, changed_seq = ? WHERE member_id = ? AND number = ?",
            (self.get_last_change_seq() + 1, stream.member_id, stream.number),
        )

    def set_desync(self, state: StreamState, reason: str | None) -> None:
        """Record why a catalog's published changes do not match its signed root hash; None clears the record."""
        self._db.execute("UPDATE streams SET desync = ? WHERE id = ?", (reason, state.stream_id))

    # Deltas

    def save_deltas(self, state: StreamState, epoch: int, since_rev: int, rev: int, bodies: bytes) -> None:
        """Store a catalog's changes from revision *since_rev* to *rev*. Older changes are deleted if there are too
        many.
        """
        self._db.execute(
            "INSERT INTO deltas (stream_id, epoch, since_rev, rev, bodies) VALUES (?, ?, ?, ?, ?)"
            " ON CONFLICT (stream_id, epoch, rev)"
            " DO UPDATE SET since_rev = excluded.since_rev, bodies = excluded.bodies",
            (state.stream_id, epoch, since_rev, rev, bodies),
        )
        if self._saved_delta_counts[state.stream_id] % DELTA_PRUNING_INTERVAL == 0 or len(bodies) > KIB:
            self._prune_deltas(state)
        self._saved_delta_counts[state.stream_id] += 1

    def _prune_deltas(self, state: StreamState) -> None:
        sql = "SELECT count(*), sum(length(bodies) + 64) FROM deltas WHERE stream_id = ?"
        count, total = self._db.execute(sql, (state.stream_id,)).fetchone()
        while total > MAX_DELTA_BYTES or count > MAX_DELTA_COUNT:
            sql = "SELECT epoch, rev, length(bodies) + 64 FROM deltas WHERE stream_id = ? ORDER BY epoch, rev LIMIT 1"
            *oldest, size = self._db.execute(sql, (state.stream_id,)).fetchone()
            self._db.execute(
                "DELETE FROM deltas WHERE stream_id = ? AND epoch = ? AND rev = ?", (state.stream_id, *oldest)
            )
            count = count - 1
            total = total - size

    def get_delta_chain(self, state: StreamState, epoch: int, from_rev: int) -> list[tuple[int, bytes]]:
        """Return a catalog's consecutive changes since *from_rev* as (revision, encoded changes), or []."""
        chain: list[tuple[int, bytes]] = []
        for since_rev, rev, bodies in self._db.execute(
            "SELECT since_rev, rev, bodies FROM deltas WHERE stream_id = ? AND epoch = ? AND rev > ? ORDER BY rev",
            (state.stream_id, epoch, from_rev),
        ):
            if since_rev != from_rev:
                return []
            chain.append((rev, bytes(bodies)))
            from_rev = rev
        return chain

    def _get_or_create_collection(self, state: StreamState, name: str) -> CollectionRow:
        stored = state.collections.get(name)
        if stored is not None:
            return stored
        self._db.execute(
            "INSERT OR IGNORE INTO collections (stream_id, name, root) VALUES (?, ?, ?)",
            (state.stream_id, name, EMPTY_HASH),
        )
        row = self._db.execute(
            "SELECT id, count, size, root, is_local FROM collections WHERE stream_id = ? AND name = ?",
            (state.stream_id, name),
        ).fetchone()
        return CollectionRow(row[0], SubtreeSummary(*row[1:4]), bool(row[4]))

    def _set_summary(self, collection_id: int, summary: SubtreeSummary, *, is_local: bool = True) -> None:
        self._db.execute(
            "UPDATE collections SET count = ?, size = ?, root = ?, is_local = ? WHERE id = ?",
            (summary.count, summary.size, summary.hash, is_local, collection_id),
        )

    def _delete_records(self, collection_id: int) -> None:
        for table in ("chunk_entries", "chunk_bodies"):
            self._db.execute(
                f"DELETE FROM {table} WHERE chunk_id IN (SELECT id FROM chunks WHERE collection_id = ?)",
                (collection_id,),
            )
        for table in ("chunks", "recent_records"):
            self._db.execute(f"DELETE FROM {table} WHERE collection_id = ?", (collection_id,))

    def _reload(self, stream: StreamId) -> StreamState:
        reloaded = self.get_stream(stream)
        assert reloaded is not None
        return reloaded
