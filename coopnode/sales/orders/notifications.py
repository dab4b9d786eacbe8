"""Decide which order events trigger notifications, and on which channels.

Notifications are queued here and sent elsewhere. To avoid duplicates, each order tracks how many events were already
handled.
"""

from __future__ import annotations

import hmac
from base64 import urlsafe_b64decode, urlsafe_b64encode

from coopnode.common.config import NodeConfig, is_email_address
from coopnode.common.errors import NotFoundError
from coopnode.core import keystore
from coopnode.core.context import NodeContext
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.guests import expiry
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import DeliveryChannel, GuestEmailConsent
from coopnode.storage.tables.orders import GUEST_SIDE

NOTIFIABLE_EVENTS = {
    OrderSide.SELLER: frozenset(
        {
            OrderEventKind.PLACE_ORDER,
            OrderEventKind.CANCEL,
            OrderEventKind.ACCEPT_AMENDMENT,
            OrderEventKind.REJECT_AMENDMENT,
            OrderEventKind.COMMENT,
            OrderEventKind.RECEIVE,
            OrderEventKind.REQUEST_RETURN,
            OrderEventKind.DISPUTE,
            OrderEventKind.CLOSE_DISPUTE,
            OrderEventKind.REPORT_PAYMENT,
        }
    ),
    OrderSide.BUYER: frozenset(
        {
            *(
                OrderEventKind.QUOTE,
                OrderEventKind.REJECT,
                OrderEventKind.ACCEPT,
                OrderEventKind.CANCEL,
                OrderEventKind.AMEND,
                OrderEventKind.REJECT_AMENDMENT,
                OrderEventKind.SHIPMENT,
                OrderEventKind.RECEIVE_RETURN,
                OrderEventKind.REFUND,
                OrderEventKind.PAYMENT_REMINDER,
            ),
            *(OrderEventKind.INVOICE, OrderEventKind.COMMENT),
        }
    ),
}
"""The counterparty's events that trigger a notification, by recipient side."""

NOTIFICATION_RETENTION_MS = 90 * 24 * 3600 * 1000
OPT_IN_EVENT = "email_opt_in"
"""Pseudo event for the email that asks a guest to confirm their address."""
EXPIRY_EVENT = "expiry"
"""Pseudo event for an order that the seller's node has ended."""
PROPOSAL_EVENT = "amendment_proposal"
"""Pseudo event for an amendment that needs the buyer's consent."""
MAX_OPT_IN_REQUESTS, OPT_IN_WINDOW_MS = 3, 24 * 3600 * 1000
"""Rate limit for confirmation emails per address."""
_CODE_BYTES = 16


def queue_order_notifications(
    mailbox: MessageBox,
    thread_id: bytes,
    order: OrderState,
    recipient: str,
    processed_count: int,
    *,
    checkout_id: bytes | None,
) -> int:
    """Queue notifications for the other party's order events after the first *processed_count*.

    Return the new count. *recipient* is "seller", "buyer" or "guest". Guests are notified only if they opted in.
    """
    side = get_order_side(recipient)
    notices, now_ms = mailbox.tx.notifications, mailbox.context.env.now_ms()
    counterparty_events = [event for event in order.history if event.side is not side]
    is_opted_in = recipient == GUEST_SIDE and notices.get_email_consent(checkout_id) is GuestEmailConsent.CONFIRMED
    for event in counterparty_events[processed_count:]:
        if event.reason is None and event.kind in NOTIFIABLE_EVENTS[side]:
            channels = get_notification_channels(
                mailbox.context.config, is_guest=recipient == GUEST_SIDE, has_email=is_opted_in
            )
            kind = EXPIRY_EVENT if side is OrderSide.BUYER and expiry.is_expiry_event(event) else event.kind.value
            notices.add(thread_id, recipient, PROPOSAL_EVENT if event.is_proposal else kind, now_ms, channels)
    if side is OrderSide.BUYER and order.status is OrderStatus.ORDERED:  # the node may have ordered automatically
        notices.withdraw(thread_id, recipient, OrderEventKind.QUOTE.value)
    return max(processed_count, len(counterparty_events))


def queue_expiry_notification(mailbox: MessageBox, thread_id: bytes) -> None:
    """Notify the seller that an order has expired. The buyer is notified of the events that end it."""
    channels = get_notification_channels(mailbox.context.config, is_guest=False, has_email=False)
    mailbox.tx.notifications.add(
        thread_id, OrderSide.SELLER.value, EXPIRY_EVENT, mailbox.context.env.now_ms(), channels
    )


def get_notification_channels(config: NodeConfig, *, is_guest: bool, has_email: bool) -> frozenset[DeliveryChannel]:
    """Return a member's configured channels, or email for a guest who opted in."""
    can_mail = bool(config.smtp_server)
    if is_guest:
        return frozenset({DeliveryChannel.EMAIL} if can_mail and has_email else ())
    channels = {
        DeliveryChannel.WEB: True,
        DeliveryChannel.WEBHOOK: bool(config.webhook_url),
        DeliveryChannel.EMAIL: can_mail and bool(config.email),
    }
    return frozenset(channel for channel, is_enabled in channels.items() if is_enabled)


