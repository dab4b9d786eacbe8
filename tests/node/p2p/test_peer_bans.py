"""Tests that peers sending forged items are banned temporarily and honest peers never are."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.p2p import peer_bans
from coopnode.node.p2p.peer_bans import INITIAL_BAN_MS, MAX_BAN_MS, PeerBanList
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.gossip_items import StoredItem
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import statements, versions
from coopnode.protocol.limits import EPOCHS_PER_KEY
from coopnode.protocol.p2p import misbehavior
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import (
    BlocksRequest,
    BlocksResponse,
    PingMessage,
    PongMessage,
    PushMessage,
    WireMessage,
)
from coopnode.protocol.p2p.misbehavior import PeerVerdict
from tests.support.members import InMemoryCoop, corrupt_signature, sign_contact, sign_head, sign_statement
from tests.support.network import (
    LiveCluster,
    LiveNode,
    ScriptedPeer,
    connect_peer,
    honest_responder,
    run_cluster,
    wait_until,
)
from tests.support.rpc import rpc


@pytest_asyncio.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[LiveCluster]:
    async with run_cluster(tmp_path) as running:
        yield running


@pytest_asyncio.fixture
async def node_and_peer(cluster: LiveCluster) -> AsyncIterator[tuple[LiveNode, NodeContext]]:
    """Yield a running node and the context of an offline member for a scripted peer to use."""
    anna, bert = await cluster.copy_coop("anna", "bert")
    await wait_until(lambda: anna.get_frontier() == bert.get_frontier(), "for convergence")
    await cluster.stop("bert")
    with open_member_context(cluster, "bert") as context:
        yield anna, context


@contextmanager
def open_member_context(cluster: LiveCluster, name: str) -> Iterator[NodeContext]:
    context, lock = open_context(DataDirectory(cluster.path / name), Environment(), None)
    yield context
    context.database.close()
    lock.release()


@dataclass
class FakeSigner:
    """The subset of MemberNode that the signing helpers need."""

    context: NodeContext

    @property
    def member_id(self) -> bytes:
        return self.context.member_id

    @property
    def stream(self) -> catalog_head.StreamId:
        return self.context.publisher.stream


def as_signer(context: NodeContext) -> Any:
    return FakeSigner(context)


def now_us() -> int:
    return time.time_ns() // 1_000


def advance_clock(live_node: LiveNode, milliseconds: int) -> None:
    """Advance a running node's monotonic clock."""
    steady_ms = live_node.context.env.monotonic_ms
    live_node.context.env = replace(live_node.context.env, monotonic_ms=lambda: steady_ms() + milliseconds)


def make_unknown_statement(context: NodeContext) -> bytes:
    """Return a statement of a kind that only a future version would know."""
    body = {"v": 1, "kind": "petition", "member": context.member_id, "epoch": 0, "revision": 1, "what": "later"}
    coop_id = context.require_coop().coop_id
    return signing.sign_object("petition", coop_id, encode(body), context.keys.signing_seed).to_bytes()


def make_stranger_contact(context: NodeContext) -> bytes:
    data = sign_contact(as_signer(context), "Nobody")
    return data.replace(context.member_id, bytes(20))


def make_non_canonical_contact(context: NodeContext) -> bytes:
    """Return a contact statement whose first key has a non-minimal encoding: same value, different ID."""
    body = sign_contact(as_signer(context), "Bert", revision=2**60)[64:]
    longer = body[:1] + b"\xd9" + bytes([body[1] - 0xA0]) + body[2:]
    coop_id = context.require_coop().coop_id
    return signing.sign_object(statements.CONTACT, coop_id, longer, context.keys.signing_seed).to_bytes()


FORGED: dict[str, Callable[[NodeContext], PushMessage]] = {
    "head with invalid signature": lambda core: PushMessage([corrupt_signature(make_head(core))], [], []),
    "head of another co-op": lambda core: PushMessage([make_foreign_head(core)], [], []),
    "truncated head": lambda core: PushMessage([make_head(core)[:-1]], [], []),
    "statement with invalid signature": lambda core: PushMessage(
        [], [corrupt_signature(sign_contact(as_signer(core), "B", revision=2**60))], []
    ),
    "statement with trailing bytes": lambda core: PushMessage([], [sign_contact(as_signer(core), "B") + b"\0"], []),
    "non-canonical statement": lambda core: PushMessage([], [make_non_canonical_contact(core)], []),
    "identity statement with invalid signature": lambda core: PushMessage(
        [], [], [corrupt_signature(rotate_keys(core).identity_log[-1])]
    ),
}


