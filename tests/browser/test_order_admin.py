"""Order fulfillment in the admin pages, on a phone and without JavaScript."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, FilePayload, Page, expect

from tests.browser.login import log_in
from tests.browser.page_checks import PHONE, check_layout, check_page
from tests.support import order_environment
from tests.support.order_environment import OrderEnvironment
from tests.support.photos import make_png
from tests.support.served_members import serve_member


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    scenario = order_environment.create_environment(tmp_path, auto_accept=False)
    yield scenario
    scenario.net.close()


async def test_seller_fulfills_an_order_on_a_phone(browser: Browser, market: OrderEnvironment) -> None:
    market.buy()
    context = await browser.new_context(java_script_enabled=False, viewport=PHONE)
    page = await context.new_page()
    async with serve_member(market.net) as shop:
        await log_in(page, shop)
        await page.get_by_role("link", name="Accept order").click()
        await page.get_by_label("Salt").fill("1")
        await check_layout(page, "selling-new-phone")
        await page.get_by_role("button", name="Accept order", exact=True).click()
        await expect(page.get_by_role("heading", level=1)).to_have_text("Order 2027-00001")
        await page.get_by_label("Carrier").first.fill("Cargo bike")
        await page.get_by_role("button", name="Mark as shipped").click()
        await expect(page.get_by_text("Shipment 1 is on its way")).to_be_visible()
        await page.get_by_label("Your message").fill("It comes before noon.")
        await page.get_by_role("button", name="Send", exact=True).click()
        await expect(page.get_by_text("It comes before noon.")).to_be_visible()
        await page.locator("#next").get_by_role("button", name="Create invoice").click()
        await page.get_by_role("button", name="Complete order").click()
        await expect(page.get_by_text("completed").first).to_be_visible()
        await page.get_by_role("link", name="← All orders").click()
        await page.get_by_role("link", name="Needs attention").click()
        await expect(page.get_by_text("No orders need your attention.")).to_be_visible()
    await context.close()


async def test_seller_adds_a_product_with_variants_on_a_phone(browser: Browser, market: OrderEnvironment) -> None:
    context = await browser.new_context(java_script_enabled=False, viewport=PHONE)
    page = await context.new_page()
    async with serve_member(market.net) as shop:
        await log_in(page, shop)
        await expect(page.get_by_role("link", name="All products")).to_be_hidden()
        await page.get_by_role("button", name="Menu").click()
        await page.get_by_role("link", name="All products").click()
        await page.get_by_role("link", name="Add product").click()
        await page.get_by_label("Product name").fill("Apron")
        photos: list[FilePayload] = [
            {"name": f"{color}.png", "mimeType": "image/png", "buffer": make_png(color)} for color in ("red", "blue")
        ]
        await page.get_by_label("Add images").set_input_files(photos)
        await page.get_by_text("Add options such as size or color").click()
        await page.get_by_label("Option 1", exact=True).fill("Size")
        await page.get_by_label("New values for option 1").fill("S, L")
        await page.get_by_role("button", name="Add variants").click()
        await check_layout(page, "product-variants-phone")
        await page.get_by_role("group", name="L", exact=True).get_by_label("Price").fill("19.90")
        await page.keyboard.press("Enter")
        await expect(page.get_by_text("Product saved.")).to_be_visible()
        await expect(page.get_by_role("img", name="Image 2")).to_be_visible()
        await page.get_by_role("link", name="← All products").click()
        await page.get_by_label("Select Apron - L").check()
        await page.get_by_role("button", name="Unpublish").click()
        await expect(page.get_by_role("row", name="Apron - L")).to_contain_text(re.compile(r"Unpublished\s*€19.90"))
    await context.close()


async def test_order_admin_pages_are_accessible(page: Page, market: OrderEnvironment) -> None:
    order = market.buy()
    market.send_event("anna", market.buy(("flour", 2)), "accept")
    async with serve_member(market.net) as shop:
        await log_in(page, shop)
        for name, path in (
            ("list", ""),
            ("order", f"/{order}"),
            ("picking", "/pick-list"),
            ("deliveries", "/delivery-list"),
            ("step", "/bulk/move"),
        ):
            await page.goto(f"{shop.url}/admin/orders{path}")
            await check_page(page, f"order-admin-{name}")
