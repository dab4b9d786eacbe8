"""Sales to report to external systems are recorded once, sent in order and retained afterward."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.modules.feeds.tables import FeedTable
from coopnode.modules.feeds.writeback.tables import RETENTION_MS, FeedSaleStatus, FeedSaleTable
from coopnode.node.storage import Database, Transaction, open_database
from tests.node.storage.conftest import engine

__all__ = ["engine"]
pytestmark = pytest.mark.parametrize("engine", ["sqlite", "postgresql"], indirect=True)


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Database]:
    database = open_database(tmp_path / "node.db")

    def fill(tx: Transaction) -> None:
        tx.table(FeedTable).claim_records("shop", "listing", [b"bread", b"salt"])
        tx.table(FeedTable).set_remote_ids("shop", {"bread": "1/2", "salt": "3"})

    database.write(fill)
    yield database
    database.close()


def test_sale_is_recorded_once(database: Database) -> None:
    def sell(tx: Transaction) -> list[bool]:
        results = [tx.table(FeedSaleTable).add("order 1", "bread", "", -change, 5) for change in (2, 2, 9)]
        return [*results, tx.table(FeedSaleTable).add("order 2", "mine", "", -1, 5)]

    assert database.write(sell) == [True, True, True, False]
    (sale,) = database.read(lambda tx: tx.table(FeedSaleTable).list_recent("shop", 9))
    assert (sale.remote_id, sale.quantity_change, sale.status) == ("1/2", -2, FeedSaleStatus.PENDING)


def test_sale_of_an_omitted_product_goes_to_its_last_feed(database: Database) -> None:
    def sell(tx: Transaction) -> list[str]:
        tx.table(FeedTable).release_records("shop", [("listing", b"bread")])
        tx.table(FeedSaleTable).add("order 1", "bread", "", -1, 5)
        tx.table(FeedTable).claim_records("till", "listing", [b"bread"])
        tx.table(FeedSaleTable).add("order 2", "bread", "", -1, 6)
        return [sale.reference for name in ("shop", "till") for sale in tx.table(FeedSaleTable).list_recent(name, 9)]

    assert database.write(sell) == ["order 1", "order 2"]


def test_reported_sale_is_deleted_after_retention_period(database: Database) -> None:
    def sell(tx: Transaction) -> None:
        tx.table(FeedSaleTable).add("old", "bread", "", -1, 5)
        sale = tx.table(FeedSaleTable).get("old")
        assert sale is not None
        tx.table(FeedSaleTable).update(replace(sale, status=FeedSaleStatus.REPORTED, settled_ms=6))
        assert tx.table(FeedSaleTable).list_unreported("shop", 5)
        assert not tx.table(FeedSaleTable).list_unreported("shop", 6)
        tx.table(FeedSaleTable).add("next", "bread", "", -1, RETENTION_MS)
        assert tx.table(FeedSaleTable).get("old") is not None
        tx.table(FeedSaleTable).add("last", "bread", "", -1, RETENTION_MS + 7)
        assert tx.table(FeedSaleTable).get("old") is None

    database.write(sell)
