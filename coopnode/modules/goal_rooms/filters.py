"""Template filters for goal rooms: labels, progress charts and scenario comparisons.

A date entered by a user is the same calendar day for everyone, so unlike timestamps it is never converted to the
viewer's time zone.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

from coopnode.common import i18n
from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms.notifications import RoomNotificationKind
from coopnode.modules.goal_rooms.open_items import PendingRoomAction
from coopnode.modules.goal_rooms.schemas import RoomParticipantSchema, RoomScenarioSchema, TrackedMetricSchema
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.goal_rooms.changes import GoalResult, RoomRole
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.orders import descriptions as order_descriptions
from coopnode.shop.orders.offer_forms import format_number_input

_ = i18n._
WIDTH = 1_000
HEIGHT = 100
PADDING = 8


# Labels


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
        RoomRole.COLLEAGUE: _("colleague"),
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
        PendingRoomAction.HANDOVER: _("Acknowledge hand-over"),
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
        RoomNotificationKind.OFFER: _("new or updated offer"),
        RoomNotificationKind.FILE: _("new file"),
        RoomNotificationKind.HANDOVER: _("hand-over to you"),
        RoomNotificationKind.ACKNOWLEDGED: _("hand-over acknowledged"),
        RoomNotificationKind.COMMENTED: _("new messages"),
        RoomNotificationKind.CLOSED: _("closed by the buyer"),
        RoomNotificationKind.TESTIMONIAL: _("new testimonial from the buyer"),
        RoomNotificationKind.DUE: _("an item is due"),
        RoomNotificationKind.LINK: _("new private link"),
    }
    return labels.get(RoomNotificationKind(value), value)


def format_order_status(value: str) -> str:
    """Return the label for an order status. Unknown statuses are returned unchanged."""
    if value == OrderStatus.REQUESTED:
        return order_descriptions.get_status_label("order_pending")
    return order_descriptions.get_status_label(value) if value in set(OrderStatus) else value


def format_verdict(value: str) -> str:
    """Return the label for how a scenario compares with the goal."""
    return {
        "certain": _("reaches the goal"),
        "likely": _("probably reaches the goal"),
        "possible": _("reaches the goal only in the best case"),
        "missed": _("does not reach the goal"),
        "unknown": _("no line to compare with the goal"),
    }[value]


def list_participant_options(participants: Iterable[RoomParticipantSchema]) -> list[tuple[str, str]]:
    """Return (party, name) for a select field."""
    return [(participant.party, participant.name) for participant in participants]


def format_figure(value: str) -> str:
    """Format a computed number, rounded to two decimals if its magnitude is at least 1."""
    rounded = f"{float(value):.2f}".rstrip("0").rstrip(".") if "." in value and abs(float(value)) >= 1 else value
    return i18n.format_decimal(rounded)


# Progress charts


def build_progress_chart(metric: TrackedMetricSchema, created_at_ms: int) -> Json:
    """Return a goal room metric's progress in percent (or None) and SVG paths for its planned and actual values."""
    points = [(reading.date_ms, float(reading.value)) for reading in metric.readings]
    target = float(metric.target)
    if metric.baseline is not None:
        baseline = float(metric.baseline)
    elif points:
        baseline = points[0][1]
    else:
        baseline = target
    current = points[-1][1] if points else baseline
    percent = (
        None if baseline == target else round(max(0.0, min(1.0, (current - baseline) / (target - baseline))) * 100)
    )
    start_ms = min([created_at_ms, *(at_ms for at_ms, _value in points)])
    end_ms = max([metric.due_ms or 0, start_ms + DAY_MS, *(at_ms for at_ms, _value in points)])
    values = [baseline, target, *(value for _at_ms, value in points)]
    lowest = min(values)
    highest = max(values)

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


def build_goal_charts(scenarios: Sequence[RoomScenarioSchema]) -> list[Json]:
    """Lay out one bar chart per metric, with each scenario's likely value and range, and the position of the target."""
    charts = []
    for comparisons in zip(*(scenario.comparisons for scenario in scenarios), strict=True):
        rows = [
            (scenario.name, (row.low or "0", row.likely or "0", row.high or "0"))
            for scenario, comparison in zip(scenarios, comparisons, strict=True)
            if (row := comparison.row) is not None
        ]
        if rows:
            charts.append({"metric": comparisons[0].metric, **_build_bars(rows, comparisons[0].target)})
    return charts


def _build_bars(rows: Sequence[tuple[str, tuple[str, str, str]]], target: str) -> Json:
    values = [Decimal(text) for text in ("0", target, *(text for _name, figures in rows for text in figures))]
    lowest = min(values)
    extent = (max(values) - min(values)) or 1

    def to_x(text: str) -> int:
        return round((WIDTH - PADDING) * (Decimal(text) - lowest) / extent)

    def span(start: str, end: str) -> Json:
        return {"x": min(to_x(start), to_x(end)), "width": max(4, abs(to_x(end) - to_x(start)))}

    bars = [
        {"name": name, "likely": likely, "bar": span("0", likely), "range": span(low, high)}
        for name, (low, likely, high) in rows
    ]
    return {"target": target, "goal_x": to_x(target), "bars": bars}


FILTERS: dict[str, Callable[..., Any]] = {
    "progress_chart": build_progress_chart,
    "goal_charts": build_goal_charts,
    "number_input": format_number_input,
    "participant_options": list_participant_options,
    "room_verdict": format_verdict,
    "figure": format_figure,
    "room_update": format_update,
    "room_order_status": format_order_status,
    "room_result": format_result,
    "room_role": format_role,
    "room_pending_action": format_pending_action,
    "date_input": format_date_input,
}
