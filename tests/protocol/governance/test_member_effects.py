"""Tests for suspension, expulsion, appeal, reinstatement and key replacement by vote."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import scheduled_effects
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.state import ACTIVE, ASSOCIATE, EXPELLED, NEWCOMER, CoopState
from tests.protocol.builders import (
    CoopHarness,
    IdentityScenario,
    MemberSigner,
    make_coop,
    make_member,
    raises_rejection,
    to_wire,
)
from tests.protocol.governance.member_statements import make_member_action

pytestmark = pytest.mark.quick


def is_suspended(harness: CoopHarness, target: MemberSigner) -> bool:
    return harness.state.members[target.member_id].suspended_until_ms > 0


def leave_coop(harness: CoopHarness, target: MemberSigner) -> CoopState:
    return harness.commit_block(make_member_action(harness, target, "leave"))


# Suspension


def test_suspended_member_cannot_vote_or_sell_until_expiry() -> None:
    harness = make_coop(4)
    target = harness.members[0]
    harness.enact("suspend", member=target.member_id, for_ms=10 * DAY_MS)
    assert harness.state.is_member(target.member_id)
    assert not harness.state.can_sell(target.member_id)
    assert target.member_id not in (*harness.state.active, *harness.state.tellers)
    assert scheduled_effects.next_due_ms(harness.state) == harness.now_ms + 10 * DAY_MS
    harness.advance_clock(days=10).commit_block()
    assert harness.state.can_sell(target.member_id)
    assert target.member_id in harness.state.tellers


def test_shorter_suspension_does_not_end_longer_one() -> None:
    harness = make_coop(4)
    target = harness.members[0]
    polls = [harness.open_poll("suspend", member=target.member_id, for_ms=days * DAY_MS) for days in (90, 1)]
    for poll in polls * 2:
        harness.count_poll(poll, "yyyy")
    assert harness.advance_clock(days=80).commit_block().members[target.member_id].suspended_until_ms


def test_last_active_member_cannot_be_suspended_or_expelled() -> None:
    """Otherwise no block could ever be finalized again, not even one that ends a suspension."""
    harness = make_coop(2)
    polls = [harness.open_poll("suspend", member=target.member_id, for_ms=9 * DAY_MS) for target in harness.members]
    for poll in polls * 2:
        harness.count_poll(poll, "yy")
    assert [harness.get_poll_result(poll) for poll in polls] == [PollResult.PASSED, PollResult.VOID]
    assert harness.state.active == (harness.members[1].member_id,)
    last = harness.members[1].member_id
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.open_poll("suspend", member=last, for_ms=1)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.open_poll("expel", member=last)


def test_two_members_cannot_expel_each_other() -> None:
    harness = make_coop(2)
    polls = [harness.open_poll("expel", member=target.member_id) for target in harness.members]
    for poll in polls * 2:
        harness.count_poll(poll, "yy")
    assert [is_suspended(harness, target) for target in harness.members] == [True, False]
    harness.advance_clock(days=60).commit_block()
    assert [harness.get_poll_result(poll) for poll in polls] == [PollResult.PASSED, PollResult.VOID]
    assert harness.state.current == (harness.members[1].member_id,)


@pytest.mark.parametrize("effect", ["suspend", "expel"])
def test_non_member_cannot_be_suspended_or_expelled(effect: str) -> None:
    harness = make_coop(2)
    extra_fields: dict[str, Any] = {"for_ms": 1} if effect == "suspend" else {}
    with raises_rejection(RejectionReason.NOT_MEMBER):
        harness.open_poll(effect, member=make_member(50).member_id, **extra_fields)


# Expulsion and appeal


def make_pending_expulsion(founders: int = 4) -> tuple[CoopHarness, MemberSigner, PollState]:
    """Return a co-op that has voted to expel its first member, 30 days before that takes effect."""
    harness = make_coop(founders)
    target = harness.members[0]
    return harness, target, harness.decide_poll("expel", proposer=harness.members[1], member=target.member_id)


def test_expulsion_has_notice_vote_and_appeal_periods() -> None:
    harness = make_coop(4)
    target = harness.members[0]
    started_ms = harness.now_ms
    poll = harness.open_poll("expel", proposer=harness.members[1], member=target.member_id)
    assert poll.opens_at_ms == started_ms + 21 * DAY_MS
    harness.count_poll(poll, "yyyy")
    assert not is_suspended(harness, target), "nothing is decided yet"
    harness.count_poll(poll, "yyyy")
    assert is_suspended(harness, target)
    assert harness.state.polls[poll.poll_id].enact_at_ms == harness.now_ms + 30 * DAY_MS
    assert harness.advance_clock(days=30, ms=-1).commit_block().members[target.member_id].status == ACTIVE
    entry = harness.advance_clock(ms=1).commit_block().members[target.member_id]
    assert (entry.status, entry.suspended_until_ms, harness.get_poll_result(poll)) == (EXPELLED, 0, PollResult.PASSED)
    assert not harness.state.is_member(target.member_id)


def test_expulsion_requires_three_quarters_majority() -> None:
    harness = make_coop(4)
    assert (
        harness.get_poll_result(harness.decide_poll("expel", "yynn", member=harness.members[0].member_id))
        is PollResult.REJECTED
    )
    assert harness.decide_poll("expel", "yyyn", member=harness.members[0].member_id).enact_at_ms


def test_successful_appeal_delays_then_voids_expulsion() -> None:
    harness, target, poll = make_pending_expulsion()
    harness.advance_clock(days=29)
    appeal = harness.open_poll("appeal", proposer=target, poll=poll.poll_id)
    assert target.member_id not in appeal.voters
    assert harness.advance_clock(days=5).commit_block().is_member(target.member_id), (
        "the appeal period is over but the appeal is still open"
    )
    assert is_suspended(harness, target)
    for _ in range(2):
        harness.count_poll(appeal, "yyn")
    assert (harness.get_poll_result(poll), harness.get_poll_result(appeal)) == (PollResult.VOID, PollResult.PASSED)
    assert harness.state.outcomes[poll.poll_id].voters == 3  # The member concerned was recused.
    assert harness.state.is_active(target.member_id)


def test_failed_appeal_enacts_expulsion_immediately() -> None:
    harness, target, poll = make_pending_expulsion()
    harness.advance_clock(days=29)
    appeal = harness.open_poll("appeal", proposer=target, poll=poll.poll_id)
    another = harness.make_open_action(harness.make_proposal("appeal", proposer=target, poll=poll.poll_id))
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(another)
    harness.count_poll(appeal, "nny")
    harness.now_ms = appeal.closes_at_ms
    action = harness.make_count_action(harness.state.polls[appeal.poll_id], harness.make_ballots(appeal, "nny"))
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(action, another)  # Repeated appeals could delay the expulsion forever.
    harness.commit_block(action)
    assert harness.get_poll_result(poll) is PollResult.PASSED
    assert harness.state.members[target.member_id].status == EXPELLED


def test_only_the_target_can_appeal_and_only_an_expulsion() -> None:
    harness, target, poll = make_pending_expulsion()
    with raises_rejection(RejectionReason.NOT_ENTITLED):
        harness.open_poll("appeal", proposer=harness.members[1], poll=poll.poll_id)
    fee = harness.decide_poll("set_parameter", name="fee_bp", value=200)
    running = harness.open_poll("expel", member=harness.members[2].member_id)
    for other in (fee.poll_id, running.poll_id, bytes(32)):
        with raises_rejection(RejectionReason.BAD_ACTION):
            harness.open_poll("appeal", proposer=target, poll=other)
    assert harness.open_poll("appeal", proposer=target, poll=poll.poll_id)


def test_appeal_needs_no_seconders() -> None:
    harness = make_coop(4, seconders=2)
    target, *others = harness.members
    expulsion = harness.make_proposal("expel", proposer=others[0], member=target.member_id)
    poll = harness.commit_block(harness.make_open_action(expulsion, *others[1:])).polls[expulsion.statement_id]
    while harness.state.polls[poll.poll_id].enact_at_ms is None:
        harness.count_poll(poll, "yyyy")
    assert harness.open_poll("appeal", proposer=target, poll=poll.poll_id)


def test_expulsion_is_void_if_member_leaves_first() -> None:
    harness, target, poll = make_pending_expulsion()
    leave_coop(harness, target)
    harness.advance_clock(days=30).commit_block()
    assert harness.get_poll_result(poll) is PollResult.VOID


def test_member_who_left_before_the_count_is_not_suspended() -> None:
    harness = make_coop(4)
    target = harness.members[0]
    poll = harness.open_poll("expel", proposer=harness.members[1], member=target.member_id)
    leave_coop(harness, target)
    harness.count_poll(poll, "yyyy")
    harness.count_poll(poll, "yyyy")
    assert not is_suspended(harness, target)


def test_appeal_voids_only_one_of_two_expulsions() -> None:
    harness = make_coop(5)
    target = harness.members[0]
    first, second = (harness.open_poll("expel", proposer=harness.members[1], member=target.member_id) for _ in range(2))
    for poll in (first, second) * 2:
        harness.count_poll(poll, "yyyyy")
    appeal = harness.open_poll("appeal", proposer=target, poll=first.poll_id)
    for _ in range(2):
        harness.count_poll(appeal, "yyyy")
    assert harness.get_poll_result(first) is PollResult.VOID
    assert is_suspended(harness, target), "the other expulsion is still pending"
    harness.advance_clock(days=30).commit_block()
    assert harness.get_poll_result(second) is PollResult.PASSED


# Reinstatement


def test_reinstatement_ends_a_suspension() -> None:
    harness = make_coop(4)
    target = harness.members[0]
    harness.enact("suspend", member=target.member_id, for_ms=90 * DAY_MS)
    since_ms = harness.state.members[target.member_id].since_ms
    harness.enact("reinstate", member=target.member_id)
    assert harness.state.is_active(target.member_id)
    assert harness.state.members[target.member_id].since_ms == since_ms, "membership was never interrupted"


def test_expelled_member_is_reinstated_as_newcomer() -> None:
    harness, target, _ = make_pending_expulsion()
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.open_poll(
            "reinstate", member=target.member_id
        )  # While the expulsion is pending, only an appeal applies.
    harness.advance_clock(days=30).commit_block()
    harness.enact("reinstate", proposer=harness.members[2], member=target.member_id)
    entry = harness.state.members[target.member_id]
    assert (entry.status, entry.sponsor, entry.since_ms) == (NEWCOMER, harness.members[2].member_id, harness.now_ms)
    assert harness.advance_clock(days=30).commit_block().is_active(target.member_id)


def test_reinstating_an_associate_makes_them_a_newcomer() -> None:
    harness = make_coop(3)
    target = make_member(50)
    harness.commit_block(harness.make_admit_action(target, associate=True))
    harness.enact("suspend", member=target.member_id, for_ms=90 * DAY_MS)
    harness.enact("reinstate", member=target.member_id)
    assert (is_suspended(harness, target), harness.state.members[target.member_id].status) == (False, ASSOCIATE)
    harness.enact("reinstate", member=target.member_id)
    assert harness.state.members[target.member_id].status == NEWCOMER


def test_non_members_and_members_in_good_standing_cannot_be_reinstated() -> None:
    harness = make_coop(2)
    harness.admit(make_member(51))
    for target in (make_member(50), make_member(51), harness.members[0]):
        with raises_rejection(RejectionReason.BAD_ACTION):
            harness.open_poll("reinstate", member=target.member_id)


# Key replacement


def make_coop_with_key_history(notation: str) -> tuple[CoopHarness, IdentityScenario, MemberSigner]:
    keys = IdentityScenario(notation)
    return make_coop([keys.member_at(), make_member(2), make_member(3)]), keys, keys.member_at()


def test_vote_replaces_lost_keys() -> None:
    harness, keys, target = make_coop_with_key_history("A1 -> A2(stranger e3)")
    foreign = keys.statements["A2"]
    assert keys.format_log(keys.resolve()) == "A1", "the new key is not authorized without the vote"
    harness.enact("rekey", proposer=make_member(2), member=target.member_id, statement=to_wire(foreign))
    entry = harness.state.members[target.member_id]
    assert (entry.key, entry.epoch, entry.identity_id) == (foreign.key, 3, foreign.statement_id)
    assert keys.format_log(harness.identities[target.member_id]) == "A1 A2"
    harness.members[0] = keys.member_at("A2")
    assert harness.open_poll(proposer=harness.members[0])
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        harness.open_poll(proposer=replace(target, epoch=3))


def test_rekey_is_void_if_member_rotates_key_meanwhile() -> None:
    """Otherwise a few members could take over the business of one who is away."""
    harness, keys, target = make_coop_with_key_history("A1 -> A2(stranger e3), A1 -> A3(r0)")
    poll = harness.open_poll(
        "rekey", proposer=make_member(2), member=target.member_id, statement=to_wire(keys.statements["A2"])
    )
    harness.count_poll(poll, "yyy")
    harness.commit_block({"kind": "key", "member": target.member_id, "log": [to_wire(keys.statements["A3"])]})
    harness.members[0] = keys.member_at("A3")
    harness.count_poll(poll, "yyy")
    assert harness.get_poll_result(poll) is PollResult.VOID
    assert harness.state.members[target.member_id].key == keys.statements["A3"].key


def test_rekey_vote_resolves_identity_fork() -> None:
    harness, keys, target = make_coop_with_key_history("A1 -> A2, A1 -> A3 -> A4")
    harness.identities[target.member_id] = keys.resolve()
    assert harness.identities[target.member_id].is_frozen
    harness.enact("rekey", proposer=make_member(2), member=target.member_id, statement=to_wire(keys.statements["A3"]))
    assert keys.format_log(harness.identities[target.member_id]) == "A1 A3"
    assert keys.format_log(keys.resolve("A3")) == "A1 A3 A4"


def test_rekey_statement_must_succeed_the_recorded_key() -> None:
    harness, keys, target = make_coop_with_key_history("A1 -> A2 -> A3, A1 -> A4(e0)")
    for name in ("A3", "A4"):
        with raises_rejection(RejectionReason.NOT_SUCCESSOR):
            harness.open_poll(
                "rekey", proposer=make_member(2), member=target.member_id, statement=to_wire(keys.statements[name])
            )
    with raises_rejection(RejectionReason.NOT_MEMBER):
        harness.open_poll("rekey", proposer=make_member(2), member=bytes(20), statement=to_wire(keys.statements["A2"]))
    fields: dict[str, Any] = {"member": target.member_id, "statement": to_wire(keys.statements["A2"])}
    first, second = (harness.open_poll("rekey", proposer=make_member(2), **fields) for _ in range(2))
    for poll in (first, second, first):
        harness.count_poll(poll, "yyy")
    harness.members[0] = keys.member_at("A2")
    harness.count_poll(second, "yyy")
    assert [harness.get_poll_result(first), harness.get_poll_result(second)] == [PollResult.PASSED, PollResult.VOID]
