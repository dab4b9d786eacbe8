"""Discounts where tax is added to the price. Austin has 8.25 %."""

from __future__ import annotations

import dataclasses
from typing import Any

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.discounts.rpc_schemas import SetDiscountCode
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.rpc_schemas import CreateOrder
from tests.shop.taxes import sample_shops
from tests.shop.taxes.sample_shops import buy, preview
from tests.support.order_environment import OrderEnvironment, run

env = sample_shops.env
texas = sample_shops.texas


def sell_with_code(env: OrderEnvironment, quantity: int = 1, sku: str = "drill", **terms: str) -> Any:
    context = env.net["anna"].context
    context.config = dataclasses.replace(context.config, currency="USD")
    run(env, SetDiscountCode, code="SALE", **terms)
    items = [{"sku": sku, "quantity": quantity}]
    return run(env, CreateOrder, items=items, discount_code="SALE", customer={"name": "Gil"})


def test_percentage_comes_off_before_tax(texas: OrderEnvironment) -> None:
    order = sell_with_code(texas, percent="10")
    assert order["discounts"][0]["amount"]["minor"] == -1_000
    assert order["total"]["minor"] == 9_743  # 97.425
    assert preview(texas, order, drill=3) == 29_228  # 292.275
    assert preview(texas, order, bread=1) == 9_743 + 9_000


def test_amount_that_staff_enter_comes_off_before_tax(texas: OrderEnvironment) -> None:
    order = run(texas, CreateOrder, items=[{"sku": "drill", "quantity": 1}], discount="10")
    assert order["discounts"][0]["amount"]["minor"] == -1_000
    assert order["total"]["minor"] == 9_743  # 90.00 and 8.25 %


def test_amount_comes_off_before_tax(texas: OrderEnvironment) -> None:
    order = sell_with_code(texas, amount="10")
    assert [(tax["net"]["minor"], tax["tax"]["minor"]) for tax in order["taxes"]] == [(9_000, 563), (9_000, 180)]
    assert order["total"]["minor"] == 9_743
    assert preview(texas, order, drill=3) == 31_393  # 313.925
    assert preview(texas, order, drill=0, bread=1) == 9_000


def test_tax_does_not_count_toward_the_minimum_after_a_change(texas: OrderEnvironment) -> None:
    order = sell_with_code(texas, 2, amount="1", minimum="105")
    run(texas, AmendOrder, order=order["id"], changes={"quantities": [["drill", 1]]})
    assert "below the minimum of its discount code" in str(texas.view_order("anna", order["id"]))


def test_later_discounts_are_credited(texas: OrderEnvironment) -> None:
    thread = buy(texas, "drill", "US 78701", "pick-up")["id"]
    number = texas.send_event("anna", thread, "invoice")["invoices"][0]["number"]
    assert run(texas, AmendOrder, order=thread, changes={"discount_bp": 1_000})["total"]["minor"] == 9_743
    texas.send_event("anna", thread, "credit_note", invoice=number)
    [note] = texas.net["bert"].context.write(load_order, bytes.fromhex(thread)).credit_notes
    assert (note.total.net_minor, note.total.total_minor) == (1_000, 10_825 - 9_743)
    assert run(texas, AmendOrder, order=thread, changes={"discount_minor": 500})["total"]["minor"] == 9_243


def test_percentage_follows_a_quantity_price(texas: OrderEnvironment) -> None:
    saw = {"title": "Saw", "price_minor": 10_000, "price_tiers": [[5, 8_000]], "currency": "USD"}
    run(texas, AddListing, sku="saw", listing=saw)
    assert preview(texas, sell_with_code(texas, sku="saw", percent="10"), saw=5) == 38_970  # 360.00 and tax
