"""Simplex BFT consensus (Chan and Pass, 2023) as a sans-I/O state machine.

Tellers are the validators, of which up to f may be faulty. A *slot* is a numbered round in which one teller, the
leader, may propose a block. The accept, skip and final votes are Simplex's notarize, dummy-block and finalize votes; a
block with a quorum of accept votes is *notarized*. Proposals and votes may arrive in any order and repeatedly;
replaying them rebuilds the same state.

Safety: a teller that votes final in a slot never skips it, and a block may omit a slot only if a quorum skipped it. Any
two quorums share an honest teller, so no later block omits a finalized one. See protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from enum import StrEnum

import msgspec
from msgspec import Struct

from coopnode.protocol.errors import InternalError
from coopnode.protocol.limits import MAX_PROPOSALS_PER_SLOT, MAX_SLOT_TIMEOUT_MS, MAX_SLOTS_AHEAD, SLOT_TIMEOUT_MS


def max_faulty(teller_count: int) -> int:
    """Return f, the number of Byzantine tellers that can be tolerated."""
    return (teller_count - 1) // 3


def quorum_size(teller_count: int) -> int:
    """Return how many tellers form a quorum, such that any two quorums share an honest teller.

    With three or fewer tellers, all of them are needed.
    """
    return teller_count if teller_count <= 3 else (teller_count + max_faulty(teller_count)) // 2 + 1


def select_witnesses(tellers: Collection[bytes], restored: Collection[bytes]) -> frozenset[bytes] | None:
    """Return the tellers whose unanimous votes the `restored` ones may repeat, or None if they must abstain.

    They abstain as long as the others form a quorum that can record their return. See consensus.md section 9.6.
    """
    intact = frozenset(tellers).difference(restored)
    return intact if len(intact) < quorum_size(len(tellers)) else None


def can_store_proposal(stored_count: int, accept_count: int, teller_count: int) -> bool:
    """Return whether to store another block proposal for a consensus round that already has `stored_count`.

    The number per round is limited so that a malicious teller cannot flood nodes. The limit does not apply if
    `accept_count` tellers are enough to include an honest one, so a proposal that a quorum accepted is always stored
    eventually.
    """
    return stored_count < MAX_PROPOSALS_PER_SLOT or accept_count > max_faulty(teller_count)


def can_store_vote(has_block: bool, stored_count: int) -> bool:
    """Return whether to store a consensus vote. Only a few votes for blocks that we lack are stored.

    `stored_count` is the number of stored votes with the same teller, kind and round. Peers send dropped votes again,
    so they can be stored once the block has arrived.
    """
    return has_block or stored_count < MAX_PROPOSALS_PER_SLOT


class VoteKind(StrEnum):
    """Type of a consensus vote."""

    ACCEPT = "accept"
    SKIP = "skip"
    FINAL = "final"


class ConsensusVote(Struct, frozen=True):
    """A teller's vote in one consensus round (slot). Votes to skip the round have no block ID."""

    teller: bytes
    kind: VoteKind
    slot: int
    block_id: bytes | None


class BlockProposal(Struct, frozen=True):
    """Consensus metadata of a block that was validated against its parent's state."""

    block_id: bytes
    slot: int
    parent: bytes
    leader: bytes
    is_empty: bool
    changes_tellers: bool
    """Whether the block changes the teller set."""


class FinalizedChain(Struct, frozen=True):
    """Newly finalized blocks. Append `block_ids` in order; the last one is from consensus round `slot`.

    If the tellers changed, `trailing_ids` are empty blocks made only to finalize that change. Discard them; the new
    tellers start at round `slot + 1`. `signers` are the tellers who voted to finalize the last of `block_ids +
    trailing_ids`.
    """

    slot: int
    block_ids: tuple[bytes, ...]
    trailing_ids: tuple[bytes, ...]
    signers: tuple[bytes, ...]
    changes_tellers: bool


