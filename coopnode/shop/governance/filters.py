"""Template filters for voting rules, vote counts by round and policy history charts."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import Any

from coopnode.common import i18n
from coopnode.common.schemas import Json
from coopnode.node.governance import labels
from coopnode.node.governance.schemas import PolicyHistoryEntrySchema, TallySchema
from coopnode.protocol.governance.tally.support import SUPPORT_ROUND

_ = i18n._
count = i18n.format_integer


def format_ranked_votes(votes_e5: int) -> str:
    """Format a vote count given in units of 1/100,000 of a vote: "4", "3.33"."""
    return i18n.format_scaled(votes_e5 // 1_000, 2)


def format_share(share: tuple[int, int]) -> str:
    """Format a quorum or threshold given as (numerator, denominator): "75 %", "2/3"."""
    return labels.format_share(Fraction(*share))


def build_rounds_table(tally: TallySchema, options: Sequence[str]) -> Json:
    """Return a table with one column per counting round and one row per option.

    Exhausted ranked ballots are in the last row.
    """
    columns = []
    cells = []
    for kind, affected, _chosen, counts in tally.rounds or ():
        if kind == SUPPORT_ROUND:
            support = [[count(total) for total in part] for part in (counts[: len(options)], counts[len(options) :])]
            columns += [_("For"), _("Against")]
            cells += [[*column, ""] for column in support]  # The last row is for exhausted ballots.
            continue
        names = ", ".join(options[option] for option in affected)
        columns.append(_format_round(kind, names))
        is_ranked = kind in ("first", "surplus", "excluded")
        totals: Sequence[int | None] = counts
        if kind == "runoff":  # has totals for the two finalists only
            totals = [counts[affected.index(option)] if option in affected else None for option in range(len(options))]
        format_total = format_ranked_votes if is_ranked else count
        cells.append(["" if total is None else format_total(total) for total in totals])
    rows = [
        {"name": name, "cells": [column[index] for column in cells], "chosen": name in (tally.chosen or ())}
        for index, name in enumerate(options)
    ]
    if cells and len(cells[0]) > len(options):
        rows.append({"name": None, "cells": [column[-1] for column in cells], "chosen": False})
    return {"columns": columns, "rows": rows}


def _format_round(kind: str, names: str) -> str:
    headings = {
        "approvals": _("Approvals"),
        "scores": _("Points"),
        "runoff": _("Runoff votes"),
        "first": _("First choices"),
        "surplus": _("Surplus votes for {names} transferred to next choices", names=names),
        "excluded": _("{names} eliminated", names=names),
    }
    return headings.get(kind, kind)


def build_step_chart(history: Sequence[PolicyHistoryEntrySchema], now_ms: int) -> str:
    """Return an SVG path for a value's history as a step chart in a 1000 by 100 box."""
    max_value = max(1, *(int(entry.value) for entry in history))
    first_ms = history[0].since_ms
    span_ms = max(1, now_ms - first_ms)
    path = ""
    for entry in history:
        x = 1000 * (entry.since_ms - first_ms) // span_ms
        y = 100 - 100 * int(entry.value) // max_value
        path += f"H{x}V{y}" if path else f"M0 {y}"
    return f"{path}H1000"


FILTERS: dict[str, Callable[..., Any]] = {
    "share": format_share,
    "rounds_table": build_rounds_table,
    "step_chart": build_step_chart,
}
