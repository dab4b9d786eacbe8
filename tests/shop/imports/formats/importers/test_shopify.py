"""Tests for Shopify product exports with old and new column names."""

from __future__ import annotations

import csv
from pathlib import Path

import pytest

from coopnode.shop.imports.models import BadRow, ImportedListing, ImportedStockLevel, RowResult, SkippedRow
from tests.shop.imports import sample_files
from tests.shop.imports.sample_files import summarize_bad_rows
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


SAMPLE_FILE = sample_files.SHARED / "shopify_apparel.csv"
OLD_COLUMNS = {
    "handle": "Handle",
    "title": "Title",
    "text": "Body (HTML)",
    "vendor": "Vendor",
    "type": "Type",
    "category": "Product Category",
    "tags": "Tags",
    "published": "Published",
    "status": "Status",
    "n1": "Option1 Name",
    "v1": "Option1 Value",
    "n2": "Option2 Name",
    "v2": "Option2 Value",
    "sku": "Variant SKU",
    "grams": "Variant Grams",
    "tracker": "Variant Inventory Tracker",
    "quantity": "Variant Inventory Qty",
    "policy": "Variant Inventory Policy",
    "price": "Variant Price",
    "barcode": "Variant Barcode",
    "image": "Image Src",
    "variant_image": "Variant Image",
}
NEW_COLUMNS = OLD_COLUMNS | {
    "handle": "URL handle",
    "text": "Description",
    "category": "Product category",
    "published": "Published on online store",
    "n1": "Option1 name",
    "v1": "Option1 value",
    "n2": "Option2 name",
    "v2": "Option2 value",
    "sku": "SKU",
    "grams": "Weight value (grams)",
    "tracker": "Inventory tracker",
    "quantity": "Inventory quantity",
    "policy": "Continue selling when out of stock",
    "price": "Price",
    "barcode": "Barcode",
    "image": "Product image URL",
    "variant_image": "Variant image URL",
}
DIALECTS = pytest.mark.parametrize("names", [OLD_COLUMNS, NEW_COLUMNS], ids=["old", "new"])


def import_rows(directory: Path, *rows: dict[str, str], names: dict[str, str] = OLD_COLUMNS) -> list[RowResult]:
    path = directory / "products.csv"
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.DictWriter(file, list(names.values()))
        writer.writeheader()
        writer.writerows({names[name]: cell for name, cell in row.items()} for row in rows)
    return list(read_listings(path))


def product_row(**cells: str) -> dict[str, str]:
    return {"handle": "bell", "title": "Bell", "n1": "Title", "v1": "Default Title", "price": "8.50"} | cells


@DIALECTS
def test_product_without_options(tmp_path: Path, names: dict[str, str]) -> None:
    row = product_row(
        text="<p>Loud.</p>", vendor="Clang", type="Accessories", category="Sport > Cycling", tags="safety, small",
        published="true", status="active", sku="'0012", grams="45", tracker="shopify", quantity="7", policy="deny",
        barcode="2040000000011", image="https://a.example/bell.jpg",
    )  # fmt: skip
    assert import_rows(tmp_path, row, names=names) == [
        ImportedListing(
            "0012",
            {
                "title": "Bell",
                "text": "Loud.",
                "brand": "Clang",
                "category": ["Sport", "Cycling"],
                "tags": ["safety", "small"],
                "image_urls": ["https://a.example/bell.jpg"],
                "weight_g": 45,
                "price_minor": 850,
                "currency": "EUR",
                "gtin": "2040000000011",
            },
            (ImportedStockLevel(quantity_milli=7000),),
        )
    ]


@DIALECTS
def test_extra_rows_add_variants_and_images(tmp_path: Path, names: dict[str, str]) -> None:
    outcomes = import_rows(
        tmp_path,
        product_row(n1="Colour", v1="Red", n2="Size", v2="L", image="https://a.example/1.jpg"),
        {"handle": "bell", "v1": "Blue", "v2": "XL", "price": "9.00", "variant_image": "https://a.example/b.jpg"},
        {"handle": "bell", "image": "https://a.example/2.jpg"},
        product_row(handle="lock", title="Lock", price="80"),
        names=names,
    )
    products = [outcome for outcome in outcomes if isinstance(outcome, ImportedListing)]
    assert [(outcome.sku, outcome.row, outcome.listing["title"]) for outcome in products] == [
        ("bell-red-l", 2, "Bell - Red, L"),
        ("bell-blue-xl", 3, "Bell - Blue, XL"),
        ("lock", 5, "Lock"),
    ]
    red, blue, lock = (outcome.listing for outcome in products)
    assert red["image_urls"] == ["https://a.example/1.jpg", "https://a.example/2.jpg"]
    assert blue["image_urls"] == ["https://a.example/b.jpg", *red["image_urls"]]
    assert blue["attributes"] == {"Colour": "Blue", "Size": "XL"}
    assert (blue["variant_of"], blue["price_minor"]) == ("bell", 900)
    assert "variant_of" not in lock
    assert "attributes" not in lock


