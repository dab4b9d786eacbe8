"""Schemas and validation for the changes to a goal room and for its items (tasks, offers, issues and so on).

`reducer` defines what a change does. Each field of an item is written independently, so concurrent edits conflict only
on the same field. See protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import (
    MAX_KEY_BYTES,
    MAX_METRICS,
    MAX_NAME_BYTES,
    MAX_PRICE_MINOR,
    MAX_ROOM_ITEM_FIELDS,
    MAX_SET_ITEMS,
    MAX_SKU_BYTES,
    MAX_TESTIMONIAL_BYTES,
    MAX_TEXT_BYTES,
)
from coopnode.protocol.messaging.messages import PARTY_ID_BYTES

ITEM_KEY_BYTES = 8
MAX_NOTICE_DAYS = 366
_MAX_DIGITS = 15


class ChangeKind(StrEnum):
    """The type of a change to a goal room."""

    CREATE = "create"
    INVITE = "invite"
    REMOVE = "remove"
    LEAVE = "leave"
    COMMENT = "comment"
    UPSERT = "upsert"
    PROPOSE = "propose"
    AGREE = "agree"
    DECLINE = "decline"
    CLOSE = "close"
    NEXT_GOAL = "next_goal"
    TESTIMONIAL = "testimonial"
    NEW_KEY = "new_key"


class RoomRole(StrEnum):
    """A participant's role in a goal room. The room's creator is its only buyer."""

    BUYER = "buyer"
    SELLER = "seller"
    EXPERT = "expert"
    PARTNER = "partner"


class RoomHistoryAccess(StrEnum):
    """How much of a goal room's earlier history a new participant may read."""

    ALL = "all"
    NO_CHAT = "no_chat"


class GoalResult(StrEnum):
    """The extent to which the buyer's goal was achieved."""

    REACHED = "reached"
    PARTLY = "partly"
    NOT_REACHED = "not_reached"


def check_decimal(value: Any, name: str) -> None:
    """Validate a decimal string: up to 15 digits, with an optional point and minus sign."""
    validation.text(1, _MAX_DIGITS + 2)(value, name)
    integer_part, point, fraction = value.removeprefix("-").partition(".")
    digits = integer_part + fraction
    if not (
        integer_part
        and digits.isascii()
        and digits.isdigit()
        and len(digits) <= _MAX_DIGITS
        and bool(point) == bool(fraction)
    ):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be a number such as 12.5")


_KEY = validation.binary(ITEM_KEY_BYTES)
_PARTY = validation.binary(PARTY_ID_BYTES)
_ENTRY = validation.binary(32)
_MS = validation.integer(0, 2**53)
_LINE = validation.text(1, 500)
_NAME = validation.text(1, MAX_NAME_BYTES)
_TEXT = validation.text(0, MAX_TEXT_BYTES, multiline=True)
_NONEMPTY_TEXT = validation.text(1, MAX_TEXT_BYTES, multiline=True)
_REASON = validation.text(0, 2_000, multiline=True)
_NONEMPTY_REASON = validation.text(1, 2_000, multiline=True)
_AMOUNT = validation.integer(0, MAX_PRICE_MINOR)
_DUE = validation.nullable(_MS)
_ASSIGNEE = validation.nullable(_PARTY)

_METRIC_REQUIRED: dict[str, validation.FieldValidator] = {"name": _NAME, "target": check_decimal}
_METRIC_OPTIONAL: dict[str, validation.FieldValidator] = {
    "unit": validation.text(1, 40),
    "baseline": check_decimal,
    "due_ms": _MS,
    "method": validation.text(1, 500),
}


def _check_metrics(value: Any, name: str) -> None:
    validation.array(
        lambda metric, _: validation.check_fields(metric, _METRIC_REQUIRED, _METRIC_OPTIONAL), 0, MAX_METRICS
    )(value, name)
    if len({metric["name"] for metric in value}) < len(value):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must not contain duplicate metric names")


def _check_terms(value: Any, name: str) -> None:
    validation.check_fields(
        value,
        {"goal": _NONEMPTY_TEXT, "metrics": _check_metrics},
        {"problem": _TEXT, "constraints": _TEXT, "budget_minor": _AMOUNT, "currency": records.validate_currency},
    )
    if ("budget_minor" in value) != ("currency" in value):
        raise ProtocolError(
            RejectionReason.WRONG_SHAPE, f"'{name}': 'budget_minor' and 'currency' must be given together"
        )


