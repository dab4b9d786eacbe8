"""Each listing is indexed exactly once when catalogs change during an index rebuild."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.node.catalog.search import listing_indexer, stock_indexer
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.storage import Database, Transaction, open_database
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK, make_stock_key
from coopnode.protocol.limits import CHUNK_ENTRIES
from tests.node.catalog.builders import ANNA, BERT
from tests.support.web_harness import wait_until

HAMMER = records.encode_record(LISTING, b"1", {"title": "Hammer"})
IN_STOCK = records.encode_record(STOCK, make_stock_key("1"), {"updated_at_ms": 1, "quantity_milli": 1_000})


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Database]:
    monkeypatch.setattr(listing_indexer, "STEP_LISTINGS", 400)
    monkeypatch.setattr(stock_indexer, "SCAN_BATCH_SIZE", 400)
    monkeypatch.setattr(
        stock_indexer, "MIN_SNAPSHOT_RECORDS", 10**6
    )  # A stock snapshot refers to a head, and these catalogs have no real one.
    database = open_database(tmp_path / "node.db")
    yield database
    database.close()


def apply_change(
    tx: Transaction, stream: StreamId, added: Iterable[int], removed: Iterable[int] = ()
) -> tuple[StreamId, Any, int]:
    """Apply a change and return the arguments to pass to the indexer."""
    is_present = dict.fromkeys(removed, False) | dict.fromkeys(added, True)
    deltas = {
        LISTING: {b"%d" % number: HAMMER if is_present[number] else None for number in is_present},
        STOCK: {make_stock_key(str(number)): IN_STOCK if is_present[number] else None for number in is_present},
    }
    stream_state, changed = tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(stream), deltas)
    tx.catalogs.set_head(stream_state, b"head")
    return stream, changed, tx.catalogs.get_last_change_seq()


class InterceptingExecutor:
    """Runs jobs in order and calls a callback before the chosen one."""

    def __init__(self, before: int = -1, callback: Callable[[], object] = lambda: None) -> None:
        self.remaining = before
        self._callback = callback

    async def __call__(self, job: Callable[..., Any], *args: object) -> Any:
        await asyncio.sleep(0)
        self.remaining -= 1
        if self.remaining == -1:
            self._callback()
        return job(*args)


def count_after_restart(path: Path, store: Database) -> int:
    restarted = SearchIndexer(path, store)
    restarted.catch_up_sync()
    restarted.index.close()
    return restarted.search("hammer", 1, 0).total


CHANGES = {
    "chunk split": (CHUNK_ENTRIES, CHUNK_ENTRIES + 1),
    "chunks merged": (1_100, 200),
    "listings added": (1_100, 1_140),
    "first chunk": (0, 100),
}


@pytest.mark.parametrize(("before", "after"), CHANGES.values(), ids=CHANGES)
async def test_change_at_any_rebuild_step_is_indexed_once(
    tmp_path: Path, store: Database, before: int, after: int
) -> None:
    async def run_with_change_at(step: int) -> bool:
        store.write(apply_change, ANNA, (), range(2_000))
        store.write(apply_change, ANNA, range(before))
        search_indexer = SearchIndexer(tmp_path / f"index-{step}", store)
        writer = InterceptingExecutor(
            step, lambda: search_indexer.submit_change(*store.write(apply_change, ANNA, range(after), range(before)))
        )
        search_indexer._execute = writer
        await search_indexer.start()
        await wait_until(lambda: search_indexer.is_ready)
        was_applied = writer.remaining < 0
        writer.remaining = -1
        await wait_until(
            lambda: search_indexer.searchable_seq == store.read(lambda tx: tx.catalogs.get_last_change_seq())
        )
        await search_indexer.stop()
        expected = after if was_applied else before
        assert (search_indexer.search("hammer", 1, 0).total, len(search_indexer.stock)) == (expected, expected), step
        return was_applied

    for step in count():
        if not await run_with_change_at(step):
            break
    assert step >= 3


@pytest.mark.parametrize("turns", range(0, 12, 2))
async def test_changes_pending_at_stop_are_indexed_on_restart(tmp_path: Path, store: Database, turns: int) -> None:
    store.write(apply_change, ANNA, range(1_100))
    search_indexer = SearchIndexer(tmp_path / "index", store)
    search_indexer._execute = InterceptingExecutor()
    await search_indexer.start()
    search_indexer.submit_change(*store.write(apply_change, BERT, [1]))
    for _ in range(turns):
        await asyncio.sleep(0)
    await search_indexer.stop()
    assert count_after_restart(tmp_path / "index", store) == 1_101


async def test_failed_change_is_not_masked_by_later_change(tmp_path: Path, store: Database) -> None:
    search_indexer = SearchIndexer(tmp_path / "index", store)
    search_indexer._execute = InterceptingExecutor()
    await search_indexer.start()
    await wait_until(lambda: search_indexer.is_ready)
    with patch.object(search_indexer.index, "add_listings", side_effect=OSError):
        search_indexer.submit_change(*store.write(apply_change, ANNA, [1]))
        await wait_until(lambda: not search_indexer.is_ready)
    search_indexer.submit_change(*store.write(apply_change, BERT, [1]))
    await search_indexer.stop()
    assert count_after_restart(tmp_path / "index", store) == 2


@pytest.mark.parametrize("is_stopped_early", [False, True])
async def test_bulk_change_is_indexed_in_steps(tmp_path: Path, store: Database, *, is_stopped_early: bool) -> None:
    search_indexer = SearchIndexer(tmp_path / "index", store)
    search_indexer._execute = InterceptingExecutor()
    await search_indexer.start()
    await wait_until(lambda: search_indexer.is_ready)
    search_indexer._apply_change(*store.write(apply_change, ANNA, range(1_200)))
    assert not search_indexer.index.is_dirty, "the job that receives it must not hold up other changes"
    change = store.write(apply_change, ANNA, range(1_200, 1_203), range(5))
    search_indexer.submit_change(*change)
    if not is_stopped_early:
        await wait_until(lambda: search_indexer.searchable_seq == change[2])
        assert search_indexer.search("hammer", 1, 0).total == 1_198
    await search_indexer.stop()
    assert count_after_restart(tmp_path / "index", store) == 1_198
