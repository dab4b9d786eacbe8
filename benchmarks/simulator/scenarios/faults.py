"""Fault scenarios: mass crash, network partition, churn and nodes behind NAT."""

from __future__ import annotations

from functools import partial

from benchmarks.simulator import metrics as simulator_metrics
from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.metrics import SimulationMetrics, TrafficMeter
from benchmarks.simulator.node import SimulatedNode
from benchmarks.simulator.parameters import SimulationParameters
from benchmarks.simulator.recorder import BroadcastTrace
from benchmarks.simulator.scenarios.broadcast import finish_run
from benchmarks.simulator.scheduler import MS, SECOND
from coopnode.protocol.limits import MIN_OUTBOUND_CONNECTIONS

# Session errors that are expected between honest nodes while some are offline.
ALLOWED_FAULTS = {"fault timed_out": 1.0}
MAX_RECOVERY_MS = 15_000
MAX_HEAL_S = 180.0
MAX_RECONNECT_S = 25.0
"""Time after a mass crash by which surviving nodes must have reconnected, well before dead connections time out."""


def run_crash(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Crash a fraction of the nodes at once, half by kill and half by power loss, while the rest publish."""
    cluster = SimulatedCluster(params)
    cluster.warm_up()
    victims = cluster.random.sample(cluster.nodes, int(params.nodes * params.share))
    crashed = {node.number for node in victims}
    survivors = [node for node in cluster.nodes if node.number not in crashed]
    authors = [node for node in cluster.authors if node.number not in crashed] or survivors[:1]
    meter = TrafficMeter(cluster)
    crash_us = cluster.scheduler.now_us + SECOND // 10
    # One item is in flight during the crash, and publishing continues afterwards.
    cluster.publish_later(0.1 - 2 * params.commit_ms / 1_000, authors[0])
    for number, node in enumerate(victims):
        cluster.scheduler.call_at(crash_us, partial(node.crash, resets=number % 2 == 0))
    traces = cluster.publish_all([cluster.random.choice(authors) for _ in range(params.items)], params.interval_ms)
    metrics = finish_run(cluster, traces, meter, {"fault timed_out": 1.0, "last_hop": 60})
    early = [trace for trace in traces if trace.published_us <= crash_us + SECOND]
    recovered_ms = max((trace.last_us - crash_us for trace in early), default=0) // MS
    metrics["scenario_metrics"] = {
        "crashed": len(victims),
        "survivors": len(survivors),
        "recovered_ms": max(0, recovered_ms),
        "post_crash_delivery_ms": simulator_metrics.summarize_distribution(
            [(trace.last_us - trace.published_us) // MS for trace in traces if trace not in early]
        ),
    }
    metrics["bounds"] |= {"recovered_ms": MAX_RECOVERY_MS, "post_crash_delivery_ms": MAX_RECOVERY_MS}
    metrics["bounds"]["min_live_connections"] = min(MIN_OUTBOUND_CONNECTIONS, len(survivors) - 1)
    cluster.run_for(max(0.0, MAX_RECONNECT_S - (cluster.scheduler.now_us - crash_us) / SECOND))
    metrics["scenario_metrics"]["min_live_connections"] = min(
        (_count_live_connections(cluster, node) for node in survivors), default=0
    )
    # Publishing can be over before the first ping is overdue, so measure again.
    metrics["health"] = simulator_metrics.collect_health_metrics(cluster)
    # Half of the crashed nodes went silent, and each of them had connections.
    metrics["bounds"]["min_suspected"] = len(victims) // 2 if len(survivors) >= len(victims) else 0
    return cluster, metrics


def _count_live_connections(cluster: SimulatedCluster, node: SimulatedNode) -> int:
    """Return how many live nodes a node is connected to."""
    live_ids = {other.member.member_id for other in cluster.get_live_nodes()}
    return len(live_ids & node.get_connections().keys())


def run_partition(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Split the network in half for a while, with both halves publishing."""
    cluster = SimulatedCluster(params)
    cluster.warm_up()
    halves = [0] * params.nodes
    for number in cluster.random.sample(range(params.nodes), params.nodes // 2):
        halves[number] = 1
    meter = TrafficMeter(cluster)
    cluster.network.partition(halves)
    cluster.run_for(0.2)  # an item in flight would belong to neither side
    interval_ms = max(params.interval_ms, params.minutes * 60_000 / params.items)
    traces = cluster.publish_randomly(params.items, interval_ms)
    cluster.run_for(max(0.0, params.minutes * 60 - (cluster.scheduler.now_us - traces[0].published_us) / SECOND))
    missing_counts = [cluster.count_missing([trace], cluster.nodes) for trace in traces]
    authors = [cluster.nodes[trace.author] for trace in traces]
    one_side = sum(
        count == sum(side != halves[author.number] for side in halves)
        for count, author in zip(missing_counts, authors, strict=True)
    )
    missing_bytes = sum(count * len(trace.data) for count, trace in zip(missing_counts, traces, strict=True))
    unique_bytes = sum(len(trace.data) for count, trace in zip(missing_counts, traces, strict=True) if count)
    crossed_before = cluster.network.cross_partition_bytes
    heal_meter = TrafficMeter(cluster)
    healed_us = cluster.scheduler.now_us
    cluster.network.heal()
    converged = cluster.run_until(lambda: cluster.count_frontiers() == 1, 2 * MAX_HEAL_S)
    convergence_s = (cluster.scheduler.now_us - healed_us) / SECOND
    traffic = heal_meter.read()
    metrics = finish_run(cluster, traces, meter, {**ALLOWED_FAULTS, "anti_entropy_share": 1.0})
    metrics["scenario_metrics"] = {
        "minutes": params.minutes,
        "one_sided_items": one_side,
        "convergence_s": convergence_s if converged else None,
        "missing_bytes_unique": unique_bytes,
        "missing_bytes_total": missing_bytes,
        "crossed_bytes": cluster.network.cross_partition_bytes - crossed_before,
        "item_bytes_after_healing": traffic["groups"]["payload"] + traffic["groups"]["duplicates"],
        "anti_entropy_bytes_after_healing": traffic["groups"]["anti-entropy"],
        "healing_traffic_ratio": round(traffic["bytes"] / max(1, missing_bytes), 3),
        "exchanges_after_healing": traffic["exchanges"],
    }
    metrics["bounds"]["convergence_s"] = MAX_HEAL_S
    return cluster, metrics


def run_churn(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Let nodes leave and rejoin, with a mean uptime of `minutes` and a mean downtime of 30 s."""
    cluster = SimulatedCluster(params)
    cluster.warm_up()
    churning_nodes = cluster.random.sample(cluster.nodes, int(params.nodes * params.share))
    churning_numbers = {node.number for node in churning_nodes}
    authors = [node for node in cluster.authors if node.number not in churning_numbers] or [
        node for node in cluster.nodes if node.number not in churning_numbers
    ]
    ends_us = cluster.scheduler.now_us + int(params.items * params.interval_ms * MS)
    departures = 0

    def leave(node: SimulatedNode) -> None:
        nonlocal departures
        if cluster.scheduler.now_us < ends_us and node.is_up:
            departures += 1
            node.crash(resets=cluster.random.random() < 0.5)
            cluster.scheduler.call_later(int(cluster.random.expovariate(1 / 30) * SECOND), rejoin, node)

    def rejoin(node: SimulatedNode) -> None:
        node.start()
        cluster.scheduler.call_later(int(cluster.random.expovariate(1 / (60 * params.minutes)) * SECOND), leave, node)

    for node in churning_nodes:
        cluster.scheduler.call_later(int(cluster.random.expovariate(1 / (60 * params.minutes)) * SECOND), leave, node)
    meter = TrafficMeter(cluster)
    traces = cluster.publish_all([cluster.random.choice(authors) for _ in range(params.items)], params.interval_ms)
    cluster.run_until(lambda: all(node.is_up for node in cluster.nodes), 600)
    cluster.run_for(20)  # let the last node to rejoin establish its connections
    metrics = finish_run(cluster, traces, meter, {**ALLOWED_FAULTS, "anti_entropy_share": 1.0})
    metrics["scenario_metrics"] = {"churning_nodes": len(churning_nodes), "departures": departures}
    return cluster, metrics


def run_nat(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Make a fraction of the nodes outbound-only, as behind NAT; their updates must still propagate."""
    cluster = SimulatedCluster(params)
    unreachable = set(cluster.random.sample(range(params.nodes), int(params.nodes * params.share)))
    for number in unreachable:
        cluster.network.reachable[number] = False
    cluster.warm_up()
    nat_authors = [node for node in cluster.authors if node.number in unreachable]
    public_authors = [node for node in cluster.authors if node.number not in unreachable]
    meter = TrafficMeter(cluster)
    sources = [
        cluster.random.choice((nat_authors or public_authors, public_authors or nat_authors)[number % 2])
        for number in range(params.items)
    ]
    traces = cluster.publish_all(sources, params.interval_ms)
    bounds = {"anti_entropy_share": 0.05, "full_delivery_ms": 30_000.0, "suspected": 0.0}
    metrics = finish_run(cluster, traces, meter, bounds)
    metrics["scenario_metrics"] = {
        "unreachable_nodes": len(unreachable),
        "items_from_unreachable": sum(trace.author in unreachable for trace in traces),
        "dials_to_unreachable": cluster.network.dials_to_unreachable,
        "delay_to_unreachable_ms": simulator_metrics.summarize_distribution(_get_delays(traces, unreachable)),
    }
    return cluster, metrics


def _get_delays(traces: list[BroadcastTrace], nodes: set[int]) -> list[int]:
    return [trace.delays_ms[index] for trace in traces for index, number in enumerate(trace.order) if number in nodes]
