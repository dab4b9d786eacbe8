"""Derive an order's state by applying its messages one by one.

The reducer is pure and has no clock, so buyer and seller get the same result; when a quote has expired, the seller
sends a new one. An invalid event raises no error: it stays in the history with its rejection reason and has no effect.
See protocol/spec/core.md §11.4 and orders.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import amendments, cancellations, collecting, events, invoices, payments, transitions
from coopnode.protocol.orders.bodies import EventBody, QuoteBody, RequestBody
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderEvent, OrderLine, OrderShipment, OrderState, compute_quote_total
from coopnode.protocol.orders.quantities import add_quantities, check_deposits, select_quantities
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus, StatusRule

_OUTDATING_EVENTS = frozenset(
    {OrderEventKind.CANCEL, OrderEventKind.WITHDRAW, OrderEventKind.SHIPMENT, OrderEventKind.RECEIVE_RETURN}
)
"""Events that change the quantities on which a pending amendment is based."""
_MAX_QUANTITY = 10**9


class OrderTransition(NamedTuple):
    """An applied event, between the order's states before and after it."""

    before: OrderState
    event: OrderEvent
    after: OrderState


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


def iter_transitions(order: OrderState) -> Iterator[OrderTransition]:
    """Replay an order's history. Rejected events are left out."""
    before = OrderState(order.buyer, order.seller)
    for event in order.history:
        after = apply_message(before, event.message)
        if event.reason is None:
            yield OrderTransition(before, event, after)
        before = after


def apply_message(order: OrderState, message: DirectMessage) -> OrderState:
    """Return the order after one more message. An invalid one is recorded with its rejection reason."""
    side = order.get_side(message.author)
    kind = None
    try:
        if message.parties != {order.buyer, order.seller}:
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "the message is not between this order's buyer and seller")
        kind = events.parse_event_kind(message.body)
        updated = _apply_event(order, side, kind, message.body, message.message_id)
    except ProtocolError as error:
        return replace(order, history=(*order.history, OrderEvent(message, side, kind, error.reason, error.detail)))
    is_proposal = kind is OrderEventKind.AMEND and updated.pending_amendment is not None
    return replace(updated, history=(*order.history, OrderEvent(message, side, kind, is_proposal=is_proposal)))


def validate_event(order: OrderState, side: OrderSide, body: Mapping[str, object]) -> OrderState:
    """Return the order as it would be after an event from the buyer or seller (*side*), without its history entry.

    Raises ProtocolError if the order would reject the event.
    """
    return _apply_event(order, side, events.parse_event_kind(body), body, bytes(32))


def _apply_event(
    order: OrderState, side: OrderSide, kind: OrderEventKind, body: Mapping[str, object], message_id: bytes
) -> OrderState:
    next_status = transitions.get_next_status(side, kind, order.status)
    if "remaining" in body and cancellations.can_state_remaining(order, side, body):
        body = cancellations.resolve_remaining(order, body)
    updated = _HANDLERS[kind](order, body, message_id)
    if kind in _OUTDATING_EVENTS and updated.lines != order.lines:
        updated = replace(updated, pending_amendment=None)
    if next_status is StatusRule.FROM_QUANTITIES:
        updated = replace(updated, status=_derive_status(updated))
    elif next_status is not StatusRule.UNCHANGED:
        updated = replace(updated, status=next_status)
    return updated


# Event handlers


def _on_request_quote(order: OrderState, body: RequestBody, _: bytes) -> OrderState:
    return replace(order, request=body)


def _on_quote(order: OrderState, body: QuoteBody, message_id: bytes) -> OrderState:
    if any(
        compute_quote_total(body, number).total_minor > MAX_PRICE_MINOR
        for number in range(len(body["shipping_methods"]))
    ):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"the order total exceeds {MAX_PRICE_MINOR}")
    if order.currency not in ("", body["currency"]) and (order.reported_paid_minor or order.payments):
        raise ProtocolError(
            RejectionReason.QUOTE_MISMATCH, f"the currency cannot change after a payment in {order.currency}"
        )
    check_deposits(body["lines"])
    lines = tuple(map(OrderLine, body["lines"]))
    return replace(
        order,
        quote=body,
        quote_id=message_id,
        lines=lines,
        shipping_method=None,
        payment_method=None,
        placement=None,
        purchase_order_number="",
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
        purchase_order_number=body.get("purchase_order_number", ""),
        payment_method=payments.select_payment_method(order.quote, body),
        placement=body,
    )


