"""Notifications about goal rooms and RFQ responses, for the operator and for guests.

Notifications pass through third-party servers, so they name neither the topic nor the people and only link to the
details.
"""

from __future__ import annotations

from coopnode.common.i18n import _
from coopnode.core.context import NodeContext
from coopnode.modules.goal_rooms import guest_links
from coopnode.modules.goal_rooms import notifications as room_notifications
from coopnode.modules.goal_rooms.notifications import RoomNotificationKind
from coopnode.modules.goal_rooms.service import MEMBER_SEAT
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.modules.rfqs import responses as rfq_responses
from coopnode.modules.rfqs.tables import RfqResponseTable
from coopnode.node.notifications import guest_email
from coopnode.node.notifications.channels import OutgoingNotification
from coopnode.sales.guests.email_consent import CONSENT_REQUEST_EVENT
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import NotificationRow


def is_room_or_rfq_notice(notice: NotificationRow) -> bool:
    """Return whether a pending notification is about a goal room or an RFQ response rather than an order."""
    return notice.side == rfq_responses.NOTIFICATION_SCOPE or notice.side.startswith(
        room_notifications.NOTIFICATION_SCOPE
    )


def build_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the notification for a goal room update or an RFQ response.

    Returns None if the guest it is for has lost access or may not be emailed, or the room was deleted.
    """
    if notice.side == rfq_responses.NOTIFICATION_SCOPE:
        return _build_rfq_notification(tx, context, notice, url)
    membership, seat = (
        context.require_membership(),
        int(notice.side.removeprefix(room_notifications.NOTIFICATION_SCOPE) or MEMBER_SEAT),
    )
    recipient, page_url, link_label = (
        "",
        f"{url}/admin/rooms/{notice.thread_id.hex()}",
        _("View details in your dashboard:"),
    )
    if seat != MEMBER_SEAT:
        guest = next(
            (
                candidate
                for candidate in tx.table(GoalRoomTable).list_guests(notice.thread_id)
                if candidate.seat == seat
            ),
            None,
        )
        access_token = "" if guest is None else guest_links.decrypt_guest_token(context, guest)
        if guest is None or not access_token:
            return None
        recipient, page_url = guest.email, f"{url}/room/{access_token}"
        link_label = _("Open the room here (do not share this link):")
    elif not tx.table(GoalRoomTable).has_room(notice.thread_id):
        return None
    notification_id = f"{notice.notification_id}.{notice.thread_id.hex()}"
    summary = "" if notice.event_kind == CONSENT_REQUEST_EVENT else describe_update(notice.event_kind)
    body = {
        "id": notification_id,
        "kind": "room",
        "text": f"{summary}\n\n{link_label} {page_url}",
        "coop": membership.roster.name,
        "coop_id": membership.coop_id.hex(),
        "member": context.member_id.hex(),
        "room": notice.thread_id.hex(),
        "event": notice.event_kind,
        "at_ms": notice.at_ms,
    }
    notification = OutgoingNotification(notification_id, body, summary)
    if seat == MEMBER_SEAT:
        return notification
    subscription_id = guest_links.get_subscription_id(notice.thread_id, seat)
    return guest_email.address_to_guest(tx, context, notification, subscription_id, recipient, url)


def _build_rfq_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the notification for an RFQ response. Returns None if the response was deleted."""
    membership, response = context.require_membership(), tx.table(RfqResponseTable).get(notice.thread_id)
    if response is None:
        return None
    notification_id = f"{notice.notification_id}.{notice.thread_id.hex()}"
    summary = _("You have a new response to your request.")
    body = {
        "id": notification_id,
        "kind": "rfq",
        "text": f"{summary}\n\n{_('View details in your dashboard:')} {url}/admin/rfqs",
        "coop": membership.roster.name,
        "coop_id": membership.coop_id.hex(),
        "member": context.member_id.hex(),
        "response": notice.thread_id.hex(),
        "event": notice.event_kind,
        "at_ms": notice.at_ms,
    }
    return OutgoingNotification(notification_id, body, summary)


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
