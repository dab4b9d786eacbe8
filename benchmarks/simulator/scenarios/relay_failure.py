"""The scenario in which most nodes are behind NAT and their circuit relays fail: first half of them, then all."""

from __future__ import annotations

from collections.abc import Sequence

from benchmarks.simulator.circuit_relays import CircuitNode
from benchmarks.simulator.cluster import CONVERGENCE_TIMEOUT_S, SimulatedCluster
from benchmarks.simulator.metrics import SimulationMetrics, TrafficMeter
from benchmarks.simulator.parameters import InvalidSimulationError, SimulationParameters
from benchmarks.simulator.scenarios.broadcast import finish_run
from benchmarks.simulator.scenarios.faults import ALLOWED_FAULTS
from benchmarks.simulator.scheduler import SECOND
from coopnode.node.p2p.circuits.client import WANTED_RELAYS
from coopnode.protocol.limits import CIRCUIT_SESSION_TIMEOUT_MS, MIN_CONNECTIONS, SESSION_TIMEOUT_MS

MAX_FAILOVER_S = CIRCUIT_SESSION_TIMEOUT_MS / 1_000 + 10
"""Time to notice a silent relay, reserve at another and tell everyone."""


def run_relay_failure(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Put the fraction `share` of the nodes behind NAT, and let them publish while their relays fail and return."""
    cluster = SimulatedCluster(params, lambda _number: CircuitNode)
    nodes = [node for node in cluster.random.sample(cluster.nodes, params.nodes) if isinstance(node, CircuitNode)]
    hidden_count = int(params.nodes * params.share)
    hidden = nodes[:hidden_count]
    relays = nodes[hidden_count:]
    if not hidden or len(relays) < 2:
        raise InvalidSimulationError("This scenario requires a node behind NAT and two relays (--nodes, --share).")
    for node in hidden:
        cluster.network.reachable[node.number] = False
    heads: list[bytes] = []

    def publish(node: CircuitNode) -> None:
        heads.append(node.publish(b"content %d" % len(heads)))

    def start_phase(victims: Sequence[CircuitNode]) -> None:
        """Let relays fail, by power loss and by kill in turn, and schedule a third of the catalog updates."""
        for index, victim in enumerate(victims):
            victim.crash(resets=index % 2 == 1)
        for _ in range(-(-params.items // 3)):
            delay_us = int(cluster.random.random() * MAX_FAILOVER_S * SECOND)
            cluster.scheduler.call_later(delay_us, publish, cluster.random.choice(hidden))

    def wait_until_reachable() -> float | None:
        """Return the seconds until all nodes behind NAT can be reached, or None if that never happens."""
        start_us = cluster.scheduler.now_us
        if not cluster.run_until(lambda: _are_reachable(cluster, hidden, relays), CONVERGENCE_TIMEOUT_S):
            return None
        return (cluster.scheduler.now_us - start_us) / SECOND

    cluster.start()
    meter = TrafficMeter(cluster)
    start_phase(())
    startup_s = wait_until_reachable()
    cluster.run_for(MAX_FAILOVER_S)
    half = (len(relays) + 1) // 2
    start_phase(relays[:half])
    failover_s = wait_until_reachable()
    circuits = sum(
        connection.is_circuit and connection.is_outbound for node in nodes for connection in node.connections
    )
    start_phase(relays[half:])
    cluster.run_for(SESSION_TIMEOUT_MS / 1_000 + 1)
    cut_off = sum(not node.get_connections() for node in hidden)
    for node in relays:
        node.start()
    return_s = wait_until_reachable()
    metrics = finish_run(cluster, [cluster.recorder.traces[head] for head in heads], meter, dict(ALLOWED_FAULTS))
    checks = {
        "Some nodes behind NAT never became reachable.": startup_s is not None,
        f"Replacing the failed relays took more than {MAX_FAILOVER_S:.0f} s.": (
            failover_s is not None and failover_s <= MAX_FAILOVER_S
        ),
        "Some nodes behind NAT did not notice that all relays had failed.": cut_off == len(hidden),
        "Some nodes behind NAT stayed unreachable after the relays returned.": return_s is not None,
    }
    metrics["scenario_metrics"] = {
        "unreachable_nodes": len(hidden),
        "relays": len(relays),
        "failover_s": failover_s,
        "circuits_after_failover": circuits,
        "reachable_after_return_s": return_s,
        "relayed_bytes": cluster.network.traffic.relayed_bytes,
        "dials_to_unreachable": cluster.network.dials_to_unreachable,
        "failed_checks": [message for message, holds in checks.items() if not holds],
    }
    return cluster, metrics


def _are_reachable(cluster: SimulatedCluster, hidden: Sequence[CircuitNode], relays: Sequence[CircuitNode]) -> bool:
    """Return whether each node behind NAT has its reservations and enough connections, and all know its relays."""
    reservations = cluster.network.reservations.keys()
    live_relays = [relay for relay in relays if relay.is_up]
    if len(reservations) < len(hidden) * min(WANTED_RELAYS, len(live_relays)):
        return False
    wanted = min(MIN_CONNECTIONS, len(hidden) + len(live_relays) - 1)
    return all(_count_working_connections(cluster, node) >= wanted for node in hidden) and all(
        reservations == set(node.iter_known_circuits()) for node in (*hidden, *live_relays)
    )


def _count_working_connections(cluster: SimulatedCluster, node: CircuitNode) -> int:
    return sum(
        cluster.nodes[connection.peer_number].is_up and not connection.endpoint.is_cut
        for connection in node.get_connections().values()
    )
