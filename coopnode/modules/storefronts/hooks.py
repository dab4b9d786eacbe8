"""How storefronts take part in orders, and what they add to a member's tasks and obligations."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message, _
from coopnode.modules.storefronts import commissions, licenses
from coopnode.modules.storefronts.rpc_schemas import ListLicenses
from coopnode.modules.storefronts.tables import StorefrontTable
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import STOREFRONT
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import hooks as order_hooks
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.tables.orders import OrderRow


@order_hooks.order_changed.implement
def order_changed(tx: Transaction, local: LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Record the order's commission."""
    commissions.record_commission(local.mailbox.tx, local.mailbox.context, local.thread_id, local.order)


@order_hooks.advance_order.implement
def advance_order(tx: Transaction, local: LocalOrder) -> bool:
    """Report a sale's commission. The report has its own thread, so the order stays as it is."""
    if local.side is OrderSide.SELLER:
        commissions.report_commission(local.mailbox, local.thread_id, local.order)
    return False


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name the storefronts and licenses through which commissions can arise, and the unsettled commissions."""
    obligations = []
    listed = licenses.list_licenses(tx, context, ListLicenses())
    if count := len(listed.licenses) + len(own_records.get_own_records(tx, context, STOREFRONT)):
        obligations.append(Message("Published storefronts and licenses: {count}", count=count))
    if count := len(listed.incoming_requests):
        obligations.append(Message("Unanswered license requests: {count}", count=count))
    rows = tx.table(StorefrontTable).list_commissions()
    from coopnode.modules.bills.service import load_commissions

    unsettled = sum(bool(balance.due_minor) for balance in load_commissions(tx).values())
    if count := unsettled + sum(bool(row.pending_minor) for row in rows):
        obligations.append(Message("Unsettled commissions: {count}", count=count))
    return obligations


@state_hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[state_hooks.MemberTask]:
    """Count the license requests and disputes that await an answer."""
    count = len(licenses.list_licenses(tx, context, ListLicenses()).incoming_requests)
    yield state_hooks.MemberTask(_("Requests to list your products"), count, "/admin/storefronts", "products:write")
    if (table := tx.table(StorefrontTable)).get_disputes():
        from coopnode.modules.storefronts.earnings import iter_unconfirmed

        count = sum(row.is_owed for row in iter_unconfirmed(tx, context, table.list_commissions()))
        yield state_hooks.MemberTask(_("Disputed commissions"), count, "/admin/storefronts", "payments:write")
