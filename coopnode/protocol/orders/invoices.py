"""Order rules for invoices and credit notes.

An issued document never changes. An allowance that is granted later is credited; any other change of price is settled
by crediting the item at its old price and invoicing it again. See protocol/spec/orders.md, sections 4.3 and 5.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from coopnode.protocol.decimals import ExactNumber, Quantity, decode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders.amendments import is_price_raised
from coopnode.protocol.orders.bodies import EventBody, LinePrice, LineTax, QuotedShipping, TaxFields, select_fields
from coopnode.protocol.orders.models import InvoicedItem, OrderInvoice, OrderState, get_price, replace_price
from coopnode.protocol.orders.quantities import add_quantities, select_quantities
from coopnode.protocol.orders.totals import PricedItem, TaxCategory, compute_total, get_tax_rate, is_tax_included

EMPTY_DOCUMENT = "the document would be empty"
"""Detail of the rejection of an invoice or credit note without content."""


def apply_invoice(order: OrderState, body: EventBody, message_id: bytes) -> OrderState:
    """Apply an `invoice` event. Raises ProtocolError (out_of_range, limit_exceeded, total_mismatch)."""
    if "taxes" in body:
        order = _state_taxes(order, body["taxes"])
    quantities = select_quantities(order, body, [line.uninvoiced for line in order.lines])
    if body.get("includes_shipping") and (not order.has_shipping_fee or order.is_shipping_invoiced):
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "shipping is already invoiced, or no billable goods remain")
    includes_shipping = can_invoice_shipping(order) and body.get("includes_shipping", "lines" not in body)
    shipping = order.shipping_method if includes_shipping else None
    items = tuple(InvoicedItem(n, quantity, get_price(order.lines[n].quoted)) for n, quantity in quantities.items())
    invoice = replace(
        _build_document(order, body, message_id, items, shipping), open_items=items, open_shipping=shipping
    )
    updated = replace(add_quantities(order, "invoiced", quantities), invoices=(*order.invoices, invoice))
    invoice = _absorb_rounding(invoice, _price_open_items(updated) - order.invoiced_minor)
    unallocated_minor = order.paid_minor - order.refunded_minor - order.invoiced_minor
    invoice = replace(invoice, prepaid_minor=max(0, min(unallocated_minor, invoice.total.total_minor)))
    return replace(updated, invoices=(*order.invoices, invoice))


def apply_credit_note(order: OrderState, body: EventBody, message_id: bytes) -> OrderState:
    """Apply a `credit_note` event. Raises ProtocolError (out_of_range, limit_exceeded)."""
    invoice = next((issued for issued in order.invoices if issued.number == body["invoice"]), None)
    if invoice is None:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"invoice {body['invoice']} does not exist")
    available: list[Quantity] = [0] * len(order.lines)
    for item in invoice.open_items:
        available[item.line] = item.quantity if "lines" in body else _get_excess(order, item)
    quantities = select_quantities(order, body, available)
    if body.get("includes_shipping") and invoice.open_shipping is None:
        raise ProtocolError(
            RejectionReason.LIMIT_EXCEEDED, f"invoice {invoice.number} has no shipping charge to credit"
        )
    is_shipping_due = not order.has_shipping_fee or ("lines" not in body and _is_fee_outdated(order, invoice))
    shipping = invoice.open_shipping if body.get("includes_shipping", is_shipping_due) else None
    credited = [replace(item, quantity=quantities[item.line]) for item in invoice.open_items if item.line in quantities]
    remaining = []
    reduced = []
    for item in invoice.open_items:
        rest = replace(item, quantity=decode_decimal(item.quantity - quantities.get(item.line, 0)))
        if rest.quantity and "lines" not in body and _is_reduced(order, rest):
            reduced.append(rest)
            remaining.append(replace(rest, price=get_price(order.lines[item.line].quoted)))
        elif rest.quantity:
            remaining.append(rest)
    note = replace(
        _build_document(order, body, message_id, credited, shipping, reduced), credited_invoice=invoice.number
    )
    corrected = replace(invoice, open_items=tuple(remaining), open_shipping=None if shipping else invoice.open_shipping)
    updated = replace(
        add_quantities(order, "invoiced", {line: -quantity for line, quantity in quantities.items()}),
        invoices=tuple(corrected if issued is invoice else issued for issued in order.invoices),
    )
    note = _absorb_rounding(note, order.invoiced_minor - _price_open_items(updated))
    return replace(updated, credit_notes=(*order.credit_notes, note))


def can_invoice_shipping(order: OrderState) -> bool:
    """Return whether a shipping fee above zero is owed and is on no invoice."""
    return order.has_shipping_fee and _get_fee(order.shipping_method)[0] > 0 and not order.is_shipping_invoiced


def list_invoices_to_credit(order: OrderState) -> list[OrderInvoice]:
    """Return the invoices that charge for something that has since been canceled, returned, repriced or discounted."""
    return [
        invoice
        for invoice in order.invoices
        if any(_get_excess(order, item) > 0 or _is_reduced(order, item) for item in invoice.open_items)
        or (invoice.open_shipping and (not order.has_shipping_fee or _is_fee_outdated(order, invoice)))
    ]


def is_repriced(invoiced: LinePrice, current: LinePrice) -> bool:
    """Return whether a line's price has changed in a way that needs a new invoice, and not just a credit note."""
    return _get_terms(current).price != _get_terms(invoiced).price or is_price_raised(invoiced, current)


