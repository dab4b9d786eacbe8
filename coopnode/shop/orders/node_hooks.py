"""The node's hooks that concern orders. Every node loads this file, so it imports little."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from coopnode.node.inventory import hooks as inventory_hooks
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import OrderReference
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderFilter, OrderTable
from coopnode.shop.treasury.tables.sales import TreasurySaleTable


@hooks.find_order.implement
def find_order(tx: Transaction, thread_id: bytes) -> OrderReference | None:
    """Look for the order on each side that this node can take."""
    for side in (OrderSide.SELLER, OrderSide.BUYER, GUEST_SIDE):
        if row := tx.table(OrderTable).get(thread_id, side):
            return OrderReference(row.number or "", row.member_id, is_sale=side == OrderSide.SELLER)
    return None


@hooks.count_sales.implement
def count_sales(
    tx: Transaction, *, updated_since_ms: int | None = None, needs_action: bool = False, limit: int | None = None
) -> int:
    """Count the matching orders on the seller's side."""
    order_filter = OrderFilter(OrderSide.SELLER, updated_since_ms=updated_since_ms, needs_action=needs_action)
    return tx.table(OrderTable).count(order_filter, limit)


@inventory_hooks.sum_committed_stock.implement
def sum_committed_stock(tx: Transaction, skus: Sequence[str], at_ms: int | None = None) -> Mapping[str, int] | None:
    """Add up what accepted orders have not packed."""
    from coopnode.shop.orders.reservations import sum_unpacked_milli

    return sum_unpacked_milli(tx, skus, at_ms)


@hooks.node_started.implement
def node_started(tx: Transaction, context: NodeContext) -> None:
    """Report the sales that the treasurer may be waiting for."""
    if tx.messages.list_due_timers(context.env.now_ms(), 1) or tx.table(TreasurySaleTable).list_unpublished_accounts():
        from coopnode.shop.orders import treasury_reporting

        treasury_reporting.catch_up(MessageBox(tx, context))
