"""Goal room operations for the CLI, web pages and API.

`room.perform_action` runs the actions inside a room; the others list, show, create and remove rooms and invite
participants.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from msgspec import structs

from coopnode.common.authors import get_author, use_author
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import translate_message
from coopnode.modules.goal_rooms import (
    actions,
    guests,
    notifications,
    offers,
    open_items,
    parsing,
    seats,
    service,
    testimonial_operations,
    unanswered_rooms,
    views,
)
from coopnode.modules.goal_rooms import rpc_schemas as schemas
from coopnode.modules.goal_rooms.actions import ChangeDict, RoomActor
from coopnode.modules.goal_rooms.item_access import require_access
from coopnode.modules.goal_rooms.parsing import ActionInput
from coopnode.modules.goal_rooms.room_templates import ONBOARDING, TEMPLATES, derive_kickoff_key
from coopnode.modules.goal_rooms.schemas import OpenRoomRequest, OpenRoomResponse, RoomActionResponse, RoomResponse
from coopnode.modules.goal_rooms.service import MEMBER_SEAT, LoadedRoom
from coopnode.modules.goal_rooms.steps import is_taken
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.goal_rooms.changes import ITEM_SCHEMAS, OFFER, TASK, ChangeKind, RoomHistoryAccess, RoomRole
from coopnode.protocol.goal_rooms.models import GoalRoom
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import get_party_seat, is_guest_party
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import NotificationTable
from coopnode.shop.orders.offer_forms import OfferTermsInput
from coopnode.shop.users.tables.users import UserTable
from coopnode.shop.users.users import normalize_username

ID_SUFFIX_LENGTH = 6
"""Number of member ID digits appended to a duplicate participant name."""
_BUSINESS_ACTIONS = ("propose", "agree", "decline", "close", "choose_scenario", "accept_offer", "remove_participant")


def list_rooms(tx: Transaction, context: NodeContext, request: schemas.ListRooms) -> schemas.RoomList:
    """Return this member's rooms, most recently changed first."""
    summaries = tx.table(GoalRoomTable).list_summaries()
    room_ids = [summary.room_id for summary in summaries]
    unseen = tx.table(NotificationTable).get_unseen(notifications.NOTIFICATION_SCOPE, room_ids) if room_ids else {}
    return schemas.RoomList(
        [views.serialize_room_summary(summary, unseen.get(summary.room_id, ())) for summary in summaries]
    )


def get_room(tx: Transaction, context: NodeContext, request: schemas.GetRoom) -> RoomResponse:
    """Return a room as one participant sees it."""
    loaded = service.resolve_room(tx, context, request.room, request.seat)
    viewer = messages.make_party_id(context.member_id, request.seat)
    return views.serialize_room(tx, context, loaded.room, viewer, is_complete=request.is_complete)


def mark_room_seen(tx: Transaction, context: NodeContext, request: schemas.MarkRoomSeen) -> schemas.RoomReference:
    """Mark a room as viewed, so that new changes trigger notifications again."""
    loaded = service.resolve_room(tx, context, request.room, request.seat)
    tx.table(NotificationTable).mark_seen(loaded.room_id, notifications.get_notification_scope(request.seat))
    return schemas.RoomReference(loaded.room_id.hex())


def create_room(tx: Transaction, context: NodeContext, request: schemas.CreateRoom) -> schemas.RoomInvitation:
    """Create a goal room, invite the sellers, propose the goal and add the template's plan."""
    context.require_member()
    mailbox = MessageBox(tx, context)
    seat = request.seat
    prospect = " ".join(request.prospect.split())
    guest_name = "" if seat == MEMBER_SEAT else " ".join(request.name.split())
    name = guest_name or CatalogReader(tx, context).get_member_name(context.member_id)
    fields: ChangeDict = {"title": " ".join(request.title.split()), "name": name}
    if not fields["title"]:
        raise InvalidInputError("Enter a short title.")
    if prospect and request.buyer:
        raise InvalidInputError("Specify either a member or a guest.")
    guest_seat = MEMBER_SEAT + 1 if prospect else MEMBER_SEAT
    if prospect:
        _check_guest_name(prospect, [name])
        fields["buyer"] = [messages.make_party_id(context.member_id, guest_seat), prospect]
    elif request.buyer:
        fields["buyer"] = list(_identify_member(tx, context, request.buyer, [name]))
    loaded = service.create_room(mailbox, fields | ({"rfq": request.rfq} if request.rfq else {}), seat=seat)
    token = (
        guests.register_guest(tx, context, loaded.room_id, guest_seat, request.email, user=request.user)
        if prospect
        else ""
    )
    for member in request.invite:
        loaded = _invite(mailbox, loaded, schemas.InviteToRoom("", member, role=RoomRole.SELLER, seat=seat))[0]
    if request.goal:
        loaded, _ = _apply_action(mailbox, loaded, "propose", request.goal, seat)
    if request.template:
        actor = RoomActor(mailbox, loaded.room, messages.make_party_id(context.member_id, seat))
        loaded = service.append_entry(mailbox, loaded, *_build_plan(actor, request.template), seat=seat)
    view = views.serialize_room(tx, context, loaded.room, messages.make_party_id(context.member_id, seat))
    return schemas.RoomInvitation(**structs.asdict(view), access_token=token, seat=guest_seat)


