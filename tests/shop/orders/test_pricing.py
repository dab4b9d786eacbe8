"""Pricing from listing to order: base quantities, loose goods, deposits, weight rates and tax by destination."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory.rpc_schemas import AddListing, GetInventoryItem
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.discounts.rpc_schemas import SetDiscount
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.rpc import rpc

PARIS = {"street": "1 rue Exemple", "postcode": "75001", "city": "Paris", "country": "FR"}
NEW_YORK = {"street": "1 Main St", "postcode": "10001", "city": "New York", "region": "NY", "country": "US"}
LISTINGS: dict[str, dict[str, Any]] = {
    "screw": {"price_minor": 3, "tax_bp": 1_900},
    "nail": {"price_minor": 380, "base_quantity": 100, "price_tiers": [[1_000, 335]], "tax_bp": 1_900},
    "meal": {"price_minor": 1_070, "tax_bp": 700, "unit": "KGM", "pack_milli": 2_500},
    "pan": {"price_minor": 1_190, "tax_bp": 1_900, "weight_g": 800},
    "cheese": {"price_minor": 2_490, "unit": "KGM", "pack_milli": 1_000, "tax_bp": 700},
    "ham": {"price_minor": 2_000, "unit": "KGM", "quantity_step": "0.25", "weight_tolerance_bp": 1_000},
    "oil": {"title": "Oil 1 l", "price_minor": 900, "unit": "LTR"},
    "juice": {"price_minor": 220, "tax_bp": 1_900, "deposit_minor": 15},
    "chair": {"price_minor": 20_000, "tax_bp": 0, "tax_included": False},
    "book": {"price_minor": 1_070, "tax_bp": 700, "tax_class": "Books"},
    "course": {"price_minor": 5_000, "tax_category": "E", "exemption_reason": "Education"},
}


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    for sku, fields in LISTINGS.items():
        listing = {"title": sku.capitalize(), "currency": "EUR", **fields}
        env.net.run_operation("anna", rpc(AddListing), sku=sku, listing=listing, quantity_milli=100_000_000)
    yield env
    env.net.close()


def buy(shop: OrderEnvironment, *items: tuple[str, int | str], method: str = "parcel", **customer: Any) -> Any:
    limit = {"max_total_minor": 10**6, "currency": "EUR", "shipping_method": method}
    order = shop.buy(*items, customer={"name": "Ada", "shipping_address": PARIS} | customer, price_limit=limit)
    return shop.view_order("anna", order)


def set_shipping(shop: OrderEnvironment, fee_minor: int, **terms: Any) -> None:
    shop.net.run_operation("anna", rpc(SetShippingMethod), name="parcel", fee_minor=fee_minor, currency="EUR", **terms)


def set_rate(shop: OrderEnvironment, destination: str, percent: str, **fields: str) -> None:
    shop.net.run_operation("anna", rpc(SetTaxRate), destination=destination, percent=percent, **fields)


def get_stock(shop: OrderEnvironment, sku: str) -> str:
    return str(shop.net.run_operation("anna", rpc(GetInventoryItem), sku=sku)["quantity"])


def list_taxes(order: Any) -> list[tuple[str, Any, int]]:
    return [(rate["category"], rate["tax_bp"], rate["tax"]["minor"]) for rate in order["tax_rates"]]


def test_tax_is_removed_from_the_line_and_not_from_each_screw(shop: OrderEnvironment) -> None:
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), vat_id="DE136695976", tax_free_eu_sales="goods")
    set_shipping(shop, 595)
    set_rate(shop, "FR", "20")
    order = buy(shop, ("screw", 10_000), vat_id="FR40303265045")
    assert (order["lines"][0]["amount"]["minor"], order["total"]["minor"]) == (25_210, 25_210 + 500)
    assert list_taxes(order) == [("K", 0, 0)]


def test_member_discount_is_not_rounded_for_each_screw(shop: OrderEnvironment) -> None:
    shop.net.run_operation("anna", rpc(SetDiscount), name="Members", percent="10")
    assert buy(shop, ("screw", 10_000))["total"]["minor"] == 27_000


def test_base_quantity_applies_to_price_and_tiers(shop: OrderEnvironment) -> None:
    (line,) = buy(shop, ("nail", 250))["lines"]
    assert (line["unit_price"]["text"], line["amount"]["minor"]) == ("3.80 EUR per 100", 950)
    assert buy(shop, ("nail", 1_010))["total"]["minor"] == 3_384


def test_shipping_is_taxed_pro_rata(shop: OrderEnvironment) -> None:
    set_shipping(shop, 595)
    order = buy(shop, ("meal", 1), ("pan", 1))
    assert sum(tax for *_, tax in list_taxes(order)) == 70 + 190 + 68
    assert order["total"]["minor"] == 2_855


def test_loose_goods_are_sold_shipped_and_returned_by_weight(shop: OrderEnvironment) -> None:
    order = buy(shop, ("cheese", "0.35"))
    assert (order["status"], order["total"]["minor"], get_stock(shop, "cheese")) == ("accepted", 872, "99999.65")
    shop.send_event("anna", order["id"], "shipment", lines=[[0, "0.2"]])
    shop.send_event("anna", order["id"], "shipment")
    with pytest.raises(InvalidInputError):
        shop.send_event("anna", order["id"], "receive_return", lines=[[0, "0.351"]])
    shop.send_event("anna", order["id"], "receive_return", lines=[[0, "0.1"]])
    returned = shop.view_order("bert", order["id"])
    assert [shipment["lines"][0][1] for shipment in returned["shipments"]] == ["0.2", "0.15"]
    assert (returned["total"]["minor"], get_stock(shop, "cheese")) == (623, "99999.75")


def test_quantity_is_rounded_up_to_a_step_and_needs_consent(shop: OrderEnvironment) -> None:
    order = buy(shop, ("ham", "0.3"), ("oil", "0.35"), ("pan", "1.5"))
    assert (order["status"], [line["quantity"] for line in order["lines"]]) == ("quoted", ["0.5", 1, 2])
    assert {reason for _, reason in order["quote"]["unavailable"]} == {"quantity_step"}
    assert [line["weight_tolerance_bp"] for line in order["lines"]] == [1_000, None, None]


def test_deposit_follows_its_goods_and_is_refunded_for_empties(shop: OrderEnvironment) -> None:
    set_shipping(shop, 500, free_from_minor=2_700)
    order = buy(shop, ("juice", 12))
    assert (order["status"], order["total"]["minor"]) == ("accepted", 2_640 + 180 + 500)
    shop.send_event("anna", order["id"], "cancel", lines=[[0, 2]])
    shop.send_event("anna", order["id"], "shipment")
    shop.send_event("anna", order["id"], "receive_return", lines=[[1, 6]])
    assert shop.view_order("bert", order["id"])["total"]["minor"] == 2_200 + 60 + 500
    assert get_stock(shop, "juice") == "99990"


def test_shipping_rate_depends_on_weight(shop: OrderEnvironment) -> None:
    set_shipping(shop, 450, weight_rates=[[10_000, 1_200], [2_000, 690]], max_weight_g=20_000)
    carts: list[tuple[str, int | str]] = [("cheese", 2), ("cheese", "2.001"), ("pan", 3), ("meal", 8), ("meal", 9)]
    fees = [[method["fee"]["minor"] for method in buy(shop, item)["quote"]["shipping_methods"]] for item in carts]
    assert fees == [[450, 0], [690, 0], [690, 0], [1_200, 0], [0]]


def test_one_stop_shop_keeps_gross_prices(shop: OrderEnvironment) -> None:
    set_rate(shop, "FR", "20")
    set_rate(shop, "fr", "5,5", tax_class="7 %")
    items = ("pan", 1), ("meal", 1), ("book", 1), ("course", 1)
    order = buy(shop, *items)
    assert list_taxes(order) == [("", 0, 0), ("E", 0, 0), ("S", 550, 56), ("S", 2_000, 198)]
    assert order["total"]["minor"] == 8_330
    assert [method["kind"] for method in order["quote"]["shipping_methods"]] == ["ship"]
    assert list_taxes(buy(shop, *items, method="pick-up")) == [("E", 0, 0), ("S", 700, 140), ("S", 1_900, 190)]
    set_rate(shop, "FR", "5.5", tax_class="books")
    assert list_taxes(buy(shop, ("book", 1))) == [("S", 550, 56)]


def add_classed_atlas(shop: OrderEnvironment, **fields: Any) -> None:
    shop.net.run_operation("anna", rpc(SetProfile), profile={"name": "Anna", "country": "DE"})
    set_shipping(shop, 0, countries=["DE", "FR"])
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), default_tax_rate="19")
    listing = {"title": "Atlas", "currency": "EUR", "price_minor": 1_000, "tax_class": "reduced-rate", **fields}
    shop.net.run_operation("anna", rpc(AddListing), sku="atlas", listing=listing)


@pytest.mark.parametrize("method", ["pick-up", "parcel"])
def test_home_rate_of_a_class_applies_to_pickups_and_countries_without_rows(
    shop: OrderEnvironment, method: str
) -> None:
    add_classed_atlas(shop, tax_included=False)
    set_rate(shop, "DE", "7", tax_class="reduced-rate")
    order = buy(shop, ("atlas", 1), method=method)
    assert (order["status"], list_taxes(order)) == ("accepted", [("S", 700, 70)])


def test_home_rate_of_a_class_leaves_other_goods_their_own(shop: OrderEnvironment) -> None:
    add_classed_atlas(shop)
    set_rate(shop, "DE", "7", tax_class="reduced-rate")
    order = buy(shop, ("atlas", 1), ("pan", 1), shipping_address=PARIS | {"country": "DE", "postcode": "10115"})
    assert list_taxes(order) == [("S", 700, 65), ("S", 1_900, 190)]


def test_net_price_is_not_sold_without_its_vat(shop: OrderEnvironment) -> None:
    add_classed_atlas(shop, tax_included=False)
    assert buy(shop, ("atlas", 1))["status"] == "ordered"


def test_net_price_waits_if_the_destination_has_rows_only_for_other_goods(shop: OrderEnvironment) -> None:
    set_rate(shop, "FR", "5.5", tax_class="books")
    assert buy(shop, ("chair", 1))["status"] == "ordered"


def test_gross_price_is_sold_although_its_class_has_no_rate(shop: OrderEnvironment) -> None:
    add_classed_atlas(shop)
    assert buy(shop, ("atlas", 1))["status"] == "accepted"


def test_sales_tax_is_added_by_state_and_postcode(shop: OrderEnvironment) -> None:
    set_shipping(shop, 1_000, tax_included=False)
    set_rate(shop, "US-NY", "4")
    set_rate(shop, "US-NY", "8.875", postcode="100")
    addresses = NEW_YORK, NEW_YORK | {"postcode": "12207"}, NEW_YORK | {"region": "OR", "postcode": "97201"}
    orders = [buy(shop, ("chair", 1), shipping_address=address) for address in addresses]
    assert [(order["status"], order["total"]["minor"]) for order in orders] == [
        ("accepted", total_minor) for total_minor in (22_864, 21_840, 21_000)
    ]
    assert buy(shop, ("chair", 1), shipping_address=NEW_YORK | {"region": ""})["total"]["minor"] == 22_864
