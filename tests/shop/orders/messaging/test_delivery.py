"""Tests for the delivery loop against a misbehaving relay and a member who cannot be called yet."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Any, cast

import pytest

from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.delivery import MessageDeliveryService
from coopnode.node.p2p.messaging.http_requests import RELAY_FETCH_PATH
from coopnode.node.p2p.peer_client import PeerClient, PeerUnreachableError, TunnelResponse
from coopnode.node.state.context import NodeContext
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.messaging import envelopes
from coopnode.shop.orders.rpc_schemas import BuyItems
from tests.node.p2p.messaging import builders
from tests.node.p2p.messaging.fake_host import FakeHost
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc


class RepeatingRelayClient(PeerClient):
    """Simulates a relay that returns the same envelopes forever."""

    def __init__(self, context: NodeContext, posted: list[bytes]) -> None:
        super().__init__(context)
        self.posted = posted
        self.calls = 0

    async def request_member(
        self, member_id: bytes, addresses: Iterable[PeerAddressRow], path: str, body: bytes | None = None, **_: Any
    ) -> TunnelResponse:
        assert path == RELAY_FETCH_PATH, "only relay fetch requests are expected"
        self.calls += 1
        if self.calls > 100:
            raise asyncio.CancelledError
        return TunnelResponse(200, envelopes.encode_packet_batch(self.posted))


async def test_fetch_stops_when_relay_repeats_a_message(market: OrderEnvironment) -> None:
    anna = market.net["anna"]
    bert = market.net["bert"]
    body = {"event": "request_quote", "items": [["flour", 1]]}
    message = builders.make_message(bert, anna, None, body)
    client = RepeatingRelayClient(anna.context, [builders.make_envelope(message, bert, anna)])
    delivery = MessageDeliveryService(cast(PeerHost, FakeHost(anna.context)), client)
    assert not await delivery._fetch_from_relay(bert.member_id, (), 0)
    assert client.calls == 2
    assert market.list_orders("anna")["total"] == 1


class FailingClient(PeerClient):
    """Reaches nobody."""

    async def request_member(self, *_args: Any, **_kwargs: Any) -> TunnelResponse:
        raise PeerUnreachableError("the relay cannot pass on the call yet")


async def test_backoff_pauses_for_a_minute_after_a_member_connects(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    context = market.net["bert"].context
    market.net.run_operation("bert", rpc(BuyItems), member=market.net["anna"].member_id.hex(), items=[["flour", 1]])
    host = FakeHost(context)
    delivery = MessageDeliveryService(cast(PeerHost, host), FailingClient(context))

    async def fail_after(seconds: int) -> int:
        """Return how many seconds the next attempt is away."""
        market.net.clock.tick(seconds / 60)
        await delivery._start_due_deliveries()
        await asyncio.gather(*delivery._deliveries.values())
        due_ms = context.database.read(lambda tx: tx.messages.get_next_due_ms())
        assert due_ms is not None
        return round((due_ms - context.env.now_ms()) / 1000)

    assert [await fail_after(600) for _ in range(11)][-1] == 600
    monkeypatch.setattr(host, "get_connections", lambda: {market.net["anna"].member_id: None})
    assert [await fail_after(seconds) for seconds in (0, 60, 60)] == [10, 10, 600]
