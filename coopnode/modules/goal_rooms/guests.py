"""Guests hosted by this node in goal rooms: their email addresses, erasure and the recovery of private links.

A guest who loses their link cannot prove their identity, so only the member who hosts them can issue a new one. Doing
so revokes the old link and emails the guest if possible, so that they notice any misuse.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace

from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.modules.goal_rooms import erasure, notifications, offers, seats, service
from coopnode.modules.goal_rooms import rpc_schemas as schemas
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow, RoomSummaryRow
from coopnode.node.catalog.member_names import MIN_ID_PREFIX_LENGTH
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.goal_rooms.changes import OFFER
from coopnode.protocol.messaging import messages
from coopnode.shop.buyers.guests import email_consent
from coopnode.shop.buyers.guests.email_quotas import EmailQuotaError, hash_address
from coopnode.shop.buyers.guests.rpc_schemas import ErasedGuestData
from coopnode.shop.cart.business_orders import BusinessUserRemoval
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.users.users import require_user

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


def show_guest_link(tx: Transaction, context: NodeContext, request: schemas.ShowGuestLink) -> schemas.GuestLink:
    """Return the current link of a guest whom this node hosts. Raises NodeError."""
    summaries = tx.table(GoalRoomTable).list_guest_summaries()
    matches = (row for row in summaries if row.seat == request.seat and _matches_room(row, request.room_id))
    guests = list(_iter_guests(tx, context, matches))
    if len(guests) != 1:
        raise NotFoundError("Room not found. See `coopnode room list`.")
    [guest] = guests
    row = tx.table(GoalRoomTable).get_guest_by_seat(bytes.fromhex(guest.room), guest.seat)
    if row and not row.has_link:
        raise NodeError(destinations.PAUSED, status=403, code="unconfirmed")
    if request.user and row:
        users = {*row.shown_to.split(), require_user(tx, request.user).username}
        tx.table(GoalRoomTable).save_guest(replace(row, shown_to=" ".join(sorted(users))))
    token = seats.load_guest_token(tx, context, bytes.fromhex(guest.room), guest.seat)
    return schemas.GuestLink(access_token=token, room=guest.room, seat=guest.seat, name=guest.name)


def reset_guest_link(tx: Transaction, context: NodeContext, request: schemas.ResetGuestLink) -> schemas.GuestLink:
    """Issue a new link for a guest, revoke the old one and notify the guest by email."""
    guest = _find_guest(tx, context, request.room, request.guest)
    token = _replace_link(tx, context, bytes.fromhex(guest.room), guest.seat, guest.email)
    _revoke_reachable_links(tx, context, bytes.fromhex(guest.room), guest.seat)
    return schemas.GuestLink(access_token=token, room=guest.room, seat=guest.seat, name=guest.name)


def revoke_user_links(tx: Transaction, context: NodeContext, username: str) -> None:
    """Replace the links that a user was shown or could receive by email, and those to which these lead."""
    known = tx.table(GoalRoomTable).list_guests_known_to(username)
    for guest in known:
        revoke_link(tx, context, guest, username)
    for guest in known:  # Only now, so that no new link goes to an address of the user.
        _revoke_reachable_links(tx, context, guest.room_id, guest.seat)
    for room_id in dict.fromkeys(guest.room_id for guest in known if not _is_emailed(tx, context, guest)):
        notifications.queue_notifications(
            tx, context, room_id, service.MEMBER_SEAT, [notifications.RoomNotificationKind.LINK]
        )


def _is_emailed(tx: Transaction, context: NodeContext, guest: RoomGuestRow) -> bool:
    """Return whether a new link reaches a guest without the member's help."""
    consent = tx.table(EmailSubscriptionTable).get_consent(seats.get_subscription_id(guest.room_id, guest.seat))
    return bool(context.config.smtp_server) and consent in (EmailConsent.CONFIRMED, EmailConsent.PENDING)


