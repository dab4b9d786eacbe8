"""Tests over real sockets: nodes converge despite malicious, slow or malformed peers."""

from __future__ import annotations

import asyncio
import inspect
import shutil
import time
from collections.abc import AsyncIterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import pytest_asyncio
from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.governance.rpc_schemas import CommentOnProposal, CreateProposal
from coopnode.node.p2p.request_handlers import handle_request
from coopnode.node.p2p.secure_socket import dial_channel
from coopnode.node.runtime.rpc_schemas import TakeOverPublishing
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.grace_period import get_grace_end_ms
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance.blocks import decode_certificate
from coopnode.protocol.limits import MAX_COMMENTS, MAX_INT, MAX_RECON_REQUESTS
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.messages import (
    BlocksRequest,
    BlocksResponse,
    ChangesRequest,
    DataRequest,
    DeltaRequest,
    DuplicateNodeMessage,
    ItemsRequest,
    PeerResponse,
    PingMessage,
    PongMessage,
    PushMessage,
    ReconcileRequest,
    ReconcileResponse,
    StatusMessage,
    TrieRequest,
    TrieResponse,
    WireMessage,
)
from tests.support.network import (
    LiveCluster,
    LiveNode,
    SingleChunkCatalog,
    connect_peer,
    deltas_response,
    honest_responder,
    no_changes_response,
    no_deltas_response,
    run_cluster,
    wait_until,
)
from tests.support.rpc import rpc


@pytest_asyncio.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[LiveCluster]:
    async with run_cluster(tmp_path) as running:
        yield running


async def wait_for_convergence(*nodes: LiveNode) -> None:
    def has_converged() -> bool:
        return len({tuple(sorted(replica.get_roots().items())) for replica in nodes}) == 1 and (
            len({replica.get_frontier() for replica in nodes}) == 1
        )

    await wait_until(has_converged, "for convergence")


# Honest peers


async def test_nodes_converge_and_offline_node_catches_up(cluster: LiveCluster) -> None:
    anna, bert, cora = await cluster.create_coop("anna", "bert", "cora")
    for live_node in (anna, bert, cora):
        await live_node.add_listing("flour", f"flour of {live_node.name}")
    await wait_until(
        lambda: all(len(live_node.get_roots()) == 3 for live_node in (anna, bert, cora)), "for all catalogs"
    )
    await wait_for_convergence(anna, bert, cora)
    await cluster.stop("cora")
    await anna.add_listing("rye", "new while cora is away")
    await cluster.start("cora")
    await wait_until(lambda: cluster["cora"].phase is PublisherPhase.READY, "until ready")
    await wait_for_convergence(anna, bert, cluster["cora"])
    stream = anna.context.publisher.stream
    title = cluster["cora"].context.database.read(lambda tx: tx.catalogs.get(stream, "listing", b"rye"))
    assert title is not None
    await wait_until(lambda: cluster["cora"].node.indexer.search("rye", 5, 0).total == 1, "for the index")


async def test_simultaneous_dials_leave_one_connection(cluster: LiveCluster) -> None:
    anna, bert = await cluster.copy_coop("anna", "bert")

    async def connect(source: LiveNode, other: LiveNode) -> None:
        context = source.node.context
        url = other.node.url
        coop_id = context.require_coop().coop_id
        async with aiohttp.ClientSession() as client:
            socket = await dial_channel(client, url, coop_id, ChannelService.GOSSIP, context.env)
            await source.node.gossiper.run_connection(socket, url=url)

    calls = [
        asyncio.create_task(connect(source, other)) for source, other in ((anna, bert), (bert, anna)) for _ in range(2)
    ]

    def has_one_connection() -> bool:
        return all(
            len(live_node.node.gossiper.connections) == 1 and len(live_node.get_open_connections()) == 1
            for live_node in (anna, bert)
        )

    await wait_until(
        lambda: sum(task.done() for task in calls) >= 3 and has_one_connection(), "for a single connection"
    )
    assert [live_node.phase for live_node in (anna, bert)] == [PublisherPhase.READY] * 2, (
        "neither node should be taken for a duplicate"
    )
    await anna.add_listing("flour", "after the collision")
    await wait_for_convergence(anna, bert)
    for task in calls:
        task.cancel()
    await asyncio.gather(*calls, return_exceptions=True)


