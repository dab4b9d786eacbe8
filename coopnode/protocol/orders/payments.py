"""Order rules for choosing a payment method and for recording payments and refunds.

See protocol/spec/core.md §11.4 and orders.md, section 5.
"""

from __future__ import annotations

from dataclasses import replace

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.orders.bodies import EventBody, QuoteBody, QuotedPayment
from coopnode.protocol.orders.collecting import get_acknowledged_minor, is_via_collector, return_collected
from coopnode.protocol.orders.events import PaymentKind, ShippingKind
from coopnode.protocol.orders.models import OrderPayment, OrderState


def is_collected_in_person(quote: QuoteBody, placement: EventBody) -> bool:
    """Return whether the buyer meets the seller, and so can pay at pickup."""
    shipping_method = quote["shipping_methods"][placement["shipping_method"]]
    return shipping_method["kind"] == ShippingKind.PICKUP and "collector" not in placement


def select_payment_method(quote: QuoteBody, placement: EventBody) -> QuotedPayment | None:
    """Return the payment method that a `place_order` event chooses, or None if the quote offers none.

    Raises ProtocolError (out_of_range).
    """
    methods = quote.get("payment_methods", ())
    index = placement.get("payment_method")
    if not methods and index is None:
        return None
    if index is None or index >= len(methods):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "the order must choose one of the quote's payment methods")
    method = methods[index]
    if method["kind"] == PaymentKind.PICKUP and not is_collected_in_person(quote, placement):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "only a buyer who collects the goods can pay at pickup")
    return method


def apply_payment_report(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `report_payment` event. Raises ProtocolError (out_of_range, limit_exceeded)."""
    return _check_sums(replace(order, reported_paid_minor=order.reported_paid_minor + body["amount_minor"]))


def apply_payment(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `confirm_payment` event. Raises ProtocolError (out_of_range, limit_exceeded)."""
    order, amount_minor = _add_payment(order, body, 1)
    order = _check_sums(replace(order, paid_minor=order.paid_minor + amount_minor))
    if order.is_collected and order.paid_minor < get_acknowledged_minor(order):
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "a payment to the collector cannot be taken back")
    return order


def apply_refund(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `refund` event. Raises ProtocolError (out_of_range, limit_exceeded)."""
    order, amount_minor = _add_payment(order, body, -1)
    order = _check_sums(replace(order, refunded_minor=order.refunded_minor + amount_minor))
    return return_collected(order, amount_minor) if is_via_collector(order, body) else order


def has_payment(order: OrderState, payment_id: str) -> bool:
    """Return whether the order has a payment or refund with this idempotency key."""
    return any(payment.payment_id == payment_id for payment in order.payments)


def _add_payment(order: OrderState, body: EventBody, sign: int) -> tuple[OrderState, int]:
    """Return the order with one more payment, and the part of the event's amount that is in the order's currency."""
    if order.quote is None:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "an order without a quote has no currency")
    if "payment_id" in body and has_payment(order, body["payment_id"]):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"payment {body['payment_id']} is already recorded")
    currency = body.get("currency", order.currency)
    payment = OrderPayment(sign * body["amount_minor"], currency, body.get("payment_id", ""))
    updated = replace(order, payments=(*order.payments, payment))
    return updated, body["amount_minor"] if currency == order.currency else 0


def _check_sums(order: OrderState) -> OrderState:
    for sum_minor in (
        order.reported_paid_minor,
        order.paid_minor,
        order.refunded_minor,
        *order.foreign_balances.values(),
    ):
        if not 0 <= sum_minor <= MAX_PRICE_MINOR:
            raise ProtocolError(
                RejectionReason.OUT_OF_RANGE,
                f"the running total {sum_minor} is outside the range 0 to {MAX_PRICE_MINOR}",
            )
    if order.refunded_minor > max(order.paid_minor, order.reported_paid_minor):
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "refunds cannot exceed payments")
    return order
