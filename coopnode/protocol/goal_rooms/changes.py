"""Schemas and validation for the changes to a goal room and for its items (tasks, offers, files and so on).

`reducer` defines what a change does. Each field of an item is written independently, so concurrent edits to different
fields are all kept. See protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

from msgspec import Struct

from coopnode.protocol import limits, validation
from coopnode.protocol.catalog import records
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import PARTY_ID_BYTES

ITEM_KEY_BYTES = 8
MAX_QUOTE_BYTES = 32_768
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
    HANDOVER = "handover"
    ACKNOWLEDGE = "acknowledge"
    TESTIMONIAL = "testimonial"
    NEW_KEY = "new_key"


class RoomRole(StrEnum):
    """A participant's role in a goal room. The buyer and each seller lead a side, to which their invitees belong."""

    BUYER = "buyer"
    SELLER = "seller"
    COLLEAGUE = "colleague"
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
_NAME = validation.text(1, limits.MAX_NAME_BYTES)
_TEXT = validation.text(0, limits.MAX_TEXT_BYTES, multiline=True)
_NONEMPTY_TEXT = validation.text(1, limits.MAX_TEXT_BYTES, multiline=True)
_REASON = validation.text(0, 2_000, multiline=True)
_NONEMPTY_REASON = validation.text(1, 2_000, multiline=True)
_AMOUNT = validation.integer(0, limits.MAX_PRICE_MINOR)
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
        lambda metric, _: validation.check_fields(metric, _METRIC_REQUIRED, _METRIC_OPTIONAL), 0, limits.MAX_METRICS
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
        {
            "rfq": validation.text(1, limits.MAX_KEY_BYTES),  # key of the buyer's published RFQ
            "buyer": validation.tuple_of(("party", _PARTY), ("name", _NAME)),  # if the author is a seller
        },
    ),
    ChangeKind.INVITE: (
        {
            "party": _PARTY,
            "name": _NAME,
            "role": validation.one_of(RoomRole.SELLER, RoomRole.COLLEAGUE, RoomRole.EXPERT, RoomRole.PARTNER),
            "history_access": validation.one_of(*RoomHistoryAccess),
        },
        {},
    ),
    ChangeKind.REMOVE: ({"party": _PARTY, "reason": _REASON}, {}),
    ChangeKind.LEAVE: ({"reason": _REASON}, {}),
    ChangeKind.COMMENT: ({"text": _NONEMPTY_TEXT}, {}),
    ChangeKind.UPSERT: (
        {
            "kind": validation.text(1, 32),
            "key": _KEY,
            "set": lambda value, _: validation.check_fields(value, {}, allow_extra=True),
        },
        {},
    ),
    ChangeKind.PROPOSE: ({"terms": _check_terms}, {"reason": _REASON}),
    ChangeKind.AGREE: ({"proposal": _ENTRY}, {}),
    ChangeKind.DECLINE: ({"proposal": _ENTRY, "reason": _NONEMPTY_REASON}, {}),
    ChangeKind.CLOSE: ({"result": validation.one_of(*GoalResult), "reason": _NONEMPTY_REASON}, {}),
    ChangeKind.HANDOVER: (
        {
            "party": _PARTY,
            "proposal": _ENTRY,
            "promises": validation.array(
                validation.tuple_of(("text", _NONEMPTY_TEXT), ("due_ms", _DUE)), 0, limits.MAX_PROMISES
            ),
            "text": _TEXT,
        },
        {},
    ),
    ChangeKind.ACKNOWLEDGE: ({"handover": _ENTRY}, {}),
    ChangeKind.NEW_KEY: ({}, {}),
    ChangeKind.TESTIMONIAL: (
        {"party": _PARTY, "testimonial": validation.blob(65, limits.MAX_TESTIMONIAL_BYTES + 64)},
        {},
    ),
}

# Items


class RoomItemSchema(Struct, frozen=True):
    """The fields allowed for one kind of room item, such as a task."""

    required: Mapping[str, validation.FieldValidator]
    """The fields that the change creating the item must set."""
    optional: Mapping[str, validation.FieldValidator]
    rows: validation.FieldValidator | None = None
    """Validator for table rows, if the kind has any. A row is a field named "= " plus the row name."""
    is_author_only: bool = False
    """Whether only its author can edit it. The buyer can still delete it."""


ROW_PREFIX = "= "
DELETED_FIELD = "deleted"
"""Tombstone field of every item: true hides the item but keeps its history."""

SCENARIO = "scenario"
TASK = "task"
COMMITMENT = "commitment"
READING = "reading"
OFFER = "offer"
FILE = "file"

ITEM_SCHEMAS: dict[str, RoomItemSchema] = {
    SCENARIO: RoomItemSchema(
        {"name": _NAME}, {"text": _TEXT, "chosen": validation.boolean, "reason": _REASON}, rows=validation.text(0, 300)
    ),
    TASK: RoomItemSchema(
        {"title": _LINE},
        {
            "text": _TEXT,
            "assignee": _ASSIGNEE,
            "due_ms": _DUE,
            "status": validation.one_of("open", "in_progress", "done", "canceled"),
        },
    ),
    COMMITMENT: RoomItemSchema(
        {"text": _NONEMPTY_TEXT},
        {
            "assignee": _ASSIGNEE,
            "due_ms": _DUE,
            "response": validation.one_of("accepted", "declined"),
            "reason": _REASON,
        },
    ),
    READING: RoomItemSchema({"metric": _NAME, "value": check_decimal, "date_ms": _MS}, {"text": _TEXT}),
    OFFER: RoomItemSchema(
        {"quote": validation.blob(1, MAX_QUOTE_BYTES)},
        {"text": _TEXT, "number": validation.text(0, 64), "status": validation.text(1, 32)},
        is_author_only=True,
    ),
    FILE: RoomItemSchema(
        {
            "name": _NAME,
            "size": validation.integer(1, limits.MAX_FILE_BYTES),
            "secret": validation.binary(32),
            "parts": validation.array(validation.binary(32), 1, limits.MAX_FILE_PARTS),
        },
        {},
        is_author_only=True,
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
    return all(change.get("type") == ChangeKind.COMMENT for change in changes)


def _check_upsert(change: Mapping[str, Any]) -> None:
    """Validate a change that creates or edits a room item against the schema for that kind of item."""
    schema = ITEM_SCHEMAS.get(change["kind"])
    if schema is None:
        raise ProtocolError(RejectionReason.UNKNOWN_EVENT, "unknown item kind")
    fields = change["set"]
    validators = {**schema.required, **schema.optional}
    if len(fields) > limits.MAX_ROOM_ITEM_FIELDS:
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE, f"an item can have at most {limits.MAX_ROOM_ITEM_FIELDS} fields"
        )
    for name, value in fields.items():
        check = validation.boolean if name == DELETED_FIELD else validators.get(name)
        if check is None and schema.rows is not None and name.startswith(ROW_PREFIX):
            _NAME(name.removeprefix(ROW_PREFIX), "row")
            check = schema.rows
        if check is None:
            raise ProtocolError(RejectionReason.WRONG_SHAPE, f"unknown field {name[:40]!a}")
        check(value, name)
