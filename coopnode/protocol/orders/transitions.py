"""The order state machine as a transition table.

Each row lists the statuses in which one side may send an event, and the resulting status. An event that no row allows
has no effect and stays in the history with its rejection reason. See protocol/spec/core.md §11.2 and orders.md.
"""

from __future__ import annotations

from enum import Enum, StrEnum

from msgspec import Struct

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders.events import OrderEventKind


class OrderSide(StrEnum):
    """The buyer's or the seller's side of an order."""

    BUYER = "buyer"
    SELLER = "seller"


class OrderStatus(StrEnum):
    """The status of an order."""

    NEW = "new"
    """No event has been applied yet."""
    REQUESTED = "requested"
    QUOTED = "quoted"
    ORDERED = "ordered"
    ACCEPTED = "accepted"
    """Some items are still to be shipped."""
    SHIPPED = "shipped"
    """Nothing is left to ship; some items are in transit or ready for pickup."""
    RECEIVED = "received"
    """Nothing is in transit any more."""
    COMPLETED = "completed"
    REJECTED = "rejected"
    CANCELED = "canceled"


class StatusRule(Enum):
    """How to determine an order's next status when a state transition does not name a fixed one."""

    UNCHANGED = "unchanged"
    FROM_QUANTITIES = "from_quantities"


class OrderTransition(Struct, frozen=True):
    """One rule of the order state machine: who may send an event in which statuses, and the resulting status."""

    allowed: frozenset[OrderStatus]
    target: OrderStatus | StatusRule


NEW, REQUESTED, QUOTED, ORDERED, ACCEPTED, SHIPPED, RECEIVED, COMPLETED, REJECTED, CANCELED = OrderStatus
BUYER, SELLER = OrderSide
_CONFIRMED = (ACCEPTED, SHIPPED, RECEIVED, COMPLETED)
_ABORTED = (REJECTED, CANCELED)
_STARTED = (REQUESTED, QUOTED, ORDERED, *_CONFIRMED, *_ABORTED)


def _allow_from(*allowed: OrderStatus, target: OrderStatus | StatusRule = StatusRule.UNCHANGED) -> OrderTransition:
    return OrderTransition(frozenset(allowed), target)


