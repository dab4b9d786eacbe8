"""Template filters for the treasury: localized journal entry labels and the monthly bar chart."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from coopnode.common import i18n
from coopnode.common.schemas import Json
from coopnode.protocol.treasury.journal import JournalEntryKind

_ = i18n._
WIDTH, HEIGHT = 1_000, 100
SIDES = ("came_in", "went_out")


def format_entry_kind(kind: str) -> str:
    """Return the label for a kind of journal entry."""
    labels = {
        JournalEntryKind.FEE: _("Fee"),
        JournalEntryKind.CONTRIBUTION: _("Contribution"),
        JournalEntryKind.REBATE: _("Supplier rebate"),
        JournalEntryKind.EXPENSE: _("Expense"),
        JournalEntryKind.PATRONAGE_REFUND: _("Patronage refund"),
        JournalEntryKind.PAYMENT: _("Statement payment"),
        JournalEntryKind.PAYOUT: _("Statement payout"),
    }
    return labels[JournalEntryKind(kind)]


def build_monthly_chart(months: Sequence[Json], line_minor: int) -> Json:
    """Lay out monthly income and expenses as bars in a `WIDTH` by `HEIGHT` box, with a reference line."""
    max_minor = max(1, line_minor, *(month[side]["minor"] for month in months for side in SIDES))
    slot_width = WIDTH // max(1, len(months))
    bars = []
    for month_index, month in enumerate(months):
        for side_index, side in enumerate(SIDES):
            height = -(-HEIGHT * month[side]["minor"] // max_minor)
            x = month_index * slot_width + slot_width * (1 + 4 * side_index) // 10
            bars.append({"side": side, "x": x, "y": HEIGHT - height, "high": height})
    line = HEIGHT - HEIGHT * line_minor // max_minor
    return {"bars": bars, "wide": slot_width * 4 // 10, "line": line, "greatest": max_minor}


FILTERS: dict[str, Callable[..., Any]] = {"bars": build_monthly_chart, "booked": format_entry_kind}
