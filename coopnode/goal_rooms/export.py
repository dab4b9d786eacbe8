"""Export of a goal room as Markdown or JSON.

All room content is untrusted. It is escaped and confined, so that no participant can forge a heading, signature or
history line.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import _
from coopnode.common.money import format_minor
from coopnode.core.context import NodeContext
from coopnode.core.rpc import query
from coopnode.goal_rooms import service, views
from coopnode.goal_rooms.parsing import get_item_label
from coopnode.goal_rooms.rpc_schemas import ExportRoom, RoomExport, RoomHistoryEntry
from coopnode.goal_rooms.schemas import (
    GoalMetricSchema,
    MetricReadingSchema,
    RoomItemView,
    RoomResponse,
    RoomScenarioSchema,
    RoomTermsSchema,
    TrackedMetricSchema,
)
from coopnode.protocol.goal_rooms.changes import ROW_PREFIX, ChangeKind
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomHistoryRecord
from coopnode.protocol.messaging import messages
from coopnode.storage import Transaction

EXPORT_FORMATS = ("markdown", "json")
_INLINE_MARKUP = re.compile(r"([\\`*_\[\]<>|~&#$])")
"""Characters with a Markdown meaning anywhere in a line."""
_BLOCK_MARKUP = re.compile(r"([-+=:]|\d{1,9}(?=[.)]))")
"""Line prefixes that start a list, heading or table."""
_ID_FIELDS = frozenset({"thread", "seller", "task", "depends_on", "proposal", "testimonial"})
"""Binary ID fields, which appear in the JSON history but not in Markdown."""
_BIDI_CONTROLS = frozenset("\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069")
_CONTROL_CATEGORIES = frozenset({"Cc", "Cs", "Zl", "Zp"})


def export_room(tx: Transaction, context: NodeContext, request: ExportRoom) -> RoomExport:
    """Return a room with its history, and also as Markdown if that is the requested format."""
    if request.format not in EXPORT_FORMATS:
        raise InvalidInputError("The export format must be one of: {formats}.", formats=", ".join(EXPORT_FORMATS))
    room = service.resolve_room(tx, context, request.room, request.seat).room
    party = messages.make_party_id(context.member_id, request.seat)
    view = views.serialize_room(room, party, CatalogReader(tx, context), context.env.now_ms(), max_chat=None)
    history = list(serialize_history(room))
    return RoomExport(view, history, render_markdown(view, history) if request.format == "markdown" else "")


# History


def serialize_history(room: GoalRoom) -> Iterator[RoomHistoryEntry]:
    """Yield a goal room's changes in order. In each, `old_values` holds the overwritten values."""
    current_values: dict[tuple[bytes, str], Any] = {}
    for record in room.history:
        change = record.change or {}
        old_values = {}
        if change.get("type") == ChangeKind.UPSERT and record.reason is None:
            for name, value in change.get("set", {}).items():
                field_key = change["key"], name
                if field_key in current_values:
                    old_values[name] = _to_json_value(room, name, current_values[field_key])
                current_values[field_key] = value
        yield RoomHistoryEntry(
            entry=record.entry.entry_id.hex(),
            author=_get_participant_name(room, record.entry.author),
            at_ms=record.entry.at_ms,
            is_withheld=record.change is None and record.reason is None,
            change={name: _to_json_value(room, name, value) for name, value in change.items()},
            item_label=_get_changed_item_label(room, record),
            old_values=old_values,
            rejection_reason=record.detail if record.reason is not None else "",
        )


def _get_changed_item_label(room: GoalRoom, record: RoomHistoryRecord) -> str:
    """Return the label of the task or other room item that a change refers to."""
    key = (record.change or {}).get("key")
    item = room.items.get(key) if type(key) is bytes else None
    return "" if item is None else get_item_label(item)


def _get_participant_name(room: GoalRoom, party: bytes) -> str:
    participant = room.participants.get(party)
    return party.hex()[:12] if participant is None else participant.name


def _to_json_value(room: GoalRoom, name: str, value: Any) -> Any:
    """Convert a value for JSON: participant IDs become names, and other bytes become hex."""
    if isinstance(value, bytes):
        return _get_participant_name(room, value) if name in ("party", "assignee") else value.hex()
    if isinstance(value, Mapping):
        return {str(key): _to_json_value(room, str(key), element) for key, element in value.items()}
    if isinstance(value, list | tuple):
        return [_to_json_value(room, name, element) for element in value]
    return value


# Escaping


def escape_inline(value: object) -> str:
    """Collapse text to one line and escape all Markdown and HTML syntax."""
    text = "".join(
        " " if unicodedata.category(char) in _CONTROL_CATEGORIES else char
        for char in str(value)
        if char not in _BIDI_CONTROLS
    )
    return _INLINE_MARKUP.sub(r"\\\1", " ".join(text.split()))


