"""Guests' links after a key recovery.

A stolen disk reveals every link, so all end at once. A thief may also have added guests or addresses, so each guest
gets a new link only once the owner has confirmed them; see `node.state.destinations`.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.modules.goal_rooms import guests, notifications, seats, service
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import make_party_id
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import NotificationTable


@destinations.revoke_stolen_links.implement
def revoke_stolen_links(tx: Transaction, env: Environment) -> None:
    """End every guest's link and emailed invitation."""
    for guest in tx.table(GoalRoomTable).list_all_guests():
        unknown_hash = env.random_bytes(len(guest.token_hash))
        tx.table(GoalRoomTable).save_guest(
            replace(guest, token_hash=unknown_hash, encrypted_token=b"", is_replacement=True)
        )


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the guests who await a new link. Removing one forgets their address, and tells nobody their link."""
    waiting = {(row.room_id, row.seat): row for row in tx.table(GoalRoomTable).list_all_guests() if not row.has_link}
    for summary in tx.table(GoalRoomTable).list_guest_summaries() if waiting else ():
        guest = waiting.get((summary.room_id, summary.seat))
        if guest is None or summary.status == "left":
            continue
        if _can_email(tx, shop, guest):
            label = Message("Guest in '{room}', who gets a new link by email", room=summary.title)
        else:
            label = Message("Guest in '{room}', to whom you must send a new link", room=summary.title)
        detail = ", ".join(filter(None, (_get_name(tx, shop, guest), guest.email)))
        key = DestinationKey("room guest", guest.token_hash.hex())
        yield Destination(key, label, detail, partial(_forget_address, guest), partial(_renew_link, guest))


def _get_name(tx: Transaction, shop: ShopFiles, guest: RoomGuestRow) -> str:
    loaded, _ = service.load_room(tx, guest.room_id)
    if loaded is None or shop.keys is None:
        return ""
    participant = loaded.room.participants.get(make_party_id(shop.keys.identity.member_id, guest.seat))
    return participant.name if participant else ""


def _can_email(tx: Transaction, shop: ShopFiles, guest: RoomGuestRow) -> bool:
    consent = tx.table(EmailSubscriptionTable).get_consent(seats.get_subscription_id(guest.room_id, guest.seat))
    has_address = bool(guest.email) and not guest.is_email_from_link
    return has_address and bool(shop.config.smtp_server) and consent in (EmailConsent.CONFIRMED, EmailConsent.PENDING)


def _renew_link(guest: RoomGuestRow, tx: Transaction, context: NodeContext) -> None:
    current = tx.table(GoalRoomTable).get_guest_by_seat(guest.room_id, guest.seat)
    if current is not None and not current.has_link:
        # An unseen notice of an earlier new link would suppress this one.
        tx.table(NotificationTable).mark_seen(guest.room_id, notifications.get_notification_scope(guest.seat))
        guests.revoke_link(tx, context, current)


def _forget_address(guest: RoomGuestRow, tx: Transaction, context: NodeContext) -> None:
    tx.table(EmailSubscriptionTable).delete(seats.get_subscription_id(guest.room_id, guest.seat))
    seats.issue_guest_token(tx, context, guest.room_id, guest.seat)