TRANSITIONS: dict[tuple[OrderSide, OrderEventKind], OrderTransition] = {
    (BUYER, OrderEventKind.REQUEST_QUOTE): _allow_from(NEW, REQUESTED, QUOTED, target=REQUESTED),
    (SELLER, OrderEventKind.QUOTE): _allow_from(REQUESTED, QUOTED, ORDERED, target=QUOTED),
    (SELLER, OrderEventKind.REJECT): _allow_from(REQUESTED, QUOTED, ORDERED, target=REJECTED),
    (BUYER, OrderEventKind.PLACE_ORDER): _allow_from(QUOTED, target=ORDERED),
    (SELLER, OrderEventKind.ACCEPT): _allow_from(ORDERED, target=ACCEPTED),
    # The buyer can cancel until the goods ship; after that they request a return.
    (BUYER, OrderEventKind.CANCEL): _allow_from(
        REQUESTED, QUOTED, ORDERED, ACCEPTED, target=StatusRule.FROM_QUANTITIES
    ),
    (SELLER, OrderEventKind.CANCEL): _allow_from(ACCEPTED, target=StatusRule.FROM_QUANTITIES),
    (BUYER, OrderEventKind.WITHDRAW): _allow_from(
        REQUESTED, QUOTED, ORDERED, *_CONFIRMED, target=StatusRule.FROM_QUANTITIES
    ),
    (SELLER, OrderEventKind.AMEND): _allow_from(*_CONFIRMED, target=StatusRule.FROM_QUANTITIES),
    (BUYER, OrderEventKind.ACCEPT_AMENDMENT): _allow_from(*_CONFIRMED, target=StatusRule.FROM_QUANTITIES),
    (BUYER, OrderEventKind.REJECT_AMENDMENT): _allow_from(*_CONFIRMED),
    (SELLER, OrderEventKind.REJECT_AMENDMENT): _allow_from(*_CONFIRMED),
    # Movements of goods are facts whatever the status, so the quantities decide whether these events apply.
    (SELLER, OrderEventKind.SHIPMENT): _allow_from(*_CONFIRMED, target=StatusRule.FROM_QUANTITIES),
    (BUYER, OrderEventKind.RECEIVE): _allow_from(*_CONFIRMED, target=StatusRule.FROM_QUANTITIES),
    (BUYER, OrderEventKind.REQUEST_RETURN): _allow_from(*_CONFIRMED),
    (SELLER, OrderEventKind.RECEIVE_RETURN): _allow_from(*_CONFIRMED, target=StatusRule.FROM_QUANTITIES),
    # Few buyers confirm receipt, so the seller may complete a shipped order.
    (SELLER, OrderEventKind.COMPLETE): _allow_from(SHIPPED, RECEIVED, target=COMPLETED),
    (SELLER, OrderEventKind.INVOICE): _allow_from(*_CONFIRMED),
    (SELLER, OrderEventKind.CREDIT_NOTE): _allow_from(*_CONFIRMED, CANCELED),
    # A payment may already have been under way when the order ended or was quoted again.
    (BUYER, OrderEventKind.REPORT_PAYMENT): _allow_from(ORDERED, *_CONFIRMED, *_ABORTED),
    (SELLER, OrderEventKind.CONFIRM_PAYMENT): _allow_from(*_STARTED),
    (SELLER, OrderEventKind.REFUND): _allow_from(*_STARTED),
    (BUYER, OrderEventKind.CONFIRM_FUNDS): _allow_from(*_STARTED),
    (BUYER, OrderEventKind.PAYMENT_RECEIPT): _allow_from(*_CONFIRMED, CANCELED),
    (SELLER, OrderEventKind.CONFIRM_REMITTANCE): _allow_from(*_CONFIRMED, CANCELED),
    (BUYER, OrderEventKind.CONFIRM_REPAYMENT): _allow_from(*_CONFIRMED, CANCELED),
    (BUYER, OrderEventKind.REQUEST_PAYMENT_LINK): _allow_from(ORDERED, *_CONFIRMED),
    (BUYER, OrderEventKind.UPDATE_PICKUPS): _allow_from(ORDERED, ACCEPTED, SHIPPED),
    (SELLER, OrderEventKind.PAYMENT_LINK): _allow_from(*_STARTED),
    (SELLER, OrderEventKind.CORRECT_CUSTOMER): _allow_from(ORDERED, *_CONFIRMED),
    (SELLER, OrderEventKind.PAYMENT_REMINDER): _allow_from(ORDERED, *_CONFIRMED),
    (BUYER, OrderEventKind.DISPUTE): _allow_from(*_CONFIRMED, *_ABORTED),
    (BUYER, OrderEventKind.CLOSE_DISPUTE): _allow_from(*_CONFIRMED, *_ABORTED),
    (BUYER, OrderEventKind.COMMENT): _allow_from(*_STARTED),
    (SELLER, OrderEventKind.COMMENT): _allow_from(*_STARTED),
}


def get_next_status(side: OrderSide, kind: OrderEventKind, status: OrderStatus) -> OrderStatus | StatusRule:
    """Return the order's next status, or the rule to derive it, when *side* sends an event in *status*.

    Raises ProtocolError (invalid_transition) if the event is not allowed.
    """
    transition = TRANSITIONS.get((side, kind))
    if transition is None:
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, f"the {side} cannot send '{kind}'")
    if status not in transition.allowed:
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, f"'{kind}' is not allowed when the order is {status}")
    return transition.target


def get_allowed_events(side: OrderSide, status: OrderStatus) -> frozenset[OrderEventKind]:
    """Return the order events that the buyer or seller (*side*) may send while the order is in *status*."""
    return frozenset(
        kind for (sender, kind), transition in TRANSITIONS.items() if sender is side and status in transition.allowed
    )
