"""Order messages reach an offline member through relays."""

from __future__ import annotations

import asyncio
from typing import cast

import pytest

from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging import outbox, relay
from coopnode.node.p2p.messaging.addresses_and_relays import build_messaging_fields
from coopnode.node.p2p.messaging.delivery import MessageDeliveryService
from coopnode.node.p2p.messaging.outbox import MAX_BACKOFF_MS
from coopnode.node.p2p.peer_client import PeerClient
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import RejectionReason
from tests.node.p2p.messaging.fake_host import FakeHost
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.node.p2p.messaging.relayed_coop import pending_messages, queue_message, relayed_size, transport

__all__ = ["transport"]


def is_delivered(transport: FakeTransport, message_id: bytes) -> bool:
    return transport.net["bert"].context.database.read(lambda tx: tx.messages.get(message_id)) is not None


def test_relay_stores_message_until_fetched(transport: FakeTransport) -> None:
    transport.net.offline.add("bert")
    message_id = queue_message(transport)
    transport.deliver_from("anna")
    assert [entry.relay_count for entry in pending_messages(transport)] == [1], (
        "a relay's acknowledgment does not clear the outbox"
    )
    transport.net.offline = {"anna"}  # Sender and recipient are never online together.
    assert transport.fetch_from_relay("bert", "cora") == 1
    assert is_delivered(transport, message_id)
    assert relayed_size(transport.net["cora"]) == 0
    transport.net.offline.clear()
    transport.deliver_all()
    assert pending_messages(transport) == []


def test_lossy_relay_delays_but_does_not_lose_message(transport: FakeTransport) -> None:
    transport.net.offline.add("bert")
    message_id = queue_message(transport)
    transport.deliver_from("anna")
    transport.net["cora"].context.write(lambda tx: tx.relay.delete_before(2**62))
    assert transport.fetch_from_relay("bert", "cora") == 0
    transport.net.clock.tick(MAX_BACKOFF_MS / 60_000)
    transport.net.offline.clear()
    transport.deliver_all()
    assert is_delivered(transport, message_id)
    assert pending_messages(transport) == []


def test_full_relay_rejects_and_message_stays_queued(transport: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(relay, "MAX_BYTES_PER_SENDER", 1_000)
    transport.net.offline.add("bert")
    first = queue_message(transport)
    second = queue_message(transport)
    transport.deliver_from("anna")
    assert sorted(entry.relay_count for entry in pending_messages(transport)) == [0, 1]
    assert transport.net["cora"].get_rejections()[RejectionReason.QUOTA] == 1
    transport.net.offline.clear()
    transport.net.clock.tick(1)
    transport.deliver_all()
    assert is_delivered(transport, first)
    assert is_delivered(transport, second)


async def test_sender_that_is_the_only_relay_stores_its_own_message(transport: FakeTransport) -> None:
    anna = transport.net["anna"]

    def publish(tx: Transaction, context: NodeContext) -> None:
        context.publish_contact(tx, [], build_messaging_fields(tx, context) | {"relays": [anna.member_id]})

    transport.net.run_operation("bert", publish)
    message_id = queue_message(transport)
    arrived = asyncio.Event()
    delivery = MessageDeliveryService(cast(PeerHost, FakeHost(anna.context)), PeerClient(anna.context))
    delivery.pollers[transport.net["bert"].member_id].add(arrived)
    (batch,) = anna.context.database.read(outbox.build_due_batches, anna.context, ())
    assert (await delivery._send_to_relays(batch), arrived.is_set()) == ([1], True)
    assert transport.fetch_from_relay("bert", "anna") == 1
    assert is_delivered(transport, message_id)
