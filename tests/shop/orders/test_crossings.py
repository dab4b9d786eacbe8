"""A buyer cancels while the seller, whose node is off, changes the same order."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.shop.orders.automatic_texts import CANCELED_TOO_LATE, CANCELLATION_CROSSED
from tests.shop.orders.amending import amend, pick_up, stock_shop
from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    stock_shop(env)
    yield env
    env.net.close()


def cross(shop: OrderEnvironment, canceled: int, action: str, quantity: int | str, sku: str = "MILK") -> Any:
    """Return the buyer's view of an order of ten, after their cancellation has crossed the seller's action."""
    order = pick_up(shop, (sku, 10))
    shop.post.is_lost = lambda source, target: True
    shop.send_event("bert", order, "cancel", lines=[[0, canceled]])
    if action == "amend":
        amend(shop, order, (sku, quantity))
    else:
        shop.send_event("anna", order, action, lines=[[0, quantity]])
    shop.post.is_lost = lambda source, target: False
    for name in ("bert", "anna"):
        shop.post.retry_now(name)
    shop.post.deliver_all()
    return shop.view_order("bert", order)


@pytest.mark.parametrize("action", ["amend", "cancel"])
def test_reduction_by_both_sides_counts_once(shop: OrderEnvironment, action: str) -> None:
    view = cross(shop, 4, action, 6 if action == "amend" else 4)
    view = shop.send_event("bert", view["id"], "accept_amendment", amendment=view["pending_amendment"]["id"])
    assert view["total"]["minor"] == 6 * 175


@pytest.mark.parametrize(
    ("canceled", "action", "quantity", "sku", "total_minor", "text"),
    [
        (4, "shipment", 8, "MILK", 8 * 175, CANCELLATION_CROSSED),
        (4, "shipment", 10, "MILK", 10 * 175, CANCELED_TOO_LATE),
        (4, "shipment", 6, "MILK", 6 * 175, ""),
        (8, "amend", 6, "MILK", 2 * 175, CANCELLATION_CROSSED),
        (10, "amend", "10.4", "CHEESE", 0, CANCELLATION_CROSSED),
    ],
)
def test_buyer_gets_no_more_than_they_want_unless_it_has_left(
    shop: OrderEnvironment, canceled: int, action: str, quantity: int | str, sku: str, total_minor: int, text: str
) -> None:
    view = cross(shop, canceled, action, quantity, sku)
    assert (view["total"]["minor"], view["history"][-1]["text"]) == (total_minor, text)
    assert view["pending_amendment"] is None