class _SlotState(Struct):
    """Proposals and votes of one consensus round. Teller sets are bitmasks in which teller n is `1 << n`."""

    proposals: list[BlockProposal] = msgspec.field(default_factory=list)
    accepts: dict[bytes, int] = msgspec.field(default_factory=dict)
    finals: dict[bytes, int] = msgspec.field(default_factory=dict)
    accept_voters: int = 0
    final_voters: int = 0
    skip_voters: int = 0
    last_skipper: bytes = b""
    """The teller whose skip vote was the latest to arrive."""
    notarized: BlockProposal | None = None
    """The proposal with a quorum of accept votes."""


class SimplexConsensus:
    """One node's consensus state since the latest finalized block, for one set of tellers (a teller epoch).

    Pass only proposals and votes of this epoch. A node that is not a teller passes `own_id=None` and only observes.

    After each finalized block, create a new instance and replay the stored proposals and votes of later rounds. These
    must include the teller's own, or it could contradict them.

    A teller restored from backup may have forgotten its votes and could contradict them, so it must call neither
    `next_vote` nor `can_propose`. With more than three tellers, it waits for a finalized block that records its return,
    unless `select_witnesses` lets it repeat the others' votes. With three or fewer, it waits until all other tellers
    have sent it copies of its earlier votes.
    """

    def __init__(self, tellers: Sequence[bytes], slot: int, block_id: bytes, own_id: bytes | None) -> None:
        if not tellers or len(set(tellers)) < len(tellers):
            raise InternalError("tellers must be non-empty and unique")
        self._tellers = tuple(tellers)
        self._bits = {teller: 1 << index for index, teller in enumerate(tellers)}
        self._faulty = max_faulty(len(tellers))
        self._quorum = quorum_size(len(tellers))
        self._own_id = own_id if own_id in self._bits else None
        self._own_bit = 0 if self._own_id is None else self._bits[self._own_id]
        self._finalized_slot = slot
        self._finalized_id = block_id
        self._slot = slot + 1
        self._slots: dict[int, _SlotState] = {self._slot: _SlotState()}
        self._proposals: dict[bytes, BlockProposal] = {}
        self._final_candidate: BlockProposal | None = None
        self._evidence: dict[bytes, tuple[ConsensusVote, ConsensusVote]] = {}
        self._timer_start_ms: int | None = None
        self._deadline_ms: int | None = None

    # Inputs

    def add_proposal(self, proposal: BlockProposal) -> bool:
        """Add a proposal, including our own, and return whether it is stored. If not, retry later.

        The caller must have validated it against its parent's state. Order does not matter.
        """
        if proposal.block_id in self._proposals:
            return True
        if proposal.leader != self.get_leader(proposal.slot) or not self._is_in_window(proposal.slot, proposal.leader):
            return False
        slot_state = self._get_slot(proposal.slot)
        accept_count = slot_state.accepts.get(proposal.block_id, 0).bit_count()
        if not can_store_proposal(len(slot_state.proposals), accept_count, len(self._tellers)):
            return False
        slot_state.proposals.append(proposal)
        self._proposals[proposal.block_id] = proposal
        self._check_quorums(slot_state, proposal)
        return True

    def add_vote(self, vote: ConsensusVote) -> bool:
        """Add a vote, including our own, and return whether it is stored. If not, retry later.

        Our own votes must be signed and persisted, then added here, and only then sent.
        """
        bit = self._bits.get(vote.teller)
        if bit is None or not self._is_in_window(vote.slot, vote.teller):
            return False
        slot_state = self._get_slot(vote.slot)
        if vote.kind is VoteKind.SKIP:
            if slot_state.final_voters & bit:
                self._record_equivocation(slot_state, vote, bit)
            if not slot_state.skip_voters & bit:
                slot_state.last_skipper = vote.teller
            slot_state.skip_voters |= bit
            if vote.slot == self._slot:
                self._advance_if_ended()
            return True
        block_id = vote.block_id
        assert block_id is not None
        is_final = vote.kind is VoteKind.FINAL
        votes = slot_state.finals if is_final else slot_state.accepts
        voters = votes.get(block_id, 0)
        if voters & bit:
            return True
        proposal = self._proposals.get(block_id)
        if (slot_state.final_voters if is_final else slot_state.accept_voters) & bit:
            stored_count = sum(1 for tellers in votes.values() if tellers & bit)
            if bit != self._own_bit and not can_store_vote(proposal is not None, stored_count):
                return False
            self._record_equivocation(slot_state, vote, bit)
        elif is_final and slot_state.skip_voters & bit:
            self._record_equivocation(slot_state, vote, bit)
        votes[block_id] = voters | bit
        if is_final:
            slot_state.final_voters |= bit
        else:
            slot_state.accept_voters |= bit
        if proposal is not None:
            self._check_quorums(slot_state, proposal)
        return True

    # Queries

    @property
    def slot(self) -> int:
        """The number of the current consensus round, which is the earliest one that has not ended."""
        return self._slot

    @property
    def evidence(self) -> tuple[tuple[ConsensusVote, ConsensusVote], ...]:
        """Pairs of conflicting votes, at most one per teller, in teller order."""
        return tuple(self._evidence[teller] for teller in self._tellers if teller in self._evidence)

    def get_leader(self, slot: int) -> bytes:
        """Return the teller who may propose a block in round `slot`."""
        return self._tellers[slot % len(self._tellers)]

    def get_parent_id(self) -> bytes:
        """Return the parent for a block proposed now: the latest block that a quorum has accepted."""
        for slot in range(self._slot - 1, self._finalized_slot, -1):
            notarized = self._slots[slot].notarized
            if notarized is not None:
                return notarized.block_id
        return self._finalized_id

    def is_teller_change_pending(self) -> bool:
        """Return whether a block that changes the tellers awaits finalization. Until then, new blocks must be empty."""
        return self._follows_teller_change(self.get_parent_id())

    def get_finalized_chain(self) -> FinalizedChain | None:
        """Return the newly finalized blocks, or None. Persist them, then continue with a new instance."""
        last = self._final_candidate
        if last is None:
            return None
        chain = [last]
        while chain[-1].parent != self._finalized_id:
            parent = self._proposals.get(chain[-1].parent)
            if parent is None:  # Not received yet.
                return None
            chain.append(parent)
        chain.reverse()
        block_ids = tuple(proposal.block_id for proposal in chain)
        signer_bits = self._slots[last.slot].finals[last.block_id]
        signers = tuple(teller for teller, bit in self._bits.items() if signer_bits & bit)
        for length, proposal in enumerate(chain, 1):
            if proposal.changes_tellers:
                return FinalizedChain(proposal.slot, block_ids[:length], block_ids[length:], signers, True)
        return FinalizedChain(last.slot, block_ids, (), signers, False)

    # Outputs

    def next_vote(
        self,
        now_ms: int,
        *,
        is_pending: bool,
        can_accept: Callable[[bytes], bool] | None = None,
        witnesses: Iterable[bytes] = (),
    ) -> ConsensusVote | None:
        """Return the next vote to cast, or None. Sign and persist it, call `add_vote`, send it and repeat.

        Call after every input and at `next_deadline`. `now_ms` is monotonic. `is_pending` is true if there are changes
        waiting to go into a block. `can_accept` may return False for a block ID to postpone accepting that block.
        Only a vote that all `witnesses` have cast is returned.
        """
        self._deadline_ms = None
        own_bit = self._own_bit
        if not own_bit:
            return None
        required = sum(self._bits[teller] for teller in witnesses)
        for slot, slot_state in self._slots.items():
            # Voting final does not require having accepted the block. Otherwise tellers that accept quickly and never
            # vote final could end every slot before slower tellers accept, and nothing would be finalized.
            if (
                slot_state.notarized is not None
                and not (slot_state.final_voters | slot_state.skip_voters) & own_bit
                and not required & ~slot_state.finals.get(slot_state.notarized.block_id, 0)
            ):
                return self._make_vote(VoteKind.FINAL, slot, slot_state.notarized.block_id)
        slot_state = self._slots[self._slot]
        if slot_state.skip_voters & own_bit:
            return None
        if not slot_state.accept_voters & own_bit:
            for proposal in slot_state.proposals:
                # With up to three tellers, a restored node may get back its final vote but not an accept vote that
                # nobody received. It must accept again or the slot never ends, because it cannot skip after voting
                # final.
                has_voted_final = slot_state.final_voters & own_bit
                if has_voted_final and not slot_state.finals.get(proposal.block_id, 0) & own_bit:
                    continue
                if (
                    not required & ~slot_state.accepts.get(proposal.block_id, 0)
                    and self._is_justified(proposal)
                    and (has_voted_final or can_accept is None or can_accept(proposal.block_id))
                ):
                    return self._make_vote(VoteKind.ACCEPT, self._slot, proposal.block_id)
        if slot_state.final_voters & own_bit or required & ~slot_state.skip_voters:
            return None
        # More than f skip votes mean that an honest teller has timed out.
        if (
            required
            or slot_state.skip_voters.bit_count() > self._faulty
            or self._has_timed_out(slot_state, now_ms, is_pending, can_accept)
        ):
            return self._make_vote(VoteKind.SKIP, self._slot, None)
        return None

    def next_deadline(self) -> int | None:
        """Return the time at which to call `next_vote` and `can_propose` again if no input arrives, or None."""
        return self._deadline_ms

    def can_propose(self, now_ms: int, *, is_pending: bool) -> bool:
        """Return whether to propose a block in the current round. Call after `next_vote` returns None.

        With nothing to record, or while the tellers are changing, only an empty block can be proposed. It serves only
        to finalize earlier blocks, so it is delayed in case they become final without it.
        """
        slot_state = self._slots[self._slot]
        if not self._is_ready_to_lead(slot_state):
            return False
        if is_pending and not self.is_teller_change_pending():
            return True
        return (
            self._timer_start_ms is not None
            and now_ms >= self._timer_start_ms + SLOT_TIMEOUT_MS
            and self.get_parent_id() != self._finalized_id
        )

    def _is_in_window(self, slot: int, teller: bytes) -> bool:
        # The window bounds memory; dropped statements are gossiped again later. Our own are always admitted because
        # after a restart they may be ahead of the votes we have from others.
        return self._finalized_slot < slot and (slot <= self._slot + MAX_SLOTS_AHEAD or teller == self._own_id)

    def _get_slot(self, slot: int) -> _SlotState:
        slot_state = self._slots.get(slot)
        if slot_state is None:
            slot_state = self._slots[slot] = _SlotState()
        return slot_state

    def _make_vote(self, kind: VoteKind, slot: int, block_id: bytes | None) -> ConsensusVote:
        assert self._own_id is not None
        return ConsensusVote(self._own_id, kind, slot, block_id)

    def _record_equivocation(self, slot_state: _SlotState, vote: ConsensusVote, bit: int) -> None:
        """Store `vote` and the same teller's earlier, conflicting vote as evidence of misbehavior."""
        if vote.teller in self._evidence:
            return
        votes = slot_state.accepts if vote.kind is VoteKind.ACCEPT else slot_state.finals
        earlier = next((block_id for block_id, tellers in votes.items() if tellers & bit), None)
        block_vote_kind = VoteKind.ACCEPT if vote.kind is VoteKind.ACCEPT else VoteKind.FINAL
        kind = VoteKind.SKIP if earlier is None else block_vote_kind
        self._evidence[vote.teller] = (ConsensusVote(vote.teller, kind, vote.slot, earlier), vote)

    def _check_quorums(self, slot_state: _SlotState, proposal: BlockProposal) -> None:
        """Mark a stored block proposal as accepted (notarized) or finalized if a quorum has voted so."""
        if slot_state.notarized is None and self._is_notarized(proposal):
            slot_state.notarized = proposal
            if proposal.slot == self._slot:
                self._advance_if_ended()
        if slot_state.finals.get(proposal.block_id, 0).bit_count() >= self._quorum and (
            self._final_candidate is None or self._final_candidate.slot < proposal.slot
        ):
            self._final_candidate = proposal

    def _is_notarized(self, proposal: BlockProposal) -> bool:
        return self._slots[proposal.slot].accepts.get(proposal.block_id, 0).bit_count() >= self._quorum

    def _advance_if_ended(self) -> None:
        """Move to the next consensus round if the current one has ended."""
        if self._has_ended(self._slots[self._slot]):
            self._advance_slot()

    def _advance_slot(self) -> None:
        self._slot += 1
        while self._has_ended(self._get_slot(self._slot)):
            self._slot += 1
        self._timer_start_ms = self._deadline_ms = None

    def _has_ended(self, slot_state: _SlotState) -> bool:
        return slot_state.notarized is not None or self._is_skipped(slot_state)

    def _is_skipped(self, slot_state: _SlotState) -> bool:
        return slot_state.skip_voters.bit_count() >= self._quorum

    def _is_justified(self, proposal: BlockProposal) -> bool:
        """Return whether a quorum has accepted a proposed block's parent and voted to skip every round since then."""
        slot = self._finalized_slot
        if proposal.parent != self._finalized_id:
            parent = self._proposals.get(proposal.parent)
            if parent is None or parent.slot >= proposal.slot or not self._is_notarized(parent):
                return False
            slot = parent.slot
        if not all(self._is_skipped(self._slots[between]) for between in range(slot + 1, proposal.slot)):
            return False
        return proposal.is_empty or not self._follows_teller_change(proposal.parent)

    def _follows_teller_change(self, block_id: bytes) -> bool:
        """Return whether the block or one of its unfinalized ancestors changes the tellers."""
        proposal = self._proposals.get(block_id)
        while proposal is not None:
            if proposal.changes_tellers:
                return True
            proposal = self._proposals.get(proposal.parent)
        return False

    def _is_ready_to_lead(self, slot_state: _SlotState) -> bool:
        is_leader = self._own_id is not None and self.get_leader(self._slot) == self._own_id
        return is_leader and not slot_state.proposals and not slot_state.skip_voters & self._own_bit

    def _awaits_absent_tellers(self, slot_state: _SlotState, can_accept: Callable[[bytes], bool] | None) -> bool:
        """Return whether skipping now would only spoil the round for tellers who are needed to end it anyway.

        This lets tellers decide although they are never online together, such as one by day and one by night.
        """
        if slot_state.accept_voters & self._own_bit:
            # The others will accept too when they are back, unless a teller has voted differently.
            if len(slot_state.accepts) > 1 or slot_state.skip_voters:
                return False
            # Nor will they if the block has become too old. Restored tellers could then not even skip without us.
            return can_accept is None or all(
                can_accept(proposal.block_id)
                for proposal in slot_state.proposals
                if proposal.block_id in slot_state.accepts
            )
        # Two such tellers could otherwise skip each other's rounds for ever. Whoever skipped first keeps their timer.
        previous = self._slots.get(self._slot - 1)
        return (
            self._quorum == len(self._tellers)
            and previous is not None
            and previous.last_skipper == self._own_id
            and self._is_skipped(previous)
            and not slot_state.proposals
            and self.get_leader(self._slot) != self._own_id
        )

    def _has_timed_out(
        self, slot_state: _SlotState, now_ms: int, is_pending: bool, can_accept: Callable[[bytes], bool] | None
    ) -> bool:
        """Return whether the current consensus round has timed out. Its timer runs only while there is work to do."""
        # A notarized but unfinalized block counts as work: its final votes may never arrive, and the next block
        # finalizes it. Votes count only from more than f tellers, or one Byzantine teller could keep the rest busy
        # forever.
        has_unfinalized = self.get_parent_id() != self._finalized_id
        voter_count = (slot_state.accept_voters | slot_state.skip_voters).bit_count()
        has_work = is_pending or slot_state.proposals or has_unfinalized or voter_count > self._faulty
        if not has_work or self._awaits_absent_tellers(slot_state, can_accept):
            self._timer_start_ms = None
            return False
        if self._timer_start_ms is None:
            self._timer_start_ms = now_ms
        ended_slots = self._slot - self._finalized_slot - 1
        deadline_ms = self._timer_start_ms + min(SLOT_TIMEOUT_MS << min(ended_slots, 16), MAX_SLOT_TIMEOUT_MS)
        if now_ms >= deadline_ms:
            return True
        propose_at_ms = self._timer_start_ms + SLOT_TIMEOUT_MS
        can_propose_later = has_unfinalized and now_ms < propose_at_ms and self._is_ready_to_lead(slot_state)
        self._deadline_ms = propose_at_ms if can_propose_later else deadline_ms
        return False
