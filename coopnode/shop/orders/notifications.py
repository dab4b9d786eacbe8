"""Decide which order events trigger notifications, and on which channels.

Notifications are queued here and sent elsewhere. To avoid duplicates, each order tracks how many events were already
handled.
"""

from __future__ import annotations

from datetime import UTC, date, datetime, time

from coopnode.common.email_addresses import normalize_email
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.protocol.messaging.messages import DirectMessage, is_guest_party
from coopnode.protocol.orders.collecting import is_via_collector
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests import email_consent, email_quotas, expiry
from coopnode.shop.buyers.guests.email_limits import EmailTopic, limit_email
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices import emails as invoice_emails
from coopnode.shop.invoices.settings import load_confirmed_settings
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import REMOTE_GUEST_SCOPE, DeliveryChannel, NotificationTable
from coopnode.shop.orders import email_status, uncollected
from coopnode.shop.orders.descriptions import (
    COLLECTOR_REFUND_EVENT,
    EXPIRY_EVENT,
    NOTIFIABLE_EVENTS,
    PROPOSAL_EVENT,
    UNANSWERED_EVENT,
    UNCONFIRMED_EVENT,
)
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderTable
from coopnode.shop.payments.status import is_entered_by_seller, iter_events
from coopnode.shop.shipping.delivery_days import get_wanted_day, load_schedules
from coopnode.shop.shipping.order_days import get_delivery_day
from coopnode.shop.webhooks.tables.webhooks import NOTIFICATION_EVENT, WebhookTable

NOTIFICATION_RETENTION_MS = 90 * 24 * 3600 * 1000
CHECKOUT_EVENT = "checkout"
"""Pseudo event for the first email about a checkout."""
FIRST_EMAIL_WAIT_MS = 30_000
"""How long a checkout's first email waits for the sellers' answers, so that it can confirm all orders at once."""
_ANSWERS = (OrderEventKind.QUOTE, OrderEventKind.ACCEPT, OrderEventKind.REJECT)
_WARNING_LEADS_MS = {UNCONFIRMED_EVENT: 12 * HOUR_MS, UNANSWERED_EVENT: 36 * HOUR_MS}
"""Before the start of an order's day in UTC."""
_CUTOFF_LEAD_MS = 24 * HOUR_MS
"""Before the seller's cut-off, after which approving a quote is too late for its day."""
_EMAIL_ONLY = frozenset({DeliveryChannel.EMAIL})


def queue_order_notifications(
    tx: Transaction,
    context: NodeContext,
    thread_id: bytes,
    order: OrderState,
    recipient: str,
    processed_count: int,
    *,
    checkout_id: bytes | None,
) -> int:
    """Queue notifications for the other party's order events after the first *processed_count*.

    Return the new count. *recipient* is "seller", "buyer" or "guest".
    """
    side = get_order_side(recipient)
    notices = tx.table(NotificationTable)
    now_ms = context.env.now_ms()
    counterparty_events = [event for event in order.history if event.side is not side]
    has_email = recipient == GUEST_SIDE and tx.table(EmailSubscriptionTable).is_active(checkout_id)
    for event in counterparty_events[processed_count:]:
        if event.reason is not None or event.kind is None:
            continue
        if has_email and event.kind in _ANSWERS and _is_first_email_waiting(tx, checkout_id, now_ms):
            continue  # that email will report it
        if event.kind is OrderEventKind.UPDATE_PICKUPS and event is next(iter_events(order, event.kind), None):
            continue  # the first list belongs to the new order
        if event.kind is OrderEventKind.INVOICE and "document" in event.body.get("collective", ()):
            continue  # a collective invoice is reported with its first order
        if event.kind in (OrderEventKind.PLACE_ORDER, OrderEventKind.ACCEPT_AMENDMENT) and is_entered_by_seller(order):
            continue
        if event.kind is OrderEventKind.REQUEST_QUOTE and ("rfq" not in event.body or event is not order.history[0]):
            continue  # the node quotes a checkout, and repeats a quote, by itself
        if event.kind is OrderEventKind.REPORT_PAYMENT and not event.body["amount_minor"]:
            continue  # the buyer has found known money on their bank statement
        kind = _get_notice_kind(order, event)
        # The joint payment reports a refund when it is paid.
        if event.kind in NOTIFIABLE_EVENTS[side] and kind != COLLECTOR_REFUND_EVENT:
            channels = get_notification_channels(tx, context, is_guest=recipient == GUEST_SIDE, has_email=has_email)
            if (
                side is OrderSide.SELLER
                and is_guest_party(order.buyer)
                and event.kind is not OrderEventKind.PLACE_ORDER
            ):
                topic = EmailTopic.ORDER_MESSAGES if event.kind is OrderEventKind.COMMENT else EmailTopic.ORDER_UPDATES
                channels = limit_email(tx, topic, channels, now_ms)
            elif side is OrderSide.SELLER and event.kind is not OrderEventKind.PLACE_ORDER:
                channels = limit_email(tx, EmailTopic.MEMBER_MESSAGES, channels, now_ms, event.message.member_id)
            if event.kind in invoice_emails.BILLING_EVENTS and recipient != GUEST_SIDE and channels >= _EMAIL_ONLY:
                address = load_confirmed_settings(tx).email or None
                channels = channels - _EMAIL_ONLY
                invoice_emails.queue_billing_email(
                    tx, context, order, event, address, f"/admin/orders/{thread_id.hex()}?side=buyer"
                )
            if event.is_proposal and not is_entered_by_seller(order):
                kind = PROPOSAL_EVENT
            notices.add(thread_id, recipient, kind, now_ms, channels, event_id=event.message.message_id.hex())
    if side is OrderSide.BUYER and order.status is OrderStatus.ORDERED:  # the node may have ordered automatically
        notices.withdraw(thread_id, recipient, OrderEventKind.QUOTE.value)
    return max(processed_count, len(counterparty_events))


