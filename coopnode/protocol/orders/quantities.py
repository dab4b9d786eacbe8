"""Select and count the quantities of an order's lines. See protocol/spec/orders.md, sections 4.4 and 5."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders.bodies import EventBody, QuoteLine
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit

_DEPOSIT_EVENTS = frozenset(
    {OrderEventKind.REQUEST_RETURN, OrderEventKind.RECEIVE_RETURN, OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE}
)


def select_quantities(order: OrderState, body: EventBody, available: Sequence[Quantity]) -> dict[int, Quantity]:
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


def add_quantities(order: OrderState, field_name: str, deltas: Mapping[int, Quantity]) -> OrderState:
    """Add *deltas*, keyed by line number, to one quantity field (such as `accepted`) of the order's lines."""
    lines = list(order.lines)
    for number, delta in deltas.items():
        changes: dict[str, Any] = {field_name: decode_decimal(getattr(lines[number], field_name) + delta)}
        lines[number] = replace(lines[number], **changes)
    return replace(order, lines=tuple(lines))


def check_deposits(lines: Sequence[QuoteLine]) -> None:
    """Raise ProtocolError (out_of_range) unless each deposit among new lines follows its goods."""
    for previous, line in zip([None, *lines], lines, strict=False):
        if is_deposit(line) and (
            previous is None
            or is_deposit(previous)
            or any(line[name] != previous[name] for name in ("sku", "quantity"))
        ):
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, "a deposit must follow its goods, with the same quantity")
