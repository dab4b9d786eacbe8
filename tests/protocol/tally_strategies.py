"""Builders and Hypothesis strategies for questions and ballots in the tally tests."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import asdict
from fractions import Fraction
from typing import Any

from hypothesis import strategies as st

from coopnode.protocol.governance import tally
from coopnode.protocol.governance.tally import BallotChoice, CountResult, PollQuestion


def make_question(
    method: str, options: int = 0, seats: int = 1, lots: Sequence[int] | None = None, **overrides: Any
) -> PollQuestion:
    """Return a question. The tie-break order defaults to the order of the options."""
    fields: dict[str, Any] = {"threshold": Fraction(1, 2), "low": 0, "high": 10_000, **overrides}
    return PollQuestion(method, options, seats, tuple(range(options) if lots is None else lots), **fields)


def expand_ballots(ballots: Iterable[tuple[int, BallotChoice]]) -> list[BallotChoice]:
    """Expand (count, choice) pairs into a list of choices."""
    return [choice for number, choice in ballots for _ in range(number)]


VECTOR_KEYS = {"option_count": "options"}
"""Fields that have a different name in the test vectors."""


def to_vector_json(value: PollQuestion | CountResult) -> Any:
    """Return the JSON form used in the test vectors."""
    fields = {VECTOR_KEYS.get(name, name): field for name, field in asdict(value).items()}
    return json.loads(json.dumps(fields, default=Fraction.as_integer_ratio))


METHOD_NAMES = list(tally.METHODS)


def choice_strategy(question: PollQuestion) -> st.SearchStrategy[Any]:
    """Return a strategy for valid choices. Few distinct values are used so that ties are frequent."""
    option = st.integers(0, max(question.option_count - 1, 0))
    option_lists = st.lists(option, min_size=1, unique=True)
    scores = st.lists(st.sampled_from([0, 1, 5]), min_size=question.option_count, max_size=question.option_count)
    by_method: dict[str, st.SearchStrategy[Any]] = {
        "yes_no": st.sampled_from(["yes", "no"]),
        "number": st.integers(question.low, question.high),
        "approval": option_lists.map(sorted),
        "score": scores,
        "star": scores,
        "ranked": option_lists,
    }
    return st.one_of(by_method[question.method], st.just("abstain"))


@st.composite
def vote_strategy(
    draw: st.DrawFn, names: Sequence[str] = METHOD_NAMES, max_ballots: int = 12
) -> tuple[PollQuestion, list[Any]]:
    """Draw a small question and its ballots."""
    name = draw(st.sampled_from(names))
    options = draw(st.integers(1, 5)) if tally.METHODS[name].has_options else 0
    seats = draw(st.integers(1, options)) if tally.METHODS[name].has_seats else 1
    threshold = draw(st.sampled_from([Fraction(1, 2), Fraction(2, 3), Fraction(3, 4), Fraction(1)]))
    question = make_question(name, options, seats, draw(st.permutations(range(options))), threshold=threshold, high=9)
    return question, draw(st.lists(choice_strategy(question), max_size=max_ballots))
