"""Compare an import's draft with the inventory, and work out the changes. Nothing is written to the database.

Both sides are read in key hash order, one batch at a time.
"""

from __future__ import annotations

from collections.abc import Container, Iterator
from datetime import tzinfo
from functools import cache
from itertools import chain, islice
from typing import TypeVar

import msgspec

from coopnode.common.country_defaults import has_net_prices
from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import FOREVER_MS
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.unit_prices import is_weighed_out
from coopnode.node.inventory.hooks import find_stock_source
from coopnode.node.inventory.price_schedules import add_net_default, find_next_change_ms
from coopnode.node.inventory.product_states import ProductChange, ProductState, Visibility, load_products
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import load_own_records
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.node.storage.import_draft import LEVEL, PART_COUNT
from coopnode.node.storage.tables.inventory import IndexEntry, InventoryFilter, to_level
from coopnode.node.storage.tables.pending_edits import EditBlock
from coopnode.node.storage.trie.chunk_rows import hash_key
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK, encode_record
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.imports import patches
from coopnode.shop.imports.diff import ImportDiff, RecordDiff, decode_stock
from coopnode.shop.imports.models import ALL_FIELDS, ASSUMED_TOLERANCE_BP
from coopnode.shop.imports.patch_merging import apply_patch
from coopnode.shop.imports.rpc_schemas import ImportPreview
from coopnode.shop.imports.sku_index import CompactIndex, normalize_sku, seek_similar_skus
from coopnode.shop.orders.tables.orders import OrderTable

T = TypeVar("T")
BATCH_RECORDS = 2_000
"""The number of records that are compared at once, and later changed in one transaction."""

# Changes are stored in smaller blocks, because a sale has to decode the one with its product.
BLOCKS_PER_BATCH = 4
MAX_BLOCK_BYTES = 200_000

STOCK_REFRESH_MS = 24 * 60 * 60 * 1000
"""The age after which an import republishes an unchanged quantity, so that buyers see that it is current."""

# Seeking for similar SKUs gives way to a scan before it has cost as much, and is not tried in a small range.
_USUAL_FILE_AGE_MS = 24 * 60 * 60 * 1000
"""A file that was exported and edited by hand lacks the sales of about this time."""
_ROWS_PER_SEEK = 1_000
_MIN_SEEKS = 50

MAX_UNKNOWN_EXAMPLES = 10
MAX_EXAMPLES = 50
"""The number of example listings reported for each kind of change. All are counted."""
StockChange = tuple[bytes, bytes | None, bytes | None]
"""(record key, value before, value after)."""


_Records = dict[bytes, bytes | None]


class ChangeBlock(EditBlock):
    """Edits with the values that they replace, so that they can be reversed."""

    collection: str
    previous: list[bytes | None]
    states: dict[bytes, tuple[ProductState | None, ProductState | None]] = msgspec.field(default_factory=dict)
    """Before and after, for products with dated prices or that are not on sale. It overrides the other fields."""
    levels: dict[bytes, tuple[int, int]] = msgspec.field(default_factory=dict)
    """The stock changes of later blocks for the inventory index, before and after, by listing key.

    Stock records are ordered by another hash. Indexing them as they come would rewrite a page for each.
    """

    def get_product_change(self, position: int) -> ProductChange:
        """Return one change of a block of listings."""
        key = self.keys[position]
        before = self.previous[position]
        after = self.values[position]
        plain = ProductState(before) if before else None, ProductState(after) if after else None
        return key, *self.states.get(key, plain)


