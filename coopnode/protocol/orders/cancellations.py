"""A buyer's partial cancellation or withdrawal that states what remains. See protocol/spec/orders.md, section 5.3.

It is applied after any events of the seller that it has crossed. If it only said how much to take off, a reduction
that both sides make would count twice.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from coopnode.protocol.decimals import Quantity, decode_decimal, encode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders.bodies import QuoteBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderLine, OrderState
from coopnode.protocol.orders.transitions import OrderSide


def build_quote_fields(rules_version: int) -> QuoteBody:
    """Return the field with which a seller accepts `remaining`, once no party or auditor can run release 0.3."""
    return {"accepts_remaining": True} if rules_version >= 2 else {}


def can_state_remaining(order: OrderState, side: OrderSide, body: Mapping[str, object]) -> bool:
    """Return whether the field `remaining` takes effect in an event."""
    return (
        side is OrderSide.BUYER
        and body["event"] in (OrderEventKind.CANCEL, OrderEventKind.WITHDRAW)
        and "lines" in body
        and bool(order.number)
        and (order.quote or {}).get("accepts_remaining", False)
    )


def compute_remaining(order: OrderState, body: Mapping[str, Any]) -> list[list[int | str]]:
    """Return the field `remaining` for an event whose `lines` are valid in *order*."""
    return [
        [number, encode_decimal(_subtract(order.lines[number], body["event"], quantity))]
        for number, quantity in body["lines"]
    ]


def resolve_remaining(order: OrderState, body: Mapping[str, Any]) -> dict[str, Any]:
    """Return an event with the `lines` that bring the order closest to its `remaining`. A quantity may be 0.

    Raises ProtocolError (out_of_range).
    """
    numbers = [number for number, _ in body["remaining"]]
    if numbers != [number for number, _ in body["lines"]] or max(numbers) >= len(order.lines):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "'remaining' and 'lines' must name the same, existing lines")
    rows = []
    for number, remaining in body["remaining"]:
        line = order.lines[number]
        excess = _subtract(line, body["event"], remaining)
        if body["event"] == OrderEventKind.CANCEL:
            excess = min(excess, line.unfulfilled)
        rows.append([number, encode_decimal(excess)])
    return {**body, "lines": rows}


def _subtract(line: OrderLine, kind: str, quantity: int | str) -> Quantity:
    """Return what a line has beyond *quantity*. A withdrawal also covers shipped goods, so it counts returns."""
    returns = line.returned + line.returning if kind == OrderEventKind.WITHDRAW else 0
    return decode_decimal(max(line.supplied - returns - decode_decimal(quantity), 0))
