"""Tests that every page of the inventory index is a slice of the whole order."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.tables.inventory import SORT_ORDERS, InventoryFilter
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.encoding import encode


def test_distant_pages_are_exact(tmp_path: Path) -> None:
    def check(tx: Transaction) -> None:
        listings = (encode({"title": f"Nail {n % 700}", "price_minor": n % 9, "currency": "EUR"}) for n in range(3_200))
        tx.inventory.apply_edits([(LISTING, b"%d" % n, value) for n, value in enumerate(listings)])
        tx.inventory.apply_edits([(STOCK, b"%d\0" % n, encode({"quantity_milli": n % 4})) for n in range(3_200)])
        filters = InventoryFilter(), InventoryFilter("nail"), InventoryFilter("1"), InventoryFilter(stock="in_stock")
        for criteria, sort in ((criteria, sort) for criteria in filters for sort in SORT_ORDERS):
            skus, total = tx.inventory.search(criteria, sort, 9_999)
            assert len(skus) == total > 1_000
            for offset in (0, 1_000, 1_777, total - 3, total, 10**9):
                assert tx.inventory.search(criteria, sort, 50, offset) == (skus[offset : offset + 50], total)

    with closing(open_database(tmp_path / "node.db")) as database:
        database.write(check)
