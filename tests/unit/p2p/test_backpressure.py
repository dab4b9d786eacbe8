"""Tests that slow readers get all their responses without unbounded buffering."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.core.context import NodeContext, open_context
from coopnode.governance.rpc_schemas import CommentOnProposal, CreateProposal
from coopnode.p2p import connection as p2p_connection
from coopnode.p2p.connection import SEND_HIGH_WATER_BYTES, PeerConnection
from coopnode.protocol.limits import MAX_COMMENTS, MAX_REQUESTS_IN_FLIGHT, MAX_RESPONSE_BYTES, MIB
from coopnode.protocol.p2p.messages import (
    ChangesRequest,
    ChangesResponse,
    PingMessage,
    PongMessage,
    ReconcileRequest,
    encode_wire_message,
)
from tests.support.network import LiveNode, ScriptedPeer, connect_peer, honest_responder, run_cluster, wait_until
from tests.support.rpc import rpc

REQUEST_COUNT = 2 * MAX_REQUESTS_IN_FLIGHT
"""The maximum number of pending requests a node accepts."""
TEXT = "x" * 8_000


@pytest_asyncio.fixture
async def node_and_peer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[tuple[LiveNode, NodeContext]]:
    """Yield a node with more data than fits in one response, and the context of an offline member."""
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        for number in range(2 * MAX_RESPONSE_BYTES // len(TEXT)):
            if number % MAX_COMMENTS == 0:
                poll = (await anna.run_operation(rpc(CreateProposal), title=f"{number}", window_ms=3_600_000))["id"]
            await anna.run_operation(rpc(CommentOnProposal), proposal=poll, text=TEXT)
        await wait_until(lambda: anna.get_frontier() == bert.get_frontier(), "for convergence")
        await cluster.stop("bert")
        context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
        # Let the peer send the maximum number of requests; an honest node sends half as many.
        monkeypatch.setattr("coopnode.protocol.p2p.session.MAX_REQUESTS_IN_FLIGHT", REQUEST_COUNT)
        yield anna, context
        context.database.close()
        lock.release()


def shrink_send_buffer(anna: LiveNode) -> PeerConnection:
    """Shrink the kernel send buffer so that the backlog stays visible in the application."""
    (connection,) = anna.get_open_connections()
    raw: Any = connection._socket.get_extra_info("socket")
    raw.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65_536)
    return connection


async def request_without_reading(peer: ScriptedPeer, anna: LiveNode, count: int) -> PeerConnection:
    connection = shrink_send_buffer(anna)
    peer.reading.clear()
    await peer.send_requests(*[ChangesRequest(0, bytes(8), 0, bytes(32))] * count)
    return connection


async def skip_pacing(_: PeerConnection) -> None:
    """Read the next message without delay."""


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
        await wait_until(
            lambda: peer.get_received(ChangesRequest) or peer.get_received(ReconcileRequest),
            "for the node's first request",
        )
        connection = await request_without_reading(peer, anna, REQUEST_COUNT)
        await wait_until(lambda: connection.is_full, "for a full send buffer")
        gate = anna.node.gossiper.request_limiter
        await wait_until(lambda: (gate._active, gate.queued_count) == (0, 0), "for the limiter to drain")
        assert connection.unsent_bytes < SEND_HIGH_WATER_BYTES + 3 * MAX_RESPONSE_BYTES
        assert anna.node.gossiper._pending_requests[connection] > 0, "the remaining responses are not built yet"
        peer.reading.set()
        await wait_until(lambda: count_full_responses(peer) == REQUEST_COUNT, "for all responses")
        assert peer.closed is None
    # Two responses may be in progress when the third fills the buffer.
    assert peaks[-1] < SEND_HIGH_WATER_BYTES + 3 * MAX_RESPONSE_BYTES < 32 * MIB


async def test_send_buffer_grows_without_limit_if_bound_is_disabled(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test."""
    anna, context = node_and_peer
    monkeypatch.setattr(p2p_connection, "SEND_HIGH_WATER_BYTES", 10**9)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await wait_until(
            lambda: peer.get_received(ChangesRequest) or peer.get_received(ReconcileRequest),
            "for the node's first request",
        )
        connection = await request_without_reading(peer, anna, REQUEST_COUNT)
        await wait_until(
            lambda: connection.unsent_bytes > SEND_HIGH_WATER_BYTES + 3 * MAX_RESPONSE_BYTES,
            "for the buffer to exceed the bound",
        )


async def test_peer_that_floods_without_reading_is_disconnected(
    node_and_peer: tuple[LiveNode, NodeContext], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, context = node_and_peer
    monkeypatch.setattr(p2p_connection, "MAX_UNSENT_BYTES", SEND_HIGH_WATER_BYTES + 3 * MAX_RESPONSE_BYTES)
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await wait_until(
            lambda: peer.get_received(ChangesRequest) or peer.get_received(ReconcileRequest),
            "for the node's first request",
        )
        connection = await request_without_reading(peer, anna, 4)
        # With pacing, the pings would be read so slowly that the kernel could buffer all the pongs.
        monkeypatch.setattr(connection, "_pace", skip_pacing)
        await wait_until(lambda: connection.is_full, "for a full send buffer")
        ping = encode_wire_message(PingMessage(1))
        with contextlib.suppress(ConnectionError):  # the connection may close while sending
            while connection.is_open:
                await peer.send_bytes(ping)
    await wait_until(lambda: anna.get_rejections().get("too_many") == 1, "for the rejection count")


async def test_pings_are_answered_while_peer_keeps_reading(node_and_peer: tuple[LiveNode, NodeContext]) -> None:
    anna, context = node_and_peer
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        for number in range(2_000):
            await peer.send(PingMessage(number))
        await wait_until(lambda: len(peer.get_received(PongMessage)) == 2_000, "for all pongs")
        assert peer.closed is None
