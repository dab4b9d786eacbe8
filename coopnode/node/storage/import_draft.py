"""The records of the import that is being read, in a temporary file that returns them in key hash order.

This is an external distribution sort. Each batch is appended as a *run*, divided into *parts* by the first byte of the
key hash, so that a part of all runs can be sorted in memory. The file is never synced, since a start discards it.
"""

from __future__ import annotations

import os
import struct
from collections import defaultdict
from collections.abc import Iterable, Iterator
from hashlib import sha256
from itertools import accumulate, chain
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

import msgspec

from coopnode.node.storage.tables.pending_edits import PendingEditRow
from coopnode.node.storage.trie.chunk_rows import HashedEdit
from coopnode.protocol.catalog.records import LISTING, STOCK

LEVEL = "level"
"""Like a collection: the stock at the default location once more, under the listing's key and so in its order."""
PART_COUNT = 256
_COLLECTIONS = (LISTING, STOCK, LEVEL)
_HEADER = struct.Struct(f"II{4 * (PART_COUNT + 1)}s")
"""A run's collection, its number of records, and the bounds of its parts, each of which is a MessagePack array."""
_decode_parts = msgspec.msgpack.Decoder(list[list[HashedEdit]]).decode


class _Run(NamedTuple):
    record_count: int
    start: int
    bounds: memoryview


class ImportDraft:
    """Listings, which may be patches (`shop.imports.patches`), and stock. Changing it needs the import lock."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def clear(self) -> None:
        """Discard all records."""
        self._path.unlink(missing_ok=True)

    def add(self, rows: Iterable[PendingEditRow]) -> None:
        """Append records. A rollback does not remove them. Raises OSError, after which the draft must be cleared."""
        runs = defaultdict[str, list[list[HashedEdit]]](lambda: [[] for _ in range(PART_COUNT)])
        for collection, key, value in rows:
            key_hash = sha256(key).digest()
            runs[collection][key_hash[0]].append((key_hash, key, value))
            if collection == STOCK and key.endswith(b"\0"):
                key_hash = sha256(key[:-1]).digest()
                runs[LEVEL][key_hash[0]].append((key_hash, key[:-1], value))
        with self._path.open("ab") as file:
            for collection, parts in runs.items():
                encoded = list(map(msgspec.msgpack.encode, parts))
                bounds = struct.pack(f"{PART_COUNT + 1}I", 0, *accumulate(map(len, encoded)))
                header = _HEADER.pack(_COLLECTIONS.index(collection), sum(map(len, parts)), bounds)
                file.write(b"".join([header, *encoded]))

    def count(self, collection: str) -> int:
        """Return the number of records that were added to a collection."""
        return sum(run.record_count for run in self._list_runs(collection))

    def iter_records(self, collection: str) -> Iterator[HashedEdit]:
        """Yield (key hash, key, value) in key hash order. Records with the same key keep their order."""
        return chain.from_iterable(self.iter_parts(collection, 1))

    def iter_parts(self, collection: str, step: int) -> Iterator[list[HashedEdit]]:
        """Like `iter_records`, in one list for every *step* parts, even if they are empty."""
        runs = self._list_runs(collection)
        with (self._path if runs else Path(os.devnull)).open("rb") as file:
            for first in range(0, PART_COUNT, step):
                end = min(first + step, PART_COUNT)
                array_header = struct.pack(">BI", 0xDD, len(runs) * (end - first))
                pieces = [
                    os.pread(file.fileno(), bounds[end] - bounds[first], start + bounds[first])
                    for _, start, bounds in runs
                ]
                yield sorted(chain.from_iterable(_decode_parts(b"".join([array_header, *pieces]))), key=itemgetter(0))

    def _list_runs(self, collection: str) -> list[_Run]:
        """Return a collection's runs, except one that another thread is still writing."""
        if not self._path.exists():
            return []
        runs = []
        size = self._path.stat().st_size
        with self._path.open("rb") as file:
            while len(header := file.read(_HEADER.size)) == _HEADER.size:
                number, record_count, bounds = _HEADER.unpack(header)
                run = _Run(record_count, file.tell(), memoryview(bounds).cast("I"))
                if file.seek(run.start + run.bounds[-1]) <= size and _COLLECTIONS[number] == collection:
                    runs.append(run)
        return runs
