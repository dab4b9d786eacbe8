"""Subtract local sales from the stock that a feed imports, to prevent overselling.

A web shop is told of each sale, so only those that have not reached it yet are deducted. A file cannot be told. Its
*baseline*, the quantity that it last stated, shows what has changed in the source, and is merged with the stock here.

A source that omits a product says nothing about its stock. When the product returns, it counts as never having left.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping

from msgspec import Struct

from coopnode.modules.feeds.models import SalesPolicy
from coopnode.modules.feeds.tables import FeedTable, StockBaseline
from coopnode.modules.feeds.writeback.tables import FeedSaleTable
from coopnode.node.state.own_records import load_own_records
from coopnode.node.state.stock_ledger import ABSOLUTE_REASONS, StockReason, load_deficit
from coopnode.node.storage import Transaction
from coopnode.node.storage.import_draft import ImportDraft
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import STOCK
from coopnode.protocol.limits import MAX_QUANTITY_MILLI, STREAM_PUBLIC

StockRecords = Iterable[tuple[bytes, bytes | None]]
"""(key, encoded value) pairs."""


class SalesDeduction(Struct):
    """Deducts the sales that had not reached a feed's source by `since_ms`. It is repeated as the run goes on.

    If the source had already counted one of them, the stock is too low until the next sync.
    """

    feed_name: str
    since_ms: int
    originals: dict[bytes, bytes] = {}
    """The source's own values of the stock records that have been adjusted."""
    member_id: bytes = b""
    policy: SalesPolicy = SalesPolicy.INCLUDED
    baselines: dict[bytes, StockBaseline] = {}
    """The baselines from before this run, which replaces the stored ones before it has applied all stock."""
    omitted: set[bytes] = set()
    """The keys of the stock records that this run sets to zero because the source omits their products."""

    def adjust_draft(self, tx: Transaction, draft: ImportDraft) -> None:
        """Adjust the stock in the feed's draft."""
        adjusted = self._adjust(tx, (row[1:] for row in draft.iter_records(STOCK)))
        draft.add((STOCK, key, value) for key, value in adjusted.items())

    def settle(self, tx: Transaction, stock: StockRecords) -> dict[bytes, bytes]:
        """Return new values for those of the records that have sales or returns, and store their new baselines."""
        values = dict(stock)
        self._withhold(tx, sorted(self.omitted.intersection(values)))
        adjusted = self._adjust(tx, ((key, value) for key, value in values.items() if key not in self.omitted))
        for key in adjusted.keys() & self.baselines.keys():
            stated_milli = _get_milli(key, self.originals[key])
            is_in_step = stated_milli == _get_milli(key, adjusted[key])
            tx.table(FeedTable).set_baseline(self.feed_name, key, None if is_in_step else stated_milli)
        return adjusted

    def _withhold(self, tx: Transaction, keys: list[bytes]) -> None:
        if self.policy is SalesPolicy.INCLUDED:
            return
        for key, value in load_own_records(tx, StreamId(self.member_id, STREAM_PUBLIC), STOCK, keys).items():
            if quantity_milli := _get_milli(key, value):
                tx.table(FeedTable).withhold_stock(self.feed_name, key, quantity_milli)

    def _adjust(self, tx: Transaction, stock: StockRecords) -> dict[bytes, bytes]:
        if self.policy is SalesPolicy.INCLUDED:
            return self._deduct_unreported(tx, stock)
        baselines = tx.table(FeedTable).load_baselines(self.feed_name) | self.baselines
        stated = self._select_originals(stock, baselines)
        current = load_own_records(tx, StreamId(self.member_id, STREAM_PUBLIC), STOCK, list(stated))
        adjusted = dict(stated)
        for key, value in stated.items():
            self.baselines[key] = baselines[key]
            stated_milli = _get_milli(key, value)
            current_milli = _get_milli(key, current.get(key))
            if stated_milli is None or current_milli is None:
                continue
            change_milli = stated_milli - baselines[key].quantity_milli
            free_milli = _compute_free_milli(tx, key, current_milli, baselines[key])
            if change_milli:  # A repeated quantity says nothing new, and must not undo a receipt or a count.
                if self.policy is SalesPolicy.AUTO:  # A fall may be these very sales, entered in the source.
                    change_milli = max(0, change_milli)
                free_milli = min(stated_milli, free_milli + change_milli)
            adjusted[key] = _set_milli(key, value, free_milli)
        return adjusted

    def _deduct_unreported(self, tx: Transaction, stock: StockRecords) -> dict[bytes, bytes]:
        changes = Counter[bytes]()
        for sale in tx.table(FeedSaleTable).list_unreported(self.feed_name, self.since_ms):
            changes[records.make_stock_key(sale.sku)] += sale.quantity_change
        return {
            key: _set_milli(key, value, stated_milli + 1_000 * changes[key])
            for key, value in self._select_originals(stock, changes).items()
            if (stated_milli := _get_milli(key, value)) is not None
        }

    def _select_originals(self, stock: StockRecords, wanted: Mapping[bytes, object]) -> dict[bytes, bytes]:
        latest = {key: value for key, value in stock if key in wanted} if wanted else {}
        return {key: self.originals.setdefault(key, value) for key, value in latest.items() if value}


def _compute_free_milli(tx: Transaction, key: bytes, current_milli: int, baseline: StockBaseline) -> int:
    """Return the stock here as if the feed had withheld nothing. Back orders make it negative."""
    sku = key.partition(b"\0")[0].decode()
    free_milli = current_milli - load_deficit(tx, sku, current_milli)
    if not baseline.withheld_milli:
        return free_milli
    reasons = [row.reason for row in tx.stock_movements.list_since(sku, 0) if row.reason in ABSOLUTE_REASONS]
    is_recounted = reasons[-1:] == [StockReason.COUNT]  # The seller's count includes the withheld goods.
    return free_milli if is_recounted else free_milli + baseline.withheld_milli


def _get_milli(key: bytes, value: bytes | None) -> int | None:
    return None if value is None else records.decode_record(STOCK, key, value).get("quantity_milli")


def _set_milli(key: bytes, value: bytes, quantity_milli: int) -> bytes:
    quantity_milli = min(max(0, quantity_milli), MAX_QUANTITY_MILLI)
    return records.encode_record(
        STOCK, key, records.decode_record(STOCK, key, value) | {"quantity_milli": quantity_milli}
    )
