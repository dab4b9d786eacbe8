"""Signed receipts, the only proof that a member has received a message, and when."""

from __future__ import annotations

from coopnode.node.state.context import NodeContext
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging.envelopes import RECEIPT, MessagePacket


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