@DIALECTS
@pytest.mark.parametrize(
    ("cells", "stock"),
    [
        ({"quantity": "4"}, ImportedStockLevel(available=True)),
        ({"tracker": "shopify", "quantity": "4"}, ImportedStockLevel(quantity_milli=4000)),
        ({"tracker": "shopify", "quantity": "0"}, ImportedStockLevel(quantity_milli=0)),
        ({"tracker": "shopify", "quantity": "-2", "policy": "deny"}, ImportedStockLevel(quantity_milli=0)),
        ({"tracker": "shopify", "quantity": "-2", "policy": "continue"}, ImportedStockLevel(available=True)),
        ({"tracker": "shopify", "quantity": "4", "policy": "CONTINUE"}, ImportedStockLevel(quantity_milli=4000)),
    ],
)
def test_quantity_is_imported_only_if_tracked(
    tmp_path: Path, names: dict[str, str], cells: dict[str, str], stock: ImportedStockLevel
) -> None:
    (imported,) = import_rows(tmp_path, product_row(**cells), names=names)
    assert isinstance(imported, ImportedListing)
    assert imported.stock == (stock,)


@pytest.mark.parametrize(
    ("cells", "message"),
    [
        ({"status": "draft"}, "not published"),
        ({"status": "archived"}, "not published"),
        ({"published": "FALSE"}, "not published"),
    ],
)
def test_skipped_product_has_reason(tmp_path: Path, cells: dict[str, str], message: str) -> None:
    (skipped,) = import_rows(tmp_path, product_row(**cells))
    assert isinstance(skipped, SkippedRow)
    assert message in str(skipped.cause)


@pytest.mark.parametrize(
    ("cells", "message"),
    [
        ({"handle": ""}, "no handle"),
        ({"title": ""}, "the first row of 'bell' has no title"),
        ({"price": "-1"}, "negative"),
        ({"price": "8,5,0"}, "not a number"),
        ({"tracker": "shopify", "quantity": "some"}, "not a number"),
        ({"sku": "x" * 65}, "a SKU must be 1 to 64 bytes"),
        ({"title": "x" * 501}, "501 bytes long"),
    ],
)
def test_invalid_row_is_reported_and_import_continues(tmp_path: Path, cells: dict[str, str], message: str) -> None:
    bad, good = import_rows(tmp_path, product_row(**cells), product_row(handle="lock", title="Lock"))
    assert isinstance(bad, BadRow)
    assert (bad.row, message in str(bad.cause)) == (2, True)
    assert isinstance(good, ImportedListing)


def test_duplicate_variant_sku_error_names_both_rows(tmp_path: Path) -> None:
    outcomes = import_rows(
        tmp_path, product_row(v1="Red", sku="B"), {"handle": "bell", "v1": "Red", "price": "1", "sku": "B"}
    )
    assert summarize_bad_rows([outcomes[1]]) == ["row 3: SKU 'B' in row 3 is already used in row 2"]


def test_numeric_google_category_falls_back_to_type(tmp_path: Path) -> None:
    (imported,) = import_rows(tmp_path, product_row(category="5380", type="Bells"))
    assert isinstance(imported, ImportedListing)
    assert imported.listing["category"] == ["Bells"]


@pytest.mark.skipif(not SAMPLE_FILE.exists(), reason="shared: Shopify sample products are not available")
def test_shopify_sample_products() -> None:
    outcomes = list(read_listings(SAMPLE_FILE, currency="USD"))
    products = {outcome.sku: outcome for outcome in outcomes if isinstance(outcome, ImportedListing)}
    assert len(outcomes) == len(products) == 22
    assert products["ocean-blue-shirt"] == ImportedListing(
        "ocean-blue-shirt",
        {
            "title": "Ocean Blue Shirt",
            "text": "Ocean blue cotton shirt with a narrow collar and buttons down the front and long sleeves. "
            "Comfortable fit and tiled kalidoscope patterns.",
            "brand": "partners-demo",
            "tags": ["men"],
            "image_urls": ["https://burst.shopifycdn.com/photos/young-man-in-bright-fashion_925x.jpg"],
            "price_minor": 5000,
            "currency": "USD",
        },
        (ImportedStockLevel(available=True),),
    )
    medium = products["classic-varsity-top-medium"]
    assert medium.row == 4
    assert medium.listing["title"] == "Classic Varsity Top - Medium"
    assert medium.listing["attributes"] == {"Size": "Medium"}
    assert medium.listing["variant_of"] == "classic-varsity-top"
    assert medium.listing["price_minor"] == 6000
    assert medium.listing["text"].startswith("Womens casual varsity top, This grey")
    assert products["black-leather-bag"].listing["price_minor"] == 3000
    assert products["led-high-tops"].row == 23
