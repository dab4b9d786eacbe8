"""Treasury reports: fees due and paid, income, expenses, mismatched sales reports and shares of the surplus.

Read-only, and computed from replicated records, so every node gets the same result. See protocol/spec/treasury.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from coopnode.core.context import NodeContext
from coopnode.core.local_coop_state import CoopMembership
from coopnode.governance import countersignatures, offices, parameter_history
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.office_records import OfficeTerm
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import parameters
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.treasury import journal as treasury_journal
from coopnode.protocol.treasury import refunds
from coopnode.protocol.treasury.journal import (
    COST_COLLECTION,
    COST_KEY,
    JOURNAL_COLLECTION,
    TREASURER_OFFICE,
    JournalEntry,
    JournalSummary,
)
from coopnode.protocol.treasury.refunds import PatronageRefund
from coopnode.protocol.treasury.sales import to_month
from coopnode.protocol.treasury.sales_reports import AccountReconciliation, MemberTotals, limit_guest_patronage
from coopnode.sales.orders.treasury_reporting import FEE_PARAMETER
from coopnode.storage import Transaction
from coopnode.treasury.totals import AccountingPeriod, LedgerSnapshot


@dataclass(frozen=True, slots=True)
class PostedEntry:
    """An accounting journal entry, with the treasurer who recorded it and its record key."""

    entry: JournalEntry
    treasurer_id: bytes
    key: bytes


@dataclass(frozen=True, slots=True)
class ApprovedSpending:
    """Spending approved by a vote."""

    poll_id: bytes
    title: str
    amount_minor: int
    currency: str


@dataclass(frozen=True, slots=True)
class TreasuryReport:
    """The co-op's fees, income, expenses and per-member totals for a period."""

    reconciliation: AccountReconciliation
    summaries: Mapping[str, JournalSummary]
    """Income and expense totals by currency."""
    entries: tuple[PostedEntry, ...]
    """The period's journal entries, oldest first."""
    refunds: Mapping[str, PatronageRefund]
    """Each member's share of the surplus (patronage refund) if the year ended now, by currency."""
    approvals: tuple[ApprovedSpending, ...]
    node_costs: Mapping[bytes, tuple[int, str]]
    """What each member reports paying per month to run their node, as (amount, currency)."""

    @property
    def currencies(self) -> list[str]:
        """All currencies that occur in sales, the accounting journal or the costs of running nodes."""
        cost_currencies = {currency for _, currency in self.node_costs.values()}
        return sorted(
            {currency for _, currency in self.reconciliation.totals} | self.summaries.keys() | cost_currencies
        )


def build_treasury_report(tx: Transaction, context: NodeContext, period: AccountingPeriod) -> TreasuryReport:
    """Build the treasury report for a period from all members' records and this member's unpublished sales."""
    membership = context.require_membership()
    ledger = LedgerSnapshot(tx, membership).add_unpublished_sales(context.member_id)
    reconciliation = ledger.apply_audits().reconcile(period)
    posted_entries, approvals = list_journal_entries(tx, context), list_approved_spending(tx, membership)
    approved = {approval.poll_id: (approval.amount_minor, approval.currency) for approval in approvals}
    entries = [posted.entry for posted in posted_entries]
    currencies = {entry.currency for entry in entries} | {currency for _, currency in reconciliation.totals}
    summaries = {
        code: treasury_journal.summarize_journal(entries, code, approved, period.first, period.last)
        for code in currencies
    }
    lowest_fee_bp = _get_lowest_positive_fee_bp(tx, membership)
    projected_refunds = {
        currency: refunds.allocate_surplus(
            summary.surplus_minor,
            _get_patronage_totals(reconciliation, currency, lowest_fee_bp),
            membership.roster.current,
            membership.roster.policy,
        )
        for currency, summary in summaries.items()
    }
    period_entries = tuple(posted for posted in posted_entries if period.contains(to_month(posted.entry.at_ms)))
    return TreasuryReport(
        reconciliation, summaries, period_entries, projected_refunds, approvals, dict(_iter_node_costs(tx, membership))
    )


