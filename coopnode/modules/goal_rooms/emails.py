"""Notifications about goal rooms, for the operator and for guests.

Notifications pass through third-party servers, so they name neither the topic nor the people and only link to the
details.
"""

from __future__ import annotations

from coopnode.common.i18n import _
from coopnode.modules.goal_rooms import seats
from coopnode.modules.goal_rooms.notifications import NOTIFICATION_SCOPE, RoomNotificationKind
from coopnode.modules.goal_rooms.service import MEMBER_SEAT
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests.email_consent import CONSENT_REQUEST_EVENT
from coopnode.shop.notifications import guest_email
from coopnode.shop.notifications.builders import build_link_notification
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import NotificationRow


def build_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the notification for a goal room update.

    Returns None if the guest it is for has lost access or may not be emailed, or the room was deleted.
    """
    rooms = tx.table(GoalRoomTable)
    room_id = notice.thread_id
    seat = int(notice.side.removeprefix(NOTIFICATION_SCOPE) or MEMBER_SEAT)
    summary = "" if notice.event_kind == CONSENT_REQUEST_EVENT else describe_update(notice.event_kind)
    details = {"kind": "room", "room": room_id.hex()}
    if seat == MEMBER_SEAT:
        page_url = f"{url}/admin/rooms/{room_id.hex()}"
        return build_link_notification(context, notice, summary, page_url, details) if rooms.has_room(room_id) else None
    guest = rooms.get_guest_by_seat(room_id, seat)
    if guest is None or not (access_token := seats.load_guest_token(tx, context, room_id, seat)):
        return None
    label = _("Open the room here (do not share this link):")
    email = build_link_notification(context, notice, summary, f"{url}/room/{access_token}", details, link_label=label)
    subscription_id = seats.get_subscription_id(room_id, seat)
    return guest_email.address_to_guest(tx, context, email, subscription_id, guest.email, url)


def describe_update(kind: str) -> str:
    """Return a one-sentence summary of new activity in a goal room."""
    return {
        RoomNotificationKind.INVITED: _("You have been invited to a goal room."),
        RoomNotificationKind.REMOVED: _("You have been removed from a goal room."),
        RoomNotificationKind.PROPOSED: _("A goal and its metrics are waiting for your approval."),
        RoomNotificationKind.APPROVED: _("Everyone has approved a goal and its metrics."),
        RoomNotificationKind.COMMITMENT: _("A commitment has been assigned to you. Please accept or decline it."),
        RoomNotificationKind.TASK: _("You have a new task in a goal room."),
        RoomNotificationKind.OFFER: _("An offer was made or updated in a goal room."),
        RoomNotificationKind.FILE: _("There is a new file in a goal room."),
        RoomNotificationKind.HANDOVER: _("A customer has been handed over to you. Please acknowledge it."),
        RoomNotificationKind.ACKNOWLEDGED: _("A hand-over was acknowledged in a goal room."),
        RoomNotificationKind.COMMENTED: _("There is a new message in a goal room."),
        RoomNotificationKind.CLOSED: _("The buyer has closed a goal and recorded its result."),
        RoomNotificationKind.TESTIMONIAL: _("A buyer has written a testimonial for you."),
        RoomNotificationKind.DUE: _("One of your items in a goal room is due within a day."),
        RoomNotificationKind.LINK: _("You have a new private link to your goal room. The old link no longer works."),
    }[RoomNotificationKind(kind)]
