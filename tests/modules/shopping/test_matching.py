"""Tests for matching list lines against the catalogs of three shops."""

from __future__ import annotations

import pytest

from coopnode.modules.shopping import labels as shopping_labels
from coopnode.modules.shopping.match_models import LineMatch, LinePreference, MatchReason
from coopnode.modules.shopping.parser.models import LineQuantity
from tests.modules.shopping.builders import ShoppingScenario

pytestmark = pytest.mark.quick


def kilos(number: int) -> LineQuantity:
    return LineQuantity(number * 1_000, "KGM")


def acceptable_titles(match: LineMatch) -> list[str]:
    return [product.best_offer.listing["title"] for product in match.acceptable_products]


def test_offers_are_grouped_by_product_and_sorted_by_cost(shops: ShoppingScenario) -> None:
    match = shops.match("wheat flour", LineQuantity(1_000, "KGM"), pack_size=LineQuantity(500_000, "GRM"))
    product = match.acceptable_products[0]
    assert [(offer.listing["member_name"], offer.quantity, offer.cost_minor) for offer in product.offers] == [
        ("Corner Shop", 2, 170),
        ("The Mill", 2, 180),
    ]


def test_product_code_matches_only_that_product(shops: ShoppingScenario) -> None:
    match = shops.match("Flour", code="2010000000014")
    assert [product.reasons for product in match.products] == [(MatchReason.CODE,)]
    assert len(match.products[0].offers) == 2


def test_unknown_code_falls_back_to_words(shops: ShoppingScenario) -> None:
    match = shops.match("soap", code="4006381333931")
    assert acceptable_titles(match) == ["Soft soap, 1 l"]


def test_oversized_pack_is_excluded_if_smaller_exists(shops: ShoppingScenario) -> None:
    match = shops.match("wheat flour", kilos(1))
    assert "Wheat flour, 25 kg" not in acceptable_titles(match)
    (large,) = (product for product in match.products if product.best_offer.listing["sku"] == "w25")
    assert MatchReason.PACK_TOO_LARGE in large.reasons
    assert "Wheat flour, 25 kg" in acceptable_titles(shops.match("wheat flour", kilos(20)))


def test_sold_out_product_is_shown_but_not_planned(shops: ShoppingScenario) -> None:
    match = shops.match("rye flour", kilos(1))
    assert match.acceptable_products == ()
    assert MatchReason.SOLD_OUT in match.products[0].reasons


def test_different_size_is_only_a_substitute(shops: ShoppingScenario) -> None:
    match = shops.match("M8x50 bolts")
    assert match.acceptable_products == ()
    assert {product.missing_words for product in match.products[:2]} == {("x 50",)}
    assert shopping_labels.describe_reasons(match.products[0]) == ["The description does not mention “x 50”."]


def test_different_unit_is_doubtful(shops: ShoppingScenario) -> None:
    match = shops.match("soap", kilos(2))
    assert match.is_doubtful
    assert MatchReason.OTHER_MEASURE in match.products[0].reasons


def test_unknown_product_has_no_matches(shops: ShoppingScenario) -> None:
    assert shops.match("printer toner").products == ()


def test_query_syntax_in_line_is_ignored(shops: ShoppingScenario) -> None:
    assert acceptable_titles(shops.match('for the bathroom: "soap"')) == acceptable_titles(
        shops.match("for the bathroom soap")
    )


def test_preference_overrides_ranking(shops: ShoppingScenario) -> None:
    before = shops.match("wheat flour", kilos(1))
    large = next(product.number for product in before.products if MatchReason.PACK_TOO_LARGE in product.reasons)
    pinned = shops.match("wheat flour", kilos(1), LinePreference(only=frozenset({large})))
    assert acceptable_titles(pinned) == ["Wheat flour, 25 kg"]
    assert pinned.products[0].reasons[0] is MatchReason.CHOSEN
    first = before.acceptable_products[0].number
    without = shops.match("wheat flour", kilos(1), LinePreference(exclude=frozenset({first})))
    assert first not in {product.number for product in without.acceptable_products}
    assert without.acceptable_products


def test_preferred_product_is_found_under_other_words(shops: ShoppingScenario) -> None:
    soap = shops.match("soap").acceptable_products[0].number
    assert acceptable_titles(shops.match("something for the hands", choice=LinePreference(only=frozenset({soap})))) == [
        "Soft soap, 1 l"
    ]


def test_unavailable_preference_is_substituted(shops: ShoppingScenario) -> None:
    rye = shops.match("rye flour", kilos(1)).products[0].number
    match = shops.match("flour", kilos(1), LinePreference(only=frozenset({rye, 12_345})))
    assert match.is_stale
    assert acceptable_titles(match)


@pytest.mark.parametrize(
    ("words", "required", "expected"),
    [
        ("potatoes", LineQuantity(1_500, "KGM"), "1.5\u00a0kg"),
        ("wheat flour", kilos(2), "2\u00a0×"),
        ("bread rolls", LineQuantity(3_000, "C62"), "5\u00a0×"),
    ],
)
def test_purchase_quantity_is_formatted(
    shops: ShoppingScenario, words: str, required: LineQuantity, expected: str
) -> None:
    match = shops.match(words, required)
    assert match.proposed_product is not None
    assert shopping_labels.format_offer_quantity(match.proposed_product.best_offer) == expected


@pytest.mark.parametrize(
    ("required", "expected"),
    [
        (LineQuantity(250_000, "GRM"), "250\u00a0g"),
        (LineQuantity(1_500, "LTR"), "1.5\u00a0l"),
        (LineQuantity(6_000, "C62"), "6 pieces"),
        (LineQuantity(2_000, "XBO"), "2 packs"),
        (None, ""),
    ],
)
def test_requested_quantity_is_formatted(shops: ShoppingScenario, required: LineQuantity | None, expected: str) -> None:
    assert shopping_labels.format_required_amount(shops.match("flour", required).required) == expected


def test_reasons_mention_synonym_and_unstated_attribute(multilingual_shops: ShoppingScenario) -> None:
    (rolls, *_) = multilingual_shops.match_text("6 bread rolls").acceptable_products
    assert shopping_labels.describe_reasons(rolls) == ["Also known as “Brötchen”."]
    (tyre, *_) = multilingual_shops.match_text("organic bike tyre").acceptable_products
    assert shopping_labels.describe_reasons(tyre) == ["The description does not say whether it is “organic”."]


def test_sellers_are_matched_across_languages(multilingual_shops: ShoppingScenario) -> None:
    assert {
        product.best_offer.listing["member_name"]
        for product in multilingual_shops.match_text("oat milk").products
        if product.fits
    } == {
        "Village Shop",
        "Dorfladen",
    }


def test_partial_match_is_compared_with_every_offer_of_a_product(shops: ShoppingScenario) -> None:
    products = shops.match("stoneground wheat flour").products
    assert {offer.listing["sku"] for product in products for offer in product.offers} >= {"w500", "f"}
