"""Clients that stall before, during or after the TLS handshake."""

from __future__ import annotations

import asyncio
import gc
import socket
import ssl
import weakref
from collections.abc import AsyncIterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from aiohttp import web

from coopnode.common.environment import Environment
from coopnode.node.server.middleware import tls_handshakes
from coopnode.node.server.middleware.connection_limits import ConnectionLimiter
from coopnode.node.server.middleware.tls_handshakes import TlsAcceptor
from tests.support.pebble import create_self_signed_pem
from tests.support.web_harness import wait_until

pytestmark = pytest.mark.quick


ATTACKER = "203.0.113.1"
BUYER = "203.0.113.2"
MAX_PENDING = 4


class TlsPort:
    """An acceptor in front of an HTTP server that closes each connection after one response."""

    def __init__(self, pem: Path, stack: ExitStack) -> None:
        self.context: ssl.SSLContext | None = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        self.context.load_cert_chain(pem)
        self.server = web.Server(self._respond)
        self.acceptor = TlsAcceptor(self.server, lambda: self.context, MAX_PENDING)
        self._client_context = ssl.create_default_context(cafile=pem)
        self._stack = stack

    def connect(self, address: str) -> socket.socket:
        """Open a connection that appears to come from `address` and has sent nothing."""
        with socket.create_server(("127.0.0.1", 0)) as listener:
            client = self._stack.enter_context(socket.create_connection(listener.getsockname(), 60))
            self.acceptor.intercept(listener.accept()[0], address)
        return client

    async def shake_hands(self, client: socket.socket) -> ssl.SSLSocket:
        wrapped = await asyncio.to_thread(self._client_context.wrap_socket, client, server_hostname="127.0.0.1")
        return self._stack.enter_context(wrapped)

    async def _respond(self, request: web.BaseRequest) -> web.Response:
        assert request.transport is not None
        request.transport.close()  # as a WebSocket does; aiohttp then closes the transport a second time
        request.transport.close()
        return web.Response()


@pytest.fixture
async def port(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[TlsPort]:
    for name in ("HANDSHAKE_TIMEOUT_S", "CLOSE_TIMEOUT_S"):
        monkeypatch.setattr(tls_handshakes, name, 600)
    monkeypatch.setattr(tls_handshakes, "FLUSH_TIMEOUT_S", 0)
    (tmp_path / "server.pem").write_bytes(create_self_signed_pem())
    with ExitStack() as stack:
        port = TlsPort(tmp_path / "server.pem", stack)
        yield port
    await port.acceptor.flush()
    await wait_until(lambda: not port.server.connections)


async def is_closed(client: socket.socket) -> bool:
    return await asyncio.to_thread(client.recv, 1) == b""


async def test_stalled_handshakes_displace_only_their_own_client(port: TlsPort) -> None:
    buyer = port.connect(BUYER)
    stalled = [port.connect(ATTACKER) for _ in range(20)]
    for client in stalled[: -(MAX_PENDING - 1)]:
        assert await is_closed(client)
    await port.shake_hands(buyer)
    await port.acceptor.flush()
    assert await is_closed(stalled[-1]), "a shutdown does not wait for stalled handshakes"


async def test_stalled_handshake_times_out(port: TlsPort, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tls_handshakes, "HANDSHAKE_TIMEOUT_S", 0.01)
    assert await is_closed(port.connect(ATTACKER))


@pytest.mark.parametrize("data", [b"", b"GET / HTTP/1.1\r\n\r\n"])
async def test_failed_handshake_is_freed_without_garbage_collection(port: TlsPort, data: bytes) -> None:
    port.context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context = weakref.ref(port.context)  # the connection's TLS state refers to it
    gc.disable()
    try:
        with port.connect(ATTACKER) as client:
            client.sendall(data)
        port.context = None
        await wait_until(lambda: context() is None)
    finally:
        gc.enable()


async def test_connection_is_closed_without_a_certificate(port: TlsPort) -> None:
    port.context = None
    assert await is_closed(port.connect(BUYER))


async def test_limiter_handles_idle_and_half_closed_tls_connections(port: TlsPort) -> None:
    idle, half_closed = [await port.shake_hands(port.connect(ATTACKER)) for _ in range(2)]
    half_closed.sendall(b"GET / HTTP/1.1\r\nHost: shop\r\n\r\n")
    assert await is_closed(half_closed)
    await wait_until(lambda: len(port.server.connections) == 2)
    assert ConnectionLimiter(Environment(), max_total=0).sweep(port.server.connections) == 1
    assert await is_closed(idle)
