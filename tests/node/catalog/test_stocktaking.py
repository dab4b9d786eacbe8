"""What is in stock is the same after a start, whether it comes from a slip or from the records."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.catalog.follower import Follower
from coopnode.catalog.listed import lot_of
from coopnode.catalog.stocktaking import FEWEST, Stocktaker, finish
from coopnode.store import Tables
from coopnode.store.catalogue import Catalogue
from coopnode.store.tries import Changed
from protocol.head import Stream
from protocol.limits import STREAM_PUBLIC
from protocol.records import STOCK, stock_key
from tests.node.catalog.test_catching_up import Writer
from tests.node.server.coops import Coop, stock, until


class Shop:
    """A member with every second article in stock."""

    def __init__(self, folder: Path, coop: Coop) -> None:
        (self._anna,) = coop.found("Anna")
        self.store, self.folder = self._anna.core.store, folder / "stock"
        self.stream = Stream(self._anna.core.member_id, STREAM_PUBLIC)
        self.slip = self.folder / self.stream.member_id.hex()
        self.there: set[int] = set()
        self.counts({number: number % 2 for number in range(2 * FEWEST)})

    def counts(self, quantities: dict[int, int | None]) -> None:
        """Publish quantities; None takes the record away."""
        said: Any = [
            (STOCK, stock_key(str(sku)), None) if count is None else stock(str(sku), said_ms=1, quantity_milli=count)
            for sku, count in quantities.items()
        ]
        self._anna.put(said)
        self.there = (self.there - quantities.keys()) | {sku for sku, count in quantities.items() if count}

    def started(self) -> Stocktaker:
        taker = Stocktaker(self.folder, self.store)
        finish(taker.reading())
        return taker

    def counts_at_a_start(self) -> bool:
        """Start, check what is in stock, and return whether the records were read for it."""
        with patch.object(Catalogue, "sweep", autospec=True, side_effect=Catalogue.sweep) as sweep:
            found = self.started().stock
        assert len(found) == len(self.there)
        assert all(found.has(lot_of(self.stream.member_id, b"%d" % sku)) for sku in self.there)
        return sweep.called

    def forgets_operations(self, tables: Tables) -> None:
        held = tables.catalogue.held(self.stream)
        assert held is not None
        tables.catalogue.drop_ops(held)


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[Shop]:
    coop = Coop(tmp_path)
    yield Shop(tmp_path, coop)
    coop.close()


def test_a_slip_spares_the_records(shop: Shop) -> None:
    assert shop.counts_at_a_start()
    finish(shop.started().writing())
    shop.store.write(shop.forgets_operations)
    assert not shop.counts_at_a_start()


def test_a_slip_that_a_crash_has_left_behind_is_brought_up_to_date(shop: Shop) -> None:
    finish(shop.started().writing())
    shop.counts({0: 5, 1: 0, 3: None, 5: None})
    shop.counts({5: 1, 2: 1})
    shop.counts({2: None})
    assert not shop.counts_at_a_start()
    shop.store.write(shop.forgets_operations)
    assert shop.counts_at_a_start()


@pytest.mark.parametrize(
    "damage",
    [lambda _: b"", lambda data: data[:-8], lambda data: data[:40], lambda data: data[:-1] + bytes([data[-1] ^ 1])],
    ids=["empty", "cut at a lot", "cut in the head", "one bit"],
)
def test_a_damaged_slip_is_passed_over(shop: Shop, damage: Callable[[bytes], bytes]) -> None:
    finish(shop.started().writing())
    shop.slip.write_bytes(damage(shop.slip.read_bytes()))
    assert shop.counts_at_a_start()


def test_no_slip_is_written_while_a_change_is_on_its_way(shop: Shop) -> None:
    taker = shop.started()
    shop.counts({0: 5})
    finish(taker.writing())
    assert not shop.slip.exists()
    seq = shop.store.read(lambda tables: tables.catalogue.last_change())
    taker.hear(shop.stream, Changed(gone=True), moved=False, seq=seq)
    finish(taker.writing())
    assert not shop.counts_at_a_start()


def test_no_slip_is_written_of_a_count_that_was_broken_off(shop: Shop) -> None:
    taker = shop.started()
    seq = shop.store.read(lambda tables: tables.catalogue.last_change())
    with patch.object(Catalogue, "sweep", side_effect=OSError), pytest.raises(OSError):
        taker.hear(shop.stream, Changed(gone=True), moved=False, seq=seq)
    finish(taker.writing())
    assert not shop.slip.exists()


def test_the_slip_of_a_catalogue_that_is_gone_goes_too(shop: Shop) -> None:
    finish(shop.started().writing())
    shop.store.write(lambda tables: tables.catalogue.drop_head(shop.stream))
    taker = shop.started()
    finish(taker.writing())
    assert (len(taker.stock), shop.slip.exists()) == (0, False)


def test_a_disk_that_takes_no_slip_stops_nothing(shop: Shop, caplog: pytest.LogCaptureFixture) -> None:
    shop.folder.touch()
    finish(shop.started().writing())
    assert "the next start takes longer" in caplog.text
    assert shop.counts_at_a_start()


async def test_a_follower_leaves_slips_when_it_stops(shop: Shop, tmp_path: Path) -> None:
    follower = Follower(tmp_path, shop.store)
    await follower.start(Writer())
    await until(shop.slip.exists)
    shop.counts({0: 5})
    seq = shop.store.read(lambda tables: tables.catalogue.last_change())
    follower.feed(shop.stream, {STOCK: Changed(gone=True)}, seq)
    await follower.stop()
    shop.store.write(shop.forgets_operations)
    assert not shop.counts_at_a_start()
