"""Derive an order's state by applying its messages one by one.

The reducer is pure and has no clock, so buyer and seller get the same result; when a quote has expired, the seller
sends a new one. An invalid event raises no error: it stays in the history with its rejection reason and has no effect.
See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import events, payments, transitions
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.models import (
    EventBody,
    OrderEvent,
    OrderInvoice,
    OrderLine,
    OrderShipment,
    OrderState,
    compute_quote_total,
)
from coopnode.protocol.orders.totals import TaxCategory, compute_total, get_tax_rate, is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus, StatusRule


def reduce_order(messages: Sequence[DirectMessage]) -> OrderState:
    """Build an order's state from its messages, in the sequence that both sides agree on. The buyer's comes first.

    Raises ProtocolError (not_a_party) if the first message has more than one recipient.
    """
    first = messages[0]
    if len(first.recipients) != 1:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "an order must have exactly one seller")
    order = OrderState(first.author, first.recipients[0])
    for message in messages:
        order = apply_message(order, message)
    return order


def apply_message(order: OrderState, message: DirectMessage) -> OrderState:
    """Return the order after one more message. An invalid one is recorded with its rejection reason."""
    side, kind = order.get_side(message.author), None
    try:
        if message.parties != {order.buyer, order.seller}:
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "the message is not between this order's buyer and seller")
        kind = events.parse_event_kind(message.body)
        updated = _apply_event(order, side, kind, message.body, message.message_id)
    except ProtocolError as error:
        return replace(order, history=(*order.history, OrderEvent(message, side, kind, error.reason, error.detail)))
    return replace(updated, history=(*order.history, OrderEvent(message, side, kind)))


def validate_event(order: OrderState, side: OrderSide, body: EventBody) -> OrderState:
    """Return the order as it would be after an event from the buyer or seller (*side*), without its history entry.

    Raises ProtocolError if the order would reject the event.
    """
    return _apply_event(order, side, events.parse_event_kind(body), body, bytes(32))


def _apply_event(
    order: OrderState, side: OrderSide, kind: OrderEventKind, body: EventBody, message_id: bytes
) -> OrderState:
    next_status = transitions.get_next_status(side, kind, order.status)
    updated = _HANDLERS[kind](order, body, message_id)
    if next_status is StatusRule.UNCHANGED:
        return updated
    return replace(
        updated, status=_derive_status(updated) if next_status is StatusRule.FROM_QUANTITIES else next_status
    )


# Event handlers


def _on_request_quote(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    return replace(order, request=body)


def _on_quote(order: OrderState, body: EventBody, message_id: bytes) -> OrderState:
    if any(
        compute_quote_total(body, number).total_minor > MAX_PRICE_MINOR
        for number in range(len(body["shipping_methods"]))
    ):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"the order total exceeds {MAX_PRICE_MINOR}")
    if order.currency not in ("", body["currency"]) and (order.reported_paid_minor or order.payments):
        raise ProtocolError(
            RejectionReason.QUOTE_MISMATCH, f"the currency cannot change after a payment in {order.currency}"
        )
    for previous, line in zip([None, *body["lines"]], body["lines"], strict=False):
        if is_deposit(line) and (
            previous is None
            or is_deposit(previous)
            or any(line[name] != previous[name] for name in ("sku", "quantity"))
        ):
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, "a deposit must follow its goods, with the same quantity")
    lines = tuple(map(OrderLine, body["lines"]))
    return replace(
        order,
        quote=body,
        quote_id=message_id,
        lines=lines,
        shipping_method=None,
        payment_method=None,
        placement=None,
        reference="",
    )


def _on_place_order(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    assert order.quote is not None, "an order can be placed only after a quote"
    if body["quote"] != order.quote_id:
        raise ProtocolError(RejectionReason.QUOTE_MISMATCH, "the order does not refer to the latest quote")
    if body["shipping_method"] >= len(order.quote["shipping_methods"]):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "the quote has no such shipping method")
    total_minor = compute_quote_total(order.quote, body["shipping_method"]).total_minor
    if body["total_minor"] != total_minor:
        raise ProtocolError(
            RejectionReason.TOTAL_MISMATCH, f"the quote total is {total_minor}, not {body['total_minor']}"
        )
    return replace(
        order,
        lines=tuple(replace(line, ordered=decode_decimal(line.quoted["quantity"])) for line in order.lines),
        shipping_method=order.quote["shipping_methods"][body["shipping_method"]],
        reference=body.get("reference", ""),
        payment_method=payments.select_payment_method(order.quote, body),
        placement=body,
    )


def _on_accept(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    quantities = _select_quantities(order, body, [line.ordered for line in order.lines])
    return replace(_add_quantities(order, "accepted", quantities), number=body["number"])


def _on_cancel(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    return _add_quantities(
        order, "canceled", _select_quantities(order, body, [line.unfulfilled for line in order.lines])
    )


def _on_shipment(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    number, status = body["shipment"], ShipmentStatus(body["status"])
    if number <= len(order.shipments):
        if "lines" in body:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"the contents of shipment {number} cannot be changed")
        previous = order.shipments[number - 1]
        return _replace_shipment(order, replace(previous, status=status, details={**previous.details, **body}))
    if number != len(order.shipments) + 1:
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE, f"the next shipment number must be {len(order.shipments) + 1}"
        )
    quantities = _select_quantities(order, body, [line.unfulfilled for line in order.lines])
    if not quantities:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "nothing is left to ship")
    shipment = OrderShipment(number, status, tuple(quantities.items()), body)
    return replace(_add_quantities(order, "fulfilled", quantities), shipments=(*order.shipments, shipment))


def _on_receive(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    available = [order_line.in_transit for order_line in order.lines]
    shipment = None
    if "shipment" in body:
        number = body["shipment"]
        if number > len(order.shipments) or order.shipments[number - 1].received:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"shipment {number} is not in transit")
        shipment = order.shipments[number - 1]
        contents = dict(shipment.lines)
        available = [min(quantity, contents.get(line, 0)) for line, quantity in enumerate(available)]
    quantities = _select_quantities(order, body, available)
    if not quantities:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "nothing is in transit")
    updated = _add_quantities(order, "received", quantities)
    if shipment is not None:
        return _replace_shipment(updated, replace(shipment, received=True))
    return (
        updated
        if "lines" in body
        else replace(updated, shipments=tuple(replace(pending, received=True) for pending in updated.shipments))
    )


def _on_request_return(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    available = [line.fulfilled - line.returned - line.returning for line in order.lines]
    return _add_quantities(order, "returning", _select_quantities(order, body, available))


def _on_receive_return(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    quantities = _select_quantities(order, body, [line.fulfilled - line.returned for line in order.lines])
    updated = _add_quantities(order, "returned", quantities)
    request_deltas = {line: -min(quantity, order.lines[line].returning) for line, quantity in quantities.items()}
    return _add_quantities(updated, "returning", request_deltas)


def _on_invoice(order: OrderState, body: EventBody, message_id: bytes) -> OrderState:
    if "taxes" in body:
        order = _state_taxes(order, body["taxes"])
    quantities = _select_quantities(order, body, [line.uninvoiced for line in order.lines])
    can_invoice_shipping = order.has_shipping_fee and not order.is_shipping_invoiced
    if body.get("includes_shipping") and not can_invoice_shipping:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "shipping is already invoiced, or no billable goods remain")
    invoice = _build_invoice(
        order, body, message_id, quantities, body.get("includes_shipping", "lines" not in body and can_invoice_shipping)
    )
    updated = replace(_add_quantities(order, "invoiced", quantities), invoices=(*order.invoices, invoice))
    invoice = _absorb_rounding(invoice, _price_invoiced_goods(updated) - order.invoiced_minor)
    unallocated_minor = order.paid_minor - order.refunded_minor - order.invoiced_minor
    invoice = replace(invoice, prepaid_minor=min(max(unallocated_minor, 0), invoice.total.total_minor))
    return replace(updated, invoices=(*order.invoices, invoice))


def _on_credit_note(order: OrderState, body: EventBody, message_id: bytes) -> OrderState:
    invoice = next((issued for issued in order.invoices if issued.number == body["invoice"]), None)
    if invoice is None:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"invoice {body['invoice']} does not exist")
    earlier_notes = [note for note in order.credit_notes if note.credited_invoice == invoice.number]
    available: list[Quantity] = [0] * len(order.lines)
    for sign, document in ((1, invoice), *((-1, note) for note in earlier_notes)):
        for number, quantity in document.lines:
            available[number] += sign * quantity
    if "lines" not in body:  # default to everything on the invoice that was since canceled or returned
        available = [min(quantity, -line.uninvoiced) for quantity, line in zip(available, order.lines, strict=True)]
    quantities = _select_quantities(order, body, available)
    can_credit_shipping = invoice.includes_shipping and not any(note.includes_shipping for note in earlier_notes)
    if body.get("includes_shipping") and not can_credit_shipping:
        raise ProtocolError(
            RejectionReason.LIMIT_EXCEEDED, f"invoice {invoice.number} has no shipping charge to credit"
        )
    includes_shipping = can_credit_shipping and body.get("includes_shipping", not order.has_shipping_fee)
    credit_note = replace(
        _build_invoice(order, body, message_id, quantities, includes_shipping), credited_invoice=invoice.number
    )
    deltas = {line: -quantity for line, quantity in quantities.items()}
    updated = replace(_add_quantities(order, "invoiced", deltas), credit_notes=(*order.credit_notes, credit_note))
    credit_note = _absorb_rounding(credit_note, order.invoiced_minor - _price_invoiced_goods(updated))
    return replace(updated, credit_notes=(*order.credit_notes, credit_note))


def _build_invoice(
    order: OrderState, body: EventBody, message_id: bytes, quantities: Mapping[int, Quantity], includes_shipping: bool
) -> OrderInvoice:
    if any(issued.number == body["number"] for issued in (*order.invoices, *order.credit_notes)):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"number {body['number']} is already in use")
    if not quantities and not includes_shipping:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "the document would be empty")
    lines, basis = tuple(quantities.items()), order.tax_basis
    total = compute_total(
        ((order.lines[line].quoted, quantity) for line, quantity in lines),
        order.shipping_method if includes_shipping else None,
        basis=basis,
    )
    return OrderInvoice(message_id, body["number"], body["issued_ms"], lines, includes_shipping, total, body, basis)


def _price_invoiced_goods(order: OrderState) -> int:
    """Return the total that a single invoice would have for everything that is invoiced and not credited."""
    lines = [(line.quoted, line.invoiced) for line in order.lines]
    shipping = order.shipping_method if order.is_shipping_invoiced else None
    return compute_total(lines, shipping, basis=order.tax_basis).total_minor


def _absorb_rounding(document: OrderInvoice, total_minor: int) -> OrderInvoice:
    """Give a document the total *total_minor*, so that rounding each document leaves no remainder on the order."""
    return replace(document, total=replace(document.total, rounding_minor=total_minor - document.total.gross_minor))


def _state_taxes(order: OrderState, taxes: Sequence[EventBody]) -> OrderState:
    """Set the tax of lines that were quoted without any. Their prices count as gross, so the total stays as agreed."""
    lines = list(order.lines)
    for stated in taxes:
        number = stated["line"]
        if number >= len(lines) or get_tax_rate(lines[number].quoted).category is not TaxCategory.UNKNOWN:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"line {number} does not exist or already has a tax")
        fields = {name: stated[name] for name in ("exemption_reason", "tax_bp", "tax_category") if name in stated}
        lines[number] = replace(lines[number], quoted={**lines[number].quoted, **fields, "tax_included": True})
    updated = replace(order, lines=tuple(lines))
    if updated.total.total_minor != order.total.total_minor:
        raise ProtocolError(RejectionReason.TOTAL_MISMATCH, "stating the tax must not change the order total")
    return updated


def _on_dispute(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    return replace(order, dispute=body["text"])


def _on_close_dispute(order: OrderState, _body: EventBody, _: bytes) -> OrderState:
    return replace(order, dispute="", lines=tuple(replace(line, returning=0) for line in order.lines))


def _leave_unchanged(order: OrderState, _body: EventBody, _: bytes) -> OrderState:
    return order


_HANDLERS: dict[OrderEventKind, Callable[[OrderState, EventBody, bytes], OrderState]] = {
    OrderEventKind.REQUEST_QUOTE: _on_request_quote,
    OrderEventKind.QUOTE: _on_quote,
    OrderEventKind.PLACE_ORDER: _on_place_order,
    OrderEventKind.ACCEPT: _on_accept,
    OrderEventKind.REJECT: _leave_unchanged,
    OrderEventKind.CANCEL: _on_cancel,
    OrderEventKind.SHIPMENT: _on_shipment,
    OrderEventKind.RECEIVE: _on_receive,
    OrderEventKind.REQUEST_RETURN: _on_request_return,
    OrderEventKind.RECEIVE_RETURN: _on_receive_return,
    OrderEventKind.INVOICE: _on_invoice,
    OrderEventKind.CREDIT_NOTE: _on_credit_note,
    OrderEventKind.DISPUTE: _on_dispute,
    OrderEventKind.CLOSE_DISPUTE: _on_close_dispute,
    OrderEventKind.REPORT_PAYMENT: payments.apply_payment_report,
    OrderEventKind.CONFIRM_PAYMENT: payments.apply_payment,
    OrderEventKind.REFUND: payments.apply_refund,
    OrderEventKind.REQUEST_PAYMENT_LINK: _leave_unchanged,
    OrderEventKind.PAYMENT_LINK: _leave_unchanged,
    OrderEventKind.PAYMENT_REMINDER: _leave_unchanged,
    OrderEventKind.COMPLETE: _leave_unchanged,
    OrderEventKind.COMMENT: _leave_unchanged,
}


# Quantities

_DEPOSIT_EVENTS = frozenset(
    {OrderEventKind.REQUEST_RETURN, OrderEventKind.RECEIVE_RETURN, OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE}
)


def _select_quantities(order: OrderState, body: EventBody, available: Sequence[Quantity]) -> dict[int, Quantity]:
    """Return the quantity per order line that an event applies to; all of *available* if it lists no lines.

    A deposit follows its goods. It can be listed only in a return or on a document, so that empty containers can come
    back alone. Raises ProtocolError (out_of_range, limit_exceeded).
    """
    if "lines" not in body:
        return {line: decode_decimal(quantity) for line, quantity in enumerate(available) if quantity > 0}
    quantities: dict[int, Quantity] = {}
    for line, encoded in body["lines"]:
        quantity = decode_decimal(encoded)
        if line >= len(available):
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"line {line} does not exist")
        sku = order.lines[line].quoted["sku"]
        if line in quantities:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{sku}' is listed twice")
        if is_deposit(order.lines[line].quoted) and body["event"] not in _DEPOSIT_EVENTS:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"the deposit for '{sku}' cannot be listed by itself")
        if quantity > available[line]:
            raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, f"{quantity} exceeds the remaining quantity of '{sku}'")
        quantities[line] = quantity
    deposits = {
        line + 1: decode_decimal(min(quantity, available[line + 1]))
        for line, quantity in quantities.items()
        if line + 1 < len(available) and is_deposit(order.lines[line + 1].quoted) and available[line + 1] > 0
    }
    return dict(sorted((deposits | quantities).items()))


def _add_quantities(order: OrderState, field_name: str, deltas: Mapping[int, Quantity]) -> OrderState:
    """Add *deltas*, keyed by line number, to one quantity field (such as `accepted`) of the order's lines."""
    lines = list(order.lines)
    for number, delta in deltas.items():
        changes: dict[str, Any] = {field_name: decode_decimal(getattr(lines[number], field_name) + delta)}
        lines[number] = replace(lines[number], **changes)
    return replace(order, lines=tuple(lines))


def _replace_shipment(order: OrderState, shipment: OrderShipment) -> OrderState:
    """Return the order with *shipment* replacing the stored shipment of the same number."""
    return replace(
        order, shipments=(*order.shipments[: shipment.number - 1], shipment, *order.shipments[shipment.number :])
    )


def _derive_status(order: OrderState) -> OrderStatus:
    """Derive the order status from the line quantities."""
    if order.status is OrderStatus.COMPLETED:  # later shipments and returns do not reopen a completed order
        return OrderStatus.COMPLETED
    if not any(line.accepted > line.canceled for line in order.lines):
        return OrderStatus.CANCELED
    if any(line.unfulfilled for line in order.lines):
        return OrderStatus.ACCEPTED
    if any(line.in_transit for line in order.lines):
        return OrderStatus.SHIPPED
    return OrderStatus.RECEIVED
