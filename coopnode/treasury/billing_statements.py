"""Views and CSV export of monthly billing statements: what each member owes the co-op or is owed by it.

Read-only, and computed from replicated records, so every node gets the same result. See protocol/spec/treasury.md.
"""

from __future__ import annotations

import csv
import io
from collections import defaultdict

from msgspec.structs import asdict

from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.money import format_amount
from coopnode.common.text import escape_csv_formula
from coopnode.core.context import NodeContext
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.treasury import statements
from coopnode.protocol.treasury.sales import to_month
from coopnode.protocol.treasury.statements import StatementRun
from coopnode.storage import Transaction
from coopnode.treasury import reports
from coopnode.treasury.rpc_schemas import (
    CounterpartyTotalsView,
    CurrencyStatementsView,
    DetailedStatementView,
    MemberStatementView,
    StatementReportView,
)
from coopnode.treasury.totals import AccountingPeriod, LedgerSnapshot
from coopnode.treasury.views import build_discrepancy_view

STATEMENT_AMOUNTS = ("sold", "sales_credits", "bought", "purchase_credits", "fee", "balance", "outstanding")
"""The amount columns of the CSV export."""


def load_statements(tx: Transaction, context: NodeContext, period: AccountingPeriod) -> StatementRun:
    """Build all members' billing statements for a period."""
    membership = context.require_membership()
    ledger = LedgerSnapshot(tx, membership).apply_audits()
    disputed_months = [trade[0] for trade in ledger.list_disputed_trades(AccountingPeriod(0, period.first))]
    accounts = ledger.get_accounts(AccountingPeriod(min([period.first, *disputed_months]), period.last))
    journal = [posted.entry for posted in reports.list_journal_entries(tx, context)]
    return statements.build_statements(accounts, ledger.reconcile(period), journal, period.first, period.last)


def build_statement_report(
    tx: Transaction, context: NodeContext, period: AccountingPeriod, member_id: bytes
) -> StatementReportView:
    """Return one member's billing statements, broken down by trading partner, plus every member's totals."""
    run, catalog = load_statements(tx, context, period), CatalogReader(tx, context)
    rows = _build_statement_views(run, catalog)
    return StatementReportView(
        first_month=period.first,
        last_month=period.last,
        has_ended=period.last < to_month(context.env.now_ms()),
        is_central_billing_enabled=statements.is_central_billing_enabled(context.require_membership().roster.policy),
        is_complete=context.scope.replica is not ReplicaMode.LIGHT,
        is_treasurer=reports.is_treasurer(tx, context),
        member=member_id.hex(),
        member_name=catalog.get_member_name(member_id),
        statements=[
            DetailedStatementView(
                **asdict(row), counterparties=_list_counterparties(run, member_id, row.currency, catalog)
            )
            for row in rows
            if row.member == member_id.hex()
        ],
        currencies=[
            CurrencyStatementsView(
                currency=currency,
                coop_fees=PriceSchema.from_minor(run.coop_fees.get(currency, 0), currency),
                members=[row for row in rows if row.currency == currency],
            )
            for currency in sorted({row.currency for row in rows})
        ],
        discrepancies=[
            build_discrepancy_view(trade, trade.seller_report.net_minor, trade.buyer_report.net_minor, catalog)
            for trade in run.discrepancies
        ],
    )


def export_statements_csv(tx: Transaction, context: NodeContext, period: AccountingPeriod) -> str:
    """Return all members' billing statements as CSV."""
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    writer.writerow(("member", "name", "currency", *STATEMENT_AMOUNTS))
    for row in _build_statement_views(load_statements(tx, context, period), CatalogReader(tx, context)):
        amounts = (format_amount(getattr(row, name).minor, row.currency) for name in STATEMENT_AMOUNTS)
        writer.writerow((row.member, escape_csv_formula(row.member_name), row.currency, *amounts))
    return output.getvalue()


def _build_statement_views(run: StatementRun, catalog: CatalogReader) -> list[MemberStatementView]:
    """Return all billing statements, sorted by currency and member name."""
    rows = [
        MemberStatementView(
            member=member_id.hex(),
            member_name=catalog.get_member_name(member_id),
            currency=currency,
            sold=PriceSchema.from_minor(statement.sold_minor, currency),
            sales_credits=PriceSchema.from_minor(statement.sales_credits_minor, currency),
            bought=PriceSchema.from_minor(statement.bought_minor, currency),
            purchase_credits=PriceSchema.from_minor(statement.purchase_credits_minor, currency),
            fee=PriceSchema.from_minor(statement.fee_minor, currency),
            balance=PriceSchema.from_minor(statement.balance_minor, currency),
            outstanding=PriceSchema.from_minor(statement.outstanding_minor, currency),
        )
        for (member_id, currency), statement in run.statements.items()
    ]
    return sorted(rows, key=lambda row: (row.currency, row.member_name, row.member))


def _list_counterparties(
    run: StatementRun, member_id: bytes, currency: str, catalog: CatalogReader
) -> list[CounterpartyTotalsView]:
    """Return the sales and purchases on a member's billing statement, totaled per trading partner, less credits."""
    totals: defaultdict[bytes, list[int]] = defaultdict(lambda: [0, 0])
    for line in run.lines:
        if line.currency == currency and member_id in (line.seller, line.buyer):
            is_sold = line.seller == member_id
            totals[line.buyer if is_sold else line.seller][not is_sold] += line.billed.net_minor
    rows = [
        CounterpartyTotalsView(
            member=counterparty.hex(),
            member_name=catalog.get_member_name(counterparty),
            sold=PriceSchema.from_minor(sold_minor, currency),
            bought=PriceSchema.from_minor(bought_minor, currency),
        )
        for counterparty, (sold_minor, bought_minor) in totals.items()
    ]
    return sorted(rows, key=lambda row: (row.member_name, row.member))