def revoke_company_links(tx: Transaction, context: NodeContext, removal: BusinessUserRemoval) -> None:
    """Replace a former user's links to the rooms in which their company has ordered, and those to which these lead."""
    for summary in tx.table(GoalRoomTable).list_guest_summaries():
        loaded, _ = service.load_room(tx, summary.room_id)
        if loaded is None or loaded.room.buyer != messages.make_party_id(context.member_id, summary.seat):
            continue
        # Only this node can derive these subjects. An offer's ID would let others claim a stranger's room.
        requesters = {
            removal.requesters[attempt.thread_subject]
            for item in loaded.room.items.values()
            if item.kind == OFFER
            for attempt in offers.list_checkouts(tx, context, summary.room_id, item)
            if attempt.thread_subject in removal.requesters
        }
        if requesters:
            _revoke_company_room(tx, context, summary, removal, has_ordered=removal.email in requesters)


def _revoke_company_room(
    tx: Transaction, context: NodeContext, buyer: RoomSummaryRow, removal: BusinessUserRemoval, *, has_ordered: bool
) -> None:
    """Close a former user's seats in one room. If one is the buyer's, it passes to their successor."""
    room_id = buyer.room_id
    for guest in tx.table(GoalRoomTable).list_guests(room_id):
        if guest.seat != buyer.seat and guest.email.lower() == removal.email:
            tx.table(EmailSubscriptionTable).delete(seats.get_subscription_id(room_id, guest.seat))
            _replace_link(tx, context, room_id, guest.seat, "")
    holder = tx.table(GoalRoomTable).get_guest_by_seat(room_id, buyer.seat)
    if holder is not None and (has_ordered or holder.email.lower() == removal.email):
        successor = removal.successor_email
        request_email_consent(tx, context, room_id, buyer.seat, successor, verified_email=successor)
        _replace_link(tx, context, room_id, buyer.seat, successor)
        _revoke_reachable_links(tx, context, room_id, buyer.seat)


def _revoke_reachable_links(tx: Transaction, context: NodeContext, room_id: bytes, seat: int) -> None:
    """Replace the links that a guest's page shows: those of the people on their side, and of their orders."""
    loaded, _ = service.load_room(tx, room_id)
    if loaded is None:
        return
    party = messages.make_party_id(context.member_id, seat)
    for guest in tx.table(GoalRoomTable).list_guests(room_id):
        participant = loaded.room.participants.get(messages.make_party_id(context.member_id, guest.seat))
        if participant is not None and participant.side == party and guest.seat != seat:
            revoke_link(tx, context, guest)
    if party == loaded.room.buyer:
        offers.replace_order_links(tx, context, loaded.room)


def revoke_link(tx: Transaction, context: NodeContext, guest: RoomGuestRow, username: str = "") -> None:
    """Replace a link. An address that any of its holders or the user could have entered does not get the new one."""
    is_suspect = guest.is_email_from_link or username in guest.email_entered_by.split()
    if is_suspect:
        tx.table(EmailSubscriptionTable).delete(seats.get_subscription_id(guest.room_id, guest.seat))
    _replace_link(tx, context, guest.room_id, guest.seat, "" if is_suspect else guest.email)


def _replace_link(tx: Transaction, context: NodeContext, room_id: bytes, seat: int, email: str) -> str:
    token = seats.issue_guest_token(tx, context, room_id, seat, email)
    if tx.table(EmailSubscriptionTable).get_consent(seats.get_subscription_id(room_id, seat)) is EmailConsent.PENDING:
        # The invitation has ended with the link.
        with suppress(EmailQuotaError):
            request_email_consent(tx, context, room_id, seat, email, "")
    elif email:
        notifications.queue_notifications(tx, context, room_id, seat, [notifications.RoomNotificationKind.LINK])
    return token


def erase_room_guest(tx: Transaction, context: NodeContext, request: schemas.EraseRoomGuest) -> ErasedGuestData:
    """Erase one guest of a room; see `erasure.erase_guest`. Raises NotFoundError or InvalidInputError."""
    hosted = _find_guest(tx, context, request.room, request.guest)
    mailbox = MessageBox(tx, context)
    erasure.erase_guest(mailbox, bytes.fromhex(hosted.room), hosted.seat)
    return ErasedGuestData(checkouts=0, rooms=1, reports=0)


def erase_by_token(tx: Transaction, context: NodeContext, token: str) -> None:
    """Erase the guest who owns a private link. Raises NotFoundError."""
    mailbox = MessageBox(tx, context)
    guest = seats.require_guest_by_token(tx, token)
    erasure.erase_guest(mailbox, guest.room_id, guest.seat)


