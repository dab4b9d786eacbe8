"""Voting methods: majority, median, approval, score, STAR and single transferable vote.

Counting is deterministic, needs no floats and does not depend on ballot order. Eligibility is checked by the caller.
Results must stay reproducible, so a changed rule needs a new method name. See protocol/spec/voting.md.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any

from msgspec import Struct

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.tally import majority, median, ranked, scores, support
from coopnode.protocol.governance.tally.shared_types import (
    ABSTAIN,
    BallotChoice,
    CountResult,
    CountRound,
    MethodResult,
    PollQuestion,
)
from coopnode.protocol.limits import MAX_OPTIONS

__all__ = ["ABSTAIN", "METHODS", "BallotChoice", "CountResult", "CountRound", "PollQuestion", "VotingMethod"]
__all__ += ["check_choice", "check_question", "count_choices"]


class VotingMethod(Struct, frozen=True):
    """Validation and counting functions of one voting method."""

    has_options: bool
    """Whether ballots refer to the proposal's options."""
    has_seats: bool
    """Whether more than one option can win."""
    check: Callable[[PollQuestion, BallotChoice], None]
    """Raises ProtocolError (wrong_choice) for an invalid choice. Not called for abstentions."""
    count: Callable[[PollQuestion, Mapping[Any, int]], MethodResult]
    """Counts a non-empty mapping of choice -> number of ballots, excluding abstentions.

    Only the options in the question's `tie_break_order` can win.
    """


METHODS: Mapping[str, VotingMethod] = {
    "yes_no": VotingMethod(False, False, majority.check_yes_no, majority.count_yes_no),
    "number": VotingMethod(False, False, median.check_number, median.count_median),
    "approval": VotingMethod(True, True, scores.check_approval, scores.count_approval),
    "score": VotingMethod(True, True, scores.check_scores, scores.count_score),
    "star": VotingMethod(True, False, scores.check_scores, scores.count_star),
    "ranked": VotingMethod(True, True, ranked.check_ranking, ranked.count_stv),
}


def check_question(question: PollQuestion) -> None:
    """Raise ProtocolError (out_of_range) for an unknown method or settings that it does not support."""
    method = METHODS.get(question.method)
    if method is None:
        raise _out_of_range_error(f"unknown voting method '{question.method}'")
    if not (1 <= question.option_count <= MAX_OPTIONS if method.has_options else question.option_count == 0):
        raise _out_of_range_error(f"a vote by {question.method} cannot have {question.option_count} options")
    max_seats = question.option_count if question.accepted is None else MAX_OPTIONS  # More can be nominated.
    if not 1 <= question.seats <= (max_seats if method.has_seats else 1):
        raise _out_of_range_error(
            f"a vote by {question.method} on {question.option_count} options cannot fill {question.seats} seats"
        )
    if sorted(question.tie_break_order) != list(range(question.option_count)):
        raise _out_of_range_error("the tie-break order must list each option once")
    if question.method == "yes_no" and not majority.HALF <= question.threshold <= 1:
        raise _out_of_range_error("the threshold of a motion must be between 50% and 100%")
    if question.method == "number" and question.low > question.high:
        raise _out_of_range_error("the minimum must not exceed the maximum")


def check_choice(question: PollQuestion, choice: BallotChoice) -> None:
    """Raise ProtocolError (wrong_choice) if the choice is invalid for `question`."""
    if choice != ABSTAIN:
        METHODS[question.method].check(question, choice)


def count_choices(question: PollQuestion, choices: Iterable[BallotChoice]) -> CountResult:
    """Count one choice per voter, in any order.

    Raises ProtocolError for an invalid question or choice, so filter invalid ballots first.
    """
    check_question(question)
    ballots: Counter[Any] = Counter()
    for choice in choices:
        check_choice(question, choice)
        ballots[tuple(choice) if isinstance(choice, list) else choice] += 1
    voters = ballots.total()
    abstain = ballots.pop(ABSTAIN, 0)
    if not ballots:
        return CountResult(voters, abstain, False, (), ())
    passed, chosen, rounds = _apply_method(question, ballots)
    if ballots.total() < question.min_yes:
        return CountResult(voters, abstain, False, (), rounds)
    return CountResult(voters, abstain, passed, chosen, rounds)


def _apply_method(question: PollQuestion, ballots: Counter[Any]) -> MethodResult:
    count = METHODS[question.method].count
    if question.accepted is None:
        return count(question, ballots)
    support_round = support.count_support(question, ballots)
    electable = tuple(option for option in question.tie_break_order if option in support_round[2])
    passed, chosen, rounds = count(replace(question, tie_break_order=electable), ballots)
    return passed, chosen, (*rounds, support_round)


def _out_of_range_error(detail: str) -> ProtocolError:
    return ProtocolError(RejectionReason.OUT_OF_RANGE, detail)
