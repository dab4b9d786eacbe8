"""The in-memory feed of recent catalog changes."""

from __future__ import annotations

import asyncio

import pytest

from coopnode.node.catalog.change_feed import MAX_LISTINGS_PER_CHANGE, CatalogChangeEvent, CatalogChangeKind, ChangeFeed
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, PROFILE, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC

pytestmark = pytest.mark.quick


ANNA = StreamId(bytes(20), STREAM_PUBLIC)


def changes_after(feed: ChangeFeed, number: int = 0) -> list[tuple[CatalogChangeKind, str]]:
    changes = feed.get_changes_after(number)
    assert changes is not None
    return [(change.kind, change.sku) for change in changes]


async def test_each_changed_listing_is_reported_once() -> None:
    feed = ChangeFeed()
    stock_change = CollectionChanges(put={b"a\0": b"", b"b\0shed": b""})
    feed.record_change(
        ANNA, {LISTING: CollectionChanges(put={b"a": b""}, removed=[b"c", b"\xff", b""]), STOCK: stock_change}
    )
    assert changes_after(feed) == [
        (CatalogChangeKind.LISTING, "a"),
        (CatalogChangeKind.LISTING, "c"),
        (CatalogChangeKind.LISTING, "b"),
    ]
    feed.record_change(ANNA, {PROFILE: CollectionChanges(put={b"": b""})})
    feed.record_change(StreamId(bytes(20), STREAM_PUBLIC + 1), {LISTING: CollectionChanges(put={b"a": b""})})
    assert feed.last_number == 3


async def test_bulk_change_is_reported_as_one_catalog_change() -> None:
    feed = ChangeFeed()
    for changed in (
        CollectionChanges(is_reset=True),
        CollectionChanges(new_chunks=[1]),
        CollectionChanges(put={b"%d" % number: b"" for number in range(MAX_LISTINGS_PER_CHANGE + 1)}),
    ):
        feed.record_change(ANNA, {LISTING: changed})
    assert changes_after(feed) == [(CatalogChangeKind.CATALOG, "")] * 3


async def test_cursor_outside_buffer_returns_none() -> None:
    feed = ChangeFeed(max_entries=2)
    for block in (1, 1, 2, 3):
        feed.record_block(block)
    assert feed.get_changes_after(1) == [
        CatalogChangeEvent(2, CatalogChangeKind.BLOCK, block_slot=2),
        CatalogChangeEvent(3, CatalogChangeKind.BLOCK, block_slot=3),
    ]
    assert feed.get_changes_after(3) == []
    assert feed.get_changes_after(0) is None
    assert feed.get_changes_after(4) is None
    assert feed.get_changes_after(-1) is None


async def test_wait_ends_on_change_timeout_or_close() -> None:
    feed = ChangeFeed()
    await feed.wait(0)
    waiting = asyncio.create_task(feed.wait(60))
    await asyncio.sleep(0)
    feed.record_block(1)
    await waiting
    waiting = asyncio.create_task(feed.wait(60))
    await asyncio.sleep(0)
    feed.close()
    await waiting
    feed.record_block(2)
    await feed.wait(60)
