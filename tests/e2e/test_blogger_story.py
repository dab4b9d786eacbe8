"""A hosted blogger embeds three sellers' products in their blog, and earns the right commission after a refund.

The co-op and the sellers' catalogs are prepared beforehand. The blogger, the reader and the sellers use only Chromium.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable
from datetime import UTC, datetime

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from playwright.async_api import Browser, Locator, Page, expect

from tests.browser.conftest import browser as browser
from tests.browser.page_checks import check_page
from tests.e2e.proposals import pass_proposals, policy_change
from tests.e2e.shop_process import ShopProcess, create_coop, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(600)]
PRODUCTS = {  # seller: title, gross price, tax rate, commission rate
    "mill": ("Bread flour", 1_070, 700, 1_000),
    "tools": ("Baking pan", 11_900, 1_900, 1_000),
    "dairy": ("Butter", 2_140, 700, 2_000),
}


def prepare_sellers(sellers: list[ShopProcess]) -> None:
    create_coop(sellers)
    pass_proposals(sellers, policy_change("central_billing", "yes"))
    for index, seller in enumerate(sellers):
        title, price_minor, tax_bp, commission_bp = PRODUCTS[seller.home.name]
        place = {"lat_e7": 525_200_000 + 50_000 * index, "lon_e7": 134_050_000}
        seller.rpc("profile.set", profile={"name": seller.home.name.title(), "country": "DE", "place": place})
        listing = {"title": title, "price_minor": price_minor, "currency": "EUR", "tax_bp": tax_bp}
        seller.rpc("stock.add", sku="a", listing=listing, quantity_milli=9_000)
        seller.cli("shipping", "set", "parcel", "--fee", "6", "--currency", "EUR")
        seller.rpc("storefront.license.grant", commission_bp=commission_bp)
    sellers[0].rpc("pickup_route.set", name="Cargo bike", fee_minor=200, per_stop_minor=100, currency="EUR")


async def log_in(browser: Browser, link: str) -> Page:
    page = await browser.new_page()
    await page.goto(link)
    await page.get_by_role("button", name="Log in").click()
    return page


async def reload_until(page: Page, locator: Locator) -> None:
    """Reload the page until something appears that depends on another node."""
    for attempt in range(1, 31):
        if await locator.count():
            return
        await page.wait_for_timeout(min(500 * attempt, 5_000))  # Some totals are published only once a minute.
        await page.reload()
    raise AssertionError(f"{locator} did not appear in: {await page.inner_text('main')}")


async def collect_snippets(blogger: Page, url: str, blog_origin: str) -> list[str]:
    await blogger.goto(f"{url}/admin/storefronts")
    await blogger.get_by_label("Storefront name").fill("Bread School")
    await blogger.get_by_role("button", name="Create storefront").click()
    for title, *_ in PRODUCTS.values():
        await blogger.goto(f"{url}/?q={title}")
        await reload_until(blogger, blogger.get_by_role("link", name=title, exact=True))
        await blogger.get_by_role("link", name=title, exact=True).click()
        await blogger.get_by_role("link", name="Add to my storefront").click()
        await reload_until(blogger, blogger.get_by_text("You earn"))
        await blogger.get_by_role("button", name="Add to storefront").click()
    await blogger.get_by_role("link", name="Embedding and domain").click()
    await blogger.get_by_label("Allowed websites").fill(blog_origin)
    await blogger.get_by_role("button", name="Save websites").click()
    snippets: list[str] = []
    for title, *_ in PRODUCTS.values():
        await blogger.get_by_label("What to show").select_option(label=title)
        await blogger.get_by_role("button", name="Get code").click()
        await expect(blogger.get_by_label("Embed code")).not_to_have_value(
            snippets[-1] if snippets else re.compile('embed"')
        )
        snippets.append(await blogger.get_by_label("Embed code").input_value())
    await check_page(blogger, "storefront-sharing")
    return snippets


async def buy_from_blog(reader: Page, port: int) -> Page:
    """Order all three products with one delivery, and return the order page."""
    devtools = await reader.context.new_cdp_session(reader)
    await devtools.send("Network.enable")
    controls = (
        "enableThirdPartyCookieRestriction",
        "disableThirdPartyCookieMetadata",
        "disableThirdPartyCookieHeuristics",
    )
    await devtools.send("Network.setCookieControls", dict.fromkeys(controls, True))
    await reader.goto(f"http://other.localhost:{port}/")
    await expect(reader.frame_locator("iframe").first.get_by_text("cannot be shown on")).to_be_visible()
    await reader.goto(f"http://blog.localhost:{port}/")
    await expect(reader.locator("iframe").first).not_to_have_attribute("height", "260")
    assert not await reader.frames[1].evaluate("(document.cookie = 'a=1; SameSite=None; Secure'), document.cookie")
    await check_page(reader, "storefront-embedded")
    buttons = [
        reader.frame_locator("iframe").nth(index).get_by_role("button", name="Add to cart") for index in range(3)
    ]
    async with reader.context.expect_page() as opened:
        await buttons[0].click()
    shop = await opened.value
    for count in (1, 2, 3):
        await expect(shop.locator(".cart-lines li")).to_have_count(count)
        if count < 3:
            await buttons[count].click()
    assert len(reader.context.pages) == 2
    await shop.get_by_label("Town or postal code").fill("52.53, 13.41")
    await shop.keyboard.press("Tab")
    await shop.get_by_label("Get everything in one delivery").check()
    await expect(shop.locator(".sum")).to_contain_text("€156.10")  # 10.70 + 119.00 + 21.40 + 2.00 + 3 x 1.00
    await check_page(shop, "storefront-cart")
    await shop.get_by_role("button", name="Check out").click()
    await expect(shop).to_have_title("Checkout – Bread School")
    details = {"name": "Gil Guest", "email": "gil@example.org", "shipping_street": "Weg 1"}
    for name, value in (details | {"shipping_postcode": "10115", "shipping_city": "Berlin"}).items():
        await shop.locator(f"[name={name}]").fill(value)
    await shop.get_by_role("button", name="Order with obligation to pay").click()
    await expect(shop).to_have_title("Your orders – Bread School")
    await reload_until(shop, shop.locator(".order").get_by_text("accepted", exact=True).nth(3))
    return shop


async def press(page: Page, name: str, section: str = "") -> None:
    """Press a button on an order's admin page, after opening its section if it is collapsed."""
    button = page.get_by_role("button", name=name, exact=True)
    if not await button.count():
        await page.locator("summary", has_text=section or name).click()
    async with page.expect_navigation():
        await button.click()