async def test_stopping_node_starts_no_catch_up_tasks(cluster: LiveCluster) -> None:
    anna, _ = await cluster.copy_coop("anna", "bert")
    await wait_until(anna.get_open_connections, "for a connection")
    connection = anna.get_open_connections()[0]
    await anna.node.disconnect_peers()
    before = asyncio.all_tasks()
    anna.node.gossiper.schedule_catch_up(connection)
    assert asyncio.all_tasks() == before


async def test_task_cancelled_before_it_starts_is_closed(cluster: LiveCluster) -> None:
    (anna,) = await cluster.create_coop("anna")
    work = asyncio.sleep(60)
    anna.node.gossiper._spawn(work, "never started")
    await anna.node.gossiper.stop()
    assert inspect.getcoroutinestate(work) == inspect.CORO_CLOSED


async def test_former_member_can_fetch_its_removal_and_nothing_else(cluster: LiveCluster) -> None:
    anna, bert = await cluster.copy_coop("anna", "bert")
    member_id = bert.context.member_id
    slot = bert.context.require_state().slot
    await bert.run_operation(rpc(LeaveCoop))
    await wait_until(lambda: not anna.context.require_state().is_member(member_id), "for the departure")
    await cluster.stop("bert")
    context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
    with ExitStack() as stack:
        stack.callback(lock.release)
        stack.callback(context.database.close)
        async with connect_peer(context, anna, lambda _: None, send_status=False) as peer:
            await peer.send(replace(peer.build_status(), slot=slot))
            await peer.send_requests(ChangesRequest(0, bytes(8), 0, bytes(32)), BlocksRequest(0, slot))

            def list_responses() -> list[WireMessage]:
                return [message for message in peer.all_received if isinstance(message, PeerResponse)]

            await wait_until(lambda: list_responses() or peer.closed is not None, "for the blocks")
            (response,) = list_responses()
            assert isinstance(response, BlocksResponse)
            removed_slot = anna.context.require_state().members[member_id].since_slot
            assert decode_certificate(response.certificates[-1]).blocks[-1].slot >= removed_slot
            await peer.send(replace(peer.build_status(), slot=removed_slot))
            await wait_until(lambda: peer.closed is not None, "for the disconnect")
            assert peer.close_reason == "not_member"
            assert list_responses() == [response]


# Misbehaving peers


@pytest_asyncio.fixture
async def node_and_peer(cluster: LiveCluster) -> AsyncIterator[tuple[LiveNode, NodeContext]]:
    """Yield a running node and the context of an offline member for a scripted peer to use."""
    anna, bert = await cluster.copy_coop("anna", "bert")
    await anna.add_listing("flour", "of anna")
    await wait_for_convergence(anna, bert)
    await cluster.stop("bert")
    context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
    yield anna, context
    context.database.close()
    lock.release()


