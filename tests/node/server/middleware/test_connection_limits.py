"""Stalled and excess connections are closed without affecting the others."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any, cast

import pytest
from aiohttp import web

from coopnode.common.config import parse_networks
from coopnode.node.server.middleware import connection_limits
from coopnode.node.server.middleware.connection_limits import MIN_PROGRESS_BYTES, STALL_TIMEOUT_MS, ConnectionLimiter
from tests.support.members import FakeClock, make_environment

pytestmark = pytest.mark.quick


PUBLIC_IP = "11.0.0.1"
"""An address outside all private ranges."""


@dataclass(eq=False)
class FakeConnection:
    """The parts of a connection that the limiter inspects."""

    address: str = "192.0.2.1"
    unsent: int = 0
    is_closed: bool = False
    ssl_context: None = None
    transport: Any = field(init=False)

    def __post_init__(self) -> None:
        self.transport = SimpleNamespace(get_write_buffer_size=lambda: self.unsent, abort=self.abort)

    @property
    def peername(self) -> tuple[str, int]:
        return self.address, 1

    def abort(self) -> None:
        self.is_closed = True
        self.transport = None


@dataclass(eq=False)
class FakeBody:
    total_bytes: int = 0
    is_complete: bool = False

    def is_eof(self) -> bool:
        return self.is_complete


class FakeListener:
    """A set of connections that a test checks on demand."""

    def __init__(self, **bounds: int) -> None:
        self.clock = FakeClock()
        self.connections = ConnectionLimiter(make_environment(self.clock, "port"), **bounds)
        self.clients: list[FakeConnection] = []
        self.requests: list[asyncio.Task[web.StreamResponse]] = []

    def connect(self, *addresses: str) -> list[FakeConnection]:
        self.clients += (opened := [FakeConnection(address) for address in addresses])
        return opened

    async def start_request(self, connection: FakeConnection, body: FakeBody) -> asyncio.Task[web.StreamResponse]:
        """Start a request whose handler never returns."""

        async def hang(_: web.Request) -> web.StreamResponse:
            await asyncio.Event().wait()
            raise AssertionError

        request = cast(web.Request, SimpleNamespace(protocol=connection, content=body))
        self.requests.append(asyncio.ensure_future(self.connections.create_middleware()(request, hang)))
        await asyncio.sleep(0)
        return self.requests[-1]

    def check(self, after_ms: int = 0) -> list[bool]:
        self.clock.now_us += 1_000 * after_ms
        self.connections.sweep(cast(Any, self.clients))
        return [connection.is_closed for connection in self.clients]


@pytest.fixture
async def listener() -> AsyncIterator[FakeListener]:
    listener = FakeListener()
    yield listener
    for task in listener.requests:
        task.cancel()


async def test_slow_request_body_closes_connection(listener: FakeListener) -> None:
    slow, steady, complete = listener.connect("192.0.2.1", "192.0.2.2", "192.0.2.3")
    bodies = [FakeBody(), FakeBody(), FakeBody(10, is_complete=True)]
    for connection, body in zip((slow, steady, complete), bodies, strict=True):
        await listener.start_request(connection, body)
    listener.check()
    for _ in range(3):
        bodies[0].total_bytes += 1  # a trickle is below the minimum rate
        bodies[1].total_bytes += MIN_PROGRESS_BYTES
        listener.check(STALL_TIMEOUT_MS // 3 + 1)
    assert listener.check() == [True, False, False]


@pytest.mark.parametrize(("taken", "ended"), [(0, True), (1, False)])
async def test_client_that_stops_reading_is_closed(listener: FakeListener, taken: int, ended: bool) -> None:
    (connection,) = listener.connect("192.0.2.1")
    connection.unsent = 100_000
    listener.check()
    listener.check(STALL_TIMEOUT_MS // 2)
    connection.unsent -= taken
    assert listener.check(STALL_TIMEOUT_MS // 2) == [ended]


async def test_long_poll_is_not_closed(listener: FakeListener) -> None:
    await listener.start_request(listener.connect("192.0.2.1")[0], FakeBody(is_complete=True))
    listener.check()
    assert listener.check(100 * STALL_TIMEOUT_MS) == [False]


async def test_per_client_limit_closes_idle_connections_first() -> None:
    listener = FakeListener(max_per_client=2)
    active, *_ = listener.connect(*["192.0.2.1"] * 4, "192.0.2.2", *["127.0.0.1"] * 4)
    task = await listener.start_request(active, FakeBody(is_complete=True))
    assert listener.check() == [False, True, True, False, *[False] * 5]
    task.cancel()


async def test_global_limit_closes_connections_of_largest_client() -> None:
    listener = FakeListener(max_total=4)
    flood = listener.connect(*["192.0.2.1"] * 6)
    tasks = [await listener.start_request(connection, FakeBody(is_complete=True)) for connection in flood]
    listener.connect("192.0.2.2", "192.0.2.3")
    assert listener.check() == [False, False, True, True, True, True, False, False]
    for task in tasks:
        task.cancel()


async def test_server_is_checked_periodically(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection_limits, "SWEEP_INTERVAL_S", 0)
    listener = FakeListener(max_total=0)
    servers = iter([None, SimpleNamespace(connections=listener.connect("192.0.2.1"))])
    with pytest.raises(RuntimeError):  # the iterator of servers is exhausted
        await listener.connections.run_sweeper(lambda: cast(Any, next(servers)))
    assert listener.clients[0].is_closed


async def test_trusted_proxy_is_exempt_from_per_client_limit() -> None:
    listener = FakeListener(max_per_client=2)
    listener.connections.proxies = parse_networks(("10.1.0.0/24",))
    listener.connect(*["10.1.0.2"] * 5)
    assert sum(listener.check()) == 0
    listener.connect(*["10.2.0.2"] * 5)
    listener.check()
    assert sum(listener.check()) == 3


def test_persistent_client_is_blocked_temporarily() -> None:
    listener = FakeListener(max_per_client=2)
    blocklists = list[list[str]]()
    listener.connections.per_minute = 60
    listener.connections.set_blocked_clients = lambda callers: blocklists.append(list(callers))
    for _ in range(2 + connection_limits.MAX_REJECTED_ATTEMPTS):
        assert blocklists == []
        listener.connections.admit_connection(PUBLIC_IP)
    assert blocklists == [[PUBLIC_IP]]
    listener.connections.expire_blocks()
    assert len(blocklists) == 1
    listener.clock.now_us += 1_000 * connection_limits.BLOCK_DURATION_MS
    listener.connections.expire_blocks()
    assert blocklists[1:] == [[]]
    assert listener.connections.admit_connection(PUBLIC_IP)


def test_private_address_is_never_blocked() -> None:
    listener = FakeListener(max_per_client=1)
    listener.connections.per_minute = 60
    listener.connections.set_blocked_clients = lambda _: pytest.fail("blocking a proxy would block all buyers")
    for address in ("172.17.0.1", "fd00::7"):
        assert [
            listener.connections.admit_connection(address) for _ in range(2 * connection_limits.MAX_REJECTED_ATTEMPTS)
        ].count(True) == 1


def test_occasionally_refused_client_is_not_blocked() -> None:
    listener = FakeListener(max_per_client=1)
    listener.connections.per_minute = 60
    listener.connections.set_blocked_clients = lambda _: pytest.fail("a client was blocked")
    for _ in range(3 * connection_limits.MAX_REJECTED_ATTEMPTS):
        listener.clock.now_us += 200_000  # five per second, of which one is allowed
        listener.connections.admit_connection(PUBLIC_IP)
    assert listener.connections.admit_connection("192.0.2.2")


def test_new_connections_are_rate_limited() -> None:
    listener = FakeListener()
    admit = listener.connections.admit_connection
    assert all(admit("192.0.2.1") for _ in range(1_000)), "no request limit means no connection limit"
    listener.connections.proxies = parse_networks(("198.51.100.0/24",))
    listener.connections.per_minute = 600
    assert [admit("192.0.2.1") for _ in range(101)] == [True] * 100 + [False]
    assert admit("192.0.2.2"), "other clients are unaffected"
    assert [admit(f"2001:db8::{number:x}") for number in range(101)].count(False) == 1, (
        "an IPv6 /64 counts as one client"
    )
    assert all(admit(address) for address in ("127.0.0.1", "198.51.100.7") for _ in range(200)), "proxies are exempt"
    listener.clock.now_us += 100_000
    assert [admit("192.0.2.1") for _ in range(2)] == [True, False]
