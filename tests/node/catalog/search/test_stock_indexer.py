"""Stock loaded at startup is the same whether it comes from a snapshot or from the records."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.node.catalog.search.documents import hash_listing
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search.stock_indexer import MIN_SNAPSHOT_RECORDS, StockIndexer, run_steps
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.catalogs import CatalogTable
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import STOCK, make_stock_key
from coopnode.protocol.limits import STREAM_PUBLIC
from tests.support.web_harness import LocalCoop, stock_record, wait_until

pytestmark = pytest.mark.quick


class StockHarness:
    """A member with every second listing in stock."""

    def __init__(self, directory: Path, coop: LocalCoop) -> None:
        (self._anna,) = coop.create("Anna")
        self.store = self._anna.context.database
        self.folder = directory / "stock"
        self.stream = StreamId(self._anna.context.member_id, STREAM_PUBLIC)
        self.snapshot_path = self.folder / self.stream.member_id.hex()
        self.in_stock: set[int] = set()
        self.publish_quantities({number: number % 2 for number in range(2 * MIN_SNAPSHOT_RECORDS)})

    def publish_quantities(self, quantities: dict[int, int | None]) -> None:
        """Publish quantities; None deletes the record."""
        rows: Any = [
            (STOCK, make_stock_key(str(sku)), None)
            if count is None
            else stock_record(str(sku), updated_at_ms=1, quantity_milli=count)
            for sku, count in quantities.items()
        ]
        self._anna.publish_records(rows)
        self.in_stock = (self.in_stock - quantities.keys()) | {sku for sku, count in quantities.items() if count}

    def start_indexer(self) -> StockIndexer:
        indexer = StockIndexer(self.folder, self.store)
        run_steps(indexer.load_steps())
        return indexer

    def rescans_at_startup(self) -> bool:
        """Start an indexer, verify its stock and return whether it scanned the records."""
        with patch.object(CatalogTable, "scan", autospec=True, side_effect=CatalogTable.scan) as sweep:
            bitmap = self.start_indexer().stock
        assert len(bitmap) == len(self.in_stock)
        assert all(bitmap.is_in_stock(hash_listing(self.stream.member_id, b"%d" % sku)) for sku in self.in_stock)
        return sweep.called

    def drop_deltas(self, tx: Transaction) -> None:
        stream_state = tx.catalogs.get_stream(self.stream)
        assert stream_state is not None
        tx.catalogs.delete_deltas(stream_state)


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[StockHarness]:
    coop = LocalCoop(tmp_path)
    yield StockHarness(tmp_path, coop)
    coop.close()


def test_snapshot_avoids_record_scan(shop: StockHarness) -> None:
    assert shop.rescans_at_startup()
    run_steps(shop.start_indexer().save_steps())
    shop.store.write(shop.drop_deltas)
    assert not shop.rescans_at_startup()


def test_stale_snapshot_is_updated_from_deltas(shop: StockHarness) -> None:
    run_steps(shop.start_indexer().save_steps())
    shop.publish_quantities({0: 5, 1: 0, 3: None, 5: None})
    shop.publish_quantities({5: 1, 2: 1})
    shop.publish_quantities({2: None})
    assert not shop.rescans_at_startup()
    shop.store.write(shop.drop_deltas)
    assert shop.rescans_at_startup()


@pytest.mark.parametrize(
    "damage",
    [lambda _: b"", lambda data: data[:-8], lambda data: data[:40], lambda data: data[:-1] + bytes([data[-1] ^ 1])],
    ids=["empty", "truncated entries", "truncated header", "bit flip"],
)
def test_corrupt_snapshot_is_ignored(shop: StockHarness, damage: Callable[[bytes], bytes]) -> None:
    run_steps(shop.start_indexer().save_steps())
    shop.snapshot_path.write_bytes(damage(shop.snapshot_path.read_bytes()))
    assert shop.rescans_at_startup()


def test_no_snapshot_is_written_while_change_is_pending(shop: StockHarness) -> None:
    indexer = shop.start_indexer()
    shop.publish_quantities({0: 5})
    run_steps(indexer.save_steps())
    assert not shop.snapshot_path.exists()
    seq = shop.store.read(lambda tx: tx.catalogs.get_last_change_seq())
    indexer.apply_change(shop.stream, CollectionChanges(is_reset=True), profile_changed=False, seq=seq)
    run_steps(indexer.save_steps())
    assert not shop.rescans_at_startup()


def test_no_snapshot_is_written_after_failed_scan(shop: StockHarness) -> None:
    indexer = shop.start_indexer()
    seq = shop.store.read(lambda tx: tx.catalogs.get_last_change_seq())
    with patch.object(CatalogTable, "scan", side_effect=OSError), pytest.raises(OSError):
        indexer.apply_change(shop.stream, CollectionChanges(is_reset=True), profile_changed=False, seq=seq)
    run_steps(indexer.save_steps())
    assert not shop.snapshot_path.exists()


def test_snapshot_of_deleted_catalog_is_removed(shop: StockHarness) -> None:
    run_steps(shop.start_indexer().save_steps())
    shop.store.write(lambda tx: tx.catalogs.clear_head(shop.stream))
    indexer = shop.start_indexer()
    run_steps(indexer.save_steps())
    assert (len(indexer.stock), shop.snapshot_path.exists()) == (0, False)


def test_snapshot_write_failure_is_only_logged(shop: StockHarness, caplog: pytest.LogCaptureFixture) -> None:
    shop.folder.touch()
    run_steps(shop.start_indexer().save_steps())
    assert "the next start will be slower" in caplog.text
    assert shop.rescans_at_startup()


async def test_indexer_writes_snapshots_on_stop(shop: StockHarness, tmp_path: Path) -> None:
    search_indexer = SearchIndexer(tmp_path, shop.store)
    await search_indexer.start()
    await wait_until(shop.snapshot_path.exists)
    shop.publish_quantities({0: 5})
    seq = shop.store.read(lambda tx: tx.catalogs.get_last_change_seq())
    search_indexer.submit_change(shop.stream, {STOCK: CollectionChanges(is_reset=True)}, seq)
    await search_indexer.stop()
    shop.store.write(shop.drop_deltas)
    assert not shop.rescans_at_startup()
