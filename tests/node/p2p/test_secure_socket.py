"""The encrypted channel on real WebSockets."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web
from noise.connection import NoiseConnection

from coopnode.common.environment import Environment
from coopnode.node.p2p import secure_socket
from coopnode.node.p2p.secure_socket import ChannelError, ConnectionOrigin, SecureSocket, accept_websocket, dial_channel
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from coopnode.protocol.p2p.channel import MAX_FRAME_BYTES, ChannelService
from tests.protocol.builders import OTHER_COOP, make_sessions
from tests.support.network import TIMEOUT_S, run_canary, run_cluster


@dataclass
class EchoNode:
    """A node whose gossip service sends the handshake hash and then echoes every message."""

    url: str
    coop_id: bytes
    client: aiohttp.ClientSession
    received: list[bytes] = field(default_factory=list)

    async def serve(self, socket: SecureSocket, _origin: ConnectionOrigin) -> None:
        await socket.send(socket.handshake_hash)
        while (message := await socket.receive()) is not None:
            self.received.append(message)
            await socket.send(message)

    async def dial(self) -> SecureSocket:
        socket = await dial_channel(self.client, self.url, self.coop_id, ChannelService.GOSSIP, Environment())
        assert await socket.receive() == socket.handshake_hash
        return socket


@pytest.fixture
async def echo(tmp_path: Path) -> AsyncIterator[EchoNode]:
    async with run_cluster(tmp_path) as cluster, aiohttp.ClientSession() as client:
        (anna,) = await cluster.create_coop("anna")
        node = EchoNode(anna.node.url, anna.context.require_coop().coop_id, client)
        anna.node.channel_listener.handlers[ChannelService.GOSSIP] = node.serve
        yield node


async def test_messages_are_exchanged_with_coopnode_and_noiseprotocol(echo: EchoNode) -> None:
    socket = await echo.dial()
    for message in (b"", b"a" * 65_515, b"b" * MAX_MESSAGE_BYTES):
        await socket.send(message)
        assert await socket.receive() == message
    await socket.close()

    peer = NoiseConnection.from_name(b"Noise_NN_25519_ChaChaPoly_SHA256")
    peer.set_prologue(b"coopnode/channel/1" + echo.coop_id)
    peer.set_as_initiator()
    peer.start_handshake()
    async with echo.client.ws_connect(echo.url + "/gossip/v1") as websocket:
        await websocket.send_bytes(bytes(peer.write_message(b"gossip")))
        peer.read_message(await websocket.receive_bytes())
        assert peer.decrypt(await websocket.receive_bytes()) == b"\0\0\0\x20" + peer.get_handshake_hash()
        await websocket.send_bytes(peer.encrypt(b"\0\0\0\5bread"))
        assert peer.decrypt(await websocket.receive_bytes()) == b"\0\0\0\5bread"


async def test_invalid_peers_are_disconnected(echo: EchoNode, monkeypatch: pytest.MonkeyPatch) -> None:
    async with echo.client.ws_connect(echo.url + "/gossip/v1") as websocket:
        await websocket.send_bytes(make_sessions()[0].data_to_send()[0])
        close = await websocket.receive(TIMEOUT_S)
    assert (close.type, close.data) == (aiohttp.WSMsgType.CLOSE, aiohttp.WSCloseCode.PROTOCOL_ERROR)
    assert "Encryption is required" in str(close.extra)

    with pytest.raises(ChannelError, match="another co-op"):
        await dial_channel(echo.client, echo.url, OTHER_COOP, ChannelService.GOSSIP, Environment())

    for frame in ("text", bytes(87), bytes(MAX_FRAME_BYTES + 1)):
        socket = await echo.dial()
        await (socket.websocket.send_str(frame) if isinstance(frame, str) else socket.websocket.send_bytes(frame))
        assert await socket.receive() is None
        await socket.close()
    assert echo.received == []

    monkeypatch.setattr(secure_socket, "HANDSHAKE_TIMEOUT_MS", 1)
    async with echo.client.ws_connect(echo.url + "/gossip/v1") as silent:
        assert (await silent.receive(TIMEOUT_S)).type is aiohttp.WSMsgType.CLOSE


@pytest.mark.parametrize(("reply", "problem"), [(None, "closed during"), ("text", "invalid WebSocket frame")])
async def test_dialer_reports_a_listener_without_encryption(reply: str | None, problem: str) -> None:
    async def handle(request: web.Request) -> web.StreamResponse:
        websocket = await accept_websocket(request)
        await websocket.receive()
        if reply is not None:
            await websocket.send_str(reply)
        await websocket.close()
        return websocket

    async with run_canary(handle) as server, aiohttp.ClientSession() as client:
        with pytest.raises(ChannelError, match=problem):
            await dial_channel(
                client, f"http://127.0.0.1:{server.port}", OTHER_COOP, ChannelService.GOSSIP, Environment()
            )
