"""How group buys take part in orders."""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common.i18n import Message
from coopnode.modules.group_buys import participation, queries, service
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import FOR_GROUP_BUY, GROUP_BUY, GroupBuyStatus, is_group_buy_share
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import hooks as order_hooks
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.operations import STATUS_FILTERS
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable


@order_hooks.order_changed.implement
def order_changed(tx: Transaction, local: LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Link a share or a bulk order to its group buy, and report what this member has bought."""
    checkout_id = queries.get_group_buy_checkout_id(local.order, local.side)
    if checkout_id not in (None, row.cart_id):
        tx.table(OrderTable).save(replace(row, cart_id=checkout_id))
    if row.side == OrderSide.BUYER and not row.for_guest and is_group_buy_share(local.order):
        participation.report_purchase(local.mailbox.tx, local.mailbox.context, local.thread_id, local.order)


@order_hooks.is_buyer_bound.implement
def is_buyer_bound(tx: Transaction, local: LocalOrder) -> bool:
    """Keep a share for which the goods have been ordered."""
    if not is_group_buy_share(local.order):
        return False
    key = queries.get_initial_request(local.order)[GROUP_BUY]
    group_buy = queries.get_own_group_buy(tx, local.mailbox.context, key)
    if group_buy is None or group_buy.status in (GroupBuyStatus.OPEN, GroupBuyStatus.CANCELED) or group_buy.is_unsent:
        return False
    return queries.find_counted_request(local.order, group_buy) is not None


@order_hooks.take_over_sale.implement
def take_over_sale(tx: Transaction, local: LocalOrder) -> bool:
    """Count, quote and accept the participants' shares."""
    return is_group_buy_share(local.order) and service.handle_share(local.mailbox, local.thread_id, local.order)


@order_hooks.advance_order.implement
def advance_order(tx: Transaction, local: LocalOrder) -> bool:
    """Advance the group buy that a purchase from a supplier belongs to, if any."""
    key = queries.get_initial_request(local.order).get(FOR_GROUP_BUY, "")
    context = local.mailbox.context
    group_buy = queries.get_own_group_buy(tx, context, key) if key and local.side is OrderSide.BUYER else None
    if group_buy is not None:
        service.advance_group_buy(local.mailbox, key, group_buy)
    return group_buy is not None


@order_hooks.check_order_event.implement
def check_order_event(tx: Transaction, local: LocalOrder, kind: OrderEventKind) -> None:
    """Hold participants to their shares."""
    if local.side is OrderSide.BUYER and kind is OrderEventKind.CANCEL:
        participation.check_can_withdraw(local.mailbox.tx, local.mailbox.context, local.order)


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Count the group buys that this member is organizing, or in which it has an unfinished order."""
    count = 0
    for entry in queries.list_known_group_buys(tx, context, include_inactive=True):
        rows = (
            *tx.table(OrderTable).list_by_cart(entry.checkout_id),
            *tx.table(OrderTable).list_sales_by_cart(entry.checkout_id),
        )
        is_running = entry.group_buy.status in (GroupBuyStatus.OPEN, GroupBuyStatus.BUYING)
        has_open_order = any(row.status not in STATUS_FILTERS["closed"] for row in rows)
        count += has_open_order or (is_running and entry.organizer == context.member_id)
    return [Message("Open group buys: {count}", count=count)] if count else []
