"""Search URLs and filters, the member map and the product page."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.catalog.categories.tree import get_default_tree
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.products.search_urls import SearchParams
from coopnode.shop.site.filters import get_gross_price_minor
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record, wait_until

pytestmark = pytest.mark.quick


NORTH = {"lat_e7": 470_900_000, "lon_e7": 83_000_000}
SOUTH = {"lat_e7": 470_000_000, "lon_e7": 83_500_000}


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """Anna and Bert sell the same lamp at opposite ends of a valley."""
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("Anna", "Bert")
    lamp: dict[str, Any] = {"gtin": "2050000000010", "currency": "EUR", "category": ["Lamps", "LED"]}
    anna.run_operation(rpc(SetProfile), profile={"name": "Anna", "place": NORTH})
    anna.publish_records(
        [
            listing_record("a", "LED lamp", price_minor=578, **lamp),
            listing_record("c", "Candle", price_minor=90, currency="EUR"),
        ]
    )
    bert.run_operation(rpc(SetProfile), profile={"name": "Bert", "place": SOUTH})
    bert.publish_records(
        [
            listing_record("b", "LED lamp", price_minor=499, **lamp),
            stock_record("b", updated_at_ms=time.time_ns() // 10**6, available=False),
        ]
    )
    coop.sync()
    async with running_node(anna) as node:
        yield node
    coop.close()


async def test_filters_are_removable_links(shop: RunningNode) -> None:
    page = parse_page(await shop.get("/?q=lamp"))
    (link,) = {href for href in page.attribute_values("a", "href") if "category=electrical" in href}
    filtered = parse_page(await shop.get(link))
    assert "1 result" in filtered.text or "2 results" in filtered.text
    assert "/?q=lamp" in filtered.attribute_values("a", "href")  # removes the filter
    assert "No results for “lamp”" in parse_page(await shop.get("/?q=lamp&price=1-2")).text
    assert "points:" in parse_page(await shop.get("/?q=lamp&explain=1")).text
    for invalid in ("price=cheap", "sort=luck", "seller=zz", "cursor=x", "within=x", "within=3"):
        assert (await shop.get(f"/?q=lamp&{invalid}")).status == 400, invalid


async def test_product_page_lists_all_sellers(shop: RunningNode) -> None:
    page = parse_page(await shop.get("/?q=lamp"))
    assert ("€5.78" in page.text, "€4.99" in page.text) == (True, False), "the cheaper one is sold out"
    (link,) = [href for href in page.attribute_values("a", "href") if href.startswith("/product/")]
    product = parse_page(await shop.get(link)).text
    assert product.index("€5.78") < product.index("€4.99")  # sold-out offers come last
    me = shop.node.context.member_id.hex()
    assert "Other sellers" in parse_page(await shop.get(f"/listing/{me}/a")).text
    assert "Other sellers" not in parse_page(await shop.get(f"/listing/{me}/c")).text
    for number in ("1", "x", "9" * 30):
        assert "This product is no longer available." in parse_page(await shop.get(f"/product/{number}"), 404).text


async def test_search_by_distance(shop: RunningNode) -> None:
    me = shop.node.context.member_id.hex()
    await wait_until(lambda: len(shop.node.indexer.locations) == 2)  # locations are loaded after the listings
    text = parse_page(await shop.get(f"/?q=&near={me}&sort=distance")).text
    assert "near Anna ×" in text
    assert "0 m" in text
    assert (await shop.get("/?q=&sort=distance")).status == 200  # no location given
    typed = parse_page(await shop.get("/?q=lamp&near=47.09,+8.3&sort=distance&within=25"))
    assert "near you ×" in typed.text
    assert "within 25 km ×" in typed.text
    assert "You" in typed.text  # on the map
    assert "/?q=lamp&sort=distance" in typed.attribute_values(
        "a", "href"
    )  # removing the location also removes the radius
    assert "near Anna ×" in parse_page(await shop.get("/?q=lamp&near=Anna")).text
    unknown_place = await shop.get("/?q=lamp&near=%3Cb%3EAtlantis&sort=distance")
    assert "We could not find “<b>Atlantis”." in parse_page(unknown_place).text
    assert "<b>Atlantis" not in unknown_place.text
    assert (
        "2 km" in parse_page(await shop.get("/members")).text or "5 km" in parse_page(await shop.get("/members")).text
    )


def test_url_encodes_the_whole_search() -> None:
    params = SearchParams(
        {"q": " lamp ", "category": "electrical/lighting", "price": "100-", "stock": "yes", "other": "x"},
        get_default_tree(),
    )
    query = params.to_query(20)
    assert (query.text, query.category, query.price_from, query.price_to) == (
        "lamp",
        ("electrical", "lighting"),
        100,
        None,
    )
    assert query.in_stock
    assert params.path(category="") == "/?q=lamp&price=100-&stock=yes"
    with pytest.raises(InvalidInputError):
        SearchParams({"price": "-"}, get_default_tree()).to_query(20)


@pytest.mark.parametrize(
    ("tax_fields", "minor"),
    [
        ({}, 645),
        ({"tax_bp": 1_900}, 645),  # tax is added only if the listing says it is excluded
        ({"tax_bp": 1_900, "tax_included": True}, 645),
        ({"tax_bp": 1_900, "tax_included": False}, 768),
    ],
)
def test_offers_are_compared_by_gross_price(tax_fields: ListingView, minor: int) -> None:
    assert get_gross_price_minor({"price": {"minor": 645, "currency": "EUR", "text": ""}, **tax_fields}) == minor
