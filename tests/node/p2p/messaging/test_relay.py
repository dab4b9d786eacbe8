"""Tests for relaying to offline members, including full, lossy and dishonest relays."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import cast

import pytest
from msgspec import structs

from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging import outbox, receipts, relay
from coopnode.node.p2p.messaging.addresses_and_relays import build_messaging_fields
from coopnode.node.p2p.messaging.delivery import MessageDeliveryService
from coopnode.node.p2p.messaging.outbox import MAX_BACKOFF_MS, RELAY_RESEND_ATTEMPTS
from coopnode.node.p2p.peer_client import PeerClient
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.messages import OutboxEntry
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import RELAY_RETENTION_MS
from coopnode.protocol.messaging import envelopes
from tests.node.p2p.messaging.builders import make_envelope, make_message
from tests.node.p2p.messaging.fake_host import FakeHost
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop, MemberNode

QUOTE_REQUEST = {"event": "request_quote", "items": [["flour", 1]]}


@pytest.fixture
def transport(tmp_path: Path) -> Iterator[FakeTransport]:
    """Set up three members. Cora is the relay for Anna's messages to Bert."""
    net = InMemoryCoop(tmp_path)
    net.create_coop("anna", "bert", "cora")
    fake = FakeTransport(net)
    fake.publish_contacts()
    yield fake
    net.close()


def queue_message(transport: FakeTransport, author: str = "anna", text: str = "x") -> bytes:
    """Queue a message for Bert and return its ID."""
    context = transport.net[author].context
    bert = transport.net["bert"].member_id
    message = make_message(transport.net[author], transport.net["bert"], None, QUOTE_REQUEST | {"text": text})

    def enqueue(tx: Transaction) -> None:
        tx.messages.add(message.thread_id, message.author, 0, message.message_id, message.signed.to_bytes(), None, 0)
        tx.messages.enqueue(message.message_id, bert, context.env.now_ms())

    context.write(enqueue)
    return message.message_id


def pending_messages(transport: FakeTransport) -> list[OutboxEntry]:
    return transport.net["anna"].context.database.read(lambda tx: tx.messages.list_unacknowledged())


def relayed_size(shop: MemberNode) -> int:
    return shop.context.database.read(lambda tx: tx.relay.get_size_bytes())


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


def test_message_is_resent_to_relay_after_a_day(transport: FakeTransport) -> None:
    transport.net.offline.add("bert")
    queue_message(transport)
    hours = 0
    while relayed_size(transport.net["cora"]) == 0 or hours == 0:
        for _ in range(6):
            transport.deliver_from("anna")
            transport.net.clock.tick(MAX_BACKOFF_MS / 60_000)
        if hours == 0:
            transport.net["cora"].context.write(lambda tx: tx.relay.delete_before(2**62))
        hours += 1
    assert 20 < hours < 30, f"expected {RELAY_RESEND_ATTEMPTS} maximum retry delays"


def test_only_recipient_receipt_clears_outbox(transport: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    """Cora forges a receipt for a message to Bert."""
    context = transport.net["anna"].context

    def pending_after_forged_receipt() -> int:
        (batch,) = context.database.read(outbox.build_due_batches, context, ())
        (load,) = batch.envelopes
        adversary = transport.net["cora"].context
        forged = adversary.write(receipts.sign_receipt, adversary, load.entry.message_id, context.member_id, 0)
        context.write(outbox.record_delivery_results, context, batch, [(envelopes.RECEIVED, forged)])
        return len(pending_messages(transport))

    queue_message(transport)
    assert pending_after_forged_receipt() == 1
    assert "receipt" in pending_messages(transport)[0].last_error
    transport.net.clock.tick(1)
    bert_id = transport.net["bert"].member_id

    def trust_receipt(_: object, data: bytes, *__: object, **___: object) -> envelopes.MessagePacket:
        return structs.replace(envelopes.decode_packet(data), member_id=bert_id)

    monkeypatch.setattr(receipts, "verify_receipt", trust_receipt)
    assert pending_after_forged_receipt() == 0, "without the check, the message is lost"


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


def test_relay_accepts_both_messages_within_quota(transport: FakeTransport) -> None:
    """Control for the previous test."""
    transport.net.offline.add("bert")
    queue_message(transport)
    queue_message(transport)
    transport.deliver_from("anna")
    assert [entry.relay_count for entry in pending_messages(transport)] == [1, 1]


def test_relay_serves_only_members_that_chose_it(transport: FakeTransport) -> None:
    net = transport.net
    net.create_member("dora")
    net.join("dora", net.create_invitation("anna"))
    net.sync_blocks()
    net.connect("dora")
    message = make_message(net["anna"], net["bert"], bytes(16), QUOTE_REQUEST)
    ((result, _),) = transport.receive("dora", [make_envelope(message, net["anna"], net["bert"])])
    assert result == RejectionReason.WRONG_RELAY


def test_unfetched_message_expires(transport: FakeTransport) -> None:
    transport.net.offline.add("bert")
    queue_message(transport)
    transport.deliver_from("anna")
    transport.net.clock.tick(RELAY_RETENTION_MS / 60_000 + 1)
    assert transport.fetch_from_relay("bert", "cora") == 0


def test_fetch_request_with_wrong_signer_is_rejected(transport: FakeTransport) -> None:
    """The endpoint relies on this signature check."""
    bert = transport.net["bert"].context
    cora = transport.net["cora"].context
    coop = cora.require_coop()
    call = envelopes.sign_packet(
        envelopes.FETCH,
        member_id=bert.member_id,
        epoch=0,
        recipient_id=cora.member_id,
        coop_id=coop.coop_id,
        seed=cora.keys.signing_seed,
        acknowledged=b"",
    )
    identity = coop.get_identity(bert.member_id)
    assert identity is not None
    with pytest.raises(ProtocolError, match="signature"):
        envelopes.verify_packet(call, coop.coop_id, identity)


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