class ImportPlanner:
    """Plans the import whose records are in the draft. Exhaust `iter_blocks`, then call `build_preview`."""

    def __init__(
        self,
        tx: Transaction,
        context: NodeContext,
        *,
        is_complete: bool = False,
        ignored: Container[tuple[str, bytes]] = (),
        assumes_tolerance: bool = False,
    ) -> None:
        """With *is_complete*, products that the draft lacks are withdrawn, and withdrawn ones that it names return.

        *ignored* records stay as they are.

        With *assumes_tolerance*, new products that are weighed out are billed by final weight, and a warning says so.
        New products then also get the sizes that their rows propose.
        """
        self._assumes_tolerance = assumes_tolerance
        self._tx = tx
        self._context = context
        self._is_complete = is_complete
        self._ignored = ignored
        self._stream = StreamId(context.member_id, STREAM_PUBLIC)
        self._now_ms = context.env.now_ms()
        self._get_zone = cache(self._find_zone)
        # If the local catalog may be outdated, write every record so that all are applied to the newer version.
        self._is_current = context.publisher.phase is PublisherPhase.READY
        sold_skus = tx.table(OrderTable).list_sold_skus(self._now_ms - _USUAL_FILE_AGE_MS)
        self._diff = ImportDiff(MAX_EXAMPLES, {sku.encode() for sku in sold_skus})
        self._product_count = tx.inventory.count(InventoryFilter(is_published=True))
        record_count = max(self._product_count, *map(context.import_draft.count, (LISTING, STOCK)), 1)
        self._parts_per_batch = max(1, PART_COUNT * BATCH_RECORDS // record_count)
        self._matched_count = self._scheduled_count = 0
        self._has_titles = False
        self._has_net_prices = has_net_prices(get_shop_country(tx, context))
        self._unknown_index = CompactIndex()
        self._new_skus = CompactIndex()
        self._namesakes: dict[bytes, bytes] = {}
        self._unknown_skus: set[bytes] = set()
        self.refresh_due_ms = self._now_ms + STOCK_REFRESH_MS
        """When importing the same file again would republish a quantity."""

    def iter_blocks(self) -> Iterator[ChangeBlock]:
        """Yield the changes in the order to apply them: listings, stock, then the withdrawals of missing products.

        Raises InvalidInputError if a product would become invalid.
        """
        for listings, stock in zip(self._iter_draft(LISTING), self._iter_draft(LEVEL), strict=True):
            changes = self._plan_products(self._add_returning(listings, stock) if self._is_complete else listings)
            yield from _pack_products(changes, self._plan_levels(stock, {change[0] for change in changes}))
        for stock in self._iter_draft(STOCK):
            for block in _split(self._plan_stock(stock)):
                keys, previous, values = zip(*block, strict=True)
                yield ChangeBlock(list(keys), list(values), STOCK, list(previous))
        if self._is_complete or self._has_titles:
            yield from self._plan_missing()

    def diff_listings(self) -> Iterator[RecordDiff]:
        """Yield each listing in the draft as it is now and as the import would leave it."""
        for key, before, after in chain.from_iterable(map(self._merge_products, self._iter_draft(LISTING))):
            if before is not None or after is not None:
                yield to_record_diff(key, before, after, self._now_ms)

    def diff_stock(self) -> Iterator[RecordDiff]:
        """Yield each stock record in the draft with its current value."""
        for rows in self._iter_draft(STOCK):
            current = load_own_records(self._tx, self._stream, STOCK, list(rows), is_sorted=True)
            yield from (RecordDiff(key, current.get(key), value) for key, value in rows.items())

    def report_similar_skus(self, diff: ImportDiff) -> None:
        """Report the products that the draft may confuse with others. Call it after comparing the draft."""
        for key, listing in self._namesakes.items():
            diff.add_namesake(key, listing)
        if self._matched_count < self._product_count and len(self._new_skus):
            inventory = self._tx.inventory
            new = self._new_skus.list_keys()
            max_seeks = self._product_count // _ROWS_PER_SEEK
            similar = (
                seek_similar_skus(new, inventory.find_next_sku, max_seeks) if new and max_seeks > _MIN_SEEKS else None
            )
            published = (key for key, entry in inventory.find_entries(similar or ()).items() if entry.is_published)
            for key in inventory.iter_published_keys() if similar is None else published:
                if self._new_skus.get(normalize_sku(key)) is not None:
                    diff.add_similar_sku(key)

    def build_preview(self) -> ImportPreview:
        """Return what the import does."""
        self.report_similar_skus(self._diff)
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

    def _add_returning(self, listings: _Records, stock: _Records) -> _Records:
        """Add an empty patch for each withdrawn product of which the draft has only the stock."""
        unpublished = self._tx.inventory.list_unpublished([key for key in stock if key not in listings])
        returning = {key: patches.EMPTY_PATCH for key, _, is_withdrawn in unpublished if is_withdrawn}
        if not returning:
            return listings
        return dict(sorted((listings | returning).items(), key=lambda row: hash_key(row[0])))

    def _plan_products(self, rows: _Records) -> list[ProductChange]:
        products = self._merge_products(rows)
        new = {key: after.listing for key, before, after in products if after and not before and not after.periods}
        self._diff.add_new_listings(new)
        return [change for change in products if change[0] in new or self._record_product(*change)]

    def _merge_products(self, rows: _Records) -> list[ProductChange]:
        states = load_products(self._tx, self._context, list(rows), self._now_ms, is_sorted=True)
        changes = [(key, (state := states.get(key)), self._merge(key, state, value)) for key, value in rows.items()]
        if changed := {key: new.listing for key, old, new in changes if old and new and old.listing != new.listing}:
            self._find_namesakes(changed)
        return changes

    def _find_namesakes(self, listings: dict[bytes, bytes]) -> None:
        """Note the changed products that are numbered by their order in a file, which may be another one now."""
        seconds = {key: patches.number_sku(key.partition(b"~")[0].decode(), 2).encode() for key in listings}
        entries = self._tx.inventory.find_entries(set(seconds.values()))
        for key, second in seconds.items():
            if second in entries and entries[second].is_published:
                self._namesakes[key] = listings[key]

    def _merge(self, key: bytes, state: ProductState | None, value: bytes | None) -> ProductState | None:
        if value is None:
            return state if state is not None and state.visibility else None
        patch = patches.decode_patch(value)
        self._has_titles |= patch.has_title
        if state is None and not patch.has_title and not patch.is_withdrawal:
            self._record_unknown(key)
        elif state is None and self._product_count:
            self._new_skus.add(normalize_sku(key), 0)
        if (LISTING, key) in self._ignored:
            return state
        if state is not None and state.visibility is Visibility.WITHDRAWN and self._is_decided_by_range(key):
            state = ProductState(state.listing, state.periods)  # unless the patch withdraws it again
        try:
            if self._has_net_prices and (state or patch.has_title):
                fields = add_net_default(unpack(patch.fields), state.listing if state else None)
                patch.fields = encode(fields) if state else encode_record(LISTING, key, fields)
            if self._assumes_tolerance and state is None and patch.has_title:
                if patch.proposal and patch.proposal.is_accepted:
                    patch.fields = encode_record(LISTING, key, unpack(patch.fields) | patch.proposal.fields)
                    if not patch.proposal.is_chosen:
                        self._diff.add_assumed_size(key)
                if b"unit" in patch.fields:
                    self._add_tolerance(key, patch)
            return apply_patch(key, state, patch, self._now_ms, self._get_zone)
        except ProtocolError as error:
            raise InvalidInputError(
                "Product '{sku}' would become invalid: {detail}.", sku=key.decode(), detail=error.detail
            ) from error

    def _add_tolerance(self, key: bytes, patch: patches.ListingPatch) -> None:
        """Give a new product that is weighed out the usual tolerance, unless its row states one or that it has none."""
        if patch.complete_fields == ALL_FIELDS or "weight_tolerance_bp" in patch.complete_fields:
            return
        listing = unpack(patch.fields)
        if "weight_tolerance_bp" not in listing and is_weighed_out(listing):
            patch.fields = encode_record(LISTING, key, listing | {"weight_tolerance_bp": ASSUMED_TOLERANCE_BP})
            self._diff.add_assumed_tolerance(key)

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

    def _is_decided_by_range(self, key: bytes) -> bool:
        """Return whether being in the draft decides if a product is on sale. A feed's products are not in its range."""
        return self._is_complete and not find_stock_source.run_until_result(self._tx, key.decode())

    def _plan_missing(self) -> Iterator[ChangeBlock]:
        published = (key for key, _ in self._tx.catalogs.iter_records(self._stream, LISTING))
        pending = (changes for collection, changes in self._tx.pending_edits.iter_batches() if collection == LISTING)
        candidates = chain(published, chain.from_iterable(pending))
        if self._matched_count == self._product_count:
            return
        while batch := list(islice(candidates, BATCH_RECORDS)):
            keys = [key for key in batch if key not in self._diff]
            changes: list[ProductChange] = []
            for key, state in load_products(self._tx, self._context, keys, self._now_ms).items():
                if state.visibility:
                    continue
                if self._is_decided_by_range(key):
                    changes.append((key, state, ProductState(state.listing, state.periods, Visibility.WITHDRAWN)))
                    self._record_product(*changes[-1])
                else:
                    self._diff.add_listing(RecordDiff(key, state.get_record(self._now_ms), None, is_in_draft=False))
            yield from _pack_products(sorted(changes, key=lambda change: hash_key(change[0])), {})
            if not self._is_complete and self._diff.has_all_missing_examples:
                return

    # Stock

    def _plan_levels(self, rows: _Records, changed: Container[bytes]) -> dict[bytes, tuple[int, int]]:
        """Return `ChangeBlock.levels` for stock by listing key. *changed* has the keys of the planned listings."""
        entries = self._tx.inventory.find_entries(rows)
        absent = IndexEntry()
        levels = {}
        for key, value in rows.items():
            exists, _, before = entries.get(key, absent)
            is_planned = (exists or key in changed or value is None) and (STOCK, key + b"\0") not in self._ignored
            if is_planned and before != (after := to_level(value)):
                levels[key] = before, after
        return levels

    def _plan_stock(self, rows: _Records) -> list[StockChange]:
        current = load_own_records(self._tx, self._stream, STOCK, list(rows), is_sorted=True)
        diff = self._diff
        changes = {key: (key, current.get(key), value) for key, value in rows.items()}
        skus = {
            key: sku
            for key, before, value in changes.values()
            for sku in [key.partition(b"\0")[0]]
            if before or not value or self._ignored or diff.needs_first_stock(sku, value)
        }
        unseen = {sku for sku in skus.values() if sku not in diff}
        entries = self._tx.inventory.find_entries(unseen)
        self._matched_count += sum(entry.is_published for entry in entries.values())
        for key, sku in skus.items():
            _, before, after = changes[key]
            if sku in unseen and not (sku in entries and entries[sku].has_listing):
                if after is not None:  # A deletion may be for what a product has left behind.
                    self._record_unknown(sku)
                    del changes[key]
                continue
            if (STOCK, key) in self._ignored:
                changes[key] = key, before, (after := before)
            diff.add_stock(RecordDiff(key, before, after))
            if self._is_current and self._is_up_to_date(before, after):
                del changes[key]
        return list(changes.values())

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

    def _iter_draft(self, collection: str) -> Iterator[_Records]:
        """Yield batches in key hash order. Of a key's values the last counts, but a withdrawal never wins."""
        for rows in self._context.import_draft.iter_parts(collection, self._parts_per_batch):
            self._context.database.pause_for_other_threads()
            batch = {key: value for _, key, value in rows}
            if len(batch) < len(rows):
                batch |= {key: value for _, key, value in rows if value != patches.WITHDRAWAL}
            yield batch

    def _record_unknown(self, sku: bytes) -> None:
        if self._unknown_index.add(sku, 0) is None:
            self._new_skus.add(normalize_sku(sku), 0)
            self._diff.unknown_skus += 1
            if len(self._unknown_skus) < MAX_UNKNOWN_EXAMPLES:
                self._unknown_skus.add(sku)

    def _find_zone(self) -> tzinfo | None:
        if self._context.config.time_zone:
            return self._context.config.zone
        from coopnode.node.catalog.opening_hours import get_time_zone  # loads a large library

        profile = own_records.get_own_record(self._tx, self._context, PROFILE, PROFILE_KEY)
        place = None if profile is None else unpack(profile).get("place")
        return None if place is None else get_time_zone(SearchLocation(place["lat_e7"], place["lon_e7"]))


def to_record_diff(key: bytes, before: ProductState | None, after: ProductState | None, now_ms: int) -> RecordDiff:
    """Describe a change as buyers see it: a product that goes on or off sale appears or disappears."""
    old = None if before is None else before.get_record(now_ms)
    new = None if after is None else after.get_record(now_ms)
    if before is not None and after is not None and bool(before.visibility) != bool(after.visibility):
        old, new = (None, new) if before.visibility else (old, None)
    return RecordDiff(key, old, new)


def _pack_products(changes: list[ProductChange], levels: dict[bytes, tuple[int, int]]) -> Iterator[ChangeBlock]:
    """Yield blocks for changes in key hash order. A level goes with its listing, so that both are indexed at once."""
    for part in _split(changes):
        block = ChangeBlock([], [], LISTING, [])
        for key, before, after in part:
            is_plain = not (
                (before and (before.periods or before.visibility)) or (after and (after.periods or after.visibility))
            )
            block.keys.append(key)
            block.previous.append(before.listing if before and is_plain else None)
            block.values.append(after.listing if after and is_plain else None)
            if not is_plain:
                block.states[key] = before, after
        block.levels = {key: levels.pop(key) for key in block.keys if key in levels}
        yield block
    yield from (ChangeBlock([], [], LISTING, [], levels=dict(part)) for part in _split(list(levels.items())))


def _split(changes: list[T]) -> Iterator[list[T]]:
    """Divide changes evenly into blocks."""
    count = 1 + max(
        len(changes) * BLOCKS_PER_BATCH // BATCH_RECORDS, len(msgspec.msgpack.encode(changes)) // MAX_BLOCK_BYTES
    )
    size = len(changes) // count + 1
    return (changes[start : start + size] for start in range(0, len(changes), size))
