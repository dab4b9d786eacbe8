"""Goal rooms in a browser, from opening a room to reaching its goal."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, expect

from coopnode.common.permissions import Role
from tests.browser.page_checks import PHONE, check_page, expand_details
from tests.e2e.shop_process import ShopProcess, start_all
from tests.modules.goal_rooms.room_environment import RoomEnvironment, create_environment
from tests.support.admin_session import log_in_as
from tests.support.served_members import serve_member


@pytest.fixture
def room_coop(tmp_path: Path) -> Iterator[RoomEnvironment]:
    scenario = create_environment(tmp_path, "bakery", "solar")
    yield scenario
    scenario.net.close()


async def test_guest_opens_and_closes_a_goal(browser: Browser, room_coop: RoomEnvironment) -> None:
    context = await browser.new_context(viewport=PHONE)
    page = await context.new_page()
    async with serve_member(room_coop.net, "bakery") as shop:
        await page.goto(shop.url)
        await page.get_by_role("link", name="start with your goal").click()
        await page.get_by_label("What is the problem?").fill(
            "My shop is cold in winter, and heating it costs too much."
        )
        await page.get_by_label("What do you want to achieve?").fill("20 degrees in winter for half the money")
        await page.get_by_label("solar").check()
        await page.get_by_label("Your name").fill("Gil")
        await check_page(page, "goal-begin")
        await page.get_by_role("button", name="Send request").click()
        await expect(page.get_by_text("Bookmark this page", exact=True)).to_be_visible()
        await check_page(page, "goal-guest")
        await page.get_by_text("Record the outcome", exact=True).click()
        await page.get_by_label("Partly").check()
        await page.get_by_label("Explain the outcome").fill("Winter was mild.")
        await page.get_by_role("button", name="Close goal").click()
        await expect(page.get_by_text("Goal partly achieved")).to_be_visible()
        await check_page(page, "goal-closed")
        await submit(
            page, "Propose a next goal", "Propose and approve", {"What do you want to achieve?": "Cool summers"}
        )
        await expect(page.get_by_role("heading", name="Earlier goals")).to_be_visible()
        await check_page(page, "goal-next")
    await context.close()


@pytest.fixture
def seller_node(tmp_path: Path) -> Iterator[ShopProcess]:
    """A running node whose member sells software for 11,900 EUR."""
    shop = ShopProcess.create(tmp_path, "tools")
    try:
        start_all([shop])
        shop.rpc("coop.create", name="Growers")
        listing = {"title": "Sales software one year", "price_minor": 1_190_000, "currency": "EUR", "tax_bp": 1_900}
        shop.rpc("stock.add", sku="crm", listing=listing | {"tax_included": True}, quantity_milli=100_000)
        yield shop
    finally:
        shop.kill()


async def open_tab(page: Page, name: str) -> None:
    await page.get_by_role("navigation", name="Room sections").get_by_role("link", name=name).click()


async def submit(page: Page, summary: str, button: str, fields: dict[str, str]) -> None:
    """Open the form with this heading, fill in its fields by label and submit it."""
    details = page.locator(
        "details", has=page.locator(f"> summary:text-is('{summary}'), > summary > h2:text-is('{summary}')")
    )
    if await details.get_attribute("open") is None:
        await details.locator("> summary").click()
    for label, value in fields.items():
        field = details.get_by_label(label, exact=True).first
        is_select = await field.evaluate("element => element.tagName") == "SELECT"
        await (field.select_option(label=value) if is_select else field.fill(value))
    await details.get_by_role("button", name=button, exact=True).click()


async def follow_private_link(browser: Browser, page: Page) -> Page:
    """Open the private link that a page shows on another person's phone."""
    guest = await (await browser.new_context(viewport=PHONE)).new_page()
    await guest.goto(await page.locator("#link pre").inner_text())
    return guest


async def invite(browser: Browser, page: Page, name: str, role: str) -> Page:
    await open_tab(page, "Participants")
    await submit(page, "Invite participant", "Invite", {"Name": name, "Role": role})
    return await follow_private_link(browser, page)


async def check_tab(page: Page, name: str) -> None:
    await expand_details(page)
    await check_page(page, f"room-{name}")


