"""Order notifications for the node's operator and for guest buyers.

Notifications pass through third-party servers, so they name neither the products nor the buyer and only link to the
order. The exception is a guest's order confirmation. Goal room notifications are built in a separate module.
"""

from __future__ import annotations

from coopnode.catalog.queries import CatalogReader
from coopnode.common import i18n
from coopnode.common.i18n import _
from coopnode.core.context import NodeContext
from coopnode.modules.goal_rooms import emails as goal_rooms
from coopnode.modules.standing_orders import emails as standing_orders
from coopnode.modules.standing_orders.models import NOTIFICATION_SIDE as STANDING_ORDER_SIDE
from coopnode.modules.storefronts import licenses
from coopnode.modules.trade_accounts import emails as trade_accounts
from coopnode.modules.trade_accounts.notifications import CUSTOMER_SCOPE, SELLER_SCOPE
from coopnode.node.notifications import guest_email, moderation, order_confirmation, withdrawals
from coopnode.node.notifications.channels import OutgoingNotification
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.sales.guests import email_limits
from coopnode.sales.guests.email_consent import CONSENT_REQUEST_EVENT
from coopnode.sales.guests.email_limits import EmailTopic
from coopnode.sales.legal.withdrawals import LINK_EVENT, RECEIPT_EVENT_PREFIX
from coopnode.sales.orders import descriptions as order_descriptions
from coopnode.sales.orders import loading as order_loading
from coopnode.sales.orders import notifications as order_notifications
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import NotificationRow
from coopnode.storage.tables.orders import GUEST_SIDE, OrderRow

_FIRST_EMAIL_EVENTS = (CONSENT_REQUEST_EVENT, order_notifications.CHECKOUT_EVENT)
_OPEN_STATUSES = (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED)


def build_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build a notification about an order, goal room, report or license. Returns None if it no longer applies."""
    if goal_rooms.is_room_or_rfq_notice(notice):
        notification = goal_rooms.build_notification(tx, context, notice, url)
    elif notice.side in moderation.REPORT_SCOPES:
        notification = moderation.build_report_notification(tx, context, notice, url)
    elif notice.event_kind.startswith(RECEIPT_EVENT_PREFIX):
        notification = withdrawals.build_receipt(tx, context, notice, url)
    elif notice.event_kind == LINK_EVENT:
        notification = withdrawals.build_link_email(tx, context, notice, url)
    elif notice.side in (SELLER_SCOPE, CUSTOMER_SCOPE):
        notification = trade_accounts.build_notification(tx, context, notice, url)
    elif notice.side == STANDING_ORDER_SIDE:
        notification = standing_orders.build_notification(tx, context, notice, url)
    elif notice.side == email_limits.NOTIFICATION_SCOPE:
        notification = _build_limit_notification(notice, url)
    elif notice.side == licenses.LICENSE_NOTIFICATION_SIDE:
        notification = _build_license_notification(context, notice, url)
    elif (order_row := tx.orders.get(notice.thread_id, notice.side)) is None:
        notification = None
    elif notice.side == GUEST_SIDE:
        notification = _build_guest_email(tx, context, notice, order_row, CatalogReader(tx, context), url)
    else:
        notification = _build_order_notification(context, notice, order_row, CatalogReader(tx, context), url)
    return notification


def _build_order_notification(
    context: NodeContext, notice: NotificationRow, order_row: OrderRow, catalog: CatalogReader, url: str
) -> OutgoingNotification:
    """Build an order notification for the operator."""
    membership, summary = context.require_membership(), _summarize(notice, order_row, catalog)
    page_url = f"{url}/admin/orders/{notice.thread_id.hex()}?side={notice.side}"
    body = {
        "id": _get_notification_id(notice),
        "kind": "order",
        "text": f"{summary}\n\n{_('View details in your dashboard:')} {page_url}",
        "coop": membership.roster.name,
        "coop_id": membership.coop_id.hex(),
        "member": context.member_id.hex(),
        "order": notice.thread_id.hex(),
        "number": order_row.number,
        "side": notice.side,
        "event": notice.event_kind,
        "at_ms": notice.at_ms,
    }
    return OutgoingNotification(_get_notification_id(notice), body, summary)


def is_waiting_for_sellers(tx: Transaction, context: NodeContext, notice: NotificationRow) -> bool:
    """Return whether a checkout's first email should wait for an answer that is about to arrive."""
    return (
        notice.event_kind in _FIRST_EMAIL_EVENTS
        and context.env.now_ms() < notice.at_ms + order_notifications.FIRST_EMAIL_WAIT_MS
        and (order_row := tx.orders.get(notice.thread_id, notice.side)) is not None
        and any(row.status in _OPEN_STATUSES for row in tx.orders.list_by_cart(order_row.cart_id or b""))
    )


def _build_guest_email(
    tx: Transaction,
    context: NodeContext,
    notice: NotificationRow,
    order_row: OrderRow,
    catalog: CatalogReader,
    url: str,
) -> OutgoingNotification | None:
    """Build an order confirmation or update. Returns None for a guest who may not be emailed."""
    customer, language = order_loading.load_guest_contact(MessageBox(tx, context), notice.thread_id)
    checkout_id, is_verified = order_row.cart_id or b"", notice.event_kind != CONSENT_REQUEST_EVENT
    rows = tx.orders.list_by_cart(checkout_id) if notice.event_kind in _FIRST_EMAIL_EVENTS else [order_row]
    is_confirmation = bool(rows) and notice.event_kind in (*_FIRST_EMAIL_EVENTS, OrderEventKind.ACCEPT)
    with i18n.use_locale(i18n.find_supported_locale([language.partition("-")[0].lower()]) or i18n.ENGLISH):
        if is_confirmation:
            content = order_confirmation.build_confirmation(tx, context, rows, is_verified=is_verified)
        elif rows:
            summary = _summarize(notice, order_row, catalog)
            content = order_confirmation.OrderEmail(summary, summary)
        else:
            return None
        text, access_token = content.text, order_notifications.get_access_token(tx, context, checkout_id)
        if is_verified and access_token:
            text += f"\n\n{_('Track your order here (do not share this link):')} {url}/order/{access_token}"
        body = {"text": text, "event": notice.event_kind}
        email = OutgoingNotification(
            _get_notification_id(notice), body, content.subject, attachments=content.attachments
        )
        return guest_email.address_to_guest(
            tx, context, email, checkout_id, customer.email, url, is_confirmation=is_confirmation, sender=notice.sender
        )


def _summarize(notice: NotificationRow, order_row: OrderRow, catalog: CatalogReader) -> str:
    side, name = order_notifications.get_order_side(notice.side), catalog.get_member_name(order_row.member_id)
    return order_descriptions.format_notification(notice.event_kind, side, number=order_row.number, name=name)


def _get_notification_id(notice: NotificationRow) -> str:
    return f"{notice.notification_id}.{notice.thread_id.hex()}"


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
        EmailTopic.TRADE_ACCOUNTS: (_("Many trade accounts have changed."), "customers"),
        EmailTopic.MEMBER_MESSAGES: (_("One member has sent many messages and requests."), "orders"),
    }[EmailTopic(notice.event_kind)]
    advice = _("You will get no more emails of this kind for up to an hour.")
    text = f"{subject} {advice}\n\n{_('View details in your dashboard:')} {url}/admin/{page}"
    return OutgoingNotification(f"{notice.notification_id}.limit", {"text": text}, subject)
