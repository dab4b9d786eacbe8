"""The outbox: batch due messages by recipient, encrypt them and record delivery results.

A message is encrypted again for each attempt with the recipient's current key, so it stays readable after key rotation
or loss.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from msgspec import Struct
from msgspec.structs import replace

from coopnode.node.p2p.messaging import receipts, recovery
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact, get_member_addresses, list_relays
from coopnode.node.p2p.messaging.send_receive import OUTBOX_JOB, decode_stored_message
from coopnode.node.state.context import NodeContext
from coopnode.node.state.isolation import set_aside
from coopnode.node.storage import Transaction
from coopnode.node.storage.database import is_storage_failure
from coopnode.node.storage.tables.messages import DeliveryFailure, OutboxEntry
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_BATCH_PACKETS, MAX_PACKET_BATCH_BYTES
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging.envelopes import RECEIVED, STORED

INITIAL_BACKOFF_MS = 1_000
MAX_BACKOFF_MS = 10 * 60 * 1000
RELAY_RESEND_ATTEMPTS = 144
"""Resend to relays every this many attempts (about daily at maximum backoff), in case they lost the message."""
MAX_RECEIPT_ATTEMPTS = 12
"""Attempts to deliver a receipt. Giving up is safe: the sender resends the message and gets a new receipt."""
MAX_ENVELOPES_PER_PASS = 4 * MAX_BATCH_PACKETS


class OutgoingEnvelope(Struct, frozen=True):
    """An outbox entry and its encrypted message or receipt, ready to send."""

    entry: OutboxEntry
    data: bytes


class DeliveryBatch(Struct, frozen=True):
    """The encrypted messages due for one member, with the addresses of that member and of their relay nodes."""

    member_id: bytes
    addresses: tuple[PeerAddressRow, ...]
    relays: tuple[tuple[bytes, tuple[PeerAddressRow, ...]], ...]
    envelopes: tuple[OutgoingEnvelope, ...]
    postponed: tuple[OutboxEntry, ...] = ()
    """Entries that cannot be sent now, rescheduled with the reason."""
    errors: tuple[tuple[bytes, Exception], ...] = ()
    """The message IDs of the postponed entries that raised an unexpected exception, with that exception."""
    is_relayed_here: bool = False
    """Whether the member has no address and polls this node, which may be their only relay, as a host can be."""


def build_due_batches(tx: Transaction, context: NodeContext, busy: Collection[bytes]) -> list[DeliveryBatch]:
    """Group the messages that are due for delivery into one batch per recipient, skipping the members in *busy*."""
    now_ms = context.env.now_ms()
    batches: list[DeliveryBatch] = []
    for member_id in tx.messages.list_due_recipients(now_ms, now_ms + MAX_BACKOFF_MS):
        if sum(len(batch.envelopes) for batch in batches) >= MAX_ENVELOPES_PER_PASS:
            break
        if member_id not in busy:
            entries = tx.messages.list_due(member_id, now_ms, now_ms + MAX_BACKOFF_MS, MAX_BATCH_PACKETS)
            batches.append(_build_batch(tx, context, member_id, entries))
    return batches


def _build_batch(
    tx: Transaction, context: NodeContext, member_id: bytes, entries: Sequence[OutboxEntry]
) -> DeliveryBatch:
    contact = get_contact(tx, member_id)
    envelopes: list[OutgoingEnvelope] = []
    postponed: list[OutboxEntry] = []
    errors: list[tuple[bytes, Exception]] = []
    remaining_bytes = MAX_PACKET_BATCH_BYTES - 16 * MAX_BATCH_PACKETS
    for entry in entries:
        try:
            data = entry.receipt or _encrypt_message(tx, context, entry, contact)
        except ProtocolError as rejection:
            postponed.append(apply_backoff(entry, context.env.now_ms(), rejection.detail))
            continue
        except Exception as error:
            if is_storage_failure(error):
                raise
            postponed.append(apply_backoff(entry, context.env.now_ms(), type(error).__name__))
            errors.append((entry.message_id, error))
            continue
        remaining_bytes -= len(data)
        if remaining_bytes < 0 and envelopes:
            break
        envelopes.append(OutgoingEnvelope(entry, data))
    relays = [relay_id for relay_id in list_relays(contact) if relay_id not in (context.member_id, member_id)]
    is_polling_us = (
        contact is not None and not contact.fields["endpoints"] and context.member_id in list_relays(contact)
    )
    return DeliveryBatch(
        member_id,
        tuple(get_member_addresses(tx, member_id)),
        tuple((relay_id, tuple(get_member_addresses(tx, relay_id))) for relay_id in relays),
        tuple(envelopes),
        tuple(postponed),
        tuple(errors),
        is_polling_us and not context.has_left,
    )


def _encrypt_message(
    tx: Transaction, context: NodeContext, entry: OutboxEntry, contact: SignedStatement | None
) -> bytes:
    """Encrypt a message for its recipient. Raises ProtocolError (wrong_relay, bad_key)."""
    stored = tx.messages.get(entry.message_id)
    assert stored is not None, "every outbox entry has a stored message"
    message = decode_stored_message(stored.data)
    if message.member_id == entry.member_id:  # returning a lost message to its author: attach our receipt
        receipt: bytes | None = receipts.sign_receipt(tx, context, entry.message_id, entry.member_id, stored.at_ms)
    else:
        receipt = tx.messages.get_receipt(entry.message_id, entry.member_id)
    if contact is None or "encryption_key" not in contact.fields:
        raise ProtocolError(RejectionReason.WRONG_RELAY, DeliveryFailure.NO_ENCRYPTION_KEY)
    return envelopes.encrypt_envelope(
        message,
        stored.private,
        member_id=context.member_id,
        recipient_id=entry.member_id,
        public_key=contact.fields["encryption_key"],
        epoch=context.publisher.get_epoch(tx),
        coop_id=context.require_coop().origin_id,
        seed=context.keys.signing_seed,
        content_key=context.env.random_bytes(32),
        receipt=receipt,
    ).to_bytes()


# Delivery results


def record_postponed(tx: Transaction, context: NodeContext, batches: Iterable[DeliveryBatch]) -> None:
    """Reschedule the messages that could not be encrypted, and report those that failed unexpectedly."""
    for batch in batches:
        tx.messages.reschedule(batch.postponed)
        for message_id, error in batch.errors:
            set_aside(tx, OUTBOX_JOB, message_id.hex(), error, context.env.now_ms(), member_id=batch.member_id)


def record_delivery_results(
    tx: Transaction, context: NodeContext, batch: DeliveryBatch, results: Sequence[tuple[str, bytes]]
) -> None:
    """Record the recipient's answer to each message of a batch. Raises ProtocolError if the counts differ."""
    if len(results) != len(batch.envelopes):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "the response must have exactly one result per envelope")
    coop = context.require_coop()
    now_ms = context.env.now_ms()
    retries = []
    for envelope, (status, data) in zip(batch.envelopes, results, strict=True):
        entry = envelope.entry
        try:
            if status != RECEIVED:
                detail = f"{DeliveryFailure.REJECTED}: {data.decode(errors='replace')} ({status})"
                raise ProtocolError(RejectionReason.WRONG_RELAY, detail)
            if entry.receipt is None:
                receipt = receipts.verify_receipt(
                    coop, data, entry.message_id, sender=entry.member_id, to=context.member_id
                )
                if not recovery.record_receipt(tx, receipt, now_ms):
                    detail = f"{DeliveryFailure.REJECTED}: an earlier copy of their node answered, or a clock is wrong"
                    raise ProtocolError(RejectionReason.WRONG_RELAY, detail)
            else:
                tx.messages.mark_delivered(entry.message_id, entry.member_id, None)
            if entry.attempts:
                tx.jobs.delete(kind=OUTBOX_JOB, key=entry.message_id.hex())
        except ProtocolError as rejection:
            retries.append(apply_backoff(entry, now_ms, rejection.detail))
    _save_retries(tx, retries)


