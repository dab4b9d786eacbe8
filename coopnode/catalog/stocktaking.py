"""Keeps in step with the store what searches need beside the index: what is in stock, and where sellers are.

Never relies on what it has written down. The thing to understand: to read five million records of stock takes most of
a minute, so each member's result is left in a *slip*, a file that names the head for which it is true. The next start
takes the slip and the operations since that head. Where either is missing or damaged, the records are read as before.

One thread at a time.
"""

from __future__ import annotations

import logging
import struct
import sys
from array import array
from collections.abc import Iterator, Mapping
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from coopnode.catalog.index import FORMAT
from coopnode.catalog.stockroom import Rack, Stockroom
from coopnode.catalog.trailing import changes_since
from coopnode.store import Store, StoreError, Tables
from coopnode.store.sweeping import Swept
from coopnode.store.tries import Changed
from protocol import head as heads
from protocol import records
from protocol.encoding import unpack
from protocol.errors import Refused
from protocol.head import Stream, Version
from protocol.limits import STREAM_PUBLIC
from protocol.records import PROFILE, PROFILE_KEY, STOCK

log = logging.getLogger(__name__)

AT_ONCE = 8_000
"""Records that are read in one step: others who write wait for it."""
FEWEST = 100
"""Fewer records of stock are read as quickly as a slip."""
Steps = Iterator[None]
"""Work that is done as it is iterated, and that other jobs may come between."""
_HEAD = struct.Struct(">QQ32s")
_SUM_BYTES = 32


class Slip(NamedTuple):
    """What a member had in stock at one head."""

    version: Version
    root: bytes
    """Of its records of stock."""
    lots: array[int]


class Stocktaker:
    """Stock and places of all members; the slips lie in *folder*."""

    def __init__(self, folder: Path, store: Store) -> None:
        self._folder, self._store = folder, store
        self.stock = Stockroom()
        self.places: dict[bytes, tuple[int, int]] = {}
        """Where members are, by their profiles: latitude and longitude in degrees times ten millions."""
        self._seq: dict[Stream, int] = {}
        """The number of the last change that was taken over: the store may be further."""
        self._unwritten: set[Stream] = set()
        """Whose slips are missing or behind."""
        self._is_whole = False

    def reading(self) -> Steps:
        """Read what everybody has in stock, and where everybody is."""
        self._is_whole = False
        self._seq = dict(self._store.read(_last_changes))
        for stream in [one for one in self._seq if one.number == STREAM_PUBLIC]:
            self._move(stream)
            if not self._store.read(self._take_slip, stream):
                yield from self._counting(stream)
            yield
        self._is_whole = True

    def hear(self, stream: Stream, stock: Changed | None, *, moved: bool, seq: int = 0) -> None:
        """Take over change number *seq*: of what is in stock, and of the member's own profile."""
        self._seq[stream] = seq
        try:
            if moved:
                self._move(stream)
            if stock is not None:
                self._change(stream, stock)
        except BaseException:
            self._is_whole = False
            raise

    def writing(self) -> Steps:
        """Bring the slips up to date, as far as the disk lets it."""
        for stream in list(self._unwritten):
            if not self._is_whole:
                return
            try:
                self._store.read(self._write_slip, stream)
            except (OSError, StoreError) as error:
                log.warning("what is in stock was not written down, so the next start takes longer: %s", error)
                return
            yield

    def _move(self, stream: Stream) -> None:
        place = self._store.read(_place, stream)
        if place is None:
            self.places.pop(stream.member_id, None)
        else:
            self.places[stream.member_id] = place

    def _change(self, stream: Stream, stock: Changed) -> None:
        chunks = [self._store.read(_chunk_records, one) for one in (*stock.fresh_chunks, *stock.replaced_chunks)]
        if stock.gone or None in chunks:
            finish(self._counting(stream))
            return
        self.stock.remove(stream.member_id, stock.removed)
        for rows in (*chunks, stock.put):
            self._put(stream, rows or {})

    def _counting(self, stream: Stream) -> Steps:
        self.stock.replace(stream.member_id, Rack())
        start: str | None = ""
        while start is not None:
            found, start = self._store.read(_sweep, stream, start)
            self._put(stream, found)
            yield

    def _put(self, stream: Stream, rows: Mapping[bytes, bytes]) -> None:
        unpacked = cache(_unpacked)  # what came with one import differs by the quantity alone
        self.stock.put(stream.member_id, ((key, unpacked(value)) for key, value in rows.items()))
        self._unwritten.add(stream)

    def _take_slip(self, tables: Tables, stream: Stream) -> bool:
        """Take a member's stock from its slip and what has changed since; whether these were there."""
        held, slip = tables.catalogue.held(stream), _read(self._folder / stream.member_id.hex())
        if slip is None or held is None or held.head is None or STOCK not in held.summaries:
            return False
        is_current = slip.root == held.summaries[STOCK].hash
        since = {} if is_current else changes_since(tables, held, slip.version)
        if since is None:
            return False
        self.stock.replace(stream.member_id, Rack(slip.lots))
        if STOCK in since:
            self._change(stream, since[STOCK])
        return True

    def _write_slip(self, tables: Tables, stream: Stream) -> None:
        if tables.catalogue.last_change_of(stream) != self._seq.get(stream):
            return  # a change is on its way here: what is in memory belongs to no head that the store knows
        held, path = tables.catalogue.held(stream), self._folder / stream.member_id.hex()
        stock = None if held is None else held.summaries.get(STOCK)
        if held is None or held.head is None or stock is None or stock.count < FEWEST:
            path.unlink(missing_ok=True)
        else:
            _write(path, Slip(heads.read(held.head).version, stock.hash, self.stock.rack(stream.member_id).settled()))
        self._unwritten.remove(stream)


