"""Tests for the context needed to validate a block, and for the identities that blocks carry themselves."""

from __future__ import annotations

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import state
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from tests.protocol.builders import CoopHarness, IdentityScenario, make_coop, make_member, raises_rejection, to_wire
from tests.protocol.governance.member_statements import make_coop_with_key_history, make_key_action, make_member_action

pytestmark = pytest.mark.quick


APPLICANT = make_member(50)


def test_newcomer_can_invite_in_the_block_that_admits_them() -> None:
    harness = make_coop(2)
    admission = harness.make_admit_action(APPLICANT)
    leave_action = make_member_action(harness, APPLICANT, "leave")
    with raises_rejection(RejectionReason.BAD_ACTION):  # The statement was signed before the author became a member.
        harness.commit_block(admission, leave_action)
    invited = harness.make_admit_action(make_member(51), harness.make_invitation(APPLICANT))
    with raises_rejection(RejectionReason.INVITATION_VOID):
        harness.commit_block(invited, admission)
    assert harness.commit_block(admission, invited).is_member(make_member(51).member_id)


def test_chain_can_be_validated_from_genesis_identities_alone() -> None:
    """Every later key and member is introduced by a block before it is needed."""
    keys = IdentityScenario("A1 -> A2, A1 -> A3")
    harness = make_coop([keys.member_at(), make_member(2)], wait_ms=0)
    harness.identities[keys.member_at().member_id] = keys.resolve()
    harness.commit_block(harness.make_admit_action(APPLICANT))
    # The two key changes conflict; the vote selects the second.
    harness.enact(
        "rekey", proposer=make_member(2), member=keys.member_at().member_id, statement=to_wire(keys.statements["A3"])
    )
    harness.members[0] = keys.member_at("A3")
    harness.commit_block(
        harness.make_open_action(harness.make_proposal(proposer=harness.members[0])),
        harness.make_open_action(harness.make_proposal(proposer=APPLICANT)),
    )
    replayed = make_coop([keys.member_at(), make_member(2)], wait_ms=0)
    replayed.ballots = harness.ballots
    assert replayed.state == state.create_genesis_state(harness.genesis)
    for certificate in harness.certificates:
        replayed.apply_certificate(certificate)
    assert replayed.state == harness.state
    assert keys.format_log(replayed.identities[keys.member_at().member_id]) == "A1 A3"


@pytest.fixture
def rekeyed_coop() -> tuple[CoopHarness, IdentityScenario, bytes]:
    """A co-op that has just recorded a new key and also knows of a conflicting key change."""
    harness, keys, member_id = make_coop_with_key_history("A1 -> A2, A1 -> A3")
    harness.identities[member_id] = keys.resolve()
    harness.commit_block(make_key_action(keys, member_id, "A2"))
    return harness, keys, member_id


def test_block_provides_identities_needed_by_later_blocks(
    rekeyed_coop: tuple[CoopHarness, IdentityScenario, bytes],
) -> None:
    harness, keys, member_id = rekeyed_coop
    initial_context = BlockContext({member_id: keys.resolve(order=["A1"])}.get)
    resolved = initial_context.with_block_identities(harness.state).get_identity(member_id)
    assert resolved is not None
    assert resolved.current == keys.statements["A2"]
    assert initial_context.with_block_identities(harness.state).get_identity(make_member(9).member_id) is None


def test_new_member_identity_is_known_from_block_alone() -> None:
    harness = make_coop(1)
    newcomer = make_member(9)
    harness.admit(newcomer)
    assert (
        BlockContext(lambda _: None).with_block_identities(harness.state).get_identity(newcomer.member_id)
        == newcomer.identity
    )


def test_block_without_identities_leaves_context_unchanged() -> None:
    harness = make_coop(1)
    harness.commit_block()
    action_context = harness.action_context
    assert action_context.with_block_identities(harness.state) is action_context


def test_recorded_identity_overrides_gossiped_identity(
    rekeyed_coop: tuple[CoopHarness, IdentityScenario, bytes],
) -> None:
    harness, keys, member_id = rekeyed_coop
    gossiped = BlockContext({member_id: keys.resolve()}.get)
    frozen = gossiped.get_identity(member_id)
    settled = gossiped.with_block_identities(harness.state).get_identity(member_id)
    assert frozen is not None
    assert settled is not None
    assert (frozen.is_frozen, settled.is_frozen) == (True, False)


def test_unknown_author_stays_unknown_in_endorsed_context() -> None:
    assert BlockContext(lambda _: None).for_finalized_blocks().get_identity(make_member(1).member_id) is None
    harness = make_coop(1)
    leave = harness.sign_statement(harness.members[0], "leave", slot=0, reason="")
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        harness.state.verify_statement(leave, BlockContext(lambda _: None).for_finalized_blocks().get_identity)
