"""Tests that slow readers get all their responses without unbounded buffering."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
import pytest_asyncio

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.governance.service import add_comment
from coopnode.node.p2p import connection as p2p_connection
from coopnode.node.p2p.connection import SEND_HIGH_WATER_BYTES, PeerConnection
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_COMMENTS, MAX_REQUESTS_IN_FLIGHT, MAX_RESPONSE_BYTES, MIB
from coopnode.protocol.p2p.messages import ChangesRequest, ChangesResponse, PingMessage, PongMessage, ReconcileRequest
from coopnode.protocol.p2p.session import MESSAGE_OVERHEAD_BYTES
from tests.support.network import LiveNode, ScriptedPeer, connect_peer, honest_responder, run_cluster, wait_until
from tests.support.rpc import rpc

REQUEST_COUNT = 2 * MAX_REQUESTS_IN_FLIGHT
"""The maximum number of pending requests a node accepts."""
TEXT = "x" * 8_000
MAX_BACKLOG_BYTES = SEND_HIGH_WATER_BYTES + 3 * MAX_RESPONSE_BYTES
"""Two responses may be in progress when a third fills the buffer."""


def post_comment(tx: Transaction, context: NodeContext, poll: str) -> None:
    add_comment(tx, context, bytes.fromhex(poll), TEXT)


@pytest_asyncio.fixture
async def node_and_peer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[tuple[LiveNode, NodeContext]]:
    """Yield a node with more data than fits in one response, and the context of an offline member."""
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.copy_coop("anna", "bert")
        for number in range(MAX_RESPONSE_BYTES // len(TEXT) + 10):
            if number % MAX_COMMENTS == 0:
                poll = (await anna.run_operation(rpc(CreateProposal), title=f"{number}", window_ms=3_600_000))["id"]
            await anna.run_operation(post_comment, poll=poll)
        await wait_until(lambda: anna.get_frontier() == bert.get_frontier(), "for convergence")
        await cluster.stop("bert")
        context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
        # Let the peer send the maximum number of requests; an honest node sends half as many.
        monkeypatch.setattr("coopnode.protocol.p2p.session.MAX_REQUESTS_IN_FLIGHT", REQUEST_COUNT)
        yield anna, context
        context.database.close()
        lock.release()


@contextmanager
def stalled_writes(anna: LiveNode) -> Iterator[None]:
    """Give the node's sockets the signal that asyncio gives when the peer has stopped reading.

    Merely not reading is unreliable, because the kernel may grow its buffers until they hold all responses.
    """
    assert anna.runner.server is not None
    protocols = anna.runner.server.connections
    for protocol in protocols:
        assert protocol.transport is not None
        protocol.transport.set_write_buffer_limits(high=2**30)  # so that asyncio does not signal as well
        protocol.pause_writing()
    try:
        yield
    finally:
        for protocol in protocols:
            if protocol.writing_paused:
                protocol.resume_writing()


async def wait_for_admission(peer: ScriptedPeer, anna: LiveNode) -> PeerConnection:
    """Return the node's connection to the peer once the node has started to catch up with it."""
    await wait_until(
        lambda: peer.get_received(ChangesRequest) or peer.get_received(ReconcileRequest), "for the node's first request"
    )
    (connection,) = anna.get_open_connections()
    return connection


async def request_full_responses(peer: ScriptedPeer, count: int) -> None:
    await peer.send_requests(*[ChangesRequest(0, bytes(8), 0, bytes(32))] * count)


def count_full_responses(peer: ScriptedPeer) -> int:
    return sum(isinstance(message, ChangesResponse) and len(message.statements) > 50 for message in peer.all_received)


async def test_send_buffer_is_bounded_and_drains_when_peer_reads(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, context = node_and_peer
    peaks = [0]

    def record_peak(connection: PeerConnection) -> None:
        before(connection)
        peaks.append(max(peaks[-1], connection.unsent_bytes))

    before = PeerConnection._update_backpressure
    monkeypatch.setattr(PeerConnection, "_update_backpressure", record_peak)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        connection = await wait_for_admission(peer, anna)
        limiter = anna.node.gossiper.request_limiter
        pending = anna.node.gossiper._pending_requests
        with stalled_writes(anna):
            await request_full_responses(peer, REQUEST_COUNT)
            await wait_until(lambda: connection.is_full, "for a full send buffer")
            await wait_until(
                lambda: (limiter._active, limiter.queued_count) == (0, 0) and pending[connection] >= REQUEST_COUNT - 3,
                "for the remaining requests to wait outside the limiter",
            )
            assert connection.unsent_bytes < MAX_BACKLOG_BYTES
        await wait_until(lambda: count_full_responses(peer) == REQUEST_COUNT, "for all responses")
        assert peer.closed is None
    assert peaks[-1] < MAX_BACKLOG_BYTES < 32 * MIB


async def test_send_buffer_grows_without_limit_if_bound_is_disabled(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test."""
    anna, context = node_and_peer
    monkeypatch.setattr(p2p_connection, "SEND_HIGH_WATER_BYTES", 10**9)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        connection = await wait_for_admission(peer, anna)
        with stalled_writes(anna):
            await request_full_responses(peer, REQUEST_COUNT)
            await wait_until(
                lambda: connection.unsent_bytes > REQUEST_COUNT * MAX_RESPONSE_BYTES > MAX_BACKLOG_BYTES,
                "for all responses to be buffered",
            )


async def test_peer_that_floods_without_reading_is_disconnected(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, context = node_and_peer
    pong_count = 200
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        connection = await wait_for_admission(peer, anna)
        with stalled_writes(anna):
            await request_full_responses(peer, 1)
            await wait_until(lambda: connection.is_full, "for a full send buffer")
            limit = connection.unsent_bytes + pong_count * MESSAGE_OVERHEAD_BYTES
            monkeypatch.setattr(p2p_connection, "MAX_UNSENT_BYTES", limit)
            with suppress(ConnectionError):  # the connection may close while sending
                await peer.send(*map(PingMessage, range(2 * pong_count)))
            await wait_until(lambda: not connection.is_open, "for the disconnection")
    await wait_until(lambda: anna.get_rejections().get("too_many") == 1, "for the rejection count")


async def test_pings_are_answered_while_peer_keeps_reading(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        for number in range(2_000):
            await peer.send(PingMessage(number))
        await wait_until(lambda: len(peer.get_received(PongMessage)) == 2_000, "for all pongs")
        assert peer.closed is None
