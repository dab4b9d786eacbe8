"""The chaos scenario: inject all kinds of fault at once, then check that honest nodes converge.

The faults are random, in the ranges used by TigerBeetle's simulator: lost and duplicated messages, one-way and two-way
partitions, crashes, partial data loss, and clock skew of up to a day.

When the faults end, the clocks are corrected, because nodes do not relay catalog versions dated in the future
(protocol/spec/catalog.md). Byzantine nodes keep attacking, so only honest members' catalogs are compared.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from functools import partial
from random import Random

from benchmarks.simulator import metrics
from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.metrics import SimulationMetrics, TrafficMeter
from benchmarks.simulator.node import SimulatedNode
from benchmarks.simulator.parameters import SimulationParameters
from benchmarks.simulator.scenarios.byzantine import BYZANTINE_KINDS
from benchmarks.simulator.scheduler import SECOND
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.protocol.p2p.items import ItemKind

MAX_CONVERGENCE_S = 60.0
MAX_DUPLICATE_RATE = 0.5
NORMAL_SKEW_MS = 1_000
"""Skew of a synchronized clock."""


@dataclass(frozen=True, slots=True)
class FaultProfile:
    """The rates at which faults are injected in one run of the chaos scenario."""

    loss: float
    """Share of packets that are lost and retransmitted."""
    duplicate_rate: float
    """Share of deliveries whose gossip messages are duplicated."""
    partition_interval_s: float
    partition_duration_s: float
    one_way: float
    """Share of partitions that block only one direction."""
    crash_interval_s: float
    """Mean time between crashes across all nodes."""
    downtime_s: float
    data_loss_rate: float
    """Share of crashes that lose part of the stored gossip."""
    byzantine_nodes: int


def draw_fault_profile(params: SimulationParameters) -> FaultProfile:
    """Draw random fault rates from the seed, using the simulation parameters as upper bounds."""
    # Changing this label changes every run, including the seeds that regression tests rely on.
    rng = Random(f"storm {params.seed}")
    return FaultProfile(
        loss=round(rng.uniform(0, params.loss), 3),
        duplicate_rate=round(rng.uniform(0, MAX_DUPLICATE_RATE), 3),
        partition_interval_s=round(rng.uniform(3, 30), 1),
        partition_duration_s=round(rng.uniform(1, 30), 1),
        one_way=round(rng.random(), 2),
        crash_interval_s=round(rng.uniform(1, 20), 1),
        downtime_s=round(rng.uniform(1, 20), 1),
        data_loss_rate=round(rng.uniform(0, 0.5), 2),
        byzantine_nodes=rng.randint(0, int(params.nodes * params.share)),
    )


class ChaosInjector:
    """Injects the faults of one run."""

    def __init__(self, cluster: SimulatedCluster, profile: FaultProfile, skew_ms: int) -> None:
        self.cluster = cluster
        self.counts: Counter[str] = Counter()
        self.nodes_with_data_loss: set[int] = set()
        """Nodes that lost stored gossip; anything they had not yet relayed may be gone."""
        self._profile = profile
        self._skew_ms = skew_ms
        self._normal_loss = cluster.network.loss
        self._is_stopped = False
        self._partition_count = 0

    def start(self) -> None:
        """Start injecting faults."""
        self.cluster.network.loss = self._profile.loss
        self.cluster.network.duplicate_rate = self._profile.duplicate_rate
        for node in self.cluster.nodes:
            node.skew_ms = self._draw_skew_ms()
        self._schedule(self._profile.partition_interval_s, self._partition)
        self._schedule(self._profile.crash_interval_s, self._crash)

    def stop(self) -> None:
        """Stop injecting faults: heal the network, correct the clocks and restart crashed nodes."""
        self._is_stopped = True
        self.cluster.network.loss = self._normal_loss
        self.cluster.network.duplicate_rate = 0.0
        self.cluster.network.heal()
        for node in self.cluster.nodes:
            node.skew_ms = self.cluster.random.randint(-NORMAL_SKEW_MS, NORMAL_SKEW_MS)
            if not node.is_up:
                node.start()

    def _draw_skew_ms(self) -> int:
        return self.cluster.random.randint(-self._skew_ms, self._skew_ms)

    def _schedule(self, mean_s: float, action: Callable[[], None]) -> None:
        delay_s = self.cluster.random.expovariate(1 / mean_s)
        self.cluster.scheduler.call_later(int(delay_s * SECOND), self._run_unless_stopped, action)

    def _run_unless_stopped(self, action: Callable[[], None]) -> None:
        if not self._is_stopped:
            action()

    def _partition(self) -> None:
        """Isolate one node, some, or half of them, replacing any earlier partition."""
        rng = self.cluster.random
        node_count = len(self.cluster.nodes)
        isolated = set(rng.sample(range(node_count), rng.choice((1, rng.randint(1, node_count - 1), node_count // 2))))
        one_way = rng.random() < self._profile.one_way
        self.cluster.network.heal()
        self.cluster.network.partition([int(number in isolated) for number in range(node_count)], one_way=one_way)
        self.counts["one-way partitions" if one_way else "partitions"] += 1
        self._partition_count += 1
        self._schedule(self._profile.partition_duration_s, partial(self._heal_partition, self._partition_count))
        self._schedule(self._profile.partition_interval_s, self._partition)

    def _heal_partition(self, number: int) -> None:
        if number == self._partition_count:
            self.cluster.network.heal()

    def _crash(self) -> None:
        """Kill a process or cut a machine's power, sometimes with data loss."""
        rng = self.cluster.random
        node = rng.choice(self.cluster.nodes)
        if node.is_up:
            node.crash(resets=rng.random() < 0.5)
            self.counts["crashes"] += 1
            if rng.random() < self._profile.data_loss_rate:
                node.lose_items(rng.random())
                self.nodes_with_data_loss.add(node.number)
                self.counts["data losses"] += 1
            self._schedule(self._profile.downtime_s, lambda: self._restart(node))
        self._schedule(self._profile.crash_interval_s, self._crash)

    def _restart(self, node: SimulatedNode) -> None:
        node.skew_ms = self._draw_skew_ms()
        node.start()


