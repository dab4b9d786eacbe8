"""Named goal room actions, shared by web forms, the CLI and the API.

Each action parses its input fields and returns a list of changes. Nothing is written here.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.core.context import NodeContext
from coopnode.core.rpc import parse_money
from coopnode.goal_rooms import parsing
from coopnode.goal_rooms.notifications import get_pending_proposals, is_unanswered_by
from coopnode.goal_rooms.parsing import (
    ActionInput,
    diff_fields,
    get_bool,
    get_date_ms,
    get_line,
    get_text,
    require_text,
    resolve_item,
)
from coopnode.protocol.goal_rooms.changes import (
    COMMITMENT,
    DELETED_FIELD,
    ISSUE,
    ITEM_KEY_BYTES,
    OFFER,
    READING,
    ROW_PREFIX,
    SCENARIO,
    TASK,
    TIME_ENTRY,
    ChangeKind,
)
from coopnode.protocol.goal_rooms.models import GoalProposal, GoalRoom, RoomItem
from coopnode.protocol.limits import MAX_ROOM_ITEM_FIELDS
from coopnode.storage import Transaction

ChangeDict = dict[str, Any]


@dataclass(frozen=True, slots=True)
class RoomActor:
    """The participant performing an action, with the room and transaction."""

    tx: Transaction
    context: NodeContext
    room: GoalRoom
    party: bytes

    @property
    def now_ms(self) -> int:
        """The current time on this node."""
        return self.context.env.now_ms()


RoomActionHandler = Callable[[RoomActor, ActionInput], list[ChangeDict]]
ROOM_ACTIONS: dict[str, RoomActionHandler] = {}
ACTION_FIELDS: dict[str, tuple[str, ...]] = {}
"""Accepted input fields, by action name."""
MAX_SCENARIO_ROWS = MAX_ROOM_ITEM_FIELDS - 4
"""A scenario has four other fields."""
MAX_LOGGED_HOURS = 24 * 31
"""Maximum hours of help in one log item."""


def room_action(name: str, *fields: str) -> Callable[[RoomActionHandler], RoomActionHandler]:
    """Register an action and the input fields it accepts."""

    def register(function: RoomActionHandler) -> RoomActionHandler:
        ROOM_ACTIONS[name], ACTION_FIELDS[name] = function, fields
        return function

    return register


def run_action(actor: RoomActor, name: str, form: object) -> list[ChangeDict]:
    """Return the changes for an action and its raw input. Raises InvalidInputError or NotFoundError."""
    if name not in ROOM_ACTIONS:
        raise NotFoundError(
            "Unknown room action '{name}'. Available actions: {room_actions}.",
            name=truncate_input(name),
            room_actions=", ".join(ROOM_ACTIONS),
        )
    return ROOM_ACTIONS[name](actor, parsing.normalize_input(name, ACTION_FIELDS[name], form))


# Chat and participants


@room_action("comment", "text", "item")
def post_message(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Post a chat message: `text`, and optionally `item`, the key of an item."""
    change: ChangeDict = {"type": ChangeKind.COMMENT, "text": require_text(form, "text", "Enter a message.")}
    if get_text(form, "item"):
        change["item"] = _resolve_any_item(actor.room, get_text(form, "item")).key
    return [change]