@pytest.mark.timeout(280)
async def test_prospect_grows_revenue_by_19_million(browser: Browser, page: Page, seller_node: ShopProcess) -> None:
    today = datetime.now(UTC)
    seller = page
    await seller.goto(seller_node.rpc("login")["urls"][0])
    await seller.get_by_role("button", name="Log in on this browser").click()
    await seller.goto(f"{seller_node.url}/admin/rooms")
    await check_tab(seller, "list")
    goal = {
        "What do you want to achieve?": "Grow revenue by 19 million in three years",
        "Metric": "Revenue",
        "Unit": "EUR",
    }
    goal |= {"Baseline": "31M", "Target": "50M", "Target date": f"{today + timedelta(days=3 * 365):%Y-%m-%d}"}
    await submit(
        seller,
        "New room for a customer",
        "Open room",
        {"Title": "Growth plan", "Customer's name": "Bakery chain"} | goal,
    )
    prospect = await follow_private_link(browser, seller)
    await expect(prospect.get_by_text("Revenue: 31,000,000 → 50,000,000 EUR")).to_be_visible()
    await prospect.get_by_role("button", name="Approve", exact=True).click()
    await expect(prospect.get_by_text("Approved by tools, Bakery chain")).to_be_visible()

    partner = await invite(browser, seller, "Delivery partner", "partner")
    for author, name, table in (
        (seller, "Software alone", "Revenue = 32M | 33M | 34M"),
        # Sales peak at a price of 25, between the estimates: 25 × 1M = 25M.
        (partner, "With delivery", "price = 15 | 20 | 40\norders = 2M - 40k * price\nRevenue = 31M + price * orders"),
    ):
        await open_tab(author, "Scenarios")
        await submit(author, "Add scenario", "Save", {"Scenario name": name, "Estimates (one per line)": table})
    await open_tab(prospect, "Scenarios")
    await expect(prospect.get_by_text("does not reach the goal")).to_be_visible()
    await expect(prospect.get_by_text("probably reaches the goal")).to_be_visible()
    await expect(prospect.get_by_role("row", name="Revenue 55,000,000")).to_contain_text("47,000,000 … 56,000,000")
    await prospect.get_by_role("button", name="Select scenario With delivery").click()
    await check_tab(prospect, "scenarios")

    await open_tab(partner, "Messages and files")
    await partner.get_by_label("File", exact=True).set_input_files(
        {"name": "routes.csv", "mimeType": "text/csv", "buffer": b"north,12"}
    )
    await partner.get_by_role("button", name="Attach file").click()
    await open_tab(prospect, "Messages and files")
    async with prospect.expect_download() as download:
        await prospect.get_by_role("link", name="routes.csv").click()
    assert (await (await download.value).path()).read_bytes() == b"north,12"
    await check_tab(prospect, "messages")

    await open_tab(seller, "Offers")
    await check_tab(seller, "new-offer")
    await submit(seller, "Make an offer", "Send offer", {"Product or service": "crm", "Unit price": "9k EUR"})
    await open_tab(prospect, "Offers")
    await check_tab(prospect, "offers")
    await submit(prospect, "Accept offer", "Order with obligation to pay", {"Your email": "buyer@example.org"})
    await prospect.get_by_role("link", name="View order").click()
    await expect(prospect.get_by_text("accepted", exact=True)).to_be_visible(timeout=30_000)
    await expect(prospect.get_by_role("main")).to_contain_text("€9,000.00")
    await expect(prospect.get_by_role("main")).not_to_contain_text("11,900")
    await prospect.go_back()

    after_sales = await invite(browser, seller, "Customer success", "colleague")
    await check_tab(seller, "people")
    await open_tab(seller, "Plan")
    await submit(seller, "Add commitment", "Save", {"Commitment": "A review every quarter"})
    await submit(
        seller,
        "Hand over to after-sales",
        "Hand over",
        {"Colleague": "Customer success", "Note": "They bake at night."},
    )
    await after_sales.reload()
    for text in ("Grow revenue by 19 million", "50,000,000", "A review every quarter"):
        await expect(after_sales.locator(".handover")).to_contain_text(text)
    await after_sales.get_by_role("button", name="Acknowledge hand-over").click()
    await open_tab(prospect, "Plan")
    await expect(prospect.get_by_text("Acknowledged", exact=True)).to_be_visible()
    await expect(prospect.locator("#commitments")).to_contain_text("Customer success")
    await check_tab(prospect, "plan")

    for days_ago, value in ((60, "36M"), (30, "43,5M"), (0, "50.2M")):
        await expect(after_sales.get_by_text("Target reached")).to_have_count(0)
        day = f"{today - timedelta(days=days_ago):%Y-%m-%d}"
        await submit(after_sales, "Add reading", "Save", {"Measured value": value, "Date (leave blank for today)": day})
    await open_tab(prospect, "Overview")
    await expect(prospect.get_by_text("Target reached")).to_be_visible()
    await check_tab(prospect, "overview")
    await prospect.get_by_label("Yes", exact=True).check()
    await prospect.get_by_label("Explain the outcome").fill("Revenue is up by 19.2 million.")
    await prospect.get_by_role("button", name="Close goal").click()
    await open_tab(seller, "Overview")
    await expect(seller.get_by_role("heading", name="Goal achieved")).to_be_visible()


async def test_manager_takes_over_and_offers(browser: Browser, room_coop: RoomEnvironment) -> None:
    room = room_coop.open_room("bakery", "solar", goal={"goal": "Save energy"})
    room_coop.perform("solar", room, "agree")
    async with serve_member(room_coop.net, "solar") as shop, await browser.new_context() as context:
        name, _, value = (await log_in_as(shop, Role.MANAGER)).cookie.partition("=")
        await context.add_cookies([{"name": name, "value": value, "url": shop.url}])
        page = await context.new_page()
        await page.goto(f"{shop.url}/admin/rooms/{room}?tab=plan")
        await page.locator("#handover").get_by_text("Hand over to after-sales").click()
        await page.get_by_label("Colleague").select_option("a-manager")
        await page.get_by_role("button", name="Hand over").click()
        await open_tab(page, "Overview")
        await page.get_by_role("button", name="Acknowledge hand-over").click()
        await open_tab(page, "Offers")
        await submit(
            page,
            "Make an offer",
            "Send offer",
            {"Product or service": "Care", "Unit price": "90 EUR", "Days to pay": "30"},
        )
        await expect(page.get_by_role("heading", name="Offer from a-manager")).to_be_visible()
        await expect(page.get_by_text("Payment terms: Invoice, due in 30 days")).to_be_visible()
        await expand_details(page)
        await check_page(page, "goal-staff-offer")
