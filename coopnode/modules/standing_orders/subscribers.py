"""The seller's view of the standing orders that buyers on this site have with this shop.

Those on other members' sites are unknown here: their orders arrive like any other.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.modules.standing_orders import views
from coopnode.modules.standing_orders.models import MEMBER, StandingOrder, decode_standing_order
from coopnode.modules.standing_orders.rpc_schemas import ListSubscribers, SubscriberList, SubscriberView
from coopnode.modules.standing_orders.tables import StandingOrderTable
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import query
from coopnode.node.storage import Transaction
from coopnode.shop.cart.checkout import SellerOrderDraft


def list_subscribers(tx: Transaction, context: NodeContext, _: ListSubscribers) -> SubscriberList:
    """Return this shop's part of each active standing order, those that need attention first."""
    subscribers = []
    for standing, draft in _iter_own_parts(tx, context):
        day = standing.get_date_to_order(context.env.now_ms())
        subscribers.append(
            SubscriberView(
                name=standing.customer.name,
                email=standing.customer.email,
                phone=standing.customer.phone,
                interval_weeks=standing.interval_weeks,
                next_date=str(day),
                part=views.build_part(tx, context, standing, draft, day),
            )
        )
    return SubscriberList(sorted(subscribers, key=lambda row: (not row.needs_attention, row.next_date, row.name)))


def count_held_up(tx: Transaction, context: NodeContext) -> int:
    """Count the subscribers whose latest order is not placed, because it waits for stock or for their approval."""
    return sum(
        any(part.seller == draft.seller and part.awaits_stock for part in standing.postponed)
        or views.is_awaiting_approval(tx, context, standing, draft)
        for standing, draft in _iter_own_parts(tx, context)
    )


def _iter_own_parts(tx: Transaction, context: NodeContext) -> Iterator[tuple[StandingOrder, SellerOrderDraft]]:
    for standing in map(decode_standing_order, tx.table(StandingOrderTable).list_active()):
        for draft in standing.drafts:
            if standing.owner != MEMBER and draft.seller == context.member_id and not draft.stops:
                yield standing, draft


OPERATIONS = (query(ListSubscribers, list_subscribers),)
