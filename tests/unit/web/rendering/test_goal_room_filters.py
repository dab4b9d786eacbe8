"""Rendering of goal room metrics, scenarios and dates."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from coopnode.goal_rooms import parsing as room_parsing
from coopnode.goal_rooms import what_if_tables
from coopnode.web.rendering import goal_room_filters

DAY_MS = goal_room_filters.DAY_MS


def make_metric(baseline: str | None, target: str, *values: str) -> Any:
    """Return a metric with a reading every ten days and a deadline on day 100."""
    readings = [SimpleNamespace(date_ms=10 * day * DAY_MS, at_ms=0, value=value) for day, value in enumerate(values, 1)]
    return SimpleNamespace(baseline=baseline, target=target, due_ms=100 * DAY_MS, readings=readings)


@pytest.mark.parametrize(
    ("baseline", "target", "values", "percent"),
    [
        ("100", "0", ("75", "50"), 50),
        ("0", "10", ("12",), 100),
        ("0", "10", ("-3",), 0),
        (None, "10", ("5", "6"), 20),
        (None, "10", (), None),
    ],
)
def test_metric_progress_percentage(
    baseline: str | None, target: str, values: tuple[str, ...], percent: int | None
) -> None:
    assert goal_room_filters.build_progress_chart(make_metric(baseline, target, *values), 0)["percent"] == percent


def test_plan_and_readings_share_one_scale() -> None:
    chart = goal_room_filters.build_progress_chart(make_metric("100", "0", "100", "50"), 0)
    assert chart["plan"] == "M0 8.0L1000 92.0"
    assert chart["line"] == "M100 8.0L200 50.0"


def test_scenarios_are_compared_and_charted() -> None:
    tx = ({"price": "10 | 20 | 30", "left": "100 - price"}, {"Price": "40"})
    lines = goal_room_filters.compare_scenarios(map(what_if_tables.evaluate_table, tx))
    assert [line.name for line in lines] == ["price", "left"]
    assert [cell and cell.likely for cell in lines[1].cells] == ["80", None]
    assert lines[1].cells[0] is not None
    assert goal_room_filters.format_range(lines[1].cells[0]) == "70 … 90"
    (chart,) = goal_room_filters.build_scenario_charts(lines)
    assert chart["bars"] == [
        {"likely": "80", "bar": {"x": 0, "width": 889}, "range": {"x": 778, "width": 222}},
        None,
    ]


def test_negative_numbers_are_supported() -> None:
    assert [room_parsing.normalize_decimal(text) for text in ("-5", "\N{MINUS SIGN}1.200,50", "-0", "3")] == [
        "-5",
        "-1200.5",
        "0",
        "3",
    ]
    (row,) = what_if_tables.evaluate_table({"outside": "-10 | -2.5 | 8"})
    assert (row.low, row.likely, row.high) == ("-10", "-2.5", "8")


def test_figures_are_rounded_to_significant_digits() -> None:
    assert [goal_room_filters.format_figure(text) for text in ("16.2963", "0.00123", "12345", "2.00")] == [
        "16.3",
        "0.00123",
        "12,345",
        "2",
    ]


def test_dates_are_independent_of_time_zone() -> None:
    assert (
        goal_room_filters.format_date(DAY_MS),
        goal_room_filters.format_date_input(DAY_MS),
        goal_room_filters.format_date_input(None),
    ) == (
        "2 Jan 1970",
        "1970-01-02",
        "",
    )
    assert goal_room_filters.format_date_input(2**62) == ""


def test_unknown_order_status_is_shown_verbatim() -> None:
    assert (goal_room_filters.format_order_status("shipped"), goal_room_filters.format_order_status("teleported")) == (
        "shipped",
        "teleported",
    )
