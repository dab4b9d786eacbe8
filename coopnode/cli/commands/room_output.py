"""Terminal rendering of a goal room.

The IDs of the room's items, such as tasks and scenarios, are shown as the shortest prefix that is unique in the room.
Commands accept these prefixes.
"""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from coopnode.cli import output
from coopnode.goal_rooms.schemas import (
    GoalOutcomeSchema,
    RoomItemView,
    RoomResponse,
    RoomScenarioSchema,
    RoomTaskSchema,
    RoomTermsSchema,
    TrackedMetricSchema,
)

MIN_KEY_LENGTH = 4
"""Minimum length of an item key prefix, as displayed or typed."""
DEFAULT_MAX_MESSAGES = 20
"""Number of recent messages printed by default."""
PENDING_MESSAGES = {
    "sign": "approve or decline the goal and metrics (`coopnode room agree`)",
    "commitment": "confirm a commitment (`coopnode room commitment accept`)",
    "renewal": "decide on a renewal (`coopnode room renewal decide`)",
}
_RESULT_LABELS = {"reached": "reached", "partly": "partly reached", "not_reached": "not reached"}
_RENEWAL_LABELS = {"next_goal": "next goal", "expire": "expires"}


def get_unique_prefix_length(keys: Iterable[str]) -> int:
    """Return the shortest prefix length that distinguishes all *keys*, the IDs of a goal room's items."""
    distinct, length = set(keys), MIN_KEY_LENGTH
    while len({key[:length] for key in distinct}) < len(distinct):
        length += 1
    return length


def format_day(at_ms: int | None) -> str:
    """Format a date as YYYY-MM-DD, or return "" for None."""
    from datetime import UTC, datetime

    if at_ms is None:
        return ""
    try:
        return datetime.fromtimestamp(at_ms / 1_000, UTC).strftime("%Y-%m-%d")
    except (OverflowError, ValueError, OSError):
        return "out of range"


def format_progress(metric: TrackedMetricSchema) -> str:
    """Format how far a goal's metric has moved from its baseline to its target, such as "62 %"."""
    if metric.baseline is None or metric.current is None:
        return ""
    start, target, current = float(metric.baseline), float(metric.target), float(metric.current)
    return "" if start == target else f"{round(100 * (current - start) / (target - start))} %"


class _ItemSummary(NamedTuple):
    """The fields needed to describe a room item, such as a task, in one line."""

    item: RoomItemView
    label: str
    title: str | None
    due_ms: int | None = None
    status: str | None = None
    minutes: int = 0


def _summarize_items(room: RoomResponse) -> list[_ItemSummary]:
    return [
        *(_ItemSummary(item, "Scenario", item.name) for item in room.scenarios),
        *(_ItemSummary(item, "Task", item.title, item.due_ms, item.status) for item in room.tasks),
        *(_ItemSummary(item, "Commitment", item.text, item.due_ms) for item in room.commitments),
        *(_ItemSummary(item, "Issue", item.text, item.due_ms, item.status) for item in room.issues),
        *(_ItemSummary(item, "Offer", item.text, item.expires_ms) for item in room.offers),
        *(_ItemSummary(item, "Order", item.title, status=item.status) for item in room.orders),
        *(_ItemSummary(item, "Renewal", item.title, item.expires_ms) for item in room.renewals),
        *(_ItemSummary(item, "Hours", item.text, minutes=item.minutes) for item in room.time_entries),
    ]


