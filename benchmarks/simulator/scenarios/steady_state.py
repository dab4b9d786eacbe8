"""Fault-free scenarios: anti-entropy without broadcast, reconnection, and bandwidth cost."""

from __future__ import annotations

from dataclasses import replace

from benchmarks.simulator import metrics
from benchmarks.simulator.cluster import CONVERGENCE_TIMEOUT_S, SimulatedCluster
from benchmarks.simulator.metrics import SimulationMetrics, TrafficMeter
from benchmarks.simulator.node import SimulatedNode
from benchmarks.simulator.parameters import InvalidSimulationError, SimulationParameters
from benchmarks.simulator.scenarios.broadcast import finish_run, get_fault_free_bounds
from benchmarks.simulator.scheduler import SECOND
from coopnode.protocol.durations import DAY_S
from coopnode.protocol.limits import ANTI_ENTROPY_INTERVAL_MS
from coopnode.protocol.p2p.items import ItemKind


def run_anti_entropy(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Disable broadcast and measure convergence through anti-entropy alone."""
    cluster = SimulatedCluster(params, broadcast=False)
    cluster.start()
    meter = TrafficMeter(cluster)
    traces = cluster.publish_randomly(params.items, params.interval_ms)
    start_us = cluster.scheduler.now_us
    converged = cluster.run_until(lambda: cluster.count_frontiers() == 1, 40 * ANTI_ENTROPY_INTERVAL_MS / 1_000)
    seconds = (cluster.scheduler.now_us - start_us) / SECOND
    metrics = finish_run(cluster, traces, meter, {"anti_entropy_share": 1.0, "suspected": 0.0})
    metrics["scenario_metrics"] = {
        "convergence_s": seconds if converged else None,
        "rounds_of_30_s": round(seconds / (ANTI_ENTROPY_INTERVAL_MS / 1_000), 1) if converged else None,
        "exchanges": metrics["traffic"]["exchanges"],
    }
    metrics["bounds"]["convergence_s"] = 12 * ANTI_ENTROPY_INTERVAL_MS / 1_000
    return cluster, metrics


def run_reconnect(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Measure the traffic that two nodes need to resync after reconnecting.

    Cases: nothing changed; 100 catalogs changed, with and without sync cursors; all catalogs changed; and one node lost
    90% of its data.
    """
    cluster = SimulatedCluster(params)
    first = cluster.nodes[0]
    second = cluster.nodes[1]
    # Exclude their own streams, because own heads are exchanged separately in the status message.
    streams = cluster.coop.members[2 : 2 + params.stored_heads]
    if len(streams) < params.stored_heads:
        raise InvalidSimulationError(
            f"Storing {params.stored_heads:,} heads requires {params.stored_heads + 2:,} nodes (--nodes)."
        )
    for member in streams:
        data = cluster.coop.sign_head(member, 1_000_000 + member.number, b"stored %d" % member.number)
        for node in (first, second):
            _preload_head(node, data)
    seqs = {node: node.tx.gossip_items.get_last_seq() for node in (first, second)}
    changes = min(100, params.stored_heads)
    results: SimulationMetrics = {}
    cases: tuple[tuple[str, int, tuple[SimulatedNode, ...]], ...]
    cases = (
        ("no_change", 0, ()),
        ("changes", changes, ()),
        ("changes_cursor_lost", changes, (first,)),
        ("changes_both_cursors_lost", changes, (first, second)),
        ("all_changed", params.stored_heads, ()),
        ("heads_lost", 0, (first,)),
    )
    for name, changed_count, without_cursor in cases:
        for node, peer in ((first, second), (second, first)):
            nonce = bytes(8) if node in without_cursor else peer.tx.meta.get("store_nonce") or bytes(8)
            node.tx.peers.set_cursor(peer.member.member_id, nonce, seqs[peer])
        for member in streams[:changed_count]:
            rev = 2_000_000_000 + cluster.scheduler.now_us + member.number
            _preload_head(second, cluster.coop.sign_head(member, rev, b"changed %d" % rev))
        if name == "heads_lost":
            for item in first.tx.gossip_items.list_by_kind(ItemKind.HEAD)[: params.stored_heads * 9 // 10]:
                first.tx.gossip_items.delete(item.item_id)
        results[name] = _measure_reconnect(cluster, first, second)
        seqs = {node: node.tx.gossip_items.get_last_seq() for node in (first, second)}
    metrics = collect_pair_metrics(cluster, (first, second))
    metrics["scenario_metrics"] = results
    item_count = first.tx.gossip_items.count()
    metrics["bounds"] |= {
        "reconnect_no_change": 250,
        "reconnect_changes": 300 * changes,
        "reconnect_changes_cursor_lost": 65_000 * max(1.0, item_count / 10_000),
        # The node that received all the heads considers its cursor stale and reconciles, since it cannot know that the
        # other was offline. This costs 551 bytes per head up to MAX_ITEMS heads, and 606 beyond, where one more request
        # is needed.
        "reconnect_all_changed": 650 * params.stored_heads + 1_000,
        "reconnect_heads_lost": 400 * params.stored_heads + 100_000 * max(1.0, item_count / 10_000),
        "reconnect_changes_both_cursors_lost": 130_000 * max(1.0, item_count / 10_000),
    }
    return cluster, metrics


def _preload_head(node: SimulatedNode, data: bytes) -> None:
    """Store a signed catalog head on a node as if it had been received earlier."""
    node.ingest.ingest(node.tx.as_transaction(), ItemKind.HEAD, data)


def _measure_reconnect(cluster: SimulatedCluster, first: SimulatedNode, second: SimulatedNode) -> SimulationMetrics:
    """Start two nodes, let them sync with each other, and measure the traffic after the handshake."""
    meter = TrafficMeter(cluster)
    rounds = cluster.recorder.rounds
    redundant = cluster.recorder.redundant_sync_items
    for node in (second, first):
        node.env = replace(cluster.env, anti_entropy=False, auto_dial=False)
        node.start()
        node.dialer.pause()
    cluster.network.dial(first, second.number, lambda _number: None)
    start_us = cluster.scheduler.now_us
    cluster.run_until(lambda: first.tx.gossip_items.get_frontier() == second.tx.gossip_items.get_frontier(), 60)
    cluster.run_for(2)
    after = {name: counts["bytes"] for name, counts in meter.read()["kinds"].items()}
    session_kinds = "HelloMessage", "AuthMessage", "NeighborsMessage", "PingMessage", "PongMessage"
    session_bytes = sum(after.get(name, 0) for name in session_kinds)
    for node in (first, second):
        node.crash(resets=True)
    cluster.run_for(2)
    return {
        "bytes_after_handshake": sum(after.values()) - session_bytes - after.get("CloseMessage", 0),
        "rounds_both_sides": cluster.recorder.rounds - rounds,
        "redundant_items": cluster.recorder.redundant_sync_items - redundant,
        # Check the node that was behind; what it received since is not new to the other.
        "cursors_saved": first.tx.peers.get_cursor(second.member.member_id)
        == (second.tx.meta.get("store_nonce"), second.tx.gossip_items.get_last_seq()),
        "converged": first.tx.gossip_items.get_frontier() == second.tx.gossip_items.get_frontier(),
        "seconds": round((cluster.scheduler.now_us - start_us) / SECOND - 4, 2),
        "kinds": after,
    }


def collect_pair_metrics(cluster: SimulatedCluster, nodes: tuple[SimulatedNode, SimulatedNode]) -> SimulationMetrics:
    """Return the metrics of a two-node run."""
    health = metrics.collect_health_metrics(cluster)
    health["frontiers"] = cluster.count_frontiers(nodes)
    return {
        "connections": {"mean": 1.0, "min": 1, "max": 1, "min_outbound": 0},
        "health": health,
        "bounds": {"suspected": 0.0},
    }


def run_cost(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Measure steady-state bandwidth while members publish at random at the given rate."""
    cluster = SimulatedCluster(params)
    cluster.warm_up()
    members = params.members or params.nodes
    per_second = members * params.heads_per_day / DAY_S
    # Exclude startup traffic: building the broadcast tree and the first anti-entropy rounds.
    cluster.run_for(60)
    meter = TrafficMeter(cluster)
    count = max(1, round(per_second * params.minutes * 60))
    start_us = cluster.scheduler.now_us
    traces = cluster.publish_randomly(count, 1_000 / per_second)
    cluster.run_for(max(0.0, params.minutes * 60 - (cluster.scheduler.now_us - start_us) / SECOND))
    daily = meter.read()
    metrics = finish_run(cluster, traces, meter, get_fault_free_bounds(cluster))
    metrics["traffic"] = daily
    wire_per_s = daily["node_wire_bytes_per_day"] / DAY_S
    metrics["cost"] = {
        "members": members,
        "heads_per_day": params.heads_per_day,
        "heads_per_second": round(per_second, 4),
        "measured_items": len(traces),
        "sent_per_hour": round(wire_per_s * 3_600),
        "sent_per_day": round(wire_per_s * DAY_S),
        "payload_per_day": round(per_second * DAY_S * sum(len(trace.data) for trace in traces) / max(1, len(traces))),
        "by_group_per_day": {
            name: round(size / params.nodes / daily["seconds"] * DAY_S) for name, size in daily["groups"].items()
        },
    }
    cluster.run_until(lambda: cluster.count_frontiers() == 1, CONVERGENCE_TIMEOUT_S)
    return cluster, metrics
