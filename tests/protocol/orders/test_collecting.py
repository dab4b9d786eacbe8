"""Whatever a collector and a seller sign, neither can charge the other or take a payment from the buyer."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from coopnode.protocol.orders.transitions import BUYER, SELLER, OrderSide
from coopnode.protocol.treasury.sales import derive_order_sales
from tests.conformance.reference import orders as reference
from tests.conformance.reference.messaging import parse_message
from tests.protocol.builders import FAST_SETTINGS
from tests.protocol.order_harness import OrderHarness, place_collected_order

pytestmark = pytest.mark.quick

AMOUNTS = (300, 1_000, 2_000)
STEPS = [
    *((side, "cancel", {"lines": [[0, 1]]}) for side in OrderSide),
    *((BUYER, "payment_receipt", {"total_minor": minor}) for minor in (0, 2_000, 2_001, *AMOUNTS)),
    *((BUYER, "confirm_repayment", {"amount_minor": minor}) for minor in AMOUNTS),
    *(
        (SELLER, event, {"amount_minor": minor})
        for event in ("confirm_payment", "refund", "confirm_remittance")
        for minor in AMOUNTS
    ),
    (SELLER, "confirm_payment", {"amount_minor": 5_000, "payment_id": "receipt:invented"}),
]


def get_billed_minor(harness: OrderHarness) -> int:
    return sum(sale.statement_minor for sale in derive_order_sales(bytes(16), harness.order, lambda _: 0, 0))


def test_receipt_reaches_the_statement_only_with_the_acceptance() -> None:
    harness = place_collected_order(1_000, accepts=False)
    assert harness.send(BUYER, "payment_receipt", total_minor=2_000, paid_ms=0) is None
    assert get_billed_minor(harness) == 0
    harness.send(SELLER, "accept", number="1")
    assert get_billed_minor(harness) == 2_000


@settings(FAST_SETTINGS)
@given(st.lists(st.sampled_from(STEPS), min_size=4, max_size=10))
def test_each_side_can_only_charge_itself(steps: list[tuple[OrderSide, str, dict[str, Any]]]) -> None:
    harness = place_collected_order(1_000)
    least_needed_minor = 2_000
    for side, event, fields in steps:
        before = harness.order
        billed_minor = get_billed_minor(harness)
        harness.send(side, event, **fields, paid_ms=0)
        order = harness.order
        assert get_billed_minor(harness) == order.collected_minor - order.remitted_minor <= 2_000
        if side is SELLER:
            assert get_billed_minor(harness) <= billed_minor
        direct_minor = sum(payment.amount_minor for payment in order.payments if not payment.payment_id)
        least_needed_minor = min(least_needed_minor, order.total.total_minor - direct_minor)
        if order.collected_minor < before.collected_minor:
            assert side is BUYER
            assert order.collected_minor >= least_needed_minor
    _, reasons = reference.reduce_order([parse_message(message.signed.to_bytes()) for message in harness.messages])
    assert reasons == [event.reason for event in harness.order.history]
