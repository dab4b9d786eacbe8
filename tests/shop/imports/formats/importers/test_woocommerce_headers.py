"""Tests for localized WooCommerce headers."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.formats.importers.woocommerce import FORMAT
from coopnode.shop.imports.formats.importers.woocommerce_headers import translate_columns
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel, SkippedRow
from tests.shop.imports.sample_files import EXAMPLES, read_example, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


LOCALIZED_HEADERS = {
    "German": "typ|artikelnummer|name|veröffentlicht|regulärer preis|kategorien|bestand",
    "French": "type|ugs|nom|publié|tarif régulier|catégories|stock",
    "Spanish": "tipo|sku|nombre|publicado|precio normal|categorías|inventario",
    "Italian": "tipo|cod|nome|pubblicato|prezzo di listino|categorie|magazzino",
    "Dutch": "type|artikelnummer|naam|gepubliceerd|reguliere prijs|categorieën|voorraad",
    "Polish": "rodzaj|sku|nazwa|opublikowano|cena|kategorie|stan magazynowy",
    "Portuguese": "tipo|sku|nome|publicado|preço|categorias|estoque",
    "Swedish": "typ|artikelnummer|namn|publicerad|ordinarie pris|kategorier|lagersaldo",
    "Danish": "type|varenummer|navn|udgivet|normalpris|kategorier|lager",
    "Czech": "typ|katalogové číslo|název|publikováno|běžná cena|kategorie|sklad",
    "Turkish": "tür|stok kodu (sku)|isim|yayımlanmış|normal fiyat|kategoriler|stok",
    "Russian": "тип|артикул|имя|опубликован|базовая цена|категории|запасы",
}


@pytest.mark.parametrize("language", LOCALIZED_HEADERS)
def test_localized_columns_are_translated(language: str) -> None:
    columns = tuple(LOCALIZED_HEADERS[language].split("|"))
    assert translate_columns(columns) == ("type", "sku", "name", "published", "regular price", "categories", "stock")
    assert FORMAT.matches(frozenset(columns))


def test_german_export_is_imported() -> None:
    parent, small, large = read_example("woocommerce-german.csv")
    assert isinstance(parent, SkippedRow)
    assert small == ImportedListing(
        "BROT-500",
        {
            "title": "Roggenbrot - 500 g",
            "text": "Aus dem Holzofen.",
            "brand": "Talmühle",
            "category": ["Brot", "Roggen"],
            "tags": ["dunkel", "Sauerteig"],
            "gtin": "2300000077773",
            "price_minor": 340,
            "currency": "EUR",
            "weight_g": 550,
            "variant_of": "BROT",
            "image_urls": ["https://ofen.example/brot.jpg"],
            "attributes": {"Größe": "500 g"},
        },
        (ImportedStockLevel(quantity_milli=20_000),),
        dated_prices=(),
    )
    assert isinstance(large, ImportedListing)
    assert (large.listing["price_minor"], large.stock) == (590, (ImportedStockLevel(available=True),))


def test_unknown_language_is_mapped_by_column_order(tmp_path: Path) -> None:
    header, *rows = (EXAMPLES / "woocommerce-german.csv").read_text("utf-8-sig").splitlines()
    columns = header.replace('"Datum, an', '"Datum an').replace('"GTIN, UPC, EAN', '"GTIN UPC EAN').split(",")
    keep = ("ID", "GTIN", "(kg)", "(cm)")
    obfuscated = [
        item
        if any(marker in item for marker in keep)
        else f"Zzz{''.join(filter(str.isdigit, item)) and ' 1'} {index:x}z"
        for index, item in enumerate(columns)
    ]
    path = write_file(tmp_path, "export.csv", "\n".join([",".join(obfuscated), *rows]))
    expected = read_example("woocommerce-german.csv")
    outcomes = list(read_listings(path))
    assert [type(item) for item in outcomes] == [type(item) for item in expected]
    item = outcomes[1]
    expected_item = expected[1]
    assert isinstance(item, ImportedListing)
    assert isinstance(expected_item, ImportedListing)
    # The brand follows a group of columns whose length varies by version, so it is not mapped.
    assert item.listing | {"brand": "Talmühle"} == expected_item.listing
    assert item.stock == expected_item.stock


def test_header_with_many_numbers_is_scanned_once() -> None:
    assert translate_columns((f"{'5#' * 500_000}:",)) == (f"{'5#' * 500_000}:",)
