"""Tests for suggesting and validating column mappings for unrecognized tables."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.common.errors import ParseError
from coopnode.inventory.importers.column_mapping import FIELD_LABELS, MappingReason, suggest_mapping, validate_mapping
from coopnode.inventory.importers.formats.native_csv import ALIASES
from coopnode.inventory.importers.reader import (
    ImportedListing,
    ImportedStockLevel,
    UnreadableFileError,
    open_table,
    read_listings,
)
from tests.unit.inventory.importers.sample_files import EXAMPLES, write_file

POS_EXPORT = EXAMPLES / "till-export.csv"


def suggest_fields(path: Path) -> dict[str, tuple[str, MappingReason]]:
    return {suggestion.name: (suggestion.field, suggestion.reason) for suggestion in suggest_mapping(open_table(path))}


def test_pos_export_is_mapped_by_header_words() -> None:
    assert {name: field for name, (field, _) in suggest_fields(POS_EXPORT).items()} == {
        "Nr": "sku",
        "Warenbezeichnung": "title",
        "VK brutto": "price",
        "Strichcode": "gtin",
        "Best.": "quantity",
        "WGr": "category",
    }


@pytest.mark.parametrize(
    "header",
    [
        "Réf.;Désignation;Prix TTC;Qté;Code-barres;Rayon",
        "Código;Descripción;PVP;Existencias;Código EAN;Categoría",
        "Codice;Descrizione;Prezzo;Giacenza;EAN 13;Categoria",
        "Art.nr;Omschrijving;Prijs;Voorraad;Streepjescode;Categorie",
        "Indeks;Nazwa towaru;Cena;Stan;Kod EAN;Grupa",
        "Ref;Designação;Preço;Estoque;EAN;Categoria",
        "Varenr;Navn;Pris;Lager;EAN;Gruppe",
    ],
)
def test_headers_in_other_languages_are_mapped(tmp_path: Path, header: str) -> None:
    rows = "A1;Apples;3,20;12;2300000011111;Fruit\nB2;Honey;7,90;5;2300000022223;Food\n"
    suggestions = suggest_fields(write_file(tmp_path, "stock.csv", f"{header}\n{rows}"))
    assert [field for field, _ in suggestions.values()] == ["sku", "title", "price", "quantity", "gtin", "category"]


def test_unknown_headers_are_mapped_by_cell_values(tmp_path: Path) -> None:
    rows = [
        f"{name};K-{number};{number},90;{4 * number};{barcode};https://a.example/{number}.jpg"
        for number, (name, barcode) in enumerate(
            [("Lime honey", "2300000022223"), ("Ash spade", "2300000033335"), ("Rye bread", "2300000077773")], 1
        )
    ]
    assert suggest_fields(write_file(tmp_path, "stock.csv", "a1;a2;a3;a4;a5;a6\n" + "\n".join(rows))) == {
        "a1": ("title", MappingReason.SHORT_TEXT),
        "a2": ("sku", MappingReason.UNIQUE),
        "a3": ("price", MappingReason.MONEY),
        "a4": ("quantity", MappingReason.COUNTS),
        "a5": ("gtin", MappingReason.BARCODES),
        "a6": ("image_urls", MappingReason.IMAGES),
    }


def test_cell_values_override_implausible_header(tmp_path: Path) -> None:
    content = "nr;name;price\nA;Bread;ask us\nB;Salt;ask us\n"
    assert suggest_fields(write_file(tmp_path, "stock.csv", content))["price"][0] != "price"


def test_suggested_mapping_is_not_applied_automatically() -> None:
    with pytest.raises(UnreadableFileError, match="Map the columns"):
        read_listings(POS_EXPORT)


def test_saved_mapping_is_applied_and_other_columns_skipped() -> None:
    mapping = {"nr": "sku", "warenbezeichnung": "title", "vk brutto": "price", "best.": "quantity", "wgr": "attribute"}
    apples, *_ = read_listings(POS_EXPORT, lookup_mapping=lambda columns: mapping if set(mapping) <= columns else None)
    assert apples == ImportedListing(
        "4711",
        {"title": "Äpfel Boskoop, lose", "price_minor": 320, "currency": "EUR", "attributes": {"WGr": "Obst"}},
        (ImportedStockLevel(quantity_milli=120_500),),
    )


def test_missing_sku_is_derived_from_title() -> None:
    mapping = {"warenbezeichnung": "title"}
    outcomes = read_listings(POS_EXPORT, lookup_mapping=lambda columns: mapping if set(mapping) <= columns else None)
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
    assert set(FIELD_LABELS) == {*ALIASES, "attribute"}
