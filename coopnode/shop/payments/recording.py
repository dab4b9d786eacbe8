"""Record money that a provider or bank reports for an order.

Every source calls `record_payment`. The transaction's ID is the idempotency key and is stored in the signed event, so
reporting a transaction again has no effect, even after a restore from backup. Money is never turned away: what the
order does not need shows as a refund due.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import to_entered_ms
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import make_party_id
from coopnode.protocol.orders import payments, reducer
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import loading, sending
from coopnode.shop.orders.amendments import drafts
from coopnode.shop.payments.status import get_balance_minor, is_negotiating


@dataclass(frozen=True, slots=True)
class ReportedTransaction:
    """A payment or refund as a provider or bank reports it."""

    payment_id: str
    """Unique among the order's payments and refunds; at most 255 bytes. The buyer sees it."""
    amount_minor: int
    """Negative to reverse an earlier transaction, which needs an ID of its own."""
    currency: str
    method: str
    """Such as "transfer" or "stripe"."""
    paid_ms: int | None = None
    """When the money moved; None for now."""


class PaymentOutcome(StrEnum):
    """What a reported payment did to its order. All but DUPLICATE mean that it was recorded."""

    PAID = "paid"
    PARTIAL = "partial"
    OVERPAID = "overpaid"
    """The excess is due as a refund."""
    ORDER_CLOSED = "order_closed"
    """The order was canceled or rejected, so all of it is due as a refund."""
    OTHER_CURRENCY = "other_currency"
    """It does not count toward the balance and is due as a refund."""
    DUPLICATE = "duplicate"


def record_payment(
    mailbox: MessageBox, thread_id: bytes, payment: ReportedTransaction, order: OrderState | None = None
) -> PaymentOutcome:
    """Record a payment for one of this member's sales and tell the buyer. Runs in a write transaction.

    Pass the *order*'s current state if it is already loaded.

    Raises:
        NotFoundError: This member is not the order's seller.
        InvalidInputError: The order has no quote, or the payment is malformed or reverses more than was paid.
        NodeError: The node cannot sign now, or is still recovering the order. Report the payment again later.
    """
    if not _record(
        mailbox, order or load_sale(mailbox.tx, mailbox.context, thread_id), OrderEventKind.CONFIRM_PAYMENT, payment
    ):
        return PaymentOutcome.DUPLICATE
    order = load_sale(mailbox.tx, mailbox.context, thread_id)
    if payment.currency != order.currency:
        return PaymentOutcome.OTHER_CURRENCY
    if order.status in (OrderStatus.CANCELED, OrderStatus.REJECTED):
        return PaymentOutcome.ORDER_CLOSED
    if get_balance_minor(order) < 0:
        return PaymentOutcome.OVERPAID
    return PaymentOutcome.PARTIAL if get_balance_minor(order) or is_negotiating(order) else PaymentOutcome.PAID


def record_refund(
    mailbox: MessageBox, thread_id: bytes, refund: ReportedTransaction, *, keep_price: bool = False
) -> bool:
    """Record money paid back to the buyer, and return whether it was new. Raises as `record_payment` does.

    With *keep_price*, the buyer owes again what was not due back; see `discount_refund`.
    """
    return _record(
        mailbox, load_sale(mailbox.tx, mailbox.context, thread_id), OrderEventKind.REFUND, refund, keep_price=keep_price
    )


def load_sale(tx: Transaction, context: NodeContext, thread_id: bytes) -> OrderState:
    """Return the complete state of one of this member's sales. Raises NotFoundError or NodeError."""
    thread = load_thread(tx, thread_id)
    if thread.has_gaps:  # a missing message could be the very payment
        raise NodeError("Some of this order's messages have not arrived yet. Try again later.")
    order = loading.reduce_thread(thread)
    if order is None or order.seller != make_party_id(context.member_id):
        raise NotFoundError("Order not found.")
    return order


def send_seller_event(mailbox: MessageBox, order: OrderState, body: EventBody) -> None:
    """Send an event as the seller. Raises InvalidInputError if the order would reject it."""
    with sending.checking_event():
        reducer.validate_event(order, OrderSide.SELLER, body)
        sending.send_event(mailbox, order, OrderSide.SELLER, body)


def discount_refund(mailbox: MessageBox, order: OrderState, refund: Mapping[str, object]) -> None:
    """Lower the price by the part of a refund that is not due, so that the buyer does not owe it again.

    Call it before sending the `refund` event, which runs the order's handler for both.
    """
    with suppress(ProtocolError):  # sending the refund reports it
        if (amendment := drafts.build_refund_discount(order, refund)) is not None:
            if order.shipments and any(line.unfulfilled for line in order.lines):
                amendment = drafts.mark_goodwill(amendment)
            if isinstance(paid_ms := refund.get("paid_ms"), int):
                amendment["booked_ms"] = to_entered_ms(paid_ms, mailbox.context.config.zone)
            # The handler would take the discount for a refund that is still due, and return it to prepaid credit.
            with mailbox.pause(order.history[0].message.thread_id):
                send_seller_event(mailbox, order, amendment)


def _record(
    mailbox: MessageBox,
    order: OrderState,
    kind: OrderEventKind,
    transaction: ReportedTransaction,
    *,
    keep_price: bool = False,
) -> bool:
    if transaction.payment_id and payments.has_payment(order, transaction.payment_id):
        return False
    body: EventBody = {
        "event": kind.value,
        "amount_minor": transaction.amount_minor,
        "method": transaction.method,
        "payment_id": transaction.payment_id,
    }
    if transaction.currency != order.currency:
        body["currency"] = transaction.currency
    if transaction.paid_ms is not None:
        body["paid_ms"] = transaction.paid_ms
    if kind is OrderEventKind.REFUND and not keep_price:
        discount_refund(mailbox, order, body)
    send_seller_event(mailbox, order, body)
    return True
