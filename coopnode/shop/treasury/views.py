"""Build the treasury report for the admin pages and the CLI."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from functools import partial

from msgspec.structs import asdict, replace

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import parameters, scheduled_effects
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.sales_reports import AccountDiscrepancy, MemberTotals, TradeKey
from coopnode.protocol.treasury.statements import MemberStatement
from coopnode.shop.ledger.accounts import EXPENSE_ACCOUNTS, INCOME_ACCOUNTS, Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import DateRange, get_month
from coopnode.shop.ledger.postings import sum_postings
from coopnode.shop.treasury import reports, rpc_schemas
from coopnode.shop.treasury.billing_statements import build_discrepancy_view, may_be_delayed
from coopnode.shop.treasury.journal_books import get_payee
from coopnode.shop.treasury.payouts import PayoutCheck
from coopnode.shop.treasury.rpc_schemas import (
    DisputedTradeView,
    JournalEntryView,
    MemberTotalsView,
    ReversalView,
    TreasuryMonthView,
)
from coopnode.shop.treasury.tables.treasury_totals import AuditRow, TreasuryTotalsTable
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot


class TreasuryReport:
    """The co-op's finances for a period, from all members' records and this member's unpublished sales."""

    def __init__(self, tx: Transaction, context: NodeContext, period: AccountingPeriod) -> None:
        self._tx = tx
        self._context = context
        self._period = period
        self._catalog = CatalogReader(tx, context)
        coop = context.require_coop()
        trades = TradeSnapshot(tx, coop).add_unpublished_sales(context)
        self._reconciliation = trades.apply_audits().reconcile(period)
        self._payouts = PayoutCheck(tx, context)
        self._books = self._payouts.books
        self._journal = self._books.journal
        self._statements = self._books.sum_statements(period)
        self._costs = list(reports.iter_node_costs(tx, coop))

    def to_view(self) -> rpc_schemas.TreasuryReportView:
        """Return the report, prepared for display."""
        state = self._context.require_state()
        audits = self._tx.table(TreasuryTotalsTable).get_audits()
        currencies = {entry.currency for entry in self._journal.entries}
        currencies |= {code for _, code in self._reconciliation.totals} | {code for _, _, code in self._costs}
        return rpc_schemas.TreasuryReportView(
            first_month=self._period.first,
            last_month=self._period.last,
            fee_bp=scheduled_effects.get_fee_bp(state, self._context.env.now_ms()),
            refund_basis=parameters.get_choice_parameter(state.policy, "refund_basis"),
            member_count=len(state.current),
            is_treasurer=reports.is_treasurer(self._tx, self._context),
            currencies=[self._build_currency_view(currency) for currency in sorted(currencies)],
            discrepancies=[
                _build_dispute_view(row, audits, self._catalog, is_delayed=may_be_delayed(self._tx, self._context, row))
                for row in self._reconciliation.discrepancies
            ],
        )

    def _build_currency_view(self, currency: str) -> rpc_schemas.CurrencyReportView:
        price = partial(PriceSchema.from_minor, currency=currency)
        period = self._period
        days = DateRange.from_months(period.first, period.last)
        until_end = [entry for entry in self._books.entries if entry.currency == currency and entry.day <= days.last]
        booked = days.select(until_end)
        spent = journal.sum_spending(self._journal.valid_entries, currency, period.last)
        costs = {member_id: price(minor) for member_id, minor, code in self._costs if code == currency}
        excess = [row for row in self._payouts.iter_excess_entries(period) if row.currency == currency]
        return rpc_schemas.CurrencyReportView(
            currency=currency,
            balance=price(sum_postings(until_end, Account.TREASURY)),
            pass_through=price(-sum_postings(until_end, Account.MEMBERS)),
            share_capital=price(-sum_postings(until_end, Account.CAPITAL)),
            income=price(-sum_postings(booked, *INCOME_ACCOUNTS)),
            expenses=price(sum_postings(booked, *EXPENSE_ACCOUNTS)),
            totals_by_kind={kind: price(minor) for kind, minor in _sum_by_kind(booked).items() if minor},
            months=list(self._iter_months(booked, currency)),
            approvals=[
                rpc_schemas.ApprovedSpendingView(
                    row.poll_id.hex(), row.title, price(row.amount_minor), price(spent[row.poll_id])
                )
                for row in reports.list_approved_spending(self._tx, self._context.require_coop())
                if row.currency == currency
            ],
            excess_entries=[_build_entry_view(entry, self._catalog) for entry in excess],
            entries=sorted(self._iter_journal(days, currency), key=lambda row: row.at_ms),
            members=sorted(self._iter_members(currency), key=lambda row: (row.member_name, row.member)),
            node_costs=rpc_schemas.NodeCostsView(
                len(costs), price(sum(cost.minor for cost in costs.values())), costs.get(self._context.member_id)
            ),
        )

    def _iter_journal(self, days: DateRange, currency: str) -> Iterator[JournalEntryView]:
        """Yield what is booked in a period, whatever its date, so that it adds up to the change of the balance."""
        booked = {entry.id for entry in days.select(self._books.recorded) if entry.currency == currency}
        for entry in self._journal.entries:
            is_reversed = entry.reversal is not None and entry.reversal.entry_id.hex() in booked
            if entry.entry_id.hex() in booked:
                yield replace(_build_entry_view(entry, self._catalog), is_void=is_reversed)
            elif is_reversed:
                yield _build_reversal_row(_build_entry_view(entry, self._catalog))

    def _iter_months(self, entries: list[LedgerEntry], currency: str) -> Iterator[TreasuryMonthView]:
        """Yield fees due, income and expenses for each month with activity."""
        fees = {month: minor for (month, code), minor in self._reconciliation.fees.items() if code == currency}
        by_month = defaultdict(list)
        for entry in entries:
            by_month[get_month(entry.day)].append(entry)
        for month in sorted({*fees, *by_month}):
            income_minor = -sum_postings(by_month[month], *INCOME_ACCOUNTS)
            amounts = fees.get(month, 0), income_minor, sum_postings(by_month[month], *EXPENSE_ACCOUNTS)
            yield TreasuryMonthView(month, *(PriceSchema.from_minor(minor, currency) for minor in amounts))

    def _iter_members(self, currency: str) -> Iterator[MemberTotalsView]:
        price = partial(PriceSchema.from_minor, currency=currency)
        statements = {member: row for (member, code), row in self._statements.items() if code == currency}
        year = self._period.first // 100
        shares = self._payouts.get_refunds(year, currency)
        by_member = {
            member: totals for (member, code), totals in self._reconciliation.totals.items() if code == currency
        }
        for member_id in {*by_member, *statements, *self._context.require_state().current}:
            totals = by_member.get(member_id, MemberTotals())
            statement = statements.get(member_id, MemberStatement())
            paid_minor = statement.fee_paid_minor
            refunded_minor = self._payouts.get_refund_paid_minor(member_id, year, currency)
            fee_minor = statement.fee_minor
            if member_id in by_member or member_id in shares or fee_minor or paid_minor or refunded_minor:
                yield MemberTotalsView(
                    member=member_id.hex(),
                    member_name=self._catalog.get_member_name(member_id),
                    sold=price(totals.sold_minor),
                    guest_sales=price(totals.guest_sales_minor),
                    bought=price(totals.bought_minor - totals.guest_purchases_minor),
                    guest_purchases=price(totals.guest_purchases_minor),
                    fee=price(fee_minor - statement.clawback_minor),
                    clawback=price(statement.clawback_minor),
                    fee_paid=price(paid_minor),
                    fee_outstanding=price(fee_minor - paid_minor),
                    patronage_refund=price(shares.get(member_id, 0) - refunded_minor),
                    patronage_refund_paid=price(refunded_minor),
                )


