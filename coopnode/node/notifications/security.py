"""Tells the owner about changes to credentials, bank details, keys and users."""

from __future__ import annotations

from coopnode.accounts import audit
from coopnode.common.i18n import _, format_datetime, translate_message
from coopnode.core.context import NodeContext
from coopnode.node.audit_descriptions import describe_sensitive_action
from coopnode.node.notifications.channels import OutgoingNotification
from coopnode.storage import Transaction
from coopnode.storage.tables.audit_log import AuditRow
from coopnode.storage.tables.notifications import DeliveryChannel

SENT_META_KEYS = {
    DeliveryChannel.WEBHOOK: "sent_webhook_security_notice",
    DeliveryChannel.EMAIL: "sent_email_security_notice",
}
"""Keys in `meta` that hold the ID of the last audit log entry that was reported."""
MAX_CHANGES_PER_NOTICE = 200


def get_due_notices(
    tx: Transaction, context: NodeContext, url: str, channel: DeliveryChannel
) -> list[OutgoingNotification]:
    """Return one notice that lists the changes since the last one, if there are any."""
    sent_id = tx.meta.get_int(SENT_META_KEYS[channel])
    changes = audit.list_recent_changes(tx, context.env.now_ms(), MAX_CHANGES_PER_NOTICE, sent_id)
    if not changes:
        return []
    subject = _("{name}: credentials, bank details, keys or users were changed", name=context.config.name)
    lines = [_format_change(row) for row in reversed(changes)]
    advice = _("If you did not expect this, check the audit log and run `coopnode user reset` for that user.")
    text = "\n".join([f"{subject}.", "", *lines, "", advice, f"{url}/admin/audit-log"])
    notification_id = f"{changes[0].entry_id}.security"
    body = {"id": notification_id, "kind": "security", "text": text, "member": context.member_id.hex()}
    return [OutgoingNotification(notification_id, body, subject)]


def _format_change(row: AuditRow) -> str:
    description = translate_message(describe_sensitive_action(row.action))
    target = f" ({row.target})" if row.target else ""
    return f"{format_datetime(row.at_ms)}, {row.actor or _('Command line')}: {description}{target}"


def mark_notice_sent(tx: Transaction, _context: NodeContext, notification_id: str, channel: DeliveryChannel) -> None:
    """Record that a notice was sent."""
    tx.meta.set_int(SENT_META_KEYS[channel], int(notification_id.partition(".")[0]))
