"""Build the treasury report for the admin pages and the CLI."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial

from msgspec.structs import asdict

from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.schemas import PriceSchema
from coopnode.core.context import NodeContext
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.governance import parameters
from coopnode.protocol.treasury.journal import (
    INCOME_KINDS,
    PASS_THROUGH_KINDS,
    PER_MEMBER_KINDS,
    JournalEntry,
    JournalSummary,
)
from coopnode.protocol.treasury.refunds import REFUND_BASIS_PARAMETER
from coopnode.protocol.treasury.sales import to_month
from coopnode.protocol.treasury.sales_reports import AccountDiscrepancy, MemberTotals, SalesTotal, TradeKey
from coopnode.protocol.treasury.statements import StatementDiscrepancy
from coopnode.storage import Transaction
from coopnode.storage.tables.treasury_totals import AuditRow
from coopnode.treasury import reports
from coopnode.treasury.reports import PostedEntry, TreasuryReport
from coopnode.treasury.rpc_schemas import (
    ApprovedSpendingView,
    CurrencyReportView,
    DisputedTradeView,
    JournalEntryView,
    MemberTotalsView,
    NodeCostsView,
    TradeDiscrepancyView,
    TreasuryMonthView,
    TreasuryReportView,
)
from coopnode.treasury.totals import AccountingPeriod

_EMPTY_SUMMARY = JournalSummary(0, {}, {}, {}, (), {})


def build_report_view(tx: Transaction, context: NodeContext, period: AccountingPeriod) -> TreasuryReportView:
    """Return the co-op's finances for a period, prepared for display."""
    report, catalog = reports.build_treasury_report(tx, context, period), CatalogReader(tx, context)
    roster, audits = context.require_membership().roster, tx.treasury_totals.get_audits()
    is_complete = context.scope.replica is not ReplicaMode.LIGHT
    discrepancies = report.reconciliation.discrepancies if is_complete else ()  # otherwise every trade looks one-sided
    return TreasuryReportView(
        first_month=period.first,
        last_month=period.last,
        fee_bp=parameters.get_int_parameter(roster.policy, "fee_bp"),
        refund_basis=parameters.get_choice_parameter(roster.policy, REFUND_BASIS_PARAMETER),
        member_count=len(roster.current),
        is_complete=is_complete,
        is_treasurer=reports.is_treasurer(tx, context),
        currencies=[
            _build_currency_view(report, currency, catalog, context.member_id) for currency in report.currencies
        ],
        discrepancies=[_build_dispute_view(trade, audits, catalog) for trade in discrepancies],
    )


def get_payee_name(entry: JournalEntry, catalog: CatalogReader) -> str:
    """Return the name of an accounting journal entry's payer or payee, or ""."""
    return (
        catalog.get_member_name(entry.member_id)
        if entry.member_id is not None
        else str((entry.record or {}).get("name", ""))
    )


def build_discrepancy_view(
    trade: AccountDiscrepancy | StatementDiscrepancy,
    sold_minor: int | None,
    bought_minor: int | None,
    catalog: CatalogReader,
) -> TradeDiscrepancyView:
    """Format a mismatch between a seller's and a buyer's monthly totals. Pass None for an unreported total."""
    return TradeDiscrepancyView(
        month=trade.month,
        seller=trade.seller.hex(),
        seller_name=catalog.get_member_name(trade.seller),
        buyer=trade.buyer.hex(),
        buyer_name=catalog.get_member_name(trade.buyer),
        sold=None if sold_minor is None else PriceSchema.from_minor(sold_minor, trade.currency),
        bought=None if bought_minor is None else PriceSchema.from_minor(bought_minor, trade.currency),
    )


def _build_dispute_view(
    trade: AccountDiscrepancy, audits: Mapping[TradeKey, AuditRow], catalog: CatalogReader
) -> DisputedTradeView:
    price = partial(PriceSchema.from_minor, currency=trade.currency)
    amounts = _get_reported_minor(trade.sold), _get_reported_minor(trade.bought)
    view = DisputedTradeView(
        **asdict(build_discrepancy_view(trade, *amounts, catalog)),
        currency=trade.currency,
        sold_fee=None if trade.sold is None else price(trade.sold.fee_minor),
        bought_fee=None if trade.bought is None else price(trade.bought.fee_minor),
    )
    audit = audits.get((trade.month, trade.currency, trade.seller, trade.buyer))
    if audit is not None and audit.proven is None:
        view.proof_deadline_ms = audit.deadline_ms
    elif audit is not None and audit.proven is not None:
        view.proven, view.proven_fee = price(audit.proven[0].sold.net_minor), price(audit.proven[0].sold.fee_minor)
    return view


