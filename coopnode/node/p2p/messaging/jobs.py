"""Retries the messages and threads that were set aside."""

from __future__ import annotations

from coopnode.common.features import get_modules
from coopnode.common.i18n import Message
from coopnode.node.p2p.hooks import run_module_maintenance
from coopnode.node.p2p.messaging.send_receive import INBOX_JOB, OUTBOX_JOB, THREAD_JOB, MessageBox, load_message_handler
from coopnode.node.state.context import NodeContext
from coopnode.node.state.jobs import JobKind, in_transaction
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow


def _handle_again(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    mailbox = MessageBox(tx, context)
    (kind, thread, *_) = f"{job.key} ".split(" ")
    if not thread and kind in get_modules():
        run_module_maintenance(mailbox, get_modules()[kind])
    elif not thread:
        load_message_handler(kind).process_pending(mailbox)
    elif not tx.messages.is_thread_deleted(bytes.fromhex(thread)):
        mailbox.dispatch(kind, bytes.fromhex(thread))


def _send_again(tx: Transaction, _: NodeContext, job: JobRow) -> None:
    tx.messages.retry_now(job.member_id)
    tx.post_commit.has_outgoing_messages = True


JOB_KINDS = (
    JobKind(INBOX_JOB, Message("Receive a message (its sender tries again)")),
    JobKind(OUTBOX_JOB, Message("Send a message to a member"), in_transaction(_send_again)),
    JobKind(THREAD_JOB, Message("Process stored messages"), in_transaction(_handle_again)),
)
