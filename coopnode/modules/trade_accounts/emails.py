"""Notifications about trade accounts, for the seller, a buying member, and a company's users."""

from __future__ import annotations

from coopnode.common.i18n import Message, _
from coopnode.modules.trade_accounts.notifications import SELLER_SCOPE, TradeEvent, describe_for_customer
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.shop.notifications.builders import describe_sender
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import NotificationRow

# A company's name is a stranger's text, and webhooks may go to a third party, so it is left out.
_SELLER_SUBJECTS = {
    TradeEvent.APPLIED: Message("A business has applied for a trade account with you."),
    TradeEvent.MOVE_REQUESTED: Message("Someone asks to move a business customer's account to another site."),
    TradeEvent.MOVED: Message("A business customer now orders through another site."),
    TradeEvent.INVOICE_FAILED: Message("A monthly invoice could not be issued."),
}


def build_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the notification for the operator. Returns None if the account has been erased."""
    account = tx.table(TradeAccountTable).get(notice.thread_id[:MEMBER_ID_BYTES], notice.thread_id[MEMBER_ID_BYTES:])
    if account is None:
        return None
    event = TradeEvent(notice.event_kind)
    if notice.side == SELLER_SCOPE:
        subject = _SELLER_SUBJECTS[event].translate()
        path = f"/admin/customers/{account.customer_id.hex()}"
    else:
        seller_name = CatalogReader(tx, context).get_member_name(account.seller)
        subject = describe_for_customer(event, seller_name).translate()
        path = "/admin/suppliers"
    body = {
        "id": f"{notice.notification_id}.trade_account",
        "kind": "trade_account",
        "text": f"{subject}\n\n{_('View details in your dashboard:')} {url}{path}",
        **describe_sender(context),
        "event": event.value,
    }
    return OutgoingNotification(body["id"], body, subject)
