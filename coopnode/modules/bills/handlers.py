"""Index documents and payments, also those that come back after a restore, and email received documents."""

from __future__ import annotations

from coopnode.common.i18n import _, format_month, use_locale
from coopnode.modules.bills import service
from coopnode.modules.bills.tables import BillRecord, BillTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, load_thread
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.treasury.bills import BILL, DOCUMENT, FEE, check_message
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.buyers.guests.emails import QueuedEmail, queue_email
from coopnode.shop.invoices.settings import load_confirmed_settings
from coopnode.shop.treasury import reports

MAX_DOCUMENTS_PER_CHARGE = 50
_NEARBY_MONTHS = (0, 1, 202701 - 202612)
"""The differences between equal or adjacent months, written as YYYYMM."""


def _parse(message: DirectMessage) -> BillRecord:
    author = message.member_id
    recipient = get_party_member_id(message.recipients[0])
    return service.parse_record(
        message.body, author, recipient, thread_id=message.thread_id, sent_ms=message.sent_at_ms
    )


def _admit(mailbox: MessageBox, message: DirectMessage) -> None:
    tx = mailbox.tx
    context = mailbox.context
    record = _parse(message)
    if record.author == context.member_id or record.event != DOCUMENT:  # another's payment has no effect here
        return
    if record.key.charge == FEE:
        terms = reports.get_treasurer_terms(tx, context.require_coop()).get(record.author, ())
        is_known = any(first_ms <= record.at_ms <= last_ms for first_ms, last_ms in terms)
    else:  # around the turn of a month, the two nodes can date a commission differently
        is_known = any(
            key._replace(month=record.key.month) == record.key and abs(key.month - record.key.month) in _NEARBY_MONTHS
            for key in service.load_commissions(tx)
        )
    if not is_known:
        raise ProtocolError(RejectionReason.UNSOLICITED, "the sender has no such charge with this member")
    if sum(other.key == record.key for other in tx.table(BillTable).list_all()) >= MAX_DOCUMENTS_PER_CHARGE:
        raise ProtocolError(RejectionReason.QUOTA, "too many documents for one charge")


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    if (message := load_thread(mailbox.tx, thread_id).first_message) is None:
        return
    tx = mailbox.tx
    context = mailbox.context
    record = _parse(message)
    if record.event != DOCUMENT and record.author != context.member_id:
        return  # only kept for its author: saying that one has paid proves nothing
    is_new = tx.table(BillTable).add(record) and thread_id not in mailbox.recovered_threads
    if is_new and record.event == DOCUMENT and record.key.debtor == context.member_id:
        name = CatalogReader(tx, context).get_member_name(record.author)
        month = format_month(record.key.month)
        with use_locale(language := context.config.language):
            text = _("{name} sent you a billing document for {month}.", name=name, month=month)
        address = load_confirmed_settings(tx).email or None
        path = f"/admin/bills?period={month}"
        email = QueuedEmail(address, language, text, text, path, EmailPurpose.BILLING, record.author.hex(), BILL)
        queue_email(tx, context, email, key=f"billing {thread_id.hex()}", thread_id=thread_id)


HANDLERS = {
    BILL: MessageHandler(
        validate=lambda message, _: check_message(message),
        handle_thread=_handle_thread,
        process_pending=lambda _: None,
        should_resend=lambda _: False,
        admit=_admit,
    )
}
