"""Tests for shopping lists in a US grocery, whose titles are the only place that states pack sizes."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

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
    ],
)
def test_proposal_covers_the_line(shop: ShoppingScenario, text: str, quantity: int, title: str) -> None:
    product = shop.match_text(text).proposed_product
    assert product is not None
    assert (product.best_offer.quantity, product.best_offer.listing["title"]) == (quantity, title)
