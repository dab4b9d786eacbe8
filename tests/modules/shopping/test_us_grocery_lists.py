"""Tests for shopping lists in a US grocery, whose titles are the only place that states pack sizes."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common import i18n
from coopnode.modules.shopping.parser.models import LineQuantity
from tests.modules.shopping.builders import ShoppingScenario, open_scenario
from tests.support.web_harness import LocalCoop, listing_record

PRICES_MINOR = {
    "Whole milk, 1 gallon": 750,
    "Whole milk, half gallon": 425,
    "Orange juice, 1 gallon": 900,
    "Orange juice, 64 fl oz": 500,
    "Apple cider, 1 gallon": 800,
    "Apple cider, jug": 300,
    "Heavy cream, pint": 400,
    "Buttermilk 2% (quart)": 300,
    "Butter, half pound": 350,
    "Pound cake": 700,
    "AA batteries, 8 pack": 799,
    "Sparkling water, 12-pack": 600,
    "Sponges 3pk": 250,
    "Tissues, 10 packs": 400,
    "Pretzels, 6 pack": 300,
    "Hass avocado": 139,
    "Hass avocados, case of 48": 5400,
    "Large eggs, 1 dozen": 425,
    "Large eggs, 15 dozen case": 5200,
    "Yellow onions, 3 lb bag": 349,
    "Yellow onions, 50 lb sack": 2850,
    "Cola, 12 fl oz": 100,
    "Cola, 24 x 12 fl oz": 1500,
    "Rice, 2 lb": 300,
    "Rice, 25#": 2200,
    "Carrots, case of 25 lb": 1900,
    "Cilantro, bunch": 89,
    "Nitrile gloves, box of 100": 899,
    "To-go containers 9x9, case of 200": 3875,
    "Jalapeño peppers, 1 lb": 229,
    "All-purpose flour, 50 lb": 4400,
    "Rye flour, 5 lb": 749,
}


def create_coop(path: Path) -> LocalCoop:
    coop = LocalCoop(path)
    (grocer,) = coop.create("Grocer")
    grocer.publish_records(
        [
            listing_record(f"sku{number}", title, language="en", price_minor=price_minor, currency="USD")
            for number, (title, price_minor) in enumerate(PRICES_MINOR.items())
        ]
    )
    coop.sync()
    return coop


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ShoppingScenario]:
    with open_scenario(tmp_path_factory.mktemp("grocer"), create_coop) as scenario:
        yield scenario


@pytest.mark.parametrize(
    ("text", "quantity", "title"),
    [
        ("1 gallon milk", 1, "Whole milk, 1 gallon"),
        ("2 gallons of milk", 2, "Whole milk, 1 gallon"),
        ("half gallon milk", 1, "Whole milk, half gallon"),
        ("2 quarts milk", 1, "Whole milk, half gallon"),
        ("128 fl oz milk", 1, "Whole milk, 1 gallon"),
        ("half gallon orange juice", 1, "Orange juice, 64 fl oz"),
        ("2 gallons apple cider", 2, "Apple cider, 1 gallon"),
        ("1 quart heavy cream", 2, "Heavy cream, pint"),
        ("1 gallon buttermilk", 4, "Buttermilk 2% (quart)"),
        ("2 lb butter", 4, "Butter, half pound"),
        ("3 packs AA batteries", 3, "AA batteries, 8 pack"),
        ("16 AA batteries", 2, "AA batteries, 8 pack"),
        ("2 packs sparkling water", 2, "Sparkling water, 12-pack"),
        ("2 packs sponges", 2, "Sponges 3pk"),
        ("20 packs tissues", 2, "Tissues, 10 packs"),
        ("12 packets pretzels", 2, "Pretzels, 6 pack"),
        ("10# yellow onions", 4, "Yellow onions, 3 lb bag"),
        ("butter 2#", 4, "Butter, half pound"),
        ("2x50# onions", 2, "Yellow onions, 50 lb sack"),
        ("50 lb rice", 2, "Rice, 25#"),
        ("2 bx nitrile gloves", 2, "Nitrile gloves, box of 100"),
        ("400 to go containers", 2, "To-go containers 9x9, case of 200"),
        ("2 lb jalapenos", 2, "Jalapeño peppers, 1 lb"),
        ("50 lb AP flour", 1, "All-purpose flour, 50 lb"),
    ],
)
def test_proposal_covers_the_line(shop: ShoppingScenario, text: str, quantity: int, title: str) -> None:
    product = shop.match_text(text).proposed_product
    assert product is not None
    assert (product.best_offer.quantity, product.best_offer.listing["title"]) == (quantity, title)


@pytest.mark.parametrize(
    ("text", "quantity", "title", "is_doubtful"),
    [
        ("1 case avocados", 1, "Hass avocados, case of 48", False),
        ("2 cs avocados", 2, "Hass avocados, case of 48", False),
        ("avocados 2cs", 2, "Hass avocados, case of 48", False),
        ("a crate of avocados", 1, "Hass avocados, case of 48", False),
        ("1 case eggs", 1, "Large eggs, 15 dozen case", False),
        ("1 sack onions", 1, "Yellow onions, 50 lb sack", False),
        ("2 sacks rice", 2, "Rice, 25#", False),
        ("2 cases cola", 2, "Cola, 24 x 12 fl oz", False),
        ("2 cases carrots", 2, "Carrots, case of 25 lb", False),
        ("3 cases cilantro", 3, "Cilantro, bunch", True),
        ("1 pallet cilantro", 1, "Cilantro, bunch", True),
        ("2 sacs rice", 2, "Rice, 2 lb", False),
    ],
)
def test_case_or_sack_is_proposed_or_else_the_line_is_marked(
    shop: ShoppingScenario, text: str, quantity: int, title: str, is_doubtful: bool
) -> None:
    match = shop.match_text(text)
    assert match.proposed_product is not None
    offer = match.proposed_product.best_offer
    assert (offer.quantity, offer.listing["title"], match.is_doubtful) == (quantity, title, is_doubtful)


def test_cs_is_a_tablespoon_for_french_readers(shop: ShoppingScenario) -> None:
    with i18n.use_locale("fr"):
        assert shop.match_text("2 cs riz").line.quantity == LineQuantity(30_000, "MLT")
