"""A member's own record of the money that they have paid for a purchase, or got back.

A `report_payment` event may state what a bank statement shows. Reports, bank transactions and the seller's
confirmations describe the same money, so they are never added up: the highest of their sums counts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import NamedTuple

from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.shop.payments.status import PREPAID_CREDIT, iter_events

MONEY_EVENTS = (OrderEventKind.REPORT_PAYMENT, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)


class PurchaseBooking(NamedTuple):
    """An amount to book with the date and method of *event*, which is known since *cause*. Refunds are negative."""

    event: OrderEvent
    amount_minor: int
    cause: OrderEvent


class _Source(IntEnum):
    """Who says that money has moved. The highest knows the date best."""

    SELLER = 0
    REPORT = 1
    BANK = 2


@dataclass(frozen=True, slots=True)
class _Record:
    event: OrderEvent
    source: _Source
    amount_minor: int
    reported_minor: int = 0
    """What a bank transaction adds to the reported sum."""


def iter_bookings(order: OrderState) -> Iterator[PurchaseBooking]:
    """Yield a purchase's payments and refunds for the buyer's books, each counted once.

    A better record of the same money reverses the earlier one, so a later event never changes an earlier booking.
    """
    records: dict[int, dict[object, _Record]] = {1: {}, -1: {}}
    booked = Counter[bytes]()
    unreported_credit_minor = 0
    for event in iter_events(order, *MONEY_EVENTS):
        body = event.body
        sign = -1 if is_refund(event) else 1
        amount_minor = body["amount_minor"]
        key: object = event.message.message_id
        if event.kind is OrderEventKind.REPORT_PAYMENT:
            credit_minor = _get_included_credit_minor(order, event, unreported_credit_minor)
            unreported_credit_minor -= credit_minor
            record = _Record(event, _Source.REPORT, amount_minor - credit_minor)
        elif _is_transfer_of_money(order, event):
            record = _Record(event, _Source.SELLER, amount_minor)
        else:
            if sign > 0 and body.get("method") == PREPAID_CREDIT:
                unreported_credit_minor += amount_minor
            yield PurchaseBooking(event, sign * amount_minor, event)
            continue
        if record.source is _Source.REPORT and (bank_minor := get_bank_minor(event)):
            key = get_transaction_id(event)  # so that undoing it leaves nothing
            earlier = records[sign].get(key, _Record(event, _Source.BANK, 0))
            record = replace(
                earlier,
                amount_minor=earlier.amount_minor - sign * bank_minor,
                reported_minor=earlier.reported_minor + record.amount_minor,
            )
        records[sign][key] = record
        current = list(records[sign].values())
        for item, share_minor in zip(current, _divide(current), strict=True):
            change_minor = share_minor - booked[item.event.message.message_id]
            booked[item.event.message.message_id] = share_minor
            if change_minor or item is record:  # Even 0 corrects what a closed period has for this event.
                yield PurchaseBooking(item.event, sign * change_minor, event)


def _divide(records: Sequence[_Record]) -> list[int]:
    """Return how much of the highest sum is booked under each record."""
    sums = dict.fromkeys(_Source, 0)
    shares: list[int] = []
    for record in records:
        sums[record.source] += record.amount_minor
        sums[_Source.REPORT] += record.reported_minor
        share_minor = max(sums.values()) - sum(shares)
        known_minor = record.amount_minor - share_minor
        weaker = [index for index, minor in enumerate(shares) if minor > 0 and records[index].source < record.source]
        same = [index for index in weaker if shares[index] == known_minor]
        if record.source is _Source.REPORT:  # It may repeat earlier payments, so it moves only what it clearly dates.
            weaker = same if "paid_ms" in record.event.body and not share_minor else []
        for index in same[:1] if weaker and same else weaker:
            taken_minor = max(0, min(shares[index], record.amount_minor - share_minor))
            shares[index] -= taken_minor
            share_minor += taken_minor
        shares.append(share_minor)
    return shares


def _is_transfer_of_money(order: OrderState, event: OrderEvent) -> bool:
    """Return whether a seller's event is about money that the buyer can report too."""
    return event.body.get("method") != PREPAID_CREDIT and event.body.get("currency", order.currency) == order.currency


