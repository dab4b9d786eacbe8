"""Merging of the products on a page of search results."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.catalog.models import ProductGrouping, SearchResults
from coopnode.node.catalog.product_grouping import merge_products
from tests.node.catalog.builders import SearchHarness

pytestmark = pytest.mark.quick


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[SearchHarness]:
    with closing((harness := SearchHarness(tmp_path)).index):
        yield harness


def search(shop: SearchHarness, text: str, grouping: ProductGrouping = ProductGrouping.SIMILAR) -> SearchResults:
    get_listing = shop.ranking_context.get_listing
    return merge_products(
        shop.search(text, grouping=grouping), grouping, lambda offer: get_listing(offer.member_id, offer.sku)
    )


def test_equal_titles_stay_apart_while_codes_are_merged(shop: SearchHarness) -> None:
    drill = {"title": "Drill", "brand": "Acme", "mpn": "XR-500"}
    shop.add_listings("anna", {"a": drill | {"gtin": "4006381333931"}, "b": "Steel drill bit, 5 mm"})
    shop.add_listings("ben", {"a": drill, "b": "Steel drill bit, 5 mm"})
    products = search(shop, "drill", ProductGrouping.CODES).products
    assert sorted((hit.offer.sku, hit.offer_count) for hit in products) == [("a", 2), ("b", 1), ("b", 1)]
    assert len({hit.product_id for hit in products}) == 2