def _on_accept(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    quantities = select_quantities(order, body, [line.ordered for line in order.lines])
    return replace(add_quantities(order, "accepted", quantities), number=body["number"])


def _on_cancel(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    return add_quantities(order, "canceled", select_quantities(order, body, [line.unfulfilled for line in order.lines]))


def _on_shipment(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    number = body["shipment"]
    status = ShipmentStatus(body["status"])
    if number <= len(order.shipments):
        if "lines" in body:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"the contents of shipment {number} cannot be changed")
        previous = order.shipments[number - 1]
        return _replace_shipment(order, replace(previous, status=status, details={**previous.details, **body}))
    if number != len(order.shipments) + 1:
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE, f"the next shipment number must be {len(order.shipments) + 1}"
        )
    quantities = select_quantities(order, body, [line.unfulfilled for line in order.lines])
    if not quantities:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "nothing is left to ship")
    shipment = OrderShipment(number, status, tuple(quantities.items()), body)
    return replace(add_quantities(order, "fulfilled", quantities), shipments=(*order.shipments, shipment))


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
    quantities = select_quantities(order, body, available)
    if not quantities:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "nothing is in transit")
    updated = add_quantities(order, "received", quantities)
    if shipment is not None:
        return _replace_shipment(updated, replace(shipment, received=True))
    return (
        updated
        if "lines" in body
        else replace(updated, shipments=tuple(replace(pending, received=True) for pending in updated.shipments))
    )


def _on_request_return(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    available = [line.fulfilled - line.returned - line.returning for line in order.lines]
    return add_quantities(order, "returning", select_quantities(order, body, available))


def _on_withdraw(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    # The seller may have shipped or canceled meanwhile. That must not void the statement, so no quantity is too high.
    quantities = select_quantities(order, body, [_MAX_QUANTITY] * len(order.lines))
    canceled = {}
    returning = {}
    for number, quantity in quantities.items():
        line = order.lines[number]
        canceled[number] = min(quantity, line.unfulfilled)
        returning[number] = min(quantity - canceled[number], line.fulfilled - line.returned - line.returning)
    return add_quantities(add_quantities(order, "canceled", canceled), "returning", returning)


def _on_receive_return(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    quantities = select_quantities(order, body, [line.fulfilled - line.returned for line in order.lines])
    updated = add_quantities(order, "returned", quantities)
    if body.get("keep_shipping") and (order.request or {}).get("named_taxes"):  # Other buyers' nodes ignore it.
        updated = replace(updated, keeps_shipping_fee=True)
    request_deltas = {line: -min(quantity, order.lines[line].returning) for line, quantity in quantities.items()}
    return add_quantities(updated, "returning", request_deltas)


def _on_dispute(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    return replace(order, dispute=body["text"])


def _on_close_dispute(order: OrderState, _body: EventBody, _: bytes) -> OrderState:
    return replace(order, dispute="", lines=tuple(replace(line, returning=0) for line in order.lines))


def _leave_unchanged(order: OrderState, _body: EventBody, _: bytes) -> OrderState:
    return order


_HANDLERS: dict[OrderEventKind, Callable[[OrderState, Any, bytes], OrderState]] = {
    OrderEventKind.REQUEST_QUOTE: _on_request_quote,
    OrderEventKind.QUOTE: _on_quote,
    OrderEventKind.PLACE_ORDER: _on_place_order,
    OrderEventKind.ACCEPT: _on_accept,
    OrderEventKind.REJECT: _leave_unchanged,
    OrderEventKind.CANCEL: _on_cancel,
    OrderEventKind.AMEND: amendments.apply_amendment,
    OrderEventKind.ACCEPT_AMENDMENT: amendments.accept_amendment,
    OrderEventKind.REJECT_AMENDMENT: amendments.reject_amendment,
    OrderEventKind.SHIPMENT: _on_shipment,
    OrderEventKind.RECEIVE: _on_receive,
    OrderEventKind.REQUEST_RETURN: _on_request_return,
    OrderEventKind.WITHDRAW: _on_withdraw,
    OrderEventKind.RECEIVE_RETURN: _on_receive_return,
    OrderEventKind.INVOICE: invoices.apply_invoice,
    OrderEventKind.CREDIT_NOTE: invoices.apply_credit_note,
    OrderEventKind.DISPUTE: _on_dispute,
    OrderEventKind.CLOSE_DISPUTE: _on_close_dispute,
    OrderEventKind.REPORT_PAYMENT: payments.apply_payment_report,
    OrderEventKind.CONFIRM_PAYMENT: payments.apply_payment,
    OrderEventKind.REFUND: payments.apply_refund,
    OrderEventKind.PAYMENT_RECEIPT: collecting.apply_receipt,
    OrderEventKind.CONFIRM_REMITTANCE: collecting.apply_remittance,
    OrderEventKind.CONFIRM_REPAYMENT: collecting.apply_repayment,
    OrderEventKind.CONFIRM_FUNDS: _leave_unchanged,
    OrderEventKind.REQUEST_PAYMENT_LINK: _leave_unchanged,
    OrderEventKind.PAYMENT_LINK: _leave_unchanged,
    OrderEventKind.CORRECT_CUSTOMER: _leave_unchanged,
    OrderEventKind.PAYMENT_REMINDER: _leave_unchanged,
    OrderEventKind.UPDATE_PICKUPS: _leave_unchanged,
    OrderEventKind.COMPLETE: _leave_unchanged,
    OrderEventKind.COMMENT: _leave_unchanged,
}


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