def _get_included_credit_minor(order: OrderState, report: OrderEvent, credit_minor: int) -> int:
    """Return how much of a report only repeats what prepaid credit has paid, as one of the whole total does."""
    if credit_minor <= 0:
        return 0
    new_minor = report.body.get("debited_minor")
    if new_minor is None:
        before = reduce_order([event.message for event in order.history[: order.history.index(report)]])
        new_minor = before.balance_due_minor
    return max(0, min(credit_minor, report.body["amount_minor"] - max(0, new_minor)))


def is_refund(event: OrderEvent) -> bool:
    """Return whether one of the `MONEY_EVENTS` is about money that went back to the buyer."""
    is_report = event.kind is OrderEventKind.REPORT_PAYMENT
    return "credited_minor" in event.body if is_report else event.kind is OrderEventKind.REFUND


def get_bank_minor(report: OrderEvent) -> int:
    """Return what a report says that the bank has booked: negative for a debit, and 0 if it does not say."""
    return report.body.get("credited_minor", 0) - report.body.get("debited_minor", 0)


def get_transaction_id(report: OrderEvent) -> str:
    """Return the ID of a report's bank transaction."""
    return report.body.get("payment_id", "")


def get_unmatched_payments_minor(order: OrderState) -> int:
    """Return what was or will be paid for a purchase, and is not matched with a bank transaction."""
    return _get_unmatched_known_minor(order) + _get_unpaid_minor(order)


def get_unmatched_refunds_minor(order: OrderState) -> int:
    """Return what was or will be refunded for a purchase, and is not matched with a bank transaction."""
    refunds = (event for event in iter_events(order, OrderEventKind.REFUND) if _is_transfer_of_money(order, event))
    due_minor = max(0, _get_known_minor(order) - order.paid_minor - order.balance_due_minor)
    matched_minor = sum(event.body.get("credited_minor", 0) for event in _iter_reports(order))
    return max(0, sum(event.body["amount_minor"] for event in refunds) + due_minor - matched_minor)


def get_reported_increase_minor(order: OrderState, debited_minor: int) -> int:
    """Return the `amount_minor` with which to report a debit: 0 if that money is already reported or confirmed."""
    if debited_minor < 0:
        return max(debited_minor, -order.reported_paid_minor)
    unmatched_minor = _get_unmatched_known_minor(order)
    events = iter_events(order, OrderEventKind.REPORT_PAYMENT, OrderEventKind.CONFIRM_PAYMENT)
    amounts = {unmatched_minor, *(event.body["amount_minor"] for event in events)}
    if debited_minor <= unmatched_minor and debited_minor in amounts:
        return 0
    new_minor = max(min(debited_minor, _get_unpaid_minor(order)), debited_minor - unmatched_minor)
    return _get_known_minor(order) + new_minor - order.reported_paid_minor if new_minor else 0


def _iter_reports(order: OrderState) -> Iterator[OrderEvent]:
    return iter_events(order, OrderEventKind.REPORT_PAYMENT)


def _get_known_minor(order: OrderState) -> int:
    return max(order.reported_paid_minor, order.paid_minor)


def _get_unpaid_minor(order: OrderState) -> int:
    return max(0, order.balance_due_minor + order.paid_minor - _get_known_minor(order))


def _get_unmatched_known_minor(order: OrderState) -> int:
    bodies = (event.body for event in iter_events(order, OrderEventKind.CONFIRM_PAYMENT))
    credit_minor = sum(body["amount_minor"] for body in bodies if body.get("method") == PREPAID_CREDIT)
    matched_minor = sum(event.body.get("debited_minor", 0) for event in _iter_reports(order))
    return max(0, _get_known_minor(order) - credit_minor - matched_minor)
