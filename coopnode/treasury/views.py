"""JSON views of the treasury for the admin pages, API and CLI."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.catalog.queries import CatalogReader
from coopnode.common.money import format_minor
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.protocol.catalog.scope import ReplicaMode
from coopnode.protocol.governance import parameters
from coopnode.protocol.treasury.accounts import AccountDiscrepancy, MemberTotals, SalesTotal
from coopnode.protocol.treasury.journal import INCOME_KINDS, PASS_THROUGH_KINDS, JournalEntry, JournalEntryKind
from coopnode.protocol.treasury.sales import to_month
from coopnode.storage import Transaction
from coopnode.treasury import reports
from coopnode.treasury.reports import PostedEntry, TreasuryReport
from coopnode.treasury.totals import AccountingPeriod


def serialize_treasury_report(tx: Transaction, context: NodeContext, period: AccountingPeriod) -> Json:
    """Return the treasury report for a period as JSON."""
    report, catalog = reports.build_treasury_report(tx, context, period), CatalogReader(tx, context)
    roster = context.require_membership().roster
    return {
        "first": period.first,
        "last": period.last,
        "fee_bp": parameters.get_int_parameter(roster.policy, "fee_bp"),
        "refund_key": parameters.get_choice_parameter(roster.policy, "refund_key"),
        "members": len(roster.current),
        # A light replica lacks other members' records, so its totals are incomplete.
        "is_whole": context.scope.replica is not ReplicaMode.LIGHT,
        "currencies": [
            _serialize_currency(report, currency, catalog, context.member_id) for currency in report.currencies
        ],
        "differences": [
            _serialize_discrepancy(discrepancy, catalog) for discrepancy in report.reconciliation.discrepancies
        ],
    }


def get_payee_name(entry: JournalEntry, catalog: CatalogReader) -> str:
    """Return the name of an entry's payer or payee, or ""."""
    return (
        catalog.get_member_name(entry.member_id)
        if entry.member_id is not None
        else str((entry.record or {}).get("name", ""))
    )


def serialize_signed_money(amount_minor: int, currency: str) -> Json:
    """Serialize an amount, which may be negative."""
    return {"minor": amount_minor, "currency": currency, "text": format_minor(amount_minor, currency)}


def _serialize_currency(report: TreasuryReport, currency: str, catalog: CatalogReader, own_member_id: bytes) -> Json:
    summary, refund = report.summaries.get(currency), report.refunds.get(currency)
    # Pass-through payments between members are neither income nor expenses.
    totals_by_kind = (
        {}
        if summary is None
        else {
            kind: amount_minor
            for kind, amount_minor in summary.totals_by_kind.items()
            if kind not in PASS_THROUGH_KINDS
        }
    )
    income_minor = sum(amount_minor for kind, amount_minor in totals_by_kind.items() if kind in INCOME_KINDS)
    node_costs = [amount_minor for amount_minor, row_currency in report.node_costs.values() if row_currency == currency]
    # Compare by identity: of two equal entries, the first may be approved and the second over budget.
    unapproved = set() if summary is None else set(map(id, summary.unapproved))
    own_minor, own_currency = report.node_costs.get(own_member_id, (0, ""))
    return {
        "currency": currency,
        "balance": serialize_signed_money(0 if summary is None else summary.balance_minor, currency),
        "passing": serialize_signed_money(0 if summary is None else summary.pass_through_minor, currency),
        "came_in": serialize_signed_money(income_minor, currency),
        "went_out": serialize_signed_money(sum(totals_by_kind.values()) - income_minor, currency),
        "entered": {
            kind.value: serialize_signed_money(amount_minor, currency) for kind, amount_minor in totals_by_kind.items()
        },
        "months": list(_iter_months(report, currency)),
        "votes": [
            {
                "proposal": approval.poll_id.hex(),
                "title": approval.title,
                "amount": serialize_signed_money(approval.amount_minor, currency),
                "spent": serialize_signed_money(
                    0 if summary is None else summary.spent_by_poll.get(approval.poll_id, 0), currency
                ),
            }
            for approval in report.approvals
            if approval.currency == currency
        ],
        "undecided": [
            _serialize_journal_entry(posted, catalog) for posted in report.entries if id(posted.entry) in unapproved
        ],
        "bookings": [
            _serialize_journal_entry(posted, catalog) for posted in report.entries if posted.entry.currency == currency
        ],
        "reserve": serialize_signed_money(0 if refund is None else refund.reserve_minor, currency),
        "members": list(_iter_members(report, currency, catalog)),
        "nodes": {"members": len(node_costs), "month": serialize_signed_money(sum(node_costs), currency)},
        "own_node": serialize_signed_money(own_minor, currency) if own_currency == currency else None,
    }


