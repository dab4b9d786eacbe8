"""What participants can do in a goal room: chat, agree on a goal, and edit items (tasks, offers, issues and so on).

Each action parses the input fields that its docstring names and returns a list of changes to the room. Nothing is
written here. `action_registry` maps the action names to these functions.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.core.context import NodeContext
from coopnode.core.rpc import parse_money
from coopnode.goal_rooms import parsing
from coopnode.goal_rooms.export import format_date
from coopnode.goal_rooms.notifications import DEFAULT_NOTICE_DAYS, get_pending_proposals, is_unanswered_by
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
    MAX_NOTICE_DAYS,
    OFFER,
    READING,
    RENEWAL,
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
    """The participant performing an action, with the room's state and the database transaction."""

    tx: Transaction
    context: NodeContext
    room: GoalRoom
    party: bytes

    @property
    def now_ms(self) -> int:
        """The current time on this node."""
        return self.context.env.now_ms()


MAX_SCENARIO_ROWS = MAX_ROOM_ITEM_FIELDS - 4
"""Table rows are stored as fields of the scenario, which has four other fields."""
MAX_LOGGED_HOURS = 24 * 31
"""Maximum hours of help in one time entry."""
RENEWAL_DECISIONS = ("renew", "next_goal", "expire")


# Chat and participants


