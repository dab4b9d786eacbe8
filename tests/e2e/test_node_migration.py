"""A node moves to a new directory and address. Peers find it, and the old node is detected as a duplicate."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from coopnode.common.config import load_config
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.storage.engines import open_read_only
from tests.e2e.shop_process import ShopProcess, create_coop_with_cli, wait_for_same_roots, wait_until, write_stock_csv
from tests.support.ports import find_free_port

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


def test_migrated_node_keeps_its_peers(start_shop: Callable[[str], ShopProcess], tmp_path: Path) -> None:
    old, bert, cora = shops = [start_shop(name) for name in ("anna", "bert", "cora")]
    create_coop_with_cli(shops)
    old.cli("stock", "import", str(write_stock_csv(tmp_path / "stock.csv", 10)))
    wait_for_same_roots(shops, 3)
    member = old.get_status()["member"]
    old.stop()
    shutil.copytree(old.home, tmp_path / "elsewhere")
    ShopProcess(tmp_path / "elsewhere").move_data_to_file()
    old.start()
    old.cli("stock", "add", "LATE-1", "Sold since the backup")
    wait_until(lambda: bert.get("/api/v1/listings?q=backup")["total"] == 1, "the latest listing to arrive")
    old.stop()
    cora.stop()  # Offline during Anna's move.

    new = ShopProcess(tmp_path / "elsewhere")
    try:
        new.write_settings(port=str(find_free_port()))
        new.start()
        wait_until(lambda: bert.url in str(new.rpc("peers")["peers"]), "the moved node to find Bert")
        wait_until(lambda: new.get_status()["publication"]["state"] == "ready", "the moved node to be ready")
        wait_until(
            lambda: new.get("/api/v1/listings?q=backup")["total"] == 1, "changes since the backup to be recovered"
        )
        cora.start()
        wait_until(lambda: _get_endpoints(bert, member) == [new.url], "Bert to know the new address")
        wait_until(lambda: _get_endpoints(cora, member) == [new.url], "Cora to know the new address")
        new.cli("stock", "set", "S000003", "99")
        shops = [new, bert, cora]
        wait_for_same_roots(shops, 3)

        old.start()  # Started by mistake.
        for twin in (old, new):
            wait_until(
                lambda twin=twin: twin.get_status()["publication"]["state"] == "halted",  # type: ignore[misc]
                "both duplicates to halt",
            )
        stderr = old.try_cli("status").stderr
        assert "another node" in stderr
        assert "run `coopnode recover` on the other" in stderr
        old.stop()
        new.cli("recover", "--yes")
        new.cli("stock", "set", "S000003", "98")
        wait_until(lambda: _get_quantity(cora, member) == "98", "Anna to resume publishing from the new node")
    finally:
        new.kill()


def _get_endpoints(shop: ShopProcess, member: str) -> list[str]:
    """Return a member's advertised endpoints as known to this node."""
    with open_read_only(shop.home / "node.db", load_config(shop.home / "config.toml").database_url) as tables:
        contact = get_contact(tables, bytes.fromhex(member))
        return [] if contact is None else list(contact.fields["endpoints"])


def _get_quantity(shop: ShopProcess, member: str) -> str:
    return str(shop.get(f"/api/v1/listings/{member}/S000003")["stock"][0]["quantity"])