def _build_plan(actor: RoomActor, template: str) -> list[ChangeDict]:
    """Return the tasks of a built-in template, or of one of the member's rooms with the same relative due dates."""
    room = actor.room
    tasks = list[tuple[str, bool, int | None]]()
    if template in TEMPLATES:
        tasks += [(translate_message(task.title), task.is_for_buyer, task.days) for task in TEMPLATES[template]]
    elif not is_guest_party(actor.party):
        source = service.resolve_room(actor.mailbox.tx, actor.mailbox.context, template).room
        start_ms = source.earlier_outcomes[-1].at_ms if source.earlier_outcomes else source.created_at_ms
        for item in open_items.list_tasks(source):
            assignee = source.participants.get(item.get("assignee"))
            due_ms = item.get("due_ms")
            days = due_ms and max(0, due_ms // DAY_MS - start_ms // DAY_MS)
            tasks.append((item.get("title"), assignee is not None and assignee.side == source.buyer, days))
    else:
        raise InvalidInputError("Choose a template: {names}.", names=", ".join(TEMPLATES))
    sellers = [party for party in room.signers if party != room.buyer]
    changes = []
    for title, is_for_buyer, days in tasks:
        if is_for_buyer:
            party = room.buyer
        elif len(sellers) == 1:
            party = sellers[0]
        else:
            party = None
        due_ms = None if days is None else (actor.now_ms // DAY_MS + days) * DAY_MS
        changes.append(actor.add_item(TASK, {"title": title, "assignee": party, "due_ms": due_ms}))
    if template == ONBOARDING:
        changes[0]["key"] = derive_kickoff_key(room)
    return changes


def perform_room_action(
    tx: Transaction, context: NodeContext, request: schemas.PerformRoomAction
) -> RoomActionResponse:
    """Run a named action in a goal room; return the room and the key of the affected item, such as a task."""
    mailbox = MessageBox(tx, context)
    loaded = service.resolve_room(tx, context, request.room, request.seat)
    lead = messages.make_party_id(context.member_id, request.seat)
    unanswered_rooms.check_size(loaded, lead)
    user = normalize_username(request.user)
    if user and tx.table(UserTable).find(user) is None:
        raise InvalidInputError("There is no user named '{name}'.", name=truncate_input(user))
    author = _choose_author(loaded.room, lead, request)
    colleague = parsing.get_text(request.data, "participant" if request.action == "hand_over" else "assignee")
    if colleague and normalize_username(colleague) in seats.list_invitable(tx, loaded.room, lead):
        loaded = _invite(mailbox, loaded, schemas.InviteToRoom("", colleague))[0]
    with use_author(user or get_author()):
        loaded, changes = _apply_action(mailbox, loaded, request.action, request.data, get_party_seat(author))
    key = next((change["key"].hex() for change in reversed(changes) if "key" in change), None)
    view = views.serialize_room(tx, context, loaded.room, lead, user=user)
    needs_confirmation = False
    if request.action == "accept_offer" and not request.data.get("confirmation"):
        item = parsing.resolve_item(loaded.room, parsing.get_text(request.data, "key"), OFFER)
        is_ordered = any(offer.key == item.key.hex() and offer.order_path for offer in view.offers)
        needs_confirmation = is_guest_party(lead) and bool(context.config.smtp_server) and not is_ordered
    return RoomActionResponse(**structs.asdict(view), key=key, needs_confirmation=needs_confirmation)


def invite_participant(tx: Transaction, context: NodeContext, request: schemas.InviteToRoom) -> schemas.RoomInvitation:
    """Invite a member or guest to a goal room. For a guest, also return their access token and number in the room."""
    mailbox = MessageBox(tx, context)
    loaded = service.resolve_room(tx, context, request.room, request.seat)
    inviter = messages.make_party_id(context.member_id, request.seat)
    unanswered_rooms.check_size(loaded, inviter)
    loaded, token, seat = _invite(mailbox, loaded, request)
    view = views.serialize_room(tx, context, loaded.room, inviter)
    return schemas.RoomInvitation(**structs.asdict(view), access_token=token, seat=seat)


def remove_room(tx: Transaction, context: NodeContext, request: schemas.RemoveRoom) -> schemas.RoomReference:
    """Delete this node's copy of a closed or left room. Other nodes keep theirs."""
    loaded = service.resolve_room(tx, context, request.room)
    if loaded.can_edit(messages.make_party_id(context.member_id)):
        raise InvalidInputError("Leave or close the room before deleting it.")
    current, _ = service.load_room(tx, loaded.room_id)  # A former participant sees only an old state.
    participants = [] if current is None or current.room.outcome is not None else current.room.participants.values()
    guests = [
        participant.name
        for participant in participants
        if participant.is_active and messages.get_party_member_id(participant.party) == context.member_id
    ]
    if guests and not tx.table(GoalRoomTable).is_removed(loaded.room_id):
        raise InvalidInputError(
            "Your node hosts {guests} in this room, who would lose access. Wait until it is closed.",
            guests=", ".join(guests),
        )
    testimonial_operations.archive_testimonials(tx, context, loaded)
    for guest in tx.table(GoalRoomTable).list_guests(loaded.room_id):
        tx.table(EmailSubscriptionTable).delete(seats.get_subscription_id(loaded.room_id, guest.seat))
    tx.table(GoalRoomTable).delete_room(loaded.room_id)
    return schemas.RoomReference(loaded.room_id.hex())


def create_guest_room(
    tx: Transaction,
    context: NodeContext,
    request: OpenRoomRequest,
    site_url: str = "",
    *,
    verified_email: str = "",
    language: str = "",
) -> OpenRoomResponse:
    """Create a room for a guest buyer and return it with their private link. Raises InvalidInputError or NodeError."""
    if not request.name.strip():
        raise InvalidInputError("Enter your name.")
    seat = MEMBER_SEAT + 1
    room = schemas.CreateRoom(
        request.title, request.invite, request.goal, request.name, seat=seat, template=request.template
    )
    view = create_room(tx, context, room)
    token = guests.register_guest(tx, context, bytes.fromhex(view.room), seat, request.email, verified_email)
    tx.table(GoalRoomTable).set_guest_language(bytes.fromhex(view.room), seat, language)
    fields = {name: getattr(view, name) for name in RoomResponse.__struct_fields__}
    return OpenRoomResponse(**fields, access_token=token, url=f"{site_url}/room/{token}")


class RoomAction(NamedTuple):
    """A goal room action's handler and the input fields that it accepts."""

    handler: Callable[[RoomActor, ActionInput], list[ChangeDict]]
    fields: tuple[str, ...]


def _remove_item(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    item = parsing.resolve_item(actor.room, parsing.get_text(form, "key"))
    if item.kind == OFFER and is_taken(item):
        raise InvalidInputError("This offer has already been ordered. Change or cancel the order instead.")
    if not ITEM_SCHEMAS[item.kind].is_author_only:  # The protocol is stricter about the others.
        require_access(actor.room, actor.party, item, is_deletion=True)
    return [actions.edit_item(item, deleted=True)]


ROOM_ACTIONS: Mapping[str, RoomAction] = {
    "comment": RoomAction(actions.post_message, ("text",)),
    "remove_participant": RoomAction(actions.remove_participant, ("participant", "reason")),
    "leave": RoomAction(actions.leave_room, ("reason",)),
    "propose": RoomAction(actions.propose_goal, ("goal", "problem", "constraints", "budget", "metrics", "reason")),
    "agree": RoomAction(actions.sign_proposal, ("proposal",)),
    "decline": RoomAction(actions.decline_proposal, ("reason", "proposal")),
    "save_scenario": RoomAction(actions.save_scenario, ("name", "text", "table", "rows", "key")),
    "choose_scenario": RoomAction(actions.choose_scenario, ("key", "reason")),
    "save_task": RoomAction(actions.save_task, ("title", "text", "assignee", "due", "status", "key")),
    "save_commitment": RoomAction(actions.save_commitment, ("text", "assignee", "due", "key")),
    "answer_commitment": RoomAction(actions.answer_commitment, ("key", "response", "reason")),
    "add_offer": RoomAction(offers.add_offer, ("key", "lines", *OfferTermsInput.__struct_fields__)),
    "accept_offer": RoomAction(
        offers.accept_offer,
        ("key", "total", "fingerprint", "terms", *offers.CUSTOMER_FIELDS, "confirmation"),
    ),
    "hand_over": RoomAction(actions.hand_over, ("participant", "text")),
    "acknowledge": RoomAction(actions.acknowledge_handover, ()),
    "add_reading": RoomAction(actions.add_reading, ("metric", "value", "date", "text")),
    "remove_item": RoomAction(_remove_item, ("key",)),
    "close": RoomAction(actions.close_goal, ("result", "reason")),
}
"""The actions that web forms, the CLI and the API can request by name."""


# Helpers


def _choose_author(room: GoalRoom, lead: bytes, request: schemas.PerformRoomAction) -> bytes:
    """Return in whose name an action is written. What only the business can do, its staff do in its name."""
    key = parsing.get_text(request.data, "key")
    if key and request.action in ("add_offer", "remove_item", "answer_commitment") and (team := room.list_staff(lead)):
        item = parsing.resolve_item(room, key)
        if request.action != "answer_commitment":
            return next((other.party for other in team if other.party == item.author), lead)
        if item.get("assignee") == lead:
            return lead
    return lead if request.action in _BUSINESS_ACTIONS else seats.find_party(room, lead, request.user)


def _apply_action(
    mailbox: MessageBox, loaded: LoadedRoom, action: str, form: ActionInput, seat: int
) -> tuple[LoadedRoom, list[ChangeDict]]:
    """Run the named action on raw form input and append its changes. Raises InvalidInputError or NotFoundError."""
    actor = RoomActor(mailbox, loaded.room, messages.make_party_id(mailbox.context.member_id, seat))
    if loaded.room.get_active_participant(actor.party) is None:
        raise InvalidInputError("You are no longer in this room. You can still read its earlier contents or delete it.")
    if (known := ROOM_ACTIONS.get(action)) is None:
        name = truncate_input(action)
        names = ", ".join(ROOM_ACTIONS)
        raise NotFoundError("Unknown room action '{name}'. Available actions: {actions}.", name=name, actions=names)
    changes = known.handler(actor, parsing.normalize_input(action, known.fields, form))
    return service.append_entry(mailbox, loaded, *changes, seat=seat), changes


def _invite(mailbox: MessageBox, loaded: LoadedRoom, request: schemas.InviteToRoom) -> tuple[LoadedRoom, str, int]:
    """Return the room after an invitation, with the token and seat of a guest."""
    tx = mailbox.tx
    context = mailbox.context
    room = loaded.room
    name = " ".join(request.guest.split())
    token = ""
    seat = MEMBER_SEAT
    lead = messages.make_party_id(context.member_id, request.seat)
    user = normalize_username(request.member)
    is_staff = request.role != RoomRole.SELLER and user in seats.list_invitable(tx, room, lead)
    role = request.role or (RoomRole.SELLER if lead == room.buyer and not name and not is_staff else RoomRole.COLLEAGUE)
    if role not in set(RoomRole) - {RoomRole.BUYER}:
        raise InvalidInputError("The role must be colleague, expert, partner or seller.")
    if bool(request.member.strip()) == bool(name):
        raise InvalidInputError("Specify either a member or a guest.")
    names = [participant.name for participant in room.participants.values() if participant.is_active]
    if name:
        _check_guest_name(name, names)
        seat = seats.find_free_seat(context, room)
        token = guests.register_guest(tx, context, loaded.room_id, seat, request.email, user=request.user)
        party = messages.make_party_id(context.member_id, seat)
    elif is_staff:
        seat = seats.find_free_seat(context, room, seats.STAFF_SEATS)
        party = messages.make_party_id(context.member_id, seat)
        name = user
    else:
        party, name = _identify_member(tx, context, request.member, names)
    hides_chat = request.hide_chat_history
    if seat == MEMBER_SEAT and room.participants[lead].chat_start_id is not None:
        hides_chat = True  # Nodes of release 0.3 would send another member what is hidden from the inviter.
    access = RoomHistoryAccess.NO_CHAT if hides_chat else RoomHistoryAccess.ALL
    change = {"type": ChangeKind.INVITE, "party": party, "name": name, "role": role, "history_access": access}
    return service.append_entry(mailbox, loaded, change, seat=request.seat), token, seat


def _check_guest_name(name: str, taken_names: Iterable[str]) -> None:
    # Guests are identified by name, so a duplicate could never be issued a new link.
    if name.casefold() in map(str.casefold, taken_names):
        raise InvalidInputError("Someone in this room already has this name. Choose a different one.")


def _identify_member(tx: Transaction, context: NodeContext, text: str, taken_names: Iterable[str]) -> tuple[bytes, str]:
    """Return a member's party ID and a name that no other participant has."""
    member_id = resolve_current_member(tx, context, " ".join(text.split()))
    name = CatalogReader(tx, context).get_member_name(member_id)
    if name.casefold() in map(str.casefold, taken_names):  # Members choose their own names.
        name = f"{name} ({member_id.hex()[:ID_SUFFIX_LENGTH]})"
    return messages.make_party_id(member_id), name


OPERATIONS = (
    query(schemas.ListRooms, list_rooms),
    query(schemas.GetRoom, get_room),
    mutation(schemas.MarkRoomSeen, mark_room_seen),
    mutation(schemas.CreateRoom, create_room),
    mutation(schemas.PerformRoomAction, perform_room_action),
    mutation(schemas.InviteToRoom, invite_participant),
    mutation(schemas.RemoveRoom, remove_room),
)
