"""The jobs that send notifications. All email to anyone but the operator leaves through `_send_email`."""

from __future__ import annotations

from contextlib import suppress

from msgspec.structs import replace

from coopnode.common.i18n import Message
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.jobs import JobKind, JobResult
from coopnode.node.state.shop_country import use_shop_locale
from coopnode.node.storage import StorageUnavailableError, Transaction
from coopnode.node.storage.tables.jobs import MIN_ATTEMPTS_TO_WARN, JobRow
from coopnode.shop.buyers.guests import email_quotas, emails
from coopnode.shop.buyers.guests.emails import EMAIL_JOB, SIGN_IN_EMAIL_JOB
from coopnode.shop.notifications import guest_email
from coopnode.shop.notifications.builders import load_brand
from coopnode.shop.notifications.channels import (
    ALERT_JOB,
    EmailChannel,
    NotificationDeliveryError,
    OutgoingNotification,
    is_email_paused,
    publish_webhook,
)
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import (
    REMOTE_GUEST_SCOPE,
    DeliveryChannel,
    NotificationTable,
    decode_notification,
)
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderTable

RETRY_DELAYS_S = (60, 120, 240, 480, 960, 1_920, *72 * [3_600])
"""About three days. An email that the mail server refuses is retried hourly even after that."""
SELLER_POLL_MS = 500
MAX_SMTP_CONNECTIONS = 8
"""Per destination, and reached only while the server stalls."""
_OVER_QUOTA = Message("The limit on email to unconfirmed addresses has been reached.")


def build_notification(tx: Transaction, context: NodeContext, job: JobRow, url: str) -> OutgoingNotification | None:
    """Return what a job sends, or None if that no longer applies, as after an erasure or without consent."""
    from coopnode.shop.invoices.emails import iter_attachments
    from coopnode.shop.notifications import orders

    with use_shop_locale(tx, context):
        if job.kind == SIGN_IN_EMAIL_JOB:
            return guest_email.build_sign_in_email(tx, context, bytes.fromhex(job.key), url)
        if job.kind != EMAIL_JOB:
            return orders.build_notification(tx, context, decode_notification(job), url)
    email = emails.decode_email(job)
    text = f"{email.text}\n\n{url}{email.path}" if email.path else email.text
    files = tuple(iter_attachments(MessageBox(tx, context), job.subject_id, email.event_id))
    notification = OutgoingNotification(job.key, {"text": text}, email.subject, files=files, language=email.language)
    if email.address is None:
        return notification
    if email.purpose is None:
        return guest_email.address_to_user(tx, context, notification, email.address, url)
    return guest_email.address_with_stop_link(context, notification, email.address, url, email.purpose, email.sender)


def prepare_email(tx: Transaction, context: NodeContext, job: JobRow, url: str) -> OutgoingNotification | JobResult:
    """Return a job's email, or its result if there is nothing to send now."""
    from coopnode.shop.notifications import orders

    if job.kind == DeliveryChannel.EMAIL and orders.is_waiting_for_sellers(tx, context, decode_notification(job)):
        return JobResult(next_ms=context.env.now_ms() + SELLER_POLL_MS, is_skipped=True)
    if (email := build_notification(tx, context, job, url)) is None:
        return JobResult()
    return replace(email, brand=email.brand or load_brand(tx, context, context.member_id, url))


def apply_quotas(tx: Transaction, context: NodeContext, job: JobRow, email: OutgoingNotification) -> JobResult | None:
    """Count an email to an unconfirmed address. Returns the job's result if it may not be sent now."""
    recipient = email.recipient
    now_ms = context.env.now_ms()
    if recipient is None or recipient.purpose is None:
        return None
    if tx.table(EmailSubscriptionTable).is_blocked(email_quotas.hash_address(context, recipient.address), now_ms):
        return JobResult()
    if _is_confirmation_over_quota(tx, job) or not email_quotas.claim(
        tx, context, recipient.purpose, recipient.address, recipient.sender, job.job_id
    ):
        return JobResult(_OVER_QUOTA, is_final=job.attempts >= len(RETRY_DELAYS_S))
    return None


def _find_checkout(tx: Transaction, job: JobRow) -> bytes | None:
    """Return the ID of the checkout whose guest a job emails, or None."""
    if job.kind != DeliveryChannel.EMAIL or decode_notification(job).side != GUEST_SIDE:
        return None
    row = tx.table(OrderTable).get(job.subject_id, GUEST_SIDE)
    return None if row is None else row.cart_id


def _is_confirmation_over_quota(tx: Transaction, job: JobRow) -> bool:
    """Return whether a job is an update that must not get around the quota on its order's confirmation."""
    from coopnode.shop.orders.notifications import find_first_email

    if job.kind == DeliveryChannel.EMAIL and decode_notification(job).side == REMOTE_GUEST_SCOPE:
        unsent = tx.table(NotificationTable).list_unsent_emails(job.subject_id, REMOTE_GUEST_SCOPE, "accept")
        return any(first.job_id != job.job_id and first.cause == _OVER_QUOTA for first in unsent)
    if (checkout_id := _find_checkout(tx, job)) is None or not decode_notification(job).event_id:
        return False
    first = find_first_email(tx, checkout_id)
    return first is not None and first.cause == _OVER_QUOTA


def _report_outcome(tx: Transaction, context: NodeContext, job: JobRow, result: JobResult) -> None:
    """Let the sellers know whether their guest was reached, but not of a failure that may pass in minutes."""
    from coopnode.shop.orders.email_status import report_to_sellers

    is_sent = result.cause is None
    is_certain = is_sent or result.is_final or job.attempts + 1 >= MIN_ATTEMPTS_TO_WARN
    if is_certain and (checkout_id := _find_checkout(tx, job)):
        is_emailed = is_sent and tx.table(EmailSubscriptionTable).is_active(checkout_id)
        report_to_sellers(tx, context, checkout_id, is_emailed=is_emailed)


async def _send_email(host: NodeHost, job: JobRow) -> JobResult | None:
    email = await host.read(prepare_email, host.context, job, _get_site_url(host))
    if isinstance(email, JobResult):
        return email
    result = await host.write(apply_quotas, host.context, job, email) or await _transmit(host.context, email)
    if email.recipient is not None:
        with suppress(StorageUnavailableError):  # A full disk must not have the email sent again.
            await host.run_action(lambda tx: _report_outcome(tx, host.context, job, result))
    return result


async def _transmit(context: NodeContext, email: OutgoingNotification) -> JobResult:
    try:
        await EmailChannel(context).send(email)
    except NotificationDeliveryError as error:
        return JobResult(error.message, is_final=error.is_permanent)
    return JobResult()


async def _send_webhook(host: NodeHost, job: JobRow) -> None:
    if notification := await host.read(build_notification, host.context, job, _get_site_url(host)):
        await host.write(publish_webhook, host.context, notification)


def _get_site_url(host: NodeHost) -> str:
    return host.context.config.public_url.rstrip("/") or host.url


def _define_email_job(name: str, title: Message) -> JobKind:
    return JobKind(
        name, title, _send_email, RETRY_DELAYS_S, MAX_SMTP_CONNECTIONS, never_gives_up=True, is_paused=is_email_paused
    )


JOB_KINDS = (
    ALERT_JOB,
    JobKind(DeliveryChannel.WEBHOOK, Message("Notification by webhook"), _send_webhook, RETRY_DELAYS_S),
    _define_email_job(EMAIL_JOB, Message("Email")),
    _define_email_job(SIGN_IN_EMAIL_JOB, Message("Sign-in email")),
    _define_email_job(DeliveryChannel.EMAIL, Message("Notification by email")),
)