def _sum_by_kind(entries: list[LedgerEntry]) -> Counter[str]:
    """Return the co-op's own money that came in or went out, by the kind of journal entry."""
    totals = Counter[str]()
    for entry in entries:
        if entry.paid_minor and entry.account in (*INCOME_ACCOUNTS, *EXPENSE_ACCOUNTS):
            sign = 1 if entry.type in journal.INCOME_KINDS else -1
            totals[entry.type] += sign * sum_postings([entry], Account.TREASURY, Account.MEMBERS)
    totals[journal.JournalEntryKind.REBATE.value] = -sum_postings(entries, Account.REBATES)
    return totals


def _build_dispute_view(
    trade: AccountDiscrepancy, audits: Mapping[TradeKey, AuditRow], catalog: CatalogReader, *, is_delayed: bool
) -> DisputedTradeView:
    price = partial(PriceSchema.from_minor, currency=trade.currency)
    sold, bought = (None if total is None else total.net_minor for total in (trade.sold, trade.bought))
    audit = audits.get((trade.month, trade.currency, trade.seller, trade.buyer))
    view = DisputedTradeView(
        **asdict(build_discrepancy_view(trade, sold, bought, catalog, is_awaiting=is_delayed and audit is None)),
        currency=trade.currency,
        sold_fee=None if trade.sold is None else price(trade.sold.fee_minor),
        bought_fee=None if trade.bought is None else price(trade.bought.fee_minor),
    )
    if audit is not None and audit.proven is None:
        view.proof_deadline_ms = audit.deadline_ms
    elif audit is not None and audit.proven is not None:
        view.proven = price(audit.proven[0].sold.net_minor)
        view.proven_fee = price(audit.proven[0].sold.fee_minor)
    return view


def _build_entry_view(entry: journal.JournalEntry, catalog: CatalogReader) -> JournalEntryView:
    row = entry.reversal
    get_name = catalog.get_member_name
    # It is checked against the tax that is owed, so a vote that it names has not approved it.
    is_tax_payment = entry.kind is journal.JournalEntryKind.EXPENSE and entry.is_tax_payment
    return JournalEntryView(
        id=entry.entry_id.hex(),
        kind=rpc_schemas.TAX_PAYMENT if is_tax_payment else entry.kind.value,
        at_ms=entry.at_ms,
        amount=PriceSchema.from_minor(entry.amount_minor, entry.currency),
        is_income=entry.kind in journal.INCOME_KINDS,
        payee=get_payee(entry, catalog.get_member_name),
        recorded_by=get_name(entry.treasurer_id),
        month=entry.month if entry.kind in journal.PER_MEMBER_KINDS else 0,
        description=entry.record.get("description", ""),
        proposal=None if entry.poll_id is None or is_tax_payment else entry.poll_id.hex(),
        reversal=ReversalView(row.entry_id.hex(), row.at_ms, get_name(row.treasurer_id), row.reason) if row else None,
    )


def _build_reversal_row(entry: JournalEntryView) -> JournalEntryView:
    assert entry.reversal is not None
    return replace(
        entry,
        id=entry.reversal.id,
        at_ms=entry.reversal.at_ms,
        is_income=not entry.is_income,
        recorded_by=entry.reversal.recorded_by,
        description=entry.reversal.reason,
        reversal=None,
        reverses=entry.id,
    )
