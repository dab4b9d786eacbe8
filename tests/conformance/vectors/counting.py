"""Vectors for questions, ballot choices and counting methods (protocol/spec/voting.md)."""

from __future__ import annotations

from typing import Any

from tests.conformance.vectors.builders import Vector, make_vector

BallotGroups = list[tuple[int, Any]]
"""(number of ballots, choice) pairs."""


def make_question(
    method: str, options: int = 0, seats: int = 1, lots: list[int] | None = None, **more: Any
) -> dict[str, Any]:
    """Return a poll's question. Ties are broken in option order unless `tie_break_order` is given."""
    fields = {"threshold": [1, 2], "low": 0, "high": 0, **more}
    tie_break_order = list(range(options)) if lots is None else lots
    return {"method": method, "options": options, "seats": seats, "tie_break_order": tie_break_order, **fields}


COUNT_CASES: list[tuple[str, str, dict[str, Any], BallotGroups]] = [
    ("no ballot", "nothing is decided", make_question("yes_no"), []),
    ("one yes of two needed", "somebody has an interest", make_question("yes_no", min_yes=2), [(1, "yes")]),
    *(
        (f"{method} election, {name}", description, make_question(method, 3, seats, accepted=[0, 1]), groups)
        for method, seats, for_first, for_last, against_all in (
            ("ranked", 2, [0], [2, 1], [3]),
            ("approval", 2, [0], [1, 2], []),
            ("score", 2, [5, 0, 0], [0, 1, 5], [0, 0, 0]),
            ("star", 1, [5, 0, 0], [0, 1, 5], [0, 0, 0]),
        )
        for name, description, groups in (
            ("rejected", "1 for and 4 against", [(1, for_first), (4, against_all)]),
            ("not accepted", "the favorite cannot win", [(1, for_first), (4, for_last)]),
        )
    ),
    (
        "ranked election, against the rest",
        "the second seat stays vacant",
        make_question("ranked", 2, 2, accepted=[0, 1]),
        [(1, [0, 1]), (4, [1, 2])],
    ),
    ("half", "half of the votes is no majority", make_question("yes_no"), [(2, "yes"), (2, "no"), (1, "abstain")]),
    ("more than half", "one more is enough", make_question("yes_no"), [(3, "yes"), (2, "no")]),
    (
        "three quarters",
        "a threshold above half is reached, not exceeded",
        make_question("yes_no", threshold=[3, 4]),
        [(3, "yes"), (1, "no")],
    ),
    ("two thirds of three", "2/3 is reached", make_question("yes_no", threshold=[2, 3]), [(2, "yes"), (1, "no")]),
    ("66.67 % of three", "it exceeds 2/3", make_question("yes_no", threshold=[6667, 10000]), [(2, "yes"), (1, "no")]),
    ("below two thirds", "5/8 is less", make_question("yes_no", threshold=[2, 3]), [(5, "yes"), (3, "no")]),
    ("all", "1/1 is reached", make_question("yes_no", threshold=[1, 1]), [(2, "yes"), (1, "abstain")]),
    ("only abstentions", "they give no result", make_question("yes_no"), [(2, "abstain")]),
    ("only no", "nobody is for it", make_question("yes_no"), [(1, "no")]),
    (
        "lower median",
        "of two in the middle, the lower",
        make_question("number", high=500),
        [(1, 300), (1, 100), (1, "abstain"), (1, 250), (1, 150)],
    ),
    (
        "median of three",
        "one absurd number moves it by one place",
        make_question("number", low=-9, high=2**53),
        [(2, -9), (1, 2**53)],
    ),
    (
        "approval, lot",
        "two seats; the second of two equals by lot",
        make_question("approval", 4, 2, [3, 2, 1, 0]),
        [(1, [0, 1]), (1, [0, 2]), (1, [0]), (1, "abstain")],
    ),
    (
        "approval, few",
        "fewer options are supported than there are seats",
        make_question("approval", 3, 3),
        [(1, [1]), (1, [1, 2])],
    ),
    (
        "score, wins",
        "equal sums: who wins more comparisons",
        make_question("score", 3, 2, [2, 1, 0]),
        [(1, [5, 3, 0]), (1, [5, 3, 1]), (1, [0, 4, 1])],
    ),
    (
        "score, three equals",
        "wins are counted among all that are equal",
        make_question("score", 4, 3, [3, 2, 1, 0]),
        [(1, [5, 1, 3, 0]), (1, [0, 4, 1, 1]), (1, [1, 1, 2, 5])],
    ),
    (
        "score, fives",
        "equal sums and wins: who has more fives",
        make_question("score", 2, 1, [1, 0]),
        [(1, [5, 4]), (1, [3, 4])],
    ),
    ("score, lot", "equal in everything", make_question("score", 3, 1, [2, 1, 0]), [(1, [5, 0, 0]), (1, [0, 0, 5])]),
    ("score, none", "only zeros: nothing is chosen", make_question("score", 2, 1), [(2, [0, 0])]),
    (
        "star, runoff",
        "the runoff reverses the totals",
        make_question("star", 3),
        [(2, [5, 0, 0]), (3, [2, 3, 1])],
    ),
    ("star, sums", "an even runoff: the higher sum", make_question("star", 2, 1, [1, 0]), [(1, [5, 1]), (1, [2, 3])]),
    (
        "star, fives",
        "an even runoff and equal sums: who has more fives",
        make_question("star", 2, 1, [1, 0]),
        [(1, [5, 4]), (1, [3, 4])],
    ),
    ("star, lot", "equal in everything", make_question("star", 2, 1, [1, 0]), [(1, [5, 0]), (1, [0, 5])]),
    ("star, one", "one finalist needs no runoff", make_question("star", 2), [(1, [0, 1])]),
    ("star, none", "only zeros: nothing is chosen", make_question("star", 2), [(1, [0, 0])]),
    (
        "ranked, one seat",
        "the lowest are excluded until one has the quota",
        make_question("ranked", 3),
        [(4, [0]), (3, [1, 2]), (2, [2, 1])],
    ),
    (
        "ranked, surplus",
        "two seats: a surplus moves at a part of its value; the last seat is filled without a quota",
        make_question("ranked", 4, 2),
        [(8, [0, 1]), (4, [0, 2]), (5, [3]), (3, [2])],
    ),
    (
        "ranked, twice",
        "three seats: ballots that have moved at a part move again and are cut again",
        make_question("ranked", 5, 3),
        [(12, [0, 1, 2]), (5, [1]), (4, [3]), (3, [4])],
    ),
    (
        "ranked, earlier stage",
        "equally low: the latest stage at which they differed decides, not the first, nor the lot",
        make_question("ranked", 5, 1, [1, 2, 0, 3, 4]),
        [(15, [0]), (7, [1]), (6, [2]), (2, [3, 2]), (1, [4, 1]), (2, [4])],
    ),
    (
        "ranked, lot",
        "equal at every stage: the last in tie-break order is excluded",
        make_question("ranked", 3, 1, [2, 0, 1]),
        [(1, [0]), (1, [1]), (1, [2])],
    ),
    (
        "ranked, all",
        "as many options as seats: all are elected, by votes, then by lot",
        make_question("ranked", 3, 3, [2, 0, 1]),
        [(2, [1]), (1, "abstain")],
    ),
    (
        "ranked, two surpluses",
        "the higher moves first, past those who are elected",
        make_question("ranked", 5, 3),
        [(9, [0, 1, 2]), (7, [1, 0, 3]), (2, [2]), (2, [3]), (3, [4, 3])],
    ),
]
INVALID_QUESTIONS: list[tuple[str, str, dict[str, Any]]] = [
    ("unknown method", "dice", make_question("dice")),
    ("options for yes and no", "there are none", make_question("yes_no", 2)),
    ("two seats for a number", "there is one median", make_question("number", 0, 2)),
    ("approval without options", "at least one", make_question("approval")),
    ("33 options", "32 at most", make_question("ranked", 33)),
    ("more seats than options", "one each", make_question("score", 2, 3)),
    ("star for two seats", "it fills one", make_question("star", 3, 2)),
    ("no seat", "at least one", make_question("ranked", 2, 0)),
    ("lot missing", "each option has one", make_question("ranked", 3, 1, [0, 1])),
    ("lot twice", "each option has one", make_question("ranked", 3, 1, [0, 1, 1])),
    ("less than half", "a minority could pass it", make_question("yes_no", threshold=[4999, 10000])),
    ("more than all", "it could never pass", make_question("yes_no", threshold=[10001, 10000])),
    ("low above high", "no number is left", make_question("number", low=2, high=1)),
]
CHOICE_CASES: list[tuple[str, str, dict[str, Any], Any, bool]] = [
    ("abstention", "always possible", make_question("ranked", 3), "abstain", True),
    ("maybe", "yes or no", make_question("yes_no"), "maybe", False),
    ("number for yes", "a string", make_question("yes_no"), 1, False),
    ("number at its bound", "both ends are included", make_question("number", high=500), 500, True),
    ("number above", "out of its bounds", make_question("number", high=500), 501, False),
    ("string for a number", "a number", make_question("number", high=500), "yes", False),
    ("list for a number", "one number", make_question("number", high=500), [5], False),
    ("approval out of order", "ascending", make_question("approval", 3), [1, 0], False),
    ("approval twice", "each once", make_question("approval", 3), [1, 1], False),
    ("approval of nothing", "at least one", make_question("approval", 3), [], False),
    ("approval of option 3", "0 to 2", make_question("approval", 3), [3], False),
    ("score missing", "one for each option", make_question("score", 3), [5, 5], False),
    ("score of 6", "0 to 5", make_question("score", 3), [0, 0, 6], False),
    ("scores of zero", "are a valid ballot", make_question("star", 3), [0, 0, 0], True),
    ("ranked out of order", "the order is the choice", make_question("ranked", 3), [2, 0], True),
    ("ranked twice", "each once", make_question("ranked", 3), [0, 0], False),
    ("ranked nothing", "at least one", make_question("ranked", 3), [], False),
    ("ranked option 3", "0 to 2", make_question("ranked", 3), [0, 3], False),
    ("number for a ranking", "a list", make_question("ranked", 3), 0, False),
]


def build_counting_vectors() -> list[Vector]:
    vectors = []
    for name, description, question, groups in COUNT_CASES:
        choices = [choice for number, choice in groups for _ in range(number)]
        vectors.append(make_vector(name, description, "count", question=question, choices=choices))
        if len(groups) > 2:
            vectors.append(
                make_vector(f"{name}, reversed", "in any order", "count", question=question, choices=choices[::-1])
            )
    for name, description, question in INVALID_QUESTIONS:
        vectors.append(make_vector(name, description, "count", "out_of_range", question=question, choices=[]))
    for name, description, question, choice, is_valid in CHOICE_CASES:
        expect = "ok" if is_valid else "wrong_choice"
        vectors.append(make_vector(name, description, "choice", expect, question=question, choice=choice))
    return vectors
