"""Keeps the search index in step with the store.

Never holds up a transaction: what changed is fed after the commit, and a crash in between is found at the
next start, where every stream that changed after the index's mark is indexed anew.
Listings that are being replicated are fed *ahead*, chunk by chunk, while the rest is still on its way: a
search looks every hit up in the store, so what never becomes part of a state is never shown.
The thing to understand: all Python work of indexing runs on the writer's thread. The engine lets go of the
interpreter lock for every document, so a second busy Python thread would wait for it a hundred thousand
times; its own Rust threads use the other core.
"""

from __future__ import annotations

import asyncio
import logging
from array import array
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from itertools import chain, repeat
from pathlib import Path
from typing import Any

from coopnode.catalog.index import DamagedIndexError, Found, SearchIndex
from coopnode.catalog.listed import lot_of
from coopnode.catalog.stocktaking import Steps, Stocktaker, finish
from coopnode.store import Store, Tables
from coopnode.store.sweeping import Swept
from coopnode.store.tries import Changed
from protocol.chunks import Chunk
from protocol.head import Stream
from protocol.limits import STREAM_PUBLIC
from protocol.records import LISTING, PROFILE, STOCK

log = logging.getLogger(__name__)

COMMIT_SECONDS = 0.05
"""How long changes wait for others before they become searchable: one commit takes some 20 ms."""
AGAIN_SECONDS = 5.0
"""How long to wait after the index has failed: mostly the disk is full."""
COMMIT_SHARE = 0.25
"""Of its time the writer's thread commits the index for at most so much; on a slow disk more changes share a commit."""
SETTLE_SECONDS = (5.0, 30.0)
"""When, after the last commit, to look for what the engine has merged in the background: until then searches hold the
old files open, as memory and as disk. The last of these also bounds how far the mark on the disk may lie behind."""
AT_ONCE = 500
"""Listings that are indexed anew in one step: others who write wait for it."""
SLIPS_SECONDS = 300.0
"""How often what is in stock is written down for the next start."""
_DONE = object()
Rows = Iterable[tuple[bytes, bytes]]
OnWriter = Callable[..., Awaitable[Any]]
"""Runs a function on the writer's thread, after what was handed to it before."""


