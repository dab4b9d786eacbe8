"""Simulate the time to finality in virtual time.

Each teller runs the real consensus state machine, and messages travel over a modeled gossip network. Measures the time
until a block is final at every online member, from its proposal and from the submission of its action.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from heapq import heappop, heappush
from itertools import count
from random import Random

from benchmarks.network_model import BroadcastModel
from benchmarks.results import BenchmarkResult
from coopnode.protocol.governance.simplex import (
    BlockProposal,
    ConsensusVote,
    FinalizedChain,
    SimplexConsensus,
    VoteKind,
    max_faulty,
    quorum_size,
)
from coopnode.protocol.governance.state import count_teller_seats

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
DAY_MS = 24 * HOUR_MS
CATCH_UP_MS = 1_000
"""Time that a teller needs after startup to catch up on missed messages."""
DECISIONS = 200
DECISIONS_PER_TREE = 5
"""Number of decisions before the broadcast tree is rebuilt."""


@dataclass(slots=True)
class SimulatedBlock:
    """A block proposal and its propagation times."""

    proposal: BlockProposal
    at_ms: float
    included: frozenset[int]
    """IDs of the actions in this block and its ancestors."""
    arrival: dict[int, float]
    finals: list[dict[int, float]] = field(default_factory=list)
    """For each final vote, its arrival time at each member."""


@dataclass(slots=True, eq=False)
class SimulatedTeller:
    """A teller and the messages it has received."""

    number: int
    consensus: SimplexConsensus
    actions: set[int] = field(default_factory=set)
    received: set[int] = field(default_factory=set)
    stored: list[BlockProposal | ConsensusVote] = field(default_factory=list)
    """The messages since its latest finalized block."""


def _add_message(consensus: SimplexConsensus, message: BlockProposal | ConsensusVote) -> bool:
    return consensus.add_proposal(message) if isinstance(message, BlockProposal) else consensus.add_vote(message)


class FinalitySimulation:
    """A co-op whose members submit actions at random times."""

    def __init__(self, members: int, is_offline: Callable[[int], bool], business_hours: bool, seed: int) -> None:
        self._rng = Random(seed)
        seats = count_teller_seats(members, 7)
        self._online = [member for member in range(members) if not is_offline(member)]
        self.network = BroadcastModel(self._online, self._rng)
        self._names = [b"teller %d" % member for member in range(seats)]
        self._opens = [8 * HOUR_MS + self._rng.randrange(2 * HOUR_MS) for _ in self._names] if business_hours else []
        self._has_others = members > seats
        genesis = BlockProposal(b"genesis", 0, b"", b"", True, False)
        self._blocks = {genesis.block_id: SimulatedBlock(genesis, 0, frozenset(), {})}
        self._messages: list[BlockProposal | ConsensusVote] = []
        self._tellers = {
            member: SimulatedTeller(member, SimplexConsensus(self._names, 0, genesis.block_id, self._names[member]))
            for member in range(seats)
            if member in self._online
        }
        self._quorum = quorum_size(seats)
        self._events: list[tuple[float, int, Callable[[], None]]] = []
        self._event_counter = count()
        self._now_ms = 0.0
        self._finalized_id = genesis.block_id
        self.latencies_ms: list[tuple[float, float]] = []
        """For each decision, the time to finality since proposal and since submission."""

    def run(self, action_count: int, interval_ms: int) -> None:
        """Submit actions one at a time, at any time of day, and run until each is final."""
        for action_id in range(action_count):
            if action_id % DECISIONS_PER_TREE == 0:
                self.network.rebuild_tree()
            submitted_ms = self._now_ms = self._now_ms + interval_ms * (0.5 + self._rng.random())
            arrival = self.network.broadcast(self._rng.choice(self._online))
            for teller in self._tellers.values():
                self._schedule(
                    submitted_ms + arrival[teller.number],
                    lambda recipient=teller, action_id=action_id: self._submit(recipient, action_id),  # type: ignore[misc]
                )
            while action_id not in self._blocks[self._finalized_id].included:
                self._now_ms, _, callback = heappop(self._events)
                callback()
            self.latencies_ms.append(self._compute_latencies(action_id, submitted_ms))

    # Virtual time

    def _schedule(self, at_ms: float, callback: Callable[[], None]) -> None:
        heappush(self._events, (at_ms, next(self._event_counter), callback))

    def _is_online(self, teller: int) -> bool:
        return self._next_online_ms(teller, self._now_ms) == self._now_ms

    def _next_online_ms(self, teller: int, at_ms: float) -> float:
        """Return when the teller is next online. Business hours are nine hours a day, five days a week."""
        if not self._opens:
            return at_ms
        day, time_ms = divmod(at_ms, DAY_MS)
        opens_ms = self._opens[teller]
        if day % 7 < 5 and opens_ms <= time_ms < opens_ms + 9 * HOUR_MS:
            return at_ms
        day += time_ms >= opens_ms
        while day % 7 >= 5:
            day += 1
        return day * DAY_MS + opens_ms

    # Teller behavior

    def _submit(self, teller: SimulatedTeller, action_id: int) -> None:
        teller.actions.add(action_id)
        self._advance(teller)

    def _advance(self, teller: SimulatedTeller) -> None:
        """Take every step that the teller can take now, or reschedule if it is offline."""
        now_ms = self._now_ms
        online_ms = self._next_online_ms(teller.number, now_ms)
        if online_ms > now_ms:
            self._schedule(online_ms + CATCH_UP_MS, lambda: self._advance(teller))
            return
        consensus = teller.consensus
        while True:
            parent = self._blocks[consensus.get_parent_id()]
            is_pending = not teller.actions <= parent.included
            vote = consensus.next_vote(int(now_ms), is_pending=is_pending)
            if vote is not None:
                consensus.add_vote(vote)
                self._broadcast(teller, vote)
                continue
            certificate = consensus.get_finalized_chain()
            if certificate is not None:
                consensus = teller.consensus = self._rebuild_consensus(teller, certificate)
                if (
                    self._blocks[certificate.block_ids[-1]].proposal.slot
                    > self._blocks[self._finalized_id].proposal.slot
                ):
                    self._finalized_id = certificate.block_ids[-1]
            elif consensus.can_propose(int(now_ms), is_pending=is_pending):
                block_id = b"block %d" % len(self._blocks)
                slot = consensus.slot
                leader = self._names[teller.number]
                proposal = BlockProposal(block_id, slot, parent.proposal.block_id, leader, not is_pending, False)
                self._blocks[block_id] = SimulatedBlock(proposal, now_ms, parent.included | teller.actions, {})
                consensus.add_proposal(proposal)
                self._broadcast(teller, proposal)
            else:
                break
        deadline_ms = consensus.next_deadline()
        if deadline_ms is not None:
            self._schedule(max(deadline_ms, now_ms + 1), lambda: self._advance(teller))

    def _rebuild_consensus(self, teller: SimulatedTeller, finalized: FinalizedChain) -> SimplexConsensus:
        """Start over from a finalized block and replay the messages of later rounds, as a node does."""
        consensus = SimplexConsensus(self._names, finalized.slot, finalized.block_ids[-1], self._names[teller.number])
        teller.stored = [message for message in teller.stored if _add_message(consensus, message)]
        return consensus

    def _broadcast(self, teller: SimulatedTeller, message: BlockProposal | ConsensusVote) -> None:
        """Send a message to all other tellers."""
        number = len(self._messages)
        self._messages.append(message)
        teller.received.add(number)
        teller.stored.append(message)
        arrival = {
            member: self._now_ms + after_ms for member, after_ms in self.network.broadcast(teller.number).items()
        }
        if isinstance(message, BlockProposal):
            self._blocks[message.block_id].arrival = arrival
        elif message.kind is VoteKind.FINAL:
            assert message.block_id is not None
            self._blocks[message.block_id].finals.append(arrival)
        for other in self._tellers.values():
            if other is not teller:
                self._schedule(arrival[other.number], lambda other=other: self._deliver(other, number, teller))  # type: ignore[misc]

    def _deliver(self, teller: SimulatedTeller, number: int, source: SimulatedTeller) -> None:
        """Deliver a message once the teller and some node that holds the message are both online."""
        if not self._is_online(teller.number):
            online_ms = self._next_online_ms(teller.number, self._now_ms) + CATCH_UP_MS / 2
            self._schedule(online_ms, lambda: self._deliver(teller, number, source))
            return
        holders = [peer for peer in self._tellers.values() if number in peer.received]
        if not self._has_others and not any(self._is_online(peer.number) for peer in holders):
            self._schedule(self._now_ms + MINUTE_MS, lambda: self._deliver(teller, number, source))
            return
        message = self._messages[number]
        if _add_message(teller.consensus, message):
            teller.stored.append(message)
            teller.received.add(number)
        self._advance(teller)

    # Results

    def _compute_latencies(self, action_id: int, submitted_ms: float) -> tuple[float, float]:
        """Return the time until every member had the block and a quorum: since proposal and since submission."""
        last = self._blocks[self._finalized_id]
        chain = [last]
        while action_id in self._blocks[chain[-1].proposal.parent].included:
            chain.append(self._blocks[chain[-1].proposal.parent])
        first = chain[-1]
        finalized_ms = 0.0
        for member in self._online:
            if member in self._tellers and not self._is_online(member):
                continue
            finals = sorted(arrivals[member] for arrivals in last.finals)[self._quorum - 1]
            finalized_ms = max(finalized_ms, finals, *(block.arrival[member] for block in chain))
        return finalized_ms - first.at_ms, finalized_ms - submitted_ms


def benchmark_finality(sizes: tuple[int, ...] = (5, 50, 500, 5_000)) -> Iterator[BenchmarkResult]:
    """Measure median and p95 time to finality for each co-op size, with and without outages."""
    for members in sizes:
        seats = count_teller_seats(members, 7)
        cases: dict[str, tuple[Callable[[int], bool], bool]] = {
            "all online": (lambda member: False, False),
            "tellers online in business hours": (lambda member: False, True),
            "half of non-tellers offline": (lambda member, seats=seats: member >= seats and member % 2 == 0, False),  # type: ignore[misc]
            "f tellers offline": (lambda member, seats=seats: member < max_faulty(seats), False),  # type: ignore[misc]
        }
        for case, (is_offline, business_hours) in cases.items():
            if members == seats and case == "half of non-tellers offline":
                continue  # Every member is a teller.
            simulation = FinalitySimulation(members, is_offline, business_hours, seed=members)
            simulation.run(DECISIONS, 7 * HOUR_MS)
            since_proposal, since_submission = (
                _median_and_p95(times) for times in zip(*simulation.latencies_ms, strict=True)
            )
            params = {
                "members": members,
                "tellers": seats,
                "p95": since_proposal[1],
                "p50 since submission": since_submission[0],
                "p95 since submission": since_submission[1],
            }
            baseline = simulation.network.median_broadcast_ms() / 1_000
            baseline_label = "s for one broadcast"
            yield BenchmarkResult(
                f"final on all nodes, {case}", since_proposal[0], "s", baseline, baseline_label, params
            )


def _median_and_p95(times_ms: Sequence[float]) -> tuple[float, float]:
    ordered = [round(time_ms / 1_000, 2) for time_ms in sorted(times_ms)]
    return ordered[len(ordered) // 2], ordered[len(ordered) * 95 // 100]
