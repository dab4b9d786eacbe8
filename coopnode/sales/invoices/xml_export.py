"""Export an invoice or any other order document as XML that accounting software can import.

The format is the Universal Business Language (UBL 2.1), as profiled by the Peppol e-invoicing network.
"""

from __future__ import annotations

from collections.abc import Callable

from coopnode.sales.invoices import ubl_invoice, ubl_order
from coopnode.sales.invoices.models import DocumentKind, OrderDocument

_RENDERERS: dict[DocumentKind, Callable[[OrderDocument], str]] = {
    DocumentKind.ORDER: ubl_order.render_order,
    DocumentKind.CONFIRMATION: ubl_order.render_order_response,
    DocumentKind.PACKING_SLIP: ubl_order.render_despatch_advice,
    DocumentKind.INVOICE: ubl_invoice.render_invoice,
    DocumentKind.CREDIT_NOTE: ubl_invoice.render_invoice,
}


def render_ubl(document: OrderDocument) -> str:
    """Render a document as XML."""
    return _RENDERERS[document.kind](document)


def get_ubl_filename(document: OrderDocument) -> str:
    """Return the download filename, such as "invoice-2027-00001.xml"."""
    order_number = "".join(
        char if char.isalnum() else "-" for char in f"{document.order_number or document.order_id[:8]}"
    )
    document_number = "".join(char if char.isalnum() else "-" for char in document.number)
    return {
        DocumentKind.ORDER: f"order-{order_number}.xml",
        DocumentKind.CONFIRMATION: f"confirmation-{order_number}.xml",
        DocumentKind.PACKING_SLIP: f"packing-slip-{order_number}-{document_number}.xml",
        DocumentKind.INVOICE: f"invoice-{document_number}.xml",
        DocumentKind.CREDIT_NOTE: f"credit-note-{document_number}.xml",
    }[document.kind]
