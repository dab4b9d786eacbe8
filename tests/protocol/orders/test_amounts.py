"""Lines, tax, invoices, credit notes, payments and the co-op's fee add up under any sequence of events."""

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
from coopnode.protocol.orders import amendments, invoices, reducer
from coopnode.protocol.orders.models import get_price
from coopnode.protocol.orders.totals import OrderTotal
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.treasury import sales
from tests.conformance.adapters.orders import order_to_json
from tests.conformance.reference import orders as reference
from tests.conformance.reference.messaging import parse_message
from tests.protocol.builders import FAST_SETTINGS
from tests.protocol.order_harness import OrderHarness
from tests.protocol.orders.strategies import QUOTE_LINES, SHIPPING_METHODS
from tests.protocol.orders.total_checks import assert_follows_en_16931

FEE_BP = 150
AMENDMENTS = ("add", "substitute", "reweigh", "reprice", "discount", "markdown", "discount", "shipping_fee")
OTHER_EVENTS = ("cancel", "shipment", "receive_return", "confirm_payment", "refund", *("invoice", "credit_note") * 3)
STEPS = st.lists(
    st.tuples(
        st.sampled_from(AMENDMENTS + OTHER_EVENTS),
        st.integers(0, 7),
        st.sampled_from([None, None, 1, 7, 33, 50, 105, 150]),
        st.booleans(),
    ),
    min_size=5,
    max_size=16,
)
"""(step, line, a percentage or None for everything, whether a document includes shipping or the buyer consents)"""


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


def scale(value: int | str | Decimal, percent: int) -> int | str:
    return encode_decimal(round(Decimal(value) * percent / 100, 3))


def try_amendment(harness: OrderHarness, step: str, number: int, percent: int, consents: bool) -> None:
    line = harness.order.lines[number]
    price = get_price(line.quoted)
    addition = {**line.quoted, "sku": "B", "weight_tolerance_bp": 1_000}
    changed = scale(price["unit_price_minor"], percent)
    bodies: dict[str, Any] = {
        "add": {"additions": [addition]},
        "substitute": {"additions": [addition], "changes": [{"line": number, "quantity": 0}]},
        "reweigh": {"changes": [{"line": number, "quantity": scale(line.supplied, percent)}]},
        "reprice": {"changes": [{"line": number, "price": price | {"unit_price_minor": changed}}]},
        "discount": {"changes": [{"line": number, "price": price | {"allowance_minor": changed}}]},
        "markdown": {"changes": [{"line": number, "price": price | {"markdown_minor": changed}}]},
        "shipping_fee": {"shipping": {"fee_minor": 7 * (percent - 1), "tax_included": number % 2 == 0}},
    }
    with suppress(ProtocolError):
        total_minor = amendments.preview_amendment(harness.order, bodies[step]).total.total_minor
        try_event(harness, "amend", **bodies[step], total_minor=total_minor)
    if consents and (pending := harness.order.pending_amendment):
        assert harness.send(OrderSide.BUYER, "accept_amendment", amendment=pending.message_id) is None


def run_step(harness: OrderHarness, step: str, choice: int, percent: int | None, flag: bool) -> None:
    order = harness.order
    number = choice % len(order.lines)
    fields = dict[str, Any]()
    if step in AMENDMENTS:
        try_amendment(harness, step, number, percent or 100, flag)
        return
    if step in ("confirm_payment", "refund"):
        fields["amount_minor"] = order.total.total_minor * (percent or 100) // 100
    elif percent is not None:
        fields = {"lines": [[number, scale(order.lines[number].supplied, percent)]], "includes_shipping": flag}
    if step == "credit_note" and order.invoices:
        fields["invoice"] = order.invoices[choice % len(order.invoices)].number
    try_event(harness, step, **fields)


def compute_goods_net(expected: reference.Order) -> int:
    """Return the net price of the goods that the buyer keeps, according to the reference implementation."""
    kept = zip((line["quoted"] for line in expected["lines"]), reference.effective_quantities(expected), strict=True)
    return sum(row[2] for row in reference.compute_totals([item for item in kept if "deposit" not in item[0]], None))


@FAST_SETTINGS
@given(QUOTE_LINES, SHIPPING_METHODS, STEPS)
@pytest.mark.batch
def test_documents_payments_and_fee_add_up(
    lines: list[dict[str, Any]], method: dict[str, Any], steps: list[tuple[str, int, int | None, bool]]
) -> None:
    """The expected values come from the reference implementation, which computes in exact fractions."""
    harness = OrderHarness()
    issued = dict[str, OrderTotal]()
    harness.place_order([line | {"weight_tolerance_bp": 1_000} for line in lines], method)
    for step in steps:
        run_step(harness, *step)
        for document in (*harness.order.invoices, *harness.order.credit_notes):
            assert issued.setdefault(document.number, document.total) == document.total
    while outdated := invoices.list_invoices_to_credit(harness.order):
        number = str(len(harness.messages))
        assert (
            harness.send(OrderSide.SELLER, "credit_note", invoice=outdated[0].number, number=number, issued_ms=1)
            is None
        )
    for event in ("shipment", "complete", "invoice"):
        try_event(harness, event)
    balance_minor = harness.order.balance_due_minor
    try_event(harness, "confirm_payment" if balance_minor > 0 else "refund", amount_minor=abs(balance_minor))

    order = harness.order
    expected, reasons = reference.reduce_order([parse_message(sent.signed.to_bytes()) for sent in harness.messages])
    assert not any(reasons)
    assert order_to_json(order) == reference.order_to_json(expected)
    total_minor = reference.grand_total(reference.order_totals(expected))
    assert order.invoiced_minor == sum(payment.amount_minor for payment in order.payments) == total_minor
    documents = [(1, invoice.total) for invoice in order.invoices] + [(-1, note.total) for note in order.credit_notes]
    for _, total in documents:
        assert_follows_en_16931(total)
        assert total.gross_minor >= 0
        assert abs(total.rounding_minor) <= 3 * (len(total.lines) + len(total.shipping))
    for category, rate_bp, _, tax_minor, _ in reference.order_totals(expected):
        parts = [
            sign * part.tax_minor
            for sign, total in documents
            for part in total.subtotals
            if (part.tax.category, encode_decimal(part.tax.rate_bp)) == (category, rate_bp)
        ]
        assert abs(sum(parts) - tax_minor) <= 2 * len(parts), "each document rounds its own tax"
    recognized = sales.derive_order_sales(bytes(16), order, lambda _: FEE_BP, 2**53)
    net_minor = compute_goods_net(expected)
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
