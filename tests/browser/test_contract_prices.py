"""A seller uploads a price list, and a company orders from a spreadsheet."""

from __future__ import annotations

from pathlib import Path

from playwright.async_api import Page, expect

from tests.browser.login import log_in
from tests.browser.page_checks import check_page, expand_details
from tests.modules.trade_accounts.contract_shop import GTIN, shop, sign_in_company
from tests.support.spreadsheets import write_ods
from tests.support.web_harness import RunningNode

__all__ = ["shop"]


async def test_price_list_to_cart(page: Page, shop: RunningNode, tmp_path: Path) -> None:
    company = await sign_in_company(shop)
    await log_in(page, shop, "/admin/price-lists")
    await page.get_by_label("Name", exact=True).fill("Canteens")
    prices: list[tuple[str | float, ...]] = [
        ("SKU", "Net price", "Min quantity", "Valid until", "Customer part number"),
        ("FL-25", 10, 1, "2099-12-31", "K-7"),
        ("FL-25", 9, 10, "", ""),
        ("discontinued", 1, 1, "", ""),
    ]
    await page.get_by_label("CSV file or spreadsheet").set_input_files(write_ods(tmp_path / "prices.ods", prices))
    await page.get_by_role("button", name="Create price list").click()
    await expect(page.get_by_text("The price list has been imported.")).to_be_visible()
    await expand_details(page)
    await check_page(page, "admin-price-list")
    await page.goto(f"{shop.url}/admin/price-lists")
    await check_page(page, "admin-price-lists")

    await page.context.clear_cookies()
    await page.context.add_cookies(
        [{"name": name, "value": value, "url": shop.url} for (name, _), value in company.jar.items()]
    )
    await page.goto(f"{shop.url}/account/company/prices")
    await check_page(page, "company-prices")
    await page.get_by_role("main").get_by_role("link", name="Quick order").click()
    await check_page(page, "quick-order")
    lines: list[tuple[str | float, ...]] = [("K-7", 10), (int(GTIN), 2), ("unknown", 1)]
    await page.get_by_label("Or upload").set_input_files(write_ods(tmp_path / "order.ods", lines))
    await page.get_by_role("button", name="Review order").click()
    await expect(page.get_by_text("No product has this code.")).to_be_visible()
    await check_page(page, "quick-order-review")
    await page.get_by_label(f"Line 2: {GTIN}").select_option(label="bert · €11.00 · Pen (P1)")
    await page.get_by_role("button", name="Add all to cart").click()
    await expect(page.locator(".summary .sum")).to_contain_text("€112.00")
