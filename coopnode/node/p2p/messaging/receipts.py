"""Signed receipts, the only proof that a member has received a message, and when."""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.node.state.context import NodeContext
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging.envelopes import RECEIPT, MessagePacket
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.treasury.sales import MAX_CLOCK_LEAD_MS


def sign_receipt(tx: Transaction, context: NodeContext, message_id: bytes, to: bytes, at_ms: int) -> bytes:
    """Sign a receipt stating that this node received a message at *at_ms*."""
    return envelopes.sign_packet(
        RECEIPT,
        member_id=context.member_id,
        epoch=context.publisher.get_epoch(tx),
        recipient_id=to,
        coop_id=context.require_coop().origin_id,
        seed=context.keys.signing_seed,
        message_id=message_id,
        at_ms=at_ms,
    ).to_bytes()


def verify_receipt(coop: LocalCoopView, data: bytes, message_id: bytes, *, sender: bytes, to: bytes) -> MessagePacket:
    """Verify and return *sender*'s receipt for a message. Raises ProtocolError (proof_mismatch)."""
    receipt = envelopes.decode_packet(data)
    identity = coop.get_identity(sender)
    matches = (receipt.kind, receipt.member_id, receipt.recipient_id) == (RECEIPT, sender, to)
    if identity is None or not matches or receipt.fields["message_id"] != message_id:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the receipt does not match the message")
    envelopes.verify_packet(receipt, coop.origin_id, identity)
    return receipt


def load_arrival_times(tx: Transaction, own_id: bytes, messages: Iterable[DirectMessage]) -> dict[bytes, int]:
    """Return when messages first reached their recipient, by ID. Ours are left out until their receipt is here."""
    arrivals = {}
    for message in messages:
        message_id = message.message_id
        if message.member_id != own_id and (stored := tx.messages.get(message_id)):
            arrivals[message_id] = stored.at_ms
        elif receipt := tx.messages.get_receipt(message_id, get_party_member_id(message.recipients[0])):
            arrivals[message_id] = envelopes.decode_packet(receipt).fields["at_ms"]
    return arrivals


def correct_arrival_time(tx: Transaction, message: DirectMessage, receipt_ms: int | None, now_ms: int) -> bool:
    """Agree with the author of a repeated message on when it first arrived, and return whether that has changed.

    They may hold a receipt from before a restore, dated *receipt_ms*, or have refused one because our clock was ahead.
    """
    stored = tx.messages.get(message.message_id)
    assert stored is not None, "the message is a repetition"
    was_clock_ahead = message.sent_at_ms <= now_ms + MAX_CLOCK_LEAD_MS < stored.at_ms
    arrived_ms = now_ms if receipt_ms is None and was_clock_ahead else receipt_ms
    if arrived_ms is None or arrived_ms >= stored.at_ms:
        return False
    tx.messages.set_time(message.message_id, arrived_ms)
    return True
