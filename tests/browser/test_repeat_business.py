"""A seller sets delivery days, and a buyer and a member start and change standing orders, in Chromium."""

from __future__ import annotations

import re

from playwright.async_api import Page, expect

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.shipping.rpc_schemas import ListDeliveryDays
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.browser.shop_network import ShopNetwork, add_to_cart, open_filled_cart, refresh_until_shown
from tests.shop.buyers.account_shop import GIL, coop, shop
from tests.shop.cart.guest_shop import MILL
from tests.support.buyer_browser import find_path, take_emails
from tests.support.guest_browser import member_ids
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

__all__ = ["coop", "shop"]


async def test_carrier_follows_the_stops_until_the_delivery_is_canceled(
    page: Page, shipping_network: ShopNetwork
) -> None:
    mill, hardware, corner = shipping_network.nodes

    async def act(seller: RunningNode, action: str, **fields: str) -> None:
        order = next(row for row in (await seller.perform(rpc(ListOrders)))["orders"] if "Cargo" not in row["title"])
        await seller.perform(rpc(SubmitOrderAction), order=order["id"], action=action, data=fields)

    await open_filled_cart(page, shipping_network)
    await page.get_by_label("Town or postal code").fill("47.01, 8.3")
    await page.get_by_role("button", name="Update cart").last.click()
    await page.get_by_label("separate deliveries").check()
    await page.get_by_role("button", name="Check out").click()
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    for label, value in (
        ("Phone", "041 000 00 00"),
        ("Street address", "Mill Lane 9"),
        ("Postal code", "6000"),
        ("City", "Lucerne"),
    ):
        await page.get_by_label(label).first.fill(value)
    await page.get_by_label("Country").first.select_option("CH")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await refresh_until_shown(page, re.compile("^accepted$"), 4)
    order_url = page.url
    await act(corner, "cancel")
    await refresh_until_shown(page, re.compile("^canceled$"), 1)
    await log_in(page, mill, "/admin/pickup-routes")
    await page.get_by_role("link", name="Open deliveries").click()
    await expect(page.get_by_text("being prepared")).to_have_count(2)
    await expect(page.get_by_text("2 × Wheat flour")).to_be_visible()
    await check_page(page, "admin-route-deliveries")
    await page.get_by_role("heading", level=2).get_by_role("link").click()
    await check_page(page, "admin-route-order")
    await act(hardware, "cancel")
    await act(mill, "cancel")
    await page.goto(order_url)
    await refresh_until_shown(page, re.compile("there is nothing to pay"), 4)


async def test_weekly_pickup_from_settings_to_standing_order(page: Page, shop: RunningNode) -> None:
    url = shop.url
    sellers = await member_ids(shop)
    assert page.context.browser is not None
    admin = await (await page.context.browser.new_context()).new_page()
    await log_in(admin, shop, "/admin/delivery-days")
    await admin.get_by_label("Delivery method").select_option("pick-up")
    await admin.get_by_label("Sat").check()
    await admin.get_by_label("Time zone").select_option("Europe/Berlin")
    await admin.get_by_label("Hours shown").fill("9:00-13:00")
    await admin.get_by_label("Orders per day").fill("1")
    await admin.get_by_role("button", name="Save").click()
    await expect(admin.get_by_text("Orders close 1 day before, at 12:00")).to_be_visible()
    days = [day["date"] for day in (await shop.perform(rpc(ListDeliveryDays)))["schedules"][0]["days"]]

    await page.goto(f"{url}/account")
    await page.get_by_label("Email").fill(GIL)
    await page.get_by_role("button", name="Send sign-in link").click()
    await expect(page.get_by_role("heading", name="Check your email")).to_be_visible()
    await page.goto(url + find_path((await take_emails(shop))[0], "/account/sign-in/"))
    await page.get_by_role("button", name="Sign in").click()
    await add_to_cart(page, url, f"{sellers[MILL]}:2:w1")
    await page.goto(f"{url}/cart/checkout")
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.locator("input[value$=':pick-up']").check()
    await page.get_by_label("Pickup day").select_option(days[1])
    await page.get_by_label("Repeat").select_option("2")
    await expect(page.get_by_text("Repeat: Every 2 weeks")).to_be_visible()
    await expect(page.get_by_label("Pickup day")).to_have_value(days[1])
    await check_page(page, "checkout-repeat")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await expect(page.get_by_text("Pickup day: Sat")).to_be_visible()
    await check_page(page, "order-repeat")

    await admin.reload()
    await expect(admin.get_by_text("fully booked")).to_be_visible()
    await check_page(admin, "admin-delivery-days")
    await admin.locator(f"a[href*='date={days[1]}']").click()
    await expect(admin.get_by_text("Gil Guest", exact=True)).to_be_visible()
    await check_page(admin, "admin-orders-of-a-day")

    flour = {"title": "Wheat flour, 1 kg", "currency": "EUR", "price_minor": 200}
    await shop.perform(rpc(AddListing), sku="w1", listing=flour)
    await admin.goto(f"{url}/admin/subscribers")
    await expect(admin.get_by_text("They have agreed to")).to_be_visible()
    await check_page(admin, "admin-subscribers")
    await page.get_by_role("link", name="Standing orders").click()
    await page.get_by_role("button", name="Skip next order").click()
    await page.get_by_text("Edit", exact=True).click()
    await check_page(page, "account-standing-orders")
    await page.get_by_label("Wheat flour").fill("3")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_role("button", name="Agree to the new total").click()
    await expect(page.locator(".price")).to_have_text("€6.00")
    await page.get_by_role("button", name="End standing order").click()
    await page.get_by_role("link", name="your past orders").click()
    await page.get_by_role("link", name="Repeat this order").click()
    await check_page(page, "account-standing-order-new")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await expect(page.get_by_role("heading", name="Every week")).to_be_visible()
    await expect(page.locator(".price")).to_have_text("€4.00")

    await add_to_cart(admin, url, f"{sellers['Corner Shop']}:6:tin")
    await admin.goto(f"{url}/cart/checkout")
    await admin.locator("input[value$=':pick-up']").check()
    await admin.get_by_label("Repeat").select_option("4")
    await expect(admin.get_by_text("Repeat: Every 4 weeks")).to_be_visible()
    await admin.get_by_role("button", name="Order with obligation to pay").click()
    await admin.get_by_role("link", name="Standing orders").click()
    await admin.get_by_role("button", name="Pause").click()
    await expect(admin.get_by_role("button", name="Resume")).to_be_visible()
    await check_page(admin, "admin-standing-orders")
