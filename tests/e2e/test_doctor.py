"""A member whose database has lost even the charter gets everything back from the others, by `coopnode doctor`."""

from __future__ import annotations

import sqlite3
from pathlib import Path

import pytest

from tests.e2e.shops import Shop, found_quickly, same_roots, start_all


@pytest.mark.on_file
def test_the_minute_book_and_all_catalogues_come_back(tmp_path: Path) -> None:
    anna, bert = Shop.quick(tmp_path, "anna"), Shop.quick(tmp_path, "bert")
    try:
        start_all([bert, anna])
        found_quickly([bert, anna])
        for shop in (anna, bert):
            shop.op("stock.add", sku="bread", listing={"title": "Rye bread", "price_minor": 250, "currency": "EUR"})
        before = same_roots([anna, bert], 2)
        running = anna.ask("doctor")
        assert running["healthy"], running
        assert "clock" in {one["about"] for one in running["findings"]}, "bert was asked what time it is"
        anna.stop()
        with sqlite3.connect(anna.home / "node.db") as database:
            for table in ("page", "state", "chunk_body"):
                database.execute(f"DELETE FROM {table}")
            database.execute("DELETE FROM meta WHERE name = 'coop_id'")
        database.close()
        mended = anna.ask("doctor", "--repair")
        assert mended["healthy"], mended
        anna.start()
        assert same_roots([anna, bert], 2) == before
    finally:
        for shop in (anna, bert):
            shop.kill()
