"""Ask again for a count if goods came or went while its page was open: it may or may not include them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from coopnode.common.i18n import Message
from coopnode.common.money import format_milli
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state import stock_ledger
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.stock_movements import StockMovementRow
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.reservations import sum_unpacked_milli
from coopnode.shop.orders.tables.orders import OrderTable


def find_recounts(
    tx: Transaction,
    context: NodeContext,
    skus: Iterable[str],
    shown_at_ms: int | None,
    shown_unpacked: Mapping[str, int] | None = None,
) -> dict[str, Message]:
    """Return what to ask, by SKU. If one count is in doubt, the form starts again, so all that moved are named."""
    if shown_at_ms is None:
        return {}
    unpacked = sum_unpacked_milli(tx, list(shown_unpacked)) if shown_unpacked else None
    questions = {}
    is_in_doubt = False
    for sku in skus:
        rows = tx.stock_movements.list_since(sku, shown_at_ms)
        moves = [row for row in rows if row.reason not in stock_ledger.ABSOLUTE_REASONS and not row.committed_milli]
        has_shelf_changed = not all(_is_unpacked_sale(tx, row) for row in moves)
        if shown_unpacked and unpacked is not None:
            has_shelf_changed |= unpacked[sku] != shown_unpacked[sku] - sum(row.change_milli for row in moves)
        is_in_doubt |= has_shelf_changed
        if moves or has_shelf_changed:
            questions[sku] = Message(
                "Goods came or went while this page was open. The stock of '{sku}' is now {quantity}. "
                "Check your number and save it again.",
                sku=sku,
                quantity=format_milli(stock_ledger.load_quantity(tx, context, sku) or 0),
            )
    return questions if is_in_doubt else {}


def _is_unpacked_sale(tx: Transaction, row: StockMovementRow) -> bool:
    """Such goods were on the shelf whenever it was counted."""
    if row.reason != stock_ledger.StockReason.SALE or not tx.table(OrderTable).get(row.reference, "seller"):
        return False
    order = reduce_thread(load_thread(tx, row.reference))
    return order is not None and not order.shipments