def run_chaos(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Inject faults for `minutes`, then require all honest nodes to converge."""
    profile = draw_fault_profile(params)
    names = list(BYZANTINE_KINDS)
    first = params.seed % len(names)
    # For even seeds all Byzantine nodes are of one kind; for odd seeds the kinds are mixed.
    kinds = {
        number: BYZANTINE_KINDS[names[(first + number * (params.seed % 2)) % len(names)]]
        for number in range(profile.byzantine_nodes)
    }
    calm = replace(params, skew_ms=NORMAL_SKEW_MS, loss=min(params.loss, 0.001))
    cluster = SimulatedCluster(calm, lambda number: kinds.get(number, SimulatedNode))
    cluster.recorder.future_heads_are_forged = False
    cluster.warm_up()
    meter = TrafficMeter(cluster)
    injector = ChaosInjector(cluster, profile, params.skew_ms)
    injector.start()
    ends_us = cluster.scheduler.now_us + int(params.minutes * 60 * SECOND)
    interval_ms = params.minutes * 60_000 / params.items
    cluster.publish_randomly(params.items, interval_ms)
    cluster.scheduler.run_until(ends_us)
    views_before_recovery = count_distinct_views(cluster)
    injector.stop()
    healed_us = cluster.scheduler.now_us
    ahead = [author for author in cluster.authors if author.has_future_head()]
    for author in ahead:
        cluster.publish_later(cluster.random.random(), author)
    cluster.run_for(1.1)
    converged = cluster.run_until(lambda: count_distinct_views(cluster) == 1, MAX_CONVERGENCE_S - 1.1)
    convergence_s = (cluster.scheduler.now_us - healed_us) / SECOND
    health = metrics.collect_health_metrics(cluster)
    health["frontiers"] = count_distinct_views(cluster)
    return cluster, {
        "traffic": meter.read(),
        "connections": metrics.collect_connection_metrics(cluster),
        "health": health,
        "bounds": {"fault timed_out": 1.0, "convergence_s": MAX_CONVERGENCE_S, "min_connections": 1},
        "scenario_metrics": {
            "fault_profile": asdict(profile),
            "injected_faults": {
                **dict(sorted(injector.counts.items())),
                "duplicated messages": cluster.network.duplicate_count,
            },
            "views_before_recovery": views_before_recovery,
            "members_with_future_heads": len(ahead),
            "convergence_s": convergence_s if converged else None,
            "lost_heads": count_lost_heads(cluster, injector.nodes_with_data_loss),
        },
    }


def count_distinct_views(cluster: SimulatedCluster) -> int:
    """Count the distinct sets of honest members' catalog versions held by honest nodes; 1 means that all agree."""
    slots = [node.member.member_id + bytes([STREAM_PUBLIC]) for node in cluster.nodes if node.is_honest]
    stores = (node.tx.gossip_items for node in cluster.get_live_nodes())
    return len({tuple(store.get_by_slot(ItemKind.HEAD, slot) for slot in slots) for store in stores})


def count_lost_heads(cluster: SimulatedCluster, nodes_with_data_loss: set[int]) -> int:
    """Count the honest members whose latest catalog version is missing on some node.

    Members whose own node lost data are ignored.
    """
    decode_head = cluster.coop.cache.decode_head
    last: dict[int, StreamVersion] = {}
    for trace in cluster.recorder.traces.values():
        if trace.author not in nodes_with_data_loss and cluster.nodes[trace.author].is_honest:
            last[trace.author] = max(decode_head(trace.data).version, last.get(trace.author, StreamVersion(0, 0)))

    def has_latest(node: SimulatedNode, author: int) -> bool:
        slot = cluster.nodes[author].member.member_id + bytes([STREAM_PUBLIC])
        stored = node.tx.gossip_items.get_by_slot(ItemKind.HEAD, slot)
        return stored is not None and decode_head(stored).version >= last[author]

    return sum(not all(has_latest(node, author) for node in cluster.get_live_nodes()) for author in last)
