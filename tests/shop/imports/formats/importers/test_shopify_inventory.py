"""Tests for Shopify inventory exports."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.models import BadRow, ImportedListing, ImportedStockLevel, SkippedRow
from tests.shop.imports.sample_files import read_example, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


def test_quantity_is_imported_per_location() -> None:
    *updates, skipped = read_example("shopify-inventory.csv")
    assert updates == [
        ImportedListing("SH-M", {}, (ImportedStockLevel("", 5_000),)),
        ImportedListing("SH-M", {}, (ImportedStockLevel("Warehouse", 40_000),)),
        ImportedListing("SH-L", {}, (ImportedStockLevel("", 3_000),)),
    ]
    assert isinstance(skipped, SkippedRow)


def test_skus_match_product_export() -> None:
    products = {outcome.sku for outcome in read_example("shopify-products.csv") if isinstance(outcome, ImportedListing)}
    assert products == {
        outcome.sku for outcome in read_example("shopify-inventory.csv") if isinstance(outcome, ImportedListing)
    }


def test_duplicate_location_is_an_invalid_row(tmp_path: Path) -> None:
    content = "Handle,SKU,Location,On hand\nshirt,A,Shop,-2\nshirt,A,Shop,3\n"
    first, second = read_listings(write_file(tmp_path, "inventory.csv", content))
    assert first == ImportedListing("A", {}, (ImportedStockLevel("", 0),))
    assert isinstance(second, BadRow)
