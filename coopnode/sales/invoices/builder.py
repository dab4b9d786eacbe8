"""Build an order's documents from its state. Pure functions; the caller supplies the buyer and seller details.

A document reflects the order at the time of its event, so later shipments and payments appear only on later documents.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from coopnode.common.errors import NotFoundError, truncate_input
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import EventBody, OrderEvent, OrderInvoice, OrderLine, OrderShipment, OrderState
from coopnode.protocol.orders.totals import OrderTotal, compute_total
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.sales.invoices import tax_ids
from coopnode.sales.invoices.models import BankAccount, DocumentKind, DocumentLine, DocumentParty, OrderDocument

PIECE_UNIT_CODE = "C62"
_ONE_MILLI = 1_000


def list_documents(order: OrderState) -> list[tuple[DocumentKind, str]]:
    """Return the (kind, number) of each of an order's documents."""
    documents: list[tuple[DocumentKind, str]] = []
    if order.shipping_method is not None:  # ordered on the current quote
        documents.append((DocumentKind.ORDER, ""))
        if order.number or order.status is OrderStatus.REJECTED:
            documents.append((DocumentKind.CONFIRMATION, ""))
    documents += [(DocumentKind.PACKING_SLIP, str(shipment.number)) for shipment in order.shipments]
    documents += [(DocumentKind.INVOICE, invoice.number) for invoice in order.invoices]
    return documents + [(DocumentKind.CREDIT_NOTE, credit_note.number) for credit_note in order.credit_notes]


def build_document(
    order: OrderState, thread_id: bytes, kind: DocumentKind, number: str, seller: DocumentParty, buyer: DocumentParty
) -> OrderDocument:
    """Build one of an order's documents, such as an invoice. Raises NotFoundError.

    *number* is "" for the two unnumbered kinds: the order itself and the order confirmation.
    """
    if (kind, number) not in list_documents(order):
        label = f"{kind} {truncate_input(number)}".rstrip()
        raise NotFoundError("This order has no document '{name}'.", name=label)
    base = OrderDocument(
        kind,
        number or order.number or thread_id.hex(),
        0,
        thread_id.hex(),
        order.number,
        order.reference,
        seller,
        buyer,
        order.currency,
        (),
        shipping_method="" if order.shipping_method is None else order.shipping_method["name"],
        is_centrally_billed=order.is_centrally_billed,
        exemption_category=order.exemption_category,
    )
    if kind is DocumentKind.PACKING_SLIP:
        return _build_packing_slip(order, order.shipments[int(number) - 1], base)
    if kind in (DocumentKind.INVOICE, DocumentKind.CREDIT_NOTE):
        invoices = order.invoices if kind is DocumentKind.INVOICE else order.credit_notes
        return _build_invoice(order, next(invoice for invoice in invoices if invoice.number == number), base)
    return _build_order_document(order, base)


def parse_party(details: Mapping[str, Any], *, member: str = "") -> DocumentParty:
    """Build a document's buyer or seller details from a profile, an order's customer data or an invoice."""
    field_names = ("postcode", "city", "country", "email", "phone", "vat_id", "tax_number", "registration", "peppol")
    address = tuple(line.strip() for line in details.get("address", "").splitlines() if line.strip())
    return DocumentParty(
        details.get("name", ""), address, member=member, **{name: details.get(name, "") for name in field_names}
    )


# Builders by document kind


def _build_order_document(order: OrderState, base: OrderDocument) -> OrderDocument:
    is_confirmation = base.kind is DocumentKind.CONFIRMATION
    event_kind = (
        (OrderEventKind.ACCEPT if order.number else OrderEventKind.REJECT)
        if is_confirmation
        else OrderEventKind.PLACE_ORDER
    )
    entry = _find_last_event(order, event_kind)
    assert entry is not None, "every listed document has an event"
    quantities = {index: line.accepted if is_confirmation else line.ordered for index, line in enumerate(order.lines)}
    shipping = order.shipping_method if any(quantities.values()) else None
    total = compute_total(((order.lines[index].quoted, quantity) for index, quantity in quantities.items()), shipping)
    document = _add_priced_lines(order, base, quantities, total)
    return replace(
        document,
        issued_ms=entry.message.sent_at_ms,
        text=entry.message.body.get("text", entry.message.body.get("reason", "")),
        is_rejected=event_kind is OrderEventKind.REJECT,
    )


def _build_packing_slip(order: OrderState, shipment: OrderShipment, base: OrderDocument) -> OrderDocument:
    entry = next(event for event in order.history if _is_shipment_event(event, shipment.number))
    shipments = [earlier for earlier in order.shipments if earlier.number <= shipment.number]
    lines = []
    for index, quantity in shipment.lines:
        line = order.lines[index]
        shipped = sum(
            shipped_quantity
            for earlier in shipments
            for line_index, shipped_quantity in earlier.lines
            if line_index == index
        )
        lines.append(_build_line(index, line, quantity, max(0, line.accepted - line.canceled - shipped)))
    return replace(
        base,
        issued_ms=entry.message.sent_at_ms,
        shipped_ms=entry.message.sent_at_ms,
        lines=tuple(lines),
        text=shipment.details.get("text", ""),
        carrier=shipment.details.get("carrier", ""),
        tracking_number=shipment.details.get("tracking_number", ""),
    )


