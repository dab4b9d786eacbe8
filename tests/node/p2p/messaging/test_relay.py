"""Tests for relaying to offline members, including full, lossy and dishonest relays."""

from __future__ import annotations

import pytest
from msgspec import structs

from coopnode.node.p2p.messaging import outbox, receipts
from coopnode.node.p2p.messaging.outbox import MAX_BACKOFF_MS, RELAY_RESEND_ATTEMPTS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import RELAY_RETENTION_MS
from coopnode.protocol.messaging import envelopes
from tests.node.p2p.messaging.builders import make_envelope, make_message
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.node.p2p.messaging.relayed_coop import (
    QUOTE_REQUEST,
    pending_messages,
    queue_message,
    relayed_size,
    transport,
)

__all__ = ["transport"]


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
