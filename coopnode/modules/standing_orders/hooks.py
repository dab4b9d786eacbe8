"""How standing orders take part in buyer accounts."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message, _
from coopnode.modules.standing_orders import operations, subscribers
from coopnode.modules.standing_orders.models import decode_standing_order
from coopnode.modules.standing_orders.rpc_schemas import ListStandingOrders
from coopnode.modules.standing_orders.tables import StandingOrderTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import hooks as buyer_hooks
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.hooks import BuyerRecords, Erasure
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow


@buyer_hooks.export_personal_data.implement
def export_personal_data(tx: Transaction, context: NodeContext, user: BuyerUserRow) -> dict[str, object]:
    """Return the standing orders that the user manages."""
    listed = operations.list_standing_orders(tx, context, ListStandingOrders(), user.user_id)
    return {"standing_orders": listed.standing_orders}


@guest_hooks.erase_personal_data.implement
def erase_personal_data(tx: Transaction, mailbox: MessageBox, erasure: Erasure) -> dict[str, int]:
    """End the standing orders of deleted accounts."""
    table = tx.table(StandingOrderTable)
    for account_id in erasure.account_ids:
        for row in table.list_by_account(account_id):
            table.delete(row.standing_id)
    return {}


@guest_hooks.list_retained_records.implement
def list_retained_records(tx: Transaction) -> BuyerRecords:
    """Keep the accounts that still order."""
    return BuyerRecords(tx.table(StandingOrderTable).list_active_owners())


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Count the standing orders that are not paused. Resuming one enables the module again."""
    count = len(tx.table(StandingOrderTable).list_active_owners())
    return [Message("Active standing orders: {number}", number=count)] if count else []


@state_hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[state_hooks.MemberTask]:
    """Count the member's standing orders that the node has had to pause, and the subscribers' that are held up."""
    orders = map(decode_standing_order, tx.table(StandingOrderTable).list_by_account(0))
    count = sum(order.is_paused and order.problem is not None for order in orders)
    yield state_hooks.MemberTask(_("Interrupted standing orders"), count, "/admin/standing-orders", "purchasing:read")
    held_up = subscribers.count_held_up(tx, context)
    yield state_hooks.MemberTask(_("Subscribers' orders on hold"), held_up, "/admin/subscribers", "orders:read")
