"""Order notifications for the node's operator and for guest buyers.

A webhook may end in a chat room, so it names neither the products nor the buyer. See `order_emails` for email.
"""

from __future__ import annotations

from string import digits

from msgspec.structs import replace

from coopnode.common import i18n
from coopnode.common.email_addresses import normalize_email
from coopnode.common.i18n import _
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests import email_limits
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.email_consent import CONSENT_REQUEST_EVENT
from coopnode.shop.buyers.guests.email_limits import EmailTopic
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.invoices.emails import BILLING_EVENTS, iter_attachments
from coopnode.shop.legal.withdrawals import LINK_EVENT, RECEIPT_EVENT_PREFIX
from coopnode.shop.moderation import notifications as moderation
from coopnode.shop.notifications import guest_email, order_emails, withdrawals
from coopnode.shop.notifications.builders import (
    NOTIFICATION_BUILDERS,
    build_link_notification,
    get_notification_id,
    load_brand,
)
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.content import EmailSection, render_text
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import REMOTE_GUEST_SCOPE, NotificationRow
from coopnode.shop.orders import descriptions as order_descriptions
from coopnode.shop.orders import emailed_tokens
from coopnode.shop.orders import loading as order_loading
from coopnode.shop.orders import notifications as order_notifications
from coopnode.shop.orders.email_status import has_unapplied_correction, is_stopped_by_site
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow, OrderTable

_FIRST_EMAIL_EVENTS = (CONSENT_REQUEST_EVENT, order_notifications.CHECKOUT_EVENT)
"""Release 0.3 queued a confirmation as a request for consent."""
_JOINT_EVENTS = (order_descriptions.JOINT_PAYMENT_EVENT, order_descriptions.JOINT_REFUND_EVENT)
_OPEN_STATUSES = (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED)


def build_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build a notification about an order, a report or a module's topic. Returns None if it no longer applies."""
    if build := NOTIFICATION_BUILDERS.find(notice.side.rstrip(digits)):
        notification = build(tx, context, notice, url)
    elif notice.side in moderation.REPORT_SCOPES:
        notification = moderation.build_report_notification(tx, context, notice, url)
    elif notice.event_kind.startswith(RECEIPT_EVENT_PREFIX):
        notification = withdrawals.build_receipt(tx, context, notice, url)
    elif notice.event_kind == LINK_EVENT:
        notification = withdrawals.build_link_email(tx, context, notice, url)
    elif notice.side == email_limits.NOTIFICATION_SCOPE:
        notification = _build_limit_notification(notice, url)
    elif notice.side == REMOTE_GUEST_SCOPE:
        notification = _build_remote_guest_email(tx, context, notice, url)
    elif (order_row := tx.table(OrderTable).get(notice.thread_id, notice.side)) is None:
        notification = None
    elif notice.side == GUEST_SIDE:
        notification = _build_guest_email(tx, context, notice, order_row, url)
    elif notice.event_kind == OrderEventKind.PLACE_ORDER and order_row.status == OrderStatus.REJECTED:
        notification = None  # It waits for nobody, and a blocked buyer could go on filling the inbox.
    else:
        order_id = notice.thread_id.hex()
        details = {"kind": "order", "order": order_id, "number": order_row.number, "side": notice.side}
        page_url = f"{url}/admin/orders/{order_id}?side={notice.side}"
        summary = _summarize(notice, order_row, CatalogReader(tx, context))
        email = order_emails.build_update(tx, context, order_row, notice, summary, page_url)
        notification = build_link_notification(context, notice, summary, page_url, details)
        notification = replace(notification, subject=email.subject, content=email.content)
    return notification


def is_waiting_for_sellers(tx: Transaction, context: NodeContext, notice: NotificationRow) -> bool:
    """Return whether a checkout's first email waits for an answer that is about to arrive, or an update for it."""
    if notice.side != GUEST_SIDE or (order_row := tx.table(OrderTable).get(notice.thread_id, notice.side)) is None:
        return False
    if notice.event_id:
        first = order_notifications.find_first_email(tx, order_row.cart_id)
        return first is not None and first.cause is None
    return (
        notice.event_kind in _FIRST_EMAIL_EVENTS
        and context.env.now_ms() < notice.at_ms + order_notifications.FIRST_EMAIL_WAIT_MS
        and any(row.status in _OPEN_STATUSES for row in tx.table(OrderTable).list_by_cart(order_row.cart_id or b""))
    )


