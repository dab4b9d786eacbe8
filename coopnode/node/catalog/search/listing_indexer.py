"""Brings the index's listings up to date with the database, in short steps. Not thread-safe.

Single changes are applied directly. Everything else (an import, a download, new category mappings, recovery after a
crash) is a *sweep*: a walk through a catalog that compares it with the index and replaces only what differs. A sweep
can therefore be interrupted and repeated at any time.

A sweep that finds many new listings adds *quick documents*, which make them searchable. A *ranking sweep* then replaces
these. The quick documents themselves record that this remains to be done.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from hashlib import sha256
from itertools import chain, zip_longest

import msgspec
from msgspec import Struct

from coopnode.common.environment import Environment
from coopnode.node.catalog.categories.mappings import load_mappings
from coopnode.node.catalog.search import documents
from coopnode.node.catalog.search.analysis_cache import AnalysisCache
from coopnode.node.catalog.search.analysis_process import AnalysisProcess
from coopnode.node.catalog.search.index import DocumentBuilder, SearchIndex
from coopnode.node.catalog.search.seller_context import NO_CONTEXT, SellerContext, list_title_languages
from coopnode.node.catalog.search.stock_indexer import WorkSteps
from coopnode.node.catalog.search.title_terms import COMPOUNDING_LANGUAGES
from coopnode.node.catalog.skipped_records import SkippedRecords
from coopnode.node.storage import Database, Transaction
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.node.storage.trie.scan import ScanBatch
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import CATEGORY, LISTING, PROFILE, PROFILE_KEY, try_decode_record
from coopnode.protocol.limits import STREAM_PUBLIC

STEP_LISTINGS = 500
"""Listings that a sweep reads in one step. Single changes wait for the step."""
MIN_BULK_LISTINGS = 5_000
"""Analyzing fewer listings takes too little time to be worth quick documents or a child process."""
MAX_URGENT_LISTINGS = 20
MIN_REPRICED_LISTINGS = 50
"""With fewer changes in a step, analyzing them is faster than reading the earlier analysis."""
MAX_REMAP_TIME_SHARE = 0.1
"""Maximum share of time spent reindexing one catalog for new category mappings, which cost its seller one record."""


def get_time_s() -> float:
    """Return the monotonic time by which indexing is paced."""
    return Environment().monotonic_ms() / 1_000


class _Sweep(Struct):
    """Work on one catalog."""

    complete_seq: float
    """The last change that is fully indexed without it. Infinite for a ranking sweep."""
    due_s: float = 0.0
    prefixes: set[str] = msgspec.field(default_factory=set)
    """The key hash prefixes to compare; "" is the whole catalog."""
    is_remap: bool = False


class ListingIndexer:
    """Changes the listings in *index*. The caller commits, and then calls `on_commit`."""

    def __init__(self, index: SearchIndex, database: Database, skipped: SkippedRecords) -> None:
        self._index = index
        self._database = database
        self._skipped = skipped
        self._waiting: dict[StreamId, _Sweep] = {}
        self._running: dict[StreamId, tuple[_Sweep, WorkSteps]] = {}
        self._uncommitted: set[StreamId] = set()
        """Catalogs whose next sweep step would not see all their documents."""
        self._remap_due_s: dict[StreamId, float] = {}
        self._writes_compounds: dict[StreamId, bool] = {}
        """By catalog, as of the last change to its profile in this run."""
        self._analysis = AnalysisProcess()

    @property
    def due_s(self) -> float:
        """When `advance` next has work, on the monotonic clock. Infinite if it has none."""
        return 0.0 if self._running else min((sweep.due_s for sweep in self._waiting.values()), default=math.inf)

    def limit_seq(self, seq: int) -> int:
        """Return the last change up to *seq* that waits for no sweep."""
        sweeps = chain(self._waiting.values(), (sweep for sweep, _ in self._running.values()))
        return int(min([seq, *(sweep.complete_seq for sweep in sweeps)]))

    def apply_change(
        self, stream: StreamId, changes: CollectionChanges, complete_seq: int, *, is_behind: bool = False
    ) -> None:
        """Index changes to a public catalog's listings, or request a sweep for them.

        While the caller *is_behind*, larger changes wait for their catalog's turn, so that a flood delays only itself.
        """
        chunk_ids = [*changes.new_chunks, *changes.replaced_chunks]
        if changes.is_reset or changes.rewritten or len(changes.put) + len(changes.removed) >= MIN_BULK_LISTINGS:
            self.request_sweep(stream, complete_seq)
            return
        if chunk_ids:
            self.request_sweep(stream, complete_seq, self._database.read(_locate_chunks, stream, chunk_ids))
        if is_behind and len(changes.put) > MAX_URGENT_LISTINGS:
            keys = chain(changes.put, changes.removed)
            self.request_sweep(stream, complete_seq, {sha256(key).hexdigest()[:3] for key in keys})
        elif changes.put or changes.removed:
            self._uncommitted.add(stream)
            self._index.remove_listings(stream.member_id, [*changes.removed, *changes.put])
            self._add(stream, changes.put.items(), self._load_seller(stream))

    def apply_profile(self, stream: StreamId, complete_seq: int) -> None:
        """Request a sweep if a changed profile may affect how its seller's titles are read."""
        writes_compounds = self._load_seller(stream).writes_compounds
        if self._writes_compounds.get(stream) != writes_compounds:
            self._writes_compounds[stream] = writes_compounds
            self.request_sweep(stream, complete_seq, is_remap=True)

    def request_sweep(
        self, stream: StreamId, complete_seq: float, prefixes: Iterable[str] = ("",), *, is_remap: bool = False
    ) -> None:
        """Have a catalog compared with the index. Until then, the index is complete only up to *complete_seq*."""
        due_s = self._remap_due_s.get(stream, 0.0) if is_remap else 0.0
        sweep = self._waiting.setdefault(stream, _Sweep(complete_seq, due_s))
        sweep.complete_seq = min(sweep.complete_seq, complete_seq)
        sweep.due_s = min(sweep.due_s, due_s)
        sweep.prefixes.update(prefixes)
        sweep.is_remap |= is_remap

    def advance(self, commit: Callable[[], None]) -> bool:
        """Run one step of one sweep, taking catalogs in turn. Return whether that has completed the sweep."""
        self._start_due_sweeps()
        if (stream := next(iter(self._running), None)) is None:
            return False
        if stream in self._uncommitted:
            commit()
        self._running[stream] = self._running.pop(stream)
        for _ in self._running[stream][1]:
            return False
        del self._running[stream]
        self._uncommitted.add(stream)
        if not self._running:
            self.close()
        return True

    def on_commit(self) -> None:
        """Request a ranking sweep for each catalog that has quick documents and no other sweep."""
        self._uncommitted.clear()
        for member_id in self._index.count_unranked():
            if (stream := StreamId(member_id, STREAM_PUBLIC)) not in self._running and stream not in self._waiting:
                self.request_sweep(stream, math.inf)

    def close(self) -> None:
        """End the child process, if one is running."""
        self._analysis.stop()

    def _start_due_sweeps(self) -> None:
        for stream, sweep in list(self._waiting.items()):
            running = self._running.get(stream)
            # Only ranking gives way. Any other sweep must end even if its catalog keeps changing.
            if sweep.due_s <= get_time_s() and (running is None or running[0].complete_seq == math.inf):
                self._running[stream] = sweep, self._sweep_steps(stream, self._waiting.pop(stream))
                if running is not None:
                    self._uncommitted.add(stream)

    def _sweep_steps(self, stream: StreamId, sweep: _Sweep) -> WorkSteps:
        index = self._index
        member_id = stream.member_id
        started_s = get_time_s()
        unranked_count = self._database.read(_count_listings, stream)
        cache = AnalysisCache(index.analysis_directory / member_id.hex())
        if is_large := unranked_count >= MIN_BULK_LISTINGS:
            unranked_count -= index.count_listings(member_id) - index.count_unranked().get(member_id, 0)
        else:
            cache.clear()
        is_quick = unranked_count >= MIN_BULK_LISTINGS and sweep.complete_seq < math.inf
        analyzed_count = 0 if is_quick else unranked_count

        def build_full(rows: Sequence[tuple[bytes, bytes]]) -> list[str]:
            nonlocal analyzed_count
            self._database.pause_for_other_threads()
            reused = documents.reprice_documents(previous, rows, seller) if previous else []
            results = list(filter(None, reused))
            if rest := [row for row, document in zip_longest(rows, reused) if document is None]:
                analyzed_count += len(rest) if changed else 0  # New listings were counted in advance.
                builder = self._analysis if analyzed_count >= MIN_BULK_LISTINGS else documents
                results += builder.build_documents(member_id, rest, seller)
            built.extend(results)
            return results

        def build_quick(rows: Sequence[tuple[bytes, bytes]]) -> list[str]:
            self._database.pause_for_other_threads()
            return documents.build_quick_documents(member_id, rows)

        start: str | None = ""
        for prefix in sorted(sweep.prefixes):
            while start is not None and (start := max(start, prefix)).startswith(prefix):
                rows, end = self._database.read(_scan_listings, stream, start, 1 if prefix else STEP_LISTINGS)
                seller = self._load_seller(stream)
                new, changed = index.retain_listings(member_id, start, end, rows, seller)
                previous = cache.load(start, end) if len(changed) >= MIN_REPRICED_LISTINGS else []
                built = list[str]()
                self._add(stream, new, seller, build_quick if is_quick else build_full)
                self._add(stream, changed, seller, build_full)
                if is_large and 2 * len(built) > len(rows):
                    cache.save(start, end, built)
                # Thousands of sweeps may be waiting.
                rows = {}
                new = []
                changed = []
                previous = []
                built = []
                if (start := end) is not None:
                    yield
        if sweep.is_remap:
            self._remap_due_s[stream] = started_s + (get_time_s() - started_s) / MAX_REMAP_TIME_SHARE

    def _add(
        self,
        stream: StreamId,
        rows: Iterable[tuple[bytes, bytes]],
        seller: SellerContext,
        build: DocumentBuilder | None = None,
    ) -> None:
        skip = partial(self._skipped.add, stream.member_id, LISTING)
        self._index.add_listings(stream.member_id, rows, is_new=True, seller=seller, on_error=skip, build=build)

    def _load_seller(self, stream: StreamId) -> SellerContext:
        try:
            return self._database.read(_load_seller_context, stream)
        except Exception as error:
            self._skipped.add(stream.member_id, CATEGORY, b"", error)
            return NO_CONTEXT