class Follower:
    """The index and its mark. Jobs run on the writer's thread in the order in which they are handed over."""

    def __init__(self, path: Path, store: Store, *, writes: bool = True) -> None:
        self._store, self._path = store, path
        self.index = SearchIndex(path, writes=writes)
        self._stocktaker = Stocktaker(path / "stock", store)
        self.stock = self._stocktaker.stock
        """What is in stock; complete once `catch_up` is through."""
        self.places = self._stocktaker.places
        """Where members are, by their profiles: latitude and longitude in degrees times ten millions."""
        self.heard: Callable[[Stream, Mapping[str, Changed], int], None] | None = None
        """Is told of each change as well: for processes that read beside this one."""
        self.refused = 0
        """Listings that are no listings at all: not indexed."""
        self._fed: dict[Stream, set[int]] = {}
        self._walks: dict[Stream, int] = {}
        self._changes = Counter[Stream]()
        """How often listings have changed: what one change has put in between, a rebuilding must not add again."""
        self._swept_seq: dict[Stream, int] = {}
        """Up to which change a rebuilding has seen a stream: what that brings may be in the index before it is fed."""
        self._seq = self._done = self.index.mark
        self._whole_seq: int | None = self.index.mark
        """While something is missing that later changes have overtaken: up to which change all is in the index."""
        self._knows_sellers = False
        """Whether stock and places, which are in memory alone, have been read since the start."""
        self._commit_seconds = self._slips_due_s = 0.0
        self._is_broken = False
        """Whether a change could not be indexed: then the index is brought up to date from the store."""
        self._dirty = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._jobs: set[asyncio.Future[None]] = set()
        self._on_writer: OnWriter | None = None

    # ── from the event loop ───────────────────────────────────────────────────────────────────────

    async def start(self, on_writer: OnWriter) -> None:
        """Catch up with what changed while nobody followed, then follow, in the background."""
        self._on_writer = on_writer
        self._task = asyncio.create_task(self._run(), name="index")

    async def stop(self) -> None:
        """Finish what waits and close the index."""
        await asyncio.gather(*self._jobs, return_exceptions=True)
        if self._task is not None and self._on_writer is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)
            await self._on_writer(self._commit)
            # On the writer's thread too: a commit that was under way when its task ended still holds the engine.
            await self._on_writer(self.index.close)
            await self._take(self._stocktaker.writing())
        else:
            self.index.close()

    def feed(self, stream: Stream, changed: Mapping[str, Changed], seq: int) -> None:
        """Follow a committed change of a stream's state."""
        if self.heard is not None:
            self.heard(stream, changed, seq)
        self._later(self._take_over, stream, changed, seq)

    def begin_ahead(self, stream: Stream) -> None:
        """A walk of *stream*, of which nothing was here before, begins."""
        self._walks[stream] = self._walks.get(stream, 0) + 1

    @property
    def done_seq(self) -> int:
        """Return the number of the latest change that can be searched by everything; -1 until the start is over."""
        return self._done if self._knows_sellers else -1

    @property
    def is_whole(self) -> bool:
        """Whether searches find all that was here at the start, and the index follows what comes."""
        return self._knows_sellers and not self._is_broken

    def search(self, text: str, limit: int, offset: int) -> Found:
        """Search; callable from any thread."""
        return self.index.search(text, limit, offset)

    async def _run(self) -> None:
        assert self._on_writer is not None
        while True:
            try:
                await self._follow()
            except Exception as error:
                log.error(
                    "the search index has stopped, and is brought up to date as soon as the disk lets it: %r", error
                )
            await asyncio.sleep(AGAIN_SECONDS)
            with suppress(Exception):  # it says why when it is used next
                await self._on_writer(self._begin_again)

    async def _follow(self) -> None:
        """Index what comes, until something goes wrong."""
        assert self._on_writer is not None
        await self.catch_up()
        while not self._is_broken:
            await self._write_slips()
            await self._rest()
            await asyncio.sleep(min(max(COMMIT_SECONDS, self._commit_seconds * (1 / COMMIT_SHARE - 1)), 2.0))
            began = asyncio.get_running_loop().time()
            await self._on_writer(self._commit)
            self._commit_seconds = asyncio.get_running_loop().time() - began

    def _begin_again(self) -> None:
        """Go back to what the index has kept, or to an empty one: the store has all that it needs."""
        with suppress(Exception):  # an engine that has failed may fail here as well; its files count
            self.index.close()
        self.index = SearchIndex(self._path)
        self._fed.clear()
        self._seq = self._done = self._whole_seq = self.index.mark
        self._is_broken = False

    async def _rest(self) -> None:
        """Wait for changes of listings; refresh the index, or write down its mark, while there are none."""
        assert self._on_writer is not None
        for seconds in chain(SETTLE_SECONDS, repeat(SETTLE_SECONDS[-1])):
            try:
                # Not wait_for: before Python 3.12 that swallows a cancellation which comes together with a change.
                async with asyncio.timeout(seconds):
                    await self._dirty.wait()
                return
            except TimeoutError:
                await self._on_writer(self._settle)
                await self._write_slips()

    async def _write_slips(self) -> None:
        now_s = asyncio.get_running_loop().time()
        if now_s >= self._slips_due_s:
            self._slips_due_s = now_s + SLIPS_SECONDS
            await self._take(self._stocktaker.writing())

    def _later(self, job: Callable[..., None], *args: object) -> None:
        assert self._on_writer is not None
        future: asyncio.Future[None] = asyncio.ensure_future(self._on_writer(self._try, job, *args))
        self._jobs.add(future)
        future.add_done_callback(self._job_done)

    def _job_done(self, future: asyncio.Future[None]) -> None:
        self._jobs.discard(future)
        if not future.cancelled() and future.exception() is not None:
            log.error("a change could not be indexed: %r", future.exception())
            self._dirty.set()

    async def catch_up(self) -> None:
        """Index anew every stream that has changed since the index's mark, and read the stock; others write between."""
        await self._take(self._catching_up())

    async def _take(self, steps: Steps) -> None:
        assert self._on_writer is not None
        while await self._on_writer(next, steps, _DONE) is not _DONE:
            pass

    # ── on the writer's thread ────────────────────────────────────────────────────────────────────

    def catch_up_now(self) -> None:
        """Do the same at once: for commands that work on the data folder without a node."""
        finish(self._catching_up())

    def _try(self, job: Callable[..., None], *args: object) -> None:
        try:
            job(*args)
        except BaseException:
            self._is_broken = True  # before the next job, which may be a commit
            raise

    def _catching_up(self) -> Steps:
        self._go_back()
        yield from self._stocktaker.reading()  # first: it is soon done, and the old index is searched meanwhile
        for stream, seq in self._store.read(_changed_since, self.index.mark):
            yield from self._rebuilding(stream)
            self._seq, self._whole_seq = max(self._seq, seq), seq
        self._whole_seq = None
        self._commit()
        self._knows_sellers = True

    def _go_back(self) -> None:
        """Where the store was put back behind the index, let all be indexed anew. Until then the old is searched."""
        if self.index.mark > self._store.read(_last_change):
            self.index.commit(0)
            self._seq = self._done = self._whole_seq = 0

    def put_ahead(self, stream: Stream, chunks: Iterable[tuple[int, Chunk]]) -> None:
        """Index listings that have been verified but are not yet part of a state: (chunk id, chunk)."""
        if stream.number != STREAM_PUBLIC or stream not in self._walks:
            return
        fed = self._fed_ahead(stream)
        for chunk_id, chunk in chunks:
            # A second walk may bring again what the first has fed: then the old ones are replaced.
            self._put(stream, zip(chunk.keys, chunk.values, strict=True), fresh=self._walks[stream] == 1)
            fed.add(chunk_id)

    def _fed_ahead(self, stream: Stream) -> set[int]:
        """Return which chunks of the walk under way are in the index.

        A walk that the end of the process or of the power broke off may have left others there: they go first.
        """
        if stream not in self._fed:
            self.index.remove_member(stream.member_id)
            self._fed[stream] = set()
        return self._fed[stream]

    def _rebuilding(self, stream: Stream) -> Steps:
        """Index all listings of a stream anew."""
        if stream.number != STREAM_PUBLIC:
            return
        self.index.remove_member(stream.member_id)
        self._fed.pop(stream, None)
        changes = self._changes[stream]
        start: str | None = ""
        while start is not None:
            rows, start = self._store.read(_sweep, stream, start)
            self._swept_seq[stream] = self._store.read(_last_change)
            self._put(stream, rows.items(), fresh=self._changes[stream] == changes)
            yield

    def _take_over(self, stream: Stream, changed: Mapping[str, Changed], seq: int) -> None:
        if stream.number == STREAM_PUBLIC:
            self._stocktaker.hear(stream, changed.get(STOCK), moved=PROFILE in changed, seq=seq)
        self._change(stream, changed.get(LISTING, Changed()), seq)

    def _change(self, stream: Stream, changed: Changed, seq: int) -> None:
        idle = self._done == self._seq
        fed: set[int] = set()
        if stream.number == STREAM_PUBLIC:
            if self._walks.pop(stream, 0):
                fed = self._fed_ahead(stream)
                del self._fed[stream]
            if changed.removed:
                self.index.remove(stream.member_id, changed.removed)
            unfed = [one for one in (*changed.fresh_chunks, *changed.replaced_chunks) if one not in fed]
            is_new = not fed and not changed.replaced_chunks and seq > self._swept_seq.get(stream, 0)
            self._changes[stream] += changed != Changed()
            if (
                not changed.gone
                and self._put_chunks(stream, unfed, fresh=is_new)
                and self._put_rewritten(stream, changed.rewritten)
            ):
                self._put(stream, changed.put.items(), fresh=False)
            else:
                finish(self._rebuilding(stream))
        self._seq = max(self._seq, seq)
        if idle and not fed and changed == Changed():
            # New quantities, which nobody searches for: a commit for the mark alone would hold up the writer.
            self._done = self._seq
        else:
            self._dirty.set()

    def _put_chunks(self, stream: Stream, chunk_ids: Iterable[int], *, fresh: bool) -> bool:
        """Index the records of chunks; whether all of them were still there."""
        for chunk_id in chunk_ids:
            rows = self._store.read(_chunk_records, chunk_id)
            if rows is None:
                return False
            self._put(stream, rows.items(), fresh=fresh)
        return True

    def _put_rewritten(self, stream: Stream, prefixes: Iterable[str]) -> bool:
        """Index what lies under some prefixes, and take out what lies nowhere now; whether the chunks were there."""
        wanted, lots = set(prefixes), array("Q")
        if wanted:
            self._commit()  # `keep` finds only what can be searched, and what came just before may have gone again
        for prefix in self._store.read(_prefixes, stream, LISTING) if wanted else ():
            rows = self._store.read(_rows_under, stream, LISTING, prefix)
            if not rows:
                return False
            if prefix in wanted:
                wanted.remove(prefix)
                self._put(stream, rows, fresh=False)
            lots.extend(lot_of(stream.member_id, key) for key, _ in rows)
        if lots:
            self.index.keep(stream.member_id, lots)
        return not wanted

    def _put(self, stream: Stream, rows: Rows, *, fresh: bool) -> None:
        self.refused += self.index.put(stream.member_id, rows, fresh=fresh)

    def _commit(self) -> None:
        self._dirty.clear()
        if self._seq > self.index.mark:
            whole_seq = self._seq if self._whole_seq is None else self._whole_seq
            self.index.commit(self.index.mark if self._is_broken else whole_seq)
        self._done = self._seq

    def _settle(self) -> None:
        if self.index.is_damaged:
            raise DamagedIndexError("a search has found it damaged")
        if self._done == self._seq > self.index.mark:
            self._commit()
        else:
            self.index.refresh()


def _sweep(tables: Tables, stream: Stream, start: str) -> Swept:
    return tables.catalogue.sweep(stream, LISTING, start, AT_ONCE)


def _changed_since(tables: Tables, seq: int) -> list[tuple[Stream, int]]:
    return tables.catalogue.changed_since(seq)


def _last_change(tables: Tables) -> int:
    return tables.catalogue.last_change()


def _prefixes(tables: Tables, stream: Stream, collection: str) -> list[str]:
    held = tables.catalogue.held(stream)
    return [] if held is None or held.head is None else tables.catalogue.chunk_prefixes(stream, collection)


def _rows_under(tables: Tables, stream: Stream, collection: str, prefix: str) -> list[tuple[bytes, bytes]]:
    return tables.catalogue.records_under(stream, collection, prefix)


def _chunk_records(tables: Tables, chunk_id: int) -> dict[bytes, bytes] | None:
    return tables.catalogue.chunk_records(chunk_id)
