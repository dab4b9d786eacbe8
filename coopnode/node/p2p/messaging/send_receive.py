"""Send and receive direct messages within one transaction.

Messages belong to a thread (a conversation, such as one order) and travel in encrypted envelopes. A message's effects,
the replies to it and its receipt are committed together before anything is sent. After a crash, a message is therefore
either fully processed or not received, in which case the sender retries. Does no networking. See
protocol/spec/core.md §10.
"""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import lru_cache
from itertools import takewhile
from typing import Any

from msgspec import Struct

from coopnode.common.errors import NodeError
from coopnode.common.features import Manifest, get_index
from coopnode.node.p2p.messaging import keys, receipts, recovery
from coopnode.node.p2p.messaging.relay import MessageRelay
from coopnode.node.state import suspect_threads
from coopnode.node.state.context import NodeContext
from coopnode.node.state.isolation import set_aside
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.state.publisher import RESTORED_AT_KEY, HaltReason, PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging import envelopes, messages
from coopnode.protocol.messaging.envelopes import ENVELOPE, RECEIPT, RECEIVED, STORED, MessagePacket
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, get_party_seat
from coopnode.protocol.treasury.sales import MAX_CLOCK_LEAD_MS

log = logging.getLogger(__name__)
DeliveryResult = tuple[str, bytes]
RECOVERY_GRACE_MS = 30 * 1000
"""After a restore, automatic replies pause for this long so that lost messages can be recovered first."""
MAX_CACHED_MESSAGE_BYTES = 4_096
THREAD_RETRY_MS = 600_000
MAX_TIMERS_PER_RUN = 200
"""Keeps the write transaction short. The rest waits for the next run."""
INBOX_JOB = "inbox"
"""The message is neither stored nor acknowledged, so its sender keeps it."""
OUTBOX_JOB = "outbox"
THREAD_JOB = "thread"


class MessageThread(Struct, frozen=True):
    """The locally stored messages of one conversation, such as an order."""

    by_author: Mapping[bytes, tuple[DirectMessage, ...]]
    """Each participant's messages in order, up to the first missing one."""
    next_numbers: Mapping[bytes, int]
    """The next message number of each participant."""
    first_message: DirectMessage | None

    @property
    def has_gaps(self) -> bool:
        """Whether messages are missing, because they are in transit or being recovered after a restore."""
        known_counts = list(self.next_numbers.items())
        # A reply can return before the message that it answers. Nobody can resend what never left its member's node.
        for reply in (sent[-1] for sent in self.by_author.values() if sent):
            known_counts += (
                (party, count)
                for party, count in zip(reply.recipients, reply.read_counts, strict=True)
                if get_party_member_id(party) != reply.member_id
            )
        return any(len(self.by_author.get(author, ())) < count for author, count in known_counts)

    def without(self, message_ids: Container[bytes]) -> MessageThread:
        """Return the thread as it was before some messages, and so before their authors' later ones."""
        by_author = {
            author: tuple(takewhile(lambda message: message.message_id not in message_ids, sent))
            for author, sent in self.by_author.items()
        }
        first = self.first_message
        is_started = first is not None and first.message_id not in message_ids
        next_numbers = {author: len(sent) for author, sent in by_author.items()}
        return MessageThread(by_author, next_numbers, first if is_started else None)


class BranchMessage(Struct, frozen=True):
    """A message of ours, written without knowing those that another copy of this shop has added to its thread."""

    message: DirectMessage
    private: Mapping[str, Any]


class MessageHandler(Struct, frozen=True):
    """The callbacks for one kind of direct message, which a feature lists in its manifest.

    Handlers are idempotent: each looks at the whole thread (a conversation, such as one order) and does what its
    current state requires, so an extra call after a crash or a duplicate is harmless.
    """

    validate: Callable[[DirectMessage, DirectMessage | None], None]
    """Rejects a message that is invalid in its thread. Also receives the thread's first message, if any."""
    handle_thread: Callable[[MessageBox, bytes], None]
    """Acts on a thread in the same transaction. Must not raise because of a message's content."""
    process_pending: Callable[[MessageBox], None]
    """Handles threads left pending because the node could not send when their messages arrived."""
    should_resend: Callable[[DirectMessage], bool]
    """Whether to resend a message of ours whose number was taken by an older one recovered after a restore.

    False for messages that the handler derives from the thread's state.
    """
    admit: Callable[[MessageBox, DirectMessage], None] = lambda _, __: None
    """Rejects a message that cannot be accepted at present; the sender keeps it and retries."""
    join_branches: Callable[[MessageBox, Sequence[DirectMessage], Sequence[BranchMessage]], None] | None = None
    """Takes over the resending. Receives our recovered messages in one thread, and those that we wrote instead."""
    can_redate: Callable[[DirectMessage], bool] = lambda _: False
    """Whether an undelivered message of ours may get another date, and with it another ID."""


