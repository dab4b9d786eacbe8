"""Co-ops whose few reachable nodes have more members to serve than ordinary places."""

from __future__ import annotations

import pytest

from benchmarks.simulator import runner
from benchmarks.simulator.cluster import CONVERGENCE_TIMEOUT_S, SimulatedCluster
from benchmarks.simulator.connection import SimulatedConnection
from benchmarks.simulator.parameters import apply_overrides
from coopnode.protocol.limits import MAX_PEER_CONNECTIONS
from tests.simulator.violations.scenario import ALL_SCENARIOS

pytestmark = [pytest.mark.slow, pytest.mark.batch]


def create_cluster(node_count: int, reachable_count: int) -> SimulatedCluster:
    """Return stopped nodes, of which only the first `reachable_count` accept connections."""
    cluster = SimulatedCluster(
        apply_overrides(runner.get_default_parameters("nat", ALL_SCENARIOS), {"nodes": node_count})
    )
    for node in cluster.nodes[reachable_count:]:
        cluster.network.reachable[node.number] = False
    return cluster


def list_links(cluster: SimulatedCluster) -> set[SimulatedConnection]:
    """Return the lasting connections that the listener has admitted, as their dialers see them."""
    return {
        connection
        for node in cluster.get_live_nodes()
        for connection in node.connections
        if connection.is_outbound
        and not connection.is_visit
        and isinstance(remote := connection.endpoint.remote.connection, SimulatedConnection)
        and remote.is_admitted
    }


def assert_all_receive_updates(cluster: SimulatedCluster) -> None:
    nodes = cluster.get_live_nodes()
    assert cluster.run_until_delivered(cluster.publish_all([nodes[0], nodes[-1]], 100))


@pytest.mark.parametrize(("node_count", "reachable_count"), [(60, 1), (100, 1), (60, 2), (100, 2), (90, 7)])
def test_latecomers_get_a_place_and_displace_nobody(node_count: int, reachable_count: int) -> None:
    cluster = create_cluster(node_count, reachable_count)
    reachable = cluster.nodes[:reachable_count]
    cluster.start(cluster.nodes[:-3])
    assert cluster.run_until(
        lambda: all(sum(link.is_admitted for link in node.connections) >= MAX_PEER_CONNECTIONS for node in reachable),
        CONVERGENCE_TIMEOUT_S,
    )
    earlier = list_links(cluster)
    cluster.start(cluster.nodes[-3:])
    cluster.run_for(300)
    assert_all_receive_updates(cluster)
    settled = list_links(cluster)
    assert earlier <= settled
    for node in cluster.nodes[-3:]:
        assert len(settled.intersection(node.connections)) == 1
    cluster.run_for(300)
    assert list_links(cluster) == settled, "an idle co-op keeps its connections"


def test_remaining_reachable_node_takes_over_from_a_failed_one() -> None:
    cluster = create_cluster(100, 2)
    cluster.start()
    cluster.run_for(300)
    cluster.nodes[0].crash(resets=False)
    cluster.run_for(300)
    assert len(list_links(cluster)) == 98
    assert_all_receive_updates(cluster)
    cluster.nodes[0].start()
    assert_all_receive_updates(cluster)