def _build_invoice(order: OrderState, invoice: OrderInvoice, base: OrderDocument) -> OrderDocument:
    body, account = invoice.body, invoice.body.get("account")
    seller = parse_party(body["seller"], member=base.seller.member) if "seller" in body else base.seller
    issuer = body.get("seller", {})
    base = replace(
        base,
        seller=seller,
        exemption_reason=issuer.get("exemption_reason", ""),
        exemption_code=issuer.get("exemption_code", ""),
    )
    base = replace(base, exemption_category=base.exemption_category or _infer_exemption_category(order, base))
    document = _add_priced_lines(order, base, dict(invoice.lines), invoice.total)
    original = next((candidate for candidate in order.invoices if candidate.number == invoice.credited_invoice), None)
    return replace(
        document,
        issued_ms=invoice.issued_ms,
        text=body.get("text", ""),
        due_ms=body.get("due_ms", 0),
        shipped_ms=_get_last_shipped_ms(order, invoice),
        prepaid_minor=invoice.prepaid_minor,
        account=None
        if account is None
        else BankAccount(
            account["name"], account["iban"], account.get("bic", ""), account.get("reference", invoice.number)
        ),
        credited_invoice=invoice.credited_invoice,
        credited_invoice_ms=0 if original is None else original.issued_ms,
    )


def _infer_exemption_category(order: OrderState, base: OrderDocument) -> str:
    """Return the tax category code for an order's untaxed goods.

    It is "out of scope" if the seller has no tax ID and charges no tax, "exempt" if a reason is given, and otherwise
    "".
    """
    rates = {line.quoted.get("tax_bp") for line in order.lines}
    is_registered = bool(base.seller.vat_id or base.seller.tax_number)
    if not is_registered and (rates == {None} or (base.exemption_reason and rates <= {None, 0})):
        return tax_ids.OUT_OF_SCOPE
    return tax_ids.EXEMPT if base.exemption_reason else ""


# Lines and totals


def _add_priced_lines(
    order: OrderState, base: OrderDocument, quantities: Mapping[int, Quantity], total: OrderTotal
) -> OrderDocument:
    """Add lines and totals to a document. A line with quantity 0 was not accepted and has no amounts."""
    lines = (
        replace(
            _build_line(index, order.lines[index], quantity),
            amounts=priced if quantity else None,
            discount_reasons=tuple(_list_discount_reasons(priced.quoted)),
        )
        for (index, quantity), priced in zip(quantities.items(), total.lines, strict=True)
    )
    return replace(base, lines=tuple(lines), totals=total)


def _list_discount_reasons(quoted: EventBody) -> list[str]:
    tier = [f"{quoted['tier_quantity']} or more"] if "tier_quantity" in quoted else []
    return [*tier, *quoted.get("discounts", ())]


def _build_line(index: int, line: OrderLine, quantity: Quantity, outstanding: Quantity = 0) -> DocumentLine:
    quoted = line.quoted
    # Use the unit of measure only if one unit of sale is exactly one of it; otherwise count pieces.
    unit = (
        quoted.get("unit", PIECE_UNIT_CODE) if quoted.get("pack_milli", _ONE_MILLI) == _ONE_MILLI else PIECE_UNIT_CODE
    )
    return DocumentLine(
        index + 1, quoted["sku"], quoted["title"], quantity, line.ordered, outstanding, quoted.get("gtin", ""), unit
    )


# Order history


def _iter_applied_events(order: OrderState) -> Iterable[OrderEvent]:
    """Yield the order's events chronologically, skipping rejected ones."""
    return (event for event in order.history if event.reason is None)


def _find_last_event(order: OrderState, event_kind: OrderEventKind) -> OrderEvent | None:
    """Return the order's last event of the given kind that was not rejected, or None."""
    events = [event for event in _iter_applied_events(order) if event.kind is event_kind]
    return events[-1] if events else None


def _is_shipment_event(event: OrderEvent, number: int) -> bool:
    return event.reason is None and event.kind is OrderEventKind.SHIPMENT and event.message.body["shipment"] == number


def _get_last_shipped_ms(order: OrderState, invoice: OrderInvoice) -> int:
    """Return the time of the last shipment before an invoice, or 0 if there was none."""
    sent_ms, seen = 0, set()
    for event in _iter_applied_events(order):
        if event.message.message_id == invoice.message_id:
            break
        if event.kind is OrderEventKind.SHIPMENT and event.message.body["shipment"] not in seen:
            seen.add(event.message.body["shipment"])
            sent_ms = event.message.sent_at_ms
    return sent_ms
