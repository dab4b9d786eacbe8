"""The treasury journal: income and expenses recorded by the treasurers.

An entry is a record in an elected treasurer's members-only catalog. Spending requires a passed vote; spending without
one, or above the approved amount, is flagged. See protocol/spec/treasury.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.limits import MAX_NAME_BYTES, MAX_PRICE_MINOR
from coopnode.protocol.treasury.sales import to_month

JOURNAL_COLLECTION = "journal"
"""The collection that holds journal entries."""
TREASURER_OFFICE = "treasurer"
"""The elected office whose holders may write journal entries."""
COST_COLLECTION = "cost"
"""The collection in which a member reports its node's running cost, under COST_KEY."""
COST_KEY = b"self"
MAX_MONTH = 999_912


class JournalEntryKind(StrEnum):
    """The kind of a journal entry. Kinds outside INCOME_KINDS are outflows."""

    FEE = "fee"
    CONTRIBUTION = "contribution"
    """A donation or sponsorship."""
    REBATE = "rebate"
    """A supplier's rebate on members' joint purchases."""
    EXPENSE = "expense"
    PATRONAGE_REFUND = "patronage_refund"
    PAYMENT = "payment"
    """A member pays its monthly billing statement, excluding the co-op's fee."""
    PAYOUT = "payout"
    """A member receives what others paid for its goods."""


INCOME_KINDS = frozenset(
    {JournalEntryKind.FEE, JournalEntryKind.CONTRIBUTION, JournalEntryKind.REBATE, JournalEntryKind.PAYMENT}
)
PASS_THROUGH_KINDS = frozenset({JournalEntryKind.PAYMENT, JournalEntryKind.PAYOUT})
"""Money in transit between members, which never belongs to the co-op."""
PER_MEMBER_KINDS = PASS_THROUGH_KINDS | {JournalEntryKind.FEE, JournalEntryKind.PATRONAGE_REFUND}
"""Kinds that are recorded for a member and a period."""
FIELDS: dict[str, validation.FieldValidator] = {
    "kind": validation.one_of(*JournalEntryKind),
    "at_ms": validation.integer(0, 2**53),
    "amount_minor": validation.integer(1, MAX_PRICE_MINOR),
    "currency": records.validate_currency,
}
OPTIONAL_FIELDS: dict[str, validation.FieldValidator] = {
    "member": validation.binary(MEMBER_ID_BYTES),  # payer or payee
    "name": validation.text(1, MAX_NAME_BYTES),  # payer or payee who is not a member
    "month": validation.integer(200001, 999912),  # the month that a fee, refund or settlement is for
    "poll": validation.binary(32),  # the poll that approved the spending
    "description": validation.text(1, 500),
    "url": validation.text(1, 500),  # a sponsor's website
    "until_ms": validation.integer(0, 2**53),  # how long the sponsor is displayed
}


@dataclass(frozen=True, slots=True)
class JournalEntry:
    """One entry in the treasury journal."""

    kind: JournalEntryKind
    at_ms: int
    amount_minor: int
    currency: str
    member_id: bytes | None = None
    poll_id: bytes | None = None
    month: int = 0
    record: Mapping[str, Any] | None = None
    """The complete record."""

    @property
    def accounting_month(self) -> int:
        """The month the entry belongs to. Fees are often paid a month later, and refunds a year later."""
        return self.month or to_month(self.at_ms)


def parse_journal_entry(value: Mapping[str, Any]) -> JournalEntry:
    """Parse a journal record. Raises ProtocolError (wrong_shape, out_of_range)."""
    validation.check_fields(dict(value), FIELDS, OPTIONAL_FIELDS, allow_extra=True)
    return JournalEntry(
        JournalEntryKind(value["kind"]),
        value["at_ms"],
        value["amount_minor"],
        value["currency"],
        value.get("member"),
        value.get("poll"),
        value.get("month", 0),
        value,
    )


@dataclass(frozen=True, slots=True)
class JournalSummary:
    """Journal totals for a period in one currency."""

    balance_minor: int
    """The closing balance, including earlier periods."""
    totals_by_kind: Mapping[JournalEntryKind, int]
    """The period's totals, all positive."""
    fees_paid: Mapping[bytes, int]
    """Fees received for the period, by member, regardless of payment date."""
    refunded: Mapping[bytes, int]
    """Shares of the surplus (patronage refunds) paid for the period, by member, regardless of payment date."""
    unapproved: tuple[JournalEntry, ...]
    """Spending in the period without a vote, or above the approved amount."""
    spent_by_poll: Mapping[bytes, int]
    """Cumulative spending per poll at the end of the period."""
    pass_through_minor: int = 0
    """The part of the balance that is owed to members; negative if the co-op has advanced money."""

    @property
    def surplus_minor(self) -> int:
        """Income less spending. Patronage refunds distribute the surplus and do not reduce it."""
        return sum(
            self.totals_by_kind.get(kind, 0) for kind in INCOME_KINDS - PASS_THROUGH_KINDS
        ) - self.totals_by_kind.get(JournalEntryKind.EXPENSE, 0)


def summarize_journal(
    entries: Iterable[JournalEntry],
    currency: str,
    approved: Mapping[bytes, tuple[int, str]],
    first: int = 0,
    last: int = MAX_MONTH,
) -> JournalSummary:
    """Total the treasury journal in one currency for the months *first* to *last*. Pass all its entries.

    *approved* maps the ID of each poll that approved spending to (amount, currency).
    """
    balance_minor = pass_through_minor = 0
    totals_by_kind: defaultdict[JournalEntryKind, int] = defaultdict(int)
    by_member: dict[JournalEntryKind, defaultdict[bytes, int]] = {
        kind: defaultdict(int) for kind in (JournalEntryKind.FEE, JournalEntryKind.PATRONAGE_REFUND)
    }
    spent: defaultdict[bytes, int] = defaultdict(int)
    unapproved = []
    for entry in sorted(entries, key=lambda entry: entry.at_ms):
        if entry.currency != currency:
            continue
        if entry.kind in by_member and entry.member_id is not None and first <= entry.accounting_month <= last:
            by_member[entry.kind][entry.member_id] += entry.amount_minor
        month = to_month(entry.at_ms)
        if month > last:
            continue
        signed_minor = entry.amount_minor if entry.kind in INCOME_KINDS else -entry.amount_minor
        balance_minor += signed_minor
        pass_through_minor += signed_minor if entry.kind in PASS_THROUGH_KINDS else 0
        is_approved = True
        if entry.kind is JournalEntryKind.EXPENSE:
            allowed_minor, approved_currency = approved.get(entry.poll_id or b"", (0, ""))
            spent[entry.poll_id or b""] += entry.amount_minor
            is_approved = approved_currency == currency and spent[entry.poll_id or b""] <= allowed_minor
        if month >= first:
            totals_by_kind[entry.kind] += entry.amount_minor
            if not is_approved:
                unapproved.append(entry)
    paid, refunded = dict(by_member[JournalEntryKind.FEE]), dict(by_member[JournalEntryKind.PATRONAGE_REFUND])
    return JournalSummary(
        balance_minor, dict(totals_by_kind), paid, refunded, tuple(unapproved), dict(spent), pass_through_minor
    )
