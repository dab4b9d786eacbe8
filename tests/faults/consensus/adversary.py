"""An omniscient adversary that controls all Byzantine tellers.

It signs any vote that could complete a quorum and shows different proposals for one slot to different members. It
fabricates ballot lists with a dishonest voter, who keeps voting after the poll has closed. It needs no strategy,
because what it signs is delivered in random combinations.
"""

from __future__ import annotations

from random import Random

from coopnode.protocol.governance.simplex import ConsensusVote, VoteKind
from tests.faults.consensus.member import HonestMember
from tests.faults.consensus.oracle import ConsensusOracle, SimulatedBlock, SimulatedStatement
from tests.faults.consensus.polls import SimulatedCount


class ConsensusAdversary:
    """All Byzantine tellers of a run."""

    def __init__(self, oracle: ConsensusOracle, rng: Random, max_proposals: int, sides: list[int]) -> None:
        self._oracle = oracle
        self._rng = rng
        self._max_proposals = max_proposals
        self._keeps_changing_lists = rng.random() < 0.1
        """Whether the tellers never stop changing their ballot lists."""
        self._done_listing: set[int] = set()
        """Tellers whose list no longer changes."""
        self._waits_for_close = rng.random() < 0.5
        """Whether to list ballots only after all honest tellers have closed the poll."""
        self._sides = sides
        """Partition of each member, by number. A proposal is shown only to the partition it was made for."""
        self._hidden = [0, 0]
        self._signed = 0
        self._finals = 0
        self._echoed: set[tuple[int, VoteKind, int, bytes | None]] = set()
        self._proposals: dict[tuple[int, int, int], list[SimulatedBlock]] = {}

    def echo_votes(self, votes: list[tuple[int, ConsensusVote]]) -> None:
        """Sign the same votes as an honest teller. `votes` holds (teller epoch, vote) pairs."""
        oracle = self._oracle
        for epoch, vote in votes:
            key = (epoch, vote.kind, vote.slot, vote.block_id)
            if key in self._echoed:
                continue
            self._echoed.add(key)
            for number in oracle.epochs[epoch].tellers:
                if oracle.byzantine_mask >> number & 1:
                    echo = ConsensusVote(oracle.names[number], vote.kind, vote.slot, vote.block_id)
                    bit = oracle.record_statement(SimulatedStatement(epoch, vote.slot, echo, None))
                    self._signed |= bit
                    if vote.kind is VoteKind.FINAL:
                        self._finals |= bit

    def deliver(self, member: HonestMember, *, has_finals: bool = True) -> bool:
        """Send a member some or all of the adversary's statements. Return whether any were new."""
        rng = self._rng
        self._propose_block(member)
        unseen = self._signed & ~(member.statements | self._hidden[self._sides[member.number]])
        if not has_finals:
            unseen &= ~self._finals
        if unseen and rng.random() < 0.5:
            unseen &= rng.getrandbits(len(self._oracle.statements))
        poll_items = 0 if self._oracle.poll is None else self._pick_poll_items(member)
        return (unseen | poll_items) != 0 and member.receive(unseen, 0, 0, poll_items)

    def _pick_poll_items(self, member: HonestMember) -> int:
        """Fabricate more ballots and lists, and return those to send to the member."""
        oracle = self._oracle
        poll = self._oracle.poll
        assert poll is not None
        if oracle.poll_work & oracle.chain[-1].done:
            return 0
        random = self._rng.random
        tellers = oracle.epochs[member.epoch].tellers
        is_over = all((poll.closed | oracle.byzantine_mask) >> number & 1 for number in tellers)
        latest = poll.vote(poll.voters[1]) if random() < (0.7 if is_over else 0.1) else 0
        if random() < 0.5 and (is_over or not self._waits_for_close):
            byzantine = [
                number for number in tellers if oracle.byzantine_mask >> number & 1 and number not in self._done_listing
            ]
            if byzantine:
                subset = poll.ballots & self._rng.getrandbits(len(poll))
                poll.sign_list(byzantine[0], latest or subset)
                if not self._keeps_changing_lists and random() < 0.7:
                    self._done_listing.add(byzantine[0])
        unseen = poll.poll_items & ~member.poll_items
        return unseen & self._rng.getrandbits(len(poll)) if random() < 0.5 else unseen

    def _pick_count(self, member: HonestMember) -> SimulatedCount | None:
        """Return a count based on a random sufficient subset of the lists that `member` holds."""
        poll = self._oracle.poll
        rng = self._rng
        assert poll is not None
        assert member.ballot_box is not None
        tellers = self._oracle.epochs[member.epoch].tellers
        lists = member.ballot_box.get_complete_lists(tellers)
        needed = poll.counting.lists_needed(len(tellers))
        if len(lists) < needed:
            return None
        while len(lists) > needed and rng.random() < 0.7:
            lists.pop(int(rng.random() * len(lists)))
        return poll.count(lists, len(tellers))

    def _propose_block(self, member: HonestMember) -> None:
        """If the slot's leader is Byzantine, propose a block that `member` might accept."""
        oracle = self._oracle
        rng = self._rng
        epoch = member.epoch
        slot = member.agreement.slot
        tellers = oracle.epochs[epoch].tellers
        leader = tellers[slot % len(tellers)]
        if not oracle.byzantine_mask >> leader & 1:
            return
        side = self._sides[member.number]
        proposals = self._proposals.setdefault((epoch, slot, side), [])
        parent = oracle.blocks[member.agreement.get_parent_id()]
        if len(proposals) >= self._max_proposals or (proposals and rng.random() < 0.7):
            return
        if parent.parent is not None and parent.epoch == epoch and rng.random() < 0.2:
            parent = parent.parent  # omit a block that may already be finalized
        # Sometimes use a timestamp so far ahead that only some members accept it.
        time_ms = oracle.now_ms + (0 if rng.random() < 0.8 else 300_000)
        work_items = member.work_items & ~parent.done & rng.getrandbits(16)
        count = None
        if work_items & oracle.poll_work:
            count = self._pick_count(member)
            if count is None:
                work_items ^= oracle.poll_work
        block = oracle.propose_block(epoch, slot, parent, oracle.names[leader], time_ms, work_items, count)
        proposals.append(block)
        self._signed |= block.bit
        if len(set(self._sides)) == 2:
            self._hidden[1 - side] |= block.bit
