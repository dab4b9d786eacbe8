"""`coopnode doctor` recovers all data from peers, even if the database has lost the charter."""

from __future__ import annotations

import sqlite3
from pathlib import Path

import pytest

from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_same_roots

pytestmark = pytest.mark.e2e


@pytest.mark.on_file
def test_repair_recovers_chain_and_all_catalogs(tmp_path: Path) -> None:
    anna = ShopProcess.create(tmp_path, "anna")
    bert = ShopProcess.create(tmp_path, "bert")
    try:
        start_all([bert, anna])
        create_coop([bert, anna])
        for shop in (anna, bert):
            shop.rpc("stock.add", sku="bread", listing={"title": "Rye bread", "price_minor": 250, "currency": "EUR"})
        before = wait_for_same_roots([anna, bert], 2)
        report = anna.cli_json("doctor")
        assert report["is_healthy"], report
        assert "clock" in {finding["component"] for finding in report["findings"]}, (
            "the clock was not compared with a peer"
        )
        connectivity = anna.cli_json("status")["connectivity"]
        assert [member["member_name"] for member in connectivity["members"]["connected"]] == ["bert"]
        assert connectivity["findings"][0]["text"] in {finding["message"] for finding in report["findings"]}
        assert "only works on this machine" in anna.try_cli("coop", "invite").stderr
        anna.stop()
        with sqlite3.connect(anna.home / "node.db") as database:
            for table in ("blocks", "state_snapshot", "chunk_bodies"):
                database.execute(f"DELETE FROM {table}")
            database.execute("DELETE FROM meta WHERE name = 'coop_id'")
        database.close()
        assert anna.cli_json("recover", "--yes")["repairs"]
        assert anna.cli_json("doctor")["is_healthy"]
        anna.start()
        assert wait_for_same_roots([anna, bert], 2) == before
    finally:
        for shop in (anna, bert):
            shop.kill()
