"""Consensus state after the latest finalized block: block proposals, their resulting co-op states and votes.

This is a cache, rebuilt from stored statements after a restart, a finalized block or a rollback. Signing is done by
`ConsensusEngine`. See protocol/spec/consensus.md.
"""

from __future__ import annotations

import logging
from functools import partial

from coopnode.node.state.ingest.statement_rules import ValidationContext
from coopnode.node.state.isolation import try_consensus_item
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import block_validation, blocks
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.blocks import Block
from coopnode.protocol.governance.simplex import BlockProposal, ConsensusVote, SimplexConsensus, VoteKind, quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import ACCEPT, BLOCK, FINAL, SKIP, SignedStatement
from coopnode.protocol.limits import EPOCHS_PER_ERA

log = logging.getLogger(__name__)
VOTE_KINDS = {ACCEPT: VoteKind.ACCEPT, SKIP: VoteKind.SKIP, FINAL: VoteKind.FINAL}


class ConsensusRounds:
    """The local view of the consensus rounds (slots) that follow one finalized block."""

    def __init__(
        self,
        base_state: CoopState,
        block_context: BlockContext,
        own_id: bytes,
        *,
        unfinalized: tuple[Block, ...] = (),
        calls: tuple[SignedStatement, ...] = (),
    ) -> None:
        self.base_state = base_state
        self.calls = calls
        """The members' calls to replace the tellers, if these rounds belong to the replacements."""
        self._inherited_blocks = unfinalized
        """Unfinalized blocks of the old tellers, finalized together with the first new block."""
        self._block_context = block_context
        self.simplex = SimplexConsensus(self.base_state.tellers, self.base_state.slot, self.base_state.block_id, own_id)
        self._states: dict[bytes, CoopState] = {self.base_state.block_id: self.base_state}
        self._blocks: dict[bytes, Block] = {}
        self._vote_statements: dict[ConsensusVote, SignedStatement] = {}
        self._own_id = own_id
        self.proposed_slots: set[int] = set()
        """Rounds in which this node has proposed a block, valid or not. It never proposes twice in one round."""
        self._deferred: list[SignedStatement] = []
        """Block proposals with an unknown parent, and votes that cannot be processed yet; retried later."""

    @property
    def callers(self) -> frozenset[bytes]:
        """IDs of the members who called to replace the tellers; normally empty."""
        return frozenset(call.member_id for call in self.calls)

    @property
    def parent(self) -> CoopState:
        """The co-op state on which the next block proposal builds."""
        return self._states[self.simplex.get_parent_id()]

    def get_unfinalized_blocks(self, block_id: bytes | None = None) -> tuple[Block, ...]:
        """Return the chain of blocks after the latest finalized one, up to `block_id` or the current tip."""
        chain: list[Block] = []
        block_id = block_id or self.simplex.get_parent_id()
        while block_id != self.base_state.block_id:
            chain.append(self._blocks[block_id])
            block_id = chain[-1].parent
        return tuple(reversed(chain))

    def get_state_after(self, block_id: bytes) -> CoopState:
        """Return the co-op state that a known block proposal would produce."""
        return self._states[block_id]

    def add_statements(self, validation: ValidationContext, new_statements: list[SignedStatement]) -> None:
        """Add block proposals and votes of the current set of tellers in any order, and retry deferred ones."""
        relevant = [
            statement
            for statement in new_statements
            if statement.fields["teller_epoch"] == self.base_state.teller_epoch
        ]
        pending = [*self._deferred, *relevant]
        while True:
            self._deferred = [statement for statement in pending if not self._add_or_discard(validation, statement)]
            if len(self._deferred) == len(pending):
                return
            pending = self._deferred

    def get_block(self, block_id: bytes) -> Block:
        """Return a known block proposal by its ID."""
        return self._blocks[block_id]

    def build_certificate(self) -> bytes | None:
        """Return the newly finalized blocks with their signatures as an encoded finality certificate, or None."""
        finalized = self.simplex.get_finalized_chain()
        if finalized is None:
            return None
        chain = [self._blocks[block_id] for block_id in (*finalized.block_ids, *finalized.trailing_ids)]
        last = chain[-1]
        votes = (ConsensusVote(teller, VoteKind.FINAL, last.slot, last.block_id) for teller in finalized.signers)
        return blocks.encode_certificate(
            [*self._inherited_blocks, *chain], [self._vote_statements[vote] for vote in votes], self.calls
        )

    def get_evidence(self) -> list[tuple[SignedStatement, SignedStatement]]:
        """Return pairs of signed messages that prove that a teller voted inconsistently (equivocation)."""
        pairs = [
            (self._vote_statements[first], self._vote_statements[second]) for first, second in self.simplex.evidence
        ]
        return [tuple(sorted(pair, key=lambda statement: statement.statement_id)) for pair in pairs]  # type: ignore[misc]

    def _add_or_discard(self, validation: ValidationContext, statement: SignedStatement) -> bool:
        add = partial(self._add_statement, statement)
        return (
            try_consensus_item(validation.tx, statement.statement_id, statement.member_id, validation.now_ms, add)
            is not False
        )

    def _add_statement(self, statement: SignedStatement) -> bool:
        """Process a block proposal or vote. Return False if it must be retried later."""
        if statement.epoch < self.base_state.members[statement.member_id].epoch:
            return True  # Signed with a replaced key, so no certificate could use it.
        if statement.kind == BLOCK:
            return self._add_proposal(blocks.parse_block(statement))
        vote = ConsensusVote(
            statement.member_id, VOTE_KINDS[statement.kind], statement.fields["slot"], statement.fields.get("block")
        )
        if vote.kind is VoteKind.FINAL and self._is_unfounded(vote, statement):
            return False
        self._vote_statements[vote] = statement
        return self.simplex.add_vote(vote)

    def _is_unfounded(self, final: ConsensusVote, statement: SignedStatement) -> bool:
        """Return whether a final vote with our replaced key can only be a thief's, which would stall the round.

        Where every teller is needed, an honest one implies that all others have accepted the block.
        """
        tellers = self.base_state.tellers
        identity = self._block_context.get_identity(self._own_id)
        if final.teller != self._own_id or quorum_size(len(tellers)) < len(tellers) or identity is None:
            return False
        accepts = (
            ConsensusVote(teller, VoteKind.ACCEPT, final.slot, final.block_id)
            for teller in tellers
            if teller != self._own_id
        )
        return statement.epoch // EPOCHS_PER_ERA != identity.current.era and not all(
            map(self._vote_statements.__contains__, accepts)
        )

    def _add_proposal(self, block: Block) -> bool:
        if block.leader == self._own_id:
            self.proposed_slots.add(block.slot)
        before = self._states.get(block.parent)
        if before is None:
            return False
        if block.block_id not in self._blocks:
            try:
                after = block_validation.validate_block(block, before, self.base_state, self._block_context)
            except ProtocolError as error:
                log.info("Invalid block proposal for slot %d: %s", block.slot, error)
                return True
            self._states[block.block_id] = after
            self._blocks[block.block_id] = block
        after = self._states[block.block_id]
        changes_tellers = block_validation.has_teller_change(
            after, self.base_state
        ) and not block_validation.has_teller_change(before, self.base_state)
        return self.simplex.add_proposal(
            BlockProposal(block.block_id, block.slot, block.parent, block.leader, not block.actions, changes_tellers)
        )
