"""Tests for parsing durations, percentages, policy values and ballot choices."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_percentage
from coopnode.node.governance import parsing as governance_parsing

pytestmark = pytest.mark.quick


DAY_MS = 86_400_000
OPTIONS = ["Anna", "Bert", "Anna's Bread"]


@pytest.mark.parametrize(
    ("text", "duration_ms"),
    [
        ("20s", 20_000),
        ("10m", 600_000),
        ("12h", DAY_MS // 2),
        ("7d", 7 * DAY_MS),
        ("2W", 14 * DAY_MS),
        ("1y", 365 * DAY_MS),
        ("0", 0),
        (" 7 days ", 7 * DAY_MS),
        ("30 min", 1_800_000),
    ],
)
def test_parse_duration(text: str, duration_ms: int) -> None:
    assert governance_parsing.parse_duration(text) == duration_ms


@pytest.mark.parametrize(
    "text", ["", "7", "d", "-1d", "1.5h", "11y", "9" * 30 + "s", "3 months", "٣d", "yesterday", "1 2d"]
)
def test_invalid_duration_is_rejected(text: str) -> None:
    with pytest.raises(InvalidInputError, match="use 20s"):
        governance_parsing.parse_duration(text)


@pytest.mark.parametrize(
    ("text", "share_bp"), [("0", 0), ("50", 5_000), ("66.67 %", 6_667), ("12,5", 1_250), ("100%", 10_000), ("0.5", 50)]
)
def test_parse_percentage(text: str, share_bp: int) -> None:
    assert parse_percentage(text) == share_bp


@pytest.mark.parametrize("text", ["", "101", "-1", "66.666", "half", "100.01", "%"])
def test_invalid_percentage_is_rejected(text: str) -> None:
    with pytest.raises(InvalidInputError, match="percentage"):
        parse_percentage(text)


@pytest.mark.parametrize(("text", "share"), [("2/3", "2/3"), (" 4 / 6 ", "2/3"), ("75%", "3/4"), ("67", "67/100")])
def test_parse_share(text: str, share: str) -> None:
    assert str(governance_parsing.parse_share(text)) == share


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("66.67", "Enter 2/3, or 6667/10000 if"),
        ("33,3 %", "Enter 1/3, or 333/1000 if"),
        *[(text, "not a valid fraction") for text in ("3/2", "0/0", "1/10001", "1/2/3")],
    ],
)
def test_rounded_or_invalid_share_is_rejected(text: str, message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        governance_parsing.parse_share(text)


@pytest.mark.parametrize(
    ("name", "text", "value"),
    [
        ("fee_bp", "1.5%", 150),
        ("fee_bp", "1,5 %", 150),
        ("fee_bp", "150 bp", 150),
        ("wait_ms", "30d", 30 * DAY_MS),
        ("seconders", "3", 3),
        ("motto", "Buy local", "Buy local"),
        ("balance", "-3", -3),
    ],
)
def test_value_is_parsed_by_unit_suffix_of_its_name(name: str, text: str, value: int | str) -> None:
    assert governance_parsing.parse_policy_value(name, text) == value


def test_percentage_without_unit_is_ambiguous() -> None:
    with pytest.raises(InvalidInputError, match="is ambiguous"):
        governance_parsing.parse_policy_value("fee_bp", "2")
    with pytest.raises(InvalidInputError, match="is not a percentage"):
        governance_parsing.parse_policy_value("fee_bp", "yes")


@pytest.mark.parametrize(
    ("text", "method", "choice"),
    [
        ("Yes", "yes_no", "yes"),
        ("n", "yes_no", "no"),
        ("abstain", "ranked", "abstain"),
        ("1%", "number", 100),
        ("anna > Bert", "ranked", [0, 1]),
        ("3>1", "ranked", [2, 0]),
        ("2 1", "ranked", [1, 0]),
        ("Anna's, b", "ranked", [2, 1]),
        ("bert, anna", "approval", [0, 1]),
        ("3", "approval", [2]),
        ("Anna=5 Bert=2", "score", [5, 2, 0]),
        ("Anna's Bread: 3, 2: 1", "star", [0, 1, 3]),
    ],
)
def test_parse_choice(text: str, method: str, choice: governance_parsing.BallotChoice) -> None:
    assert governance_parsing.parse_choice(text, method, OPTIONS, "fee_bp") == choice


@pytest.mark.parametrize(
    ("text", "method", "message"),
    [
        ("maybe", "yes_no", "use yes, no or abstain"),
        ("", "ranked", "List each option once, best first, such as 'Anna > Bert'"),
        ("Anna > Anna", "ranked", "List each option once"),
        ("4", "approval", "'4' is not one of the options: 1 Anna, 2 Bert, 3 Anna's Bread"),
        ("An", "approval", "matches several options"),
        ("Anna=6", "score", "0 to 5 points, such as 'Anna=5, Bert=2'"),
        ("Anna", "score", "is not a valid score"),
        ("", "star", "Give points from 0 to 5"),
        ("Anna=1, 1=2", "score", "is scored twice"),
    ],
)
def test_invalid_choice_error_explains_format(text: str, method: str, message: str) -> None:
    with pytest.raises(InvalidInputError) as caught:
        governance_parsing.parse_choice(text, method, OPTIONS)
    assert message in str(caught.value)


def test_text_is_rejected_in_numeric_poll() -> None:
    with pytest.raises(InvalidInputError, match="enter a number or abstain"):
        governance_parsing.parse_choice("many", "number", [], "seconders")


def test_numeric_option_label_takes_precedence_over_index() -> None:
    assert governance_parsing.parse_option("2", ["2", "1"]) == 0
