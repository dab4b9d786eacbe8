"""Goal room operations for the CLI, web pages and API.

`room.perform_action` runs the actions inside a room; the others list, show, create and remove rooms and invite
participants.
"""

from __future__ import annotations

from msgspec import structs

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import mutation, query
from coopnode.goal_rooms import (
    action_registry,
    guest_links,
    guests,
    notifications,
    service,
    testimonial_operations,
    views,
)
from coopnode.goal_rooms.actions import ChangeDict, RoomActor
from coopnode.goal_rooms.parsing import ActionInput, get_line
from coopnode.goal_rooms.rpc_schemas import (
    CreateRoom,
    GetRoom,
    InviteToRoom,
    ListRooms,
    MarkRoomSeen,
    PerformRoomAction,
    RemoveRoom,
    RoomInvitation,
    RoomList,
    RoomReference,
)
from coopnode.goal_rooms.schemas import OpenRoomRequest, OpenRoomResponse, RoomActionResponse, RoomResponse
from coopnode.goal_rooms.service import MEMBER_SEAT, LoadedRoom
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.goal_rooms.changes import ChangeKind, RoomHistoryAccess, RoomRole
from coopnode.protocol.messaging import messages
from coopnode.sales.storefronts.sections import resolve_member
from coopnode.storage import Transaction

ID_SUFFIX_LENGTH = 6
"""Number of member ID digits appended to a duplicate participant name."""


def list_rooms(tx: Transaction, context: NodeContext, request: ListRooms) -> RoomList:
    """Return this member's rooms, most recently changed first."""
    summaries = tx.goal_rooms.list_summaries()
    room_ids = [summary.room_id for summary in summaries]
    unseen = tx.notifications.get_unseen(notifications.NOTIFICATION_SCOPE, room_ids) if room_ids else {}
    return RoomList([views.serialize_room_summary(summary, unseen.get(summary.room_id, ())) for summary in summaries])


def get_room(tx: Transaction, context: NodeContext, request: GetRoom) -> RoomResponse:
    """Return a room as one participant sees it."""
    return build_room_response(tx, context, service.resolve_room(tx, context, request.room, request.seat), request.seat)


def mark_room_seen(tx: Transaction, context: NodeContext, request: MarkRoomSeen) -> tuple[RoomReference, PostCommit]:
    """Mark a room as viewed, so that new changes trigger notifications again."""
    loaded = service.resolve_room(tx, context, request.room, request.seat)
    tx.notifications.mark_seen(loaded.room_id, notifications.get_notification_scope(request.seat))
    return RoomReference(loaded.room_id.hex()), PostCommit()


def create_room(tx: Transaction, context: NodeContext, request: CreateRoom) -> tuple[RoomResponse, PostCommit]:
    """Create a goal room with this member as its buyer, invite the sellers and propose the goal."""
    context.require_member()
    mailbox, title, seat = MessageBox(tx, context), " ".join(request.title.split()), request.seat
    if not title:
        raise InvalidInputError("Enter a short title.")
    name = " ".join(request.name.split()) or CatalogReader(tx, context).get_member_name(context.member_id)
    loaded = service.create_room(mailbox, title, name, seat=seat, rfq_key=request.rfq)
    for member in request.invite:
        loaded = _invite_member(mailbox, loaded, member, RoomRole.SELLER, RoomHistoryAccess.ALL, seat)
    if request.goal:
        loaded, _ = _apply_action(mailbox, loaded, "propose", request.goal, seat)
    return build_room_response(tx, context, loaded, seat), mailbox.post_commit


def perform_room_action(
    tx: Transaction, context: NodeContext, request: PerformRoomAction
) -> tuple[RoomActionResponse, PostCommit]:
    """Run a named action in a goal room; return the room and the key of the affected item, such as a task."""
    mailbox, loaded = MessageBox(tx, context), service.resolve_room(tx, context, request.room, request.seat)
    loaded, changes = _apply_action(mailbox, loaded, request.action, request.data, request.seat)
    key = next((change["key"].hex() for change in reversed(changes) if "key" in change), None)
    view = build_room_response(tx, context, loaded, request.seat)
    return RoomActionResponse(**structs.asdict(view), key=key), mailbox.post_commit


def invite_participant(
    tx: Transaction, context: NodeContext, request: InviteToRoom
) -> tuple[RoomInvitation, PostCommit]:
    """Invite a member or guest to a goal room. For a guest, also return their access token and number in the room."""
    seat, guest_name = request.seat, " ".join(request.guest.split())
    mailbox, loaded = MessageBox(tx, context), service.resolve_room(tx, context, request.room, seat)
    if request.role not in (RoomRole.SELLER, RoomRole.EXPERT, RoomRole.PARTNER):
        raise InvalidInputError("The role must be seller, expert or partner.")
    if bool(request.member.strip()) == bool(guest_name):
        raise InvalidInputError("Specify either a member or a guest.")
    role, token, guest_seat = RoomRole(request.role), "", MEMBER_SEAT
    history_access = RoomHistoryAccess.NO_CHAT if request.hide_chat_history else RoomHistoryAccess.ALL
    if not guest_name:
        loaded = _invite_member(mailbox, loaded, request.member, role, history_access, seat)
    else:
        # Guests are identified by name, so a duplicate could never be issued a new link.
        if any(
            participant.is_active and participant.name.casefold() == guest_name.casefold()
            for participant in loaded.room.participants.values()
        ):
            raise InvalidInputError("Someone in this room already has this name. Choose a different one.")
        guest_seat = guest_links.find_free_seat(context, loaded.room)
        token = guests.register_guest(tx, context, loaded.room_id, guest_seat, request.email)
        party = messages.make_party_id(context.member_id, guest_seat)
        loaded = _append_invitation(mailbox, loaded, party, guest_name, role, history_access, seat)
    view = build_room_response(tx, context, loaded, seat)
    return RoomInvitation(**structs.asdict(view), access_token=token, seat=guest_seat), mailbox.post_commit


