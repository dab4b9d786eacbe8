"""Guests hosted by this node in goal rooms: their email addresses, erasure and the recovery of private links.

A guest who loses their link cannot prove their identity, so only the member who hosts them can issue a new one. Doing
so revokes the old link and emails the guest if possible, so that they notice any misuse.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from coopnode.catalog.member_names import MIN_ID_PREFIX_LENGTH
from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, query
from coopnode.modules.goal_rooms import notifications, seats, service, testimonial_operations
from coopnode.modules.goal_rooms import rpc_schemas as schemas
from coopnode.modules.goal_rooms.service import MEMBER_SEAT, LoadedRoom
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow, RoomSummaryRow
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.goal_rooms.changes import ChangeKind
from coopnode.protocol.goal_rooms.entry import ROOM_ENTRY_KIND
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import get_party_member_id, make_party_id, make_thread_id
from coopnode.sales.cart import guest_retention
from coopnode.sales.guests import email_consent
from coopnode.sales.guests.rpc_schemas import ErasedGuestData
from coopnode.storage import Transaction

MAX_LISTED_GUESTS = 200
"""Guests of the most recently changed rooms are listed first."""


def list_guests(tx: Transaction, context: NodeContext, request: schemas.ListRoomGuests) -> schemas.HostedGuestList:
    """Return the goal room guests that this node hosts, even in rooms that this member is not part of."""
    summaries = tx.table(GoalRoomTable).list_guest_summaries()[:MAX_LISTED_GUESTS]
    return schemas.HostedGuestList(list(_iter_guests(tx, context, summaries)))


def _iter_guests(
    tx: Transaction, context: NodeContext, summaries: Iterable[RoomSummaryRow]
) -> Iterator[schemas.HostedGuest]:
    for summary in summaries:
        loaded, _ = service.load_room(tx, summary.room_id)
        party = messages.make_party_id(context.member_id, summary.seat)
        if loaded is None or (participant := loaded.room.get_active_participant(party)) is None:
            continue
        guest = tx.table(GoalRoomTable).get_guest_by_seat(summary.room_id, summary.seat)
        yield schemas.HostedGuest(
            room=summary.room_id.hex(),
            title=summary.title,
            seat=summary.seat,
            name=participant.name,
            role=summary.role,
            status=summary.status,
            email=guest.email if guest else "",
            created_ms=loaded.room.created_at_ms,
            changed_ms=summary.changed_ms,
        )


def reset_guest_link(tx: Transaction, context: NodeContext, request: schemas.ResetGuestLink) -> schemas.GuestLink:
    """Issue a new link for a guest, revoke the old one and notify the guest by email."""
    guest = _find_guest(tx, context, request.room, request.guest)
    room_id = bytes.fromhex(guest.room)
    token = seats.issue_guest_token(tx, context, room_id, guest.seat, guest.email)
    mailbox = MessageBox(tx, context)
    if guest.email:
        notifications.queue_notifications(mailbox, room_id, guest.seat, [notifications.RoomNotificationKind.LINK])
    return schemas.GuestLink(access_token=token, room=guest.room, seat=guest.seat, name=guest.name)


def erase_room_guest(tx: Transaction, context: NodeContext, request: schemas.EraseRoomGuest) -> ErasedGuestData:
    """Erase one guest of a room; see `erase_guest`. Raises NotFoundError or InvalidInputError."""
    hosted, mailbox = _find_guest(tx, context, request.room, request.guest), MessageBox(tx, context)
    erase_guest(mailbox, bytes.fromhex(hosted.room), hosted.seat)
    return ErasedGuestData(checkouts=0, rooms=1, reports=0)


def erase_by_token(tx: Transaction, context: NodeContext, token: str) -> None:
    """Erase the guest who owns a private link. Raises NotFoundError."""
    mailbox, guest = MessageBox(tx, context), seats.require_guest_by_token(tx, token)
    erase_guest(mailbox, guest.room_id, guest.seat)


def set_guest_email(tx: Transaction, context: NodeContext, guest: RoomGuestRow, email: str) -> None:
    """Set a guest's email address and ask its owner for consent to updates. Raises InvalidInputError.

    It can be set only once; otherwise a link holder could make this node email arbitrary addresses.
    """
    if guest.email:
        raise InvalidInputError("Your email address has already been set.")
    if not parse_email(email):
        raise InvalidInputError("Enter your email address.")
    tx.table(GoalRoomTable).save_guest(replace(guest, email=parse_email(email)))
    request_email_consent(tx, context, guest.room_id, guest.seat, parse_email(email))


def register_guest(tx: Transaction, context: NodeContext, room_id: bytes, seat: int, email: str) -> str:
    """Return the token of a new guest, and ask for consent to updates if *email* is given. Raises InvalidInputError."""
    token = seats.issue_guest_token(tx, context, room_id, seat, parse_email(email))
    request_email_consent(tx, context, room_id, seat, parse_email(email))
    return token


def request_email_consent(tx: Transaction, context: NodeContext, room_id: bytes, seat: int, email: str) -> None:
    """Ask the owner of an address whether they want email about a room."""
    subscription_id, scope = seats.get_subscription_id(room_id, seat), notifications.get_notification_scope(seat)
    email_consent.request_consent(tx, context, subscription_id, email, room_id, scope)


def _matches_room(summary: RoomSummaryRow, text: str) -> bool:
    """Return whether the query is a prefix of the room's ID or title."""
    if not (room_query := " ".join(text.split()).casefold()):
        return False
    by_id = len(room_query) >= MIN_ID_PREFIX_LENGTH and summary.room_id.hex().startswith(room_query)
    return by_id or " ".join(summary.title.split()).casefold().startswith(room_query)


