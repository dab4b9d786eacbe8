"""A seller checks and confirms a price list with a new layout."""

from __future__ import annotations

from pathlib import Path

from playwright.async_api import Page, expect

from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.modules.trade_accounts.contract_shop import shop
from tests.support.web_harness import RunningNode

__all__ = ["shop"]


async def test_new_layout_is_confirmed_once(page: Page, shop: RunningNode, tmp_path: Path) -> None:
    file = tmp_path / "list.csv"
    await log_in(page, shop)
    await page.goto(f"{shop.url}/admin/stock/import")
    for price in ("0,45", "0,49"):
        file.write_text(f"Ab Hof\nNr;Name;Menge;Einheit;VK;EK\nK1;Mehl;500;g;{price};0,20\nK2;Saft;5;l;9,50;4\n")
        await page.get_by_label("Product file").set_input_files(file)
        await page.get_by_role("button", name="Import", exact=True).click()
        if price == "0,45":
            await expect(page.get_by_text("0.45 EUR for 500 g")).to_be_visible()
            await check_page(page, "import-review")
            await page.get_by_label("I have checked the warnings").check()
            await page.get_by_role("button", name="Import", exact=True).first.click()
        await expect(page.get_by_text("2 products imported")).to_be_visible()
