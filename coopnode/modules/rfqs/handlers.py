"""Receive responses to posted requests for quotation (RFQs), and carry them into goal rooms."""

from __future__ import annotations

import logging
from collections.abc import Sequence

from coopnode.common.errors import NodeError
from coopnode.modules.goal_rooms import service
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.modules.rfqs import postings
from coopnode.modules.rfqs.responses import has_open_room
from coopnode.modules.rfqs.tables import RfqResponseRow, RfqResponseTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, load_thread
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import rfq_response
from coopnode.protocol.goal_rooms.changes import ChangeKind
from coopnode.protocol.goal_rooms.rfq_response import RFQ_RESPONSE_KIND
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage, is_guest_party
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable
from coopnode.shop.orders import notifications as order_notifications

log = logging.getLogger(__name__)
MAX_RESPONSES_PER_DAY = 100
"""Maximum RFQs of this node that one member may respond to per day, to limit spam."""
MAX_RESPONSE_REVISIONS = 50
"""Maximum revisions of one response."""
RESPONSE_RETENTION_MS = 400 * DAY_MS
"""Longer than any RFQ can stay open."""

# Scope and kind of response notifications, which are stored with those of orders and rooms.
NOTIFICATION_SCOPE = "rfq"
NOTIFICATION_KIND = "responded"


def _validate_message(message: DirectMessage, _: DirectMessage | None) -> None:
    """Reject a direct message unless it is a valid RFQ response from one member to another."""
    if len(message.recipients) != 1 or is_guest_party(message.author) or is_guest_party(message.recipients[0]):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "an RFQ response must go from one member to another")
    rfq_response.validate_response(
        message.body,
        message.thread_id,
        requester_id=messages.get_party_member_id(message.recipients[0]),
        responder_id=message.member_id,
    )


def _admit_message(mailbox: MessageBox, message: DirectMessage) -> None:
    """Reject a response to an RFQ if the RFQ is closed or the sender exceeds a rate limit."""
    context = mailbox.context
    tx = mailbox.tx
    author = message.member_id
    if author == context.member_id:
        return  # Our own message, returned after data loss.
    now_ms = context.env.now_ms()
    rfq = postings.find_rfq(tx, CatalogReader(tx, context), context.member_id, message.body["rfq"], now_ms)
    if rfq is None or rfq.is_expired(now_ms) or rfq.kind == postings.HELP_OFFER:
        raise ProtocolError(RejectionReason.UNSOLICITED, "this request is no longer open")
    if message.number >= MAX_RESPONSE_REVISIONS:
        raise ProtocolError(RejectionReason.QUOTA, f"a response can be revised at most {MAX_RESPONSE_REVISIONS} times")
    responses = tx.table(RfqResponseTable).list_all()
    recent = {row.thread_id for row in responses if row.responder == author and row.at_ms > now_ms - DAY_MS}
    if len(recent) >= MAX_RESPONSES_PER_DAY and message.thread_id not in recent:
        raise ProtocolError(
            RejectionReason.QUOTA, f"a member can respond to at most {MAX_RESPONSES_PER_DAY} requests per day"
        )


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Store the latest RFQ response in a message thread."""
    thread_state = load_thread(mailbox.tx, thread_id)
    if thread_state.first_message is None:
        return
    latest = thread_state.by_author[thread_state.first_message.author][-1]
    body = latest.body
    previous = mailbox.tx.table(RfqResponseTable).get(thread_id)
    at_ms = min(latest.sent_at_ms, mailbox.context.env.now_ms())
    requester_id = messages.get_party_member_id(latest.recipients[0])
    skus = "\n".join(body.get("skus", ()))
    mailbox.tx.table(RfqResponseTable).save(
        RfqResponseRow(thread_id, requester_id, latest.member_id, body["rfq"], body["kind"], body["text"], skus, at_ms)
    )
    if previous is None and requester_id == mailbox.context.member_id:
        # The admin pages list all open responses, so there is no seen state to track.
        channels = order_notifications.get_notification_channels(
            mailbox.tx, mailbox.context, is_guest=False, has_email=False
        )
        channels -= {DeliveryChannel.WEB}
        mailbox.tx.table(NotificationTable).add(
            thread_id, NOTIFICATION_SCOPE, NOTIFICATION_KIND, mailbox.context.env.now_ms(), channels
        )
    if previous is not None and previous.at_ms < at_ms and not has_open_room(mailbox.tx, previous):
        mailbox.tx.table(RfqResponseTable).set_room(thread_id, None)  # The RFQ was reopened after its room closed.


def _run_maintenance(mailbox: MessageBox) -> None:
    """Delete old RFQ responses, and stop trying to deliver responses to RFQs that have closed."""
    context = mailbox.context
    tx = mailbox.tx
    now_ms = context.env.now_ms()
    catalog = CatalogReader(tx, context)
    tx.table(RfqResponseTable).delete_before(now_ms - RESPONSE_RETENTION_MS)
    for pending in tx.messages.list_unacknowledged():
        stored = tx.messages.get(pending.message_id) if pending.attempts else None
        message = None if stored is None else messages.decode_direct_message(stored.data)
        if message is None or message.kind != RFQ_RESPONSE_KIND or message.member_id != context.member_id:
            continue
        rfq = postings.find_rfq(tx, catalog, pending.member_id, message.body["rfq"], now_ms)
        if rfq is None or rfq.is_expired(now_ms):
            tx.messages.delete(pending.message_id)


@service.room_entries_added.implement
def room_entries_added(tx: Transaction, mailbox: MessageBox, room_id: bytes, new: Sequence[bytes]) -> None:
    """Copy this member's response to an RFQ into the goal room that the requester has opened and invited it to."""
    own_id = mailbox.context.member_id
    table = tx.table(RfqResponseTable)
    own_party = messages.make_party_id(own_id)
    responses = [row for row in table.list_all() if row.responder == own_id and row.room_id is None]
    loaded = service.load_room(tx, room_id)[0] if responses else None
    if loaded is None or (participant := loaded.room.get_active_participant(own_party)) is None:
        return
    # A competitor can open a room in the requester's name, or invite this member to theirs, to read the response.
    requester_id = messages.get_party_member_id(loaded.room.buyer)
    creator = loaded.causal_order.order[0].author
    inviter = loaded.entries[participant.join_entry_id].entry.author
    if not creator == inviter == messages.make_party_id(requester_id):
        return
    rfq_key = loaded.room.rfq_key
    response = next(
        (response for response in responses if (response.requester, response.rfq_key) == (requester_id, rfq_key)), None
    )
    if response is None:
        return
    if not mailbox.can_auto_reply:
        tx.table(GoalRoomTable).set_delivery_pending(room_id)
        return
    table.set_room(response.thread_id, room_id)  # Do this first: the write below re-enters this hook.
    if any(message.text == response.text and message.author == own_party for message in loaded.room.chat):
        return  # Already posted before a restore.
    try:
        service.append_entry(mailbox, loaded, {"type": ChangeKind.COMMENT, "text": response.text})
    except NodeError as error:
        log.info("Could not repost an RFQ response in room %s: %s", room_id.hex(), error)


HANDLERS = {
    RFQ_RESPONSE_KIND: MessageHandler(
        _validate_message, _handle_thread, _run_maintenance, lambda _: True, _admit_message
    )
}
