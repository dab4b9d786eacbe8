"""Order rules for payment methods, payments and refunds."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders import payments
from coopnode.protocol.orders.transitions import OrderSide
from tests.protocol.builders import raises_rejection
from tests.protocol.order_harness import OrderHarness
from tests.protocol.orders.sample_quote import FLOUR, PICKUP, QUOTE

pytestmark = pytest.mark.quick


CASH = {"name": "cash", "kind": "pickup"}
SELLER = OrderSide.SELLER


def test_paying_at_pickup_requires_the_buyer_in_person() -> None:
    quote: Any = {**QUOTE, "payment_methods": [CASH]}
    placement: Any = {"shipping_method": 1, "payment_method": 0}
    assert payments.select_payment_method(quote, placement) == CASH
    for change in ({"shipping_method": 0}, {"collector": bytes(20)}):
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            payments.select_payment_method(quote, placement | change)


def test_new_quote_clears_the_method_and_still_takes_a_payment_under_way() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PICKUP, accepts=False, quote_fields={"payment_methods": [CASH]}, payment_method=0)
    assert harness.send(SELLER, "quote", **QUOTE) is None
    assert harness.send(SELLER, "confirm_payment", amount_minor=1_500) is None
    assert (harness.order.payment_method, harness.order.balance_due_minor) == (None, -1_500)


def test_other_currency_is_held_apart_until_refunded() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PICKUP)
    assert harness.send(SELLER, "confirm_payment", amount_minor=1_400, currency="CHF", payment_id="a") is None
    assert (harness.order.foreign_balances, harness.order.balance_due_minor) == ({"CHF": 1_400}, 1_500)
    assert (
        harness.send(SELLER, "refund", amount_minor=1, currency="CHF", payment_id="a") is RejectionReason.OUT_OF_RANGE
    )
    assert harness.send(SELLER, "refund", amount_minor=1_400, currency="CHF", payment_id="b") is None
    assert (harness.order.foreign_balances, harness.order.balance_due_minor) == ({}, 1_500)
