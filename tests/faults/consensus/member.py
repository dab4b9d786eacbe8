"""An honest member: the real consensus state machine with a restorable disk and skewed clocks.

Gossip is modeled as a comparison of what two members hold. Anything not yet taken stays available, so nothing is lost
permanently and no sender learns that something has arrived.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from coopnode.protocol.governance.simplex import ConsensusVote, SimplexConsensus, select_witnesses
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from tests.faults.consensus.oracle import ConsensusOracle, InvariantViolationError, WorkKind, format_block
from tests.faults.consensus.polls import CountingRules, MemberBallotBox, SimulatedCount


@dataclass(frozen=True, slots=True)
class MemberRules:
    """The behavior of honest members. Each mutant disables one rule."""

    agreement: type[SimplexConsensus] = SimplexConsensus
    keeps_votes: bool = True
    """Persist own votes before sending them."""
    keeps_grounds: bool = True
    """Also persist everything that justified a vote."""
    is_silent: bool = True
    """A restored teller does not vote until it has rejoined."""
    has_epochs: bool = True
    """Votes count only within their teller epoch."""
    counting: CountingRules = field(default_factory=CountingRules)


@dataclass(frozen=True, slots=True)
class DiskSnapshot:
    """A member's stored state at some point in time."""

    statements: int
    work_items: int
    height: int
    poll_items: int
    timely_ballots: int


