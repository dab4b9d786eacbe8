"""Tests for validating every kind of goal room change and item."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import changes
from coopnode.protocol.goal_rooms.changes import ITEM_SCHEMAS, ChangeKind
from tests.protocol.builders import derive_bytes, raises_rejection
from tests.protocol.room_harness import SELLER, item_key

pytestmark = pytest.mark.quick


TERMS: dict[str, Any] = {
    "goal": "Half the bill",
    "metrics": [
        {"name": "Electricity", "unit": "kWh", "baseline": "900", "target": "450", "due_ms": 1, "method": "Meter"}
    ],
    "problem": "",
    "constraints": "No noise\nat night",
    "budget_minor": 1_000_000,
    "currency": "EUR",
}
VALID_CHANGES: dict[ChangeKind, dict[str, Any]] = {
    ChangeKind.CREATE: {"title": "Half the bill", "name": "Anna", "rfq": "energy"},
    ChangeKind.INVITE: {"party": SELLER, "name": "Bert", "role": "seller", "history_access": "no_chat"},
    ChangeKind.REMOVE: {"party": SELLER, "reason": ""},
    ChangeKind.LEAVE: {"reason": ""},
    ChangeKind.COMMENT: {"text": "Hello"},
    ChangeKind.UPSERT: {
        "kind": "task",
        "key": item_key(1),
        "set": {"title": "Measure"},
    },
    ChangeKind.PROPOSE: {"terms": TERMS, "reason": "As we said"},
    ChangeKind.AGREE: {"proposal": derive_bytes("proposal")},
    ChangeKind.DECLINE: {"proposal": derive_bytes("proposal"), "reason": "Too dear"},
    ChangeKind.CLOSE: {"result": "partly", "reason": "The winter was cold"},
    ChangeKind.HANDOVER: {"party": SELLER, "proposal": bytes(32), "promises": [["Ten pumps", None]], "text": ""},
    ChangeKind.ACKNOWLEDGE: {"handover": bytes(32)},
    ChangeKind.NEW_KEY: {},
    ChangeKind.TESTIMONIAL: {"party": SELLER, "testimonial": bytes(65)},
}
VALID_ITEMS: dict[str, dict[str, Any]] = {
    "scenario": {"name": "Heat pump", "text": "", "chosen": True, "reason": "", "= Price": "9000", "deleted": False},
    "task": {
        "title": "Measure",
        "text": "a\tb",
        "assignee": None,
        "due_ms": None,
        "status": "in_progress",
    },
    "commitment": {"text": "Ten pumps", "assignee": SELLER, "due_ms": 1, "response": "declined", "reason": "Sold out"},
    "reading": {"metric": "Electricity", "value": "-12.5", "date_ms": 1, "text": ""},
    "offer": {"quote": b"{}", "text": "All of it", "number": "2027-00001", "status": "accepted"},
    "file": {"name": "roof.pdf", "size": 1, "secret": bytes(32), "parts": [bytes(32)]},
}


def make_upsert_change(kind: str, **fields: Any) -> dict[str, Any]:
    return {"type": "upsert", "kind": kind, "key": item_key(1), **fields}


def test_every_change_kind_and_item_field_has_an_example() -> None:
    assert VALID_CHANGES.keys() == set(ChangeKind)
    assert {
        kind: {name for name in fields if name not in ("deleted", "= Price")} for kind, fields in VALID_ITEMS.items()
    } == {kind: {*schema.required, *schema.optional} for kind, schema in ITEM_SCHEMAS.items()}


@pytest.mark.parametrize("change_type", ChangeKind)
def test_change_with_missing_or_extra_field_is_rejected(change_type: ChangeKind) -> None:
    valid_change = {"type": change_type.value, **VALID_CHANGES[change_type]}
    assert changes.validate_change(valid_change) is change_type
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        changes.validate_change({**valid_change, "more": 1})
    for first in list(VALID_CHANGES[change_type])[:1]:
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            changes.validate_change({name: value for name, value in valid_change.items() if name != first})


@pytest.mark.parametrize("kind", VALID_ITEMS)
def test_item_fields_are_validated_per_kind(kind: str) -> None:
    assert changes.validate_change(make_upsert_change(kind, set=VALID_ITEMS[kind])) is ChangeKind.UPSERT
    for name in VALID_ITEMS[kind]:
        with pytest.raises(ProtocolError):
            changes.validate_change(make_upsert_change(kind, set={name: [1]}))
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        changes.validate_change(make_upsert_change(kind, set={"color": "red"}))


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({}, RejectionReason.WRONG_SHAPE),
        ({"type": 1}, RejectionReason.WRONG_SHAPE),
        ({"type": "dance"}, RejectionReason.UNKNOWN_EVENT),
        (make_upsert_change("dance", set={}), RejectionReason.UNKNOWN_EVENT),
        (make_upsert_change("task", set={"= Price": "1"}), RejectionReason.WRONG_SHAPE),
        (make_upsert_change("scenario", set={"= ": "1"}), RejectionReason.OUT_OF_RANGE),
        (
            make_upsert_change("scenario", set={f"= {number}": "1" for number in range(65)}),
            RejectionReason.OUT_OF_RANGE,
        ),
        ({"type": "invite", **VALID_CHANGES[ChangeKind.INVITE], "role": "buyer"}, RejectionReason.OUT_OF_RANGE),
    ],
)
def test_invalid_change_is_rejected(change: dict[str, Any], reason: RejectionReason) -> None:
    with raises_rejection(reason):
        changes.validate_change(change)


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"goal": ""}, RejectionReason.OUT_OF_RANGE),
        ({"currency": "eur"}, RejectionReason.WRONG_SHAPE),
        ({"metrics": TERMS["metrics"] * 2}, RejectionReason.OUT_OF_RANGE),
        ({"metrics": [{"name": str(index), "target": "1"} for index in range(33)]}, RejectionReason.OUT_OF_RANGE),
        ({"metrics": [{"name": "Water"}]}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_terms_are_rejected(fields: dict[str, Any], reason: RejectionReason) -> None:
    with raises_rejection(reason):
        changes.validate_change({"type": "propose", "terms": {**TERMS, **fields}})


@pytest.mark.parametrize("name", ["budget_minor", "currency"])
def test_budget_and_currency_must_be_given_together(name: str) -> None:
    partial_terms = {field: value for field, value in TERMS.items() if field != name}
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        changes.validate_change({"type": "propose", "terms": partial_terms})
    minimal_terms = {"goal": "Half the bill", "metrics": []}
    assert changes.validate_change({"type": "propose", "terms": minimal_terms}) is ChangeKind.PROPOSE


@pytest.mark.parametrize("value", ["0", "12.5", "-0.25", "007", "123456789012345", "-12345678901234.5"])
def test_valid_decimal_is_accepted(value: str) -> None:
    changes.check_decimal(value, "value")
    assert float(value) is not None


@pytest.mark.parametrize("value", ["-", ".5", "5.", "1.2.3", "1,5", "+1", "--1", "1e3", "٣", "1234567890123456", " 1"])
def test_malformed_decimal_is_rejected(value: str) -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        changes.check_decimal(value, "value")


def test_empty_or_overlong_decimal_is_rejected() -> None:
    for value in ("", "1" * 18):
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            changes.check_decimal(value, "value")


def test_only_comments_count_as_discussion() -> None:
    comment = {"type": "comment", "text": "Hello"}
    other = {"type": "leave", "reason": ""}
    assert changes.is_chat_only([comment, comment])
    assert not changes.is_chat_only([comment, other])
    assert not changes.is_chat_only([{"text": "Hello"}])
