"""Tests for suggesting and validating column mappings for unrecognized tables."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.common.errors import ParseError
from coopnode.shop.imports.column_mapping import FIELD_LABELS, validate_mapping
from coopnode.shop.imports.column_suggestions import propose_recipe
from coopnode.shop.imports.formats.native_csv import ALIASES, read_mapped
from coopnode.shop.imports.grid.corrections import apply_recipe
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel, ReadContext
from coopnode.shop.imports.reader import open_table
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.sample_files import EXAMPLES, summarize_offers, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


POS_EXPORT = EXAMPLES / "till-export.csv"


def suggest_fields(path: Path) -> str:
    proposal = propose_recipe(open_table(path))
    return " ".join(
        (field or "-") + "?" * (column in proposal.doubts) for column, field in proposal.recipe.fields.items()
    )


@pytest.mark.parametrize(
    ("header", "cells", "expected"),
    [
        ("Purchase price;Selling price;Qty in store", "4.10;7.90;12", "- price quantity"),
        ("Cost;RRP;Reorder level;Min qty;Case qty", "21;39.90;5;6;12", "- - - - -"),
        ("Wholesale price;Compare at price;Retail;On order;On hand", "4.10;9.90;8;3;4", "- - price - quantity"),
        ("EK netto;UVP;VK;Mindestbestand;Meldebestand;Bestand", "4,10;9,90;7,90;2;3;4", "- - price - - quantity"),
        ("Einkaufspreis;Empf. Verkaufspreis;Lagerwert;Bestellmenge", "4,10;9,90;41,00;6", "- - - -"),
        (
            "Prix d'achat HT;Prix conseillé;Prix de vente TTC;Stock mini;Stock",
            "4,10;9,90;7,90;2;4",
            "- - price - quantity",
        ),
        ("Coût;Prix de revient;Qté min.;Seuil de réappro", "4,10;4,50;6;2", "- - - -"),
        ("Preis netto;Preis brutto;MwSt-Satz", "10,00;11,90;19", "- price tax_percent"),
        ("Price incl. VAT;Price per kg;VAT rate;Weight", "2.40;4.80;7;0.50", "price -? tax_percent -"),
        ("Regular price;Sale price;Status", "6.00;4.00;active", "price sale_price published"),
        ("VK 1;VK 2;Bestand Laden;Bestand Lager", "7,90;6,90;1;2", "-? -? -? -?"),
        ("Price;GST;PST", "7.90;Y;N", "price -? -?"),
        ("Price;VAT DE;VAT AT", "7.90;19;20", "price -? -?"),
        ("Shelf;Variation Name;Sale price", "12;Small;4.00", "- variant_name price"),
    ],
)
def test_only_selling_price_and_stock_are_suggested(tmp_path: Path, header: str, cells: str, expected: str) -> None:
    path = write_file(tmp_path, "stock.csv", f"Item code;Item name;{header}\nC1;Olive oil;{cells}\n")
    assert suggest_fields(path) == f"sku title {expected}"


@pytest.mark.parametrize(
    ("header", "cells", "expected_bp"),
    [
        ("GST %,PST %", "5,7", 1_200),
        ("GST,PST", "5%,7%", 1_200),
        ("RST,GST", "0.07,0.05", 1_200),
        ("GST,PST", "5,", 500),
    ],
)
def test_provincial_tax_is_added_to_the_federal_one(tmp_path: Path, header: str, cells: str, expected_bp: int) -> None:
    table = open_table(write_file(tmp_path, "stock.csv", f"Item #,Name,Retail,{header}\nU1,Mallet,10.00,{cells}\n"))
    recipe = propose_recipe(table).recipe
    rows = read_mapped(apply_recipe(table, recipe), recipe.fields, ReadContext(currency="CAD"))
    assert [row.listing["tax_bp"] for row in rows if isinstance(row, ImportedListing)] == [expected_bp]


def test_number_sign_names_the_sku(tmp_path: Path) -> None:
    path = write_file(tmp_path, "stock.csv", "Item #,Description,Retail\n00101,Claw hammer,$24.99\n00102,Rope,$0.79\n")
    assert suggest_fields(path) == "sku title? price"


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("Price (net)", "1000 EUR net"),
        ("Preis zzgl. MwSt.", "1000 EUR net"),
        ("Prix HT", "1000 EUR net"),
        ("Price inc. VAT (£)", "1000 GBP gross"),
        ("Bruttopreis CHF", "1000 CHF gross"),
        ("Nettopreis/100", "1000 EUR/100 net"),
        ("Prix au kg", "1000 EUR, 1 KGM"),
        ("Price per 100 g", "1000 EUR, 100 GRM"),
    ],
)
def test_name_of_price_column_is_read(tmp_path: Path, name: str, expected: str) -> None:
    mapping = {"no": "sku", name.casefold(): "price"}
    path = write_file(tmp_path, "stock.csv", f"No;{name}\nA;10.00\n")
    assert summarize_offers(read_listings(path, mapping=mapping)) == {"A": expected}


def test_suggested_mapping_is_not_applied_automatically() -> None:
    with pytest.raises(UnreadableFileError, match="Map the columns"):
        read_listings(POS_EXPORT)


def test_saved_mapping_is_applied_and_other_columns_skipped() -> None:
    mapping = {"nr": "sku", "warenbezeichnung": "title", "vk brutto": "price", "best.": "quantity", "wgr": "attribute"}
    apples, *_ = read_listings(POS_EXPORT, mapping=mapping)
    assert apples == ImportedListing(
        "4711",
        {
            "title": "Äpfel Boskoop, lose",
            "price_minor": 320,
            "currency": "EUR",
            "tax_included": True,
            "attributes": {"WGr": "Obst"},
        },
        (ImportedStockLevel(quantity_milli=120_500),),
    )


def test_missing_sku_is_derived_from_title() -> None:
    mapping = {"warenbezeichnung": "title"}
    outcomes = read_listings(POS_EXPORT, mapping=mapping)
    assert [outcome.sku for outcome in outcomes if isinstance(outcome, ImportedListing)] == [
        "äpfel-boskoop-lose",
        "blütenhonig",
        "brötchen",
    ]


@pytest.mark.parametrize(
    ("mapping", "message"),
    [
        ({"a": "sku"}, "one column must be mapped to the product name"),
        ({"a": "title", "b": "price", "c": "price"}, "two columns are mapped to 'Price': choose one of them"),
        ({"a": "titel"}, "'titel' is not a known field"),
    ],
)
def test_invalid_mapping_is_rejected(mapping: dict[str, str], message: str) -> None:
    with pytest.raises(ParseError) as caught:
        validate_mapping(mapping)
    assert str(caught.value) == message


def test_mapping_allows_skipped_columns_and_multiple_attributes() -> None:
    validate_mapping({"a": "title"})
    validate_mapping({"a": "title", "b": "attribute", "c": "attribute", "d": ""})


def test_non_tabular_file_has_no_columns_to_map() -> None:
    with pytest.raises(UnreadableFileError, match="it has no columns to map"):
        open_table(EXAMPLES / "bmecat-1.2.xml")


def test_every_native_csv_field_can_be_mapped() -> None:
    """Otherwise, confirming the suggested mapping of a native export would drop columns."""
    assert set(FIELD_LABELS) == {*ALIASES, "attribute", "variant_price"}


@pytest.mark.parametrize(
    ("column", "cell", "tax_included"),
    [
        ("Precio sin IVA", "4,50", False),
        ("Prijs excl. btw", "4,50", False),
        ("Prezzo IVA inclusa", "4,50", True),
        ("Price in cents", "450", None),
    ],
)
def test_price_column_name_gives_tax_basis_and_scale(
    tmp_path: Path, column: str, cell: str, tax_included: bool | None
) -> None:
    path = tmp_path / "prices.csv"
    path.write_text(f"sku;name;{column}\nA;Tea;{cell}\n", "utf-8")
    assert suggest_fields(path) == "sku title price"
    mapping = {"sku": "sku", "name": "title", column.casefold(): "price"}
    [row] = read_mapped(open_table(path), mapping, ReadContext("EUR"))
    assert isinstance(row, ImportedListing)
    assert (row.listing["price_minor"], row.listing.get("tax_included")) == (450, tax_included)
