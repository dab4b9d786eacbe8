"""End-to-end tests of the shop and admin pages, including accessibility."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, expect

from coopnode.common.i18n import LANGUAGES
from coopnode.modules.feeds.rpc_schemas import AddFeed
from coopnode.modules.feeds.run_log import FeedTrigger
from coopnode.modules.feeds.service import get_scheduler
from coopnode.modules.storefronts.rpc_schemas import SetStorefront
from coopnode.node.governance.ballot_status import get_ballot_status
from coopnode.node.governance.rpc_schemas import CreateProposal
from tests.browser.login import log_in
from tests.browser.page_checks import PHONE, check_page
from tests.browser.sample_shop import coop, peer_node, shop
from tests.shop.invoices.invoiced_orders import apply_order_action, create_order, latest_document_number
from tests.support.rpc import rpc
from tests.support.served_members import wait_until_poll_opens
from tests.support.web_harness import RunningNode, wait_until

__all__ = ["coop", "peer_node", "shop"]


MAX_PAGE_BYTES = 100_000
"""Maximum uncompressed size of a page with all its resources."""
MAX_ADMIN_PAGE_BYTES = 150_000
"""Admin pages have a second stylesheet and a sidebar, and their lists have a form in each row."""


LOADED_RESOURCES_JS = """['navigation', 'resource'].flatMap((kind) => performance.getEntriesByType(kind))
    .map((one) => [one.name, one.decodedBodySize])"""


async def add_feed(shop: RunningNode, file: Path) -> None:
    """Add a feed that has run once and now awaits review."""
    await shop.perform(rpc(AddFeed), name="till", source=str(file))
    for count in (9, 1):
        rows = "".join(f"n{index},Nail {index},0.10\n" for index in range(count))
        await asyncio.to_thread(file.write_text, f"sku,title,price\n{rows}", "utf-8")
        await get_scheduler(shop.node).run("till", FeedTrigger.MANUAL)


async def test_buyer_searches_compares_and_verifies(page: Page, shop: RunningNode) -> None:
    requested_urls: list[str] = []
    page.on("request", lambda request: requested_urls.append(request.url))
    await page.goto(shop.url)
    await page.get_by_role("searchbox").fill("led lamp")
    await page.keyboard.press("Enter")
    await page.get_by_role("link", name=re.compile("LED")).first.click()
    # The offer in stock comes first although it costs more.
    await expect(page.locator(".product-info")).to_contain_text("57 in stock")
    await expect(page.get_by_role("region", name="Other sellers")).to_contain_text("sold out")
    await page.get_by_role("heading", name="About the seller").click()
    await expect(page.get_by_text("+41 41 000 00 00")).to_be_visible()
    await page.get_by_text("Verified", exact=True).click()
    await page.get_by_role("link", name="Verify this listing").click()
    await expect(page.locator("#verdict")).to_contain_text("confirm the co-op ID")
    assert {url.split("/", 3)[2] for url in requested_urls if not url.startswith("data:")} == {shop.url.split("//")[1]}


async def test_search_filters_work_without_javascript(browser: Browser, shop: RunningNode) -> None:
    context = await browser.new_context(java_script_enabled=False, viewport=PHONE)
    page = await context.new_page()
    await page.goto(f"{shop.url}/?q=cable")
    await page.get_by_role("button", name="Filter").click()
    await page.get_by_role("link", name=re.compile("up to|€")).first.click()
    heading = page.get_by_role("heading", level=1)
    await expect(heading).not_to_have_text("24 results for “cable”")
    await page.get_by_role("list", name="Active filters (select one to remove it)").get_by_role("link").click()
    await expect(heading).to_have_text("24 results for “cable”")
    await page.get_by_role("link", name="Next →").click()
    await expect(page.get_by_role("main").get_by_role("heading", level=2)).to_have_count(4)
    await context.close()


@pytest.mark.parametrize("scripted", [True, False])
async def test_stock_change_is_visible_on_other_nodes(
    browser: Browser, shop: RunningNode, peer_node: RunningNode, scripted: bool
) -> None:
    context = await browser.new_context(java_script_enabled=scripted)
    page = await context.new_page()
    await log_in(page, shop)
    await page.get_by_role("link", name="in your shop").click()
    await page.get_by_role("searchbox", name="Search your products").fill("lamp")
    await page.keyboard.press("Enter")
    field = page.get_by_label("Stock quantity of LED lamp E27, 4 W")
    await expect(field).to_have_value("57")
    await field.fill("3")
    await field.press("Enter")
    await expect(page.get_by_role("status").first).to_contain_text("Saved.")
    me = shop.node.context.member_id.hex()
    await page.goto(f"{peer_node.url}/listing/{me}/lamp")
    async with asyncio.timeout(60):
        while not await page.get_by_text("3 in stock").count():
            await asyncio.sleep(0.5)
            await page.reload()
    await expect(page.get_by_text("3 in stock")).to_be_visible()
    await context.close()


async def test_member_proposes_and_votes(page: Page, shop: RunningNode, peer_node: RunningNode) -> None:
    await log_in(page, shop)
    await page.get_by_role("link", name="Co-op", exact=True).click()
    await page.get_by_role("link", name="New proposal").click()
    await page.get_by_label("Title").fill("A stand at the fair?")
    await page.get_by_role("button", name="Submit proposal").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("A stand at the fair?")
    await expect(page.get_by_text("Proposal submitted. It is now visible to the other members.")).to_be_visible()

    poll = await shop.perform(rpc(CreateProposal), title="A van?", window_ms=3_600_000)
    await wait_until_poll_opens(shop, f"/votes/{poll['id']}")
    await page.get_by_role("link", name="Dashboard").click()
    await page.get_by_role("link", name="Vote on “A van?”").click()
    await page.get_by_label("Yes").check()
    await page.get_by_label("Reason (optional)").fill("We need one")
    await page.keyboard.press("Enter")
    await expect(page.get_by_text("We need one")).to_be_visible()
    context = shop.node.context
    poll_id = bytes.fromhex(poll["id"])
    await wait_until(lambda: context.database.read(get_ballot_status, context, poll_id).stage == "delivered")
    await page.reload()
    await expect(page.get_by_text("Your ballot has been received.")).to_be_visible()


async def all_page_paths(shop: RunningNode) -> dict[str, str]:
    """Return one path for each kind of page, keyed by screenshot name."""
    me = shop.node.context.member_id.hex()
    poll = await shop.perform(
        rpc(CreateProposal),
        title="Where to meet?",
        options=["Mill", "Shop"],
        method="ranked",
        window_ms=3_600_000,
    )
    await wait_until_poll_opens(shop, f"/votes/{poll['id']}")
    front = await shop.perform(rpc(SetStorefront), name="Anna's Corner", text="Light for every room.")
    response = await shop.get("/?q=lamp")
    product = re.search("/product/[0-9]+", response.text)
    assert product is not None
    order = await create_order(shop)
    await apply_order_action(shop, order, "invoice", lines=[[0, 6]])
    invoice = await latest_document_number(shop, order, "invoice")
    fields = {"member": me, "sku": "lamp", "category": "unsafe", "explanation": "It gets hot.", "good_faith": "1"}
    report = await shop.request("POST", "/report", data=fields)
    return {
        "front": "/",
        "market": "/market",
        "search": "/?q=cable&explain=1",
        "near": "/?q=lamp&near=47.03,8.3&sort=distance",
        "nothing": "/?q=xyzzyx",
        "shop": f"/shop/{front['key']}",
        "product": product[0],
        "listing": f"/listing/{me}/lamp",
        "members": "/members",
        "member": f"/members/{me}",
        "list": "/list",
        "wanted": "/rfqs",
        "votes": "/votes",
        "vote": f"/votes/{poll['id']}",
        "about": "/about",
        "policy": "/policy",
        "value": "/policy/fee_bp",
        "minutes": "/minutes",
        "minute": "/minutes/0",
        "failure": "/nowhere",
        "own": "/admin",
        "own-stock": "/admin/stock",
        "own-article": "/admin/stock/product?sku=lamp",
        "own-import": "/admin/stock/import",
        "own-feeds": "/admin/feeds",
        "own-feed": "/admin/feeds/till",
        "own-pages": "/admin/pages",
        "own-sales": "/admin/sales",
        "own-profile": "/admin/profile",
        "own-shops": "/admin/storefronts",
        "own-shop": f"/admin/storefronts/{front['key']}",
        "own-goods": f"/admin/storefronts/items?member={me}&sku=lamp",
        "own-delivery": "/admin/shipping",
        "admin-delivery-days": "/admin/delivery-days",
        "admin-bills": "/admin/bills",
        "admin-books": "/admin/books?first=2020-01-01&last=2099-12-31",
        "admin-pickup-place": "/admin/shipping/place",
        "admin-pickup-routes": "/admin/pickup-routes",
        "admin-branding": "/admin/branding",
        "admin-brands": "/admin/brands",
        "admin-membership": "/admin/membership",
        "admin-continue": "/admin/continue",
        "admin-keys": "/admin/keys",
        "admin-recover": "/admin/recover",
        "admin-peers": "/admin/peers",
        "own-taxes": "/admin/taxes",
        "own-places": "/admin/places",
        "admin-guests": "/admin/guests",
        "new-report": f"/report?member={me}&sku=lamp",
        "report": report.headers["Location"],
        "admin-moderation": "/admin/moderation",
        "admin-moderation-form": "/admin/moderation/new",
        "admin-moderation-log": "/admin/moderation/log",
        "admin-tokens": "/admin/tokens",
        "admin-settings-overview": "/admin/settings",
        "admin-features": "/admin/features",
        "admin-jobs": "/admin/jobs",
        "admin-webhooks": "/admin/webhooks",
        "own-discounts": "/admin/discounts",
        "admin-price-lists": "/admin/price-lists",
        "admin-food-hubs": "/admin/food-hubs",
        "admin-campaigns": "/admin/campaigns",
        "admin-partners": "/admin/partners",
        "quick-order": "/quick-order",
        **{f"admin-{name}": f"/admin/ownership/{name}" for name in ("shares", "rebates", "report")},
        "own-treasury": "/admin/treasury",
        "own-statement": "/admin/treasury/statement",
        "own-pools": "/admin/group-buys",
        "own-orders": "/admin/orders",
        "own-order": f"/admin/orders/{order}",
        "admin-order-edit": f"/admin/orders/{order}/edit",
        "own-pick": "/admin/orders/pick-list",
        "own-replies": "/admin/orders/replies",
        "admin-invoice-settings": "/admin/invoice-settings",
        "order-exemption": f"/admin/orders/{order}/exemption",
        "invoice-form": f"/admin/orders/{order}/new-invoice",
        "invoice": f"/admin/orders/{order}/invoice/{invoice}",
        "own-lists": "/admin/shopping-lists",
        "admin-invitations": "/admin/invitations",
        "admin-legal": "/admin/legal",
        "admin-address": "/admin/settings/address",
        "admin-backups": "/admin/settings/backups",
        "imprint": "/imprint",
        "own-health": "/admin/health",
        "own-account": "/admin/account",
        "own-users": "/admin/users",
        "own-audit-log": "/admin/audit-log",
        "own-propose": "/admin/propose",
        "own-propose-election": "/admin/propose?kind=elect",
        "login": "/login/00",
    }


@pytest.mark.timeout(600)
@pytest.mark.parametrize("is_admin", [False, True], ids=["shop", "admin"])
async def test_every_page_is_small_accessible_and_self_contained(
    page: Page, shop: RunningNode, peer_node: RunningNode, tmp_path: Path, is_admin: bool
) -> None:
    await page.set_viewport_size(PHONE)  # where each check starts
    await log_in(page, shop)
    await add_feed(shop, tmp_path / "stock.csv")
    failures = {}
    for name, path in (await all_page_paths(shop)).items():
        if path.startswith("/admin") != is_admin:
            continue
        await page.goto(shop.url + path)
        loaded = await page.evaluate(LOADED_RESOURCES_JS)
        max_bytes = MAX_ADMIN_PAGE_BYTES if is_admin else MAX_PAGE_BYTES
        try:
            assert all(url.startswith(shop.url) for url, _ in loaded)
            assert 0 < sum(weight for _, weight in loaded) < max_bytes
            await check_page(page, name)
        except AssertionError as error:  # the test is slow, so it reports all pages at once
            failures[name] = str(error)
    assert not failures, "\n".join(f"{name}: {text}" for name, text in failures.items())


@pytest.mark.parametrize("scripted", [True, False])
async def test_timestamps_use_the_shops_time_zone(browser: Browser, shop: RunningNode, scripted: bool) -> None:
    shop.node.context.config = replace(shop.node.context.config, time_zone="Asia/Tokyo")
    context = await browser.new_context(java_script_enabled=scripted, timezone_id="Pacific/Kiritimati")
    page = await context.new_page()
    await page.goto(f"{shop.url}/minutes/0")
    moment = page.locator("time").first
    local_time = datetime.fromisoformat(str(await moment.get_attribute("datetime"))) + timedelta(hours=9)
    await expect(moment).to_have_text(re.compile(rf"^{local_time.day} \w+ {local_time:%Y, %H:%M} JST$"))
    await context.close()


async def test_buyer_location_is_sent_only_with_the_search(browser: Browser, shop: RunningNode) -> None:
    await wait_until(lambda: len(shop.node.indexer.locations) == 2)
    context = await browser.new_context(
        geolocation={"latitude": 47.0299999, "longitude": 8.3}, permissions=["geolocation"]
    )
    page = await context.new_page()
    requested_urls: list[str] = []
    page.on("request", lambda request: requested_urls.append(request.url))
    await page.goto(f"{shop.url}/?q=lamp")
    await page.get_by_text("Near me").click()
    assert not any("near=" in url for url in requested_urls), "the location is not sent before the click"
    await page.get_by_role("button", name="Use my location").click()
    await expect(page.get_by_role("link", name="near you ×")).to_be_visible()
    assert "near=47.030%2C+8.300" in page.url
    assert all(url.startswith(shop.url) for url in requested_urls)
    await context.close()


async def test_visitor_switches_language(page: Page, shop: RunningNode) -> None:
    await page.goto(f"{shop.url}/members")
    for language, name in reversed(LANGUAGES.items()):  # English, the default, comes last
        await page.get_by_role("link", name=name).click()
        await expect(page.locator("html")).to_have_attribute("lang", language)
        assert page.url == f"{shop.url}/members"


async def test_check_finds_one_faint_text_among_readable_ones(page: Page) -> None:
    rows = "<p>Bread</p>" * 3 + '<div style="background: #333"><p hidden>Rye</p><p id="faint">Bread</p></div>'
    await page.set_content(f'<html lang="en"><title>Shop</title><main><h1>Shop</h1>{rows}</main>')
    with pytest.raises(AssertionError, match="color-contrast: #faint"):
        await check_page(page, "faint")
