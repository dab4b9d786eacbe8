"""Recover direct messages that were lost by restoring a backup, from the other participants' copies.

A node detects the restore when its last published catalog version, or the position up to which a peer has synced with
it, is ahead of its own database. See protocol/spec/core.md §10.7 and messaging.md.
"""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import statements
from coopnode.protocol.messaging.envelopes import MessagePacket
from coopnode.protocol.messaging.messages import decode_direct_message
from coopnode.protocol.treasury import sales

LAST_COUNTED_KEY = "last_counted_message"


def serve_recovery_requests(tx: Transaction, context: NodeContext, requests: Iterable[tuple[bytes, int]]) -> None:
    """Resend direct messages to members who lost them by restoring a backup.

    Each request is a member ID and the time from which to resend. It is served only once.
    """
    now_ms = context.env.now_ms()
    for member_id, since_ms in requests:
        key = _get_request_key(member_id)
        if member_id == context.member_id or tx.meta.get_int(key) == since_ms:
            continue
        tx.meta.set_int(key, since_ms)
        for message_id in tx.messages.list_ids_with_member(member_id, since_ms):
            tx.messages.requeue(message_id, member_id, now_ms)
            tx.post_commit.has_outgoing_messages = True


def predates_restore(tx: Transaction, member_id: bytes, epoch: int) -> bool:
    """Return whether a member has restored a backup since signing in *epoch*, and may have lost what they held then."""
    if not tx.meta.get_int(_get_request_key(member_id)):
        return False
    contact = get_contact(tx, member_id)
    return contact is not None and "recover_since_ms" in contact.fields and epoch < contact.epoch


def record_receipt(tx: Transaction, receipt: MessagePacket, now_ms: int) -> bool:
    """Store a verified receipt, and return whether that completes the message's delivery.

    It does not if a lost machine or a thief signed it: the member's request to resend can overtake such a receipt.
    A receipt from the future is ignored, because it would postpone a bill.
    """
    message_id = receipt.fields["message_id"]
    arrived_ms = receipt.fields["at_ms"]
    if arrived_ms > now_ms + sales.MAX_CLOCK_LEAD_MS:
        return False
    stored = tx.messages.get(message_id)
    if stored is not None and sales.is_late(message := decode_direct_message(stored.data), arrived_ms):
        tx.messages.set_timer(message.thread_id, message.kind, now_ms)  # Its sales may belong to a later month.
    if predates_restore(tx, receipt.member_id, receipt.epoch):
        tx.messages.save_receipt(message_id, receipt.member_id, receipt.to_bytes())
        return False
    tx.messages.mark_delivered(message_id, receipt.member_id, receipt.to_bytes())
    return True


def _get_request_key(member_id: bytes) -> str:
    return f"recovery_request/{member_id.hex()}"


def load_recovery_requests(tx: Transaction) -> list[tuple[bytes, int]]:
    """Return (member ID, time to resend from) for each member who asks for lost direct messages to be resent."""
    contacts = tx.gossip_items.list_statements(statements.CONTACT.encode())
    return [
        (contact.member_id, contact.fields["recover_since_ms"])
        for contact in contacts
        if "recover_since_ms" in contact.fields
    ]


def advance_cursor_for_messages(tx: Transaction) -> None:
    """Advance the gossip sequence number if direct messages were stored since the last call.

    Peers remember that number. If this node later restores an older backup, it can tell from their higher number that
    it has lost messages.
    """
    last = tx.messages.get_last_seq()
    if last != tx.meta.get_int(LAST_COUNTED_KEY):
        tx.meta.set_int(LAST_COUNTED_KEY, last)
        tx.gossip_items.advance_seq()
