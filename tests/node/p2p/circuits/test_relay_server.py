"""The circuit relay's tokens, limits and splice, with a real relay node and scripted members behind it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import pytest_asyncio

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.p2p.circuits import server, splice
from coopnode.node.p2p.circuits.call_limiter import MAX_CALL_BURST, CallLimiter
from coopnode.node.p2p.circuits.traffic import MAX_DAILY_COUNTS, DailyTraffic
from coopnode.node.p2p.secure_socket import CHANNEL_PATH, connect_websocket, receive_frame
from coopnode.node.server.middleware.connection_limits import MAX_CONNECTIONS_PER_CLIENT
from coopnode.node.state.context import NodeContext, open_context
from coopnode.protocol.p2p.circuits import (
    CallerMessage,
    ReleaseMessage,
    ReservationMessage,
    ReserveMessage,
    build_accept_url,
    build_circuit_url,
)
from coopnode.protocol.p2p.messages import StatusMessage
from tests.support.network import (
    TIMEOUT_S,
    LiveCluster,
    LiveNode,
    ScriptedPeer,
    connect_peer,
    honest_responder,
    run_cluster,
    wait_until,
)

pytestmark = pytest.mark.slow

WebSocket = aiohttp.ClientWebSocketResponse
FULL_FRAME = bytes(65_535)
DAY_MS = 24 * 3_600_000


async def receive(websocket: WebSocket) -> bytes | None:
    return await asyncio.wait_for(receive_frame(websocket), TIMEOUT_S)


def list_tokens(member: ScriptedPeer) -> list[bytes]:
    return [message.token for message in member.received if isinstance(message, CallerMessage)]


def list_statuses(member: ScriptedPeer) -> list[str]:
    return [message.status for message in member.received if isinstance(message, ReservationMessage)]


async def reserve(member: ScriptedPeer) -> str:
    """Request a reservation and return the relay's answer."""
    count = len(list_statuses(member))
    await member.send(ReserveMessage())
    await wait_until(lambda: len(list_statuses(member)) > count, "for the answer")
    return list_statuses(member)[count]


async def assert_spliced(caller: WebSocket, callee: WebSocket) -> None:
    for sender, recipient, frame in ((caller, callee, FULL_FRAME), (callee, caller, b"reply")):
        await sender.send_bytes(frame)
        assert await receive(recipient) == frame


@dataclass
class RelayHarness:
    """anna's node is the relay. The other members' nodes are stopped, and scripted peers take their place."""

    cluster: LiveCluster
    contexts: dict[str, NodeContext]
    client: aiohttp.ClientSession
    stack: AsyncExitStack

    @property
    def relay(self) -> LiveNode:
        return self.cluster["anna"]

    def configure(self, **settings: Any) -> None:
        self.relay.context.config = replace(self.relay.context.config, **settings)

    async def connect(self, name: str) -> ScriptedPeer:
        context = self.contexts[name]
        member = await self.stack.enter_async_context(connect_peer(context, self.relay, honest_responder(context)))
        await wait_until(lambda: member.get_received(StatusMessage), "for the relay's status")
        return member

    async def connect_and_reserve(self, name: str) -> ScriptedPeer:
        member = await self.connect(name)
        assert await reserve(member) == "accepted"
        return member

    async def call(self, member: ScriptedPeer, address: str | None = None) -> WebSocket:
        """Open a caller's socket. `address` is passed on as a reverse proxy on localhost would."""
        url = build_circuit_url(self.relay.node.url, member.context.member_id) + CHANNEL_PATH
        headers = {} if address is None else {"X-Forwarded-For": address}
        return await self.stack.enter_async_context(self.client.ws_connect(url, headers=headers))

    async def get_token(self, member: ScriptedPeer, caller: WebSocket) -> bytes:
        count = len(list_tokens(member))
        await caller.send_bytes(b"first")
        await wait_until(lambda: len(list_tokens(member)) > count, "for the token")
        return list_tokens(member)[count]

    async def pick_up(self, member: ScriptedPeer, token: bytes) -> WebSocket:
        url = build_accept_url(self.relay.node.url, member.context.member_id, token)
        return await self.stack.enter_async_context(await connect_websocket(self.client, url))

    async def open_circuit(self, member: ScriptedPeer, address: str | None = None) -> tuple[WebSocket, WebSocket]:
        caller = await self.call(member, address)
        callee = await self.pick_up(member, await self.get_token(member, caller))
        assert await receive(callee) == b"first"
        return caller, callee

    async def assert_declined(self, member: ScriptedPeer, address: str | None = None) -> None:
        count = len(list_tokens(member))
        caller = await self.call(member, address)
        await caller.send_bytes(b"first")
        assert await receive(caller) is None
        assert len(list_tokens(member)) == count

    async def assert_token_rejected(self, member: ScriptedPeer, token: bytes) -> None:
        with pytest.raises(aiohttp.WSServerHandshakeError, match="404"):
            await self.pick_up(member, token)

    async def wait_for_circuits(self, count: int) -> None:
        await wait_until(lambda: self.relay.node.relay_server.status.circuit_count == count, f"for {count} circuits")


