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
    *((SELLER, "refund", {"amount_minor": minor, "method": "collector"}) for minor in (-300, *AMOUNTS)),
    (SELLER, "confirm_payment", {"amount_minor": 5_000, "payment_id": "receipt:invented"}),
]


def get_billed_minor(harness: OrderHarness) -> int:
    return sum(sale.statement_minor for sale in derive_order_sales(bytes(16), harness.order, lambda _: 0, 0))


Step = tuple[OrderSide, str, dict[str, Any]]


@settings(FAST_SETTINGS)
@given(st.lists(st.sampled_from(STEPS), max_size=6), st.sampled_from(AMOUNTS))
def test_nothing_that_a_seller_has_sent_meanwhile_voids_a_receipt(steps: list[Step], total_minor: int) -> None:
    harness = place_collected_order(1_000)
    for side, event, fields in steps:
        if side is SELLER:
            harness.send(side, event, **fields, paid_ms=0)
    assert harness.send(BUYER, "payment_receipt", total_minor=total_minor, paid_ms=0) is None
    assert get_billed_minor(harness) == total_minor


@settings(FAST_SETTINGS)
@given(st.lists(st.sampled_from(STEPS), min_size=4, max_size=10))
def test_each_side_can_only_charge_itself(steps: list[Step]) -> None:
    harness = place_collected_order(1_000)
    for side, event, fields in steps:
        before_minor = get_billed_minor(harness)
        harness.send(side, event, **fields, paid_ms=0)
        order = harness.order
        after_minor = get_billed_minor(harness)
        assert after_minor == order.collected_minor - order.remitted_minor <= 2_000
        assert after_minor <= before_minor if side is SELLER else after_minor >= before_minor
        assert order.returned_minor <= order.refunded_minor <= order.paid_minor
    _, reasons = reference.reduce_order([parse_message(message.signed.to_bytes()) for message in harness.messages])
    assert reasons == [event.reason for event in harness.order.history]
