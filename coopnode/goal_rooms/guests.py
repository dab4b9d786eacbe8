"""Guests hosted by this node in goal rooms, and recovery of their private links.

A guest who loses their link cannot prove their identity, so only the member who hosts them can issue a new one. Doing
so revokes the old link and emails the guest if possible, so that they notice any misuse.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from coopnode.catalog.member_names import MIN_ID_PREFIX_LENGTH
from coopnode.common.config import is_email_address
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import mutation, query
from coopnode.goal_rooms import guest_links, notifications, service
from coopnode.goal_rooms.rpc_schemas import GuestLink, HostedGuest, HostedGuestList, ListRoomGuests, ResetGuestLink
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.messaging import messages
from coopnode.storage import Transaction
from coopnode.storage.tables.goal_rooms import RoomGuestRow, RoomSummaryRow

MAX_LISTED_GUESTS = 200
"""Guests of the most recently changed rooms are listed first."""


def list_guests(tx: Transaction, context: NodeContext, request: ListRoomGuests) -> HostedGuestList:
    """Return the goal room guests that this node hosts, even in rooms that this member is not part of."""
    return HostedGuestList(_serialize_guests(tx, context, tx.goal_rooms.list_guest_summaries()[:MAX_LISTED_GUESTS]))


def _serialize_guests(tx: Transaction, context: NodeContext, summaries: Iterable[RoomSummaryRow]) -> list[HostedGuest]:
    guests = []
    for summary in summaries:
        loaded, _ = service.load_room(tx, summary.room_id)
        participant = (
            None
            if loaded is None
            else loaded.room.get_active_participant(messages.make_party_id(context.member_id, summary.seat))
        )
        if loaded is None or participant is None:
            continue
        email = next(
            (guest.email for guest in tx.goal_rooms.list_guests(summary.room_id) if guest.seat == summary.seat), ""
        )
        guests.append(
            HostedGuest(
                room=summary.room_id.hex(),
                title=summary.title,
                seat=summary.seat,
                name=participant.name,
                role=summary.role,
                status=summary.status,
                email=email,
                created_ms=loaded.room.created_at_ms,
                changed_ms=summary.changed_ms,
            )
        )
    return guests


def reset_guest_link(tx: Transaction, context: NodeContext, request: ResetGuestLink) -> tuple[GuestLink, PostCommit]:
    """Issue a new link for a guest, revoke the old one and notify the guest by email."""
    room_query = " ".join(request.room.split()).casefold()
    # Search all guests, not only the listed ones.
    summaries = [summary for summary in tx.goal_rooms.list_guest_summaries() if _matches_room(summary, room_query)]
    guest = _resolve_guest(_serialize_guests(tx, context, summaries), request.guest)
    room_id = bytes.fromhex(guest.room)
    token = guest_links.issue_guest_token(tx, context, room_id, guest.seat, guest.email)
    mailbox = MessageBox(tx, context)
    if guest.email:
        notifications.queue_notifications(mailbox, room_id, guest.seat, [notifications.RoomNotificationKind.LINK])
    return GuestLink(access_token=token, room=guest.room, seat=guest.seat, name=guest.name), mailbox.post_commit


def parse_email(text: str) -> str:
    """Return a validated email address, or "" if empty. Raises InvalidInputError."""
    email = text.strip()
    if email and not is_email_address(email):
        raise InvalidInputError(
            "'{email}' is not a valid email address. Enter one such as rosa@example.org.", email=truncate_input(email)
        )
    return email


def set_guest_email(tx: Transaction, guest: RoomGuestRow, email: str) -> None:
    """Set a guest's email address for link recovery. Raises InvalidInputError.

    It can be set only once; otherwise a link holder could make this node email arbitrary addresses.
    """
    if guest.email:
        raise InvalidInputError("Your email address has already been set.")
    if not parse_email(email):
        raise InvalidInputError("Enter your email address.")
    tx.goal_rooms.save_guest(replace(guest, email=parse_email(email)))


def _matches_room(summary: RoomSummaryRow, room_query: str) -> bool:
    """Return whether the query is a prefix of the room's ID or title."""
    if not room_query:
        return False
    by_id = len(room_query) >= MIN_ID_PREFIX_LENGTH and summary.room_id.hex().startswith(room_query)
    return by_id or " ".join(summary.title.split()).casefold().startswith(room_query)


def _resolve_guest(guests: list[HostedGuest], name: str) -> HostedGuest:
    """Return the guest matching a name prefix. Raises NotFoundError or InvalidInputError."""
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


OPERATIONS = (query(ListRoomGuests, list_guests), mutation(ResetGuestLink, reset_guest_link))