def _build_guest_email(
    tx: Transaction, context: NodeContext, notice: NotificationRow, order_row: OrderRow, url: str
) -> OutgoingNotification | None:
    """Build an order confirmation or update. Returns None for a guest who may not be emailed."""
    customer, language = order_loading.load_guest_contact(tx, context, notice.thread_id)
    checkout_id = order_row.cart_id or b""
    if not customer.email or not tx.table(EmailSubscriptionTable).is_active(checkout_id):
        return None
    is_verified = tx.table(EmailSubscriptionTable).get_consent(checkout_id) is EmailConsent.CONFIRMED
    kind, _space, legacy_event_id = notice.event_kind.partition(" ")  # as queued by 0.3
    if kind in _FIRST_EMAIL_EVENTS:
        rows = tx.table(OrderTable).list_by_cart(checkout_id)
        purpose = EmailPurpose.ORDER
        sender = notice.sender
    elif kind in order_descriptions.RECEIPT_EVENTS.values():
        rows = [order_row]
        purpose = EmailPurpose.ORDER_RECEIPT
        sender = notice.sender
    elif kind in _JOINT_EVENTS:
        rows = [order_row]
        purpose = EmailPurpose.ORDER_UPDATE
        sender = context.member_id.hex()
    else:
        rows = [order_row]
        purpose = EmailPurpose.ORDER_UPDATE
        sender = order_row.member_id.hex()
    rows = [row for row in rows if not has_unapplied_correction(tx, context, load_order(tx, row.thread_id))]
    if not rows:
        return None
    access_token = emailed_tokens.make_token(tx, context, rows[0])
    page_url = access_token and f"{url}/order/{access_token}"
    billing_event_id = (notice.event_id or legacy_event_id) if kind in BILLING_EVENTS else ""
    purchase = guest_hooks.find_business_checkout.run_until_result(tx, checkout_id)
    can_accept = purchase is None or purchase.can_accept_change(tx, context, customer.email)
    with_collective = purchase is None or purchase.can_view_collective_invoices(tx, customer.email)
    with i18n.use_locale(i18n.parse_locale(language, context.config.language)):
        if kind in _JOINT_EVENTS:
            email = order_emails.build_joint_update(tx, context, order_row, notice, page_url)
        elif kind in (*_FIRST_EMAIL_EVENTS, OrderEventKind.ACCEPT):
            email = order_emails.build_confirmation(
                tx, context, rows, page_url, is_verified=is_verified, can_accept=can_accept
            )
        else:
            summary = _summarize(notice, order_row, CatalogReader(tx, context))
            email = order_emails.build_update(
                tx,
                context,
                order_row,
                notice,
                summary,
                page_url,
                can_accept=can_accept,
                with_collective=with_collective,
            )
        if email is None:
            return None
        is_from_seller = len(rows) == 1 and kind not in _JOINT_EVENTS
        files = iter_attachments(
            MessageBox(tx, context), notice.thread_id, billing_event_id, with_collective=with_collective
        )
        notification = OutgoingNotification(
            get_notification_id(notice),
            {"text": render_text(email.content), "event": kind},
            email.subject,
            attachments=email.attachments,
            files=tuple(files),
            content=email.content,
            brand=load_brand(tx, context, rows[0].member_id, url) if is_from_seller else None,
        )
    quota = None if is_verified else purpose
    return guest_email.address_with_stop_link(
        context, notification, customer.email, url, quota, sender, subscription_id=checkout_id
    )


def _build_remote_guest_email(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the email that the guest's site would send, except for the link that only that site knows.

    The address is only the site's word, so the email counts toward the site's quotas.
    """
    if (sale := tx.table(OrderTable).get(notice.thread_id, OrderSide.SELLER)) is None:
        return None
    order = load_order(tx, notice.thread_id)
    address = normalize_email(order_loading.load_customer_details(tx, order).email)
    if not address or is_stopped_by_site(order):
        return None
    purchase = replace(sale, side=GUEST_SIDE, member_id=context.member_id)
    catalog = CatalogReader(tx, context)
    kind = notice.event_kind
    with i18n.use_locale(i18n.parse_locale((order.request or {}).get("language", ""), context.config.language)):
        if kind == OrderEventKind.ACCEPT:
            email = order_emails.build_confirmation(tx, context, [purchase], "", is_verified=False)
        else:
            email = order_emails.build_update(tx, context, purchase, notice, _summarize(notice, purchase, catalog), "")
        advice = _(
            "You ordered on the site of {name}. To answer or make changes, open your order page there or contact us.",
            name=catalog.get_member_name(sale.member_id),
        )
        content = replace(email.content, sections=[*email.content.sections, EmailSection(lines=[advice])])
        billing_event_id = notice.event_id if kind in BILLING_EVENTS else ""
        notification = OutgoingNotification(
            get_notification_id(notice),
            {"text": render_text(content), "event": kind},
            email.subject,
            attachments=email.attachments,
            files=tuple(iter_attachments(MessageBox(tx, context), notice.thread_id, billing_event_id)),
            content=content,
        )
    # Only an accepted order has a confirmation whose smaller quota holds its updates back.
    is_update = bool(order.number) and kind != OrderEventKind.ACCEPT
    purpose = EmailPurpose.ORDER_UPDATE if is_update else EmailPurpose.ORDER
    return guest_email.address_with_stop_link(context, notification, address, url, purpose, sale.member_id.hex())


def _summarize(notice: NotificationRow, order_row: OrderRow, catalog: CatalogReader) -> str:
    side = order_notifications.get_order_side(order_row.side)
    name = catalog.get_member_name(order_row.member_id)
    kind = notice.event_kind.partition(" ")[0]
    return order_descriptions.format_notification(kind, side, number=order_row.number, name=name)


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
