"""Compute the metrics of a simulation run from the recorded events.

Byte counts are of encoded messages. Metrics with `wire` in their name add the encrypted channel with its key
agreement and the WebSocket, TCP and IP overhead, but not TLS or the TCP and WebSocket handshakes.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.recorder import KIND_NAMES, BroadcastTrace
from coopnode.protocol.durations import DAY_S

SimulationMetrics = dict[str, Any]


def get_percentile(values: Sequence[int], fraction: float) -> int:
    """Return the value at *fraction* of the sorted *values*, or 0 if there are none."""
    return values[min(len(values) - 1, int(len(values) * fraction))] if values else 0


def summarize_distribution(values: Sequence[int]) -> SimulationMetrics:
    """Return the median, 99th percentile and maximum of *values*."""
    ordered = sorted(values)
    return {name: get_percentile(ordered, fraction) for name, fraction in (("p50", 0.5), ("p99", 0.99), ("max", 1))}


def collect_broadcast_metrics(cluster: SimulatedCluster, traces: Sequence[BroadcastTrace]) -> SimulationMetrics:
    """Return the hop counts, redundancy and latency of the traced broadcasts."""
    live_count = len(cluster.get_live_nodes())
    redundancies = [trace.pushes / (trace.reached - 1) - 1 if trace.reached > 1 else 0.0 for trace in traces]
    return {
        "items": len(traces),
        "missed": cluster.count_missing(traces),
        "min_reached": min((trace.reached for trace in traces), default=0),
        "live_nodes": live_count,
        "redundancy": round(sum(redundancies) / max(1, len(traces)), 4),
        "max_redundancy": round(max(redundancies, default=0.0), 4),
        "last_hop": max((trace.last_hop for trace in traces), default=0),
        "last_hop_mean": round(sum(trace.last_hop for trace in traces) / max(1, len(traces)), 2),
        "delay_ms": summarize_distribution([delay for trace in traces for delay in trace.delays_ms]),
        "full_delivery_ms": summarize_distribution([(trace.last_us - trace.published_us) // 1_000 for trace in traces]),
        "anti_entropy_deliveries": sum(trace.anti_entropy_deliveries for trace in traces),
        "unrelayed_share": len(traces) and round(sum(trace.last_hop == 0 for trace in traces) / len(traces), 4),
    }


class TrafficMeter:
    """Measures the simulated network's traffic from the moment the meter is created."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster = cluster
        self._groups = cluster.recorder.get_bytes_by_group()
        self._kinds = dict(cluster.recorder.bytes_by_number)
        self._message_counts = dict(cluster.recorder.messages_by_number)
        self._wire = sum(cluster.network.sent_bytes)
        self._start_us = cluster.scheduler.now_us
        self._exchanges = cluster.recorder.exchanges
        self._rounds = cluster.recorder.rounds

    def read(self) -> SimulationMetrics:
        """Return the traffic since the meter was created."""
        recorder = self._cluster.recorder
        groups = {name: size - self._groups[name] for name, size in recorder.get_bytes_by_group().items()}
        seconds = max(1e-6, (self._cluster.scheduler.now_us - self._start_us) / 1e6)
        wire = sum(self._cluster.network.sent_bytes) - self._wire
        nodes = len(self._cluster.nodes)
        kinds = {
            KIND_NAMES.get(number, str(number)): {
                "messages": recorder.messages_by_number[number] - self._message_counts.get(number, 0),
                "bytes": size - self._kinds.get(number, 0),
            }
            for number, size in sorted(recorder.bytes_by_number.items())
        }
        total = sum(groups.values())
        return {
            "seconds": round(seconds, 3),
            "bytes": total,
            "wire_bytes": wire,
            "groups": groups,
            "kinds": {name: counts for name, counts in kinds.items() if counts["messages"]},
            "overhead": round((groups["control"] + groups["duplicates"]) / max(1, groups["payload"]), 4),
            "node_bytes_per_second": round(total / nodes / seconds, 1),
            "node_wire_bytes_per_day": round(wire / nodes / seconds * DAY_S),
            "exchanges": recorder.exchanges - self._exchanges,
            "rounds": recorder.rounds - self._rounds,
        }


def collect_connection_metrics(cluster: SimulatedCluster) -> SimulationMetrics:
    """Return the mean, minimum and maximum number of peer connections per node, and the fewest outbound ones."""
    counts = []
    outbound_counts = []
    for node in cluster.get_live_nodes():
        lasting = [connection for connection in node.connections if connection.is_admitted and not connection.is_visit]
        counts.append(len(lasting))
        outbound_counts.append(sum(connection.is_outbound for connection in lasting))
    return {
        "mean": round(sum(counts) / max(1, len(counts)), 2),
        "min": min(counts, default=0),
        "max": max(counts, default=0),
        "min_outbound": min(outbound_counts, default=0),
    }


def collect_health_metrics(cluster: SimulatedCluster) -> SimulationMetrics:
    """Return the metrics that are checked after every simulation, such as convergence and accepted forgeries."""
    recorder = cluster.recorder
    live_nodes = cluster.get_live_nodes()
    return {
        "frontiers": cluster.count_frontiers(),
        "forged_accepted": recorder.forged_accepted,
        "older_accepted": recorder.older_accepted,
        "own_items_not_pushed": recorder.own_items_not_pushed,
        "faults": dict(sorted(recorder.faults.items())),
        "byzantine_faults": dict(sorted(recorder.byzantine_faults.items())),
        "rejected": dict(sorted(recorder.rejected.items())),
        "duplicate_node_reports": recorder.duplicate_node_reports,
        "suspected": recorder.suspected,
        "redundant_sync_items": recorder.redundant_sync_items,
        "repeated_pushes": recorder.repeated_pushes,
        "longest_queue": recorder.longest_queue,
        "max_deferred": max((node.ingest.deferred_count for node in live_nodes), default=0),
        "signatures_verified": cluster.coop.cache.verified_count,
    }
