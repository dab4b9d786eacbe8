"""Tests for yes/no motions and their thresholds."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.tally import BallotChoice
from tests.unit.protocol.builders import FAST_SETTINGS, raises_rejection
from tests.unit.protocol.tally_strategies import expand_ballots, make_question

NUMBERS = st.integers(0, 12)
THRESHOLDS = st.integers(5000, 10_000)


def is_passed(yes: int, no: int, threshold_bp: int = 5000, abstain: int = 0) -> bool:
    ballots: list[BallotChoice] = expand_ballots([(yes, "yes"), (no, "no"), (abstain, "abstain")])
    return tally.count_choices(make_question("yes_no", threshold_bp=threshold_bp), ballots).passed


@pytest.mark.parametrize(
    ("yes", "no", "threshold_bp", "expected"),
    [
        (3, 2, 5000, True),
        (2, 2, 5000, False),  # A tie is not a majority.
        (1, 0, 5000, True),
        (0, 1, 5000, False),
        (3, 1, 7500, True),  # Exactly three quarters.
        (2, 1, 7500, False),
        (2, 1, 6667, False),  # 6667 is slightly more than two thirds.
        (2, 1, 6666, True),  # 6666 is slightly less than two thirds.
        (5001, 4999, 5001, True),
        (5, 0, 10_000, True),
        (99, 1, 10_000, False),
    ],
)
def test_motion_must_reach_threshold(yes: int, no: int, threshold_bp: int, expected: bool) -> None:
    assert is_passed(yes, no, threshold_bp) is expected


def test_round_reports_yes_and_no_counts() -> None:
    count = tally.count_choices(make_question("yes_no"), ["yes", "abstain", "no", "yes"])
    assert (count.voters, count.abstain, count.chosen) == (4, 1, ())
    assert count.rounds == (("votes", (), (), (2, 1)),)


@given(NUMBERS, NUMBERS, NUMBERS, THRESHOLDS)
@FAST_SETTINGS
def test_result_is_monotonic_and_ignores_abstentions(yes: int, no: int, abstain: int, threshold_bp: int) -> None:
    before = is_passed(yes, no, threshold_bp)
    assert is_passed(yes + 1, no, threshold_bp) >= before
    assert is_passed(yes, no + 1, threshold_bp) <= before
    assert is_passed(yes, no, threshold_bp, abstain) == before


@pytest.mark.parametrize("choice", ["Yes", "", "maybe", 1, True, None, ["yes"], []])
def test_choice_must_be_yes_no_or_abstain(choice: Any) -> None:
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        tally.check_choice(make_question("yes_no"), choice)
