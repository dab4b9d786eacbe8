"""Manufacturer, safety and allergen information in CSV files."""

from __future__ import annotations

from pathlib import Path
from typing import Any, cast

import pytest

from coopnode.common.errors import ParseError
from coopnode.node.inventory.detail_fields import parse_allergens
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.exporters import native_csv
from coopnode.shop.imports.models import ImportedListing
from tests.shop.imports.formats.csv_import import import_csv

pytestmark = pytest.mark.quick


def test_german_columns_and_allergen_names(tmp_path: Path) -> None:
    content = (
        "Artikelnummer;Bezeichnung;Hersteller;Herstelleradresse;Zutaten;Allergene;Spuren\n"
        "1;Brot;Anna;Anna AG, Bern;ROGGEN, Salz;Milch, Gluten (Roggen);keine\n"
    )
    listing: ListingRecord = {
        "title": "Brot",
        "brand": "Anna",
        "manufacturer": "Anna AG, Bern",
        "ingredients": "ROGGEN, Salz",
    }
    assert import_csv(tmp_path, content) == [ImportedListing("1", listing | {"allergens": ["gluten", "milk"]})]


def test_export_is_imported_unchanged(tmp_path: Path) -> None:
    listing: ListingRecord = {
        "title": "Toy",
        "manufacturer": "Toys Ltd\nShenzhen",
        "responsible_person": "Import AG\nWien",
        "safety_information": "Small parts.\nNot for children under 3.",
        "ingredients": "Sugar",
        "allergens": ["eggs", "milk"],
        "allergen_traces": ["nuts"],
    }
    products = [ImportedListing("1", listing)]
    assert import_csv(tmp_path, "".join(native_csv.write_catalog(products, cast("Any", None)))) == products


def test_unknown_allergen_is_never_dropped() -> None:
    assert parse_allergens("Œufs; fruits à coque") == ["eggs", "nuts"]
    with pytest.raises(ParseError, match="'a1' is not an allergen"):
        parse_allergens("milk, A1")
