"""Slow reference implementation of the tally methods, written from the specification alone.

Imports no product code. Ballots are transferred one by one, and votes are exact fractions truncated where the
specification says so. Questions, choices and results use the JSON shapes of the test vectors.
"""

from __future__ import annotations

from collections.abc import Callable
from fractions import Fraction
from itertools import combinations
from math import floor
from typing import Any

Json = dict[str, Any]


def tally(question: Json, choices: list[Any]) -> Json:
    ballots = [choice for choice in choices if choice != "abstain"]
    result: Json = {"voters": len(choices), "abstain": len(choices) - len(ballots)}
    if not ballots:
        return {**result, "passed": False, "chosen": [], "rounds": []}
    count = METHODS[question["method"]] if question.get("accepted") is None else tally_election
    passed, chosen, rounds = count(question, ballots)
    if len(ballots) < question.get("min_yes", 1):
        passed = False
        chosen = []
    return {**result, "passed": passed, "chosen": chosen, "rounds": [list(round_) for round_ in rounds]}


def tally_election(question: Json, ballots: list[list[int]]) -> Any:
    method = question["method"]
    options = range(question["options"])
    named = ballots
    if method in ("score", "star"):
        named = [[option for option in options if ballot[option]] for ballot in ballots]
    strict = [ballot for ballot in named if method != "ranked" or ballot[-1] == len(options)]
    votes_for = [sum(option in ballot for ballot in named) for option in options]
    against = [sum(option not in ballot for ballot in strict) for option in options]
    electable = [option for option in sorted(question["accepted"]) if votes_for[option] > against[option]]
    electable = [option for option in electable if votes_for[option] >= question.get("min_yes", 1)]
    question = {
        **question,
        "tie_break_order": [option for option in question["tie_break_order"] if option in electable],
    }
    if method == "ranked":
        question["seats"] = min(question["seats"], len(electable))
        ballots = [kept for ballot in ballots if (kept := [option for option in ballot if option in electable])]
    _, chosen, rounds = METHODS[method](question, ballots)
    unaccepted = [option for option in options if option not in question["accepted"]]
    return bool(chosen), chosen, [*rounds, ("support", unaccepted, electable, votes_for + against)]


def tally_yes_no(question: Json, ballots: list[str]) -> Any:
    yes = ballots.count("yes")
    no = ballots.count("no")
    share = Fraction(yes, yes + no)
    threshold = Fraction(*question["threshold"])
    return (
        (share > threshold if threshold == Fraction(1, 2) else share >= threshold)
        and yes >= question.get("min_yes", 1),
        [],
        [("votes", [], [], [yes, no])],
    )


