"""The shop as a guest sees it: the shortest way to an order, the keyboard, and content that could break the layout."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, Locator, Page, expect

from coopnode.modules.admin_api.rpc_schemas import AddApiToken
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.browser.page_checks import PHONE, check_layout, check_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record, wait_until

MAX_TAPS = 7
MAX_TAB_PRESSES = 40
GUEST = {
    "name": "Gil Guest",
    "email": "gil@example.org",
    "shipping_street": "Hauptstr. 1",
    "shipping_postcode": "10115",
    "shipping_city": "Berlin",
}
ORDER_BUTTON = "Order with obligation to pay"
UNBREAKABLE_TITLE = "W" * 200
ARABIC_TITLE = "مطرقة فولاذية بمقبض خشبي 500 غرام"


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """A shop that ships one product."""
    coop = LocalCoop(tmp_path)
    (mill,) = coop.create("The Mill")
    place = {"lat_e7": 525_000_000, "lon_e7": 134_000_000}
    mill.run_operation(rpc(SetProfile), profile={"name": "The Mill", "country": "DE", "place": place})
    mill.run_operation(rpc(SetShippingMethod), name="Parcel", fee_minor=490, currency="EUR")
    mill.publish_records(
        [
            listing_record("rye", "Rye flour", price_minor=310, currency="EUR"),
            stock_record("rye", updated_at_ms=coop.clock.now_ms(), quantity_milli=9_000),
        ]
    )
    async with running_node(mill) as node:
        yield node
    coop.close()


async def tab_to(page: Page, target: Locator) -> None:
    """Press Tab until the target has the focus."""
    await expect(target).to_be_visible()
    for _ in range(MAX_TAB_PRESSES):
        if await target.evaluate("(element) => element === document.activeElement"):
            return
        await page.keyboard.press("Tab")
    pytest.fail(f"the keyboard does not reach {target}")


async def fill_in_details(page: Page) -> None:
    """Type the guest's details, moving on with Tab, which is the "Next" key of a phone's keyboard."""
    for name, text in GUEST.items():
        await tab_to(page, page.locator(f"[name={name}]"))
        await page.keyboard.insert_text(text)


async def expect_order(page: Page, shop: RunningNode) -> None:
    await page.wait_for_url("**/order/**")
    await expect(page.get_by_role("main")).to_contain_text("€8.00")
    assert (await shop.node.execute(ListOrders())).orders


async def test_guest_orders_in_at_most_seven_taps_without_javascript(browser: Browser, shop: RunningNode) -> None:
    page = await browser.new_page(viewport=PHONE, has_touch=True, java_script_enabled=False)
    await page.goto(shop.url)
    taps = [
        page.get_by_role("link", name="Rye flour"),
        page.get_by_role("button", name="Add to cart"),
        page.get_by_role("button", name="Check out"),
        name_field := page.get_by_label("Name", exact=True),
        page.get_by_role("button", name=ORDER_BUTTON),
    ]
    for target in taps:
        await target.tap()
        if target is name_field:
            await fill_in_details(page)
    await expect_order(page, shop)
    assert len(taps) <= MAX_TAPS


async def test_guest_orders_by_keyboard(page: Page, shop: RunningNode) -> None:
    await page.goto(shop.url)
    buttons = [page.get_by_role("button", name=name) for name in ("Add to cart", "Check out")]
    for target in (page.get_by_role("link", name="Rye flour"), *buttons):
        await tab_to(page, target)
        await page.keyboard.press("Enter")
    await fill_in_details(page)
    await tab_to(page, page.get_by_role("button", name=ORDER_BUTTON))
    await page.keyboard.press("Enter")
    await expect_order(page, shop)


async def test_search_box_suggests_while_typing(page: Page, shop: RunningNode) -> None:
    await wait_until(lambda: shop.node.indexer.search("rye", 1, 0).total == 1)
    await page.goto(shop.url)
    box = page.get_by_role("searchbox")
    await box.fill("rye fl")
    await expect(page.get_by_role("option")).to_have_text(["rye flour"])
    await box.press("ArrowDown")
    await expect(box).to_have_value("rye flour")
    await box.press("Escape")
    await expect(box).to_have_value("rye fl")
    await box.fill("flo")
    await page.get_by_role("option").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("1 result for “flour”")


async def test_cart_finds_local_delivery_from_the_browser_location(browser: Browser, shop: RunningNode) -> None:
    await shop.perform(rpc(SetShippingMethod), name="Cargo bike", fee_minor=100, currency="EUR", within_m=5_000)
    page = await browser.new_page(geolocation={"latitude": 52.51, "longitude": 13.4}, permissions=["geolocation"])
    await page.goto(f"{shop.url}/listing/{shop.node.context.member_id.hex()}/rye")
    await page.get_by_role("button", name="Add to cart").click()
    await page.get_by_label("Pickup").check()
    await expect(page.locator(".sum")).to_contain_text("€3.10")  # the script has replaced the button
    await expect(page.get_by_label("Cargo bike")).to_have_count(0)
    await page.get_by_role("button", name="Use my location").click()
    await expect(page.get_by_label("Cargo bike")).to_be_visible()


async def test_layout_survives_long_titles_right_to_left_text_and_missing_images(page: Page, shop: RunningNode) -> None:
    fields = {"price_minor": 99_999_999_999, "currency": "EUR", "images": [bytes(32), bytes([1]) * 32]}
    await shop.publish(
        listing_record("long", UNBREAKABLE_TITLE, text="W" * 900, category=["W" * 60], brand="W" * 60, **fields),
        listing_record("arabic", ARABIC_TITLE, text=ARABIC_TITLE, language="ar", **fields),
    )
    member = shop.node.context.member_id.hex()
    await page.set_viewport_size(PHONE)
    await page.goto(f"{shop.url}/?q=")
    await expect(page.locator(".media img")).to_have_count(0)
    cards = await page.locator(".product-grid > li").evaluate_all(
        "(cards) => cards.map((card) => [card.offsetWidth, card.firstChild.offsetHeight, card.offsetHeight])"
    )
    assert len({(width, image_height) for width, image_height, _ in cards}) == 1
    assert max(height for _, _, height in cards) < 2 * cards[0][0]
    await check_layout(page, "hostile-search")
    for name, path in (("home", "/"), ("seller", f"/members/{member}"), ("arabic", f"/listing/{member}/arabic")):
        await page.goto(shop.url + path)
        await check_layout(page, f"hostile-{name}")
    await expect(page.locator(".accordion .prose")).to_have_css("direction", "rtl")
    await page.goto(f"{shop.url}/listing/{member}/long")
    await check_page(page, "hostile-product")
    await page.set_viewport_size(PHONE)
    await page.get_by_role("button", name="Add to cart").click()
    await expect(page.get_by_text("Added to your cart.")).to_be_visible()
    await check_layout(page, "hostile-cart")


async def test_api_reference_finds_and_sends_a_request(shop: RunningNode, page: Page) -> None:
    await page.set_viewport_size(PHONE)
    await page.goto(f"{shop.url}/api-reference")
    await page.get_by_label("Endpoint or field").fill("cart estimate")
    await page.keyboard.press("Enter")
    await page.wait_for_url("**/api-reference?q=*")
    await page.get_by_role("link", name="POST /api/v1/cart/estimate").click()
    await page.get_by_role("button", name="Send request").click()
    await expect(page.locator("#response-body")).to_contain_text('"text": "6.20 EUR"')
    await check_page(page, "api-request")
    await page.goto(f"{shop.url}/api-reference/get-apiv1adminstock")
    await page.get_by_label("Token").fill((await shop.node.execute(AddApiToken("test", role="owner"))).secret)
    await page.get_by_role("button", name="Send request").click()
    await expect(page.locator("#response-body")).to_contain_text('"quantity": 9')