def remove_room(tx: Transaction, context: NodeContext, request: RemoveRoom) -> tuple[RoomReference, PostCommit]:
    """Delete this node's copy of a closed or left room. Other nodes keep theirs."""
    loaded = service.resolve_room(tx, context, request.room)
    if (
        loaded.room.outcome is None
        and loaded.room.get_active_participant(messages.make_party_id(context.member_id)) is not None
    ):
        raise InvalidInputError("Leave or close the room before deleting it.")
    current, _ = service.load_room(tx, loaded.room_id)  # A former participant sees only an old state.
    participants = [] if current is None or current.room.outcome is not None else current.room.participants.values()
    guests = [
        participant.name
        for participant in participants
        if participant.is_active and messages.get_party_member_id(participant.party) == context.member_id
    ]
    if guests and not tx.goal_rooms.is_removed(loaded.room_id):
        raise InvalidInputError(
            "Your node hosts {guests} in this room, who would lose access. Wait until it is closed.",
            guests=", ".join(guests),
        )
    testimonial_operations.archive_testimonials(tx, context, loaded)
    for guest in tx.goal_rooms.list_guests(loaded.room_id):
        tx.email_subscriptions.delete(guest_links.get_subscription_id(loaded.room_id, guest.seat))
    tx.goal_rooms.delete_room(loaded.room_id)
    return RoomReference(loaded.room_id.hex()), PostCommit()


def create_guest_room(
    tx: Transaction, context: NodeContext, request: OpenRoomRequest, site_url: str = ""
) -> tuple[OpenRoomResponse, PostCommit]:
    """Create a room for a guest buyer and return it with their private link. Raises InvalidInputError or NodeError."""
    if not request.name.strip():
        raise InvalidInputError("Enter your name.")
    seat = MEMBER_SEAT + 1
    view, post_commit = create_room(
        tx, context, CreateRoom(request.title, request.invite, request.goal, request.name, seat=seat)
    )
    token = guests.register_guest(tx, context, bytes.fromhex(view.room), seat, request.email)
    return OpenRoomResponse(**structs.asdict(view), access_token=token, url=f"{site_url}/room/{token}"), post_commit


# Helpers


def _apply_action(
    mailbox: MessageBox, loaded: LoadedRoom, action: str, form: ActionInput, seat: int
) -> tuple[LoadedRoom, list[ChangeDict]]:
    actor = RoomActor(mailbox.tx, mailbox.context, loaded.room, messages.make_party_id(mailbox.context.member_id, seat))
    if loaded.room.get_active_participant(actor.party) is None:
        raise InvalidInputError("You are no longer in this room. You can still read its earlier contents or delete it.")
    changes = action_registry.run_action(actor, action, form)
    return service.append_entry(mailbox, loaded, *changes, seat=seat), changes


def _invite_member(
    mailbox: MessageBox, loaded: LoadedRoom, text: str, role: RoomRole, history_access: RoomHistoryAccess, seat: int
) -> LoadedRoom:
    member_id = resolve_member(mailbox.tx, mailbox.context, get_line({"text": text}, "text"))
    name, party = (
        CatalogReader(mailbox.tx, mailbox.context).get_member_name(member_id),
        messages.make_party_id(member_id),
    )
    # Members choose their own names, so one could match the buyer's.
    if any(
        participant.name.casefold() == name.casefold()
        for participant in loaded.room.participants.values()
        if participant.party != party
    ):
        name = f"{name} ({member_id.hex()[:ID_SUFFIX_LENGTH]})"
    return _append_invitation(mailbox, loaded, party, name, role, history_access, seat)


def _append_invitation(
    mailbox: MessageBox,
    loaded: LoadedRoom,
    party: bytes,
    name: str,
    role: RoomRole,
    history_access: RoomHistoryAccess,
    seat: int,
) -> LoadedRoom:
    change = {"type": ChangeKind.INVITE, "party": party, "name": name, "role": role, "history_access": history_access}
    return service.append_entry(mailbox, loaded, change, seat=seat)


def build_room_response(tx: Transaction, context: NodeContext, loaded: LoadedRoom, seat: int) -> RoomResponse:
    """Return a participant's view of a room, with the members whose nodes are unreachable."""
    viewer = messages.make_party_id(context.member_id, seat)
    view = views.serialize_room(loaded.room, viewer, CatalogReader(tx, context), context.env.now_ms())
    undelivered = tx.messages.list_unacknowledged()
    member_ids = (
        {messages.get_party_member_id(party) for party in loaded.room.participants}
        if loaded.room.get_active_participant(viewer) is not None
        else set()
    )
    unreachable = {pending.member_id for pending in undelivered if pending.attempts} & member_ids
    names = sorted(CatalogReader(tx, context).get_member_name(member_id) for member_id in unreachable)
    return structs.replace(view, unreachable_members=tuple(names))


OPERATIONS = (
    query(ListRooms, list_rooms),
    query(GetRoom, get_room),
    mutation(MarkRoomSeen, mark_room_seen),
    mutation(CreateRoom, create_room),
    mutation(PerformRoomAction, perform_room_action),
    mutation(InviteToRoom, invite_participant),
    mutation(RemoveRoom, remove_room),
)
