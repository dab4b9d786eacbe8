"""Xero's tax rates for postings, so that its VAT return for the United Kingdom has a journal's figures. Pure.

Elsewhere, Xero's rates are the user's own, so the tax is posted to its account like any other amount.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.postings import post

RATED_COUNTRY = "GB"
_VAT_ACCOUNTS = (Account.OUTPUT_TAX, Account.INPUT_TAX)
_UNTAXED = {"AU": "BAS Excluded", "GB": "No VAT", "NZ": "No GST"}
"""What Xero's regional editions call the rate that stays out of the tax return."""
_PERCENTS = ("20", "5")
_OUTSIDE_THE_RETURN = (Account.BAD_DEBTS, Account.RECOVERED, Account.TAX_OFFICE)


class RatedPosting(NamedTuple):
    """A line of a journal whose amounts include the tax of their rate."""

    code: str
    rate: str
    amount_minor: int


def post_with_rates(entry: LedgerEntry, country: str) -> Iterator[RatedPosting]:
    """Yield an entry's postings for a business in *country*. They add up to 0."""
    untaxed = _UNTAXED.get(country, "Tax Exempt")
    postings = post(entry)
    tax_minor = sum(posting.amount_minor for posting in postings if posting.account in _VAT_ACCOUNTS)
    if country != RATED_COUNTRY or not is_in_return(entry):
        yield from (RatedPosting(posting.code, untaxed, posting.amount_minor) for posting in postings)
        return
    side = "Expenses" if entry.is_purchase else "Income"
    tax_free = f"Exempt {side}" if entry.tax_category == "E" else f"Zero Rated {side}"
    for posting in postings:
        if posting.account not in _VAT_ACCOUNTS:
            yield RatedPosting(
                posting.code, tax_free if posting.account is entry.account else untaxed, posting.amount_minor
            )
    if tax_minor:
        # Xero derives the tax from a month's sum, whereas each document has rounded its own. So the rate gets the
        # amount that yields the booked tax exactly, and the few pence that remain of the net amount stay tax-free.
        percent = int(entry.tax_percent)
        gross_minor = tax_minor * (100 + percent) // percent
        code = ":".join((entry.account, entry.tax_category, entry.place, entry.tax_percent))
        yield RatedPosting(code, f"{percent}% (VAT on {side})", gross_minor)
        yield RatedPosting(code, tax_free, tax_minor - gross_minor)


def is_in_return(entry: LedgerEntry) -> bool:
    """Return whether an entry is a supply or purchase, with no tax or with British VAT at one of Xero's rates."""
    if entry.tax_category in ("", "O") or entry.account in _OUTSIDE_THE_RETURN:
        return False
    return not entry.tax_minor or (entry.place == RATED_COUNTRY and entry.tax_percent in _PERCENTS)
