"""A host creates a shop in the browser. Its seller sees the whole catalog, and other members see their photos."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, expect

from tests.browser.login import follow_login_link
from tests.browser.page_checks import check_page
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_until
from tests.support.photos import make_image

pytestmark = pytest.mark.timeout(600)


@pytest.fixture
def shops(tmp_path: Path) -> Iterator[list[ShopProcess]]:
    shops = [ShopProcess.create(tmp_path, name) for name in ("harbour", "baker")]
    try:
        start_all(shops)
        create_coop(shops)
        shops[1].cli("stock", "add", "rye", "Rye bread", "--price", "4.20", "--quantity", "9")
        yield shops
    finally:
        for shop in shops:
            shop.kill()


async def test_host_manages_a_tenant_without_a_terminal(
    shops: list[ShopProcess], browser: Browser, page: Page, tmp_path: Path
) -> None:
    host, baker = shops
    await follow_login_link(page, host.rpc("login")["urls"][0])
    await page.goto(f"{host.url}/admin/hosting")
    await page.get_by_label("Shop name").fill("Mill Street Pottery")
    await page.get_by_label("Short name").fill("no spaces")
    await page.get_by_role("button", name="Create the shop").click()
    await expect(page.locator("#name-error")).to_contain_text("not valid in a URL")
    await page.get_by_label("Short name").fill("pottery")
    await page.get_by_role("button", name="Create the shop").click(timeout=120_000)
    assert await page.get_by_label("Recovery key").input_value()
    await check_page(page, "hosting")

    seller = await browser.new_page()
    await follow_login_link(seller, await page.get_by_label("Login link").input_value())
    tenant = ShopProcess(host.home / "hosted" / "pottery")
    await asyncio.to_thread(wait_until, lambda: tenant.rpc("status")["publication"]["state"] == "ready", "admission")
    await asyncio.to_thread(wait_until, lambda: tenant.get("/api/v1/listings?q=rye")["total"], "the baker's catalog")
    await seller.goto(f"{host.url}/at/pottery/?q=rye")
    await seller.get_by_role("link", name="Rye bread").click()
    await seller.get_by_role("button", name="Add to cart").first.click()
    await seller.goto(f"{host.url}/at/pottery/cart")
    await expect(seller.locator("main")).to_contain_text("4.20")

    await seller.goto(f"{host.url}/at/pottery/list")
    await expect(seller.locator("main")).to_contain_text("may send the items to another member")
    await seller.locator("textarea").fill("rye bread")
    await seller.get_by_role("button", name="Find products").click()
    await seller.get_by_role("button", name="Plan route").click()
    await seller.wait_for_url("**/at/pottery/list/plan#*")
    await seller.reload()  # the list is submitted again from the URL's fragment
    await expect(seller.locator("[data-plan]")).to_be_visible()
    assert "/at/pottery/" in seller.url

    photo = tmp_path / "jug.png"
    photo.write_bytes(make_image())
    await seller.goto(f"{host.url}/at/pottery/admin/stock/product")
    await seller.locator("[name=title]").fill("Blue jug")
    await seller.locator("[name=sku0]").fill("jug")
    await seller.locator("input[type=file]").first.set_input_files(photo)
    await seller.get_by_role("button", name="Save").first.click()

    def find_jug() -> list[dict[str, str]]:
        return [entry for entry in baker.get("/api/v1/listings?q=jug")["listings"] if entry.get("images")]

    (jug,) = await asyncio.to_thread(wait_until, find_jug, "the jug with its photo")
    response = await page.request.get(f"{baker.url}/image/{jug['member']}/jug")
    assert (response.status, response.headers["content-type"]) == (200, "image/webp")

    await page.goto(f"{host.url}/admin/hosting")
    await page.get_by_role("button", name="Stop the shop").click(timeout=60_000)
    assert (await page.request.get(f"{host.url}/at/pottery/")).status == 503
    await page.get_by_role("button", name="Start the shop").click()
    await page.get_by_text("Limits", exact=True).click()
    await page.locator("#listings-pottery").fill("50")
    await page.get_by_role("button", name="Save and restart").click(timeout=60_000)
    assert host.cli_json("host", "list")["sellers"][0]["max_listings"] == 50