def queue_remote_guest_emails(tx: Transaction, context: NodeContext, order: OrderState, processed_count: int) -> None:
    """Email a seller's own events after the first *processed_count* to a guest whose site cannot."""
    if not context.config.smtp_server or order.placement is None:
        return
    if not email_status.is_emailed_by_seller(tx, context, order):
        return
    own_events = [event for event in order.history if event.side is OrderSide.SELLER]
    for event in own_events[processed_count:]:
        if event.reason is not None or event.kind not in NOTIFIABLE_EVENTS[OrderSide.BUYER]:
            continue
        kind = _get_notice_kind(order, event)
        tx.table(NotificationTable).add(
            event.message.thread_id,
            REMOTE_GUEST_SCOPE,
            PROPOSAL_EVENT if event.is_proposal else kind,
            context.env.now_ms(),
            _EMAIL_ONLY,
            event_id=event.message.message_id.hex(),
        )


def _get_notice_kind(order: OrderState, event: OrderEvent) -> str:
    if event.kind is OrderEventKind.REFUND and is_via_collector(order, event.body):
        return COLLECTOR_REFUND_EVENT
    if expiry.is_expiry_event(event):
        return EXPIRY_EVENT
    return str(OrderEventKind.CANCEL if uncollected.is_unpacking(order, event) else event.kind)


def queue_expiry_notification(tx: Transaction, context: NodeContext, thread_id: bytes) -> None:
    """Notify the seller that an order has expired. The buyer is notified of the events that end it."""
    channels = get_notification_channels(tx, context, is_guest=False, has_email=False)
    now_ms = context.env.now_ms()
    channels = limit_email(tx, EmailTopic.ORDER_UPDATES, channels, now_ms)
    tx.table(NotificationTable).add(thread_id, OrderSide.SELLER.value, EXPIRY_EVENT, now_ms, channels)


def queue_guest_expiry(tx: Transaction, context: NodeContext, cancellation: DirectMessage) -> None:
    """Tell a guest that this site has ended their order."""
    _queue_own_event(tx, context, cancellation, EXPIRY_EVENT, "")


