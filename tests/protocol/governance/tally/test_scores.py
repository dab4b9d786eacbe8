"""Approval, score and STAR voting."""

from __future__ import annotations

from typing import Any

import pytest
import starvote
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.tally import CountResult, CountRound, PollQuestion
from tests.protocol.builders import FAST_SETTINGS, raises_rejection
from tests.protocol.tally_strategies import expand_ballots, make_question, vote_strategy

# Approval


def test_approval_elects_most_approved_options() -> None:
    count = tally.count_choices(make_question("approval", 4, seats=2), [[0, 1], [1], [1, 2], [2], "abstain"])
    assert count == CountResult(5, 1, True, (1, 2), (CountRound("approvals", (), (1, 2), (1, 3, 2, 0)),))


def test_approval_tie_is_broken_by_lot() -> None:
    assert tally.count_choices(make_question("approval", 3, lots=[2, 0, 1]), [[0], [1], [2]]).chosen == (2,)
    assert tally.count_choices(make_question("approval", 3, lots=[1, 2, 0], seats=2), [[0], [1], [2]]).chosen == (1, 2)


def test_approval_never_elects_unapproved_option() -> None:
    assert tally.count_choices(make_question("approval", 3, seats=3), [[1], [1, 2]]).chosen == (1, 2)


@pytest.mark.parametrize("choice", [[], [1, 0], [0, 0], [-1], [3], [0, 3], 0, "0"])
def test_approval_ballot_must_be_sorted_list_of_valid_options(choice: Any) -> None:
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        tally.check_choice(make_question("approval", 3), choice)


# Score


def test_score_elects_highest_totals() -> None:
    ballots = expand_ballots([(2, [5, 3, 0]), (1, [0, 4, 3])])
    count = tally.count_choices(make_question("score", 3, seats=2), ballots)
    assert count == CountResult(3, 0, True, (0, 1), (CountRound("scores", (), (0, 1), (10, 10, 3)),))


@pytest.mark.parametrize(
    ("ballots", "lots", "chosen", "reason"),
    [
        ([[5, 3], [5, 3], [0, 4]], [1, 0], 0, "equal totals, but two of three ballots prefer the first"),
        ([[5, 4], [3, 4]], [1, 0], 0, "one preference each, but only the first has a 5"),
        ([[4, 3], [3, 4]], [1, 0], 1, "complete tie, broken by lot"),
        ([[0, 3, 2], [4, 0, 2], [0, 1, 0]], [2, 1, 0], 1, "three-way tie, won by the most pairwise wins"),
    ],
)
def test_score_tie_breaks(ballots: list[Any], lots: list[int], chosen: int, reason: str) -> None:
    count = tally.count_choices(make_question("score", len(lots), lots=lots), ballots)
    assert count.chosen == (chosen,), reason


@pytest.mark.parametrize("method", ["score", "star"])
def test_option_with_only_zero_scores_is_not_elected(method: str) -> None:
    zeros = tally.count_choices(make_question(method, 2), [[0, 0], [0, 0]])
    assert zeros == CountResult(2, 0, False, (), (CountRound("scores", (), (), (0, 0)),))
    assert tally.count_choices(make_question(method, 2), [[0, 1], [0, 0]]).chosen == (1,)


@given(vote_strategy(["score"]), st.data())
@FAST_SETTINGS
def test_raising_a_winners_score_never_makes_it_lose(vote: tuple[PollQuestion, list[Any]], data: st.DataObject) -> None:
    question, ballots = vote
    chosen = tally.count_choices(question, ballots).chosen
    if not chosen:
        return
    winner = data.draw(st.sampled_from(chosen))
    index = data.draw(st.sampled_from([index for index, ballot in enumerate(ballots) if ballot != "abstain"]))
    raised = [*ballots[index]]
    raised[winner] = data.draw(st.integers(raised[winner], 5))
    assert winner in tally.count_choices(question, [*ballots[:index], raised, *ballots[index + 1 :]]).chosen


@pytest.mark.parametrize("choice", [[], [5, 5], [5, 5, 5, 5], [0, 0, 6], [0, -1, 0], [0, 0, True], 5, "5"])
def test_ballot_must_score_every_option_from_0_to_5(choice: Any) -> None:
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        tally.check_choice(make_question("score", 3), choice)
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        tally.check_choice(make_question("star", 3), choice)


# STAR


def test_star_runoff_can_overturn_score_leader() -> None:
    """Option 0 has the highest total, but three of five voters prefer option 1."""
    ballots = expand_ballots([(2, [5, 0, 0]), (3, [2, 3, 1])])
    count = tally.count_choices(make_question("star", 3), ballots)
    assert count.chosen == (1,)
    assert count.rounds == (("scores", (), (0, 1), (16, 9, 3)), ("runoff", (0, 1), (1,), (2, 3)))
    assert tally.count_choices(make_question("score", 3), ballots).chosen == (0,)


@pytest.mark.parametrize(
    ("ballots", "lots", "chosen", "reason"),
    [
        ([[5, 3], [3, 4]], [1, 0], 0, "one preference each, but the first has the higher total"),
        ([[5, 4], [3, 4]], [1, 0], 0, "equal totals too, but only the first has a 5"),
        ([[4, 3], [3, 4]], [1, 0], 1, "complete tie, broken by lot"),
    ],
)
def test_star_runoff_tie_breaks(ballots: list[Any], lots: list[int], chosen: int, reason: str) -> None:
    assert tally.count_choices(make_question("star", 2, lots=lots), ballots).chosen == (chosen,), reason


@given(vote_strategy(["star"]))
@FAST_SETTINGS
def test_star_matches_starvote_library(vote: tuple[PollQuestion, list[Any]]) -> None:
    """starvote does not define a result for a single option or all-zero ballots, so those are skipped."""
    question, ballots = vote
    count = tally.count_choices(question, ballots)
    if question.option_count < 2 or not count.chosen:
        return
    name = "abcde".__getitem__
    named_ballots = [
        {name(option): score for option, score in enumerate(ballot)} for ballot in ballots if ballot != "abstain"
    ]
    lots = starvote.predefined_permutation_tiebreaker([name(option) for option in question.tie_break_order])
    assert [name(option) for option in count.chosen] == starvote.star_voting(
        named_ballots, tiebreaker=lots, verbosity=0
    )
