"""The runbook for a stolen key, between real nodes: a thief takes over a shop, cuts a price and takes an order."""

from __future__ import annotations

import asyncio
import math
import re
import time
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from tests.browser.login import follow_login_link
from tests.browser.page_checks import check_page
from tests.e2e.shop_process import ShopProcess, create_coop, wait_until
from tests.support.cli_runner import NodeCli

pytestmark = [pytest.mark.timeout(600), pytest.mark.on_file]
THIEFS_IBAN = "DE02120300000000202051"


def wait_for_backup(shop: ShopProcess) -> None:
    now_ms = time.time() * 1000
    wait_until(lambda: (shop.rpc("status")["backup"]["newest_copy_ms"] or 0) > now_ms, "a backup")


def list_prices(shop: ShopProcess) -> list[int]:
    return [listing["price"]["minor"] for listing in shop.get("/api/v1/listings?q=rye")["listings"]]


@pytest.fixture
def restored_shop(tmp_path: Path) -> Iterator[ShopProcess]:
    """A shop whose machine a thief still runs, restored on another to a time before the theft."""
    sheet = tmp_path / "sheet.html"
    server = NodeCli(tmp_path / "server")
    laptop = NodeCli(tmp_path / "laptop")
    server.invoke("init", "--name", "Bakery", "--port", "0", "--sheet", str(sheet))
    (recovery_key,) = re.findall(r'class="key">([^<]+)<', sheet.read_text("utf-8"))
    stolen = ShopProcess(server.home)
    restored = ShopProcess(laptop.home)
    buyer = ShopProcess.create(tmp_path, "Mill")
    stolen.write_settings(discovery="false")
    with ExitStack() as stack:
        for shop in (stolen, buyer, restored):
            stack.callback(shop.kill)
        create_coop([buyer.start(), stolen.start()])
        stolen.cli("stock", "add", "rye", "Rye bread", "--price", "4.20", "--quantity", "9")
        wait_for_backup(stolen)
        theft_s = math.ceil(time.time())
        wait_until(lambda: time.time() > theft_s, "the next second")

        stolen.cli("stock", "edit", "rye", "--price", "0.99")
        stolen.cli("payment", "add", "transfer", "--iban", THIEFS_IBAN)
        wait_until(lambda: list_prices(buyer) == [99], "the thief's price")
        order = buyer.cli_json("order", "buy", "Bakery", "rye=2", "--max-total", "2", "--payment", "transfer")["id"]
        wait_until(lambda: THIEFS_IBAN in buyer.cli("order", "show", order, "--json"), "the thief's account")

        before = f"{datetime.fromtimestamp(theft_s, UTC):%Y-%m-%dT%H:%M:%S}"
        laptop.invoke("restore", "--from", buyer.url, "--before", before, stdin=f"{recovery_key}\n")
        restored.start()
        wait_until(lambda: list_prices(buyer) == [420], "the owner's price")
        wait_until(lambda: "A thief may have changed" in restored.try_cli("status").stdout, "the thief's order")
        yield restored


async def test_owner_is_shown_the_thiefs_order(restored_shop: ShopProcess, page: Page) -> None:
    shop = restored_shop
    assert THIEFS_IBAN not in await asyncio.to_thread(shop.cli, "payment", "list", "--json")
    (order,) = (await asyncio.to_thread(shop.cli_json, "order", "list"))["orders"]
    await follow_login_link(page, shop.rpc("login")["urls"][0])
    await expect(page.locator("main")).to_contain_text(f"these orders with your keys: {order['number']}.")
    await check_page(page, "stolen-key-dashboard")
    await page.locator("main .note").get_by_role("link", name="Orders").click()
    await page.get_by_role("link", name=order["number"]).click()
    await expect(page.locator("main")).to_contain_text("A thief may have changed this order with your keys.")
    await expect(page.locator("#payment")).to_contain_text("DE02 1203 0000 0000 2020 51")
    await check_page(page, "stolen-key-order")
