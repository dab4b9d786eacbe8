"""Tests for a single poll: eligibility, valid ballots and the outcome of a count."""

from __future__ import annotations

from collections.abc import Iterable
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import polls
from coopnode.protocol.governance.polls import InterimResult, PollResult, PollState, PollTally
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.tally import CountResult
from tests.protocol.builders import FAST_SETTINGS, MemberSigner, derive_bytes, make_coop, make_member, raises_rejection

SAMPLE_COOP = make_coop(7)
MOTION = SAMPLE_COOP.open_poll()
VOTERS = [SAMPLE_COOP.get_member(voter_id) for voter_id in MOTION.voters]
STRANGER = make_member(99)
Share = Fraction | int | str


def with_rule(quorum: Share = 0, threshold: Share = "1/2", poll: PollState = MOTION) -> PollState:
    return replace(poll, rule=replace(poll.rule, quorum=Fraction(quorum), threshold=Fraction(threshold)))


def make_ballot(by: MemberSigner, choice: Any, on: PollState = MOTION, **overrides: Any) -> SignedStatement:
    return SAMPLE_COOP.make_ballot(on, by, choice, **{"revision": 1, **overrides})


def tally_motion(notation: str, quorum: Share = 0, threshold: Share = "1/2") -> PollTally:
    """Tally one character per voter, in order: y, n, a (abstain) or - (no ballot)."""
    return polls.tally_ballots(with_rule(quorum, threshold), SAMPLE_COOP.make_ballots(MOTION, notation))


def get_yes_no_counts(tally: PollTally) -> tuple[int, ...]:
    return tally.count.rounds[0][3] if tally.count.rounds else (0, 0)


# Valid ballots


def test_each_choice_is_counted() -> None:
    result = tally_motion("yynaa")
    assert (get_yes_no_counts(result), result.count.abstain, result.count.voters, result.eligible_count) == (
        (2, 1),
        2,
        5,
        7,
    )
    assert result.is_passed
    assert result.equivocator_count == 0


@pytest.mark.parametrize(
    ("notation", "quorum", "threshold", "passed"),
    [
        ("", "0", "1/2", False),
        ("y", "0", "1/2", True),
        ("n", "0", "1/2", False),
        ("aaaaaaa", "0", "1/2", False),
        # A tie fails.
        ("yn", "0", "1/2", False),
        ("yyn", "0", "1/2", True),
        # Abstentions count only toward the quorum.
        ("yaaa", "1/2", "1/2", True),
        # Half of seven rounds up to four.
        ("yyy", "1/2", "1/2", False),
        ("yyyy", "1/2", "1/2", True),
        # One seventh needs one voter, and anything more needs two.
        ("y", "1/7", "1/2", True),
        ("y", "1429/10000", "1/2", False),
        ("ya", "1429/10000", "1/2", True),
        ("yyyyyy", "1", "1/2", False),
        ("yyyyyyn", "1", "1/2", True),
        # A threshold above one half only has to be reached, not exceeded.
        ("yyn", 0, "2/3", True),
        ("yyn", 0, "6667/10000", False),
        ("yyyn", "0", "3/4", True),
    ],
)
def test_motion_passes_with_quorum_and_threshold(notation: str, quorum: Share, threshold: Share, passed: bool) -> None:
    assert tally_motion(notation, quorum, threshold).is_passed is passed


@pytest.mark.parametrize(
    ("quorum", "voters"), [(0, 1), ("1/10000", 1), ("1/7", 1), ("1429/10000", 2), ("1/2", 4), (1, 7)]
)
def test_quorum_rounds_up_and_is_at_least_one(quorum: Share, voters: int) -> None:
    assert tally_motion("", quorum).quorum == voters


def test_poll_without_voters_never_reaches_quorum() -> None:
    assert not polls.tally_ballots(replace(with_rule(), voters=()), []).has_quorum


