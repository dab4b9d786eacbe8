"""Field-by-field tests against real exports from other programs.

The files are licensed separately and kept outside the repository. The tests are skipped if they are missing.
"""

from __future__ import annotations

from datetime import date
from typing import Any

import pytest

from coopnode.shop.imports.models import BadRow, DatedPrice, ImportedListing, ImportedStockLevel
from tests.shop.imports.sample_files import SHARED
from tests.support.import_files import read_listings

pytestmark = pytest.mark.skipif(not SHARED.exists(), reason="shared: real sample files are not available")


def import_sample(name: str) -> list[ImportedListing]:
    """Import a sample file and assert that it has no invalid rows."""
    outcomes = list(read_listings(SHARED / name))
    assert [str(outcome) for outcome in outcomes if isinstance(outcome, BadRow)] == []
    return [outcome for outcome in outcomes if isinstance(outcome, ImportedListing)]


def test_bmecat_sample() -> None:
    assert import_sample("bmecat12_new_catalog.xml") == [
        ImportedListing(
            "1000",
            {
                "title": 'Apple MacBook Pro 13"',
                "text": "Das Kraftpaket unter den Notebooks.",
                "brand": "Microsoft",
                "mpn": "MPN",
                "language": "de",
                "category": ["Hardware", "Notebook", "Mac"],
                "tags": ["Notebook", "Hardware"],
                "unit": "C62",
                "pack_milli": 6_000,
                "tax_bp": 1900,
                "image_urls": ["https://example.com/images/55-K-31.jpg"],
                # The barcode has a wrong check digit, and the ECLASS code has no name.
                "attributes": {"Netzspannung": "110, 220 V", "ECLASS-5.1": "19010203", "Barcode": "8712670911213"},
            },
            dated_prices=(DatedPrice(149950, "EUR", date(2001, 1, 1), date(2001, 7, 31), False, 1, ((100, 130090),)),),
        )
    ]


def test_google_merchant_sample() -> None:
    black, white = import_sample("google_merchant_rss_feed.xml")
    assert black.sku == "celebird-eg-variants-apparel-upi-001"
    assert black.stock == white.stock == (ImportedStockLevel(available=True),)
    text = black.listing.pop("text")
    assert text.startswith("Cutting edge style watch with a matte black plastic round case")
    assert black.listing == {
        "title": "Diesel Men's Black Stainless-Steel Analog Watch with Black Dial",
        "brand": "Diesel",
        "gtin": "698615070527",
        "mpn": "DZ1437",
        "category": ["accessories", "watches"],
        "price_minor": 10529,
        "currency": "USD",
        "tax_included": False,
        "tax_bp": 725,
        "weight_g": 42,
        "variant_of": "dz1",
        "url": "http://www.example.com/shop?products=variants-apparel-upi&color=Black&size=44mm&country=US",
        "image_urls": ["http://www.example.com/image/watch-black.png"],
        "attributes": {
            "Colour": "Black",
            "Size": "44mm",
            "Pattern": "Solid",
            "Gender": "male",
            "Age group": "adult",
        },
    }
    assert white.listing["attributes"]["Colour"] == "White/Yellow"


NET = {"tax_included": False, "unit": "EA"}


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        (
            "peppol_Order_Example.xml",
            {
                "121212": {
                    "title": "Needle 4mm",
                    "text": "Needle 4mm",
                    "mpn": "manid659",
                    "price_minor": 5000,
                    "currency": "NOK",
                    "tax_bp": 2500,
                    "attributes": {"Length": "30 mm", "MP": "12345678", "Barcode": "7560000012345"},
                    **NET,
                },
                "SItemNo011": {
                    "title": "Wet tissues",
                    "text": "Wet tissues for children",
                    "price_minor": 1500,
                    "currency": "NOK",
                    "tax_bp": 2500,
                    "attributes": {"Weight": "100 g", "MP": "56789123"},
                    **NET,
                },
            },
        ),
        (
            "peppol_OrderResponse_Example.xml",
            {
                "SN-33": {
                    "title": "Brown sauce",
                    "price_minor": 150,
                    "tax_included": False,
                    "currency": "EUR",
                    "unit": "C62",
                    "attributes": {"Barcode": "7400000001234"},
                },
                "SN-34": {"title": "White sauce"},
                "SN-35": {"title": "Pepper sauce"},
            },
        ),
        (
            "facturx_zugferd_2p1_EN16931_Einfach.xml",
            {
                "TB100A4": {
                    "title": "Trennblätter A4",
                    "gtin": "4012345001235",
                    "price_minor": 990,
                    "currency": "EUR",
                    "tax_bp": 1900,
                    "tax_included": False,
                    "unit": "H87",
                },
                "ARNR2": {
                    "title": "Joghurt Banane",
                    "gtin": "4000050986428",
                    "price_minor": 550,
                    "currency": "EUR",
                    "tax_bp": 700,
                    "tax_included": False,
                    "unit": "H87",
                },
            },
        ),
    ],
)
def test_order_and_invoice_samples(name: str, expected: dict[str, Any]) -> None:
    outcomes = import_sample(name)
    assert {outcome.sku: outcome.listing for outcome in outcomes} == expected
    assert not any(outcome.stock for outcome in outcomes)  # Ordered quantities are not stock levels.


@pytest.mark.parametrize("name", ["ofn_inventory_template.csv", "ofn_product_list_template.csv"])
def test_filled_in_open_food_network_template_is_imported(name: str, tmp_path_factory: pytest.TempPathFactory) -> None:
    assert import_sample(name) == []
    header = (SHARED / name).read_text("utf-8").strip()
    cells = {"producer": "Hill Farm", "name": "Apples", "sku": "APP", "units": "1", "unit_type": "kg", "price": "3.20"}
    path = tmp_path_factory.mktemp("filled") / name
    path.write_text(f"{header}\n{','.join(cells.get(column, '') for column in header.split(','))}\n", "utf-8")
    (apples,) = read_listings(path)
    assert apples == ImportedListing(
        "APP",
        {
            "title": "Apples",
            "brand": "Hill Farm",
            "unit": "KGM",
            "pack_milli": 1_000,
            "price_minor": 320,
            "currency": "EUR",
        },
    )


def test_shopify_and_woocommerce_samples() -> None:
    """The format-specific tests check individual fields."""
    assert len(import_sample("shopify_apparel.csv")) > 10
    assert len(import_sample("woocommerce_sample_products.csv")) > 10
