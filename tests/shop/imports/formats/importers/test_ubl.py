"""Tests for the UBL importer."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.models import BadRow, ImportedListing, ImportedStockLevel, SkippedRow
from tests.shop.imports.sample_files import EXAMPLES, read_example, summarize_bad_rows, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


def test_catalog_is_imported() -> None:
    assert read_example("ubl-catalogue.xml") == [
        ImportedListing(
            "OIL-6",
            {
                "title": "Rapeseed oil",
                "text": "Cold pressed, six bottles of a litre.",
                "brand": "Valley Oil Mill",
                "mpn": "RO6",
                "gtin": "2300000066661",
                "tags": ["oil"],
                "unit": "LTR",
                "pack_milli": 6_000,
                "price_minor": 5400,
                "currency": "EUR",
                "price_tiers": [[10, 4950]],
                "min_quantity": 2,
                "tax_bp": 700,
                "tax_included": False,
                "image_urls": ["https://oil.example/oil.jpg"],
                "attributes": {"Origin": "Our own fields", "UNSPSC": "50151513"},
            },
            (ImportedStockLevel(available=True),),
            dated_prices=(),
        )
    ]


def test_deleted_item_is_skipped_and_unnamed_item_invalid(tmp_path: Path) -> None:
    content = (EXAMPLES / "ubl-catalogue.xml").read_text("utf-8")
    deleted = content.replace(
        "<cbc:OrderableIndicator>", "<cbc:ActionCode>Delete</cbc:ActionCode><cbc:OrderableIndicator>"
    )
    (skipped,) = read_listings(write_file(tmp_path, "a.xml", deleted))
    assert isinstance(skipped, SkippedRow)
    nameless = content.replace("<cbc:Name>Rapeseed oil</cbc:Name>", "")
    assert summarize_bad_rows(list(read_listings(write_file(tmp_path, "b.xml", nameless)))) == [
        "row 1 (line 9): has no title"
    ]


def test_textual_classification_becomes_category(tmp_path: Path) -> None:
    content = (EXAMPLES / "ubl-catalogue.xml").read_text("utf-8")
    modified = content.replace('listID="UNSPSC">50151513', 'listID="ZZZ">Food &gt; Oil')
    (imported,) = read_listings(write_file(tmp_path, "a.xml", modified))
    assert isinstance(imported, ImportedListing)
    assert (imported.listing["category"], imported.listing["attributes"]) == (
        ["Food", "Oil"],
        {"Origin": "Our own fields"},
    )


def test_zero_base_quantity_is_a_bad_row(tmp_path: Path) -> None:
    content = (EXAMPLES / "ubl-catalogue.xml").read_text("utf-8")
    modified = content.replace("</cbc:PriceAmount>", "</cbc:PriceAmount><cbc:BaseQuantity>0</cbc:BaseQuantity>")
    (bad_row,) = read_listings(write_file(tmp_path, "a.xml", modified))
    assert isinstance(bad_row, BadRow)
    assert str(bad_row.cause) == "the price has a base quantity of 0"
