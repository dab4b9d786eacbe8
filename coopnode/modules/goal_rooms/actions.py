"""What participants can do in a goal room: chat, agree on a goal, edit the plan and hand over.

Each action parses its input fields, which `ROOM_ACTIONS` lists, and returns the changes to append to the room.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from msgspec import Struct

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.money import parse_money
from coopnode.modules.goal_rooms import open_items, parsing, participant_names, what_if_tables
from coopnode.modules.goal_rooms.item_access import is_accepted, require_access
from coopnode.modules.goal_rooms.open_items import get_pending_proposals, is_unanswered_by
from coopnode.modules.goal_rooms.parsing import ActionInput, get_line, get_text, require_text, resolve_item
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.goal_rooms.changes import (
    COMMITMENT,
    ITEM_KEY_BYTES,
    READING,
    ROW_PREFIX,
    SCENARIO,
    TASK,
    ChangeKind,
)
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem
from coopnode.protocol.limits import MAX_ROOM_ITEM_FIELDS

ChangeDict = dict[str, Any]
MAX_SCENARIO_ROWS = MAX_ROOM_ITEM_FIELDS - 5
"""Table rows are stored as fields of the scenario, which has five other fields."""
_REASON_REQUIRED = Message("Enter a reason for declining. The other participants will see it.")


class RoomActor(Struct, frozen=True):
    """The participant performing an action, with the room's state and the transaction's outgoing messages."""

    mailbox: MessageBox
    room: GoalRoom
    party: bytes

    @property
    def now_ms(self) -> int:
        """The current time on this node."""
        return self.mailbox.context.env.now_ms()

    def resolve_participant(self, query: str) -> bytes:
        """Return an active participant by ID or shown name. Raises NotFoundError or InvalidInputError."""
        names = participant_names.list_names(self.mailbox.tx, self.mailbox.context, self.room, self.party)
        active = {party: name for party, name in names.items() if self.room.get_active_participant(party)}
        return parsing.resolve_participant(active, query)

    def add_item(self, kind: str, fields: ChangeDict) -> ChangeDict:
        """Return the change that creates an item, leaving out empty fields."""
        key = self.mailbox.context.env.random_bytes(ITEM_KEY_BYTES)
        filled = {name: value for name, value in fields.items() if value not in (None, "")}
        return {"type": ChangeKind.UPSERT, "kind": kind, "key": key, "set": filled}


def edit_item(item: RoomItem, **fields: Any) -> ChangeDict:
    """Return the change that sets fields of an existing item."""
    return {"type": ChangeKind.UPSERT, "kind": item.kind, "key": item.key, "set": fields}


# Chat and participants


def post_message(_: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Post a chat message."""
    return [{"type": ChangeKind.COMMENT, "text": require_text(form, "text", Message("Enter a message."))}]


