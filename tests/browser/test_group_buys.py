"""Five members run a group buy of ten products with one short delivery, each in a browser on their own node."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, expect

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.browser.group_buy_steps import reload_until, set_share
from tests.browser.login import log_in
from tests.browser.page_checks import DESKTOP, check_page
from tests.browser.shop_network import ShopNetwork
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop

pytestmark = pytest.mark.timeout(600)
MEMBERS = ("Wholesale", "Corner Shop", "Bakery", "Cafe", "Canteen", "Deli")
PRODUCTS = ("Olive oil", "Rice", "Lentils", "Pasta", "Oats", "Sugar", "Salt", "Tea", "Coffee", "Soap")
"""Sold in cases of ten. A piece of the first costs 1.00, of the second 2.00, and so on."""


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[ShopNetwork]:
    coop = LocalCoop(tmp_path)
    supplier, *buyers = coop.create(*MEMBERS)
    for number, title in enumerate(PRODUCTS, 1):
        listing = {"title": title, "price_minor": 1_000 * number, "currency": "EUR", "tax_bp": 700}
        supplier.run_operation(rpc(AddListing), sku=f"p{number:02}", listing=listing, quantity_milli=9_000)
    supplier.run_operation(rpc(SetShippingMethod), name="Pallet", fee_minor=1_120, currency="EUR")
    for shop in buyers:
        shop.run_operation(
            rpc(SetProfile), profile={"name": shop.context.config.name, "address": "Quay 1", "phone": "041"}
        )
    coop.advance_time(2)
    shops = ShopNetwork(coop)
    await shops.start(*range(len(MEMBERS)))
    yield shops
    await shops.close()


async def test_five_members_buy_ten_products_with_a_short_delivery(browser: Browser, network: ShopNetwork) -> None:
    supplier, organizer, *participants = pages = [await browser.new_page(viewport=DESKTOP) for _ in MEMBERS]
    for page, node in zip(pages, network.nodes, strict=True):
        await log_in(page, node, f"/admin/{'orders' if page is supplier else 'group-buys'}")

    await organizer.get_by_label("Seller").select_option(label="Wholesale")
    await organizer.get_by_role("button", name="Continue").click()
    await reload_until(organizer, organizer.get_by_label("Units per case"), len(PRODUCTS))
    for title in PRODUCTS:
        group = organizer.get_by_role("group", name=title, exact=True)
        await group.get_by_role("checkbox").check()
        await group.get_by_label("Units per case").fill("10")
    await organizer.get_by_label("Title", exact=True).fill("Spring order")
    await check_page(organizer, "group-buy-new")
    await organizer.get_by_role("button", name="Create group buy").click()
    await set_share(organizer, dict.fromkeys(PRODUCTS, 2), "Update share")

    for page in participants:
        await reload_until(page, page.get_by_role("link", name="Spring order"))
        await page.get_by_role("link", name="Spring order").click()
        await set_share(page, dict.fromkeys(PRODUCTS, 2) | {"Olive oil": 4}, "Join group buy")
    bakery = participants[0]
    await set_share(bakery, {"Olive oil": 6}, "Update share")  # fills the second case
    await check_page(bakery, "group-buy-open")
    await reload_until(organizer, organizer.get_by_text("20 claimed"))
    await expect(organizer.get_by_text("10 claimed")).to_have_count(9)
    await organizer.get_by_role("button", name="Close and order now").click()

    # The goods cost 560.00 and the pallet 11.20, which adds 2 %. Two pieces of all but the oil cost 108.00.
    await reload_until(bakery, bakery.get_by_text("Your share: 24 units · €116.28"))
    await reload_until(organizer, organizer.get_by_text("· accepted ·"), 4)
    await reload_until(supplier, supplier.locator("main tbody a[href^='/admin/orders/']").first)
    await supplier.locator("main tbody a[href^='/admin/orders/']").first.click()
    await expect(supplier.get_by_text("€571.20").first).to_be_visible()
    await supplier.get_by_text("Cancel unfulfilled items").click()
    for line in range(len(PRODUCTS)):
        await supplier.locator(f"#cancel{line}").fill("0" if line else "1")
    await supplier.get_by_role("button", name="Cancel items").click()
    await supplier.get_by_role("button", name="Mark as shipped", exact=True).click()

    # One case of oil is missing, so everyone gets half. Nobody's part of the shipping rises.
    await reload_until(bakery, bakery.get_by_text("Your share: 21 units"))
    await reload_until(bakery, bakery.get_by_text("10 supplied"))
    await expect(bakery.get_by_role("row", name="Olive oil")).to_contain_text("3 of 6")
    for page in participants[1:]:  # 110.00 and 2.24 of the shipping, which is rounded per product
        await reload_until(page, page.get_by_text(re.compile(r"Your share: 20 units · €112\.2[0-4]")))
    await organizer.reload()
    await expect(organizer.get_by_role("row", name="Olive oil")).to_contain_text("1 of 2")
    await check_page(organizer, "group-buy-divided")

    await organizer.get_by_role("link", name="Bakery").click()
    await organizer.get_by_role("button", name="Ready for pickup").click()
    await bakery.get_by_role("link", name="Your share").click()
    await expect(bakery.get_by_text("the group buy was divided again")).to_be_visible()
    await reload_until(bakery, bakery.get_by_role("button", name="Mark all as received"))
    await bakery.get_by_role("button", name="Mark all as received").click()
    await organizer.goto(f"{network.nodes[1].url}/admin/group-buys/view?group_buy=spring")
    await reload_until(organizer, organizer.get_by_text("Bakery · received"))
