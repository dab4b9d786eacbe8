"""Tests for WooCommerce product exports."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.models import (
    BadRow,
    ImportedListing,
    ImportedStockLevel,
    RowResult,
    SkippedRow,
    WithdrawnRow,
)
from tests.shop.imports import sample_files
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


SAMPLE_FILE = sample_files.SHARED / "woocommerce_sample_products.csv"
HEADER = (
    "ID,Type,SKU,Name,Published,Visibility in catalog,Short description,Description,Date sale price starts,"
    "Date sale price ends,In stock?,Stock,Backorders allowed?,Weight (kg),Sale price,Regular price,Categories,"
    "Tags,Images,Parent,Attribute 1 name,Attribute 1 value(s),Attribute 2 name,Attribute 2 value(s),"
    '"GTIN, UPC, EAN, or ISBN",Brands'
)
_COLUMNS = (
    "id type sku name published visibility short description from to in_stock stock backorders weight sale price "
    "categories tags images parent a1 v1 a2 v2 gtin brands"
)
COLUMNS = _COLUMNS.split()


def build_row(**cells: str) -> str:
    values = {"type": "simple", "published": "1", "visibility": "visible", "in_stock": "1", "price": "10"} | cells
    assert set(values) <= set(COLUMNS)
    return ",".join('"' + values.get(name, "").replace('"', '""') + '"' for name in COLUMNS)


def import_rows(directory: Path, *rows: str) -> list[RowResult]:
    path = directory / "export.csv"
    path.write_text("\n".join([HEADER, *rows]) + "\n", encoding="utf-8-sig")
    return list(read_listings(path))


def single_listing(outcomes: list[RowResult]) -> ImportedListing:
    assert len(outcomes) == 1
    assert isinstance(outcomes[0], ImportedListing)
    return outcomes[0]


def test_simple_product_is_imported(tmp_path: Path) -> None:
    product = build_row(
        id="7",
        sku="SP",
        name="Spade",
        description="<p>Ash.</p>\\n<p>Steel.</p>",
        stock="3",
        weight="2.1",
        sale="8,50",
        categories="Garden > Tools, Gifts",
        tags="dig, soil",
        images="https://a.example/1.jpg, https://a.example/2.jpg",
        a1="Material",
        v1="Ash\\, oiled, Steel",
        gtin="2030000000012",
        brands="Tilia",
    )
    assert single_listing(import_rows(tmp_path, product)) == ImportedListing(
        "SP",
        {
            "title": "Spade",
            "text": "Ash.\n\nSteel.",
            "price_minor": 850,
            "currency": "EUR",
            "category": ["Garden", "Tools"],
            "tags": ["dig", "soil"],
            "image_urls": ["https://a.example/1.jpg", "https://a.example/2.jpg"],
            "attributes": {"Material": "Ash, oiled, Steel"},
            "weight_g": 2100,
            "gtin": "2030000000012",
            "brand": "Tilia",
        },
        (ImportedStockLevel(quantity_milli=3000),),
        dated_prices=(),
    )


@pytest.mark.parametrize("parent_first", [True, False])
def test_variation_inherits_from_parent_in_any_row_order(tmp_path: Path, parent_first: bool) -> None:
    parent = build_row(
        id="1", type="variable", sku="TEE", name="T-Shirt", price="", short="Cotton.", categories="Clothing",
        images="https://a.example/tee.jpg", tags="summer", a1="Colour", v1="Blue, Red",
    )  # fmt: skip
    blue = build_row(id="2", type="variation", sku="TEE-B", name="ignored", parent="TEE", a1="Colour", v1="Blue")
    outcomes = import_rows(tmp_path, *([parent, blue] if parent_first else [blue, parent]))
    assert [str(outcome.cause) for outcome in outcomes if isinstance(outcome, SkippedRow)] == [
        "a variable product is sold through its variations"
    ]
    assert single_listing([outcome for outcome in outcomes if isinstance(outcome, ImportedListing)]) == ImportedListing(
        "TEE-B",
        {
            "title": "T-Shirt - Blue",
            "text": "Cotton.",
            "price_minor": 1000,
            "currency": "EUR",
            "category": ["Clothing"],
            "tags": ["summer"],
            "image_urls": ["https://a.example/tee.jpg"],
            "attributes": {"Colour": "Blue"},
            "variant_of": "TEE",
        },
        (ImportedStockLevel(available=True),),
        dated_prices=(),
    )


def test_row_may_lack_columns_that_later_batches_added(tmp_path: Path) -> None:
    row = build_row(id="1", sku="A", name="a")
    assert single_listing(import_rows(tmp_path, row.removesuffix(',""' * 4))).listing["price_minor"] == 1000
    assert isinstance(import_rows(tmp_path, row.removesuffix(',""' * 8))[0], BadRow)


def test_empty_price_removes_the_price(tmp_path: Path) -> None:
    imported = single_listing(import_rows(tmp_path, build_row(id="1", sku="A", name="a", price="")))
    assert "price_minor" in imported.complete_fields - imported.listing.keys()


def test_missing_sku_is_derived_from_id(tmp_path: Path) -> None:
    outcomes = import_rows(
        tmp_path,
        build_row(id="741", type="variable", name="Pot", price=""),
        build_row(id="742", type="variation", parent="id:741", a1="Size", v1="14 cm"),
    )
    imported = single_listing([outcome for outcome in outcomes if isinstance(outcome, ImportedListing)])
    assert (imported.sku, imported.listing["variant_of"]) == ("woo-742", "woo-741")


@pytest.mark.parametrize(
    ("cells", "stock"),
    [
        ({"in_stock": "1"}, ImportedStockLevel(available=True)),
        ({"in_stock": "0"}, ImportedStockLevel(available=False)),
        ({"in_stock": "backorder"}, ImportedStockLevel(available=True)),
        ({"stock": "5"}, ImportedStockLevel(quantity_milli=5000)),
        ({"stock": "2.5"}, ImportedStockLevel(quantity_milli=2500)),
        ({"stock": "0", "in_stock": "0"}, ImportedStockLevel(quantity_milli=0)),
        ({"stock": "-3"}, ImportedStockLevel(quantity_milli=0)),
        ({"stock": "-3", "backorders": "notify"}, ImportedStockLevel(available=True)),
        ({"stock": "0", "backorders": "1"}, ImportedStockLevel(available=True)),
    ],
)
def test_stock_is_quantity_or_availability(tmp_path: Path, cells: dict[str, str], stock: ImportedStockLevel) -> None:
    assert single_listing(import_rows(tmp_path, build_row(id="1", sku="A", name="a", **cells))).stock == (stock,)


def test_parent_stock_is_not_assigned_to_each_variation(tmp_path: Path) -> None:
    outcomes = import_rows(
        tmp_path,
        build_row(id="1", type="variable", sku="P", name="p", stock="4", price=""),
        build_row(id="2", type="variation", sku="V", parent="P", stock="parent"),
    )
    assert single_listing(outcomes[1:]).stock == (ImportedStockLevel(available=True),)


def test_dated_sale_price_becomes_a_sale(tmp_path: Path) -> None:
    cells = {"from": "2020-01-01 0:00:00", "to": "2020-01-31"}
    imported = single_listing(import_rows(tmp_path, build_row(id="1", sku="A", name="a", sale="5", **cells)))
    (sale,) = imported.dated_prices or ()
    assert (imported.listing["price_minor"], sale.price_minor, sale.is_sale) == (1000, 500, True)
    assert (str(sale.valid_from), str(sale.valid_until)) == ("2020-01-01 00:00:00", "2020-01-31")


@pytest.mark.parametrize(("price", "expected"), [("8.4034", (840, 1)), ("8.403", (840, 1)), ("0.0129", (129, 100))])
def test_extra_decimals_are_rounded_unless_they_matter(tmp_path: Path, price: str, expected: tuple[int, int]) -> None:
    listing = single_listing(import_rows(tmp_path, build_row(id="1", sku="A", name="a", price=price))).listing
    assert (listing["price_minor"], listing.get("base_quantity", 1)) == expected


@pytest.mark.parametrize(
    ("cells", "message"),
    [
        ({"published": "0"}, "not published"),
        ({"published": "-1"}, "not published"),
        ({"published": "2"}, "not published"),  # pending review
        ({"visibility": "hidden"}, "hidden"),
        ({"type": "grouped"}, "grouped"),
        ({"type": "external"}, "external"),
        ({"type": "subscription"}, "type 'subscription'"),
    ],
)
def test_skipped_product_has_reason(tmp_path: Path, cells: dict[str, str], message: str) -> None:
    (skipped,) = import_rows(tmp_path, build_row(id="1", sku="A", name="a", **cells))
    assert isinstance(skipped, SkippedRow)
    assert message in str(skipped.cause)


@pytest.mark.parametrize("published", ["0", "-1", "2", "false", "FALSE"])
def test_variations_of_unpublished_product_are_skipped(tmp_path: Path, published: str) -> None:
    outcomes = import_rows(
        tmp_path,
        build_row(id="1", type="variable", sku="P", name="p", published=published),
        build_row(id="2", type="variation", sku="V", parent="P"),
    )
    assert [type(outcome) for outcome in outcomes] == [WithdrawnRow, WithdrawnRow]


@pytest.mark.parametrize(
    ("cells", "message"),
    [
        ({"price": "-1"}, "negative"),
        ({"price": "1.2.3"}, "not a number"),
        ({"name": ""}, "no title"),
        ({"stock": "lots"}, "not a number"),
        ({"id": "", "sku": ""}, "neither SKU nor ID"),
        ({"type": "variation", "parent": "GONE"}, "'GONE' of this variation is not in the file"),
    ],
)
def test_invalid_row_is_reported(tmp_path: Path, cells: dict[str, str], message: str) -> None:
    (bad,) = import_rows(tmp_path, build_row(**({"id": "1", "sku": "A", "name": "a"} | cells)))
    assert isinstance(bad, BadRow)
    assert message in str(bad.cause)


@pytest.mark.skipif(not SAMPLE_FILE.exists(), reason="shared: WooCommerce sample products are not available")
def test_woocommerce_sample_products() -> None:
    outcomes = list(read_listings(SAMPLE_FILE))
    products = {outcome.sku: outcome for outcome in outcomes if isinstance(outcome, ImportedListing)}
    assert (len(outcomes), len(products)) == (24, 19)
    assert [(outcome.row, str(outcome.cause)) for outcome in outcomes if isinstance(outcome, SkippedRow)] == [
        (2, "a variable product is sold through its variations"),
        (3, "a variable product is sold through its variations"),
        (9, "hidden from the shop's catalog"),
        (17, "a grouped product: its parts are listed separately"),
        (18, "an external product: another shop sells it"),
    ]
    image_base_url = "https://classiccommerce.cc/wp-content/downloads/sample-data-images/"
    beanie = products["cc-beanie"]
    assert beanie.row == 5
    assert beanie.stock == (ImportedStockLevel(available=True),)
    assert beanie.listing["text"].startswith("Pellentesque habitant morbi tristique")
    assert {name: value for name, value in beanie.listing.items() if name != "text"} == {
        "title": "Beanie",
        "price_minor": 1800,
        "currency": "EUR",
        "category": ["Clothing", "Accessories"],
        "image_urls": [image_base_url + "beanie.png"],
        "attributes": {"Color": "Red"},
    }
    hoodie = products["cc-hoodie-red"]
    assert {name: value for name, value in hoodie.listing.items() if name != "text"} == {
        "title": "Hoodie - Red, No",
        "price_minor": 4200,
        "currency": "EUR",
        "category": ["Clothing", "Hoodies"],
        "image_urls": [image_base_url + "hoodie-no-pocket-red.png"],
        "attributes": {"Color": "Red", "Logo": "No"},
        "variant_of": "cc-hoodie",
    }
    assert products["cc-single"].listing["price_minor"] == 200
    assert products["cc-t-shirt-green"].listing["attributes"] == {"Color": "Green"}
    assert products["cc-album"].listing["category"] == ["Music"]
