"""Requests and results of the treasury's RPC operations.

A requested period is a year ("2026") or a month ("2026-12"). Months in results are numbers such as 202612.
"""

from __future__ import annotations

from msgspec import Struct

from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.rpc import RpcRequest


class TreasuryMonthView(Struct):
    """One month's fees due, income and expenses."""

    month: int
    fees: PriceSchema
    income: PriceSchema
    expenses: PriceSchema


class ApprovedSpendingView(Struct):
    """A budget approved by a vote, and how much of it is spent."""

    proposal: str
    title: str
    amount: PriceSchema
    spent: PriceSchema


class JournalEntryView(Struct):
    """An entry in the treasury journal."""

    kind: str
    at_ms: int
    amount: PriceSchema
    is_income: bool
    payee: str
    """The name of the payer or payee, or empty."""
    recorded_by: str
    month: int
    """The month that a fee, patronage refund or settlement is for; otherwise 0."""
    description: str
    proposal: str | None


class MemberTotalsView(Struct):
    """A member's trade, fees and patronage refund in one currency."""

    member: str
    member_name: str
    sold: PriceSchema
    guest_sales: PriceSchema
    bought: PriceSchema
    fee: PriceSchema
    fee_paid: PriceSchema
    fee_outstanding: PriceSchema
    patronage_refund: PriceSchema
    """The projected refund, less what has been paid."""
    patronage_refund_paid: PriceSchema


class NodeCostsView(Struct):
    """The monthly node costs that members have reported."""

    reporting_members: int
    total: PriceSchema
    own: PriceSchema | None


class CurrencyReportView(Struct):
    """The treasury report in one currency."""

    currency: str
    balance: PriceSchema
    pass_through: PriceSchema
    """The part of the balance that is owed to members; negative if the co-op has advanced money."""
    income: PriceSchema
    expenses: PriceSchema
    totals_by_kind: dict[str, PriceSchema]
    months: list[TreasuryMonthView]
    approvals: list[ApprovedSpendingView]
    unapproved_entries: list[JournalEntryView]
    entries: list[JournalEntryView]
    reserve: PriceSchema
    members: list[MemberTotalsView]
    node_costs: NodeCostsView


class TradeDiscrepancyView(Struct):
    """Differing reports of what one member sold to another in a month."""

    month: int
    seller: str
    seller_name: str
    buyer: str
    buyer_name: str
    sold: PriceSchema | None
    """The seller's report, or None if there is none."""
    bought: PriceSchema | None
    """The buyer's report, likewise."""


class TreasuryReportView(Struct):
    """The treasury report for a period."""

    first_month: int
    last_month: int
    fee_bp: int
    refund_basis: str
    member_count: int
    is_complete: bool
    """False on a light replica, which lacks other members' records."""
    is_treasurer: bool
    currencies: list[CurrencyReportView]
    discrepancies: list[TradeDiscrepancyView]


class CounterpartyTotalsView(Struct):
    """A member's billed trade with one other member, net of credits."""

    member: str
    member_name: str
    sold: PriceSchema
    bought: PriceSchema


class MemberStatementView(Struct):
    """A member's statement in one currency. A positive balance is owed to the member."""

    member: str
    member_name: str
    currency: str
    sold: PriceSchema
    sales_credits: PriceSchema
    bought: PriceSchema
    purchase_credits: PriceSchema
    fee: PriceSchema
    balance: PriceSchema
    outstanding: PriceSchema


class DetailedStatementView(MemberStatementView):
    """A statement with its breakdown by counterparty."""

    counterparties: list[CounterpartyTotalsView]


class CurrencyStatementsView(Struct):
    """All members' statements in one currency."""

    currency: str
    coop_fees: PriceSchema
    members: list[MemberStatementView]


class StatementReportView(Struct):
    """One member's statements for a period, and every member's totals."""

    first_month: int
    last_month: int
    has_ended: bool
    is_central_billing_enabled: bool
    is_complete: bool
    """False on a light replica, which lacks other members' records."""
    is_treasurer: bool
    member: str
    member_name: str
    statements: list[DetailedStatementView]
    currencies: list[CurrencyStatementsView]
    discrepancies: list[TradeDiscrepancyView]


class TreasuryExport(Struct):
    """The contents of an exported file."""

    text: str


class RecordedJournalEntry(PublishResult):
    """The record key of a new journal entry."""

    key: str


class StatementSettlement(PublishResult):
    """The amount that was marked as paid; positive if the co-op paid it."""

    amount: PriceSchema


class GetTreasuryReport(RpcRequest[TreasuryReportView], tag="treasury.show"):
    """Return the treasury report. The period defaults to the current year."""

    period: str = ""


class RecordJournalEntry(RpcRequest[RecordedJournalEntry], tag="treasury.record"):
    """Record a journal entry from user input. Treasurer only."""

    kind: str
    amount: str
    currency: str = ""
    member: str = ""
    name: str = ""
    """The payer or payee, if not a member."""
    period: str = ""
    """The period that a fee, patronage refund or settlement is for."""
    proposal: str = ""
    """ID or ID prefix of the proposal that approved an expense."""
    description: str = ""
    date: str = ""
    until: str = ""
    """The last day on which a donor is displayed as a sponsor."""
    url: str = ""


class GetStatement(RpcRequest[StatementReportView], tag="treasury.statement"):
    """Return a member's statement, by default this member's for the last complete month."""

    period: str = ""
    member: str = ""


class ExportStatements(RpcRequest[TreasuryExport], tag="treasury.export_statements"):
    """Export all members' statements as CSV."""

    period: str = ""


class MarkStatementPaid(RpcRequest[StatementSettlement], tag="treasury.mark_paid"):
    """Record that a member's monthly statement was settled. Treasurer only."""

    member: str
    period: str = ""
    currency: str = ""
    expected_minor: int | None = None
    """The outstanding amount shown to the user. If it has changed since, nothing is recorded."""


class SetNodeCost(RpcRequest[PublishResult], tag="treasury.set_cost"):
    """Publish this node's monthly running cost. An empty amount or 0 removes it."""

    amount: str
    currency: str = ""
    description: str = ""


class ExportJournal(RpcRequest[TreasuryExport], tag="treasury.export"):
    """Export the journal as "hledger", "beancount" or "csv"."""

    format: str = "hledger"
    period: str = ""
