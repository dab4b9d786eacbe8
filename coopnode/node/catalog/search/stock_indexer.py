"""Keeps the in-memory set of in-stock listings and the seller locations in sync with the database.

Reading five million stock records takes most of a minute, so each member's stock set is saved in a snapshot file
together with its catalog version. On startup the snapshot is loaded and later deltas are applied. If either is missing
or corrupt, the records are scanned instead. Not thread-safe.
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

from coopnode.node.catalog.search.index import INDEX_FORMAT
from coopnode.node.catalog.search.stock_bitmap import MemberStockSet, StockBitmap
from coopnode.node.catalog.skipped_records import SkippedRecords
from coopnode.node.p2p.sync.deltas import get_changes_since
from coopnode.node.storage import Database, StorageError, Transaction
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.node.storage.trie.scan import ScanBatch
from coopnode.protocol.catalog import head, records
from coopnode.protocol.catalog.chunks import decode_delta
from coopnode.protocol.catalog.head import StreamId, StreamVersion
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY, STOCK
from coopnode.protocol.encoding import inflate
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_PUSHED_DELTA_BYTES, STREAM_PUBLIC
from coopnode.protocol.p2p.items import DeflatedDelta

log = logging.getLogger(__name__)

SCAN_BATCH_SIZE = 8_000
"""Records read per step. Other changes wait for each step."""
MIN_SNAPSHOT_RECORDS = 100
"""Below this many stock records, scanning is as fast as loading a snapshot."""
WorkSteps = Iterator[None]
"""Work that advances as it is iterated, so that other jobs can run between steps."""
_HEADER = struct.Struct(">QQ32s")
_CHECKSUM_BYTES = 32


class StockSnapshot(NamedTuple):
    """A member's in-stock and sold-out listings at one version of its catalog."""

    version: StreamVersion
    root: bytes
    """Root hash of the stock collection."""
    listing_hashes: array[int]


class StockIndexer:
    """Keeps every member's in-stock listings and location in memory, with stock snapshots in *directory*."""

    def __init__(self, directory: Path, database: Database) -> None:
        self._directory = directory
        self._database = database
        self.stock = StockBitmap()
        self.skipped = SkippedRecords(database)
        self.locations: dict[bytes, tuple[int, int]] = {}
        """Member locations from their profiles, as (latitude, longitude) in degrees times 10^7."""
        self._seq: dict[StreamId, int] = {}
        """Sequence number of the last applied change per catalog. The database may be ahead."""
        self._dirty_streams: set[StreamId] = set()
        """Catalogs whose stock snapshot is missing or stale."""
        self._is_consistent = False

    def load_steps(self) -> WorkSteps:
        """Load every member's in-stock listings and location, yielding between steps so that other jobs can run."""
        self._is_consistent = False
        self._seq = dict(self._database.read(lambda tx: tx.catalogs.list_changed_since(0)))
        for stream in [candidate for candidate in self._seq if candidate.number == STREAM_PUBLIC]:
            self._update_location(stream)
            if not self._database.read(self._load_snapshot, stream):
                yield from self._rescan_steps(stream)
            yield
        self._is_consistent = True

    def apply_change(
        self, stream: StreamId, stock: CollectionChanges | None, *, profile_changed: bool, seq: int = 0
    ) -> None:
        """Apply a catalog change with sequence number *seq* to the set of a member's in-stock listings.

        If *profile_changed*, also reload the member's geographic location.
        """
        self._seq[stream] = seq
        try:
            if profile_changed:
                self._update_location(stream)
            if stock is not None:
                self._apply_stock_change(stream, stock)
        except BaseException:
            self._is_consistent = False
            raise

    def apply_record(self, stream: StreamId, collection: str, rows: Mapping[bytes, bytes]) -> None:
        """Apply stored stock or profile records once more."""
        if collection == STOCK:
            self._index_rows(stream, rows)
        else:
            self._update_location(stream)

    def save_steps(self) -> WorkSteps:
        """Save the outdated stock snapshots, yielding after each. Disk errors are logged, not raised."""
        for stream in list(self._dirty_streams):
            if not self._is_consistent:
                return
            try:
                self._database.read(self._save_snapshot, stream)
            except (OSError, StorageError) as error:
                log.warning("Could not save the stock snapshot; the next start will be slower: %s", error)
                return
            yield

    def _update_location(self, stream: StreamId) -> None:
        location = None
        with self.skipped.skip_on_error(stream.member_id, PROFILE, PROFILE_KEY):
            location = self._database.read(_get_location, stream)
        if location is None:
            self.locations.pop(stream.member_id, None)
        else:
            self.locations[stream.member_id] = location

    def _apply_stock_change(self, stream: StreamId, stock: CollectionChanges) -> None:
        if stock.is_reset:
            run_steps(self._rescan_steps(stream))
            return
        self.stock.remove(stream.member_id, removed := set(stock.removed))
        for chunk_id in (*stock.new_chunks, *stock.replaced_chunks):
            self._database.pause_for_other_threads()
            if (rows := self._database.read(get_chunk_records, chunk_id)) is None:
                run_steps(self._rescan_steps(stream))
                return
            self._index_rows(stream, rows)
            # Only the database knows whether such a record was deleted before or after the chunk was written.
            if disputed := removed.intersection(rows):
                self.stock.remove(stream.member_id, self._database.read(_list_absent_stock, stream, disputed))
        self._index_rows(stream, stock.put)

    def _rescan_steps(self, stream: StreamId) -> WorkSteps:
        self.stock.set_member_stock(stream.member_id, MemberStockSet())
        start: str | None = ""
        while start is not None:
            rows, start = self._database.read(_scan_stock, stream, start)
            self._index_rows(stream, rows)
            yield

    def _index_rows(self, stream: StreamId, rows: Mapping[bytes, bytes]) -> None:
        decode_cached = cache(_decode_stock)  # Records from one import differ only in quantity, so values repeat.
        decoded = []
        for key, value in rows.items():
            try:
                decoded.append((key, decode_cached(value)))
            except Exception as error:
                self.skipped.add(stream.member_id, STOCK, key, error)
                decoded.append((key, None))
        self.stock.update(stream.member_id, decoded)
        self._dirty_streams.add(stream)

    def _load_snapshot(self, tx: Transaction, stream: StreamId) -> bool:
        """Restore a member's in-stock listings from a snapshot file, then apply the catalog changes made since.

        Returns False if the snapshot or those changes are unavailable.
        """
        stream_state = tx.catalogs.get_stream(stream)
        snapshot = _read_snapshot_file(self._directory / stream.member_id.hex())
        if (
            snapshot is None
            or stream_state is None
            or stream_state.head is None
            or STOCK not in stream_state.local_summaries
        ):
            return False
        is_current = snapshot.root == stream_state.local_summaries[STOCK].hash
        changes = {} if is_current else get_changes_since(tx, stream_state, snapshot.version)
        if changes is None:
            return False
        self.stock.set_member_stock(stream.member_id, MemberStockSet(snapshot.listing_hashes))
        if STOCK in changes:
            self._apply_stock_change(stream, changes[STOCK])
        return True

    def _save_snapshot(self, tx: Transaction, stream: StreamId) -> None:
        if tx.catalogs.get_stream_change_seq(stream) != self._seq.get(stream):
            return  # A change is still pending, so the in-memory state does not match the stored head.
        stream_state = tx.catalogs.get_stream(stream)
        path = self._directory / stream.member_id.hex()
        stock = None if stream_state is None else stream_state.local_summaries.get(STOCK)
        if stream_state is None or stream_state.head is None or stock is None or stock.count < MIN_SNAPSHOT_RECORDS:
            path.unlink(missing_ok=True)
        else:
            _write_snapshot_file(
                path,
                StockSnapshot(
                    head.decode_head(stream_state.head).version,
                    stock.hash,
                    self.stock.get_member_stock(stream.member_id).compact(),
                ),
            )
        self._dirty_streams.remove(stream)


