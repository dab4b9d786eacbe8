"""What a node would send, for tests that run no mail server."""

from __future__ import annotations

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests.emails import EMAIL_JOB, SIGN_IN_EMAIL_JOB, QueuedEmail, decode_email
from coopnode.shop.notifications import delivery
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import DeliveryChannel


def get_due_notifications(tx: Transaction, context: NodeContext, url: str, kind: str) -> list[OutgoingNotification]:
    """Return the queued notifications of a channel that still apply, oldest first."""
    built = (delivery.prepare_email(tx, context, job, url) for job in reversed(tx.jobs.list_latest(1_000, kind=kind)))
    return [notification for notification in built if isinstance(notification, OutgoingNotification)]


def take_due_emails(tx: Transaction, context: NodeContext, url: str, *kinds: str) -> list[OutgoingNotification]:
    """Remove and return the emails that the quotas allow now."""
    emails = []
    for kind in kinds or (SIGN_IN_EMAIL_JOB, EMAIL_JOB, DeliveryChannel.EMAIL):
        for job in reversed(tx.jobs.list_latest(1_000, kind=kind)):
            outcome = delivery.prepare_email(tx, context, job, url)
            if isinstance(outcome, OutgoingNotification):
                outcome = delivery.apply_quotas(tx, context, job, outcome) or outcome
            if isinstance(outcome, OutgoingNotification):
                emails.append(outcome)
            elif outcome.is_skipped or outcome.cause:
                continue
            tx.jobs.delete(job_id=job.job_id)
    return emails


def list_queued_emails(tx: Transaction) -> list[QueuedEmail]:
    return [decode_email(job) for job in reversed(tx.jobs.list_latest(1_000, kind=EMAIL_JOB))]
