"""Scottish single transferable vote (STV), for one or more seats.

Follows the Scottish Local Government Elections Order 2007 (SSI 2007/42), schedule 1, part III. Vote values are integers
in units of 1/100000.

- Rule 45: each ballot starts as one vote for its first preference.
- Rule 46: the quota is floor(ballots / (seats + 1)) + 1.
- Rule 47: an option that has the quota after a stage is elected.
- Rule 48: a surplus transfers all ballots at surplus * value / votes, truncated to five decimals.
- Rule 49: the largest surplus transfers first; ties go by the latest stage at which the votes differed.
- Rule 50: with no surplus left, the lowest option is excluded and its ballots transfer at their value.
- Rule 51: ties for exclusion go by the latest stage at which the votes differed.
- Rule 52: when as many options remain as seats, they are elected without further transfers.

Where rules 49 and 51 call for drawing lots, the published tie-break order decides. See protocol/spec/voting.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping

from coopnode.protocol.governance.tally.shared_types import (
    BallotChoice,
    CountRound,
    MethodResult,
    PollQuestion,
    invalid_choice_error,
    parse_choice_list,
)
from coopnode.protocol.limits import STV_VOTE_SCALE


def check_ranking(question: PollQuestion, choice: BallotChoice) -> None:
    """Raise ProtocolError (wrong_choice) unless the choice is a non-empty list of distinct option indexes.

    In an election, it can end with the number of options, which is a vote against all candidates that it omits.
    """
    options = parse_choice_list(choice)
    if question.accepted is not None and options[-1:] == (question.option_count,):
        options = options[:-1]
        if not options:
            return
    if not options or len(set(options)) != len(options) or min(options) < 0 or max(options) >= question.option_count:
        raise invalid_choice_error("a ballot must rank options in order of preference without duplicates, or abstain")


def count_stv(question: PollQuestion, ballots: Mapping[tuple[int, ...], int]) -> MethodResult:
    """Elect the winners by single transferable vote, recording each stage of the count as a round."""
    # A ballot that ranks nobody who can win is blank, and must not raise the quota.
    electable = set(question.tie_break_order)
    stv = _StvCount(question, {ranking: count for ranking, count in ballots.items() if electable.intersection(ranking)})
    while len(stv.elected) < stv.seats:
        stv.run_stage()
    return bool(stv.elected), tuple(stv.elected), tuple(stv.rounds)


class _StvCount:
    """State of a single transferable vote (STV) count in progress."""

    def __init__(self, question: PollQuestion, ballots: Mapping[tuple[int, ...], int]) -> None:
        self.seats = min(question.seats, len(question.tie_break_order))
        self.tie_break_order = question.tie_break_order
        self.total = sum(ballots.values()) * STV_VOTE_SCALE
        self.quota = (sum(ballots.values()) // (self.seats + 1) + 1) * STV_VOTE_SCALE
        self.elected: list[int] = []
        self.continuing = set(question.tie_break_order)
        self.votes = [0] * question.option_count
        self.rounds: list[CountRound] = []
        # Per option: (remaining preferences, ballot value) -> number of ballots. Used preferences are dropped so that
        # identical ballots merge and transfer together.
        self.piles: list[dict[tuple[tuple[int, ...], int], int]] = [defaultdict(int) for _ in self.votes]
        for ranking, count in ballots.items():
            self._assign_ballots(ranking, STV_VOTE_SCALE, count)
        self._end_stage("first", ())

    def run_stage(self) -> None:
        """Transfer the largest surplus or, if there is none, exclude the lowest option."""
        with_surplus = [option for option in self.elected if self.votes[option] > self.quota]
        if with_surplus:
            option = max(with_surplus, key=self._rank_key)
            self._transfer_pile(option, self.votes[option] - self.quota, self.votes[option])
            self.votes[option] = self.quota
            self._end_stage("surplus", (option,))
        else:
            option = min(self.continuing, key=self._rank_key)
            self.continuing.remove(option)
            self._transfer_pile(option, 1, 1)
            self.votes[option] = 0
            self._end_stage("excluded", (option,))

    def _transfer_pile(self, option: int, numerator: int, denominator: int) -> None:
        """Transfer all ballots of `option` at `numerator / denominator` of their value."""
        pile = self.piles[option]
        self.piles[option] = {}
        for (ranking, value), count in pile.items():
            self._assign_ballots(ranking[1:], value * numerator // denominator, count)

    def _assign_ballots(self, ranking: tuple[int, ...], value: int, count: int) -> None:
        """Assign identical ballots to their next continuing preference. Without one they are exhausted."""
        for index, option in enumerate(ranking):
            if option in self.continuing:
                self.piles[option][ranking[index:], value] += count
                self.votes[option] += value * count
                return

    def _end_stage(self, kind: str, transferred: tuple[int, ...]) -> None:
        """End a stage of the count: elect the options that reach the quota and record the vote totals.

        If exactly as many options remain as there are open seats, all of them are elected.
        """
        order = sorted(self.continuing, key=self._rank_key, reverse=True)
        elected = [option for option in order if self.votes[option] >= self.quota]
        if len(order) == self.seats - len(self.elected):
            elected = order
        self.elected += elected
        self.continuing.difference_update(elected)
        figures = (*self.votes, self.total - sum(self.votes))
        self.rounds.append(CountRound(kind, affected=transferred, chosen=tuple(elected), figures=figures))

    def _rank_key(self, option: int) -> tuple[int, ...]:
        """Return a sort key: current votes, votes at each earlier stage (latest first), then tie-break order."""
        history = (stage.figures[option] for stage in reversed(self.rounds))
        return (self.votes[option], *history, -self.tie_break_order.index(option))
