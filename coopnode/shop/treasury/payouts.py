"""Check money that leaves the treasury against what is due: a vote, a monthly statement or a patronage refund."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from datetime import date
from fractions import Fraction
from functools import cache, cached_property

from coopnode.common.i18n import _
from coopnode.common.money import format_minor
from coopnode.node.governance import hooks
from coopnode.node.governance.rpc_schemas import SpendingCover
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.statements import MemberStatement
from coopnode.shop.ledger.accounts import TAX_ACCOUNTS, Account
from coopnode.shop.ledger.postings import sum_postings
from coopnode.shop.treasury import billing_statements, reports
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.totals import AccountingPeriod

_TAX_OFFICE = b"tax"
_MAX_TAX_SHARE = Fraction(1, 4)
"""Of an amount that includes it. That is a rate of 33 %, and the highest VAT is 27 %."""
_Claim = tuple[journal.JournalEntryKind, str, bytes, int]
"""What an outflow pays: (kind, currency, poll or member ID, the statement's month or the refund's year, else 0)."""


class PayoutCheck:
    """Compares the journal's outflows with the amounts due. Computes each statement and refund at most once."""

    def __init__(self, tx: Transaction, context: NodeContext) -> None:
        self.books = CoopBooks(tx, context)
        self._entries = self.books.journal.valid_entries
        self._state = context.require_state()
        self._approved = reports.list_approved_spending(tx, context.require_coop())
        self._load_run = cache(lambda month: self.books.build_statements(AccountingPeriod(month, month)))
        self._load_funding = cache(
            lambda month: billing_statements.load_funding(
                tx, context, AccountingPeriod(month, month), self._load_run(month)
            )
        )
        self.get_refunds = cache(
            lambda year, currency: (
                Counter(reports.compute_refunds(tx, context, year, currency))
                + reports.compute_clawbacks(tx, context, year, currency)
            )
        )
        """Returns a year's patronage refunds by member, without deducting what statements have taken back."""
        self._paid = Counter[_Claim]()
        for entry in self._entries:
            self._paid[_get_claim(entry)] += entry.amount_minor

    def iter_excess_entries(self, period: AccountingPeriod) -> Iterator[journal.JournalEntry]:
        """Yield the outflows in or for a period with which more was paid than is due."""
        paid = Counter[_Claim]()
        for entry in self._entries:
            paid[claim := _get_claim(entry)] += entry.amount_minor
            is_relevant = period.contains(entry.accounting_month) or period.contains(entry.payment_month)
            if entry.kind not in journal.INCOME_KINDS and is_relevant:
                excess_minor = 0 if self._was_tax_due(entry) else paid[claim] - self._get_due_minor(claim)
                is_excessive = excess_minor > 0 and excess_minor > self._get_deferred_minor(claim)
                if is_excessive or self._has_wrong_payee(entry):
                    yield entry

    def get_refund_paid_minor(self, member_id: bytes, year: int, currency: str) -> int:
        """Return the patronage refund paid to a member for a year."""
        return self._paid[journal.JournalEntryKind.PATRONAGE_REFUND, currency, member_id, year]

    def get_remaining_minor(self, entry: journal.JournalEntry) -> int:
        """Return the most that an outflow or a share payment may be, less refunds overpaid for other years."""
        if self._has_wrong_payee(entry):
            return 0
        claim = _get_claim(entry)
        remaining_minor = self._get_due_minor(claim) + self._get_deferred_minor(claim) - self._paid[claim]
        if entry.kind is journal.JournalEntryKind.PATRONAGE_REFUND:
            others = [other for other in self._paid if other[:3] == claim[:3] and other != claim]
            remaining_minor += min(0, sum(self._get_due_minor(other) - self._paid[other] for other in others))
        return max(0, remaining_minor)

    def _has_wrong_payee(self, entry: journal.JournalEntry) -> bool:
        """Return whether an expense pays a member whom its vote did not name, or fails to pay the one that it did.

        The payee is recused. A proposer could otherwise vote on their own pay, or name an opponent to take their vote.
        No member is the tax office.
        """
        # Only release 0.3 records no day, and it did not ask for the vote's payee.
        if entry.kind is not journal.JournalEntryKind.EXPENSE or "day" not in entry.record:
            return False
        if entry.is_tax_payment and entry.member_id is not None:
            return True
        return any(row.poll_id == entry.poll_id and row.payee_id != entry.member_id for row in self._approved)

    def _was_tax_due(self, entry: journal.JournalEntry) -> bool:
        """Return whether an entry paid tax that was owed on its day. Later input tax does not make it excessive."""
        if entry.kind is not journal.JournalEntryKind.EXPENSE or not entry.is_tax_payment:
            return False
        return self._get_tax_owed_minor(entry.currency, self.books.get_payment(entry.entry_id).day) >= 0

    def _get_tax_owed_minor(self, currency: str, day: date) -> int:
        """Return the tax that is owed at the end of a day, without what the treasurer has stated implausibly."""
        doubtful = (entry for entry in self._doubtful_income if entry.currency == currency)
        doubtful_minor = sum(entry.tax_minor for entry in doubtful if self.books.get_payment(entry.entry_id).day <= day)
        return -self._get_tax_balance_minor(currency, day) - doubtful_minor

    def _get_tax_balance_minor(self, currency: str, day: date) -> int:
        booked = (row for row in self.books.recorded if row.currency == currency and row.day <= day)
        return sum_postings(booked, *TAX_ACCOUNTS)

    @cached_property
    def _doubtful_income(self) -> list[journal.JournalEntry]:
        """Income with more tax than any rate gives, unless it is a refund of no more than was paid ahead."""
        return [
            entry
            for entry in self._entries
            if entry.kind in journal.INCOME_KINDS
            and entry.tax_minor > entry.amount_minor * _MAX_TAX_SHARE
            and not (
                entry.is_tax_payment
                and self._get_tax_balance_minor(entry.currency, self.books.get_payment(entry.entry_id).day) >= 0
            )
        ]

    def _get_deferred_minor(self, claim: _Claim) -> int:
        """Return the debts that do not lower a payout, because they are not due yet. Reads all earlier months."""
        kind, currency, member_id, month = claim
        if kind is not journal.JournalEntryKind.PAYOUT:
            return 0
        funded = self._load_funding(month).get((member_id, currency))
        return funded.deferred_minor if funded else 0

    def _get_due_minor(self, claim: _Claim) -> int:
        kind, currency, subject, period = claim
        if subject == _TAX_OFFICE:
            return self._paid[claim] + self._get_tax_owed_minor(currency, date.max)
        if kind is journal.JournalEntryKind.EXPENSE:
            return sum(row.amount_minor for row in self._approved if (row.poll_id, row.currency) == (subject, currency))
        if kind is journal.JournalEntryKind.PATRONAGE_REFUND:
            return self.get_refunds(period, currency).get(subject, 0)
        if kind in journal.CAPITAL_KINDS:
            price_minor = reports.get_share_price(self._state)[currency] if self._state.is_member(subject) else 0
            if kind is journal.JournalEntryKind.SHARE_PAYMENT:
                return price_minor + self._paid[journal.JournalEntryKind.SHARE_REPAYMENT, currency, subject, 0]
            return self._paid[journal.JournalEntryKind.SHARE_PAYMENT, currency, subject, 0] - price_minor
        statement: MemberStatement = self._load_run(period).statements.get((subject, currency), MemberStatement())
        fee_credit_minor = statement.fee_paid_minor - statement.fee_minor
        if kind is journal.JournalEntryKind.FEE_REFUND:
            return fee_credit_minor + self._paid[claim]
        return statement.outstanding_minor - max(0, fee_credit_minor) + self._paid[claim]