@pytest_asyncio.fixture
async def harness(tmp_path: Path) -> AsyncIterator[RelayHarness]:
    async with run_cluster(tmp_path) as cluster, AsyncExitStack() as stack:
        await cluster.create_coop("anna", "bert", "cora")
        contexts = {}
        for name in ("bert", "cora"):
            await cluster.stop(name)
            contexts[name], lock = open_context(DataDirectory(tmp_path / name), Environment(), None)
            stack.callback(lock.release)
            stack.callback(contexts[name].database.close)
        client = await stack.enter_async_context(aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)))
        yield RelayHarness(cluster, contexts, client, stack)


async def test_replayed_foreign_and_expired_tokens_are_rejected(
    harness: RelayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    bert = await harness.connect_and_reserve("bert")
    cora = await harness.connect_and_reserve("cora")
    caller = await harness.call(bert)
    token = await harness.get_token(bert, caller)
    await harness.assert_token_rejected(cora, token)
    await harness.assert_token_rejected(bert, bytes(16))
    callee = await harness.pick_up(bert, token)
    assert await receive(callee) == b"first"
    await harness.assert_token_rejected(bert, token)
    await assert_spliced(caller, callee)
    await caller.close()
    assert await receive(callee) is None
    await harness.assert_token_rejected(bert, token)

    monkeypatch.setattr(server, "CIRCUIT_TOKEN_TTL_MS", 50)
    caller = await harness.call(bert)
    token = await harness.get_token(bert, caller)
    assert await receive(caller) is None
    await harness.assert_token_rejected(bert, token)
    assert list_tokens(cora) == []


async def test_silent_callers_are_bounded_and_never_reach_the_member(
    harness: RelayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "HANDSHAKE_TIMEOUT_MS", 3_600_000)  # so that only the bound closes sockets
    bert = await harness.connect_and_reserve("bert")
    established = await harness.open_circuit(bert)
    slow_caller = await harness.call(bert, "11.0.0.9")
    silent = [await harness.call(bert) for _ in range(server.MAX_SILENT_CALLERS - 1)]
    for _ in range(1_000 - len(silent)):
        silent.append(await harness.call(bert))
        assert await receive(silent.pop(0)) is None, "the oldest caller from the busiest address makes room"
    assert len(list_tokens(bert)) == 1
    await assert_spliced(*established)
    await harness.pick_up(bert, await harness.get_token(bert, slow_caller))
    await assert_spliced(*await harness.open_circuit(bert))

    monkeypatch.setattr(server, "HANDSHAKE_TIMEOUT_MS", 50)
    assert await receive(await harness.call(bert)) is None
    assert len(list_tokens(bert)) == 3


async def test_circuits_are_limited_per_address_per_reservation_and_in_total(
    harness: RelayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "MAX_CIRCUITS_PER_CLIENT_AND_RESERVATION", 2)
    monkeypatch.setattr(server, "MAX_CIRCUITS_PER_CLIENT", 3)
    monkeypatch.setattr(server, "MAX_CIRCUITS_PER_RESERVATION", 7)
    harness.configure(max_circuits=12)
    bert = await harness.connect_and_reserve("bert")
    cora = await harness.connect_and_reserve("cora")
    circuits = [await harness.open_circuit(bert, "11.0.0.1") for _ in range(2)]
    await harness.assert_declined(bert, "11.0.0.1")
    circuits.append(await harness.open_circuit(cora, "11.0.0.1"))
    await harness.assert_declined(cora, "11.0.0.1")
    circuits += [await harness.open_circuit(bert, f"{number}.0.0.1") for number in range(20, 25)]
    await harness.assert_declined(bert, "12.0.0.1")
    circuits += [await harness.open_circuit(cora, f"{number}.0.0.1") for number in range(30, 34)]
    await harness.assert_declined(cora, "12.0.0.1")
    for caller, callee in circuits:
        await assert_spliced(caller, callee)
        await callee.close()
        assert await receive(caller) is None
    await harness.wait_for_circuits(0)


async def test_bursts_of_calls_stay_within_the_relays_connection_limits(harness: RelayHarness) -> None:
    bert = await harness.connect_and_reserve("bert")
    env = harness.relay.context.env
    now_ms = env.monotonic_ms()
    harness.relay.context.env = replace(env, monotonic_ms=lambda: now_ms)
    assert 2 * MAX_CALL_BURST < MAX_CONNECTIONS_PER_CLIENT

    async def call(address: str) -> None:
        caller, callee = await harness.open_circuit(bert, address)
        await caller.close()
        assert await receive(callee) is None

    for _ in range(MAX_CALL_BURST // 4):
        await call("11.0.0.1")
    await harness.assert_declined(bert, "11.0.0.1")
    for number in range(MAX_CALL_BURST // 4, MAX_CALL_BURST):
        await call(f"{number}.0.0.1")
    await harness.assert_declined(bert, "99.0.0.1")
    now_ms += 3_000
    await call("11.0.0.1")


def test_call_rate_follows_a_lower_request_limit() -> None:
    limiter = CallLimiter(requests_per_minute=20)
    assert [sum(limiter.try_acquire(None, now_ms) for _ in range(99)) for now_ms in (0, 30_000, 60_000)] == [10, 0, 10]


async def test_daily_budgets_cut_off_only_the_caller_or_member_that_exceeds_them(harness: RelayHarness) -> None:
    harness.configure(max_circuit_mb_per_month=25)  # 12.5 full frames a day for a member, and 8 for a network
    env = harness.relay.context.env
    now_ms = env.now_ms()
    harness.relay.context.env = replace(env, now_ms=lambda: now_ms)
    bert = await harness.connect_and_reserve("bert")
    cora = await harness.connect_and_reserve("cora")
    greedy = await harness.open_circuit(bert, "11.0.0.1")
    modest = await harness.open_circuit(bert, "12.0.0.1")
    to_cora = await harness.open_circuit(cora, "13.0.0.1")

    async def send_last_frames(circuit: tuple[WebSocket, WebSocket], count: int) -> None:
        for _ in range(count - 1):
            await assert_spliced(*circuit)
        for frame in (FULL_FRAME, b"too much"):
            await circuit[0].send_bytes(frame)
        assert [await receive(circuit[1]) for _ in range(2)] == [FULL_FRAME, None]

    await send_last_frames(greedy, 7)  # half of the member's traffic
    await harness.assert_declined(bert, "11.0.0.2")
    await send_last_frames(await harness.open_circuit(cora, "11.0.0.2"), 1)  # the rest of the network's
    await harness.assert_declined(cora, "11.0.0.3")

    await send_last_frames(modest, 3)
    await send_last_frames(await harness.open_circuit(bert, "14.0.0.1"), 2)
    last, _ = await harness.open_circuit(bert, "15.0.0.1")
    await last.send_bytes(FULL_FRAME)
    await wait_until(lambda: list_statuses(bert)[-1] == "over_quota", "for the reservation to end")
    assert await reserve(bert) == "over_quota"
    await assert_spliced(*to_cora)

    now_ms += DAY_MS
    assert await reserve(bert) == "accepted"
    await assert_spliced(*await harness.open_circuit(bert, "11.0.0.1"))


def test_many_callers_cannot_erase_a_large_daily_count() -> None:
    counts = DailyTraffic[int]()
    for client in range(2 * MAX_DAILY_COUNTS):
        counts.add(client, 1 if client else 9, 0)
    assert counts.get(0, 0) == 9
    assert sum(counts.get(client, 0) > 0 for client in range(2 * MAX_DAILY_COUNTS)) <= MAX_DAILY_COUNTS + 1


async def test_reservations_follow_the_settings_and_bans(harness: RelayHarness) -> None:
    harness.configure(max_circuit_members=1)
    bert = await harness.connect_and_reserve("bert")
    cora = await harness.connect("cora")
    assert (await reserve(cora), await reserve(bert)) == ("full", "accepted")
    with pytest.raises(aiohttp.WSServerHandshakeError, match="404"):
        await harness.call(cora)
    caller, _ = await harness.open_circuit(bert)
    await bert.send(ReleaseMessage())
    assert await receive(caller) is None
    assert await reserve(cora) == "accepted"

    caller, _ = await harness.open_circuit(cora)
    node = harness.relay.node
    node.peer_bans.ban_peer(node.get_connections()[cora.context.member_id], "it sent a forged item")
    assert await receive(caller) is None
    assert await reserve(bert) == "accepted"

    harness.configure(circuit_relay=False)
    await wait_until(lambda: list_statuses(bert)[-1] == "disabled", "for the reservation to end")
    assert await reserve(bert) == "disabled"
    assert node.relay_server.status.reservations == ()


async def test_monthly_quota_ends_circuits_and_survives_a_restart(
    harness: RelayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "DAILY_SHARE_PER_MEMBER", 2)
    harness.configure(max_circuit_mb_per_month=1)
    bert = await harness.connect_and_reserve("bert")
    caller, callee = await harness.open_circuit(bert)
    for _ in range(15):
        await assert_spliced(caller, callee)
    await caller.send_bytes(FULL_FRAME)  # the sixteenth completes the mebibyte
    assert await receive(caller) is None
    await wait_until(lambda: list_statuses(bert)[-1] == "over_quota", "for the reservation to end")

    relay = await harness.cluster.restart("anna", max_circuit_mb_per_month=1)
    assert 2**20 <= relay.node.relay_server.status.bytes_this_month < 2**20 + 10_000
    bert = await harness.connect("bert")
    assert await reserve(bert) == "over_quota"
    now_ms = relay.context.env.now_ms
    relay.context.env = replace(relay.context.env, now_ms=lambda: now_ms() + 32 * DAY_MS)
    assert await reserve(bert) == "accepted"


async def test_stalled_and_idle_circuits_are_closed(harness: RelayHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    bert = await harness.connect_and_reserve("bert")
    healthy = await harness.open_circuit(bert)
    caller, _ = await harness.open_circuit(bert)  # the callee never reads

    async def flood() -> None:
        while True:
            await caller.send_bytes(FULL_FRAME)
            await asyncio.sleep(0)

    with monkeypatch.context() as patch:
        patch.setattr(splice, "STALL_TIMEOUT_S", 0.2)
        sender = asyncio.create_task(flood())
        # A relay that buffered without limit would never notice the stall.
        await harness.wait_for_circuits(1)
        sender.cancel()
        await asyncio.gather(sender, return_exceptions=True)
    await assert_spliced(*healthy)

    monkeypatch.setattr(splice, "IDLE_TIMEOUT_S", 0.1)
    idle_caller, _ = await harness.open_circuit(bert)
    assert await receive(idle_caller) is None
