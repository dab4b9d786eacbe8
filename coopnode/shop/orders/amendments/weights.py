"""Which goods of an order still wait for their final weight, and whether they are ready for pickup meanwhile.

A `shipment` event fixes the weights. So unweighed goods are announced as ready by a comment, and recorded as a
shipment when they are handed over.
"""

from __future__ import annotations

from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders.amendments.drafts import find_repeated_skus


def is_ready_notice(event: OrderEvent) -> bool:
    """Return whether the seller announced with this comment that the rest of the order can be picked up."""
    is_sellers_comment = event.kind is OrderEventKind.COMMENT and event.side is OrderSide.SELLER
    return is_sellers_comment and event.reason is None and event.message.body.get("ready") is True


def find_ready_notice(order: OrderState) -> OrderEvent | None:
    """Return the notice that an order's unshipped goods are ready, unless goods were shipped or added since."""
    if order.status is not OrderStatus.ACCEPTED:
        return None
    notice = None
    adds_goods = False
    for event in order.history:
        if event.reason is not None:
            continue
        if is_ready_notice(event):
            notice = event
        elif event.kind is OrderEventKind.AMEND:
            adds_goods = "additions" in event.body
        elif event.kind is OrderEventKind.SHIPMENT or (event.kind is OrderEventKind.ACCEPT_AMENDMENT and adds_goods):
            notice = None
    return notice


def list_unweighed_lines(order: OrderState) -> list[int]:
    """Return the numbers of the unshipped lines that are billed by final weight, and have not been given one."""
    entered = {
        change["line"]
        for event in order.history
        if event.kind is OrderEventKind.AMEND and event.reason is None and not event.is_proposal
        for change in event.body.get("changes", ())
        if "quantity" in change
    }
    repeated = find_repeated_skus(order)  # A till has weighed them, and an amendment could not choose a line.
    return [
        number
        for number, line in enumerate(order.lines)
        if line.unfulfilled
        and "weight_tolerance_bp" in line.quoted
        and number not in entered
        and line.quoted["sku"] not in repeated
        # The buyer's consent changes `ordered` too, but not the quoted quantity.
        and line.accepted == line.ordered == decode_decimal(line.quoted["quantity"])
    ]
