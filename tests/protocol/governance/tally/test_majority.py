"""Tests for yes/no motions and their thresholds."""

from __future__ import annotations

from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.tally import BallotChoice
from tests.protocol.builders import FAST_SETTINGS, raises_rejection
from tests.protocol.tally_strategies import expand_ballots, make_question

HALF = Fraction(1, 2)
NUMBERS = st.integers(0, 12)
THRESHOLDS = st.fractions(HALF, 1, max_denominator=10_000)


def is_passed(yes: int, no: int, threshold: Fraction = HALF, abstain: int = 0) -> bool:
    ballots: list[BallotChoice] = expand_ballots([(yes, "yes"), (no, "no"), (abstain, "abstain")])
    return tally.count_choices(make_question("yes_no", threshold=threshold), ballots).passed


@pytest.mark.parametrize(
    ("yes", "no", "threshold", "expected"),
    [
        (3, 2, Fraction(1, 2), True),
        (2, 2, Fraction(1, 2), False),  # A tie is not a majority.
        (1, 0, Fraction(1, 2), True),
        (0, 1, Fraction(1, 2), False),
        (3, 1, Fraction(3, 4), True),  # Exactly three quarters.
        (2, 1, Fraction(3, 4), False),
        (2, 1, Fraction(2, 3), True),  # Exactly two thirds.
        (1_999, 1_000, Fraction(2, 3), False),
        (2, 1, Fraction(6_667, 10_000), False),  # Slightly more than two thirds.
        (2, 1, Fraction(6_666, 10_000), True),
        (5001, 4999, Fraction(5001, 10000), True),
        (5, 0, Fraction(1), True),
        (99, 1, Fraction(1), False),
    ],
)
def test_motion_must_reach_threshold(yes: int, no: int, threshold: Fraction, expected: bool) -> None:
    assert is_passed(yes, no, threshold) is expected


def test_round_reports_yes_and_no_counts() -> None:
    count = tally.count_choices(make_question("yes_no"), ["yes", "abstain", "no", "yes"])
    assert (count.voters, count.abstain, count.chosen) == (4, 1, ())
    assert count.rounds == (("votes", (), (), (2, 1)),)


@given(NUMBERS, NUMBERS, NUMBERS, THRESHOLDS)
@FAST_SETTINGS
def test_result_is_monotonic_and_ignores_abstentions(yes: int, no: int, abstain: int, threshold: Fraction) -> None:
    before = is_passed(yes, no, threshold)
    assert is_passed(yes + 1, no, threshold) >= before
    assert is_passed(yes, no + 1, threshold) <= before
    assert is_passed(yes, no, threshold, abstain) == before


@pytest.mark.parametrize("choice", ["Yes", "", "maybe", 1, True, None, ["yes"], []])
def test_choice_must_be_yes_no_or_abstain(choice: Any) -> None:
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        tally.check_choice(make_question("yes_no"), choice)
