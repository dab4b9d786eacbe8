"""Stock work and the product chooser on a phone."""

from __future__ import annotations

from playwright.async_api import Page, expect

from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.shop.buyers.account_shop import coop, shop
from tests.support.web_harness import RunningNode

__all__ = ["coop", "shop"]
EGGS = {"title": "Free-range eggs", "price_minor": 300, "currency": "EUR", "gtin": "04006381333931"}


async def test_staff_receive_sell_and_count(page: Page, shop: RunningNode) -> None:
    await shop.node.execute(AddListing("E6", EGGS, 30_000))
    await page.set_viewport_size({"width": 390, "height": 800})
    product = page.get_by_role("combobox", name="Product").first
    quantity = page.get_by_label("Free-range eggs", exact=True)

    await log_in(page, shop, "/admin/stock/receipt")
    await product.press_sequentially("4006381333931\n")
    await expect(quantity).to_be_focused()
    await quantity.fill("12")
    await shop.node.execute(AddListing("N7", {"title": "Nails", "price_minor": 5, "currency": "EUR"}, 1_000))
    await product.fill("N7")
    await product.press("Enter")
    await page.get_by_label("Nails", exact=True).press_sequentially("2\n")
    await expect(page.get_by_text("1 → 3")).to_be_visible()
    await expect(page.get_by_text("30 → 42")).to_be_visible()

    await page.goto(f"{shop.url}/admin/orders/new")
    for row in range(1, 4):
        await page.locator(f"[name=sku{row - 1}]").press_sequentially("4006381333931\n")
        await expect(page.locator(f"[name=sku{row}]")).to_be_focused()
    await page.locator("[name=quantity0]").fill("98")
    await page.get_by_role("button", name="Show total").click()
    await page.get_by_label("The goods are here").check()
    await page.get_by_role("button", name="Show total").click()
    total = page.get_by_role("status").filter(has_text="Total")
    await expect(total).to_contain_text(f"{EGGS['price_minor']}.00")
    for row in (1, 2):
        await page.locator(f"[name=sku{row}]").clear()
    await page.locator("[name=quantity0]").fill("1")
    await expect(total).to_have_count(0)
    await product.fill("eggs free")
    await page.get_by_role("option", name="Free-range eggs").click()
    await expect(product).to_have_value("E6")
    await product.fill("eggs")  # as without JavaScript
    await page.get_by_label("Name", exact=True).first.fill("Gil")
    await page.get_by_role("button", name="Create order").click()
    await expect(page.get_by_text("Order created.")).to_be_visible()

    await page.goto(f"{shop.url}/admin/stock/count")
    await check_page(page, "stock-count")
    await shop.node.execute(SetStock("E6", delta_milli=-3_000, reason="sale"))
    await quantity.press_sequentially("40\n")  # with Gil's box, and the three that are sold meanwhile
    await expect(page.get_by_text("is now 38").first).to_be_visible()
    await quantity.fill("37")
    await quantity.press("Enter")
    await expect(page.get_by_text("38 → 36")).to_be_visible()

    await page.goto(f"{shop.url}/admin/stock?q=eggs")
    inline = page.get_by_label("Stock quantity of")
    await inline.fill("+5")
    await inline.press("Enter")
    await expect(inline).to_have_value("41")

    await page.goto(f"{shop.url}/admin/stock/history?sku=E6")
    await expect(page.locator(".line-items .price")).to_contain_text(["36 → 41", "−2", "−3", "−1", "+12", "+30"])
    await expect(page.locator(".line-items li")).to_have_count(6)
    await check_page(page, "stock-history")

    await page.goto(f"{shop.url}/admin/stock?q=eggs")
    await shop.node.execute(SetStock("E6", delta_milli=20_000, reason="receipt"))
    for answer in ("is now 61", "61 → 60"):
        await inline.fill("60")
        await inline.press("Enter")
        await expect(page.locator("#save-status")).to_contain_text(answer)

    await page.goto(f"{shop.url}/admin/stock/product?sku=E6")
    await shop.node.execute(SetStock("E6", delta_milli=20_000, reason="receipt"))
    for answer in ("is now 80", "80 → 79"):
        await page.locator("[name=quantity0]").fill("79")
        await page.locator("[name=quantity0]").press("Enter")
        await expect(page.get_by_text(answer).first).to_be_visible()

    await page.goto(f"{shop.url}/admin/stock?q=eggs")
    for text, answer in (("9,125", "is ambiguous"), ("9.125", "79 → 9.125"), ("+2.375", "9.125 → 11.5")):
        await inline.fill(text)
        await inline.press("Enter")
        await expect(page.locator("#save-status")).to_contain_text(answer)
