"""Email invoices, credit notes and reminders to a buyer's billing address. The buyer's node does this."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress

from coopnode.common import i18n
from coopnode.common.errors import NotFoundError
from coopnode.common.features import Providers
from coopnode.common.money import format_money
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.guests import emails
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.invoices import archive, files, issuing
from coopnode.shop.invoices.models import DocumentFormat, DocumentKind
from coopnode.shop.orders import descriptions, loading
from coopnode.shop.payments.status import list_open_invoices

_ = i18n._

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
    event_id = message.message_id.hex()
    name = CatalogReader(tx, context).get_member_name(message.member_id)
    with (
        i18n.use_locale(issuing.get_language(context, order)),
        i18n.use_country(get_shop_country(tx, context)),
        i18n.use_zone(context.config.zone),
    ):
        language = i18n.get_locale()
        if event.kind is OrderEventKind.INVOICE and "collective" in event.body:  # It is about several orders.
            subject = _("{label}: {value}", label=name, value=_("Invoice {number}", number=event.body["number"]))
        else:
            subject = descriptions.format_notification(event.kind, OrderSide.BUYER, number=order.number, name=name)
        text = "\n\n".join(
            [subject, *(_describe_document(order, issued) for issued in _list_documents(order, event_id))]
        )
    email = emails.QueuedEmail(
        address, language, subject, text, path, EmailPurpose.BILLING, message.member_id.hex(), event_id
    )
    emails.queue_email(tx, context, email, key=f"billing {event_id}", thread_id=message.thread_id)


def _list_documents(order: OrderState, event_id: str) -> list[OrderInvoice]:
    """Return the document that an event issued; for a reminder, the open invoices."""
    documents = [issued for issued in (*order.invoices, *order.credit_notes) if issued.message_id.hex() == event_id]
    return documents or [invoice for invoice, _open_minor in list_open_invoices(order)]


def _describe_document(order: OrderState, issued: OrderInvoice) -> str:
    """Return the lines by which accounts payable finds and schedules an invoice or credit note."""
    is_collective = archive.is_collective(issued)
    total_minor = issued.body["collective"]["total_minor"] if is_collective else issued.total.total_minor
    if issued.credited_invoice:
        title = _("Credit note {number}", number=issued.number)
    elif issued.body.get("receipt"):
        title = _("Receipt {number}", number=issued.number)
    else:
        title = _("Invoice {number}", number=issued.number)
    rows = [(title, format_money(total_minor, order.currency)), (_("Credit for"), issued.credited_invoice)]
    open_minor = next((minor for invoice, minor in list_open_invoices(order) if invoice is issued), 0)
    if not is_collective:  # This order knows only its own share of that.
        rows.append((_("Purchase order number"), order.purchase_order_number))
        rows.append((_("Amount due"), format_money(open_minor, order.currency) if open_minor else ""))
    if "due_ms" in issued.body and (open_minor or is_collective):
        rows.append((_("Due date"), i18n.format_date(issued.body["due_ms"])))
    return "\n".join(_("{label}: {value}", label=label, value=value) for label, value in rows if value)


def iter_attachments(
    mailbox: MessageBox, thread_id: bytes, event_id: str, *, with_collective: bool = True
) -> Iterator[tuple[str, bytes]]:
    """Yield the name and content of the PDF that an event issued; for a reminder, those of the open invoices."""
    if load := ATTACHMENTS.find(event_id):
        yield from (file for file in load(mailbox, thread_id) if len(file[1]) <= MAX_ATTACHED_BYTES)
        return
    if not event_id or (order := loading.reduce_thread(load_thread(mailbox.tx, thread_id))) is None:
        return
    size = 0
    for issued in _list_documents(order, event_id):
        if archive.is_collective(issued) and not with_collective:
            continue
        with suppress(NotFoundError):
            content = archive.load_file(mailbox.tx, issued, DocumentFormat.PDF)
            if (size := size + len(content)) > MAX_ATTACHED_BYTES or not content.startswith(b"%PDF-"):
                return  # another member wrote it
            kind = DocumentKind.CREDIT_NOTE if issued.credited_invoice else DocumentKind.INVOICE
            yield files.get_filename(kind, "", issued.number, DocumentFormat.PDF), content
