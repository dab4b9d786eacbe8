"""Broadcast scenarios: a single publisher, many in turn, a burst, and random publishers."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from benchmarks.simulator import metrics
from benchmarks.simulator.cluster import CONVERGENCE_TIMEOUT_S, SimulatedCluster
from benchmarks.simulator.metrics import SimulationMetrics, TrafficMeter
from benchmarks.simulator.node import SimulatedNode
from benchmarks.simulator.parameters import SimulationParameters
from benchmarks.simulator.recorder import BroadcastTrace
from coopnode.protocol.limits import MIN_CONNECTIONS, MIN_OUTBOUND_CONNECTIONS
from coopnode.protocol.p2p.overlay import is_full_mesh

MetricBounds = dict[str, float]


def finish_run(
    cluster: SimulatedCluster, traces: list[BroadcastTrace], meter: TrafficMeter, bounds: MetricBounds
) -> SimulationMetrics:
    """Run the simulation until all nodes have converged, and return the metrics."""
    traffic_at_delivery = meter.read() if cluster.run_until_delivered(traces) else None
    cluster.run_until(lambda: cluster.count_frontiers() == 1, CONVERGENCE_TIMEOUT_S)
    return {
        "broadcast": metrics.collect_broadcast_metrics(cluster, traces),
        "traffic": traffic_at_delivery or meter.read(),
        "connections": metrics.collect_connection_metrics(cluster),
        "health": metrics.collect_health_metrics(cluster),
        "bounds": bounds,
    }


def _run_broadcast(
    params: SimulationParameters,
    select_publishers: Callable[[SimulatedCluster, int], Iterable[SimulatedNode]],
    interval_ms: float,
) -> tuple[SimulatedCluster, SimulationMetrics]:
    cluster = SimulatedCluster(params)
    cluster.start()
    warmup_publishers = list(select_publishers(cluster, params.warmup_items))
    # Publish one item first: it prunes the all-eager overlay into the tree that later items share.
    cluster.publish_all(warmup_publishers[:1], 0)
    cluster.run_until_delivered()
    cluster.publish_all(warmup_publishers[1:], params.interval_ms)
    cluster.run_until_delivered()
    cluster.run_for(2)
    meter = TrafficMeter(cluster)
    traces = cluster.publish_all(select_publishers(cluster, params.items), interval_ms)
    bounds = get_fault_free_bounds(cluster)
    bounds["longest_queue"] = len(cluster.authors)  # no equivocation in these scenarios
    if 0 < params.bandwidth_mbit < 1:
        del bounds["suspected"]  # pongs can be delayed behind other traffic
    if interval_ms < 1:
        bounds["redundancy"] += 1  # in a burst, the tree cannot adapt between items
    return cluster, finish_run(cluster, traces, meter, bounds)


def get_fault_free_bounds(cluster: SimulatedCluster) -> MetricBounds:
    """Return the limits that the broadcast metrics must meet in a simulation without faults."""
    node_count = len(cluster.nodes)
    mean_connections = metrics.collect_connection_metrics(cluster)["mean"]
    return {
        # An author pushes to all its peers, which is significant in small networks.
        "redundancy": 0.3 + mean_connections / node_count,
        "last_hop": 40,
        "anti_entropy_share": 0.02,
        "full_delivery_ms": 15_000,
        "suspected": 0,
        # One outbound connection may be in the middle of a rotation.
        "min_outbound": 0 if is_full_mesh(node_count) else MIN_OUTBOUND_CONNECTIONS - 1,
        "min_connections": node_count - 1 if is_full_mesh(node_count) else MIN_CONNECTIONS - 1,
    }


def run_single_publisher(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Run the broadcast scenario in which one member publishes catalog updates repeatedly."""
    return _run_broadcast(params, lambda cluster, count: [cluster.authors[0]] * count, params.interval_ms)


def _select_in_turn(cluster: SimulatedCluster, count: int) -> list[SimulatedNode]:
    return [cluster.authors[number % len(cluster.authors)] for number in range(count)]


def run_many_publishers(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Let many members publish in turn."""
    return _run_broadcast(params, _select_in_turn, params.interval_ms)


def run_burst(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Publish all catalog updates at once."""
    return _run_broadcast(params, _select_in_turn, 0.001)


def run_random_publishers(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Let random members publish at random times."""

    def select_publishers(cluster: SimulatedCluster, count: int) -> list[SimulatedNode]:
        return [cluster.random.choice(cluster.authors) for _ in range(count)]

    return _run_broadcast(params, select_publishers, params.interval_ms)