def tally_median(question: Json, ballots: list[int]) -> Any:
    median = sorted(ballots)[(len(ballots) - 1) // 2]
    if len(ballots) == 2 and question.get("min_yes") == 2 and question.get("baseline") is not None:
        median = min(max(question["baseline"], min(ballots)), max(ballots))
    distribution = [
        sum(value < median for value in ballots),
        ballots.count(median),
        sum(value > median for value in ballots),
    ]
    return True, [median], [("median", [], [median], distribution)]


def tally_approval(question: Json, ballots: list[list[int]]) -> Any:
    totals = [sum(option in ballot for ballot in ballots) for option in range(question["options"])]
    chosen: list[int] = []
    while len(chosen) < question["seats"]:
        remaining = [option for option in question["tie_break_order"] if option not in chosen and totals[option] > 0]
        if not remaining:
            break
        chosen.append(
            next(option for option in remaining if totals[option] == max(totals[candidate] for candidate in remaining))
        )
    return bool(chosen), chosen, [("approvals", [], chosen, totals)]


def tally_score(question: Json, ballots: list[list[int]]) -> Any:
    totals, order = rank_by_score(question, ballots)
    chosen = order[: question["seats"]]
    return bool(chosen), chosen, [("scores", [], chosen, totals)]


def tally_star(question: Json, ballots: list[list[int]]) -> Any:
    totals, order = rank_by_score(question, ballots)
    finalists = order[:2]
    rounds: list[Any] = [("scores", [], finalists, totals)]
    if len(finalists) < 2:
        return bool(finalists), finalists, rounds
    top, runner_up = finalists
    votes = [
        sum(ballot[top] > ballot[runner_up] for ballot in ballots),
        sum(ballot[runner_up] > ballot[top] for ballot in ballots),
    ]
    fives = [sum(ballot[option] == 5 for ballot in ballots) for option in finalists]
    for first, second in (votes, [totals[top], totals[runner_up]], fives):
        if first != second:
            winner = top if first > second else runner_up
            break
    else:
        winner = next(option for option in question["tie_break_order"] if option in finalists)
    return True, [winner], [*rounds, ("runoff", finalists, [winner], votes)]


def rank_by_score(question: Json, ballots: list[list[int]]) -> tuple[list[int], list[int]]:
    """Return the score totals and the ranking of the options with a positive total."""
    totals = [sum(ballot[option] for ballot in ballots) for option in range(question["options"])]
    order: list[int] = []
    for total in sorted(set(totals) - {0}, reverse=True):
        tied = [option for option in question["tie_break_order"] if totals[option] == total]
        wins = dict.fromkeys(tied, 0)
        for ballot in ballots:
            for first, second in combinations(tied, 2):
                if ballot[first] != ballot[second]:
                    wins[first if ballot[first] > ballot[second] else second] += 1
        fives = {option: sum(ballot[option] == 5 for ballot in ballots) for option in tied}
        order += sorted(tied, key=lambda option: (-wins[option], -fives[option]))
    return totals, order


def tally_ranked(question: Json, ballots: list[list[int]]) -> Any:
    options = range(question["options"])
    seats = question["seats"]
    lots: list[int] = question["tie_break_order"]
    quota = len(ballots) // (seats + 1) + 1
    holder: list[int | None] = [ballot[0] for ballot in ballots]
    value = [Fraction(1) for _ in ballots]
    votes = [Fraction(holder.count(option)) for option in options]
    stages: list[list[Fraction]] = []
    elected: list[int] = []
    excluded = [option for option in options if option not in lots]
    rounds: list[Any] = []

    def pick(tied: list[int], highest: bool) -> int:
        """Return the tied option with the most or fewest votes at the latest stage that separates them, else by lot."""
        for stage in [votes, *reversed(stages)]:
            counts = [stage[option] for option in tied]
            tied = [option for option in tied if stage[option] == (max(counts) if highest else min(counts))]
        in_lots = [option for option in lots if option in tied]
        return in_lots[0] if highest else in_lots[-1]

    def transfer_ballots(option: int) -> None:
        for index, ballot in enumerate(ballots):
            if holder[index] == option:
                later = ballot[ballot.index(option) + 1 :]
                holder[index] = next(
                    (candidate for candidate in later if candidate not in elected and candidate not in excluded), None
                )
                if holder[index] is not None:
                    votes[holder[index]] += value[index]  # type: ignore[index]

    def finish_stage(kind: str, moved: list[int]) -> None:
        continuing = [option for option in options if option not in elected and option not in excluded]
        newly_elected = (
            continuing
            if len(continuing) == seats - len(elected)
            else [option for option in continuing if votes[option] >= quota]
        )
        ordered = []
        while newly_elected:
            ordered.append(pick(newly_elected, highest=True))
            newly_elected = [option for option in newly_elected if option not in ordered]
        elected.extend(ordered)
        stages.append(list(votes))
        parts = [int(amount * 100_000) for amount in [*votes, len(ballots) - sum(votes)]]
        rounds.append((kind, moved, ordered, parts))

    finish_stage("first", [])
    while len(elected) < seats:
        surplus = [option for option in elected if votes[option] > quota]
        if surplus:
            option = pick(surplus, highest=True)
            for index in range(len(ballots)):
                if holder[index] == option:
                    cut = floor((votes[option] - quota) * value[index] / votes[option] * 100_000)
                    value[index] = Fraction(cut, 100_000)
            transfer_ballots(option)
            votes[option] = Fraction(quota)
            finish_stage("surplus", [option])
        else:
            left = [option for option in options if option not in elected and option not in excluded]
            option = pick(left, highest=False)
            excluded.append(option)
            transfer_ballots(option)
            votes[option] = Fraction(0)
            finish_stage("excluded", [option])
    return True, elected, rounds


METHODS: dict[str, Callable[[Json, list[Any]], Any]] = {
    "yes_no": tally_yes_no,
    "number": tally_median,
    "approval": tally_approval,
    "score": tally_score,
    "star": tally_star,
    "ranked": tally_ranked,
}
