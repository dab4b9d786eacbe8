"""Resumable batch scan of a collection that may change between batches.

Chunks can split and merge between batches, so the cursor is a key hash. An unchanged record is returned exactly once;
the caller must track concurrent changes separately. The chunk cache is bypassed so that a scan does not evict hot
entries.
"""

from __future__ import annotations

import sqlite3
from hashlib import sha256
from typing import NamedTuple

from coopnode.node.storage.trie.chunk_cache import MissingChunkBodyError, decode_chunk_body
from coopnode.node.storage.trie.chunk_rows import get_hash_range

MAX_CHUNKS_PER_BATCH = 64
_LIVE_CHUNKS_SQL = "collection_id = ? AND staged = 0"


class ScanBatch(NamedTuple):
    """One batch of records from a scan of a collection, with the cursor for the next batch."""

    records: dict[bytes, bytes]
    next_start: str | None
    """Cursor of the next batch, or None if this is the last."""


def scan_collection(db: sqlite3.Connection, collection_id: int, start: str, batch_size: int) -> ScanBatch:
    """Return the next batch of a collection's records, starting at the hex key hash *start*.

    Whole chunks are read until the batch has at least *batch_size* records or the chunk limit is reached.
    """
    # Chunk prefixes do not overlap, so only the last one at or before the cursor can extend past it.
    (previous_prefix,) = db.execute(
        f"SELECT coalesce(max(prefix), '') FROM chunks WHERE {_LIVE_CHUNKS_SQL} AND prefix <= ?", (collection_id, start)
    ).fetchone()
    first = previous_prefix if start.startswith(previous_prefix) else start
    chunk_rows = db.execute(
        f"SELECT prefix, count FROM chunks WHERE {_LIVE_CHUNKS_SQL} AND prefix >= ? ORDER BY prefix LIMIT ?",
        (collection_id, first, MAX_CHUNKS_PER_BATCH + 1),
    ).fetchall()
    chunk_count = 0
    for _, count in chunk_rows[:MAX_CHUNKS_PER_BATCH]:
        chunk_count = chunk_count + 1
        batch_size = batch_size - count
        if batch_size <= 0:
            break
    records = _read_chunk_range(db, collection_id, first, chunk_rows[chunk_count - 1][0]) if chunk_rows else {}
    if first < start:
        records = {key: value for key, value in records.items() if sha256(key).hexdigest() >= start}
    return ScanBatch(records, chunk_rows[chunk_count][0] if chunk_count < len(chunk_rows) else None)


def _read_chunk_range(db: sqlite3.Connection, collection_id: int, first: str, last: str) -> dict[bytes, bytes]:
    """Return the records of the chunks with prefixes *first* through *last*, including their recent edits."""
    records: dict[bytes, bytes] = {}
    chunk_ids = db.execute(
        f"SELECT id FROM chunks WHERE {_LIVE_CHUNKS_SQL} AND prefix BETWEEN ? AND ?", (collection_id, first, last)
    ).fetchall()
    # No join: Citus cannot join these tables, and right after a sync PostgreSQL might scan all bodies for one.
    for chunk_id in chunk_ids:
        row = db.execute("SELECT body FROM chunk_bodies WHERE chunk_id = ?", chunk_id).fetchone()
        if row is None:
            raise MissingChunkBodyError
        records |= decode_chunk_body(row[0])[0]
    for key, value in db.execute(
        "SELECT key, value FROM recent_records WHERE collection_id = ? AND key_hash BETWEEN ? AND ?",
        (collection_id, get_hash_range(first)[0], get_hash_range(last)[1]),
    ):
        if value is None:
            records.pop(key, None)
        else:
            records[key] = value
    return records
