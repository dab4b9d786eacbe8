"""A buyer's weekly shop among the demo's shops and products."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import Browser, Page, expect

from coopnode.common.data_dir import DataDirectory
from coopnode.common.rpc import RpcRequest, get_operation_name
from coopnode.demo.countries import SWITZERLAND
from coopnode.demo.shops import SHOPS, get_stock_files
from coopnode.node.runtime.registry import get_operation
from coopnode.node.state.context import open_context
from coopnode.shop.imports.runner import ImportOptions, run_import
from tests.browser.page_checks import DESKTOP, PHONE, check_page
from tests.support.web_harness import LocalCoop, MemberNode, OffsetClock, running_node

WANTED = (
    *("wheat flour", "rye flour", "bread", "oats"),
    *("bolt", "wood screw", "washer"),
    *("bike lock", "tyre levers", "pump"),
)
CARDS = ".product-grid > li"


def import_stock(member: MemberNode, file: Path) -> None:
    def execute(request: RpcRequest[Any]) -> Any:
        return member.context.write(get_operation(get_operation_name(type(request))).run, member.context, request)

    assert run_import(execute, member.context.data_dir, file, ImportOptions("EUR", keep_going=True), bool).is_imported


@pytest.fixture(scope="module")
def data_dir(tmp_path_factory: pytest.TempPathFactory) -> DataDirectory:
    """Return the directory of a member that has every shop's catalog."""
    with closing(LocalCoop(tmp_path_factory.mktemp("weekly"))) as coop:
        for shop, member in zip(SHOPS, coop.create(*(shop.name for shop in SHOPS)), strict=True):
            for file in get_stock_files(shop, SWITZERLAND):
                import_stock(member, file)
            member.publish_records([])
        coop.sync()
        return coop.shops[0].context.data_dir


@pytest.fixture
async def site(data_dir: DataDirectory) -> AsyncIterator[str]:
    with closing(MemberNode(*open_context(data_dir, OffsetClock().environment(), None))) as member:
        async with running_node(member) as node:
            yield node.url


@pytest.mark.parametrize("has_script", [True, False])
async def test_ten_products_take_one_search_and_one_tap_each(browser: Browser, site: str, has_script: bool) -> None:
    page = await browser.new_page(viewport=PHONE, has_touch=True, java_script_enabled=has_script)
    await page.goto(site)
    titles = set()
    sellers = set()
    for text in WANTED:
        await page.fill("input[name=q]", text)
        async with page.expect_navigation():
            await page.keyboard.press("Enter")
        card = page.locator(CARDS).first
        results_url = page.url
        titles.add(await card.get_by_role("heading").inner_text())
        sellers.add(await card.locator(".seller").inner_text())
        await card.get_by_role("button").tap()
        await expect(card.locator("button:is(.added, :target)")).to_be_in_viewport()
        assert page.url.partition("#")[0] == results_url
    assert (len(titles), len(sellers)) == (10, 3)
    await page.locator("#cart").tap()
    await expect(page.locator("[data-items]")).to_have_attribute("data-items", "10")
    for title in titles:
        await expect(page.locator("main")).to_contain_text(title)
    await page.get_by_role("link", name="Continue shopping").tap()
    await expect(page).to_have_url(results_url)


async def test_results_can_be_compared_and_filtered(page: Page, site: str) -> None:
    await page.set_viewport_size(DESKTOP)
    await page.goto(f"{site}/?q=bolt")
    await expect(page.locator(CARDS).get_by_text("sold out")).to_have_count(0)
    assert {text.split()[-1] for text in await page.locator(".unit-price").all_inner_texts()} == {"each"}
    for group, value in (("Thread", "M6"), ("Length mm", "40")):
        link = page.get_by_role("list", name=group).get_by_role("link", name=value)
        count = int(await link.locator("span").inner_text())
        await link.click()
        await expect(page.locator(CARDS)).to_have_count(count)
    await expect(page.locator(CARDS)).to_contain_text(["M6 x 40"] * 2)
    response = await page.request.get(f"{site}/api/v1/products?q=bolt&attributes=Thread:M6|Length mm:40")
    assert (await response.json())["total"] == 2

    results_url = page.url
    for target in (f"{CARDS} a", "form.add button", "text=Continue shopping"):
        async with page.expect_navigation():
            await page.locator(target).first.click()
    assert page.url == results_url


async def test_shop_page_counts_variants_as_its_results_do(page: Page, site: str) -> None:
    await page.goto(f"{site}/members")
    await page.locator(".seller-cards").get_by_role("link", name="Garden and Seeds").click()
    link = page.get_by_role("link", name="All products in this shop")
    [count] = re.findall(r"\d+", await link.inner_text())
    await link.click()
    await expect(page.locator("h1")).to_have_text(f"{count} results")


async def test_helmet_is_found_in_french_and_keeps_its_quantity_in_another_color(page: Page, site: str) -> None:
    await page.goto(site)
    await page.locator("input[name=q]").first.fill("casque")
    await page.keyboard.press("Enter")
    await page.get_by_role("link", name="Helmet Rondo").first.click()
    await page.fill("#quantity", "2")
    async with page.expect_navigation():
        await page.locator(".variant-option a:not([aria-current])").first.click()
    await expect(page.locator("#quantity")).to_have_value("2")


async def test_shopping_list_finds_the_lock(page: Page, site: str) -> None:
    await page.goto(f"{site}/list")
    await page.fill("textarea", "bike lock")
    await page.locator("form:has(textarea) button").first.click()
    await expect(page.locator(".option:visible")).to_contain_text("Folding lock")


@pytest.mark.parametrize(
    ("language", "explanation"),
    [("en", "The minutes are"), ("de", "Das Protokoll hält"), ("fr", "Le procès-verbal consigne")],
)
async def test_pages_in_each_language(browser: Browser, site: str, language: str, explanation: str) -> None:
    page = await browser.new_page(locale=language)
    await page.goto(f"{site}/?q=bolt&attributes=Thread:M6")
    await check_page(page, f"weekly-results-{language}")
    await page.locator(f"{CARDS} a").first.click()
    await expect(page.locator("form.add")).to_be_visible()
    await expect(page.locator("main")).not_to_contain_text("GTIN", use_inner_text=True)
    for path in ("about", "minutes", "votes"):
        await page.goto(f"{site}/{path}")
        await expect(page.locator("main")).to_contain_text(explanation)
    await check_page(page, f"weekly-votes-{language}")
