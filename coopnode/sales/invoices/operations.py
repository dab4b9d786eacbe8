"""RPC operations for invoice settings and order documents.

Documents are visible only to an order's two parties, who each build them from their own copy of the messages. Member
profiles fill in missing party details.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, replace
from typing import Any

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.messaging.messages import PARTY_ID_BYTES, get_party_member_id
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.cart.seller_terms import SellerTerms
from coopnode.sales.invoices import builder, service, ubl_export
from coopnode.sales.invoices.models import DocumentKind, DocumentParty, OrderDocument
from coopnode.sales.orders import handlers as order_handlers
from coopnode.sales.orders import operations as order_operations
from coopnode.storage import Transaction

GUEST_NAME = "Guest"
"""Shown if the buyer's name is missing or was erased."""


def show_invoice_settings(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return the invoice settings and the required fields that are missing."""
    settings = service.load_invoice_settings(tx)
    seller = service.get_issuer_details(tx, context, settings)
    return {**asdict(settings), "seller": seller, "lacks": service.list_missing_fields(seller)}, PostCommit()


def update_invoice_settings(
    tx: Transaction, context: NodeContext, *, data: Mapping[str, Any]
) -> tuple[Json, PostCommit]:
    """Update the given invoice settings. They apply to future invoices."""
    service.save_invoice_settings(tx, data)
    return show_invoice_settings(tx, context)


def export_document(
    tx: Transaction, context: NodeContext, *, order: str, paper: str, number: str = "", side: str = ""
) -> tuple[Json, PostCommit]:
    """Return a document as UBL. Without a number, the latest of its kind."""
    mailbox = MessageBox(tx, context)
    order_row = order_operations.find_order(tx, order, side)
    document = load_document(mailbox, order_row.thread_id, paper, number)
    return {
        "file": ubl_export.get_ubl_filename(document),
        "number": document.number,
        "ubl": ubl_export.render_ubl(document),
    }, PostCommit()


def void_invoice(
    tx: Transaction, context: NodeContext, *, order: str, invoice: str = "", text: str = ""
) -> tuple[Json, PostCommit]:
    """Void an invoice with a full credit note so that it can be reissued. Defaults to the latest."""
    order_row = order_operations.find_order(tx, order, OrderSide.SELLER)
    mailbox = MessageBox(tx, context)
    body = service.build_full_credit_note(order_operations.load_order(mailbox, order_row.thread_id), invoice)
    order_operations.send_order_event(
        mailbox,
        order_row.thread_id,
        OrderSide.SELLER,
        OrderEventKind.CREDIT_NOTE,
        body | ({"text": text} if text else {}),
    )
    return order_operations.show_order(tx, context, order=order, side=OrderSide.SELLER)[0], mailbox.post_commit


def load_document(mailbox: MessageBox, thread_id: bytes, kind_name: str, number: str = "") -> OrderDocument:
    """Build an order's document. Raises NotFoundError, or InvalidInputError for an unknown kind."""
    if kind_name not in set(DocumentKind):
        raise InvalidInputError(
            "Unknown document type '{kind_name}'. Choose one of: {documentkind}.",
            kind_name=kind_name[:40],
            documentkind=", ".join(DocumentKind),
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
    LegacyOperation("invoice_settings.show", show_invoice_settings, is_read_only=True),
    LegacyOperation("invoice_settings.set", update_invoice_settings),
    LegacyOperation("order.paper", export_document, is_read_only=True),
    LegacyOperation("order.retract", void_invoice),
)
