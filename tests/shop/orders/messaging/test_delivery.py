"""Tests for the delivery loop against a misbehaving relay."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Any, cast

from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.delivery import MessageDeliveryService
from coopnode.node.p2p.messaging.http_requests import RELAY_FETCH_PATH
from coopnode.node.p2p.peer_client import PeerClient, TunnelResponse
from coopnode.node.state.context import NodeContext
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.messaging import envelopes
from tests.node.p2p.messaging import builders
from tests.node.p2p.messaging.fake_host import FakeHost
from tests.support.order_environment import OrderEnvironment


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
