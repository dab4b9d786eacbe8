"""A seller checks and confirms a price list with a new layout."""

from __future__ import annotations

from pathlib import Path

from playwright.async_api import Page, expect

from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.modules.trade_accounts.contract_shop import shop
from tests.support.spreadsheets import edit_ods, write_ods
from tests.support.web_harness import RunningNode

__all__ = ["shop"]


async def test_corrections_are_kept_and_reused(page: Page, shop: RunningNode, tmp_path: Path) -> None:
    async def upload(price: str) -> None:
        file = tmp_path / "list.csv"
        file.write_text(f"Ab Hof\nName;Einheit;VK 1;VK 2\nMehl;500 g;{price} ab Hof;0,20\nSaft;5 l;9,5O ab Hof;4\n")
        await page.get_by_label("Product file").set_input_files(file)
        await page.get_by_role("button", name="Import", exact=True).click()

    await log_in(page, shop, "/admin/stock/import")
    await upload("0,45")
    await page.get_by_role("combobox", name="VK 1", exact=True).select_option("price")
    await page.get_by_label("Currency", exact=True).select_option("CHF")
    await expect(page.get_by_text("Refused: 2")).to_be_visible()
    await check_page(page, "import-review")
    old_text = page.get_by_role("textbox", name="Replace", exact=True).first
    await expect(old_text).to_be_empty()
    await old_text.fill("ab hof")
    await old_text.press("Enter")
    await expect(page.get_by_text("0.45 CHF for 500 g")).to_be_visible()
    await page.reload()
    await page.get_by_role("textbox", name="VK 1 4").fill("9,50")
    await page.get_by_role("button", name="Import", exact=True).first.click()
    await expect(page.get_by_text("2 products imported")).to_be_visible()
    await upload("0,49")
    await expect(page.get_by_text("0.49 CHF for 500 g")).to_be_visible()
    await expect(page.get_by_text("9.50 CHF for 5 l")).to_be_visible()


async def test_groups_are_corrected_whole(page: Page, shop: RunningNode, tmp_path: Path) -> None:
    file = tmp_path / "list.csv"
    file.write_text("Item code,Name,Price\nH,Tools,\nA,Saw,5K\nB,Axe,2 mil\n")
    await log_in(page, shop, "/admin/stock/import")
    await page.get_by_label("Product file").set_input_files(file)
    await page.get_by_role("button", name="Import", exact=True).click()
    await page.get_by_label("5K →").fill("5000")
    await page.get_by_label("2 mil →").fill("2000")
    await page.get_by_role("button", name="Replace these values").click()
    await expect(page.get_by_text("Ready: 3")).to_be_visible()
    await page.get_by_role("button", name="Skip these rows").click()
    await expect(page.get_by_text("Ready: 2")).to_be_visible()


async def test_hidden_row_is_included_and_told_apart(page: Page, shop: RunningNode, tmp_path: Path) -> None:
    rows: list[tuple[str | float, ...]] = [
        ("Name", "Price", "Glaze", "Use"),
        ("Tile", 2, "red", "wall"),
        ("Tile", 3, "blue", "floor"),
    ]
    file = write_ods(tmp_path / "list.ods", rows)
    edit_ods(file, "<table:table-row>", '<table:table-row table:visibility="collapse">')
    await log_in(page, shop, "/admin/stock/import")
    await page.get_by_label("Product file").set_input_files(file)
    await page.get_by_role("button", name="Import", exact=True).click()
    await expect(page.get_by_text("Hidden rows left out: 1")).to_be_visible()
    await page.get_by_role("button", name="Include them").click()
    table = page.get_by_role("region", name="In your file")
    for name in ("Glaze", "Use"):
        await table.get_by_role("checkbox", name=name).check()
    await table.get_by_role("button", name="Join columns").click()
    await expect(table.get_by_text("Tile, blue, floor").first).to_be_visible()


async def test_unchecked_rows_are_announced_and_can_stop_the_import(
    page: Page, shop: RunningNode, tmp_path: Path
) -> None:
    file = tmp_path / "list.csv"
    file.write_text("Name,Price\n" + "".join(f"Tea {number},2\n" for number in range(1_040)) + "Jam,0\n")
    await log_in(page, shop, "/admin/stock/import")
    await page.route(lambda url: "import?grid_page" in url, lambda route: route.fulfill(body=""))  # the full check
    await page.get_by_label("Product file").set_input_files(file)
    await page.get_by_role("button", name="Import", exact=True).click()
    await expect(page.get_by_text("Only the first 1,020 rows so far")).to_be_visible()
    await page.get_by_role("button", name="Import if the remaining rows are fine").click()
    await expect(page.get_by_role("button", name="Import anyway")).to_be_visible()
