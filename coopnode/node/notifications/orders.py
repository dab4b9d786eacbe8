"""Order notifications for the node's operator and for guest buyers.

Notifications pass through third-party servers, so they name neither the products nor the buyer and only link to the
order. Goal room notifications are built in a separate module.
"""

from __future__ import annotations

from coopnode.catalog.queries import CatalogReader
from coopnode.common import i18n
from coopnode.common.i18n import _
from coopnode.core.context import NodeContext
from coopnode.node.notifications import goal_rooms, guest_email, moderation, withdrawals
from coopnode.node.notifications.channels import OutgoingNotification
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.governance.charter import DAY_MS
from coopnode.sales.guests import email_limits
from coopnode.sales.guests.email_consent import CONSENT_REQUEST_EVENT
from coopnode.sales.guests.email_limits import EmailTopic
from coopnode.sales.legal.withdrawals import RECEIPT_EVENT_PREFIX
from coopnode.sales.orders import descriptions as order_descriptions
from coopnode.sales.orders import loading as order_loading
from coopnode.sales.orders import notifications as order_notifications
from coopnode.sales.storefronts import licenses
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import DeliveryChannel, NotificationRow
from coopnode.storage.tables.orders import GUEST_SIDE, OrderRow

MAX_NOTIFICATION_AGE_MS = 7 * DAY_MS
"""Undelivered notifications older than this are dropped."""


def get_due_notifications(
    tx: Transaction, context: NodeContext, url: str, channel: DeliveryChannel
) -> list[OutgoingNotification]:
    """Return the notifications about orders, goal rooms, reports and licenses not yet sent on this channel."""
    if context.membership is None:
        return []
    catalog = CatalogReader(tx, context)
    notifications = []
    for notice in tx.notifications.list_undelivered(channel, context.env.now_ms() - MAX_NOTIFICATION_AGE_MS):
        if goal_rooms.is_room_or_rfq_notice(notice):
            notification = goal_rooms.build_notification(tx, context, notice, url)
        elif notice.side in moderation.REPORT_SCOPES:
            notification = moderation.build_report_notification(tx, context, notice, url)
        elif notice.event_kind.startswith(RECEIPT_EVENT_PREFIX):
            notification = withdrawals.build_receipt(tx, context, notice, url)
        elif notice.side == email_limits.NOTIFICATION_SCOPE:
            notification = _build_limit_notification(notice, url)
        elif notice.side == licenses.LICENSE_NOTIFICATION_SIDE:
            notification = _build_license_notification(context, notice, url)
        else:
            order_row = tx.orders.get(notice.thread_id, notice.side)
            notification = (
                None if order_row is None else _build_order_notification(tx, context, notice, order_row, catalog, url)
            )
        # If left in the queue, obsolete notifications would fill every batch and hold up newer ones.
        notifications.append(
            notification or OutgoingNotification(str(notice.notification_id), {}, "", is_obsolete=True)
        )
    return notifications


def mark_sent(tx: Transaction, _: NodeContext, notification_id: str, channel: DeliveryChannel) -> None:
    """Record that a notification was delivered."""
    tx.notifications.mark_delivered(int(notification_id.partition(".")[0]), channel)


def _build_order_notification(
    tx: Transaction,
    context: NodeContext,
    notice: NotificationRow,
    order_row: OrderRow,
    catalog: CatalogReader,
    url: str,
) -> OutgoingNotification | None:
    """Build an order notification. Returns None for a guest who may not be emailed."""
    membership = context.require_membership()
    recipient, page_url, language = (
        "",
        f"{url}/admin/orders/{notice.thread_id.hex()}?side={notice.side}",
        i18n.get_locale(),
    )
    if notice.side == GUEST_SIDE:
        recipient, language = order_loading.load_guest_contact(MessageBox(tx, context), notice.thread_id)
        language = i18n.find_supported_locale([language.partition("-")[0].lower()]) or i18n.ENGLISH
        access_token = order_notifications.get_access_token(tx, context, order_row.cart_id)
        page_url = f"{url}/order/{access_token}" if access_token else ""
    with i18n.use_locale(language):
        summary = (
            ""
            if notice.event_kind == CONSENT_REQUEST_EVENT
            else order_descriptions.format_notification(
                notice.event_kind,
                order_notifications.get_order_side(notice.side),
                number=order_row.number,
                name=catalog.get_member_name(order_row.member_id),
            )
        )
        link_label = (
            _("Track your order here (do not share this link):") if recipient else _("View details in your dashboard:")
        )
    notification_id = f"{notice.notification_id}.{notice.thread_id.hex()}"
    body = {
        "id": notification_id,
        "kind": "order",
        "text": f"{summary}\n\n{link_label} {page_url}" if page_url else summary,
        "coop": membership.roster.name,
        "coop_id": membership.coop_id.hex(),
        "member": context.member_id.hex(),
        "order": notice.thread_id.hex(),
        "number": order_row.number,
        "side": notice.side,
        "event": notice.event_kind,
        "at_ms": notice.at_ms,
    }
    notification = OutgoingNotification(notification_id, body, summary)
    if notice.side != GUEST_SIDE:
        return notification
    with i18n.use_locale(language):
        return guest_email.address_to_guest(tx, context, notification, order_row.cart_id or b"", recipient, url)


def _build_license_notification(context: NodeContext, notice: NotificationRow, url: str) -> OutgoingNotification:
    """Build the notification for a storefront license request or its rejection."""
    membership = context.require_membership()
    summary = {
        licenses.REQUESTED: _("A member has asked to list your products in their storefront."),
        licenses.REJECTED: _("A member has declined your request to list their products."),
    }[notice.event_kind]
    body = {
        "id": f"{notice.notification_id}.{notice.thread_id.hex()}",
        "kind": "license",
        "text": f"{summary}\n\n{_('View details in your dashboard:')} {url}/admin/storefronts",
        "coop": membership.roster.name,
        "coop_id": membership.coop_id.hex(),
        "member": context.member_id.hex(),
        "event": notice.event_kind,
        "at_ms": notice.at_ms,
    }
    return OutgoingNotification(str(body["id"]), body, summary)


def _build_limit_notification(notice: NotificationRow, url: str) -> OutgoingNotification:
    """Build the email that says that further emails on a topic are suppressed."""
    subject, page = {
        EmailTopic.ROOMS: (_("There is a lot of activity in your goal rooms."), "rooms"),
        EmailTopic.REPORTS: (_("Many listings have been reported on your site."), "moderation"),
        EmailTopic.ORDER_MESSAGES: (_("Guests have sent many messages about their orders."), "orders"),
        EmailTopic.ORDER_UPDATES: (_("Many of your orders have changed."), "orders"),
    }[EmailTopic(notice.event_kind)]
    advice = _("You will get no more emails of this kind for up to an hour.")
    text = f"{subject} {advice}\n\n{_('View details in your dashboard:')} {url}/admin/{page}"
    return OutgoingNotification(f"{notice.notification_id}.limit", {"text": text}, subject)
