"""The server side of the HTTP tunnel: which routes it serves, and whose limits apply."""

from __future__ import annotations

import asyncio
import gc
import weakref
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from aiohttp import web

from coopnode.node.p2p.join import APPLICATIONS_PATH, GENESIS_PATH
from coopnode.node.p2p.messaging.http_requests import MESSAGES_PATH, RELAY_FETCH_PATH
from coopnode.node.p2p.secure_socket import ConnectionOrigin, SecureSocket, accept_websocket, dial_channel
from coopnode.node.p2p.tunnel_transport import CHUNK_BYTES
from coopnode.node.server import tunnel_server
from coopnode.node.server.middleware import connection_limits
from coopnode.node.server.middleware.fair_queue import SLOTS_PER_CLIENT
from coopnode.protocol.p2p.channel import ChannelService
from tests.support.network import TIMEOUT_S, run_canary, wait_until
from tests.support.tunnels import tunnel_session
from tests.support.web_harness import LocalCoop, RunningNode, running_node

REQUESTS_PER_MINUTE = 5


@pytest.fixture
async def anna(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    monkeypatch.setattr(connection_limits, "SWEEP_INTERVAL_S", 0.05)
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    shop.context.config = replace(shop.context.config, requests_per_minute=REQUESTS_PER_MINUTE)
    async with running_node(shop) as node:
        yield node
    coop.close()


async def get_status(client: aiohttp.ClientSession, path: str, headers: dict[str, str] | None = None) -> int:
    async with client.get(path, headers=headers, allow_redirects=False) as response:
        await response.read()
        return response.status


async def test_messages_and_applications_are_rejected_in_plaintext(anna: RunningNode) -> None:
    for path in (APPLICATIONS_PATH, MESSAGES_PATH, RELAY_FETCH_PATH):
        response = await anna.request("POST", path, data=b"\x90", headers={"Content-Type": "application/msgpack"})
        assert (response.status, response.json()["type"]) == (403, "urn:coopnode:problem:encryption_required")
    assert (await anna.get(GENESIS_PATH)).status == 200


async def is_rate_limited(client: aiohttp.ClientSession) -> bool:
    """Send many more requests than one client may, each claiming another address."""
    for number in range(8 * REQUESTS_PER_MINUTE):
        if await get_status(client, GENESIS_PATH, {"X-Forwarded-For": f"203.0.113.{number}"}) == 429:
            return True
    return False


async def test_rate_limit_applies_to_the_real_client_or_the_relay(anna: RunningNode) -> None:
    async def accept_relayed(request: web.Request) -> web.StreamResponse:
        websocket = await accept_websocket(request)
        await anna.node.channel_listener.serve(websocket, ConnectionOrigin(relay_id=bytes(20)))
        return websocket

    context = anna.node.context
    async with tunnel_session(context, anna.url, {"X-Forwarded-For": "198.51.100.7"}) as behind_proxy:
        assert await is_rate_limited(behind_proxy)
    async with run_canary(accept_relayed) as relay, tunnel_session(context, f"http://127.0.0.1:{relay.port}") as client:
        assert await is_rate_limited(client)
        async with tunnel_session(context, f"http://127.0.0.1:{relay.port}") as other_caller:
            assert await get_status(other_caller, GENESIS_PATH) == 200
    async with (
        tunnel_session(context, anna.url) as local,
        local.get(GENESIS_PATH, headers={"X-Forwarded-For": "198.51.100.7"}) as response,
    ):
        assert "RateLimit" not in response.headers, "a header inside the tunnel must not spend another client's quota"


async def test_stalled_relayed_tunnels_do_not_block_other_callers(anna: RunningNode) -> None:
    async def accept_relayed(request: web.Request) -> web.StreamResponse:
        websocket = await accept_websocket(request)
        await anna.node.channel_listener.serve(websocket, ConnectionOrigin(relay_id=bytes(20)))
        return websocket

    context = anna.node.context
    coop_id = context.require_coop().coop_id
    head = f"POST {MESSAGES_PATH} HTTP/1.1\r\nHost: x\r\nContent-Type: application/msgpack\r\nContent-Length: 99\r\n"
    async with asyncio.timeout(TIMEOUT_S), run_canary(accept_relayed) as relay, AsyncExitStack() as stack:
        url = f"http://127.0.0.1:{relay.port}"
        for _ in range(SLOTS_PER_CLIENT):
            socket = await dial_channel(anna.client, url, coop_id, ChannelService.HTTP, context.env)
            stack.push_async_callback(socket.close)
            await socket.receive()
            await socket.send(f"{head}Expect: 100-continue\r\n\r\n".encode())
            assert (await socket.receive() or b"").startswith(b"HTTP/1.1 100")
        async with tunnel_session(context, url) as other_caller:
            assert await get_status(other_caller, GENESIS_PATH) == 200


async def open_silent_tunnel(client: aiohttp.ClientSession, node: RunningNode) -> SecureSocket:
    context = node.node.context
    socket = await dial_channel(client, node.url, context.require_coop().coop_id, ChannelService.HTTP, context.env)
    assert await socket.receive(), "the listener's proof comes unasked"
    return socket


async def test_tunnels_beyond_a_clients_limit_are_closed(anna: RunningNode) -> None:
    """They also must not occupy the client's few slots for pending handshakes."""
    anna.node.context.config = replace(anna.node.context.config, requests_per_minute=0)
    async with (
        asyncio.timeout(TIMEOUT_S),
        aiohttp.ClientSession(
            headers={"X-Forwarded-For": "198.51.100.7"}, connector=aiohttp.TCPConnector(limit=0)
        ) as client,
        AsyncExitStack() as stack,
    ):
        sockets = []
        for _ in range(connection_limits.MAX_CONNECTIONS_PER_CLIENT + 1):
            sockets.append(await open_silent_tunnel(client, anna))
            stack.push_async_callback(sockets[-1].close)
        assert await sockets[0].receive() is None
        await sockets[-1].send(f"GET {GENESIS_PATH} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        assert (await sockets[-1].receive() or b"").startswith(b"HTTP/1.1 200")


async def test_tunnel_does_not_buffer_messages_of_several_frames(anna: RunningNode) -> None:
    request = f"GET {GENESIS_PATH} HTTP/1.1\r\nHost: x\r\n\r\n".encode()
    async with asyncio.timeout(TIMEOUT_S), aiohttp.ClientSession() as client, AsyncExitStack() as stack:
        socket = await open_silent_tunnel(client, anna)
        stack.push_async_callback(socket.close)
        first_frame, _ = socket._channel.encrypt(request.ljust(CHUNK_BYTES + 1))
        await socket.websocket.send_bytes(first_frame)
        assert await socket.receive() is None


async def test_rejected_tunnel_is_freed_without_the_garbage_collector(
    anna: RunningNode, request: pytest.FixtureRequest
) -> None:
    """Reference cycles would let anyone who dials pile up garbage, whose collection pauses the node."""
    handlers = anna.node.channel_listener.handlers
    served = weakref.WeakSet[SecureSocket]()
    serve = handlers[ChannelService.HTTP]

    async def record_and_serve(socket: SecureSocket, origin: ConnectionOrigin) -> None:
        served.add(socket)
        await serve(socket, origin)

    handlers[ChannelService.HTTP] = record_and_serve
    gc.disable()
    request.addfinalizer(gc.enable)
    async with asyncio.timeout(TIMEOUT_S), aiohttp.ClientSession() as client:
        socket = await open_silent_tunnel(client, anna)
        assert len(served) == 1
        await socket.websocket.send_bytes(b"not encrypted")
        assert await socket.receive() is None
    await wait_until(lambda: not served)


async def test_idle_tunnel_is_closed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def create_impatient_runner(*args: Any) -> web.AppRunner:
        with monkeypatch.context() as patched:  # not for the public port, where it could cut off the upgrade request
            patched.setattr(connection_limits, "KEEPALIVE_TIMEOUT_S", 0.05)
            return connection_limits.create_limited_runner(*args)

    monkeypatch.setattr(tunnel_server, "create_limited_runner", create_impatient_runner)
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    async with running_node(shop) as node, asyncio.timeout(TIMEOUT_S):
        socket = await open_silent_tunnel(node.client, node)
        assert await socket.receive() is None
        await socket.close()
    coop.close()
