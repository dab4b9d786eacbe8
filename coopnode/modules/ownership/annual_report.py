"""The annual report, from the minutes and the treasury."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.modules.ownership.rpc_schemas import AnnualFigure, AnnualReport, DecisionView, GetAnnualReport
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.governance.minutes import get_minutes_cache
from coopnode.node.governance.procedure.history import load_final_proposals
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import to_month
from coopnode.protocol.governance.polls import PollResult
from coopnode.shop.ledger.accounts import EXPENSE_ACCOUNTS, INCOME_ACCOUNTS, TAX_ACCOUNTS, Account
from coopnode.shop.ledger.periods import DateRange
from coopnode.shop.ledger.postings import sum_postings
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.journal_books import REBATE_SHARE
from coopnode.shop.treasury.operations import parse_period
from coopnode.shop.treasury.payouts import PayoutCheck
from coopnode.shop.treasury.totals import AccountingPeriod


def get_annual_report(tx: Transaction, context: NodeContext, request: GetAnnualReport) -> AnnualReport:
    """Return a year's members, votes and finances. Raises InvalidInputError for a malformed year."""
    coop = context.require_coop()
    now_ms = context.env.now_ms()
    year = parse_period(request.year, now_ms).first // 100
    if not request.year and to_month(coop.genesis.time_ms) // 100 < year:
        year -= 1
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
    payouts = PayoutCheck(tx, context)
    books = payouts.books
    days = DateRange.from_months(period.first, period.last)
    currencies = {entry.currency for entry in books.entries if entry.day <= days.last}
    currencies |= {row.currency for row in books.uninvoiced if period.contains(row.month)}
    return AnnualReport(
        year=year,
        has_ended=period.last < to_month(now_ms),
        joined_count=sum(change for change in in_year if change > 0),
        left_count=in_year.count(-1),
        member_count=sum(change for month, change in changes if month <= period.last),
        turnout_percent=100 * sum(row.voter_count for row in decisions) // eligible_count if eligible_count else None,
        decisions=decisions,
        finances={currency: _list_figures(books, days, currency) for currency in sorted(currencies)},
        refunds_due={currency: _sum_refunds_due(payouts, year, currency) for currency in sorted(currencies)},
        is_closed=books.closed_until is not None and books.closed_until >= days.last,
    )


def _list_figures(books: CoopBooks, year: DateRange, currency: str) -> list[AnnualFigure]:
    until_end = [entry for entry in books.entries if entry.currency == currency and entry.day <= year.last]
    booked = year.select(until_end)
    shares = (entry for entry in booked if entry.type == REBATE_SHARE)
    trade = (
        (
            "trade",
            Message("Members' sales as counted for fees, without tax and shipping"),
            books.sum_sales(year, currency),
        ),
        ("divided_rebates", Message("Rebates divided among members"), -sum_postings(shares, Account.MEMBERS)),
    )
    result = (
        ("fees", Message("Fees"), -sum_postings(booked, Account.FEE_INCOME, Account.ROUNDING)),
        ("contributions", Message("Contributions"), -sum_postings(booked, Account.CONTRIBUTION_INCOME)),
        ("rebates", Message("Rebates kept by the co-op"), -sum_postings(booked, Account.REBATES)),
        ("expenses", Message("Expenses"), -sum_postings(booked, Account.GENERAL_EXPENSE)),
        ("refunds", Message("Patronage refunds paid"), -sum_postings(booked, Account.PATRONAGE_EXPENSE)),
        ("result", Message("Result of the year"), -sum_postings(booked, *INCOME_ACCOUNTS, *EXPENSE_ACCOUNTS)),
    )
    held_minor = -sum_postings(until_end, Account.MEMBERS)
    tax_minor = -sum_postings(until_end, *TAX_ACCOUNTS)
    overpaid_minor = -sum_postings(until_end, Account.RECEIVABLE)
    funds = (
        ("capital", Message("Share capital"), -sum_postings(until_end, Account.CAPITAL)),
        (
            "held",
            Message("Held for members") if held_minor >= 0 else Message("Less amounts owed by members"),
            held_minor,
        ),
        ("tax", Message("Tax payable") if tax_minor >= 0 else Message("Less tax to claim back"), tax_minor),
        ("reserves", Message("Reserves"), -sum_postings(until_end, *INCOME_ACCOUNTS, *EXPENSE_ACCOUNTS)),
        (
            "unpaid_fees",
            Message("Less fees not yet received") if overpaid_minor <= 0 else Message("Fees to pay back"),
            overpaid_minor,
        ),
        ("balance", Message("Closing balance"), sum_postings(until_end, Account.TREASURY)),
    )
    sections = (
        (Message("Members' trade"), trade),
        (Message("The co-op's income and expenses"), result),
        (Message("Funds at the end of the year"), funds),
    )
    return [
        AnnualFigure(name, label, PriceSchema.from_minor(minor, currency), heading)
        for heading, figures in sections
        for name, label, minor in figures
    ]


def _sum_refunds_due(payouts: PayoutCheck, year: int, currency: str) -> PriceSchema:
    refunds = payouts.get_refunds(year, currency)
    unpaid = (minor - payouts.get_refund_paid_minor(member, year, currency) for member, minor in refunds.items())
    return PriceSchema.from_minor(sum(max(0, minor) for minor in unpaid), currency)
