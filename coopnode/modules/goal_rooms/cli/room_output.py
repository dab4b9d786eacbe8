"""Terminal rendering of a goal room. Commands accept the key prefixes that are shown."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Sequence

from coopnode.common.money import format_tax_rate
from coopnode.common.unit_names import format_with_unit
from coopnode.modules.goal_rooms import schemas
from coopnode.modules.goal_rooms.rpc_schemas import WrittenTestimonial
from coopnode.node.catalog.schemas import TestimonialSchema
from coopnode.node.cli import output

KEY_LENGTH = 8
PENDING_MESSAGES = {
    "sign": "approve or decline the goal (`coopnode room agree`)",
    "commitment": "confirm a commitment (`coopnode room commitment accept`)",
    "handover": "acknowledge a hand-over (`coopnode room acknowledge`)",
}
_VERDICTS = {
    "certain": "reaches the goal",
    "likely": "probably reaches the goal",
    "possible": "reaches the goal only in the best case",
    "missed": "does not reach the goal",
    "unknown": "has no row to compare with the goal",
}


def format_day(at_ms: int | None) -> str:
    """Format an entered date, which is the same in every time zone, as YYYY-MM-DD. Return "" for None."""
    from datetime import UTC, datetime

    try:
        return "" if at_ms is None else datetime.fromtimestamp(at_ms / 1_000, UTC).strftime("%Y-%m-%d")
    except (OverflowError, ValueError, OSError):
        return "out of range"


def format_local_day(at_ms: int) -> str:
    """Return the day of a timestamp in the shop's time zone."""
    return output.format_time(at_ms)[:10]


def print_room(room: schemas.RoomResponse, max_messages: int) -> None:
    """Print the whole goal room."""
    output.print_line(f"{room.title} (room {room.room[:KEY_LENGTH]}), opened on {format_local_day(room.created_ms)}")
    for outcome in filter(None, (*room.earlier_outcomes, room.outcome)):
        label = "Closed" if outcome is room.outcome else f"Earlier goal '{outcome.goal}' closed"
        _print_text(f"{label} on {format_local_day(outcome.at_ms)}, {outcome.result.replace('_', ' ')}", outcome.reason)
    if room.status == "closed":
        output.print_line("Propose a next goal to the same people with `coopnode room propose`.")
    if not room.is_active:
        output.print_line("You are no longer in this room. It is shown as it was when you left.")
    for kind in room.pending_actions:
        output.print_line(f"Action needed: {PENDING_MESSAGES[kind]}.")
    if room.unreachable_members:
        output.print_line(f"Not yet delivered to: {', '.join(room.unreachable_members)}. Your node keeps retrying.")
    steps = [(step.title, "done" if step.is_done else "open", ", ".join(step.waiting_for)) for step in room.steps]
    _print_table("Steps", ("step", "status", "waiting for"), steps)
    for print_section in (
        print_goal,
        print_scenarios,
        print_plan,
        _print_revisions,
        print_offers,
        print_handovers,
        print_participants,
    ):
        print_section(room)
    files = [(file.key[:KEY_LENGTH], file.name, file.size, file.author) for file in room.files]
    _print_table("Files", ("key", "name", ">bytes", "from"), files)
    if room.messages and max_messages:
        _print_heading("Messages")
        for message in room.messages[-max_messages:]:
            _print_text(f"{output.format_time(message.at_ms)[:16]} {message.author}", message.text)
    rejected = [
        (item.author, format_local_day(item.at_ms), item.reason, item.commitment) for item in room.rejected_changes
    ]
    _print_table("Rejected entries", ("author", "date", "reason", "commitment"), rejected)


def print_goal(room: schemas.RoomResponse) -> None:
    """Print the agreed goal with its progress, and the pending proposals."""
    if room.terms is not None:
        _print_terms("Goal", room.terms)
    for metric in room.metrics:
        if metric.current is not None:
            output.print_line(
                f"{metric.name} is now {metric.current}{': target reached' if metric.is_reached else ''}."
            )
    for proposal in room.proposals:
        _print_terms(f"Proposal {proposal.proposal[:KEY_LENGTH]} by {proposal.author}", proposal)
        output.print_line(f"Still waiting for: {', '.join(proposal.pending_signers)}.")


def print_scenarios(room: schemas.RoomResponse, key: str | None = None) -> None:
    """Print the scenarios, or the one with *key*, and how each compares with the goal."""
    for scenario in (scenario for scenario in room.scenarios if key in (None, scenario.key)):
        _print_heading(f"Scenario {scenario.key[:KEY_LENGTH]}: {scenario.name}{' (chosen)' if scenario.chosen else ''}")
        rows = [(row.name, row.low, row.likely, row.high, row.error_message or row.source) for row in scenario.rows]
        output.print_table(("", ">low", ">likely", ">high", "input"), rows)
        if names := ", ".join(row.name for row in scenario.rows if row.is_outer_bound):
            output.print_line(f"Outer bound only, the true range may be narrower: {names}.")
        for comparison in scenario.comparisons:
            output.print_line(f"{comparison.metric}: {_VERDICTS[comparison.verdict]} of {comparison.target}.")


