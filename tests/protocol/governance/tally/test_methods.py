"""Tests for properties shared by all tally methods."""

from __future__ import annotations

import os
import subprocess
import sys
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.tally import CountResult, PollQuestion
from coopnode.protocol.limits import MAX_OPTIONS
from tests.protocol import reference_tally
from tests.protocol.builders import FAST_SETTINGS, raises_rejection
from tests.protocol.tally_strategies import METHOD_NAMES, make_question, to_vector_json, vote_strategy

ROOT = Path(__file__).resolve().parents[4]
SAMPLE_QUESTIONS = {"yes_no": make_question("yes_no"), "number": make_question("number")} | {
    name: make_question(name, 3) for name in ("approval", "score", "star", "ranked")
}


@given(vote_strategy(), st.randoms(use_true_random=False))
@FAST_SETTINGS
def test_result_is_independent_of_ballot_order(vote: tuple[PollQuestion, list[Any]], rng: Any) -> None:
    question, ballots = vote
    shuffled = [*ballots]
    rng.shuffle(shuffled)
    assert tally.count_choices(question, iter(shuffled)) == tally.count_choices(question, ballots)


@pytest.mark.parametrize("name", METHOD_NAMES)
def test_result_matches_reference_implementation(name: str) -> None:
    @given(vote_strategy([name], max_ballots=20))
    @FAST_SETTINGS
    def check(vote: tuple[PollQuestion, list[Any]]) -> None:
        question, ballots = vote
        assert to_vector_json(tally.count_choices(question, ballots)) == reference_tally.tally(
            to_vector_json(question), ballots
        )

    check()


@pytest.mark.parametrize("name", METHOD_NAMES)
def test_abstentions_alone_give_no_result(name: str) -> None:
    assert tally.count_choices(SAMPLE_QUESTIONS[name], []) == CountResult(0, 0, False, (), ())
    assert tally.count_choices(SAMPLE_QUESTIONS[name], ["abstain"] * 3) == CountResult(3, 3, False, (), ())


def test_lists_and_tuples_are_equivalent_ballots() -> None:
    assert tally.count_choices(SAMPLE_QUESTIONS["ranked"], [[0, 1], (0, 1)]) == tally.count_choices(
        SAMPLE_QUESTIONS["ranked"], [(0, 1), (0, 1)]
    )


def test_invalid_ballot_is_rejected() -> None:
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        tally.count_choices(SAMPLE_QUESTIONS["ranked"], [[0, 1], [3]])


@pytest.mark.parametrize(
    "question",
    [
        *SAMPLE_QUESTIONS.values(),
        make_question("approval", 1),
        make_question("ranked", MAX_OPTIONS, MAX_OPTIONS),
        make_question("star", 2, lots=[1, 0]),
        make_question("yes_no", threshold=Fraction(1)),
        make_question("number", low=-5, high=-5),
    ],
)
def test_valid_question_is_accepted(question: PollQuestion) -> None:
    tally.check_question(question)


@pytest.mark.parametrize(
    "question",
    [
        make_question("borda", 3),
        make_question("yes_no", 2),
        make_question("number", 1),
        make_question("approval", 0),
        make_question("ranked", MAX_OPTIONS + 1),
        make_question("yes_no", seats=2),
        make_question("star", 3, seats=2),
        make_question("ranked", 3, seats=0),
        make_question("ranked", 3, seats=4),
        make_question("ranked", 3, lots=[0, 1]),
        make_question("ranked", 3, lots=[0, 1, 1]),
        make_question("ranked", 3, lots=[1, 2, 3]),
        replace(make_question("yes_no"), tie_break_order=(0,)),
        make_question("yes_no", threshold=Fraction(4999, 10000)),
        make_question("yes_no", threshold=Fraction(10001, 10000)),
        make_question("number", low=2, high=1),
    ],
)
def test_invalid_question_is_rejected(question: PollQuestion) -> None:
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        tally.check_question(question)
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        tally.count_choices(question, [])


def test_large_result_fits_in_a_block() -> None:
    """With 32 options and nearly all seats filled by exclusion, this is the longest table of rounds."""
    ballots = [[(first + step * place) % 32 for place in range(32)] for first in range(32) for step in (1, 3, 5, 31)]
    count = tally.count_choices(make_question("ranked", 32, seats=5), ballots * 80)
    assert count.voters == 10_240
    assert len(encode([list(round_row) for round_row in count.rounds])) < 6_000


PROGRAM = """
from coopnode.protocol.governance import tally
from tests.protocol.tally_strategies import make_question

ballots = [[a, b, 8 - a] for a in range(9) for b in range(9) if len({a, b, 8 - a}) == 3]
print(tally.count_choices(make_question("ranked", 9, 4), ballots))
"""


def test_result_is_independent_of_hash_seed() -> None:
    """The tally uses sets and dicts, so processes with different iteration orders must still agree."""
    outputs = {
        subprocess.run(
            [sys.executable, "-c", PROGRAM],
            cwd=ROOT,
            env={**os.environ, "PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for seed in ("1", "2", "3")
    }
    assert len(outputs) == 1
