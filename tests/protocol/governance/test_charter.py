"""Tests for the charter's rules for each class of decision."""

from __future__ import annotations

from fractions import Fraction
from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import charter
from coopnode.protocol.governance.charter import DEFAULT_RULES, RULE_BOUNDS, VotingRule
from tests.conformance import spec
from tests.protocol.builders import make_coop, raises_rejection

pytestmark = pytest.mark.quick


VALID_RULE = DEFAULT_RULES[charter.ORDINARY]


def test_defaults_match_specification() -> None:
    documented = {}
    for name, notice, window, quorum, threshold, timelock, *_ in spec.read_table(
        "consensus.md", "Default voting rules"
    ):
        days = [int(cell) * DAY_MS for cell in (notice, window, timelock)]
        documented[name] = VotingRule(days[0], days[1], Fraction(quorum), Fraction(threshold), days[2])
    assert documented == DEFAULT_RULES


def test_rule_durations_must_be_within_bounds() -> None:
    assert charter.parse_rule(VALID_RULE.to_row()) == VALID_RULE
    for index, (low, high) in zip((0, 1, 4), RULE_BOUNDS.values(), strict=True):
        for valid in (low, high):
            row = VALID_RULE.to_row()
            row[index] = valid
            assert charter.parse_rule(row).to_row() == row
        for invalid in (low - 1, high + 1):
            row = VALID_RULE.to_row()
            row[index] = invalid
            with raises_rejection(RejectionReason.OUT_OF_RANGE):
                charter.parse_rule(row)


@pytest.mark.parametrize(("index", "lowest", "too_low"), [(2, [0, 1], [-1, 10_000]), (3, [1, 2], [4_999, 10_000])])
def test_rule_shares_must_be_fractions_in_lowest_terms_within_bounds(
    index: int, lowest: list[int], too_low: list[int]
) -> None:
    row = VALID_RULE.to_row()
    for valid in (lowest, [2, 3], [9_999, 10_000], [1, 1]):
        row[index] = valid
        assert charter.parse_rule(row).to_row() == row
    for invalid in (too_low, [10_000, 9_999], [4, 6], [0, 2], [1, 0], [10_000, 10_001]):
        row[index] = invalid
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            charter.parse_rule(row)


@pytest.mark.parametrize(("eligible", "quorum"), [(3, 1), (4, 2), (9_999, 3_333), (10_000, 3_334)])
def test_quorum_of_one_third_is_exact(eligible: int, quorum: int) -> None:
    assert DEFAULT_RULES[charter.SPENDING].count_quorum(eligible) == quorum


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ([], RejectionReason.WRONG_SHAPE),
        ({"ordinary": VALID_RULE.to_row()[:4]}, RejectionReason.WRONG_SHAPE),
        ({"ordinary": [*VALID_RULE.to_row()[:4], "0"]}, RejectionReason.WRONG_SHAPE),
        (
            {"ordinary": [*VALID_RULE.to_row()[:3], [4_999, 10_000], 0]},
            RejectionReason.OUT_OF_RANGE,
        ),  # A minority could decide.
        ({"lottery": VALID_RULE.to_row()}, RejectionReason.OUT_OF_RANGE),
    ],
)
def test_invalid_charter_is_rejected(value: Any, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        charter.validate_charter(value, "charter")
    charter.validate_charter({"ordinary": VALID_RULE.to_row()}, "charter")


def test_omitted_rules_use_defaults() -> None:
    custom_rule = replace(VALID_RULE, quorum=Fraction(1, 7))
    rules = make_coop(1, {"ordinary": custom_rule.to_row()}).state.charter
    assert rules == {**DEFAULT_RULES, "ordinary": custom_rule}
    assert list(rules) == list(DEFAULT_RULES)
