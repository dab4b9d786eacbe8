"""Queue an email whose text is already known. One that is built from an order when it is sent is a notification."""

from __future__ import annotations

import msgspec

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose, reserve_repeat

EMAIL_JOB = "email"
SIGN_IN_EMAIL_JOB = "sign_in_email"


class QueuedEmail(msgspec.Struct, frozen=True):
    """An email with its subject and text in the recipient's language."""

    address: str | None
    """None for the operator."""
    language: str
    subject: str
    text: str
    path: str = ""
    """A page of this site to link to after the text."""
    purpose: EmailPurpose | None = None
    """The quotas that apply. None for an email that the holder of an account expects."""
    sender: str = ""
    """Whose quota it counts toward: a member ID in hex, or a keyed hash."""
    event_id: str = ""
    """The order event whose documents are attached, in hex."""


def queue_email(
    tx: Transaction, context: NodeContext, email: QueuedEmail, *, key: str = "", thread_id: bytes = b""
) -> None:
    """Queue an email, unless this node sends none, one with the same *key* is waiting, or it is repeated too often.

    If it is unsent, it is erased with its address, or with the messages of the order *thread_id*.
    """
    if not context.config.smtp_server:
        return
    content = f"{email.subject} {email.text} {email.path}"
    if email.address and email.purpose is None and not reserve_repeat(tx, context, email.address, content):
        return  # another member can trigger these at will, for example by changing terms back and forth
    key = key or f"{email.purpose or 'account'} {context.env.random_bytes(8).hex()}"
    payload = msgspec.json.encode(email)
    tx.jobs.add(JobRow(EMAIL_JOB, key, context.env.now_ms(), payload, email.purpose or "", subject_id=thread_id))


def decode_email(job: JobRow) -> QueuedEmail:
    """Return the email of a job."""
    return msgspec.json.decode(job.payload, type=QueuedEmail)


def erase_emails(tx: Transaction, address: str) -> None:
    """Delete the unsent emails that go to a lowercase address or mention it."""
    for job in tx.jobs.list_latest(tx.jobs.count(kind=EMAIL_JOB), kind=EMAIL_JOB):
        email = decode_email(job)
        if address in f"{email.address} {email.text}".lower().split():
            tx.jobs.delete(job_id=job.job_id)
