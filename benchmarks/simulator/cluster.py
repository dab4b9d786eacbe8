"""The simulated cluster that scenarios operate on: nodes, network and clock."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from random import Random

from benchmarks.simulator.coop import SimulatedCoop, SimulatedMember
from benchmarks.simulator.host import SimulationEnvironment
from benchmarks.simulator.network import SimulatedNetwork
from benchmarks.simulator.node import SimulatedNode
from benchmarks.simulator.parameters import SimulationParameters
from benchmarks.simulator.recorder import NOT_DELIVERED, BroadcastTrace, SimulationRecorder
from benchmarks.simulator.scheduler import MS, SECOND, EventScheduler
from benchmarks.simulator.storage import MemoryTransaction, SharedItems, create_memory_storage
from coopnode.node.state.ingest.pipeline import get_head_slot
from coopnode.protocol.p2p.items import ItemKind

STARTUP_WINDOW_US = 5 * SECOND
"""Nodes start at random times within this window."""
OVERLAY_SETTLE_US = 15 * SECOND
"""Time after startup for the nodes' peer connections to stabilize."""
CONVERGENCE_TIMEOUT_S = 180.0
"""How long a run waits for outstanding deliveries."""

NodeFactory = Callable[[SimulationEnvironment, SimulatedMember, MemoryTransaction, int], SimulatedNode]


