"""Tests for ranked ballots (STV): worked examples, a public election and properties."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.tally import CountResult, PollQuestion
from coopnode.protocol.limits import STV_VOTE_SCALE
from tests.protocol.builders import FAST_SETTINGS, raises_rejection
from tests.protocol.tally_strategies import expand_ballots, make_question, vote_strategy


def tally_notation(question: PollQuestion, ballots: str) -> CountResult:
    """Tally ballots written as `3 abc, 2 b`: three rank a, b and c, and two rank only b."""
    pairs = (group.split() for group in ballots.split(","))
    return tally.count_choices(
        question,
        expand_ballots((int(number), ["abcdefgh".index(char) for char in ranking]) for number, ranking in pairs),
    )


def format_rounds(count: CountResult) -> list[str]:
    """Format each round as its action, the elected options, the votes per option and the non-transferable votes."""
    return [
        " ".join(
            [
                stage + "".join(f" {'abcdefgh'[option]}" for option in moved),
                "".join("abcdefgh"[option] for option in elected) or "-",
                *(f"{parts // STV_VOTE_SCALE}.{parts % STV_VOTE_SCALE:05}".removesuffix(".00000") for parts in totals),
            ]
        )
        for stage, moved, elected, totals in count.rounds
    ]


# One seat


def test_lowest_option_is_excluded_until_one_has_a_majority() -> None:
    """A leads, but most prefer B to A: with one seat this is instant-runoff voting."""
    count = tally_notation(make_question("ranked", 3), "4 a, 3 bc, 2 cb")
    assert format_rounds(count) == ["first - 4 3 2 0", "excluded c b 4 5 0 0"]
    assert (count.passed, count.chosen) == (True, (1,))


def test_tennessee_capital_example() -> None:
    """Knoxville wins, although Memphis leads and Nashville would beat either head to head."""
    memphis, nashville, chattanooga, knoxville = "abcd"
    near = [memphis + nashville + chattanooga + knoxville, nashville + chattanooga + knoxville + memphis]
    far = [chattanooga + knoxville + nashville + memphis, knoxville + chattanooga + nashville + memphis]
    count = tally_notation(make_question("ranked", 4), f"42 {near[0]}, 26 {near[1]}, 15 {far[0]}, 17 {far[1]}")
    assert format_rounds(count) == ["first - 42 26 15 17 0", "excluded c - 42 26 0 32 0", "excluded b d 42 0 0 58 0"]


def test_exactly_half_is_not_a_majority() -> None:
    assert format_rounds(tally_notation(make_question("ranked", 3), "4 a, 3 b, 1 cb")) == [
        "first - 4 3 1 0",
        "excluded c - 4 4 0 0",
        "excluded b a 4 0 0 4",
    ]


def test_last_remaining_option_is_elected_without_quota() -> None:
    assert format_rounds(tally_notation(make_question("ranked", 3), "3 a, 2 b, 2 c")) == [
        "first - 3 2 2 0",
        "excluded c - 3 2 0 2",
        "excluded b a 3 0 0 4",
    ]


# Several seats


def test_surplus_transfers_all_ballots_at_fractional_value() -> None:
    """The quota is 20 // 3 + 1 = 7. A has 12, so each ballot transfers at 5/12, truncated to 0.41666."""
    count = tally_notation(make_question("ranked", 4, seats=2), "8 ab, 4 ac, 5 d, 3 c")
    assert format_rounds(count) == [
        "first a 12 0 3 5 0",
        "surplus a - 7 3.33328 4.66664 5 0.00008",
        "excluded b - 7 0 4.66664 5 3.33336",
        "excluded c d 7 0 0 5 8",
    ]


def test_transferred_ballot_is_reduced_again_on_second_transfer() -> None:
    """A's ballots reach B at 0.41666 each. When B is elected, they transfer at a fraction of that."""
    count = tally_notation(make_question("ranked", 5, seats=3), "12 abc, 5 b, 4 d, 3 e")
    assert format_rounds(count) == [
        "first a 12 5 0 4 3 0",
        "surplus a b 7 9.99992 0 4 3 0.00008",
        "surplus b - 7 7 1.49988 4 3 1.50012",
        "excluded c - 7 7 0 4 3 3",
        "excluded e d 7 7 0 4 0 6",
    ]


def test_transfers_skip_elected_options() -> None:
    """A and B are elected together, so A's surplus skips B and goes to C."""
    count = tally_notation(make_question("ranked", 4, seats=3), "10 abc, 8 b, 3 d, 2 c")
    assert format_rounds(count) == ["first ab 10 8 2 3 0", "surplus a c 6 8 6 3 0"]


def test_all_options_are_elected_if_there_are_enough_seats() -> None:
    count = tally_notation(make_question("ranked", 3, seats=3, lots=[2, 0, 1]), "2 b")
    assert format_rounds(count) == ["first bca 0 2 0 0"]


# Ties


def test_exclusion_tie_is_broken_by_latest_differing_stage() -> None:
    """B and C tie at 4. In the previous stage B had 3 and C had 4, so B is excluded regardless of the lots."""
    for lots in ([1, 2, 0, 3], [2, 1, 0, 3]):
        count = tally_notation(make_question("ranked", 4, lots=lots), "6 a, 3 b, 4 c, 1 db")
        assert format_rounds(count)[1:3] == ["excluded d - 6 4 4 0 0", "excluded b - 6 0 4 0 4"]


