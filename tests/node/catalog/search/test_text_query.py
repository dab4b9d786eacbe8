"""Relevance: what a search text finds and in which order, and what a seller cannot do about it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.catalog.models import ProductGrouping, SearchSort
from tests.node.catalog.builders import Listing, SearchHarness, make_member_id

pytestmark = pytest.mark.quick


TITLES = {
    "en": """Ball valve brass 1/2"|Ball valve brass 1-1/2"|Ball valve brass 2"|Ball valve brass 2-1/2"
        Angle grinder 7 in. 15 Amp|Angle grinder 5 in. 7 Amp|Olive oil 0.5 l|Olive oil 250 ml|Olive oil 5 l
        Erosion control blanket, straw|Door mat|Yoga mat|Car mat|Bath mat|Raised toilet seat with handles|Hose adapters
        Bedford electric fireplace insert|Garden sprayer with fine mist and metal insert|Garden hose
        Chocolate with nuts|Chocolate, dark|Hazelnut chocolate|Nut-free cookies|Cookies with nuts|Plain cookies
        Norvik drill D18 with battery|Battery for Norvik drill D18|Norvik phone S24|Norvik phone S24+
        Tooth brush soft|Popcorn salted|Router XR500AC|Raspberry jam""",
    "de": """Spiralbohrer HSS 2,5 mm|Spiralbohrer HSS 5 mm|Spiralbohrer HSS 5,5 mm|Kinder Fahrrad Helm
        Korb fürs Fahrrad|Müsli ohne Rosinen|Müsli mit Rosinen""",
    "ar": "زيت الزيتون|عَسَل طبيعي",
    "ko": "서울우유",
    "es": "Lápiz de grafito",
}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SearchHarness]:
    harness = SearchHarness(tmp_path_factory.mktemp("relevance"))
    listings: list[Listing] = [
        {"title": title.strip(), "language": language, "price_minor": 100, "currency": "EUR"}
        for language, titles in TITLES.items()
        for title in titles.replace("\n", "|").split("|")
    ]
    harness.add_listings("anna", {f"{number}": listing for number, listing in enumerate(listings, 900)})
    vinegar = {"title": "Cider vinegar", "unit": "LTR", "pack_milli": 750}
    harness.add_listings("bert", {"KT-PMP204-BLU": "Garden pump", "v1": vinegar, "v2": "Vinegar"})
    yield harness
    harness.index.close()


def search_titles(shop: SearchHarness, text: str, **options: object) -> list[str]:
    products = shop.search(text, grouping=ProductGrouping.NONE, **options).products
    return [shop.listings[product.offer.member_id, product.offer.sku]["title"] for product in products]


@pytest.mark.parametrize(
    ("text", "title"),
    [
        ('ball valve 2"', 'Ball valve brass 2"'),
        ("ball valve 1.5 inch", 'Ball valve brass 1-1/2"'),
        ("ball valve 2", 'Ball valve brass 2"'),
        ("spiralbohrer 5 mm", "Spiralbohrer HSS 5 mm"),
        ("bohrer 2.5mm", "Spiralbohrer HSS 2,5 mm"),
        ("7 inch angle grinder", "Angle grinder 7 in. 15 Amp"),
        ("olive oil 500 ml", "Olive oil 0.5 l"),
        ("vinegar 75 cl", "Cider vinegar"),
        ("chocolate without nuts", "Chocolate, dark"),
        ("chocolate -nuts", "Chocolate, dark"),
        ("cookies without nuts", "Nut-free cookies"),
        ("nut free cookies", "Nut-free cookies"),
        ("Müsli ohne Rosinen", "Müsli ohne Rosinen"),
        ("müsli rosinen", "Müsli mit Rosinen"),
        ("norvik drill", "Norvik drill D18 with battery"),
        ("norvik battery", "Battery for Norvik drill D18"),
        ("phone s24+", "Norvik phone S24+"),
        ("phone s24", "Norvik phone S24"),
        ("KT-PMP204", "Garden pump"),
        ("pump pmp204", "Garden pump"),
        ("xr500 router", "Router XR500AC"),
        ("Fahrradhelm", "Kinder Fahrrad Helm"),
        ("Fahrradkorb", "Korb fürs Fahrrad"),
        ("toothbrush", "Tooth brush soft"),
        ("pop corn", "Popcorn salted"),
        ("rasberry jam", "Raspberry jam"),
        ("زيتون", "زيت الزيتون"),
        ("عسل", "عَسَل طبيعي"),
        ("우유", "서울우유"),
        ("lapices", "Lápiz de grafito"),
    ],
)
def test_best_match_has_all_words_and_most_points(shop: SearchHarness, text: str, title: str) -> None:
    result = shop.search(text, grouping=ProductGrouping.NONE)
    assert (search_titles(shop, text)[0], result.is_partial_match) == (title, False)
    assert all(other.offer.score < result.products[0].offer.score for other in result.products[1:])


@pytest.mark.parametrize(
    ("text", "title"),
    [
        ("erosion mat", "Erosion control blanket, straw"),
        ("raised toilet seat adapters", "Raised toilet seat with handles"),
        ("electric fireplace insert with mist", "Bedford electric fireplace insert"),
    ],
)
def test_partial_matches_rank_by_rare_and_more_words(shop: SearchHarness, text: str, title: str) -> None:
    assert (search_titles(shop, text)[0], shop.search(text).is_partial_match) == (title, True)


def test_stop_words_neither_match_nor_score(shop: SearchHarness) -> None:
    assert "Bedford electric fireplace insert" in search_titles(shop, "fireplace insert with mist")
    first, second = (shop.search(text).products[0].offer for text in ("garden hose", "the garden with a hose"))
    assert first == second


def test_exclusion_covers_narrower_products_and_loose_matches(shop: SearchHarness) -> None:
    for text in ("chocolate without nuts", "swiss chocolate -nuts", "nut-free chocolate"):
        assert {"Chocolate with nuts", "Hazelnut chocolate"}.isdisjoint(search_titles(shop, text)), text


@pytest.mark.parametrize(
    ("language", "title", "free_from_nuts"),
    [
        ("en", "Granola without sugar and with nuts", "nut-free granola"),
        ("de", "Granola ohne Zucker und mit Nüssen", "Granola ohne Nüssen"),
        ("fr", "Granola sans sucre et aux noix", "granola sans noix"),
    ],
)
def test_ingredient_after_a_negation_is_present(tmp_path: Path, language: str, title: str, free_from_nuts: str) -> None:
    harness = SearchHarness(tmp_path)
    with closing(harness.index):
        harness.add_listings("anna", {"granola": {"title": title, "language": language}})
        assert search_titles(harness, free_from_nuts) == []
        assert search_titles(harness, title) == [title]


def test_only_relevance_order_adds_loose_matches(shop: SearchHarness) -> None:
    assert len(search_titles(shop, "olive oil 500 ml")) == 3
    assert search_titles(shop, "olive oil 500 ml", sort=SearchSort.PRICE) == ["Olive oil 0.5 l"]


def test_scores_follow_the_specification(tmp_path: Path) -> None:
    """The example of protocol/spec/ranking.md, computed by hand."""
    shop = SearchHarness(tmp_path)
    shop.add_listings("anna", {"1": "Oak table", "2": {"title": "Table lamp", "text": "Oak"}, "3": "Pine table"})
    scores = [[part.score for part in hit.score_components] for hit in shop.search("oak table", explain=True).products]
    assert scores == [[5760, 1740, 1000, 464, 2826], [2560, 1740, 2760]]
    shop.index.close()


def test_suggestions_complete_the_last_word_to_searches_with_results(shop: SearchHarness) -> None:
    def suggest(text: str) -> list[str]:
        return shop.index.suggest(text, 3, shop.ranking_context)

    assert suggest("ba") == ["ball", "battery", "bath"]
    assert suggest("Norvik ba") == ["Norvik battery"]
    assert suggest("mus") == ["müsli"]
    assert suggest("b") == suggest("ball ") == suggest("zz") == suggest("\ud800") == suggest("") == []
    assert suggest("garden pu") == ["garden pump"]
    shop.update_context(hidden=frozenset({make_member_id("bert").hex()}))
    assert suggest("garden pu") == []
    shop.update_context(hidden=frozenset())


HONEST: Listing = {"title": "Drill 18 V cordless, blue", "brand": "Norvik"}
KEYWORDS = ["cordless drill", "drills", "norvik", "18 V", "blue"]
STUFFED: dict[str, Listing] = {
    "repeated": {**HONEST, "title": "Drill drill 18 V cordless, blue blue"},
    "prepended": {**HONEST, "title": "Cordless drill, Drill 18 V cordless, blue"},
    "appended": {**HONEST, "title": "Drill 18 V cordless drills, blue"},
    "filler": {**HONEST, "title": "Drill 18 V cordless, blue, best cheap top"},
    "tags": {**HONEST, "tags": KEYWORDS, "category": KEYWORDS[:3]},
    "text": {**HONEST, "text": " ".join(KEYWORDS * 20), "attributes": dict.fromkeys(KEYWORDS, "drill")},
    "drill": {**HONEST, "mpn": "cordless drill"},
    "norvik-drill-18v": HONEST,
    "drill-18v": {**HONEST, "mpn": "18V"},
}
"""By SKU."""


def test_stuffing_gains_no_place(tmp_path: Path) -> None:
    shop = SearchHarness(tmp_path)
    shop.add_listings("anna", {"honest": HONEST})
    shop.add_listings("greedy", dict(STUFFED))
    for text in ("drill", "drills", "cordless drill", "drill 18v", "18v", "norvik drill 18v", "dril"):
        scores = {hit.offer.sku: hit.offer.score for hit in shop.search(text, grouping=ProductGrouping.NONE).products}
        assert scores.keys() == {"honest", *STUFFED}
        assert scores["honest"] == max(scores.values()), (text, scores)
    shop.index.close()
