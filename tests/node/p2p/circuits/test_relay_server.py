"""The circuit relay's tokens, limits and splice, with a real relay node and scripted members behind it."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import aiohttp
import pytest

from coopnode.node.p2p.circuits import server, splice
from coopnode.node.p2p.circuits.call_limiter import MAX_CALL_BURST, CallLimiter
from coopnode.node.p2p.circuits.traffic import MAX_DAILY_COUNTS, DailyTraffic
from coopnode.node.server.middleware.connection_limits import MAX_CONNECTIONS_PER_CLIENT
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.p2p.circuits import ReleaseMessage
from tests.node.p2p.circuits.relay_harness import (
    FULL_FRAME,
    RelayHarness,
    WebSocket,
    assert_spliced,
    harness,
    list_statuses,
    list_tokens,
    receive,
    reserve,
)
from tests.support.network import wait_until

__all__ = ["harness"]


DAY_MS = 24 * 3_600_000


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


async def test_unsupported_newcomer_leaves_room_for_others(
    harness: RelayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    harness.configure(max_circuit_members=2)
    await harness.connect_and_reserve("bert")
    cora = await harness.connect("cora")
    with monkeypatch.context() as patch:
        patch.setattr(CoopState, "is_vouched_for", lambda _, member_id: member_id != cora.context.member_id)
        assert await reserve(cora) == "full"
    assert await reserve(cora) == "accepted"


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
