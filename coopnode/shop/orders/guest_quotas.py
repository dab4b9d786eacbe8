"""Keep a guest from using up the messages with which their site records their money."""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.common.errors import InvalidInputError
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.status import get_joint_payment_id

MAX_GUEST_EVENTS = 200
"""For each order. The rest of `MAX_MESSAGES_PER_SIDE` is left for receipts."""
MAX_PARTIAL_CANCELLATIONS = 50
"""For all orders of a joint payment, which is quoted again after each."""
_CANCELING_EVENTS = (OrderEventKind.CANCEL, OrderEventKind.WITHDRAW)


def check_guest_quota(
    tx: Transaction, checkout_id: bytes | None, order: OrderState, kind: OrderEventKind, fields: Mapping[str, object]
) -> None:
    """Raise InvalidInputError if a guest may not send this event. They can always withdraw from the whole order."""
    if kind is OrderEventKind.WITHDRAW and "lines" not in fields:
        return
    # Each placement answers a quote, so a seller decides how many there are.
    own_events = (event for event in order.history if event.side is OrderSide.BUYER)
    is_used_up = sum(event.kind is not OrderEventKind.PLACE_ORDER for event in own_events) >= MAX_GUEST_EVENTS
    if checkout_id and get_joint_payment_id(order) and _is_partial_cancellation(kind, fields):
        rows = tx.table(OrderTable).list_by_cart(checkout_id)
        orders = (reduce_thread(load_thread(tx, row.thread_id)) for row in rows)
        is_used_up |= sum(_count_partial_cancellations(other) for other in orders if other) >= MAX_PARTIAL_CANCELLATIONS
    if is_used_up:
        raise InvalidInputError("This order has been changed too often. Contact the shop directly.")


def _count_partial_cancellations(order: OrderState) -> int:
    """Return how often the buyer has canceled, or withdrawn from, selected lines."""
    return sum(
        event.side is OrderSide.BUYER and _is_partial_cancellation(event.kind, event.body) for event in order.history
    )


def _is_partial_cancellation(kind: OrderEventKind | None, fields: Mapping[str, object]) -> bool:
    return kind in _CANCELING_EVENTS and "lines" in fields
