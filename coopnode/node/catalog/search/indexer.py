"""Keeps the search index in sync with the database.

Changes are indexed after their transaction commits, on a thread of their own, so that no order waits for them. After a
crash, every catalog that changed since the index's checkpoint is compared with it again (see `listing_indexer`). The
index may lag, which is safe because every hit is looked up in the database before it is shown.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import chain, islice, repeat
from pathlib import Path
from typing import Any, TypeVar

from coopnode.common.garbage_collector import release_free_memory
from coopnode.node.catalog.models import ListingHits
from coopnode.node.catalog.search.index import CorruptIndexError, SearchIndex
from coopnode.node.catalog.search.listing_indexer import ListingIndexer, get_time_s
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.node.catalog.search.stock_indexer import StockIndexer, WorkSteps, get_chunk_records, run_steps
from coopnode.node.state.supervision import TaskSupervisor, idle, report_failure, report_progress
from coopnode.node.storage import Database
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import CATEGORY, LISTING, PROFILE, STOCK, decode_record
from coopnode.protocol.limits import STREAM_PUBLIC

log = logging.getLogger(__name__)

COMMIT_DELAY_S = 0.05
"""How long changes are batched while they keep coming. A single change is committed at once, in about 20 ms."""
MAX_QUEUED_CHANGES = 4
"""With more changes waiting, the larger ones are left to sweeps."""
RETRY_DELAY_S = 5.0
"""Delay before retrying after an index failure, which is usually a full disk."""
FINISHED_COMMIT_DELAY_S = 0.2
"""How long a finished sweep may wait for others, to share a commit."""
SWEEP_COMMIT_DELAY_S = 10.0
"""How long the progress of an unfinished sweep may stay invisible. Each commit adds a segment to search or merge."""
REFRESH_DELAYS_S = (2.0, 3.0, 30.0)
"""Delays after the last commit at which to pick up background merges, and to return the memory that indexing took.