def test_latest_ballot_of_a_voter_counts() -> None:
    voter = VOTERS[0]
    first = make_ballot(voter, "yes")
    second = make_ballot(voter, "no", revision=2)
    after_a_restore = make_ballot(voter, "abstain", revision=1, epoch=1)
    assert get_yes_no_counts(polls.tally_ballots(MOTION, [first, second])) == (0, 1)
    assert polls.tally_ballots(MOTION, [after_a_restore, second, first]).count.abstain == 1


def test_conflicting_ballots_are_ignored_until_a_later_revision() -> None:
    voter = VOTERS[0]
    conflicting = [make_ballot(voter, "yes"), make_ballot(voter, "no")]
    doubled = polls.tally_ballots(MOTION, conflicting)
    assert (doubled.count.voters, doubled.equivocator_count) == (0, 1)
    assert polls.tally_ballots(MOTION, [conflicting[0], conflicting[0]]).count.voters == 1, (
        "a ballot delivered twice counts once"
    )
    resolved = polls.tally_ballots(MOTION, [*conflicting, make_ballot(voter, "yes", revision=2)])
    assert (get_yes_no_counts(resolved), resolved.equivocator_count) == ((1, 0), 0)


def test_invalid_ballots_are_ignored() -> None:
    elsewhere = SAMPLE_COOP.sign_statement(VOTERS[1], "ballot", proposal=derive_bytes("another poll"), choice="yes")
    others = [make_ballot(STRANGER, "yes"), elsewhere, make_ballot(VOTERS[2], "maybe"), make_ballot(VOTERS[3], 1)]
    assert polls.tally_ballots(MOTION, others).count.voters == 0
    assert polls.tally_ballots(MOTION, [*others, make_ballot(VOTERS[4], "no")]).count.voters == 1


BALLOTS = [
    *[make_ballot(VOTERS[0], choice, revision=revision) for revision, choice in enumerate(("yes", "no", "yes", "no"))],
    *[make_ballot(VOTERS[1], choice) for choice in ("yes", "no")],
    *[make_ballot(VOTERS[2], choice) for choice in ("yes", "no", "abstain")],
    make_ballot(VOTERS[3], "no"),
    make_ballot(VOTERS[3], "yes", reason="because"),
    make_ballot(VOTERS[4], "yes"),
]


@FAST_SETTINGS
@given(st.permutations(BALLOTS))
def test_tally_is_independent_of_arrival_order(order: list[SignedStatement]) -> None:
    result = polls.tally_ballots(MOTION, order)
    assert result == polls.tally_ballots(MOTION, BALLOTS)
    assert (get_yes_no_counts(result), result.equivocator_count) == ((1, 1), 3)


@FAST_SETTINGS
@given(st.text(alphabet="yna-", max_size=7), st.fractions(0, 1), st.fractions(Fraction(1, 2), 1))
def test_changing_no_to_yes_never_defeats_a_motion(notation: str, quorum: Share, threshold: Share) -> None:
    before = tally_motion(notation, quorum, threshold)
    after = tally_motion(notation.replace("n", "y", 1), quorum, threshold)
    assert after.is_passed or not before.is_passed
    assert before.count.voters == after.count.voters == len(notation.replace("-", ""))


def test_ballot_needs_eligible_voter_and_valid_choice() -> None:
    polls.check_ballot(make_ballot(VOTERS[0], "abstain"), MOTION)
    with raises_rejection(RejectionReason.NOT_ENTITLED):
        polls.check_ballot(make_ballot(STRANGER, "yes"), MOTION)
    for choice in ("Yes", "maybe", 1, [0]):
        with raises_rejection(RejectionReason.WRONG_CHOICE):
            polls.check_ballot(make_ballot(VOTERS[0], choice), MOTION)


# How ties are broken


