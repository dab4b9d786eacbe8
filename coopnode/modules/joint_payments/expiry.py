"""End the orders of a joint payment that are never accepted, so that the money paid for them becomes a refund."""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.modules.joint_payments import NOT_PLACED
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import notifications
from coopnode.shop.orders.buyer_automation import PRICE_LIMIT_DAYS
from coopnode.shop.orders.loading import is_pickup_route
from coopnode.shop.orders.sending import send_event
from coopnode.shop.payments.joint import APPROVAL_DAYS

_UNACCEPTED_STATUSES = (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED)


def cancel_next_expired(mailbox: MessageBox, payment_id: bytes, orders: Iterable[OrderState]) -> bool:
    """Cancel one of the orders and return True, or else set the payment's timer. Raises ProtocolError."""
    unaccepted = (order for order in orders if order.status in _UNACCEPTED_STATUSES)
    order = min(unaccepted, key=lambda order: _get_expiry_ms(mailbox.tx, order), default=None)
    if order is None:
        return False
    if (expiry_ms := _get_expiry_ms(mailbox.tx, order)) > mailbox.context.env.now_ms():
        mailbox.tx.messages.set_timer(payment_id, ORDER_MESSAGE_KIND, expiry_ms)
        return False
    body = {"event": OrderEventKind.CANCEL.value, "reason": NOT_PLACED.id}
    notifications.queue_guest_expiry(mailbox.tx, mailbox.context, send_event(mailbox, order, OrderSide.BUYER, body))
    return True


def _get_expiry_ms(tx: Transaction, order: OrderState) -> int:
    """Only this node's clock is used, and new quotes cannot put it off forever."""
    unanswered_ms = order.history[0].message.sent_at_ms + PRICE_LIMIT_DAYS * DAY_MS
    quote = None if order.quote_id is None else tx.messages.get(order.quote_id)
    if quote is None or is_pickup_route(order):  # It waits for a seller rather than for the buyer.
        return unanswered_ms
    unapproved_ms = min(quote.at_ms, unanswered_ms) + APPROVAL_DAYS * DAY_MS
    return max(unapproved_ms, unanswered_ms) if order.status is OrderStatus.ORDERED else unapproved_ms
