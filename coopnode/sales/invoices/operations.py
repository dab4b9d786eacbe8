"""RPC operations for invoice settings and order documents.

Documents are visible only to an order's two parties, who each build them from their own copy of the messages. Member
profiles fill in missing party details.
"""

from __future__ import annotations

from dataclasses import replace

from msgspec.structs import asdict

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import mutation, query
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.messaging.messages import PARTY_ID_BYTES, get_party_member_id
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.sales.invoices import builder, service, xml_export
from coopnode.sales.invoices.models import DocumentKind, DocumentParty, OrderDocument
from coopnode.sales.invoices.rpc_schemas import (
    ExportOrderDocument,
    GetInvoiceSettings,
    InvoiceIssuer,
    InvoiceSettingsView,
    OrderDocumentFile,
    SetInvoiceSettings,
    VoidInvoice,
)
from coopnode.sales.invoices.settings import load_invoice_settings, save_invoice_settings
from coopnode.sales.orders import handlers as order_handlers
from coopnode.sales.orders import operations as order_operations
from coopnode.sales.orders.rpc_schemas import (
    OrderView,
)
from coopnode.storage import Transaction

GUEST_NAME = "Guest"
"""Shown if the buyer's name is missing or was erased."""


def get_invoice_settings(tx: Transaction, context: NodeContext, _: GetInvoiceSettings) -> InvoiceSettingsView:
    """Return the invoice settings and the required fields that are missing."""
    settings = load_invoice_settings(tx)
    issuer = service.get_issuer_details(tx, context, settings)
    return InvoiceSettingsView(
        **asdict(settings), issuer=InvoiceIssuer(**issuer), missing_fields=service.list_missing_fields(issuer)
    )


def set_invoice_settings(
    tx: Transaction, context: NodeContext, request: SetInvoiceSettings
) -> tuple[InvoiceSettingsView, PostCommit]:
    """Update the given invoice settings."""
    save_invoice_settings(tx, request)
    return get_invoice_settings(tx, context, GetInvoiceSettings()), PostCommit()


def export_document(tx: Transaction, context: NodeContext, request: ExportOrderDocument) -> OrderDocumentFile:
    """Return an invoice or other order document as UBL XML."""
    row = order_operations.find_order(tx, request.order, request.side)
    document = load_document(MessageBox(tx, context), row.thread_id, request.kind, request.number)
    return OrderDocumentFile(xml_export.get_ubl_filename(document), document.number, xml_export.render_ubl(document))


def void_invoice(tx: Transaction, context: NodeContext, request: VoidInvoice) -> tuple[OrderView, PostCommit]:
    """Issue a credit note for everything that remains on an invoice."""
    thread_id = order_operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    mailbox = MessageBox(tx, context)
    fields = service.build_full_credit_note(order_operations.load_order(mailbox, thread_id), request.invoice)
    if request.text:
        fields["text"] = request.text
    order_operations.send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.CREDIT_NOTE, fields)
    return order_operations.load_order_view(mailbox, thread_id, OrderSide.SELLER), mailbox.post_commit


def load_document(mailbox: MessageBox, thread_id: bytes, kind_name: str, number: str = "") -> OrderDocument:
    """Build an order's document. Raises NotFoundError, or InvalidInputError for an unknown kind."""
    if kind_name not in set(DocumentKind):
        raise InvalidInputError(
            "Unknown document type '{kind}'. Choose one of: {choices}.",
            kind=kind_name[:40],
            choices=", ".join(DocumentKind),
        )
    order, kind = order_operations.load_order(mailbox, thread_id), DocumentKind(kind_name)
    if not number:
        number = next(
            (
                document_number
                for document_kind, document_number in reversed(builder.list_documents(order))
                if document_kind is kind
            ),
            "",
        )
    return builder.build_document(
        order, thread_id, kind, number, _get_seller_party(mailbox, order), _get_buyer_party(mailbox, order)
    )


def _get_seller_party(mailbox: MessageBox, order: OrderState) -> DocumentParty:
    member_id = get_party_member_id(order.seller)
    return _with_default_name(
        builder.parse_party(SellerTerms(mailbox.tx, mailbox.context, member_id).get_profile(), member=member_id.hex()),
        mailbox,
        member_id,
    )


def _get_buyer_party(mailbox: MessageBox, order: OrderState) -> DocumentParty:
    """Return the customer named in the order, or else the buying member."""
    member_id, is_guest = get_party_member_id(order.buyer), order.buyer[PARTY_ID_BYTES - 1] != 0
    destination = {name: value for name in ("country", "postcode") if (value := (order.request or {}).get(name))}
    customer = order_handlers.load_customer(mailbox, order)
    address = customer.get("billing_address") or customer.get("shipping_address") or {}
    customer |= address | ({"address": address["street"]} if "street" in address else {})
    if is_guest:
        party = builder.parse_party(destination | customer)
        return party if party.name else replace(party, name=GUEST_NAME)
    profile = {} if customer.get("name") else SellerTerms(mailbox.tx, mailbox.context, member_id).get_profile()
    return _with_default_name(
        builder.parse_party(destination | profile | customer, member=member_id.hex()), mailbox, member_id
    )


def _with_default_name(party: DocumentParty, mailbox: MessageBox, member_id: bytes) -> DocumentParty:
    return (
        party
        if party.name
        else replace(party, name=CatalogReader(mailbox.tx, mailbox.context).get_member_name(member_id))
    )


OPERATIONS = (
    query(GetInvoiceSettings, get_invoice_settings),
    mutation(SetInvoiceSettings, set_invoice_settings),
    query(ExportOrderDocument, export_document),
    mutation(VoidInvoice, void_invoice),
)
