"""Batched prefetching of catalog records from PostgreSQL, where each single read costs a round trip.

Records are stored in chunks. For an uncached chunk, only the byte range that probably holds the record is fetched. If
the record is not in that range, the caller reads it normally. Prefetched records are discarded when the read
transaction ends.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from coopnode.node.storage.trie.chunk_cache import ChunkCache, MissingChunkBodyError
from coopnode.protocol.catalog import chunks
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.trie import HASH_BYTES

RecordLocator = tuple[StreamId, str, bytes]
"""Identifies a record: (catalog, collection name, key)."""
MAX_FULL_CHUNKS = 2
"""Chunks fetched in full per batch while the cache has room, so that later requests find them cached."""
_LOCATE_CHUNKS_SQL = """
SELECT wanted.place, near.id, near.size, late.key IS NOT NULL, late.value
FROM unnest(?::bigint[], ?::bytea[], ?::bigint[], ?::text[], ?::bytea[])
    AS wanted (place, member_id, number, name, key_hash)
JOIN streams ON streams.member_id = wanted.member_id AND streams.number = wanted.number
JOIN collections ON collections.stream_id = streams.id AND collections.name = wanted.name
LEFT JOIN LATERAL (
    SELECT id, prefix, size FROM chunks
    WHERE chunks.collection_id = collections.id AND staged = 0 AND prefix <= encode(wanted.key_hash, 'hex')
    ORDER BY prefix DESC LIMIT 1
) AS near ON starts_with(encode(wanted.key_hash, 'hex'), near.prefix)
LEFT JOIN LATERAL (
    SELECT key, value FROM recent_records
    WHERE recent_records.collection_id = collections.id AND recent_records.key_hash = wanted.key_hash LIMIT 1
) AS late ON true
"""
# Fetch 1.5 times the average part length. The slice must include the part's start and the record, but not its end.
# Citus 13 confuses the columns of `unnest` when it joins them with a distributed table, unless they are materialized.
_FETCH_PARTS_SQL = """
WITH wanted AS MATERIALIZED (
    SELECT place, chunk_id, key_hash, parts
    FROM unnest(?::bigint[], ?::bigint[], ?::bytea[], ?::float8[]) AS batch (place, chunk_id, key_hash, parts)
)
SELECT place, CASE WHEN at > 0 THEN substring(entries FROM at FOR 68) END, CASE WHEN parts = 1 THEN body ELSE substring(
    body FROM greatest(1, (length(body) * ((at - 1)::float8 / length(entries) - 1.2 / parts))::int)
    FOR (length(body) * 1.5 / parts)::int
) END
FROM (
    SELECT place, parts, entries, body, position(key_hash IN entries) AS at
    FROM wanted JOIN chunk_entries USING (chunk_id) JOIN chunk_bodies USING (chunk_id) OFFSET 0
) AS found
"""


class RecordPrefetcher:
    """Catalog records prefetched for one read transaction. Records that do not exist are stored as None."""

    def __init__(self, connection: sqlite3.Connection, chunk_cache: ChunkCache) -> None:
        self._db: Any = connection
        self._chunk_cache = chunk_cache
        self.records: dict[RecordLocator, bytes | None] = {}

    def prefetch(self, requested: Iterable[RecordLocator]) -> None:
        """Prefetch catalog records in two queries. Does nothing unless this is a PostgreSQL reader connection."""
        if not getattr(self._db, "should_prefetch", False):
            return
        locators = [locator for locator in dict.fromkeys(requested) if locator not in self.records]
        hashes = [hashlib.sha256(key).digest() for _, _, key in locators]
        params = [(index, *stream, name, hashes[index]) for index, (stream, name, _) in enumerate(locators)]
        self.records.update(dict.fromkeys(locators))
        chunk_locations: dict[int, tuple[int, int]] = {}
        for index, chunk_id, size, in_overlay, value in self._db.query_batch(_LOCATE_CHUNKS_SQL, params):
            if in_overlay or chunk_id is None:
                self.records[locators[index]] = value
            else:
                chunk_locations[index] = chunk_id, size
        self._extract_records(locators, hashes, chunk_locations)

    def clear(self) -> None:
        """Discard the prefetched catalog records when the read transaction ends."""
        self.records.clear()

    def _extract_records(
        self, locators: Sequence[RecordLocator], hashes: Sequence[bytes], chunk_locations: Mapping[int, tuple[int, int]]
    ) -> None:
        """Read the wanted catalog records from their storage chunks, using the cache or the database."""
        cached = {chunk_id: self._chunk_cache.get(chunk_id) for chunk_id, _ in chunk_locations.values()}
        params = []
        full_chunk_ids = set[int]()
        for index, (chunk_id, size) in chunk_locations.items():
            if cached[chunk_id] is not None or chunk_id in full_chunk_ids:
                continue
            parts = size // chunks.PART_BYTES + 1  # Matches the layout of `chunks.write_chunk`.
            if parts == 1 or (len(full_chunk_ids) < MAX_FULL_CHUNKS and not self._chunk_cache.is_full):
                full_chunk_ids.add(chunk_id)
                parts = 1
            params.append((index, chunk_id, hashes[index], parts))
        rows = list(self._db.query_batch(_FETCH_PARTS_SQL, params))
        if len(rows) < len(params):
            raise MissingChunkBodyError
        for index, entry, part in rows:
            locator = locators[index]
            chunk_id = chunk_locations[index][0]
            if chunk_id in full_chunk_ids:
                cached[chunk_id] = self._chunk_cache.decode_and_put(chunk_id, part)
            elif entry is not None:
                value = chunks.read_chunk_value(part, locator[2], entry[HASH_BYTES : 2 * HASH_BYTES], 0.5)
                if value is None:
                    del self.records[locator]  # Unexpected layout: fall back to a normal read.
                else:
                    self.records[locator] = value
        for index, (chunk_id, _) in chunk_locations.items():
            body = cached[chunk_id]
            if body is not None:
                self.records[locators[index]] = body.get(locators[index][2])
