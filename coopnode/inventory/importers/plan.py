"""Compare an import's draft with the inventory, and work out the changes. Nothing is written to the database.

Both sides are read in key hash order, one batch at a time.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator
from datetime import tzinfo
from functools import cache, cached_property
from itertools import chain, islice
from typing import TypeVar

import msgspec

from coopnode.catalog.models import SearchLocation
from coopnode.common.errors import InvalidInputError
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.own_records import load_own_records
from coopnode.core.publisher import PublisherPhase
from coopnode.inventory.hooks import find_stock_source
from coopnode.inventory.importers import patches
from coopnode.inventory.importers.diff import ImportDiff, RecordDiff, decode_stock
from coopnode.inventory.importers.sku_index import CompactIndex
from coopnode.inventory.price_schedules import FOREVER_MS, find_next_change_ms
from coopnode.inventory.product_states import ProductChange, ProductState, Visibility, load_products
from coopnode.inventory.rpc_schemas import ImportPreview
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK
from coopnode.protocol.encoding import unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.storage import Transaction
from coopnode.storage.tables.inventory import InventoryFilter, get_part, to_level

T = TypeVar("T")
BATCH_RECORDS = 2_000
"""The number of records that are compared at once, and later changed in one transaction."""
STOCK_REFRESH_MS = 24 * 60 * 60 * 1000
"""The age after which an import republishes an unchanged quantity, so that buyers see that it is current."""
MAX_UNKNOWN_EXAMPLES = 10
MAX_EXAMPLES = 50
"""The number of example listings reported for each kind of change. All are counted."""
StockChange = tuple[bytes, bytes | None, bytes | None]
"""(record key, value before, value after)."""


class ChangeBatch(msgspec.Struct, array_like=True):
    """Changes with the values that they replace, so that they can be reversed."""

    products: list[ProductChange] = []
    stock: list[StockChange] = []
    levels: list[tuple[bytes, int, int]] = []
    """The stock changes of other batches for the inventory index, in its order: (listing key, before, after).

    Stock records are ordered by another hash. Indexing them as they come would rewrite a page for each.
    """


class ImportPlanner:
    """Plans the import whose records are in the draft. Exhaust `iter_batches`, then call `build_preview`."""

    def __init__(
        self,
        tx: Transaction,
        context: NodeContext,
        *,
        is_complete: bool = False,
        ignored: Container[tuple[str, bytes]] = (),
    ) -> None:
        """With *is_complete*, products that the draft lacks are withdrawn. *ignored* records stay as they are."""
        self._tx, self._context = tx, context
        self._is_complete, self._ignored = is_complete, ignored
        self._stream = StreamId(context.member_id, STREAM_PUBLIC)
        self._now_ms = context.env.now_ms()
        self._get_zone = cache(self._find_zone)
        # If the local catalog may be outdated, write every record so that all are applied to the newer version.
        self._is_current = context.publisher.phase is PublisherPhase.READY
        self._diff = ImportDiff(MAX_EXAMPLES)
        self._product_count = tx.inventory.count(InventoryFilter(is_published=True))
        self._has_products = bool(self._product_count or tx.inventory.count(InventoryFilter()))
        self._matched_count = self._scheduled_count = 0
        self._has_titles = False
        self._unknown_index = CompactIndex()
        self._unknown_skus: set[bytes] = set()
        self.refresh_due_ms = self._now_ms + STOCK_REFRESH_MS
        """When importing the same file again would republish a quantity."""

    def iter_batches(self) -> Iterator[ChangeBatch]:
        """Yield the changes: first to listings, then to stock, then the withdrawals of missing products.

        The batches with `levels` come last, and must be applied first.

        Raises InvalidInputError if a product would become invalid.
        """
        for products in self.iter_products():
            yield ChangeBatch(products=[change for change in products if self._record_product(*change)])
        levels = defaultdict[int, bytearray](bytearray)  # Packed, a million take 30 MB.
        for rows in _batched(_iter_draft(self._tx, STOCK)):
            stock = self._plan_stock(rows)
            for key, before, after in stock:
                if key.endswith(b"\0") and (old := to_level(before)) != (new := to_level(after)):
                    levels[get_part(key[:-1])] += msgspec.json.encode((key[:-1], old, new)) + b"\n"
            yield ChangeBatch(stock=stock)
        if self._is_complete or self._has_titles:
            yield from self._plan_missing()
        parts = (msgspec.json.Decoder(tuple[bytes, int, int]).decode_lines(levels.pop(part)) for part in sorted(levels))
        yield from (ChangeBatch(levels=batch) for batch in _batched(chain.from_iterable(parts)))

    @property
    def unknown_count(self) -> int:
        """The number of SKUs that could be neither updated nor created."""
        return self._diff.unknown_skus

    def build_preview(self) -> ImportPreview:
        """Return what the import does."""
        preview = self._diff.to_preview()
        untitled = [change for change in preview.differences if not change.title]
        products = load_products(self._tx, self._context, [change.sku.encode() for change in untitled], self._now_ms)
        for change in untitled:
            change.title = unpack(products[change.sku.encode()].listing)["title"]
        preview.missing = self._product_count - self._matched_count if self._has_titles or self._is_complete else 0
        preview.scheduled = self._scheduled_count
        preview.unknown_examples = sorted(sku.decode() for sku in self._unknown_skus)
        preview.warnings = list(self._diff.iter_warnings(self._product_count))
        return preview

    # Listings

    def iter_products(self) -> Iterator[list[ProductChange]]:
        """Yield batches of all products in the draft, changed or not."""
        for rows in _batched(_iter_draft(self._tx, LISTING)):
            states = load_products(self._tx, self._context, [key for key, _ in rows], self._now_ms)
            yield [(key, (state := states.get(key)), self._merge(key, state, value)) for key, value in rows]

    def _merge(self, key: bytes, state: ProductState | None, value: bytes | None) -> ProductState | None:
        if value is None:
            return state if state is not None and state.visibility else None
        patch = patches.decode_patch(value)
        self._has_titles |= patch.has_title
        if state is None and not patch.has_title and not patch.is_withdrawal:
            self._record_unknown(key)
        if (LISTING, key) in self._ignored:
            return state
        try:
            return patches.apply_patch(key, state, patch, self._now_ms, self._get_zone)
        except ProtocolError as error:
            raise InvalidInputError(
                "Product '{sku}' would become invalid: {detail}.", sku=key.decode(), detail=error.detail
            ) from error

    def _record_product(self, key: bytes, before: ProductState | None, after: ProductState | None) -> bool:
        """Count a product, and return whether it must be written."""
        if before is None and after is None:
            return False
        self._matched_count += before is not None and not before.visibility
        if after is not None and after.periods:
            self._scheduled_count += find_next_change_ms(after.periods, self._now_ms) < FOREVER_MS
        is_changed = before != after
        self._diff.add_listing(to_record_diff(key, before, after, self._now_ms), is_changed=is_changed)
        return is_changed or not self._is_current

    def _plan_missing(self) -> Iterator[ChangeBatch]:
        published = (key for key, _ in self._tx.catalogs.iter_records(self._stream, LISTING))
        pending = (changes for collection, changes in self._tx.pending_edits.iter_batches() if collection == LISTING)
        candidates = chain(published, chain.from_iterable(pending))
        if self._matched_count == self._product_count:
            return
        for keys in _batched(key for key in candidates if key not in self._diff):
            changes: list[ProductChange] = []
            for key, state in load_products(self._tx, self._context, keys, self._now_ms).items():
                if state.visibility:
                    continue
                # A feed's products are not part of a file's range.
                if self._is_complete and not find_stock_source.run_until_result(self._tx, key.decode()):
                    changes.append((key, state, ProductState(state.listing, state.periods, Visibility.WITHDRAWN)))
                    self._record_product(*changes[-1])
                else:
                    self._diff.add_listing(RecordDiff(key, state.get_record(self._now_ms), None, is_in_draft=False))
            yield ChangeBatch(products=changes)
            if not self._is_complete and self._diff.has_all_missing_examples:
                return

    # Stock

    def _plan_stock(self, rows: list[tuple[bytes, bytes | None]]) -> list[StockChange]:
        current = load_own_records(self._tx, self._stream, STOCK, [key for key, _ in rows])
        skus = [key.partition(b"\0")[0] for key, _ in rows]
        unseen = {sku for sku in skus if sku not in self._diff}
        is_published = self._tx.inventory.find_products([sku.decode() for sku in unseen])
        self._matched_count += sum(is_published.values())
        added = (key[:-1].decode() for key, value in rows if value and key.endswith(b"\0") and key not in current)
        for existing in sorted(self._tx.inventory.find_products(list(added)) if self._has_products else ()):
            if existing.encode() in self._skus_at_named_locations:
                self._diff.add_extra_location(existing.encode())
        changes: list[StockChange] = []
        for sku, (key, value) in zip(skus, rows, strict=True):
            before = current.get(key)
            if sku in unseen and sku.decode() not in is_published:
                if value is None:  # left behind by a product that no longer exists
                    changes.append((key, before, value))
                else:
                    self._record_unknown(sku)
                continue
            after = before if (STOCK, key) in self._ignored else value
            self._diff.add_stock(RecordDiff(key, before, after))
            if not self._is_current or not self._is_up_to_date(before, after):
                changes.append((key, before, after))
        return changes

    @cached_property
    def _skus_at_named_locations(self) -> set[bytes]:
        keys = (key for key, _ in self._tx.catalogs.iter_records(self._stream, STOCK))
        return {key.partition(b"\0")[0] for key in keys if not key.endswith(b"\0")}

    def _is_up_to_date(self, before: bytes | None, after: bytes | None) -> bool:
        if before is None or after is None:
            return before == after
        old = decode_stock(before)
        due_ms = old.updated_at_ms + STOCK_REFRESH_MS
        if old.level != decode_stock(after).level or not old.updated_at_ms <= self._now_ms < due_ms:
            return False
        self.refresh_due_ms = min(self.refresh_due_ms, due_ms)
        return True

    # Helpers

    def _record_unknown(self, sku: bytes) -> None:
        if self._unknown_index.add(sku, 0) is None:
            self._diff.unknown_skus += 1
            if len(self._unknown_skus) < MAX_UNKNOWN_EXAMPLES:
                self._unknown_skus.add(sku)

    def _find_zone(self) -> tzinfo | None:
        from coopnode.catalog.opening_hours import get_time_zone  # loads a large library

        profile = own_records.get_own_record(self._tx, self._context, PROFILE, PROFILE_KEY)
        place = None if profile is None else unpack(profile).get("place")
        return None if place is None else get_time_zone(SearchLocation(place["lat_e7"], place["lon_e7"]))


def diff_listings(tx: Transaction, context: NodeContext) -> Iterator[RecordDiff]:
    """Yield each listing in the draft as it is now and as the import would leave it."""
    for key, before, after in chain.from_iterable(ImportPlanner(tx, context).iter_products()):
        if before is not None or after is not None:
            yield to_record_diff(key, before, after, context.env.now_ms())


def diff_stock(tx: Transaction, stream: StreamId) -> Iterator[RecordDiff]:
    """Yield each stock record in the draft with its current value."""
    for rows in _batched(_iter_draft(tx, STOCK)):
        current = load_own_records(tx, stream, STOCK, [key for key, _ in rows])
        yield from (RecordDiff(key, current.get(key), value) for key, value in rows)


def to_record_diff(key: bytes, before: ProductState | None, after: ProductState | None, now_ms: int) -> RecordDiff:
    """Describe a change as buyers see it: a product that goes on or off sale appears or disappears."""
    old = None if before is None else before.get_record(now_ms)
    new = None if after is None else after.get_record(now_ms)
    if before is not None and after is not None and bool(before.visibility) != bool(after.visibility):
        old, new = (None, new) if before.visibility else (old, None)
    return RecordDiff(key, old, new)


def _iter_draft(tx: Transaction, collection: str) -> Iterator[tuple[bytes, bytes | None]]:
    """Yield (key, value) in key hash order. Of a key's values the last counts, but a withdrawal never wins."""
    last: tuple[bytes, bytes | None] | None = None
    for _, key, value in tx.pending_edits.iter_draft(collection):
        if last is not None and key != last[0]:
            yield last
        elif last is not None and value == patches.WITHDRAWAL:
            continue
        last = key, value
    if last is not None:
        yield last


def _batched(items: Iterable[T]) -> Iterator[list[T]]:
    iterator = iter(items)
    while batch := list(islice(iterator, BATCH_RECORDS)):
        yield batch