Until then, searches keep the old segment files open. The last value also bounds the lag of the on-disk checkpoint.
"""
STOCK_SNAPSHOT_INTERVAL_S = 300.0
"""How often stock snapshots are saved for the next start."""
_DONE = object()
T = TypeVar("T")
IndexExecutor = Callable[..., Awaitable[Any]]
"""Runs a function on the index thread, in submission order."""


class SearchIndexer:
    """Keeps the search index up to date with the database. Jobs run on the index thread in submission order."""

    def __init__(self, path: Path, database: Database) -> None:
        self._database = database
        self._path = path
        self.index = SearchIndex(path)
        self._stock_indexer = StockIndexer(path / "stock", database)
        self.stock = self._stock_indexer.stock
        """Which listings are in stock. Complete once `catch_up` has finished."""
        self.locations = self._stock_indexer.locations
        """Member locations from their profiles, as (latitude, longitude) in degrees times 10^7."""
        self._skipped = self._stock_indexer.skipped
        self._listings = ListingIndexer(self.index, database, self._skipped)
        self._seq = self._searchable_seq = self.index.checkpoint
        self._start_seq: int | None = None
        """The last change before the start. None until the sweeps that catch up with it have been requested."""
        self.version = ""
        """Changes whenever search results may have. For cache keys and ETags."""
        self._commit_count = 0
        self._commit_due_s = math.inf
        self._resume_commits_s = 0.0
        self._sellers_loaded = False
        """Whether stock and locations, which are held only in memory, have been loaded since startup."""
        self._snapshot_due_s = 0.0
        self._is_broken = False
        """Whether indexing a change has failed, so that the index must catch up from the database."""
        self._wakeup = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._jobs: set[asyncio.Future[bool]] = set()
        self._thread = ThreadPoolExecutor(1, "indexer")
        self._execute: IndexExecutor = lambda *call: asyncio.get_running_loop().run_in_executor(self._thread, *call)

    # Called from the event loop

    async def start(self, tasks: TaskSupervisor | None = None) -> None:
        """Start a background task that catches up with missed changes and then indexes new ones."""
        self._task = (tasks or TaskSupervisor()).start("search index", self._run)

    async def stop(self) -> None:
        """Finish pending jobs and close the index."""
        await asyncio.gather(*self._jobs, return_exceptions=True)
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)
            await self._execute(self._commit)
            # Close on the index thread: a commit from the cancelled task may still be using the index.
            await self._execute(self._listings.close)
            await self._execute(self.index.close)
            await self._run_steps(self._stock_indexer.save_steps())
        else:
            self.index.close()
        self._thread.shutdown()

    def submit_change(self, stream: StreamId, changed: Mapping[str, CollectionChanges], seq: int) -> None:
        """Queue a committed change to a member's catalog for indexing."""
        self._submit_job(self._apply_change, stream, changed, seq)

    async def retry_record(self, member_id: bytes, collection: str, key: bytes) -> None:
        """Index the current version of a skipped record. If that fails, it is set aside again."""
        await self._execute(self._run_job, self._retry_record, StreamId(member_id, STREAM_PUBLIC), collection, key)
        self._wakeup.set()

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
        while True:
            try:
                await self._index_changes()
            except Exception as error:
                report_failure(error, restarts=True)
            await asyncio.sleep(RETRY_DELAY_S)
            with suppress(Exception):  # The next use of the index reports the error.
                await self._execute(self._reopen_index)

    async def _index_changes(self) -> None:
        """Index incoming changes until an error occurs."""
        await self._run_steps(self._load_steps())
        while not self._is_broken:
            self._wakeup.clear()
            delay_s = await self._execute(self._run_job, self._advance) - get_time_s()
            await self._save_stock_snapshots()
            if delay_s == math.inf:
                await self._wait_for_changes()
            elif delay_s > 0:
                await idle(delay_s, self._wakeup)
            report_progress()

    def _reopen_index(self) -> None:
        """Reopen the index at its last commit, or empty if it is corrupt. Missing listings are reindexed later."""
        with suppress(Exception):  # A failed index may also fail to close; only its files matter.
            self.index.close()
        self.index = SearchIndex(self._path)
        self._listings.close()
        self._listings = ListingIndexer(self.index, self._database, self._skipped)
        self._seq = self._searchable_seq = self.index.checkpoint
        self._start_seq = None
        self._is_broken = False

    async def _wait_for_changes(self) -> None:
        """Wait for listing changes. While idle, refresh the index or save how far indexing has progressed."""
        for seconds in chain(REFRESH_DELAYS_S, repeat(REFRESH_DELAYS_S[-1])):
            if await idle(seconds, self._wakeup):
                return
            await self._execute(self._refresh_when_idle)
            await self._execute(release_free_memory)
            await self._save_stock_snapshots()

    async def _save_stock_snapshots(self) -> None:
        now_s = asyncio.get_running_loop().time()
        if now_s >= self._snapshot_due_s:
            self._snapshot_due_s = now_s + STOCK_SNAPSHOT_INTERVAL_S
            await self._run_steps(self._stock_indexer.save_steps())

    def _submit_job(self, job: Callable[..., bool], *args: object) -> None:
        future: asyncio.Future[bool] = asyncio.ensure_future(self._execute(self._run_job, job, *args))
        self._jobs.add(future)
        future.add_done_callback(self._on_job_done)

    def _on_job_done(self, future: asyncio.Future[bool]) -> None:
        self._jobs.discard(future)
        if not future.cancelled() and future.exception() is not None:
            log.error("Could not index a change: %r", future.exception())
            self._wakeup.set()
        elif not future.cancelled() and future.result():
            self._wakeup.set()

    async def _run_steps(self, steps: WorkSteps) -> None:
        while await self._execute(next, steps, _DONE) is not _DONE:
            report_progress()

    # Called on the index thread

    def catch_up_sync(self) -> None:
        """Index all missed changes now, for commands that use the data directory without a running node."""
        run_steps(self._load_steps())
        while self._advance() < math.inf:
            pass

    def _run_job(self, job: Callable[..., T], *args: object) -> T:
        try:
            return job(*args)
        except BaseException:
            self._is_broken = True  # Set before the next job, which may be a commit.
            raise

    def _load_steps(self) -> WorkSteps:
        """Load stock levels, and request a sweep of every catalog that changed since the index was last committed."""
        if self.index.checkpoint > self._database.read(lambda tx: tx.catalogs.get_last_change_seq()):
            self.index.commit(0)  # The database was restored. Old documents stay searchable until replaced.
            self._seq = self._searchable_seq = 0
        yield from self._stock_indexer.load_steps()
        for stream, seq in self._database.read(lambda tx: tx.catalogs.list_changed_since(self.index.checkpoint)):
            if stream.number == STREAM_PUBLIC:
                self._listings.request_sweep(stream, self.index.checkpoint)
            self._seq = max(self._seq, seq)
        self._start_seq = self._seq
        self._request_commit()

    def _advance(self) -> float:
        """Commit or run a step of a sweep. Return when more work is due on the monotonic clock, or infinity."""
        if self._commit_due_s <= get_time_s():
            self._commit()
        elif self._listings.advance(self._commit):
            self._request_commit(0 if self._listings.due_s else FINISHED_COMMIT_DELAY_S)
        elif self.index.is_dirty:
            self._request_commit(SWEEP_COMMIT_DELAY_S)
        return min(self._commit_due_s, self._listings.due_s)

    def _request_commit(self, delay_s: float = 0) -> None:
        self._commit_due_s = min(self._commit_due_s, max(get_time_s() + delay_s, self._resume_commits_s))

    def _apply_change(self, stream: StreamId, changed: Mapping[str, CollectionChanges], seq: int) -> bool:
        """Apply a change, and return whether there is work for `_advance`."""
        if stream.number == STREAM_PUBLIC:
            self._stock_indexer.apply_change(stream, changed.get(STOCK), profile_changed=PROFILE in changed, seq=seq)
            listings = changed.get(LISTING, CollectionChanges())
            complete_seq = min(self._seq, seq - 1)
            if PROFILE in changed:
                self._listings.apply_profile(stream, complete_seq)
            self._listings.apply_change(stream, listings, complete_seq, is_behind=len(self._jobs) > MAX_QUEUED_CHANGES)
            if listings.put or listings.removed:
                self._request_commit()
            if changed.get(CATEGORY, CollectionChanges()) != CollectionChanges():
                self._listings.request_sweep(stream, complete_seq, is_remap=True)
            for collection in changed.keys() - {LISTING, STOCK, PROFILE}:
                self._check_rows(stream, collection, changed[collection].put)
                for chunk_id in islice(chain(changed[collection].new_chunks, changed[collection].replaced_chunks), 1):
                    rows = self._database.read(get_chunk_records, chunk_id)
                    self._check_rows(stream, collection, rows or {})
        self._seq = max(self._seq, seq)
        if not self.index.is_dirty:  # otherwise the commit does it
            self._skipped.save()
        self._report_progress()  # Quantities are not indexed, so they need no commit.
        return min(self._commit_due_s, self._listings.due_s) < math.inf

    def _check_rows(self, stream: StreamId, collection: str, rows: Mapping[bytes, bytes]) -> None:
        """Report invalid records of a type that is not indexed. Their readers treat them as absent."""
        for key, value in rows.items():
            with self._skipped.skip_on_error(stream.member_id, collection, key):
                decode_record(collection, key, value)

    def _retry_record(self, stream: StreamId, collection: str, key: bytes) -> None:
        value = self._database.read(lambda tx: tx.catalogs.get(stream, collection, key)) if key else None
        rows = {} if value is None else {key: value}
        if not key:  # the category mappings, which affect every listing
            self._listings.request_sweep(stream, self.index.checkpoint)
            self._listings.advance(self._commit)
        elif collection == LISTING:
            self._listings.apply_change(stream, CollectionChanges(put=rows), self._seq)
        elif collection in (STOCK, PROFILE):
            self._stock_indexer.apply_record(stream, collection, rows)
        else:
            self._check_rows(stream, collection, rows)
        self._commit()

    def _get_complete_seq(self) -> int:
        """Return the last change that a commit would now make searchable, together with all before it."""
        return (
            self.index.checkpoint if self._is_broken or self._start_seq is None else self._listings.limit_seq(self._seq)
        )

    def _commit(self) -> None:
        self._skipped.save()  # First, because the records before the checkpoint are not read again.
        if self.index.is_dirty or self._get_complete_seq() > self.index.checkpoint:
            self._database.sync()  # After a power failure, other changes would get the numbers of undone ones.
            self.index.commit(self._get_complete_seq())
            self._commit_count += 1
        self._commit_due_s = math.inf
        self._resume_commits_s = get_time_s() + COMMIT_DELAY_S if self._jobs else 0
        self._listings.on_commit()
        if self.index.unranked_count:  # Each commit starts a new indexing thread, with memory of its own.
            release_free_memory()
        self._skipped.update_counts(self.index.count_listings, self.index.checkpoint)
        self._report_progress()

    def _report_progress(self) -> None:
        seq = self._searchable_seq if self.index.is_dirty else self._get_complete_seq()
        is_settled = seq == self._seq and not self.index.unranked_count and self._start_seq is not None
        self.version = f"{seq}" if is_settled else f"{self._seq}-{self._commit_count}"
        self._searchable_seq = seq
        self._sellers_loaded |= self._start_seq is not None and seq >= self._start_seq

    def _refresh_when_idle(self) -> None:
        if self.index.is_corrupt:
            raise CorruptIndexError("a search detected index corruption")
        if self._searchable_seq == self._seq > self.index.checkpoint:
            self._commit()
        else:
            self.index.refresh()