def format_blockquote(text: str) -> Iterator[str]:
    """Yield text as a block quote that it cannot break out of."""
    for raw_line in text.split("\n"):
        line = escape_inline(raw_line)
        match = _BLOCK_MARKUP.match(line)
        if match is not None:
            offset = match.end() if match[0][0].isdigit() else 0
            line = f"{line[:offset]}\\{line[offset:]}"
        yield f"> {line}".rstrip()


def format_date(time_ms: int | None) -> str:
    """Format a date in ISO form, or return "" for None."""
    return _format_time(time_ms, "%Y-%m-%d")


def _format_time(time_ms: int | None, pattern: str = "%Y-%m-%d %H:%M") -> str:
    try:
        return "" if time_ms is None else datetime.fromtimestamp(time_ms / 1000, UTC).strftime(pattern)
    except (OverflowError, ValueError, OSError):
        return _("far in the future")


# Markdown


def render_markdown(view: RoomResponse, history: Sequence[RoomHistoryEntry]) -> str:
    """Render a room view and its history as Markdown."""
    writer = _MarkdownWriter()
    writer.add_heading(1, escape_inline(view.title))
    writer.add_facts((_("Created"), _format_time(view.created_ms)), (_("Viewed by"), view.viewer_name))
    for outcome in filter(None, (view.outcome, *reversed(view.past_outcomes))):
        writer.add_heading(2, _("Outcome"))
        writer.add_facts(
            (_("Result"), _format_result(outcome.result)),
            (_("Date"), _format_time(outcome.at_ms)),
            (_("Goal"), outcome.title),
        )
        writer.add_quote(outcome.reason)
        writer.add_quote(outcome.goal if outcome.goal != outcome.title else "", _("Goal"))
    if view.terms is not None:
        writer.add_heading(2, _("Goal and metrics"))
        _write_proposal(writer, view.terms, view.metrics)
    if view.past_readings:
        writer.add_heading(2, _("Check-ins for earlier goals"))
    _write_readings(writer, view.past_readings)
    for proposal in view.proposals:
        writer.add_heading(2, _("Proposal awaiting approval"))
        _write_proposal(writer, proposal, proposal.metrics)
    _write_scenarios(writer, view.scenarios)
    _write_plan(writer, view)
    _write_follow_up(writer, view)
    writer.add_heading(2, _("Participants"))
    for participant in view.participants:
        state = "" if participant.is_active else _("no longer in the room")
        writer.add_item(
            participant.name,
            (_("Role"), participant.role),
            (_("Member"), participant.member_name),
            ("", state),
            ("", participant.leave_reason),
        )
    writer.add_heading(2, _("Chat"))
    for message in view.messages:
        writer.add_item(message.author, ("", _format_time(message.at_ms)), text=message.text)
    writer.add_heading(2, _("History"))
    writer.add_paragraph(_("All changes, including overwritten and rejected ones."))
    for record in history:
        writer.add_item(record.author, ("", _format_time(record.at_ms)), *_describe_history_record(record))
    return writer.render()