def warn_if_unconfirmed(tx: Transaction, context: NodeContext, order: OrderState) -> int | None:
    """Tell a guest of this site, once, that an order whose day is near still waits for the seller or for them.

    Return when to call this again, or None if there is no need.
    """
    if order.status in (OrderStatus.REQUESTED, OrderStatus.ORDERED):
        kind = UNCONFIRMED_EVENT
    elif order.status is OrderStatus.QUOTED or (order.status is OrderStatus.ACCEPTED and order.pending_amendment):
        kind = UNANSWERED_EVENT
    else:
        return None
    if not (day := get_delivery_day(order)[0] or get_wanted_day(order)):
        return None
    request = order.history[0].message
    row = tx.table(OrderTable).get(request.thread_id, GUEST_SIDE)
    if row is None or is_entered_by_seller(order) or "rfq" in request.body:
        return None
    try:
        day_ms = int(datetime.combine(date.fromisoformat(day), time(), UTC).timestamp()) * 1_000
    except ValueError:
        return None
    warning_ms = day_ms - _WARNING_LEADS_MS[kind]
    if order.status is OrderStatus.QUOTED:
        schedules = load_schedules(SellerTerms(tx, context, row.member_id)).values()
        wanted = date.fromisoformat(day)
        cutoffs_ms = (schedule.get_cutoff_ms(wanted) for schedule in schedules if not schedule.is_closed(wanted))
        warning_ms = min([warning_ms, *(cutoff_ms - _CUTOFF_LEAD_MS for cutoff_ms in cutoffs_ms)])
    # A late order gets an hour.
    warning_ms = max(warning_ms, order.history[-1].message.sent_at_ms + HOUR_MS)
    now_ms = context.env.now_ms()
    if now_ms < warning_ms:
        return warning_ms
    notices = tx.table(NotificationTable)
    if now_ms < day_ms + DAY_MS and not notices.has_unseen(request.thread_id, GUEST_SIDE, kind):
        has_email = tx.table(EmailSubscriptionTable).is_active(row.cart_id)
        channels = get_notification_channels(tx, context, is_guest=True, has_email=has_email)
        # No page marks a guest's notifications as seen, so the web channel's row records that this one was queued.
        notices.add(request.thread_id, GUEST_SIDE, kind, now_ms, channels | {DeliveryChannel.WEB})
    return None


def queue_guest_receipt(tx: Transaction, context: NodeContext, message: DirectMessage, kind: str) -> None:
    """Confirm a guest's own event to them. *kind* is a value of `RECEIPT_EVENTS`."""
    _queue_own_event(tx, context, message, kind, email_quotas.identify_client(context))


def _queue_own_event(tx: Transaction, context: NodeContext, message: DirectMessage, kind: str, sender: str) -> None:
    row = tx.table(OrderTable).get(message.thread_id, GUEST_SIDE)
    has_email = row is not None and tx.table(EmailSubscriptionTable).is_active(row.cart_id)
    channels = get_notification_channels(tx, context, is_guest=True, has_email=has_email)
    tx.table(NotificationTable).add(
        message.thread_id, GUEST_SIDE, kind, context.env.now_ms(), channels, sender, event_id=message.message_id.hex()
    )


def get_notification_channels(
    tx: Transaction, context: NodeContext, *, is_guest: bool, has_email: bool
) -> frozenset[DeliveryChannel]:
    """Return a member's configured channels, or email for a guest who *has_email*."""
    config = context.config
    can_mail = bool(config.smtp_server)
    if is_guest:
        return frozenset({DeliveryChannel.EMAIL} if can_mail and has_email else ())
    channels = {
        DeliveryChannel.WEB: True,
        DeliveryChannel.WEBHOOK: bool(tx.table(WebhookTable).list_subscribers(NOTIFICATION_EVENT)),
        DeliveryChannel.EMAIL: can_mail and bool(config.email),
    }
    return frozenset(channel for channel, is_enabled in channels.items() if is_enabled)


def get_order_side(name: str) -> OrderSide:
    """Convert a notification recipient ("seller", "buyer" or "guest") to an order side. Guests are buyers."""
    return OrderSide.BUYER if name == GUEST_SIDE else OrderSide(name)


def purge_notifications(tx: Transaction, context: NodeContext) -> None:
    """Delete old notifications and expired email quota entries."""
    now_ms = context.env.now_ms()
    tx.table(NotificationTable).delete_before(now_ms - NOTIFICATION_RETENTION_MS)
    email_consent.purge_expired(tx, now_ms)


# Email to guests


def save_access_token(tx: Transaction, context: NodeContext, checkout_id: bytes, access_token: str) -> None:
    """Store a checkout's access token for links to it, encrypted so that database access alone does not reveal it."""
    encrypted = encrypt_secret(
        context.keys, access_token.encode(), _token_context(checkout_id), context.env.random_bytes
    )
    tx.table(NotificationTable).save_guest_token(checkout_id, encrypted)


