"""The annual report, from the minutes and the treasury."""

from __future__ import annotations

from collections import Counter

from coopnode.common.i18n import Message
from coopnode.modules.ownership.rpc_schemas import AnnualFigure, AnnualReport, DecisionView, GetAnnualReport
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.governance.minutes import get_minutes_cache
from coopnode.node.governance.procedure.history import load_final_proposals
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.polls import PollResult
from coopnode.protocol.treasury.models import to_month
from coopnode.shop.treasury.operations import parse_period
from coopnode.shop.treasury.rpc_schemas import CurrencyReportView
from coopnode.shop.treasury.totals import AccountingPeriod
from coopnode.shop.treasury.views import TreasuryReport


def get_annual_report(tx: Transaction, context: NodeContext, request: GetAnnualReport) -> AnnualReport:
    """Return a year's members, votes and finances. Raises InvalidInputError for a malformed year."""
    coop = context.require_coop()
    now_ms = context.env.now_ms()
    year = parse_period(request.year, now_ms).first // 100
    period = AccountingPeriod(year * 100 + 1, year * 100 + 12)
    state = coop.state
    blocks = get_minutes_cache(context).get_chain(tx, context).blocks
    changes = [(to_month(block.time_ms), change.member_change) for block in blocks for change in block.changes]
    founder_count = len(state.current) - sum(change for _, change in changes)
    changes.append((to_month(blocks[0].time_ms), founder_count))
    in_year = [change for month, change in changes if period.contains(month)]
    decisions = [
        DecisionView(
            proposal.fields["title"],
            outcome.time_ms,
            outcome.result is PollResult.PASSED,
            outcome.voters,
            outcome.eligible_count,
        )
        for outcome in sorted(state.outcomes.values(), key=lambda outcome: (outcome.slot, outcome.poll_id))
        if period.contains(to_month(outcome.time_ms)) and outcome.result is not PollResult.WITHDRAWN
        for proposal in load_final_proposals(tx, outcome)
    ]
    eligible_count = sum(row.eligible_count for row in decisions)
    return AnnualReport(
        year=year,
        has_ended=period.last < to_month(now_ms),
        joined_count=sum(change for change in in_year if change > 0),
        left_count=in_year.count(-1),
        member_count=sum(change for month, change in changes if month <= period.last),
        turnout_percent=100 * sum(row.voter_count for row in decisions) // eligible_count if eligible_count else None,
        decisions=decisions,
        finances={row.currency: _list_figures(row) for row in TreasuryReport(tx, context, period).to_view().currencies},
    )


def _list_figures(report: CurrencyReportView) -> list[AnnualFigure]:
    totals = Counter({kind: amount.minor for kind, amount in report.totals_by_kind.items()})
    rebates_minor = sum(row.amount.minor for row in report.entries if row.kind == "rebate" and row.reversal is None)
    reserves_minor = report.balance.minor - report.share_capital.minor - report.pass_through.minor
    figures = (
        ("trade", Message("Sales"), sum(row.sold.minor for row in report.members)),
        ("divided_rebates", Message("Rebates divided among members"), rebates_minor - totals["rebate"]),
        ("fees", Message("Fees received"), totals["fee"] - totals["fee_refund"]),
        ("contributions", Message("Contributions"), totals["contribution"]),
        ("rebates", Message("Rebates kept by the co-op"), totals["rebate"]),
        ("expenses", Message("Expenses"), -totals["expense"]),
        ("refunds", Message("Patronage refunds paid"), -totals["patronage_refund"]),
        ("result", Message("Result of the year"), report.income.minor - report.expenses.minor),
        ("capital", Message("Share capital"), report.share_capital.minor),
        ("held", Message("Held for members"), report.pass_through.minor),
        ("reserves", Message("Reserves"), reserves_minor),
        ("balance", Message("Closing balance"), report.balance.minor),
    )
    return [AnnualFigure(name, label, PriceSchema.from_minor(minor, report.currency)) for name, label, minor in figures]
