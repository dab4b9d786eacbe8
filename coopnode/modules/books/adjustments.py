"""The entries that follow from a sale's balance: advances, deferred revenue, and bad debts with their recovery. Pure.

All compare what an account should hold for the sale with what it does hold, and book the difference. They thus
need no case for a cancellation, a backdated payment or a closed period.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import date, tzinfo
from typing import NamedTuple

from msgspec.structs import replace

from coopnode.common.i18n import to_date
from coopnode.modules.books.order_entries import iter_subtotals
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import get_month, get_month_end

TAXED_ON_PAYMENT = frozenset({*EU_COUNTRIES, "AU", "CA", "CH", "GB", "IM", "LI", "MC", "NZ", "SG", "XI", "ZA"})
"""Where an advance is known to bear tax, as under Directive 2006/112/EC, Article 65. Not so in the US or Norway."""
RateNamer = Callable[[list[LedgerEntry]], Iterable[LedgerEntry]]
"""Gives an order's charges the taxes under which its documents are booked."""
DEFERRAL = "deferral"
_END_OF_DAY = 2**53
"""Sorts an adjustment after the entries that cause it."""


class AdvanceRules(NamedTuple):
    """A shop's time zone, and the countries whose tax is due on its advances."""

    zone: tzinfo
    taxed_in: frozenset[str]

    @classmethod
    def from_setting(cls, zone: tzinfo, home: str, advance_tax: str) -> AdvanceRules:
        """Return the rules, given the invoice setting, which concerns the tax of the shop's own country."""
        choices = {"payment": TAXED_ON_PAYMENT | {home}, "delivery": TAXED_ON_PAYMENT - {home}}
        return cls(zone, choices.get(advance_tax, TAXED_ON_PAYMENT))


def iter_advances(
    order: OrderState,
    booked: Sequence[LedgerEntry],
    base: LedgerEntry,
    open_day: date,
    rules: AdvanceRules,
    *,
    name_rates: RateNamer,
) -> Iterator[LedgerEntry]:
    """Yield the changes in what is paid but not yet supplied.

    An advance is booked at the month's end if it is open then, and cleared on the day when it is used. No entry thus
    depends on later days, which would move it out of an export that was already taken.

    *booked* has the sale's entries in its currency, closed ones included. *base* has the seller's country.
    """
    adjusted = [entry for entry in booked if entry.account is Account.ADVANCES]
    sales = [entry for entry in booked if entry.is_sale]
    event_days = [to_date(event.message.sent_at_ms, rules.zone) for event in order.history]
    days = {max(open_day, day) for day in (*event_days, *(entry.day for entry in sales))}
    month_ends = {get_month_end(get_month(day)) for day in days}
    for last_day in sorted(days | month_ends):
        until = [entry for entry in sales if entry.day <= last_day]
        paid_minor = max(0, -_get_debt_minor(until))
        if last_day not in month_ends and paid_minor >= sum(entry.gross_minor for entry in adjusted):
            continue
        target = []
        if paid_minor:
            agreed = _list_agreed(order, sum(day <= last_day for day in event_days), base)
            charges = (*name_rates(agreed), *(-entry for entry in until))
            unsupplied = _sum_by_tax(_as_advance(entry, rules) for entry in charges)
            target = _take(unsupplied, paid_minor)
        for change in _sum_by_tax((*target, *(-entry for entry in adjusted))):
            kind = "advance" if change.gross_minor > 0 else "advance_cleared"
            adjusted.append(_build_adjustment(change, kind, Account.ADVANCES, last_day))
            yield adjusted[-1]


def iter_deferrals(
    invoiced: Iterable[LedgerEntry], delivered: Iterable[LedgerEntry], closed: Iterable[LedgerEntry], open_day: date
) -> Iterator[LedgerEntry]:
    """Yield the entries that keep goods out of the result from the month of their invoice to that of their delivery.

    *invoiced* and *delivered* are the same entries of an order, on their tax dates and on the days of delivery.
    """
    adjusted = (entry for entry in closed if entry.type == DEFERRAL)
    by_month = defaultdict(list)
    for entry in (*delivered, *(-entry for entry in (*invoiced, *adjusted))):
        if entry.net_minor:
            by_month[get_month(max(entry.day, open_day))].append(entry)
    for entries in by_month.values():
        if net_minor := sum(entry.net_minor for entry in entries):
            last = max(entries, key=lambda entry: entry.day)
            change = replace(last - last, net_minor=net_minor, tax_category="", tax_percent="", named_taxes=())
            change = replace(change, party_account=Account.SUPPLIER_CREDIT if last.is_purchase else Account.DEFERRED)
            account = Account.PURCHASES if last.is_purchase else Account.UNDELIVERED
            yield _build_adjustment(change, DEFERRAL, account, max(last.day, open_day))