def _is_reduced(order: OrderState, item: InvoicedItem) -> bool:
    current = _get_terms(order.lines[item.line].quoted)
    invoiced = _get_terms(item.price)
    return current.allowance > invoiced.allowance or current.markdown > invoiced.markdown


def _get_excess(order: OrderState, item: InvoicedItem) -> Quantity:
    """Return how much of an invoiced item is due to be credited; 0 or less if nothing is."""
    line = order.lines[item.line]
    return item.quantity if is_repriced(item.price, line.quoted) else min(item.quantity, -line.uninvoiced)


def _is_fee_outdated(order: OrderState, invoice: OrderInvoice) -> bool:
    return _get_fee(invoice.open_shipping) != _get_fee(order.shipping_method)


class _Terms(NamedTuple):
    """The amounts of a `LinePrice`, in minor units."""

    price: ExactNumber
    allowance: ExactNumber
    markdown: ExactNumber


def _get_terms(price: LinePrice) -> _Terms:
    amounts = price["unit_price_minor"], price.get("allowance_minor", 0), price.get("markdown_minor", 0)
    return _Terms(*map(decode_decimal, amounts))


def _get_fee(method: QuotedShipping | None) -> tuple[int, bool]:
    return (0, True) if method is None else (method["fee_minor"], is_tax_included(method))


def _build_document(
    order: OrderState,
    body: EventBody,
    message_id: bytes,
    items: Sequence[InvoicedItem],
    shipping: QuotedShipping | None,
    reduced: Sequence[InvoicedItem] = (),
) -> OrderInvoice:
    if any(issued.number == body["number"] for issued in (*order.invoices, *order.credit_notes)):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"number {body['number']} is already in use")
    if not (items or shipping or reduced):
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, EMPTY_DOCUMENT)
    priced = [*(_to_priced_item(order, item) for item in items), *(_price_reduction(order, item) for item in reduced)]
    return OrderInvoice(
        message_id,
        body["number"],
        body["issued_ms"],
        tuple((item.line, item.quantity) for item in items),
        shipping is not None,
        compute_total(priced, shipping, basis=order.tax_basis),
        body,
        order.tax_basis,
        reduced_lines=tuple(item.line for item in reduced),
    )


def _to_priced_item(order: OrderState, item: InvoicedItem) -> PricedItem:
    return replace_price(order.lines[item.line].quoted, item.price), item.quantity


def _price_reduction(order: OrderState, item: InvoicedItem) -> PricedItem:
    """Return what an invoiced item has been discounted by since, as one unit of a line with the item's tax."""
    quoted = order.lines[item.line].quoted
    before, after = (compute_total([line]).lines[0] for line in (_to_priced_item(order, item), (quoted, item.quantity)))
    is_gross = after.tax_included or after.allowance_minor != before.allowance_minor
    amount_minor = before.due_minor - after.due_minor if is_gross else after.markdown_minor - before.markdown_minor
    return replace_price(quoted, {"unit_price_minor": amount_minor}) | {"base_quantity": 1, "tax_included": is_gross}, 1


def _price_open_items(order: OrderState) -> int:
    """Return the total that a single invoice would have for everything that is invoiced and not credited."""
    merged: dict[tuple[int, _Terms], InvoicedItem] = {}
    for invoice in order.invoices:
        for item in invoice.open_items:
            key = item.line, _get_terms(item.price)
            merged[key] = replace(item, quantity=item.quantity + merged[key].quantity) if key in merged else item
    lines = (_to_priced_item(order, merged[key]) for key in sorted(merged))
    shipping = next((invoice.open_shipping for invoice in order.invoices if invoice.open_shipping), None)
    return compute_total(lines, shipping, basis=order.tax_basis).total_minor


def _absorb_rounding(document: OrderInvoice, total_minor: int) -> OrderInvoice:
    """Give a document the total *total_minor*, so that rounding each document leaves no remainder on the order."""
    return replace(document, total=replace(document.total, rounding_minor=total_minor - document.total.gross_minor))


def _state_taxes(order: OrderState, taxes: Sequence[LineTax]) -> OrderState:
    """Set the tax of lines that were quoted without any. Their prices count as gross, so the total stays as agreed."""
    lines = list(order.lines)
    for stated in taxes:
        number = stated["line"]
        if number >= len(lines) or get_tax_rate(lines[number].quoted).category is not TaxCategory.UNKNOWN:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"line {number} does not exist or already has a tax")
        fields: TaxFields = select_fields(stated, "exemption_reason", "tax_bp", "tax_category")
        lines[number] = replace(lines[number], quoted={**lines[number].quoted, **fields, "tax_included": True})
    updated = replace(order, lines=tuple(lines))
    if updated.total.total_minor != order.total.total_minor:
        raise ProtocolError(RejectionReason.TOTAL_MISMATCH, "stating the tax must not change the order total")
    return updated