def _build_currency_view(
    report: TreasuryReport, currency: str, catalog: CatalogReader, own_member_id: bytes
) -> CurrencyReportView:
    price = partial(PriceSchema.from_minor, currency=currency)
    summary, refund = report.summaries.get(currency, _EMPTY_SUMMARY), report.refunds.get(currency)
    # Pass-through payments between members are neither income nor expenses.
    totals_by_kind = {kind: minor for kind, minor in summary.totals_by_kind.items() if kind not in PASS_THROUGH_KINDS}
    income_minor = sum(minor for kind, minor in totals_by_kind.items() if kind in INCOME_KINDS)
    costs = {member_id: price(minor) for member_id, (minor, code) in report.node_costs.items() if code == currency}
    # Compare by identity: of two equal entries, the first may be approved and the second over budget.
    unapproved = set(map(id, summary.unapproved))
    return CurrencyReportView(
        currency=currency,
        balance=price(summary.balance_minor),
        pass_through=price(summary.pass_through_minor),
        income=price(income_minor),
        expenses=price(sum(totals_by_kind.values()) - income_minor),
        totals_by_kind={kind.value: price(minor) for kind, minor in totals_by_kind.items()},
        months=list(_iter_months(report, currency)),
        approvals=[
            ApprovedSpendingView(
                proposal=approval.poll_id.hex(),
                title=approval.title,
                amount=price(approval.amount_minor),
                spent=price(summary.spent_by_poll.get(approval.poll_id, 0)),
            )
            for approval in report.approvals
            if approval.currency == currency
        ],
        unapproved_entries=[
            _build_entry_view(posted, catalog) for posted in report.entries if id(posted.entry) in unapproved
        ],
        entries=[_build_entry_view(posted, catalog) for posted in report.entries if posted.entry.currency == currency],
        reserve=price(0 if refund is None else refund.reserve_minor),
        members=list(_iter_members(report, currency, catalog)),
        node_costs=NodeCostsView(
            len(costs), price(sum(cost.minor for cost in costs.values())), costs.get(own_member_id)
        ),
    )


def _iter_months(report: TreasuryReport, currency: str) -> Iterator[TreasuryMonthView]:
    """Yield fees due, income and expenses for each month with activity."""
    rows: dict[int, list[int]] = {}
    for (month, row_currency), amount_minor in report.reconciliation.fees.items():
        if row_currency == currency:
            rows.setdefault(month, [0, 0, 0])[0] += amount_minor
    for posted in report.entries:
        if posted.entry.currency == currency and posted.entry.kind not in PASS_THROUGH_KINDS:
            column = 1 if posted.entry.kind in INCOME_KINDS else 2
            rows.setdefault(to_month(posted.entry.at_ms), [0, 0, 0])[column] += posted.entry.amount_minor
    for month, amounts in sorted(rows.items()):
        yield TreasuryMonthView(month, *(PriceSchema.from_minor(minor, currency) for minor in amounts))


def _iter_members(report: TreasuryReport, currency: str, catalog: CatalogReader) -> Iterator[MemberTotalsView]:
    price = partial(PriceSchema.from_minor, currency=currency)
    shares = report.refunds[currency].shares if currency in report.refunds else {}
    refunded = report.summaries.get(currency, _EMPTY_SUMMARY).refunded
    fee_balances = reports.get_fee_balances(report, currency)
    for member_id in sorted(
        fee_balances.keys() | shares.keys() | refunded.keys(),
        key=lambda candidate_id: (catalog.get_member_name(candidate_id), candidate_id),
    ):
        totals = report.reconciliation.totals.get((member_id, currency), MemberTotals())
        due_minor, paid_minor = fee_balances.get(member_id, (0, 0))
        refunded_minor = refunded.get(member_id, 0)
        yield MemberTotalsView(
            member=member_id.hex(),
            member_name=catalog.get_member_name(member_id),
            sold=price(totals.sold_minor),
            guest_sales=price(totals.guest_sales_minor),
            bought=price(totals.bought_minor),
            fee=price(due_minor),
            fee_paid=price(paid_minor),
            fee_outstanding=price(due_minor - paid_minor),
            patronage_refund=price(max(0, shares.get(member_id, 0) - refunded_minor)),
            patronage_refund_paid=price(refunded_minor),
        )


def _get_reported_minor(total: SalesTotal | None) -> int | None:
    return total.net_minor if total is not None and total.count else None


def _build_entry_view(posted: PostedEntry, catalog: CatalogReader) -> JournalEntryView:
    entry = posted.entry
    return JournalEntryView(
        kind=entry.kind.value,
        at_ms=entry.at_ms,
        amount=PriceSchema.from_minor(entry.amount_minor, entry.currency),
        is_income=entry.kind in INCOME_KINDS,
        payee=get_payee_name(entry, catalog),
        recorded_by=catalog.get_member_name(posted.treasurer_id),
        month=entry.month if entry.kind in PER_MEMBER_KINDS else 0,
        description=(entry.record or {}).get("description", ""),
        proposal=None if entry.poll_id is None else entry.poll_id.hex(),
    )