class RoomPrinter:
    """Prints a goal room, as returned by the node, to the terminal."""

    def __init__(self, room: RoomResponse) -> None:
        self._room = room
        self._items = {summary.item.key: summary for summary in _summarize_items(room)}
        self._key_length = get_unique_prefix_length([*self._items, *(terms.proposal for terms in room.proposals)])

    def shorten_key(self, key: str) -> str:
        """Shorten the ID of a goal room item to a prefix that is unique in the room."""
        return key[: self._key_length]

    def format_item(self, key: str | None) -> str:
        """Describe a room item, such as a task, in one line with its assignee and due date."""
        if key is None or key not in self._items:
            return "The item was removed and remains in the history."
        summary = self._items[key]
        details = [
            f"{summary.minutes / 60:.2f} h" if summary.minutes else "",
            summary.item.assignee,
            f"until {format_day(summary.due_ms)}" if summary.due_ms else "",
            "" if summary.status == "open" else summary.status,
        ]
        heading = f"{summary.label} {self.shorten_key(key)}: {' '.join((summary.title or '').split())}"
        return ", ".join([heading.rstrip(": "), *filter(None, details)])

    def format_participants(self) -> str:
        """List the goal room's current participants."""
        return (
            f"Participants in {self._room.title}: "
            f"{_join_names(participant.name for participant in self._room.participants if participant.is_active)}."
        )

    def print(self, max_messages: int = DEFAULT_MAX_MESSAGES) -> None:
        """Print the whole goal room."""
        self._print_header()
        self._print_goal()
        self._print_proposals()
        self._print_scenarios()
        self._print_plan()
        self._print_follow_up()
        self._print_messages(max_messages)
        self._print_participants()
        self._print_conflicts()

    # Sections

    def _print_header(self) -> None:
        room = self._room
        output.print_line(f"{room.title} (room {room.room[:8]}), opened on {format_day(room.created_ms)}")
        if room.outcome:
            output.print_line(f"Closed on {format_day(room.outcome.at_ms)}: {self._format_outcome(room.outcome)}")
        if not room.is_active:
            output.print_line("You are no longer in this room. It is shown as it was when you left.")
        else:
            for kind in room.pending_actions:
                output.print_line(f"Action needed: {PENDING_MESSAGES.get(kind, kind)}.")
            if room.due_ms and not room.outcome:
                output.print_line(f"Next due date: {format_day(room.due_ms)}.")
        if room.unreachable_members:
            output.print_line(f"Not yet delivered to: {', '.join(room.unreachable_members)}. Your node keeps retrying.")

    def _format_outcome(self, outcome: GoalOutcomeSchema) -> str:
        return f"{_RESULT_LABELS.get(outcome.result, outcome.result)}. {outcome.reason}"

    def _print_goal(self) -> None:
        for item in self._room.past_outcomes:
            output.print_line(f"Previous goal: {item.title}, {self._format_outcome(item)}")
        terms = self._room.terms
        _print_heading("Goal")
        if terms is None:
            output.print_line("No goal has been agreed yet.")
            return
        _print_terms(terms)
        output.print_line(f"Signed by {', '.join(item.name for item in terms.signatures)}.")
        rows = [
            (
                item.name,
                item.unit,
                item.baseline,
                item.target,
                format_day(item.due_ms),
                item.current,
                format_progress(item),
                item.method,
            )
            for item in self._room.metrics
        ]
        if rows:
            output.print_table(("metric", "unit", ">baseline", ">target", "due", ">current", ">done", "notes"), rows)

    def _print_proposals(self) -> None:
        for proposal in self._room.proposals:
            _print_heading(
                f"Proposal {self.shorten_key(proposal.proposal)} by {proposal.author}, {format_day(proposal.at_ms)}"
            )
            if proposal.reason:
                _print_text("Reason", proposal.reason)
            _print_terms(proposal)
            rows = [
                (
                    metric.name,
                    metric.unit,
                    metric.baseline,
                    metric.target,
                    format_day(metric.due_ms),
                    metric.method,
                )
                for metric in proposal.metrics
            ]
            if rows:
                output.print_table(("metric", "unit", ">baseline", ">target", "due", "notes"), rows)
            output.print_line(
                f"Signed by {_join_names(signature.name for signature in proposal.signatures)}; missing: "
                f"{_join_names(proposal.pending_signers)}."
            )

    def _print_scenarios(self) -> None:
        scenarios = self._room.scenarios
        if scenarios:
            _print_heading("Scenarios")
        for item in scenarios:
            reason = f": {item.reason}" if item.reason else ""
            output.print_line(f"{self.shorten_key(item.key)}  {item.name}{f' (chosen{reason})' if item.chosen else ''}")
            if item.text:
                _print_text("", item.text)
            print_scenario(item)
        if len(scenarios) > 1:
            names = dict.fromkeys(row.name for item in scenarios for row in item.rows)
            likely_values = [
                {row.name: "?" if row.error_message else row.likely for row in item.rows} for item in scenarios
            ]
            output.print_line("Comparison of likely values:")
            rows = [(name, *(item.get(name) for item in likely_values)) for name in names]
            output.print_table(("", *(f">{item.name}" for item in scenarios)), rows)

    def _print_plan(self) -> None:
        room = self._room
        tasks = [
            (
                self.shorten_key(item.key),
                item.title,
                item.assignee,
                format_day(item.due_ms),
                self._format_task_state(item),
            )
            for item in room.tasks
        ]
        _print_section("Plan", ("key", "task", "assignee", "due", "status"), tasks)
        for item in room.tasks:
            for label, lines in (("supplies", item.supplies), ("evidence", "\n".join(item.evidence))):
                if lines:
                    _print_text(f"{self.shorten_key(item.key)} {label}", lines)
        commitments = [
            (
                self.shorten_key(item.key),
                " ".join(item.text.split()),
                item.assignee,
                format_day(item.due_ms),
                f"{item.response or 'pending'}{': ' if item.reason else ''}{item.reason}",
            )
            for item in room.commitments
        ]
        _print_section("Commitments", ("key", "commitment", "assignee", "due", "response"), commitments)
        offers = [
            (
                self.shorten_key(item.key),
                item.author,
                " ".join(item.text.split()),
                item.price,
                format_day(item.expires_ms),
            )
            for item in room.offers
        ]
        _print_section("Offers", ("key", "author", "offer", "price", "expires"), offers)
        orders = [
            (
                self.shorten_key(item.key),
                item.title,
                item.seller,
                item.number,
                item.status,
                item.total and item.total.text,
            )
            for item in room.orders
        ]
        _print_section("Orders", ("key", "order", "seller", "number", "status", ">total"), orders)

    @staticmethod
    def _format_task_state(task: RoomTaskSchema) -> str:
        blockers = f"waits for {_join_names(item.title for item in task.depends_on)}" if task.is_blocked else ""
        marks = ("late" if task.is_overdue else "", blockers, "milestone" if task.milestone else "")
        return ", ".join([task.status, *filter(None, marks)])

    def _print_follow_up(self) -> None:
        room = self._room
        issues = [
            (
                self.shorten_key(item.key),
                " ".join(item.text.split()),
                item.assignee,
                format_day(item.due_ms),
                item.status or "open",
                " ".join((item.resolution or "").split()),
            )
            for item in room.issues
        ]
        _print_section("Issues", ("key", "issue", "assignee", "due", "status", "resolution"), issues)
        renewals = [
            (
                self.shorten_key(item.key),
                item.title,
                item.assignee,
                format_day(item.expires_ms),
                _RENEWAL_LABELS.get(item.decision or "", ""),
            )
            for item in room.renewals
        ]
        _print_section("Renewals", ("key", "title", "assignee", "expires", "decision"), renewals)
        hours = [
            (
                self.shorten_key(item.key),
                format_day(item.date_ms),
                item.assignee,
                f"{item.minutes / 60:.2f}",
                item.text,
            )
            for item in room.time_entries
        ]
        _print_section("Support hours", ("key", "date", "assignee", ">hours", "description"), hours)

    def _print_messages(self, limit: int) -> None:
        messages = self._room.messages
        if messages and limit:
            _print_heading("Messages" if len(messages) <= limit else f"Messages (last {limit} of {len(messages)})")
            for message in messages[-limit:]:
                about = f" (about {self.shorten_key(message.item)})" if message.item else ""
                _print_text(f"{output.format_time(message.at_ms)[:16]} {message.author}{about}", message.text)

    def _print_participants(self) -> None:
        rows = [
            (
                f"{participant.name}{' (you)' if participant.is_me else ''}",
                participant.role,
                f"guest of {participant.member_name}" if participant.is_guest else participant.member[:12],
                ""
                if participant.is_active
                else f"left{': ' if participant.leave_reason else ''}{participant.leave_reason}",
            )
            for participant in self._room.participants
        ]
        _print_section("Participants", ("name", "role", "id", ""), rows)

    def _print_conflicts(self) -> None:
        """Print the goal room's conflicting edits and the changes that were rejected."""
        if any(summary.item.conflicts for summary in self._items.values()):
            _print_heading("Conflicting edits")
        for key, summary in self._items.items():
            for edit in summary.item.conflicts:
                location = f"{self.shorten_key(key)} ({' '.join((summary.title or '').split())[:40]})"
                value = edit.value
                if edit.field.endswith("_ms") and not isinstance(value, str):
                    value = format_day(value)
                description = f"{edit.author} wrote '{value}' for '{_get_field_label(edit.field)}'"
                output.print_line(f"{location}: {description}. To use that value, enter it again.")
        if self._room.rejected_changes:
            _print_heading("Rejected entries")
        for item in self._room.rejected_changes:
            output.print_line(f"Entry by {item.author} on {format_day(item.at_ms)}: {item.reason}.")