def print_plan(room: schemas.RoomResponse) -> None:
    """Print the tasks and commitments."""
    rows = [_format_plan_row(task, task.title, "overdue" if task.is_overdue else task.status) for task in room.tasks]
    rows += [
        _format_plan_row(item, item.text, f"commitment, {item.response or 'pending'}") for item in room.commitments
    ]
    _print_table("Plan", ("key", "what", "assignee", "due", "status"), rows)


def _print_revisions(room: schemas.RoomResponse) -> None:
    if room.revisions:
        _print_heading("Changed and deleted items")
    for revision in room.revisions:
        verb = "deleted" if revision.is_deletion else "changed"
        label = revision.label or revision.key[:KEY_LENGTH]
        _print_text(f"{format_local_day(revision.at_ms)} {revision.author} {verb} the {revision.kind}", label)
        for name, value in revision.previous.items():
            text = format_day(value) if isinstance(value, int) and name.endswith("_ms") else str(value or "empty")
            _print_text(f"  {name.removesuffix('_ms')} was", text)


def _format_plan_row(
    item: schemas.RoomTaskSchema | schemas.RoomCommitmentSchema, text: str, status: str
) -> tuple[str, ...]:
    return item.key[:KEY_LENGTH], " ".join(text.split()), item.assignee, format_day(item.due_ms), status


def print_offers(room: schemas.RoomResponse) -> None:
    """Print the offers with their lines and the state of their orders."""
    for offer in room.offers:
        rows = [(format_with_unit(line.quantity, line.unit_label), line.title, line.total.text) for line in offer.lines]
        rows += [("", "Shipping", offer.shipping.text)] if offer.shipping else []
        _print_table(
            f"Offer {offer.key[:KEY_LENGTH]} by {offer.author}",
            (">quantity", "item", ">with tax"),
            [*rows, ("", "Total", offer.total.text)],
        )
        for line in offer.lines:
            if line.weight_tolerance_bp:
                _print_text("Final weight", f"{line.title}, up to {format_tax_rate(line.weight_tolerance_bp)}% more")
        _print_text("Fingerprint", offer.fingerprint)
        _print_text("Payment terms", offer.payment_terms)
        _print_text("Delivery day", offer.delivery_date)
        output.print_line(
            f"Order {offer.order_number or 'status'}: {offer.order_status}."
            if offer.order_status
            else f"Valid until {output.format_time(offer.expires_ms)[:16]}."
        )


def print_handovers(room: schemas.RoomResponse) -> None:
    """Print the hand-overs with what they carry."""
    for handover in room.handovers:
        state = "acknowledged" if handover.acknowledged_ms else "not acknowledged"
        _print_heading(f"Hand-over from {handover.author} to {handover.recipient} ({state})")
        _print_text("Goal", handover.goal)
        _print_metrics(handover.metrics)
        for promise in handover.promises:
            _print_text(f"Promised {format_day(promise.due_ms)}".rstrip(), promise.text)
        _print_text("Note", handover.text)


def print_participants(room: schemas.RoomResponse) -> None:
    """Print the participants by side."""
    names = {participant.party: participant.name for participant in room.participants}
    rows = []
    for other in room.participants:
        host = other.member_name if other.is_guest else ""
        rows.append((other.name, other.role if other.is_active else "left", names[other.side], host))
    _print_table("Participants", ("name", "role", "side", "guest of"), rows)


def _print_terms(heading: str, terms: schemas.RoomTermsSchema) -> None:
    _print_heading(heading)
    _print_text("Goal", terms.goal)
    _print_text("Problem", terms.problem)
    _print_text("Constraints", terms.constraints)
    _print_text("Budget", terms.budget.text if terms.budget else "")
    _print_metrics(terms.metrics)
    output.print_line(f"Signed by {', '.join(signature.name for signature in terms.signatures) or 'nobody'}.")


def _print_metrics(metrics: Iterable[schemas.GoalMetricSchema]) -> None:
    if rows := [
        (metric.name, metric.unit, metric.baseline, metric.target, format_day(metric.due_ms)) for metric in metrics
    ]:
        output.print_table(("metric", "unit", ">baseline", ">target", "due"), rows)


def _print_heading(text: str) -> None:
    output.print_line()
    output.print_line(f"== {text}")


def _print_table(heading: str, columns: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
    if rows:
        _print_heading(heading)
        output.print_table(columns, rows)


def _print_text(name: str, text: str) -> None:
    """Print multi-line user text, if any, indented so that it cannot pass for program output."""
    if text:
        output.print_line(f"{name}: {textwrap.indent(text, '      ').lstrip()}", multiline=True)


def print_written_testimonial(response: WrittenTestimonial) -> None:
    """Print who can publish a testimonial that was just written."""
    output.print_line(f"{response.participant} can now publish: {format_testimonial(response.testimonial)}")


def format_testimonial(testimonial: TestimonialSchema) -> str:
    """Return a testimonial's goal and result."""
    return f"'{testimonial.goal}' {testimonial.result.replace('_', ' ')}"
