"""Receive license requests, their rejections, and the commission reports of sellers."""

from __future__ import annotations

from itertools import takewhile

from coopnode.modules.storefronts.tables import CommissionRow, LicenseRequestRow, LicenseRequestStatus, StorefrontTable
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders import commissions
from coopnode.protocol.orders.commissions import COMMISSION, COMMISSION_DISPUTE, LICENSE
from coopnode.protocol.treasury import sales
from coopnode.shop.buyers.guests.email_limits import EmailTopic, limit_email
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable
from coopnode.shop.orders import notifications as order_notifications
from coopnode.shop.orders import treasury_reporting

LICENSE_NOTIFICATION_SIDE = "license"
"""Distinguishes license notifications from order notifications."""
REQUESTED = "requested"
"""Notification event for the seller."""
REJECTED = "rejected"
"""Notification event for the requester."""


def _validate_license_message(message: DirectMessage, first: DirectMessage | None) -> None:
    """Reject a message that is neither a license request nor a response to one."""
    if len(message.recipients) != 1 or (
        first is not None and (first.parties != message.parties or first.kind != message.kind)
    ):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "a license request must be from one member to one other")
    if message.starts_thread or (first is not None and first.author == message.author):
        commissions.check_license_request(message.body)
    else:
        commissions.check_license_denial(message.body)


def _handle_license_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Store the latest license request in a message thread, or its rejection if that came later."""
    thread = load_thread(mailbox.tx, thread_id)
    if thread.first_message is None:
        return
    curator = thread.first_message.author
    seller = thread.first_message.recipients[0]
    requests = thread.by_author.get(curator, ())
    responses = thread.by_author.get(seller, ())
    if not requests:
        return
    latest = requests[-1]
    is_rejected = bool(responses) and responses[-1].read_counts[0] >= len(requests)
    request = LicenseRequestRow(
        messages.get_party_member_id(seller),
        messages.get_party_member_id(curator),
        thread_id,
        latest.body["storefront"],
        latest.body.get("text", ""),
        latest.sent_at_ms,
        LicenseRequestStatus.REJECTED if is_rejected else LicenseRequestStatus.OPEN,
        responses[-1].body["reason"] if is_rejected else "",
    )
    if mailbox.tx.table(StorefrontTable).save_license_request(request):
        _notify(mailbox.tx, mailbox.context, request, responses[-1].sent_at_ms if is_rejected else request.at_ms)


def _notify(tx: Transaction, context: NodeContext, request: LicenseRequestRow, at_ms: int) -> None:
    """Notify a seller of a storefront license request, or the requester of its rejection.

    No web notification is created, because the admin page already shows both.
    """
    event = REQUESTED if request.status is LicenseRequestStatus.OPEN else REJECTED
    if context.member_id == (request.seller if event == REQUESTED else request.curator):
        channels = order_notifications.get_notification_channels(tx, context, is_guest=False, has_email=False)
        channels -= {DeliveryChannel.WEB}
        now_ms = context.env.now_ms()
        sender = request.curator if event == REQUESTED else request.seller
        channels = limit_email(tx, EmailTopic.MEMBER_MESSAGES, channels, now_ms, sender)
        tx.table(NotificationTable).withdraw(request.thread_id, LICENSE_NOTIFICATION_SIDE, event)
        tx.table(NotificationTable).add(
            request.thread_id, LICENSE_NOTIFICATION_SIDE, event, min(at_ms, now_ms), channels
        )


def _validate_commission_message(message: DirectMessage, first: DirectMessage | None) -> None:
    """Reject a commission report that is not from one seller to one storefront owner about one order."""
    if len(message.recipients) != 1 or (first is not None and first.author != message.author):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "only the seller that owes a commission can report it")
    commissions.check_commission(message.body, message.thread_id)


def _handle_commission_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Process a thread of commission reports from a seller to a storefront's owner.

    Both nodes store any amounts that the co-op bills monthly. The storefront's node also stores the latest report.
    """
    thread = load_thread(mailbox.tx, thread_id)
    if thread.first_message is None:
        return
    messages = [
        message for message in thread.by_author.get(thread.first_message.author, ()) if message.kind == COMMISSION
    ]
    treasury_reporting.save_sales(
        mailbox.tx, mailbox.context, thread_id, sales.derive_commission_sales(thread_id, messages)
    )
    if not messages or get_party_member_id(thread.first_message.recipients[0]) != mailbox.context.member_id:
        return
    latest = messages[-1]
    body = messages[-1].body
    if mailbox.tx.messages.list_thread(body["order"]) or mailbox.tx.messages.is_thread_deleted(body["order"]):
        return  # this node placed the order, and what both sides signed outranks the seller's report
    mailbox.tx.table(StorefrontTable).add_order(body["order"], body["storefront"], mailbox.context.env.now_ms())
    mailbox.tx.table(StorefrontTable).save_commission(
        CommissionRow(
            latest.member_id,
            body["order"],
            mailbox.context.member_id,
            body["storefront"],
            body["number"],
            body["currency"],
            body["amount_minor"],
            body["due"],
            [*takewhile(lambda item: item.body["due"] == body["due"], messages[::-1])][-1].sent_at_ms,
            on_statement=body.get("on_statement", False),
            unconfirmed_minor=body.get("unconfirmed_minor", 0),
        )
    )


def _handle_dispute_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    for sent in filter(None, load_thread(mailbox.tx, thread_id).by_author.values()):
        mailbox.tx.table(StorefrontTable).save_dispute(thread_id, sent[-1].body["reason"])


HANDLERS = {
    COMMISSION_DISPUTE: MessageHandler(
        commissions.check_dispute, _handle_dispute_thread, lambda _: None, lambda _: True
    ),
    LICENSE: MessageHandler(_validate_license_message, _handle_license_thread, lambda _: None, lambda _: True),
    COMMISSION: MessageHandler(
        _validate_commission_message,
        _handle_commission_thread,
        lambda _: None,
        lambda _: False,
        treasury_reporting.check_message_date,
    ),
}