async def assert_still_syncs(anna: LiveNode, context: NodeContext) -> None:
    """Assert that the node still syncs a catalog from an honest session."""
    titles = {"honest": encode({"title": "honest"})}
    peer_catalog = SingleChunkCatalog(context, {key.encode(): value for key, value in titles.items()})
    new = peer_catalog.sign_head(time.time_ns() // 1_000)

    def reply(message: WireMessage) -> WireMessage | None:
        # The node may still ask for an earlier head, and would take this catalog for a forgery of that one.
        if isinstance(message, TrieRequest) and message.state_root == peer_catalog.root:
            return peer_catalog.serve_nodes(message)
        return honest_responder(context)(message)

    async with connect_peer(context, anna, reply) as peer:
        await peer.send(PushMessage([new.signed.to_bytes()], [], []))
        await wait_until(lambda: get_stored_root(anna, context) == peer_catalog.root, "for the honest catalog")


def get_stored_root(anna: LiveNode, context: NodeContext) -> bytes | None:
    stream_state = anna.get_stream_state(context.publisher.stream)
    return None if stream_state is None or stream_state.head is None else stream_state.root


@pytest.mark.parametrize(
    ("garbage", "reason"),
    [(b"", "truncated"), (b"\xc1", "malformed"), (b"\x90", "wrong_shape"), (b"\x92\x14\xff", "out_of_range")],
)
async def test_malformed_message_closes_session_and_is_counted(
    node_and_peer: tuple[LiveNode, NodeContext], garbage: bytes, reason: str
) -> None:
    anna, context = node_and_peer
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send_bytes(garbage)
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
        assert peer.close_reason == reason
    await wait_until(lambda: anna.get_rejections().get(reason) == 1, "for the rejection count")
    await assert_still_syncs(anna, context)


async def test_text_frame_closes_session_and_blames_nobody(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send_text("hello")
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
    await assert_still_syncs(anna, context)
    assert "malformed" not in anna.get_rejections()


async def test_mismatched_chunk_closes_session_and_is_not_stored(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer
    good = SingleChunkCatalog(context, {b"k": encode({"title": "good"})})
    bad = SingleChunkCatalog(context, {b"k": encode({"title": "evil"})})
    new = good.sign_head(time.time_ns() // 1_000)

    def lie(message: WireMessage) -> WireMessage | None:
        if isinstance(message, TrieRequest):
            return bad.serve_nodes(message) if message.collection else good.serve_nodes(message)
        return honest_responder(context)(message)

    before = get_stored_root(anna, context)
    async with connect_peer(context, anna, lie) as peer:
        await peer.send(PushMessage([new.signed.to_bytes()], [], []))
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
        assert peer.close_reason == "chunk_mismatch"
    assert get_stored_root(anna, context) == before
    await assert_still_syncs(anna, context)


async def test_response_of_wrong_type_closes_session(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer

    def lie(message: WireMessage) -> WireMessage | None:
        return TrieResponse(message.request, None, b"", []) if isinstance(message, ChangesRequest) else None

    async with connect_peer(context, anna, lie) as peer:
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
        assert peer.close_reason == "unsolicited"
    await assert_still_syncs(anna, context)


async def test_slow_peer_does_not_delay_others(cluster: LiveCluster) -> None:
    anna, bert, cora = await cluster.copy_coop("anna", "bert", "cora")
    await wait_for_convergence(anna, bert, cora)
    await cluster.stop("bert")
    context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
    peer_catalog = SingleChunkCatalog(context, {b"k": encode({"title": "slow"})})
    pending: list[TrieRequest] = []

    def delay_response(message: WireMessage) -> WireMessage | None:
        if isinstance(message, TrieRequest):
            pending.append(message)
            return None
        return honest_responder(context)(message)

    async with connect_peer(context, anna, delay_response) as peer:
        await peer.send(PushMessage([peer_catalog.sign_head(time.time_ns() // 1_000).signed.to_bytes()], [], []))
        await wait_until(lambda: pending, "for a request")
        await cora.add_listing("rye", "meanwhile")
        await wait_until(
            lambda: anna.get_roots().get(cora.context.member_id) == cora.get_roots()[cora.context.member_id], "for cora"
        )
        peer.responder = lambda message: peer_catalog.serve_nodes(message) if isinstance(message, TrieRequest) else None
        await peer.send(peer_catalog.serve_nodes(pending[0]))
        await wait_until(lambda: get_stored_root(anna, context) == peer_catalog.root, "for the slow peer")
    context.database.close()
    lock.release()


@pytest.mark.parametrize("number", [8, 9])
async def test_requests_before_status_are_limited(node_and_peer: tuple[LiveNode, NodeContext], number: int) -> None:
    anna, context = node_and_peer
    async with connect_peer(context, anna, honest_responder(context), send_status=False) as peer:
        await peer.send(*(ChangesRequest(1 + index, bytes(8), 0, bytes(32)) for index in range(number)), PingMessage(1))
        await wait_until(
            lambda: peer.closed is not None or peer.get_received(PongMessage), "for a pong or the disconnect"
        )
        if number > 8:
            await wait_until(lambda: peer.closed is not None, "for the disconnect")
            assert peer.close_reason == "too_many"
        else:
            assert peer.close_reason == ""
    await assert_still_syncs(anna, context)


async def test_peer_that_is_still_connecting_learns_that_the_clock_was_set(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, context = node_and_peer
    async with connect_peer(context, anna, honest_responder(context), send_status=False) as peer:
        await wait_until(lambda: peer.get_received(StatusMessage), "for the first status")
        real_time_ns = time.time_ns
        monkeypatch.setattr(time, "time_ns", lambda: real_time_ns() + 120 * 10**9)
        await anna.node.clock_monitor.check()
        await peer.send(peer.build_status())
        await wait_until(lambda: len(peer.get_received(StatusMessage)) > 1, "for the new time")


async def test_clock_that_is_behind_starts_a_grace_period_at_the_true_time(
    node_and_peer: tuple[LiveNode, NodeContext],
) -> None:
    anna, context = node_and_peer
    true_ms = context.env.now_ms() + 14 * DAY_MS
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send(replace(peer.build_status(), time_ms=true_ms))
        await wait_until(lambda: anna.context.database.read(get_grace_end_ms, true_ms), "for the grace period")
    assert anna.context.database.read(get_grace_end_ms, true_ms + 4 * DAY_MS) is None


async def test_deltas_with_wrong_root_fall_back_to_trie_sync(
    node_and_peer: tuple[LiveNode, NodeContext],
) -> None:
    """The author signed both and is at fault. The last good state is served until the trie sync ends."""
    anna, context = node_and_peer
    first = SingleChunkCatalog(context, {b"k": encode({"title": "first"})})
    second = SingleChunkCatalog(context, {b"k": encode({"title": "second"})})
    rev = time.time_ns() // 1_000
    wrong: dict[bytes, bytes | None] = {b"k": encode({"title": "third"})}
    old = first.sign_head(rev)
    new = second.sign_head(rev + 1, wrong, rev)
    waiting: list[TrieRequest] = []

    def reply(message: WireMessage) -> WireMessage | None:
        if isinstance(message, DeltaRequest):
            return (
                deltas_response(message.request, new, wrong)
                if message.from_rev == rev
                else no_deltas_response(message, old)
            )
        if isinstance(message, TrieRequest):
            if message.state_root == first.root:
                return first.serve_nodes(message)
            waiting.append(message)
            return None
        return honest_responder(context)(message)

    async with connect_peer(context, anna, reply) as peer:
        await peer.send(PushMessage([old.signed.to_bytes()], [], []))
        await wait_until(lambda: get_stored_root(anna, context) == first.root, "for the first state")
        await peer.send(PushMessage([new.signed.to_bytes()], [], []))
        await wait_until(lambda: waiting, "for the trie sync")
        stream_state = anna.get_stream_state(context.publisher.stream)
        assert stream_state is not None
        assert stream_state.desync
        assert (stream_state.root, stream_state.head) == (first.root, old.signed.to_bytes()), (
            "the last good state is served"
        )
        peer.responder = lambda message: second.serve_nodes(message) if isinstance(message, TrieRequest) else None
        await peer.send(second.serve_nodes(waiting[0]))
        await wait_until(lambda: get_stored_root(anna, context) == second.root, "for the repair")
        stream_state = anna.get_stream_state(context.publisher.stream)
        assert stream_state is not None
        assert stream_state.desync is None
        assert peer.closed is None


async def test_valid_deltas_need_no_trie_sync(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer
    first = SingleChunkCatalog(context, {b"k": encode({"title": "first"})})
    second = SingleChunkCatalog(context, {b"k": encode({"title": "second"})})
    rev = time.time_ns() // 1_000
    ops: dict[bytes, bytes | None] = dict(second.records)
    old = first.sign_head(rev)
    new = second.sign_head(rev + 1, ops, rev)

    def reply(message: WireMessage) -> WireMessage | None:
        if isinstance(message, DeltaRequest):
            return (
                deltas_response(message.request, new, ops)
                if message.from_rev == rev
                else no_deltas_response(message, old)
            )
        if isinstance(message, TrieRequest):
            return first.serve_nodes(message)
        return honest_responder(context)(message)

    async with connect_peer(context, anna, reply) as peer:
        await peer.send(PushMessage([old.signed.to_bytes()], [], []))
        await wait_until(lambda: get_stored_root(anna, context) == first.root, "for the first state")
        await peer.send(PushMessage([new.signed.to_bytes()], [], []))
        await wait_until(lambda: get_stored_root(anna, context) == second.root, "for the second state")
        assert {message.state_root for message in peer.received if isinstance(message, TrieRequest)} == {first.root}


async def test_deltas_with_wrong_revision_fall_back_to_trie_sync(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    """Stored under that revision they would be useless to other peers, and it overflows a database integer."""
    anna, context = node_and_peer
    first = SingleChunkCatalog(context, {b"k": encode({"title": "first"})})
    second = SingleChunkCatalog(context, {b"k": encode({"title": "second"})})
    rev = time.time_ns() // 1_000
    ops: dict[bytes, bytes | None] = dict(second.records)
    old = first.sign_head(rev)
    new = second.sign_head(rev + 1, ops, rev)

    def reply(message: WireMessage) -> WireMessage | None:
        if isinstance(message, DeltaRequest) and message.from_rev == rev:
            response = deltas_response(message.request, new, ops)
            return replace(response, segments=[[MAX_INT, response.segments[0][1]]])
        if isinstance(message, TrieRequest):
            return (first if message.state_root == first.root else second).serve_nodes(message)
        return honest_responder(context)(message)

    async with connect_peer(context, anna, reply) as peer:
        await peer.send(PushMessage([old.signed.to_bytes()], [], []))
        await wait_until(lambda: get_stored_root(anna, context) == first.root, "for the first state")
        await peer.send(PushMessage([new.signed.to_bytes()], [], []))
        await wait_until(lambda: get_stored_root(anna, context) == second.root, "for the second state")


async def test_forged_deltas_are_blamed_on_the_peer(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer
    first = SingleChunkCatalog(context, {b"k": encode({"title": "first"})})
    second = SingleChunkCatalog(context, {b"k": encode({"title": "second"})})
    rev = time.time_ns() // 1_000
    old = first.sign_head(rev)
    new = second.sign_head(rev + 1, dict(second.records), rev)

    def lie(message: WireMessage) -> WireMessage | None:
        if isinstance(message, DeltaRequest):
            forged: dict[bytes, bytes | None] = {b"k": encode({"title": "forged"})}
            return (
                deltas_response(message.request, new, forged)
                if message.from_rev == rev
                else no_deltas_response(message, old)
            )
        if isinstance(message, TrieRequest):
            return first.serve_nodes(message)
        return honest_responder(context)(message)

    async with connect_peer(context, anna, lie) as peer:
        await peer.send(PushMessage([old.signed.to_bytes()], [], []))
        await wait_until(lambda: get_stored_root(anna, context) == first.root, "for the first state")
        await peer.send(PushMessage([new.signed.to_bytes()], [], []))
        await wait_until(lambda: peer.closed is not None, "for the disconnect")
        assert peer.close_reason == "delta_mismatch"
    stream_state = anna.get_stream_state(context.publisher.stream)
    assert stream_state is not None
    assert (stream_state.root, stream_state.desync) == (first.root, None)


# Restored and duplicated nodes


async def test_node_is_ready_only_after_catching_up(
    cluster: LiveCluster, node_and_peer: tuple[LiveNode, NodeContext]
) -> None:
    """Otherwise a restored teller could sign again in a slot it has forgotten."""
    _, context = node_and_peer
    await cluster.stop("anna")
    anna = await cluster.start("anna")
    waiting: list[ChangesRequest] = []

    def delay_response(message: WireMessage) -> WireMessage | None:
        if isinstance(message, ChangesRequest):
            waiting.append(message)
        return None

    async with connect_peer(context, anna, delay_response) as peer:
        await wait_until(lambda: waiting, "for the request")
        await anna.node.run_action(lambda tx: anna.context.process_pending(tx))
        assert not anna.context.consensus.catch_up.is_complete
        await peer.send(no_changes_response(waiting[0]))
        await wait_until(lambda: anna.context.consensus.catch_up.is_complete, "until it has caught up")


async def test_restored_node_resumes_publishing_in_next_epoch(cluster: LiveCluster, tmp_path: Path) -> None:
    anna, bert = await cluster.copy_coop("anna", "bert")
    await bert.add_listing("flour", "old")
    await wait_for_convergence(anna, bert)
    await cluster.stop("bert")
    shutil.copytree(tmp_path / "bert", tmp_path / "backup")
    bert = await cluster.start("bert")
    await wait_until(lambda: bert.phase is PublisherPhase.READY, "until ready")
    await bert.add_listing("rye", "said after the backup")
    await wait_for_convergence(anna, bert)
    await cluster.stop("bert")
    shutil.rmtree(tmp_path / "bert")
    shutil.copytree(tmp_path / "backup", tmp_path / "bert")
    bert = await cluster.start("bert")
    await bert.add_listing("salt", "edited after the restore")

    def has_recovered() -> bool:
        version = bert.get_version()
        return bert.phase is PublisherPhase.READY and version is not None and version.epoch == 1

    await wait_until(has_recovered, "for recovery")
    await wait_for_convergence(anna, bert)
    stream = bert.context.publisher.stream
    skus = anna.context.database.read(lambda tx: sorted(key for key, _ in tx.catalogs.iter_records(stream, "listing")))
    assert skus == [b"flour", b"rye", b"salt"]


async def test_duplicate_nodes_halt_until_one_takes_over(cluster: LiveCluster, tmp_path: Path) -> None:
    anna, bert = await cluster.copy_coop("anna", "bert")
    await bert.add_listing("flour", "before")
    await wait_for_convergence(anna, bert)
    await cluster.stop("bert")
    shutil.copytree(tmp_path / "bert", tmp_path / "copy")
    bert = await cluster.start("bert")
    copy = await cluster.start("copy")
    await wait_until(lambda: bert.phase is copy.phase is PublisherPhase.HALTED, "for both to halt")
    assert anna.phase is PublisherPhase.READY
    await copy.add_listing("rye", "waits")
    assert copy.get_version() == bert.get_version()
    await cluster.stop("bert")
    status = await copy.run_operation(rpc(TakeOverPublishing))
    assert status["publication"]["state"] in ("ready", "behind")
    await wait_until(lambda: copy.phase is PublisherPhase.READY, "for the takeover")
    await wait_for_convergence(anna, copy)
    assert copy.get_version() is not None
    assert copy.get_version() > StreamVersion(1, 0)  # type: ignore[operator]
    stream = copy.context.publisher.stream
    rye = anna.context.database.read(lambda tx: tx.catalogs.get(stream, "listing", b"rye"))
    assert rye is not None


async def test_unproven_duplicate_claim_does_not_halt_node(
    cluster: LiveCluster, node_and_peer: tuple[LiveNode, NodeContext]
) -> None:
    """Replaying something signed by an earlier run of the node is not proof either."""
    anna, context = node_and_peer
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        earlier = peer.session.handshake_proof
    anna = await cluster.restart("anna")
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await wait_until(lambda: anna.phase is PublisherPhase.READY, "until ready")
        await peer.send(
            DuplicateNodeMessage(b"invented"),
            DuplicateNodeMessage(b"invented", bytes(100)),
            DuplicateNodeMessage(b"invented", earlier),
            PingMessage(1),
        )
        await wait_until(
            lambda: any(isinstance(message, PongMessage) for message in peer.all_received),
            "for all messages to be processed",
        )
        assert anna.phase is PublisherPhase.READY


async def test_replayed_duplicate_proof_does_not_undo_takeover(
    cluster: LiveCluster, node_and_peer: tuple[LiveNode, NodeContext]
) -> None:
    anna, context = node_and_peer
    await cluster.stop("anna")
    shutil.copytree(cluster.path / "anna", cluster.path / "copy")
    async with connect_peer(context, await cluster.start("copy"), honest_responder(context)) as peer:
        claim = DuplicateNodeMessage(b"the copy", peer.session.handshake_proof)
    await cluster.stop("copy")
    anna = await cluster.start("anna")
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send(claim)
        await wait_until(lambda: anna.phase is PublisherPhase.HALTED, "for the node to halt")
        await anna.run_operation(rpc(TakeOverPublishing))
        await peer.send(claim, PingMessage(1))
        await wait_until(
            lambda: any(isinstance(message, PongMessage) for message in peer.all_received),
            "for all messages to be processed",
        )
        assert anna.phase is PublisherPhase.READY


async def test_stale_pong_does_not_satisfy_liveness_probe(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise both runs would be reported as duplicates and publishing would halt until a takeover."""
    anna, bert = await cluster.copy_coop("anna", "bert")
    await wait_for_convergence(anna, bert)
    gossip = anna.node.gossiper
    connection = gossip.get_connections()[bert.context.member_id]
    assert await gossip.duplicate_detector.is_alive(connection, 30), "the peer answers the probe"
    monkeypatch.setattr(connection, "send", lambda message: None)
    alive, _ = await asyncio.gather(
        gossip.duplicate_detector.is_alive(connection, 0.1), gossip._on_message(connection, PongMessage(0))
    )
    assert not alive


# Lost cursors


async def post_comments(live_node: LiveNode, count: int) -> str:
    """Post `count` comments, which all members store, and return the last poll's ID."""
    for offset in range(0, count, MAX_COMMENTS):
        poll = (
            await live_node.run_operation(rpc(CreateProposal), title=f"{live_node.name} {offset}", window_ms=3_600_000)
        )["id"]
        for index in range(min(MAX_COMMENTS, count - offset)):
            await live_node.run_operation(rpc(CommentOnProposal), proposal=poll, text=f"{index}")
    return str(poll)


def record_requests(monkeypatch: pytest.MonkeyPatch) -> list[tuple[WireMessage, WireMessage]]:
    """Return a list that records every (request, response) pair handled by any node."""
    exchanges: list[tuple[WireMessage, WireMessage]] = []

    def record(tx: Transaction, request: DataRequest) -> PeerResponse:
        response = handle_request(tx, request)
        exchanges.append((request, response))
        return response

    monkeypatch.setattr("coopnode.node.p2p.gossip_service.handle_request", record)
    return exchanges


async def test_lost_cursors_recover_by_set_reconciliation(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert = await cluster.copy_coop("anna", "bert")
    await post_comments(anna, 120)
    await wait_for_convergence(anna, bert)
    await cluster.stop("bert")
    await anna.add_listing("flour", "new while bert is away")
    await post_comments(anna, 3)
    context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
    context.database.write(lambda tx: tx.peers.clear_cursors())
    shared = set(context.database.read(lambda tx: tx.gossip_items.list_ids()))
    shared &= set(anna.context.database.read(lambda tx: tx.gossip_items.list_ids()))
    context.database.close()
    lock.release()
    # Anna's cursor is stale too, so she would reconcile and send the new items, possibly before Bert asks for them.
    monkeypatch.setattr("coopnode.node.p2p.sync.catchup.build_put_messages", lambda _tx, _ids: [])
    exchanges = record_requests(monkeypatch)
    bert = await cluster.start("bert")
    await wait_until(lambda: bert.phase is PublisherPhase.READY, "until ready")
    await wait_for_convergence(anna, bert)
    requests = [request for request, _ in exchanges]
    assert not [entry for entry in requests if isinstance(entry, ChangesRequest) and entry.cursor == 0]
    assert [entry for entry in requests if isinstance(entry, ReconcileRequest)]
    fetched = [entry for request in requests if isinstance(request, ItemsRequest) for entry in request.ids]
    # Besides the four new items, the tellers sign a number of consensus votes that depends on timing.
    assert 4 <= len(fetched) <= len(shared) // 3
    assert len(shared) > 100
    assert len(set(fetched) & shared) <= 2, "at most bert's own recently replaced items"
    nonce = anna.context.database.read(lambda tx: tx.meta.get("store_nonce"))

    def get_cursor() -> tuple[bytes, int] | None:
        return bert.context.database.read(lambda tx: tx.peers.get_cursor(anna.context.member_id))

    await wait_until(get_cursor, "until the cursor is saved, which follows the items")
    cursor = get_cursor()
    assert cursor is not None
    assert cursor[0] == nonce
    assert cursor[1] <= anna.context.database.read(lambda tx: tx.gossip_items.get_last_seq())


async def test_reconciliation_sends_items_only_the_requester_has(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert = await cluster.copy_coop("anna", "bert")
    poll = await post_comments(anna, 100)
    await wait_for_convergence(anna, bert)
    before = anna.get_frontier()
    monkeypatch.setattr(
        bert.node.gossiper.broadcaster, "broadcast", lambda *_args, **_how: None
    )  # drop bert's broadcasts
    for text in ("Yes.", "No."):
        await bert.run_operation(rpc(CommentOnProposal), proposal=poll, text=text)
    assert bert.get_frontier() != before == anna.get_frontier()
    bert.context.database.write(lambda tx: tx.peers.clear_cursors())
    (connection,) = bert.get_open_connections()
    await bert.node.gossiper._catch_up(connection)
    await wait_for_convergence(anna, bert)


@pytest.mark.parametrize("lie", ["equal", "unsolicited", "endless"])
async def test_false_reconciliation_responses_are_harmless(
    cluster: LiveCluster, node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch, lie: str
) -> None:
    anna, context = node_and_peer
    await post_comments(anna, 80)
    anna.context.database.write(lambda tx: tx.peers.clear_cursors())
    requests: list[WireMessage] = []

    def reply(message: WireMessage) -> WireMessage | None:
        requests.append(message)
        if isinstance(message, ReconcileRequest):
            rows: list[list[Any]] = [[b"", 2, bytes(32)]]  # one row for all ranges
            if lie == "equal":
                rows = [[bound, 0, None] for bound, _, _ in message.ranges]
            if lie == "endless":
                rows = [[bound, *([1, bytes(16)] if mode else [0, None])] for bound, mode, _ in message.ranges]
            return ReconcileResponse(message.request, b"a lie...", 7, rows)
        return honest_responder(context)(message)

    async with connect_peer(context, anna, reply) as peer:
        if lie == "unsolicited":
            await wait_until(lambda: peer.closed is not None, "for the disconnect")
            assert peer.close_reason == "unsolicited"
        elif lie == "endless":
            await wait_until(
                lambda: [request for request in requests if isinstance(request, ChangesRequest)],
                "for the fallback to Since",
            )
            assert sum(isinstance(request, ReconcileRequest) for request in requests) == MAX_RECON_REQUESTS
        else:
            await wait_until(
                lambda: [request for request in requests if isinstance(request, ReconcileRequest)], "for the request"
            )
            await peer.send(PingMessage(1))
            await wait_until(lambda: peer.get_received(PongMessage), "for a pong")
            assert peer.closed is None
    await assert_still_syncs(anna, context)
