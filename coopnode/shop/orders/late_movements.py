"""Keep counts right when shipments, returns and counter sales are reported late. See `stock_ledger` for the rule."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import ContextVar

from coopnode.common import i18n
from coopnode.common.authors import get_author
from coopnode.common.inputs import parse_last_day_ms
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state import found_goods, stock_ledger
from coopnode.node.state.catalog_history import StockMovement
from coopnode.node.state.context import NodeContext
from coopnode.node.state.stock_ledger import StockCause, StockEdit, StockReason
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.reservations import get_unpacked_milli
from coopnode.shop.orders.tables.orders import OrderTable

_counted_later: ContextVar[frozenset[str] | None] = ContextVar("counted_later", default=None)
"""Within `track_goods`, the SKUs whose movements it will undo."""


@contextmanager
def track_goods(
    tx: Transaction, context: NodeContext, at_ms: int | None, needed: Mapping[str, int], *, sender: str = ""
) -> Iterator[None]:
    """Record how the block moves the goods of sales, and undo that where a later count already includes it.

    *at_ms* is when it happened, if known. It applies to the SKUs in *needed*, whose values are the thousandths that
    the block must find in stock. *sender* is as in `stock_ledger`.
    """
    author = sender or get_author()
    started_ms = context.env.now_ms()
    seq = tx.messages.get_last_seq()
    latest = {sku: tx.stock_movements.list_latest(sku, 1) for sku in needed}
    counts = [row for sku in needed if at_ms and (row := stock_ledger.find_later_count(tx, sku, at_ms, sender))]
    before = {row.sku: milli for row in counts if (milli := _load_free_milli(tx, context, row.sku)) is not None}
    with context.publish_together(tx) if before else nullcontext():
        for sku, free_milli in before.items():
            if needed[sku]:  # The goods were there then, whatever the count has found since.
                _correct_count(tx, context, sku, max(0, free_milli) + needed[sku], author)
        token = _counted_later.set(frozenset(before))
        try:
            yield
        finally:
            _counted_later.reset(token)
        committed = _record_committed(tx, context, seq, started_ms, author)
        for row in counts:
            if row.sku in before:
                free_milli = before[row.sku] - (committed[row.sku] if row.is_shelf_count else 0)
                _correct_count(tx, context, row.sku, free_milli, author)
    if at_ms:
        for sku, rows in latest.items():
            occurred_at_ms = min(at_ms, context.env.now_ms())
            tx.stock_movements.set_occurred_at(sku, rows[0].number if rows else 0, occurred_at_ms)
            if found_goods.revise_found_goods(tx, context, sku, occurred_at_ms):
                context.publish(tx)


def is_counted_later(sku: str) -> bool:
    """Return whether the current change is dated before a count of this product, and so leaves its stock as it is."""
    return sku in (_counted_later.get() or ())


def track_shipment(
    tx: Transaction, context: NodeContext, order: OrderState, shipped_ms: int | None
) -> AbstractContextManager[None]:
    """Like `track_goods`, for an event that may state when its goods left. Does nothing within that function."""
    if not shipped_ms or _counted_later.get() is not None:
        return nullcontext()
    skus = {line.quoted["sku"]: 0 for line in order.lines}
    return track_goods(tx, context, resolve_shipping_time(context, shipped_ms), skus)


def resolve_shipping_time(context: NodeContext, shipped_ms: int) -> int | None:
    """Return when goods had left at the latest, or None if that is now. *shipped_ms* may name only a day."""
    zone = context.config.zone
    now_ms = context.env.now_ms()
    if shipped_ms < now_ms and i18n.to_entered_ms(shipped_ms, zone) != shipped_ms:
        shipped_ms = parse_last_day_ms(str(i18n.to_entered_date(shipped_ms, zone)), zone)
        return shipped_ms if shipped_ms < now_ms else None
    return shipped_ms


def _record_committed(tx: Transaction, context: NodeContext, seq: int, started_ms: int, author: str) -> Counter[str]:
    """Record and return by how much the messages after *seq* have raised the goods that are sold but not packed."""
    committed = Counter[str]()
    for thread_id in tx.table(OrderTable).list_sales_with_messages_after(seq):
        thread = load_thread(tx, thread_id)
        earlier = thread.without(set(tx.messages.get_times_ms(thread_id, seq + 1)))
        committed.update(get_unpacked_milli(reduce_thread(thread)))
        committed.subtract(get_unpacked_milli(reduce_thread(earlier)))
    cause = StockCause(StockReason.SALE, author=author)
    for sku, milli in committed.items():
        if milli:
            quantity_milli = stock_ledger.load_quantity(tx, context, sku)
            edit = StockEdit(sku, quantity_milli, quantity_milli, cause, committed_milli=milli)
            # The same time as the request's own movement, if it has one: see `sum_changes_since`.
            at_ms = max([started_ms, *(row.at_ms for row in tx.stock_movements.list_latest(sku, 1))])
            stock_ledger.record_edits(tx, [edit], at_ms)
    return committed


def _load_free_milli(tx: Transaction, context: NodeContext, sku: str) -> int | None:
    """Return the quantity for sale, which a deficit makes negative, or None if it is not tracked."""
    quantity_milli = stock_ledger.load_quantity(tx, context, sku)
    return None if quantity_milli is None else quantity_milli - stock_ledger.load_deficit(tx, sku, quantity_milli)


def _correct_count(tx: Transaction, context: NodeContext, sku: str, free_milli: int, author: str) -> None:
    before_milli = _load_free_milli(tx, context, sku)
    if before_milli is None or before_milli == free_milli:
        return
    old_milli = max(0, before_milli)
    new_milli = max(0, free_milli)
    cause = StockCause(StockReason.COUNT, author=author)
    deltas = [StockMovement(records.make_stock_key(sku), new_milli - old_milli)]
    edit = StockEdit(sku, old_milli, new_milli, cause, deltas, deficit_milli=max(0, -free_milli))
    stock_ledger.queue_edits(tx, context, [edit])
    context.publish(tx)
