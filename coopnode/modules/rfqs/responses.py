"""Responses to requests for quotation (RFQs), and opening goal rooms from them.

A response is a direct message between two members, so responders never see each other's responses. When a responder is
invited to a room, their own node reposts the response there; no one writes on another's behalf.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence

from coopnode.catalog.member_names import MIN_ID_PREFIX_LENGTH, resolve_current_member
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.money import format_minor
from coopnode.core import own_records, rpc
from coopnode.core.context import NodeContext
from coopnode.modules.goal_rooms import operations, service
from coopnode.modules.goal_rooms.parsing import ActionInput, get_list
from coopnode.modules.goal_rooms.rpc_schemas import (
    AcceptRfqResponses,
    CreateRoom,
    GetRoom,
    InviteToRoom,
    ListRfqResponses,
    RespondToRfq,
    RfqResponseList,
    RfqResponseView,
    SentRfqResponse,
)
from coopnode.modules.goal_rooms.schemas import RoomResponse
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.modules.rfqs import records as shopping_rfqs
from coopnode.modules.rfqs.records import PublishedRfq
from coopnode.modules.rfqs.tables import RfqResponseRow, RfqResponseTable
from coopnode.p2p.messaging.handlers import MessageHandler
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import rfq_response
from coopnode.protocol.goal_rooms.changes import ChangeKind, RoomRole
from coopnode.protocol.goal_rooms.rfq_response import RFQ_RESPONSE_KIND, RfqResponseKind
from coopnode.protocol.goal_rooms.visibility import get_active_members
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.sales.orders import notifications as order_notifications
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import DeliveryChannel

log = logging.getLogger(__name__)
MAX_RESPONSES_PER_DAY = 100
"""Maximum RFQs of this node that one member may respond to per day, to limit spam."""
MAX_RESPONSE_REVISIONS = 50
"""Maximum revisions of one response."""
RESPONSE_RETENTION_MS = 400 * DAY_MS
"""Longer than any RFQ can stay open."""
NOTIFICATION_SCOPE, NOTIFICATION_KIND = "rfq", "responded"
"""Scope and kind of response notifications, which are stored with those of orders and rooms."""


# Responder


def respond_to_rfq(tx: Transaction, context: NodeContext, request: RespondToRfq) -> SentRfqResponse:
    """Send a response to a member's RFQ. It replaces any earlier response to the same RFQ."""
    requester_id, kind, text = resolve_current_member(tx, context, request.member), request.kind, request.text
    if requester_id == context.member_id:
        raise InvalidInputError("You cannot respond to your own request.")
    if kind not in set(RfqResponseKind):
        raise InvalidInputError("The response type must be offer, goal or help.")
    if not text.strip():
        raise InvalidInputError("Enter a message for the other member.")
    rfq, skus = _resolve_rfq(tx, context, requester_id, request.rfq), get_list({"skus": request.skus}, "skus")
    for sku in skus:
        if own_records.get_own_record(tx, context, LISTING, records.make_listing_key(sku)) is None:
            raise NotFoundError("You have no product with SKU '{sku}'.", sku=sku)
    thread_id = rfq_response.derive_response_thread_id(requester_id, context.member_id, rfq.key)
    previous = tx.table(RfqResponseTable).get(thread_id)
    if previous is not None and _has_open_room(tx, previous):
        raise InvalidInputError("You already share a goal room for this request. Write there instead.")
    body = {"rfq": rfq.key, "kind": str(kind), "text": text.strip().replace("\r\n", "\n")}
    mailbox = MessageBox(tx, context)
    try:
        mailbox.send(
            RFQ_RESPONSE_KIND,
            body | ({"skus": skus} if skus else {}),
            thread_id=thread_id,
            to=[messages.make_party_id(requester_id)],
        )
    except ProtocolError as error:
        raise InvalidInputError(
            "The response could not be sent: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    return SentRfqResponse(id=thread_id.hex(), member=requester_id.hex(), member_name=rfq.member_name, title=rfq.title)


def _resolve_rfq(tx: Transaction, context: NodeContext, requester_id: bytes, text: str) -> PublishedRfq:
    """Return a member's RFQ by key or title prefix. Raises NotFoundError or InvalidInputError."""
    catalog, query = CatalogReader(tx, context), " ".join(text.split()).casefold()
    rfqs = list(shopping_rfqs.iter_member_rfqs(tx, catalog, requester_id, context.env.now_ms()))
    exact = [rfq for rfq in rfqs if query in (rfq.key, rfq.title.casefold())]
    matches = exact or [rfq for rfq in rfqs if query and rfq.title.casefold().startswith(query)]
    if not matches:
        raise NotFoundError(
            "{name} has no open request '{text}'. See `coopnode rfq list`.",
            name=catalog.get_member_name(requester_id),
            text=text,
        )
    if len(matches) > 1:
        raise InvalidInputError(
            "{name} has several requests that begin with '{text}'. Enter more of the title.",
            name=catalog.get_member_name(requester_id),
            text=text,
        )
    if matches[0].kind == shopping_rfqs.HELP_OFFER:
        raise InvalidInputError(
            "{name} is offering this help. Invite them with `coopnode room add`.",
            name=catalog.get_member_name(requester_id),
        )
    return matches[0]


# Requester


def list_rfq_responses(tx: Transaction, context: NodeContext, request: ListRfqResponses) -> RfqResponseList:
    """Return the RFQ responses that this member has received and sent, newest first."""
    catalog, rows, own_id = CatalogReader(tx, context), tx.table(RfqResponseTable).list_all(), context.member_id
    return RfqResponseList(
        received=[_serialize_response(tx, context, catalog, row) for row in rows if row.requester == own_id],
        sent=[_serialize_response(tx, context, catalog, row) for row in rows if row.responder == own_id],
    )


def _serialize_response(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, response: RfqResponseRow
) -> RfqResponseView:
    now_ms, is_sent = context.env.now_ms(), response.responder == context.member_id
    rfq = shopping_rfqs.find_rfq(tx, catalog, response.requester, response.rfq_key, now_ms)
    other_id = response.requester if is_sent else response.responder
    undelivered = tx.messages.list_unacknowledged(response.thread_id) if is_sent else []
    return RfqResponseView(
        id=response.thread_id.hex(),
        member=other_id.hex(),
        member_name=catalog.get_member_name(other_id),
        rfq=response.rfq_key,
        title="" if rfq is None else rfq.title,
        is_rfq_open=rfq is not None and not rfq.is_expired(now_ms),
        kind=response.kind,
        text=response.text,
        skus=response.skus.splitlines(),
        at_ms=response.at_ms,
        room=None if response.room_id is None else response.room_id.hex(),
        delivery_error=next((pending.last_error for pending in undelivered if pending.attempts), ""),
    )


def accept_rfq_responses(tx: Transaction, context: NodeContext, request: AcceptRfqResponses) -> RoomResponse:
    """Invite the authors of the chosen responses to an RFQ into its goal room, and return the room.

    If the RFQ has no open room, one is created, with the RFQ's purpose as the proposed goal.
    """
    chosen = list(dict.fromkeys(_resolve_response(tx, context, text) for text in request.responses))
    if not chosen:
        raise InvalidInputError("Choose at least one response.")
    key = chosen[0].rfq_key
    if any(response.rfq_key != key for response in chosen):
        raise InvalidInputError("These responses belong to different requests. Each request has its own room.")
    # Helpers join as experts, who do not sign.
    roles = {
        response.responder.hex(): RoomRole.EXPERT if response.kind == RfqResponseKind.HELP else RoomRole.SELLER
        for response in chosen
    }
    loaded = _find_rfq_room(tx, context, key)
    if loaded is None:
        rfq = shopping_rfqs.find_rfq(tx, CatalogReader(tx, context), context.member_id, key, context.env.now_ms())
        title = request.title.strip() or ("" if rfq is None else rfq.title)
        goal = None if rfq is None else _build_initial_goal(rfq)
        # Invite the sellers before the goal is proposed, so that they have to sign it.
        present = {member for member, role in roles.items() if role == RoomRole.SELLER}
        created = operations.create_room(tx, context, CreateRoom(title, sorted(present), goal, rfq=key))
        room = created.room
    else:
        present = {member_id.hex() for member_id in get_active_members(loaded.room)}
        room = loaded.room_id.hex()
    for member, role in roles.items():
        if member not in present:
            operations.invite_participant(tx, context, InviteToRoom(room, member, role=role))
    view = operations.get_room(tx, context, GetRoom(room))
    for response in chosen:
        tx.table(RfqResponseTable).set_room(response.thread_id, bytes.fromhex(room))
    return view


def _resolve_response(tx: Transaction, context: NodeContext, text: str) -> RfqResponseRow:
    """Return a received RFQ response by ID or author. Raises NotFoundError or InvalidInputError."""
    responses = [
        response for response in tx.table(RfqResponseTable).list_all() if response.requester == context.member_id
    ]
    query = text.strip().casefold()
    matches = [
        response
        for response in responses
        if len(query) >= MIN_ID_PREFIX_LENGTH and response.thread_id.hex().startswith(query)
    ]
    if not matches:
        author = resolve_current_member(tx, context, text)
        matches = [response for response in responses if response.responder == author]
    if not matches:
        raise NotFoundError("There is no response from '{text}'. See `coopnode rfq responses`.", text=text)
    if len(matches) > 1:
        raise InvalidInputError(
            "'{text}' matches several responses. Use an ID from `coopnode rfq responses`.", text=text
        )
    return matches[0]


def _find_rfq_room(tx: Transaction, context: NodeContext, key: str) -> service.LoadedRoom | None:
    """Return this member's open room for one of its own RFQs."""
    for summary in tx.table(GoalRoomTable).list_summaries():
        if summary.role == RoomRole.BUYER and summary.status == "open":
            loaded = service.require_room(tx, context, summary.room_id)
            if loaded.room.rfq_key == key:
                return loaded
    return None


def _build_initial_goal(rfq: PublishedRfq) -> ActionInput | None:
    """Return the form fields that propose an RFQ's purpose as the room's goal, or None if it has no purpose."""
    if not rfq.purpose:
        return None
    minor, currency = rfq.budget or (0, "")
    terms: dict[str, str] = {"goal": rfq.purpose, "problem": rfq.text, "constraints": rfq.location}
    return terms | ({"budget": format_minor(minor, currency)} if currency else {})


# Message handlers


def _validate_message(message: DirectMessage, _: DirectMessage | None) -> None:
    """Reject a direct message unless it is a valid RFQ response from one member to another."""
    if len(message.recipients) != 1 or message.author[-1] or message.recipients[0][-1]:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "an RFQ response must go from one member to another")
    rfq_response.validate_response(
        message.body,
        message.thread_id,
        requester_id=messages.get_party_member_id(message.recipients[0]),
        responder_id=message.member_id,
    )