def _iter_months(report: TreasuryReport, currency: str) -> Iterator[Json]:
    """Yield fees due, income and expenses for each month with activity."""
    rows: dict[int, list[int]] = {}
    for (month, row_currency), amount_minor in report.reconciliation.fees.items():
        if row_currency == currency:
            rows.setdefault(month, [0, 0, 0])[0] += amount_minor
    for posted in report.entries:
        if posted.entry.currency == currency and posted.entry.kind not in PASS_THROUGH_KINDS:
            column = 1 if posted.entry.kind in INCOME_KINDS else 2
            rows.setdefault(to_month(posted.entry.at_ms), [0, 0, 0])[column] += posted.entry.amount_minor
    for month, (fees, income_minor, expenses_minor) in sorted(rows.items()):
        amounts = {
            "fees": serialize_signed_money(fees, currency),
            "came_in": serialize_signed_money(income_minor, currency),
        }
        yield {"month": month, **amounts, "went_out": serialize_signed_money(expenses_minor, currency)}


def _iter_members(report: TreasuryReport, currency: str, catalog: CatalogReader) -> Iterator[Json]:
    refund, summary = report.refunds.get(currency), report.summaries.get(currency)
    shares = {} if refund is None else refund.shares
    refunded = {} if summary is None else summary.refunded
    fee_balances = reports.get_fee_balances(report, currency)
    for member_id in sorted(
        fee_balances.keys() | shares.keys() | refunded.keys(),
        key=lambda candidate_id: (catalog.get_member_name(candidate_id), candidate_id),
    ):
        totals = report.reconciliation.totals.get((member_id, currency), MemberTotals())
        due_minor, paid_minor = fee_balances.get(member_id, (0, 0))
        refunded_minor = refunded.get(member_id, 0)
        yield {
            "member": member_id.hex(),
            "member_name": catalog.get_member_name(member_id),
            "sold": serialize_signed_money(totals.sold_minor, currency),
            "to_guests": serialize_signed_money(totals.guest_sales_minor, currency),
            "bought": serialize_signed_money(totals.bought_minor, currency),
            "fee": serialize_signed_money(due_minor, currency),
            "paid": serialize_signed_money(paid_minor, currency),
            "owes": serialize_signed_money(due_minor - paid_minor, currency),
            "refund": serialize_signed_money(max(0, shares.get(member_id, 0) - refunded_minor), currency),
            "refunded": serialize_signed_money(refunded_minor, currency),
        }


def _serialize_discrepancy(discrepancy: AccountDiscrepancy, catalog: CatalogReader) -> Json:
    return {
        "month": discrepancy.month,
        "seller": discrepancy.seller.hex(),
        "seller_name": catalog.get_member_name(discrepancy.seller),
        "buyer": discrepancy.buyer.hex(),
        "buyer_name": catalog.get_member_name(discrepancy.buyer),
        "sold": _serialize_sales_total(discrepancy.sold, discrepancy.currency),
        "bought": _serialize_sales_total(discrepancy.bought, discrepancy.currency),
    }


def _serialize_sales_total(total: SalesTotal | None, currency: str) -> Json | None:
    return (
        None
        if total is None or not total.count
        else {"count": total.count, **serialize_signed_money(total.net_minor, currency)}
    )


def _serialize_journal_entry(posted: PostedEntry, catalog: CatalogReader) -> Json:
    entry = posted.entry
    return {
        "what": entry.kind.value,
        "at_ms": entry.at_ms,
        "amount": serialize_signed_money(entry.amount_minor, entry.currency),
        "comes_in": entry.kind in INCOME_KINDS,
        "who": get_payee_name(entry, catalog),
        "by": catalog.get_member_name(posted.treasurer_id),
        "month": entry.month
        if entry.kind in (JournalEntryKind.FEE, JournalEntryKind.PATRONAGE_REFUND, *PASS_THROUGH_KINDS)
        else 0,
        "text": (entry.record or {}).get("description", ""),
        "proposal": None if entry.poll_id is None else entry.poll_id.hex(),
    }
