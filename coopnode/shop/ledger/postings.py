"""Turn entries into balanced postings, and add those up. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from coopnode.protocol.orders.collecting import VIA_COLLECTOR, VIA_JOINT_PAYMENT
from coopnode.shop.ledger.accounts import DEPOSITS, Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.jurisdictions import BookedTax, is_value_added
from coopnode.shop.payments.status import PREPAID_CREDIT

TREASURY_METHOD = "treasury"
"""The payment method of the co-op's entries."""
OFFSET_METHOD = "offset"
"""That of a fee which is netted with the rest of a statement, so that it has no bank line of its own."""
_CARRIED_OVER = (Account.RECEIVABLE, Account.PAYABLE, Account.COOP, Account.SHARE, Account.SUPPLIER_CREDIT)


class Posting(NamedTuple):
    """A debit if the amount is positive, and else a credit, in its entry's currency."""

    account: Account
    amount_minor: int
    subaccount: tuple[str, ...] = ()

    @property
    def code(self) -> str:
        """The code of the subaccount."""
        return ":".join((self.account, *filter(None, self.subaccount)))


def post(entry: LedgerEntry) -> list[Posting]:
    """Return an entry's postings, which add up to 0. Those of the money and the party come first."""
    postings = [posting for posting in _iter_postings(entry) if posting.amount_minor]
    if entry.is_purchase:
        postings = [posting._replace(amount_minor=-posting.amount_minor) for posting in postings]
    if entry.is_opening:
        postings = [posting for posting in postings if posting.account in _CARRIED_OVER]
        postings += [Posting(Account.OPENING, -posting.amount_minor) for posting in postings]
    return postings


def sum_postings(entries: Iterable[LedgerEntry], *accounts: Account) -> int:
    """Return the debits less the credits that entries in one currency make to some accounts."""
    return sum(posting.amount_minor for entry in entries for posting in post(entry) if posting.account in accounts)


def is_deductible(purchase: LedgerEntry, tax: BookedTax) -> bool:
    """Return whether the buyer gets back one of a purchase's taxes."""
    return purchase.deducts_tax and is_value_added(tax)


def _iter_postings(entry: LedgerEntry) -> Iterator[Posting]:
    """Yield the postings with the signs of a sale."""
    yield _post_money(entry)
    yield Posting(_get_party_account(entry), entry.gross_minor - entry.paid_minor)
    taxes = _post_taxes(entry)
    # A tax that the buyer cannot deduct is part of the cost.
    net_minor = entry.net_minor + entry.tax_minor + sum(posting.amount_minor for posting in taxes)
    subaccount = (entry.tax_category, entry.place, entry.tax_percent) if entry.tax_category else ()
    if entry.is_purchase and entry.tax_category == "S" and not taxes:
        subaccount = ()
    yield Posting(entry.account, entry.deposit_minor - net_minor, subaccount)
    yield Posting(entry.account, -entry.deposit_minor, (*subaccount, DEPOSITS))
    yield from taxes
    yield Posting(Account.ROUNDING, -entry.rounding_minor)


def _post_money(entry: LedgerEntry) -> Posting:
    if entry.payment_method == TREASURY_METHOD:
        return Posting(Account.TREASURY, entry.paid_minor)
    if entry.payment_method == OFFSET_METHOD and entry.account is Account.FEE_INCOME:
        return Posting(Account.MEMBERS, entry.paid_minor)
    if entry.payment_method == PREPAID_CREDIT:
        return Posting(Account.SUPPLIER_CREDIT if entry.is_purchase else Account.PREPAID, entry.paid_minor)
    if entry.payment_method == VIA_COLLECTOR and not entry.is_purchase:
        return Posting(Account.COOP, entry.paid_minor)
    if entry.payment_method == VIA_JOINT_PAYMENT and not entry.is_purchase:
        return Posting(Account.COLLECTED, entry.paid_minor)
    return Posting(Account.MONEY, entry.paid_minor, (entry.payment_method,))


def _get_party_account(entry: LedgerEntry) -> Account:
    if entry.party_account is not None:
        return entry.party_account
    if entry.is_centrally_billed:
        return Account.COOP
    if entry.is_purchase:
        return Account.PAYABLE
    return Account.RECEIVABLE if entry.order_id else Account.PREPAID


def _post_taxes(entry: LedgerEntry) -> list[Posting]:
    taxes = entry.taxes
    if entry.is_purchase:
        account = Account.INPUT_TAX
        taxes = tuple(tax for tax in taxes if is_deductible(entry, tax))
    elif entry.account in (Account.BAD_DEBTS, Account.RECOVERED):
        account = Account.BAD_DEBT_TAX
    else:
        account = Account.OUTPUT_TAX
    return [Posting(account, -tax.tax_minor, (tax.place, tax.name or tax.percent)) for tax in taxes]
