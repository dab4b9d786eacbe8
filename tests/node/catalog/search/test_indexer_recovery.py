"""Tests that the search indexer follows the database through changes, crashes and restores."""

from __future__ import annotations

import asyncio
import itertools
import json
from collections.abc import Callable
from pathlib import Path

import pytest

from coopnode.node.catalog.search import indexer
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.inventory.rpc_schemas import RemoveListing
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.encoding import encode
from tests.support.members import InMemoryCoop
from tests.support.network import wait_until
from tests.support.rpc import rpc


@pytest.fixture
def anna(net: InMemoryCoop) -> NodeContext:
    net.create_coop("anna")
    return net["anna"].context


def publish_rows(context: NodeContext, rows: dict[bytes, bytes | None], collection: str = LISTING) -> PostCommit:
    def publish(tx: Transaction) -> PostCommit:
        tx.pending_edits.add([(collection, key, value) for key, value in rows.items()])
        context.publish(tx)
        return tx.post_commit

    return context.write(publish)


def encode_title(text: str) -> bytes:
    return encode({"title": text})


def search_skus(search_indexer: SearchIndexer, text: str) -> list[str]:
    return sorted(hit.sku for hit in search_indexer.search(text, 50, 0).hits)


def open_indexer(context: NodeContext) -> SearchIndexer:
    """Open an indexer and catch up, as at node startup."""
    search_indexer = SearchIndexer(context.data_dir.index, context.database)
    search_indexer.catch_up_sync()
    return search_indexer


def test_offline_changes_are_indexed_at_next_start(anna: NodeContext) -> None:
    publish_rows(anna, {b"a": encode_title("wheat flour"), b"b": encode_title("rye flour")})
    search_indexer = open_indexer(anna)
    assert search_skus(search_indexer, "flour") == ["a", "b"]
    checkpoint = search_indexer.searchable_seq
    search_indexer.index.close()
    publish_rows(anna, {b"a": None, b"b": encode_title("rye bread"), b"c": encode_title("spelt flour")})
    reopened = open_indexer(anna)
    assert search_skus(reopened, "flour") == ["c"]
    assert search_skus(reopened, "bread") == ["b"]
    assert reopened.searchable_seq > checkpoint
    reopened.index.close()


@pytest.mark.parametrize("ahead", [2, 100])
def test_index_ahead_of_restored_database_is_rolled_back(anna: NodeContext, ahead: int) -> None:
    publish_rows(anna, {b"a": encode_title("wheat flour")})
    search_indexer = open_indexer(anna)
    search_indexer.index.add_listings(
        anna.member_id, [(b"b", encode_title("flour that nobody has any more"))], is_new=True
    )
    search_indexer.index.commit(search_indexer.searchable_seq + ahead)
    search_indexer.index.close()
    publish_rows(anna, {b"c": encode_title("rye flour")})
    reopened = open_indexer(anna)
    assert search_skus(reopened, "flour") == ["a", "c"]
    assert reopened.searchable_seq == anna.database.read(lambda tx: tx.catalogs.get_last_change_seq())
    reopened.index.close()


def test_missing_index_is_rebuilt(anna: NodeContext, tmp_path: Path) -> None:
    publish_rows(anna, {b"sku-%d" % number: encode_title(f"article {number}") for number in range(3_000)})
    open_indexer(anna).index.close()
    fresh = SearchIndexer(tmp_path / "another index", anna.database)
    assert fresh.search("article", 1, 0).total == 0
    fresh.catch_up_sync()
    assert fresh.search("article", 1, 0).total == 3_000
    fresh.index.close()


def test_invalid_listings_are_not_indexed(anna: NodeContext) -> None:
    publish_rows(
        anna, {b"good": encode_title("flour"), b"bad": encode({"text": "flour without a title"}), b"worse": b"\xc1"}
    )
    search_indexer = open_indexer(anna)
    assert search_skus(search_indexer, "flour") == ["good"]
    search_indexer.index.close()


async def test_changes_are_indexed_incrementally(anna: NodeContext) -> None:
    search_indexer = SearchIndexer(anna.data_dir.index, anna.database)

    await search_indexer.start()
    steps: list[tuple[dict[bytes, bytes | None], int]] = [
        ({b"sku-%d" % number: encode_title(f"article {number}") for number in range(500)}, 500),
        ({b"sku-%d" % number: encode_title(f"thing {number}") for number in range(300)}, 200),
        ({b"sku-400": encode_title("thing 400"), b"sku-401": None}, 198),
    ]
    for rows, expected in steps:
        for published in publish_rows(anna, rows).published:
            search_indexer.submit_change(published.head.stream, published.changed, published.change_seq)
            for _ in range(3_000):
                if search_indexer.searchable_seq >= published.change_seq:
                    break
                await asyncio.sleep(0.01)
        assert search_indexer.search("article", 1, 0).total == expected
    assert search_indexer.search("thing", 1, 0).total == 301
    await search_indexer.stop()


