"""An index that is filled anew while catalogues go on changing: each listing is in it once, whenever that happens."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.catalog import follower as following
from coopnode.catalog import stocktaking
from coopnode.catalog.follower import Follower
from coopnode.store import Store, Tables, open_store
from protocol import records
from protocol.head import Stream
from protocol.limits import CHUNK_ENTRIES, STREAM_PUBLIC
from protocol.records import LISTING, STOCK, stock_key
from tests.node.server.coops import until

ANNA, BERT = (Stream(bytes([one]) * 20, STREAM_PUBLIC) for one in (1, 2))
HAMMER = records.write(LISTING, b"1", {"title": "Hammer"})
THERE = records.write(STOCK, stock_key("1"), {"said_ms": 1, "quantity_milli": 1_000})


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Store]:
    monkeypatch.setattr(following, "AT_ONCE", 400)
    monkeypatch.setattr(stocktaking, "AT_ONCE", 400)
    monkeypatch.setattr(stocktaking, "FEWEST", 10**6)  # a slip names a head, and these catalogues have no real one
    opened = open_store(tmp_path / "node.db")
    yield opened
    opened.close()


def change(tables: Tables, stream: Stream, new: Iterable[int], gone: Iterable[int] = ()) -> tuple[Stream, Any, int]:
    """Return what a follower is fed."""
    there = dict.fromkeys(gone, False) | dict.fromkeys(new, True)
    ops = {
        LISTING: {b"%d" % one: HAMMER if there[one] else None for one in there},
        STOCK: {stock_key(str(one)): THERE if there[one] else None for one in there},
    }
    held, changed = tables.catalogue.apply(tables.catalogue.open_stream(stream), ops)
    tables.catalogue.set_head(held, b"head")
    return stream, changed, tables.catalogue.last_change()


class Writer:
    """Runs jobs in their order, and lets something happen before one of them."""

    def __init__(self, before: int = -1, happen: Callable[[], object] = lambda: None) -> None:
        self.left, self._happen = before, happen

    async def __call__(self, job: Callable[..., Any], *args: object) -> Any:
        await asyncio.sleep(0)
        self.left -= 1
        if self.left == -1:
            self._happen()
        return job(*args)


def after_a_restart(path: Path, store: Store) -> int:
    again = Follower(path, store)
    again.catch_up_now()
    again.index.close()
    return again.search("hammer", 1, 0).total


CHANGES = {
    "a chunk is split": (CHUNK_ENTRIES, CHUNK_ENTRIES + 1),
    "chunks are merged": (1_100, 200),
    "some are added": (1_100, 1_140),
    "a first chunk": (0, 100),
}


@pytest.mark.parametrize(("before", "after"), CHANGES.values(), ids=CHANGES)
async def test_a_change_at_any_step(tmp_path: Path, store: Store, before: int, after: int) -> None:
    async def comes_at(step: int) -> bool:
        store.write(change, ANNA, (), range(2_000))
        store.write(change, ANNA, range(before))
        follower = Follower(tmp_path / f"index-{step}", store)
        writer = Writer(step, lambda: follower.feed(*store.write(change, ANNA, range(after), range(before))))
        await follower.start(writer)
        await until(lambda: follower.is_whole)
        has_come, writer.left = writer.left < 0, -1
        await follower.stop()
        wanted = after if has_come else before
        assert (follower.search("hammer", 1, 0).total, len(follower.stock)) == (wanted, wanted), step
        return has_come

    for step in count():
        if not await comes_at(step):
            break
    assert step >= 3


@pytest.mark.parametrize("turns", range(0, 12, 2))
async def test_what_was_not_indexed_at_a_stop_is_at_the_next_start(tmp_path: Path, store: Store, turns: int) -> None:
    store.write(change, ANNA, range(1_100))
    follower = Follower(tmp_path / "index", store)
    await follower.start(Writer())
    follower.feed(*store.write(change, BERT, [1]))
    for _ in range(turns):
        await asyncio.sleep(0)
    await follower.stop()
    assert after_a_restart(tmp_path / "index", store) == 1_101


async def test_a_change_that_failed_is_not_covered_by_the_next(tmp_path: Path, store: Store) -> None:
    follower = Follower(tmp_path / "index", store)
    await follower.start(Writer())
    await until(lambda: follower.is_whole)
    with patch.object(follower.index, "put", side_effect=OSError):
        follower.feed(*store.write(change, ANNA, [1]))
        await until(lambda: not follower.is_whole)
    follower.feed(*store.write(change, BERT, [1]))
    await follower.stop()
    assert after_a_restart(tmp_path / "index", store) == 2