def _get_claim(entry: journal.JournalEntry) -> _Claim:
    if entry.kind is journal.JournalEntryKind.EXPENSE:
        return entry.kind, entry.currency, _TAX_OFFICE if entry.is_tax_payment else entry.poll_id or b"", 0
    period = entry.accounting_month // (100 if entry.kind is journal.JournalEntryKind.PATRONAGE_REFUND else 1)
    return entry.kind, entry.currency, entry.member_id or b"", 0 if entry.kind in journal.CAPITAL_KINDS else period


@hooks.get_spending_cover.implement
def get_spending_cover(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> SpendingCover:
    """Compare an unfinished spending proposal with the treasury's funds in its currency. Empty for other proposals.

    Money that is owed to members or as tax, or that other votes have approved and is not yet spent, is not available.
    """
    coop = context.require_coop()
    effect = proposal.effect
    if effect["kind"] != "spend" or proposal.statement_id in coop.state.outcomes:
        return SpendingCover()
    currency = effect["currency"]
    approved = {
        approval.poll_id: (approval.amount_minor, approval.currency)
        for approval in reports.list_approved_spending(tx, coop)
    } | {
        poll.poll_id: (poll.effect["amount_minor"], poll.effect["currency"])
        for poll in coop.state.polls.values()
        if poll.effect["kind"] == "spend" and poll.enact_at_ms is not None and poll.poll_id != proposal.statement_id
    }
    books = CoopBooks(tx, context)
    entries = [entry for entry in books.entries if entry.currency == currency]
    balance_minor = sum_postings(entries, Account.TREASURY)
    spent = journal.sum_spending(books.journal.valid_entries, currency)
    owed_minor = max(0, -sum_postings(entries, Account.MEMBERS)) + max(0, -sum_postings(entries, *TAX_ACCOUNTS))
    committed_minor = owed_minor + sum(
        max(0, amount_minor - spent[poll_id])
        for poll_id, (amount_minor, approved_currency) in approved.items()
        if approved_currency == currency
    )
    text = _(
        "Treasury balance: {balance}. Already approved for spending, or owed to members or as tax: {committed}.",
        balance=format_minor(balance_minor, currency),
        committed=format_minor(committed_minor, currency),
    )
    shortfall_minor = effect["amount_minor"] + committed_minor - balance_minor
    if shortfall_minor <= 0:
        return SpendingCover(text)
    shortfall = format_minor(shortfall_minor, currency)
    return SpendingCover(text, _("The treasury does not cover this expense: it is {amount} short.", amount=shortfall))