@pytest.mark.parametrize("settles", [True, False])
async def test_idle_index_releases_merged_segments(
    anna: NodeContext, monkeypatch: pytest.MonkeyPatch, settles: bool
) -> None:
    monkeypatch.setattr(indexer, "REFRESH_DELAYS_S", (0.05,) if settles else (3_600.0,))

    search_indexer = SearchIndexer(anna.data_dir.index, anna.database)
    meta = anna.data_dir.index / "tantivy" / "meta.json"
    segment_count = 0
    for number in itertools.count(1):  # Tantivy merges in background threads once there are eight segments
        search_indexer.index.add_listings(
            anna.member_id, [(b"sku-%d" % number, encode({"title": "article"}))], is_new=True
        )
        search_indexer.index.commit(number)
        segment_count = search_indexer.index._index.searcher().num_segments
        await asyncio.sleep(0.05)
        if len(json.loads(meta.read_text())["segments"]) < segment_count:
            break
    await search_indexer.start()
    for _ in range(3_000 if settles else 0):
        if search_indexer.index._index.searcher().num_segments < segment_count:
            break
        await asyncio.sleep(0.01)
    assert (search_indexer.index._index.searcher().num_segments < segment_count) is settles
    await search_indexer.stop()


async def test_stock_updates_do_not_commit_index_until_idle(anna: NodeContext, monkeypatch: pytest.MonkeyPatch) -> None:

    async def wait_for(condition: Callable[[], bool]) -> None:
        for _ in range(3_000):
            if condition():
                return
            await asyncio.sleep(0.01)
        raise AssertionError("timed out")

    def feed(post_commit: PostCommit) -> int:
        (published,) = post_commit.published
        search_indexer.submit_change(published.head.stream, published.changed, published.change_seq)
        return published.change_seq

    monkeypatch.setattr(indexer, "REFRESH_DELAYS_S", (3_600.0,))
    search_indexer = SearchIndexer(anna.data_dir.index, anna.database)
    await search_indexer.start()
    listing_seq = feed(publish_rows(anna, {b"flour": encode_title("wheat flour")}))
    await wait_for(lambda: search_indexer.index.checkpoint == listing_seq)
    stock_seq = feed(publish_rows(anna, {b"flour": encode({"updated_at_ms": 1, "quantity_milli": 5})}, STOCK))
    await wait_for(lambda: search_indexer.searchable_seq == stock_seq)
    assert search_indexer.index.checkpoint == listing_seq, "the update is visible immediately, without a commit"
    listing_seq = feed(publish_rows(anna, {b"bread": encode_title("rye bread")}))
    await wait_for(lambda: search_indexer.index.checkpoint == listing_seq)

    monkeypatch.setattr(indexer, "REFRESH_DELAYS_S", (0.01,))
    listing_seq = feed(publish_rows(anna, {b"cake": encode_title("plum cake")}))
    await wait_for(lambda: search_indexer.index.checkpoint == listing_seq)
    stock_seq = feed(publish_rows(anna, {b"flour": encode({"updated_at_ms": 2, "quantity_milli": 4})}, STOCK))
    await wait_for(lambda: search_indexer.index.checkpoint == stock_seq)
    await search_indexer.stop()


def test_removed_listing_is_not_found(net: InMemoryCoop, anna: NodeContext) -> None:
    publish_rows(anna, {b"a": encode_title("flour"), b"b": encode_title("flour")})
    net.run_operation("anna", rpc(RemoveListing), sku="a")
    search_indexer = open_indexer(anna)
    assert search_skus(search_indexer, "flour") == ["b"]
    search_indexer.index.close()


async def test_corrupt_index_is_rebuilt_while_running(anna: NodeContext, monkeypatch: pytest.MonkeyPatch) -> None:
    """The database has everything needed to rebuild after a full disk or a lost file."""
    monkeypatch.setattr(indexer, "RETRY_DELAY_S", 0)
    monkeypatch.setattr(indexer, "REFRESH_DELAYS_S", (0.001,))
    publish_rows(anna, {b"a": encode_title("wheat flour")})
    search_indexer = SearchIndexer(anna.data_dir.index, anna.database)

    await search_indexer.start()
    await wait_until(lambda: search_indexer.searchable_seq > 0, "for the first index")
    broken = search_indexer.index
    broken.is_corrupt = True  # as a failed search would
    await wait_until(
        lambda: search_indexer.index is not broken and search_indexer.searchable_seq > 0, "for the rebuilt index"
    )
    assert search_skus(search_indexer, "flour") == ["a"]
    await search_indexer.stop()