def make_head(context: NodeContext) -> bytes:
    return sign_head(as_signer(context), StreamVersion(0, now_us())).signed.to_bytes()


def make_foreign_head(context: NodeContext) -> bytes:
    body = sign_head(as_signer(context), StreamVersion(0, now_us())).signed.body
    return signing.sign_object(catalog_head.HEAD_DOMAIN, bytes(32), body, context.keys.signing_seed).to_bytes()


def get_items(tx: Transaction, kind: ItemKind) -> list[StoredItem]:
    return tx.gossip_items.list_by_kind(kind)


async def assert_connection_alive(peer: ScriptedPeer) -> None:
    """Assert that the connection is still open after everything sent. Heads may still wait to be processed."""
    pong_count = len(peer.get_received(PongMessage))
    await peer.send(PingMessage(7))
    await wait_until(lambda: len(peer.get_received(PongMessage)) > pong_count, "for a pong")
    assert peer.closed is None


# Forged items


@pytest.mark.parametrize("what", FORGED)
async def test_forged_item_closes_connection_and_bans_peer(
    node_and_peer: tuple[LiveNode, NodeContext], what: str
) -> None:
    anna, context = node_and_peer
    forged = FORGED[what](context)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send(forged)
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
        assert peer.close_reason == "forged"
    stored = [item.data for kind in ItemKind for item in anna.context.database.read(get_items, kind)]
    assert not {*forged.heads, *forged.statements, *forged.identities} & set(stored)
    async with connect_peer(context, anna, honest_responder(context), send_status=False) as peer:
        await wait_until(lambda: peer.closed is not None, "to be rejected")
        assert peer.close_reason == "forged"
    assert anna.node._dialer is not None
    assert list(anna.node._dialer.get_banned_peers()) == [context.member_id]
    assert not anna.node._dialer.visit(context.member_id)
    advance_clock(anna, INITIAL_BAN_MS)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await assert_connection_alive(peer)


