"""RPC operations for invoice settings, invoices and the other order documents.

Documents are visible only to an order's two parties.
"""

from __future__ import annotations

from msgspec.structs import asdict, replace

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import _, to_date
from coopnode.common.schemas import Json
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderInvoice, OrderState
from coopnode.protocol.orders.reducer import validate_event
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices import archive, builder, files, issuing, late_exemptions, parties, peppol, requirements
from coopnode.shop.invoices import rpc_schemas as schemas
from coopnode.shop.invoices.models import DocumentFormat, DocumentKind, Invoice, OrderDocument
from coopnode.shop.invoices.settings import (
    get_issuer,
    load_invoice_settings,
    load_taxing_terms,
    publish_tax_policies,
    save_invoice_settings,
)
from coopnode.shop.invoices.tax_status import record_status
from coopnode.shop.ledger.periods import parse_past_day
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders import sending
from coopnode.shop.orders.loading import load_note
from coopnode.shop.orders.rpc_schemas import OrderView
from coopnode.shop.payments.methods import check_transfer_accounts
from coopnode.shop.taxes.decision import follows_eu_rules
from coopnode.shop.taxes.held_orders import resume_held_orders


def get_invoice_settings(
    tx: Transaction, context: NodeContext, _: schemas.GetInvoiceSettings
) -> schemas.InvoiceSettingsView:
    """Return the invoice settings and the required fields that are missing."""
    settings = load_invoice_settings(tx)
    issuer = get_issuer(tx, context, settings)
    return schemas.InvoiceSettingsView(
        **asdict(settings), issuer=issuer, missing_fields=requirements.list_missing_settings(issuer)
    )


def set_invoice_settings(
    tx: Transaction, context: NodeContext, request: schemas.SetInvoiceSettings
) -> schemas.InvoiceSettingsView:
    """Update the given invoice settings."""
    before = load_invoice_settings(tx)
    today = to_date(context.env.now_ms(), context.config.zone)
    since = parse_past_day(request.tax_status_since, today, "tax_status_since") if request.tax_status_since else None
    save_invoice_settings(tx, request, get_shop_country(tx, context))
    record_status(tx, before, load_invoice_settings(tx), since, today)
    options = request.vat_id, request.tax_free_eu_sales, request.tax_free_exports, request.reverse_charge_tag
    if any(value is not None for value in (request.default_tax_rate, *options)):
        publish_tax_policies(tx, context)
    if not follows_eu_rules(load_taxing_terms(tx, context).tax_origin):
        resume_held_orders(tx, context)
    check_transfer_accounts(tx, context)
    return get_invoice_settings(tx, context, schemas.GetInvoiceSettings())


def check_invoice(tx: Transaction, context: NodeContext, request: schemas.CheckInvoice) -> schemas.InvoiceCheck:
    """Return what an order's next invoice still needs. Raises InvalidInputError if there is nothing to invoice."""
    thread_id = order_operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    order = order_operations.load_order(tx, thread_id)
    with sending.checking_event():
        for number in issuing.list_open_receipts(order):  # which the invoice would replace
            void = {"event": OrderEventKind.CREDIT_NOTE.value, "number": f"-{number}", "issued_ms": 0}
            order = validate_event(order, OrderSide.SELLER, void | issuing.build_full_credit_note(order, number))
        draft, _rest = issuing.draft_first_invoice(
            tx, context, thread_id, order, OrderEventKind.INVOICE, {"receipt": False}
        )
    buyer = draft.invoice.buyer
    billing = schemas.BillingDetails(parties.to_postal_address(buyer), buyer.vat_id)
    return schemas.InvoiceCheck(draft.gaps, requirements.describe_gaps(draft.gaps), billing)


