"""Requests and results of the treasury's RPC operations.

A requested period is a year ("2026") or a month ("2026-12"). Months in results are numbers such as 202612.
"""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Argument, Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import NamedMember, PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.shop.invoices.bank_accounts import NationalFields

TAX_PAYMENT = "tax_payment"
"""The kind that is shown for an expense that is all tax. It needs no vote, so members must be able to tell."""
FILE_EXTENSIONS = {"csv": "csv", "hledger": "journal"}
"""By export format."""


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


class ReversalView(Struct):
    """The record that voids a journal entry."""

    id: str
    at_ms: int
    recorded_by: str
    reason: str


class JournalEntryView(Struct):
    """A payment to or from the co-op in its accounting journal, prepared for display."""

    id: str
    kind: str
    at_ms: int
    amount: PriceSchema
    is_income: bool
    payee: str
    """The name of the payer or payee, or empty."""
    recorded_by: str
    month: int
    """The month that the payment is for, if it is a fee, a share of the surplus or a monthly bill; otherwise 0."""
    description: str
    proposal: str | None
    reversal: ReversalView | None
    is_void: bool = False
    """Whether its reversal is booked in the same period."""
    reverses: str = ""
    """The ID of an earlier period's entry, if this row is its reversal."""


class MemberTotalsView(NamedMember):
    """A member's sales, purchases, fees and share of the surplus (patronage refund) in one currency."""

    sold: PriceSchema
    guest_sales: PriceSchema
    bought: PriceSchema
    guest_purchases: PriceSchema
    """What guests ordered from other members on this member's site. It is not part of `bought`."""
    fee: PriceSchema
    clawback: PriceSchema
    """What is taken back of a patronage refund. `fee_paid` and `fee_outstanding` include it."""
    fee_paid: PriceSchema
    fee_outstanding: PriceSchema
    patronage_refund: PriceSchema
    """The member's refund for the year so far, less what has been paid out. Negative if it was overpaid."""
    patronage_refund_paid: PriceSchema


class NodeCostsView(Struct):
    """What members have reported paying per month to run their nodes."""

    reporting_members: int
    total: PriceSchema
    own: PriceSchema | None


class CurrencyReportView(Struct):
    """The co-op's finances for a period in one currency, prepared for display."""

    currency: str
    balance: PriceSchema
    pass_through: PriceSchema
    """The part of the balance that is owed to members; negative if the co-op has advanced money."""
    share_capital: PriceSchema
    income: PriceSchema
    expenses: PriceSchema
    totals_by_kind: dict[str, PriceSchema]
    months: list[TreasuryMonthView]
    approvals: list[ApprovedSpendingView]
    excess_entries: list[JournalEntryView]
    """Outflows beyond what was approved or is due."""
    entries: list[JournalEntryView]
    members: list[MemberTotalsView]
    node_costs: NodeCostsView


class TradeDiscrepancyView(Struct):
    """A mismatch between the seller's and the buyer's totals for their trade with each other in one month."""

    month: int
    seller: str
    seller_name: str
    buyer: str
    buyer_name: str
    sold: PriceSchema | None
    """The total according to the seller, or None if they reported none."""
    bought: PriceSchema | None
    """The total according to the buyer, or None if they reported none."""
    advice: str
    """What to do if one of them has left the co-op; otherwise empty."""
    is_awaiting_confirmation: bool
    """Whether the difference may be only the delay between the two reports."""


class DisputedTradeView(TradeDiscrepancyView):
    """Differing reports of a trade, with the fees that they claim and the state of this node's audit."""

    currency: str
    sold_fee: PriceSchema | None
    bought_fee: PriceSchema | None
    proof_deadline_ms: int | None = None
    """Set while this node awaits the members' signed orders."""
    proven: PriceSchema | None = None
    """The sales for which this node has verified both members' signatures; None without a completed audit."""
    proven_fee: PriceSchema | None = None


