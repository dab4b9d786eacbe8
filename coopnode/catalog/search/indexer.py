"""Keeps the search index in sync with the database.

Changes are indexed after their transaction commits. After a crash, every member's catalog that changed since the last
index commit is reindexed. A catalog is indexed while it is still being downloaded. That is safe because every hit is
looked up in the database before it is shown.

All Python indexing work runs on one writer thread, to avoid contention for the GIL. Tantivy's own Rust threads use the
other cores.
"""

from __future__ import annotations

import asyncio
import logging
from array import array
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from itertools import chain, islice, repeat
from pathlib import Path
from typing import Any

from coopnode.catalog.categories.classifier import NO_MAPPINGS
from coopnode.catalog.categories.mappings import load_mappings
from coopnode.catalog.models import ListingHits
from coopnode.catalog.search.documents import hash_listing
from coopnode.catalog.search.index import CorruptIndexError, SearchIndex
from coopnode.catalog.search.ranking_context import RankingContext
from coopnode.catalog.search.stock_indexer import StockIndexer, WorkSteps, get_chunk_records, run_steps
from coopnode.core.supervision import TaskSupervisor, idle, report_failure, report_progress
from coopnode.protocol.catalog.chunks import RecordChunk
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import CATEGORY, LISTING, PROFILE, STOCK, decode_record
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.storage import Database, Transaction
from coopnode.storage.trie.collections import CollectionChanges
from coopnode.storage.trie.scan import ScanBatch

log = logging.getLogger(__name__)

COMMIT_DELAY_S = 0.05
"""How long changes are batched while they keep coming. A single change is committed at once, in about 20 ms."""
RETRY_DELAY_S = 5.0
"""Delay before retrying after an index failure, which is usually a full disk."""
MAX_COMMIT_TIME_SHARE = 0.25
"""Maximum share of a busy writer thread's time spent on index commits. Slow disks get larger batches."""
REFRESH_DELAYS_S = (5.0, 30.0)
"""Delays after the last commit at which to pick up background merges.

Until then, searches keep the old segment files open. The last value also bounds the lag of the on-disk checkpoint.
"""
REINDEX_BATCH_SIZE = 500
"""Listings reindexed per step. Other writers wait for each step."""
MIN_DEFERRED_CHUNKS = 16
"""A change to this many storage chunks, and to most of a catalog, is indexed in steps so that orders need not wait."""
MAX_REMAP_TIME_SHARE = 0.1
"""Maximum share of time spent reindexing one catalog for new category mappings, which cost its seller one record."""
STOCK_SNAPSHOT_INTERVAL_S = 300.0
"""How often stock snapshots are saved for the next start."""
_DONE = object()
RecordRows = Iterable[tuple[bytes, bytes]]
WriterExecutor = Callable[..., Awaitable[Any]]
"""Runs a function on the writer thread, in submission order."""


