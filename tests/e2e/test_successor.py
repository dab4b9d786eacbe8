"""Three of five members are lost for good, and the other two continue as a successor co-op."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.async_api import Browser, expect

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.state.context import open_context
from coopnode.shop.orders import order_file
from tests.browser.conftest import browser as browser  # Shared with the browser tests.
from tests.e2e.orders import INITIAL_STOCK, add_stock, get_stock_quantity, place_order, wait_for_order_sync
from tests.e2e.proposals import pass_proposal
from tests.e2e.shop_process import ShopProcess, create_coop, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(420)]


def count_voters(shop: ShopProcess) -> int:
    return sum(member["status"] == "active" for member in shop.rpc("coop.roster")["members"])


def save_order_record(shop: ShopProcess, order: str, path: Path) -> str:
    context, lock = open_context(DataDirectory(shop.home), Environment(), None)
    with lock:
        coop = context.require_coop()
        path.write_bytes(context.database.read(order_file.export_order_record, coop, bytes.fromhex(order)))
        context.database.close()
    return str(path)


async def test_remaining_members_continue_with_their_catalogs_orders_and_minutes(
    start_shop: Callable[[str], ShopProcess], browser: Browser, tmp_path: Path
) -> None:
    anna, bert, cora, *others = shops = [start_shop(name) for name in ("anna", "bert", "cora", "dirk", "emma")]
    create_coop(shops)
    wait_until(lambda: all(count_voters(shop) == 5 for shop in shops), "all to have a vote", 120)
    for shop in (anna, bert, cora):
        add_stock(shop)
    anna.cli("key", "rotate")
    wait_for_sync(shops)
    anna_id = anna.rpc("status")["member"]
    old_coop_id = anna.rpc("coop.show")["coop_id"]
    continued_order = place_order(bert, anna_id, 2)
    abandoned_order = place_order(cora, anna_id, 3)
    wait_for_order_sync(bert, anna, continued_order)
    wait_for_order_sync(cora, anna, abandoned_order)
    pass_proposal(shops, title="Paint the warehouse")
    assert anna.cli_json("coop", "continue", "--yes")["step"] == "none"

    for shop in (cora, *others):
        shop.kill()
    anna.cli("vote", "propose", "Anything")
    wait_until(lambda: anna.rpc("status")["liveness"]["continuation"]["step"] == "contact", "too few to be left", 180)
    assert "--successor" in anna.try_cli("coop", "continue", "--yes").stdout
    successor = anna.cli_json("coop", "continue", "--successor", "--yes")

    page = await browser.new_page()
    page.set_default_timeout(60_000)
    await page.goto(bert.cli_json("login")["urls"][0])
    if await page.get_by_role("button", name="Log in").count():
        await page.get_by_role("button", name="Log in").click()
    await page.locator("#status-line:not([open]) > summary").click(timeout=180_000)
    await page.locator('a[href="/admin/continue"]').first.click(timeout=180_000)
    await page.get_by_text("Continue as a successor").click()
    form = page.locator("form", has=page.get_by_label("Invitation"))
    await form.get_by_label("Invitation").fill(successor["invitation"])
    await form.get_by_label(re.compile("I want to leave")).check()
    await form.get_by_role("button", name="Join the successor").click()
    wait_until(lambda: count_voters(anna) == 2, "bert to be admitted", 120)
    wait_for_sync([anna, bert])
    await page.reload()
    await expect(page.get_by_role("link", name="minutes.html")).to_be_visible()

    assert bert.rpc("coop.show")["coop_id"] == successor["coop_id"] != old_coop_id
    assert anna.rpc("status")["member"] == anna_id
    assert get_stock_quantity(anna) == INITIAL_STOCK - 5
    for shop in (anna, bert):
        wait_until(
            lambda shop=shop: (
                sorted(hit["title"] for hit in shop.get("/api/v1/listings?q=flour")["listings"])  # type: ignore[misc]
                == ["Flour of anna", "Flour of bert"]
            ),
            "the catalog of the remaining members",
        )
    anna.cli("order", "ship", continued_order)
    wait_for_order_sync(bert, anna, continued_order, "shipped")
    assert "cora" in anna.cli("order", "show", abandoned_order)
    pass_proposal([anna, bert], title="Carry on")
    assert "Paint the warehouse" not in anna.cli("minutes")
    bert.cli("coop", "successor", "export", str(tmp_path / "records"))
    assert "Paint the warehouse" in (tmp_path / "records" / old_coop_id[:12] / "minutes.html").read_text()

    anna.stop()
    assert anna.try_cli("doctor").returncode == 0
    anna.cli("verify", save_order_record(anna, continued_order, tmp_path / "a"), "--coop", successor["coop_id"])
    anna.cli("verify", save_order_record(anna, abandoned_order, tmp_path / "b"), "--coop", old_coop_id)
