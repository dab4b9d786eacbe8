"""Approval, score and STAR (score then automatic runoff) voting.

An option with no support never wins. Equal scores use the STAR tie-breaks: head-to-head preference, then the number of
maximum scores, then the tie-break order. See protocol/spec/voting.md.
"""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.protocol.governance.tally.shared_types import (
    BallotChoice,
    CountRound,
    MethodResult,
    PollQuestion,
    invalid_choice_error,
    parse_choice_list,
)
from coopnode.protocol.limits import MAX_SCORE

BallotCounts = Mapping[tuple[int, ...], int]
"""Choice -> number of ballots with that choice."""


def check_approval(question: PollQuestion, choice: BallotChoice) -> None:
    """Raise ProtocolError (wrong_choice) unless the choice is an ascending list of option indexes.

    Only in an election can it be empty, which is a vote against every candidate.
    """
    options = parse_choice_list(choice)
    if not options and question.accepted is not None:
        return
    if not options or list(options) != sorted(set(options)) or options[0] < 0 or options[-1] >= question.option_count:
        raise invalid_choice_error(
            "a ballot must list the approved options in ascending order without duplicates, or abstain"
        )


def check_scores(question: PollQuestion, choice: BallotChoice) -> None:
    """Raise ProtocolError (wrong_choice) unless each option has one score from 0 to MAX_SCORE."""
    scores = parse_choice_list(choice)
    if len(scores) != question.option_count or min(scores) < 0 or max(scores) > MAX_SCORE:
        raise invalid_choice_error(f"a ballot must give each option a score from 0 to {MAX_SCORE}, or abstain")


def count_approval(question: PollQuestion, ballot_counts: BallotCounts) -> MethodResult:
    """Choose the options with the most approvals."""
    approvals = tuple(
        sum(count for choice, count in ballot_counts.items() if option in choice)
        for option in range(question.option_count)
    )
    # The stable sort preserves the tie-break order.
    order = sorted(question.tie_break_order, key=lambda option: -approvals[option])
    chosen = tuple(option for option in order[: question.seats] if approvals[option])
    return bool(chosen), chosen, (CountRound("approvals", chosen=chosen, figures=approvals),)


def count_score(question: PollQuestion, ballot_counts: BallotCounts) -> MethodResult:
    """Choose the options with the highest total scores."""
    scores = _sum_scores(question, ballot_counts)
    chosen = _select_top_options(question, ballot_counts, scores, question.seats)
    return bool(chosen), chosen, (CountRound("scores", chosen=chosen, figures=scores),)


def count_star(question: PollQuestion, ballot_counts: BallotCounts) -> MethodResult:
    """Choose whichever of the two highest-scoring options is preferred on more ballots."""
    scores = _sum_scores(question, ballot_counts)
    finalists = _select_top_options(question, ballot_counts, scores, 2)
    scoring = CountRound("scores", chosen=finalists, figures=scores)
    if len(finalists) < 2:
        return bool(finalists), finalists, (scoring,)
    first, second = finalists
    votes = (count_preferring(ballot_counts, first, second), count_preferring(ballot_counts, second, first))

    def rank_key(option: int) -> tuple[int, int, int, int]:
        return (
            votes[option == second],
            scores[option],
            count_max_scores(ballot_counts, option),
            -question.tie_break_order.index(option),
        )

    winner = max(finalists, key=rank_key)
    return True, (winner,), (scoring, CountRound("runoff", affected=finalists, chosen=(winner,), figures=votes))


def _sum_scores(question: PollQuestion, ballot_counts: BallotCounts) -> tuple[int, ...]:
    return tuple(
        sum(choice[option] * count for choice, count in ballot_counts.items())
        for option in range(question.option_count)
    )


def _select_top_options(
    question: PollQuestion, ballot_counts: BallotCounts, scores: tuple[int, ...], limit: int
) -> tuple[int, ...]:
    """Return up to `limit` options with non-zero scores, highest first."""

    def rank_key(option: int) -> tuple[int, int, int, int]:
        tied = [other for other in question.tie_break_order if other != option and scores[other] == scores[option]]
        preferred = sum(count_preferring(ballot_counts, option, other) for other in tied)
        return (
            scores[option],
            preferred,
            count_max_scores(ballot_counts, option),
            -question.tie_break_order.index(option),
        )

    order = sorted(question.tie_break_order, key=rank_key, reverse=True)
    return tuple(option for option in order[:limit] if scores[option])


def count_preferring(ballot_counts: BallotCounts, option: int, other: int) -> int:
    """Return how many ballots score `option` above `other`."""
    return sum(count for choice, count in ballot_counts.items() if choice[option] > choice[other])


def count_max_scores(ballot_counts: BallotCounts, option: int) -> int:
    """Return how many ballots give `option` the maximum score."""
    return sum(count for choice, count in ballot_counts.items() if choice[option] == MAX_SCORE)