class _MarkdownWriter:
    """Markdown builder that escapes untrusted text in name-value lines, list items, quotes and tables."""

    def __init__(self) -> None:
        self._lines: list[str] = []

    def add_heading(self, level: int, text: str) -> None:
        """Add a heading. *text* must be trusted or already escaped."""
        self._lines += ["", f"{'#' * level} {text}", ""]

    def add_paragraph(self, text: str) -> None:
        """Add a paragraph of trusted text."""
        self._lines += [text, ""]

    def add_facts(self, *rows: tuple[str, object]) -> None:
        """Add one line per name and value, skipping empty values."""
        self._lines += [f"- {name}: {escape_inline(value)}" for name, value in rows if value not in (None, "")]
        self._lines.append("")

    def add_quote(self, text: str | None, label: str = "") -> None:
        """Add untrusted text as a block quote."""
        if text:
            self._lines += [*([f"{label}:", ""] if label else ()), *format_blockquote(text), ""]

    def add_item(self, title: object, *details: tuple[str, object], text: str | None = None) -> None:
        """Add a list item with its details."""
        parts = [
            f"{name}: {escape_inline(value)}" if name else escape_inline(value)
            for name, value in details
            if value not in (None, "")
        ]
        self._lines.append(" · ".join([f"- **{escape_inline(title) or '–'}**", *parts]))
        if text:
            self._lines += ["", *(f"  {line}" for line in format_blockquote(text)), ""]

    def add_table(self, columns: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
        """Add a table, unless it has no rows."""
        lines = [f"| {' | '.join('' if cell is None else escape_inline(cell) for cell in row)} |" for row in rows]
        if lines:
            self._lines += [f"| {' | '.join(columns)} |", f"|{'---|' * len(columns)}", *lines, ""]

    def render(self) -> str:
        """Return the document with consecutive blank lines collapsed."""
        return re.sub(r"\n{3,}", "\n\n", "\n".join(self._lines)).strip("\n") + "\n"


def _format_result(result: str) -> str:
    return {"reached": _("reached"), "partly": _("partly reached"), "not_reached": _("not reached")}.get(result, result)


def _write_proposal(writer: _MarkdownWriter, proposal: RoomTermsSchema, metrics: Sequence[GoalMetricSchema]) -> None:
    writer.add_quote(proposal.goal)
    writer.add_quote(proposal.problem, _("Problem"))
    writer.add_quote(proposal.constraints, _("Constraints"))
    writer.add_facts(
        (_("Budget"), proposal.budget and proposal.budget.text),
        (_("Proposed by"), f"{proposal.author}, {_format_time(proposal.at_ms)}"),
        (_("Reason"), proposal.reason),
        *((_("Signed by"), f"{signature.name}, {_format_time(signature.at_ms)}") for signature in proposal.signatures),
        *((_("Not yet approved by"), name) for name in proposal.pending_signers),
        *((_("Declined by"), f"{decline.name}: {decline.reason}") for decline in proposal.declines),
    )
    writer.add_table(
        (_("Metric"), _("Unit"), _("From"), _("To"), _("Due"), _("Current"), _("Measurement method")),
        (
            (
                metric.name,
                metric.unit,
                metric.baseline,
                metric.target,
                format_date(metric.due_ms),
                metric.current if isinstance(metric, TrackedMetricSchema) else None,
                metric.method,
            )
            for metric in metrics
        ),
    )
    tracked = [metric for metric in metrics if isinstance(metric, TrackedMetricSchema)]
    _write_readings(writer, [reading for metric in tracked for reading in metric.readings])


def _write_readings(writer: _MarkdownWriter, readings: Sequence[MetricReadingSchema]) -> None:
    writer.add_table(
        (_("Metric"), _("Date"), _("Measured value"), _("By"), _("Note")),
        (
            (reading.metric, format_date(reading.date_ms or reading.at_ms), reading.value, reading.author, reading.text)
            for reading in readings
        ),
    )


def _write_scenarios(writer: _MarkdownWriter, scenarios: Sequence[RoomScenarioSchema]) -> None:
    if scenarios:
        writer.add_heading(2, _("Scenarios"))
    for scenario in scenarios:
        writer.add_heading(3, escape_inline(scenario.name))
        writer.add_facts(
            (_("Chosen"), (scenario.reason or _("yes")) if scenario.chosen else ""), (_("By"), scenario.author)
        )
        writer.add_quote(scenario.text)
        writer.add_table(
            (_("Row"), _("Formula"), _("Low"), _("Likely"), _("High")),
            ((row.name, row.source, row.low, row.likely, row.high or row.error_message) for row in scenario.rows),
        )


def _write_plan(writer: _MarkdownWriter, view: RoomResponse) -> None:
    """Write tasks, commitments, orders and offers."""
    if view.tasks:
        writer.add_heading(2, _("Plan"))
    for task in view.tasks:
        dependencies = ", ".join(str(prerequisite.title) for prerequisite in task.depends_on)
        writer.add_item(
            task.title,
            ("", _("milestone") if task.milestone else ""),
            *(
                (_("Status"), task.status),
                (_("Assignee"), task.assignee),
                (_("Due"), format_date(task.due_ms)),
                (_("Depends on"), dependencies),
            ),
            *((_("Evidence"), evidence) for evidence in task.evidence),
            *_describe_conflicts(task),
            text=task.text,
        )
        if task.supplies:
            writer.add_quote(task.supplies, _("Items to buy"))
    if view.commitments:
        writer.add_heading(2, _("Commitments"))
    for commitment in view.commitments:
        # The lowercase messages are order statuses, which have another gender in French.
        response = {"accepted": _("Accepted").lower(), "declined": _("Declined").lower()}.get(
            commitment.response or "", _("not answered")
        )
        details: list[tuple[str, object]] = [
            (_("Assignee"), commitment.assignee),
            (_("Due"), format_date(commitment.due_ms)),
            ("", response),
            (_("Reason"), commitment.reason),
        ]
        writer.add_item(commitment.author, *details, *_describe_conflicts(commitment), text=commitment.text)
    if view.orders:
        writer.add_heading(2, _("Orders"))
    titles = {task.key: task.title for task in view.tasks}
    writer.add_table(
        (_("Order"), _("Number"), _("Seller"), _("Status"), _("Total"), _("Task")),
        (
            (
                order.title,
                order.number,
                order.seller,
                order.status,
                order.total and order.total.text,
                titles.get(order.task or ""),
            )
            for order in view.orders
        ),
    )
    if view.offers:
        writer.add_heading(2, _("Offers"))
    for offer in view.offers:
        skus = ", ".join(listing.sku for listing in offer.listings)
        details = [
            (_("Price"), offer.price),
            (_("Valid until"), format_date(offer.expires_ms)),
            (_("Products"), skus),
        ]
        writer.add_item(offer.author, *details, text=offer.text)


def _write_follow_up(writer: _MarkdownWriter, view: RoomResponse) -> None:
    """Write the export's sections on reported issues, contract renewals and logged hours of help."""
    if view.issues:
        writer.add_heading(2, _("Issues"))
    for issue in view.issues:
        status = _("solved") if issue.status == "resolved" else _("open")
        details = (
            ("", status),
            (_("Assignee"), issue.assignee),
            (_("Due"), format_date(issue.due_ms)),
            (_("Resolution"), issue.resolution),
        )
        writer.add_item(issue.author, *details, *_describe_conflicts(issue), text=issue.text)
    if view.renewals:
        writer.add_heading(2, _("Renewals"))
    for renewal in view.renewals:
        decision = {"next_goal": _("becomes the next goal"), "expire": _("not renewed")}.get(renewal.decision or "", "")
        facts = (
            (_("Expires"), format_date(renewal.expires_ms)),
            (_("Provider"), renewal.assignee),
            ("", decision),
            (_("Reason"), renewal.reason),
        )
        writer.add_item(renewal.title, *facts, *_describe_conflicts(renewal), text=renewal.text)
    if view.time_entries:
        writer.add_heading(2, _("Support hours"))
    writer.add_table(
        (_("Date"), _("Name"), _("Hours"), _("Note")),
        (
            (
                format_date(time_entry.date_ms),
                time_entry.assignee,
                f"{time_entry.minutes / 60:.2f}",
                time_entry.text,
            )
            for time_entry in view.time_entries
        ),
    )


def _describe_conflicts(item: RoomItemView) -> Iterator[tuple[str, object]]:
    """Yield a description of each conflicting concurrent edit to a room item."""
    for conflict in item.conflicts:
        yield (
            _("Conflicting edit"),
            f"{conflict.author}: {conflict.field.removeprefix(ROW_PREFIX)} = "
            f"{_format_field(conflict.field, conflict.value)}",
        )


def _format_field(name: str, value: object) -> object:
    return format_date(value) if name.endswith("_ms") and type(value) is int else _format_value(value)


def _format_value(value: object) -> object:
    """Format booleans, maps and lists as readable text."""
    if isinstance(value, bool):
        return _("yes") if value else _("no")
    if isinstance(value, Mapping):
        minor, currency = value.get("budget_minor"), value.get("currency")
        if type(minor) is int and type(currency) is str:
            rest = {name: element for name, element in value.items() if name not in ("budget_minor", "currency")}
            value = {**rest, "budget": format_minor(minor, currency)}
        return ", ".join(f"{name}: {_format_field(name, element)}" for name, element in value.items())
    return "; ".join(str(_format_value(element)) for element in value) if isinstance(value, list) else value


def _describe_history_record(record: RoomHistoryEntry) -> Iterator[tuple[str, object]]:
    """Yield (label, value) pairs that describe one change in a goal room's history.

    A rejected change may be malformed, so no shape is assumed.
    """
    change = record.change
    if record.is_withheld:
        yield "", _("messages from before you joined")
    for name, value in change.items():
        if name in ("set", "add", "remove") and isinstance(value, Mapping):
            for field, new in value.items():
                text = _format_field(field, new)
                if field in record.old_values:
                    before = _format_field(field, record.old_values[field])
                    text = f"{_or_dash(before)} → {_or_dash(text)}"
                if field not in _ID_FIELDS:
                    yield _format_field_name(field if name == "set" else f"{name} {field}"), _or_dash(text)
        elif name in ("type", "key"):
            yield "", value if name == "type" else record.item_label
        elif name not in _ID_FIELDS:
            yield _format_field_name(name), _format_field(name, value)
    if record.rejection_reason:
        yield _("Rejected"), record.rejection_reason


def _or_dash(value: object) -> object:
    return "–" if value in (None, "") else value


def _format_field_name(name: str) -> str:
    """Return a readable label for a field or table row."""
    return escape_inline(name.removeprefix(ROW_PREFIX).removesuffix("_ms").replace("_", " "))


OPERATIONS = (query(ExportRoom, export_room),)
