"""Tests for state proofs, which are verified from the co-op ID alone and cannot be forged."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import reconvene, state_proofs, statements
from coopnode.protocol.governance.blocks import Block, FinalityCertificate
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX, TELLERS_KEY, StateProofStep
from coopnode.protocol.governance.statements import LEAVE, RECONVENE
from coopnode.protocol.governance.visibility import redact_state
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from tests.protocol.builders import OTHER_COOP, MemberSigner, derive_bytes, make_member, raises_rejection, to_wire
from tests.protocol.governance.recording_coop import RecordingCoop, make_chain, rotate_signing_key

pytestmark = pytest.mark.quick


FEE = b"policy/fee_bp"


@pytest.fixture
def chain() -> RecordingCoop:
    """Four founders and a fifth member admitted in the first block."""
    return make_chain(4, 1)


# Valid proofs


def test_state_is_verified_from_coop_id_alone(chain: RecordingCoop) -> None:
    state = chain.commit_block()
    newcomer = make_member(5).member_id
    stranger = derive_bytes("nobody")[:20]
    verified = chain.verify_proof(
        chain.make_tellers_step(0),
        chain.make_step(-1, MEMBER_PREFIX + newcomer, MEMBER_PREFIX + stranger, FEE, b"policy/none"),
    )
    assert (verified.name, verified.slot, verified.time_ms) == ("Test co-op", state.slot, state.time_ms)
    assert verified.get_member(newcomer) == state.members[newcomer]
    assert verified.get_member(stranger) is None
    assert verified.get_policy_entry("fee_bp") == state.policy_entries["fee_bp"]
    assert verified.get_policy_entry("none") is None
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        verified.get_policy_entry("motto")


def test_genesis_state_is_fully_known_without_blocks() -> None:
    chain = make_chain(2)
    verified = chain.verify_proof(log=())
    assert (verified.slot, verified.time_ms) == (0, chain.state.time_ms)
    assert verified.get_member(make_member(1).member_id) == chain.state.members[make_member(1).member_id]
    assert verified.get_member(make_member(9).member_id) is None
    assert verified.get_policy_entry("fee_bp") == chain.state.policy_entries["fee_bp"]


def test_proof_steps_round_trip(chain: RecordingCoop) -> None:
    steps = [chain.make_tellers_step(0), StateProofStep(chain.history[0][0], parent_state=((b"key", b"value"),))]
    row = decode(chain.encode_proof(*steps), MAX_MESSAGE_BYTES)[3]
    assert state_proofs.steps_to_rows(state_proofs.parse_steps(row)) == state_proofs.steps_to_rows(steps) == row


def test_blocks_can_be_skipped_while_genesis_tellers_still_sign() -> None:
    """After four teller epochs, both the founder (the genesis quorum) and the current quorum have signed."""
    chain = make_chain(1, 4)
    state = chain.commit_block()
    assert state.teller_epoch == 4
    last = chain.make_step(-1, TELLERS_KEY, *(MEMBER_PREFIX + item for item in state.tellers), FEE)
    assert chain.verify_proof(last).get_policy_entry("fee_bp") == state.policy_entries["fee_bp"]


def test_teller_change_block_requires_its_predecessor() -> None:
    """Its own state names the next tellers; the previous state names those who signed it."""
    chain = make_chain(1, 3)
    (earlier, before), (last, _) = chain.history[-2:]
    alone = chain.make_tellers_step(-1)
    with raises_rejection(RejectionReason.WRONG_SLOT):
        chain.verify_proof(alone)
    both = StateProofStep(
        FinalityCertificate((earlier.blocks[0], last.blocks[0]), last.finals),
        state_proofs.prove_entries(before, [TELLERS_KEY, *(MEMBER_PREFIX + item for item in before.tellers)]),
    )
    assert chain.verify_proof(both, alone).slot == 4


# Forged proofs


def modify_first_line(step: StateProofStep, **fields: Any) -> StateProofStep:
    """Return the step with the given fields of its first line replaced."""
    return structs.replace(step, entries=(structs.replace(step.entries[0], **fields), *step.entries[1:]))


def test_altered_value_is_rejected(chain: RecordingCoop) -> None:
    valid = chain.make_step(0, FEE)
    assert chain.verify_proof(valid).get_policy_entry("fee_bp")
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        chain.verify_proof(modify_first_line(valid, value=encode([900, 0, 0])))


def test_existing_key_cannot_be_proved_absent(chain: RecordingCoop) -> None:
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        chain.verify_proof(modify_first_line(chain.make_step(0, FEE), value=None))


def test_line_from_another_state_is_rejected(chain: RecordingCoop) -> None:
    leave_statement = chain.sign_statement(make_member(5), LEAVE, slot=chain.state.slot, reason="")
    key = MEMBER_PREFIX + make_member(5).member_id
    chain.commit_block({"kind": "leave", "statement": to_wire(leave_statement)})
    old = chain.make_step(0, key)
    new = chain.make_step(1, key)
    assert chain.verify_proof(chain.make_tellers_step(0), new).entries[key] != chain.verify_proof(old).entries[key]
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        chain.verify_proof(chain.make_tellers_step(0), structs.replace(new, entries=old.entries))


@pytest.mark.parametrize("signers", [2, 3])
def test_proof_requires_quorum_of_distinct_known_tellers(signers: int) -> None:
    chain = make_chain(4)
    chain.commit_block()
    (certificate, state) = chain.history[0]
    lines = state_proofs.prove_entries(chain.state, [FEE])
    partial = StateProofStep(replace(certificate, finals=certificate.finals[:signers]), lines)
    if signers == 3:
        assert chain.verify_proof(partial).slot == state.slot
        return
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(partial)
    duplicated = StateProofStep(
        replace(certificate, finals=(*certificate.finals[:signers], certificate.finals[0])), lines
    )
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(duplicated)


def make_certificate(chain: RecordingCoop, block: Block, signers: Iterable[MemberSigner]) -> FinalityCertificate:
    """Return a certificate for the block with final votes by arbitrary signers."""
    return FinalityCertificate((block,), tuple(chain.sign_final(block, signer) for signer in signers))


def test_votes_by_non_members_do_not_count(chain: RecordingCoop) -> None:
    block = chain.history[0][0].blocks[0]
    strangers = [make_member(number) for number in range(11, 15)]
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(
            StateProofStep(make_certificate(chain, block, strangers)),
            log=[stranger.identity.log[0] for stranger in strangers],
        )


def test_votes_with_bad_signatures_do_not_count(chain: RecordingCoop) -> None:
    certificate = chain.history[0][0]
    finals = [
        statements.decode_statement(bytes([to_wire(vote)[0] ^ 1]) + to_wire(vote)[1:]) if index else vote
        for index, vote in enumerate(certificate.finals)
    ]
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(StateProofStep(replace(certificate, finals=tuple(finals))))


def test_final_vote_for_another_block_is_rejected(chain: RecordingCoop) -> None:
    chain.commit_block()
    (first, _), (second, _) = chain.history
    with raises_rejection(RejectionReason.WRONG_SLOT):
        chain.verify_proof(StateProofStep(replace(first, finals=second.finals)))


def test_blocks_in_a_step_must_be_consecutive(chain: RecordingCoop) -> None:
    chain.commit_block()
    chain.commit_block()
    first, second, third = (certificate.blocks[0] for certificate, _ in chain.history)
    lines = chain.make_step(0, FEE).entries
    assert (
        chain.verify_proof(
            chain.make_tellers_step(0), StateProofStep(FinalityCertificate((second, third), chain.history[2][0].finals))
        ).slot
        == 3
    )
    with raises_rejection(RejectionReason.WRONG_PARENT):
        chain.verify_proof(StateProofStep(FinalityCertificate((first, third), chain.history[2][0].finals), lines))


def test_steps_must_be_in_chain_order(chain: RecordingCoop) -> None:
    chain.commit_block()
    chain.commit_block()
    chain.verify_proof(chain.make_tellers_step(0), chain.make_step(1), chain.make_step(2), chain.make_step(2))
    with raises_rejection(RejectionReason.WRONG_SLOT):
        chain.verify_proof(chain.make_tellers_step(0), chain.make_step(2), chain.make_step(1))


def test_later_block_also_needs_quorum_of_current_tellers() -> None:
    """The founder has signed, but too few of the five current tellers have, so the block may still be dropped."""
    chain = make_chain(1, 4)
    chain.commit_block()
    certificate, state = chain.history[-1]
    teller_lines = state_proofs.prove_entries(state, [TELLERS_KEY, *(MEMBER_PREFIX + vote for vote in state.tellers)])
    founder_votes = [vote for vote in certificate.finals if vote.member_id == make_member(1).member_id]
    others = [vote for vote in certificate.finals if vote.member_id != make_member(1).member_id]
    assert (
        chain.verify_proof(
            StateProofStep(FinalityCertificate(certificate.blocks, (*founder_votes, *others[:3])), teller_lines)
        ).slot
        == state.slot
    )
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(
            StateProofStep(FinalityCertificate(certificate.blocks, (*founder_votes, *others[:2])), teller_lines)
        )


def test_current_tellers_are_not_trusted_without_a_known_quorum() -> None:
    chain = make_chain(1, 4)
    chain.commit_block()
    certificate, state = chain.history[-1]
    teller_lines = state_proofs.prove_entries(
        state, [TELLERS_KEY, *(MEMBER_PREFIX + teller_id for teller_id in state.tellers)]
    )
    others = tuple(vote for vote in certificate.finals if vote.member_id != make_member(1).member_id)
    assert len(others) == 4
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(StateProofStep(FinalityCertificate(certificate.blocks, others), teller_lines))


def test_proof_for_another_coop_is_rejected(chain: RecordingCoop) -> None:
    with raises_rejection(RejectionReason.WRONG_COOP):
        state_proofs.verify_state_proof(chain.encode_proof(), OTHER_COOP)


@pytest.mark.parametrize(
    "steps", [[b""], [[b"run"]], [[[], [], []]], [[]], [[[b"short"], []]], [[b"run", [[b"", None]]]]]
)
def test_malformed_steps_are_rejected(chain: RecordingCoop, steps: list[Any]) -> None:
    data = encode([1, chain.genesis.bundle, [], steps])
    with pytest.raises(ProtocolError) as caught:
        state_proofs.verify_state_proof(data, chain.coop_id)
    assert caught.value.reason in (RejectionReason.WRONG_SHAPE, RejectionReason.OUT_OF_RANGE)


# Key changes


def finalize_with_new_key(chain: RecordingCoop, rekeyed: MemberSigner, *others: MemberSigner) -> StateProofStep:
    """Finalize an empty block, with the first vote under a new key, and return a step proving the fee."""
    block = chain.advance_clock(1).make_block(
        signer=rekeyed if chain.get_leader().member_id == rekeyed.member_id else None
    )
    finals = (chain.sign_final(block, rekeyed, epoch=1), *(chain.sign_final(block, signer) for signer in others))
    chain.apply_certificate(FinalityCertificate((block,), finals))
    return chain.make_step(-1, FEE)


def test_unrecorded_key_change_counts_if_its_statement_is_included() -> None:
    chain = make_chain(3)
    anna, *others = chain.members
    anna, statement = rotate_signing_key(anna)
    chain.identities[anna.member_id] = anna.identity
    while chain.get_leader().member_id == anna.member_id:
        chain.state = replace(chain.state, slot=chain.state.slot + 1)
    step = finalize_with_new_key(chain, anna, *others)
    assert chain.verify_proof(step).slot
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(step, log=[item for item in anna.identity.log if item != statement])


def test_key_assigned_by_vote_counts_only_with_the_recording_block() -> None:
    """Without that block, the key is indistinguishable from a stolen one."""
    chain = make_chain(4)
    anna, *others = chain.members
    anna, statement = rotate_signing_key(anna, by=derive_bytes("a key of nobody"))
    chain.enact("rekey", member=anna.member_id, statement=to_wire(statement), proposer=others[0])
    rekey_index = len(chain.history) - 1
    while chain.get_leader().member_id == anna.member_id:
        chain.commit_block()
    step = finalize_with_new_key(chain, anna, *others[:2])
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(step)
    assert (
        chain.verify_proof(chain.make_step(rekey_index, MEMBER_PREFIX + anna.member_id), step).slot == chain.state.slot
    )


@pytest.mark.parametrize(("by_new_key", "epoch"), [(True, 1), (False, 0), (False, 1)])
def test_replaced_key_does_not_count_once_new_key_is_recorded(by_new_key: bool, epoch: int) -> None:
    """A thief may hold the old key and can claim any epoch."""
    chain = make_chain(4)
    old, *others = chain.members
    new, statement = rotate_signing_key(old)
    chain.identities[old.member_id] = new.identity
    chain.commit_block({"kind": "key", "member": old.member_id, "log": [to_wire(statement)]})
    recorded = chain.make_step(0, MEMBER_PREFIX + old.member_id)
    block = chain.advance_clock(1).make_block(signer=chain.get_leader())
    signer = new if by_new_key else old
    certificate = FinalityCertificate(
        (block,),
        (chain.sign_final(block, signer, epoch=epoch), *(chain.sign_final(block, item) for item in others[:2])),
    )
    if by_new_key:
        assert (
            chain.verify_proof(recorded, StateProofStep(certificate)).slot == chain.apply_certificate(certificate).slot
        )
        return
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(recorded, StateProofStep(certificate))
    with raises_rejection(RejectionReason.BAD_SIGNATURE if epoch else RejectionReason.EPOCH_NOT_FENCED):
        chain.apply_certificate(certificate)


def test_teller_vote_counts_only_with_recorded_identity_statement(chain: RecordingCoop) -> None:
    """Otherwise a prover could omit the recorded statement and present another."""
    step = chain.make_tellers_step(0)
    newcomer = make_member(5).identity.log
    chain.commit_block()
    certificate = FinalityCertificate(chain.history[1][0].blocks, chain.history[1][0].finals[-4:])
    assert newcomer[0].member_id in {item.member_id for item in certificate.finals}
    assert chain.verify_proof(step, StateProofStep(certificate), log=newcomer).slot == 3
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(step, StateProofStep(certificate), log=())


# Reconvening


def reconvene_members(chain: RecordingCoop, *members: MemberSigner) -> StateProofStep:
    """Have the given members reconvene without the others and return the proof step."""
    before = chain.state
    calls = chain.make_confirmations(members)
    chain.advance_clock(30)
    chain.state = reconvene.apply_calls(before, calls, chain.now_ms, chain.identities.get)
    block = chain.make_block()
    chain.state = before
    certificate = chain.make_certificate(block, signers=members, calls=calls)
    chain.apply_certificate(certificate)
    return StateProofStep(certificate, state_proofs.prove_entries(chain.state, [FEE]), redact_state(before))


@pytest.mark.parametrize("pages_before", [0, 1])
def test_proof_follows_a_reconvened_chain(pages_before: int) -> None:
    """No previous teller signs for the reconvened members, so their calls are checked against the roster."""
    chain = make_chain(5)
    for _ in range(pages_before):
        chain.commit_block()
    before = [chain.make_step(index) for index in range(pages_before)]
    step = reconvene_members(chain, *chain.members[:4])
    first = chain.verify_proof(*before, step)
    assert (first.slot, first.get_policy_entry("fee_bp")) == (pages_before + 1, chain.state.policy_entries["fee_bp"])
    chain.commit_block()
    later = chain.make_step(-1, FEE)
    assert chain.verify_proof(*before, step, later).slot == pages_before + 2
    with raises_rejection(RejectionReason.WRONG_SLOT):  # Only the reconvene calls establish who may sign that block.
        chain.verify_proof(*before, later)
    partial = structs.replace(step, certificate=replace(step.certificate, calls=step.certificate.calls[:3]))
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(*before, partial)


def test_full_state_before_reconvening_must_match_signed_state(chain: RecordingCoop) -> None:
    step = reconvene_members(chain, *chain.members[:4])
    assert chain.verify_proof(chain.make_tellers_step(0), step).slot == 3
    assert step.parent_state is not None
    fewer = tuple(line for line in step.parent_state if line[0] != MEMBER_PREFIX + make_member(5).member_id)
    with raises_rejection(RejectionReason.WRONG_STATE):
        chain.verify_proof(chain.make_tellers_step(0), structs.replace(step, parent_state=fewer))


def test_reconvene_calls_of_strangers_do_not_count(chain: RecordingCoop) -> None:
    step = reconvene_members(chain, *chain.members[:4])
    stranger = chain.sign_statement(make_member(11), RECONVENE, **step.certificate.calls[0].fields)
    forged = replace(step.certificate, calls=(*step.certificate.calls[:1], stranger))
    with raises_rejection(RejectionReason.NOT_ENOUGH_FINALS):
        chain.verify_proof(chain.make_tellers_step(0), structs.replace(step, certificate=forged))
    elsewhere = replace(step.certificate, calls=tuple(chain.make_confirmations(chain.members[:4])))
    with raises_rejection(RejectionReason.WRONG_PARENT):
        chain.verify_proof(chain.make_tellers_step(0), structs.replace(step, certificate=elsewhere))


# Members-only data


def test_proofs_disclose_neither_actions_nor_polls(chain: RecordingCoop) -> None:
    chain.commit_block(chain.make_open_action(chain.make_proposal(text="the accusation")))
    opening = chain.make_step(-1, FEE)
    proof = chain.encode_proof(chain.make_tellers_step(0), opening, reconvene_members(chain, *chain.members[:4]))
    assert b"the accusation" in b"".join(chain.chain)
    assert state_proofs.verify_state_proof(proof, chain.coop_id).slot == 4
    assert b"the accusation" not in proof


def test_roster_proof_establishes_the_public_state(chain: RecordingCoop) -> None:
    state = chain.commit_block(chain.make_open_action(chain.make_proposal(text="the accusation")))
    proof = chain.encode_proof(chain.make_tellers_step(0), chain.make_step(-1))
    log = [member.identity.log[0].signed.to_bytes() for member in chain.members]
    data = state_proofs.encode_roster_proof(proof, state, log)
    assert b"the accusation" not in data
    public, identities = state_proofs.verify_roster_proof(data, chain.coop_id)
    assert public == replace(state, polls={})
    assert identities.keys() == state.members.keys()
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        state_proofs.verify_roster_proof(state_proofs.encode_roster_proof(proof, state, log[1:]), chain.coop_id)
    with raises_rejection(RejectionReason.WRONG_STATE):
        state_proofs.verify_roster_proof(state_proofs.encode_roster_proof(proof, public, log), chain.coop_id)
