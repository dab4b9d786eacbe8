"""Relate an order's lines to those of the buyer's own purchase order. Pure functions.

The buyer's line numbers travel in a field of the quote request that the order rules ignore, so it is validated here.
See protocol/spec/orders.md, section 2.9.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Literal, NamedTuple

from coopnode.protocol import validation
from coopnode.protocol.decimals import Quantity, decode_decimal, encode_decimal, validate_quantity
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_ORDER_LINES, MAX_SKU_BYTES
from coopnode.protocol.orders.models import OrderInvoice, OrderState
from coopnode.protocol.orders.totals import is_deposit

FIELD = "purchase_order_lines"
_validate_rows = validation.array(
    validation.tuple_of(
        ("id", validation.text(1, 100)),
        ("kind", validation.one_of("goods", "deposit", "shipping")),
        ("sku", validation.text(0, MAX_SKU_BYTES)),
        ("quantity", validate_quantity),
    ),
    1,
    2 * MAX_ORDER_LINES,
)


class PurchaseOrderLine(NamedTuple):
    """One line of a purchase order."""

    id: str
    """The buyer's line number; "" if it is not known."""
    kind: Literal["goods", "deposit", "shipping"]
    sku: str
    """Empty for shipping."""
    quantity: Quantity


def encode_lines(lines: Iterable[PurchaseOrderLine]) -> list[list[int | str]]:
    """Return the value of the request's field."""
    return [[line.id, line.kind, line.sku, encode_decimal(line.quantity)] for line in lines]


class PurchaseOrderLines:
    """The purchase order's lines behind each line of an order, which is given by its index.

    Several can have the same SKU. They are filled in their order, and the last takes any excess, as from weighing.
    """

    def __init__(self, order: OrderState) -> None:
        self._order = order
        self._stated: dict[tuple[str, str], list[PurchaseOrderLine]] = {}
        request: Mapping[str, object] = order.request or {}
        for line in _decode_lines(request.get(FIELD)):
            self._stated.setdefault((line.kind, line.sku), []).append(line)

    @property
    def shipping_id(self) -> str:
        """The number of the line that orders shipping, or ""."""
        return next((line.id for line in self._stated.get(("shipping", ""), ())), "")

    def list_ids(self, index: int) -> list[str]:
        """Return the line numbers to cite: at least one, which is "" if it is not known."""
        if stated := self._find(index):
            return [line.id for line in stated]
        # Without a purchase order, documents refer to the order itself, whose lines are those of the quote.
        is_own = not self._order.purchase_order_number and self._is_quoted(index)
        return [str(index + 1) if is_own else ""]

    def split(self, index: int, quantity: Quantity, taken: Sequence[Quantity] = ()) -> list[Quantity]:
        """Return each line's share of a quantity, given the shares that they already have."""
        shares = []
        for position, line in enumerate(self._find(index)[:-1]):
            room = line.quantity - (taken[position] if taken else 0)
            shares.append(min(quantity, room))
            quantity -= shares[-1]
        return [*shares, quantity]

    def split_document(self, issued: OrderInvoice) -> dict[int, list[Quantity]]:
        """Return the shares of each line of an invoice or credit note.

        An invoice bills what no other does. A credit note takes back from its invoice, last line first.
        """
        order = self._order
        positions = {event.message.message_id: position for position, event in enumerate(order.history)}
        documents = sorted(  # A draft is not in the history yet.
            (*order.invoices, *order.credit_notes), key=lambda other: positions.get(other.message_id, len(positions))
        )
        earlier = documents[: documents.index(issued)]
        return {
            index: self._split_line(index, earlier, issued) if len(self._find(index)) > 1 else [quantity]
            for index, quantity in issued.lines
        }

    def _split_line(self, index: int, earlier: Sequence[OrderInvoice], issued: OrderInvoice) -> list[Quantity]:
        billed: dict[str, list[Quantity]] = {}  # by invoice, net of credit notes
        shares: list[Quantity] = []
        for document in (*earlier, issued):
            quantity = next((quantity for line, quantity in document.lines if line == index), 0)
            if number := document.credited_invoice:
                shares = _take_from_end(billed[number], quantity)
                billed[number] = [old - share for old, share in zip(billed[number], shares, strict=True)]
            else:
                shares = self.split(index, quantity, [sum(column) for column in zip(*billed.values(), strict=True)])
                billed[document.number] = shares
        return shares

    def _find(self, index: int) -> list[PurchaseOrderLine]:
        quoted = self._order.lines[index].quoted
        key = ("deposit" if is_deposit(quoted) else "goods", quoted["sku"])
        return self._stated.get(key, []) if self._is_quoted(index) else []

    def _is_quoted(self, index: int) -> bool:
        """Return whether a line was ordered, and not added by an amendment."""
        return index < len((self._order.quote or {}).get("lines", ()))


def _decode_lines(rows: object) -> list[PurchaseOrderLine]:
    try:
        _validate_rows(rows, FIELD)
    except ProtocolError:
        return []
    assert isinstance(rows, list | tuple), "validated above"
    lines = [PurchaseOrderLine(number, kind, sku, decode_decimal(quantity)) for number, kind, sku, quantity in rows]
    return lines if len({line.id for line in lines}) == len(lines) else []


def _take_from_end(available: Sequence[Quantity], quantity: Quantity) -> list[Quantity]:
    shares = []
    for limit in reversed(available[1:]):
        shares.append(min(quantity, limit))
        quantity -= shares[-1]
    return [quantity, *reversed(shares)]
