"""LRU cache of decoded chunk bodies (batches of catalog records), shared by all connections of a database.

A body is immutable under its chunk ID, so entries never become stale. IDs can be reused after a rollback, which
therefore clears the cache.
"""

from __future__ import annotations

import sqlite3
import threading
from collections import OrderedDict

from coopnode.protocol.encoding import inflate, unpack
from coopnode.protocol.limits import MAX_CHUNK_BYTES, MIB

MAX_CACHE_BYTES = 48 * MIB
"""About 300 chunks, enough for a catalog of 100,000 listings."""
_RECORD_OVERHEAD_BYTES = 120
"""Python's memory overhead per record, about three times the size of a stock record."""


class MissingChunkBodyError(sqlite3.DatabaseError):
    """A chunk's stored records (its body) are missing, which must not be mistaken for an empty chunk.

    On a single server this indicates corruption. On a distributed database without global snapshots, a reader may see a
    chunk whose body the writer has just deleted.
    """

    def __init__(self) -> None:
        super().__init__("part of a catalog is missing. Try again; if the problem persists, run `coopnode doctor`.")


class ChunkCache:
    """Size-bounded cache of decoded chunks (batches of catalog records) by chunk ID. Thread-safe."""

    def __init__(self, max_bytes: int = MAX_CACHE_BYTES) -> None:
        self._max_bytes = max_bytes
        self._lock = threading.Lock()
        self._bodies: OrderedDict[int, tuple[dict[bytes, bytes], int]] = OrderedDict()
        self._size_bytes = 0

    @property
    def is_full(self) -> bool:
        """Whether the cache is close enough to its limit that new entries would soon cause evictions."""
        return self._size_bytes > self._max_bytes * 3 // 4

    def get(self, chunk_id: int) -> dict[bytes, bytes] | None:
        """Return a chunk's cached records, or None."""
        try:  # Each operation is atomic, so this needs no lock.
            self._bodies.move_to_end(chunk_id)
            return self._bodies[chunk_id][0]
        except KeyError:
            return None

    def decode_and_put(self, chunk_id: int, packed: bytes) -> dict[bytes, bytes]:
        """Decode a chunk's compressed records, cache them and return them."""
        if not packed:
            return {}
        body, size = decode_chunk_body(packed)
        self.put(chunk_id, body, size)
        return body

    def put(self, chunk_id: int, body: dict[bytes, bytes], size: int) -> None:
        """Cache a chunk's records, which take *size* bytes, evicting the least recently used chunks."""
        with self._lock:
            if chunk_id in self._bodies:
                return
            self._bodies[chunk_id] = (body, size)
            self._size_bytes += size
            while self._size_bytes > self._max_bytes:
                _, (_, evicted_size) = self._bodies.popitem(last=False)
                self._size_bytes -= evicted_size

    def discard(self, chunk_id: int) -> None:
        """Evict a chunk that was deleted from the database, so that it no longer takes up cache space."""
        with self._lock:
            self._size_bytes -= self._bodies.pop(chunk_id, (None, 0))[1]

    def clear(self) -> None:
        """Empty the cache. Required after a rollback, because chunk IDs may be reused."""
        with self._lock:
            self._bodies.clear()
            self._size_bytes = 0


def decode_chunk_body(packed: bytes) -> tuple[dict[bytes, bytes], int]:
    """Decompress a chunk and return its records and their approximate size in memory."""
    if not packed:
        return {}, 0
    raw = inflate(packed, 2 * MAX_CHUNK_BYTES)
    flat = unpack(raw)
    body = dict(zip(flat[::2], flat[1::2], strict=True))
    return body, len(raw) + _RECORD_OVERHEAD_BYTES * len(body)
