"""Reconcile all sales reports at once, which a node does month by month."""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.protocol.treasury.refunds import MemberAccounts
from coopnode.protocol.treasury.sales_reports import (
    AccountEntry,
    AccountKey,
    AccountReconciliation,
    MonthlyTotalsRow,
    add_carried_fees,
    compare_accounts,
)
from coopnode.protocol.treasury.statements import MemberStatement, StatementRun, match_reports, sum_trade


def reconcile_accounts(accounts: Mapping[bytes, Mapping[AccountKey, AccountEntry]]) -> AccountReconciliation:
    """Cross-check all members' sales reports and compute the fees due. Pass every month since trading began."""
    return add_carried_fees(compare_accounts(accounts), list_monthly_totals(accounts))


def list_monthly_totals(accounts: MemberAccounts) -> list[MonthlyTotalsRow]:
    months = {account_key.month for entries in accounts.values() for account_key in entries}
    monthly_rows = []
    for month in months:
        monthly_accounts = {
            member_id: {key: entry for key, entry in member_entries.items() if key.month == month}
            for member_id, member_entries in accounts.items()
        }
        monthly_rows += [
            (month, *key, member_totals) for key, member_totals in compare_accounts(monthly_accounts).totals.items()
        ]
    return monthly_rows


def book_fees(accounts: MemberAccounts) -> dict[tuple[bytes, str], MemberStatement]:
    """Return the members' fees as the co-op's books have them."""
    totals = reconcile_accounts(accounts).totals
    return {key: MemberStatement(fee_minor=row.fee_minor) for key, row in totals.items() if row.fee_minor}


def book_trade(
    accounts: MemberAccounts, booked: dict[tuple[bytes, str], MemberStatement], first: int = 0
) -> StatementRun:
    """Add the agreed trade to the *booked* statements, as the co-op's ledger does."""
    lines, discrepancies = match_reports(accounts, first)
    for (member_id, _month, currency), minor in sum_trade(lines).items():
        booked.setdefault((member_id, currency), MemberStatement()).trade_minor += minor
    return StatementRun(booked, tuple(lines), tuple(discrepancies))
