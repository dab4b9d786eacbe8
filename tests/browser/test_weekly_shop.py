"""A buyer's weekly shop in the demo co-op."""

from __future__ import annotations

import re
import signal
from collections.abc import Iterator
from itertools import takewhile

import pytest
from playwright.async_api import Browser, Page, expect

from tests.browser.page_checks import DESKTOP, PHONE, check_page
from tests.support.cli_runner import wait_for_exit
from tests.support.demo import start_demo

pytestmark = pytest.mark.timeout(900)
WANTED = (
    *("wheat flour", "rye flour", "bread", "oats"),
    *("bolt", "wood screw", "washer"),
    *("bike lock", "tyre levers", "pump"),
)
CARDS = ".product-grid > li"


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    demo = start_demo(tmp_path_factory.mktemp("weekly") / "demo")
    try:
        output = "".join(takewhile(lambda line: "Ctrl-C stops all" not in line, demo.stdout or ()))
        yield re.findall(r"http://127\.0\.0\.1:\d+", output)[0]
    finally:
        demo.send_signal(signal.SIGINT)
        wait_for_exit(demo)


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


async def test_shopping_list_finds_the_lock(page: Page, site: str) -> None:
    await page.goto(f"{site}/list")
    await page.fill("textarea", "bike lock")
    await page.locator("form:has(textarea) button").first.click()
    await expect(page.get_by_label("Folding lock")).to_be_checked()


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