def get_order_side(name: str) -> OrderSide:
    """Convert a notification recipient ("seller", "buyer" or "guest") to an order side. Guests are buyers."""
    return OrderSide.BUYER if name == GUEST_SIDE else OrderSide(name)


def purge_notifications(mailbox: MessageBox) -> None:
    """Delete old notifications and expired opt-in rate limit entries."""
    now_ms = mailbox.context.env.now_ms()
    mailbox.tx.notifications.delete_before(now_ms - NOTIFICATION_RETENTION_MS)
    mailbox.tx.notifications.prune_confirmation_emails(now_ms - OPT_IN_WINDOW_MS)


# Guest email opt-in


def request_email_opt_in(
    tx: Transaction, context: NodeContext, checkout_id: bytes, access_token: str, email: str
) -> None:
    """Store a guest's access token for use in emails, and queue a confirmation request.

    Anyone can enter any address, so requests are rate limited and nothing else is sent until the recipient confirms.
    The token is encrypted so that database access alone does not reveal it.
    """
    if not is_email_address(email):  # must be a single address, not a list
        return
    now_ms, address_key = (
        context.env.now_ms(),
        keystore.derive_secret(context.keys, f"opt-in address {_normalize_email(email)}"),
    )
    can_send = tx.notifications.count_confirmation_emails(address_key, now_ms - OPT_IN_WINDOW_MS) < MAX_OPT_IN_REQUESTS
    encrypted = keystore.encrypt_secret(
        context.keys, access_token.encode(), _token_context(checkout_id), context.env.random_bytes
    )
    tx.notifications.save_guest_token(
        checkout_id, encrypted, GuestEmailConsent.PENDING if can_send else GuestEmailConsent.NONE
    )
    if can_send:
        tx.notifications.record_confirmation_email(address_key, now_ms)
        first = tx.orders.list_by_cart(checkout_id)[0]
        tx.notifications.add(first.thread_id, GUEST_SIDE, OPT_IN_EVENT, now_ms, frozenset({DeliveryChannel.EMAIL}))


def make_opt_in_code(context: NodeContext, checkout_id: bytes) -> str:
    """Return the code that is emailed to a guest so that they can confirm that they want order emails."""
    mac = bytes.fromhex(keystore.derive_secret(context.keys, f"opt-in code {_token_context(checkout_id)}"))[
        :_CODE_BYTES
    ]
    return urlsafe_b64encode(checkout_id + mac).decode()


def resolve_opt_in_code(tx: Transaction, context: NodeContext, code: str) -> str:
    """Return the checkout's access token for a code from an opt-in email. Raises NotFoundError."""
    access_token = get_access_token(tx, context, _verify_opt_in_code(context, code))
    if not access_token:
        raise NotFoundError("This confirmation link is invalid or has expired.")
    return access_token


def confirm_opt_in(tx: Transaction, context: NodeContext, code: str) -> str:
    """Confirm a guest's opt-in to order emails and return the checkout's access token. Raises NotFoundError."""
    access_token = resolve_opt_in_code(tx, context, code)
    checkout_id = _verify_opt_in_code(context, code) or b""
    tx.notifications.confirm_guest_email(checkout_id)
    for row in tx.orders.list_by_cart(checkout_id):  # an order from this node's member may have waited for this
        tx.messages.set_timer(row.thread_id, ORDER_MESSAGE_KIND, 0)
    return access_token


def _verify_opt_in_code(context: NodeContext, code: str) -> bytes | None:
    try:
        checkout_id = urlsafe_b64decode(code.encode("ascii"))[:-_CODE_BYTES]
    except ValueError:
        return None
    return checkout_id if hmac.compare_digest(make_opt_in_code(context, checkout_id), code) else None


def _normalize_email(email: str) -> str:
    """Normalize an address for rate limiting: ignore case and any "+" suffix."""
    name, _, host = email.casefold().rpartition("@")
    return f"{name.partition('+')[0]}@{host}"


def get_access_token(tx: Transaction, context: NodeContext, checkout_id: bytes | None) -> str:
    """Return the token for a guest's private order link, or "" if none is stored or it cannot be decrypted."""
    encrypted = None if checkout_id is None else tx.notifications.get_guest_token(checkout_id)
    if checkout_id is None or encrypted is None:
        return ""
    try:
        return keystore.decrypt_secret(context.keys, encrypted, _token_context(checkout_id)).decode()
    except keystore.SecretDecryptionError:
        return ""


def _token_context(checkout_id: bytes) -> str:
    return f"checkout token {checkout_id.hex()}"