def _load_seller_context(tx: Transaction, stream: StreamId) -> SellerContext:
    value = tx.catalogs.get(stream, PROFILE, PROFILE_KEY)
    profile = None if value is None else try_decode_record(PROFILE, PROFILE_KEY, value)
    writes_compounds = not COMPOUNDING_LANGUAGES.isdisjoint(list_title_languages(profile or {}))
    return SellerContext(load_mappings(tx, stream.member_id), writes_compounds)


def _scan_listings(tx: Transaction, stream: StreamId, start: str, count: int) -> ScanBatch:
    return tx.catalogs.scan(stream, LISTING, start, count)


def _count_listings(tx: Transaction, stream: StreamId) -> int:
    state = tx.catalogs.get_stream(stream)
    return 0 if state is None or LISTING not in state.collections else state.collections[LISTING].local_summary.count


def _locate_chunks(tx: Transaction, stream: StreamId, chunk_ids: list[int]) -> list[str]:
    """Return the key hash prefixes of listing chunks. One that has since been replaced could be anywhere."""
    state = tx.catalogs.get_stream(stream)
    outline = {} if state is None else tx.catalogs.get_chunk_outline(state, LISTING)
    prefixes = {chunk_id: prefix for prefix, (chunk_id, _) in outline.items()}
    return [""] if 2 * len(chunk_ids) > len(prefixes) else [prefixes.get(chunk_id, "") for chunk_id in chunk_ids]
