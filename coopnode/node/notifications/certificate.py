"""Warns the operator, at most once a day, while the node cannot obtain or serve its certificate."""

from __future__ import annotations

from coopnode.common.i18n import _, format_datetime
from coopnode.core.context import NodeContext
from coopnode.node.https.manager import CertificateManager
from coopnode.node.https.models import CertificateState
from coopnode.node.notifications.channels import OutgoingNotification
from coopnode.protocol.durations import DAY_MS
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import DeliveryChannel

SENT_META_KEYS = {
    DeliveryChannel.WEBHOOK: "sent_webhook_certificate_warning",
    DeliveryChannel.EMAIL: "sent_email_certificate_warning",
}
"""Keys in `meta` that hold the ID of the last warning sent."""


def get_due_warnings(
    certificates: CertificateManager, tx: Transaction, context: NodeContext, url: str, channel: DeliveryChannel
) -> list[OutgoingNotification]:
    """Return today's warning if there is a problem and the warning has not been sent."""
    status, notification_id = certificates.status, f"{context.env.now_ms() // DAY_MS}.certificate"
    if status.problem is None or tx.meta.get(SENT_META_KEYS[channel]) == notification_id.encode():
        return []
    subject = _("HTTPS for {host} needs your attention", host=status.host)
    text = f"{subject}. {status.problem.translate()}"
    if status.state is CertificateState.VALID and status.expires_at_ms is not None:
        text += " " + _("The current certificate is valid until {time}.", time=format_datetime(status.expires_at_ms))
    body = {"id": notification_id, "kind": "certificate", "text": text, "member": context.member_id.hex()}
    return [OutgoingNotification(notification_id, body, subject)]


def mark_warning_sent(tx: Transaction, context: NodeContext, notification_id: str, channel: DeliveryChannel) -> None:
    """Record that a warning was sent."""
    tx.meta.set(SENT_META_KEYS[channel], notification_id.encode())
