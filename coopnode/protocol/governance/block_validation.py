"""Validation of consensus blocks and finality certificates (blocks with the votes that make them irreversible).

After a block changes the tellers, only empty blocks are allowed until it is final. The new tellers then build on it. If
the tellers stop responding, members can replace them by signing requests, known as *reconvene calls*. See
protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from coopnode.protocol.crypto.identity import IdentityStatement
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import actions as governance_actions
from coopnode.protocol.governance import reconvene, scheduled_effects, versions
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.blocks import Block, FinalityCertificate
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_BLOCK_AGE_MS, MAX_CLOCK_SKEW_MS


def validate_block(block: Block, before: CoopState, base_state: CoopState, block_context: BlockContext) -> CoopState:
    """Validate a block against its parent's state `before` and return the resulting state.

    `base_state` is the latest finalized state, whose tellers sign. Raises ProtocolError (wrong_slot, wrong_parent,
    wrong_leader, wrong_time, bad_action, wrong_state), or for an invalid signature or action.
    """
    if block.teller_epoch != base_state.teller_epoch or block.slot <= before.slot:
        raise ProtocolError(
            RejectionReason.WRONG_SLOT, f"expected a slot after {before.slot} in teller epoch {base_state.teller_epoch}"
        )
    if block.parent != before.block_id:
        raise ProtocolError(RejectionReason.WRONG_PARENT, "the block names a different parent")
    if block.leader != base_state.get_leader(block.slot):
        raise ProtocolError(RejectionReason.WRONG_LEADER, "the block was not proposed by the leader of its slot")
    if block.time_ms < before.time_ms:
        raise ProtocolError(RejectionReason.WRONG_TIME, "the block is dated before its parent")
    before.verify_statement(block.statement, block_context.get_identity)
    after = execute_block(before, base_state, block.slot, block.time_ms, block.actions, block_context)
    if after.state_hash != block.state_hash:
        raise ProtocolError(RejectionReason.WRONG_STATE, "the block's actions do not produce its state hash")
    return replace(after, block_id=block.block_id)


def check_block_time(block: Block, now_ms: int) -> None:
    """Raise ProtocolError (wrong_time) if the block is over 5 minutes ahead of our clock or a day behind it.

    Check before voting. An idle co-op's last block can be months old, so without the second limit a leader could
    backdate a block to skip a poll's notice and voting periods, or to withdraw a proposal that is losing.
    """
    if block.time_ms < now_ms - MAX_BLOCK_AGE_MS:
        raise ProtocolError(RejectionReason.WRONG_TIME, "the block is dated more than a day behind this node's clock")
    if block.time_ms > now_ms + MAX_CLOCK_SKEW_MS:
        raise ProtocolError(RejectionReason.WRONG_TIME, "the block is dated ahead of this node's clock")


def execute_block(
    before: CoopState,
    base_state: CoopState,
    slot: int,
    time_ms: int,
    actions: Sequence[Action],
    block_context: BlockContext,
) -> CoopState:
    """Return the co-op state after a block's time-triggered changes and `actions`, without updating its block ID.

    Raises ProtocolError for an invalid action, or (bad_action) for any action while a change of tellers is not yet
    final.
    """
    state = replace(before, slot=slot, time_ms=time_ms, new_identity_statements=())
    if has_teller_change(before, base_state):
        if actions:
            raise ProtocolError(
                RejectionReason.BAD_ACTION, "only empty blocks are allowed until the teller change is finalized"
            )
        return state
    versions.check_supported(before.rules_version)
    after = governance_actions.apply_actions(actions, scheduled_effects.begin_block(state), block_context)
    after = scheduled_effects.end_block(after)
    is_same_epoch = after.tellers == base_state.tellers and after.rules_version == before.rules_version
    return after if is_same_epoch else replace(after, teller_epoch=base_state.teller_epoch + 1)


def has_teller_change(state: CoopState, base_state: CoopState) -> bool:
    """Return whether the tellers or the rules version have changed since `base_state`."""
    return state.teller_epoch != base_state.teller_epoch


def build_block(
    before: CoopState,
    base_state: CoopState,
    slot: int,
    actions: Sequence[Action],
    time_ms: int,
    block_context: BlockContext,
) -> dict[str, Any]:
    """Return the fields of a new block, for the proposing teller to sign as a statement of kind `block`.

    The block is never dated before its parent. Raises ProtocolError for an invalid action.
    """
    time_ms = max(time_ms, before.time_ms)
    return {
        "teller_epoch": base_state.teller_epoch,
        "slot": slot,
        "parent": before.block_id,
        "time_ms": time_ms,
        "actions": list(actions),
        "state": execute_block(before, base_state, slot, time_ms, actions, block_context).state_hash,
    }


def verify_certificate(certificate: FinalityCertificate, before: CoopState, block_context: BlockContext) -> CoopState:
    """Verify a finality certificate (blocks and the votes that finalize them) and return the new co-op state.

    Empty blocks that follow a change of tellers do not affect the result. Raises ProtocolError if there are too few
    votes (not_enough_finals), or if a block, a vote or a request to replace the tellers is invalid.
    """
    block_context = block_context.for_finalized_blocks()
    state = after = base_state = before
    reconvene_index = find_reconvene_index(certificate)
    if reconvene_index == len(certificate.blocks):
        raise ProtocolError(RejectionReason.WRONG_PARENT, "no block follows the one named by the reconvene calls")
    new_identities: list[tuple[bytes, IdentityStatement]] = []
    for index, block in enumerate(certificate.blocks):
        if index == reconvene_index:
            state = reconvene.apply_calls(state, certificate.calls, block.time_ms, block_context.get_identity, before)
            # Nothing shows that a quorum accepted the earlier blocks, so their leader could have picked the electorate.
            callers = {call.member_id for call in certificate.calls}
            reconvene.check_confirmed(replace(before, block_id=state.block_id), callers, certificate.calls)
            after = base_state = state
        state = validate_block(block, state, base_state, block_context)
        block_context = block_context.with_block_identities(state)
        if not has_teller_change(after, base_state):
            after = state
            new_identities.extend(state.new_identity_statements)
    signers = set()
    for final in certificate.finals:
        verify_final_vote(final, certificate.blocks[-1], base_state, block_context)
        signers.add(final.member_id)
    needed = quorum_size(len(base_state.tellers))
    if len(signers) < needed:
        raise ProtocolError(
            RejectionReason.NOT_ENOUGH_FINALS, f"{len(signers)} tellers signed the block, but {needed} are required"
        )
    return replace(after, new_identity_statements=tuple(new_identities))


def find_reconvene_index(certificate: FinalityCertificate) -> int | None:
    """Return the index of the first block in a finality certificate that was made by replacement tellers, or None.

    Members can replace unresponsive tellers. Their signed requests (`certificate.calls`) name the old tellers' last
    block.
    """
    if not certificate.calls:
        return None
    parent_id = certificate.calls[0].fields["parent"]
    return next((index for index, block in enumerate(certificate.blocks, 1) if block.block_id == parent_id), 0)


def trim_certificate(certificate: FinalityCertificate, state: CoopState) -> FinalityCertificate | None:
    """Return a finality certificate without the blocks that `state` already includes, or None if none is new.

    Certificates can overlap, because nodes receive votes at different times and so group the same blocks differently.
    """
    indexes = [index for index, block in enumerate(certificate.blocks, 1) if block.block_id == state.block_id]
    if not indexes:
        return certificate if certificate.blocks[0].slot > state.slot else None
    remaining = certificate.blocks[indexes[0] :]
    parent_ids = {state.block_id, *(block.block_id for block in remaining)}
    calls = tuple(call for call in certificate.calls if call.fields["parent"] in parent_ids)
    if not remaining or (not calls and remaining[0].teller_epoch != state.teller_epoch):
        return None  # Only the empty blocks that finalized a teller change remain.
    return replace(certificate, blocks=remaining, calls=calls)


def verify_final_vote(final: SignedStatement, block: Block, base_state: CoopState, block_context: BlockContext) -> None:
    """Verify a teller's vote to finalize `block`.

    Raises ProtocolError (wrong_slot, not_entitled) or for a bad signature.
    """
    target = (final.fields["teller_epoch"], final.fields["slot"], final.fields["block"])
    if target != (block.teller_epoch, block.slot, block.block_id):
        raise ProtocolError(RejectionReason.WRONG_SLOT, "the final vote is for a different block")
    if final.member_id not in base_state.tellers:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "the final vote is not from a teller")
    base_state.verify_statement(final, block_context.get_identity)
