"""Read an order's receipts, and plan the next one. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import NamedTuple

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.collecting import get_collectible_minor
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.payments.status import get_receipt_id, is_through_other_site, iter_events

MAX_BACKDATING_MS = 366 * DAY_MS


class CountedReceipt(NamedTuple):
    """A change of what was collected for an order."""

    payment_id: str
    amount_minor: int
    """Negative for a refund."""
    paid_ms: int
    event: OrderEvent


class PaymentShare(NamedTuple):
    """An order's part in a joint payment."""

    claim_minor: int
    """What the collector should hold for it."""
    receipt_minor: int = 0
    takes_receipts: bool = False
    released_minor: int = 0
    added_minor: int = 0
    """The part of the claim that came after the order was placed, such as by a final weight."""
    advance_minor: int = 0
    """The part of the refund that the collector would pay at their own risk."""
    is_left_to_seller: bool = False
    """Whether something is due, either way, that the claim no longer includes."""

    @property
    def secured_minor(self) -> int:
        """The rest of the refund."""
        return max(0, self.receipt_minor - self.claim_minor - self.advance_minor)

    @property
    def unpaid_placed_minor(self) -> int:
        """What is missing of the amount for which the order was placed."""
        return max(0, self.claim_minor - self.added_minor - self.receipt_minor)


def list_receipts(order: OrderState) -> list[CountedReceipt]:
    """Return the receipts that count, oldest first. They add up to the order's `collected_minor`."""
    return list_given_receipts(order) if order.number else []


def list_given_receipts(order: OrderState) -> list[CountedReceipt]:
    """Return the receipts that count once the order is accepted, oldest first."""
    receipts: list[CountedReceipt] = []
    for event in iter_events(order, OrderEventKind.QUOTE, OrderEventKind.PAYMENT_RECEIPT):
        if event.kind is OrderEventKind.QUOTE:
            receipts.clear()
        elif amount_minor := event.body["total_minor"] - sum(receipt.amount_minor for receipt in receipts):
            receipts.append(CountedReceipt(get_receipt_id(event), amount_minor, get_paid_ms(order, event), event))
    return receipts


def get_paid_ms(order: OrderState, event: OrderEvent) -> int:
    """Return when an event says that money moved, within reason, since that goes into the other side's books."""
    sent_ms = event.message.sent_at_ms
    earliest_ms = max(order.history[0].message.sent_at_ms, sent_ms - MAX_BACKDATING_MS)
    return min(max(event.body["paid_ms"], earliest_ms), sent_ms)


def get_unconfirmed_minor(order: OrderState) -> int:
    """Return how much of a refund rests on events that the seller has not answered, and could undo by shipping."""
    collectible_minor = get_collectible_minor(order)
    if order.receipt_minor <= collectible_minor or not is_through_other_site(order):
        return 0
    last = max(index for index, event in enumerate(order.history) if event.side is OrderSide.SELLER)
    confirmed = reduce_order([event.message for event in order.history[: last + 1]])
    if confirmed.status in (OrderStatus.QUOTED, OrderStatus.ORDERED) and order.status is OrderStatus.CANCELED:
        return order.receipt_minor  # The seller may have accepted it too.
    return max(0, min(order.collected_minor, get_collectible_minor(confirmed)) - collectible_minor)


def plan_receipt(held_minor: int, shares: Sequence[PaymentShare]) -> tuple[int, int] | None:
    """Return the index of the order that gets the next receipt and its total, or None if all are up to date.

    Money pays the orders in turn, and only then what was added to them. An overpaid order is reduced only as far as the
    buyer has got the money back, or owes it for another order, because until then they keep their claim against its
    seller. A refund counts as an advance only beyond all that is secured.
    """
    free_minor = held_minor - sum(share.receipt_minor for share in shares)
    missing_minor = sum(max(0, share.claim_minor - share.receipt_minor) for share in shares) - free_minor
    spare_minor = max(0, free_minor - sum(share.unpaid_placed_minor for share in shares))
    advanced_minor = max(0, missing_minor - sum(share.secured_minor for share in shares if share.takes_receipts))
    for index, share in enumerate(shares):
        refunded_minor = min(missing_minor, share.secured_minor + min(share.advance_minor, advanced_minor))
        if share.takes_receipts and refunded_minor > 0:
            return index, share.receipt_minor - refunded_minor
        available_minor = min(free_minor, share.unpaid_placed_minor + spare_minor)
        if share.takes_receipts and share.receipt_minor < share.claim_minor and available_minor > 0:
            return index, min(share.claim_minor, share.receipt_minor + available_minor)
    return None


def plan_late_refund(held_minor: int, shares: Sequence[PaymentShare]) -> tuple[int, int] | None:
    """Like `plan_receipt`, for a refund that its seller withdrew or paid directly while the collector was paying it."""
    missing_minor = sum(share.receipt_minor for share in shares) - held_minor
    for index, share in enumerate(shares):
        if share.takes_receipts and (refunded_minor := min(share.released_minor, missing_minor)) > 0:
            return index, share.receipt_minor - refunded_minor
    return None


def find_oldest_funds(movements: Iterable[tuple[int, int]]) -> tuple[int, int]:
    """Return the time since which the collector has held money that no receipt counts, and how much throughout.

    *movements* are the times and amounts of the payments and, negated, of the refunds and receipts, in any order.
    Their sum must be positive.
    """
    changes = Counter[int]()
    for at_ms, amount_minor in movements:
        changes[at_ms] += amount_minor
    times_ms = sorted(changes)
    balances = list(accumulate(changes[at_ms] for at_ms in times_ms))
    first = 1 + max((index for index, minor in enumerate(balances) if minor <= 0), default=-1)
    return times_ms[first], min(balances[first:])
