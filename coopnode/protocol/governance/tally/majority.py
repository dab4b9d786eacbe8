"""Counting yes/no votes.

If the threshold is one half, the share of yes votes must exceed it. A higher threshold only has to be
reached. The quorum is checked elsewhere. See protocol/spec/voting.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction

from coopnode.protocol.governance.tally.shared_types import (
    BallotChoice,
    CountRound,
    MethodResult,
    PollQuestion,
    invalid_choice_error,
)

YES = "yes"
NO = "no"
HALF = Fraction(1, 2)


def check_yes_no(question: PollQuestion, choice: BallotChoice) -> None:
    """Raise ProtocolError (wrong_choice) unless the choice is yes or no."""
    if choice not in (YES, NO):
        raise invalid_choice_error("a ballot on a motion must be yes, no or abstain")


def count_yes_no(question: PollQuestion, ballots: Mapping[str, int]) -> MethodResult:
    """Compare the share of yes among yes and no votes with the threshold."""
    yes = ballots.get(YES, 0)
    no = ballots.get(NO, 0)
    share = Fraction(yes, yes + no)
    passed = share > HALF and share >= question.threshold and yes >= question.min_yes
    return passed, (), (CountRound("votes", figures=(yes, no)),)
