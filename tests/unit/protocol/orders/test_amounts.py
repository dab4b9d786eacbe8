"""Lines, tax, invoices, credit notes and the co-op's fee add up under any sequence of events."""

from __future__ import annotations

from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.treasury import sales
from tests.conformance.adapters.orders import order_to_json
from tests.conformance.reference import orders as reference
from tests.conformance.reference.messaging import parse_message
from tests.unit.protocol.builders import FAST_SETTINGS
from tests.unit.protocol.order_harness import OrderHarness
from tests.unit.protocol.orders.strategies import QUOTE_LINES, SHIPPING_METHODS
from tests.unit.protocol.orders.test_totals import assert_follows_en_16931

FEE_BP = 150
STEPS = st.lists(
    st.tuples(
        st.sampled_from(["cancel", "shipment", "receive_return", "invoice", "invoice", "credit_note", "credit_note"]),
        st.integers(0, 7),
        st.sampled_from([None, 1, 7, 33, 50]),
        st.booleans(),
    ),
    min_size=3,
    max_size=16,
)
"""(event, line, percentage of the line or None for everything, whether a document includes shipping)"""


def try_event(harness: OrderHarness, event: str, **fields: Any) -> None:
    """Send a seller's event, numbered as needed, unless the order would reject it."""
    order = harness.order
    if event == "shipment":
        fields |= {"shipment": len(order.shipments) + 1, "status": "shipped"}
    elif event in ("invoice", "credit_note"):
        fields |= {"number": str(len(order.history)), "issued_ms": 1}
    with suppress(ProtocolError):
        reducer.validate_event(order, OrderSide.SELLER, {"event": event, **fields})
        harness.send(OrderSide.SELLER, event, **fields)


def compute_goods_net(order: OrderState) -> int:
    """Return the net price of the goods that the buyer keeps, in exact fractions."""
    sums: dict[tuple[reference.Tax, bool], int] = {}
    for line in order.lines:
        if not line.quoted.get("deposit"):
            key = reference.tax_of(dict(line.quoted)), line.quoted["tax_included"]
            kept = line.accepted - line.canceled - line.returned
            sums[key] = sums.get(key, 0) + reference.line_amount(dict(line.quoted), kept)
    return sum(
        reference.round_half_up(amount / (1 + rate)) if is_gross else amount
        for ((_, rate), is_gross), amount in sums.items()
    )


@FAST_SETTINGS
@given(QUOTE_LINES, SHIPPING_METHODS, STEPS)
def test_documents_and_fee_add_up(
    lines: list[dict[str, Any]], method: dict[str, Any], steps: list[tuple[str, int, int | None, bool]]
) -> None:
    harness = OrderHarness()
    harness.place_order(lines, method)
    for event, choice, percent, includes_shipping in steps:
        fields: dict[str, Any] = {"includes_shipping": includes_shipping}
        if percent is not None:
            number = choice % len(lines)
            quantity = round(Decimal(lines[number]["quantity"]) * percent / 100, 3)
            fields["lines"] = [[number, encode_decimal(quantity)]]
        if event == "credit_note" and (invoices := harness.order.invoices):
            fields["invoice"] = invoices[choice % len(invoices)].number
        try_event(harness, event, **fields)
    for event in ("shipment", "complete", "invoice"):
        try_event(harness, event)
    for invoice in harness.order.invoices:
        try_event(harness, "credit_note", invoice=invoice.number)

    order = harness.order
    expected, _ = reference.reduce_order([parse_message(message.signed.to_bytes()) for message in harness.messages])
    assert order_to_json(order) == reference.order_to_json(expected)
    assert order.invoiced_minor == order.total.total_minor
    documents = [document.total for document in (*order.invoices, *order.credit_notes)]
    for total in documents:
        assert_follows_en_16931(total)
        assert total.total_minor >= 0
        assert abs(total.rounding_minor) <= 3 * (len(total.lines) + len(total.shipping))
    recognized = sales.derive_order_sales(bytes(16), harness.order, lambda _: FEE_BP, 2**53)
    net_minor = compute_goods_net(order)
    assert sum(sale.net_minor for sale in recognized) == net_minor
    assert sum(sale.fee_minor for sale in recognized) == reference.round_half_up(Fraction(net_minor * FEE_BP, 10_000))


def test_invoice_fixes_the_split_of_the_shipping_fee() -> None:
    lines = [
        {"sku": str(rate), "title": "A", "quantity": 1, "unit_price_minor": 1_000, "tax_bp": rate}
        for rate in (0, 2_000)
    ]
    harness = OrderHarness()
    harness.place_order(lines, {"name": "Post", "kind": "ship", "fee_minor": 600})
    try_event(harness, "invoice")
    try_event(harness, "cancel", lines=[[1, 1]])
    assert [share.amount_minor for share in harness.order.total.shipping] == [300, 300]


def test_stating_a_tax_cannot_raise_the_total() -> None:
    harness = OrderHarness()
    line = {"sku": "A", "title": "A", "quantity": 1, "unit_price_minor": 1_000}
    harness.place_order([line], {"name": "Post", "kind": "ship", "fee_minor": 500, "tax_included": False})
    body = {"event": "invoice", "number": "1", "issued_ms": 1, "taxes": [{"line": 0, "tax_bp": 1_900}]}
    with pytest.raises(ProtocolError) as error:
        reducer.validate_event(harness.order, OrderSide.SELLER, body)
    assert error.value.reason is RejectionReason.TOTAL_MISMATCH
