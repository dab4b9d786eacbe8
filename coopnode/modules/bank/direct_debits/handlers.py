"""Receive the messages of direct debit mandates."""

from __future__ import annotations

from contextlib import suppress

from coopnode.common.errors import InvalidInputError
from coopnode.modules.bank.direct_debits.service import index_thread, load_mandate
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, load_thread
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.treasury import mandates
from coopnode.protocol.treasury.mandates import MANDATE, MandateEventKind

_RETRY_MS = 600_000


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Index a thread and, as its treasurer, confirm a revocation."""
    first = load_thread(mailbox.tx, thread_id).first_message
    if first is None or first.kind != MANDATE:
        return
    index_thread(mailbox.tx, first)
    thread = load_mandate(mailbox, first.member_id, get_party_member_id(first.recipients[0]))
    is_treasurer = first.member_id == mailbox.context.member_id
    if thread and is_treasurer and thread.state.is_revoked and not thread.state.is_released:
        if mailbox.can_auto_reply and not thread.has_gaps:
            with suppress(InvalidInputError):  # the thread is full, so no debit can follow either
                thread.send(mailbox, MandateEventKind.RELEASE, {})
        else:
            mailbox.tx.messages.set_timer(thread_id, MANDATE, mailbox.context.env.now_ms() + _RETRY_MS)


HANDLERS = {MANDATE: MessageHandler(mandates.check_message, _handle_thread, lambda _: None, lambda _: True)}
