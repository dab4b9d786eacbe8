"""Limit the block proposals and votes stored per teller since the latest finalized block.

Consensus can run through many rounds without finalizing a block, so the limit is not fixed: it grows with the round
that the other tellers have reached. See protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections import Counter

from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.blocks import parse_block
from coopnode.protocol.governance.simplex import can_store_proposal, can_store_vote, max_faulty
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import ACCEPT, BLOCK, SignedStatement
from coopnode.protocol.limits import MAX_SLOTS_AHEAD

CONSENSUS_TOPIC = b"consensus"
"""The index key (topic) under which block proposals and tellers' votes are stored."""


class ConsensusVoteLimiter:
    """Counts each teller's block proposals and votes since the latest finalized block, to limit them."""

    def __init__(self, finalized_state: CoopState) -> None:
        self.finalized_state = finalized_state
        self._seq = 0
        self._counts: Counter[tuple[bytes, str, int, int]] = Counter()
        """(teller, kind, teller set number, round) -> number of stored proposals or votes."""
        self._block_items: dict[bytes, bytes] = {}
        """Block ID -> ID of the stored statement that proposes it."""
        self._accept_votes: Counter[bytes] = Counter()
        """Block ID -> number of accept votes."""
        self._latest_slots: dict[tuple[int, bytes], int] = {}
        """(teller set number, teller) -> highest consensus round seen from that teller."""

    def check(self, statement: SignedStatement, tx: Transaction, state: CoopState) -> None:
        """Raise ProtocolError (quota) if a teller has sent too many block proposals or votes.

        *state* determines who the tellers are.
        """
        self._update_counts(tx)
        epoch = state.teller_epoch
        slot = statement.fields["slot"]
        teller_count = len(state.tellers)
        latest = sorted((self._latest_slots.get((epoch, teller), state.slot) for teller in state.tellers), reverse=True)
        # A slot reached by at least one honest teller, and by more than this teller alone.
        reached = latest[min(max(max_faulty(teller_count), 1), teller_count - 1)]
        if slot > reached + MAX_SLOTS_AHEAD:
            raise ProtocolError(RejectionReason.QUOTA, "this teller is too far ahead of the others")
        count = self._counts[statement.member_id, statement.kind, epoch, slot]
        if statement.kind == BLOCK:
            is_allowed = can_store_proposal(count, self._accept_votes[parse_block(statement).block_id], teller_count)
        else:
            item_id = self._block_items.get(statement.fields.get("block", b""), statement.statement_id)
            is_allowed = can_store_vote(tx.gossip_items.contains(item_id), count)
        if not is_allowed:
            raise ProtocolError(RejectionReason.QUOTA, "this teller sent too many messages for one slot")

    def _update_counts(self, tx: Transaction) -> None:
        for item in tx.gossip_items.list_by_topic(CONSENSUS_TOPIC, after=self._seq):
            self._seq = item.seq
            statement = statements.decode_statement(item.data)
            epoch = statement.fields["teller_epoch"]
            slot = statement.fields["slot"]
            self._counts[statement.member_id, statement.kind, epoch, slot] += 1
            if statement.kind == BLOCK:
                self._block_items[parse_block(statement).block_id] = statement.statement_id
            self._accept_votes[statement.fields.get("block", b"")] += statement.kind == ACCEPT
            self._latest_slots[epoch, statement.member_id] = max(
                slot, self._latest_slots.get((epoch, statement.member_id), 0)
            )
