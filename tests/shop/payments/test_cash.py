"""Change and rounding. The Canadian cases follow the government's guidelines for the end of the penny."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.payments.cash import split_cash
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.support.order_environment import create_environment, run

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("currency", "due", "tendered", "paid", "change"),
    [
        ("CAD", 101, 100, 101, 0),
        ("CAD", 102, 200, 102, 100),
        ("CAD", 103, 105, 103, 0),
        ("CAD", 103, 100, 100, 0),
        ("CAD", 107, 107, 107, 0),
        ("CAD", 108, 200, 108, 90),
        ("SEK", 1_049, 2_000, 1_049, 1_000),
        ("EUR", 101, 100, 100, 0),
        ("EUR", 101, 200, 101, 99),
        ("JPY", 101, 200, 101, 99),
    ],
)
def test_cash_is_rounded_to_the_smallest_coin(currency: str, due: int, tendered: int, paid: int, change: int) -> None:
    assert split_cash(tendered, due, currency) == (paid, change)


@pytest.mark.parametrize(
    ("method", "entered", "recorded"), [("cash", 475, 473), ("cash", 470, 470), ("cash", 500, 500), ("card", 475, 475)]
)
def test_rounded_cash_settles_an_order(tmp_path: Path, method: str, entered: int, recorded: int) -> None:
    env = create_environment(tmp_path)
    with closing(env.net):
        run(env, AddListing, sku="bun", listing={"title": "Bun", "price_minor": 473, "currency": "CAD", "tax_bp": 0})
        run(env, SetShippingMethod, name="van", fee_minor=0, currency="CAD")
        order = env.buy(("bun", 1), price_limit={"max_total_minor": 473, "currency": "CAD"})
        view = env.send_event("anna", order, "confirm_payment", amount_minor=entered, method=method)
        assert view["paid"]["minor"] == recorded
