"""Numeric polls, decided by the lower median.

Unlike the mean, the median is robust to outliers and gives voters no incentive to misstate their preference. See
protocol/spec/voting.md.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from coopnode.protocol.governance.tally.shared_types import (
    BallotChoice,
    CountRound,
    MethodResult,
    PollQuestion,
    invalid_choice_error,
)


def check_number(question: PollQuestion, choice: BallotChoice) -> None:
    """Raise ProtocolError (wrong_choice) unless the choice is an integer within the question's bounds."""
    if type(choice) is not int or not question.low <= choice <= question.high:
        raise invalid_choice_error(
            f"a ballot must be a whole number from {question.low} to {question.high}, or abstain"
        )


def count_median(question: PollQuestion, ballots: Mapping[int, int]) -> MethodResult:
    """Return the lower median."""
    values = sorted(Counter(ballots).elements())
    median = values[(len(values) - 1) // 2]
    if len(values) == question.min_yes == 2 and question.baseline is not None:
        # The lower of two voters would decide alone. This way, the value moves only as far as both want.
        median = sorted([*values, question.baseline])[1]
    below = sum(number < median for number in values)
    equal = ballots.get(median, 0)
    above = len(values) - below - equal
    return True, (median,), (CountRound("median", chosen=(median,), figures=(below, equal, above)),)