def iter_late_payments(
    order: OrderState, closed_at: int, booked: Sequence[LedgerEntry], base: LedgerEntry, open_day: date
) -> Iterator[LedgerEntry]:
    """Yield the recoveries of a debt that release 0.3 closed as a return, with the event at index *closed_at*."""
    adjusted = [entry for entry in booked if entry.account is Account.RECOVERED]
    sales = [entry for entry in booked if entry.is_sale]
    lost = _sum_by_tax(_list_agreed(order, closed_at, base))
    for day in sorted({max(open_day, entry.day) for entry in sales}):
        recovered = _take(lost, -_get_debt_minor(entry for entry in sales if entry.day <= day))
        for change in _sum_by_tax((*recovered, *(-entry for entry in adjusted))):
            adjusted.append(_build_adjustment(change, "recovery", Account.RECOVERED, day))
            yield adjusted[-1]


def iter_write_offs(booked: Sequence[LedgerEntry], first_day: date, undone_on: date | None) -> Iterator[LedgerEntry]:
    """Yield the entries that keep a sale's debt out of the receivables from an open day on, until it is undone."""
    adjusted = [entry for entry in booked if entry.account in (Account.BAD_DEBTS, Account.RECOVERED)]
    sales = [entry for entry in booked if entry.is_sale]
    for day in sorted({max(first_day, entry.day) for entry in sales}):
        if undone_on and day >= undone_on:
            break
        until = [entry for entry in sales if entry.day <= day]
        stages = [(until, "write_off", Account.BAD_DEBTS)]
        if adjusted:  # Only money is a recovery, not a credit note of the same day.
            unpaid = [entry for entry in until if entry.day < day or entry.paid_minor <= 0]
            stages = [(unpaid, "write_off", Account.BAD_DEBTS), (until, "recovery", Account.RECOVERED)]
        for entries, kind, account in stages:
            lost = _take(_sum_by_tax(entries), max(0, _get_debt_minor(entries)))
            for change in _sum_by_tax(-entry for entry in (*lost, *adjusted)):
                adjusted.append(_build_adjustment(change, kind, account, day))
                yield adjusted[-1]
    if undone_on:
        for change in _sum_by_tax(-entry for entry in adjusted):
            yield _build_adjustment(change, "write_off", Account.BAD_DEBTS, undone_on)


def _get_debt_minor(entries: Iterable[LedgerEntry]) -> int:
    return sum(entry.gross_minor - entry.paid_minor for entry in entries)


def _list_agreed(order: OrderState, event_count: int, base: LedgerEntry) -> list[LedgerEntry]:
    """Return what the buyer had to pay after some events, or when ordering if the payment is dated before that."""
    placed = (n for n, event in enumerate(order.history, 1) if event.kind is OrderEventKind.PLACE_ORDER)
    event_count = max(event_count, next(placed, 1))
    if event_count < len(order.history):
        order = reduce_order([event.message for event in order.history[:event_count]])
    if not (order.number or order.status is OrderStatus.ORDERED):
        return []
    return [entry for _, entry in iter_subtotals(order, order.total, base, base.country)]


def _as_advance(entry: LedgerEntry, rules: AdvanceRules) -> LedgerEntry:
    """Return a charge with only the tax that is due on paying it early. A zero rate is due like any other."""
    if entry.tax_category in ("S", "Z") and entry.country in rules.taxed_in:
        return entry
    untaxed = replace(entry, tax_category="", tax_percent="", country="", is_foreign=False, named_taxes=())
    return replace(untaxed, net_minor=entry.net_minor + entry.tax_minor, tax_minor=0)


def _sum_by_tax(entries: Iterable[LedgerEntry]) -> list[LedgerEntry]:
    """Add up the charges under each tax."""
    sums: dict[str, LedgerEntry] = {}
    for entry in entries:
        if not entry.paid_minor:
            charge = replace(entry, net_minor=entry.net_minor + entry.rounding_minor, rounding_minor=0, deposit_minor=0)
            key = entry.tax_key
            sums[key] = sums[key] + charge if key in sums else charge
    return [entry for entry in sums.values() if not entry.is_empty]


def _take(charges: list[LedgerEntry], amount_minor: int) -> list[LedgerEntry]:
    """Return the same fraction of each charge, so that they add up to an amount or else to their total."""
    amount_minor = min(amount_minor, sum(entry.gross_minor for entry in charges))
    if amount_minor <= 0:
        return []
    charges = [entry for entry in charges if entry.gross_minor > 0]
    amounts = allocate_by_weight(amount_minor, [entry.gross_minor for entry in charges])
    return list(map(LedgerEntry.take, charges, amounts))


def _build_adjustment(change: LedgerEntry, kind: str, account: Account, day: date) -> LedgerEntry:
    entry_id = f"{change.order_id} {kind} {day} {change.tax_key}"
    return replace(
        change,
        id=entry_id,
        type=kind,
        account=account,
        day=day,
        document_day=day,
        tax_day=None,
        number="",
        sent_ms=_END_OF_DAY,
    )
