"""Find the ties in a count and the rules that broke them, for display.

Ties are derived from the count and are not part of a block. See protocol/spec/voting.md, section 5.1.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Literal

from msgspec import Struct

from coopnode.protocol.governance.tally import scores, support
from coopnode.protocol.governance.tally.shared_types import (
    ABSTAIN,
    BallotChoice,
    CountResult,
    CountRound,
    PollQuestion,
    parse_choice_list,
)

TieStage = Literal["result", "finalists", "runoff", "exclusion", "surplus"]
TieBreakRule = Literal[
    "no_majority", "lower_value", "lot", "head_to_head", "top_scores", "total_score", "earlier_round", "unknown"
]
"""`unknown` is one of the rules for equal scores, which only the ballots can tell apart."""


class CountTie(Struct, frozen=True):
    """A tie that a count had to break."""

    stage: TieStage
    rule: TieBreakRule
    options: tuple[int, ...] = ()
    """The tied options in ascending order; empty for methods without options."""
    picked: tuple[int, ...] = ()
    """The tied options that won or, in a ranked count, the one whose ballots were transferred."""


def find_ties(
    question: PollQuestion, count: CountResult, choices: Iterable[BallotChoice] | None
) -> tuple[CountTie, ...]:
    """Return the ties that `count` had to break, in order. Equal totals that decide nothing are left out.

    `choices` are those of the counted ballots, or None if they are unavailable. Only score and STAR voting read them.
    """
    ballots = None
    if choices is not None and question.method in ("score", "star"):
        ballots = Counter(parse_choice_list(choice) for choice in choices if choice != ABSTAIN)
    return tuple(tie for index in range(len(count.rounds)) for tie in _iter_ties(question, count, index, ballots))


def _iter_ties(
    question: PollQuestion, count: CountResult, index: int, ballots: scores.BallotCounts | None
) -> Iterator[CountTie]:
    kind, affected, chosen, totals = count.rounds[index]
    last_round = count.rounds[-1]
    electable = last_round.chosen if last_round.kind == support.SUPPORT_ROUND else range(question.option_count)
    if kind == "votes" and totals[0] == totals[1]:
        yield CountTie("result", "no_majority")
    elif kind == "median" and totals[1] and totals[0] + totals[1] == totals[2]:
        yield CountTie("result", "lower_value")
    elif kind in ("approvals", "scores") and chosen:
        tied = tuple(option for option in electable if totals[option] == totals[chosen[-1]])
        if losers := [option for option in tied if option not in chosen]:
            rule = "lot" if kind == "approvals" else _find_score_rule(chosen[-1], losers, tied, ballots)
            winners = tuple(option for option in tied if option in chosen)
            yield CountTie("finalists" if question.method == "star" else "result", rule, tied, winners)
    elif kind == "runoff" and totals[0] == totals[1]:
        (loser,) = set(affected).difference(chosen)
        points = count.rounds[0].figures
        rule = (
            _find_score_rule(chosen[0], [loser], (), ballots) if points[loser] == points[chosen[0]] else "total_score"
        )
        yield CountTie("runoff", rule, tuple(sorted(affected)), chosen)
    elif kind in ("excluded", "surplus"):
        yield from _iter_transfer_ties(
            count, count.rounds[:index], affected[0], electable, is_surplus=kind == "surplus"
        )


def _find_score_rule(
    winner: int, losers: Sequence[int], rivals: Sequence[int], ballots: scores.BallotCounts | None
) -> TieBreakRule:
    """Return the rule that separates `winner` from the best of `losers`. Pairwise wins count against `rivals`."""
    if ballots is None:
        return "unknown"
    criteria: dict[TieBreakRule, Callable[[int], int]] = {
        "head_to_head": lambda option: sum(scores.count_preferring(ballots, option, rival) for rival in rivals),
        "top_scores": lambda option: scores.count_max_scores(ballots, option),
    }
    for rule, measure in criteria.items():
        losers = [loser for loser in losers if measure(loser) == measure(winner)]
        if not losers:
            return rule
    return "lot"


def _iter_transfer_ties(
    count: CountResult, earlier: Sequence[CountRound], option: int, electable: Sequence[int], *, is_surplus: bool
) -> Iterator[CountTie]:
    """Yield the tie, if any, from which `option` was picked for a transfer after the `earlier` stages."""
    votes = earlier[-1].figures[:-1]
    elected = {winner for stage in earlier for winner in stage.chosen}
    transferred = {other for stage in earlier for other in stage.affected}
    tied = tuple(
        other
        for other in electable
        if votes[other] == votes[option] and other not in transferred and (other in elected) == is_surplus
    )
    # Options without votes transfer nothing, so their order matters only if one of them ends up with a seat.
    if len(tied) > 1 and (votes[option] or any(other in count.chosen for other in tied)):
        histories = [[stage.figures[other] for stage in earlier] for other in tied]
        rule: TieBreakRule = "lot" if histories.count(histories[tied.index(option)]) > 1 else "earlier_round"
        yield CountTie("surplus" if is_surplus else "exclusion", rule, tied, (option,))
