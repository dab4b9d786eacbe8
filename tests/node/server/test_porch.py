"""A flood that comes through a proxy waits for itself, before the web server knows of it."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator

import pytest

from coopnode.server import porch
from coopnode.server.porch import AT_ONCE, Porch

FLOOD = b"GET / HTTP/1.1\r\nX-Forwarded-For: 203.0.113.1\r\nx-forwarded-for: 10.1.1.1, 198.51.100.7\r\n\r\n"
BUYER = b"GET / HTTP/1.1\r\nX-Forwarded-For: 203.0.113.1\r\n\r\n"


class Echo(asyncio.Protocol):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.transport.write(data)
        self.transport.close()


class Proxy:
    """Opens connections to a porch in which one of a crowd is let in each minute."""

    def __init__(self) -> None:
        self.porch = Porch(Echo, (), 1)
        self.held: list[socket.socket] = []

    def is_held_up(self, request: bytes, address: str = "127.0.0.1") -> bool:
        ours, theirs = socket.socketpair()
        ours.sendall(request)
        ours.setblocking(False)
        if self.porch.takes(theirs, address):
            self.held.append(ours)
            return True
        with ours, theirs:
            return False

    async def answers(self) -> list[bytes]:
        found = []
        while self.held:
            with self.held.pop(0) as one:
                found.append(await asyncio.get_running_loop().sock_recv(one, 1_000))
        return found


@pytest.fixture
async def proxy(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Proxy]:
    monkeypatch.setattr(porch, "PACE_SECONDS", 60)
    made = Proxy()
    yield made
    await made.porch.empty()
    await made.answers()


async def test_a_flood_waits_and_whom_it_names_does_not(proxy: Proxy) -> None:
    assert [proxy.is_held_up(FLOOD) for _ in range(AT_ONCE + 2)] == [False] * AT_ONCE + [True] * 2
    assert not proxy.is_held_up(BUYER)
    await proxy.porch.empty()
    assert await proxy.answers() == [FLOOD] * 2


async def test_who_waits_is_served_in_its_turn(proxy: Proxy) -> None:
    proxy.porch = Porch(Echo, (), 600)
    while not proxy.is_held_up(FLOOD):
        pass
    assert await proxy.answers() == [FLOOD]


@pytest.mark.parametrize("bound", ["MOST_IN_LINE", "MOST_WAITING"])
async def test_who_finds_no_room_is_told_so(proxy: Proxy, monkeypatch: pytest.MonkeyPatch, bound: str) -> None:
    monkeypatch.setattr(porch, bound, 2)
    assert sum(proxy.is_held_up(FLOOD) for _ in range(AT_ONCE + 3)) == 3
    assert not proxy.is_held_up(BUYER)
    await proxy.porch.empty()
    assert [one[:12] for one in await proxy.answers()] == [FLOOD[:12], FLOOD[:12], b"HTTP/1.1 429"]


@pytest.mark.parametrize(
    ("said", "address"),
    [(b"", "::1"), (BUYER[:-2], "::1"), (b"POST / HTTP/1.1\r\n\r\n" + BUYER, "::1"), (BUYER, "198.51.100.7")],
    ids=["nothing", "half a head", "a body", "no proxy"],
)
async def test_only_the_whole_word_of_a_proxy_counts(proxy: Proxy, said: bytes, address: str) -> None:
    assert not any(proxy.is_held_up(said, address) for _ in range(2 * AT_ONCE))


async def test_without_a_limit_nobody_waits(proxy: Proxy) -> None:
    proxy.porch = Porch(Echo, (), 0)
    assert not any(proxy.is_held_up(FLOOD) for _ in range(2 * AT_ONCE))
