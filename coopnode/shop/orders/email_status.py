"""Whether email about a sale reaches its guest.

The site on which the guest ordered sends that email. If it is another member's, it tells the seller: in the quote
request whether it will, and later in a comment if that changes. A site without a mail server leaves it to the seller.
"""

from __future__ import annotations

from contextlib import suppress

from coopnode.common.i18n import Message
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.guests.email_quotas import hash_address
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import REMOTE_GUEST_SCOPE, NotificationTable
from coopnode.shop.orders import loading, sending
from coopnode.shop.orders.automatic_texts import EMAIL_RESUMED, EMAIL_STOPPED
from coopnode.shop.orders.rpc_schemas import BuyerEmailStatus
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow, OrderTable
from coopnode.shop.payments.status import is_email_left_to_seller, iter_events

_DESCRIPTIONS = {
    "sent": Message("The customer is told of changes by email."),
    "queued": Message("An email to the customer is on its way."),
    "waiting": Message("Not told yet: the site on which the customer ordered is offline."),
    "failed": Message("An email to the customer could not be sent. Contact them another way."),
    "stopped": Message("The customer gets no email about this order. Contact them another way."),
    "no_address": Message("The customer gave no email address. Contact them another way."),
    "no_server": Message("The customer gets no email because you have not set up a mail server."),
    "unknown": Message("The site on which the customer ordered does not say whether it emails them."),
}
_MAX_REPORTS = 5
"""Odd, so that the last word about a mail server that comes and goes is the warning."""


def get_email_status(tx: Transaction, context: NodeContext, order: OrderState, address: str) -> BuyerEmailStatus | None:
    """Return whether the guest with *address* hears of changes to a sale; None if a member is the buyer."""
    if not is_guest_party(order.buyer):
        return None
    if order.placement is None and "rfq" in (order.request or {}):  # It has no checkout, even on this site.
        code = _get_remote_code(tx, order)
    elif not address and order.placement is not None:  # Until then, only the guest's site has the address.
        code = "no_address"
    elif is_emailed_by_seller(tx, context, order):
        code = _get_stand_in_code(tx, context, order, address)
    elif get_party_member_id(order.buyer) == context.member_id:
        code = _get_local_code(tx, context, order.history[0].message.thread_id)
    else:
        code = _get_remote_code(tx, order)
    return BuyerEmailStatus(code, is_told=code in ("sent", "queued"), description=_DESCRIPTIONS[code])


def is_emailed_by_seller(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    """Return whether the seller emails a guest in place of their site, which has no mail server or a wrong address."""
    return is_email_left_to_seller(order) or (
        is_guest_party(order.buyer) and has_unapplied_correction(tx, context, order)
    )


def has_unapplied_correction(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    """Return whether the seller has changed an email address that the guest's site does not let them change.

    The site then emails neither address about this order, since the old one may be a stranger's.
    """
    if not any(iter_events(order, OrderEventKind.CORRECT_CUSTOMER)) or loading.find_own_checkout(tx, context, order):
        return False
    entered = loading.load_customer_details(tx, order, is_corrected=False)
    return entered.email.lower() != loading.load_customer_details(tx, order).email.lower()


def is_stopped_by_site(order: OrderState) -> bool:
    """Return whether the guest's site has said that the guest gets no email, as after an erasure."""
    return _is_emailed(order) is False


def _get_local_code(tx: Transaction, context: NodeContext, thread_id: bytes) -> str:
    if not context.config.smtp_server:
        return "no_server"
    row = tx.table(OrderTable).get(thread_id, GUEST_SIDE)
    if row is None or not tx.table(EmailSubscriptionTable).is_active(row.cart_id):
        return "stopped"
    return _get_queue_code(tx, thread_id, GUEST_SIDE)


def _get_stand_in_code(tx: Transaction, context: NodeContext, order: OrderState, address: str) -> str:
    if not context.config.smtp_server:
        return "no_server"
    is_blocked = tx.table(EmailSubscriptionTable).is_blocked(hash_address(context, address), context.env.now_ms())
    if not address or is_blocked or is_stopped_by_site(order):
        return "stopped"
    return _get_queue_code(tx, order.history[0].message.thread_id, REMOTE_GUEST_SCOPE)


def _get_queue_code(tx: Transaction, thread_id: bytes, recipient: str) -> str:
    unsent = tx.table(NotificationTable).list_unsent_emails(thread_id, recipient)
    if any(job.cause for job in unsent):
        return "failed"
    return "queued" if unsent else "sent"


def _get_remote_code(tx: Transaction, order: OrderState) -> str:
    is_emailed = _is_emailed(order)
    if is_emailed is None:
        return "unknown"
    if not is_emailed:
        return "stopped"
    undelivered = tx.messages.list_unacknowledged(order.history[0].message.thread_id)
    if any(message.attempts for message in undelivered):
        return "waiting"
    return "queued" if undelivered else "sent"


def _list_reports(order: OrderState) -> list[bool]:
    texts = (event.body.get("text") for event in order.history if event.side is OrderSide.BUYER)
    return [text == EMAIL_RESUMED for text in texts if text in (EMAIL_RESUMED, EMAIL_STOPPED)]


def _is_emailed(order: OrderState) -> bool | None:
    """Return the last word of the buyer's site, or None if it has given none."""
    if reports := _list_reports(order):
        return reports[-1]
    return is_email_left_to_seller(order) or (order.request or {}).get("emails_buyer")


def report_to_sellers(tx: Transaction, context: NodeContext, checkout_id: bytes, *, is_emailed: bool) -> None:
    """Tell the other members in a guest's checkout whether email reaches the guest, if that is news to them."""
    mailbox = MessageBox(tx, context)
    for row in tx.table(OrderTable).list_by_cart(checkout_id):
        report_to_seller(mailbox, row, is_emailed=is_emailed)


def report_to_seller(mailbox: MessageBox, row: OrderRow, *, is_emailed: bool) -> None:
    """Like `report_to_sellers`, for one order."""
    if row.member_id == mailbox.context.member_id or not mailbox.can_auto_reply_in(row.thread_id):
        return
    order = loading.reduce_thread(load_thread(mailbox.tx, row.thread_id))
    if order is None or _is_emailed(order) in (None, is_emailed) or len(_list_reports(order)) >= _MAX_REPORTS:
        return
    body = {"event": OrderEventKind.COMMENT.value, "text": EMAIL_RESUMED if is_emailed else EMAIL_STOPPED}
    with suppress(ProtocolError):  # The thread is full.
        sending.send_event(mailbox, order, OrderSide.BUYER, body)
