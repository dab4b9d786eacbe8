"""Two versions of coopnode in one co-op, followed by an in-place upgrade of the older one.

The older version is this checkout. The newer one is a patched copy of it that simulates the next release.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.mixed_versions import hold_vote, search_and_order
from tests.e2e.orders import INITIAL_STOCK, add_stock, get_order, get_stock_quantity, wait_for_relays
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_same_roots, wait_for_sync, wait_until
from tests.support.cli_runner import NodeCli
from tests.support.next_release import FUTURE_COLLECTION

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


@pytest.fixture
def shops(next_source: Path, tmp_path: Path) -> Iterator[list[ShopProcess]]:
    """Anna and Cora run the future version, and Bert the current one."""
    members: list[ShopProcess] = []
    for name in ("anna", "bert", "cora"):
        shop = ShopProcess(tmp_path / name)
        shop.source_dir = None if name == "bert" else next_source
        members.append(shop)
        shop.cli("init", "--name", name, "--port", "0")
        shop.write_settings(discovery="false")
    for member in members:
        member.start()
    yield members
    for member in members:
        member.kill()


def test_mixed_versions_gossip_search_order_and_vote(shops: list[ShopProcess], next_source: Path) -> None:
    anna, bert, cora = shops
    create_coop([bert, anna, cora])  # A co-op starts with the latest rules that its founder's release has.
    for shop in shops:
        add_stock(shop)
    wait_for_relays(shops)
    wait_for_same_roots(shops, 3)
    search_and_order(anna, bert, INITIAL_STOCK - 1)
    search_and_order(bert, anna, INITIAL_STOCK - 1)
    hold_vote(anna, shops, "Open on Sundays?")
    hold_vote(bert, shops, "Close on Mondays?")

    # The old version stores and relays record types that it does not know.
    anna.rpc("discount.set", name="friends", percent="5")
    count_query = f"SELECT count(*) FROM collections WHERE name = '{FUTURE_COLLECTION}'"
    wait_until(lambda: bert.query_count(count_query) == cora.query_count(count_query) == 1, "the discount to arrive")
    wait_for_same_roots(shops, 3)

    bert.stop()
    bert.source_dir = next_source
    bert.start()
    wait_until(lambda: bert.rpc("status")["publication"]["state"] == "ready", "the upgraded node to be ready")
    wait_for_sync(shops)
    search_and_order(anna, bert, INITIAL_STOCK - 2)
    hold_vote(bert, shops, "And on Tuesdays?")


def switch_version(shops: list[ShopProcess], source_dir: Path | None) -> None:
    """Stop all of these nodes, and then start them with another version."""
    for shop in shops:
        shop.stop()
        shop.source_dir = source_dir
    start_all(shops)
    wait_until(lambda: all(shop.rpc("status")["publication"]["state"] == "ready" for shop in shops), "readiness")


def sell_at_counter(shop: ShopProcess) -> str:
    """Return the ID of a new order, of which no other member has a copy."""
    return str(shop.cli_json("order", "create", "flour", "--paid", "--handed-over")["id"])


def test_two_of_four_roll_back_and_lose_nothing(next_source: Path, tmp_path: Path) -> None:
    anna, bert, cora, _ = shops = [ShopProcess.create(tmp_path, name) for name in ("anna", "bert", "cora", "dora")]
    try:
        start_all(shops)
        create_coop(shops)
        add_stock(bert)
        wait_for_relays(shops, 3)

        switch_version([bert, cora], next_source)
        bert.cli("config", "set", "motto", "Fresh daily")
        orders = [sell_at_counter(bert)]

        switch_version([bert, cora], None)
        assert "have no effect: motto." in (bert.home / "log.txt").read_text()
        bert.cli("config", "set", "backup_keep", "3")
        orders.append(sell_at_counter(bert))
        wait_until(lambda: bert.get("/api/v1/listings?q=flour")["total"] == 1, "the index to be rebuilt")
        search_and_order(anna, bert, INITIAL_STOCK - 3)
        hold_vote(bert, shops, "Open on Sundays?")
        bert.cli("backup", str(tmp_path / "bert.backup"))
        bert.cli("backup", "--check", str(tmp_path / "bert.backup"))

        switch_version([bert], next_source)
        assert "Fresh daily" in bert.cli("config", "get", "motto")
        assert all(get_order(bert, order) for order in orders)
        assert get_stock_quantity(bert) == INITIAL_STOCK - 3
    finally:
        for shop in shops:
            shop.kill()


@pytest.mark.on_file
def test_backups_of_next_version_can_be_restored(next_source: Path, tmp_path: Path) -> None:
    shop = ShopProcess(tmp_path / "anna")
    store = tmp_path / "store"
    store.mkdir()
    recovery_key = shop.cli_json("init", "--port", "0")["recovery_key"]
    shop.write_settings(discovery="false", backup_directory=f'"{store}"')
    try:
        shop.start().rpc("coop.create", name="Test co-op", charter="fast")
        add_stock(shop)
        shop.cli("backup", str(tmp_path / "old.backup"))
        switch_version([shop], next_source)
        shop.write_settings(motto='"Fresh daily"')
        order = sell_at_counter(shop)
        shop.cli("backup", str(tmp_path / "new.backup"))
        now_ms = time.time() * 1_000
        wait_until(
            lambda: any(copy["current_at_ms"] > now_ms for copy in shop.rpc("status")["backup"]["copies"]), "the backup"
        )
    finally:
        shop.kill()
    for index, source in enumerate((tmp_path / "old.backup", tmp_path / "new.backup", f"--from={store}")):
        restored = NodeCli(tmp_path / str(index))
        result = restored.invoke("restore", str(source), stdin=recovery_key)
        assert result.exit_code == 0, result.output
        if index == 0:  # The older file names the store, which is not used until the owner has confirmed it.
            restored.invoke("recover", "--keep", "all")
            result = restored.invoke("recover", "--from", "backup", "--yes", stdin=recovery_key)
            assert result.exit_code == 0, result.output
        else:
            assert "Fresh daily" in (restored.home / "config.toml").read_text()
        assert restored.invoke("order", "show", order).exit_code == 0, source