def record_unreachable(
    tx: Transaction,
    context: NodeContext,
    batch: DeliveryBatch,
    error_message: str,
    relay_counts: Sequence[int],
    *,
    max_wait_ms: int = MAX_BACKOFF_MS,
) -> None:
    """Reschedule a batch of messages whose recipient was unreachable.

    *relay_counts* gives, for each message, how many relay nodes stored it for the recipient.
    """
    now_ms = context.env.now_ms()
    retries = []
    for envelope, relay_count in zip(batch.envelopes, relay_counts, strict=True):
        entry = replace(envelope.entry, relay_count=max(envelope.entry.relay_count, relay_count))
        if entry.receipt is not None and relay_count:
            tx.messages.mark_delivered(entry.message_id, entry.member_id, None)
        else:
            retries.append(apply_backoff(entry, now_ms, error_message, max_wait_ms))
    _save_retries(tx, retries)


def needs_relay(entry: OutboxEntry) -> bool:
    """Return whether this delivery attempt should also leave the message with the offline recipient's relay nodes."""
    return entry.relay_count == 0 or entry.attempts % RELAY_RESEND_ATTEMPTS == 0


def is_stored_by_relay(result: tuple[str, bytes]) -> bool:
    """Return whether a relay node claims to have stored our message. Only the recipient's receipt proves delivery."""
    return result[0] == STORED


def apply_backoff(
    entry: OutboxEntry, now_ms: int, error_message: str, max_wait_ms: int = MAX_BACKOFF_MS
) -> OutboxEntry:
    """Return a copy of an outbox entry with its next delivery attempt delayed by capped exponential backoff."""
    wait_ms = min(INITIAL_BACKOFF_MS << min(entry.attempts, 20), max_wait_ms)
    return replace(entry, next_attempt_ms=now_ms + wait_ms, attempts=entry.attempts + 1, last_error=error_message[:500])


def _save_retries(tx: Transaction, retries: Iterable[OutboxEntry]) -> None:
    remaining = []
    for entry in retries:
        if entry.receipt is not None and entry.attempts >= MAX_RECEIPT_ATTEMPTS:
            tx.messages.mark_delivered(entry.message_id, entry.member_id, None)
        else:
            remaining.append(entry)
    tx.messages.reschedule(remaining)
