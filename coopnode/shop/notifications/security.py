"""Tells the owner about changes to credentials, bank details, keys and users.

Also warns them, at most once a day, while backups fail or the node cannot obtain or serve its certificate.
"""

from __future__ import annotations

from coopnode.common.i18n import _, format_datetime, translate_message
from coopnode.node.runtime import audit
from coopnode.node.runtime.backups.schedule import BackupScheduler
from coopnode.node.runtime.backups.status import build_backup_report
from coopnode.node.runtime.https.certificates import NodeCertificates
from coopnode.node.runtime.https.models import CertificateState
from coopnode.node.state import fork_report
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.audit_log import AuditRow
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.site.audit_descriptions import describe_sensitive_action

SENT_META_KEYS = {
    DeliveryChannel.WEBHOOK: "sent_webhook_security_notice",
    DeliveryChannel.EMAIL: "sent_email_security_notice",
}
"""Keys in `meta` that hold the ID of the last audit log entry that was reported."""
MAX_CHANGES_PER_NOTICE = 200
SHEET_REMINDER_MS = 30 * DAY_MS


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


def get_certificate_warnings(
    certificates: NodeCertificates, tx: Transaction, context: NodeContext, url: str, channel: DeliveryChannel
) -> list[OutgoingNotification]:
    """Return today's warning if there is a problem and the warning has not been sent."""
    status = certificates.status
    notification_id = f"{context.env.now_ms() // DAY_MS}.certificate"
    if status.problem is None or _was_sent(tx, notification_id, channel):
        return []
    subject = _("HTTPS for {host} needs your attention", host=status.host)
    text = f"{subject}. {status.problem.translate()}"
    if status.state is CertificateState.VALID and status.expires_at_ms is not None:
        text += " " + _("The current certificate is valid until {time}.", time=format_datetime(status.expires_at_ms))
    body = {"id": notification_id, "kind": "certificate", "text": text, "member": context.member_id.hex()}
    return [OutgoingNotification(notification_id, body, subject)]


def get_backup_warnings(
    backups: BackupScheduler, tx: Transaction, context: NodeContext, url: str, channel: DeliveryChannel
) -> list[OutgoingNotification]:
    """Return today's warning if the backup needs attention, or else this month's reminder to test the sheet."""
    now_ms = context.env.now_ms()
    findings = build_backup_report(tx, context.data_dir, now_ms).findings
    problems = [] if backups.failure is None else [backups.failure.warning]
    if fork_report.load_report(tx).newer_backups:
        problems.append(fork_report.OTHER_COPY_ALERT)
    if findings[0].severity == "error":
        problems += (finding.text for finding in findings if finding.code in ("stopped", "store_failed"))
    notification_id = f"{now_ms // DAY_MS}.backup"
    if not problems:
        problems = [finding.text for finding in findings if finding.code == "sheet_test_due"]
        notification_id = f"{now_ms // SHEET_REMINDER_MS}.sheet"
    if not problems or _was_sent(tx, notification_id, channel):
        return []
    text = " ".join([*(problem.translate() for problem in problems), f"{url}/admin/settings/backups"])
    subject = _("{name}: the backup needs your attention", name=context.config.name)
    body = {"id": notification_id, "kind": "backup", "text": text, "member": context.member_id.hex()}
    return [OutgoingNotification(notification_id, body, subject)]


def mark_warning_sent(tx: Transaction, context: NodeContext, notification_id: str, channel: DeliveryChannel) -> None:
    """Record that a warning was sent."""
    tx.meta.set(_get_meta_key(notification_id, channel), notification_id.encode())


def _was_sent(tx: Transaction, notification_id: str, channel: DeliveryChannel) -> bool:
    return tx.meta.get(_get_meta_key(notification_id, channel)) == notification_id.encode()


def _get_meta_key(notification_id: str, channel: DeliveryChannel) -> str:
    """Return the key in `meta` that holds the ID of the last such warning sent."""
    return f"sent_{channel.name.lower()}_{notification_id.partition('.')[2]}_warning"