def get_fee_balances(report: TreasuryReport, currency: str) -> dict[bytes, tuple[int, int]]:
    """Return each member's sales fees in one currency, as (due to the co-op, paid)."""
    balances: defaultdict[bytes, list[int]] = defaultdict(lambda: [0, 0])
    for (member_id, row_currency), totals in report.reconciliation.totals.items():
        if row_currency == currency:
            balances[member_id][0] += totals.fee_minor
    if currency in report.summaries:
        for member_id, paid in report.summaries[currency].fees_paid.items():
            balances[member_id][1] += paid
    return {member_id: (due, paid) for member_id, (due, paid) in sorted(balances.items())}


# Members' records


def list_journal_entries(tx: Transaction, context: NodeContext) -> tuple[PostedEntry, ...]:
    """Return the accounting journal, oldest first, omitting entries dated outside their author's term as treasurer."""
    entries, terms = [], get_treasurer_terms(tx, context.require_membership())
    journal = countersignatures.OfficeRecords(tx, context, TREASURER_OFFICE, terms)
    for member_id, member_terms in terms.items():
        for _, key, value in journal.get_valid_records(member_id).values():
            try:
                entry = treasury_journal.parse_journal_entry(records.decode_record(JOURNAL_COLLECTION, key, value))
            except ProtocolError:
                continue  # invalid records are ignored
            if any(first_ms <= entry.at_ms <= last_ms for first_ms, last_ms in member_terms):
                entries.append(PostedEntry(entry, member_id, key))
    return tuple(sorted(entries, key=lambda posted: (posted.entry.at_ms, posted.treasurer_id, posted.key)))


def get_treasurer_terms(tx: Transaction, membership: CoopMembership) -> dict[bytes, list[OfficeTerm]]:
    """Return the periods during which each current or former treasurer held that elected office.

    A former treasurer's journal entries remain valid, but only for dates within those periods.
    """
    return offices.get_terms(tx, membership, TREASURER_OFFICE)


def is_treasurer(tx: Transaction, context: NodeContext, at_ms: int | None = None) -> bool:
    """Return whether this member is an elected treasurer at a given time, by default now."""
    if context.membership is None:
        return False
    at_ms = context.env.now_ms() if at_ms is None else at_ms
    terms = get_treasurer_terms(tx, context.membership).get(context.member_id, [])
    return any(first_ms <= at_ms <= last_ms for first_ms, last_ms in terms)


def _get_patronage_totals(
    reconciliation: AccountReconciliation, currency: str, lowest_fee_bp: int
) -> dict[bytes, MemberTotals]:
    return {
        member_id: limit_guest_patronage(totals, lowest_fee_bp)
        for (member_id, row_currency), totals in reconciliation.totals.items()
        if row_currency == currency
    }


def _get_lowest_positive_fee_bp(tx: Transaction, membership: CoopMembership) -> int:
    """Return the lowest fee rate above 0 that the co-op has ever had, or 0."""
    history = parameter_history.get_parameter_history(tx, membership, FEE_PARAMETER)
    policies = [membership.roster.policy, *({FEE_PARAMETER: entry.value} for entry in history)]
    return min(filter(None, (parameters.get_int_parameter(policy, FEE_PARAMETER) for policy in policies)), default=0)


def _iter_node_costs(tx: Transaction, membership: CoopMembership) -> Iterator[tuple[bytes, tuple[int, str]]]:
    for member_id in membership.roster.current:
        value = tx.catalogs.get(StreamId(member_id, STREAM_MEMBERS), COST_COLLECTION, COST_KEY)
        try:
            if value is not None:
                record = records.decode_record(COST_COLLECTION, COST_KEY, value)
                yield member_id, (record["monthly_minor"], record["currency"])
        except ProtocolError:
            continue


# Approved spending


def list_approved_spending(tx: Transaction, membership: CoopMembership) -> tuple[ApprovedSpending, ...]:
    """Return all spending that the members have approved by vote."""
    proposals = [
        proposal
        for proposal, _ in offices.list_passed_proposals(tx, membership)
        if proposal.fields["effect"]["kind"] == "spend"
    ]
    return tuple(
        ApprovedSpending(proposal.statement_id, proposal.fields["title"], effect["amount_minor"], effect["currency"])
        for proposal in proposals
        for effect in (proposal.fields["effect"],)
    )