def remove_participant(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Remove a participant. The open tasks and promises of someone from the actor's own side pass to the actor."""
    party = actor.resolve_participant(require_text(form, "participant", Message("Choose a participant.")))
    if party == actor.room.buyer:
        raise InvalidInputError("The buyer owns the room and cannot be removed.")
    is_own = party != actor.party and actor.room.participants[party].side == actor.party
    removal = {"type": ChangeKind.REMOVE, "party": party, "reason": get_text(form, "reason")}
    return [removal, *(_take_over_items(actor, party) if is_own else ())]


def leave_room(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Leave the room."""
    if actor.party == actor.room.buyer:
        raise InvalidInputError("The buyer cannot leave. Close the room by recording the outcome instead.")
    return [{"type": ChangeKind.LEAVE, "reason": get_text(form, "reason")}]


# Goal


def propose_goal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Propose a goal. An omitted field keeps its last proposed or adopted value; an empty field is cleared."""
    pending = get_pending_proposals(actor.room)
    adopted = actor.room.adopted_proposal
    if pending:
        current = pending[-1].terms
    elif adopted is None or actor.room.outcome:
        current = {}
    else:
        current = adopted.terms
    metrics = current.get("metrics", [])
    terms: ChangeDict = {
        "goal": get_text(form, "goal") or require_text(current, "goal", Message("Enter a goal.")),
        "metrics": parsing.parse_metrics(form, actor.now_ms, metrics) if "metrics" in form else metrics,
    }
    for name in ("problem", "constraints"):
        if value := get_text(form if name in form else current, name):
            terms[name] = value
    if get_text(form, "budget"):
        terms["budget_minor"], terms["currency"] = parse_money(form["budget"], actor.mailbox.context.config.currency)
    elif "budget" not in form and "currency" in current:
        terms |= {name: current[name] for name in ("budget_minor", "currency")}
    if any(proposal.terms == terms for proposal in pending):
        raise InvalidInputError("This has already been proposed. Approve it or propose a change.")
    if not pending and current == terms:
        raise InvalidInputError("This goal has already been agreed.")
    return [{"type": ChangeKind.PROPOSE, "terms": terms, "reason": get_text(form, "reason")}]


def sign_proposal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Agree to a proposed goal."""
    return [{"type": ChangeKind.AGREE, "proposal": _resolve_proposal(actor, form)}]


def decline_proposal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Decline a proposed goal."""
    reason = require_text(form, "reason", _REASON_REQUIRED)
    return [{"type": ChangeKind.DECLINE, "proposal": _resolve_proposal(actor, form), "reason": reason}]


def _resolve_proposal(actor: RoomActor, form: ActionInput) -> bytes:
    """Return the ID of the proposal named in the form, or else of the latest one that the actor has not answered."""
    prefix = get_text(form, "proposal").lower()
    for proposal in reversed(get_pending_proposals(actor.room)):
        if proposal.proposal_id.hex().startswith(prefix) and (prefix or is_unanswered_by(proposal, actor.party)):
            return proposal.proposal_id
    raise InvalidInputError("No proposal is waiting for your response.")


def add_reading(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Record a measurement of a metric, by default for today."""
    metrics = [] if actor.room.adopted_proposal is None else actor.room.adopted_proposal.terms["metrics"]
    if not metrics:
        raise InvalidInputError("No metrics have been agreed yet.")
    query = get_line(form, "metric").casefold()
    matches = [metric for metric in metrics if metric["name"].casefold().startswith(query)]
    matches = [metric for metric in matches if metric["name"].casefold() == query] or matches
    if len(matches) != 1:
        raise InvalidInputError("Choose a metric: {names}.", names=", ".join(metric["name"] for metric in metrics))
    value = require_text(form, "value", Message("Enter the measured value."))
    date_ms = parsing.get_date_ms(form, "date", actor.now_ms, is_past=True)
    fields = {
        "metric": matches[0]["name"],
        "value": parsing.parse_decimal(value, matches[0].get("unit", "")),
        "date_ms": actor.now_ms - actor.now_ms % DAY_MS if date_ms is None else date_ms,
        "text": get_text(form, "text"),
    }
    return [actor.add_item(READING, fields)]


def close_goal(_: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Close the goal as reached, partly or not_reached."""
    reason = require_text(form, "reason", Message("Briefly explain the outcome. It helps everyone next time."))
    result = re.sub("[ -]", "_", get_text(form, "result").lower())
    return [{"type": ChangeKind.CLOSE, "result": result, "reason": reason}]


# Scenarios


def save_scenario(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add or edit a scenario. `table` replaces all "name = value" rows, `rows` only those named ("name =" deletes)."""
    existing = _get_edited_item(actor, form, SCENARIO)
    old_rows = {} if existing is None else existing.rows
    rows = parsing.parse_scenario_table(get_text(form, "table")) if "table" in form else dict(old_rows)
    spellings = {name.casefold(): name for name in rows}
    for name, value in parsing.parse_scenario_table(
        "\n".join(parsing.get_list(form, "rows")), allow_empty=True
    ).items():
        rows[spellings.get(name.casefold(), name)] = value
    table = tuple((name, value) for name, value in rows.items() if value)
    if len(table) > MAX_SCENARIO_ROWS:
        raise InvalidInputError(
            "A scenario can have at most {limit} rows. Split it into several.", limit=MAX_SCENARIO_ROWS
        )
    for (name, _source), result in zip(table, what_if_tables.evaluate_table(table)[0], strict=True):
        if result.error is not None:
            raise InvalidInputError("Row “{name}”: {reason:sentence}", name=truncate_input(name), reason=result.error)
    fields = _get_fields(actor, form, existing, "name", Message("Enter a name for the scenario."))
    change = actor.add_item(SCENARIO, fields) if existing is None else edit_item(existing, **fields)
    # Each row gets its own change: fields within a change are unordered, but rows are ordered.
    row_changes = [
        {**change, "set": {ROW_PREFIX + name: value}}
        for name, value in (dict.fromkeys(old_rows, "") | rows).items()
        if old_rows.get(name, "") != value
    ]
    return _drop_empty_changes([change, *row_changes])


def choose_scenario(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Choose a scenario, replacing any earlier choice."""
    chosen = resolve_item(actor.room, get_text(form, "key"), SCENARIO)
    previous = [other for other in actor.room.iter_goal_items(SCENARIO) if other.get("chosen") and other is not chosen]
    choice = edit_item(chosen, chosen=True, reason=get_text(form, "reason"))
    return [*(edit_item(other, chosen=False) for other in previous), choice]


# Plan and hand-over


def save_task(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a task, or edit one by `key`."""
    return _save_item(actor, form, TASK, "title", Message("Enter a title for the task."))


def save_commitment(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a commitment (a promise), or edit one by `key`. Committing oneself needs no separate acceptance."""
    [change] = _save_item(actor, form, COMMITMENT, "text", Message("Describe what was promised."))
    is_own = change["set"].get("assignee") == actor.party
    return [change, {**change, "set": {"response": "accepted"}}] if is_own else [change]


def answer_commitment(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Accept a commitment, or decline it with a reason if `response` is "declined"."""
    item = resolve_item(actor.room, get_text(form, "key"), COMMITMENT)
    response = get_text(form, "response").lower()
    reason = require_text(form, "reason", _REASON_REQUIRED) if response == "declined" else get_text(form, "reason")
    if is_accepted(item) and reason:
        require_access(actor.room, actor.party, item)
    return [edit_item(item, response=response or "accepted", reason=reason)]


def hand_over(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Hand the customer over to a colleague, with the agreed goal and the promises of the actor's side."""
    room = actor.room
    side = actor.room.participants[actor.party].side
    party = actor.resolve_participant(require_text(form, "participant", Message("Choose a participant.")))
    if room.adopted_proposal is None:
        raise InvalidInputError("Agree on the goal before handing over.")
    own_side = {participant.party for participant in room.participants.values() if participant.side == side}
    promises = [
        [item.get("text"), item.get("due_ms")]
        for item in room.iter_goal_items(COMMITMENT)
        if item.get("assignee") in own_side and is_accepted(item)
    ]
    change = {"party": party, "proposal": room.adopted_proposal.proposal_id, "text": get_text(form, "text")}
    return [{"type": ChangeKind.HANDOVER, "promises": promises, **change}]


def acknowledge_handover(actor: RoomActor, _: ActionInput) -> list[ChangeDict]:
    """Acknowledge the latest hand-over to the actor, and take over its author's open tasks and promises."""
    pending = open_items.get_pending_handovers(actor.room, actor.party)
    if not pending:
        raise InvalidInputError("No hand-over is waiting for you.")
    acknowledgment = {"type": ChangeKind.ACKNOWLEDGE, "handover": pending[-1]}
    return [acknowledgment, *_take_over_items(actor, actor.room.handovers[pending[-1]].author)]


def _take_over_items(actor: RoomActor, party: bytes) -> Iterator[ChangeDict]:
    """Yield the changes that assign another participant's unfinished tasks and commitments to the actor."""
    for item in open_items.iter_unfinished(actor.room):
        if item.get("assignee") == party and actor.room.outcome is None:
            yield edit_item(item, assignee=actor.party)
            if is_accepted(item):
                yield edit_item(item, response="accepted")


def _save_item(actor: RoomActor, form: ActionInput, kind: str, label: str, error_message: Message) -> list[ChangeDict]:
    existing = _get_edited_item(actor, form, kind)
    fields = _get_fields(actor, form, existing, label, error_message)
    return _drop_empty_changes([actor.add_item(kind, fields) if existing is None else edit_item(existing, **fields)])


def _get_fields(
    actor: RoomActor, form: ActionInput, existing: RoomItem | None, label: str, error_message: Message
) -> ChangeDict:
    """Return the submitted fields that differ from the item's, so that concurrent edits to the others are kept."""
    fields: ChangeDict = {"text": get_text(form, "text")} if "text" in form else {}
    if existing is None or label in form:
        text = require_text(form, label, error_message)
        fields[label] = text if label == "text" else " ".join(text.split())
    if "assignee" in form:
        fields["assignee"] = actor.resolve_participant(name) if (name := form["assignee"]) else None
    if "due" in form:
        fields["due_ms"] = parsing.get_date_ms(form, "due", actor.now_ms)
    if get_text(form, "status"):
        fields["status"] = get_text(form, "status").lower()
    old = {} if existing is None else existing.fields
    return {name: value for name, value in fields.items() if (old.get(name) or None) != (value or None)}


def _drop_empty_changes(changes: list[ChangeDict]) -> list[ChangeDict]:
    if not (effective := [change for change in changes if change["set"]]):
        raise InvalidInputError("Nothing has changed.")
    return effective


def _get_edited_item(actor: RoomActor, form: ActionInput, kind: str) -> RoomItem | None:
    """Return the room item that the form's `key` names, or None if the action creates a new one."""
    if not (key := get_text(form, "key")):
        return None
    item = resolve_item(actor.room, key, kind)
    require_access(actor.room, actor.party, item)
    return item
