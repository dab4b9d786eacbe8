"""Shopping lists and route plans, with and without JavaScript."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, expect

from tests.browser.page_checks import PHONE, check_page, expand_details
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, running_node

SHOPPING_LIST = "2 kg wheat flour\nM8x40 bolts x 60\nprinter toner\n1 kg soap"


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = create_default_coop(tmp_path)
    async with running_node(coop.shops[0]) as node:
        yield node
    coop.close()


async def choose_other_flour(page: Page, shop: RunningNode) -> None:
    """Navigate from the home page to a proposal, and change its flour."""
    await page.goto(f"{shop.url}/market")
    await page.get_by_role("link", name="Shop from a list").click()
    await page.get_by_label("Your shopping list").fill(SHOPPING_LIST)
    await page.get_by_role("button", name="Find products").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("3 of 4 items found")
    await expect(page.locator("#total")).to_contain_text("€18.68")
    await expect(page.locator(".doubtful")).to_contain_text("Soft soap")
    await expect(page.get_by_text("Flour, wheat, 500 g")).to_be_hidden()
    await page.locator("#item0").get_by_text("Alternatives").click()
    await page.get_by_label("Flour, wheat, 500 g").check()


async def test_plan_link_opens_on_another_device(browser: Browser, page: Page, shop: RunningNode) -> None:
    requested_urls: list[str] = []
    page.on("request", lambda request: requested_urls.append(request.url))
    await choose_other_flour(page, shop)
    await expect(page.locator("#total")).to_contain_text("€18.88")
    await expect(page.get_by_role("button", name="Update total")).to_be_hidden()
    await expand_details(page)
    await check_page(page, "matches")
    await page.get_by_label("Starting point").fill("47.005, 8.305")
    await page.get_by_role("button", name="Plan route").click()
    await expect(page.get_by_role("heading", level=1)).to_contain_text("2 stops")
    await expand_details(page)
    await check_page(page, "plan")
    assert not [url for url in requested_urls if "flour" in url or "eN" in url], "no requested URL reveals the list"

    phone = await browser.new_page(viewport=PHONE)
    await phone.goto(page.url)  # as if the link had been shared
    await expect(phone.get_by_role("heading", level=1)).to_contain_text("2 stops")
    flour = phone.get_by_label("Flour, wheat, 500 g")
    await flour.check()
    await phone.reload()
    await expect(flour).to_be_checked()
    assert await phone.evaluate("document.documentElement.scrollWidth <= innerWidth"), "no horizontal overflow"
    async with phone.expect_download() as saved:
        await phone.get_by_role("button", name="Route (GPX)").click()
    assert (await saved.value).suggested_filename == "shopping.gpx"
    await phone.get_by_role("button", name="Delivery only").click()
    await expect(phone.get_by_role("button", name="Delivery only")).to_have_attribute("aria-pressed", "true")
    await phone.close()


async def test_list_is_confirmed_without_javascript(browser: Browser, shop: RunningNode) -> None:
    context = await browser.new_context(java_script_enabled=False, viewport=PHONE)
    page = await context.new_page()
    await choose_other_flour(page, shop)
    await expect(page.locator("#total")).to_be_hidden()
    await page.get_by_role("button", name="Update total").click()
    await expect(page.locator("#total")).to_contain_text("€18.88")
    await page.get_by_role("button", name="Plan route").click()
    await page.get_by_role("button", name="Back to list").click()
    await page.locator(".doubtful").get_by_text("Alternatives").click()
    await page.locator(".doubtful").get_by_label("Skip this item").check()
    await page.get_by_role("button", name="Add all to cart").click()
    await expect(page.locator(".summary")).to_contain_text("€14.38")
    await context.close()


async def test_changed_quantity_reaches_the_cart(page: Page, shop: RunningNode) -> None:
    await choose_other_flour(page, shop)
    await page.locator("#item0").get_by_label("Quantity").fill("3")
    await expect(page.get_by_label("6 × Flour, wheat, 500 g")).to_be_checked()
    total = await page.locator("#total .price").inner_text()
    await page.get_by_role("button", name="Add all to cart").click()
    await page.wait_for_url("**/cart?*")
    await expect(page.get_by_role("main")).to_contain_text(total)
