"""Access to the listings that this node does not store, from code that runs inside a transaction.

Features read listings through `read_listing` and search through `SearchService`, whatever the replica mode. On a
partial replica, the first lookup that needs the network raises `LookupRequiredError` and the runtime starts over:

- A read runs again on a thread that may wait for other nodes, so that the usual reader threads never do.
- A write is rolled back and runs again once the listings are cached, so that the writer thread never waits.

Nothing is written to disk. Outside `RemoteCatalogs.read` and `RemoteCatalogs.write`, only stored listings exist.
"""

from __future__ import annotations

import asyncio
import threading
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextvars import ContextVar, copy_context
from itertools import count
from typing import Any, TypeVar

import msgspec
from msgspec import Struct

from coopnode.node.p2p.query_forwarding import MAX_CONCURRENT_QUERIES, ListingKey, QueryForwarder, VerifiedListing
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MIB, STREAM_PUBLIC
from coopnode.protocol.p2p.items import ItemKind

T = TypeVar("T")

MAX_CACHE_BYTES = 4 * MIB
STALE_LISTING_TTL_MS = 5_000
"""How long a listing is reused although its seller is known to have published a newer catalog."""
MAX_WRITE_ATTEMPTS = 50


class LookupRequiredError(BaseException):
    """A transaction needs data from another node, but its thread must not wait. `except Exception` lets it pass."""

    def __init__(self, keys: Sequence[ListingKey] = ()) -> None:
        self.keys = keys


class _CacheEntry(Struct, frozen=True):
    listing: VerifiedListing
    known_head: bytes | None
    """The seller's latest head when the listing was requested. A newer one invalidates the entry."""
    fetched_ms: int


class RemoteCatalogs:
    """Runs transactions that may need other nodes' listings, and caches the verified listings in memory."""

    def __init__(self, context: NodeContext, forwarder: QueryForwarder) -> None:
        self.context = context
        self.forwarder = forwarder
        self.failure_count = 0
        """Changes whenever a result was incomplete or stale, which invalidates whatever was derived from it."""
        self.is_search_unreachable = False
        """Whether the latest search found no node that answers."""
        self._threads = ThreadPoolExecutor(MAX_CONCURRENT_QUERIES, "lookup")
        self._cache: OrderedDict[ListingKey, _CacheEntry] = OrderedDict()
        self._cache_bytes = 0
        self._lock = threading.Lock()

    async def read(self, readers: Executor, work: Callable[[], T]) -> T:
        """Run the read transaction *work* on *readers*, or again on a lookup thread if it needs another node."""
        loop = asyncio.get_running_loop()
        try:
            return await loop.run_in_executor(readers, copy_context().run, RemoteLookups(self).run, work)
        except LookupRequiredError:
            return await loop.run_in_executor(self._threads, copy_context().run, RemoteLookups(self, loop).run, work)

    async def write(self, run_on_writer: Callable[[Callable[[], T]], Awaitable[T]], work: Callable[[], T]) -> T:
        """Run the write transaction *work*, fetching the listings that it needs between attempts."""
        lookups = RemoteLookups(self)
        for attempt in count(1):
            try:
                return await run_on_writer(lambda: lookups.run(work))
            except LookupRequiredError as error:
                lookups.is_offline = attempt == MAX_WRITE_ATTEMPTS or not error.keys
                lookups.listings |= await self.fetch(error.keys)
        raise AssertionError

    async def stop(self) -> None:
        """Wait for the reads in progress, which need the event loop to finish."""
        await asyncio.to_thread(self._threads.shutdown, cancel_futures=True)

    async def fetch(self, keys: Sequence[ListingKey]) -> dict[ListingKey, VerifiedListing | None]:
        """Fetch and cache listings. The value is None where no node gave a valid answer."""
        sellers = {member_id for member_id, _sku in keys}
        heads = await self.forwarder.host.read(lambda tx: {seller: _get_known_head(tx, seller) for seller in sellers})
        fetched = await self.forwarder.fetch_listings(keys)
        with self._lock:
            for key, listing in fetched.items():
                self._evict(key)
                self._cache[key] = _CacheEntry(listing, heads[key[0]], self.context.env.monotonic_ms())
                self._cache_bytes += listing.size
            while self._cache_bytes > MAX_CACHE_BYTES:
                self._evict(next(iter(self._cache)))
        if len(fetched) < len(keys) or any(listing.is_stale for listing in fetched.values()):
            self.failure_count += 1
        return {key: fetched.get(key) for key in keys}

    def get_cached(self, tx: Transaction, key: ListingKey) -> VerifiedListing | None:
        """Return a cached listing unless its seller has published since. Thread-safe."""
        with self._lock:
            if (entry := self._cache.get(key)) is None:
                return None
            self._cache.move_to_end(key)
        if entry.listing.is_stale and self.context.env.monotonic_ms() - entry.fetched_ms > STALE_LISTING_TTL_MS:
            return None
        return entry.listing if entry.known_head == _get_known_head(tx, key[0]) else None

    def _evict(self, key: ListingKey) -> None:
        if (entry := self._cache.pop(key, None)) is not None:
            self._cache_bytes -= entry.listing.size