_FIELDS: dict[ChangeKind, tuple[dict[str, validation.FieldValidator], dict[str, validation.FieldValidator]]] = {
    ChangeKind.CREATE: (
        {"title": _LINE, "name": _NAME},
        # Key of the buyer's published RFQ.
        {"rfq": validation.text(1, MAX_KEY_BYTES)},
    ),
    ChangeKind.INVITE: (
        {
            "party": _PARTY,
            "name": _NAME,
            "role": validation.one_of(RoomRole.SELLER, RoomRole.EXPERT, RoomRole.PARTNER),
            "history_access": validation.one_of(*RoomHistoryAccess),
        },
        {},
    ),
    ChangeKind.REMOVE: ({"party": _PARTY, "reason": _REASON}, {}),
    ChangeKind.LEAVE: ({"reason": _REASON}, {}),
    ChangeKind.COMMENT: ({"text": _NONEMPTY_TEXT}, {"item": _KEY}),
    ChangeKind.UPSERT: (
        {"kind": validation.text(1, 32), "key": _KEY},
        {
            "set": lambda value, _: validation.check_fields(value, {}, allow_extra=True),
            "add": lambda value, _: validation.check_fields(value, {}, allow_extra=True),
            "remove": lambda value, _: validation.check_fields(value, {}, allow_extra=True),
        },
    ),
    ChangeKind.PROPOSE: ({"terms": _check_terms}, {"reason": _REASON}),
    ChangeKind.AGREE: ({"proposal": _ENTRY}, {}),
    ChangeKind.DECLINE: ({"proposal": _ENTRY, "reason": _NONEMPTY_REASON}, {}),
    ChangeKind.CLOSE: ({"result": validation.one_of(*GoalResult), "reason": _NONEMPTY_REASON}, {}),
    ChangeKind.NEXT_GOAL: ({"title": _LINE}, {}),
    ChangeKind.NEW_KEY: ({}, {}),
    ChangeKind.TESTIMONIAL: ({"party": _PARTY, "testimonial": validation.blob(65, MAX_TESTIMONIAL_BYTES + 64)}, {}),
}

CHAT_KINDS = frozenset({ChangeKind.COMMENT})
"""Change kinds that only add to the chat."""


# Items


@dataclass(frozen=True, slots=True)
class RoomItemSchema:
    """The fields allowed for one kind of room item, such as a task."""

    required_field: str
    """The field that the change creating the item must set."""
    fields: Mapping[str, validation.FieldValidator]
    lists: Mapping[str, validation.FieldValidator] = field(default_factory=dict)
    """Set-valued fields, whose values are added and removed individually."""
    rows: validation.FieldValidator | None = None
    """Validator for table rows, if the kind has any. A row is a field named "= " plus the row name."""


ROW_PREFIX = "= "
DEPENDENCIES_FIELD = "depends_on"
"""Name of the field that lists a task's prerequisites. Only tasks have it."""
DELETED_FIELD = "deleted"
"""Tombstone field of every item: true hides the item but keeps its history."""

SCENARIO, TASK, COMMITMENT, READING = "scenario", "task", "commitment", "reading"
ISSUE, ORDER, TIME_ENTRY, OFFER = "issue", "order", "time_entry", "offer"
RENEWAL = "renewal"

