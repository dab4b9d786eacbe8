"""How trade accounts take part in orders."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message, _
from coopnode.modules.trade_accounts import balances, views
from coopnode.modules.trade_accounts.price_lists.tables import PriceListTable
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import hooks as order_hooks
from coopnode.shop.orders import sending
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.tables.orders import OrderRow


@order_hooks.order_changed.implement
def order_changed(tx: Transaction, local: LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Keep the customer's balance up to date."""
    if local.side is OrderSide.SELLER:
        balances.index_order(local.mailbox.tx, local.mailbox.context, local.thread_id, local.order)


@order_hooks.advance_order.implement
def advance_order(tx: Transaction, local: LocalOrder) -> bool:
    """Settle a sale with prepaid credit, and then tell the customer their balance."""
    if local.side is OrderSide.BUYER:
        return False
    if payment := balances.build_prepaid_event(tx, local.thread_id, local.order):
        sending.send_event(local.mailbox, local.order, OrderSide.SELLER, payment)
    else:
        balances.report_order(local.mailbox, local.thread_id, local.order)
    return payment is not None


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name this member's price lists, and count the accounts that are in force or have money or goods outstanding."""
    lists = tx.table(PriceListTable).list_by_seller(context.member_id)
    obligations = [Message("Price list: {name}", name=row.name) for row in lists]
    if count := tx.table(TradeAccountTable).count_open(context.member_id):
        obligations.append(Message("Open trade accounts: {count}", count=count))
    return obligations


@state_hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[state_hooks.MemberTask]:
    """Count the applications and the customers with overdue invoices."""
    pending, overdue = views.count_tasks(tx, context)
    path = "/admin/customers?status="
    yield state_hooks.MemberTask(_("Trade account applications"), pending, f"{path}pending", "invoices:read")
    yield state_hooks.MemberTask(_("Customers with overdue invoices"), overdue, f"{path}overdue", "invoices:read")
