"""Checkout across three shops, with real nodes that exchange order messages."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, expect

from coopnode.node.storage import Transaction
from coopnode.shop.cart.pricing_inputs import SellerTerms as PriceList
from coopnode.shop.discounts.rpc_schemas import SetDiscount
from coopnode.shop.invoices.rpc_schemas import IssueInvoice, SetInvoiceSettings
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.users import admin_sessions
from tests.browser.page_checks import PHONE, check_page, expand_details
from tests.browser.shop_network import ShopNetwork, fill_cart, open_filled_cart, refresh_until_shown
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, wait_until


@pytest.fixture
async def shops(tmp_path: Path) -> AsyncIterator[list[RunningNode]]:
    """Three shops that offer pickup only."""
    network = ShopNetwork(create_default_coop(tmp_path))
    await network.start(0, 1, 2)
    yield network.nodes
    await network.close()


async def check_out(page: Page) -> None:
    await page.get_by_role("button", name="Check out").click()
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Your 3 orders")


async def test_guest_orders_from_three_shops_at_once(browser: Browser, shops: list[RunningNode]) -> None:
    mill, _, corner = shops
    context = await browser.new_context(java_script_enabled=False, viewport=PHONE)
    page = await context.new_page()
    await fill_cart(page, mill)
    await check_out(page)
    await expect(page.locator(".order").get_by_text("accepted", exact=True)).to_have_count(3)
    (order_row,) = (await corner.perform(rpc(ListOrders)))["orders"]
    assert (order_row["total"]["minor"], order_row["customer_name"], order_row["for_guest"]) == (534, "Gil Guest", True)
    await corner.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS, exemption_reason="Small business")
    fields = {"status": "ready", "location": "At the till"}
    await corner.perform(rpc(SubmitOrderAction), order=order_row["id"], action="shipment", data=fields)
    await corner.perform(
        rpc(IssueInvoice),
        order=order_row["id"],
        billing={"address": {"street": "Elm 3", "postcode": "1010", "city": "Wien", "country": "AT"}},
    )
    await wait_until(lambda: _has_invoice(mill, bytes.fromhex(order_row["id"])))
    await page.get_by_role("link", name="Refresh").click()
    tomatoes = page.get_by_role("region", name="Corner Shop")
    await expect(tomatoes.get_by_text("At the till")).to_be_visible()
    await tomatoes.get_by_role("button", name="Mark as received").click()
    await expect(tomatoes.get_by_text("You have received all items.")).to_be_visible()
    await tomatoes.get_by_role("link", name="Invoice").click()
    await expect(page.get_by_text("DE89 3704 0044 0532 0130 00")).to_be_visible()
    await expect(page.get_by_text("Gil Guest")).to_be_visible()
    await context.close()


async def test_member_buys_at_member_price(page: Page, shops: list[RunningNode]) -> None:
    mill, _, corner = shops
    await corner.perform(rpc(SetDiscount), name="Among neighbours", percent="25")
    await wait_until(lambda: bool(mill.node.context.database.read(_known_discounts, mill, corner)))
    link = await mill.node.write(admin_sessions.create_login_token, mill.node.context.env)
    for price, path in (("€0.99", "/?q=tomatoes"), ("€0.75", f"/login/{link}")):
        await page.goto(mill.url + path)
        if path.startswith("/login"):
            await page.get_by_role("button", name="Log in on this browser").click()
            await page.goto(f"{mill.url}/?q=tomatoes")
        await page.get_by_role("link", name="Peeled tomatoes").click()
        await expect(page.locator(".product-price")).to_contain_text(price)
    await expect(page.get_by_text("Among neighbours")).to_be_visible()
    await page.get_by_label("Quantity").fill("6")
    await page.get_by_role("button", name="Add to cart").click()
    await page.get_by_role("button", name="Check out").click()
    await expect(page.locator(".sum")).to_contain_text("€4.46")  # 6 × 0.7425, rounded once
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await expect(page.get_by_text("accepted", exact=True)).to_be_visible()
    (order_row,) = (await corner.perform(rpc(ListOrders)))["orders"]
    assert (order_row["total"]["minor"], order_row["for_guest"]) == (446, False)


def _known_discounts(tx: Transaction, reader: RunningNode, seller: RunningNode) -> list[object]:
    """Return the discounts of *seller* that *reader* has replicated."""
    return list(
        PriceList(tx, reader.node.context, seller.node.context.member_id).list_discounts(reader.node.context.member_id)
    )


def _has_invoice(shop: RunningNode, thread_id: bytes) -> bool:
    """Return whether the guest's node has received the invoice for an order."""

    def count_invoices(tx: Transaction) -> int:
        return len(order_operations.load_order(tx, thread_id).invoices)

    return shop.node.context.database.read(count_invoices) > 0