def test_later_stage_takes_precedence_in_tie_break() -> None:
    """B and C tie at 8. B led C at first but trailed later, so B is excluded."""
    count = tally_notation(make_question("ranked", 5, lots=[1, 2, 0, 3, 4]), "15 a, 7 b, 6 c, 2 dc, 1 eb, 2 e")
    assert format_rounds(count)[:4] == [
        "first - 15 7 6 2 3 0",
        "excluded d - 15 7 8 0 3 0",
        "excluded e - 15 8 8 0 0 2",
        "excluded b - 15 0 8 0 0 10",
    ]


def test_full_tie_excludes_last_option_by_lot() -> None:
    assert tally_notation(make_question("ranked", 3, lots=[2, 0, 1]), "1 a, 1 b, 1 c").chosen == (2,)
    assert tally_notation(make_question("ranked", 3, lots=[0, 2, 1]), "1 a, 1 b, 1 c").rounds[1][1] == (1,)


def test_equal_surpluses_transfer_in_lot_order() -> None:
    for lots, first in (([0, 1, 2, 3], 0), ([3, 1, 0, 2], 1)):
        count = tally_notation(make_question("ranked", 4, seats=3, lots=lots), "8 ac, 8 bd, 2 c, 2 d")
        assert count.chosen[0] == first
        assert count.rounds[1][:2] == ("surplus", (first,))


# A public election

# Dundee City Council, 5 May 2022, ward 5 (Maryfield): 8 candidates, 3 seats, 4213 ballots. Taken from the council's
# published preference profile, with each ballot truncated to the preferences that the count reached.
MARYFIELD = """
409 a, 138 af, 10 afg, 38 afh, 136 ag, 222 ah, 39 b, 12 ba, 17 baf, 2 bafg, 6 bafh, 1 bag, 22 bah, 1 bdah, 1 bdfh,
2 bdg, 3 bdh, 2 be, 2 beg, 1 beh, 24 bf, 12 bfh, 12 bg, 39 bh, 8 c, 3 ca, 1 cafh, 1 cbd, 1 cbf, 1 cbfh, 1 cbh, 1 cda,
1 cdafh, 1 cdeg, 1 cdh, 2 cf, 3 cfh, 2 cg, 7 ch, 58 d, 21 da, 2 daf, 3 dafg, 1 dafh, 12 dag, 3 dah, 6 de, 3 defg,
39 deg, 2 deh, 12 df, 1 dfg, 2 dfh, 29 dg, 20 dh, 69 e, 5 ef, 5 efg, 2 efh, 895 eg, 61 eh, 296 f, 18 fg, 57 fh,
960 g, 446 h
"""
# The votes at each stage as declared by the returning officer.
DECLARED = """
first - 953 198 34 214 1037 371 960 446 0
excluded c - 957 202 0 218 1037 376 962 453 8
excluded b - 1017 0 0 226 1042 414 974 493 47
excluded d ea 1062 0 0 0 1093 430 1005 517 106
surplus e - 1062 0 0 0 1054 430.53520 1038.43216 519.28352 108.74912
surplus a - 1054 0 0 0 1054 432.18427 1039.55413 521.15096 112.11064
excluded f g 1054 0 0 0 1054 0 1058.95252 597.57623 448.47125
"""


def test_scottish_ward_matches_declared_result() -> None:
    count = tally_notation(make_question("ranked", 8, seats=3), MARYFIELD)
    assert count.voters == 4213
    assert format_rounds(count) == DECLARED.strip().splitlines()


# Properties


@given(vote_strategy(["ranked"], max_ballots=30))
@FAST_SETTINGS
def test_all_seats_are_filled_and_votes_are_conserved(vote: tuple[PollQuestion, list[Any]]) -> None:
    question, ballots = vote
    count = tally.count_choices(question, ballots)
    assert len(set(count.chosen)) == (question.seats if count.passed else 0)
    assert all(sum(totals) == (count.voters - count.abstain) * STV_VOTE_SCALE for _, _, _, totals in count.rounds)
    assert all(min(totals) >= 0 for _, _, _, totals in count.rounds)


@given(vote_strategy(["ranked"], max_ballots=30), st.data())
@FAST_SETTINGS
def test_later_preferences_never_harm_an_earlier_one(vote: tuple[PollQuestion, list[Any]], data: st.DataObject) -> None:
    question, ballots = vote
    favorite = data.draw(st.integers(0, question.option_count - 1))
    others = [option for option in range(question.option_count) if option != favorite]
    later_preferences = data.draw(st.lists(st.sampled_from(others), unique=True)) if others else []
    if favorite in tally.count_choices(question, [*ballots, [favorite]]).chosen:
        assert favorite in tally.count_choices(question, [*ballots, [favorite, *later_preferences]]).chosen


@given(st.sampled_from([(1, 1), (2, 1), (3, 1), (3, 2), (4, 3)]), st.integers(2, 12), st.data())
@FAST_SETTINGS
def test_solid_coalition_wins_one_seat_per_quota(shape: tuple[int, int], size: int, data: st.DataObject) -> None:
    """Voters who rank the same options first, in any order, get their share of the seats."""
    seats, owed_seats = shape
    others = data.draw(st.integers(0, size * (seats + 1 - owed_seats) // owed_seats))
    quota = (size + others) // (seats + 1) + 1
    assume(size > owed_seats * quota)
    options = range(seats + 2)
    ballots = [data.draw(st.permutations(options[:owed_seats])) for _ in range(size)]
    ballots += [data.draw(st.permutations(options[owed_seats:])) for _ in range(others)]
    assert set(options[:owed_seats]) <= set(
        tally.count_choices(make_question("ranked", len(options), seats), ballots).chosen
    )


@pytest.mark.parametrize("choice", [[], [0, 0], [-1], [3], [0, 1, 2, 3], [True], 0, "012"])
def test_ranking_must_name_valid_options_at_most_once(choice: Any) -> None:
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        tally.check_choice(make_question("ranked", 3), choice)
