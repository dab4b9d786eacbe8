"""Tests for Google Merchant feeds in RSS, Atom and TSV form."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel
from tests.shop.imports.sample_files import listings_by_sku, read_example, summarize_bad_rows, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


HONEY: ListingRecord = {
    "title": "Lime blossom honey",
    "text": "Runny, from one valley.",
    "price_minor": 790,
    "currency": "EUR",
    "tax_included": True,
    "gtin": "2300000022223",
    "url": "https://orchard.example/honey",
}
EXTRA_FIELDS: ListingRecord = {
    "category": ["Food", "Honey"],
    "unit": "GRM",
    "pack_milli": 500_000,
    "image_urls": [f"https://orchard.example/{name}.jpg" for name in ("honey", "hive", "bee")],
}


def test_rss_feed_is_imported() -> None:
    honey, shirt = read_example("google-merchant.xml")
    assert (
        honey
        == ImportedListing(
            "HON-500",
            HONEY
            | EXTRA_FIELDS
            | {
                "price_minor": 690,  # A sale price without dates applies.
                "brand": "Orchard and Hive",
                "image_urls": EXTRA_FIELDS["image_urls"][:2],
                "weight_g": 750,
            },
            (ImportedStockLevel(available=True),),
            dated_prices=(),
        )
    )
    assert shirt == ImportedListing(
        "SHIRT-M",
        {
            "title": "Beekeeper's shirt",
            "price_minor": 3900,
            "currency": "EUR",
            "tax_included": True,
            "variant_of": "SHIRT",
            "attributes": {"Colour": "White", "Size": "M", "Condition": "used"},
        },
        (ImportedStockLevel(available=False),),
        dated_prices=(),
    )


def test_atom_and_tsv_feeds_are_imported() -> None:
    assert read_example("google-merchant-atom.xml") == [
        ImportedListing("HON-500", HONEY, (ImportedStockLevel(available=True),), dated_prices=())
    ]
    assert read_example("google-merchant.tsv") == [
        ImportedListing("HON-500", HONEY | EXTRA_FIELDS, (ImportedStockLevel(available=True),), dated_prices=())
    ]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ("<g:price>1,234.50 USD</g:price>", {"price_minor": 123450, "currency": "USD"}),
        ("<g:price>GBP 4.20</g:price>", {"price_minor": 420, "currency": "GBP"}),
        ("<g:price>4.20</g:price>", {"price_minor": 420, "currency": "CHF"}),
        (
            "<g:price>9 EUR</g:price><g:sale_price>8 EUR</g:sale_price>"
            "<g:sale_price_effective_date>2026-01-01/2026-01-31</g:sale_price_effective_date>",
            {"price_minor": 900},
        ),
        ("<g:unit_pricing_measure>12 ct</g:unit_pricing_measure>", {"unit": "C62", "pack_milli": 12_000}),
        ("<g:gtin>123</g:gtin>", {"attributes": {"Barcode": "123"}}),
        ("<g:product_detail>Care:Wash:30 degrees</g:product_detail>", {"attributes": {"Wash": "30 degrees"}}),
    ],
)
def test_individual_fields_are_parsed(tmp_path: Path, fields: str, expected: dict[str, object]) -> None:
    feed = f'<rss xmlns:g="http://base.google.com/ns/1.0"><channel><item><g:id>A</g:id><title>a</title>{fields}</item>'
    path = write_file(tmp_path, "feed.xml", f"{feed}</channel></rss>")
    listing = listings_by_sku(list(read_listings(path, currency="CHF")))["A"]
    assert {name: listing.get(name) for name in expected} == expected


def test_invalid_item_is_reported_with_position(tmp_path: Path) -> None:
    feed = '<rss xmlns:g="http://base.google.com/ns/1.0"><channel>\n<item><g:price>1 EUR</g:price></item>\n<item>\n'
    path = write_file(
        tmp_path, "feed.xml", feed + "<g:id>A</g:id><title>a</title><g:price>cheap</g:price></item></channel></rss>"
    )
    assert summarize_bad_rows(list(read_listings(path))) == [
        "row 1 (line 2): has no SKU",
        "row 2 (line 3): 'cheap' is not a price",
    ]