async def test_forging_peer_stays_connected_without_bans(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test."""
    anna, context = node_and_peer
    monkeypatch.setattr(PeerBanList, "check_results", lambda *_: None)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        for forge in FORGED.values():
            await peer.send(forge(context))
        await wait_until(lambda: sum(anna.get_rejections().values()) == len(FORGED), "for each item's rejection")
        await assert_connection_alive(peer)


async def test_items_an_honest_node_may_send_cause_no_ban(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer
    ahead = sign_head(as_signer(context), StreamVersion(0, now_us() + 10**12)).signed.to_bytes()
    void = sign_statement(as_signer(context), statements.BALLOT, proposal=bytes(32), choice="yes")
    valid = sign_contact(as_signer(context), "Bert again", revision=2**60)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send(
            PushMessage([ahead], [make_unknown_statement(context), make_stranger_contact(context), void, valid], [])
        )
        await assert_connection_alive(peer)
    stored = [item.data for item in anna.context.database.read(lambda tx: tx.gossip_items.list_by_topic(b"contact"))]
    assert valid in stored
    assert set(anna.get_rejections()) == {"unknown_kind"}
    assert not anna.node.peer_bans.get_active_bans()


async def test_banned_peer_reconnects_after_ban_expires(cluster: LiveCluster) -> None:
    anna, bert = await cluster.copy_coop("anna", "bert")
    (connection,) = anna.get_open_connections()
    anna.node.peer_bans.ban_peer(connection, "it sent a head with a forged signature")
    await wait_until(lambda: not anna.get_open_connections() and not bert.get_open_connections(), "for the disconnect")
    await asyncio.sleep(0)
    assert list(anna.node.peer_bans.get_active_bans()) == [bert.context.member_id]
    advance_clock(anna, INITIAL_BAN_MS)
    advance_clock(bert, INITIAL_BAN_MS)  # skip its dial backoff
    await wait_until(lambda: anna.get_open_connections() and bert.get_open_connections(), "for a connection")
    await bert.add_listing("flour", "after all")
    await wait_until(lambda: anna.get_roots() == bert.get_roots(), "for convergence")


async def test_ban_duration_doubles_and_resets_after_a_day(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer
    durations = []
    for _ in range(7):
        async with connect_peer(context, anna, honest_responder(context)) as peer:
            await peer.send(PushMessage([corrupt_signature(make_head(context))], [], []))
            await wait_until(lambda: peer.closed is not None, "for the disconnect")
        (ban,) = anna.node.peer_bans.get_active_bans().values()
        durations.append(ban.duration_ms // INITIAL_BAN_MS)
        advance_clock(anna, ban.duration_ms)
        assert not anna.node.peer_bans.get_active_bans()
    assert durations == [1, 2, 4, 8, 16, 24, 24]
    advance_clock(anna, MAX_BAN_MS)
    assert not anna.node.peer_bans.get_active_bans()
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send(PushMessage([corrupt_signature(make_head(context))], [], []))
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
    (ban,) = anna.node.peer_bans.get_active_bans().values()
    assert ban.duration_ms == INITIAL_BAN_MS


async def test_ban_list_is_bounded(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, _ = node_and_peer
    monkeypatch.setattr(peer_bans, "MAX_BANNED_PEERS", 3)

    class ClosedConnection:
        def __init__(self, peer: bytes) -> None:
            self.peer = peer

        def close(self, *_: object) -> None:
            """Do nothing."""

    for number in range(5):
        anna.node.peer_bans.ban_peer(ClosedConnection(bytes([number]) * 20), "it lied")  # type: ignore[arg-type]
    assert [member_id[0] for member_id in anna.node.peer_bans.get_active_bans()] == [2, 3, 4]


# Key rotation


def rotate_keys(context: NodeContext) -> keystore.MemberKeys:
    return keystore.rotate_keys(context.keys, 1, context.env.random_bytes)


def sign_head_with(keys: keystore.MemberKeys, context: NodeContext, epoch: int) -> bytes:
    return sign_head(as_signer(context), StreamVersion(epoch, now_us()), seed=keys.signing_seed).signed.to_bytes()


@pytest.mark.parametrize("tells", [True, False])
async def test_head_with_unknown_key_triggers_identity_request(
    node_and_peer: tuple[LiveNode, NodeContext], tells: bool
) -> None:
    """A head can overtake its key rotation. Without the request, the sender would be banned."""
    anna, context = node_and_peer
    new = rotate_keys(context)
    head = sign_head_with(new, context, 1)

    def reply(message: WireMessage) -> WireMessage | None:
        if isinstance(message, BlocksRequest):
            return BlocksResponse(
                message.request, False, [], [*context.keys.identity_log, *([new.identity_log[-1]] if tells else [])]
            )
        return honest_responder(context)(message)

    async with connect_peer(context, anna, reply) as peer:
        await peer.send(PushMessage([head], [], []))
        if tells:
            head_id = catalog_head.decode_head(head).head_id
            await wait_until(
                lambda: anna.context.database.read(lambda tx: tx.gossip_items.contains(head_id)), "for the head"
            )
            # The sender opened this session with the key that it has replaced, and may reconnect with the new one.
            await wait_until(lambda: peer.closed is not None, "for the old key's session to end")
            assert peer.closed is not None
            assert "not the member's latest key" in peer.closed.detail
            assert not anna.node.peer_bans.get_active_bans()
        else:
            await wait_until(lambda: peer.closed is not None, "for the disconnect")
            assert peer.close_reason == "forged"


async def test_node_left_behind_bans_nobody_for_a_key_that_it_lacks(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, context = node_and_peer
    head = sign_head_with(rotate_keys(context), context, 1)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        monkeypatch.setattr(versions, "SUPPORTED_VERSION", 0)
        await peer.send(PushMessage([head], [], []))
        await wait_until(lambda: "bad_signature" in anna.get_rejections(), "for the rejection")
        await assert_connection_alive(peer)
        await wait_until(lambda: not anna.node.peer_bans._tasks, "for the verdict")
    assert not anna.node.peer_bans.get_active_bans()


async def test_peer_unaware_of_rotation_is_not_banned(cluster: LiveCluster) -> None:
    """Someone signs with cora's old key. bert has not seen the rotation and relays the head."""
    anna, _, cora = await cluster.copy_coop("anna", "bert", "cora")
    old = cora.context.keys
    await cluster.stop("bert")
    await cora.run_operation(rpc(RotateKey))
    log = cora.context.keys.identity_log[-1]
    cora_id = cora.context.member_id
    await wait_until(lambda: len(get_identities(anna, cora_id)) == 2, "for the new key")
    assert get_identities(anna, cora_id)[-1] == log
    stolen = sign_head_with(old, cora.context, EPOCHS_PER_KEY)
    with open_member_context(cluster, "bert") as context:
        async with connect_peer(context, anna, honest_responder(context)) as peer:
            await peer.send(PushMessage([stolen], [], []))
            await wait_until(lambda: "bad_signature" in anna.get_rejections(), "for the rejection")
            await assert_connection_alive(peer)
            await wait_until(lambda: not anna.node.peer_bans._tasks, "for the verdict")
            await assert_connection_alive(peer)
    assert anna.get_rejections()["bad_signature"] == 1
    assert not anna.node.peer_bans.get_active_bans()


def get_identities(live_node: LiveNode, member_id: bytes) -> list[bytes]:
    items = live_node.context.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.IDENTITY, member_id))
    return [item.data for item in items]