class TreasuryReportView(Struct):
    """The co-op's finances for a period, prepared for display."""

    first_month: int
    last_month: int
    fee_bp: int
    refund_basis: str
    member_count: int
    is_treasurer: bool
    currencies: list[CurrencyReportView]
    discrepancies: list[DisputedTradeView]


class StatementItemView(Struct):
    """An order, commission or fee on a statement; on another member's, a total. Positive if owed to the member."""

    at_ms: int | None
    order_number: str
    member_name: str
    amount: PriceSchema


class StatementSectionView(Struct):
    """The items of one kind: sales, commissions_earned, purchases, commissions_owed, fees or adjustments."""

    kind: str
    title: str
    total: PriceSchema
    items: list[StatementItemView]


class TreasuryBankAccount(NationalFields, frozen=True):
    """The account into which members pay their statements."""

    name: str
    iban: str
    """Empty if it has an `account_number`."""
    bic: str = ""


class MemberStatementView(NamedMember):
    """A member's billing statement from the co-op, in one currency. A positive balance is owed to the member."""

    currency: str
    sold: PriceSchema
    sales_credits: PriceSchema
    bought: PriceSchema
    purchase_credits: PriceSchema
    collected_by_others: PriceSchema
    """Guests' money that other members hold for this one, less what they have passed on directly."""
    collected_for_others: PriceSchema
    rebates: PriceSchema
    fee: PriceSchema
    clawback: PriceSchema
    """What is taken back of a patronage refund."""
    balance: PriceSchema
    outstanding: PriceSchema
    withheld: PriceSchema
    """The part of `outstanding` that waits for another payment to the co-op."""
    payable: PriceSchema
    """The rest of `outstanding`."""
    uncovered: PriceSchema
    """Debts to other members that are set off against unpaid claims. This member stays liable for them."""
    can_settle: bool
    awaited_member_name: str
    """The members who must pay before this statement is settled in full, or ""."""


class DetailedStatementView(MemberStatementView):
    """A member's billing statement, with sections that add up to its balance."""

    number: str
    """Also the payment reference."""
    sections: list[StatementSectionView]


class CurrencyStatementsView(Struct):
    """All members' billing statements in one currency."""

    currency: str
    coop_fees: PriceSchema
    clawbacks: PriceSchema
    members: list[MemberStatementView]


class StatementReportView(Struct):
    """One member's billing statements for a period, and every member's totals."""

    first_month: int
    last_month: int
    has_ended: bool
    due_ms: int
    account: TreasuryBankAccount | None
    is_central_billing_enabled: bool
    is_treasurer: bool
    member: str
    member_name: str
    statements: list[DetailedStatementView]
    currencies: list[CurrencyStatementsView]
    discrepancies: list[TradeDiscrepancyView]
    is_collected_paid_directly: bool = False
    """Whether `outstanding` omits collected money, which members pay each other while there is no treasurer."""
    account_entered_ms: int | None = None
    """So that members notice a change of the account."""
    has_left: bool = False
    """Whether this node's member has left, so that it no longer receives the journal."""


class TreasuryExport(Struct):
    """The contents of a file exported from the treasury."""

    text: str


class RecordedJournalEntry(PublishResult):
    """The ID of a new record in the accounting journal."""

    id: str
    warning: Message | None = None


class StatementSettlement(PublishResult):
    """The amount of a billing statement that was marked as paid; positive if the co-op paid the member."""

    amount: PriceSchema
    withheld: PriceSchema
    """What the co-op still owes, because it has not received the money."""
    warning: Message | None = None


class ProofRequestResult(Struct):
    """When the evidence will count even if one member has not responded."""

    deadline_ms: int


class GetTreasuryReport(RpcRequest[TreasuryReportView], tag="treasury.show"):
    """Show the treasury for a year (2026) or month (2026-12).

    PERIOD defaults to the current year.
    """

    permission = Permission.TREASURY_READ
    period: Annotated[str, Argument()] = ""


