"""Reading and writing price list files."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.trade_accounts.price_lists import files
from coopnode.modules.trade_accounts.price_lists.tables import PriceListRow
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.shop.imports import code_tables
from tests.support.spreadsheets import write_ods

pytestmark = pytest.mark.quick


JANUARY_2027_MS = 1_798_761_600_000
FEBRUARY_2027_MS = 1_801_440_000_000


def read(tmp_path: Path, text: str, encoding: str = "utf-8") -> files.ParsedPriceList:
    path = tmp_path / "prices.csv"
    path.write_text(text, encoding)
    return files.read_price_list(path, "EUR")


def test_german_export_with_tiers_dates_and_price_unit(tmp_path: Path) -> None:
    text = (
        "Preisliste Müller\n"
        "Artikelnummer;Bezeichnung;Listenpreis;Nettopreis;PE;Ab Menge;Gültig ab;Gültig bis;Kundenartikelnummer\n"
        "M-1;Mehl;1.300,00;1.234,50;;;01.01.2027;31.01.2027;K-ä1\n"
        "S-8;Schraube;3,80;2,52;100;1.000;;;\n"
    )
    parsed = read(tmp_path, text, "cp1252")
    assert parsed.lines == [
        PriceLine("M-1", 1, 123_450, 0, JANUARY_2027_MS, FEBRUARY_2027_MS - 1, "K-ä1"),
        PriceLine("S-8", 1_000, "2.52"),
    ]
    assert (parsed.tax_included, parsed.ignored_columns) == (False, ["Bezeichnung", "Listenpreis"])
    with pytest.raises(InvalidInputError, match="contradicts"):
        parsed.resolve_tax_basis(True)


def test_export_reads_back(tmp_path: Path) -> None:
    lines = [
        PriceLine("=A1", 10, "123.4", 0, JANUARY_2027_MS, FEBRUARY_2027_MS - 1, "007"),
        PriceLine(discount_bp=750, applies_to_tiers=True),
        PriceLine(discount_bp=10_000, category="Food > Bread", tag="old"),
        PriceLine("only a number", part_number="K,1"),
    ]
    text = files.write_csv(PriceListRow(1, b"", "", 0, "CHF", True, 4), lines)
    assert "'=A1,1.2340,007,10,,2027-01-01,2027-01-31,CHF" in text
    assert read(tmp_path, text) == files.ParsedPriceList(lines, "CHF", True, [])


@pytest.mark.parametrize(
    ("row", "reason"),
    [
        ("a,1.50,,,,", "row 2 has the same product"),
        (",,5,,,", "enter a SKU"),
        ("*,2.00,,,,", "cannot apply to all products"),
        ("b,2.00,5,,,", "either a price or a discount"),
        ("b,,,,,", "enter a price"),
        ("b,0,,,,", "the price is 0"),
        ("b,-2.00,,,,", "negative"),
        ("b,$2.00,,,,", "price:"),
        ("b,,101,,,", "0 to 100 percent"),
        ("b,2.00,,03/04/2027,,", "unambiguous date"),
        ("b,2.00,,2027-02-01,2027-01-31,", "before the first"),
        ("b,2.00,,,,USD", "must be in EUR"),
        ("4.00638E+12,2.00,,,,", "rounded by a spreadsheet"),
        ("b,2,00,,,,x", "has 7 columns"),
    ],
)
def test_one_invalid_row_rejects_the_file(tmp_path: Path, row: str, reason: str) -> None:
    with pytest.raises(code_tables.InvalidRowsError) as error:
        read(tmp_path, f"sku,price,discount,from,until,currency\na,1.00,,,,EUR\n{row}\n")
    (message,) = map(str, error.value.rows)
    assert message.startswith("Row 3: ")
    assert reason in message


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("name,price\na,1\n", "needs the column sku"),
        ("sku,net price,gross price\na,1,2\n", "Several columns could be 'price'"),
        ("sku,price per kg\na,1\n", "per unit of sale"),
        ("sku,price\n", "1 to 100"),
        ("%PDF-1.4", "PDF document"),
    ],
)
def test_unusable_file(tmp_path: Path, text: str, reason: str) -> None:
    with pytest.raises(InvalidInputError, match=reason):
        read(tmp_path, text)


def test_percentage_that_a_spreadsheet_stores_as_a_fraction_is_not_guessed(tmp_path: Path) -> None:
    path = write_ods(tmp_path / "prices.ods", [("SKU", "Discount"), ("a", 10), ("b", 0.1), ("c", "0.5 %")])
    with pytest.raises(code_tables.InvalidRowsError) as error:
        files.read_price_list(path, "EUR")
    assert [str(row)[:32] for row in error.value.rows] == ["Row 3: the discount is ambiguous"]
