"""The oracle: records everything signed in a run and detects conflicting finalized blocks.

It does not wait for a member to see a certificate. A block counts as finalized once enough honest tellers have voted
final that the Byzantine ones could complete the quorum.

Statements, work items and members are kept in bit sets: number n is the bit 1 << n.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from coopnode.protocol.governance.simplex import BlockProposal, ConsensusVote, VoteKind, quorum_size
from tests.faults.consensus.polls import PollOracle, SimulatedCount


class WorkKind(StrEnum):
    """The kind of a work item. To consensus, kinds differ only in their effect once finalized.

    To add a kind, extend `HonestMember.step` (when it may be proposed) and `ConsensusOracle._append` (its checks).
    """

    ACTION = "kind"
    TELLERS = "tellers"
    """A change of tellers, which makes the block the last of its epoch."""
    RETURN = "return"
    """A restored teller rejoins."""
    POLL = "poll"
    """The poll's count. It can be proposed once enough tellers have listed their ballots."""


@dataclass(frozen=True, slots=True)
class WorkItem:
    """Something that members want included in a block."""

    bit: int
    kind: WorkKind
    members: tuple[int, ...]


@dataclass(slots=True, eq=False)
class SimulatedBlock:
    """A block with its work items and the cumulative work done up to it."""

    proposal: BlockProposal
    epoch: int
    parent: SimulatedBlock | None
    time_ms: int
    work_items: int
    done: int
    next_tellers: tuple[int, ...] | None = None
    count: SimulatedCount | None = None
    """The poll's count, if that is one of the work items."""
    bit: int = 0
    height: int = -1
    """Position in the chain, or -1 if not finalized."""
    signers: int = 0
    """Honest tellers that have voted final for the block."""


@dataclass(frozen=True, slots=True)
class TellerEpoch:
    """The tellers of an epoch and the number of honest final votes that finalize a block."""

    tellers: tuple[int, ...]
    names: tuple[bytes, ...]
    honest_finals_needed: int


@dataclass(frozen=True, slots=True)
class SimulatedStatement:
    """A signed vote or block proposal."""

    epoch: int
    slot: int
    vote: ConsensusVote | None
    block: SimulatedBlock | None


class InvariantViolationError(Exception):
    """The run violated a safety or liveness invariant."""


