"""Which goods of an order still wait for their final weight."""

from __future__ import annotations

from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState


def list_unweighed_lines(order: OrderState) -> list[int]:
    """Return the numbers of the unshipped lines that are billed by final weight, and have not been given one."""
    entered = {
        change["line"]
        for event in order.history
        if event.kind is OrderEventKind.AMEND and event.reason is None and not event.is_proposal
        for change in event.body.get("changes", ())
        if "quantity" in change
    }
    return [
        number
        for number, line in enumerate(order.lines)
        if line.unfulfilled
        and "weight_tolerance_bp" in line.quoted
        and number not in entered
        # The buyer's consent changes `ordered` too, but not the quoted quantity.
        and line.accepted == line.ordered == decode_decimal(line.quoted["quantity"])
    ]
