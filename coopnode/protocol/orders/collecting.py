"""Order rules for money that the buyer's site collects on the seller's behalf.

Each side signs only for what it has received, so neither can charge the other. See protocol/spec/collecting.md.
"""

from __future__ import annotations

from dataclasses import replace

from coopnode.protocol.durations import to_month
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.models import OrderState

RECEIPT_ID_PREFIX = "receipt:"
"""Starts the `payment_id` of the payments and refunds with which a seller acknowledges receipts."""


def get_acknowledged_minor(order: OrderState) -> int:
    """Return how much of the seller's payments, less refunds, repeats the collector's receipts."""
    return sum(
        payment.amount_minor
        for payment in order.payments
        if payment.currency == order.currency and payment.payment_id.startswith(RECEIPT_ID_PREFIX)
    )


def get_collectible_minor(order: OrderState) -> int:
    """Return how much the collector should hold for an order: what it costs, less what was paid to the seller."""
    unpaid_minor = order.balance_due_minor + get_acknowledged_minor(order)
    # Otherwise a seller could draw the other sellers' money by claiming to have refunded the buyer.
    limit_minor = max(order.total.total_minor, order.collected_minor)
    return max(0, min(unpaid_minor, limit_minor))


def get_held_minor(order: OrderState) -> int:
    """Return the part of the receipt that is neither remitted nor on the statement of an earlier month."""
    return max(0, order.receipt_minor - order.remitted_minor - order.passed_on_minor)


def advance_month(order: OrderState, at_ms: int) -> OrderState:
    """Return an order as a message of this time finds it."""
    if not order.is_collected or (month := to_month(at_ms)) <= order.collecting_month:
        return order
    passed_on_minor = order.collected_minor - order.remitted_minor
    return release_surplus(replace(order, collecting_month=month, passed_on_minor=passed_on_minor))


def release_surplus(order: OrderState) -> OrderState:
    """Release what was collected beyond need.

    That is final while the collector holds the money, because their refund may already be on its way. Afterwards it is
    not, or they could charge the seller for every refund that the seller has ever paid directly.
    """
    if not order.receipt_minor:
        return order
    surplus_minor = order.receipt_minor - get_collectible_minor(order)
    final_minor = min(order.released_minor, get_held_minor(order))
    return replace(order, released_minor=max(final_minor, surplus_minor))


def apply_receipt(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `payment_receipt` event. Raises ProtocolError (invalid_transition, limit_exceeded)."""
    if not order.is_collected:
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, "the seller has licensed no collector for this order")
    lowest_minor = order.receipt_minor - order.released_minor
    highest_minor = max(order.receipt_minor, get_collectible_minor(order))
    if not lowest_minor <= body["total_minor"] <= highest_minor:
        raise ProtocolError(
            RejectionReason.LIMIT_EXCEEDED, f"the receipt must be for {lowest_minor} to {highest_minor}"
        )
    released_minor = min(order.released_minor, body["total_minor"] - lowest_minor)
    return replace(order, receipt_minor=body["total_minor"], released_minor=released_minor)


def apply_remittance(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `confirm_remittance` event. Raises ProtocolError (limit_exceeded)."""
    if order.remitted_minor + body["amount_minor"] > order.collected_minor:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "remittances cannot exceed what was collected")
    return replace(order, remitted_minor=order.remitted_minor + body["amount_minor"])


def apply_repayment(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `confirm_repayment` event. Raises ProtocolError (limit_exceeded)."""
    if body["amount_minor"] > order.remitted_minor:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "repayments cannot exceed remittances")
    return replace(order, remitted_minor=order.remitted_minor - body["amount_minor"])
