"""Tests for PrestaShop import tables and back-office exports."""

from __future__ import annotations

from pathlib import Path
from zipfile import ZipFile

import pytest

from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel, SkippedRow
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.sample_files import EXAMPLES, listings_by_sku, read_example, summarize_offers, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


def test_product_table_is_imported() -> None:
    spade, service, old = read_example("prestashop.csv")
    assert spade == ImportedListing(
        "SP-ASH",
        {
            "title": "Ash spade",
            "text": "For heavy soil.",
            "brand": "Tilia",
            "gtin": "2300000033335",
            "category": ["Garden", "Tools"],
            "tags": ["dig", "soil"],
            "price_minor": 3490,
            "currency": "EUR",
            "tax_included": True,
            "image_urls": ["https://tools.example/1.jpg", "https://tools.example/2.jpg"],
            "attributes": {"Handle": "Ash", "Length": "110 cm"},
        },
        (ImportedStockLevel(quantity_milli=7_000),),
    )
    assert isinstance(service, ImportedListing)
    assert (service.sku, service.stock) == ("ps-2", (ImportedStockLevel(available=True),))  # Backorders are allowed.
    assert isinstance(old, SkippedRow)


def test_back_office_export_is_imported(tmp_path: Path) -> None:
    content = (
        "Product ID;Image;Name;Reference;Category;Price (tax excl.);Price (tax incl.);Quantity;Status;Position\n"
        "7;https://tools.example/p.jpg;Rake;RA-1;Garden;10.084034;12.00;3;1;0\n"
    )
    (rake,) = read_listings(write_file(tmp_path, "products.csv", content))
    assert isinstance(rake, ImportedListing)
    assert (rake.listing["price_minor"], rake.listing["tax_included"]) == (1200, True)


@pytest.mark.parametrize(
    "header",
    [
        "ID produit;Image;Nom;Référence;Catégorie;Prix (HT);Prix (TTC);Quantité;État",
        "Produkt-ID;Bild;Name;Artikelnummer;Kategorie;Preis (ohne MwSt.);Preis (inkl. MwSt.);Menge;Status",
    ],
)
def test_localized_back_office_export_is_imported(tmp_path: Path, header: str) -> None:
    content = f"{header}\n7;https://tools.example/p.jpg;Rake;RA-1;Garden;10,08 €;12,00 €;3;1\n8;;Old;O;Garden;1;1;0;0\n"
    rake, old = read_listings(write_file(tmp_path, "products.csv", content))
    assert isinstance(rake, ImportedListing)
    assert (rake.sku, rake.listing["title"], rake.listing["category"]) == ("RA-1", "Rake", ["Garden"])
    assert (rake.listing["price_minor"], rake.listing["tax_included"]) == (1200, True)
    assert rake.stock == (ImportedStockLevel(quantity_milli=3_000),)
    assert isinstance(old, SkippedRow)


def test_minimum_visibility_and_orderable_flags(tmp_path: Path) -> None:
    content = (
        "ID;Active (0/1);Name *;Price tax excluded or Price tax included;Reference #;Quantity;Minimal quantity;"
        "Visibility;Available for order (0 = No, 1 = Yes)\n"
        "1;1;Bolt;0.1;B;500;50;both;1\n2;1;Secret;1;S;1;1;none;1\n3;1;Display piece;1;D;1;1;both;0\n"
    )
    bolt, secret, piece = read_listings(write_file(tmp_path, "products.csv", content))
    assert isinstance(bolt, ImportedListing)
    assert bolt.listing["min_quantity"] == 50
    assert "tax_included" not in bolt.listing
    assert isinstance(secret, SkippedRow)
    assert isinstance(piece, ImportedListing)
    assert piece.stock == (ImportedStockLevel(available=False),)


def test_zip_of_product_and_variant_tables_is_imported() -> None:
    medium, large, trowel = read_example("prestashop-variants.zip")
    assert medium == ImportedListing(
        "AP-M-GR",
        {
            "title": "Garden apron - M, Green",
            "text": "For digging.",
            "brand": "Tilia",
            "gtin": "2300000044447",
            "category": ["Garden", "Clothes"],
            "price_minor": 3000,
            "currency": "EUR",
            "tax_included": True,
            "weight_g": 300,
            "image_urls": ["https://tools.example/apron.jpg"],
            "attributes": {"Size": "M", "Colour": "Green"},
            "variant_of": "AP",
        },
        (ImportedStockLevel(quantity_milli=4_000),),
    )
    assert isinstance(large, ImportedListing)
    assert large.sku == "ap-l-green"
    # A surcharge of 2.00 EUR net is 2.38 EUR gross.
    assert (large.listing["price_minor"], large.listing["weight_g"]) == (3238, 350)
    assert large.listing["image_urls"] == ["https://tools.example/l.jpg"]
    assert isinstance(trowel, ImportedListing)
    assert trowel.listing["attributes"] == {"Condition": "used"}