def finish(steps: Steps) -> None:
    """Take all steps at once."""
    for _ in steps:
        pass


def _write(path: Path, slip: Slip) -> None:
    """Write without waiting for the disk: a slip that is torn is known by its sum."""
    said = _HEAD.pack(*slip.version, slip.root) + slip.lots.tobytes()
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(_sum(path, said) + said)


def _read(path: Path) -> Slip | None:
    try:
        data = path.read_bytes()
    except OSError:
        return None
    said = data[_SUM_BYTES:]
    if data[:_SUM_BYTES] != _sum(path, said):
        return None
    epoch, rev, root = _HEAD.unpack_from(said)
    return Slip(Version(epoch, rev), root, array("Q", said[_HEAD.size :]))


def _sum(path: Path, said: bytes) -> bytes:
    """Return what tells that a slip is whole, of this member, and has its lots as this program has them."""
    return sha256(f"{FORMAT} {sys.byteorder} {path.name} ".encode() + said).digest()


def _last_changes(tables: Tables) -> list[tuple[Stream, int]]:
    return tables.catalogue.changed_since(0)


def _sweep(tables: Tables, stream: Stream, start: str) -> Swept:
    return tables.catalogue.sweep(stream, STOCK, start, AT_ONCE)


def _chunk_records(tables: Tables, chunk_id: int) -> dict[bytes, bytes] | None:
    return tables.catalogue.chunk_records(chunk_id)


def _place(tables: Tables, stream: Stream) -> tuple[int, int] | None:
    held = tables.catalogue.held(stream)
    value = None if held is None or held.head is None else tables.catalogue.value(held, PROFILE, PROFILE_KEY)
    try:
        place = None if value is None else records.read(PROFILE, PROFILE_KEY, value).get("place")
    except Refused:
        return None
    return None if place is None else (place["lat_e7"], place["lon_e7"])


def _unpacked(value: bytes) -> object:
    """Unpack a record of stock; one that is none says that nothing is there."""
    try:
        return unpack(value)
    except Refused:
        return None
