"""Availability order, option filters, and counts that equal what a buyer gets by paging through the results."""

from __future__ import annotations

import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.catalog.models import ProductHit, SearchSort, parse_attributes
from coopnode.node.catalog.search.ranking_context import index_seller_bits
from coopnode.node.catalog.search.text_query import TextQuery
from tests.node.catalog.builders import Listing, SearchHarness, make_member_id


@pytest.fixture
def shops(tmp_path: Path) -> Iterator[SearchHarness]:
    harness = SearchHarness(tmp_path)
    yield harness
    harness.index.close()


def make_shirt(number: int, **fields: Any) -> Listing:
    shirt = {"title": "Blue linen shirt", "brand": f"Brand {number % 3}", "mpn": f"model{number}"}
    return shirt | {"price_minor": 100 + 30 * number, "currency": "EUR"} | fields


def read_pages(shops: SearchHarness, text: str, **options: Any) -> list[ProductHit]:
    pages = [shops.search(text, **options)]
    while pages[-1].cursor:
        pages.append(shops.search(text, cursor=pages[-1].cursor, **options))
    products = [product for page in pages for product in page.products]
    assert {(page.total, page.is_exact) for page in pages} == {(len(products), True)}
    return products


def to_filter(facet: str, value: str) -> dict[str, Any]:
    if facet == "price":
        return dict(zip(("price_from", "price_to"), map(int, value.split("-")), strict=True))
    if facet == "seller":
        return {"seller": bytes.fromhex(value)}
    if facet == "stock":
        return {"in_stock": True}
    return {facet: {"attributes": parse_attributes(value), "category": tuple(value.split("/"))}.get(facet, value)}


@pytest.mark.parametrize("sort", [SearchSort.RELEVANCE, SearchSort.PRICE, SearchSort.FRESHNESS])
@pytest.mark.parametrize("available", [0, 10, 20, 150])
def test_sold_out_products_come_last_and_once(shops: SearchHarness, sort: SearchSort, available: int) -> None:
    shops.add_listings("anna", {f"out{n}": make_shirt(n, title="Shirt") for n in range(60)}, stock=0)
    shops.add_listings("bert", {"out": make_shirt(99)}, stock=0)
    shops.add_listings("cora", {f"in{n}": make_shirt(100 + n) for n in range(available)})
    shops.stock.remove(make_member_id("cora"), [b"in0\0"])  # A product without a stock record can be ordered.
    by_cursor = [product.offer.sku for product in read_pages(shops, "shirt", sort=sort)]
    by_offset = [hit.sku for hit in shops.index.search("shirt", 300, 0, shops.ranking_context).hits]
    for skus in (by_cursor, by_offset):
        assert [sku[0] for sku in skus] == ["i"] * available + ["o"] * 61
        assert len(set(skus)) == len(skus)
    assert ("out" in by_cursor[:20]) is (available < 20), "sellers share the places that are left"
    assert shops.search_skus("shirt", is_lookup=True)[0].startswith("out")


def test_sold_out_product_stays_first_for_its_barcode(shops: SearchHarness) -> None:
    pen = {"title": "Pen", "gtin": "4006381333931"}
    shops.add_listings("anna", {"pen": pen}, stock=0)
    shops.add_listings("bert", {"refill": "Refill for 4006381333931"})
    assert shops.search_skus("4006381333931")[0] == "pen"
    shops.add_listings("cora", {"stocked": pen | {"title": "Pen with a long title"}})
    assert shops.search_skus("4006381333931")[0] == "stocked"


@pytest.mark.parametrize("text", ["shirt", "blue linen shirt"])
@pytest.mark.parametrize("selected", [{}, {"in_stock": True}, {"brand": "Brand 1"}, {"attributes": (("size", "m"),)}])
def test_each_facet_count_is_the_number_of_its_results(
    shops: SearchHarness, text: str, selected: dict[str, Any]
) -> None:
    rng = random.Random(1)
    for seller, numbers in (("anna", range(70)), ("bert", range(50, 100)), ("cora", range(100, 160))):
        listings: dict[str, Listing | str] = {
            f"{n}": make_shirt(n, attributes={"Size": rng.choice(("M", "m", "1.5", "15"))})
            | ({"variant_of": f"family{n // 5}"} if seller == "cora" else {})
            | ({"title": "Red linen shirt"} if n < 30 else {})
            | ({"currency": "CHF"} if n == 40 else {})
            for n in numbers
        }
        shops.add_listings(seller, listings)
        for sku in rng.sample(sorted(listings), 20):
            shops.set_quantity(seller, sku, 0)
    options = selected | {"group_variants": True}
    facets = {facet.name: facet.counts for facet in shops.search(text, **options).facets}
    shops.update_context(
        sellers_by_bits=index_seller_bits(make_member_id(name).hex() for name in ("anna", "bert", "cora"))
    )
    assert facets == {facet.name: facet.counts for facet in shops.search(text, **options).facets}
    assert sorted(entry.value.lower() for entry in facets["attributes"]) == ["size:1.5", "size:15", "size:m"]
    for name, counts in facets.items():
        for entry in counts:
            assert len(read_pages(shops, text, **options | to_filter(name, entry.value))) == entry.count, entry


def test_variants_that_others_sell_too_are_counted_as_shown(shops: SearchHarness) -> None:
    shops.add_listings("anna", {f"{n}": make_shirt(n, variant_of=f"family{n // 3}") for n in range(12)})
    shops.add_listings("bert", {f"{n}": make_shirt(n) for n in range(0, 12, 2)})
    for seed in range(10):
        shops.update_context(seed=seed)
        assert read_pages(shops, "shirt", group_variants=True)


def test_estimates_are_marked(shops: SearchHarness) -> None:
    shops.add_listings("anna", {f"{n}": make_shirt(n) for n in range(1_001)})
    results = shops.search("shirt")
    assert (results.total, results.is_exact, {facet.is_exact for facet in results.facets}) == (1_001, False, {False})


def test_sellers_with_the_same_bits_are_not_told_apart_by_them() -> None:
    assert index_seller_bits(["00000100", "000001ff", "00000200"]) == {1: "", 2: "00000200"}


def test_known_brands_are_counted_without_running_the_query_again(
    shops: SearchHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    shops.add_listings("anna", {f"{n}": make_shirt(n) for n in range(7)} | {"plain": "Shirt"})
    shops.update_context(sellers_by_bits=index_seller_bits([make_member_id("anna").hex()]))
    first = shops.search("shirt")
    monkeypatch.delattr(TextQuery, "build_filter")
    assert shops.search("shirt") == first
    [brands] = (facet.counts for facet in first.facets if facet.name == "brand")
    assert [(entry.value, entry.count) for entry in brands] == [("Brand 0", 3), ("Brand 1", 2), ("Brand 2", 2)]


def test_offers_are_found_alike_once_the_shared_products_are_listed(shops: SearchHarness) -> None:
    shops.add_listings("anna", {f"{n}": make_shirt(n) for n in range(1_001)})
    shops.add_listings("bert", {"1": make_shirt(1, title="Hemd")})
    for _ in range(10):  # 20 lookups each; the list is made after 100
        products = shops.search("linen", sort=SearchSort.PRICE).products
        assert [product.offer_count for product in products[:3]] == [1, 2, 1]
