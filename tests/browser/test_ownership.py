"""A treasurer divides a rebate and reads the reports, and a seller closes an unpaid order."""

from __future__ import annotations

from pathlib import Path

from playwright.async_api import Page, expect

from coopnode.node.state import own_records
from coopnode.shop.treasury.rpc_schemas import RecordJournalEntry
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.shop.treasury.treasury_coop import appoint_treasurer
from tests.support.order_environment import create_environment
from tests.support.served_members import serve_member


async def test_treasurer_divides_a_rebate(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    market.buy()
    async with serve_member(market.net) as shop:
        appoint_treasurer(market.net, "anna")
        await shop.node.execute(RecordJournalEntry("rebate", "3000", name="Flour Works"))
        await log_in(page, shop, "/admin/treasury")
        await page.get_by_role("link", name="Supplier rebates").click()
        await page.get_by_label("Purchases by member").fill("anna;1000\nbert;6000")
        await page.get_by_label("Total purchases").fill("7000")
        await check_page(page, "rebate-form")
        await page.get_by_role("button", name="Divide rebate").click()
        await expect(page.get_by_role("row", name="bert")).to_contain_text("2,571.43")
        await expect(page.get_by_text("Saved.", exact=True)).to_be_visible()
        for name in ("rebates", "shares", "report"):
            await page.goto(f"{shop.url}/admin/ownership/{name}")
            await check_page(page, f"ownership-{name}")

        await page.goto(f"{shop.url}/admin/orders/2027-00001")
        await page.locator("summary", has_text="Close without a sale").click()
        await page.get_by_role("button", name="Never collected").click()
        await expect(page.locator("main")).to_contain_text("not picked up in time")
    market.net.close()


async def test_treasurer_confirms_the_group_buys_that_are_left_out(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    context = market.net["anna"].context
    fields = {"at_ms": context.env.now_ms(), "currency": "EUR", "purchases": [[context.member_id, 2_400]]}
    rows = [
        ("supplier-purchases", b"round/1", fields | {"supplier": "Flour Works"}),
        ("supplier-purchases", b"share/1", fields | {"supplier": "Flower Works", "total_minor": 2_640}),
    ]
    context.write(own_records.publish_records, context, rows)
    async with serve_member(market.net) as shop:
        appoint_treasurer(market.net, "anna")
        await shop.node.execute(RecordJournalEntry("rebate", "3000", name="Flour Works"))
        await log_in(page, shop, "/admin/ownership/rebates")
        await expect(page.get_by_role("row", name="Flower Works")).to_contain_text("report less than you bought")
        await page.get_by_label("group buys of the year").fill("2027")
        await page.get_by_label("Total purchases").fill("24")
        await page.get_by_role("button", name="Divide rebate").click()
        await expect(page.locator("main")).to_contain_text("without a rebate: Flower Works (2027) 26.40 EUR")
        await check_page(page, "rebate-left-out")
        await page.get_by_label("checked the listed amounts").check()
        await page.get_by_role("button", name="Divide rebate").click()
        await expect(page.get_by_role("row", name="anna")).to_contain_text("3,000.00")
    market.net.close()