def test_tie_break_order_is_a_permutation_seeded_by_parent_block() -> None:
    orders = {polls.draw_tie_break_order(derive_bytes(seed), 5) for seed in range(50)}
    assert all(sorted(order) == [0, 1, 2, 3, 4] for order in orders)
    assert {order[0] for order in orders} == {0, 1, 2, 3, 4}, "every option can come first"
    assert polls.draw_tie_break_order(derive_bytes(1), 5) == polls.draw_tie_break_order(derive_bytes(1), 5)
    assert polls.draw_tie_break_order(derive_bytes(1), 0) == ()


# Impossible results

ELECTION = SAMPLE_COOP.open_poll("resolve", method="ranked", options=["a", "b", "c"], seats=2)
FEE = SAMPLE_COOP.open_poll("set_by_median", method="number", name="fee_bp")


@pytest.mark.parametrize(
    ("poll", "good", "bad"),
    [
        (MOTION, [(3, 0, True, ()), (3, 3, False, ()), (0, 0, False, ())], [(3, 3, True, ()), (3, 0, True, (0,))]),
        (
            ELECTION,
            [(3, 0, True, (2, 0)), (3, 0, True, (1,)), (3, 3, False, ())],
            [
                (3, 0, True, ()),  # No winner.
                (3, 0, False, (1,)),
                (3, 0, True, (1, 1)),
                (3, 0, True, (0, 1, 2)),  # More winners than seats.
                (3, 0, True, (3,)),  # Unknown option.
                (3, 0, True, (-1,)),
                (3, 4, False, ()),
            ],
        ),
        (FEE, [(3, 0, True, (200,)), (1, 0, True, (0,))], [(3, 0, True, (201,)), (3, 0, True, ()), (3, 3, True, (1,))]),
    ],
    ids=["motion", "election", "number"],
)
def test_impossible_result_is_rejected(poll: PollState, good: list[Any], bad: list[Any]) -> None:
    """Otherwise a single leader could record a result that crashes every node when it is enacted."""
    for row in good:
        polls.check_count_plausible(CountResult(row[0], row[1], row[2], row[3], ()), poll)
    for row in bad:
        with raises_rejection(RejectionReason.WRONG_COUNT):
            polls.check_count_plausible(CountResult(row[0], row[1], row[2], row[3], ()), poll)


@FAST_SETTINGS
@given(
    st.sampled_from([(MOTION, st.sampled_from(["yes", "no"])), (FEE, st.integers(0, 200))])
    | st.just((ELECTION, st.permutations([0, 1, 2]))),
    st.data(),
)
def test_every_real_tally_passes_validation(case: Any, drawn: st.DataObject) -> None:
    poll, choices = case
    cast_choices = drawn.draw(st.lists(st.just("abstain") | choices, max_size=7))
    result = polls.tally_ballots(poll, SAMPLE_COOP.make_ballots(poll, cast_choices)).count
    assert result.voters == len(cast_choices)
    polls.check_count_plausible(result, poll)


# Outcomes

EARLY_MS = MOTION.closes_at_ms - MOTION.extension_ms
CLOSES_MS = MOTION.closes_at_ms
QUORATE = with_rule("1/4")  # Two of seven.


def apply_count(
    poll: PollState, notation: Iterable[Any], now_ms: int | None = None
) -> tuple[PollState, PollResult | None]:
    tally = polls.tally_ballots(poll, SAMPLE_COOP.make_ballots(poll, notation))
    return polls.advance_poll(poll, tally, now_ms or poll.due_ms or 0)


def test_interim_count_is_due_one_day_before_closing() -> None:
    assert (MOTION.opens_at_ms, CLOSES_MS) == (SAMPLE_COOP.now_ms + 3 * DAY_MS, SAMPLE_COOP.now_ms + 10 * DAY_MS)
    assert MOTION.extension_ms == DAY_MS
    assert MOTION.due_ms == EARLY_MS
    counted, outcome = apply_count(QUORATE, "yyn")
    assert (counted.count_index, counted.last_count, counted.due_ms, outcome) == (
        1,
        InterimResult(True, True, (), 3),
        CLOSES_MS,
        None,
    )


