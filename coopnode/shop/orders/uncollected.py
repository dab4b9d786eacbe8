"""Goods that are ready for pickup. The protocol counts them as shipped, but they have not left the shop."""

from __future__ import annotations

from itertools import takewhile

from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.messaging.messages import is_guest_party
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.payments.status import is_paid_in_person, is_receipt_trusted, iter_events

_AFTER_PICKUP = (
    OrderEventKind.RECEIVE,
    OrderEventKind.COMPLETE,
    OrderEventKind.REQUEST_RETURN,
    OrderEventKind.WITHDRAW,
)


def list_quantities(order: OrderState) -> list[Quantity]:
    """Return how much of each line waits for pickup."""
    ready: list[Quantity] = [0] * len(order.lines)
    if order.status is OrderStatus.COMPLETED:
        return ready
    for shipment in order.shipments:
        for number, quantity in shipment.lines if shipment.status is ShipmentStatus.READY else ():
            ready[number] += quantity
    is_trusted = is_receipt_trusted(order)
    return [
        max(0, min(quantity - line.returned, line.in_transit if is_trusted else quantity))
        for quantity, line in zip(ready, order.lines, strict=True)
    ]


def is_unpacking(order: OrderState, event: OrderEvent) -> bool:
    """Return whether an event is a return in name only: the seller has taken out goods that nobody had collected."""
    if event.kind is not OrderEventKind.RECEIVE_RETURN:
        return False
    for earlier in takewhile(lambda other: other is not event, order.history):
        is_handover = earlier.kind is OrderEventKind.SHIPMENT and earlier.body["status"] != ShipmentStatus.READY
        if earlier.reason is None and (is_handover or earlier.kind in _AFTER_PICKUP):
            return False
    return True


def is_paid_at_pickup(order: OrderState) -> bool:
    """Return whether the buyer has paid in person after the goods were ready, which shows an unrecorded handover."""
    if not is_paid_in_person(order) or not order.balance_due_minor <= 0 < order.paid_minor:
        return False
    *_, latest = iter_events(order, OrderEventKind.SHIPMENT, OrderEventKind.CONFIRM_PAYMENT)
    return latest.kind is OrderEventKind.CONFIRM_PAYMENT


def has_goods_in_shop(order: OrderState) -> bool:
    """Return whether anything is still to be packed, or waits for pickup."""
    return any(line.unfulfilled for line in order.lines) or any(list_quantities(order))


def can_restock(order: OrderState) -> bool:
    """Return whether a node may take back ready goods by itself. If they are paid or billed, they may well be gone."""
    if order.paid_minor > order.refunded_minor or order.collected_minor or order.invoices:
        return False
    has_carrier = "collector" in (order.placement or {})
    return not has_carrier and (is_guest_party(order.buyer) or is_paid_in_person(order))


def build_ending_event(order: OrderState, reason: str) -> EventBody | None:
    """Return the seller's next event that cancels what is still in the shop, or None if there is no more."""
    if any(line.unfulfilled for line in order.lines):
        return {"event": OrderEventKind.CANCEL.value, "reason": reason}
    ready = [[number, encode_decimal(quantity)] for number, quantity in enumerate(list_quantities(order)) if quantity]
    if ready and can_restock(order):
        return {"event": OrderEventKind.RECEIVE_RETURN.value, "lines": ready, "text": reason}
    return None