class SimulatedCluster:
    """All nodes of a simulation run. *get_node_factory* picks each node's class, so that some can be Byzantine."""

    def __init__(
        self,
        params: SimulationParameters,
        get_node_factory: Callable[[int], NodeFactory] | None = None,
        *,
        broadcast: bool = True,
    ) -> None:
        self.params = params
        self.random = Random(params.seed)
        self.scheduler = EventScheduler()
        self.coop = SimulatedCoop(params.nodes, params.seed)
        self.recorder = SimulationRecorder(params.nodes)
        self.network = SimulatedNetwork(
            self.scheduler,
            self.random,
            nodes=params.nodes,
            latency_ms=params.latency_ms,
            loss=params.loss,
            bandwidth_bps=int(params.bandwidth_mbit * 1_000_000),
        )
        self.network.on_send = lambda _number, data: self.recorder.on_send(self.scheduler.now_us, data)
        self.env = SimulationEnvironment(
            self.scheduler,
            self.network,
            self.coop,
            self.recorder,
            self.random,
            int(params.commit_ms * MS),
            broadcast=broadcast,
            lazy_push=params.lazy,
        )
        self.base = SharedItems(self.coop.identity_items)
        seq = len(self.base.items)
        nonces = [self.coop.derive_bytes("store", member.number)[:8] for member in self.coop.members]
        # Model an established co-op: every node starts with a cursor for every other node.
        initial_cursors = {member.member_id: (nonces[member.number], seq) for member in self.coop.members}
        self.nodes = [
            (SimulatedNode if get_node_factory is None else get_node_factory(member.number))(
                self.env,
                member,
                create_memory_storage(self.base, nonces[member.number], initial_cursors),
                self.random.randint(-params.skew_ms, params.skew_ms),
            )
            for member in self.coop.members
        ]
        self.network.hosts = list(self.nodes)
        numbers = self.random.sample(range(params.nodes), min(params.nodes, params.streams))
        self.authors = [self.nodes[number] for number in numbers if self.nodes[number].is_honest]
        self._content_counter = 0

    # Time

    def run_for(self, seconds: float) -> None:
        """Advance virtual time by *seconds*."""
        self.scheduler.run_until(self.scheduler.now_us + int(seconds * SECOND))

    def run_until(self, condition: Callable[[], bool], timeout_s: float) -> bool:
        """Advance time until *condition()* holds, checking twice a second; return False on timeout."""
        end_us = self.scheduler.now_us + int(timeout_s * SECOND)
        self.scheduler.run_while(lambda: not condition(), end_us, SECOND // 2)
        return condition()

    def run_until_delivered(self, traces: Iterable[BroadcastTrace] | None = None) -> bool:
        """Advance time until every running honest node has these catalog updates, by default all, or newer ones.

        Returns False on timeout.
        """
        awaited = self.recorder.traces.values() if traces is None else traces

        def is_delivered() -> bool:
            nodes = self.get_live_nodes()
            return not any(self.is_missing(node, trace) for trace in awaited for node in nodes)

        return self.run_until(is_delivered, CONVERGENCE_TIMEOUT_S)

    def warm_up(self) -> None:
        """Start the nodes, and publish unmeasured catalog updates to establish the broadcast tree."""
        self.start()
        self.publish_randomly(self.params.warmup_items, self.params.interval_ms)
        self.run_until_delivered()

    def start(self, nodes: Iterable[SimulatedNode] | None = None) -> None:
        """Start the nodes and wait for their peer connections to stabilize."""
        for node in self.nodes if nodes is None else nodes:
            self.scheduler.call_later(int(self.random.random() * STARTUP_WINDOW_US), node.start)
        self.scheduler.run_until(self.scheduler.now_us + STARTUP_WINDOW_US + OVERLAY_SETTLE_US)

    # Publishing

    def publish(self, node: SimulatedNode) -> None:
        """Make a node publish a new signed catalog version now."""
        self._content_counter += 1
        if node.is_up:
            node.publish(b"content %d" % self._content_counter)

    def publish_later(self, delay_s: float, node: SimulatedNode) -> None:
        """Make a node publish a new signed catalog version after *delay_s*."""
        self.scheduler.call_later(int(delay_s * SECOND), self.publish, node)

    def publish_all(self, nodes: Iterable[SimulatedNode], interval_ms: float) -> list[BroadcastTrace]:
        """Make the nodes publish a catalog update in turn, at random intervals; return each update's delivery trace."""
        before = len(self.recorder.traces)
        delay_s = 0.0
        for node in nodes:
            self.publish_later(delay_s, node)
            delay_s += self.random.expovariate(1.0) * interval_ms / 1_000
        self.run_for(delay_s + 0.1 + 2 * self.params.commit_ms / 1_000)
        return list(self.recorder.traces.values())[before:]

    def publish_randomly(self, count: int, interval_ms: float) -> list[BroadcastTrace]:
        """Like `publish_all`, for *count* updates by randomly chosen authors."""
        return self.publish_all([self.random.choice(self.authors) for _ in range(count)], interval_ms)

    # Inspection

    def get_live_nodes(self) -> list[SimulatedNode]:
        """Return the honest nodes that are up."""
        return [node for node in self.nodes if node.is_up and node.is_honest]

    def is_missing(self, node: SimulatedNode, trace: BroadcastTrace) -> bool:
        """Return whether a node has neither the given catalog update nor a newer version of that catalog."""
        if trace.hops[node.number] != NOT_DELIVERED:
            return False
        head = self.coop.cache.decode_head(trace.data)
        stored = node.tx.gossip_items.get_by_slot(ItemKind.HEAD, get_head_slot(head))
        return stored is None or self.coop.cache.decode_head(stored).version < head.version

    def count_missing(self, traces: Iterable[BroadcastTrace], nodes: Iterable[SimulatedNode] | None = None) -> int:
        """Count the outstanding deliveries of the tracked catalog updates: one per update and node that lacks it."""
        candidates = self.get_live_nodes() if nodes is None else list(nodes)
        return sum(self.is_missing(node, trace) for trace in traces for node in candidates)

    def count_frontiers(self, nodes: Iterable[SimulatedNode] | None = None) -> int:
        """Count the distinct sets of stored gossip items among the nodes; 1 means that they have converged."""
        candidates = self.get_live_nodes() if nodes is None else nodes
        return len({node.tx.gossip_items.get_frontier() for node in candidates})
