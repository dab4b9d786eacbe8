"""Amendments: what needs the buyer's consent, and how documents, commissions and the fee follow."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders import amendments, commissions, invoices, reducer
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from tests.protocol.builders import raises_rejection
from tests.protocol.order_harness import OrderHarness

pytestmark = pytest.mark.quick


BUYER, SELLER = OrderSide
PAN = {"sku": "pan", "title": "Pan", "quantity": 2, "unit_price_minor": 1_190, "tax_bp": 1_900, "commission_bp": 1_000}
CHEESE = {"sku": "cheese", "title": "Cheese", "quantity": "0.35", "unit_price_minor": 2_490, "tax_bp": 700}
DEPOSIT = {"sku": "pan", "title": "Deposit", "quantity": 2, "unit_price_minor": 25, "tax_bp": 1_900, "deposit": True}
DISCOUNT = {"line": 0, "price": {"unit_price_minor": 1_190, "allowance_minor": 150}}


@pytest.fixture
def harness() -> OrderHarness:
    """An accepted order of 23.80 + 0.50 + 8.72 = 33.02, with free shipping."""
    scenario = OrderHarness()
    lines = [PAN, DEPOSIT, CHEESE | {"weight_tolerance_bp": 1_000}]
    scenario.place_order(lines, {"name": "Post", "kind": "ship", "fee_minor": 0})
    return scenario


def amend(harness: OrderHarness, *changes: dict[str, Any], **fields: Any) -> bytes:
    """Send an amendment with the right total and return its ID."""
    body: Any = fields | ({"changes": list(changes)} if changes else {})
    total_minor = amendments.preview_amendment(harness.order, body).total.total_minor
    assert harness.send(SELLER, "amend", **body, total_minor=total_minor) is None
    return harness.messages[-1].message_id


def issue(harness: OrderHarness, event: str, **fields: Any) -> int:
    """Issue a document and return its total."""
    assert harness.send(SELLER, event, number=f"R{len(harness.messages)}", issued_ms=1, **fields) is None
    return (harness.order.invoices if event == "invoice" else harness.order.credit_notes)[-1].total.total_minor


@pytest.mark.parametrize(
    ("body", "total_minor", "needs_consent"),
    [
        ({"changes": [DISCOUNT]}, 3_002, False),
        ({"changes": [{"line": 0, "quantity": 1}]}, 2_087, False),
        ({"changes": [{"line": 0, "quantity": 3}]}, 4_517, True),
        ({"changes": [{"line": 0, "quantity": 1, "price": {"unit_price_minor": 1_191}}]}, 2_088, True),
        ({"changes": [{"line": 2, "quantity": "0.385"}]}, 3_389, False),
        ({"changes": [{"line": 2, "quantity": "0.386"}]}, 3_391, True),
        ({"changes": [{"line": 2, "quantity": 0}], "additions": [CHEESE | {"unit_price_minor": 100}]}, 2_465, True),
        ({"changes": [DISCOUNT], "shipping": {"fee_minor": 1}}, 3_003, True),
    ],
)
def test_consent(harness: OrderHarness, body: dict[str, Any], total_minor: int, needs_consent: bool) -> None:
    assert harness.send(SELLER, "amend", **body, total_minor=total_minor + 1) is RejectionReason.TOTAL_MISMATCH
    assert harness.send(SELLER, "amend", **body, total_minor=total_minor) is None
    if needs_consent:
        assert harness.order.total.total_minor == 3_302
        amendment = harness.messages[-1].message_id
        assert harness.send(SELLER, "accept_amendment", amendment=amendment) is RejectionReason.INVALID_TRANSITION
        assert harness.send(BUYER, "accept_amendment", amendment=amendment) is None
    assert (harness.order.total.total_minor, harness.order.pending_amendment) == (total_minor, None)


def test_tolerance_refers_to_the_agreed_quantity_and_ends_with_shipping(harness: OrderHarness) -> None:
    amend(harness, {"line": 2, "quantity": "0.385"})
    harness.send(BUYER, "accept_amendment", amendment=amend(harness, {"line": 2, "quantity": "0.4"}))
    assert harness.order.history[-1].reason is None
    assert str(amendments.get_max_quantity(harness.order.lines[2])) == "0.44"
    harness.send(SELLER, "shipment", shipment=1, status="shipped")
    harness.send(BUYER, "accept_amendment", amendment=amend(harness, {"line": 2, "quantity": "0.401"}))
    assert (harness.order.history[-1].reason, harness.order.status) == (None, OrderStatus.ACCEPTED)


def test_withdrawing_a_discount_needs_consent(harness: OrderHarness) -> None:
    amend(harness, DISCOUNT)
    amend(harness, {"line": 0, "price": {"unit_price_minor": 1_190}})
    assert harness.order.pending_amendment is not None


@pytest.mark.parametrize(
    ("side", "event", "fields"),
    [
        (BUYER, "reject_amendment", {}),
        (SELLER, "reject_amendment", {}),
        (BUYER, "cancel", {"lines": [[0, 1]]}),
        (SELLER, "shipment", {"shipment": 1, "status": "shipped"}),
        (SELLER, "amend", {"shipping": {"fee_minor": 9_000}, "total_minor": 12_302}),
    ],
)
def test_consent_applies_only_to_the_pending_amendment(
    harness: OrderHarness, side: OrderSide, event: str, fields: dict[str, Any]
) -> None:
    amendment = amend(harness, shipping={"fee_minor": 595})
    assert harness.send(side, event, amendment=amendment, **fields) is None
    assert harness.send(BUYER, "accept_amendment", amendment=amendment) is RejectionReason.QUOTE_MISMATCH


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ({"changes": [{"line": 3}]}, RejectionReason.OUT_OF_RANGE),
        ({"changes": [{"line": 1, "quantity": 1}]}, RejectionReason.OUT_OF_RANGE),
        ({"changes": [DISCOUNT, DISCOUNT]}, RejectionReason.OUT_OF_RANGE),
        ({"changes": [{"line": 0, "quantity": 1, "tax": {}}]}, RejectionReason.OUT_OF_RANGE),
        ({"changes": [{"line": 0, "tax": {}}], "additions": [CHEESE]}, RejectionReason.OUT_OF_RANGE),
        (
            {"changes": [{"line": 0, "tax": {}}], "shipping": {"fee_minor": 1}, "total_minor": 3_303},
            RejectionReason.LIMIT_EXCEEDED,
        ),
        ({"additions": [DEPOSIT]}, RejectionReason.OUT_OF_RANGE),
        ({"additions": [CHEESE] * 998}, RejectionReason.OUT_OF_RANGE),
        ({"changes": [{"line": 0, "quantity": 0}]}, RejectionReason.LIMIT_EXCEEDED),
    ],
)
def test_invalid_amendment(harness: OrderHarness, body: dict[str, Any], reason: RejectionReason) -> None:
    harness.send(SELLER, "shipment", shipment=1, status="shipped", lines=[[0, 1]])
    with raises_rejection(reason):
        reducer.validate_event(harness.order, SELLER, {"event": "amend", "total_minor": 0, **body})


def test_discount_is_credited_and_leaves_with_returned_goods(harness: OrderHarness) -> None:
    assert issue(harness, "invoice") == 3_302
    amend(harness, DISCOUNT)
    assert commissions.calculate_commission_minor(harness.order) == 175  # 10 % of 20.00 - 2.52
    (invoice,) = invoices.list_invoices_to_credit(harness.order)
    assert issue(harness, "credit_note", invoice=invoice.number) == 300
    (subtotal,) = harness.order.credit_notes[0].total.subtotals
    assert (subtotal.net_minor, subtotal.tax_minor) == (252, 48)
    harness.send(SELLER, "shipment", shipment=1, status="shipped")
    harness.send(SELLER, "receive_return", lines=[[0, 1]])
    assert issue(harness, "credit_note", invoice=invoice.number) == 1_190 - 150 + 25
    assert invoices.list_invoices_to_credit(harness.order) == []


def test_new_price_and_fee_are_credited_and_invoiced_again(harness: OrderHarness) -> None:
    issue(harness, "invoice")
    harness.send(BUYER, "accept_amendment", amendment=amend(harness, shipping={"fee_minor": 595}))
    assert invoices.list_invoices_to_credit(harness.order) == []
    assert issue(harness, "invoice") == 595
    amend(harness, {"line": 0, "price": {"unit_price_minor": 1_000}}, shipping={"fee_minor": 400})
    outdated = invoices.list_invoices_to_credit(harness.order)
    assert [issue(harness, "credit_note", invoice=invoice.number) for invoice in outdated] == [2_380, 595]
    assert issue(harness, "invoice") == 2_400


def test_tax_changes_only_while_nothing_is_invoiced(harness: OrderHarness) -> None:
    exempt = {"tax_category": "E", "tax_included": False, "sku": "ignored"}
    changes = [{"line": n, "price": {"unit_price_minor": net}, "tax": exempt} for n, net in enumerate((1_000, 21))]
    assert issue(harness, "invoice") == 3_302
    number = harness.order.invoices[0].number
    assert harness.send(SELLER, "amend", changes=changes, total_minor=2_914) is RejectionReason.LIMIT_EXCEEDED
    assert issue(harness, "credit_note", invoice=number, lines=[[0, 2], [2, "0.35"]]) == 3_302
    amend(harness, *changes)
    assert issue(harness, "invoice") == 2_914
    assert (harness.order.total.tax_minor, harness.order.lines[0].quoted["sku"]) == (57, "pan")
