"""Field validators."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError, RejectionReason
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


SHAPE = RejectionReason.WRONG_SHAPE
RANGE = RejectionReason.OUT_OF_RANGE

# (name, validator, valid values, invalid values with their rejection reason)
VALIDATOR_CASES: list[tuple[str, validation.FieldValidator, list[Any], list[tuple[Any, RejectionReason]]]] = [
    ("integer", validation.integer(1, 3), [1, 3], [(0, RANGE), (4, RANGE), (True, SHAPE), ("1", SHAPE), (1.0, SHAPE)]),
    ("binary", validation.binary(2), [b"ab"], [(b"a", SHAPE), (b"abc", SHAPE), ("ab", SHAPE), (None, SHAPE)]),
    ("blob", validation.blob(1, 2), [b"a", b"ab"], [(b"", RANGE), (b"abc", RANGE), ("ab", SHAPE)]),
    (
        "text",
        validation.text(1, 4),
        ["a", "éé", "a b"],
        [
            ("", RANGE),
            ("ééé", RANGE),
            ("abcde", RANGE),
            (b"a", SHAPE),
            ("a\n", RANGE),
            ("\x7f", RANGE),
        ],
    ),
    (
        "Unicode space is not a control character",
        validation.text(1, 9),
        ["a\u2003b"],
        [("\x85", RANGE), ("\x9f", RANGE)],
    ),
    ("lone surrogate", validation.text(1, 9), ["😀"], [("\ud83d", RANGE)]),
    ("lines", validation.text(1, 9, multiline=True), ["a\n\tb"], [("a\rb", RANGE), ("\x00", RANGE)]),
    ("boolean", validation.boolean, [True, False], [(1, SHAPE), (None, SHAPE)]),
    ("one_of", validation.one_of("a", "b"), ["a", "b"], [("c", RANGE), (b"a", SHAPE)]),
    (
        "array",
        validation.array(validation.integer(0, 9), 1, 2),
        [[0], [1, 2]],
        [([], RANGE), ([1, 2, 3], RANGE), ([10], RANGE), (["1"], SHAPE), ((1,), SHAPE)],
    ),
    ("or_nil", validation.nullable(validation.boolean), [None, True], [(0, SHAPE)]),
    (
        "texts_map",
        validation.string_map(1, 3, 3),
        [{}, {"abc": ""}],
        [([], SHAPE), ({"a": "", "b": ""}, RANGE), ({"": ""}, RANGE), ({"a": "long"}, RANGE), ({"a": 1}, SHAPE)],
    ),
    (
        "rows",
        validation.tuple_of(("n", validation.integer(0, 1))),
        [[0]],
        [([], SHAPE), ([0, 0], SHAPE), ([2], RANGE), (0, SHAPE)],
    ),
]


@pytest.mark.parametrize(("check", "good"), [(row[1], case) for row in VALIDATOR_CASES for case in row[2]])
def test_valid_value_is_accepted(check: validation.FieldValidator, good: Any) -> None:
    check(good, "field")


@pytest.mark.parametrize(("check", "bad", "reason"), [(row[1], *case) for row in VALIDATOR_CASES for case in row[3]])
def test_invalid_value_is_rejected(check: validation.FieldValidator, bad: Any, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        check(bad, "field")


REQUIRED: dict[str, validation.FieldValidator] = {"a": validation.boolean}
OPTIONAL: dict[str, validation.FieldValidator] = {"b": validation.boolean}


def test_map_with_required_and_optional_fields_is_accepted() -> None:
    validation.check_fields({"a": True}, REQUIRED, OPTIONAL)
    validation.check_fields({"a": True, "b": False}, REQUIRED, OPTIONAL)
    validation.check_fields({"a": True, "c": 1}, REQUIRED, allow_extra=True)


@pytest.mark.parametrize("bad", [[], {}, {"b": True}, {"a": 1}, {"a": True, "b": 1}, {"a": True, "c": 1}])
def test_map_with_missing_invalid_or_unknown_field_is_rejected(bad: Any) -> None:
    with raises_rejection(SHAPE):
        validation.check_fields(bad, REQUIRED, OPTIONAL)


def test_optional_fields_are_validated_when_extras_are_allowed() -> None:
    with raises_rejection(SHAPE):
        validation.check_fields({"a": True, "b": 1}, REQUIRED, OPTIONAL, allow_extra=True)


def test_unknown_field_name_is_escaped_and_truncated_in_error() -> None:
    with pytest.raises(ProtocolError) as exc_info:
        validation.check_fields({"\x1b[2J\n" + "é" * 10_000: 1}, {})
    assert exc_info.value.reason is SHAPE
    assert exc_info.value.detail.isascii()
    assert exc_info.value.detail.isprintable()
    assert len(exc_info.value.detail) < 200


@pytest.mark.parametrize("value", [{"v": 1}, {"v": True}, {"v": "2"}, {}, [2], None])
def test_version_check_ignores_missing_or_malformed_version(value: Any) -> None:
    validation.check_version(value, "a thing")


@pytest.mark.parametrize("version", [0, 2, -1, 2**64 - 1])
def test_unknown_version_is_rejected_before_other_checks(version: int) -> None:
    with raises_rejection(RejectionReason.WRONG_VERSION):
        validation.check_version({"v": version, "later": 1}, "a thing")


def test_valid_row_is_returned_unchanged() -> None:
    assert validation.check_row([True], (("a", validation.boolean),)) == [True]
