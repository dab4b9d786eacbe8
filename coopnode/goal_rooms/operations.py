"""Goal room operations for the CLI, web pages and API.

`room.do` runs the actions inside a room; the others list, show and open rooms and invite participants. *seat* selects
the participant: 0 is the member, and guest pages pass the seat of their link.
"""

from __future__ import annotations

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.goal_rooms import (
    actions,
    guest_links,
    guests,
    notifications,
    renewals,  # noqa: F401 (registers its room action)
    service,
    testimonial_operations,
    views,
)
from coopnode.goal_rooms.actions import ChangeDict, RoomActor
from coopnode.goal_rooms.parsing import ActionInput, get_line
from coopnode.goal_rooms.service import MEMBER_SEAT, LoadedRoom
from coopnode.p2p.messaging.mailbox import MessageBox
from coopnode.protocol.goal_rooms.changes import ChangeKind, RoomHistoryAccess, RoomRole
from coopnode.protocol.messaging import messages
from coopnode.sales.storefronts.sections import resolve_member
from coopnode.storage import Transaction
from coopnode.storage.tables.goal_rooms import RoomGuestRow

ID_SUFFIX_LENGTH = 6
"""Number of member ID digits appended to a duplicate participant name."""


def list_rooms(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return this member's rooms, most recently changed first."""
    summaries = tx.goal_rooms.list_summaries()
    unseen = (
        tx.notifications.get_unseen(notifications.NOTIFICATION_SCOPE, [summary.room_id for summary in summaries])
        if summaries
        else {}
    )
    return {
        "rooms": [views.serialize_room_summary(summary, unseen.get(summary.room_id, ())) for summary in summaries]
    }, PostCommit()


def show_room(tx: Transaction, context: NodeContext, *, room: str, seat: int = MEMBER_SEAT) -> tuple[Json, PostCommit]:
    """Return a room as one participant sees it."""
    return build_room_response(tx, context, service.resolve_room(tx, context, room, seat), seat), PostCommit()


def mark_room_seen(
    tx: Transaction, context: NodeContext, *, room: str, seat: int = MEMBER_SEAT
) -> tuple[Json, PostCommit]:
    """Mark a room as viewed, so that new changes trigger notifications again."""
    loaded = service.resolve_room(tx, context, room, seat)
    return {"new": tx.notifications.mark_seen(loaded.room_id, notifications.get_notification_scope(seat))}, PostCommit()


def open_room(
    tx: Transaction,
    context: NodeContext,
    *,
    title: str,
    invite: list[str] | None = None,
    goal: ActionInput | None = None,
    name: str = "",
    wanted: str = "",
    seat: int = MEMBER_SEAT,
) -> tuple[Json, PostCommit]:
    """Open a room as its buyer, inviting the members in *invite* as sellers.

    *goal* has the fields of the `propose` action. *name* is the buyer's display name.
    """
    context.require_member()
    mailbox, clean_title = MessageBox(tx, context), " ".join(title.split())
    if not clean_title:
        raise InvalidInputError("Enter a short title.")
    display_name = " ".join(name.split()) or CatalogReader(tx, context).get_member_name(context.member_id)
    loaded = service.create_room(mailbox, clean_title, display_name, seat=seat, rfq_key=wanted)
    for member in invite or ():
        loaded = _invite_member(mailbox, loaded, member, RoomRole.SELLER, RoomHistoryAccess.ALL, seat)
    if goal:
        loaded, _ = _apply_action(mailbox, loaded, "propose", goal, seat)
    return build_room_response(tx, context, loaded, seat), mailbox.post_commit


def perform_room_action(
    tx: Transaction, context: NodeContext, *, room: str, action: str, data: ActionInput, seat: int = MEMBER_SEAT
) -> tuple[Json, PostCommit]:
    """Run a named action with its raw input fields.

    Return the room and the `key` of the affected item.
    """
    mailbox = MessageBox(tx, context)
    loaded, changes = _apply_action(mailbox, service.resolve_room(tx, context, room, seat), action, data, seat)
    key = next((change["key"].hex() for change in reversed(changes) if "key" in change), None)
    return {**build_room_response(tx, context, loaded, seat), "key": key}, mailbox.post_commit


def invite_participant(
    tx: Transaction,
    context: NodeContext,
    *,
    room: str,
    member: str = "",
    guest: str = "",
    role: str = RoomRole.SELLER,
    email: str = "",
    hide_chat_history: bool = False,
    seat: int = MEMBER_SEAT,
) -> tuple[Json, PostCommit]:
    """Invite a *member*, or a *guest* by name. For a guest, also return the private link and seat.

    *role* is seller, expert or partner. *without_talk* hides the earlier chat from the invitee.
    """
    mailbox, loaded = MessageBox(tx, context), service.resolve_room(tx, context, room, seat)
    history_access, participants = (
        RoomHistoryAccess.NO_CHAT if hide_chat_history else RoomHistoryAccess.ALL,
        loaded.room.participants.values(),
    )
    token, guest_seat = "", MEMBER_SEAT
    if role not in (RoomRole.SELLER, RoomRole.EXPERT, RoomRole.PARTNER):
        raise InvalidInputError("The role must be seller, expert or partner.")
    if bool(member.strip()) == bool(guest.strip()):
        raise InvalidInputError("Specify either a member or a guest.")
    if member.strip():
        loaded = _invite_member(mailbox, loaded, member, RoomRole(role), history_access, seat)
    else:
        # Guests are identified by name, so a duplicate could never be issued a new link.
        if any(
            participant.is_active and participant.name.casefold() == " ".join(guest.split()).casefold()
            for participant in participants
        ):
            raise InvalidInputError("Someone in this room already has this name. Choose a different one.")
        guest_seat = guest_links.find_free_seat(context, loaded.room)
        # Create the link first, because the invitation email contains it.
        token = guest_links.issue_guest_token(tx, context, loaded.room_id, guest_seat, guests.parse_email(email))
        loaded = _append_invitation(
            mailbox,
            loaded,
            messages.make_party_id(context.member_id, guest_seat),
            " ".join(guest.split()),
            RoomRole(role),
            history_access,
            seat,
        )
    return {**build_room_response(tx, context, loaded, seat), "link": token, "seat": guest_seat}, mailbox.post_commit


def delete_room(tx: Transaction, context: NodeContext, *, room: str) -> tuple[Json, PostCommit]:
    """Delete this node's copy of a closed or left room. Other nodes keep theirs."""
    loaded = service.resolve_room(tx, context, room)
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
    tx.goal_rooms.delete_room(loaded.room_id)
    return {"room": loaded.room_id.hex()}, PostCommit()


# Helpers


def open_room_as_guest(
    tx: Transaction,
    context: NodeContext,
    *,
    name: str,
    title: str,
    invite: list[str],
    goal: ActionInput | None,
    email: str = "",
) -> tuple[Json, PostCommit]:
    """Open a room for a guest buyer and return its private link. Raises InvalidInputError or NodeError."""
    if not name.strip():
        raise InvalidInputError("Enter your name.")
    seat = MEMBER_SEAT + 1
    view, post_commit = open_room(tx, context, title=title, invite=invite, goal=goal, name=name, seat=seat)
    token = guest_links.issue_guest_token(tx, context, bytes.fromhex(view["room"]), seat, guests.parse_email(email))
    return {**view, "link": token}, post_commit


def require_guest(tx: Transaction, token: str) -> RoomGuestRow:
    """Return the guest who owns a token. Raises NotFoundError."""
    return guest_links.require_guest_by_token(tx, token)


def _apply_action(
    mailbox: MessageBox, loaded: LoadedRoom, action: str, form: ActionInput, seat: int
) -> tuple[LoadedRoom, list[ChangeDict]]:
    actor = RoomActor(mailbox.tx, mailbox.context, loaded.room, messages.make_party_id(mailbox.context.member_id, seat))
    if loaded.room.get_active_participant(actor.party) is None:
        raise InvalidInputError("You are no longer in this room. You can still read its earlier contents or delete it.")
    changes = actions.run_action(actor, action, form)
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


def build_room_response(tx: Transaction, context: NodeContext, loaded: LoadedRoom, seat: int) -> Json:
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
    return view | {
        "unreachable_members": sorted(
            CatalogReader(tx, context).get_member_name(member_id) for member_id in unreachable
        )
    }


OPERATIONS = (
    LegacyOperation("room.list", list_rooms, is_read_only=True),
    LegacyOperation("room.show", show_room, is_read_only=True),
    LegacyOperation("room.seen", mark_room_seen),
    LegacyOperation("room.open", open_room),
    LegacyOperation("room.do", perform_room_action),
    LegacyOperation("room.invite", invite_participant),
    LegacyOperation("room.forget", delete_room),
)
