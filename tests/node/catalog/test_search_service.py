"""Search from published records through the indexer and seller signals to the result."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.node.catalog.models import SearchLocation, SearchQuery, SearchResults, SearchSort
from coopnode.node.catalog.search import ranking, seller_ranking_factors
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK
from tests.support.members import InMemoryCoop

pytestmark = pytest.mark.quick


Row = tuple[str, bytes, dict[str, Any] | None]
MUNICH = {"lat_e7": 481_371_540, "lon_e7": 115_761_240}


@pytest.fixture
def anna(net: InMemoryCoop) -> NodeContext:
    net.create_coop("anna")
    return net["anna"].context


def publish(context: NodeContext, *rows: Row) -> PostCommit:
    def put(tx: Transaction) -> PostCommit:
        encoded = [
            (name, key, None if value is None else records.encode_record(name, key, value)) for name, key, value in rows
        ]
        tx.pending_edits.add(encoded)
        context.publish(tx)
        return tx.post_commit

    return context.write(put)


def listing(sku: str, title: str) -> Row:
    return LISTING, records.make_listing_key(sku), {"title": title, "price_minor": 100, "currency": "EUR"}


def stock(sku: str, quantity: int) -> Row:
    return STOCK, records.make_stock_key(sku), {"quantity_milli": quantity * 1_000, "updated_at_ms": 1}


@pytest.fixture
def search_indexer(anna: NodeContext) -> Iterator[SearchIndexer]:
    publish(anna, listing("a", "Wheat flour"), listing("b", "Rye flour"), stock("a", 3), stock("b", 0))
    publish(anna, (PROFILE, PROFILE_KEY, {"name": "Anna", "place": MUNICH}))
    started = SearchIndexer(anna.data_dir.index, anna.database)
    started.catch_up_sync()
    yield started
    started.index.close()


def run_search(context: NodeContext, follower: SearchIndexer, text: str = "", **options: Any) -> SearchResults:
    service = SearchService(follower, context)
    return context.database.read(service.search, SearchQuery(text, **options))


def test_stock_and_locations_are_loaded_at_startup(anna: NodeContext, search_indexer: SearchIndexer) -> None:
    assert [product.offer.sku for product in run_search(anna, search_indexer, "flour", in_stock=True).products] == ["a"]
    near = SearchLocation(482_000_000, 115_761_240)
    (first, _) = run_search(anna, search_indexer, "flour", near=near, sort=SearchSort.DISTANCE).products
    assert first.offer.distance_m is not None
    assert 6_900 < first.offer.distance_m < 7_100
    assert run_search(anna, search_indexer, "flour", near=SearchLocation(482_000_000, 115_761_240, 5_000)).total == 0


def test_explanation_uses_stored_seller_data(anna: NodeContext, search_indexer: SearchIndexer) -> None:
    for product in run_search(anna, search_indexer, "flour", explain=True).products:
        assert sum(component.score for component in product.score_components) == product.offer.score
        assert [reason.name for reason in product.score_components][-1] == "rank_freshness", (
            "the listings were just published"
        )


def test_all_offers_of_product_can_be_listed(anna: NodeContext, search_indexer: SearchIndexer) -> None:
    service = SearchService(search_indexer, anna)
    product = anna.database.read(service.search, SearchQuery("wheat")).products[0]
    assert [offer.sku for offer in anna.database.read(service.find_offers, product.product_id, SearchQuery())] == ["a"]


async def test_stock_changes_need_no_index_commit(anna: NodeContext, search_indexer: SearchIndexer) -> None:

    checkpoint = search_indexer.index.checkpoint
    changes: list[tuple[list[Row], list[str]]] = [
        ([stock("a", 0), stock("b", 2)], ["b"]),
        ([(STOCK, records.make_stock_key("b"), None)], []),
        ([stock(f"{number}", 1) for number in range(3_000)] + [stock("a", 1)], ["a"]),
    ]
    for rows, expected in changes:
        for published in publish(anna, *rows).published:
            search_indexer.submit_change(published.head.stream, published.changed, published.change_seq)
        await asyncio.gather(*search_indexer._jobs)
        assert [
            product.offer.sku for product in run_search(anna, search_indexer, "flour", in_stock=True).products
        ] == expected
    for published in publish(anna, (PROFILE, PROFILE_KEY, {"name": "Anna"})).published:
        search_indexer.submit_change(published.head.stream, published.changed, published.change_seq)
    await asyncio.gather(*search_indexer._jobs)
    assert search_indexer.locations == {}
    assert search_indexer.index.checkpoint == checkpoint


def test_distance_calculation_and_bounds() -> None:
    place = (MUNICH["lat_e7"], MUNICH["lon_e7"])
    berlin = SearchLocation(525_200_000, 134_050_000)
    assert seller_ranking_factors.compute_distance_m(berlin, place) == pytest.approx(504_000, rel=0.01)
    assert (
        seller_ranking_factors.compute_distance_m(SearchLocation(525_200_000, 134_050_000, 100_000), place) is None
    ), "outside the latitude bound"
    assert seller_ranking_factors.compute_distance_m(SearchLocation(0, 1_799_999_999), (0, -1_799_999_999)) == 0, (
        "across the date line"
    )


def test_seller_score_components() -> None:
    names = [
        reason.name
        for reason in ranking.explain_seller_score(
            ranking.DEFAULT_WEIGHTS, criteria_count=2, age_ms=5, distance_m=9, within_m=90
        )
    ]
    assert names == ["rank_proximity", "rank_freshness"], "criteria have no weight by default"
    assert ranking.explain_seller_score(ranking.DEFAULT_WEIGHTS, age_ms=10**9, distance_m=90, within_m=90) == ()
    custom_weights = ranking.get_weights({"rank_criterion": 15})
    assert ranking.explain_seller_score(custom_weights, criteria_count=2)[0].score == 3_000


def test_result_is_reused_until_a_change_affects_it(anna: NodeContext, search_indexer: SearchIndexer) -> None:
    service = SearchService(search_indexer, anna)
    totals = []
    with patch.object(search_indexer.index, "search_products", wraps=search_indexer.index.search_products) as search:
        for row in (stock("a", 2), stock("a", 1), stock("b", 4), listing("a", "Wheat bran")):
            (published,) = publish(anna, row).published
            search_indexer._apply_change(published.head.stream, published.changed, published.change_seq)
            search_indexer._advance()
            totals.append(
                (anna.database.read(service.search, SearchQuery("flour", in_stock=True)).total, search.call_count)
            )
    assert totals == [(1, 1), (1, 1), (2, 2), (1, 3)]
