"""The controls of the cart and the checkout."""

from __future__ import annotations

from pathlib import Path

from playwright.async_api import Page, expect

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.browser.page_checks import check_layout
from tests.shop.orders.amending import stock_shop
from tests.support.order_environment import FLOUR, create_environment, run
from tests.support.served_members import serve_member

_COUNT_OVERLAPS_JS = """lines => lines.filter(line => {
  const boxes = [...line.querySelectorAll('.count input, .count .nowrap, .link-button, .price')]
    .map(element => element.getBoundingClientRect());
  return boxes.some((a, index) => boxes.slice(index + 1).some(
    b => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom));
}).length"""


async def test_unit_does_not_cover_other_controls(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    stock_shop(market)
    listing = FLOUR | {"title": "Tea", "unit": "GRM", "pack_milli": 125_000}
    run(market, AddListing, sku="TEA", listing=listing, quantity_milli=9_000)
    async with serve_member(market.net) as shop:
        for sku in ("CHEESE", "PAN", "TEA"):
            await page.goto(f"{shop.url}/listing/{market.net['anna'].member_id.hex()}/{sku}")
            await page.get_by_role("button", name="Add to cart").first.click()
        await page.goto(f"{shop.url}/cart")
        lines = page.locator(".cart-lines > li")
        assert (await lines.count(), await lines.locator(".count .nowrap").count()) == (3, 2)
        for width in (320, 390, 600):
            await page.set_viewport_size({"width": width, "height": 844})
            await check_layout(page, f"cart-units-{width}")
            assert await lines.evaluate_all(_COUNT_OVERLAPS_JS) == 0, width
    market.net.close()


async def test_corrected_postcode_restores_the_delivery_method(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    run(market, SetShippingMethod, name="parcel", fee_minor=0, currency="EUR", countries=["DE"], postcodes=["79098"])
    async with serve_member(market.net) as shop:
        await page.goto(f"{shop.url}/listing/{market.net['anna'].member_id.hex()}/flour")
        await page.get_by_role("button", name="Add to cart").first.click()
        await page.goto(f"{shop.url}/cart/checkout")
        await page.select_option("[name=shipping_country]", "DE")
        fields = {"name": "Gil", "email": "gil@example.org", "shipping_street": "Ring 1", "shipping_city": "Freiburg"}
        for name, value in fields.items():
            await page.fill(f"[name={name}]", value)
        parcel = page.get_by_role("radio", name="parcel")
        await page.fill("[name=shipping_postcode]", "79089")
        await page.keyboard.press("Tab")
        await expect(page.locator("#delivery")).to_contain_text("outside the delivery area")
        await expect(parcel).to_have_count(0)

        # Pressing the button straight from the field aborts the update that leaving the field has started.
        await page.fill("[name=shipping_postcode]", "79098")
        await page.click("#place-order", delay=100)
        await expect(parcel).to_be_checked()
    market.net.close()
