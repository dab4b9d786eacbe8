"""Store-and-forward relay of encrypted messages for members that are offline.

A relay cannot read the messages but sees their senders, recipients and sizes. It serves only members that list it as
their relay, with storage limits per sender, per recipient and in total.
"""

from __future__ import annotations

from coopnode.node.p2p.messaging.addresses_and_relays import get_contact, list_relays
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_BATCH_PACKETS, MAX_PACKET_BATCH_BYTES, MIB, RELAY_RETENTION_MS
from coopnode.protocol.messaging.envelopes import MessagePacket

MAX_BYTES_PER_SENDER = 32 * MIB
MAX_BYTES_PER_RECIPIENT = 128 * MIB
MAX_TOTAL_BYTES = 1024 * MIB


class MessageRelay:
    """Stores encrypted messages for offline members within one transaction, caching how much storage they use."""

    def __init__(self, tx: Transaction, context: NodeContext) -> None:
        self._tx = tx
        self._context = context
        self._usage_bytes: dict[tuple[bytes | None, bytes | None], int] = {}
        """By sender and recipient, where None stands for all."""

    def store(self, envelope: MessagePacket) -> None:
        """Store an encrypted message for an offline member. Raises ProtocolError (wrong_relay, not_member, quota)."""
        tx = self._tx
        if self._context.member_id not in list_relays(get_contact(tx, envelope.recipient_id)):
            raise ProtocolError(RejectionReason.WRONG_RELAY, "this node is not a relay for that member")
        if not self._context.require_state().is_member(envelope.member_id):
            raise ProtocolError(RejectionReason.NOT_MEMBER, "only messages from members are relayed")
        if tx.relay.has_envelope(envelope.packet_id):
            return
        size = len(envelope.signed.body)
        limits = {
            (envelope.member_id, None): MAX_BYTES_PER_SENDER,
            (None, envelope.recipient_id): MAX_BYTES_PER_RECIPIENT,
            (None, None): MAX_TOTAL_BYTES,
        }
        for (sender, recipient), limit in limits.items():
            if (sender, recipient) not in self._usage_bytes:
                self._usage_bytes[sender, recipient] = tx.relay.get_size_bytes(sender=sender, member_id=recipient)
            if self._usage_bytes[sender, recipient] + size > limit:
                raise ProtocolError(
                    RejectionReason.QUOTA, "the relay's storage limit for this sender or recipient has been reached"
                )
        for key in limits:
            self._usage_bytes[key] += size
        data = envelope.to_bytes()
        now_ms = self._context.env.now_ms()
        tx.relay.add_envelope(envelope.packet_id, envelope.recipient_id, envelope.member_id, data, now_ms)


def handle_fetch_request(tx: Transaction, context: NodeContext, request: MessagePacket) -> list[bytes]:
    """Return the next batch of messages that this relay holds for the requesting member.

    Acknowledged and expired messages are deleted first. The caller must have verified the signature of *request*.
    """
    acknowledged_ids = request.fields["acknowledged"]
    tx.relay.delete_envelopes(
        request.member_id, (acknowledged_ids[offset : offset + 32] for offset in range(0, len(acknowledged_ids), 32))
    )
    tx.relay.delete_before(context.get_confirmed_time_ms() - RELAY_RETENTION_MS)
    envelopes: list[bytes] = []
    remaining_bytes = MAX_PACKET_BATCH_BYTES - 16 * MAX_BATCH_PACKETS
    for data in tx.relay.list_envelopes(request.member_id, MAX_BATCH_PACKETS):
        remaining_bytes -= len(data)
        if remaining_bytes < 0:
            break
        envelopes.append(data)
    return envelopes
