"""The only reachable member moves and then loses its disk, and both operators use only their browsers."""

from __future__ import annotations

import asyncio
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.async_api import Browser, expect

from tests.browser.page_checks import DESKTOP, PHONE, check_layout, check_page
from tests.browser.setup_steps import Person
from tests.e2e.moving_shops import BEHIND_ROUTER, ShopMaker, create_sheet, list_skus, lose_disk, wait_for_backup
from tests.e2e.shop_process import ShopProcess, create_coop, start_all
from tests.e2e.web_forms import launch_new_node
from tests.support.ports import find_free_port

pytestmark = pytest.mark.timeout(600)


async def log_in(browser: Browser, shop: ShopProcess) -> Person:
    person = Person(await (await browser.new_context()).new_page())
    link = (await asyncio.to_thread(shop.cli_json, "login"))["urls"][0]
    await person.open(shop.url + urlsplit(link).path)
    await person.click("Log in on this browser")
    return person


@pytest.mark.on_file  # Members keep no backup of a PostgreSQL database.
async def test_reconnect_and_restore_from_a_holders_file(
    browser: Browser, make_shop: ShopMaker, tmp_path: Path
) -> None:
    anna, bert = shops = [make_shop("anna"), make_shop("bert", **BEHIND_ROUTER)]
    sheet = create_sheet(anna)

    def move_anna() -> None:
        start_all(shops)
        create_coop(shops)
        anna.rpc("stock.add", sku="1", listing={"title": "Bread"})
        wait_for_backup(anna, 1)
        anna.stop()
        anna.write_settings(port=str(find_free_port()))
        anna.start()

    await asyncio.to_thread(move_anna)
    mover = await log_in(browser, anna)
    status_line = mover.page.locator("#status-line > summary", has_text="Your address has changed")
    await mover.reload_until(status_line)
    await status_line.click()
    link_field = mover.page.get_by_label("Your address has changed, so send this link to bert.")
    await check_page(mover.page, "address-changed")

    holder = await log_in(browser, bert)
    await holder.open(f"{bert.url}/admin/health")
    await holder.fill({"Their address": "http://127.0.0.1:1"})
    await holder.click("Reconnect")
    await expect(holder.page.locator("#reconnect")).to_contain_text("No node answers at http://127.0.0.1:1.")
    await check_page(holder.page, "address-reconnect")
    await holder.fill({"Their address": await link_field.input_value()})
    await holder.click("Reconnect")
    await holder.reload_until(holder.page.get_by_role("heading", name="Connected to all members"))
    await mover.page.reload()
    await expect(link_field).to_have_count(0)

    lose_disk(anna)
    await holder.open(f"{bert.url}/admin/settings/backups")
    await check_page(holder.page, "address-held-backups")
    async with holder.page.expect_download() as download:
        await holder.page.get_by_role("button", name="Download anna").click()
    await (await download.value).save_as(tmp_path / "renamed")

    new_machine, link = await asyncio.to_thread(launch_new_node, tmp_path / "new machine")
    try:
        await mover.open(link)
        await mover.click("Use your recovery sheet")
        await mover.fill({"Recovery key": sheet, "Or a backup file": tmp_path / "renamed"})
        await check_page(mover.page, "address-restore")
        await mover.click("Restore")
        await expect(mover.page.locator("h1")).to_have_text("Dashboard", timeout=120_000)
        assert await asyncio.to_thread(list_skus, new_machine) == ["1"]
    finally:
        new_machine.kill()


async def test_wizard_shows_that_it_waits_for_holders(browser: Browser, make_shop: ShopMaker, tmp_path: Path) -> None:
    sheet = create_sheet(make_shop("anna"))
    new_machine, link = await asyncio.to_thread(launch_new_node, tmp_path / "new machine")
    try:
        owner = Person(await browser.new_page())
        await owner.open(link)
        await owner.click("Use your recovery sheet")
        await owner.fill({"Recovery key": sheet, "Address of any": f"http://127.0.0.1:{find_free_port()}"})
        await owner.click("Restore")
        await expect(owner.page.get_by_role("status")).to_contain_text("for members to connect to your old address")
        # The page reloads itself, which would interrupt the checks.
        await owner.page.route("**/setup", lambda route: route.fulfill(status=204))
        for name, viewport in (("phone", PHONE), ("desktop", DESKTOP)):
            await owner.page.set_viewport_size(viewport)
            await check_layout(owner.page, f"address-waiting-{name}")
    finally:
        new_machine.kill()