async def test_consolidated_order_waits_for_offline_shop(browser: Browser, shipping_network: ShopNetwork) -> None:
    await shipping_network.stop(2)  # the corner shop
    context = await browser.new_context(java_script_enabled=False, viewport=PHONE)
    page = await context.new_page()
    await open_filled_cart(page, shipping_network)
    await page.get_by_label("Town or postal code").fill("47.01, 8.3")
    await page.get_by_role("button", name="Update cart").last.click()
    await page.get_by_label("separate deliveries").check()
    await page.get_by_role("button", name="Check out").click()
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.get_by_label("Phone").fill("041 000 00 00")
    await page.get_by_label("Street address").first.fill("Mill Lane 9")
    await page.get_by_label("Postal code").first.fill("6000")
    await page.get_by_label("City").first.fill("Lower Valley")
    await page.get_by_label("Country").first.select_option("CH")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Your 4 orders")
    await expect(page.locator(".order").get_by_text("accepted", exact=True)).to_have_count(2)
    await expect(page.get_by_text("will confirm later")).to_be_visible()
    await expect(
        page.get_by_text("This order will be placed automatically once all other sellers have confirmed.")
    ).to_be_visible()

    await shipping_network.start(2)
    await refresh_until_shown(page, re.compile("^accepted$"), 4)
    hardware = shipping_network.nodes[1]
    (order_row,) = (await hardware.perform(rpc(ListOrders)))["orders"]
    fields = {"status": "ready", "lines": [[0, 1]]}
    await hardware.perform(rpc(SubmitOrderAction), order=order_row["id"], action="shipment", data=fields)
    await refresh_until_shown(page, re.compile("Shipment 1: packed for delivery"), 1)
    await expect(page.locator(".order").get_by_text("accepted", exact=True)).to_have_count(3)
    await expect(
        page.locator(".order").get_by_text("partly fulfilled", exact=True)
    ).to_be_visible()  # one of the two boxes
    await context.close()


async def test_cart_and_order_pages_are_accessible(page: Page, shops: list[RunningNode]) -> None:
    await fill_cart(page, shops[0])
    await expect(page.locator("#cart .badge")).to_have_text("3")
    await expand_details(page)
    await check_page(page, "cart")
    quantity = page.get_by_label("Quantity of Peeled tomatoes")
    total = page.locator(".sum")
    total_before = await total.inner_text()
    await quantity.fill("7")
    await quantity.press("Tab")
    await expect(total).not_to_have_text(total_before, use_inner_text=True)
    await expect(page.get_by_role("button", name="Remove Peeled tomatoes")).to_be_focused()
    await page.get_by_role("button", name="Check out").click()
    await expand_details(page)
    await check_page(page, "checkout")
    await page.go_back()
    await check_out(page)
    await expect(page.locator("#cart .badge")).to_be_hidden()
    await expand_details(page)
    await check_page(page, "orders")
    await page.goto(shops[0].url)
    await page.get_by_role("link", name="Your orders").click()
    await check_page(page, "order-history")
    await page.get_by_role("main").get_by_role("link", name="The Mill").first.click()
    await page.get_by_text("Delete my data", exact=True).click()
    await page.get_by_role("button", name="Delete my data now").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Your data has been deleted")