def post_message(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Post the chat message `text`, optionally about the task or other room item whose key is `item`."""
    change: ChangeDict = {"type": ChangeKind.COMMENT, "text": require_text(form, "text", Message("Enter a message."))}
    if get_text(form, "item"):
        change["item"] = resolve_item(actor.room, get_text(form, "item")).key
    return [change]


def remove_participant(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Remove the named `participant` from the room, giving a `reason`."""
    party = parsing.resolve_participant(actor.room, require_text(form, "participant", Message("Choose a participant.")))
    if party == actor.room.buyer:
        raise InvalidInputError("The buyer owns the room and cannot be removed.")
    return [{"type": ChangeKind.REMOVE, "party": party, "reason": get_text(form, "reason")}]


def leave_room(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Leave the room, giving a `reason`."""
    if actor.party == actor.room.buyer:
        raise InvalidInputError("The buyer cannot leave. Close the room by recording the outcome instead.")
    return [{"type": ChangeKind.LEAVE, "reason": get_text(form, "reason")}]


# Goal and metrics


def propose_goal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Propose a goal: `goal`, `problem`, `constraints`, `budget`, `metrics` and `reason`.

    An omitted field keeps its last proposed or adopted value; an empty field is cleared.
    """
    pending, adopted = get_pending_proposals(actor.room), actor.room.adopted_proposal
    current = pending[-1].terms if pending else {} if adopted is None else adopted.terms
    terms: ChangeDict = {
        "goal": get_text(form, "goal") or require_text(current, "goal", Message("Enter a goal.")),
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
        raise InvalidInputError("This has already been proposed. Approve it or propose a change.")
    if not pending and current == terms:
        raise InvalidInputError("This goal has already been agreed.")
    return [{"type": ChangeKind.PROPOSE, "terms": terms, **_get_reason_field(form)}]


def sign_proposal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Agree to the proposed goal with the ID `proposal`, or else to the one awaiting this participant's answer."""
    return [{"type": ChangeKind.AGREE, "proposal": _resolve_proposal(actor, form).proposal_id}]


def decline_proposal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Decline a proposed goal, giving a `reason`."""
    reason = require_text(form, "reason", Message("Enter a reason for declining. The other participants will see it."))
    return [{"type": ChangeKind.DECLINE, "proposal": _resolve_proposal(actor, form).proposal_id, "reason": reason}]


def _resolve_proposal(actor: RoomActor, form: ActionInput) -> GoalProposal:
    """Return the proposed goal named in the form, or else the latest one this participant has not answered."""
    id_prefix, pending = get_text(form, "proposal").lower(), get_pending_proposals(actor.room)
    if id_prefix:
        pending = [proposal for proposal in pending if proposal.proposal_id.hex().startswith(id_prefix)]
    else:
        pending = [proposal for proposal in pending if is_unanswered_by(proposal, actor.party)]
    if not pending:
        raise InvalidInputError("No proposal is waiting for your response.")
    return pending[-1]


# Scenarios


def save_scenario(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a what-if scenario, or edit one by `key`. Fields: `name`, `text` and a `table` of "name = value" lines.

    `rows` takes the same lines but changes only the rows named; "name =" deletes a row.
    """
    existing = _get_edited_item(actor, form, SCENARIO)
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
        "name": _get_required_field(form, "name", existing, Message("Enter a name for the scenario.")),
        **_pick_text_fields(form, "text"),
    }
    [change] = _build_upsert(actor, SCENARIO, existing, diff_fields(existing, fields | rows))
    # Add each new row in its own change: fields within a change are unordered, but rows are ordered.
    existing_fields = () if existing is None else existing.fields
    new = [name for name in rows if name in change["set"] and name not in existing_fields]
    row_changes = [{**change, "set": {name: change["set"].pop(name)}} for name in new]
    return [change, *row_changes] if change["set"] else row_changes


def choose_scenario(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Choose the scenario `key` with a `reason`, replacing any earlier choice."""
    chosen = resolve_item(actor.room, require_text(form, "key", Message("Choose a scenario.")), SCENARIO)
    previous = [other for other in actor.room.iter_items(SCENARIO) if other.get("chosen") and other is not chosen]
    deselections = [
        {"type": ChangeKind.UPSERT, "kind": SCENARIO, "key": other.key, "set": {"chosen": False}} for other in previous
    ]
    fields = {"chosen": True, "reason": get_text(form, "reason")}
    return [*deselections, {"type": ChangeKind.UPSERT, "kind": SCENARIO, "key": chosen.key, "set": fields}]


# Tasks and commitments


def save_task(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a task, or edit one by `key`.

    Fields: `title`, `text`, `assignee`, `due`, `status` (open, in_progress, done, canceled), `milestone`, `supplies`
    (shopping list lines), `depends_on` (keys of prerequisite tasks) and `evidence` (appended).
    """
    existing = _get_edited_item(actor, form, TASK)
    fields: ChangeDict = {
        "title": _get_required_field(form, "title", existing, Message("Enter a title for the task.")),
        **_pick_text_fields(form, "text", "supplies"),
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
    return _build_upsert(actor, TASK, existing, **change)


def save_commitment(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a commitment (a promised deliverable), or edit one by `key`. Fields: `text`, `assignee` and `due`."""
    existing = _get_edited_item(actor, form, COMMITMENT)
    fields: ChangeDict = {"text": _get_required_field(form, "text", existing, Message("Describe what was promised."))}
    if "assignee" in form:
        fields["assignee"] = parsing.resolve_assignee(actor.room, form)
    if "due" in form:
        fields["due_ms"] = get_date_ms(form, "due")
    return _build_upsert(actor, COMMITMENT, existing, diff_fields(existing, fields))


def answer_commitment(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Accept the commitment (promised deliverable) `key`, or decline it if `response` is "declined".

    Declining requires a `reason`.
    """
    item = resolve_item(actor.room, require_text(form, "key", Message("Choose a commitment.")), COMMITMENT)
    response = get_text(form, "response").lower() or "accepted"
    if response not in ("accepted", "declined"):
        raise InvalidInputError("The response must be 'accepted' or 'declined'.")
    reason = (
        require_text(form, "reason", Message("Enter a reason for declining. The other participants will see it."))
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


def add_reading(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Record a measurement of a goal metric. Fields: `metric` (its name), `value`, `date` (default today), `text`."""
    terms = None if actor.room.adopted_proposal is None else actor.room.adopted_proposal.terms
    metric_names = [metric["name"] for metric in terms["metrics"]] if terms else []
    query = get_line(form, "metric") or (metric_names[0] if len(metric_names) == 1 else "")
    matches = [name for name in metric_names if name.casefold() == query.casefold()] or [
        name for name in metric_names if query and name.casefold().startswith(query.casefold())
    ]
    if not metric_names:
        raise InvalidInputError("No metrics have been agreed yet.")
    if len(matches) != 1:
        raise InvalidInputError("Choose a metric: {names}.", names=", ".join(metric_names))
    unit = next(metric.get("unit", "") for metric in terms["metrics"] if metric["name"] == matches[0]) if terms else ""
    value = parsing.normalize_decimal(require_text(form, "value", Message("Enter the measured value.")), unit)
    date_ms = get_date_ms(form, "date")
    fields = {"metric": matches[0], "value": value, "date_ms": actor.now_ms if date_ms is None else date_ms}
    return _build_upsert(actor, READING, None, {**fields, **diff_fields(None, _pick_text_fields(form, "text"))})


def save_issue(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Report an issue (`text`, `assignee`, `due`), or resolve one by `key` with a `resolution`."""
    existing = _get_edited_item(actor, form, ISSUE)
    fields: ChangeDict = {
        "text": _get_required_field(form, "text", existing, Message("Describe the issue.")),
        **_pick_text_fields(form, "resolution"),
    }
    if "assignee" in form:
        fields["assignee"] = parsing.resolve_assignee(actor.room, form)
    if "due" in form:
        fields["due_ms"] = get_date_ms(form, "due")
    if get_text(form, "status") or get_text(form, "resolution"):
        fields["status"] = get_text(form, "status").lower() or "resolved"
    return _build_upsert(actor, ISSUE, existing, diff_fields(existing, fields))


def log_hours(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Log hours of help: `hours` (such as 1.5), `assignee` (default the actor), `date` (default today), `text`."""
    minutes = parsing.parse_hours(
        require_text(form, "hours", Message("Enter the number of hours, such as 1.5.")), MAX_LOGGED_HOURS
    )
    helper = parsing.resolve_assignee(actor.room, form) or actor.party
    date_ms = get_date_ms(form, "date")
    fields = {"minutes": minutes, "assignee": helper, "date_ms": actor.now_ms if date_ms is None else date_ms}
    return _build_upsert(actor, TIME_ENTRY, None, {**fields, **diff_fields(None, _pick_text_fields(form, "text"))})


def add_offer(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Make an offer: `text`, `price` (free text), `expires` and `skus` (the actor's own SKUs)."""
    fields: ChangeDict = {"text": require_text(form, "text", Message("Describe your offer."))}
    if get_line(form, "price"):
        fields["price"] = get_line(form, "price")
    if get_text(form, "expires"):
        fields["expires_ms"] = get_date_ms(form, "expires")
    listings = [[actor.party[:-1], sku] for sku in parsing.get_list(form, "skus")]
    return _build_upsert(actor, OFFER, None, fields, add={"listings": listings} if listings else {})


def resolve_conflict(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Resolve concurrent writes to `field` of item `key` in favor of the participant `author`.

    Without `author`, the current value is kept.
    """
    item = resolve_item(actor.room, require_text(form, "key", Message("Choose an item.")))
    register = item.fields.get(get_text(form, "field"))
    if register is None or not register.conflicts:
        raise InvalidInputError("This conflict has already been resolved.")
    names = {participant.party: participant.name for participant in actor.room.participants.values()}
    candidates = [write.value for write in register.conflicts if names.get(write.author) == get_text(form, "author")]
    if get_text(form, "author") and not candidates:
        raise InvalidInputError("The value has changed in the meantime. Refresh and try again.")
    value = candidates[-1] if candidates else register.current.value
    return [{"type": ChangeKind.UPSERT, "kind": item.kind, "key": item.key, "set": {get_text(form, "field"): value}}]


def remove_item(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Delete the task or other room item `key`. It remains in the room's history."""
    item = resolve_item(actor.room, require_text(form, "key", Message("Choose an item.")))
    return [{"type": ChangeKind.UPSERT, "kind": item.kind, "key": item.key, "set": {DELETED_FIELD: True}}]


def close_goal(_: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Close the goal: `result` (reached, partly, not_reached) and `reason`."""
    reason = require_text(form, "reason", Message("Briefly explain the outcome. It helps everyone next time."))
    return [
        {"type": ChangeKind.CLOSE, "result": re.sub("[ -]", "_", get_text(form, "result").lower()), "reason": reason}
    ]


def start_next_goal(_: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Start a new goal named `title` in the same room, with the same participants."""
    return [
        {
            "type": ChangeKind.NEXT_GOAL,
            "title": " ".join(require_text(form, "title", Message("Enter a title for the next goal.")).split()),
        }
    ]


# Contract renewals. A decision applies to one expiry date, so a new date needs a new decision.


def save_renewal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a renewal (a contract, license or warranty that expires), or edit one by `key`.

    Fields: `title`, `expires` (last day), `notice_days` (notice period), `assignee` (provider) and `text`.
    """
    existing = _get_edited_item(actor, form, RENEWAL)
    fields: ChangeDict = {
        "title": _get_required_field(form, "title", existing, Message("Enter what expires.")),
        **_pick_text_fields(form, "text"),
    }
    if "assignee" in form:
        fields["assignee"] = parsing.resolve_assignee(actor.room, form)
    if "expires" in form or existing is None:
        fields["expires_ms"] = get_date_ms(form, "expires")
        if fields["expires_ms"] is None:
            raise InvalidInputError("Enter the expiry date, such as 2028-03-31.")
    if get_text(form, "notice_days"):
        fields["notice_days"] = _parse_notice_days(get_text(form, "notice_days"))
    return _build_upsert(actor, RENEWAL, existing, diff_fields(existing, fields))


def decide_renewal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Decide on the expiring contract `key`: `decision` is renew, next_goal or expire, with a `reason`.

    With renew, `expires` is the new last day. With next_goal, the renewal becomes the room's next goal, which starts at
    once if the current one is closed.
    """
    item = resolve_item(actor.room, require_text(form, "key", Message("Choose a renewal.")), RENEWAL)
    decision, expires_ms = get_text(form, "decision").lower(), item.get("expires_ms")
    if decision not in RENEWAL_DECISIONS:
        raise InvalidInputError("Choose 'renew', 'next_goal' or 'expire'.")
    if expires_ms is None:
        raise InvalidInputError("Set the expiry date first.")
    fields: ChangeDict = {"decision": decision, "decided_for_ms": expires_ms, "reason": get_text(form, "reason")}
    if decision == "renew":
        new_expires_ms = get_date_ms(form, "expires")
        if new_expires_ms is None or new_expires_ms <= expires_ms:
            raise InvalidInputError("Enter a new expiry date after {date}.", date=format_date(expires_ms))
        fields["expires_ms"] = new_expires_ms
    changes = _build_upsert(actor, RENEWAL, item, fields)
    if decision == "next_goal" and actor.room.outcome is not None:
        changes.append({"type": ChangeKind.NEXT_GOAL, "title": item.get("title")})
    return changes


def _parse_notice_days(raw: str) -> int:
    if not (raw.isascii() and raw.isdigit() and len(raw) < 4 and int(raw) <= MAX_NOTICE_DAYS):
        raise InvalidInputError(
            "Enter a whole number of days up to {limit}, such as {example}.",
            limit=MAX_NOTICE_DAYS,
            example=DEFAULT_NOTICE_DAYS,
        )
    return int(raw)


# Helpers


def _build_upsert(
    actor: RoomActor,
    kind: str,
    existing: RoomItem | None,
    fields: ChangeDict,
    add: ChangeDict | None = None,
    remove: ChangeDict | None = None,
) -> list[ChangeDict]:
    """Return the change that creates or updates a room item, such as a task. Raises InvalidInputError if empty."""
    lists = {
        name: nonempty
        for name, values in (("add", add), ("remove", remove))
        if (nonempty := {list_name: elements for list_name, elements in (values or {}).items() if elements})
    }
    if not fields and not lists:
        raise InvalidInputError("Nothing has changed.")
    key = actor.context.env.random_bytes(ITEM_KEY_BYTES) if existing is None else existing.key
    return [{"type": ChangeKind.UPSERT, "kind": kind, "key": key, **({"set": fields} if fields else {}), **lists}]


def _get_edited_item(actor: RoomActor, form: ActionInput, kind: str) -> RoomItem | None:
    """Return the room item that the form's `key` names, or None if the action creates a new one."""
    key = get_text(form, "key")
    return resolve_item(actor.room, key, kind) if key else None


def _get_required_field(form: ActionInput, name: str, existing: RoomItem | None, error_message: Message) -> str:
    """Return a required form field, or the edited item's current value if the field is empty.

    Every field except `text` is collapsed to one line.
    """
    value = get_text(form, name) if name == "text" else get_line(form, name)
    return value if value else require_text({} if existing is None else {name: existing.get(name)}, name, error_message)


def _pick_text_fields(form: ActionInput, *names: str) -> ChangeDict:
    """Return those of the named text fields that were submitted."""
    return {name: get_text(form, name) for name in names if name in form}


def _get_reason_field(form: ActionInput) -> ChangeDict:
    return {"reason": get_text(form, "reason")} if get_text(form, "reason") else {}
