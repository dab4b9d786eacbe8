"""Tests that a node's state proofs verify after every block and stay short."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.governance import reconvene
from coopnode.protocol.governance import state_proofs as governance_state_proofs
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.statements import LEAVE
from tests.node.state.consensus.stored_chain import create_chain
from tests.protocol.builders import make_member, to_wire
from tests.protocol.governance.recording_coop import rotate_signing_key

__all__ = ["create_chain"]


pytestmark = pytest.mark.batch


def test_every_block_of_growing_coop_is_provable(create_chain: Any) -> None:
    chain = create_chain(1)
    assert (chain.count_steps(), chain.check().slot) == (0, 0)
    for number in range(2, 12):
        chain.seat(make_member(number))
        chain.check()
        chain.commit_block(days=1)
        chain.check()
    assert chain.state.teller_epoch > 4
    # The founder was the only teller at first, so one step suffices for a block that the founder signed.
    while make_member(1).member_id not in chain.last_signers:
        chain.commit_block()
    assert chain.count_steps() == 1


def test_proofs_stay_short_under_member_churn(create_chain: Any) -> None:
    """All four or five members are tellers, and each is replaced repeatedly."""
    chain = create_chain(4)
    max_steps = 0
    for number in range(5, 25):
        chain.seat(make_member(number))
        for _ in range(6):
            chain.commit_block(days=10)
        chain.check()
        max_steps = max(max_steps, chain.count_steps())
        leaver = chain.get_member(chain.state.active[number % len(chain.state.active)])
        if len(chain.state.active) > 4:
            chain.commit_block(
                {
                    "kind": "leave",
                    "statement": to_wire(chain.sign_statement(leaver, LEAVE, slot=chain.state.slot, reason="")),
                }
            )
        chain.check()
    assert chain.state.teller_epoch == 40
    chain.check_from(chain.states[0])
    assert max_steps <= 20  # one step per new teller and almost none for those who leave
    assert len(chain.build_proof()) < 60_000


def test_proof_verifies_after_teller_is_rekeyed_by_vote(create_chain: Any) -> None:
    chain = create_chain(4)
    anna, *others = chain.members
    changed, statement = rotate_signing_key(anna, by=b"k" * 32)
    chain.enact("rekey", member=anna.member_id, statement=to_wire(statement), proposer=others[0])
    chain.check()
    while chain.get_leader().member_id == anna.member_id:
        chain.apply_certificate(chain.make_certificate(chain.make_block(), signers=others))
    block = chain.advance_clock(1).make_block()
    chain.apply_certificate(
        FinalityCertificate(
            (block,),
            (chain.sign_final(block, changed, epoch=1), *(chain.sign_final(block, teller) for teller in others[:2])),
        )
    )
    chain.check()


def test_proof_verifies_after_reconvening(create_chain: Any) -> None:
    chain = create_chain(5)
    chain.commit_block()
    for rest in (chain.members[:4], chain.members[:3]):
        before = chain.state
        calls = chain.make_confirmations(rest)
        chain.advance_clock(30)
        chain.state = reconvene.apply_calls(before, calls, chain.now_ms, chain.identities.get)
        block = chain.make_block()
        chain.state = before
        chain.apply_certificate(chain.make_certificate(block, signers=rest, calls=calls))
        assert chain.check().slot == chain.state.slot
        chain.commit_block()
        chain.check()
    chain.admit(make_member(9))
    chain.check()


def test_proof_shows_presence_and_absence(create_chain: Any) -> None:
    chain = create_chain(3)
    chain.commit_block()
    anna = make_member(1).member_id
    nobody = bytes(20)
    proof = governance_state_proofs.verify_state_proof(
        chain.build_proof(b"member/" + anna, b"member/" + nobody), chain.coop_id
    )
    assert proof.get_member(anna) == chain.state.members[anna]
    assert proof.get_member(nobody) is None


def test_teller_change_finalized_with_its_parent_is_provable(create_chain: Any) -> None:
    chain = create_chain(1)
    for number in range(2, 7):
        chain.admit(make_member(number))
        first = chain.make_block()
        second = chain.make_block(
            chain.make_ready_action(make_member(number)), parent_state=chain.validate_block(first)
        )
        chain.apply_certificate(chain.make_certificate(first, second))
        assert len(chain.state.tellers) == number
        chain.check()
