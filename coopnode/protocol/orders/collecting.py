"""Order rules for money that the buyer's site collects on the seller's behalf.

Each side signs only against itself: a receipt adds to the collector's debt, and only the seller can lower it. No later
message undoes either. See protocol/spec/collecting.md.
"""

from __future__ import annotations

from dataclasses import replace

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState

RECEIPT_ID_PREFIX = "receipt:"
"""Starts the `payment_id` of the payments with which a seller acknowledges receipts."""
VIA_COLLECTOR = "collector"
"""The `method` of the payments that another member has collected, and of the refunds that they are to pay."""
VIA_JOINT_PAYMENT = "joint_payment"
"""The same for the collector's own part of a joint payment."""


def get_acknowledged_minor(order: OrderState) -> int:
    """Return how much of the seller's payments repeats the collector's receipts."""
    return sum(
        payment.amount_minor
        for payment in order.payments
        if payment.currency == order.currency and payment.payment_id.startswith(RECEIPT_ID_PREFIX)
    )


def get_max_collected_minor(order: OrderState) -> int:
    """Return the highest total that the seller has signed, which bounds the receipts of an accepted order.

    It never falls, so a receipt stays valid whatever the seller has sent before reading it.
    """
    amendments = (event for event in order.history if event.kind is OrderEventKind.AMEND and event.reason is None)
    return int(max(body["total_minor"] for body in (order.placement or {}, *(event.body for event in amendments))))


def is_via_collector(order: OrderState, body: EventBody) -> bool:
    """Return whether the money of a payment or refund moves through the order's collector."""
    return order.is_collected and body.get("method") in (VIA_COLLECTOR, VIA_JOINT_PAYMENT)


def apply_receipt(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `payment_receipt` event. Raises ProtocolError (invalid_transition, limit_exceeded)."""
    if not (order.is_collected and order.number):
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, "the seller has accepted no collector for this order")
    highest_minor = get_max_collected_minor(order) + order.returned_minor
    if not order.receipt_minor <= body["total_minor"] <= highest_minor:
        raise ProtocolError(
            RejectionReason.LIMIT_EXCEEDED, f"the receipt must be for {order.receipt_minor} to {highest_minor}"
        )
    return replace(order, receipt_minor=body["total_minor"])


def return_collected(order: OrderState, amount_minor: int) -> OrderState:
    """Count a refund that the collector is to pay. Raises ProtocolError (limit_exceeded)."""
    if not 0 < amount_minor <= order.collected_minor:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "the collector can refund only what it has collected")
    return replace(order, returned_minor=order.returned_minor + amount_minor)


def apply_remittance(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `confirm_remittance` event. Raises ProtocolError (limit_exceeded)."""
    # Refunds do not lower the bound, because the money may have been on its way by then.
    if order.remitted_minor + body["amount_minor"] > order.receipt_minor:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "remittances cannot exceed the receipts")
    return replace(order, remitted_minor=order.remitted_minor + body["amount_minor"])


def apply_repayment(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `confirm_repayment` event. Raises ProtocolError (limit_exceeded)."""
    if body["amount_minor"] > order.remitted_minor:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "repayments cannot exceed remittances")
    return replace(order, remitted_minor=order.remitted_minor - body["amount_minor"])
