"""Template filters for goal rooms: labels, progress charts and scenario comparisons.

A date entered by a user is the same calendar day for everyone, so unlike timestamps it is never converted to the
viewer's time zone.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from coopnode.common import i18n
from coopnode.common.schemas import Json
from coopnode.goal_rooms.notifications import PendingRoomAction, RoomNotificationKind
from coopnode.goal_rooms.schemas import ScenarioRowSchema, TrackedMetricSchema
from coopnode.protocol.goal_rooms.changes import GoalResult, RoomRole
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.sales.orders import descriptions as order_descriptions

_ = i18n._
WIDTH, HEIGHT, PADDING = 1_000, 100, 8
DAY_MS = 86_400_000
MAX_CHARTED_ROWS = 4
"""Only the last scenario rows are charted, since results usually come last."""


# Labels


def format_date(time_ms: int) -> str:
    """Format a user-entered date: "14 Mar 2027"."""
    return i18n.format_date(time_ms)


def format_date_input(time_ms: int | None) -> str:
    """Format a date for a date input: "2027-03-14", or "" for None."""
    try:
        return "" if time_ms is None else f"{datetime.fromtimestamp(time_ms / 1000, UTC):%Y-%m-%d}"
    except (OverflowError, ValueError, OSError):
        return ""


def format_role(value: str) -> str:
    """Return the label for a goal room participant's role."""
    labels = {
        RoomRole.BUYER: _("buyer"),
        RoomRole.SELLER: _("seller"),
        RoomRole.EXPERT: _("expert"),
        RoomRole.PARTNER: _("partner"),
    }
    return labels[RoomRole(value)]


def format_result(value: str) -> str:
    """Return the label for the outcome of a goal room's goal."""
    labels = {
        GoalResult.REACHED: _("Goal achieved"),
        GoalResult.PARTLY: _("Goal partly achieved"),
        GoalResult.NOT_REACHED: _("Goal not achieved"),
    }
    return labels[GoalResult(value)]


def format_pending_action(value: str) -> str:
    """Return the label for an action that a goal room is waiting for, such as approving the goal."""
    labels = {
        PendingRoomAction.SIGN: _("Approve the goal"),
        PendingRoomAction.COMMITMENT: _("Accept a commitment"),
        PendingRoomAction.RENEWAL: _("Decide on renewal"),
    }
    return labels.get(PendingRoomAction(value), value)


def format_update(value: str) -> str:
    """Return the label for a kind of goal room notification."""
    labels = {
        RoomNotificationKind.INVITED: _("you were invited"),
        RoomNotificationKind.REMOVED: _("you were removed"),
        RoomNotificationKind.PROPOSED: _("new proposal"),
        RoomNotificationKind.APPROVED: _("everyone has approved the goal"),
        RoomNotificationKind.COMMITMENT: _("new commitment for you"),
        RoomNotificationKind.TASK: _("new task for you"),
        RoomNotificationKind.ISSUE: _("issue reported"),
        RoomNotificationKind.ORDER: _("new order"),
        RoomNotificationKind.COMMENTED: _("new messages"),
        RoomNotificationKind.CLOSED: _("closed by the buyer"),
        RoomNotificationKind.TESTIMONIAL: _("new testimonial from the buyer"),
        RoomNotificationKind.DUE: _("an item is due"),
        RoomNotificationKind.EXPIRING: _("an item expires soon"),
        RoomNotificationKind.LINK: _("new private link"),
    }
    return labels.get(RoomNotificationKind(value), value)


def format_order_status(value: str) -> str:
    """Return the label for an order status. Unknown statuses are returned unchanged."""
    return order_descriptions.get_status_label(value) if value in set(OrderStatus) else value


def format_hours(minutes: int) -> str:
    """Format minutes as hours: "1.5"."""
    return i18n.format_scaled(round(minutes * 100 / 60), 2)


def format_figure(value: str) -> str:
    """Format a computed number, rounded to two decimals if its magnitude is at least 1."""
    rounded = f"{float(value):.2f}".rstrip("0").rstrip(".") if "." in value and abs(float(value)) >= 1 else value
    return i18n.format_decimal(rounded)


def format_range(row: ScenarioRowSchema) -> str:
    """Format the low-to-high range of an estimate in a what-if scenario, or "" if it is a single number."""
    if row.low is None or row.high is None:
        return ""
    bounds = sorted((row.low, row.high), key=float)
    return "" if bounds[0] == bounds[1] else f"{format_figure(bounds[0])} … {format_figure(bounds[1])}"


