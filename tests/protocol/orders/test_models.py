"""Tests for order totals, amounts owed and matching quotes to requests."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.orders.models import compute_quote_total, quote_matches_request
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from tests.protocol.order_harness import BUYER, SELLER, OrderHarness

pytestmark = pytest.mark.quick


FLOUR = {"sku": "flour", "title": "Flour", "quantity": 6, "unit_price_minor": 250, "tax_bp": 700}
SOAP = {"sku": "soap", "title": "Soap", "quantity": 2, "unit_price_minor": 400, "tax_bp": 1_900}
PARCEL = {"name": "parcel", "kind": "ship", "fee_minor": 590, "tax_bp": 700}
TOTAL_MINOR = 6 * 250 + 2 * 400 + 590


@pytest.fixture
def accepted_order() -> OrderHarness:
    scenario = OrderHarness()
    scenario.place_order([FLOUR, SOAP], PARCEL)
    return scenario


def test_order_identifies_buyer_and_seller(accepted_order: OrderHarness) -> None:
    order = accepted_order.order
    assert (order.buyer, order.seller) == (BUYER, SELLER)
    assert (order.get_side(BUYER), order.get_side(SELLER)) == (OrderSide.BUYER, OrderSide.SELLER)
    assert (order.currency, order.number) == ("EUR", "2027-00001")


def test_nothing_is_owed_before_a_quote() -> None:
    scenario = OrderHarness()
    scenario.send(OrderSide.BUYER, "request_quote", items=[["flour", 6]])
    assert (scenario.order.currency, scenario.order.balance_due_minor, scenario.order.total.total_minor) == ("", 0, 0)


def test_only_kept_items_are_owed(accepted_order: OrderHarness) -> None:
    assert accepted_order.order.total.total_minor == accepted_order.order.balance_due_minor == TOTAL_MINOR
    accepted_order.send(OrderSide.SELLER, "cancel", lines=[[1, 1]])
    assert accepted_order.order.balance_due_minor == TOTAL_MINOR - 400
    accepted_order.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    accepted_order.send(OrderSide.SELLER, "receive_return", lines=[[0, 2]])
    assert accepted_order.order.balance_due_minor == TOTAL_MINOR - 400 - 500


def test_shipping_is_free_if_nothing_is_kept(accepted_order: OrderHarness) -> None:
    accepted_order.send(OrderSide.SELLER, "confirm_payment", amount_minor=TOTAL_MINOR)
    accepted_order.send(OrderSide.BUYER, "cancel")
    assert accepted_order.order.status is OrderStatus.CANCELED
    assert not accepted_order.order.has_shipping_fee
    assert accepted_order.order.balance_due_minor == -TOTAL_MINOR
    accepted_order.send(OrderSide.SELLER, "refund", amount_minor=TOTAL_MINOR)
    assert accepted_order.order.balance_due_minor == 0


def test_quote_total_depends_on_shipping_method() -> None:
    pickup = {"name": "pick-up", "kind": "pickup", "fee_minor": 0}
    quote: Any = {"lines": [FLOUR, SOAP], "shipping_methods": [PARCEL, pickup]}
    assert [compute_quote_total(quote, number).total_minor for number in (0, 1)] == [TOTAL_MINOR, TOTAL_MINOR - 590]


@pytest.mark.parametrize(
    ("items", "matches"),
    [
        ([["flour", 6], ["soap", 2]], True),
        ([["soap", 2], ["flour", 4], ["flour", 2]], True),
        ([["flour", 6]], False),
        ([["flour", 7], ["soap", 2]], False),
        ([["flour", 6], ["soap", 2], ["salt", 1]], False),
        ([["salt", 6], ["soap", 2]], False),
    ],
)
def test_quote_matches_request_only_with_same_items(items: list[list[object]], matches: bool) -> None:
    quote: Any = {"lines": [FLOUR, SOAP]}
    assert quote_matches_request(quote, {"items": items}) is matches


def test_refund_of_unconfirmed_payment_leaves_nothing_owed(accepted_order: OrderHarness) -> None:
    accepted_order.send(OrderSide.BUYER, "report_payment", amount_minor=TOTAL_MINOR)
    accepted_order.send(OrderSide.BUYER, "cancel")
    for event in ("refund", "confirm_payment"):
        assert accepted_order.send(OrderSide.SELLER, event, amount_minor=TOTAL_MINOR) is None
        assert accepted_order.order.balance_due_minor == 0


@pytest.mark.parametrize(
    ("terms", "exemption_code"),
    [({}, ""), ({"tax_exemption": "K"}, "K"), ({"tax_exemption": "AE"}, "AE"), ({"export": True}, "G")],
)
def test_order_reports_tax_exemption_code(terms: dict[str, object], exemption_code: str) -> None:
    order = OrderHarness().place_order([{**SOAP, "tax_bp": 0}], {**PARCEL, "tax_bp": 0}, quote_fields=terms)
    assert order.exemption_category == exemption_code
