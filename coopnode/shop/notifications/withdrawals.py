"""Emails about a consumer's withdrawal: the link to the form, and the acknowledgment with content, date and time."""

from __future__ import annotations

import re

from coopnode.common import i18n
from coopnode.common.i18n import Message, _
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.legal import withdrawals
from coopnode.shop.notifications import guest_email
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import NotificationRow
from coopnode.shop.orders import emailed_tokens, loading
from coopnode.shop.orders.tables.orders import OrderTable

_NOT_A_NAME = re.compile(r"[\d/:@<>]|\.\w")
"""The address may be a stranger's, so a "name" that could hold a link or a phone number is left out."""


def build_link_email(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the email with the link to an order's withdrawal form. Returns None if the guest's data has been erased."""
    row = tx.table(OrderTable).get(notice.thread_id, notice.side)
    if row is None:
        return None
    customer, tag = loading.load_guest_contact(tx, context, row.thread_id)
    access_token = emailed_tokens.make_token(tx, context, row)
    if not access_token or not customer.email:
        return None
    with i18n.use_locale(i18n.parse_locale(tag, context.config.language)):
        seller = CatalogReader(tx, context).get_member_name(row.member_id)
        paragraphs = [
            _(
                "To withdraw from order {number}, open this link and confirm. Until then, the order stands.",
                number=row.number,
            ),
            f"{url}/order/{access_token}/{row.thread_id.hex()}/withdraw",
            _("Do not forward this email."),
        ]
        notification = OutgoingNotification(
            f"{notice.notification_id}.{row.thread_id.hex()}",
            {"text": "\n\n".join(paragraphs), "event": notice.event_kind},
            _("Your link to withdraw from an order with {name}", name=seller),
        )
        return guest_email.address_with_stop_link(
            context, notification, customer.email, url, EmailPurpose.WITHDRAWAL_LINK
        )


def build_receipt(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the acknowledgment in the language of the order. Returns None if the guest's data has been erased."""
    message_id = notice.event_kind.removeprefix(withdrawals.RECEIPT_EVENT_PREFIX)
    order = loading.reduce_thread(load_thread(tx, notice.thread_id))
    if order is None:
        return None
    tag = (order.request or {}).get("language", "")
    with i18n.use_locale(i18n.parse_locale(tag, context.config.language)):
        statement = next((row for row in withdrawals.list_withdrawals(tx, order) if row.message_id == message_id), None)
        if statement is None or not statement.email:
            return None
        seller = CatalogReader(tx, context).get_member_name(get_party_member_id(order.seller))
        details = [
            _("Seller: {name}", name=seller),
            _("Order {number}", number=order.number or notice.thread_id.hex()[:8]),
            *([] if _NOT_A_NAME.search(statement.name) else [_("Name: {name}", name=statement.name)]),
            _("Items: {items}", items=", ".join(statement.items) or _("the whole order")),
            Message("Submitted: {time:datetime}", time=statement.submitted_at_ms).translate(),
        ]
        paragraphs = [
            _("We have received this statement and are passing it on to the seller:"),
            _("I hereby withdraw from my contract of sale."),
            "\n".join(details),
            _("Keep this email as proof. The seller's withdrawal policy says how to return any goods."),
        ]
        notification = OutgoingNotification(
            f"{notice.notification_id}.{message_id}",
            {"text": "\n\n".join(paragraphs), "event": notice.event_kind},
            _("Acknowledgment of your withdrawal from an order with {name}", name=seller),
        )
        row = tx.table(OrderTable).get(notice.thread_id, notice.side)
        purpose = (
            None
            if row and withdrawals.is_confirmed_address(tx, context, row, statement.email)
            else EmailPurpose.WITHDRAWAL
        )
        return guest_email.address_with_stop_link(context, notification, statement.email, url, purpose)
