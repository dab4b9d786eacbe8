"""Entries that move tax between accounts and periods. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from decimal import Decimal
from fractions import Fraction
from typing import TYPE_CHECKING

from msgspec.structs import replace

from coopnode.common.money import format_tax_rate
from coopnode.protocol.decimals import encode_decimal
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry, add_up
from coopnode.shop.ledger.jurisdictions import BookedTax, assign_tax, split_tax
from coopnode.shop.ledger.periods import ONE_DAY, get_month
from coopnode.shop.ledger.postings import is_deductible, sum_postings

if TYPE_CHECKING:
    from coopnode.shop.taxes.table import TaxTable


def iter_postponed_input_tax(entries: Sequence[LedgerEntry]) -> Iterator[LedgerEntry]:
    """Yield the entries that move input tax from the month of the delivery to that of a later invoice.

    Deducting it requires the invoice: Directive 2006/112/EC, Article 178, and likewise under a GST.
    """
    documents = [entry for entry in entries if entry.is_purchase and entry.number]
    issued_on = {(entry.order_id, entry.number): entry.document_day for entry in documents}
    for entry in documents:
        # Returned goods lower the tax at once, if it has been deducted. A fee changes only with its credit note.
        number = entry.invoice if entry.account is Account.PURCHASES else entry.number
        day = issued_on.get((entry.order_id, number), entry.day)
        taxes = tuple(tax if is_deductible(entry, tax) else replace(tax, tax_minor=0) for tax in entry.taxes)
        due = replace(
            entry - entry,
            id=f"input tax {entry.id}",
            number="",
            invoice=entry.number,
            party_account=Account.PENDING_INPUT_TAX,
            tax_minor=sum(tax.tax_minor for tax in taxes),
            named_taxes=taxes if entry.named_taxes else (),
        )
        yield replace(-due, type="input_tax_postponed")
        # On the same day the two cancel out, and undo a closed postponement whose date was wrong.
        yield replace(due, type="input_tax_due", day=day if get_month(day) > get_month(entry.day) else entry.day)


def split_combined_tax(bill: LedgerEntry, region: str) -> LedgerEntry:
    """Apply `split_tax` to the entry of a fee, commission or rebate, given the buyer's region."""
    return replace(bill, named_taxes=split_tax(f"{bill.country}-{region}", bill.tax_percent, bill.tax_minor))


def name_taxes(
    bills: Iterable[LedgerEntry], table: TaxTable, closed: Sequence[LedgerEntry], others: Iterable[LedgerEntry]
) -> Iterator[LedgerEntry]:
    """Book a bill's single rate as it was closed, as the shop's table explains it, or as all other entries name it."""
    closed_taxes = {entry.id: entry.named_taxes for entry in closed if entry.tax_minor}
    names = defaultdict(set)
    for entry in (*closed, *others):
        for tax in entry.named_taxes if entry.country != "US" else ():  # There, many taxes have the same rate.
            names[entry.country, tax.percent].add(replace(tax, tax_minor=0))
    for bill in bills:
        matches = names[bill.country, bill.tax_percent]
        if not (bill.tax_minor and bill.tax_percent) or len(bill.named_taxes) > 1:
            yield bill
        elif bill.id in closed_taxes:
            yield _divide_tax(bill, closed_taxes[bill.id])
        elif own := _list_own_taxes(bill, table):
            yield _divide_tax(bill, own)
        else:
            yield _divide_tax(bill, list(matches)) if len(matches) == 1 else bill


def _list_own_taxes(bill: LedgerEntry, table: TaxTable) -> list[BookedTax]:
    if bill.place not in (table.origin.country, f"{table.origin.country}-{table.origin.region}"):
        return []
    rates = table.explain_rate(encode_decimal(Decimal(bill.tax_percent) * 100))
    taxes = (BookedTax(rate.place, rate.name, format_tax_rate(rate.tax_bp), 0) for rate in rates if rate.tax_bp)
    return [part for tax in taxes for part in assign_tax(tax)]


def _divide_tax(bill: LedgerEntry, taxes: Sequence[BookedTax]) -> LedgerEntry:
    """Divide a bill's tax by the rates of *taxes*. The last takes what rounding leaves."""
    total = sum(Fraction(tax.percent) for tax in taxes)
    parts = [replace(tax, tax_minor=round(bill.tax_minor * Fraction(tax.percent) / total)) for tax in taxes[:-1]]
    rest_minor = bill.tax_minor - sum(part.tax_minor for part in parts)
    return replace(bill, named_taxes=(*parts, *(replace(tax, tax_minor=rest_minor) for tax in taxes[-1:])))


def iter_tax_settlements(entries: Sequence[LedgerEntry]) -> Iterator[LedgerEntry]:
    """Yield the entries that clear each rate's account into the tax office's when that is paid or pays.

    *entries* are oldest first. Only those up to a payment's day count, so a closed period stays as it is.
    """
    taxed = [entry for entry in entries if entry.tax_minor]
    payments = [entry for entry in entries if entry.party_account is Account.TAX_OFFICE]
    for currency in sorted({payment.currency for payment in payments}):
        unsettled = [entry for entry in taxed if entry.currency == currency]
        credit_minor = 0
        for payment in (payment for payment in payments if payment.currency == currency):
            credit_minor += sum_postings([payment], Account.TAX_OFFICE)
            last_day = _find_settled_day(unsettled, credit_minor, payment.day)
            settled = [entry for entry in unsettled if entry.day <= last_day]
            unsettled = unsettled[len(settled) :]
            credit_minor += sum_postings(settled, Account.OUTPUT_TAX, Account.INPUT_TAX)
            yield from _iter_clearings(settled, payment)


def _find_settled_day(unsettled: list[LedgerEntry], paid_minor: int, paid_on: date) -> date:
    """Return the day up to which the tax equals a payment, or else the end of the month before it."""
    rest_by_day = {}
    for entry in unsettled:
        paid_minor += sum_postings([entry], Account.OUTPUT_TAX, Account.INPUT_TAX)
        rest_by_day[entry.day] = paid_minor
    matches = (day for day, rest_minor in rest_by_day.items() if day <= paid_on and not rest_minor)
    return max(matches, default=paid_on.replace(day=1) - ONE_DAY)


def _iter_clearings(settled: list[LedgerEntry], payment: LedgerEntry) -> Iterator[LedgerEntry]:
    groups = defaultdict(list)
    for entry in settled:
        groups[entry.is_purchase, entry.tax_key].append(entry)
    for index, total in enumerate(map(add_up, groups.values())):
        yield replace(
            payment - payment,
            id=f"{payment.id} {index}",
            type="tax_settlement",
            account=Account.TAX_OFFICE,
            is_purchase=total.is_purchase,
            deducts_tax=total.deducts_tax,
            country=total.country,
            tax_percent=total.tax_percent,
            tax_minor=-total.tax_minor,
            named_taxes=(-total).named_taxes,
        )
