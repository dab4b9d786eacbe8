"""A guest's way through checkout and withdrawal in a browser, with and without JavaScript."""

from __future__ import annotations

from playwright.async_api import Browser, Page, expect

from coopnode.shop.legal.rpc_schemas import SetLegalText
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.browser.page_checks import PHONE, check_page
from tests.shop.cart.guest_shop import shop as shop
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

ENTRIES = {
    "Name": "Gil Guest",
    "Email": "gil@example.org",
    "Street address": "Elm Street 3",
    "Postal code": "10001",
    "City": "New York",
}


async def open_checkout(page: Page, shop: RunningNode) -> None:
    """Go from the home page to the checkout in four taps: search field, result, cart and checkout."""
    await shop.perform(rpc(SetShippingMethod), name="Parcel", fee_minor=490, currency="EUR", countries=["CH", "US"])
    await shop.perform(rpc(SetLegalText), kind="terms", language="en", text="Pay at pickup.")
    await page.goto(shop.url)
    await page.get_by_role("searchbox").first.fill("potatoes")
    await page.keyboard.press("Enter")
    await page.get_by_role("main").get_by_role("link", name="potatoes").first.click()
    await page.get_by_role("button", name="Add to cart").first.click()
    await page.get_by_role("button", name="Check out").click()
    for label, text in ENTRIES.items():
        await page.get_by_label(label, exact=True).first.fill(text)
    await page.get_by_label("Country").first.select_option("US")


async def test_checkout_updates_at_once_and_the_order_can_be_withdrawn(browser: Browser, shop: RunningNode) -> None:
    page = await browser.new_page(viewport=PHONE, bypass_csp=True)
    await open_checkout(page, shop)
    await page.get_by_label("State or province").select_option("New York")
    await page.get_by_role("radio", name="Pickup").first.check()
    await expect(page.locator("#review")).not_to_contain_text("€4.90")
    await page.get_by_role("radio", name="Parcel").check()
    await expect(page.locator("#review")).to_contain_text("€4.90")
    await expect(page.get_by_role("radio", name="Parcel")).to_be_focused()
    await check_page(page, "checkout")
    await page.get_by_role("button", name="Order with obligation to pay").dblclick()
    await page.wait_for_url("**/order/**")
    assert (await shop.perform(rpc(ListOrders)))["total"] == 1

    await page.get_by_role("contentinfo").get_by_role("link", name="Withdraw from contract here").click()
    await check_page(page, "withdrawal-lookup")
    await page.get_by_role("main").get_by_role("link", name="Withdraw from contract here").click()
    await page.get_by_label("Only for some items").check()
    await check_page(page, "withdrawal")
    await page.get_by_label("For the whole order").check()
    await page.get_by_role("button", name="Confirm withdrawal").press("Enter")
    await expect(page.get_by_text("Your withdrawal was received on")).to_be_visible()
    await page.close()


async def test_checkout_works_without_javascript(browser: Browser, shop: RunningNode) -> None:
    page = await browser.new_page(viewport=PHONE, java_script_enabled=False)
    await open_checkout(page, shop)
    await page.get_by_label("City").first.press("Enter")  # prices the order, but does not place it
    await page.get_by_label("State or province").select_option("New York")
    assert (await shop.perform(rpc(ListOrders)))["total"] == 0
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await page.wait_for_url("**/order/**")
    assert [order["status"] for order in (await shop.perform(rpc(ListOrders)))["orders"]] == ["accepted"]
    await page.close()