@pytest.mark.parametrize("duplicate", ["products.csv", "combinations.csv"])
def test_extra_table_in_zip_is_rejected(tmp_path: Path, duplicate: str) -> None:
    path = tmp_path / "shop.zip"
    with ZipFile(EXAMPLES / "prestashop-variants.zip") as original, ZipFile(path, "w") as archive:
        for name in original.namelist():
            archive.writestr(name, original.read(name))
        archive.writestr(f"more-{duplicate}", original.read(duplicate))
    with pytest.raises(UnreadableFileError, match="one product table and one variant table"):
        read_listings(path)


def test_header_parsing_is_linear_in_length(tmp_path: Path) -> None:
    """Quadratic time would take days."""
    with pytest.raises(UnreadableFileError, match="no recognized header row"):
        read_listings(write_file(tmp_path, "a.csv", "(" * 1_000_000 + ";b\n1;2\n"))


def test_variant_table_alone_is_rejected(tmp_path: Path) -> None:
    content = "Product ID*;Attribute (Name:Type:Position)*;Value (Value:Position)*;Quantity\n1;Size:select:0;M:0;2\n"
    with pytest.raises(UnreadableFileError, match="in a ZIP file together with the product table"):
        list(read_listings(write_file(tmp_path, "combinations.csv", content)))


def test_variants_in_product_rows_are_imported(tmp_path: Path) -> None:
    content = (
        "ID;Active (0/1);Name *[fr-FR];Price tax excl.;Reference #;Attribute (Name:Type:Position)*;"
        "Value (Value:Position)*;Combination Reference;Quantity\n"
        "1;1;Haut;12.504000;H1;Taille:select:0;EU 65E | FR 80E:0;H1-65;3\n"
        "1;1;Haut;12.504000;H1;Taille:select:0|Couleur:color:1;M:1|Bleu:3;;2\n"
        "1;1;Haut;12.504000;H1;Taille:select:0,Couleur:color:1;M:1;;2\n"
    )
    first, second, invalid = read_listings(write_file(tmp_path, "products.csv", content))
    assert isinstance(first, ImportedListing)
    assert (first.sku, first.listing["price_minor"]) == ("H1-65", 1250)
    assert first.listing["attributes"] == {"Taille": "EU 65E | FR 80E"}
    assert isinstance(second, ImportedListing)
    assert second.listing["attributes"] == {"Taille": "M", "Couleur": "Bleu"}
    assert "does not match the number of attributes" in str(invalid)


def test_variants_share_neither_reference_nor_barcode(tmp_path: Path) -> None:
    content = (
        "ID;Active (0/1);Name *;Price tax excl.;Reference #;Attribute (Name:Type:Position)*;"
        "Value (Value:Position)*;Combination Reference\n"
        "1;1;Top;12.50;H1;Size:select:0;S:0;H1\n"
        "1;1;Top;12.50;H1;Size:select:0;M:1;H1\n"
    )
    rows = read_listings(write_file(tmp_path, "products.csv", content))
    assert [row.sku for row in rows if isinstance(row, ImportedListing)] == ["h1-s", "h1-m"]
    variants = [row for row in read_example("prestashop-variants.zip") if isinstance(row, ImportedListing)]
    barcodes = [row.listing["gtin"] for row in variants if "gtin" in row.listing]
    assert len(barcodes) == len(set(barcodes)) > 0


@pytest.mark.parametrize(
    ("discount", "price_minor"),
    [("10;0;;", 1080), ("0;2.5;;", 950), ("10;0;2026-01-01;2026-02-01", 1200), ("0;0;0000-00-00;0000-00-00", 1200)],
)
def test_only_undated_discount_is_applied(tmp_path: Path, discount: str, price_minor: int) -> None:
    content = (
        "ID;Active (0/1);Name *;Price tax included;Reference #;Discount percent;Discount amount;"
        "Discount from (yyyy-mm-dd);Discount to (yyyy-mm-dd)\n"
        f"1;1;Rake;12.000000;R;{discount}\n"
    )
    (rake,) = read_listings(write_file(tmp_path, "products.csv", content))
    assert isinstance(rake, ImportedListing)
    assert rake.listing["price_minor"] == price_minor


def test_values_may_be_separated_by_semicolons(tmp_path: Path) -> None:
    with ZipFile(tmp_path / "shop.zip", "w") as archive:
        archive.writestr("p.csv", "Product ID,Active (0/1),Name *,Price tax excluded,Reference #\n1,1,Apron,10,AP\n")
        archive.writestr(
            "c.csv",
            "Product ID*,Attribute (Name:Type:Position)*,Value (Value:Position)*,Reference,Impact on price,Quantity\n"
            "1,Colour:color:0; Size:select:1,Red:0; Large:1,AP-RL,2,3\n",
        )
    rows = list(read_listings(tmp_path / "shop.zip"))
    assert summarize_offers(rows) == {"AP-RL": "1200 EUR net, stock 3"}
    assert listings_by_sku(rows)["AP-RL"]["title"] == "Apron - Red, Large"