class HonestMember:
    """An honest member that follows the chain and votes while it is a teller."""

    def __init__(self, number: int, oracle: ConsensusOracle, rules: MemberRules) -> None:
        self.number = number
        self.name = oracle.names[number]
        self.oracle = oracle
        self.rules = rules
        self.timer_ms = 0
        """Monotonic clock."""
        self.clock_skew_ms = 0
        """How far the wall clock that timestamps blocks is ahead of real time."""
        self.statements = 0
        """Statements that the member holds or no longer needs."""
        self.durable = 0
        """Statements that are known to be on disk."""
        self.own_statements = 0
        self.work_items = 0
        self.height = 0
        self.epoch = 0
        self.return_work = 0
        """After a restore, the work item that must be finalized before the member votes again."""
        self.awaited_tellers = 0
        """With up to three tellers: those that have not yet returned this member's votes."""
        self.ballot_box = None if oracle.poll is None else MemberBallotBox(oracle.poll, number)
        self.earlier_evidence: list[tuple[ConsensusVote, ConsensusVote]] = []
        """The conflicting votes that it had noticed before each finalized block."""
        self.agreement: SimplexConsensus
        self.rebuild_consensus()

    def rebuild_consensus(self, *, keeps_waiting: bool = False) -> None:
        """Rebuild the state machine from the stored state. With `keeps_waiting`, `awaited_tellers` stays as it is."""
        oracle = self.oracle
        block = oracle.chain[self.height]
        self.epoch = block.epoch if block.next_tellers is None else block.epoch + 1
        if self.return_work & block.done:
            self.return_work = 0
        epoch = oracle.epochs[self.epoch]
        self.agreement = self.rules.agreement(epoch.names, block.proposal.slot, block.proposal.block_id, self.name)
        if not keeps_waiting:
            self.awaited_tellers = 0
            if self.is_abstaining and len(epoch.tellers) <= 3:
                self.awaited_tellers = sum(1 << number for number in epoch.tellers if number != self.number)
        unfinalized = self.statements & ~oracle.in_chain[self.height]
        self.statements ^= unfinalized
        self._apply_statements(unfinalized)

    @property
    def is_abstaining(self) -> bool:
        """Whether the member signs nothing because it was restored, as in `ConsensusEngine._must_abstain`."""
        return self.return_work != 0 and self.rules.is_silent

    @property
    def poll_items(self) -> int:
        """The ballots and ballot lists that the member holds."""
        return 0 if self.ballot_box is None else self.ballot_box.poll_items

    # Gossip

    def receive(self, statements: int, work_items: int, height: int, poll_items: int) -> bool:
        """Receive some or all of what others hold. Return whether anything was new."""
        is_new = work_items & ~self.work_items != 0
        if self.ballot_box is not None and self.ballot_box.receive(poll_items):
            is_new = True
        self.work_items |= work_items
        if height > self.height:
            self._advance_to(height)
            is_new = True
        unseen = statements & ~self.statements
        return (unseen != 0 and self._apply_statements(unseen)) or is_new

    def sync_from(self, other: HonestMember) -> bool:
        """Receive all that `other` holds, including own lost votes. Return whether anything was new."""
        is_new = self.receive(other.statements, other.work_items, other.height, other.poll_items)
        if self.awaited_tellers >> other.number & 1 and other.epoch == self.epoch:
            self.awaited_tellers ^= 1 << other.number
            if not self.awaited_tellers:
                self.return_work = 0
                self.durable = self.statements  # persist before voting again
                self.rebuild_consensus()
                return True
        return is_new

    def _apply_statements(self, unseen: int) -> bool:
        """Feed statements to the state machine. Return whether it accepted any."""
        signed = self.oracle.statements
        agreement = self.agreement
        epoch = self.epoch
        slot = self.oracle.chain[self.height].proposal.slot
        has_epochs = self.rules.has_epochs
        taken = past = 0
        while unseen:
            bit = unseen & -unseen
            unseen ^= bit
            statement = signed[bit.bit_length() - 1]
            if statement.epoch != epoch and (has_epochs or statement.block is not None):
                if statement.epoch < epoch:
                    past |= bit
            elif statement.slot <= slot:
                past |= bit
            elif statement.vote is not None:
                if agreement.add_vote(statement.vote):
                    taken |= bit
            else:
                block = statement.block
                assert block is not None
                assert block.parent is not None
                # A block cannot be validated without its parent.
                if not block.parent.bit & ~(self.statements | taken) and agreement.add_proposal(block.proposal):
                    taken |= bit
        self.statements |= taken | past
        return taken != 0

    def _advance_to(self, height: int) -> None:
        """Advance to the finalized block at `height` by replaying later statements, as `ConsensusEngine` does."""
        oracle = self.oracle
        block = oracle.chain[height]
        self.height = height
        self.statements |= oracle.in_chain[height]
        self.earlier_evidence += self.agreement.evidence
        has_same_tellers = block.epoch == self.epoch and block.next_tellers is None
        self.rebuild_consensus(keeps_waiting=has_same_tellers and not self.return_work & block.done)

    # Consensus

    def step(self) -> list[tuple[int, ConsensusVote]]:
        """Perform all enabled actions and return the new votes with their epochs.

        Raises InvariantViolationError if an invariant is violated.
        """
        oracle = self.oracle
        votes: list[tuple[int, ConsensusVote]] = []
        while True:
            agreement = self.agreement
            certificate = agreement.get_finalized_chain()
            if certificate is not None:
                block = oracle.blocks[certificate.block_ids[-1]]
                if block.height != self.height + len(certificate.block_ids):
                    raise InvariantViolationError(
                        f"unproved: {self.name.decode()} considers {format_block(block)} finalized"
                    )
                self._advance_to(block.height)
                continue
            witnesses = self._select_witnesses() if self.is_abstaining else ()
            if witnesses is None:
                return votes
            parent = oracle.blocks[agreement.get_parent_id()]
            pending = self.work_items & ~parent.done
            count = None
            if pending & oracle.poll_work:
                count = self._count_poll()
                if count is None:
                    pending ^= oracle.poll_work
            is_pending = pending != 0
            vote = agreement.next_vote(
                self.timer_ms, is_pending=is_pending, can_accept=self.can_accept, witnesses=witnesses
            )
            if vote is not None:
                self._persist(oracle.record_vote(self.epoch, self.number, vote))
                agreement.add_vote(vote)
                votes.append((self.epoch, vote))
            elif not witnesses and agreement.can_propose(self.timer_ms, is_pending=is_pending):
                if agreement.is_teller_change_pending():
                    pending = 0
                    count = None
                time_ms = oracle.now_ms + self.clock_skew_ms
                block = oracle.propose_block(self.epoch, agreement.slot, parent, self.name, time_ms, pending, count)
                self._persist(block.bit)
                agreement.add_proposal(block.proposal)
            else:
                return votes

    def _select_witnesses(self) -> frozenset[bytes] | None:
        """Return the tellers whose votes this restored one may repeat, going by the returns that it has received."""
        oracle = self.oracle
        if not oracle.can_repeat_votes(self.epoch):
            return None
        pending = self.work_items & ~oracle.chain[self.height].done
        restored = [oracle.names[number] for number, bits in oracle.return_bits.items() if bits & pending]
        return select_witnesses(oracle.epochs[self.epoch].names, restored)

    def can_accept(self, page_id: bytes) -> bool:
        """Return whether a block's timestamp is acceptable and its count matches this member's."""
        block = self.oracle.blocks[page_id]
        if block.time_ms > self.oracle.now_ms + self.clock_skew_ms + MAX_CLOCK_SKEW_MS:
            return False
        if block.count is None:
            return True
        assert self.ballot_box is not None
        return self.ballot_box.is_valid_count(block.count, self.oracle.epochs[self.epoch].tellers)

    def _count_poll(self) -> SimulatedCount | None:
        """List the timely ballots if a teller, and return the count once there are enough lists."""
        assert self.ballot_box is not None
        tellers = self.oracle.epochs[self.epoch].tellers
        if self.number in tellers and not self.return_work:
            self.ballot_box.list_ballots()
        return self.ballot_box.count(tellers)

    def _persist(self, bit: int) -> None:
        self.statements |= bit
        self.own_statements |= bit
        self.durable = self.statements if self.rules.keeps_grounds else self.own_statements

    # Faults

    def take_snapshot(self) -> DiskSnapshot:
        """Return a copy of the stored state."""
        timely_ballots = 0 if self.ballot_box is None else self.ballot_box.timely_ballots
        return DiskSnapshot(self.statements, self.work_items, self.height, self.poll_items, timely_ballots)

    def crash(self, lost: int) -> None:
        """Restart from disk, dropping the statements in `lost` that were not durable."""
        persisted = self.durable if self.rules.keeps_votes else 0
        self.statements &= ~lost | persisted | self.oracle.in_chain[self.height]
        self.rebuild_consensus()

    def restore(self, snapshot: DiskSnapshot) -> None:
        """Restart from an old snapshot."""
        self.statements = snapshot.statements
        self.work_items = snapshot.work_items
        self.height = snapshot.height
        self.durable = snapshot.statements
        self.own_statements &= snapshot.statements
        self.return_work = self.oracle.create_work(WorkKind.RETURN, (self.number,)).bit
        self.work_items |= self.return_work
        self.oracle.return_bits[self.number] = self.oracle.return_bits.get(self.number, 0) | self.return_work
        if self.ballot_box is not None:
            self.ballot_box.restore(snapshot.poll_items, snapshot.timely_ballots)
        self.rebuild_consensus()
