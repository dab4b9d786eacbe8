"""Tests for the Open Food Network importer."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel
from tests.shop.imports.sample_files import read_example, summarize_bad_rows, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


HEADER = "producer,sku,name,units,unit_type,price,on_hand\n"


def test_producer_product_list_is_imported() -> None:
    boskoop, gala, eggs = read_example("open-food-network.csv")
    assert boskoop == ImportedListing(
        "APP-BOS",
        {
            "title": "Apples - Boskoop",
            "text": "Sour and firm.",
            "brand": "Hill Farm",
            "category": ["Fruit"],
            "variant_of": "hill-farm-apples",
            "unit": "KGM",
            "pack_milli": 1_000,
            "price_minor": 320,
            "currency": "EUR",
        },
        (ImportedStockLevel(quantity_milli=120_000),),
    )
    assert isinstance(gala, ImportedListing)
    assert (gala.listing["unit"], gala.listing["pack_milli"]) == ("GRM", 500_000)
    assert isinstance(eggs, ImportedListing)
    assert (eggs.sku, eggs.listing["pack_milli"], eggs.stock) == (
        "hill-farm-eggs-6",
        6_000,
        (ImportedStockLevel(available=True),),
    )
    assert eggs.listing["attributes"] == {"Sold by": "box"}


def test_hub_inventory_is_imported() -> None:
    (apples,) = read_example("open-food-network-inventory.csv")
    assert isinstance(apples, ImportedListing)
    assert (apples.sku, apples.listing["price_minor"]) == ("APP-BOS", 360)


@pytest.mark.parametrize(("size", "unit", "milli"), [("2", "T", 2_000), ("1", "kL", 1_000_000), ("750", "mL", 750_000)])
def test_units_are_converted(tmp_path: Path, size: str, unit: str, milli: int) -> None:
    (outcome,) = read_listings(write_file(tmp_path, "list.csv", f"{HEADER}P,S,N,{size},{unit},1,1\n"))
    assert isinstance(outcome, ImportedListing)
    assert outcome.listing["pack_milli"] == milli


def test_unknown_unit_is_an_invalid_row(tmp_path: Path) -> None:
    (outcome,) = read_listings(write_file(tmp_path, "list.csv", f"{HEADER}P,S,N,1,barrel,1,1\n"))
    assert summarize_bad_rows([outcome]) == [
        "row 2: 'barrel' is not an Open Food Network unit: use g, kg, T, mL, L, kL, lb or oz"
    ]
