"""Ties and the rules that broke them. The expected values are worked out by hand from protocol/spec/voting.md."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given

from coopnode.protocol.governance import tally
from coopnode.protocol.governance.tally import PollQuestion
from coopnode.protocol.governance.tally.ties import CountTie, find_ties
from tests.protocol.builders import FAST_SETTINGS
from tests.protocol.tally_strategies import expand_ballots, make_question, vote_strategy

SCORE = make_question("score", 2)
STAR = make_question("star", 2)
CASES: dict[str, tuple[PollQuestion, list[Any], list[CountTie]]] = {
    "only abstentions": (make_question("yes_no"), ["abstain"], []),
    "majority": (make_question("yes_no"), ["yes", "yes", "no"], []),
    "even motion": (make_question("yes_no"), ["yes", "no", "abstain"], [CountTie("result", "no_majority")]),
    "equal middle values": (make_question("number"), [1, 5, 5, 9], []),
    "different middle values": (make_question("number"), [1, 4, 6, 9], [CountTie("result", "lower_value")]),
    "equal losers": (make_question("approval", 3), [[0, 1], [0, 2]], []),
    "equal winners": (make_question("approval", 3, seats=2), [[0], [1]], []),
    "last seat": (
        make_question("approval", 3, seats=2, lots=[2, 1, 0]),
        [[0, 1], [0, 2]],
        [CountTie("result", "lot", (1, 2), (2,))],
    ),
    "no points": (SCORE, [[0, 0]], []),
    "head to head": (SCORE, [[1, 2], [1, 2], [2, 0], "abstain"], [CountTie("result", "head_to_head", (0, 1), (1,))]),
    "top scores": (SCORE, [[3, 5], [3, 1]], [CountTie("result", "top_scores", (0, 1), (1,))]),
    "equal scores": (SCORE, [[5, 0], [0, 5]], [CountTie("result", "lot", (0, 1), (0,))]),
    "second finalist": (make_question("star", 3), [[5, 2, 2]], [CountTie("finalists", "lot", (1, 2), (1,))]),
    "runoff by points": (STAR, [[0, 5], [1, 0]], [CountTie("runoff", "total_score", (0, 1), (1,))]),
    "runoff by top scores": (STAR, [[3, 5], [3, 1]], [CountTie("runoff", "top_scores", (0, 1), (1,))]),
    "runoff by lot": (STAR, [[5, 0], [0, 5]], [CountTie("runoff", "lot", (0, 1), (0,))]),
    "exclusion by lot": (make_question("ranked", 4), [[0], [1]], [CountTie("exclusion", "lot", (0, 1), (1,))]),
    "exclusion by an earlier stage": (
        make_question("ranked", 3),
        expand_ballots([(3, [0]), (2, [1]), (1, [2, 1])]),
        [CountTie("exclusion", "earlier_round", (0, 1), (1,))],
    ),
    "seat without votes": (make_question("ranked", 3, seats=2), [[0]], [CountTie("exclusion", "lot", (1, 2), (2,))]),
    "equal surpluses": (
        make_question("ranked", 4, seats=3),
        expand_ballots([(5, [0, 2]), (5, [1, 2])]),
        [CountTie("surplus", "lot", (0, 1), (0,))],
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_tie_names_its_options_and_rule(case: str) -> None:
    question, choices, expected = CASES[case]
    assert list(find_ties(question, tally.count_choices(question, choices), choices)) == expected


def test_rule_for_equal_scores_is_not_guessed_without_ballots() -> None:
    count = tally.count_choices(SCORE, [[3, 5], [3, 1]])
    assert find_ties(SCORE, count, None) == (CountTie("result", "unknown", (0, 1), (1,)),)


@FAST_SETTINGS
@given(vote_strategy())
def test_result_that_depends_on_the_lot_reports_it(vote: tuple[PollQuestion, list[Any]]) -> None:
    question, choices = vote
    count = tally.count_choices(question, choices)
    redrawn = tally.count_choices(replace(question, tie_break_order=question.tie_break_order[::-1]), choices)
    is_by_lot = any(tie.rule == "lot" for tie in find_ties(question, count, choices))
    assert is_by_lot or set(count.chosen) == set(redrawn.chosen)
