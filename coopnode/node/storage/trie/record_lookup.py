"""Reads one record from an uncached chunk (a batch of catalog records) by decompressing about a tenth of it.

The value is verified against its stored hash. Nothing is cached.
"""

from __future__ import annotations

import sqlite3

from coopnode.protocol.catalog import chunks, trie
from coopnode.protocol.catalog.trie import HASH_BYTES


class PartialReadError(Exception):
    """A record cannot be read on its own because its chunk is missing or was not compressed in separate parts.

    The caller must read the whole chunk instead.
    """


def read_single_record(db: sqlite3.Connection, chunk_id: int, key_hash: bytes, key: bytes) -> bytes | None:
    """Return the value of *key* in a chunk, or None if it is absent. Raises PartialReadError."""
    row = db.execute(
        "SELECT entries, body FROM chunk_entries JOIN chunk_bodies USING (chunk_id) WHERE chunk_id = ?", (chunk_id,)
    ).fetchone()
    if row is None:
        raise PartialReadError
    entries, body = row
    entry = trie.find_entry(entries, key_hash)
    if entry is None:
        return None
    relative_position = trie.bisect_entries(entries, key_hash) / trie.count_entries(entries)
    value = chunks.read_chunk_value(body, key, entry[HASH_BYTES : 2 * HASH_BYTES], relative_position)
    if value is None:
        raise PartialReadError
    return value