def _admit_message(mailbox: MessageBox, message: DirectMessage) -> None:
    """Reject a response to an RFQ if the RFQ is closed or the sender exceeds a rate limit."""
    context, tx, author = mailbox.context, mailbox.tx, message.member_id
    if author == context.member_id:
        return  # Our own message, returned after data loss.
    now_ms = context.env.now_ms()
    rfq = shopping_rfqs.find_rfq(tx, CatalogReader(tx, context), context.member_id, message.body["rfq"], now_ms)
    if rfq is None or rfq.is_expired(now_ms) or rfq.kind == shopping_rfqs.HELP_OFFER:
        raise ProtocolError(RejectionReason.UNSOLICITED, "this request is no longer open")
    if message.number >= MAX_RESPONSE_REVISIONS:
        raise ProtocolError(RejectionReason.QUOTA, f"a response can be revised at most {MAX_RESPONSE_REVISIONS} times")
    recent = [
        response
        for response in tx.table(RfqResponseTable).list_all()
        if response.responder == author and response.at_ms > now_ms - DAY_MS
    ]
    if len(recent) >= MAX_RESPONSES_PER_DAY and all(response.thread_id != message.thread_id for response in recent):
        raise ProtocolError(
            RejectionReason.QUOTA, f"a member can respond to at most {MAX_RESPONSES_PER_DAY} requests per day"
        )


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Store the latest RFQ response in a message thread."""
    thread_state = mailbox.load_thread(thread_id)
    if thread_state.first_message is None:
        return
    latest = thread_state.by_author[thread_state.first_message.author][-1]
    body, previous = latest.body, mailbox.tx.table(RfqResponseTable).get(thread_id)
    at_ms = min(latest.sent_at_ms, mailbox.context.env.now_ms())
    requester_id, skus = messages.get_party_member_id(latest.recipients[0]), "\n".join(body.get("skus", ()))
    mailbox.tx.table(RfqResponseTable).save(
        RfqResponseRow(thread_id, requester_id, latest.member_id, body["rfq"], body["kind"], body["text"], skus, at_ms)
    )
    if previous is None and requester_id == mailbox.context.member_id:
        # The admin pages list all open responses, so there is no seen state to track.
        channels = order_notifications.get_notification_channels(mailbox, is_guest=False, has_email=False) - {
            DeliveryChannel.WEB
        }
        mailbox.tx.notifications.add(
            thread_id, NOTIFICATION_SCOPE, NOTIFICATION_KIND, mailbox.context.env.now_ms(), channels
        )
    if previous is not None and previous.at_ms < at_ms and not _has_open_room(mailbox.tx, previous):
        mailbox.tx.table(RfqResponseTable).set_room(thread_id, None)  # The RFQ was reopened after its room closed.


def _has_open_room(tx: Transaction, response: RfqResponseRow) -> bool:
    """Return whether a response to an RFQ has led to a goal room that is still open."""
    return any(
        room.room_id == response.room_id and room.status == "open" for room in tx.table(GoalRoomTable).list_summaries()
    )


def _run_maintenance(mailbox: MessageBox) -> None:
    """Delete old RFQ responses, and stop trying to deliver responses to RFQs that have closed."""
    context, tx = mailbox.context, mailbox.tx
    now_ms, catalog = context.env.now_ms(), CatalogReader(tx, context)
    tx.table(RfqResponseTable).delete_before(now_ms - RESPONSE_RETENTION_MS)
    for pending in tx.messages.list_unacknowledged():
        stored = tx.messages.get(pending.message_id) if pending.attempts else None
        message = None if stored is None else messages.decode_direct_message(stored.data)
        if message is None or message.kind != RFQ_RESPONSE_KIND or message.member_id != context.member_id:
            continue
        rfq = shopping_rfqs.find_rfq(tx, catalog, pending.member_id, message.body["rfq"], now_ms)
        if rfq is None or rfq.is_expired(now_ms):
            tx.messages.delete(pending.message_id)


def repost_response(mailbox: MessageBox, room_id: bytes, _: Sequence[bytes]) -> None:
    """Copy this member's response to an RFQ into the RFQ's goal room, once the member is invited to it."""
    own_id, tx = mailbox.context.member_id, mailbox.tx
    responses = [
        response
        for response in tx.table(RfqResponseTable).list_all()
        if response.responder == own_id and response.room_id is None
    ]
    loaded = service.load_room(tx, room_id)[0] if responses else None
    if loaded is None or loaded.room.get_active_participant(messages.make_party_id(own_id)) is None:
        return
    requester_id, rfq_key = messages.get_party_member_id(loaded.room.buyer), loaded.room.rfq_key
    response = next(
        (response for response in responses if (response.requester, response.rfq_key) == (requester_id, rfq_key)), None
    )
    if response is None:
        return
    if not mailbox.can_auto_reply:
        tx.table(GoalRoomTable).set_delivery_pending(room_id)
        return
    tx.table(RfqResponseTable).set_room(
        response.thread_id, room_id
    )  # Do this first: the write below re-enters this hook.
    if any(
        chat_message.text == response.text and chat_message.author == messages.make_party_id(own_id)
        for chat_message in loaded.room.chat
    ):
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


OPERATIONS = (
    rpc.mutation(RespondToRfq, respond_to_rfq),
    rpc.query(ListRfqResponses, list_rfq_responses),
    rpc.mutation(AcceptRfqResponses, accept_rfq_responses),
)