class RemoteLookups(Struct):
    """What one read or write has fetched. It may wait for other nodes only if it has the event `loop`."""

    catalogs: RemoteCatalogs
    loop: asyncio.AbstractEventLoop | None = None
    listings: dict[ListingKey, VerifiedListing | None] = msgspec.field(default_factory=dict)
    is_offline: bool = False
    """Set once no node answers, so that a page does not wait again for each of its lookups."""

    def run(self, work: Callable[[], T]) -> T:
        """Run *work* with these lookups available to it."""
        token = _current_lookups.set(self)
        try:
            return work()
        finally:
            _current_lookups.reset(token)

    def wait_for(self, request: Callable[[], Coroutine[Any, Any, T]], keys: Sequence[ListingKey] = ()) -> T:
        """Run *request* on the event loop and return its result. Raises LookupRequiredError if that must not block."""
        if self.loop is None:
            raise LookupRequiredError(keys)

        async def run_detached() -> T:
            _current_lookups.set(None)  # the task has inherited this thread's context
            return await request()

        return asyncio.run_coroutine_threadsafe(run_detached(), self.loop).result()

    def load(self, tx: Transaction, keys: Iterable[ListingKey]) -> None:
        """Add listings to `listings`, with one request for all that are not cached."""
        missing = []
        for key in dict.fromkeys(keys):
            if key not in self.listings:
                if (cached := self.catalogs.get_cached(tx, key)) is not None or self.is_offline:
                    self.listings[key] = cached
                else:
                    missing.append(key)
        if missing:
            timeouts = self.catalogs.forwarder.counts["timed_out"]
            self.listings |= self.wait_for(lambda: self.catalogs.fetch(missing), missing)
            self.is_offline = self.catalogs.forwarder.counts["timed_out"] > timeouts


_current_lookups: ContextVar[RemoteLookups | None] = ContextVar("remote_lookups", default=None)


def get_lookups() -> RemoteLookups | None:
    """Return the lookups of the current transaction, or None if it can read only stored listings."""
    return _current_lookups.get()


def is_remote(tx: Transaction, member_id: bytes) -> bool:
    """Return whether a member has listings or stock that this node does not store."""
    state = tx.catalogs.get_stream(StreamId(member_id, STREAM_PUBLIC))
    return state is not None and state.head is not None and not {LISTING, STOCK}.isdisjoint(state.remote_summaries)


def prefetch_listings(tx: Transaction, keys: Iterable[ListingKey]) -> None:
    """Load listings that are about to be read in one round trip, to another node or to the database server."""
    keys = [key for key in keys if is_valid_sku(key[1])]
    tx.catalogs.prefetch_listings(keys)
    if (lookups := get_lookups()) is not None:
        sellers = {seller for seller in {member_id for member_id, _sku in keys} if is_remote(tx, seller)}
        lookups.load(tx, (key for key in keys if key[0] in sellers))


def read_listing(tx: Transaction, member_id: bytes, sku: str) -> VerifiedListing | None:
    """Return a listing, or the proof of its absence, from another node. The SKU must be valid.

    Returns None if the listing is to be read from the database: it is stored here, or no node answered.
    """
    if (lookups := get_lookups()) is None:
        return None
    if (member_id, sku) not in lookups.listings and is_remote(tx, member_id):
        lookups.load(tx, [(member_id, sku)])
    return lookups.listings.get((member_id, sku))


def is_unreachable(member_id: bytes, sku: str) -> bool:
    """Return whether the current transaction has asked other nodes for a listing in vain."""
    lookups = get_lookups()
    return lookups is not None and (member_id, sku) in lookups.listings and lookups.listings[member_id, sku] is None


def is_valid_sku(sku: str) -> bool:
    """Return whether a listing can have this SKU."""
    try:
        records.make_listing_key(sku)
    except ProtocolError:
        return False
    return True


def _get_known_head(tx: Transaction, member_id: bytes) -> bytes | None:
    return tx.gossip_items.get_by_slot(ItemKind.HEAD, member_id + bytes([STREAM_PUBLIC]))
