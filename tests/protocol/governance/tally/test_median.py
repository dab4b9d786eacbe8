"""Tests for the median tally."""

from __future__ import annotations

import statistics
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import tally
from tests.protocol.builders import FAST_SETTINGS, raises_rejection
from tests.protocol.tally_strategies import make_question

FEE = make_question("number", low=0, high=500)
FEES = st.lists(st.integers(0, 500), min_size=1, max_size=30)


def tally_median(choices: list[int]) -> int:
    count = tally.count_choices(FEE, choices)
    assert count.passed
    (number,) = count.chosen
    return number


@pytest.mark.parametrize(
    ("choices", "expected"),
    [
        ([150], 150),
        ([100, 200], 100),  # The lower of the two middle values.
        ([100, 200, 300], 200),
        ([500, 0, 0], 0),
        ([0, 100, 200, 500], 100),
        ([100, 100, 300, 300], 100),
        ([100, 300, 300, 300], 300),
    ],
)
def test_result_is_lower_median(choices: list[int], expected: int) -> None:
    assert tally_median(choices) == expected


def test_round_reports_counts_below_at_and_above_median() -> None:
    count = tally.count_choices(FEE, [100, 150, 150, 200, 250, 300, "abstain"])
    assert count.rounds == (("median", (), (150,), (1, 2, 3)),)


@given(FEES)
@FAST_SETTINGS
def test_result_matches_statistics_median_low(choices: list[int]) -> None:
    assert tally_median(choices) == statistics.median_low(choices)


@given(FEES, st.integers(0, 500))
@FAST_SETTINGS
def test_exaggerating_gains_nothing(others: list[int], preferred: int) -> None:
    """Voting for one's preferred value moves the result at least as close to it as any other vote."""
    honest = tally_median([*others, preferred])
    for strategic in (0, 500, *others):
        result = tally_median([*others, strategic])
        assert abs(honest - preferred) <= abs(result - preferred)


@pytest.mark.parametrize("choice", [-1, 501, "150", True, None, 1.5, [150]])
def test_choice_must_be_an_integer_within_bounds(choice: Any) -> None:
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        tally.check_choice(FEE, choice)
    tally.check_choice(FEE, 0)
    tally.check_choice(FEE, 500)
