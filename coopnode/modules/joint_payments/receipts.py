"""Read an order's receipts, and plan the next one. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.collecting import get_max_collected_minor, is_via_collector
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.shop.payments.status import get_balance_minor, iter_events

MAX_BACKDATING_MS = 366 * DAY_MS
RELEASED_FIELD = "released_advance_minor"
"""Marks the comment with which a collector releases reserved money, and has the advances up to then."""
_SIGNS: dict[OrderEventKind | None, int] = {OrderEventKind.CONFIRM_PAYMENT: 1, OrderEventKind.REFUND: -1}


class DebtChange(NamedTuple):
    """An event that changes what the collector owes the seller for an order."""

    event: OrderEvent
    amount_minor: int
    """Positive for a receipt or repayment, and negative for a refund or remittance."""
    billed_ms: int
    """The time that decides its monthly statement (treasury.md, section 1)."""

    @property
    def is_between_members(self) -> bool:
        """Whether the money moves between the collector and the seller, and not from or to the buyer."""
        return self.event.kind in (OrderEventKind.CONFIRM_REMITTANCE, OrderEventKind.CONFIRM_REPAYMENT)


class PaymentShare(NamedTuple):
    """An order's part in a joint payment."""

    collected_minor: int = 0
    unpaid_minor: int = 0
    added_minor: int = 0
    """What the order has gained since it was placed, such as by a final weight."""
    takes_receipts: bool = False
    advance_minor: int = 0
    """The part of its refunds for which the collector no longer held the seller's money."""

    @property
    def claim_minor(self) -> int:
        """What the collector should hold for it."""
        return self.collected_minor + self.unpaid_minor

    @property
    def unpaid_placed_minor(self) -> int:
        """What is missing of the amount for which the order was placed."""
        return max(0, self.unpaid_minor - self.added_minor)


def iter_debt_changes(order: OrderState) -> Iterator[DebtChange]:
    """Yield an order's receipts, refunds through the collector, remittances and repayments, oldest first."""
    receipt_minor = 0
    times_ms = accumulate((event.message.sent_at_ms for event in order.history), max)
    for event, billed_ms in zip(order.history, times_ms, strict=True):
        match None if event.reason else event.kind:
            case OrderEventKind.PAYMENT_RECEIPT if event.body["total_minor"] > receipt_minor:
                yield DebtChange(event, event.body["total_minor"] - receipt_minor, billed_ms)
                receipt_minor = event.body["total_minor"]
            case OrderEventKind.REFUND if is_via_collector(order, event.body):
                yield DebtChange(event, -event.body["amount_minor"], billed_ms)
            case OrderEventKind.CONFIRM_REMITTANCE:
                yield DebtChange(event, -event.body["amount_minor"], billed_ms)
            case OrderEventKind.CONFIRM_REPAYMENT:
                yield DebtChange(event, event.body["amount_minor"], billed_ms)


def get_paid_ms(order: OrderState, event: OrderEvent) -> int:
    """Return when an event says that money moved, within reason, since that goes into the other side's books."""
    sent_ms = event.message.sent_at_ms
    earliest_ms = max(order.history[0].message.sent_at_ms, sent_ms - MAX_BACKDATING_MS)
    return min(max(event.body.get("paid_ms", sent_ms), earliest_ms), sent_ms)


def get_unpaid_minor(order: OrderState) -> int:
    """Return how much more the collector should take for a placed order."""
    # The total is a bound, or a seller could draw the other sellers' money by claiming to have refunded the buyer.
    limit_minor = min(order.total.total_minor, get_max_collected_minor(order)) - order.collected_minor
    return max(0, min(get_balance_minor(order) if order.number else order.balance_due_minor, limit_minor))


def plan_receipt(free_minor: int, shares: Sequence[PaymentShare]) -> tuple[int, int] | None:
    """Return the index of the order that the free money pays next, and how much; None if it pays none.

    Money pays the orders in turn, and only then what was added to them.
    """
    spare_minor = max(0, free_minor - sum(share.unpaid_placed_minor for share in shares))
    for index, share in enumerate(shares):
        amount_minor = min(free_minor, share.unpaid_minor, share.unpaid_placed_minor + spare_minor)
        if share.takes_receipts and amount_minor > 0:
            return index, amount_minor
    return None


def get_reserved_minor(payment: OrderState, advance_minor: int) -> int:
    """Return how much of a joint payment's money may pay an order only once the collector releases it.

    That is what has been due back, since the refund may be on its way unrecorded, and *advance_minor*, the refunds for
    which the collector has no money of their sellers.
    """
    total_minor = 0
    held_minor = 0
    due_back_minor = 0
    released_advance_minor = 0
    for event in iter_events(payment, *OrderEventKind):
        if event.kind is OrderEventKind.PLACE_ORDER:
            total_minor = event.body["total_minor"]
        elif event.kind is OrderEventKind.COMMENT and RELEASED_FIELD in event.body:
            due_back_minor = 0
            released_advance_minor = event.message.body[RELEASED_FIELD]
        elif event.kind in _SIGNS and event.body.get("currency", payment.currency) == payment.currency:
            amount_minor = _SIGNS[event.kind] * event.body["amount_minor"]
            held_minor += amount_minor
            is_settled = event.kind is OrderEventKind.REFUND and held_minor == total_minor
            due_back_minor = 0 if is_settled else due_back_minor + min(0, amount_minor)
        due_back_minor = max(0, due_back_minor, held_minor - total_minor)
    return max(due_back_minor, advance_minor - released_advance_minor)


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