def issue_invoice(tx: Transaction, context: NodeContext, request: schemas.IssueInvoice) -> OrderView:
    """Issue an invoice with details that the order lacks."""
    thread_id = order_operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    mailbox = MessageBox(tx, context)
    fields = dict(request.data)
    if request.taxes:
        fields["taxes"] = _resolve_taxes(order_operations.load_order(tx, thread_id), request)
    order_operations.send_order_event(
        mailbox, thread_id, OrderSide.SELLER, OrderEventKind.INVOICE, fields, billing=request.billing
    )
    return order_operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def _resolve_taxes(order: OrderState, request: schemas.IssueInvoice) -> list[Json]:
    """Return the `taxes` field of an invoice event. A product's deposit gets the product's tax."""
    untaxed = issuing.list_untaxed_lines(order)
    taxes = []
    for stated in request.taxes:
        numbers = [number for number in untaxed if order.lines[number].quoted["sku"] == stated.sku]
        if not numbers:
            raise InvalidInputError(
                "'{sku}' is not in this order, or already has a tax rate. To correct a rate, receive a return of the "
                "product and enter a new order.",
                sku=truncate_input(stated.sku),
            )
        if (stated.tax_bp is None) == (not stated.exemption_reason):
            raise InvalidInputError(
                "Enter either a tax rate or an exemption reason for '{sku}'.", sku=truncate_input(stated.sku)
            )
        exemption: Json = {"tax_category": "E", "exemption_reason": stated.exemption_reason}
        tax = exemption if stated.tax_bp is None else {"tax_bp": stated.tax_bp}
        taxes += [{"line": number, **tax} for number in numbers]
    return taxes


def void_invoice(tx: Transaction, context: NodeContext, request: schemas.VoidInvoice) -> OrderView:
    """Issue a credit note for everything that remains on an invoice."""
    thread_id = order_operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    mailbox = MessageBox(tx, context)
    named = order_operations.find_issued_document(tx, request.order, OrderSide.SELLER)
    number = request.invoice or (named.number if named else "")
    fields = issuing.build_full_credit_note(order_operations.load_order(tx, thread_id), number)
    if request.text:
        fields["text"] = request.text
    order_operations.send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.CREDIT_NOTE, fields)
    return order_operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def exempt_order(tx: Transaction, context: NodeContext, request: schemas.ExemptOrder) -> OrderView:
    """Apply an exemption certificate to an accepted order."""
    thread_id = order_operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    mailbox = MessageBox(tx, context)
    late_exemptions.apply_certificate(mailbox, thread_id, request)
    return order_operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def export_document(
    tx: Transaction, context: NodeContext, request: schemas.ExportOrderDocument
) -> schemas.OrderDocumentFile:
    """Return an invoice or other order document as a file."""
    named = order_operations.find_issued_document(tx, request.order, request.side)
    if named and named.kind.replace("_", "-") == request.kind and not request.number:
        return load_document_file(tx, context, named.thread_id, request.kind, named.number, request.format)
    row = order_operations.find_order(tx, request.order, request.side)
    return load_document_file(tx, context, row.thread_id, request.kind, request.number, request.format)


def load_document(
    tx: Transaction, context: NodeContext, thread_id: bytes, kind_name: str, number: str = ""
) -> OrderDocument:
    """Return an order's document; without *number*, the latest of its kind.

    Raises NotFoundError, or InvalidInputError for an unknown kind.
    """
    order, kind, number, issued = _find_document(tx, thread_id, kind_name, number)
    if issued is not None:
        return archive.load_invoice(tx, issued)
    document_parties = parties.name_anonymous_buyer(parties.load_parties(tx, context, order))
    if number == schemas.NEXT_SHIPMENT:
        document = builder.build_next_packing_slip(order, thread_id, document_parties, context.env.now_ms())
    else:
        document = builder.build_document(order, thread_id, kind, number, document_parties)
    note = load_note(tx, order)
    if kind is DocumentKind.ORDER:
        document = replace(document, text=note)
    elif note:
        labeled = _("{label}: {value}", label=_("Customer's note"), value=note)
        document = replace(document, text=f"{labeled}\n{document.text}".strip())
    return replace(document, time_zone=context.config.time_zone)