class ConsensusOracle:
    """Everything signed in a run, and the single finalized chain."""

    def __init__(self, count: int, tellers: tuple[int, ...], byzantine_mask: int, trace: list[str] | None) -> None:
        self.names = tuple(b"member %d" % number for number in range(count))
        self.byzantine_mask = byzantine_mask
        self.trace = trace
        self.now_ms = 0
        self.statements: list[SimulatedStatement] = []
        self.work_items: list[WorkItem] = []
        self.poll: PollOracle | None = None
        self.poll_work = 0
        self.return_bits: dict[int, int] = {}
        """Member number -> the work items that record their returns."""
        self.epochs: list[TellerEpoch] = []
        genesis = SimulatedBlock(BlockProposal(b"genesis", 0, b"", b"", True, False), 0, None, 0, 0, 0, height=0)
        self.blocks = {genesis.proposal.block_id: genesis}
        self.chain = [genesis]
        self.in_chain = [0]
        """For each height, the bit set of the statements of all blocks up to it."""
        self._begin_epoch(tellers)

    def log(self, line: str) -> None:
        """Append a line to the trace. Callers must check that tracing is on."""
        assert self.trace is not None
        self.trace.append(f"{self.now_ms / 1000:8.1f}  {line}")

    def can_repeat_votes(self, epoch: int) -> bool:
        """Return whether the specification's bound holds: restored and Byzantine tellers do not form a quorum."""
        tellers = self.epochs[epoch].tellers
        count = sum(number in self.return_bits or self.byzantine_mask >> number & 1 for number in tellers)
        return len(tellers) > 3 and count < quorum_size(len(tellers))

    def create_work(self, kind: WorkKind, members: tuple[int, ...] = ()) -> WorkItem:
        """Create a work item."""
        work = WorkItem(1 << len(self.work_items), kind, members)
        self.work_items.append(work)
        if self.trace is not None:
            self.log(f"work {len(self.work_items)}: {kind} {' '.join(map(str, members))}")
        return work

    def propose_block(
        self,
        epoch: int,
        slot: int,
        parent: SimulatedBlock,
        leader: bytes,
        time_ms: int,
        work_items: int,
        count: SimulatedCount | None,
    ) -> SimulatedBlock:
        """Propose a block with those work items that fit in one. `count` belongs to the poll's item."""
        next_tellers = None
        for work in self.work_items:
            if work.kind is WorkKind.TELLERS and work_items & work.bit:
                if next_tellers is None:
                    next_tellers = work.members
                else:
                    work_items &= ~work.bit
        block_id = b"page %d" % len(self.blocks)
        proposal = BlockProposal(
            block_id, slot, parent.proposal.block_id, leader, not work_items, next_tellers is not None
        )
        time_ms = max(time_ms, parent.time_ms)
        block = SimulatedBlock(
            proposal, epoch, parent, time_ms, work_items, parent.done | work_items, next_tellers, count
        )
        self.blocks[block_id] = block
        block.bit = self.record_statement(SimulatedStatement(epoch, slot, None, block))
        if self.trace is not None:
            numbers = [str(number) for number, work in enumerate(self.work_items, 1) if work_items & work.bit]
            self.log(
                f"{leader.decode()} proposes {format_block(block)} for slot {slot} of epoch {epoch}, after "
                f"{format_block(parent)}, with {'work ' + ', '.join(numbers) if numbers else 'nothing'}"
            )
        return block

    def record_statement(self, statement: SimulatedStatement) -> int:
        """Record a signed statement and return its bit."""
        self.statements.append(statement)
        return 1 << len(self.statements) - 1

    def record_vote(self, epoch: int, number: int, vote: ConsensusVote) -> int:
        """Record an honest teller's vote and return its bit. Raises InvariantViolationError on a conflict."""
        if self.trace is not None:
            block_id = "" if vote.block_id is None else vote.block_id.decode()
            self.log(f"{vote.teller.decode()} votes {vote.kind} in slot {vote.slot} of epoch {epoch} {block_id}")
        if vote.kind is VoteKind.FINAL:
            assert vote.block_id is not None
            block = self.blocks[vote.block_id]
            block.signers |= 1 << number
            if block.height < 0 and block.signers.bit_count() >= self.epochs[epoch].honest_finals_needed:
                self._finalize(block)
        return self.record_statement(SimulatedStatement(epoch, vote.slot, vote, None))

    def _finalize(self, block: SimulatedBlock) -> None:
        """Finalize a block and its ancestors, or raise if they conflict with the chain."""
        pending = []
        last = block
        while last.height < 0:
            pending.append(last)
            assert last.parent is not None
            last = last.parent
        if last.next_tellers is None or last.epoch != block.epoch:
            if last is not self.chain[-1]:
                raise InvariantViolationError(
                    f"conflict: {format_block(block)} and {format_block(self.chain[last.height + 1])} are both "
                    f"finalized children of {format_block(last)}"
                )
            while pending and (last.next_tellers is None or last.epoch != block.epoch):
                last = pending.pop()
                self._append(last)
        # The remaining blocks follow a change of tellers and are discarded.
        if any(leftover.work_items for leftover in pending):
            raise InvariantViolationError(
                f"forgotten: {format_block(block)} was finalized with work items after a change of tellers"
            )

    def _append(self, block: SimulatedBlock) -> None:
        block.height = len(self.chain)
        self.chain.append(block)
        self.in_chain.append(self.in_chain[-1] | block.bit)
        if self.trace is not None:
            self.log(f"{format_block(block)} is finalized")
        if block.count is not None:
            assert self.poll is not None
            violation = self.poll.check_count(block.count, self.epochs[block.epoch].tellers)
            if violation:
                raise InvariantViolationError(violation)
        if block.next_tellers is not None:
            self._begin_epoch(block.next_tellers)

    def _begin_epoch(self, tellers: tuple[int, ...]) -> None:
        byzantine_count = sum(1 for number in tellers if self.byzantine_mask >> number & 1)
        needed = quorum_size(len(tellers)) - byzantine_count
        self.epochs.append(TellerEpoch(tellers, tuple(self.names[number] for number in tellers), needed))


def format_block(block: SimulatedBlock) -> str:
    """Return the block's name in traces."""
    return block.proposal.block_id.decode()
