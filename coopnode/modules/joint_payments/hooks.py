"""The open work of collecting, which the dashboard shows and which keeps the module switched on."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message, _
from coopnode.modules.joint_payments.tables import CollectingTable
from coopnode.modules.joint_payments.views import list_accounts
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.orders.tables.orders import COLLECTOR_SIDE, OrderFilter, OrderTable
from coopnode.shop.payments.status import OPEN_STATUSES
from coopnode.shop.treasury.reports import has_treasurer


@hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name the members with a license in use or money outstanding, and count the open payments."""
    obligations = [
        Message("Joint payments with {name}", name=row.member_name)
        for row in (list_accounts(tx, context) if context.coop else ())
        if row.owed.minor or (row.limit and (row.is_accepted or row.role == "seller"))
    ]
    is_open = OrderFilter(COLLECTOR_SIDE, payment_statuses=(*OPEN_STATUSES, "refund_due"))
    if count := tx.table(OrderTable).count(is_open):
        obligations.append(Message("Open joint payments: {count}", count=count))
    return obligations


@hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[hooks.MemberTask]:
    """Count the buyers who are owed money, and the open payments and debts that will not settle by themselves."""
    titles = {
        ("refund_due",): _("Joint payments to refund"),
        (*OPEN_STATUSES, "paid"): _("Joint payments to follow up"),
    }
    for statuses, title in titles.items():
        count = tx.table(OrderTable).count(OrderFilter(COLLECTOR_SIDE, needs_action=True, payment_statuses=statuses))
        yield hooks.MemberTask(title, count, "/admin/payments/joint", "payments:read")
    if context.coop and not has_treasurer(context):
        count = sum(bool(row.owed.minor) for row in list_accounts(tx, context))
        title = _("Collected money to settle without a treasurer")
        yield hooks.MemberTask(title, count, "/admin/payments/joint", "payments:read")


@guest_hooks.list_retained_records.implement
def list_retained_records(tx: Transaction) -> guest_hooks.BuyerRecords:
    """Keep the details of the buyers who are owed money."""
    return guest_hooks.BuyerRecords(order_ids=tx.table(CollectingTable).list_orders_to_refund())
