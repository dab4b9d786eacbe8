"""Discount codes on goods that are billed by final weight."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.discounts.rpc_schemas import RemoveDiscountCode
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from tests.shop.orders.amending import LISTINGS, add_code, amend, stock_shop
from tests.support.order_environment import ADDRESS, OrderEnvironment, create_environment, run


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    stock_shop(env)
    for sku, fields in (("HAM", {}), ("TRADE", {"tax_included": False})):
        run(env, AddListing, sku=sku, listing=LISTINGS["CHEESE"] | {"currency": "EUR"} | fields, quantity_milli=9_000)
    yield env
    env.net.close()


def buy(shop: OrderEnvironment, *items: tuple[str, int | str], **terms: Any) -> str:
    """Order 0.5 kg of cheese for 12.45, flour for 2.50 and *items*, with a code."""
    return shop.buy(
        ("CHEESE", "0.5"),
        ("flour", 1),
        *items,
        price_limit={"max_total_minor": 10**6, "currency": "EUR", "shipping_method": "pick-up"},
        customer={"name": "Clara Muster", "billing_address": ADDRESS},
        data={"discount_key": add_code(shop, **terms)},
    )


def weigh(shop: OrderEnvironment, order: str, **weights: str) -> tuple[int, int]:
    """Return the discount and the total, which apply at once on both nodes."""
    view = amend(shop, order, *weights.items())
    assert (view["pending_amendment"], view["warnings"]) == (None, [])
    assert shop.view_order("bert", order)["total"] == view["total"]
    return -sum(discount["amount"]["minor"] for discount in view["discounts"]), view["total"]["minor"]


@pytest.mark.parametrize(
    ("weights", "total_minor"),
    [("0.54", 1_295), ("0.46", 1_095), ("0.46 0.54", 1_295), ("0.52 0.55 0.47 0.5", 1_195)],
)
def test_fixed_amount_stays(shop: OrderEnvironment, weights: str, total_minor: int) -> None:
    order = buy(shop, amount="3", minimum="14.90")
    results = [weigh(shop, order, CHEESE=weight) for weight in weights.split()]
    assert {discount_minor for discount_minor, _ in results} == {300}
    assert shop.send_event("anna", order, "invoice")["invoices"][0]["total"]["minor"] == total_minor


def test_fixed_amount_stays_with_several_weighed_lines(shop: OrderEnvironment) -> None:
    order = buy(shop, ("HAM", "0.2"), ("TRADE", 1), amount="3")
    assert weigh(shop, order, CHEESE="0.54", HAM="0.185")[0] == 300
    assert weigh(shop, order, TRADE="1.1", HAM="0.21")[0] == 300
    assert weigh(shop, order, HAM="0.15")[0] == 300


def test_fixed_amount_outlasts_its_code(shop: OrderEnvironment) -> None:
    order = buy(shop, amount="3")
    run(shop, RemoveDiscountCode, code="SPRING")
    assert weigh(shop, order, CHEESE="0.54") == (300, 1_295)


@pytest.mark.parametrize(
    ("amount", "weight", "expected"),
    [("14", "0.46", (1_395, 0)), ("13.90", "0.46", (1_390, 5)), ("15.50", "0.54", (1_550, 45))],
)
def test_fixed_amount_is_limited_by_the_goods(
    shop: OrderEnvironment, amount: str, weight: str, expected: tuple[int, int]
) -> None:
    assert weigh(shop, buy(shop, amount=amount), CHEESE=weight) == expected


def test_percentage_follows_the_weight(shop: OrderEnvironment) -> None:
    order = buy(shop, percent="20")
    assert weigh(shop, order, CHEESE="0.54") == (319, 1_276)
    assert weigh(shop, order, CHEESE="0.46") == (279, 1_116)


def test_fixed_amount_does_not_hold_up_a_prepaid_order(shop: OrderEnvironment) -> None:
    run(shop, AddPaymentMethod, method={"kind": "transfer"})
    order = buy(shop, amount="3")
    shop.send_event("anna", order, "confirm_payment")
    assert weigh(shop, order, CHEESE="0.54")[0] == 300
    assert not shop.view_order("anna", order)["is_awaiting_payment"]


def test_higher_weight_favors_the_buyer_while_release_0_3_may_read_the_order(
    shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(type(shop.net["anna"].context.require_state()), "rules_version", property(lambda _: 1))
        order = buy(shop, amount="3")
    assert weigh(shop, order, CHEESE="0.46")[0] == 300
    assert weigh(shop, order, CHEESE="0.54")[0] > 300
