"""Tests for validating every kind of goal room change and item."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import changes
from coopnode.protocol.goal_rooms.changes import ITEM_SCHEMAS, ChangeKind
from tests.unit.protocol.builders import derive_bytes, raises_rejection
from tests.unit.protocol.room_harness import SELLER, item_key

TERMS: dict[str, Any] = {
    "goal": "Half the bill",
    "measures": [{"name": "Electricity", "unit": "kWh", "from": "900", "to": "450", "by_ms": 1, "how": "Meter"}],
    "problem": "",
    "constraints": "No noise\nat night",
    "budget_minor": 1_000_000,
    "currency": "EUR",
}
VALID_CHANGES: dict[ChangeKind, dict[str, Any]] = {
    ChangeKind.CREATE: {"title": "Half the bill", "name": "Anna", "wanted": "energy"},
    ChangeKind.INVITE: {"who": SELLER, "name": "Bert", "role": "seller", "past": "no_talk"},
    ChangeKind.REMOVE: {"who": SELLER, "why": ""},
    ChangeKind.LEAVE: {"why": ""},
    ChangeKind.CHAT: {"text": "Hello", "about": item_key(1)},
    ChangeKind.PUT: {
        "what": "task",
        "key": item_key(1),
        "set": {"title": "Measure"},
        "add": {"after": [item_key(2)]},
        "drop": {},
    },
    ChangeKind.PROPOSE: {"terms": TERMS, "why": "As we said"},
    ChangeKind.AGREE: {"proposal": derive_bytes("proposal")},
    ChangeKind.DECLINE: {"proposal": derive_bytes("proposal"), "why": "Too dear"},
    ChangeKind.CLOSE: {"result": "partly", "why": "The winter was cold"},
    ChangeKind.NEXT_GOAL: {"title": "The other half"},
    ChangeKind.NEW_KEY: {},
    ChangeKind.TESTIMONIAL: {"who": SELLER, "reference": bytes(65)},
}
VALID_ITEMS: dict[str, dict[str, Any]] = {
    "scenario": {"name": "Heat pump", "text": "", "chosen": True, "why": "", "= Price": "9000", "gone": False},
    "task": {
        "title": "Measure",
        "text": "a\tb",
        "who": None,
        "due_ms": None,
        "state": "doing",
        "milestone": True,
        "needs": "2 pumps\n10 m pipe",
    },
    "promise": {"text": "Ten pumps", "who": SELLER, "due_ms": 1, "taken": "no", "why": "Sold out"},
    "reading": {"measure": "Electricity", "value": "-12.5", "on_ms": 1, "text": ""},
    "issue": {"text": "It leaks", "who": None, "due_ms": None, "state": "solved", "answer": ""},
    "order": {
        "title": "Pumps",
        "member": SELLER[:20],
        "number": "",
        "thread": bytes(16),
        "status": "sent",
        "total_minor": 1,
        "currency": "EUR",
        "task": None,
    },
    "hours": {"minutes": 90, "who": SELLER, "on_ms": 1, "text": ""},
    "offer": {"text": "All of it", "price": "9000", "until_ms": None},
    "renewal": {
        "title": "Care of the pump",
        "text": "",
        "who": SELLER,
        "ends_ms": 2,
        "days": 30,
        "answer": "renew",
        "for_ms": 1,
        "why": "",
    },
}


def make_put_change(what: str, **fields: Any) -> dict[str, Any]:
    return {"do": "put", "what": what, "key": item_key(1), **fields}


def test_every_change_kind_and_item_field_has_an_example() -> None:
    assert VALID_CHANGES.keys() == set(ChangeKind)
    assert {
        what: {name for name in fields if name not in ("gone", "= Price")} for what, fields in VALID_ITEMS.items()
    } == {what: set(kind.fields) for what, kind in ITEM_SCHEMAS.items()}


@pytest.mark.parametrize("do", ChangeKind)
def test_change_with_missing_or_extra_field_is_rejected(do: ChangeKind) -> None:
    valid_change = {"do": do.value, **VALID_CHANGES[do]}
    assert changes.validate_change(valid_change) is do
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        changes.validate_change({**valid_change, "more": 1})
    for first in list(VALID_CHANGES[do])[:1]:
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            changes.validate_change({name: value for name, value in valid_change.items() if name != first})


@pytest.mark.parametrize("what", VALID_ITEMS)
def test_item_fields_are_validated_per_kind(what: str) -> None:
    assert changes.validate_change(make_put_change(what, set=VALID_ITEMS[what])) is ChangeKind.PUT
    for name in VALID_ITEMS[what]:
        with pytest.raises(ProtocolError):
            changes.validate_change(make_put_change(what, set={name: [1]}))
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        changes.validate_change(make_put_change(what, set={"color": "red"}))


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({}, RejectionReason.WRONG_SHAPE),
        ({"do": 1}, RejectionReason.WRONG_SHAPE),
        ({"do": "dance"}, RejectionReason.UNKNOWN_STEP),
        (make_put_change("dance"), RejectionReason.UNKNOWN_STEP),
        (make_put_change("task", set={"= Price": "1"}), RejectionReason.WRONG_SHAPE),
        (make_put_change("scenario", set={"= ": "1"}), RejectionReason.OUT_OF_RANGE),
        (make_put_change("scenario", set={f"= {number}": "1" for number in range(65)}), RejectionReason.OUT_OF_RANGE),
        (make_put_change("task", add={"before": [item_key(2)]}), RejectionReason.WRONG_SHAPE),
        (make_put_change("task", drop={"title": [item_key(2)]}), RejectionReason.WRONG_SHAPE),
        (make_put_change("task", add={"after": []}), RejectionReason.OUT_OF_RANGE),
        (make_put_change("task", add={"after": [b""]}), RejectionReason.WRONG_SHAPE),
        (make_put_change("offer", add={"goods": [[SELLER[:20]]]}), RejectionReason.WRONG_SHAPE),
        ({"do": "invite", **VALID_CHANGES[ChangeKind.INVITE], "role": "buyer"}, RejectionReason.OUT_OF_RANGE),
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
        ({"measures": TERMS["measures"] * 2}, RejectionReason.OUT_OF_RANGE),
        ({"measures": [{"name": str(index), "to": "1"} for index in range(33)]}, RejectionReason.OUT_OF_RANGE),
        ({"measures": [{"name": "Water"}]}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_terms_are_rejected(fields: dict[str, Any], reason: RejectionReason) -> None:
    with raises_rejection(reason):
        changes.validate_change({"do": "propose", "terms": {**TERMS, **fields}})


@pytest.mark.parametrize("name", ["budget_minor", "currency"])
def test_budget_and_currency_must_be_given_together(name: str) -> None:
    partial_terms = {field: value for field, value in TERMS.items() if field != name}
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        changes.validate_change({"do": "propose", "terms": partial_terms})
    minimal_terms = {"goal": "Half the bill", "measures": []}
    assert changes.validate_change({"do": "propose", "terms": minimal_terms}) is ChangeKind.PROPOSE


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
    comment, other = {"do": "say", "text": "Hello"}, {"do": "leave", "why": ""}
    assert changes.is_chat_only([comment, comment])
    assert not changes.is_chat_only([comment, other])
    assert not changes.is_chat_only([{"text": "Hello"}])
