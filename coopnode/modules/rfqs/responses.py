"""Responses to requests for quotation (RFQs), and opening goal rooms from them.

A response is a direct message between two members, so responders never see each other's responses. When a responder is
invited to a room, their own node reposts the response there; no one writes on another's behalf.
"""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.money import format_minor
from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms import operations, service
from coopnode.modules.goal_rooms.parsing import ActionInput, get_list
from coopnode.modules.goal_rooms.rpc_schemas import CreateRoom, GetRoom, InviteToRoom
from coopnode.modules.goal_rooms.schemas import RoomResponse
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.modules.rfqs import postings
from coopnode.modules.rfqs.postings import PublishedRfq
from coopnode.modules.rfqs.rpc_schemas import (
    AcceptRfqResponses,
    ListRfqResponses,
    RespondToRfq,
    RfqResponseList,
    RfqResponseView,
    SentRfqResponse,
)
from coopnode.modules.rfqs.tables import RfqResponseRow, RfqResponseTable
from coopnode.node.catalog.member_names import MIN_ID_PREFIX_LENGTH, resolve_current_member
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.goal_rooms import rfq_response
from coopnode.protocol.goal_rooms.changes import RoomRole
from coopnode.protocol.goal_rooms.rfq_response import RFQ_RESPONSE_KIND, RfqResponseKind
from coopnode.protocol.goal_rooms.visibility import get_active_members
from coopnode.protocol.messaging.messages import make_party_id

# Responder


