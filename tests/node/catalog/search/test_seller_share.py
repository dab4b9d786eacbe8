"""However many listings a seller publishes, the others stay on the first page."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.catalog.models import ProductCode, ProductGrouping, SearchLocation, SearchQuery, SearchSort
from coopnode.node.catalog.search import executor, top_k
from coopnode.node.catalog.search.ranking_context import SellerSignals
from tests.node.catalog.builders import SearchHarness, make_member_id

GTIN = "4006381333931"
FLOUR = {"title": "Flour", "brand": "z", "currency": "EUR", "price_minor": 100, "unit": "KGM"}
WHEAT = FLOUR | {"title": "Wheat flour 1 kg", "brand": "Mill", "price_minor": 900, "gtin": GTIN}


@pytest.fixture
def shops(tmp_path: Path) -> Iterator[SearchHarness]:
    harness = SearchHarness(tmp_path)
    mill = make_member_id("mill").hex()
    sellers = {mill: SellerSignals(9_000, 10**10), make_member_id("greedy").hex(): SellerSignals(1, 1)}
    harness.update_context(sellers=sellers, own_seller=mill)
    yield harness
    harness.index.close()


def flood(shops: SearchHarness, stock: int = 5, **fields: Any) -> None:
    shops.add_listings("greedy", {f"g{n}": FLOUR | {"mpn": f"model{n}"} | fields for n in range(600)}, stock=stock)
    shops.add_listings("mill", {"wheat": WHEAT})


@pytest.mark.parametrize("sort", SearchSort)
@pytest.mark.parametrize("text", ["flour", ""])
def test_rival_is_on_the_first_page_and_every_result_appears_once(
    shops: SearchHarness, sort: SearchSort, text: str
) -> None:
    flood(shops)
    options = {"sort": sort, "near": SearchLocation(0, 0)}
    assert all("wheat" in shops.search_skus(text, limit=limit, **options) for limit in (2, 8, 48))
    pages = [shops.search(text, **options)]
    while pages[-1].cursor:
        pages.append(shops.search(text, cursor=pages[-1].cursor, limit=100, **options))
    skus = [product.offer.sku for page in pages for product in page.products]
    assert skus.index("wheat") == 19, "the page is full and still sorted"
    assert {len(skus), len(set(skus)), *(page.total for page in pages)} == {601}


def test_many_rivals_leave_a_seller_its_share(shops: SearchHarness) -> None:
    flood(shops)
    for seller in "abcde":
        shops.add_listings(seller, {f"{seller}{number}": "Fine rye flour" for number in range(9)})
    skus = shops.search_skus("flour", grouping=ProductGrouping.NONE)
    assert [sku[0] == "g" for sku in skus] == [True] * 4 + [False] * 16


def test_results_by_offset(shops: SearchHarness) -> None:
    flood(shops)
    skus = [
        hit.sku
        for start, limit in ((0, 3), (3, 10), (13, 900))
        for hit in shops.index.search("flour", limit, start).hits
    ]
    assert (skus.index("wheat"), len(skus), len(set(skus))) == (4, 601, 601)


@pytest.mark.parametrize("fields", [{"stock": 0}, {"variant_of": "one"}, {"mpn": "model1"}])
def test_listings_that_take_no_place_cannot_end_the_ranking(
    shops: SearchHarness, monkeypatch: pytest.MonkeyPatch, fields: dict[str, Any]
) -> None:
    for module in (top_k, executor):
        monkeypatch.setattr(module, "MAX_HITS", 550)
    flood(shops, **fields)
    assert "wheat" in shops.search_skus("flour", in_stock=True, group_variants=True)


@pytest.mark.parametrize("fields", [{"currency": "USD"}, {"unit": "LTR"}])
def test_volume_does_not_choose_the_currency_or_measure(shops: SearchHarness, fields: dict[str, Any]) -> None:
    flood(shops, **fields)
    assert shops.search_skus("flour", sort=SearchSort.UNIT_PRICE) == ["wheat"]


def test_copies_of_a_product_do_not_bury_its_other_offers(shops: SearchHarness) -> None:
    flood(shops, gtin=GTIN, title=WHEAT["title"])
    (product,) = shops.search("flour").products
    offers = shops.index.find_offers(product.product_id, SearchQuery(sort=SearchSort.PRICE), shops.ranking_context)
    assert (product.offer_count, len(offers), offers[-1].sku) == (11, 11, "wheat")
    assert (make_member_id("mill"), "wheat") in shops.index.find_by_code(ProductCode(GTIN, True, None), 50)


def test_suggestions_include_other_sellers_words(shops: SearchHarness) -> None:
    shops.add_listings("greedy", {f"g{number}": f"Flo{chr(97 + number % 26)}x" for number in range(260)})
    shops.add_listings("mill", {"wheat": WHEAT})
    assert "flour" in shops.index.suggest("flo", 5, shops.ranking_context)


@pytest.mark.parametrize(
    ("text", "title", "pattern", "language"),
    [
        ("zwerg ", "Gartenzwerg", "{}xyzwerg", "de"),
        ("televi", "Television", "televi{}", "en"),
        ("painting ", "Painted vase", "paintx{}", "en"),
    ],
)
def test_invented_words_do_not_displace_a_rivals_word(
    shops: SearchHarness, text: str, title: str, pattern: str, language: str
) -> None:
    shops.add_listings("mill", {"rival": {"title": title, "language": language}})
    assert shops.search_skus(text) == ["rival"]
    words = 2 * [pattern.format(first + second) for first in "bcdfghjkl" for second in "bcdfghjkl"]
    shops.add_listings("greedy", {f"g{n}": {"title": word, "language": language} for n, word in enumerate(words)})
    assert "rival" in shops.search_skus(text)


def test_exact_matches_of_one_seller_leave_room_for_close_matches(shops: SearchHarness) -> None:
    for seller in ("mill", "farm"):
        shops.add_listings(seller, {f"{seller}{n}": {"title": "Spelt semolina"} for n in range(5)})
    shops.add_listings("greedy", {f"g{n}": {"title": f"Coarse spelt semolina {n}"} for n in range(30)})
    page = shops.search_skus("coarse spelt semolina", limit=20)
    assert [sku.startswith("g") for sku in page] == 16 * [True] + 4 * [False]
    shops.add_listings("mill", {"exact": {"title": "Coarse spelt semolina"}})
    assert [sku for sku in shops.search_skus("coarse spelt semolina", limit=20) if sku[0] != "g"] == ["exact"]


def test_invented_codes_do_not_displace_a_rivals_code(shops: SearchHarness) -> None:
    shops.add_listings("mill", {"QX700Z": {"title": "Drill"}})
    shops.add_listings("greedy", {f"QX700A{n}": {"title": "Saw"} for n in range(60)})
    assert "QX700Z" in shops.search_skus("qx700")