# Progress charts


def build_progress_chart(metric: TrackedMetricSchema, created_at_ms: int) -> Json:
    """Return a goal room metric's progress in percent (or None) and SVG paths for its planned and actual values."""
    points = [(reading.date_ms or reading.at_ms, float(reading.value)) for reading in metric.readings]
    target = float(metric.target)
    baseline = float(metric.baseline) if metric.baseline is not None else points[0][1] if points else target
    current = points[-1][1] if points else baseline
    percent = (
        None if baseline == target else round(max(0.0, min(1.0, (current - baseline) / (target - baseline))) * 100)
    )
    start_ms = min([created_at_ms, *(at_ms for at_ms, _value in points)])
    end_ms = max([metric.due_ms or 0, start_ms + DAY_MS, *(at_ms for at_ms, _value in points)])
    values = [baseline, target, *(value for _at_ms, value in points)]
    lowest, highest = min(values), max(values)

    def to_xy(time_ms: int, value: float) -> str:
        x = WIDTH * (time_ms - start_ms) / (end_ms - start_ms)
        y = HEIGHT - PADDING - (HEIGHT - 2 * PADDING) * (value - lowest) / ((highest - lowest) or 1)
        return f"{x:.0f} {y:.1f}"

    plan = [to_xy(start_ms, baseline), to_xy(metric.due_ms or end_ms, target)]
    return {
        "percent": percent,
        "plan": "M" + "L".join(plan),
        "line": "M" + "L".join(to_xy(*point) for point in points) if points else "",
        "dots": "".join(f"M{to_xy(*point)}h0" for point in points),
        "start_ms": start_ms,
        "end_ms": end_ms,
    }


# Scenarios


class ComparedRow(NamedTuple):
    """A row in a comparison of what-if scenarios: a name and one cell per scenario (None if it lacks the row)."""

    name: str
    cells: list[ScenarioRowSchema | None]


def compare_scenarios(tables: Iterable[Sequence[ScenarioRowSchema]]) -> list[ComparedRow]:
    """Align the tables of a goal room's what-if scenarios by row name, for a side-by-side comparison."""
    rows_by_scenario = [{row.name.casefold(): row for row in rows} for rows in tables]
    names: dict[str, str] = {}
    for rows_by_name in rows_by_scenario:
        for key, row in rows_by_name.items():
            names.setdefault(key, row.name)
    return [ComparedRow(name, [rows.get(key) for rows in rows_by_scenario]) for key, name in names.items()]


def build_scenario_charts(rows: Sequence[ComparedRow]) -> list[Json]:
    """Lay out bar charts that compare a goal room's what-if scenarios, showing likely values and ranges.

    Only the last `MAX_CHARTED_ROWS` table rows that are computed by a formula are charted.
    """
    computed = [row for row in rows if any(cell and cell.likely is not None and cell.is_formula for cell in row.cells)]
    return [{"name": row.name, "bars": _build_bars(row.cells)} for row in computed[-MAX_CHARTED_ROWS:]]


def _build_bars(cells: Sequence[ScenarioRowSchema | None]) -> list[Json | None]:
    # Halve the values so that the difference between extreme floats does not overflow.
    values = [0.0, *(float(text) / 2 for cell in cells if cell for text in (cell.low, cell.likely, cell.high) if text)]
    lowest, extent = min(values), (max(values) - min(values)) or 1.0

    def span(start: str, end: str) -> Json:
        first, last = sorted(round(WIDTH * ((float(text) / 2 - lowest) / extent)) for text in (start, end))
        return {"x": first, "width": max(4, last - first)}

    return [
        {"likely": cell.likely, "bar": span("0", cell.likely), "range": span(cell.low, cell.high)}
        if cell and cell.low and cell.likely and cell.high
        else None
        for cell in cells
    ]


FILTERS: dict[str, Callable[..., Any]] = {
    "compare_scenarios": compare_scenarios,
    "progress_chart": build_progress_chart,
    "calendar_date": format_date,
    "scenario_charts": build_scenario_charts,
    "figure": format_figure,
    "hours": format_hours,
    "room_update": format_update,
    "room_order_status": format_order_status,
    "room_result": format_result,
    "room_role": format_role,
    "room_pending_action": format_pending_action,
    "value_range": format_range,
    "date_input": format_date_input,
}
