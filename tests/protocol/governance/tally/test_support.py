"""Acceptance and support in elections."""

from __future__ import annotations

import json
from dataclasses import asdict, replace
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance.tally import PollQuestion, check_choice, count_choices
from coopnode.protocol.governance.tally.ties import find_ties
from tests.protocol import reference_tally

ALL = frozenset(range(4))
RANKINGS = st.lists(st.integers(0, 3), min_size=1, unique=True)
SCORES = st.lists(st.integers(0, 5), min_size=4, max_size=4)
CHOICES: dict[str, st.SearchStrategy[list[int]]] = {
    "ranked": RANKINGS | RANKINGS.map(lambda ranking: [*ranking, 4]) | st.just([4]),
    "approval": st.sets(st.integers(0, 3)).map(sorted),
    "score": SCORES,
    "star": SCORES,
}


def make_question(method: str, seats: int = 1, accepted: frozenset[int] | None = ALL) -> PollQuestion:
    return PollQuestion(method, 4, seats, (2, 0, 3, 1), Fraction(1, 2), 0, 0, accepted=accepted)


@pytest.mark.parametrize(("against", "chosen"), [(4, ()), (1, ()), (0, (0,))])
@pytest.mark.parametrize(
    ("method", "in_favor", "opposed"),
    [("ranked", [0], [4]), ("approval", [0], []), ("score", [5, 0, 0, 0], [0] * 4), ("star", [5, 0, 0, 0], [0] * 4)],
)
def test_candidate_needs_more_for_than_against(
    method: str, in_favor: list[int], opposed: list[int], against: int, chosen: tuple[int, ...]
) -> None:
    count = count_choices(make_question(method), [in_favor, "abstain", *[opposed] * against])
    assert (count.passed, count.chosen, count.abstain) == (bool(chosen), chosen, 1)


def test_seat_goes_to_next_preference_without_a_tie_against_unelectable_candidates() -> None:
    question = make_question("ranked", 2, frozenset({0, 1, 3}))
    count = count_choices(question, [[2, 0, 1]])
    assert count.chosen == (0, 1)
    assert find_ties(question, count, None) == ()


@pytest.mark.parametrize(("choice", "accepted"), [([4, 0], ALL), ([0, 4, 4], ALL), ([4], None), ([], ALL)])
def test_vote_against_the_rest_only_ends_a_ranking_in_an_election(choice: list[int], accepted: Any) -> None:
    with pytest.raises(ProtocolError):
        check_choice(make_question("ranked", accepted=accepted), choice)


@given(st.lists(RANKINGS, max_size=20), st.permutations(range(4)), st.integers(1, 4))
def test_stv_count_of_ordinary_ballots_is_unchanged(ballots: list[list[int]], full: list[int], seats: int) -> None:
    election = count_choices(make_question("ranked", seats), [full, *ballots])
    plain = count_choices(make_question("ranked", seats, None), [full, *ballots])
    assert replace(election, rounds=election.rounds[:-1]) == plain


@given(st.data(), st.sampled_from(sorted(CHOICES)), st.frozensets(st.integers(0, 3)), st.integers(1, 5))
def test_election_matches_reference(data: st.DataObject, method: str, accepted: frozenset[int], seats: int) -> None:
    ballots = data.draw(st.lists(CHOICES[method], min_size=1, max_size=12))
    question = make_question(method, 1 if method == "star" else seats, accepted)
    count = count_choices(question, ballots)
    expected = reference_tally.tally({**asdict(question), "options": 4}, ballots)
    assert json.loads(json.dumps(asdict(count))) == expected
    assert accepted.issuperset(count.chosen)
