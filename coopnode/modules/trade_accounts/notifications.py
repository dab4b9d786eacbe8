"""Queue notifications about trade accounts. `emails` puts them into words."""

from __future__ import annotations

from enum import StrEnum

from coopnode.common.i18n import Message
from coopnode.modules.trade_accounts.local_companies import find_local_company
from coopnode.modules.trade_accounts.tables import TradeAccountRow
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests.email_limits import EmailTopic, limit_email
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable
from coopnode.shop.orders.notifications import get_notification_channels

# A notification's `side`. Its `thread_id` is the seller's member ID followed by the customer ID.
SELLER_SCOPE = "trade_seller"
CUSTOMER_SCOPE = "trade_customer"


class TradeEvent(StrEnum):
    """What has happened to a trade account."""

    APPLIED = "applied"
    APPROVED = "approved"
    SUSPENDED = "suspended"
    DECLINED = "declined"
    CHANGED = "changed"
    MOVE_REQUESTED = "move_requested"
    MOVED = "moved"
    INVOICE_FAILED = "invoice_failed"


def describe_for_customer(event: TradeEvent, name: str) -> Message:
    """Return the subject of a notification to a customer of the seller called *name*."""
    return {
        TradeEvent.APPLIED: Message("Your application for a trade account has been sent to {name}.", name=name),
        TradeEvent.APPROVED: Message("{name} has approved your trade account.", name=name),
        TradeEvent.SUSPENDED: Message("{name} has suspended your trade account.", name=name),
        TradeEvent.DECLINED: Message("{name} has declined or closed your trade account.", name=name),
        TradeEvent.CHANGED: Message("{name} has changed the terms of your trade account.", name=name),
    }[event]


def notify_seller(tx: Transaction, context: NodeContext, account: TradeAccountRow, event: TradeEvent) -> None:
    """Notify the operator if this member is the account's seller."""
    if account.seller == context.member_id:
        _notify_operator(tx, context, account, SELLER_SCOPE, event)


def notify_customer(mailbox: MessageBox, account: TradeAccountRow, event: TradeEvent) -> None:
    """On the customer's home node, notify the operator, or the company's administrators and accounts payable."""
    tx = mailbox.tx
    context = mailbox.context
    if account.customer_id == context.member_id:
        _notify_operator(tx, context, account, CUSTOMER_SCOPE, event)
    elif account.home == context.member_id and (company := find_local_company(mailbox, account.customer_id)):
        company.report_terms(describe_for_customer(event, CatalogReader(tx, context).get_member_name(account.seller)))


def _notify_operator(
    tx: Transaction, context: NodeContext, account: TradeAccountRow, scope: str, event: TradeEvent
) -> None:
    now_ms = context.env.now_ms()
    key = account.seller + account.customer_id
    channels = get_notification_channels(tx, context, is_guest=False, has_email=False) - {DeliveryChannel.WEB}
    tx.table(NotificationTable).withdraw(key, scope, event.value)
    tx.table(NotificationTable).add(
        key, scope, event.value, now_ms, limit_email(tx, EmailTopic.TRADE_ACCOUNTS, channels, now_ms)
    )