async def test_hosted_blogger_earns_commission_through_embeds(
    start_shop: Callable[[str], ShopProcess], browser: Browser
) -> None:
    mill, tools, _ = sellers = [start_shop(name) for name in PRODUCTS]
    await asyncio.to_thread(prepare_sellers, sellers)
    link = mill.cli_json("host", "add", "blog", "--name", "Blog")["url"]
    blogger = await log_in(browser, link)
    url = f"{mill.url}/at/blog"
    snippets = list[str]()
    tenant = ShopProcess(mill.home / "hosted" / "blog")
    wait_until(lambda: tenant.rpc("status")["publication"]["state"] == "ready", "the blogger to be admitted")

    async def show_blog(_: web.Request) -> web.Response:
        head = '<!doctype html><html lang="en"><meta name="viewport" content="width=device-width"><title>Blog</title>'
        return web.Response(text=f"{head}<main><h1>My bread</h1>{''.join(snippets)}</main>", content_type="text/html")

    app = web.Application()
    app.router.add_get("/", show_blog)
    async with TestServer(app) as blog:
        assert blog.port is not None
        snippets += await collect_snippets(blogger, url, f"http://blog.localhost:{blog.port}")
        order_page = await buy_from_blog(await (await browser.new_context()).new_page(), blog.port)

    pages = {}
    for seller in sellers:
        page = pages[seller] = await log_in(browser, seller.rpc("login")["urls"][0])
        await page.goto(f"{seller.url}/admin/orders")
        await page.locator("tbody th a").last.click()
        await press(page, "Ready for pickup")
        await press(page, "Mark as paid", "Record payment")
    await pages[mill].goto(f"{mill.url}/admin/pickup-routes/deliveries")
    await pages[mill].locator("section h2 a").click()
    await reload_until(pages[mill], pages[mill].get_by_text("ready for pickup", exact=True).nth(2))
    await press(pages[mill], "Mark as shipped")
    received = order_page.get_by_role("button", name="Mark as received")
    await reload_until(order_page, order_page.locator(".order").get_by_text("shipped", exact=True))
    while await received.count():
        async with order_page.expect_navigation():
            await received.last.click()
    await check_page(order_page, "storefront-order")

    await blogger.goto(f"{url}/admin/treasury/statement?period={datetime.now(UTC):%Y-%m}")
    earned = blogger.locator("#commissions_earned-EUR tr").first
    await reload_until(blogger, earned.filter(has_text="€15.00"))  # 10 % of 10.00 and of 100.00, and 20 % of 20.00

    await pages[tools].reload()
    await pages[tools].locator("summary", has_text="Record refund").click()
    await pages[tools].get_by_label("Refund amount").fill("119.00")
    await press(pages[tools], "Mark as refunded")
    await reload_until(blogger, earned.filter(has_text="€5.00"))
    await check_page(blogger, "storefront-statement")
    await blogger.goto(f"{url}/admin/storefronts/bread-school")
    await expect(blogger.locator("td[data-label=Orders]")).to_have_text("3")
    await expect(blogger.locator("td[data-label='Commission earned']")).to_have_text("€5.00")
    await check_page(blogger, "storefront-statistics")
