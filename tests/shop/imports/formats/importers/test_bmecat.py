"""Tests for the BMEcat 1.2 and 2005 importer."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.models import ImportedListing, SkippedRow
from tests.shop.imports.sample_files import EXAMPLES, listings_by_sku, read_example, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


BOLT: ListingRecord = {
    "title": "Hexagon bolt M8 x 40, zinc plated",
    "text": "Strength class 8.8.",
    "brand": "Tilia",
    "mpn": "9318840",
    "gtin": "2300000044447",
    "language": "en",
    "category": ["Fasteners", "Hexagon bolts"],
    "tags": ["bolt", "screw"],
    "unit": "C62",
    "base_quantity": 100,
    "price_minor": 895,
    "currency": "EUR",
    "price_tiers": [[1000, 749]],
    "min_quantity": 200,
    "tax_bp": 1900,
    "tax_included": False,
    "image_urls": ["https://bolts.example/pictures/m8x40.jpg"],
    "url": "https://bolts.example/m8x40",
    "attributes": {"Length": "40 mm", "ECLASS-12.0": "23110107"},
}


@pytest.mark.parametrize("version", ["1.2", "2005"])
def test_both_versions_import_the_same_listing(version: str) -> None:
    outcomes = read_example(f"bmecat-{version}.xml")
    assert outcomes[0] == ImportedListing("HB-M8X40", BOLT, dated_prices=())
    assert isinstance(outcomes[1], SkippedRow)
    assert str(outcomes[1].cause) == "marked as deleted in the catalog"


def import_modified_example(directory: Path, *replacements: tuple[str, str]) -> dict[str, object]:
    """Import the example after applying text replacements."""
    content = (EXAMPLES / "bmecat-1.2.xml").read_text("utf-8")
    for old, new in replacements:
        assert old in content
        content = content.replace(old, new)
    return listings_by_sku(list(read_listings(write_file(directory, "catalog.xml", content))))["HB-M8X40"]


def test_list_price_takes_precedence_over_customer_price(tmp_path: Path) -> None:
    assert import_modified_example(tmp_path, ('"net_list"', '"net_customer"'))["price_minor"] == 895
    gross = import_modified_example(tmp_path, ('price_type="nrp"', 'price_type="gros_list"'))
    assert (gross["price_minor"], gross["tax_included"], "price_tiers" in gross) == (1400, True, False)


def test_content_unit_sets_pack_size(tmp_path: Path) -> None:
    box = "<CONTENT_UNIT>C62</CONTENT_UNIT><NO_CU_PER_OU>50</NO_CU_PER_OU><PRICE_QUANTITY>1</PRICE_QUANTITY>"
    listing = import_modified_example(
        tmp_path, ("<PRICE_QUANTITY>100</PRICE_QUANTITY>", box), ("<ORDER_UNIT>C62", "<ORDER_UNIT>XBX")
    )
    assert (listing["unit"], listing["pack_milli"], listing["price_minor"]) == ("C62", 50_000, 895)
    assert (listing["price_tiers"], listing["min_quantity"]) == ([[1000, 749]], 200)


def test_category_falls_back_to_classification(tmp_path: Path) -> None:
    classes = (
        "<CLASSIFICATION_SYSTEM><CLASSIFICATION_SYSTEM_NAME>ECLASS-12.0</CLASSIFICATION_SYSTEM_NAME>"
        "<CLASSIFICATION_GROUPS><CLASSIFICATION_GROUP><CLASSIFICATION_GROUP_ID>23110107</CLASSIFICATION_GROUP_ID>"
        "<CLASSIFICATION_GROUP_NAME>Bolt</CLASSIFICATION_GROUP_NAME></CLASSIFICATION_GROUP></CLASSIFICATION_GROUPS>"
        "</CLASSIFICATION_SYSTEM><CATALOG_GROUP_SYSTEM>"
    )
    listing = import_modified_example(
        tmp_path, ("<CATALOG_GROUP_ID>3", "<CATALOG_GROUP_ID>99"), ("<CATALOG_GROUP_SYSTEM>", classes)
    )
    assert (listing["category"], listing["attributes"]) == (["Bolt"], {"Length": "40 mm"})
