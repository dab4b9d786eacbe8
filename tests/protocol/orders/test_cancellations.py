"""A buyer's cancellation or withdrawal that states what remains."""

from __future__ import annotations

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders import cancellations
from coopnode.protocol.orders.transitions import BUYER, SELLER
from tests.protocol.order_harness import OrderHarness


def order_ten(rules_version: int = 2) -> OrderHarness:
    harness = OrderHarness()
    harness.place_order(
        [{"sku": "milk", "title": "Milk", "quantity": 10, "unit_price_minor": 200}],
        {"name": "pickup", "kind": "pickup", "fee_minor": 0},
        quote_fields=cancellations.build_quote_fields(rules_version),
    )
    return harness


@pytest.mark.parametrize("event", ["cancel", "withdraw"])
@pytest.mark.parametrize(("rules_version", "supplied"), [(1, 3), (2, 6)])
def test_crossed_reduction_counts_once_from_rules_version_2(event: str, rules_version: int, supplied: int) -> None:
    harness = order_ten(rules_version)
    remaining = cancellations.compute_remaining(harness.order, {"event": event, "lines": [[0, 4]]})
    harness.send(SELLER, "cancel", lines=[[0, 3]])
    assert harness.send(BUYER, event, lines=[[0, 4]], remaining=remaining) is None
    assert harness.order.lines[0].supplied == supplied


@pytest.mark.parametrize(("event", "returning"), [("cancel", 0), ("withdraw", 2)])
def test_only_a_withdrawal_reaches_shipped_goods_and_only_once(event: str, returning: int) -> None:
    harness = order_ten()
    harness.send(SELLER, "shipment", shipment=1, status="shipped", lines=[[0, 8]])
    for _ in range(2):
        harness.send(BUYER, event, lines=[[0, 4]], remaining=[[0, 6]])
    (line,) = harness.order.lines
    assert (line.supplied, line.returning) == (8, returning)


@pytest.mark.parametrize("line", [0, 1])
def test_remaining_must_name_the_same_existing_lines(line: int) -> None:
    assert order_ten().send(BUYER, "cancel", lines=[[line, 4]], remaining=[[1, 6]]) is RejectionReason.OUT_OF_RANGE
