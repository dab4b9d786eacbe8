"""Tests for member actions: key changes, leaving, reactivation, returning and equivocation evidence."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

import pytest

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import block_validation
from coopnode.protocol.governance.actions.membership_changes import is_equivocation
from coopnode.protocol.governance.state import ACTIVE, DORMANT, LEFT
from coopnode.protocol.governance.statements import SignedStatement
from tests.protocol.builders import (
    Action,
    CoopHarness,
    IdentityScenario,
    MemberSigner,
    make_coop,
    make_member,
    raises_rejection,
)
from tests.protocol.governance.member_statements import (
    make_coop_with_key_history,
    make_evidence_action,
    make_key_action,
    make_member_action,
    make_teller_statements,
)

pytestmark = pytest.mark.quick


# Members' own statements


def make_dormant(harness: CoopHarness, absentee: MemberSigner) -> None:
    """Have a member miss every poll for six months."""
    for _ in range(2):
        poll = harness.open_poll(hidden=True)
        harness.count_poll(poll, ["-" if voter == absentee.member_id else "yes" for voter in poll.voters])
        harness.advance_clock(days=180)
    assert harness.state.members[absentee.member_id].status == DORMANT


def test_member_leaves_with_next_block() -> None:
    harness = make_coop(3)
    who = harness.members[0]
    after = harness.commit_block(make_member_action(harness, who, "leave"))
    assert after.members[who.member_id].status == LEFT
    assert who.member_id not in (*after.current, *after.active, *after.tellers)
    with raises_rejection(RejectionReason.NOT_MEMBER):
        harness.commit_block(make_member_action(harness, who, "leave"))


def test_last_active_member_cannot_leave() -> None:
    harness = make_coop(2)
    first, second = harness.members
    harness.commit_block(make_member_action(harness, first, "leave"))
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(make_member_action(harness, second, "leave"))
    harness.admit(make_member(50))
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(make_member_action(harness, second, "leave"))  # A newcomer cannot be a teller yet.
    harness.advance_clock(days=30).commit_block()
    assert harness.commit_block(make_member_action(harness, second, "leave")).active == (make_member(50).member_id,)


def test_dormant_member_can_reactivate() -> None:
    harness = make_coop(3)
    who = harness.members[0]
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(make_member_action(harness, who, "reactivate"))
    make_dormant(harness, who)
    assert who.member_id not in harness.open_poll().voters
    entry = harness.commit_block(make_member_action(harness, who, "reactivate")).members[who.member_id]
    assert (entry.status, entry.absent_since_ms) == (ACTIVE, 0)
    assert who.member_id in harness.open_poll().voters


def test_statement_cannot_be_replayed_after_status_change() -> None:
    harness = make_coop(4)
    who = harness.members[0]
    old_wake = make_member_action(harness, who, "reactivate")
    make_dormant(harness, who)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(old_wake)
    leave, wake, return_action = (make_member_action(harness, who, kind) for kind in ("leave", "reactivate", "return"))
    harness.commit_block(wake)
    for replayed in (leave, wake, return_action):
        with raises_rejection(RejectionReason.BAD_ACTION):
            harness.commit_block(replayed)
    leave = make_member_action(harness, who, "leave")
    harness.commit_block(leave)
    harness.enact("reinstate", member=who.member_id)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(leave)
    assert harness.state.is_member(who.member_id)


def test_statement_for_future_slot_is_rejected() -> None:
    harness = make_coop(1)
    for slot in (1, 2, 2**48):
        with raises_rejection(RejectionReason.BAD_ACTION):
            harness.commit_block(make_member_action(harness, harness.members[0], "return", slot=slot))
    action = make_member_action(harness, harness.members[0], "return")
    assert harness.commit_block(action).members[harness.members[0].member_id].since_slot == 1
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(action)


def test_member_action_needs_matching_statement_by_that_member() -> None:
    harness = make_coop(2)
    forged = replace(harness.members[0], seed=harness.members[1].seed)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        harness.commit_block(make_member_action(harness, forged, "leave"))
    with raises_rejection(RejectionReason.NOT_MEMBER):
        harness.commit_block(make_member_action(harness, make_member(50), "leave"))
    with raises_rejection(RejectionReason.UNKNOWN_KIND):
        harness.commit_block({**make_member_action(harness, harness.members[0], "reactivate"), "kind": "leave"})


# Keys


def test_block_records_latest_key_and_preceding_statements() -> None:
    harness, keys, member_id = make_coop_with_key_history("A1 -> A2 -> A3(e7) -> A4")
    entry = harness.commit_block(make_key_action(keys, member_id, "A2", "A3")).members[member_id]
    third = keys.statements["A3"]
    assert (entry.key, entry.epoch, entry.identity_id) == (third.key, 7, third.statement_id)
    assert [statement for _, statement in harness.state.new_identity_statements] == [
        keys.statements[name] for name in ("A2", "A3")
    ]
    harness.members[0] = keys.member_at("A3")
    assert harness.commit_block(make_key_action(keys, member_id, "A4")).members[member_id].epoch == 8


def test_recorded_key_overrides_later_discovered_fork() -> None:
    harness, keys, member_id = make_coop_with_key_history("A1 -> A2(r1), A1 -> A3(r0)")
    harness.identities[member_id] = keys.resolve(order=["A1", "A2"])
    harness.commit_block(make_key_action(keys, member_id, "A2"))
    assert keys.format_log(keys.resolve()) == "A1 A3", "without the block, the higher key would win"
    assert keys.format_log(keys.resolve("A2")) == "A1 A2"
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        harness.commit_block(make_key_action(keys, member_id, "A3"))


@pytest.mark.parametrize(
    ("notation", "names", "reason"),
    [
        ("A1 -> A2 -> A3", ["A3"], RejectionReason.NOT_SUCCESSOR),
        ("A1 -> A2 -> A3", ["A3", "A2"], RejectionReason.NOT_SUCCESSOR),
        ("A1 -> A2(stranger)", ["A2"], RejectionReason.NEEDS_VOTE),
        ("A1 -> A2(e0)", ["A2"], RejectionReason.EPOCH_NOT_FENCED),
    ],
)
def test_key_change_that_is_not_a_successor_is_rejected(
    notation: str, names: list[str], reason: RejectionReason
) -> None:
    harness, keys, member_id = make_coop_with_key_history(notation)
    with raises_rejection(reason):
        harness.commit_block(make_key_action(keys, member_id, *names))


def test_key_change_requires_member_with_known_identity() -> None:
    harness, keys, member_id = make_coop_with_key_history("A1 -> A2")
    with raises_rejection(RejectionReason.NOT_MEMBER):
        harness.commit_block(make_key_action(keys, make_member(50).member_id, "A2"))
    other_leader_slot = next(slot for slot in (1, 2) if harness.get_leader(slot).member_id != member_id)
    block = harness.make_block(make_key_action(keys, member_id, "A2"), slot=other_leader_slot)
    harness.identities[member_id] = IdentityScenario("B1").resolve()
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        harness.validate_block(block)
    del harness.identities[member_id]
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        harness.validate_block(block)
    harness.identities[member_id] = keys.resolve()
    assert harness.validate_block(block).members[member_id].epoch == 1


# Equivocation


CONFLICTING_PAIRS = {
    frozenset(pair)
    for pair in (
        ("draft", "another draft"),
        ("accept", "accept another"),
        ("final", "final another"),
        ("skip", "final"),
        ("skip", "final another"),
        ("skip again", "final"),
        ("skip again", "final another"),
    )
}


def test_only_conflicting_statement_pairs_are_equivocation() -> None:
    harness = make_coop(1)
    signed = make_teller_statements(harness, harness.members[0])
    for first in signed:
        for second in signed:
            assert is_equivocation(signed[first], signed[second]) is (
                frozenset((first, second)) in CONFLICTING_PAIRS
            ), (first, second)


def test_statements_for_different_slots_or_epochs_do_not_conflict() -> None:
    harness = make_coop(1)
    signed = make_teller_statements(harness, harness.members[0])
    for elsewhere in (
        make_teller_statements(harness, harness.members[0], slot=2),
        make_teller_statements(harness, harness.members[0], teller_epoch=1),
    ):
        assert not is_equivocation(signed["accept"], elsewhere["accept another"])


def make_coop_with_elected_teller() -> tuple[CoopHarness, MemberSigner]:
    """Return a co-op of eight members with seven tellers, one of them elected."""
    harness = make_coop(8)
    who = harness.get_member(max(harness.state.members))
    candidates = {"office": "tellers", "candidates": [who.member_id], "options": ["who"], "term_ms": DAY_MS}
    harness.enact("elect", [[0]] * 8, method="ranked", **candidates)
    assert harness.state.elected == (who.member_id,)
    return harness, who


def test_equivocating_teller_is_excluded_until_reelected() -> None:
    harness, who = make_coop_with_elected_teller()
    assert who.member_id in harness.state.tellers
    signed = make_teller_statements(harness, who, slot=harness.state.slot)
    after = harness.commit_block(make_evidence_action(signed["skip"], signed["final"]))
    assert (after.elected, after.members[who.member_id].fault_slot) == ((), harness.state.slot - 1)
    assert who.member_id not in after.tellers
    candidates = {"office": "tellers", "candidates": [who.member_id], "options": ["who"], "term_ms": DAY_MS}
    assert who.member_id in harness.enact("elect", [[0]] * 8, method="ranked", **candidates).tellers


EvidenceFactory = Callable[[CoopHarness, dict[str, SignedStatement]], Action]


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda harness, signed: make_evidence_action(signed["skip"], signed["accept"]), RejectionReason.BAD_ACTION),
        (
            lambda harness, signed: make_evidence_action(
                signed["skip"], make_teller_statements(harness, harness.members[1])["final"]
            ),
            RejectionReason.BAD_ACTION,
        ),
        (
            lambda harness, signed: make_evidence_action(
                signed["skip"],
                make_teller_statements(harness, replace(harness.members[0], seed=harness.members[1].seed))["final"],
            ),
            RejectionReason.BAD_SIGNATURE,
        ),
        (
            lambda harness, signed: make_evidence_action(
                *list(make_teller_statements(harness, make_member(50)).values())[:2]
            ),
            RejectionReason.NOT_MEMBER,
        ),
        (
            lambda harness, signed: make_evidence_action(
                *list(make_teller_statements(harness, harness.members[0], slot=2).values())[:2]
            ),
            RejectionReason.BAD_ACTION,
        ),
    ],
    ids=["no conflict", "different authors", "one statement forged", "non-member", "future slot"],
)
def test_invalid_evidence_is_rejected(make: EvidenceFactory, reason: RejectionReason) -> None:
    harness = make_coop(2)
    signed = make_teller_statements(harness, harness.members[0])
    with raises_rejection(reason):
        harness.commit_block(make(harness, signed))
    harness.commit_block(make_evidence_action(signed["skip"], signed["final"]))
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(
            make_evidence_action(signed["accept"], signed["accept another"])
        )  # Evidence for this slot is already recorded.


def test_old_key_is_rejected_once_new_key_is_recorded() -> None:
    harness, keys, member_id = make_coop_with_key_history("A1 -> A2")
    old = harness.get_member(member_id)
    leave = make_member_action(harness, old, "leave", reason="")
    harness.commit_block(make_key_action(keys, member_id, "A2"))
    harness.members[0] = keys.member_at("A2")
    with raises_rejection(RejectionReason.EPOCH_NOT_FENCED):
        harness.commit_block(leave)


def test_later_identity_fork_does_not_invalidate_finalized_block() -> None:
    """A teller signs a block with a key that is not yet recorded, then publishes a conflicting key change."""
    harness, keys, member_id = make_coop_with_key_history("A1 -> A2, A1 -> A3")
    harness.identities[member_id] = keys.resolve(order=["A1", "A2"])
    rekeyed = replace(harness.get_member(member_id), seed=keys.signing_seed("A2"))
    harness.advance_clock(1)
    block = harness.make_block(make_key_action(keys, member_id, "A2"))
    finals = [harness.sign_statement(rekeyed, "final", epoch=1, teller_epoch=0, slot=1, block=block.block_id)]
    finals += [harness.sign_final(block, by) for by in harness.members if by.member_id != member_id]
    certificate = replace(harness.make_certificate(block), finals=tuple(finals))
    harness.identities[member_id] = keys.resolve()
    assert harness.identities[member_id].is_frozen
    assert (
        block_validation.verify_certificate(certificate, harness.state, harness.action_context).members[member_id].epoch
        == 1
    )
    with raises_rejection(
        RejectionReason.IDENTITY_FROZEN
    ):  # By contrast, a live final vote is rejected until the fork is resolved.
        block_validation.verify_final_vote(finals[0], block, harness.state, harness.action_context)


def test_rename_keeps_the_latest_four_names_and_cannot_be_replayed() -> None:
    harness = make_coop(4)
    who = harness.members[0]
    renames = []
    for name in "ABCDE":
        renames.append(make_member_action(harness, who, "rename", name=name))
        harness.commit_block(renames[-1])
    assert [entry.name for entry in harness.state.names[who.member_id]] == list("BCDE")
    unchanged = make_member_action(harness, who, "rename", name="E")
    premature = make_member_action(harness, who, "rename", name="F", slot=harness.state.slot + 9)
    for action in (*renames, unchanged, premature):
        with raises_rejection(RejectionReason.BAD_ACTION):
            harness.commit_block(action)
