"""Pricing details on the product form, listing page, cart and API."""

from __future__ import annotations

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges
from coopnode.shop.orders.rpc_schemas import ListOrders
from tests.shop.cart.api_checkout import checkout_body, post_json
from tests.shop.cart.guest_shop import MILL
from tests.shop.cart.guest_shop import shop as shop
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser, member_ids
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

PRODUCTS = [
    {
        "sku0": "cheese",
        "price0": "24.90",
        "unit": "kg",
        "tax": "7",
        "tax_included": "1",
        "weight_tolerance_percent": "10",
    },
    {"sku0": "nail", "price0": "3.80", "base_quantity": "100", "tax": "8.875"},
    {"sku0": "juice", "price0": "2.20", "deposit": "0.15", "tax_category": "exempt", "tax_included": "1"},
]


async def test_buyer_sees_the_pricing_that_the_seller_entered(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    for fields in PRODUCTS:
        response = await admin.post_form("/admin/stock/product", title=fields["sku0"], currency="EUR", **fields)
        assert response.status == 303, response.text
    form = parse_page(await admin.get("/admin/stock/product?sku=nail"))
    assert {"3.80", "100", "8.875"} <= set(form.attribute_values("input", "value"))
    await shop.wait_for_index()
    for sku, quantity, expected in (
        ("cheese", "0,35", "Billed by final weight"),
        ("nail", "250", "€3.80 per 100"),
        ("juice", "6", "plus €0.15 refundable deposit"),
    ):
        assert expected in (await guest.page(f"/listing/{mill}/{sku}")).text
        await guest.post("/cart", {"add": f"{mill}:1:{sku}", "quantity": quantity})
    cart = (await guest.page("/cart")).text
    for expected in ("€24.90 per kg", "€8.72", "€3.80 per 100 plus tax", "€9.50", "plus €0.90 refundable", "€33.16"):
        assert expected in cart
    assert "final weight are the exception" in (await guest.page("/cart/checkout")).text
    order = (await guest.page((await guest.check_out()).headers["Location"])).text
    (row,) = (await shop.perform(rpc(ListOrders)))["orders"]
    for text in (order, parse_page(await admin.get(f"/admin/orders/{row['id']}")).text):
        # 8.72 + 9.50 + 13.20 + 0.90 + 0.84 = 33.16. The cheese's tax is part of its price.
        for expected in ("0.35", "Deposit: juice", "nail plus tax", "Tax on net prices €0.84", "€33.16"):
            assert expected in text

    body = checkout_body(mill, "cheese", 1)
    body["orders"][0]["items"][0]["quantity"] = 0.35
    (quoted,) = (await post_json(shop, "checkout", body))["orders"]
    assert (quoted["lines"][0]["quantity"], quoted["total"]["minor"]) == ("0.35", 872)
    for invalid in (0.0001, -0.5, "NaN", 1e300):
        body["orders"][0]["items"][0]["quantity"] = invalid
        await post_json(shop, "checkout", body, 400)


async def test_cart_shows_the_tax_of_the_destination(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    await admin.post_form("/admin/stock/product", title="Chair", price0="200", currency="EUR", tax="0")
    await admin.post_form("/admin/shipping", name="Post", fee="5", countries="US", over0="2", rate0="8", is_net="1")
    invalid = await admin.post_form("/admin/taxes", destination="New York", percent="4")
    assert "is not a destination" in parse_page(invalid, 400).text
    await admin.post_form("/admin/taxes", destination="US-NY", percent="8.875")
    assert "US-NY: 8.875" in parse_page(await admin.get("/admin/taxes")).text
    await shop.wait_for_index()
    fields = {"item": f"{mill}:1:chair", "quantity": "1", "country": "US"}
    await guest.post("/cart/update", fields)
    assert "The tax depends on your state" in (await guest.page("/cart")).text
    await guest.post("/cart/update", fields | {"region": "ny"})
    assert "€223.19" in (await guest.page("/cart")).text
    response = await guest.check_out(shipping_country="US", shipping_region="ny", shipping_postcode="10001")
    order = (await guest.page(response.headers["Location"])).text
    assert ("€18.19" in order, "€223.19" in order) == (True, True)
    await admin.post_form("/admin/taxes/remove", destination="US-NY")
    assert "8.875" not in parse_page(await admin.get("/admin/taxes")).text


@pytest.mark.parametrize(
    ("title", "step", "has_unit"),
    [("Chicken", "4", True), ("Chicken", "1", True), ("Chicken, 4 kg", "4", True), ("Chicken, 1 kg", "1", False)],
)
async def test_price_by_weight_keeps_its_unit_in_whole_steps(
    shop: RunningNode, title: str, step: str, has_unit: bool
) -> None:
    admin = await log_in_admin(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    fields = {"sku0": "chicken", "price0": "5.25", "unit": "kg", "quantity_step": step}
    await admin.post_form("/admin/stock/product", title=title, currency="EUR", **fields)
    await shop.wait_for_index()
    for path in ("/?q=chicken", f"/listing/{mill}/chicken"):
        text = (await guest.page(path)).text
        assert "€5.25" in text
        assert ("€5.25 / kg" in text) == has_unit


@pytest.mark.parametrize(("step", "quantity"), [("0.05", "1"), ("0.3", "1.2"), ("4", "4")])
async def test_add_to_cart_proposes_the_unit_of_the_price(shop: RunningNode, step: str, quantity: str) -> None:
    admin = await log_in_admin(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    fields = {"sku0": "carrots", "price0": "2.40", "unit": "kg", "quantity_step": step}
    await admin.post_form("/admin/stock/product", title="Carrots", currency="EUR", **fields)
    await shop.wait_for_index()
    assert f'value="{mill}:{quantity}:carrots"' in (await guest.get("/?q=carrots")).text
    tags = (await guest.page(f"/listing/{mill}/carrots")).tags
    assert [row["value"] for _tag, row in tags if row.get("id") == "quantity"] == [quantity]


@pytest.mark.parametrize(("rate", "is_taxed"), [("0", False), ("7", True)])
async def test_net_price_is_plus_tax_only_if_there_is_any(shop: RunningNode, rate: str, is_taxed: bool) -> None:
    admin = await log_in_admin(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    await admin.post_form("/admin/stock/product", title="Quail eggs", currency="EUR", sku0="eggs", price0="6", tax=rate)
    await shop.wait_for_index()
    await guest.post("/cart", {"add": f"{mill}:1:eggs", "quantity": "1"})
    pages = [await guest.page(path) for path in ("/?q=quail", "/cart", "/cart/checkout")]
    pages.append(await guest.page((await guest.check_out()).headers["Location"]))
    assert ["plus tax" in page.text for page in pages] == [is_taxed] * 4


async def test_goods_priced_per_100_grams(shop: RunningNode) -> None:
    ham = {"title": "Ham", "price_minor": 379, "currency": "EUR", "unit": "GRM", "base_quantity": 100}
    await shop.node.execute(AddListing("ham", ham | {"tax_bp": 700, "weight_tolerance_bp": 1_000}))
    await shop.wait_for_index()
    admin = await log_in_admin(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    await guest.post("/cart", {"add": f"{mill}:200:ham"})
    path = (await guest.check_out()).headers["Location"]
    [row] = (await shop.node.execute(ListOrders(side="seller"))).orders
    sale = parse_page(await admin.get(f"/admin/orders/{row.id}?side=seller"))
    for page in (await guest.page("/?q=ham"), await guest.page(f"/listing/{mill}/ham"), sale):
        assert "€3.79 per 100 g" in " ".join(page.text.split())
    for grams, is_short in ((195, False), (150, True)):
        await shop.node.execute(AmendOrder(row.id, OrderChanges(quantities=[("ham", grams)])))
        assert ("Less than you ordered" in (await guest.page(path)).text) == is_short
