"""Emails the operator, at most once a day, while backups fail."""

from __future__ import annotations

from coopnode.common.i18n import _
from coopnode.core.context import NodeContext
from coopnode.node.notifications.channels import OutgoingNotification
from coopnode.node.scheduled_backups import BackupScheduler
from coopnode.protocol.durations import DAY_MS
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import DeliveryChannel

SENT_META_KEY = "sent_email_backup_warning"
"""Key in `meta` that holds the ID of the last warning sent."""


def get_due_warnings(
    backups: BackupScheduler, tx: Transaction, context: NodeContext, url: str, channel: DeliveryChannel
) -> list[OutgoingNotification]:
    """Return today's warning if the latest backup failed and the warning has not been sent."""
    failure, notification_id = backups.failure, f"{context.env.now_ms() // DAY_MS}.backup"
    if (
        failure is None
        or channel is not DeliveryChannel.EMAIL
        or tx.meta.get(SENT_META_KEY) == notification_id.encode()
    ):
        return []
    text = f"{failure.warning.translate()} {url}/admin/settings/backups"
    subject = _("{name}: the backup failed", name=context.config.name)
    return [OutgoingNotification(notification_id, {"id": notification_id, "kind": "backup", "text": text}, subject)]


def mark_warning_sent(tx: Transaction, context: NodeContext, notification_id: str, channel: DeliveryChannel) -> None:
    """Record that a warning was sent."""
    tx.meta.set(SENT_META_KEY, notification_id.encode())