async def test_key_rotation_under_load_bans_no_honest_node(cluster: LiveCluster) -> None:
    nodes = await cluster.copy_coop("anna", "bert", "cora")
    anna, bert, cora = nodes

    async def publish_listings(live_node: LiveNode, number: int) -> None:
        for index in range(number):
            await live_node.add_listing(f"sku-{index}", f"edition {index} of {live_node.name}")

    async def rotate_repeatedly(live_node: LiveNode) -> None:
        for _ in range(4):
            await live_node.run_operation(rpc(RotateKey))
            await live_node.add_listing("key", "signed with a new key")

    await asyncio.gather(
        *(publish_listings(live_node, 25) for live_node in nodes), rotate_repeatedly(anna), rotate_repeatedly(bert)
    )

    def has_converged() -> bool:
        return (
            len({tuple(sorted(replica.get_roots().items())) for replica in nodes})
            == 1
            == len({replica.get_frontier() for replica in nodes})
        )

    await wait_until(has_converged, "for convergence")
    assert [live_node.node.peer_bans.get_active_bans() for live_node in nodes] == [{}, {}, {}]
    assert ["forged" in live_node.get_rejections() for live_node in nodes] == [False] * 3
    # A rotation closes the sessions of the old key, and one of three connections is not needed to converge.
    await wait_until(lambda: all(len(node.get_open_connections()) == 2 for node in nodes), "for the full mesh")
    for live_node in nodes:
        items = live_node.context.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.HEAD))
        epochs = {
            catalog_head.decode_head(item.data).stream.member_id: catalog_head.decode_head(item.data).version.epoch
            for item in items
        }
        last = 4 * EPOCHS_PER_KEY
        assert epochs == {anna.context.member_id: last, bert.context.member_id: last, cora.context.member_id: 0}


async def test_unanswered_identity_request_disconnects_without_ban(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, context = node_and_peer
    requests: list[BlocksRequest] = []

    def reply(message: WireMessage) -> WireMessage | None:
        if isinstance(message, BlocksRequest):
            requests.append(message)
            return None
        return honest_responder(context)(message)

    async with connect_peer(context, anna, reply) as peer:
        await peer.send(PushMessage([sign_head_with(rotate_keys(context), context, 1)], [], []))
        await wait_until(lambda: requests, "for the request")
        (connection,) = anna.get_open_connections()
        await connection._handle_events(connection.session.tick(anna.context.env.monotonic_ms() + 31_000))
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
        assert peer.close_reason == "timed_out"
    assert not anna.node.peer_bans.get_active_bans()


async def test_rotation_looks_forged_without_identity_request(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control: judged by the local identity log alone, an honest peer is banned."""
    anna, context = node_and_peer
    original = misbehavior.classify_bad_signature
    monkeypatch.setattr(
        misbehavior, "classify_bad_signature", lambda *row, has_peer_log: original(*row, has_peer_log=True)
    )
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send(PushMessage([sign_head_with(rotate_keys(context), context, 1)], [], []))
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
        assert peer.close_reason == "forged"


def test_invalid_application_does_not_incriminate_relay(net: InMemoryCoop) -> None:
    """Which of its three signatures is invalid may depend on the inviter's identity log."""
    net.create_coop("anna")
    cora = net.create_member("cora")
    data = sign_statement(
        net["anna"],
        statements.APPLICATION,
        invitation=bytes(32),
        name="Cora",
        log=[cora.context.keys.identity_log[0]],
    )
    verdict = net["anna"].context.database.read(
        peer_bans._classify_bad_signature, net["anna"].context, ItemKind.STATEMENT, data, identities_fetched=True
    )
    assert verdict is PeerVerdict.EXCUSED