def test_unopposed_time_includes_the_longer_wait_only_once_and_only_with_voters() -> None:
    assert MOTION.unopposed_at_ms == SAMPLE_COOP.now_ms + 31 * DAY_MS
    assert replace(MOTION, is_reopened=True).unopposed_at_ms == CLOSES_MS
    assert replace(MOTION, voters=()).unopposed_at_ms == CLOSES_MS


def test_no_interim_count_for_hidden_or_short_polls_or_zero_late_window() -> None:
    hidden = SAMPLE_COOP.open_poll(hidden=True)
    short = replace(MOTION, opens_at_ms=EARLY_MS)
    for poll in (hidden, short, replace(MOTION, extension_ms=0)):
        assert poll.due_ms == poll.closes_at_ms
        assert apply_count(replace(poll, rule=QUORATE.rule), "nn")[1] is PollResult.REJECTED


def test_interim_count_recorded_after_closing_does_not_end_poll() -> None:
    """Its ballot lists were made a day before closing, so votes from the last day would be lost."""
    counted, outcome = apply_count(QUORATE, "nn", CLOSES_MS + 3 * DAY_MS)
    assert (outcome, counted.enact_at_ms, counted.due_ms) == (None, None, CLOSES_MS)
    assert apply_count(counted, "nnyyy", CLOSES_MS + 3 * DAY_MS)[0].is_extended


def test_unchanged_result_is_final_at_closing() -> None:
    counted, _ = apply_count(QUORATE, "yyn")
    passed, outcome = apply_count(counted, "yyyyn")
    assert (passed.enact_at_ms, passed.due_ms, outcome) == (CLOSES_MS, None, None)
    counted, _ = apply_count(QUORATE, "nny")
    assert apply_count(counted, "nnnyy")[1] is PollResult.REJECTED


def test_late_reversal_extends_poll_once() -> None:
    counted, _ = apply_count(QUORATE, "nny")
    extended, outcome = apply_count(counted, "nnyyy")
    assert (extended.is_extended, extended.closes_at_ms, extended.enact_at_ms, outcome) == (
        True,
        CLOSES_MS + DAY_MS,
        None,
        None,
    )
    assert apply_count(extended, "nnnnyyy")[1] is PollResult.REJECTED, (
        "a second reversal does not extend the poll again"
    )
    # Without the interim count, the late votes would have decided the poll.
    assert apply_count(replace(counted, last_count=None), "nnyyy")[0].enact_at_ms == CLOSES_MS


def test_quorum_reached_on_last_day_extends_poll() -> None:
    counted, _ = apply_count(QUORATE, "y")
    assert apply_count(counted, "yy")[0].is_extended


def test_poll_missing_quorum_is_reopened_once() -> None:
    counted, _ = apply_count(QUORATE, "y")
    now_ms = CLOSES_MS + 5
    reopened, outcome = apply_count(counted, "y", now_ms)
    assert (reopened.is_reopened, reopened.closes_at_ms, outcome) == (True, now_ms + 7 * DAY_MS, None)
    assert apply_count(reopened, "y")[1] is PollResult.NO_QUORUM
    passed, _ = apply_count(reopened, "yy")
    assert passed.enact_at_ms == reopened.closes_at_ms, "a reopened poll is not extended"


def test_passed_poll_waits_for_timelock() -> None:
    late = replace(QUORATE, extension_ms=0, rule=replace(QUORATE.rule, timelock_ms=5))
    assert apply_count(late, "yy")[0].enact_at_ms == CLOSES_MS + 5
    chosen, _ = apply_count(replace(ELECTION, extension_ms=0), [[2, 0], [2, 1], [2, 1]])
    assert chosen.chosen == (2, 1)
