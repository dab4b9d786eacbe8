"""Search execution: matching, filters, sorting, product grouping and pagination."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from coopnode.common.errors import InvalidInputError
from coopnode.common.units import BaseUnit
from coopnode.node.catalog.models import ProductGrouping, ProductHit, SearchLocation, SearchQuery, SearchSort
from coopnode.node.catalog.product_identity import ProductMatchKind
from coopnode.node.catalog.search import ranking
from coopnode.node.catalog.search.ranking import RankingWeights
from coopnode.node.catalog.search.ranking_context import SellerSignals
from tests.node.catalog.builders import Listing, SearchHarness, make_member_id

BOLT: Listing = {
    "title": "Hexagon bolt M8 x 40 mm",
    "brand": "Ironside",
    "category": ["Hardware", "Fasteners", "Bolts"],
    "attributes": {"Thread": "M8", "Colour": "blue"},
    "gtin": "4006381333931",
    "mpn": "933-8-40",
    "price_minor": 600,
    "currency": "EUR",
    "unit": "C62",
    "pack_milli": 100_000,
    "language": "en",
}
NUT: Listing = {
    "title": "Hexagon nut M8",
    "brand": "IRONSIDE",
    "category": ["Hardware", "Fasteners", "Nuts"],
    "attributes": {"Thread": "M8"},
    "price_minor": 250,
    "currency": "EUR",
    "unit": "C62",
    "pack_milli": 10_000,
    "language": "en",
}
FLOUR: Listing = {
    "title": "Weizenmehl Type 405",
    "brand": "Mühle",
    "category": ["Food", "Flour"],
    "price_minor": 300,
    "currency": "EUR",
    "unit": "KGM",
    "pack_milli": 2_500,
    "language": "de",
}
SPELT: Listing = {**FLOUR, "title": "Dinkelmehl, 500 g", "price_minor": 90, "unit": "GRM", "pack_milli": 500_000}


@pytest.fixture
def shops(tmp_path: Path) -> Iterator[SearchHarness]:
    harness = SearchHarness(tmp_path)
    harness.add_listings("anna", {"bolt": BOLT, "nut": NUT})
    harness.add_listings("bert", {"flour": FLOUR, "spelt": SPELT, "plain": "Thing without a price"})
    yield harness
    harness.index.close()


# Text matching


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("bolts", "bolt"),
        ("hexagn bolt", "bolt"),
        ("blot", "bolt"),
        ("hexagon bo", "bolt"),
        ('"hexagon bolt"', "bolt"),
        ('"bolt m8"', "bolt"),
        ("M8x40", "bolt"),
        ("4006381333931", "bolt"),
        ("933 8 40", "bolt"),
        ("933840", "bolt"),
        ("colour:blue", "bolt"),
        ('Colour:"Blue"', "bolt"),
        ("brand:mühle 405", "flour"),
        ("mehl 405", "flour"),
        ("weizen mehl", "flour"),
        ("muehle 405", "flour"),
    ],
)
def test_query_finds_intended_listing(shops: SearchHarness, text: str, expected: str) -> None:
    assert shops.search_skus(text)[0] == expected


def test_phrase_requires_exact_word_order(shops: SearchHarness) -> None:
    assert not shops.search('"hexagon bolt"').is_partial_match
    assert shops.search('"bolt hexagon"').is_partial_match, "no listing has the phrase, so the query is relaxed"
    assert not shops.search("bolt hexagon").is_partial_match


def test_unknown_attribute_filter_is_treated_as_text(shops: SearchHarness) -> None:
    assert shops.search_skus("hexagon:nut") == ["nut"]
    assert shops.search_skus("colour:purple bolt") == [], "the attribute exists but has no such value"


def test_query_is_relaxed_when_no_listing_has_all_words(shops: SearchHarness) -> None:
    result = shops.search("hexagon zeppelin")
    assert result.is_partial_match
    assert {item.offer.sku for item in result.products} == {"bolt", "nut"}
    assert not shops.search("hexagon").is_partial_match


# Filters


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        (SearchQuery(category=("hardware",)), {"bolt", "nut"}),
        (SearchQuery(category=("hardware", "fasteners")), {"bolt", "nut"}),
        (SearchQuery(category=("fasteners",)), set()),
        (SearchQuery(brand="ironside"), {"bolt", "nut"}),
        (SearchQuery(attributes=(("thread", "m8"), ("colour", "Blue"))), {"bolt"}),
        (SearchQuery(price_from=250, price_to=300), {"nut", "flour"}),
        (SearchQuery(price_to=100), {"spelt"}),
        (SearchQuery(price_from=1, currency="USD"), set()),
        (SearchQuery(measure=BaseUnit.KILOGRAM, unit_price_to=150_000), {"flour"}),
        (SearchQuery(measure=BaseUnit.KILOGRAM, unit_price_from=150_000), {"spelt"}),
        (SearchQuery(measure=BaseUnit.PIECE), {"bolt", "nut"}),
        (SearchQuery(seller=make_member_id("bert")), {"flour", "spelt", "plain"}),
        (SearchQuery(seller=make_member_id("nobody")), set()),
        (SearchQuery(language="de-AT"), {"flour", "spelt"}),
        (SearchQuery("hexagon", price_to=300), {"nut"}),
        (SearchQuery(price_from=-5, price_to=2**70), {"bolt", "nut", "flour", "spelt"}),
    ],
    ids=lambda item: "-".join(sorted(item)) if isinstance(item, set) else None,
)
def test_all_filters_must_match(shops: SearchHarness, query: SearchQuery, expected: set[str]) -> None:
    result = shops.index.search_products(query, shops.ranking_context)
    assert {item.offer.sku for item in result.products} == expected
    assert result.total == len(expected)


def test_in_stock_filter(shops: SearchHarness) -> None:
    shops.set_quantity("anna", "bolt", 0)
    assert shops.search_skus("hexagon", in_stock=True) == ["nut"]
    result = shops.search(in_stock=True)
    assert (result.total, result.is_exact) == (4, True)
    shops.set_quantity("anna", "bolt", 1)
    assert shops.search(in_stock=True).total == 5


def test_distance_and_criteria_filters(shops: SearchHarness) -> None:
    anna = make_member_id("anna").hex()
    bert = make_member_id("bert").hex()
    shops.update_context(
        sellers={anna: SellerSignals(3_000, criteria=frozenset({"local"})), bert: SellerSignals(30_000)}
    )
    here = SearchLocation(480_000_000, 110_000_000)
    assert set(shops.search_skus(near=SearchLocation(0, 0, 5_000))) == {"bolt", "nut"}
    assert shops.search_skus(near=here, sort=SearchSort.DISTANCE)[2:] != []
    assert {item.offer.distance_m for item in shops.search("bolt", near=here).products} == {3_000}
    assert set(shops.search_skus(criteria=("local",))) == {"bolt", "nut"}
    assert shops.search_skus(criteria=("local", "sustainable")) == []


def test_hidden_sellers_are_excluded(shops: SearchHarness) -> None:
    shops.update_context(hidden=frozenset({make_member_id("anna").hex()}))
    assert shops.search_skus("hexagon") == []
    assert shops.search().total == 3


# Sorting


def test_sort_by_price_and_unit_price(shops: SearchHarness) -> None:
    assert shops.search_skus(sort=SearchSort.PRICE) == ["spelt", "nut", "flour", "bolt"], (
        "listings without a price are excluded"
    )
    assert shops.search_skus(sort=SearchSort.UNIT_PRICE, measure=BaseUnit.KILOGRAM) == ["flour", "spelt"]
    assert shops.search_skus("hexagon", sort=SearchSort.UNIT_PRICE) == ["bolt", "nut"], (
        "most matches are sold by the piece"
    )


def test_sort_by_distance_and_freshness(shops: SearchHarness) -> None:
    shops.add_listings("cora", {"c": "Hexagon key"})
    anna, bert, cora = (make_member_id(name).hex() for name in ("anna", "bert", "cora"))
    hour = 3_600_000
    shops.update_context(
        sellers={
            anna: SellerSignals(9_000, 30 * hour),
            bert: SellerSignals(None, 2 * hour),
            cora: SellerSignals(10, 500 * hour),
        }
    )
    near = SearchLocation(0, 0)
    by_distance = shops.search_skus(sort=SearchSort.DISTANCE, near=near)
    assert (by_distance[0], set(by_distance[1:])) == ("c", {"bolt", "nut"}), "bert has no location"
    assert [shops.search_skus(sort=SearchSort.FRESHNESS)[place] for place in (5,)] == ["c"]
    assert set(shops.search_skus(sort=SearchSort.FRESHNESS)[:3]) == {"flour", "spelt", "plain"}


# Product grouping


def test_same_product_from_several_sellers_is_grouped(shops: SearchHarness) -> None:
    shops.add_listings("cora", {"c-1": {**BOLT, "title": "Sechskantschraube M8x40", "price_minor": 550}})
    shops.add_listings("dora", {"d-1": "Hexagon bolt M8 x 40"})
    (product,) = (item for item in shops.search("bolt").products if item.match_kind is ProductMatchKind.GTIN)
    assert (product.offer.sku, product.offer_count, product.min_price_minor) == ("bolt", 2, 550)
    offers = shops.index.find_offers(product.product_id, SearchQuery(sort=SearchSort.PRICE), shops.ranking_context)
    assert [(item.member_id, item.sku) for item in offers] == [
        (make_member_id("cora"), "c-1"),
        (make_member_id("anna"), "bolt"),
    ]
    shops.set_quantity("cora", "c-1", 0)
    assert [
        item.sku
        for item in shops.index.find_offers(product.product_id, SearchQuery(in_stock=True), shops.ranking_context)
    ] == ["bolt"]


def test_grouping_can_be_restricted_or_disabled(shops: SearchHarness) -> None:
    for name in ("cora", "dora"):
        shops.add_listings(
            name, {f"{name}-t": "Linen tea towel, grey", f"{name}-g": {"title": "Lamp", "gtin": "96385074"}}
        )
    assert len(shops.search("tea towel").products) == 1
    assert shops.search("tea towel").products[0].match_kind is ProductMatchKind.TITLE
    for same, towels, lamps in (
        (ProductGrouping.SIMILAR, 1, 1),
        (ProductGrouping.CODES, 2, 1),
        (ProductGrouping.NONE, 2, 2),
    ):
        assert [len(shops.search(text, grouping=same).products) for text in ("tea towel", "lamp")] == [towels, lamps]


def test_variant_family_is_one_result(shops: SearchHarness) -> None:
    for name in ("cora", "dora"):
        sizes: dict[str, Listing | str] = {
            f"{name}-{size}": {"title": f"Striped {name} shirt - {size}", "variant_of": "shirt"} for size in ("M", "XL")
        }
        shops.add_listings(name, sizes)
    assert len(shops.search_skus("shirt")) == 4
    assert sorted(sku[:4] for sku in shops.search_skus("shirt", group_variants=True)) == ["cora", "dora"]
    assert len(collect_pages(shops, "shirt", group_variants=True, limit=1)) == 2
    assert sorted(shops.search_skus("shirt xl", group_variants=True)) == ["cora-XL", "dora-XL"]
    for sold_out, left in (("M", "XL"), ("XL", "M")):
        shops.set_quantity("cora", f"cora-{sold_out}", 0)
        shops.set_quantity("cora", f"cora-{left}", 1)
        assert shops.search_skus("cora shirt", group_variants=True, in_stock=True) == [f"cora-{left}"]


def test_product_is_in_stock_if_any_seller_has_it(shops: SearchHarness) -> None:
    shops.add_listings("cora", {"c-1": {**BOLT, "title": "Sechskantschraube M8x40"}})
    shops.set_quantity("anna", "bolt", 0)
    assert shops.search_skus("bolt", in_stock=True) == ["c-1"], "the available offer stands for the product"
    shops.set_quantity("cora", "c-1", 0)
    assert shops.search_skus("bolt", in_stock=True) == []
    shops.add_listings(
        "dora", {"d-1": {"title": "Item 7"} | {key: BOLT[key] for key in BOLT.keys() & {"gtin", "unit", "pack_milli"}}}
    )
    assert len(shops.search_skus("bolt", in_stock=True)) == 1, "dora stocks it under another title"


# Pagination


def collect_pages(shops: SearchHarness, text: str, rng: random.Random | None = None, **options: object) -> list[str]:
    skus: list[str] = []
    cursor = ""
    while True:
        result = shops.search(text, cursor=cursor, **options)
        skus.extend(item.offer.sku for item in result.products)
        cursor = result.cursor
        if not cursor:
            return skus
        if rng is not None:
            for number in rng.sample(range(300), 100):
                shops.set_quantity(f"seller {number % 7}", f"{number}", rng.choice((0, 1, 9)))


@pytest.fixture
def many_shops(tmp_path: Path) -> Iterator[SearchHarness]:
    harness = SearchHarness(tmp_path)
    for seller in range(7):
        offers: dict[str, Listing | str] = {
            f"{number}": {"title": "Blue lamp" if number % 3 else "Lamp", "price_minor": number % 5, "currency": "EUR"}
            for number in range(seller, 300, 7)
        }
        harness.add_listings(f"seller {seller}", offers)
    yield harness
    harness.index.close()


@pytest.mark.parametrize("sort", SearchSort)
def test_pagination_returns_each_listing_once(many_shops: SearchHarness, sort: SearchSort) -> None:
    many_shops.update_context(
        sellers={make_member_id(f"seller {number}").hex(): SellerSignals(number, 10**8 * number) for number in range(7)}
    )
    if sort is SearchSort.UNIT_PRICE:
        assert collect_pages(many_shops, "lamp", sort=sort) == [], "no listing has a pack size"
        return
    for limit in (7, 50):
        skus = collect_pages(many_shops, "lamp", sort=sort, limit=limit, grouping=ProductGrouping.NONE)
        assert sorted(skus, key=int) == [f"{number}" for number in range(300)]


def test_pagination_is_stable_while_stock_changes(many_shops: SearchHarness) -> None:
    """A listing that stays in stock appears exactly once, even if others change between pages."""
    for seed in range(5):
        rng = random.Random(seed)
        skus = collect_pages(many_shops, "lamp", rng, in_stock=True, limit=9, grouping=ProductGrouping.NONE)
        assert max(Counter(skus).values()) == 1
    always_in_stock = [f"{number}" for number in range(300) if number % 2]
    rng = random.Random(9)
    cursor = ""
    seen = Counter[str]()
    while True:
        for number in range(300):
            many_shops.set_quantity(f"seller {number % 7}", f"{number}", 1 if number % 2 else rng.choice((0, 1)))
        result = many_shops.search("lamp", in_stock=True, limit=9, grouping=ProductGrouping.NONE, cursor=cursor)
        seen.update(item.offer.sku for item in result.products)
        cursor = result.cursor
        if not cursor:
            break
    assert [seen[sku] for sku in always_in_stock] == [1] * len(always_in_stock)
    assert max(seen.values()) == 1


def test_pagination_is_stable_while_word_frequencies_change(many_shops: SearchHarness) -> None:
    many_shops.add_listings("rival", {f"r{number}": f"Blue lamp shade {number}" for number in range(30)})
    options: dict[str, Any] = {"limit": 100, "grouping": ProductGrouping.NONE}
    first = many_shops.search("blue lamp", **options)
    many_shops.add_listings("newcomer", {f"n{number}": "Blue vase" for number in range(400)})
    second = many_shops.search("blue lamp", cursor=first.cursor, **options)
    assert len({item.offer.sku for item in (*first.products, *second.products)}) == 200


def test_cursor_survives_daily_seed_change(many_shops: SearchHarness) -> None:
    first = many_shops.search("lamp", limit=50, grouping=ProductGrouping.NONE)
    many_shops.update_context(seed=77)
    rest: list[ProductHit] = []
    cursor = first.cursor
    while cursor:
        result = many_shops.search("lamp", limit=50, grouping=ProductGrouping.NONE, cursor=cursor)
        rest.extend(result.products)
        cursor = result.cursor
    assert len({item.offer.sku for item in (*first.products, *rest)}) == 300


@pytest.mark.parametrize(
    "cursor",
    [
        "x",
        "1.2.3",
        "-1.1.0.0.0.0.0.0",
        "1.1.0.0.0.0.0.0.0",
        "f" * 90 + ".1.0.0.0.0.0.0",
        "1.1." + "f" * 30 + ".0.0.0.0.0",
        "é",
    ],
)
def test_invalid_cursor_is_rejected(shops: SearchHarness, cursor: str) -> None:
    with pytest.raises(InvalidInputError, match="next page"):
        shops.search("bolt", cursor=cursor)
    assert shops.search_skus("bolt") == ["bolt"], "the index remains usable"


WORDS = st.text(max_size=12) | st.sampled_from(
    ["", "bolt", "M8", "Hardware", "EUR", "\0", "\ud800", "a b", "é", "/", "="]
)
NUMBERS = st.none() | st.integers(-(2**70), 2**70)


@settings(max_examples=300, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(data=st.data())
def test_arbitrary_query_never_causes_engine_error(shops: SearchHarness, data: st.DataObject) -> None:
    """Any input must yield a result or a validation error, because an engine error discards the index."""
    fields: st.SearchStrategy[dict[str, Any]] = st.fixed_dictionaries(
        {},
        optional={
            **dict.fromkeys(("text", "brand", "language", "currency"), WORDS),
            **dict.fromkeys(("price_from", "price_to", "unit_price_from", "unit_price_to"), NUMBERS),
            "category": st.lists(WORDS, max_size=3).map(tuple),
            "attributes": st.lists(st.tuples(WORDS, WORDS), max_size=2).map(tuple),
            "criteria": st.lists(WORDS, max_size=2).map(tuple),
            "seller": st.none() | st.binary(max_size=20),
            "near": st.none() | st.builds(SearchLocation, st.integers(-(2**40), 2**40), st.integers(), NUMBERS),
            "measure": st.none() | st.sampled_from(BaseUnit),
            "sort": st.sampled_from(SearchSort),
            "grouping": st.sampled_from(ProductGrouping),
            "limit": st.integers(-5, 10**30),
            "cursor": st.sampled_from(["", "1.1.0.0.0.0.0.0", "ff.ffff.3.ff.ff.ff.ff.ff"])
            | st.text("0123456789abcdef._-+ ", max_size=20),
            **dict.fromkeys(("in_stock", "facets", "explain"), st.booleans()),
        },
    )
    query = SearchQuery(**data.draw(fields))
    try:
        result = shops.index.search_products(query, shops.ranking_context)
    except InvalidInputError:
        return
    assert len(result.products) <= 100
    assert shops.index.find_offers(data.draw(st.integers(0, 2**64 - 1)), query, shops.ranking_context) == ()


# Facets


def test_facets_count_remaining_results(shops: SearchHarness) -> None:
    anna = make_member_id("anna").hex()
    bert = make_member_id("bert").hex()
    shops.update_context(sellers={anna: SellerSignals(criteria=frozenset({"local"})), bert: SellerSignals()})
    shops.set_quantity("bert", "flour", 0)

    def facet_counts(**options: object) -> dict[str, dict[str, int]]:
        facets = shops.search(**options).facets  # type: ignore[arg-type]
        return {facet.name: {item.value: item.count for item in facet.counts} for facet in facets}

    all_counts = facet_counts()
    assert all_counts["category"] == {"hardware": 2, "food": 2}
    assert all_counts["brand"] == {"IRONSIDE": 2, "Mühle": 2}
    assert all_counts["seller"] == {anna: 2, bert: 3}
    assert all_counts["criterion"] == {"local": 2}
    assert all_counts["stock"] == {"yes": 4}
    assert sum(all_counts["price"].values()) == 4
    subcategory_counts = facet_counts(category=("hardware",))
    assert subcategory_counts["category"] == {"hardware/fasteners": 2}
    brand_counts = facet_counts(brand="Ironside")
    assert brand_counts["brand"] == {"IRONSIDE": 2, "Mühle": 2}, "a facet ignores its own filter"
    assert brand_counts["category"] == {"hardware": 2}, "other facets apply the filter"
    assert shops.search(facets=False).facets == ()


# Synonyms


def test_synonym_finds_listing(shops: SearchHarness) -> None:
    result = shops.search("spelt flour")
    assert [item.offer.sku for item in result.products] == ["spelt"]
    assert not result.is_partial_match, "all query words match through synonyms"
    assert shops.search_skus("Sechskantmuttern") == ["nut"]


def test_food_in_its_own_aisle_ranks_above_a_flavor(shops: SearchHarness) -> None:
    shops.add_listings(
        "bert",
        {
            "sweet": {"title": "Nougat Eier 90g", "language": "de", "category": ["Ostern"]},
            "eggs": {"title": "Hofgut Eier Freilandhaltung 10 Stück", "language": "de", "category": ["Molkerei"]},
        },
    )
    assert shops.search_skus("Eier") == ["eggs", "sweet"]


def test_digits_find_the_start_of_an_sku(shops: SearchHarness) -> None:
    shops.add_listings("bert", {"551208K2": "Oil filter"})
    assert shops.search_skus("551208") == ["551208K2"]


@pytest.mark.parametrize(("text", "title"), [("luces", "Luz"), ("nuez", "Nueces"), ("panes", "Pan"), ("rojas", "Rojo")])
def test_spanish_is_stemmed(shops: SearchHarness, text: str, title: str) -> None:
    shops.add_listings("bert", {"es": {"title": title, "language": "es"}})
    assert "es" in shops.search_skus(text)


def test_quoted_phrase_is_not_expanded(shops: SearchHarness) -> None:
    assert shops.search('"spelt flour"').is_partial_match, "no listing has the phrase, so the query is relaxed"


def test_synonyms_rank_below_literal_matches(shops: SearchHarness) -> None:
    shops.add_listings("bert", {"long": "Farine pour ceux qui aiment l'épeautre et font leur pain le dimanche"})
    assert shops.search_skus("farine épeautre") == ["long", "spelt"]
    assert shops.search_skus("farine épeautre", synonyms_only=True) == ["spelt"], "synonyms can be requested explicitly"


def test_unmatched_qualifier_is_dropped_as_fallback(shops: SearchHarness) -> None:
    result = shops.search("organic spelt flour")
    assert [item.offer.sku for item in result.products] == ["spelt"]
    assert result.is_partial_match


def test_pagination_continues_through_synonym_matches(shops: SearchHarness) -> None:
    shops.add_listings(
        "bert", {f"d{number}": {**SPELT, "title": f"Dinkelmehl vom Hof {number}"} for number in range(9)}
    )
    skus: list[str] = []
    cursor = ""
    while cursor or not skus:
        result = shops.search("spelt flour", limit=4, grouping=ProductGrouping.NONE, cursor=cursor)
        skus += [item.offer.sku for item in result.products]
        cursor = result.cursor
    assert sorted(skus) == sorted(["spelt", *(f"d{number}" for number in range(9))])


# Score explanations


@pytest.mark.parametrize(
    "typed",
    [
        *(
            "bolt",
            "hexagon bolt",
            "bolts hexagn",
            "hexagon bolt m8 40 fasteners",
            "blue m8",
            "933-8-40",
            "bolt 933-8-40",
        ),
        *(
            "mehl",
            "weizen mehl 405",
            "dinkelmehl food",
            "ironside hexag",
            "thing",
            "hexagon zeppelin",
            "4006381333931",
            "",
            "spelt flour",
            "organic spelt flour",
            "nuts and bolts",
            "farine d'épeautre",
        ),
    ],
)
def test_explanation_sums_to_score(shops: SearchHarness, typed: str) -> None:
    shops.update_context(
        sellers={
            make_member_id("anna").hex(): SellerSignals(1_000, 5, frozenset({"local", "fair"})),
            make_member_id("bert").hex(): SellerSignals(40_000, 10**9),
        },
        weights=RankingWeights(
            title=61, subject=37, label=31, text=13, adjacency=19, brevity=41, proximity=23, criterion=7, freshness=11
        ),
    )
    shops.add_listings(
        "bert", {"both": "Bolt and bolts, hexagon", "far": "Hexxagon bolt for a thing that has a lot of other words"}
    )
    products = shops.search(typed, near=SearchLocation(0, 0), explain=True).products
    assert products
    for item in products:
        assert sum(component.score for component in item.score_components) == item.offer.score, item
        brevity = sum(component.score for component in item.score_components if component.name == "rank_brevity")
        assert not typed or 1_000 < brevity < 4_100 + item.offer.score / 64, "the remainder is only the title's length"
        assert all(reason.text.endswith(".") for reason in item.score_components)


def test_search_works_with_custom_ranking_weights(shops: SearchHarness) -> None:
    shops.add_listings("cora", {"near": {"title": "Ball", "text": "Nothing else"}, "far": "Ball"})
    zero_weights = dict.fromkeys(
        ("title", "subject", "label", "text", "adjacency", "brevity", "proximity", "criterion", "freshness"), 0
    )
    for winner, weights in (("bolt", {"label": 5}), ("nut", {"brevity": 5})):
        shops.update_context(weights=RankingWeights(**{**zero_weights, **weights}))
        shops.listings.clear()
        assert shops.search_skus("bolts nut hexagon" if winner == "bolt" else "hexagon")[0] in {"bolt", "nut"}
    shops.update_context(weights=ranking.DEFAULT_WEIGHTS)
