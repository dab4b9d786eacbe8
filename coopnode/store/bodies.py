"""Unpacked bodies of chunks that were used lately, shared by all connections of a store.

A body never changes under its chunk's id, so nothing here can be out of date; after a rollback an id may
come to stand for something else, and all is forgotten.
"""

from __future__ import annotations

import sqlite3
import threading
from collections import OrderedDict

from protocol.encoding import inflate, unpack
from protocol.limits import MAX_CHUNK_BYTES, MIB

CACHED_BYTES = 48 * MIB
"""Some 300 chunks: a catalogue of 100,000 listings stays at hand whole."""
_RECORD_BYTES = 120
"""What Python takes for a record beside its bytes: three times as much as one of stock has."""


class MissingBodyError(sqlite3.DatabaseError):
    """A chunk has no body, which must not pass for one without records.

    On one server that is damage. An engine that spreads over machines has no snapshot of all of them: there a reader
    may see a chunk whose body the writer has just taken away.
    """

    def __init__(self) -> None:
        super().__init__("a part of a catalogue is missing. Try again; if it stays so, run `coopnode doctor`.")


class Bodies:
    """Bodies by chunk id, bounded by their size."""

    def __init__(self, most_bytes: int = CACHED_BYTES) -> None:
        self._most_bytes = most_bytes
        self._lock = threading.Lock()
        self._bodies: OrderedDict[int, tuple[dict[bytes, bytes], int]] = OrderedDict()
        self._bytes = 0

    @property
    def is_full(self) -> bool:
        """Whether another body would soon take the place of one that is at hand."""
        return self._bytes > self._most_bytes * 3 // 4

    def get(self, chunk_id: int) -> dict[bytes, bytes] | None:
        """Return a body, or None when it is not at hand."""
        with self._lock:
            found = self._bodies.get(chunk_id)
            if found is None:
                return None
            self._bodies.move_to_end(chunk_id)
            return found[0]

    def take(self, chunk_id: int, packed: bytes) -> dict[bytes, bytes]:
        """Unpack a body, remember it, and return it."""
        if not packed:
            return {}
        body, size = unpacked(packed)
        self.put(chunk_id, body, size)
        return body

    def put(self, chunk_id: int, body: dict[bytes, bytes], size: int) -> None:
        """Remember a body of *size* bytes; those not used for longest go."""
        with self._lock:
            if chunk_id in self._bodies:
                return
            self._bodies[chunk_id] = (body, size)
            self._bytes += size
            while self._bytes > self._most_bytes:
                _, (_, gone) = self._bodies.popitem(last=False)
                self._bytes -= gone

    def forget(self, chunk_id: int) -> None:
        """Let go of the body of a chunk that is gone: else the smallest shop would fill all the room in time."""
        with self._lock:
            self._bytes -= self._bodies.pop(chunk_id, (None, 0))[1]

    def clear(self) -> None:
        """Forget all: after a rollback an id may come to stand for something else."""
        with self._lock:
            self._bodies.clear()
            self._bytes = 0


def unpacked(packed: bytes) -> tuple[dict[bytes, bytes], int]:
    """Return the records of a body, and about how many bytes of memory they take."""
    if not packed:
        return {}, 0
    raw = inflate(packed, 2 * MAX_CHUNK_BYTES)
    flat = unpack(raw)
    body = dict(zip(flat[::2], flat[1::2], strict=True))
    return body, len(raw) + _RECORD_BYTES * len(body)
