"""Support in elections: a candidate can win only if more ballots are for them than against them.

The rule is applied before the seats are filled, so a candidate without support never takes one from a candidate with
support. See protocol/spec/voting.md, section 10.1.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from coopnode.protocol.governance.tally.shared_types import CountRound, PollQuestion

SUPPORT_ROUND = "support"


def count_support(question: PollQuestion, ballots: Mapping[tuple[int, ...], int]) -> CountRound:
    """Return the round that decides who can be elected. `ballots` maps each choice to its number of ballots."""
    votes_for = [0] * question.option_count
    votes_against = [0] * question.option_count
    for choice, count in ballots.items():
        # Leaving a candidate off a ranking is no vote against them, or STV would not be proportional.
        rejects_others = question.method != "ranked" or question.option_count in choice
        for option in range(question.option_count):
            if choice[option] > 0 if question.method in ("score", "star") else option in choice:
                votes_for[option] += count
            elif rejects_others:
                votes_against[option] += count
    return build_support_round(question, votes_for, votes_against)


def build_support_round(question: PollQuestion, votes_for: Sequence[int], votes_against: Sequence[int]) -> CountRound:
    """Return the round that chooses the candidates who can be elected. It affects those who have not accepted."""
    accepted = question.accepted or frozenset()
    options = range(question.option_count)
    supported = [option for option in options if votes_for[option] >= max(votes_against[option] + 1, question.min_yes)]
    return CountRound(
        SUPPORT_ROUND,
        affected=tuple(option for option in options if option not in accepted),
        chosen=tuple(option for option in supported if option in accepted),
        figures=(*votes_for, *votes_against),
    )
