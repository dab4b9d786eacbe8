"""Tests for invoices and credit notes: nothing is invoiced or credited twice."""

from __future__ import annotations

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders.transitions import OrderSide
from tests.protocol.order_harness import OrderHarness

pytestmark = pytest.mark.quick


BUYER, SELLER = OrderSide
FLOUR = {"sku": "flour", "title": "Flour", "quantity": 6, "unit_price_minor": 250, "tax_bp": 700}
SOAP = {"sku": "soap", "title": "Soap", "quantity": 2, "unit_price_minor": 400, "tax_bp": 1900}
PARCEL = {"name": "parcel", "kind": "ship", "fee_minor": 590, "tax_bp": 700}


@pytest.fixture
def accepted_order() -> OrderHarness:
    scenario = OrderHarness()
    scenario.place_order([FLOUR, SOAP], PARCEL)
    return scenario


def issue_invoice(harness: OrderHarness, number: str, **fields: object) -> RejectionReason | None:
    return harness.send(SELLER, "invoice", number=number, issued_ms=1, **fields)


def issue_credit_note(
    harness: OrderHarness, number: str, invoice_number: str, **fields: object
) -> RejectionReason | None:
    return harness.send(SELLER, "credit_note", number=number, invoice=invoice_number, issued_ms=1, **fields)


def test_invoice_covers_whole_order_by_default(accepted_order: OrderHarness) -> None:
    assert issue_invoice(accepted_order, "1") is None
    (invoice,) = accepted_order.order.invoices
    assert (invoice.lines, invoice.includes_shipping) == (((0, 6), (1, 2)), True)
    assert invoice.total == accepted_order.order.total
    assert invoice.total.total_minor == 6 * 250 + 2 * 400 + 590


def test_quantity_cannot_be_invoiced_twice(accepted_order: OrderHarness) -> None:
    assert issue_invoice(accepted_order, "1", lines=[[0, 4]]) is None
    assert issue_invoice(accepted_order, "2", lines=[[0, 3]]) is RejectionReason.LIMIT_EXCEEDED
    assert issue_invoice(accepted_order, "1", lines=[[0, 1]]) is RejectionReason.OUT_OF_RANGE
    assert issue_invoice(accepted_order, "2") is None
    assert [(invoice.lines, invoice.includes_shipping) for invoice in accepted_order.order.invoices] == [
        (((0, 4),), False),
        (((0, 2), (1, 2)), True),
    ]
    assert issue_invoice(accepted_order, "3") is RejectionReason.LIMIT_EXCEEDED
    assert issue_invoice(accepted_order, "3", lines=[[0, 1]], includes_shipping=True) is RejectionReason.LIMIT_EXCEEDED


def test_shipping_is_invoiced_only_once(accepted_order: OrderHarness) -> None:
    assert issue_invoice(accepted_order, "1", lines=[[0, 4]], includes_shipping=True) is None
    assert issue_invoice(accepted_order, "2", lines=[[0, 1]], includes_shipping=True) is RejectionReason.LIMIT_EXCEEDED
    assert issue_invoice(accepted_order, "2") is None
    assert [invoice.includes_shipping for invoice in accepted_order.order.invoices] == [True, False]


def test_invoice_records_earlier_payments(accepted_order: OrderHarness) -> None:
    accepted_order.send(SELLER, "confirm_payment", amount_minor=1_200)
    issue_invoice(accepted_order, "1", lines=[[0, 4]])
    issue_invoice(accepted_order, "2")
    accepted_order.send(SELLER, "confirm_payment", amount_minor=5_000)
    assert [invoice.prepaid_minor for invoice in accepted_order.order.invoices] == [1_000, 200]


def test_credit_note_covers_returned_items(accepted_order: OrderHarness) -> None:
    issue_invoice(accepted_order, "1")
    accepted_order.send(SELLER, "shipment", shipment=1, status="shipped")
    accepted_order.send(SELLER, "receive_return", lines=[[1, 1]])
    assert issue_credit_note(accepted_order, "2", "1") is None
    (credit_note,) = accepted_order.order.credit_notes
    assert (
        credit_note.credited_invoice,
        credit_note.lines,
        credit_note.includes_shipping,
        credit_note.total.total_minor,
    ) == ("1", ((1, 1),), False, 400)
    assert issue_credit_note(accepted_order, "3", "1") is RejectionReason.LIMIT_EXCEEDED  # Nothing else was returned.
    assert issue_invoice(accepted_order, "3") is RejectionReason.LIMIT_EXCEEDED  # Nothing is left to invoice either.


def test_credit_note_after_cancellation_includes_shipping(accepted_order: OrderHarness) -> None:
    issue_invoice(accepted_order, "1")
    accepted_order.send(BUYER, "cancel")
    assert issue_credit_note(accepted_order, "2", "1") is None
    assert accepted_order.order.credit_notes[0].total == accepted_order.order.invoices[0].total


def test_fully_credited_invoice_can_be_reissued(accepted_order: OrderHarness) -> None:
    issue_invoice(accepted_order, "1")
    assert issue_credit_note(accepted_order, "2", "1", lines=[[0, 6], [1, 2]], includes_shipping=True) is None
    assert issue_credit_note(accepted_order, "3", "1", lines=[[0, 1]]) is RejectionReason.LIMIT_EXCEEDED
    assert issue_credit_note(accepted_order, "3", "1", includes_shipping=True) is RejectionReason.LIMIT_EXCEEDED
    assert issue_invoice(accepted_order, "3") is None
    assert accepted_order.order.invoices[1].total == accepted_order.order.total


def test_uninvoiced_shipping_cannot_be_credited(accepted_order: OrderHarness) -> None:
    issue_invoice(accepted_order, "1", lines=[[0, 6]])
    assert (
        issue_credit_note(accepted_order, "2", "1", lines=[[0, 1]], includes_shipping=True)
        is RejectionReason.LIMIT_EXCEEDED
    )
    assert issue_credit_note(accepted_order, "2", "1", lines=[[0, 1]]) is None


def test_credit_note_requires_existing_invoice(accepted_order: OrderHarness) -> None:
    assert issue_credit_note(accepted_order, "2", "1") is RejectionReason.OUT_OF_RANGE