ITEM_SCHEMAS: dict[str, RoomItemSchema] = {
    SCENARIO: RoomItemSchema(
        "name",
        {"name": _NAME, "text": _TEXT, "chosen": validation.boolean, "reason": _REASON},
        rows=validation.text(0, 300),
    ),
    TASK: RoomItemSchema(
        "title",
        {
            "title": _LINE,
            "text": _TEXT,
            "assignee": _ASSIGNEE,
            "due_ms": _DUE,
            "status": validation.one_of("open", "in_progress", "done", "canceled"),
            "milestone": validation.boolean,
            # Shopping list lines for what the task requires.
            "supplies": _TEXT,
        },
        {DEPENDENCIES_FIELD: _KEY, "evidence": _LINE},
    ),
    COMMITMENT: RoomItemSchema(
        "text",
        {
            "text": _NONEMPTY_TEXT,
            "assignee": _ASSIGNEE,
            "due_ms": _DUE,
            "response": validation.one_of("accepted", "declined"),
            "reason": _REASON,
        },
    ),
    READING: RoomItemSchema("value", {"metric": _NAME, "value": check_decimal, "date_ms": _MS, "text": _TEXT}),
    ISSUE: RoomItemSchema(
        "text",
        {
            "text": _NONEMPTY_TEXT,
            "assignee": _ASSIGNEE,
            "due_ms": _DUE,
            "status": validation.one_of("open", "resolved"),
            "resolution": _TEXT,
        },
    ),
    ORDER: RoomItemSchema(
        "title",
        {
            "title": _LINE,
            "seller": validation.binary(MEMBER_ID_BYTES),
            "number": validation.text(0, 64),
            "thread": validation.binary(16),
            "status": validation.text(1, 32),
            "total_minor": _AMOUNT,
            "currency": records.validate_currency,
            "task": validation.nullable(_KEY),
        },
    ),
    TIME_ENTRY: RoomItemSchema(
        "minutes",
        {"minutes": validation.integer(1, 60 * 24 * 31), "assignee": _PARTY, "date_ms": _MS, "text": _TEXT},
    ),
    OFFER: RoomItemSchema(
        "text",
        {"text": _NONEMPTY_TEXT, "price": validation.text(0, 100), "expires_ms": _DUE},
        {
            "listings": validation.tuple_of(
                ("member", validation.binary(MEMBER_ID_BYTES)), ("sku", validation.text(1, MAX_SKU_BYTES))
            )
        },
    ),
    RENEWAL: RoomItemSchema(
        "title",
        {
            "title": _LINE,
            "text": _TEXT,
            "assignee": _ASSIGNEE,
            "expires_ms": _MS,
            "notice_days": validation.integer(0, MAX_NOTICE_DAYS),
            "decision": validation.one_of("renew", "next_goal", "expire"),
            # The expiry date that the answer applies to. A new date needs a new answer.
            "decided_for_ms": _MS,
            "reason": _REASON,
        },
    ),
}


def validate_change(change: Mapping[str, Any]) -> ChangeKind:
    """Validate a change and return its kind.

    Raises ProtocolError: wrong_shape, out_of_range, or unknown_event for kinds from a later version.
    """
    raw_kind = change.get("type")
    if type(raw_kind) is not str:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "'type' must be a string")
    if raw_kind not in set(ChangeKind):
        raise ProtocolError(RejectionReason.UNKNOWN_EVENT, "unknown change kind")
    kind = ChangeKind(raw_kind)
    required, optional = _FIELDS[kind]
    validation.check_fields({name: value for name, value in change.items() if name != "type"}, required, optional)
    if kind is ChangeKind.UPSERT:
        _check_upsert(change)
    return kind


def is_chat_only(changes: list[dict[str, Any]]) -> bool:
    """Return whether all of the given changes to a goal room are chat messages."""
    return all(change.get("type") in CHAT_KINDS for change in changes)


def _check_upsert(change: Mapping[str, Any]) -> None:
    """Validate a change that creates or edits a room item against the schema for that kind of item."""
    schema = ITEM_SCHEMAS.get(change["kind"])
    if schema is None:
        raise ProtocolError(RejectionReason.UNKNOWN_EVENT, "unknown item kind")
    fields = change.get("set", {})
    if len(fields) > MAX_ROOM_ITEM_FIELDS:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"an item can have at most {MAX_ROOM_ITEM_FIELDS} fields")
    for name, value in fields.items():
        check = validation.boolean if name == DELETED_FIELD else schema.fields.get(name)
        if check is None and schema.rows is not None and name.startswith(ROW_PREFIX):
            _NAME(name.removeprefix(ROW_PREFIX), "row")
            check = schema.rows
        if check is None:
            raise ProtocolError(RejectionReason.WRONG_SHAPE, f"unknown field {name[:40]!a}")
        check(value, name)
    for operation in ("add", "remove"):
        for name, values in change.get(operation, {}).items():
            if name not in schema.lists:
                raise ProtocolError(RejectionReason.WRONG_SHAPE, f"unknown list {name[:40]!a}")
            validation.array(schema.lists[name], 1, MAX_SET_ITEMS)(values, name)
