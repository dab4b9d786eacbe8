"""Whatever a seller can make expensive leaves the event loop before it starts. The clock stands still here."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.inline_work import InlineRunner
from coopnode.node.catalog.models import ProductGrouping, SearchResults
from coopnode.node.catalog.product_grouping import merge_products
from tests.node.catalog.builders import SearchHarness
from tests.support.inline_work import runs_inline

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


async def test_prefix_is_completed_inline_only_if_few_words_share_its_initial(shop: SearchHarness) -> None:
    words = ["q" + "".join(letters) for letters in product("bcdfghjkl", repeat=4)]
    shop.add_listings("anna", {"m": "Milk", **{f"q{n}": " ".join(words[n::200]) for n in range(200)}})
    results = [await runs_inline(InlineRunner(int), partial(search, shop, text)) for text in ("m", "mi", "q", "qb")]
    assert results == [False, True, False, False]


@pytest.mark.parametrize(
    ("count", "fields", "is_inline"),
    [(2, {}, True), (20, {}, False), (2, {"attributes": {"a": "\ufdfa" * 160}}, False)],
)
async def test_only_few_short_listings_are_compared_inline(
    shop: SearchHarness, count: int, fields: dict[str, Any], is_inline: bool
) -> None:
    shop.add_listings("anna", {f"d{n}": {"title": f"Drill XR-500 type{chr(97 + n)}", **fields} for n in range(count)})
    assert search(shop, "drill").total == count
    assert await runs_inline(InlineRunner(int), partial(search, shop, "drill")) == is_inline


def test_equal_titles_stay_apart_while_codes_are_merged(shop: SearchHarness) -> None:
    drill = {"title": "Drill", "brand": "Acme", "mpn": "XR-500"}
    shop.add_listings("anna", {"a": drill | {"gtin": "4006381333931"}, "b": "Steel drill bit, 5 mm"})
    shop.add_listings("ben", {"a": drill, "b": "Steel drill bit, 5 mm"})
    products = search(shop, "drill", ProductGrouping.CODES).products
    assert sorted((hit.offer.sku, hit.offer_count) for hit in products) == [("a", 2), ("b", 1), ("b", 1)]
    assert len({hit.product_id for hit in products}) == 2
