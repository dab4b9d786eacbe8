"""Hourly limits on the emails to the operator that strangers and other members can trigger.

Each topic has its own limit, applied when a notification is queued, so that a flood neither fills the queue nor
silences another topic. The admin pages and webhooks still get every notification.
"""

from __future__ import annotations

from enum import StrEnum

from coopnode.node.storage import Transaction
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable

MAX_EMAILS_PER_WINDOW = 10
WINDOW_MS = 3_600_000
NOTIFICATION_SCOPE = "email_limit"
"""Scope of the email that says that a limit was reached. Its event kind is the topic."""


class EmailTopic(StrEnum):
    """A group of notifications that share a limit. New orders have none."""

    ROOMS = "rooms"
    REPORTS = "reports"
    ORDER_MESSAGES = "order_messages"
    ORDER_UPDATES = "order_updates"
    TRADE_ACCOUNTS = "trade_accounts"
    MEMBER_MESSAGES = "member_messages"


def limit_email(
    tx: Transaction, topic: EmailTopic, channels: frozenset[DeliveryChannel], now_ms: int, sender: bytes = b""
) -> frozenset[DeliveryChannel]:
    """Count a notification to the operator and return its channels, without email once the topic is over its limit.

    The first notification over the limit queues one email that says so. A *sender*, a member ID, has their own limit.
    """
    if DeliveryChannel.EMAIL not in channels:
        return channels
    start_key = f"email_window_{topic}{sender.hex()}"
    count_key = f"email_count_{topic}{sender.hex()}"
    count = tx.meta.get_int(count_key) + 1
    if not 0 <= now_ms - tx.meta.get_int(start_key) < WINDOW_MS:
        tx.meta.set_int(start_key, now_ms)
        count = 1
    tx.meta.set_int(count_key, count)
    if count == MAX_EMAILS_PER_WINDOW + 1:
        tx.table(NotificationTable).add(
            b"", NOTIFICATION_SCOPE, topic.value, now_ms, frozenset({DeliveryChannel.EMAIL})
        )
    return channels if count <= MAX_EMAILS_PER_WINDOW else channels - {DeliveryChannel.EMAIL}