# Helpers


def print_scenario(scenario: RoomScenarioSchema) -> None:
    """Print the estimated costs and benefits of a scenario in a goal room, as a table."""
    rows = [
        (
            row.name,
            row.low,
            row.likely,
            row.high,
            row.error_message or (row.source if row.is_formula else ""),
        )
        for row in scenario.rows
    ]
    if rows:
        output.print_table(("", ">low", ">likely", ">high", "notes"), rows)


def _print_heading(text: str) -> None:
    output.print_line()
    output.print_line(f"== {text}")


def _print_section(name: str, columns: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
    if rows:
        _print_heading(name)
        output.print_table(columns, rows)


def _print_text(name: str, text: str) -> None:
    """Print multi-line user text, indented so that it cannot pass for program output."""
    prefix = f"{name}: " if name else "      "
    output.print_line(prefix + textwrap.indent(text, "      ").lstrip(), multiline=True)


def _join_names(names: Iterable[str]) -> str:
    return ", ".join(names) or "nobody"


def _get_field_label(field: str) -> str:
    return field.removeprefix("= ") if field.startswith("= ") else field.removesuffix("_ms")


def _print_terms(terms: RoomTermsSchema) -> None:
    """Print a goal room's goal, problem statement, constraints and budget."""
    _print_text("Goal", terms.goal)
    for label, text in (("Problem", terms.problem), ("Constraints", terms.constraints)):
        if text:
            _print_text(label, text)
    if terms.budget:
        output.print_line(f"Budget: {terms.budget.text}")
