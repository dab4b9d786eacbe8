"""Views and CSV export of the monthly statements.

Read-only, and computed from replicated records, so every node gets the same result. See protocol/spec/treasury.md.
"""

from __future__ import annotations

import csv
import io
from collections import defaultdict
from collections.abc import Iterator

from coopnode.catalog.queries import CatalogReader
from coopnode.common.schemas import Json
from coopnode.common.text import escape_csv_formula
from coopnode.core.context import NodeContext
from coopnode.protocol.catalog.scope import ReplicaMode
from coopnode.protocol.treasury import statements
from coopnode.protocol.treasury.accounts import BilledAmounts
from coopnode.protocol.treasury.sales import to_month
from coopnode.protocol.treasury.statements import MemberStatement, StatementDiscrepancy, StatementRun
from coopnode.storage import Transaction
from coopnode.treasury import reports
from coopnode.treasury.totals import AccountingPeriod, LedgerSnapshot
from coopnode.treasury.views import serialize_signed_money

STATEMENT_AMOUNTS = ("sold", "sales_credits", "bought", "purchase_credits", "fee", "balance", "outstanding")
"""The amounts shown on a statement."""


def load_statements(tx: Transaction, context: NodeContext, period: AccountingPeriod) -> StatementRun:
    """Build all members' statements for a period."""
    membership = context.require_membership()
    ledger = LedgerSnapshot(tx, membership)
    journal = [posted.entry for posted in reports.list_journal_entries(tx, context)]
    return statements.build_statements(
        ledger.get_accounts(period), ledger.reconcile(period), journal, period.first, period.last
    )


def serialize_statements(tx: Transaction, context: NodeContext, period: AccountingPeriod, member_id: bytes) -> Json:
    """Return one member's statements by counterparty, plus every member's totals."""
    statement_run, catalog = load_statements(tx, context, period), CatalogReader(tx, context)
    currencies = sorted({currency for _, currency in statement_run.statements})
    return {
        "first": period.first,
        "last": period.last,
        "is_over": period.last < to_month(context.env.now_ms()),
        "is_central": statements.is_central_billing_enabled(context.require_membership().roster.policy),
        # A light replica lacks other members' records, so its totals are incomplete.
        "is_whole": context.scope.replica is not ReplicaMode.LIGHT,
        "member": member_id.hex(),
        "member_name": catalog.get_member_name(member_id),
        "bills": [
            _serialize_statement(statement, currency)
            | {"partners": list(_iter_counterparties(statement_run, member_id, currency, catalog))}
            for (statement_member_id, currency), statement in statement_run.statements.items()
            if statement_member_id == member_id
        ],
        "currencies": [
            {
                "currency": currency,
                "coop": serialize_signed_money(statement_run.coop_fees.get(currency, 0), currency),
                "members": _serialize_members(statement_run, currency, catalog),
            }
            for currency in currencies
        ],
        "rests": [_serialize_discrepancy(statement, catalog) for statement in statement_run.discrepancies],
    }


def export_statements_csv(tx: Transaction, context: NodeContext, period: AccountingPeriod) -> str:
    """Return all members' statements as CSV."""
    report, output = serialize_statements(tx, context, period, context.member_id), io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    writer.writerow(("member", "name", "currency", *STATEMENT_AMOUNTS))
    for section in report["currencies"]:
        for row in section["members"]:
            amounts = (row[name]["text"].partition(" ")[0] for name in STATEMENT_AMOUNTS)
            writer.writerow((row["member"], escape_csv_formula(row["member_name"]), section["currency"], *amounts))
    return output.getvalue()


def _serialize_statement(statement: MemberStatement, currency: str) -> Json:
    return {"currency": currency} | {
        name: serialize_signed_money(getattr(statement, f"{name}_minor"), currency) for name in STATEMENT_AMOUNTS
    }


def _serialize_members(statement_run: StatementRun, currency: str, catalog: CatalogReader) -> list[Json]:
    rows = [
        {
            "member": member_id.hex(),
            "member_name": catalog.get_member_name(member_id),
            **_serialize_statement(statement, currency),
        }
        for (member_id, row_currency), statement in statement_run.statements.items()
        if row_currency == currency
    ]
    return sorted(rows, key=lambda row: (row["member_name"], row["member"]))


def _iter_counterparties(
    statement_run: StatementRun, member_id: bytes, currency: str, catalog: CatalogReader
) -> Iterator[Json]:
    """Yield a member's sales and purchases per counterparty, net of credits."""
    totals: defaultdict[bytes, list[int]] = defaultdict(lambda: [0, 0])
    for line in statement_run.lines:
        if line.currency == currency and member_id in (line.seller, line.buyer):
            is_sold = line.seller == member_id
            totals[line.buyer if is_sold else line.seller][not is_sold] += (
                line.billed.charged_minor - line.billed.credited_minor
            )
    for counterparty, (sold_minor, bought_minor) in sorted(
        totals.items(), key=lambda row: (catalog.get_member_name(row[0]), row[0])
    ):
        amounts = {
            "sold": serialize_signed_money(sold_minor, currency),
            "bought": serialize_signed_money(bought_minor, currency),
        }
        yield {"member": counterparty.hex(), "member_name": catalog.get_member_name(counterparty), **amounts}


def _serialize_discrepancy(discrepancy: StatementDiscrepancy, catalog: CatalogReader) -> Json:
    return {
        "month": discrepancy.month,
        "seller": discrepancy.seller.hex(),
        "seller_name": catalog.get_member_name(discrepancy.seller),
        "buyer": discrepancy.buyer.hex(),
        "buyer_name": catalog.get_member_name(discrepancy.buyer),
        "sold": _serialize_net_amount(discrepancy.seller_report, discrepancy.currency),
        "bought": _serialize_net_amount(discrepancy.buyer_report, discrepancy.currency),
    }


def _serialize_net_amount(billed: BilledAmounts, currency: str) -> Json:
    return serialize_signed_money(billed.charged_minor - billed.credited_minor, currency)
