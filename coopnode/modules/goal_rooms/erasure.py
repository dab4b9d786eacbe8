"""Erasure of guests' data in goal rooms, on request or after the retention period.

A room whose buyer is a guest is deleted on every node holding it. A guest who was only invited loses their link and
email address; their entries are part of another buyer's signed history and remain. See protocol/spec/goal-rooms.md,
section 5.4.
"""

from __future__ import annotations

from coopnode.modules.goal_rooms import notifications, seats, service, testimonial_operations
from coopnode.modules.goal_rooms.service import LoadedRoom
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.goal_rooms.changes import ChangeKind
from coopnode.protocol.goal_rooms.entry import ROOM_ENTRY_KIND
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party, make_party_id, make_thread_id
from coopnode.shop.buyers.guests import retention
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import NotificationTable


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
    _delete_guest(mailbox.tx, room_id, seat)


def erase_expired_guests(mailbox: MessageBox) -> None:
    """Erase the guests whose room ended or fell idle longer ago than the retention period, unless a reminder is set."""
    if mailbox.can_send:
        for guest in mailbox.tx.table(GoalRoomTable).list_expired_guests(*retention.get_cutoffs_ms(mailbox.context)):
            erase_guest(mailbox, guest.room_id, guest.seat)


def apply_erasure_request(tx: Transaction, context: NodeContext, room_id: bytes) -> None:
    """Delete this node's copy of a room if its buyer is a guest whose host has asked for that."""
    requesters = tx.table(GoalRoomTable).list_erasure_requesters(room_id)
    loaded = service.load_room(tx, room_id)[0] if requesters else None
    if loaded is None:
        return  # The request waits for the first entry, which names the buyer.
    if is_guest_party(loaded.room.buyer) and get_party_member_id(loaded.room.buyer) in requesters:
        _delete_copy(tx, context, loaded)


def _erase_everywhere(mailbox: MessageBox, loaded: LoadedRoom) -> None:
    room_id = loaded.room_id
    own_id = mailbox.context.member_id
    holders = set(mailbox.tx.table(GoalRoomTable).list_holders(room_id))
    holders.update(map(get_party_member_id, loaded.room.participants))
    _delete_copy(mailbox.tx, mailbox.context, loaded)
    for member_id in sorted(holders - {own_id}):
        # The request needs a thread of its own, because the room's other threads have just been deleted.
        thread_id = make_thread_id(ROOM_ENTRY_KIND, own_id, member_id, room_id + b"erase")
        body = {"room": room_id, "erase": True}
        mailbox.send(ROOM_ENTRY_KIND, body, thread_id=thread_id, to=[make_party_id(member_id)])


def _delete_copy(tx: Transaction, context: NodeContext, loaded: LoadedRoom) -> None:
    room_id = loaded.room_id
    testimonial_operations.archive_testimonials(tx, context, loaded)
    for guest in tx.table(GoalRoomTable).list_guests(room_id):
        _delete_guest(tx, room_id, guest.seat)
    tx.table(NotificationTable).delete_for_order(room_id, notifications.NOTIFICATION_SCOPE)
    for thread_id in tx.table(GoalRoomTable).list_threads(room_id):
        tx.messages.delete_thread(thread_id)
    tx.table(GoalRoomTable).erase_room(room_id)


def _delete_guest(tx: Transaction, room_id: bytes, seat: int) -> None:
    tx.table(GoalRoomTable).delete_guest(room_id, seat)
    tx.table(NotificationTable).delete_for_order(room_id, notifications.get_notification_scope(seat))
    tx.table(EmailSubscriptionTable).delete(seats.get_subscription_id(room_id, seat))