def can_email(tx: Transaction, context: NodeContext, email: str, verified_email: str = "") -> bool:
    """Return whether this site will email a guest about an order. Signing in overrides a block of the address."""
    if not context.config.smtp_server or not (address := normalize_email(email)):
        return False
    if address.lower() == verified_email:
        return True
    address_key = email_quotas.hash_address(context, address)
    return not tx.table(EmailSubscriptionTable).is_blocked(address_key, context.env.now_ms())


def queue_first_email(
    tx: Transaction, context: NodeContext, checkout_id: bytes, email: str, *, is_verified: bool
) -> None:
    """Queue a checkout's confirmation, and have its updates emailed from now on."""
    thread_id = tx.table(OrderTable).list_by_cart(checkout_id)[0].thread_id
    consent = EmailConsent.CONFIRMED if is_verified else EmailConsent.PENDING
    tx.table(EmailSubscriptionTable).add(checkout_id, email_quotas.hash_address(context, email), consent)
    sender = email_quotas.identify_client(context)
    tx.table(NotificationTable).add(thread_id, GUEST_SIDE, CHECKOUT_EVENT, context.env.now_ms(), _EMAIL_ONLY, sender)


def redirect_emails(tx: Transaction, context: NodeContext, checkout_id: bytes, email: str) -> None:
    """Send a checkout's confirmation, and the updates that are still unsent, to a corrected address."""
    tx.table(EmailSubscriptionTable).delete(checkout_id)
    for row in tx.table(OrderTable).list_by_cart(checkout_id):
        tx.table(NotificationTable).withdraw(row.thread_id, GUEST_SIDE, CHECKOUT_EVENT)
        tx.jobs.restart(kind=DeliveryChannel.EMAIL, subject_id=row.thread_id)
    if can_email(tx, context, email):
        queue_first_email(tx, context, checkout_id, email, is_verified=False)


def confirm_to_corrected_address(tx: Transaction, context: NodeContext, order: OrderState) -> None:
    """Send an accepted sale's confirmation again, if the seller emails the guest in place of their site."""
    if context.config.smtp_server and order.number and email_status.is_emailed_by_seller(tx, context, order):
        thread_id = order.history[0].message.thread_id
        kind = OrderEventKind.ACCEPT.value
        tx.table(NotificationTable).withdraw(thread_id, REMOTE_GUEST_SCOPE, kind)
        tx.table(NotificationTable).add(thread_id, REMOTE_GUEST_SCOPE, kind, context.env.now_ms(), _EMAIL_ONLY)


def find_first_email(tx: Transaction, checkout_id: bytes | None) -> JobRow | None:
    """Return the job of a checkout's confirmation, or None once it has been sent."""
    for row in tx.table(OrderTable).list_by_cart(checkout_id or b""):
        if jobs := tx.table(NotificationTable).list_unsent_emails(row.thread_id, GUEST_SIDE, CHECKOUT_EVENT):
            return jobs[0]
    return None


def _is_first_email_waiting(tx: Transaction, checkout_id: bytes | None, now_ms: int) -> bool:
    job = find_first_email(tx, checkout_id)
    return job is not None and now_ms < job.created_ms + FIRST_EMAIL_WAIT_MS


def review_confirmed_checkout(tx: Transaction, checkout_id: bytes) -> None:
    """Have a checkout's orders handled again. One sold by this node's member may wait for the confirmed address."""
    for row in tx.table(OrderTable).list_by_cart(checkout_id):
        tx.messages.set_timer(row.thread_id, ORDER_MESSAGE_KIND, 0)


def get_access_token(tx: Transaction, context: NodeContext, checkout_id: bytes | None) -> str:
    """Return the token for a guest's private order link, or "" if none is stored or it cannot be decrypted."""
    encrypted = None if checkout_id is None else tx.table(NotificationTable).get_guest_token(checkout_id)
    if checkout_id is None or encrypted is None:
        return ""
    try:
        return decrypt_secret(context.keys, encrypted, _token_context(checkout_id)).decode()
    except SecretDecryptionError:
        return ""


def _token_context(checkout_id: bytes) -> str:
    return f"checkout token {checkout_id.hex()}"