def set_guest_email(
    tx: Transaction, context: NodeContext, guest: RoomGuestRow, email: str, verified_email: str = ""
) -> None:
    """Set a guest's email address and ask its owner for consent to updates. Raises InvalidInputError.

    It can be set only once; otherwise a link holder could make this node email arbitrary addresses.
    """
    if guest.email:
        raise InvalidInputError("Your email address has already been set.")
    if not parse_email(email):
        raise InvalidInputError("Enter your email address.")
    updated = replace(guest, email=parse_email(email), is_email_from_link=True, email_entered_by=guest.shown_to)
    tx.table(GoalRoomTable).save_guest(updated)
    request_email_consent(tx, context, guest.room_id, guest.seat, parse_email(email), verified_email)


def register_guest(
    tx: Transaction,
    context: NodeContext,
    room_id: bytes,
    seat: int,
    email: str,
    verified_email: str = "",
    user: str = "",
) -> str:
    """Return the token of a new guest, and ask for consent to updates if *email* is given. Raises InvalidInputError."""
    token = seats.issue_guest_token(tx, context, room_id, seat, parse_email(email), user)
    request_email_consent(tx, context, room_id, seat, parse_email(email), verified_email)
    return token


def request_email_consent(
    tx: Transaction, context: NodeContext, room_id: bytes, seat: int, email: str, verified_email: str
) -> None:
    """Ask the owner of an address whether they want email about a room, unless they are signed in with it."""
    subscription_id = seats.get_subscription_id(room_id, seat)
    if email and email.lower() == verified_email:
        tx.table(EmailSubscriptionTable).add(subscription_id, hash_address(context, email), EmailConsent.CONFIRMED)
        return
    scope = notifications.get_notification_scope(seat)
    email_consent.request_consent(tx, context, subscription_id, email, room_id, scope)


def list_own_rooms(tx: Transaction, context: NodeContext, verified_email: str) -> dict[str, RoomSummaryRow]:
    """Return a signed-in buyer's rooms by their access tokens, most recently changed first.

    Anyone can enter an address, so only the rooms for which its owner has confirmed it count.
    """
    rooms = {}
    for row in tx.table(GoalRoomTable).list_summaries_by_email(verified_email):
        consent = tx.table(EmailSubscriptionTable).get_consent(seats.get_subscription_id(row.room_id, row.seat))
        is_confirmed = consent in (EmailConsent.CONFIRMED, EmailConsent.WITHDRAWN)
        if is_confirmed and (token := seats.load_guest_token(tx, context, row.room_id, row.seat)):
            rooms[token] = row
    return rooms


def _matches_room(summary: RoomSummaryRow, text: str) -> bool:
    """Return whether the query is a prefix of the room's ID or title."""
    if not (room_query := " ".join(text.split()).casefold()):
        return False
    by_id = len(room_query) >= MIN_ID_PREFIX_LENGTH and summary.room_id.hex().startswith(room_query)
    return by_id or " ".join(summary.title.split()).casefold().startswith(room_query)


def _find_guest(tx: Transaction, context: NodeContext, room: str, name: str) -> schemas.HostedGuest:
    """Return the guest with this name. Raises NotFoundError or InvalidInputError."""
    summaries = tx.table(GoalRoomTable).list_guest_summaries()  # Search all guests, not only the listed ones.
    guests = _iter_guests(tx, context, (summary for summary in summaries if _matches_room(summary, room)))
    # Only the whole name counts. Once Chris is erased, repeating the request must not erase Christina.
    matches = [guest for guest in guests if guest.name.casefold().split() == name.casefold().split()]
    if not matches:
        raise NotFoundError(
            "No guest '{name}' was found in a matching room. See `coopnode room guest list`.", name=truncate_input(name)
        )
    if len(matches) > 1:
        raise InvalidInputError("Several guests match. Enter the room ID.")
    return matches[0]


OPERATIONS = (
    query(schemas.ListRoomGuests, list_guests),
    mutation(schemas.ShowGuestLink, show_guest_link),  # Queries are not audited.
    mutation(schemas.ResetGuestLink, reset_guest_link),
    mutation(schemas.EraseRoomGuest, erase_room_guest),
)