def changes_only_quantities(stock: StockBitmap, member_id: bytes, delta: DeflatedDelta) -> bool:
    """Return whether a member's unverified delta would leave all search results as they are. Thread-safe."""
    if [name for name, _ in delta] != [STOCK]:
        return False
    try:
        rows = decode_delta({STOCK: inflate(delta[0][1], MAX_PUSHED_DELTA_BYTES)})[STOCK]
        return stock.agrees_with(member_id, ((key, value and _decode_stock(value)) for key, value in rows.items()))
    except ProtocolError:
        return False


def run_steps(steps: WorkSteps) -> None:
    """Run a step-by-step job (a generator) to completion without pausing."""
    for _ in steps:
        pass


def _write_snapshot_file(path: Path, snapshot: StockSnapshot) -> None:
    """Write a stock snapshot file without fsync. Its checksum detects torn writes."""
    payload = _HEADER.pack(*snapshot.version, snapshot.root) + snapshot.listing_hashes.tobytes()
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(_compute_checksum(path, payload) + payload)


def _read_snapshot_file(path: Path) -> StockSnapshot | None:
    try:
        data = path.read_bytes()
    except OSError:
        return None
    payload = data[_CHECKSUM_BYTES:]
    if data[:_CHECKSUM_BYTES] != _compute_checksum(path, payload):
        return None
    epoch, rev, root = _HEADER.unpack_from(payload)
    return StockSnapshot(StreamVersion(epoch, rev), root, array("Q", payload[_HEADER.size :]))


def _compute_checksum(path: Path, payload: bytes) -> bytes:
    """Return the checksum of a saved stock file. It covers the payload, file name, index format and byte order."""
    return sha256(f"{INDEX_FORMAT} {sys.byteorder} {path.name} ".encode() + payload).digest()


def _list_absent_stock(tx: Transaction, stream: StreamId, keys: set[bytes]) -> list[bytes]:
    return [key for key in keys if tx.catalogs.get(stream, STOCK, key) is None]


def _scan_stock(tx: Transaction, stream: StreamId, start: str) -> ScanBatch:
    return tx.catalogs.scan(stream, STOCK, start, SCAN_BATCH_SIZE)


def get_chunk_records(tx: Transaction, chunk_id: int) -> dict[bytes, bytes] | None:
    """Return the records of a storage chunk, or None if it no longer exists."""
    return tx.catalogs.get_chunk_records(chunk_id)


def _get_location(tx: Transaction, stream: StreamId) -> tuple[int, int] | None:
    stream_state = tx.catalogs.get_stream(stream)
    value = (
        None
        if stream_state is None or stream_state.head is None
        else tx.catalogs.get_from_state(stream_state, PROFILE, PROFILE_KEY)
    )
    location = None if value is None else records.decode_record(PROFILE, PROFILE_KEY, value).get("place")
    return None if location is None else (location["lat_e7"], location["lon_e7"])


def _decode_stock(value: bytes) -> object:
    """Decode and validate a stock value. A record with an invalid key belongs to no listing, so any key will do."""
    return records.decode_record(STOCK, b"-\0", value)