def load_document_file(
    tx: Transaction, context: NodeContext, thread_id: bytes, kind_name: str, number: str, format_name: str
) -> schemas.OrderDocumentFile:
    """Like `load_document`, but return a file. That of an invoice or credit note has the bytes that were issued."""
    formats = {file_format.value: file_format for file_format in DocumentFormat} | {
        schemas.PEPPOL_FORMAT: DocumentFormat.UBL
    }
    if format_name not in formats:
        raise InvalidInputError(
            "Unknown file format '{name}'. Choose one of: {choices}.",
            name=truncate_input(format_name),
            choices=", ".join(formats),
        )
    file_format = formats[format_name]
    order, kind, number, issued = _find_document(tx, thread_id, kind_name, number)
    if issued is None:
        content = files.render_file(load_document(tx, context, thread_id, kind, number), file_format)
    else:
        content = archive.load_file(tx, issued, file_format)
        if format_name == schemas.PEPPOL_FORMAT:
            _require_peppol(archive.load_invoice(tx, issued))
    order_number = order.number or thread_id.hex()[:8]
    media_type = "application/pdf" if file_format is DocumentFormat.PDF else "application/xml"
    return schemas.OrderDocumentFile(
        files.get_filename(kind, order_number, number, file_format), number or order_number, media_type, content
    )


def _require_peppol(invoice: Invoice) -> None:
    """Raise InvalidInputError with the reason unless an invoice follows Peppol BIS Billing 3."""
    for reason in peppol.list_obstacles(invoice):
        raise InvalidInputError(
            "Document {number} cannot be sent via Peppol. {reason} It is a valid EN 16931 e-invoice in the formats "
            "pdf, ubl and cii.",
            number=invoice.number,
            reason=reason,
            code=schemas.NOT_PEPPOL,
        )


def _find_document(
    tx: Transaction, thread_id: bytes, kind_name: str, number: str
) -> tuple[OrderState, DocumentKind, str, OrderInvoice | None]:
    """Return the order, the document's kind and number, and the issued invoice or credit note if it is one."""
    if kind_name not in set(DocumentKind):
        raise InvalidInputError(
            "Unknown document type '{kind}'. Choose one of: {choices}.",
            kind=kind_name[:40],
            choices=", ".join(DocumentKind),
        )
    order = order_operations.load_order(tx, thread_id)
    kind = DocumentKind(kind_name)
    if kind is DocumentKind.PACKING_SLIP and number == schemas.NEXT_SHIPMENT:
        if builder.list_lines_to_pack(order):
            return order, kind, number, None
        number = ""
    documents = builder.list_documents(order)
    if kind is DocumentKind.INVOICE and (kind, number) not in documents:
        # Invoices and credit notes share one sequence, so a number needs no kind.
        kind = DocumentKind.CREDIT_NOTE if (DocumentKind.CREDIT_NOTE, number) in documents else kind
    numbers = [listed for listed_kind, listed in documents if listed_kind is kind and number in ("", listed)]
    if not numbers:
        for issued in archive.list_ignored(tx, order):
            issued_kind = DocumentKind.CREDIT_NOTE if issued.credited_invoice else DocumentKind.INVOICE
            if (issued_kind, issued.number) == (kind, number):
                return order, kind, number, issued
        label = f"{kind} {truncate_input(number)}".rstrip()
        raise NotFoundError("This order has no document '{name}'.", name=label)
    invoices = {DocumentKind.INVOICE: order.invoices, DocumentKind.CREDIT_NOTE: order.credit_notes}.get(kind, ())
    return order, kind, numbers[-1], next((issued for issued in invoices if issued.number == numbers[-1]), None)


OPERATIONS = (
    query(schemas.GetInvoiceSettings, get_invoice_settings),
    mutation(schemas.SetInvoiceSettings, set_invoice_settings),
    query(schemas.CheckInvoice, check_invoice),
    mutation(schemas.IssueInvoice, issue_invoice),
    mutation(schemas.VoidInvoice, void_invoice),
    mutation(schemas.ExemptOrder, exempt_order),
    query(schemas.ExportOrderDocument, export_document),
)
