"""Tests for the charter's rules for each class of decision."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import charter
from coopnode.protocol.governance.charter import DAY_MS, DEFAULT_RULES, RULE_BOUNDS, VotingRule
from tests.conformance import spec
from tests.unit.protocol.builders import make_coop, raises_rejection

VALID_RULE = DEFAULT_RULES[charter.ORDINARY]


def test_defaults_match_specification() -> None:
    documented = {}
    for name, notice, window, quorum, threshold, timelock, *_ in spec.read_table(
        "consensus.md", "Default voting rules"
    ):
        days = [int(cell) * DAY_MS for cell in (notice, window, timelock)]
        shares = [round(float(cell) * 100) for cell in (quorum, threshold)]
        documented[name] = VotingRule(days[0], days[1], shares[0], shares[1], days[2])
    assert documented == DEFAULT_RULES


def test_rule_values_must_be_within_bounds() -> None:
    assert charter.parse_rule(VALID_RULE.to_row()) == VALID_RULE
    for index, (low, high) in enumerate(RULE_BOUNDS.values()):
        for valid in (low, high):
            row = VALID_RULE.to_row()
            row[index] = valid
            assert charter.parse_rule(row).to_row() == row
        for invalid in (low - 1, high + 1):
            row = VALID_RULE.to_row()
            row[index] = invalid
            with raises_rejection(RejectionReason.OUT_OF_RANGE):
                charter.parse_rule(row)


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ([], RejectionReason.WRONG_SHAPE),
        ({"ordinary": VALID_RULE.to_row()[:4]}, RejectionReason.WRONG_SHAPE),
        ({"ordinary": [*VALID_RULE.to_row()[:4], "0"]}, RejectionReason.WRONG_SHAPE),
        ({"ordinary": [*VALID_RULE.to_row()[:3], 4_999, 0]}, RejectionReason.OUT_OF_RANGE),  # A minority could decide.
        ({"lottery": VALID_RULE.to_row()}, RejectionReason.OUT_OF_RANGE),
    ],
)
def test_invalid_charter_is_rejected(value: Any, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        charter.validate_charter(value, "charter")
    charter.validate_charter({"ordinary": VALID_RULE.to_row()}, "charter")


def test_omitted_rules_use_defaults() -> None:
    custom_rule = replace(VALID_RULE, quorum_bp=1)
    rules = make_coop(1, {"ordinary": custom_rule.to_row()}).state.charter
    assert rules == {**DEFAULT_RULES, "ordinary": custom_rule}
    assert list(rules) == list(DEFAULT_RULES)