def get_message_owner(kind: str) -> Manifest:
    """Return the feature that handles a kind of message. Raises ProtocolError if none is installed."""
    if kind not in get_index("messages"):
        raise ProtocolError(RejectionReason.UNKNOWN_KIND, f"unknown message kind '{kind}'")
    return get_index("messages")[kind][0][0]


def load_message_handler(kind: str) -> MessageHandler:
    """Import and return the handler for a kind of message. Raises ProtocolError if none is installed."""
    handler: MessageHandler = get_message_owner(kind).import_file(get_index("messages")[kind][0][1]).HANDLERS[kind]
    return handler


def load_thread(tx: Transaction, thread_id: bytes) -> MessageThread:
    """Load a conversation's messages."""
    by_author: defaultdict[bytes, list[DirectMessage]] = defaultdict(list)
    next_numbers: dict[bytes, int] = {}
    first: DirectMessage | None = None
    for data in tx.messages.list_thread(thread_id):
        message = decode_stored_message(data)
        if message.number == len(by_author[message.author]):
            by_author[message.author].append(message)
        next_numbers[message.author] = message.number + 1
        if message.starts_thread:
            first = message
    return MessageThread({author: tuple(messages) for author, messages in by_author.items()}, next_numbers, first)


class MessageBox:
    """Sends and receives direct messages within one transaction."""

    def __init__(self, tx: Transaction, context: NodeContext, *, postpone_replies: bool = False) -> None:
        """With *postpone_replies*, handlers leave their automatic replies to `MessageHandler.process_pending`."""
        self.tx = tx
        self.context = context
        self._postpones_replies = postpone_replies
        self._relay = MessageRelay(tx, context)
        self._pending_threads: list[tuple[str, bytes]] = []
        self._is_processing = False
        """Set while messages are being received or handled; further handler calls are queued."""
        self._displaced: defaultdict[bytes, list[BranchMessage]] = defaultdict(list)
        """By thread, our messages whose numbers were taken by the ones in `_returned`."""
        self._returned: defaultdict[bytes, list[DirectMessage]] = defaultdict(list)
        """By thread, our own messages that the current batch has brought back."""
        self.recovered_threads: dict[bytes, int] = {}
        """Threads with messages recovered after a restore, mapped to the local sequence number of the first."""
        self.paused_threads: set[bytes] = set()
        """Threads whose handlers this mailbox does not run, for example because they are being merged."""

    @property
    def can_send(self) -> bool:
        """Whether this node may sign messages for its member now."""
        try:
            require_can_send(self.context)
        except NodeError:
            return False
        return True

    @property
    def can_send_for_guests(self) -> bool:
        """Like `can_send`, but also true while a second copy runs. Their orders then wait as for an absent seller."""
        return self.can_send or self.context.publisher.halt_reason is HaltReason.DUPLICATE_NODE

    @property
    def can_auto_reply(self) -> bool:
        """Whether this node may currently send automatic replies to direct messages."""
        elapsed_ms = self.context.env.now_ms() - self.tx.meta.get_int(RESTORED_AT_KEY)
        return self.can_send and not self._postpones_replies and not 0 <= elapsed_ms < RECOVERY_GRACE_MS

    def can_auto_reply_in(self, thread_id: bytes) -> bool:
        """Like `can_auto_reply`, but also true just after a restore for a thread of which nothing can be lost."""
        if self.can_auto_reply:
            return True
        if not self.can_send or self._postpones_replies:
            return False
        thread = load_thread(self.tx, thread_id)
        first = thread.first_message
        if first is None:
            return False
        is_local = {get_party_member_id(party) for party in first.parties} == {self.context.member_id}
        return is_local or first.sent_at_ms >= self.tx.meta.get_int(RESTORED_AT_KEY)

    # Sending

    def create_thread_id(self, kind: str, recipient_id: bytes) -> bytes:
        """Return a random ID for a new thread with another member."""
        subject = self.context.env.random_bytes(messages.THREAD_ID_BYTES)
        return messages.make_thread_id(kind, self.context.member_id, recipient_id, subject)

    def send(
        self,
        kind: str,
        body: Mapping[str, Any],
        *,
        thread_id: bytes,
        to: Iterable[bytes],
        seat: int = 0,
        private: Mapping[str, Any] | None = None,
    ) -> DirectMessage:
        """Sign a direct message and queue it for delivery when the transaction commits.

        *seat* identifies the sender: 0 for this node's member, or the number of a guest who uses this node. Raises
        NodeError if this node may not sign now, and ProtocolError if the message is invalid.
        """
        context = self.context
        coop = context.require_coop()
        if not (seat and self.can_send_for_guests):
            require_can_send(context)
        author = messages.make_party_id(context.member_id, seat)
        thread = load_thread(self.tx, thread_id)
        private_data = None
        if private is not None:
            private_data = messages.encode_private_part(private, context.env.random_bytes(messages.SALT_BYTES))
        message = messages.sign_direct_message(
            kind,
            body,
            author=author,
            epoch=context.publisher.get_epoch(self.tx),
            thread_id=thread_id,
            number=thread.next_numbers.get(author, 0),
            read_counts={party: len(thread.by_author.get(party, ())) for party in to},
            sent_at_ms=context.env.now_ms(),
            salt=context.env.random_bytes(messages.SALT_BYTES),
            coop_id=coop.origin_id,
            seed=context.keys.signing_seed,
            private=private_data,
        )
        load_message_handler(kind).validate(message, thread.first_message)
        messages.check_thread_id(message)
        self._store_message(message, private_data, context.env.now_ms())
        self._enqueue(message)
        # Handle it first, so that what a reply commits to, such as stock, is recorded before other threads are
        # answered.
        self.dispatch(message.kind, message.thread_id, urgent=True)
        return message

    def dispatch(self, kind: str, thread_id: bytes, *, urgent: bool = False) -> None:
        """Run a conversation's message handler in this transaction, or queue it if a handler is already running."""
        if thread_id in self.paused_threads:
            return
        if (kind, thread_id) in self._pending_threads:
            self._pending_threads.remove((kind, thread_id))
        self._pending_threads.insert(0 if urgent else len(self._pending_threads), (kind, thread_id))
        self._run_handlers()

    @contextmanager
    def pause(self, thread_id: bytes) -> Iterator[None]:
        """Send without running a thread's handler. The caller must send or dispatch again afterward."""
        previous = self.paused_threads
        self.paused_threads = previous | {thread_id}
        try:
            yield
        finally:
            self.paused_threads = previous

    def run_timers(self) -> None:
        """Run the handlers of threads whose timer (`MessageTable.set_timer`) has run out."""
        if not self.can_auto_reply:
            return
        for thread_id, kind in self.tx.messages.list_due_timers(self.context.env.now_ms(), MAX_TIMERS_PER_RUN):
            self.tx.messages.set_timer(thread_id, kind, None)
            if not self.tx.messages.is_thread_deleted(thread_id):
                with self.isolate(kind, thread_id):
                    self.dispatch(kind, thread_id)

    @contextmanager
    def isolate(self, kind: str, thread_id: bytes = b"", *, part: str = "") -> Iterator[None]:
        """Undo work on one thread, or a *part* of a handler's periodic work, if it raises, and set it aside."""
        with self.context.isolate(self.tx) as outcome:
            yield
        key = f"{kind} {thread_id.hex()} {part}".strip()
        if outcome.error is None:
            self.tx.jobs.delete(kind=THREAD_JOB, key=key)
            return
        authors = set(map(get_party_member_id, load_thread(self.tx, thread_id).by_author)) - {self.context.member_id}
        now_ms = self.context.env.now_ms()
        set_aside(self.tx, THREAD_JOB, key, outcome.error, now_ms, member_id=min(authors, default=b""))
        if thread_id:  # The job can be discarded, but an order must not stay unhandled.
            self.tx.messages.set_timer(thread_id, kind, now_ms + THREAD_RETRY_MS)

    def _run_handlers(self) -> None:
        if self._is_processing:
            return
        self._is_processing = True
        try:
            while self._pending_threads:
                kind, thread_id = self._pending_threads.pop(0)
                self.tx.modules.enable(get_message_owner(kind))
                load_message_handler(kind).handle_thread(self, thread_id)
        finally:
            self._is_processing = False
            self._pending_threads.clear()

    # Receiving

    def receive(self, envelopes: Iterable[bytes], *, from_relay: bool = False) -> list[DeliveryResult]:
        """Decrypt and process incoming direct messages, and return a result for each.

        With *from_relay*, the sender is not connected, so delivery receipts are queued in the outbox. Message handlers
        run only after the whole batch is stored.
        """
        results = []
        self._is_processing = True
        try:
            for data in envelopes:
                try:
                    results.append(self._receive_one(data, from_relay=from_relay))
                except ProtocolError as rejection:
                    self.tx.meta.record_rejection(rejection.reason.value, rejection.detail, self.context.env.now_ms())
                    results.append((rejection.reason.value, rejection.detail.encode()[:1000]))
            self._resend_displaced()
        finally:
            self._is_processing = False
        with self.context.publish_together(self.tx):
            self._run_handlers()
        return results

    def _receive_one(self, data: bytes, *, from_relay: bool) -> DeliveryResult:
        envelope = envelopes.decode_packet(data)
        coop = self.context.coop
        if coop is None:
            raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "this node does not belong to a co-op yet")
        identity = coop.get_identity(envelope.member_id)
        if identity is None:
            raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the sender is unknown")
        envelopes.verify_packet(envelope, coop.origin_id, identity)
        if envelope.recipient_id != self.context.member_id:
            self._relay.store(envelope)
            return STORED, b""
        if envelope.kind == RECEIPT:
            recovery.record_receipt(self.tx, envelope, self.context.env.now_ms())
            return RECEIVED, b""
        if envelope.kind != ENVELOPE:
            raise ProtocolError(RejectionReason.UNKNOWN_KIND, "relay fetch requests use a different endpoint")
        if self.context.publisher.phase is PublisherPhase.HALTED:
            # This copy may be the one that is switched off for good. The sender retries until one has taken over.
            raise ProtocolError(RejectionReason.WRONG_RELAY, "this node has halted until its operator repairs it")
        self._receive_message(envelope, coop)
        message_id = envelope.fields["message_id"]
        now_ms = self.context.env.now_ms()
        self.tx.jobs.delete(kind=INBOX_JOB, key=message_id.hex())
        stored = self.tx.messages.get(message_id)
        arrived_ms = now_ms if stored is None else stored.at_ms  # Both sides date sales by it, so it must not vary.
        receipt = receipts.sign_receipt(self.tx, self.context, message_id, envelope.member_id, arrived_ms)
        if from_relay:
            self.tx.messages.enqueue(message_id, envelope.member_id, now_ms, receipt)
            self.tx.post_commit.has_outgoing_messages = True
        return RECEIVED, receipt

    def _receive_message(self, envelope: MessagePacket, coop: LocalCoopView) -> None:
        """Decrypt an incoming direct message and store it unless it is a duplicate. Raises ProtocolError."""
        context = self.context
        tx = self.tx
        message, private = envelopes.decrypt_envelope(
            envelope, coop.origin_id, keys.get_private_key(tx, context, envelope.fields["key"])
        )
        is_own = message.member_id == context.member_id
        first_received_ms = self._get_first_received_ms(envelope, message, coop)
        existing_id = tx.messages.get_id_at(message.thread_id, message.author, message.number)
        if existing_id == message.message_id:
            is_from_author = message.member_id == envelope.member_id
            if is_from_author and receipts.correct_arrival_time(tx, message, first_received_ms, context.env.now_ms()):
                self.dispatch(message.kind, message.thread_id)
            return
        if tx.messages.is_thread_deleted(message.thread_id):
            return
        if not is_own and message.member_id != envelope.member_id:
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "a message must be sent by its author or returned to them")
        if context.member_id not in map(messages.get_party_member_id, message.parties):
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "this member is not a party to the message")
        handler = load_message_handler(message.kind)
        identity = coop.get_identity(message.member_id)
        if identity is None:
            raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the author is unknown")
        messages.verify_direct_message(message, coop.origin_id, identity)
        thread = load_thread(self.tx, message.thread_id)
        first = thread.first_message
        if any(
            get_party_member_id(party) == context.member_id
            and message.get_read_count(party) > thread.next_numbers.get(party, 0)
            for party in message.recipients
        ):
            # If stored, it would take effect when we write our next message, for example as a hidden cancellation of
            # what we are shipping. If we really lost messages, it is accepted once they are recovered.
            context.publisher.report_data_loss(tx, message.member_id)
            raise ProtocolError(RejectionReason.UNSOLICITED, "the message replies to an unknown message")
        if first is None and not coop.state.is_member(envelope.member_id):
            raise ProtocolError(
                RejectionReason.NOT_MEMBER, "a former member can continue existing threads but cannot start new ones"
            )
        if first is not None and message.starts_thread and message.author != first.author:
            # The thread's starter is the buyer.
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "this thread was started by a different message")
        handler.validate(message, first)
        messages.check_thread_id(message)
        handler.admit(self, message)
        if existing_id is not None and not is_own:
            # The author was restored from backup and is reusing sequence numbers: resend the whole thread.
            self.resend_thread(message.thread_id, envelope.member_id)
            raise ProtocolError(
                RejectionReason.EQUIVOCATION, "a different message has this number; the whole thread will be resent"
            )
        if existing_id is not None:
            self._displace_message(existing_id, envelope.member_id)
        arrival_number = self._store_message(
            message, private, context.env.now_ms() if first_received_ms is None else first_received_ms
        )
        if first_received_ms is not None:
            self.recovered_threads.setdefault(message.thread_id, arrival_number)
            if is_own:
                self._returned[message.thread_id].append(message)
                suspect_threads.record_recovered_message(tx, message.thread_id, context.env.now_ms())
            # Proved by our signature on the message or on its receipt.
            context.publisher.report_data_loss(tx, context.member_id)
        if not is_own and recovery.predates_restore(tx, message.member_id, message.epoch):
            self.resend_thread(message.thread_id, message.member_id)
        self.dispatch(message.kind, message.thread_id)

    def _get_first_received_ms(
        self, envelope: MessagePacket, message: DirectMessage, coop: LocalCoopView
    ) -> int | None:
        """Return the original send or receive time of a message that we lost by restoring a backup, or None if it is
        new.

        A receive time is taken only from the receipt that we signed then, so that a sender cannot pass off a new
        message as an old one. Raises ProtocolError (proof_mismatch) for an invalid receipt.
        """
        own_id = self.context.member_id
        other = envelope.member_id
        data = envelope.fields["receipt"]
        is_own = message.member_id == own_id
        if data is None:
            return message.sent_at_ms if is_own else None
        sender, to = (other, own_id) if is_own else (own_id, other)
        receipt = receipts.verify_receipt(coop, data, message.message_id, sender=sender, to=to)
        if is_own:
            recovery.record_receipt(self.tx, receipt, self.context.env.now_ms())
        return message.sent_at_ms if is_own else int(receipt.fields["at_ms"])

    def _displace_message(self, own_message_id: bytes, sender_id: bytes) -> None:
        """Delete a message of ours that reused the sequence number of an older one, lost when we restored a backup.

        The deleted message is queued for resending. Raises ProtocolError (equivocation) if the peer has already
        acknowledged it.
        """
        stored = self.tx.messages.get(own_message_id)
        assert stored is not None, "the message occupies this position, so it is stored"
        if self.tx.messages.get_receipt(own_message_id, sender_id) is not None or not self.can_send:
            raise ProtocolError(
                RejectionReason.EQUIVOCATION, "a different message has this number and cannot be replaced"
            )
        message = messages.decode_direct_message(stored.data)
        self.tx.messages.delete(own_message_id)
        private = messages.decode_private_part(message, stored.private)
        self._displaced[message.thread_id].append(BranchMessage(message, private))

    def _resend_displaced(self) -> None:
        """Resend, under new sequence numbers, the messages that reused an old number after we restored a backup."""
        for thread_id, displaced in self._displaced.items():
            displaced.sort(key=lambda entry: entry.message.number)
            handler = load_message_handler(displaced[0].message.kind)
            if handler.join_branches is not None:
                branch = [*displaced, *self._iter_successors(displaced[-1].message)]
                handler.join_branches(self, self._returned[thread_id], branch)
                continue
            for entry in displaced:
                if handler.should_resend(entry.message):
                    self.send_again(entry)
        self._displaced.clear()
        self._returned.clear()

    def _iter_successors(self, displaced: DirectMessage) -> Iterator[BranchMessage]:
        """Yield what we wrote after a displaced message. It keeps its numbers, and the peer may have it already."""
        for data in self.tx.messages.list_thread(displaced.thread_id):
            message = decode_stored_message(data)
            is_later = message.number > displaced.number and message.sent_at_ms >= displaced.sent_at_ms
            if message.author == displaced.author and is_later and message not in self._returned[message.thread_id]:
                stored = self.tx.messages.get(message.message_id)
                assert stored is not None, "the thread lists it"
                yield BranchMessage(message, messages.decode_private_part(message, stored.private))

    def send_again(self, entry: BranchMessage) -> None:
        """Sign a message of ours again, under the next number. Raises as `send` does."""
        message = entry.message
        self.send(
            message.kind,
            message.body,
            thread_id=message.thread_id,
            to=message.recipients,
            seat=get_party_seat(message.author),
            private=entry.private or None,
        )

    # Recovery

    def redate_future_messages(self) -> None:
        """Sign again what we wrote while our clock was ahead, which recipients would reject until its date.

        Call it only while other members confirm the time.
        """
        context = self.context
        now_ms = context.env.now_ms()
        for message_id in self.tx.messages.list_unacknowledged_after(now_ms + MAX_CLOCK_LEAD_MS):
            stored = self.tx.messages.get(message_id)
            assert stored is not None, "it was just listed"
            message = decode_stored_message(stored.data)
            is_erased = message.private_hash is not None and stored.private is None
            is_own = message.member_id == context.member_id
            if is_own and not is_erased and load_message_handler(message.kind).can_redate(message):
                with self.isolate(message.kind, message.thread_id):
                    self.sign_again(message, stored.private, now_ms)

    def sign_again(self, message: DirectMessage, private: bytes | None, sent_at_ms: int) -> None:
        """Replace a stored message of ours that nobody has accepted with one that has this date and our current key.

        It gets another ID, but keeps its place in the thread.
        """
        context = self.context
        replacement = messages.sign_direct_message(
            message.kind,
            message.body,
            author=message.author,
            epoch=context.publisher.get_epoch(self.tx),
            thread_id=message.thread_id,
            number=message.number,
            read_counts=dict(zip(message.recipients, message.read_counts, strict=True)),
            sent_at_ms=sent_at_ms,
            salt=context.env.random_bytes(messages.SALT_BYTES),
            coop_id=context.require_coop().origin_id,
            seed=context.keys.signing_seed,
            private=private,
        )
        self.tx.messages.replace(message.message_id, replacement.message_id, replacement.signed.to_bytes(), sent_at_ms)
        self._enqueue(replacement)
        self.dispatch(message.kind, message.thread_id)

    def resend_thread(self, thread_id: bytes, member_id: bytes) -> None:
        """Resend all messages of a conversation, such as an order, to a participant that has lost some."""
        now_ms = self.context.env.now_ms()
        for data in self.tx.messages.list_thread(thread_id):
            self.tx.messages.requeue(messages.decode_direct_message(data).message_id, member_id, now_ms)
        self.tx.post_commit.has_outgoing_messages = True

    # Internals

    def _store_message(self, message: DirectMessage, private: bytes | None, at_ms: int) -> int:
        position = message.thread_id, message.author, message.number
        return self.tx.messages.add(*position, message.message_id, message.signed.to_bytes(), private, at_ms)

    def _enqueue(self, message: DirectMessage) -> None:
        for member_id in sorted(set(map(get_party_member_id, message.recipients)) - {self.context.member_id}):
            self.tx.messages.enqueue(message.message_id, member_id, self.context.env.now_ms())
            self.tx.post_commit.has_outgoing_messages = True


def decode_stored_message(data: bytes) -> DirectMessage:
    """Decode a stored message. Short ones are cached, because a whole conversation is reloaded for each new message."""
    return _read_short(data) if len(data) <= MAX_CACHED_MESSAGE_BYTES else messages.decode_direct_message(data)


_read_short = lru_cache(maxsize=2_000)(messages.decode_direct_message)


def require_can_send(context: NodeContext) -> None:
    """Raise NodeError if this node may not sign messages now, for example while its new key awaits approval."""
    if context.publisher.phase is PublisherPhase.HALTED:
        context.require_member()
    if context.publisher.is_awaiting_key_vote(context.require_coop()):
        raise NodeError("The members have not approved your new key yet. Run `coopnode key show` for the next steps.")
