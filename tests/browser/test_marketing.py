"""A member starts a campaign and proposes an advertisement, and the poster's QR code leads to the discount."""

from __future__ import annotations

from pathlib import Path
from urllib.parse import urlsplit

from playwright.async_api import Page, expect

from coopnode.common.qr import read_qr_code
from coopnode.shop.treasury.rpc_schemas import RecordJournalEntry
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.shop.treasury.treasury_coop import appoint_treasurer
from tests.support.order_environment import create_environment
from tests.support.photos import make_image
from tests.support.served_members import serve_member


async def fill_promotion(page: Page, title: str, image: Path) -> None:
    await page.get_by_label("Title").fill(title)
    await page.get_by_label("Image").set_input_files(image)
    await page.get_by_label("End date").fill("2027-02-28")


async def test_member_starts_a_campaign_and_proposes_an_advertisement(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    image = tmp_path / "image.png"
    image.write_bytes(make_image())
    async with serve_member(market.net) as shop:
        await log_in(page, shop, "/admin/discounts/codes")
        await page.get_by_role("link", name="joint campaign").click()
        await fill_promotion(page, "Winter baking weeks", image)
        await page.get_by_label("Description").fill("Everything for your oven, from the valley's shops.")
        await page.get_by_role("button", name="Start a campaign").click()
        await page.get_by_label("SKUs").first.fill("flour")
        await page.get_by_label("Percentage off").fill("10")
        await page.get_by_role("button", name="Join campaign").click()
        await expect(page.get_by_role("heading", name="Your results")).to_be_visible()
        await check_page(page, "admin-campaign")

        await page.get_by_role("link", name="Poster").click()
        await expect(page.get_by_role("button", name="Print")).to_be_visible()
        await check_page(page, "campaign-poster")
        assert (await page.pdf(format="Letter")).count(b"/Type /Page\n") == 1
        link = read_qr_code(await page.locator(".poster").screenshot())
        await page.goto(shop.url + urlsplit(link).path)  # The members' public addresses are made up.
        await check_page(page, "campaign")
        await page.get_by_role("button", name="Add to cart").click()
        await expect(page.locator("button.added")).to_be_visible()
        await page.goto(f"{shop.url}/cart")
        await expect(page.locator("main")).to_contain_text("€2.25")

        appoint_treasurer(market.net, "anna")
        await shop.node.execute(RecordJournalEntry("contribution", "500", name="Valley Bank"))
        await page.goto(f"{shop.url}/admin/treasury")
        await page.get_by_role("link", name="Advertising for contributors").click()
        await fill_promotion(page, "Loans for farms", image)
        await page.get_by_label("Link").fill("https://bank.example")
        await page.get_by_role("button", name="Submit proposal").click()
        preview = page.get_by_role("img", name="image of this promotion")
        await expect(preview).not_to_have_js_property("naturalWidth", 0)
        await check_page(page, "promotion-proposal")
        await page.route("**/promotions/*/image", lambda route: route.fulfill(body=""))
        await page.reload()
        await expect(preview).to_have_js_property("naturalWidth", 0)
        await expect(preview).to_be_visible()
        await check_page(page, "promotion-proposal-without-image")
        await page.unroute("**/promotions/*/image")
        await page.goto(f"{shop.url}/admin/advertisements")
        await expect(page.get_by_role("link", name="Loans for farms")).to_be_visible()
        await check_page(page, "admin-advertisements")
    market.net.close()
