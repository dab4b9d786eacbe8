"""Contract prices where tax is added to the price. Austin has 8.25 %, and Spokane 9.1 %."""

from __future__ import annotations

from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.protocol.orders.price_lines import PriceLine
from tests.shop.taxes import sample_shops
from tests.shop.taxes.sample_shops import buy, preview
from tests.support.order_environment import OrderEnvironment, run
from tests.support.rpc import rpc

env = sample_shops.env
texas = sample_shops.texas


def agree(env: OrderEnvironment, line: PriceLine, *, tax_included: bool) -> None:
    terms = {"name": line.sku, "currency": "USD", "customers": ["bert"], "tax_included": tax_included}
    env.post.execute("anna", rpc(ImportPriceList), lines=[list(line)], **terms)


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
