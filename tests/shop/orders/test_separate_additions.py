"""Goods that a withdrawn change would have added become their own order, at the proposed price."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.orders.rpc_schemas import CreateOrder, SubmitOrderAction
from tests.shop.orders.amending import LISTINGS, amend, pick_up, stock_shop
from tests.support.order_environment import OrderEnvironment, create_environment, run


@pytest.fixture
def shop(tmp_path: Path) -> OrderEnvironment:
    env = create_environment(tmp_path)
    stock_shop(env)
    return env


def propose_and_withdraw(shop: OrderEnvironment, sku: str, ordered: int, proposed: int | str) -> str:
    order = pick_up(shop, (sku, ordered))
    pending = amend(shop, order, (sku, proposed))["pending_amendment"]
    answer = {"amendment": pending["id"]}
    run(shop, SubmitOrderAction, order=order, action="reject_amendment", data=answer, side="seller")
    return order


def order_addition(shop: OrderEnvironment, order: str, sku: str, quantity: int | str) -> Any:
    return run(shop, CreateOrder, items=[{"sku": sku, "quantity": quantity}], addition_to=order)


@pytest.mark.parametrize(
    ("sku", "ordered", "proposed", "added", "new_price_minor", "total_minor"),
    [
        pytest.param("CHEESE", 1, "1.5", "0.5", 2_990, 1_245, id="weight"),
        pytest.param("MILK", 8, 11, 3, 200, 3 * (150 + 25), id="deposit"),
        pytest.param("PAN", 1, 2, 3, 1_500, 1_190 + 2 * 1_500, id="more than proposed"),
        pytest.param("PAN", 1, 2, 1, 1_000, 1_000, id="cheaper now"),
        pytest.param("TILE", 6, 12, 6, 400, 12 * 300 - 6 * 400, id="quantity price"),
    ],
)
def test_addition_costs_at_most_what_was_proposed(
    shop: OrderEnvironment,
    sku: str,
    ordered: int,
    proposed: int | str,
    added: int | str,
    new_price_minor: int,
    total_minor: int,
) -> None:
    order = propose_and_withdraw(shop, sku, ordered, proposed)
    listing = {"currency": "EUR", "tax_bp": 1_900} | LISTINGS[sku] | {"price_minor": new_price_minor}
    run(shop, AddListing, sku=sku, listing=listing)
    assert order_addition(shop, order, sku, added)["total"]["minor"] == total_minor


def test_change_can_be_ordered_once(shop: OrderEnvironment) -> None:
    order = propose_and_withdraw(shop, "PAN", 1, 2)
    assert order_addition(shop, order, "PAN", 1)["id"] == order_addition(shop, order, "PAN", 1)["id"]


def test_addition_needs_a_withdrawn_change(shop: OrderEnvironment) -> None:
    with pytest.raises(InvalidInputError):
        order_addition(shop, pick_up(shop, ("PAN", 1)), "PAN", 1)
