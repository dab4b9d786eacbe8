"""Tests for co-ops too large for a full mesh: broadcast trees, anti-entropy and peer rotation."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from unittest.mock import Mock

import pytest
import pytest_asyncio

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.governance.members.rpc_schemas import CreateInvitation
from coopnode.node.p2p import anti_entropy
from coopnode.node.p2p.anti_entropy import AntiEntropy
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.state.consensus.catch_up import TellerCatchUp
from coopnode.node.state.context import NodeContext, open_context
from coopnode.protocol.p2p import overlay, session
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import (
    ChangesRequest,
    GraftMessage,
    HaveMessage,
    NeighborsMessage,
    PingMessage,
    PruneMessage,
    PushMessage,
    WireMessage,
)
from coopnode.protocol.p2p.plumtree import hash_neighbors
from tests.support.network import LiveCluster, LiveNode, connect_peer, honest_responder, run_cluster, wait_until

NAMES = ("anna", "bert", "cora", "dora", "emil", "fred", "gina", "hugo")


@pytest.fixture(autouse=True)
def use_tree(monkeypatch: pytest.MonkeyPatch) -> None:
    """Forward heads as a large co-op does, although these few nodes are all connected."""
    monkeypatch.setattr("coopnode.node.p2p.broadcast.GossipBroadcaster.is_in_clique", False)


@pytest_asyncio.fixture
async def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[LiveCluster]:
    """Yield a cluster in which four nodes exceed the full mesh limit and random visits are disabled."""
    monkeypatch.setattr(overlay, "FULL_MESH_MEMBERS", 3)
    monkeypatch.setattr(overlay, "MIN_CONNECTIONS", 3)
    monkeypatch.setattr(overlay, "MIN_OUTBOUND_CONNECTIONS", 1)
    monkeypatch.setattr(anti_entropy, "ANTI_ENTROPY_INTERVAL_MS", 10**9)
    async with run_cluster(tmp_path) as running:
        yield running


async def wait_for_convergence(*nodes: LiveNode) -> None:
    def has_converged() -> bool:
        return (
            len({tuple(sorted(node.get_roots().items())) for node in nodes})
            == 1
            == len({node.get_frontier() for node in nodes})
        )

    await wait_until(has_converged, "for convergence")


def get_connection(node: LiveNode, other: LiveNode) -> PeerConnection | None:
    return node.node.gossiper.get_connections().get(other.context.member_id)


async def test_broadcast_reaches_all_nodes_without_full_mesh(cluster: LiveCluster) -> None:
    nodes = await cluster.create_coop(*NAMES)
    await wait_until(lambda: all(len(node.node.gossiper.get_neighbors()) >= 3 for node in nodes), "for connections")
    for number in range(5):
        for node in nodes:
            await node.add_listing(f"article-{number}", f"of {node.name}")
    await wait_for_convergence(*nodes)
    assert all(len(node.get_roots()) == len(NAMES) for node in nodes)
    connection_count = sum(len(node.node.gossiper.get_connections()) for node in nodes)
    assert connection_count < len(NAMES) * (len(NAMES) - 1), "unexpected full mesh"
    lazy = [
        connection for node in nodes for connection in node.get_open_connections() if not is_eager(node, connection)
    ]
    assert lazy, "no connection was pruned to lazy mode"
    assert [node.get_rejections() for node in nodes] == [{}] * len(nodes)


def is_eager(node: LiveNode, connection: PeerConnection) -> bool:
    state = node.node.gossiper.broadcaster.get_stats(connection)
    return state is not None and state.eager


async def test_unconnected_nodes_sync_through_a_visit(cluster: LiveCluster) -> None:
    anna, bert = (await cluster.create_coop("anna", "bert", "cora", "dora"))[:2]
    await wait_for_convergence(*cluster.nodes.values())
    for node, other in ((anna, bert), (bert, anna)):
        connection = get_connection(node, other)
        if connection is not None:
            connection.close(None, "apart")
    for node in (anna, bert):
        assert node.node._dialer is not None
        node.node._dialer.dial_missing_peers = lambda: None  # type: ignore[method-assign]  # prevent new connections
    await wait_until(
        lambda: get_connection(anna, bert) is None and get_connection(bert, anna) is None, "for the disconnect"
    )
    for node in list(cluster.nodes.values())[2:]:
        await cluster.stop(node.name)
    await anna.add_listing("flour", "while nobody is linked")
    await bert.add_listing("rye", "while nobody is linked")
    assert anna.get_frontier() != bert.get_frontier()
    dialer = anna.node._dialer
    assert dialer is not None
    await wait_until(lambda: not anna.node.gossiper.verified_addresses, "for the earlier handshakes to be saved")
    visit_ms = anna.context.env.now_ms()
    await wait_until(lambda: dialer.visit(bert.context.member_id), "for a dialable address")
    await wait_until(lambda: get_connection(anna, bert) is not None, "for the visit")
    visit = get_connection(anna, bert)
    assert visit is not None
    await wait_for_convergence(anna, bert)
    assert visit not in anna.node.gossiper.broadcaster
    assert anna.node.gossiper.get_neighbors() == {}
    await wait_until(lambda: not visit.is_open, "for the visitor to leave")
    addresses = anna.context.database.read(lambda tx: tx.peers.list_addresses())
    assert not anna.node.gossiper.verified_addresses
    assert [address for address in addresses if address.last_seen_ms > visit_ms] == [], "a visit saves no address"
    assert not anna.get_rejections()
    assert not bert.get_rejections()


async def test_waiting_node_visits_teller_candidates_that_are_no_neighbors(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert = await cluster.create_coop("anna", "bert")
    visit = Mock()
    anti_entropy = AntiEntropy(bert.context, Mock(get_connections=dict), visit)
    with monkeypatch.context() as patch:
        patch.setattr("coopnode.node.p2p.anti_entropy.is_full_mesh", lambda _: False)
        catch_up = TellerCatchUp(bert.context.member_id, bert.context.is_clock_ahead)
        patch.setattr(bert.context.consensus, "catch_up", catch_up)
        await anti_entropy.visit_awaited_peer()
        catch_up.record_peer(anna.context.member_id)
        await anti_entropy.visit_awaited_peer()
    visit.assert_called_once_with(anna.context.member_id)


async def test_anti_entropy_covers_neighbors_and_other_members(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna = (await cluster.create_coop("anna", "bert", "cora", "dora"))[0]
    visited: list[bytes] = []
    caught_up: list[PeerConnection] = []
    monkeypatch.setattr(anna.node.gossiper, "schedule_catch_up", caught_up.append)

    def visit(member_id: bytes) -> bool:
        visited.append(member_id)
        return True

    anti_entropy = AntiEntropy(anna.context, anna.node.gossiper, visit)
    linked = set(anna.node.gossiper.get_connections())
    others = {node.context.member_id for node in cluster.nodes.values()} - {anna.context.member_id}
    for _ in range(60):
        anti_entropy.sync_with_random_peer()
    assert set(visited) == others - linked
    assert {connection.peer for connection in caught_up} == linked
    unable_to_dial = AntiEntropy(anna.context, anna.node.gossiper, lambda _: False)
    caught_up.clear()
    for _ in range(10):
        unable_to_dial.sync_with_random_peer()
    assert len(caught_up) == 10, "falls back to a neighbor if no one can be dialed"


@pytest.mark.parametrize("mute", [True, False])
async def test_outbound_peer_that_relays_nothing_is_dropped(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch, mute: bool
) -> None:
    nodes = await cluster.create_coop("anna", "bert", "cora", "dora")
    await wait_for_convergence(*nodes)

    def list_replaceable() -> list[tuple[LiveNode, PeerConnection]]:
        """Leave out visits, which are outbound too but never replaced."""
        return [
            (node, connection)
            for node in nodes
            for connection in node.node.gossiper.get_connections().values()
            if connection.is_overlay_outbound
            and not connection.is_visit
            and connection in node.node.gossiper.broadcaster
        ]

    await wait_until(list_replaceable, "for an outbound connection")
    anna, ours = list_replaceable()[0]
    other = next(node for node in nodes if node.context.member_id == ours.peer)
    if mute:
        for connection in other.get_open_connections():
            monkeypatch.setattr(connection, "_next_message", lambda _link: None)
    monkeypatch.setattr(overlay, "ROTATE_AFTER_ITEMS", 2)
    monkeypatch.setattr(overlay, "ROTATE_AFTER_MS", 0)
    publisher = next(node for node in nodes if node not in (anna, other))
    for number in range(7):
        if number == 1:  # What the peer had sent before it fell silent has arrived by now.
            anna.node.gossiper.broadcaster.reset_stats(ours)
        await publisher.add_listing(f"article-{number}", "news")
        await wait_until(
            lambda: anna.get_roots()[publisher.context.member_id] == publisher.get_roots()[publisher.context.member_id],
            "for the new head",
        )
    broadcaster = anna.node.gossiper.broadcaster

    def count_relayed() -> int:
        state = broadcaster.get_stats(ours)
        return 0 if state is None else state.items_relayed

    if not mute:
        # The peer may have received everything from us, so make it relay an old item.
        back = get_connection(other, anna)
        assert back is not None
        heads = other.context.database.read(
            lambda tx: tx.gossip_items.list_by_kind(ItemKind.HEAD, publisher.context.member_id)
        )
        back.send(PushMessage([heads[0].data], [], []))
        await wait_until(count_relayed, "for the peer to relay an item")
    anti_entropy = AntiEntropy(anna.context, anna.node.gossiper, lambda _: False)
    for connection in anna.get_open_connections():
        if connection is not ours:  # Only one is dropped at a time, and another may have had nothing to relay.
            broadcaster.reset_stats(connection)
    anti_entropy.rotate_unproductive_peer()
    assert ours.is_open is not mute, broadcaster.get_stats(ours)
    if not mute:
        assert count_relayed() == 0, "a new evaluation period starts"


@pytest_asyncio.fixture
async def node_and_peer(cluster: LiveCluster) -> AsyncIterator[tuple[LiveNode, NodeContext]]:
    """Yield a running node and the context of an offline member."""
    anna, bert = await cluster.create_coop("anna", "bert")
    await wait_for_convergence(anna, bert)
    await cluster.stop("bert")
    context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
    yield anna, context
    context.database.close()
    lock.release()


async def test_inbound_connections_are_refused_at_the_limit(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, context = node_and_peer
    monkeypatch.setattr(overlay, "MAX_PEER_CONNECTIONS", 0)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await wait_until(lambda: anna.node.gossiper.get_connections() != {}, "for the connection")
        await peer.send(PingMessage(1))
        assert peer.session.state is session.SessionState.OPEN, "a full mesh accepts every member"
    monkeypatch.setattr(overlay, "FULL_MESH_MEMBERS", 0)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send(NeighborsMessage(hash_neighbors([context.member_id, anna.context.member_id, bytes(20)])))
        await wait_until(lambda: peer.close_reason, "for the Bye message")
        assert peer.close_reason == "leaving"
    assert not anna.get_rejections()


async def test_full_node_admits_members_who_have_no_other_connection(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(overlay, "FULL_MESH_MEMBERS", 1)
    monkeypatch.setattr(overlay, "MAX_PEER_CONNECTIONS", 1)
    (anna,) = await cluster.create_coop("anna")
    invitation = (await anna.node.execute(CreateInvitation(uses=9, endpoints=[anna.node.url]))).invitation

    def has_relay(node: LiveNode) -> bool:
        return bool(node.node.relay_client.status.relays)

    connections: dict[str, PeerConnection | None] = {}
    for name in ("bert", "cora", "dora"):
        node = await cluster.join(name, invitation, host="0.0.0.0")  # It advertises no address.
        await wait_until(partial(has_relay, node), f"for a place for {name}")
        connections[name] = get_connection(anna, node)
    for node in cluster.nodes.values():
        await node.add_listing("flour", f"of {node.name}")
    await wait_for_convergence(*cluster.nodes.values())
    assert {name: get_connection(anna, cluster[name]) for name in connections} == connections, "nobody was displaced"


@pytest.mark.parametrize("reports_neighbors", [True, False], ids=["first of two neighbors", "release 0.3"])
async def test_full_node_has_one_extra_place_for_each_member(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch, reports_neighbors: bool
) -> None:
    anna, context = node_and_peer
    monkeypatch.setattr(overlay, "FULL_MESH_MEMBERS", 0)
    monkeypatch.setattr(overlay, "MAX_PEER_CONNECTIONS", 0)
    member_ids = [context.member_id, anna.context.member_id]
    reports = [NeighborsMessage(hash_neighbors(ids)) for ids in (member_ids, [*member_ids, bytes(20)])]
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        if reports_neighbors:
            await peer.send(*reports)
        await wait_until(lambda: peer.get_received(ChangesRequest), "for admission")
        # A second process with the same keys is not closed as a duplicate connection.
        keys = context.keys
        copy = session.LocalPeer(context.require_coop().coop_id, keys.identity, keys.signing_seed, b"the copy")
        monkeypatch.setattr("tests.support.network.LocalPeer", Mock(return_value=copy))
        async with connect_peer(context, anna, honest_responder(context)) as second:
            await second.send(reports[0])
            await wait_until(lambda: second.close_reason, "for the refusal")
            assert second.closed is not None
            assert "connection limit" in second.closed.detail
        assert not peer.close_reason


async def test_silent_peer_is_suspected_until_it_responds(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, context = node_and_peer
    monkeypatch.setattr(session, "PING_INTERVAL_MS", 100)
    monkeypatch.setattr(session, "SUSPECT_AFTER_MS", 50)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        peer_id = context.member_id
        await wait_until(lambda: peer_id in anna.node.gossiper.get_neighbors(), "for the connection")
        monkeypatch.setattr(peer.session, "data_to_send", list)  # stop sending pongs
        await wait_until(
            lambda: anna.node.gossiper.get_neighbors()[peer_id].is_unresponsive, "for the peer to be suspected"
        )
        assert anna.node.gossiper.get_connections(), "it may only be slow"
        monkeypatch.undo()
        await peer.send(PingMessage(7))
        await wait_until(
            lambda: not anna.node.gossiper.get_neighbors()[peer_id].is_unresponsive, "for the suspicion to clear"
        )


async def test_own_items_are_pushed_after_prune_and_have_triggers_graft(
    node_and_peer: tuple[LiveNode, NodeContext],
) -> None:
    anna, context = node_and_peer
    received: list[WireMessage] = []

    def reply(message: WireMessage) -> WireMessage | None:
        received.append(message)
        return honest_responder(context)(message)

    async with connect_peer(context, anna, reply) as peer:
        await wait_until(lambda: any(isinstance(entry, ChangesRequest) for entry in received), "for the connection")
        await peer.send(PruneMessage())
        await peer.send(PingMessage(1))
        await asyncio.sleep(0)
        await anna.add_listing("flour", "an own word goes whole to all")
        await wait_until(lambda: any(isinstance(entry, PushMessage) for entry in received), "for a head")
        assert not any(isinstance(entry, HaveMessage) for entry in received)
        await peer.send(HaveMessage(bytes(8)))
        await wait_until(lambda: GraftMessage(bytes(8)) in received, "for the Graft")