def _find_guest(tx: Transaction, context: NodeContext, room: str, name: str) -> schemas.HostedGuest:
    """Return the guest matching a name prefix. Raises NotFoundError or InvalidInputError."""
    summaries = tx.table(GoalRoomTable).list_guest_summaries()  # Search all guests, not only the listed ones.
    guests = _iter_guests(tx, context, (summary for summary in summaries if _matches_room(summary, room)))
    prefix = " ".join(name.split()).casefold()
    matches = [guest for guest in guests if prefix and guest.name.casefold().startswith(prefix)]
    matches = [guest for guest in matches if guest.name.casefold() == prefix] or matches
    if not matches:
        raise NotFoundError(
            "No guest '{name}' was found in a matching room. See `coopnode room guest list`.", name=truncate_input(name)
        )
    if len(matches) > 1:
        raise InvalidInputError("Several guests match. Enter more of the name and the room ID.")
    return matches[0]


# Erasure of guests' data in goal rooms, on request or after the retention period.
#
# A room whose buyer is a guest is deleted on every node holding it. A guest who was only invited loses their link and
# email address; their entries are part of another buyer's signed history and remain. See protocol/spec/goal-rooms.md,
# section 5.4.


def erase_guest(mailbox: MessageBox, room_id: bytes, seat: int) -> None:
    """Erase a guest hosted by this node. Raises NodeError if this node cannot sign messages at present."""
    loaded, _ = service.load_room(mailbox.tx, room_id)
    party = make_party_id(mailbox.context.member_id, seat)
    if loaded is not None and loaded.room.buyer == party:
        _erase_everywhere(mailbox, loaded)
        return
    is_removed = mailbox.tx.table(GoalRoomTable).is_removed(room_id)
    if loaded and loaded.can_edit(party) and not is_removed and not loaded.is_over_quota(mailbox.context.member_id):
        service.append_entry(mailbox, loaded, {"type": ChangeKind.LEAVE, "reason": ""}, seat=seat)
    _delete_guest(mailbox, room_id, seat)


def erase_expired_guests(mailbox: MessageBox) -> None:
    """Erase the guests whose room ended or fell idle longer ago than the retention period, unless a reminder is set."""
    if mailbox.can_send:
        for guest in mailbox.tx.table(GoalRoomTable).list_expired_guests(
            *guest_retention.get_cutoffs_ms(mailbox.context)
        ):
            erase_guest(mailbox, guest.room_id, guest.seat)


def apply_erasure_request(mailbox: MessageBox, room_id: bytes) -> None:
    """Delete this node's copy of a room if its buyer is a guest whose host has asked for that."""
    requesters = mailbox.tx.table(GoalRoomTable).list_erasure_requesters(room_id)
    loaded = service.load_room(mailbox.tx, room_id)[0] if requesters else None
    if loaded is None:
        return  # The request waits for the first entry, which names the buyer.
    if loaded.room.buyer[-1] != MEMBER_SEAT and get_party_member_id(loaded.room.buyer) in requesters:
        _delete_copy(mailbox, loaded)


def _erase_everywhere(mailbox: MessageBox, loaded: LoadedRoom) -> None:
    room_id, own_id = loaded.room_id, mailbox.context.member_id
    holders = set(mailbox.tx.table(GoalRoomTable).list_holders(room_id))
    holders.update(map(get_party_member_id, loaded.room.participants))
    _delete_copy(mailbox, loaded)
    for member_id in sorted(holders - {own_id}):
        # The request needs a thread of its own, because the room's other threads have just been deleted.
        thread_id = make_thread_id(ROOM_ENTRY_KIND, own_id, member_id, room_id + b"erase")
        body = {"room": room_id, "erase": True}
        mailbox.send(ROOM_ENTRY_KIND, body, thread_id=thread_id, to=[make_party_id(member_id)])


def _delete_copy(mailbox: MessageBox, loaded: LoadedRoom) -> None:
    tx, room_id = mailbox.tx, loaded.room_id
    testimonial_operations.archive_testimonials(tx, mailbox.context, loaded)
    for guest in tx.table(GoalRoomTable).list_guests(room_id):
        _delete_guest(mailbox, room_id, guest.seat)
    tx.notifications.delete_for_order(room_id, notifications.NOTIFICATION_SCOPE)
    for thread_id in tx.table(GoalRoomTable).list_threads(room_id):
        tx.messages.delete_thread(thread_id)
    tx.table(GoalRoomTable).erase_room(room_id)


def _delete_guest(mailbox: MessageBox, room_id: bytes, seat: int) -> None:
    mailbox.tx.table(GoalRoomTable).delete_guest(room_id, seat)
    mailbox.tx.notifications.delete_for_order(room_id, notifications.get_notification_scope(seat))
    mailbox.tx.email_subscriptions.delete(seats.get_subscription_id(room_id, seat))


OPERATIONS = (
    query(schemas.ListRoomGuests, list_guests),
    mutation(schemas.ResetGuestLink, reset_guest_link),
    mutation(schemas.EraseRoomGuest, erase_room_guest),
)
