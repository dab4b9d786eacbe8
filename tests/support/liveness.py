"""Co-ops whose members go missing, and their liveness reports."""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.runtime.liveness.models import LivenessReport
from coopnode.protocol.governance import statements
from tests.support.members import InMemoryCoop
from tests.support.network import LiveCluster, LiveNode, wait_until


def create_coop(net: InMemoryCoop, *names: str) -> None:
    """Create a co-op whose members have published their names and a direct address."""
    net.create_coop(*names)
    for name in names:
        publish_urls(net, name, [f"http://{name}.test"])


def publish_urls(net: InMemoryCoop, name: str, urls: list[str]) -> None:
    net.run_operation(name, lambda tx, context: context.publish_contact(tx, urls))


def get_report(net: InMemoryCoop, name: str = "anna", *, connected: Iterable[str] | None = None) -> LivenessReport:
    """Return the report of a node that is connected to the given nodes, by default to all that are running."""
    context = net[name].context
    peers = [net[peer].member_id for peer in (net.members if connected is None else connected) if peer != name]
    return context.database.read(liveness.build_report, context, peers)


def get_step(report: LivenessReport) -> str:
    assert report.continuation is not None
    return report.continuation.step


async def create_settled_coop(cluster: LiveCluster, *names: str) -> LiveNode:
    """Create a co-op in which every node knows that all are tellers, and return the founder's node."""
    shops = await cluster.create_coop(*names)
    await wait_until(lambda: all(len(shop.context.require_state().tellers) == len(names) for shop in shops))
    read = shops[0].context.database.read
    topic = statements.CONTACT.encode()
    await wait_until(lambda: len(read(lambda tx: tx.gossip_items.list_by_topic(topic))) == len(names), "for the names")
    await wait_for_connections(shops[0], len(names) - 1)
    return shops[0]


async def wait_for_connections(shop: LiveNode, count: int) -> None:
    await wait_until(lambda: len(shop.node.cut_off_monitor.list_connected_members()) == count, "for the connections")