def respond_to_rfq(tx: Transaction, context: NodeContext, request: RespondToRfq) -> SentRfqResponse:
    """Send a response to a member's RFQ. It replaces any earlier response to the same RFQ."""
    requester_id = resolve_current_member(tx, context, request.member)
    kind = request.kind
    text = request.text
    if requester_id == context.member_id:
        raise InvalidInputError("You cannot respond to your own request.")
    if kind not in set(RfqResponseKind):
        raise InvalidInputError("The response type must be offer, goal or help.")
    if not text.strip():
        raise InvalidInputError("Enter a message for the other member.")
    rfq = _resolve_rfq(tx, context, requester_id, request.rfq)
    skus = get_list({"skus": request.skus}, "skus")
    for sku in skus:
        if own_records.get_own_record(tx, context, LISTING, records.make_listing_key(sku)) is None:
            raise NotFoundError("You have no product with SKU '{sku}'.", sku=sku)
    thread_id = rfq_response.derive_response_thread_id(requester_id, context.member_id, rfq.key)
    previous = tx.table(RfqResponseTable).get(thread_id)
    if previous is not None and has_open_room(tx, previous):
        raise InvalidInputError("You already share a goal room for this request. Write there instead.")
    body: Json = {"rfq": rfq.key, "kind": str(kind), "text": text.strip().replace("\r\n", "\n")}
    body |= {"skus": skus} if skus else {}
    try:
        MessageBox(tx, context).send(RFQ_RESPONSE_KIND, body, thread_id=thread_id, to=[make_party_id(requester_id)])
    except ProtocolError as error:
        raise InvalidInputError(
            "The response could not be sent: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    return SentRfqResponse(id=thread_id.hex(), member=requester_id.hex(), member_name=rfq.member_name, title=rfq.title)


def _resolve_rfq(tx: Transaction, context: NodeContext, requester_id: bytes, text: str) -> PublishedRfq:
    """Return a member's RFQ by key or title prefix. Raises NotFoundError or InvalidInputError."""
    catalog = CatalogReader(tx, context)
    query = " ".join(text.split()).casefold()
    rfqs = list(postings.iter_member_rfqs(tx, catalog, requester_id, context.env.now_ms()))
    name = catalog.get_member_name(requester_id)
    exact = [rfq for rfq in rfqs if query in (rfq.key, rfq.title.casefold())]
    matches = exact or [rfq for rfq in rfqs if query and rfq.title.casefold().startswith(query)]
    if not matches:
        raise NotFoundError("{name} has no open request '{text}'. See `coopnode rfq list`.", name=name, text=text)
    if len(matches) > 1:
        raise InvalidInputError(
            "{name} has several requests that begin with '{text}'. Enter more of the title.", name=name, text=text
        )
    if matches[0].kind == postings.HELP_OFFER:
        raise InvalidInputError("{name} is offering this help. Invite them with `coopnode room add`.", name=name)
    return matches[0]


# Requester


def list_rfq_responses(tx: Transaction, context: NodeContext, request: ListRfqResponses) -> RfqResponseList:
    """Return the RFQ responses that this member has received and sent, newest first."""
    catalog = CatalogReader(tx, context)
    rows = tx.table(RfqResponseTable).list_all()
    own_id = context.member_id
    return RfqResponseList(
        received=[_serialize_response(tx, context, catalog, row) for row in rows if row.requester == own_id],
        sent=[_serialize_response(tx, context, catalog, row) for row in rows if row.responder == own_id],
    )


def _serialize_response(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, response: RfqResponseRow
) -> RfqResponseView:
    now_ms = context.env.now_ms()
    is_sent = response.responder == context.member_id
    rfq = postings.find_rfq(tx, catalog, response.requester, response.rfq_key, now_ms)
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
    """Open a goal room with the authors of the chosen responses, and propose the RFQ's purpose as its goal.

    Everybody in a room reads its offers, so only responses that are accepted together share one. Repeating an
    acceptance returns its room.
    """
    chosen = list(dict.fromkeys(_resolve_response(tx, context, text) for text in request.responses))
    if not chosen:
        raise InvalidInputError("Choose at least one response.")
    key = chosen[0].rfq_key
    if any(response.rfq_key != key for response in chosen):
        raise InvalidInputError("These responses belong to different requests. Each request has its own room.")
    if (room_id := _find_shared_room(tx, context, chosen)) is not None:
        return operations.get_room(tx, context, GetRoom(room_id.hex()))
    # Helpers join as experts, who do not sign.
    roles = {
        response.responder.hex(): RoomRole.EXPERT if response.kind == RfqResponseKind.HELP else RoomRole.SELLER
        for response in chosen
    }
    rfq = postings.find_rfq(tx, CatalogReader(tx, context), context.member_id, key, context.env.now_ms())
    title = request.title.strip() or ("" if rfq is None else rfq.title)
    goal = None if rfq is None else _build_initial_goal(rfq)
    # Invite the sellers before the goal is proposed, so that they have to sign it.
    sellers = sorted(member for member, role in roles.items() if role == RoomRole.SELLER)
    room = operations.create_room(tx, context, CreateRoom(title, sellers, goal, rfq=key)).room
    for member, role in roles.items():
        if member not in sellers:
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
    matches = [row for row in responses if len(query) >= MIN_ID_PREFIX_LENGTH and row.thread_id.hex().startswith(query)]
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


def _find_shared_room(tx: Transaction, context: NodeContext, responses: Sequence[RfqResponseRow]) -> bytes | None:
    """Return the ID of the open room to which all the responses have led, if their authors are still in it."""
    room_id = responses[0].room_id
    if room_id is None or not has_open_room(tx, responses[0]):
        return None
    present = get_active_members(service.require_room(tx, context, room_id).room)
    is_shared = all(response.room_id == room_id and response.responder in present for response in responses)
    return room_id if is_shared else None


def _build_initial_goal(rfq: PublishedRfq) -> ActionInput | None:
    """Return the form fields that propose an RFQ's purpose as the room's goal, or None if it has no purpose."""
    if not rfq.purpose:
        return None
    terms: dict[str, str] = {"goal": rfq.purpose, "problem": rfq.text, "constraints": rfq.location}
    return terms | ({} if rfq.budget_minor is None else {"budget": format_minor(rfq.budget_minor, rfq.currency)})


def has_open_room(tx: Transaction, response: RfqResponseRow) -> bool:
    """Return whether a response to an RFQ has led to a goal room that is still open."""
    return any(
        room.room_id == response.room_id and room.status == "open" for room in tx.table(GoalRoomTable).list_summaries()
    )
