"""Tests that forged mDNS announcements cannot keep two members apart."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from coopnode.node.p2p import dialer, mdns_guard
from tests.e2e.interceptor import Attack, Interceptor, Victim, eavesdrop, run_both_directions
from tests.support.network import LiveCluster, LiveNode, run_cluster, wait_until


@dataclass
class Lan:
    """Two members that are not connected. Each node advertises a switchable proxy."""

    cluster: LiveCluster
    stack: AsyncExitStack
    reachable: set[str] = field(default_factory=set)

    @property
    def caller(self) -> LiveNode:
        """The member with the lower ID, whose newest outbound connection wins over any other."""
        return min(self.cluster.nodes.values(), key=lambda node: node.context.member_id)

    @property
    def callee(self) -> LiveNode:
        return max(self.cluster.nodes.values(), key=lambda node: node.context.member_id)

    def get_address(self, name: str) -> tuple[str, int]:
        return "127.0.0.1", urlsplit(self.cluster[name].node.url).port or 0

    def get_address_if_reachable(self, name: str) -> tuple[str, int] | None:
        return self.get_address(name) if name in self.reachable and name in self.cluster.nodes else None

    async def announce_impostor(self, attack: Attack) -> None:
        """Tell the caller that the callee is at the address of an attacker, who forwards to it."""
        impostor = Interceptor(partial(self.get_address, self.callee.name), attack)
        url = await self.stack.enter_async_context(impostor.listen())
        self.caller.node._on_peer_discovered(url, self.callee.context.member_id)

    async def wait_for_direct_connection(self) -> None:
        self.reachable.add(self.callee.name)
        await wait_until(
            lambda: (
                [(entry.url, entry.admitted.is_set()) for entry in self.caller.get_open_connections()]
                == [(self.callee.context.config.public_url, True)]
            ),
            "for the direct connection",
        )


@pytest.fixture
async def lan(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Lan]:
    monkeypatch.setattr(dialer, "POLL_INTERVAL_S", 0.05)
    monkeypatch.setattr(dialer, "FAILURE_WINDOW_MS", 0)
    monkeypatch.setattr(dialer, "MAX_BACKOFF_MS", 200)
    monkeypatch.setattr(dialer, "DIAL_TIMEOUT_S", 60)
    names = ("anna", "bert")
    async with AsyncExitStack() as stack, run_cluster(tmp_path) as cluster:
        network = Lan(cluster, stack, set(names))
        proxies = {name: Interceptor(partial(network.get_address_if_reachable, name)) for name in names}
        settings = {name: {"public_url": await stack.enter_async_context(proxies[name].listen())} for name in names}
        nodes = await cluster.create_coop(*names, settings=settings)
        await wait_until(lambda: len({node.get_frontier() for node in nodes}) == 1, "for all contact details")
        network.reachable.clear()
        for name in names:
            await cluster.stop(name)
        for name in names:
            await cluster.start(name)  # on a new port, so the address in the invitation leads nowhere
        yield network


async def test_stalled_connection_is_replaced(lan: Lan, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(mdns_guard, "MAX_ROUND_TRIP_S", 0.2)
    # An attacker avoids this timeout by releasing a frame now and then.
    monkeypatch.setattr("coopnode.protocol.p2p.session.SESSION_TIMEOUT_MS", 10**9)
    is_stalled = asyncio.Event()

    async def forward_only_handshake(source: Victim, destination: Victim) -> None:
        for _ in ("Noise", "hello", "proof"):
            destination.send(await source.receive())
        while await source.receive():
            if not source.is_listener:
                is_stalled.set()

    await lan.announce_impostor(partial(run_both_directions, forward_only_handshake))
    await wait_until(is_stalled.is_set, "for the caller to take the impostor's connection as open")
    await lan.wait_for_direct_connection()


async def test_impostor_cannot_displace_direct_connection(lan: Lan) -> None:
    was_dialed = asyncio.Event()
    may_forward = asyncio.Event()
    has_ended = asyncio.Event()

    async def forward_late(caller: Victim, callee: Victim) -> None:
        was_dialed.set()
        await may_forward.wait()
        try:
            await eavesdrop(caller, callee)
        finally:
            has_ended.set()

    await lan.announce_impostor(forward_late)
    await wait_until(was_dialed.is_set, "for the caller to dial the impostor")
    await lan.wait_for_direct_connection()
    (direct,) = lan.caller.get_open_connections()
    may_forward.set()
    await wait_until(lambda: has_ended.is_set() or not direct.is_open, "for one of the connections to close")
    assert direct.is_open
