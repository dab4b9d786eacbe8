"""A guest orders from three sellers, one of them initially offline, and a fourth member delivers everything."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable
from typing import Any

import pytest
from playwright.async_api import Browser, expect

from tests.browser.conftest import browser as browser  # Shared with the browser tests.
from tests.e2e.orders import wait_for_relays
from tests.e2e.shop_process import ShopProcess, create_coop, wait_for_sync, wait_until
from tests.support.order_environment import INVOICE_SETTINGS

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]

GOODS: dict[str, tuple[int, list[dict[str, Any]]]] = {
    "mill": (0, [{"title": "Wheat flour, 1 kg", "price_minor": 210, "pack_milli": 1_000, "unit": "KGM"}]),
    "hardware": (9_000, [{"title": "Hex bolt M8x40, box of 50", "price_minor": 690, "weight_g": 900}]),
    "corner": (18_000, [{"title": "Peeled tomatoes 400 g", "price_minor": 89, "weight_g": 500}]),
    "wheels": (4_500, []),
}
"""Seller name to (northward offset in 1e-7 degrees, listings)."""
SHOPPING_LIST = "2 kg wheat flour\nM8x40 bolts x 50"


def set_up_seller(shop: ShopProcess) -> None:
    """Set the seller's location, then add its stock and shipping method, or a pickup route if it has no goods."""
    north, goods = GOODS[shop.home.name]
    place = {"lat_e7": 470_000_000 + north, "lon_e7": 83_000_000}
    shop.rpc("profile.set", profile={"name": shop.home.name.title(), "country": "CH", "place": place})
    for number, product in enumerate(goods):
        listing = {"currency": "CHF", "tax_bp": 260, **product}
        shop.rpc("stock.add", sku=f"a{number}", listing=listing, quantity_milli=50_000)
    if goods:
        shop.rpc("shipping.set", name="parcel", fee_minor=700, currency="CHF")
    else:
        route = {"currency": "CHF", "fee_minor": 200, "per_stop_minor": 100, "per_km_minor": 50}
        shop.rpc("pickup_route.set", name="cargo bike", **route)


def list_sales(shop: ShopProcess) -> list[Any]:
    """Return the orders that the member has received."""
    rows: list[Any] = shop.rpc("order.list", side="seller")["orders"]
    return rows


async def test_multi_seller_checkout_with_consolidated_delivery(
    start_shop: Callable[[str], ShopProcess], browser: Browser
) -> None:
    mill, _, corner, wheels = shops = [start_shop(name) for name in GOODS]
    create_coop(shops)
    for shop in shops:
        set_up_seller(shop)
    wait_for_relays(shops, 3)
    wait_for_sync(shops)
    url = mill.rpc("status")["runtime"]["url"]
    corner.stop()

    page = await browser.new_page()
    await page.goto(f"{url}/?q=tomatoes")
    await page.get_by_role("link", name="Peeled tomatoes").click()
    await page.get_by_label("Quantity").fill("6")
    await page.get_by_role("button", name="Add to cart").click()
    await page.goto(f"{url}/list")
    await page.get_by_label("Your shopping list").fill(SHOPPING_LIST)
    await page.get_by_role("button", name="Find products").click()
    await page.get_by_role("button", name="Add all to cart").click()
    await expect(page.get_by_text("from 3 shops")).to_be_visible()
    for option in await page.get_by_label(re.compile("parcel", re.IGNORECASE)).all():
        await option.check()
    await page.get_by_label("Town or postal code").fill("47.003, 8.3")
    await page.keyboard.press("Tab")  # the cart updates itself
    await page.get_by_label(re.compile("one delivery from wheels")).check()
    await page.get_by_role("button", name="Check out").click()
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.get_by_label("Phone").fill("041 000 00 00")
    await page.get_by_label("Street address").first.fill("Mill Lane 3")
    await page.get_by_label("Postal code").first.fill("6000")
    await page.get_by_label("City").first.fill("Lucerne")
    await page.get_by_label("Country").first.select_option("CH")
    await page.get_by_role("button", name="Place order").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Your 4 orders")
    await expect(page.locator(".order").get_by_text("accepted", exact=True)).to_have_count(2)

    corner.start()
    wait_until(
        lambda: list_sales(wheels) and list_sales(wheels)[0]["status"] == "accepted",
        "the delivery to be ordered after all other orders",
    )
    delivery = wheels.rpc("order.show", order=list_sales(wheels)[0]["id"])
    assert sorted(pickup["member_name"] for pickup in delivery["pickups"]) == ["corner", "hardware", "mill"]

    order_id = list_sales(corner)[0]["id"]
    corner.rpc("order.submit_action", order=order_id, action="shipment", data={"status": "ready", "lines": [[0, 4]]})
    corner.rpc("order.submit_action", order=order_id, action="shipment", data={"status": "ready"})
    corner.rpc("invoice.settings.set", **INVOICE_SETTINGS)
    corner.rpc(
        "invoice.issue",
        order=order_id,
        billing={"address": {"street": "Elm 3", "postcode": "1010", "city": "Wien", "country": "AT"}},
    )
    async with asyncio.timeout(60):
        while "/invoice/" not in await (await page.request.get(page.url)).text():
            await page.wait_for_timeout(250)  # The message is still in transit.
    # The old tab may be refreshing itself, which would abort a reload.
    status_url = page.url
    page = await browser.new_page()
    await page.goto(status_url)
    tomatoes = page.get_by_role("region", name="corner")
    await expect(tomatoes.get_by_role("link", name="Invoice").first).to_be_visible()
    await tomatoes.get_by_role("button", name="Mark as received").first.click()
    await tomatoes.get_by_role("button", name="Mark as received").click()
    await expect(tomatoes.get_by_text("You have received all items.")).to_be_visible()
    await tomatoes.get_by_role("link", name="Invoice").click()
    await expect(page.get_by_text("Gil Guest")).to_be_visible()
    wait_until(lambda: list_sales(corner)[0]["status"] == "received", "the seller to see the order as received")
    assert corner.rpc("stock.show", sku="a0")["quantity"] == "44"