@room_action("remove_participant", "participant", "reason")
def remove_participant(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Remove a participant: `participant` and `reason`."""
    party = parsing.resolve_participant(actor.room, require_text(form, "participant", "Choose a participant."))
    if party == actor.room.buyer:
        raise InvalidInputError("The buyer owns the room and cannot be removed.")
    return [{"type": ChangeKind.REMOVE, "party": party, "reason": get_text(form, "reason")}]


@room_action("leave", "reason")
def leave_room(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Leave the room: `reason`."""
    if actor.party == actor.room.buyer:
        raise InvalidInputError("The buyer cannot leave. Close the room by recording the outcome instead.")
    return [{"type": ChangeKind.LEAVE, "reason": get_text(form, "reason")}]


# Goal and metrics


@room_action("propose", "goal", "problem", "constraints", "budget", "metrics", "reason")
def propose_goal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Propose a goal: `goal`, `problem`, `constraints`, `budget`, `metrics` and `reason`.

    An omitted field keeps its last proposed or adopted value; an empty field is cleared.
    """
    pending, adopted = get_pending_proposals(actor.room), actor.room.adopted_proposal
    current = pending[-1].terms if pending else {} if adopted is None else adopted.terms
    terms: ChangeDict = {
        "goal": get_text(form, "goal") or require_text(current, "goal", "Enter a goal."),
        "metrics": parsing.parse_metrics(form["metrics"]) if "metrics" in form else current.get("metrics", []),
    }
    for name in ("problem", "constraints"):
        value = get_text(form if name in form else current, name)
        if value:
            terms[name] = value
    if get_text(form, "budget"):
        terms["budget_minor"], terms["currency"] = parse_money(parsing.normalize_money(get_text(form, "budget")))
    elif "budget" not in form and "currency" in current:
        terms |= {name: current[name] for name in ("budget_minor", "currency")}
    if any(proposal.terms == terms for proposal in pending):
        raise InvalidInputError("This has already been proposed. Sign it or make a change.")
    if not pending and current == terms:
        raise InvalidInputError("This goal has already been agreed.")
    return [{"type": ChangeKind.PROPOSE, "terms": terms, **_get_reason_field(form)}]


@room_action("agree", "proposal")
def sign_proposal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Sign the `proposal` with the given ID, or the one awaiting this participant."""
    return [{"type": ChangeKind.AGREE, "proposal": _resolve_proposal(actor, form).proposal_id}]


@room_action("decline", "reason", "proposal")
def decline_proposal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Decline a proposal, giving a reason in `reason`."""
    reason = require_text(form, "reason", "Enter a reason for declining. The other participants will see it.")
    return [{"type": ChangeKind.DECLINE, "proposal": _resolve_proposal(actor, form).proposal_id, "reason": reason}]


def _resolve_proposal(actor: RoomActor, form: ActionInput) -> GoalProposal:
    """Return the named proposal, or else the latest one this participant has not answered."""
    id_prefix, pending = get_text(form, "proposal").lower(), get_pending_proposals(actor.room)
    if id_prefix:
        pending = [proposal for proposal in pending if proposal.proposal_id.hex().startswith(id_prefix)]
    else:
        pending = [proposal for proposal in pending if is_unanswered_by(proposal, actor.party)]
    if not pending:
        raise InvalidInputError("No proposal is waiting for your response.")
    return pending[-1]


# Scenarios


@room_action("save_scenario", "name", "text", "table", "rows", "key")
def save_scenario(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a scenario, or edit one by `key`: `name`, `text` and a `table` of "name = value" lines.

    `rows` takes the same lines but changes only the rows named; "name =" deletes a row.
    """
    existing = get_edited_item(actor, form, SCENARIO)
    old_rows = {} if existing is None else existing.rows
    new_rows = parsing.parse_scenario_table(get_text(form, "table")) if "table" in form else dict(old_rows)
    canonical_names = {name.casefold(): name for name in new_rows}
    for name, value in parsing.parse_scenario_table(
        "\n".join(parsing.get_list(form, "rows")), allow_empty=True
    ).items():
        new_rows[canonical_names.get(name.casefold(), name)] = value
    if sum(map(bool, new_rows.values())) > MAX_SCENARIO_ROWS:
        raise InvalidInputError(
            "A scenario can have at most {limit} rows. Split it into several.", limit=MAX_SCENARIO_ROWS
        )
    rows = {ROW_PREFIX + name: value for name, value in (dict.fromkeys(old_rows, "") | new_rows).items()}
    fields = {
        "name": get_required_field(form, "name", existing, "Enter a name for the scenario."),
        **pick_text_fields(form, "text"),
    }
    [change] = build_upsert_change(actor, SCENARIO, existing, diff_fields(existing, fields | rows))
    # Add each new row in its own change: fields within a change are unordered, but rows are ordered.
    existing_fields = () if existing is None else existing.fields
    new = [name for name in rows if name in change["set"] and name not in existing_fields]
    row_changes = [{**change, "set": {name: change["set"].pop(name)}} for name in new]
    return [change, *row_changes] if change["set"] else row_changes


@room_action("choose_scenario", "key", "reason")
def choose_scenario(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Choose the scenario `key` with a reason in `reason`, replacing any earlier choice."""
    chosen = resolve_item(actor.room, require_text(form, "key", "Choose a scenario."), SCENARIO)
    previous = [other for other in actor.room.iter_items(SCENARIO) if other.get("chosen") and other is not chosen]
    deselections = [
        {"type": ChangeKind.UPSERT, "kind": SCENARIO, "key": other.key, "set": {"chosen": False}} for other in previous
    ]
    fields = {"chosen": True, "reason": get_text(form, "reason")}
    return [*deselections, {"type": ChangeKind.UPSERT, "kind": SCENARIO, "key": chosen.key, "set": fields}]


# Tasks and commitments


@room_action(
    "save_task", "title", "text", "assignee", "due", "status", "milestone", "supplies", "depends_on", "evidence", "key"
)
def save_task(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a task, or edit one by `key`.

    Fields: `title`, `text`, `assignee`, `due`, `status` (open, in_progress, done, canceled), `milestone`, `supplies` (shopping list
    lines), `depends_on` (keys of prerequisite tasks) and `evidence` (appended).
    """
    existing = get_edited_item(actor, form, TASK)
    fields: ChangeDict = {
        "title": get_required_field(form, "title", existing, "Enter a title for the task."),
        **pick_text_fields(form, "text", "supplies"),
    }
    if "assignee" in form:
        fields["assignee"] = parsing.resolve_assignee(actor.room, form)
    if "due" in form:
        fields["due_ms"] = get_date_ms(form, "due")
    if get_text(form, "status"):
        fields["status"] = get_text(form, "status").lower()
    if "milestone" in form:
        fields["milestone"] = get_bool(form, "milestone")
    change: ChangeDict = {"fields": diff_fields(existing, fields)}
    if "depends_on" in form:
        new_keys = {resolve_item(actor.room, query, TASK).key for query in parsing.get_list(form, "depends_on")}
        old_keys = set() if existing is None else set(existing.get_list("depends_on"))
        change |= {
            "add": {"depends_on": sorted(new_keys - old_keys)},
            "remove": {"depends_on": sorted(old_keys - new_keys)},
        }
    if parsing.get_list(form, "evidence"):
        change.setdefault("add", {})["evidence"] = parsing.get_list(form, "evidence")
    return build_upsert_change(actor, TASK, existing, **change)


@room_action("save_commitment", "text", "assignee", "due", "key")
def save_commitment(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a commitment, or edit one by `key`: `text`, `assignee` (the assignee) and `due`."""
    existing = get_edited_item(actor, form, COMMITMENT)
    fields: ChangeDict = {"text": get_required_field(form, "text", existing, "Describe what was promised.")}
    if "assignee" in form:
        fields["assignee"] = parsing.resolve_assignee(actor.room, form)
    if "due" in form:
        fields["due_ms"] = get_date_ms(form, "due")
    return build_upsert_change(actor, COMMITMENT, existing, diff_fields(existing, fields))


@room_action("answer_commitment", "key", "response", "reason")
def answer_commitment(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Accept the commitment `key`, or decline it with `response` = "declined" and a reason in `reason`."""
    item = resolve_item(actor.room, require_text(form, "key", "Choose a commitment."), COMMITMENT)
    response = get_text(form, "response").lower() or "accepted"
    if response not in ("accepted", "declined"):
        raise InvalidInputError("The response must be accepted or declined.")
    reason = (
        require_text(form, "reason", "Enter a reason for declining. The other participants will see it.")
        if response == "declined"
        else get_text(form, "reason")
    )
    return [
        {
            "type": ChangeKind.UPSERT,
            "kind": COMMITMENT,
            "key": item.key,
            "set": {"response": response, "reason": reason},
        }
    ]


# After the purchase


@room_action("add_reading", "metric", "value", "date", "text")
def record_reading(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Record a metric reading: `metric` (its name), `value`, `date` (default today) and `text`."""
    terms = None if actor.room.adopted_proposal is None else actor.room.adopted_proposal.terms
    metric_names = [metric["name"] for metric in terms["metrics"]] if terms else []
    query = get_line(form, "metric") or (metric_names[0] if len(metric_names) == 1 else "")
    matches = [name for name in metric_names if name.casefold() == query.casefold()] or [
        name for name in metric_names if query and name.casefold().startswith(query.casefold())
    ]
    if len(matches) != 1:
        raise InvalidInputError(
            f"Choose a metric: {', '.join(metric_names)}." if metric_names else "No metrics have been agreed yet."
        )
    unit = next(metric.get("unit", "") for metric in terms["metrics"] if metric["name"] == matches[0]) if terms else ""
    value = parsing.normalize_decimal(require_text(form, "value", "Enter the measured value."), unit)
    on_ms = get_date_ms(form, "date")
    fields = {"metric": matches[0], "value": value, "date_ms": actor.now_ms if on_ms is None else on_ms}
    return build_upsert_change(actor, READING, None, {**fields, **diff_fields(None, pick_text_fields(form, "text"))})


@room_action("save_issue", "text", "assignee", "due", "resolution", "status", "key")
def save_issue(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Report an issue (`text`, `assignee`, `due`), or resolve one by `key` with a `resolution`."""
    existing = get_edited_item(actor, form, ISSUE)
    fields: ChangeDict = {
        "text": get_required_field(form, "text", existing, "Describe the issue."),
        **pick_text_fields(form, "resolution"),
    }
    if "assignee" in form:
        fields["assignee"] = parsing.resolve_assignee(actor.room, form)
    if "due" in form:
        fields["due_ms"] = get_date_ms(form, "due")
    if get_text(form, "status") or get_text(form, "resolution"):
        fields["status"] = get_text(form, "status").lower() or "resolved"
    return build_upsert_change(actor, ISSUE, existing, diff_fields(existing, fields))


@room_action("log_hours", "hours", "assignee", "date", "text")
def log_hours(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Log hours of help: `hours` (such as 1.5), `assignee` (default the actor), `date` (default today), `text`."""
    minutes = parsing.parse_hours(
        require_text(form, "hours", "Enter the number of hours, such as 1.5."), MAX_LOGGED_HOURS
    )
    helper = parsing.resolve_assignee(actor.room, form) or actor.party
    on_ms = get_date_ms(form, "date")
    fields = {"minutes": minutes, "assignee": helper, "date_ms": actor.now_ms if on_ms is None else on_ms}
    return build_upsert_change(actor, TIME_ENTRY, None, {**fields, **diff_fields(None, pick_text_fields(form, "text"))})


@room_action("add_offer", "text", "price", "expires", "skus")
def make_offer(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Make an offer: `text`, `price` (free text), `expires` and `skus` (the actor's own SKUs)."""
    fields: ChangeDict = {"text": require_text(form, "text", "Describe your offer.")}
    if get_line(form, "price"):
        fields["price"] = get_line(form, "price")
    if get_text(form, "expires"):
        fields["expires_ms"] = get_date_ms(form, "expires")
    listings = [[actor.party[:-1], sku] for sku in parsing.get_list(form, "skus")]
    return build_upsert_change(actor, OFFER, None, fields, add={"listings": listings} if listings else {})


@room_action("resolve_conflict", "key", "field", "author")
def resolve_conflict(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Resolve concurrent writes to `field` of item `key` in favor of the participant `author`.

    Without `author`, the current value is kept.
    """
    item = _resolve_any_item(actor.room, require_text(form, "key", "Choose an item."))
    register = item.fields.get(get_text(form, "field"))
    if register is None or not register.conflicts:
        raise InvalidInputError("This conflict has already been resolved.")
    names = {participant.party: participant.name for participant in actor.room.participants.values()}
    candidates = [write.value for write in register.conflicts if names.get(write.author) == get_text(form, "author")]
    if get_text(form, "author") and not candidates:
        raise InvalidInputError("The value has changed in the meantime. Refresh and try again.")
    value = candidates[-1] if candidates else register.current.value
    return [{"type": ChangeKind.UPSERT, "kind": item.kind, "key": item.key, "set": {get_text(form, "field"): value}}]


@room_action("remove_item", "key")
def delete_item(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Delete the item `key`. It remains in the history."""
    item = _resolve_any_item(actor.room, require_text(form, "key", "Choose an item."))
    return [{"type": ChangeKind.UPSERT, "kind": item.kind, "key": item.key, "set": {DELETED_FIELD: True}}]


@room_action("close", "result", "reason")
def close_goal(_: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Close the goal: `result` (reached, partly, not_reached) and `reason`."""
    reason = require_text(form, "reason", "Briefly explain the outcome. It helps everyone next time.")
    return [
        {"type": ChangeKind.CLOSE, "result": re.sub("[ -]", "_", get_text(form, "result").lower()), "reason": reason}
    ]


@room_action("next_goal", "title")
def start_next_goal(_: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Start the next goal, `title`, with the same participants."""
    return [
        {
            "type": ChangeKind.NEXT_GOAL,
            "title": " ".join(require_text(form, "title", "Enter a title for the next goal.").split()),
        }
    ]


# Helpers


def build_upsert_change(
    actor: RoomActor,
    kind: str,
    existing: RoomItem | None,
    fields: ChangeDict,
    add: ChangeDict | None = None,
    remove: ChangeDict | None = None,
) -> list[ChangeDict]:
    """Return the change that creates or updates an item. Raises InvalidInputError if it is empty."""
    lists = {
        name: nonempty
        for name, values in (("add", add), ("remove", remove))
        if (nonempty := {list_name: elements for list_name, elements in (values or {}).items() if elements})
    }
    if not fields and not lists:
        raise InvalidInputError("Nothing has changed.")
    key = actor.context.env.random_bytes(ITEM_KEY_BYTES) if existing is None else existing.key
    return [{"type": ChangeKind.UPSERT, "kind": kind, "key": key, **({"set": fields} if fields else {}), **lists}]


def get_edited_item(actor: RoomActor, form: ActionInput, kind: str) -> RoomItem | None:
    """Return the item named by `key`, or None if the action creates a new one."""
    key = get_text(form, "key")
    return resolve_item(actor.room, key, kind) if key else None


def _resolve_any_item(room: GoalRoom, query: str) -> RoomItem:
    """Return an item of any kind by a prefix of its key or text."""
    return resolve_item(room, query)


def get_required_field(form: ActionInput, name: str, existing: RoomItem | None, error_message: str) -> str:
    """Return a required field's input, or else its existing value. Titles and names become one line."""
    value = get_text(form, name) if name == "text" else get_line(form, name)
    return value if value else require_text({} if existing is None else {name: existing.get(name)}, name, error_message)


def pick_text_fields(form: ActionInput, *names: str) -> ChangeDict:
    """Return those of the named text fields that were submitted."""
    return {name: get_text(form, name) for name in names if name in form}


def _get_reason_field(form: ActionInput) -> ChangeDict:
    return {"reason": get_text(form, "reason")} if get_text(form, "reason") else {}