class SearchIndexer:
    """Keeps the search index up to date with the database. Jobs run on the writer thread in submission order."""

    def __init__(self, path: Path, database: Database, *, writable: bool = True) -> None:
        self._database, self._path = database, path
        self.index = SearchIndex(path, writable=writable)
        self._stock_indexer = StockIndexer(path / "stock", database)
        self.stock = self._stock_indexer.stock
        """Which listings are in stock. Complete once `catch_up` has finished."""
        self.locations = self._stock_indexer.locations
        """Member locations from their profiles, as (latitude, longitude) in degrees times 10^7."""
        self.on_change: Callable[[StreamId, Mapping[str, CollectionChanges], int], None] | None = None
        """Called for every change, to notify read-only worker processes."""
        self._skipped = self._stock_indexer.skipped
        self._preindexed: dict[StreamId, set[int]] = {}
        self._sync_counts: dict[StreamId, int] = {}
        self._change_counts = Counter[StreamId]()
        """Listing changes per catalog. A running reindex must not duplicate documents added by a concurrent change."""
        self._reindexed_seq: dict[StreamId, int] = {}
        """Latest change seen by a reindex of each catalog. Such a change may be indexed before it is submitted."""
        self._deferred: dict[StreamId, int] = {}
        """Catalogs that wait to be reindexed in steps, with the change that required it."""
        self._remapped: dict[StreamId, int] = {}
        """Catalogs to reindex for new category mappings, with the checkpoint before the first such change."""
        self._remap_due_s: dict[StreamId, float] = {}
        self._seq = self._searchable_seq = self.index.checkpoint
        self._complete_seq: int | None = self.index.checkpoint
        """While catching up, the sequence number up to which the index has no gaps; otherwise None."""
        self._sellers_loaded = False
        """Whether stock and locations, which are held only in memory, have been loaded since startup."""
        self._snapshot_due_s = 0.0
        self._is_broken = False
        """Whether indexing a change has failed, so that the index must catch up from the database."""
        self._dirty = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._jobs: set[asyncio.Future[None]] = set()
        self._run_on_writer: WriterExecutor | None = None

    # Called from the event loop

    async def start(self, run_on_writer: WriterExecutor, tasks: TaskSupervisor | None = None) -> None:
        """Start a background task that catches up with missed changes and then indexes new ones."""
        self._run_on_writer = run_on_writer
        self._task = (tasks or TaskSupervisor()).start("search index", self._run)

    async def stop(self) -> None:
        """Finish pending jobs and close the index."""
        await asyncio.gather(*self._jobs, return_exceptions=True)
        if self._task is not None and self._run_on_writer is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)
            await self._run_on_writer(self._commit)
            # Close on the writer thread: a commit from the cancelled task may still be using the index.
            await self._run_on_writer(self.index.close)
            await self._run_steps(self._stock_indexer.save_steps())
        else:
            self.index.close()

    def submit_change(self, stream: StreamId, changed: Mapping[str, CollectionChanges], seq: int) -> None:
        """Queue a committed change to a member's catalog for indexing."""
        if self.on_change is not None:
            self.on_change(stream, changed, seq)
        self._submit_job(self._apply_change, stream, changed, seq)

    async def retry_record(self, member_id: bytes, collection: str, key: bytes) -> None:
        """Index the current version of a skipped record. If that fails, it is set aside again."""
        assert self._run_on_writer is not None
        await self._run_on_writer(
            self._run_job, self._retry_record, StreamId(member_id, STREAM_PUBLIC), collection, key
        )

    def begin_preindexing(self, stream: StreamId) -> None:
        """Record that the first download of a member's catalog has started, so that it is indexed as it arrives."""
        self._sync_counts[stream] = self._sync_counts.get(stream, 0) + 1

    @property
    def searchable_seq(self) -> int:
        """Sequence number of the latest catalog change that searches fully reflect, or -1 during startup."""
        return self._searchable_seq if self._sellers_loaded else -1

    @property
    def is_ready(self) -> bool:
        """Whether startup indexing has finished and the index is following new changes."""
        return self._sellers_loaded and not self._is_broken

    def search(self, text: str, limit: int, offset: int, exclusions: RankingContext | None = None) -> ListingHits:
        """Search the index. Thread-safe. For buyers, use `search_service.search_listings`, which applies moderation."""
        return self.index.search(text, limit, offset, exclusions)

    async def _run(self) -> None:
        assert self._run_on_writer is not None
        while True:
            try:
                await self._index_changes()
            except Exception as error:
                report_failure(error, restarts=True)
            await asyncio.sleep(RETRY_DELAY_S)
            with suppress(Exception):  # The next use of the index reports the error.
                await self._run_on_writer(self._reopen_index)

    async def _index_changes(self) -> None:
        """Index incoming changes until an error occurs."""
        assert self._run_on_writer is not None
        await self.catch_up()
        clock, resume_at_s = asyncio.get_running_loop().time, 0.0
        while not self._is_broken:
            await self._save_stock_snapshots()
            await self._wait_for_changes()
            if self._deferred:
                await self._run_steps(self._deferred_steps())
            await asyncio.sleep(max(resume_at_s - clock(), COMMIT_DELAY_S if len(self._jobs) > 1 else 0))
            await self._apply_category_mappings()
            started_s = clock()
            await self._run_on_writer(self._commit)
            duration_s = clock() - started_s
            if self._jobs or self._dirty.is_set() or duration_s > COMMIT_DELAY_S:
                resume_at_s = clock() + min(max(COMMIT_DELAY_S, duration_s * (1 / MAX_COMMIT_TIME_SHARE - 1)), 2.0)

    async def _apply_category_mappings(self) -> None:
        """Reindex the catalogs whose category mappings have changed, unless that was done too recently."""
        get_time_s = asyncio.get_running_loop().time
        for stream in list(self._remapped):
            if (started_s := get_time_s()) >= self._remap_due_s.get(stream, 0):
                await self._run_steps(self._remap_steps(stream))
                self._remap_due_s[stream] = started_s + (get_time_s() - started_s) / MAX_REMAP_TIME_SHARE

    def _reopen_index(self) -> None:
        """Reopen the index at its last commit, or empty if it is corrupt. Missing listings are reindexed later."""
        with suppress(Exception):  # A failed index may also fail to close; only its files matter.
            self.index.close()
        self.index = SearchIndex(self._path)
        self._preindexed.clear()
        self._seq = self._searchable_seq = self._complete_seq = self.index.checkpoint
        self._is_broken = False

    async def _wait_for_changes(self) -> None:
        """Wait for listing changes. While idle, refresh the index or save how far indexing has progressed."""
        assert self._run_on_writer is not None
        if self._remapped:
            await idle(REFRESH_DELAYS_S[0], self._dirty)
            return
        for seconds in chain(REFRESH_DELAYS_S, repeat(REFRESH_DELAYS_S[-1])):
            if await idle(seconds, self._dirty):
                return
            await self._run_on_writer(self._refresh_when_idle)
            await self._save_stock_snapshots()

    async def _save_stock_snapshots(self) -> None:
        now_s = asyncio.get_running_loop().time()
        if now_s >= self._snapshot_due_s:
            self._snapshot_due_s = now_s + STOCK_SNAPSHOT_INTERVAL_S
            await self._run_steps(self._stock_indexer.save_steps())

    def _submit_job(self, job: Callable[..., None], *args: object) -> None:
        assert self._run_on_writer is not None
        future: asyncio.Future[None] = asyncio.ensure_future(self._run_on_writer(self._run_job, job, *args))
        self._jobs.add(future)
        future.add_done_callback(self._on_job_done)

    def _on_job_done(self, future: asyncio.Future[None]) -> None:
        self._jobs.discard(future)
        if not future.cancelled() and future.exception() is not None:
            log.error("Could not index a change: %r", future.exception())
            self._dirty.set()

    async def catch_up(self) -> None:
        """Load stock levels and reindex every catalog that changed since the index was last committed.

        Works in steps, so that other jobs can use the writer thread in between.
        """
        await self._run_steps(self._catch_up_steps())

    async def _run_steps(self, steps: WorkSteps) -> None:
        assert self._run_on_writer is not None
        while await self._run_on_writer(next, steps, _DONE) is not _DONE:
            report_progress()

    # Called on the writer thread

    def catch_up_sync(self) -> None:
        """Run `catch_up` synchronously, for commands that use the data directory without a running node."""
        run_steps(self._catch_up_steps())

    def _run_job(self, job: Callable[..., None], *args: object) -> None:
        try:
            job(*args)
        except BaseException:
            self._is_broken = True  # Set before the next job, which may be a commit.
            raise

    def _catch_up_steps(self) -> WorkSteps:
        self._reset_if_rolled_back()
        # First, because it is quick and searches can use the old index meanwhile.
        yield from self._stock_indexer.load_steps()
        for stream, seq in self._database.read(lambda tx: tx.catalogs.list_changed_since(self.index.checkpoint)):
            yield from self._reindex_steps(stream)
            self._seq, self._complete_seq = max(self._seq, seq), seq
        self._complete_seq = None
        self._commit()
        self._sellers_loaded = True

    def _deferred_steps(self) -> WorkSteps:
        for stream, seq in list(self._deferred.items()):
            yield from self._reindex_steps(stream)
            if self._deferred[stream] == seq:
                del self._deferred[stream]

    def _reset_if_rolled_back(self) -> None:
        """Start indexing from the beginning if the database is older than the index, as after a restore.

        Old documents stay searchable until replaced.
        """
        if self.index.checkpoint > self._database.read(lambda tx: tx.catalogs.get_last_change_seq()):
            self.index.commit(0)
            self._seq = self._searchable_seq = self._complete_seq = 0

    def preindex_chunks(self, stream: StreamId, chunks: Iterable[tuple[int, RecordChunk]]) -> None:
        """Index listings of a catalog that is still being downloaded, given as verified (chunk ID, chunk) pairs."""
        if stream.number != STREAM_PUBLIC or stream not in self._sync_counts:
            return
        preindexed_chunks = self._get_preindexed_chunks(stream)
        for chunk_id, chunk in chunks:
            # A repeated sync may deliver the same listings again; they then replace the earlier documents.
            self._index_rows(stream, zip(chunk.keys, chunk.values, strict=True), is_new=self._sync_counts[stream] == 1)
            preindexed_chunks.add(chunk_id)

    def _get_preindexed_chunks(self, stream: StreamId) -> set[int]:
        """Return the IDs of the chunks indexed so far from a catalog that is still being downloaded.

        The first call for a catalog clears it from the index, in case a crash interrupted an earlier download.
        """
        if stream not in self._preindexed:
            self.index.remove_member(stream.member_id)
            self._preindexed[stream] = set()
        return self._preindexed[stream]

    def _reindex_steps(self, stream: StreamId) -> WorkSteps:
        """Reindex all listings of a member's catalog, yielding after each batch."""
        if stream.number != STREAM_PUBLIC:
            return
        self.index.remove_member(stream.member_id)
        self._preindexed.pop(stream, None)
        change_count = self._change_counts[stream]
        start: str | None = ""
        while start is not None:
            rows, start = self._database.read(_scan_listings, stream, start)
            self._reindexed_seq[stream] = self._database.read(lambda tx: tx.catalogs.get_last_change_seq())
            self._index_rows(stream, rows.items(), is_new=self._change_counts[stream] == change_count)
            yield

    def _remap_steps(self, stream: StreamId) -> WorkSteps:
        # Until this is done, commits must not move the checkpoint past the change, or a crash would lose it.
        self._complete_seq = self._remapped.pop(stream)
        yield from self._reindex_steps(stream)
        self._complete_seq = None

    def _apply_change(self, stream: StreamId, changed: Mapping[str, CollectionChanges], seq: int) -> None:
        if stream.number == STREAM_PUBLIC:
            self._stock_indexer.apply_change(stream, changed.get(STOCK), profile_changed=PROFILE in changed, seq=seq)
        if stream.number == STREAM_PUBLIC and CATEGORY in changed:
            self._remapped.setdefault(stream, self.index.checkpoint)
            self._dirty.set()
        self._apply_listing_change(stream, changed.get(LISTING, CollectionChanges()), seq)
        for collection in changed.keys() - {LISTING, STOCK, PROFILE} if stream.number == STREAM_PUBLIC else ():
            self._check_rows(stream, collection, changed[collection].put)
            for chunk_id in islice(chain(changed[collection].new_chunks, changed[collection].replaced_chunks), 1):
                rows = self._database.read(get_chunk_records, chunk_id)
                self._check_rows(stream, collection, rows or {})
        if not self._dirty.is_set():  # otherwise the commit does it
            self._skipped.save()

    def _check_rows(self, stream: StreamId, collection: str, rows: Mapping[bytes, bytes]) -> None:
        """Report invalid records of a type that is not indexed. Their readers treat them as absent."""
        for key, value in rows.items():
            with self._skipped.skip_on_error(stream.member_id, collection, key):
                decode_record(collection, key, value)

    def _retry_record(self, stream: StreamId, collection: str, key: bytes) -> None:
        value = self._database.read(lambda tx: tx.catalogs.get(stream, collection, key)) if key else None
        rows = {} if value is None else {key: value}
        self._change_counts[stream] += 1
        if not key:  # the category mappings, which affect every listing
            run_steps(self._reindex_steps(stream))
        elif collection == LISTING:
            self._index_rows(stream, rows.items(), is_new=False)
        elif collection in (STOCK, PROFILE):
            self._stock_indexer.apply_record(stream, collection, rows)
        else:
            self._check_rows(stream, collection, rows)
        self.index.commit(self.index.checkpoint)
        self._commit()

    def _apply_listing_change(self, stream: StreamId, changed: CollectionChanges, seq: int) -> None:
        idle = self._searchable_seq == self._seq
        preindexed_chunks: set[int] = set()
        if stream.number == STREAM_PUBLIC:
            if self._sync_counts.pop(stream, 0):
                preindexed_chunks = self._get_preindexed_chunks(stream)
                del self._preindexed[stream]
            if changed.removed:
                self.index.remove_listings(stream.member_id, changed.removed)
            pending_chunks = [
                chunk_id
                for chunk_id in (*changed.new_chunks, *changed.replaced_chunks)
                if chunk_id not in preindexed_chunks
            ]
            is_new = not preindexed_chunks and not changed.replaced_chunks and seq > self._reindexed_seq.get(stream, 0)
            self._change_counts[stream] += changed != CollectionChanges()
            if not preindexed_chunks and self._is_bulk_change(stream, len(pending_chunks)):
                self._deferred[stream] = seq
            elif (
                not changed.is_reset
                and self._index_chunks(stream, pending_chunks, is_new=is_new)
                and self._index_rewritten_chunks(stream, changed.rewritten)
            ):
                self._index_rows(stream, changed.put.items(), is_new=False)
            else:
                run_steps(self._reindex_steps(stream))
        self._seq = max(self._seq, seq)
        if idle and not self._remapped and not preindexed_chunks and changed == CollectionChanges():
            # Only quantities changed. They are not indexed, and a commit just for the checkpoint would block the
            # writer.
            self._searchable_seq = self._seq
        else:
            self._dirty.set()

    def _is_bulk_change(self, stream: StreamId, chunk_count: int) -> bool:
        if self._task is None or chunk_count < MIN_DEFERRED_CHUNKS:
            return False
        return 2 * chunk_count >= len(self._database.read(_list_chunk_prefixes, stream, LISTING))

    def _index_chunks(self, stream: StreamId, chunk_ids: Iterable[int], *, is_new: bool) -> bool:
        """Index the listings in the given storage chunks of a catalog. Return False if a chunk no longer exists."""
        for chunk_id in chunk_ids:
            rows = self._database.read(get_chunk_records, chunk_id)
            if rows is None:
                return False
            self._index_rows(stream, rows.items(), is_new=is_new)
        return True

    def _index_rewritten_chunks(self, stream: StreamId, prefixes: Iterable[str]) -> bool:
        """Reindex the listings in the storage chunks with these key hash *prefixes*, and remove deleted listings.

        Returns False if one of the chunks no longer exists.
        """
        pending, listing_hashes = set(prefixes), array("Q")
        if pending:
            # `retain_listings` sees only committed documents, and recently added ones may have been deleted again.
            self._commit()
        for prefix in self._database.read(_list_chunk_prefixes, stream, LISTING) if pending else ():
            rows = self._database.read(lambda tx, at: tx.catalogs.get_records_by_prefix(stream, LISTING, at), prefix)
            if not rows:
                return False
            if prefix in pending:
                pending.remove(prefix)
                self._index_rows(stream, rows, is_new=False)
            listing_hashes.extend(hash_listing(stream.member_id, key) for key, _ in rows)
        if listing_hashes:
            self.index.retain_listings(stream.member_id, listing_hashes)
        return not pending

    def _index_rows(self, stream: StreamId, rows: RecordRows, *, is_new: bool) -> None:
        mappings, skip = NO_MAPPINGS, partial(self._skipped.add, stream.member_id, LISTING)
        with self._skipped.skip_on_error(stream.member_id, CATEGORY, b""):
            mappings = self._database.read(load_mappings, stream.member_id)
        self.index.add_listings(stream.member_id, rows, is_new=is_new, mappings=mappings, on_error=skip)

    def _commit(self) -> None:
        self._skipped.save()  # First, because the records before the checkpoint are not read again.
        if self._deferred:  # Other changes become searchable, but the checkpoint must stay before the deferred ones.
            self.index.commit(self.index.checkpoint)
            return
        self._dirty.clear()
        if self._seq > self.index.checkpoint:
            complete_seq = min(
                [self._seq if self._complete_seq is None else self._complete_seq, *self._remapped.values()]
            )
            self.index.commit(self.index.checkpoint if self._is_broken else complete_seq)
        self._skipped.update_counts(self.index.count_listings, self.index.checkpoint)
        # Caches and workers follow this number, so it must still rise when a deferred remapping is done.
        self._searchable_seq = self._seq - 1 if self._remapped else self._seq

    def _refresh_when_idle(self) -> None:
        if self.index.is_corrupt:
            raise CorruptIndexError("a search detected index corruption")
        if self._searchable_seq == self._seq > self.index.checkpoint:
            self._commit()
        else:
            self.index.refresh()


def _scan_listings(tx: Transaction, stream: StreamId, start: str) -> ScanBatch:
    return tx.catalogs.scan(stream, LISTING, start, REINDEX_BATCH_SIZE)


def _list_chunk_prefixes(tx: Transaction, stream: StreamId, collection: str) -> list[str]:
    stream_state = tx.catalogs.get_stream(stream)
    return (
        [] if stream_state is None or stream_state.head is None else tx.catalogs.list_chunk_prefixes(stream, collection)
    )
