"""Shopping lists and route plans, with and without JavaScript."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, expect

from tests.browser.page_checks import PHONE, check_page, expand_details
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, running_node

SHOPPING_LIST = "2 kg wheat flour\nM8x40 bolts x 60\nprinter toner"


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = create_default_coop(tmp_path)
    async with running_node(coop.shops[0]) as node:
        yield node
    coop.close()


async def plan_route(page: Page, shop: RunningNode) -> None:
    """Navigate from the home page to a plan, changing the selected flour on the way."""
    await page.goto(f"{shop.url}/market")
    await page.get_by_role("link", name="Shop from a list").click()
    await page.get_by_label("Your shopping list").fill(SHOPPING_LIST)
    await page.get_by_role("button", name="Find products").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("2 of 3 items found")
    await page.get_by_text("Choose products for 2 kg wheat flour").click()
    await page.get_by_label("Wheat flour, 1 kg").uncheck()
    await page.get_by_role("button", name="Apply selection").first.click()
    await expect(page.get_by_role("heading", name="Flour, wheat, 500 g")).to_be_visible()
    await page.get_by_label("Starting point").fill("47.005, 8.305")
    await page.get_by_role("button", name="Plan route").click()
    await expect(page.get_by_role("heading", level=1)).to_contain_text("2 stops")
    await expect(page.get_by_text("Flour, wheat, 500 g")).to_be_visible()


async def test_plan_link_opens_on_another_device(browser: Browser, page: Page, shop: RunningNode) -> None:
    requested_urls: list[str] = []
    page.on("request", lambda request: requested_urls.append(request.url))
    await plan_route(page, shop)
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


async def test_planning_works_without_javascript(browser: Browser, shop: RunningNode) -> None:
    context = await browser.new_context(java_script_enabled=False, viewport=PHONE)
    page = await context.new_page()
    await plan_route(page, shop)
    await context.close()


async def test_list_and_plan_pages_are_accessible(page: Page, shop: RunningNode) -> None:
    await page.goto(f"{shop.url}/list")
    await page.get_by_label("Your shopping list").fill(SHOPPING_LIST)
    for name, button in (("matches", "Find products"), ("plan", "Plan route")):
        await page.get_by_role("button", name=button).first.click()
        await expect(page.get_by_role("heading", level=1)).to_contain_text(re.compile("found|stops"))
        await expand_details(page)
        await check_page(page, name)


async def test_doubtful_line_is_settled_with_one_tap(page: Page, shop: RunningNode) -> None:
    await page.goto(f"{shop.url}/list")
    await page.get_by_label("Your shopping list").fill("soap\nzorbled flour")
    await page.get_by_role("button", name="Find products").click()
    await expect(page.get_by_role("heading", name="Which one do you mean?")).to_be_visible()
    await check_page(page, "choices")
    await page.get_by_role("button", name="Wheat flour, 1 kg").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("2 of 2 items found")
