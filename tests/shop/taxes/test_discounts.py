"""Contract prices and discounts where tax is added to the price. Austin has 8.25 %, and Spokane 9.1 %."""

from __future__ import annotations

import dataclasses
from typing import Any

from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.shop.discounts.rpc_schemas import SetDiscountCode
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, PreviewAmendment
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.rpc_schemas import CreateOrder
from tests.shop.taxes import sample_shops
from tests.shop.taxes.sample_shops import buy
from tests.support.order_environment import OrderEnvironment, run
from tests.support.rpc import rpc

env = sample_shops.env
texas = sample_shops.texas


def agree(env: OrderEnvironment, line: PriceLine, *, tax_included: bool) -> None:
    terms = {"name": line.sku, "currency": "USD", "customers": ["bert"], "tax_included": tax_included}
    env.post.execute("anna", rpc(ImportPriceList), lines=[list(line)], **terms)


def sell_with_code(env: OrderEnvironment, quantity: int = 1, **terms: str) -> Any:
    context = env.net["anna"].context
    context.config = dataclasses.replace(context.config, currency="USD")
    run(env, SetDiscountCode, code="SALE", **terms)
    items = [{"sku": "drill", "quantity": quantity}]
    return run(env, CreateOrder, items=items, discount_code="SALE", customer={"name": "Gil"})


def preview(env: OrderEnvironment, order: Any, **quantities: int) -> int:
    changes = {"quantities": list(map(list, quantities.items()))}
    return int(run(env, PreviewAmendment, order=order["id"], changes=changes)["total"]["after"]["minor"])


def test_contract_price_holds_at_any_rate(texas: OrderEnvironment) -> None:
    saw = {"title": "Saw", "price_minor": 10_825, "currency": "USD", "tax_included": True}
    run(texas, AddListing, sku="saw", listing=saw)
    agree(texas, PriceLine("saw", 1, 8_000), tax_included=False)
    agree(texas, PriceLine("drill", 1, 8_000), tax_included=True)
    assert buy(texas, "saw", "US 97201")["total"]["minor"] == 8_000 + 1_000
    assert buy(texas, "saw", "US 99201")["total"]["minor"] == 8_728 + 1_091
    assert buy(texas, "drill", "US 99201")["total"]["minor"] == 8_000 + 1_091


def test_changed_order_reaches_a_contract_tier_on_the_other_basis(texas: OrderEnvironment) -> None:
    agree(texas, PriceLine("drill", 2, 8_728), tax_included=True)
    assert preview(texas, buy(texas, "drill", "US 99201"), drill=2) == 2 * 8_728 + 1_091


def test_percentage_comes_off_before_tax(texas: OrderEnvironment) -> None:
    order = sell_with_code(texas, percent="10")
    assert order["discounts"][0]["amount"]["minor"] == -1_000
    assert order["total"]["minor"] == 9_743  # 97.425
    assert preview(texas, order, drill=3) == 29_228  # 292.275
    assert preview(texas, order, bread=1) == 9_743 + 9_000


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
