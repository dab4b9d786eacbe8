"""Template filters for the treasury: localized journal entry labels and the monthly bar chart."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from coopnode.common import i18n
from coopnode.common.i18n import format_month
from coopnode.common.schemas import Json
from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.shop.treasury.rpc_schemas import TAX_PAYMENT, TreasuryMonthView

_ = i18n._
WIDTH = 1_000
HEIGHT = 100


def format_entry_kind(kind: str) -> str:
    """Return the label for a kind of entry in the accounting journal."""
    if kind == TAX_PAYMENT:
        return _("Tax payment")
    labels = {
        JournalEntryKind.FEE: _("Fee"),
        JournalEntryKind.FEE_REFUND: _("Fee refund"),
        JournalEntryKind.CONTRIBUTION: _("Contribution"),
        JournalEntryKind.REBATE: _("Supplier rebate"),
        JournalEntryKind.EXPENSE: _("Expense"),
        JournalEntryKind.PATRONAGE_REFUND: _("Patronage refund"),
        JournalEntryKind.PAYMENT: _("Statement payment"),
        JournalEntryKind.PAYOUT: _("Statement payout"),
        JournalEntryKind.SHARE_PAYMENT: _("Share payment"),
        JournalEntryKind.SHARE_REPAYMENT: _("Share repayment"),
    }
    return labels[JournalEntryKind(kind)]


def build_monthly_chart(months: Sequence[TreasuryMonthView], line_minor: int) -> Json:
    """Lay out monthly income and expenses as a `WIDTH` by `HEIGHT` bar chart with a horizontal line at `line_minor`."""
    max_minor = max(1, line_minor, *(max(month.income.minor, month.expenses.minor) for month in months))
    slot_width = WIDTH // max(1, len(months))
    bars = []
    for month_index, month in enumerate(months):
        for series_index, (series, amount) in enumerate((("income", month.income), ("expenses", month.expenses))):
            height = -(-HEIGHT * amount.minor // max_minor)
            x = month_index * slot_width + slot_width * (1 + 4 * series_index) // 10
            bars.append({"series": series, "x": x, "y": HEIGHT - height, "height": height})
    line_y = HEIGHT - HEIGHT * line_minor // max_minor
    return {"bars": bars, "bar_width": slot_width * 4 // 10, "line_y": line_y, "max_minor": max_minor}


FILTERS: dict[str, Callable[..., Any]] = {
    "monthly_chart": build_monthly_chart,
    "journal_entry_kind": format_entry_kind,
    "year_month": format_month,
}
