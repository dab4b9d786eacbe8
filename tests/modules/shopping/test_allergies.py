"""Tests for list lines that name an allergy."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.modules.shopping.allergies import find_avoided_allergens
from coopnode.modules.shopping.parser.parse import parse_list
from coopnode.modules.shopping.recipe_lines import list_readings
from tests.modules.shopping.builders import PRICED, ShoppingScenario, open_scenario
from tests.support.web_harness import LocalCoop, listing_record

pytestmark = pytest.mark.quick

PRODUCTS = {
    "Luxury muesli": {"allergens": ["gluten", "nuts"]},
    "Fruit muesli": {"allergens": ["gluten"], "allergen_traces": ["peanuts"]},
    "Nut-free muesli": {"allergens": ["gluten"]},
    "Lactose-free milk": {"allergens": ["milk"]},
}


def create_coop(path: Path) -> LocalCoop:
    coop = LocalCoop(path)
    (shop,) = coop.create("Wholefoods")
    shop.publish_records(
        [
            listing_record(f"p{number}", title, language="en", **fields, **PRICED)
            for number, (title, fields) in enumerate(PRODUCTS.items())
        ]
    )
    coop.sync()
    return coop


@pytest.fixture(scope="module")
def wholefoods(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ShoppingScenario]:
    with open_scenario(tmp_path_factory.mktemp("wholefoods"), create_coop) as scenario:
        yield scenario


@pytest.mark.parametrize(
    ("text", "titles"),
    [
        ("muesli (nut allergy)", {"Nut-free muesli"}),
        ("muesli (Sam is allergic to sesame and nuts)", {"Nut-free muesli"}),
        ("muesli (allergic to eggs, milk, and nuts)", {"Nut-free muesli"}),
        ("muesli (nut, egg, and milk allergy)", {"Nut-free muesli"}),
        ("muesli (allergic to kiwi and nuts)", {"Nut-free muesli"}),
        ("muesli (nut and kiwi allergy)", {"Nut-free muesli"}),
        ("muesli (Nuss- und Milchallergie)", {"Nut-free muesli"}),
        ("muesli (allergie aux œufs, aux noix)", {"Nut-free muesli"}),
        ("muesli (allergy - nuts)", {"Nut-free muesli"}),
        ("muesli (allergy: milk; nuts)", {"Nut-free muesli"}),
        ("muesli (nuts! Sam is very allergic)", {"Nut-free muesli"}),
        ("muesli (almond allergy)", {"Nut-free muesli"}),
        ("muesli (Haselnussallergie)", {"Nut-free muesli"}),
        ("muesli without nuts", {"Nut-free muesli"}),
        ("muesli (Nussallergie)", {"Nut-free muesli"}),
        ("muesli (allergique aux fruits à coque)", {"Nut-free muesli"}),
        ("muesli (peanut allergy)", {"Luxury muesli", "Nut-free muesli"}),
        ("muesli (wheat allergy)", set()),
        ("muesli", {"Luxury muesli", "Fruit muesli", "Nut-free muesli"}),
        ("milk (nut allergy)", {"Lactose-free milk"}),
        ("muesli (no dairy, almond is fine)", {"Luxury muesli", "Fruit muesli", "Nut-free muesli"}),
        ("milk without lactose", {"Lactose-free milk"}),
    ],
)
def test_declared_allergens_are_not_offered(wholefoods: ShoppingScenario, text: str, titles: set[str]) -> None:
    assert {product.best_offer.listing["title"] for product in wholefoods.match_text(text).products} == titles


@pytest.mark.parametrize(
    ("text", "allergens"),
    [
        ("1,5 l milk, egg allergy", {"eggs"}),
        ("milk - allergic to sesame", {"sesame"}),
        ("organic, whole milk (oat) (egg allergy)", {"eggs"}),
        ("bread (sesame, egg) allergy", {"sesame", "eggs"}),
        ("bread sesame allergy", {"sesame"}),
        ("allergy tablets", set()),
    ],
)
def test_product_name_is_not_taken_for_an_allergy(text: str, allergens: set[str]) -> None:
    assert find_avoided_allergens(text) == allergens


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("muesli, no nuts please", "muesli, no nuts"),
        ("muesli, no nuts, please!", "muesli, no nuts"),
        ("muesli without nuts please, 500 g", "muesli without nuts"),
        ("Müsli ohne Nüsse bitte", "Müsli ohne Nüsse"),
        ("muesli sans noix s'il vous plaît", "muesli sans noix"),
        ("2 muesli thanks", "muesli"),
        ("Schokolade Merci", "Schokolade Merci"),
    ],
)
def test_polite_ending_is_not_a_product_word(text: str, words: str) -> None:
    assert [line.words for line in parse_list(text)] == [words]


def test_polite_ending_in_brackets_is_not_excluded() -> None:
    (line,) = parse_list("muesli (no nuts please)")
    assert list_readings(line) == ["muesli (no nuts)"]
