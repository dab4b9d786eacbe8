"""Tests for block validation and finalization."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from itertools import combinations
from typing import Any

import pytest

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import block_validation, reconvene
from coopnode.protocol.governance.blocks import Block
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import ACTIVE, DORMANT, CoopState
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS, RECONVENE_EPOCH_GAP
from tests.protocol.builders import (
    GENESIS_MS,
    CoopHarness,
    MemberSigner,
    derive_bytes,
    make_coop,
    make_member,
    raises_rejection,
)
from tests.protocol.governance.coop_histories import finalize_reconvened_block, reconvene_after
from tests.protocol.governance.member_statements import make_member_action

pytestmark = pytest.mark.quick


NEWCOMER = make_member(50)

# A single block


def get_non_leader(harness: CoopHarness) -> MemberSigner:
    return next(who for who in harness.members if who != harness.get_leader())


INVALID_BLOCKS: list[tuple[str, Callable[[CoopHarness], Block], RejectionReason]] = [
    ("same slot as parent", lambda harness: harness.make_block(slot=1), RejectionReason.WRONG_SLOT),
    ("wrong teller epoch", lambda harness: harness.make_block(teller_epoch=1), RejectionReason.WRONG_SLOT),
    ("wrong parent", lambda harness: harness.make_block(parent=derive_bytes("parent")), RejectionReason.WRONG_PARENT),
    (
        "teller is not the leader",
        lambda harness: harness.make_block(signer=get_non_leader(harness)),
        RejectionReason.WRONG_LEADER,
    ),
    ("a stranger", lambda harness: harness.make_block(signer=NEWCOMER), RejectionReason.WRONG_LEADER),
    (
        "a forger",
        lambda harness: harness.make_block(signer=replace(harness.get_leader(), seed=derive_bytes("thief"))),
        RejectionReason.BAD_SIGNATURE,
    ),
    ("time before parent", lambda harness: harness.make_block(time_ms=harness.now_ms - 1), RejectionReason.WRONG_TIME),
    ("wrong state hash", lambda harness: harness.make_block(state=derive_bytes("state")), RejectionReason.WRONG_STATE),
    (
        "actions not reflected in state",
        lambda harness: harness.make_block(actions=[harness.make_admit_action(NEWCOMER)]),
        RejectionReason.WRONG_STATE,
    ),
    ("unknown action", lambda harness: harness.make_block(actions=[{"kind": "expel"}]), RejectionReason.BAD_ACTION),
]


@pytest.mark.parametrize(
    ("make", "reason"), [row[1:] for row in INVALID_BLOCKS], ids=[row[0] for row in INVALID_BLOCKS]
)
def test_invalid_block_is_rejected(make: Callable[[CoopHarness], Block], reason: RejectionReason) -> None:
    harness = make_coop(3)
    harness.commit_block()
    with raises_rejection(reason):
        harness.validate_block(make(harness))
    # The unmodified block is valid.
    assert harness.validate_block(harness.make_block()).slot == 2


def test_block_by_leader_with_unknown_identity_is_rejected() -> None:
    harness = make_coop(2)
    block = harness.make_block()
    del harness.identities[block.leader]
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        harness.validate_block(block)


def test_leaders_rotate_and_slots_may_be_skipped() -> None:
    harness = make_coop(3)
    assert {harness.get_leader(slot).member_id for slot in (1, 2, 3)} == set(harness.state.tellers)
    assert harness.get_leader(4) == harness.get_leader(1)
    assert harness.apply_certificate(harness.make_certificate(harness.make_block(slot=5))).slot == 5


def test_proposal_time_is_never_before_parent() -> None:
    harness = make_coop(1)
    harness.now_ms = 0
    block = harness.make_block()
    assert (block.time_ms, harness.validate_block(block).time_ms) == (GENESIS_MS, GENESIS_MS)


def test_block_time_may_be_at_most_five_minutes_ahead() -> None:
    block = make_coop(1).make_block()
    block_validation.check_block_time(block, block.time_ms - MAX_CLOCK_SKEW_MS)
    with raises_rejection(RejectionReason.WRONG_TIME):
        block_validation.check_block_time(block, block.time_ms - MAX_CLOCK_SKEW_MS - 1)


def test_block_time_may_be_at_most_a_day_behind() -> None:
    block = make_coop(1).make_block()
    block_validation.check_block_time(block, block.time_ms + 86_400_000)
    with raises_rejection(RejectionReason.WRONG_TIME):
        block_validation.check_block_time(block, block.time_ms + 86_400_001)


# Finalization


@pytest.mark.parametrize("founders", range(1, 9))
def test_finalization_needs_exactly_a_quorum_of_final_votes(founders: int) -> None:
    harness = make_coop(founders)
    block = harness.make_block()
    needed = quorum_size(len(harness.state.tellers))
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        harness.apply_certificate(
            replace(harness.make_certificate(block), finals=harness.make_certificate(block).finals[: needed - 1])
        )
    assert harness.apply_certificate(harness.make_certificate(block, signers=harness.tellers[-needed:])).slot == 1


def test_duplicate_final_vote_counts_once() -> None:
    harness = make_coop(3)
    block = harness.make_block()
    first, second, third = harness.tellers
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        harness.apply_certificate(harness.make_certificate(block, signers=[first, first, second]))
    assert harness.apply_certificate(harness.make_certificate(block, signers=[first, first, second, third])).slot == 1


def test_member_seated_by_a_block_cannot_finalize_it() -> None:
    harness = make_coop(2, wait_ms=0)
    assert NEWCOMER.member_id not in harness.admit(NEWCOMER).tellers
    block = harness.make_block(harness.make_ready_action(NEWCOMER))
    with raises_rejection(RejectionReason.NOT_ENTITLED):
        harness.apply_certificate(harness.make_certificate(block, signers=harness.members))
    assert NEWCOMER.member_id in harness.apply_certificate(harness.make_certificate(block)).tellers


@pytest.mark.parametrize("changes", [{"slot": 2}, {"block": derive_bytes("other page")}, {"teller_epoch": 1}])
def test_final_vote_for_another_block_is_rejected(changes: dict[str, Any]) -> None:
    harness = make_coop(1)
    block = harness.make_block()
    wrong = replace(harness.make_certificate(block), finals=(harness.sign_final(block, harness.members[0], **changes),))
    with raises_rejection(RejectionReason.WRONG_SLOT):
        harness.apply_certificate(wrong)


def test_forged_final_vote_is_rejected() -> None:
    harness = make_coop(2)
    forged = replace(harness.members[1], seed=harness.members[0].seed)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        harness.apply_certificate(harness.make_certificate(harness.make_block(), signers=[harness.members[0], forged]))


def test_invalid_block_is_rejected_despite_final_votes() -> None:
    harness = make_coop(2)
    with raises_rejection(RejectionReason.WRONG_STATE):
        harness.apply_certificate(harness.make_certificate(harness.make_block(state=derive_bytes("state"))))


def test_final_votes_for_last_block_finalize_all_before_it() -> None:
    harness = make_coop(4)
    first = harness.make_block(harness.make_admit_action(NEWCOMER))
    between = harness.validate_block(first)
    second = harness.make_block(harness.make_open_action(harness.make_proposal()), parent_state=between)
    after = harness.apply_certificate(harness.make_certificate(first, second))
    assert (after.slot, after.block_id, len(after.polls)) == (2, second.block_id, 1)
    assert after.is_member(NEWCOMER.member_id)
    assert [who for who, _ in after.new_identity_statements] == [NEWCOMER.member_id], (
        "identities are collected from every block in the certificate"
    )
    harness = make_coop(4)
    with raises_rejection(RejectionReason.WRONG_PARENT):
        harness.apply_certificate(harness.make_certificate(second))


# Teller changes


def make_teller_change_block(harness: CoopHarness) -> tuple[Block, CoopState]:
    """Return a block in which a teller leaves, and the resulting state."""
    block = harness.make_block(make_member_action(harness, harness.members[0], "leave"))
    return block, harness.validate_block(block)


def test_only_empty_blocks_follow_unfinalized_teller_change() -> None:
    harness = make_coop(5)
    _, state = make_teller_change_block(harness)
    assert (state.teller_epoch, len(state.tellers)) == (1, 4)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.make_block(harness.make_open_action(harness.make_proposal()), parent_state=state)
    empty = harness.advance_clock(days=400).make_block(parent_state=state)
    assert empty.teller_epoch == 0, "the old tellers finish their epoch"
    assert harness.validate_block(empty, state).state_hash == state.state_hash, (
        "scheduled effects must not apply either"
    )
    with raises_rejection(RejectionReason.WRONG_SLOT):
        harness.make_block(parent_state=state)
        harness.validate_block(harness.make_block(parent_state=state, teller_epoch=1), state)


def test_empty_blocks_after_teller_change_are_discarded() -> None:
    harness = make_coop(5)
    stop, state = make_teller_change_block(harness)
    empty = harness.make_block(parent_state=state)
    last = harness.make_block(parent_state=harness.validate_block(empty, state))
    after = harness.apply_certificate(harness.make_certificate(stop, empty, last))
    assert (after.slot, after.block_id, after.teller_epoch) == (1, stop.block_id, 1)
    block = harness.make_block()
    assert (block.slot, block.parent, block.teller_epoch) == (2, stop.block_id, 1)
    assert harness.apply_certificate(harness.make_certificate(block)).slot == 2


def test_old_tellers_finalize_the_teller_change() -> None:
    harness = make_coop(2, wait_ms=0)
    old = harness.tellers
    harness.admit(NEWCOMER)
    block = harness.make_block(harness.make_ready_action(NEWCOMER))
    assert len(harness.apply_certificate(harness.make_certificate(block, signers=old)).tellers) == 3
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        harness.apply_certificate(harness.make_certificate(harness.make_block(), signers=old))


def test_small_coop_changes_tellers_with_each_new_voter() -> None:
    harness = make_coop(1, wait_ms=0)
    for number in range(7):
        harness.advance_clock(days=1).seat(make_member(60 + number))
        assert (harness.state.teller_epoch, len(harness.state.tellers)) == (min(number + 1, 6), min(number + 2, 7))


# Reconvening


@pytest.mark.parametrize(
    ("size", "callers", "days"),
    [
        *((1, "0", 14), (2, "01", 14), (3, "012", 14), (4, "123", 14), (6, "12345", 14), (9, "2345678", 14)),
        *((3, "12", 30), (5, "234", 30), (6, "2345", 30), (9, "012345", 30), (9, "45678", 30)),
        *((2, "0", 30), (4, "03", 30), (10, "06789", 30)),
        *((2, "1", None), (3, "0", None), (4, "12", None), (5, "01", None), (10, "12345", None)),
    ],
)
def test_fewer_callers_wait_longer(size: int, callers: str, days: int | None) -> None:
    """`callers` are ranks of seniority. Founders rank by member ID."""
    harness = make_coop(size)
    ranked = sorted(harness.members, key=lambda who: who.member_id)
    group = [ranked[int(rank)] for rank in callers]
    calls = harness.make_confirmations(group)
    with raises_rejection(RejectionReason.WRONG_TIME if days else RejectionReason.NOT_ENOUGH_FINALS):
        finalize_reconvened_block(harness.advance_clock(days=days or 999, ms=-1), calls)
    if days:
        after = finalize_reconvened_block(harness.advance_clock(ms=1), calls)
        assert [after.members[who.member_id].status for who in ranked] == [
            ACTIVE if who in group else DORMANT for who in ranked
        ]
        assert after.teller_epoch == RECONVENE_EPOCH_GAP
        assert {who.member_id for who in group} >= set(after.tellers)


@pytest.mark.parametrize("size", range(1, 9))
def test_any_two_majorities_share_a_member(size: int) -> None:
    rule = reconvene.get_rule(make_coop(size).state)
    subsets = (set(subset) for count in range(size + 1) for subset in combinations(rule.electorate, count))
    majorities = list(filter(rule.is_majority, subsets))
    assert all(first & second for first, second in combinations(majorities, 2))
    assert len(majorities) == 2 ** (size - 1), "of a group and the rest, exactly one can continue"


def test_one_confirmation_cannot_serve_two_groups() -> None:
    harness = make_coop(5)
    left = harness.make_confirmations(harness.members[:3])
    right = harness.make_confirmations(harness.members[2:])
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        finalize_reconvened_block(harness.advance_clock(days=30), [left[-1], *right[1:]])
    assert reconvene.is_double_confirmation(left[-1], right[0])


def test_member_absent_from_reconvening_can_reactivate() -> None:
    harness = make_coop(4)
    before = harness.state.slot
    reconvene_after(harness, harness.members[:3])
    late = harness.members[3]
    assert harness.commit_block(make_member_action(harness, late, "reactivate", slot=before)).is_active(late.member_id)


def test_reconvening_requires_14_day_wait() -> None:
    harness = make_coop(4)
    with raises_rejection(RejectionReason.WRONG_TIME):
        reconvene_after(harness, harness.members[:3], days=13.9)
    assert reconvene_after(harness, harness.members[:3])
    # The wait starts with the call that completes the quorum, regardless of later calls.
    harness = make_coop(4)
    days = (0, 0, 5, 9)
    calls = [
        harness.make_confirmations(harness.members, updated_at_ms=harness.now_ms + day * DAY_MS)[index]
        for index, day in enumerate(days)
    ]
    with raises_rejection(RejectionReason.WRONG_TIME):
        finalize_reconvened_block(harness.advance_clock(days=18), calls)
    assert finalize_reconvened_block(harness.advance_clock(days=1), calls)


def test_reconvene_call_cannot_predate_its_parent_block() -> None:
    """Otherwise two thirds could take over the chain from tellers who have just finalized a block."""
    harness = make_coop(4)
    harness.advance_clock(days=100).commit_block()
    calls = harness.make_confirmations(harness.members[:3], updated_at_ms=0)
    with raises_rejection(RejectionReason.WRONG_TIME):
        finalize_reconvened_block(harness, calls)
    assert finalize_reconvened_block(harness.advance_clock(days=14), calls)


def test_new_block_invalidates_reconvene_calls() -> None:
    harness = make_coop(4)
    calls = harness.make_confirmations(harness.members[:3])
    harness.advance_clock(days=13).commit_block()
    with raises_rejection(RejectionReason.WRONG_PARENT):
        finalize_reconvened_block(harness.advance_clock(days=2), calls)


def test_newcomers_and_forgers_cannot_reconvene() -> None:
    harness = make_coop(3)
    friends = [make_member(60 + number) for number in range(9)]
    harness.advance_clock(days=60).admit(*friends)
    with raises_rejection(RejectionReason.NOT_ENTITLED):
        reconvene_after(harness, [harness.members[0], *friends])
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        reconvene_after(harness, [harness.members[0], replace(harness.members[1], seed=harness.members[0].seed)])


def test_only_latest_reconvene_call_per_member_counts() -> None:
    harness = make_coop(2)
    calls = harness.make_confirmations(harness.members)
    calls.append(harness.advance_clock(days=3).make_confirmations(harness.members)[0])
    for order in (calls, calls[::-1]):
        with raises_rejection(RejectionReason.WRONG_TIME):
            reconvene.apply_calls(harness.state, order, harness.now_ms + 13 * DAY_MS, harness.identities.get)


def test_reconvened_members_finalize_an_accepted_block() -> None:
    """The block may have been finalized without their knowledge, so they build on it."""
    harness = make_coop(4)
    unfinished = harness.make_block(harness.make_open_action(harness.make_proposal()))
    state = harness.validate_block(unfinished)
    calls = harness.make_confirmations(harness.members[:3], parent=unfinished.block_id)
    before = harness.state
    harness.state = reconvene.apply_calls(state, calls, harness.advance_clock(days=14).now_ms, harness.identities.get)
    certificate = harness.make_certificate(unfinished, harness.make_block(), calls=calls)
    incomplete = harness.make_certificate(unfinished, calls=calls)
    harness.state = before
    with raises_rejection(RejectionReason.WRONG_PARENT):
        harness.apply_certificate(incomplete)
    after = harness.apply_certificate(certificate)
    assert (len(after.polls), len(after.active), after.teller_epoch) == (1, 3, RECONVENE_EPOCH_GAP)


# Overlapping certificates


def test_only_unknown_blocks_are_taken_from_certificate() -> None:
    harness = make_coop(4)
    first = harness.make_block()
    second = harness.make_block(parent_state=harness.validate_block(first))
    full = harness.make_certificate(first, second)
    prefix = harness.make_certificate(first)
    assert block_validation.trim_certificate(full, harness.state) is full
    harness.apply_certificate(prefix)
    rest = block_validation.trim_certificate(full, harness.state)
    assert rest is not None
    assert rest.blocks == (second,)
    assert harness.apply_certificate(rest).block_id == second.block_id
    assert (
        block_validation.trim_certificate(full, harness.state)
        is block_validation.trim_certificate(prefix, harness.state)
        is None
    )


def test_empty_blocks_after_teller_change_are_not_new() -> None:
    harness = make_coop(5)
    stop, state = make_teller_change_block(harness)
    certificate = harness.make_certificate(stop, harness.make_block(parent_state=state))
    harness.apply_certificate(harness.make_certificate(stop))
    assert block_validation.trim_certificate(certificate, harness.state) is None


def test_leader_cannot_shrink_the_electorate_and_reconvene_alone() -> None:
    harness = make_coop(5).advance_clock(days=40)
    before = harness.state
    leader = harness.get_leader()
    others = sorted(set(before.tellers) - {leader.member_id})
    unsigned = harness.make_block({"kind": "silent", "members": others, "dormant": True})
    harness.state = harness.validate_block(unsigned)
    calls = harness.make_confirmations([leader])
    harness.state = reconvene.build_state(harness.state, [leader.member_id])
    certificate = harness.make_certificate(unsigned, harness.advance_clock(days=14).make_block(), calls=calls)
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        block_validation.verify_certificate(certificate, before, harness.action_context)