class RecordJournalEntry(RpcRequest[RecordedJournalEntry], tag="treasury.record"):
    """Record a payment to or from the co-op in the accounting journal. Treasurer only."""

    permission = Permission.TREASURY_WRITE
    kind: str
    amount: Annotated[str, Input("Amount", "amount")]
    currency: Annotated[str, Input("Currency", "currency")] = ""
    member: str = ""
    name: Annotated[str, Input("Or enter a name", max_length=100)] = ""
    """The payer or payee, if not a member."""
    period: Annotated[str, Input("Billing month", max_length=7)] = ""
    """The period that the payment is for, if it is a fee, a share of the surplus or a monthly bill."""
    proposal: str = ""
    """ID or ID prefix of the proposal that approved an expense."""
    description: Annotated[str, Input("Description", max_length=400)] = ""
    date: Annotated[str, Input("Date", "date")] = ""
    until: Annotated[str, Input("End date", "date")] = ""
    """The last day on which a donor is displayed as a sponsor."""
    url: Annotated[str, Input("Link", "url", max_length=400)] = ""
    allow_excess: bool = False
    """Record an outflow although it exceeds what was approved or is due. All members see it flagged."""
    tax_amount: Annotated[str, Input("Included tax", "amount")] = ""
    """For a payment to or from the tax office, the whole amount."""


class ReverseJournalEntry(RpcRequest[RecordedJournalEntry], tag="treasury.reverse"):
    """Void the journal entry with the ID ENTRY (treasurer only)."""

    permission = Permission.TREASURY_WRITE
    entry: str
    reason: Annotated[str, Option("What was wrong.")]
    backdate: Annotated[bool, Option("Book it in the entry's year, if that has ended but is not closed.")] = False


class SetTreasuryAccount(RpcRequest[RecordedJournalEntry], tag="treasury.set_account"):
    """Publish the co-op's bank account, which appears on all statements. Treasurer only."""

    permission = Permission.BANK_DETAILS_WRITE
    sensitive_action = Message("Changed the co-op's bank account")
    account: TreasuryBankAccount


class GetStatement(RpcRequest[StatementReportView], tag="treasury.statement"):
    """Return a member's billing statement, by default this member's for the last complete month."""

    permission = Permission.TREASURY_READ
    period: str = ""
    member: str = ""


class ExportStatements(RpcRequest[TreasuryExport], tag="treasury.export_statements"):
    """Export all members' billing statements as CSV."""

    permission = Permission.TREASURY_READ
    period: str = ""


class MarkStatementPaid(RpcRequest[StatementSettlement], tag="treasury.mark_paid"):
    """Mark MEMBER's statement as paid, less any part that waits (treasurer only)."""

    permission = Permission.TREASURY_WRITE
    member: str
    period: Annotated[str, Argument()] = ""
    currency: Annotated[str, Option("Currency. Default: the configured currency.", kind="currency")] = ""
    expected_minor: int | None = None
    """The payable amount shown to the user. If it has changed since, nothing is recorded."""
    date: Annotated[str, Option("When the money moved (YYYY-MM-DD). Default: today.")] = ""


class RequestProof(RpcRequest[ProofRequestResult], tag="treasury.request_proof"):
    """Ask for the signed orders behind a dispute (treasurer only).

    SELLER and BUYER are names or IDs. PERIOD defaults to the last completed month.
    """

    permission = Permission.TREASURY_WRITE
    seller: str
    buyer: str
    period: Annotated[str, Argument()] = ""
    currency: Annotated[str, Option("Currency. Default: the configured currency.", kind="currency")] = ""


class SetNodeCost(RpcRequest[PublishResult], tag="treasury.set_cost"):
    """Publish this node's monthly running cost. An empty amount or 0 removes it."""

    permission = Permission.TREASURY_WRITE
    amount: str
    currency: str = ""
    description: str = ""


class ExportJournal(RpcRequest[TreasuryExport], tag="treasury.export"):
    """Export the co-op's accounting journal as "hledger" or "csv"."""

    permission = Permission.TREASURY_READ
    format: str = "hledger"
    period: str = ""
