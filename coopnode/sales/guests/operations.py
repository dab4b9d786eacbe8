"""RPC operations on a seller's guest limits."""

from __future__ import annotations

import msgspec
from msgspec.structs import asdict, replace

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import mutation, query
from coopnode.governance.proposal_builder import resolve_member
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.guests import limits
from coopnode.sales.guests.rpc_schemas import (
    BlockedNode,
    BlockGuests,
    GetGuestSettings,
    GuestSettingsView,
    SetGuestLimits,
)
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderFilter

MAX_DAYS = 365
OPEN_STATUSES = (OrderStatus.ORDERED.value, OrderStatus.ACCEPTED.value, OrderStatus.SHIPPED.value)


def get_guest_settings(tx: Transaction, context: NodeContext, _: GetGuestSettings) -> GuestSettingsView:
    """Return this seller's guest limits and blocked nodes."""
    catalog, member_ids = CatalogReader(tx, context), sorted(limits.load_blocked_nodes(tx))
    blocked = [BlockedNode(member_id.hex(), catalog.get_member_name(member_id)) for member_id in member_ids]
    return GuestSettingsView(limits.load_limits(tx), blocked)


def set_guest_limits(
    tx: Transaction, context: NodeContext, request: SetGuestLimits
) -> tuple[GuestSettingsView, PostCommit]:
    """Change the limits, also for open orders. Raises InvalidInputError."""
    changes = {name: value for name, value in asdict(request).items() if value is not None}
    updated = replace(limits.load_limits(tx), **changes)
    if not 0 <= updated.stock_percent <= 100:
        raise InvalidInputError("The share must be from 0 to 100 percent, not {value}.", value=updated.stock_percent)
    for days in (updated.payment_days, updated.pickup_days):
        if not 1 <= days <= MAX_DAYS:
            raise InvalidInputError(
                "The period must be from 1 to {limit} days, not {value}.", limit=MAX_DAYS, value=days
            )
    tx.meta.set(limits.LIMITS_KEY, msgspec.json.encode(updated))
    return _review_open_orders(tx, context)


def block_guests(tx: Transaction, context: NodeContext, request: BlockGuests) -> tuple[GuestSettingsView, PostCommit]:
    """Refuse or admit a node's guests. Refusing also rejects their orders that are not accepted yet."""
    member_id, blocked = resolve_member(tx, context, request.member), limits.load_blocked_nodes(tx)
    (blocked.add if request.is_blocked else blocked.discard)(member_id)
    tx.meta.set(limits.BLOCKED_KEY, msgspec.json.encode(sorted(blocked)))
    return _review_open_orders(tx, context)


def _review_open_orders(tx: Transaction, context: NodeContext) -> tuple[GuestSettingsView, PostCommit]:
    """Have all open orders handled again under the new settings, and return those."""
    open_orders, mailbox = OrderFilter(OrderSide.SELLER.value, statuses=OPEN_STATUSES), MessageBox(tx, context)
    for row in tx.orders.search(open_orders, tx.orders.count(open_orders)):
        tx.messages.set_timer(row.thread_id, ORDER_MESSAGE_KIND, 0)
    mailbox.run_timers()
    return get_guest_settings(tx, context, GetGuestSettings()), mailbox.post_commit


OPERATIONS = (
    query(GetGuestSettings, get_guest_settings),
    mutation(SetGuestLimits, set_guest_limits),
    mutation(BlockGuests, block_guests),
)
