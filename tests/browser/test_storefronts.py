"""A storefront from creation to commission, with three real nodes, two sellers and a guest."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path

import pytest
from playwright.async_api import Browser, BrowserContext, Page, expect

from coopnode.modules.storefronts.rpc_schemas import GrantLicense, ListCommissions
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.users import admin_sessions
from tests.browser.page_checks import PHONE, check_page
from tests.browser.shop_network import ShopNetwork
from tests.modules.storefronts.storefront_environment import create_environment
from tests.support.admin_session import log_in_admin
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.served_members import serve_member
from tests.support.web_harness import RunningNode


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[ShopNetwork]:
    coop = create_default_coop(tmp_path)
    shop_network = ShopNetwork(coop)
    await shop_network.start(0, 1, 2)
    yield shop_network
    await shop_network.close()


async def open_admin_page(context: BrowserContext, shop: RunningNode) -> Page:
    """Return a new page that is logged in to a node."""
    page = await context.new_page()
    await page.goto(
        f"{shop.url}/login/{await shop.node.write(admin_sessions.create_login_token, shop.node.context.env)}"
    )
    await page.get_by_role("button", name="Log in").click()
    return page


async def reload_until_shown(page: Page, url: str, text: str) -> None:
    """Reload a page until *text*, which depends on another node, appears."""
    await page.goto(url)
    async with asyncio.timeout(60):
        while not await page.get_by_text(text).count():
            await page.wait_for_timeout(250)
            await page.goto(url)


async def test_guest_buys_licensed_products_from_two_sellers(browser: Browser, network: ShopNetwork) -> None:
    mill, hardware, corner = network.nodes
    ids = [node.node.context.member_id.hex() for node in network.nodes]
    context = await browser.new_context(viewport=PHONE)
    curator = await open_admin_page(context, corner)
    seller = await open_admin_page(context, mill)

    # The hardware store licenses all members; the mill grants a license on request.
    await hardware.perform(rpc(GrantLicense), commission_bp=2_000)
    await curator.goto(f"{corner.url}/admin/storefronts")
    await curator.get_by_label("Storefront name").fill("Good things")
    await curator.get_by_role("button", name="Create storefront").click()
    await curator.goto(f"{corner.url}/admin/storefronts/items?member={ids[0]}&sku=w1")
    await curator.get_by_role("button", name="Request license").click()
    await reload_until_shown(seller, f"{mill.url}/admin", "Requests to list your products")
    await seller.get_by_role("link", name="Requests to list your products").click()
    await seller.get_by_role("textbox", name="Commission (%)").fill("10")
    await seller.get_by_role("button", name="Grant license").first.click()
    for member, sku, expected in ((ids[0], "w1", "You earn 10 %"), (ids[1], "soap", "You earn 20 %")):
        await reload_until_shown(curator, f"{corner.url}/admin/storefronts/items?member={member}&sku={sku}", expected)
        await curator.get_by_role("button", name="Add to storefront").click()
        await expect(curator.get_by_text("Added to your storefront.")).to_be_visible()

    await curator.get_by_text("Edit section").click()
    guide = f"## Step one\n\n- Mix flour and water\n\n{mill.url}/listing/{ids[0]}/w1\n\nSee https://blog.example/more"
    await curator.get_by_role("textbox", name="Description").fill(guide)
    await curator.get_by_role("button", name="Save").click()
    await expect(curator).to_have_url(f"{corner.url}/admin/storefronts/good-things?done=saved")
    await check_page(curator, "storefront-admin")

    # A guest buys both products in one checkout.
    guest = await (await browser.new_context(viewport=PHONE)).new_page()
    for title in ("Wheat flour, 1 kg", "Soft soap, 1 l"):
        await guest.goto(f"{corner.url}/shop/good-things")
        await guest.get_by_role("button", name=f"Add to cart {title}").click()
    await check_page(guest, "storefront-added")
    await guest.goto(f"{corner.url}/shop/good-things")
    await check_page(guest, "storefront")
    await guest.goto(f"{corner.url}/cart/checkout")
    await guest.get_by_label("Name").fill("Gil Guest")
    await guest.get_by_role("button", name="Order with obligation to pay").click()
    await expect(guest.locator(".order").get_by_text("accepted", exact=True)).to_have_count(2)

    # Each seller owes the commission that the storefront expects.
    rows = (await corner.perform(rpc(ListCommissions)))["earned"]
    assert sorted((row["member_name"], row["pending"]["minor"] > 0) for row in rows) == [
        ("Bolts and More", True),
        ("The Mill", True),
    ]
    for node, earned in zip((mill, hardware), sorted(rows, key=lambda row: ids.index(row["member"])), strict=True):
        (owed,) = (await node.perform(rpc(ListCommissions)))["owed"]
        assert owed["pending"] == earned["pending"]
        (order,) = (await node.perform(rpc(ListOrders), side="seller"))["orders"]
        assert order["status"] == "accepted"
    await context.close()


async def test_keeper_disputes_an_unconfirmed_order(browser: Browser, tmp_path: Path) -> None:
    env = create_environment(tmp_path)
    with closing(env.net):
        env.grant_license()
        for _ in range(2):
            env.place_order("cleo")
        async with serve_member(env.net, "bert") as shop, await browser.new_context() as context:
            name, value = (await log_in_admin(shop)).cookie.split("=", 1)
            await context.add_cookies([{"name": name, "value": value, "url": shop.url}])
            page = await context.new_page()
            await page.goto(f"{shop.url}/admin/storefronts")
            await page.get_by_label("Reason").first.fill("Paid in cash")
            await page.get_by_role("button", name="Send dispute").first.click()
            await expect(page.get_by_text("Disputed Paid in cash")).to_be_visible()
            await check_page(page, "commission-dispute")
            await page.get_by_role("button", name="Withdraw").click()
            await expect(page.get_by_role("button", name="Send dispute")).to_have_count(2)
