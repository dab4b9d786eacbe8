"""Email invoices, credit notes and reminders to a buyer's billing address. The buyer's node does this."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress

from coopnode.common import i18n
from coopnode.common.errors import NotFoundError
from coopnode.common.features import Providers
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.guests import emails
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.invoices import archive, files, issuing
from coopnode.shop.invoices.models import DocumentFormat, DocumentKind
from coopnode.shop.orders import descriptions, loading
from coopnode.shop.payments.status import list_open_invoices

BILLING_EVENTS = (OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE, OrderEventKind.PAYMENT_REMINDER)
MAX_ATTACHED_BYTES = 4 * 1024 * 1024
ATTACHMENTS = Providers[Callable[[MessageBox, bytes], list[tuple[str, bytes]]]]("attachment")
"""Load the PDF or CSV files about something that is no order. An email names the provider in place of an event."""


def queue_billing_email(
    tx: Transaction, context: NodeContext, order: OrderState, event: OrderEvent, address: str | None, path: str = ""
) -> None:
    """Queue the email for a seller's event, if it concerns billing. The *address* None is the operator's."""
    if event.reason is not None or event.kind is None or event.kind not in BILLING_EVENTS:
        return
    if event.kind is OrderEventKind.INVOICE and "document" in event.body.get("collective", ()):
        return  # sent with its first order
    message = event.message
    name = CatalogReader(tx, context).get_member_name(message.member_id)
    with i18n.use_locale(issuing.get_language(context, order)):
        language = i18n.get_locale()
        text = descriptions.format_notification(event.kind, OrderSide.BUYER, number=order.number, name=name)
    event_id = message.message_id.hex()
    email = emails.QueuedEmail(
        address, language, text, text, path, EmailPurpose.BILLING, message.member_id.hex(), event_id
    )
    emails.queue_email(tx, context, email, key=f"billing {event_id}", thread_id=message.thread_id)


def iter_attachments(
    mailbox: MessageBox, thread_id: bytes, event_id: str, *, with_collective: bool = True
) -> Iterator[tuple[str, bytes]]:
    """Yield the name and content of the PDF that an event issued; for a reminder, those of the open invoices."""
    if load := ATTACHMENTS.find(event_id):
        yield from (file for file in load(mailbox, thread_id) if len(file[1]) <= MAX_ATTACHED_BYTES)
        return
    if not event_id or (order := loading.reduce_thread(load_thread(mailbox.tx, thread_id))) is None:
        return
    documents = [issued for issued in (*order.invoices, *order.credit_notes) if issued.message_id.hex() == event_id]
    size = 0
    for issued in documents or [invoice for invoice, _open_minor in list_open_invoices(order)]:
        if archive.is_collective(issued) and not with_collective:
            continue
        with suppress(NotFoundError):
            content = archive.load_file(mailbox.tx, issued, DocumentFormat.PDF)
            if (size := size + len(content)) > MAX_ATTACHED_BYTES or not content.startswith(b"%PDF-"):
                return  # another member wrote it
            kind = DocumentKind.CREDIT_NOTE if issued.credited_invoice else DocumentKind.INVOICE
            yield files.get_filename(kind, "", issued.number, DocumentFormat.PDF), content
