"""Tests for the native CSV format."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from coopnode.shop.imports.models import BadRow, ImportedListing, ImportedStockLevel, SkippedRow
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.formats.csv_import import import_csv
from tests.shop.imports.sample_files import read_example, summarize_bad_rows, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


def test_every_column_maps_to_its_field(tmp_path: Path) -> None:
    header = (
        "sku,title,text,price,currency,unit,pack,brand,gtin,mpn,category,tags,quantity,location,tax_percent,"
        "weight_g,min_quantity,language,attribute:Colour,url,image_urls,variant_of,tax_included,cost"
    )
    row = (
        'A-1,Flour,"<p>Fine.</p>",1.29,chf,kg,2.5,Mill,2010000000014,F-1,Food > Flour,"a, b",12.5,yard,7.7,'
        "2500,2,de,white,https://a.example/1,https://a.example/1.jpg|https://a.example/2.jpg,A,yes,0.70"
    )
    assert import_csv(tmp_path, f"{header}\n{row}\n") == [
        ImportedListing(
            "A-1",
            {
                "title": "Flour",
                "text": "Fine.",
                "price_minor": 129,
                "currency": "CHF",
                "unit": "KGM",
                "pack_milli": 2500,
                "brand": "Mill",
                "gtin": "2010000000014",
                "mpn": "F-1",
                "category": ["Food", "Flour"],
                "tags": ["a", "b"],
                "tax_bp": 770,
                "weight_g": 2500,
                "min_quantity": 2,
                "language": "de",
                "attributes": {"Colour": "white"},
                "url": "https://a.example/1",
                "image_urls": ["https://a.example/1.jpg", "https://a.example/2.jpg"],
                "variant_of": "A",
                "tax_included": True,
            },
            (ImportedStockLevel("yard", quantity_milli=12500),),
        )
    ]


def test_german_headers_and_decimal_commas(tmp_path: Path) -> None:
    content = (
        "Artikelnummer;BEZEICHNUNG;Preis;Bestand;EAN;Größe\n1;Mehl;1,29;1.000;;x\n2;Big Bag;1.389;2,5;2010000000014;y\n"
    )
    assert import_csv(tmp_path, content) == [
        ImportedListing(
            "1",
            {"title": "Mehl", "price_minor": 129, "currency": "EUR"},
            (ImportedStockLevel(quantity_milli=1_000_000),),
        ),
        ImportedListing(
            "2",
            {"title": "Big Bag", "price_minor": 138900, "currency": "EUR", "gtin": "2010000000014"},
            (ImportedStockLevel(quantity_milli=2500),),
        ),
    ]


def test_french_headers(tmp_path: Path) -> None:
    content = (
        "Référence;Désignation;Prix TTC;Quantité en stock;Unité;Catégorie;TVA\nC1;Carottes;2,40;12,5;kg;Légumes;5,5 %\n"
    )
    (carrots,) = read_listings(write_file(tmp_path, "stock.csv", content))
    assert carrots == ImportedListing(
        "C1",
        {
            "title": "Carottes",
            "price_minor": 240,
            "currency": "EUR",
            "unit": "KGM",
            "category": ["Légumes"],
            "tax_bp": 550,
            "tax_included": True,
        },
        (ImportedStockLevel(quantity_milli=12_500),),
    )


def test_only_sku_and_title_are_required(tmp_path: Path) -> None:
    assert import_csv(tmp_path, "SKU,Name\nA,B\n") == [ImportedListing("A", {"title": "B"})]


def test_zero_is_a_value_and_empty_is_unset(tmp_path: Path) -> None:
    outcomes = import_csv(tmp_path, "sku,title,price,quantity,tax\nA,free,0,0,0\nB,unsaid,,,\n")
    assert outcomes == [
        ImportedListing(
            "A",
            {"title": "free", "price_minor": 0, "currency": "EUR", "tax_bp": 0},
            (ImportedStockLevel(quantity_milli=0),),
        ),
        ImportedListing("B", {"title": "unsaid"}),
    ]


def test_availability_without_quantity(tmp_path: Path) -> None:
    outcomes = import_csv(tmp_path, "sku;title;verfügbar\nA;a;ja\nB;b;nein\n")
    assert [outcome.stock for outcome in outcomes if isinstance(outcome, ImportedListing)] == [
        (ImportedStockLevel(available=True),),
        (ImportedStockLevel(available=False),),
    ]


def test_adjacent_location_rows_form_one_listing(tmp_path: Path) -> None:
    outcomes = import_csv(tmp_path, "sku,title,quantity,location\nA,a,1,\nA,a,2,yard\nB,b,3,yard\nA,a,4,attic\n")
    assert outcomes[:2] == [
        ImportedListing(
            "A",
            {"title": "a"},
            (ImportedStockLevel(quantity_milli=1000), ImportedStockLevel("yard", quantity_milli=2000)),
        ),
        ImportedListing("B", {"title": "b"}, (ImportedStockLevel("yard", quantity_milli=3000),)),
    ]
    assert summarize_bad_rows(outcomes[2:]) == ["row 5: SKU 'A' in row 5 is already used in row 2"]


def test_price_uses_exponent_of_row_currency(tmp_path: Path) -> None:
    outcomes = import_csv(tmp_path, "sku,title,price,currency\nA,a,1000,JPY\nB,b,1.250,KWD\nC,c,4.5,\n", "USD")
    prices = [
        (outcome.listing["price_minor"], outcome.listing["currency"])
        for outcome in outcomes
        if isinstance(outcome, ImportedListing)
    ]
    assert prices == [(1000, "JPY"), (1250, "KWD"), (450, "USD")]


@pytest.mark.parametrize(
    ("cells", "message"),
    [
        (",b,1,EUR,1,", "has no SKU"),
        ("A,,1,EUR,1,", "has no title"),
        ("A,b,-1,EUR,1,", "price: '-1' is negative"),
        ("A,b,free,EUR,1,", "price: 'free' is not a price"),
        ("A,b,1.005,EUR,1,", "price: .*is ambiguous"),
        ("A,b,99999999999999999999,EUR,1,", "price: .*exceeds the maximum price"),
        ("A,b,1.5,JPY,1,", "price: .*too many decimals: JPY allows 0"),
        ("A,b,1,euros,1,", "currency: 'EUROS' is not a currency code"),
        ("A,b,1 USD,EUR,1,", "price: .*not a price in EUR"),
        ("A,b,1,EUR,--1,", "quantity: '-1' is negative"),
        ("A,b,1,EUR,lots,", "quantity: 'lots' is not a number"),
        ("A,b,1,EUR,0.0001,", "quantity: .*more than three decimals"),
        (f"{'A' * 65},b,1,EUR,1,", "a SKU must be 1 to 64 bytes"),
        (f"A,{'x' * 501},1,EUR,1,", "the title is 501 bytes long"),
        ("A,bell \x07,1,EUR,1,", "control character"),
    ],
)
def test_invalid_row_is_reported_and_import_continues(tmp_path: Path, cells: str, message: str) -> None:
    content = f"sku,title,price,currency,quantity,gtin\n{cells}\nZ,last,1,EUR,1,\n"
    bad, last = import_csv(tmp_path, content)
    assert isinstance(bad, BadRow)
    assert bad.row == 2
    assert re.search(message, str(bad.cause))
    assert isinstance(last, ImportedListing)


def test_negative_stock_is_clamped_to_zero(tmp_path: Path) -> None:
    outcomes = import_csv(tmp_path, "sku,title,quantity\nA,a,-3\nB,b,\u22122.5\n")
    assert [outcome.stock[0].quantity_milli for outcome in outcomes if isinstance(outcome, ImportedListing)] == [0, 0]


def test_non_latin_and_script_titles_are_preserved(tmp_path: Path) -> None:
    titles = ["🍞 Bread", "خبز طازج", "<script>alert(1)</script>", "לחם טרי"]
    outcomes = import_csv(tmp_path, "sku,title\n" + "".join(f"{n},{title}\n" for n, title in enumerate(titles)))
    assert [outcome.listing["title"] for outcome in outcomes if isinstance(outcome, ImportedListing)] == titles


def test_results_keep_file_order(tmp_path: Path) -> None:
    outcomes = import_csv(tmp_path, "sku,title\nA,a\n,b\nC,c\n")
    assert [outcome.row for outcome in outcomes] == [2, 3, 4]


def test_two_columns_for_one_field_are_rejected(tmp_path: Path) -> None:
    with pytest.raises(UnreadableFileError, match="two columns for the quantity: 'menge' and 'bestand'"):
        import_csv(tmp_path, "sku;title;Menge;Bestand\nA;b;1;2\n")


def test_quantity_only_table_updates_stock(tmp_path: Path) -> None:
    assert read_example("quantities.csv") == [
        ImportedListing("HON-500", {}, (ImportedStockLevel(quantity_milli=14_000),)),
        ImportedListing("HON-500", {}, (ImportedStockLevel("Warehouse", 120_000),)),
        ImportedListing("SP-ASH", {}, (ImportedStockLevel(quantity_milli=2_500),)),
    ]
    outcomes = read_listings(write_file(tmp_path, "stock.csv", "sku,in stock\nA,yes\n,no\nB,\nC,perhaps\n"))
    assert summarize_bad_rows(outcomes) == [
        ImportedListing("A", {}, (ImportedStockLevel(available=True),)),
        "row 3: has no SKU",
        "row 5: in stock: 'perhaps' is not a valid yes/no value",
    ]


def test_spreadsheet_artifacts_and_totals_row_are_handled(tmp_path: Path) -> None:
    outcomes = import_csv(
        tmp_path, 'sku;title;price\n="00123";Bread;1,00\n1.23457E+11;Salt;1,00\n;Summe;2,00\n;Oil;1,00\n'
    )
    assert isinstance(outcomes[0], ImportedListing)
    assert outcomes[0].sku == "00123"
    assert "was rounded by a spreadsheet" in str(outcomes[1])
    assert isinstance(outcomes[2], SkippedRow)
    assert "has no SKU" in str(outcomes[3])
