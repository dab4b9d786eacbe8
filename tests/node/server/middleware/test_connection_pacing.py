"""The accept queue delays a flooding client behind a proxy before its requests reach the web server."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator

import pytest

from coopnode.node.server.middleware import connection_pacing
from coopnode.node.server.middleware.connection_pacing import BURST_CONNECTIONS, AcceptQueue

pytestmark = pytest.mark.quick


FLOOD = b"GET / HTTP/1.1\r\nX-Forwarded-For: 203.0.113.1\r\nx-forwarded-for: 10.1.1.1, 198.51.100.7\r\n\r\n"
BUYER = b"GET / HTTP/1.1\r\nX-Forwarded-For: 203.0.113.1\r\n\r\n"


class EchoProtocol(asyncio.Protocol):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.transport.write(data)
        self.transport.close()


class FakeProxy:
    """Opens connections to an accept queue that admits one queued connection per minute."""

    def __init__(self) -> None:
        self.queue = AcceptQueue(EchoProtocol, (), 1)
        self.queued_sockets: list[socket.socket] = []

    def is_queued(self, request: bytes, address: str = "127.0.0.1") -> bool:
        client, server = socket.socketpair()
        client.sendall(request)
        client.setblocking(False)
        if self.queue.intercept(server, address):
            self.queued_sockets.append(client)
            return True
        with client, server:
            return False

    async def read_responses(self) -> list[bytes]:
        responses = []
        while self.queued_sockets:
            with self.queued_sockets.pop(0) as client:
                responses.append(await asyncio.get_running_loop().sock_recv(client, 1_000))
        return responses


@pytest.fixture
async def proxy(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[FakeProxy]:
    monkeypatch.setattr(connection_pacing, "PACING_INTERVAL_S", 60)
    fake = FakeProxy()
    yield fake
    await fake.queue.flush()
    await fake.read_responses()


async def test_flood_is_queued_but_spoofed_client_is_not(proxy: FakeProxy) -> None:
    assert [proxy.is_queued(FLOOD) for _ in range(BURST_CONNECTIONS + 2)] == [False] * BURST_CONNECTIONS + [True] * 2
    assert not proxy.is_queued(BUYER)
    await proxy.queue.flush()
    assert await proxy.read_responses() == [FLOOD] * 2


async def test_websocket_counts_as_several_connections(proxy: FakeProxy) -> None:
    upgrade = FLOOD[:-2] + b"UPGRADE: websocket\r\n\r\n"
    assert [proxy.is_queued(upgrade) for _ in range(3)] == [False, False, True]
    assert not proxy.is_queued(BUYER)


async def test_queued_connection_is_eventually_served(proxy: FakeProxy) -> None:
    proxy.queue = AcceptQueue(EchoProtocol, (), 600)
    while not proxy.is_queued(FLOOD):
        pass
    assert await proxy.read_responses() == [FLOOD]


@pytest.mark.parametrize("bound", ["MAX_QUEUED_PER_CLIENT", "MAX_DELAYED_CONNECTIONS"])
async def test_full_queue_responds_with_429(proxy: FakeProxy, monkeypatch: pytest.MonkeyPatch, bound: str) -> None:
    monkeypatch.setattr(connection_pacing, bound, 2)
    assert sum(proxy.is_queued(FLOOD) for _ in range(BURST_CONNECTIONS + 3)) == 3
    assert not proxy.is_queued(BUYER)
    await proxy.queue.flush()
    assert [response[:12] for response in await proxy.read_responses()] == [FLOOD[:12], FLOOD[:12], b"HTTP/1.1 429"]


@pytest.mark.parametrize(
    ("request_fields", "address"),
    [(b"", "::1"), (BUYER[:-2], "::1"), (b"POST / HTTP/1.1\r\n\r\n" + BUYER, "::1"), (BUYER, "198.51.100.7")],
    ids=["nothing", "partial headers", "a body", "no proxy"],
)
async def test_only_complete_headers_from_a_proxy_count(proxy: FakeProxy, request_fields: bytes, address: str) -> None:
    assert not any(proxy.is_queued(request_fields, address) for _ in range(2 * BURST_CONNECTIONS))


async def test_nothing_is_queued_without_a_rate_limit(proxy: FakeProxy) -> None:
    proxy.queue = AcceptQueue(EchoProtocol, (), 0)
    assert not any(proxy.is_queued(FLOOD) for _ in range(2 * BURST_CONNECTIONS))
