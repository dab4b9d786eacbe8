"""Rendering of goal room metrics, scenarios and dates."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from coopnode.modules.goal_rooms import filters as goal_room_filters
from coopnode.modules.goal_rooms import parsing as room_parsing
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.orders.offer_forms import format_number_input
from coopnode.shop.site.filters import FILTERS

pytestmark = pytest.mark.quick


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


def test_scenarios_and_the_target_share_one_scale() -> None:
    row = SimpleNamespace(low="248", likely="496", high="744")
    scenarios: Any = [
        SimpleNamespace(name=name, comparisons=[SimpleNamespace(metric="Revenue", target="992", row=cell)])
        for name, cell in (("Shop", row), ("Empty", None))
    ]
    (chart,) = goal_room_filters.build_goal_charts(scenarios)
    assert chart["goal_x"] == 992
    assert chart["bars"] == [
        {"name": "Shop", "likely": "496", "bar": {"x": 0, "width": 496}, "range": {"x": 248, "width": 496}}
    ]


def test_prefilled_number_is_read_back_unchanged() -> None:
    for value in ("1.125", "-12.5", "1125"):
        assert room_parsing.parse_decimal(format_number_input(value)) == value


def test_figures_are_rounded_to_significant_digits() -> None:
    assert [goal_room_filters.format_figure(text) for text in ("16.2963", "0.00123", "12345", "2.00")] == [
        "16.3",
        "0.00123",
        "12,345",
        "2",
    ]


def test_dates_are_independent_of_time_zone() -> None:
    assert (
        FILTERS["calendar_date"](DAY_MS),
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
