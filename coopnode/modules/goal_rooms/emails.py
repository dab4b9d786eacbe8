"""Notifications about goal rooms, for the operator and for guests.

Notifications pass through third-party servers, so they name neither the topic nor the people and only link to the
details. The exceptions are a member's invitation and an order's confirmation, which make no sense without them.
"""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common.i18n import _, parse_locale, use_locale
from coopnode.common.money import format_money, parse_price
from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms import seats
from coopnode.modules.goal_rooms.confirmations import CONFIRMATION_EVENT, VALID_DAYS, read_code
from coopnode.modules.goal_rooms.notifications import NOTIFICATION_SCOPE, RoomNotificationKind
from coopnode.modules.goal_rooms.service import MEMBER_SEAT, load_room
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import get_party_member_id, make_party_id
from coopnode.shop.buyers.guests.email_consent import (
    CONSENT_REQUEST_EVENT,
    EmailLinkPurpose,
    identify_subscription,
    make_link_path,
)
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.notifications import guest_email
from coopnode.shop.notifications.builders import build_link_notification, get_notification_id
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.content import EmailContent, EmailLink, EmailRow, EmailSection, render_text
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
    if seat == MEMBER_SEAT:
        summary = _summarize(notice)
        details = {"kind": "room", "room": room_id.hex()}
        if notice.event_kind == RoomNotificationKind.LINK:
            summary = _("A guest's link to a goal room was revoked. Send them the new one, under Participants.")
        page_url = f"{url}/admin/rooms/{room_id.hex()}"
        return build_link_notification(context, notice, summary, page_url, details) if rooms.has_room(room_id) else None
    guest = rooms.get_guest_by_seat(room_id, seat)
    if guest is None:
        return None
    with use_locale(parse_locale(guest.language, context.config.language)):
        return _build_guest_email(tx, context, notice, guest, url)


def _summarize(notice: NotificationRow) -> str:
    return (
        "" if notice.event_kind in (CONSENT_REQUEST_EVENT, CONFIRMATION_EVENT) else describe_update(notice.event_kind)
    )


def _build_guest_email(
    tx: Transaction, context: NodeContext, notice: NotificationRow, guest: RoomGuestRow, url: str
) -> OutgoingNotification | None:
    room_id = guest.room_id
    seat = guest.seat
    if not (access_token := seats.load_guest_token(tx, context, room_id, seat)):
        return None
    if notice.event_kind == CONFIRMATION_EVENT:
        return _build_confirmation(tx, context, notice, guest, url, f"{url}/room/{access_token}")
    label = _("Open the room here (do not share this link):")
    summary = _summarize(notice)
    details = {"kind": "room", "room": room_id.hex()}
    email = build_link_notification(context, notice, summary, f"{url}/room/{access_token}", details, link_label=label)
    subscription_id = seats.get_subscription_id(room_id, seat)
    tag = seats.get_invitation_tag(guest)
    addressed = guest_email.address_to_guest(tx, context, email, subscription_id, guest.email, url, tag)
    if (
        addressed
        and notice.event_kind == CONSENT_REQUEST_EVENT
        and (content := _write_invitation(tx, context, guest, url))
    ):
        return replace(addressed, subject=content.title, content=content, body=_build_body(notice, content))
    return addressed


def _build_body(notice: NotificationRow, content: EmailContent) -> Json:
    return {"text": render_text(content), "event": notice.event_kind}


def _write_invitation(tx: Transaction, context: NodeContext, guest: RoomGuestRow, url: str) -> EmailContent | None:
    """Return this member's invitation, or None if someone else has brought the guest in.

    It quotes only a goal that the member has approved. Otherwise a stranger could have this site mail any text.
    """
    loaded = load_room(tx, guest.room_id)[0]
    member = make_party_id(context.member_id)
    invitee = (
        None if loaded is None else loaded.room.get_active_participant(make_party_id(context.member_id, guest.seat))
    )
    if loaded is None or invitee is None or loaded.entries[invitee.join_entry_id].entry.author != member:
        return None
    room = loaded.room
    name = CatalogReader(tx, context).get_member_name(context.member_id)
    goals = [proposal.terms["goal"] for proposal in room.proposals.values() if member in proposal.agreed]
    subscription = identify_subscription(context, seats.get_subscription_id(guest.room_id, guest.seat), guest.email)
    path = make_link_path(context, EmailLinkPurpose.CONFIRM, subscription, seats.get_invitation_tag(guest))
    link = f"{url}{path}?invitation=1"
    sections = [
        EmailSection(
            lines=[_("{name} has set up a private page to plan this with you:", name=name)],
            quote=goals[-1] if goals else room.title,
        ),
        EmailSection(
            lines=[_("There you can follow the goal, the plan and the offers. You need no account.")],
            button=EmailLink(_("Open invitation"), link),
        ),
    ]
    return EmailContent(_("{name} invites you: {title}", name=name, title=room.title), sections)


def _build_confirmation(
    tx: Transaction, context: NodeContext, notice: NotificationRow, guest: RoomGuestRow, url: str, room_url: str
) -> OutgoingNotification | None:
    fields = read_code(context, guest, notice.event_id)
    loaded = load_room(tx, guest.room_id)[0]
    if fields is None or loaded is None or (item := loaded.room.items.get(bytes.fromhex(fields["key"]))) is None:
        return None
    seller = CatalogReader(tx, context).get_member_name(get_party_member_id(item.author))
    amount, currency = fields["total"].split()
    total_minor = parse_price(amount, currency, decimal=".")
    section = EmailSection(
        lines=[
            _("Nothing is ordered until you confirm. The link works for {days} days.", days=VALID_DAYS),
            _("Do not forward this email."),
        ],
        totals=[EmailRow(_("Total"), format_money(total_minor, currency), is_total=True)],
        button=EmailLink(_("Review and confirm"), f"{room_url}?tab=offers&confirmation={notice.event_id}"),
    )
    content = EmailContent(_("Confirm your order from {name}", name=seller), [section])
    email = OutgoingNotification(
        get_notification_id(notice), _build_body(notice, content), content.title, content=content
    )
    return guest_email.address_with_stop_link(context, email, fields["email"], url, EmailPurpose.ORDER, notice.sender)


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
