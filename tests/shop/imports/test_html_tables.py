"""Tests for .xls files that actually contain HTML or SpreadsheetML."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.formats.readers import html_tables
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel, RowResult
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


PAGE = """<html xmlns:x="urn:schemas-microsoft-com:office:excel"><head><meta charset="utf-8"></head><body><table>
<tr><td colspan="4"><b>Mill Street till</b></td></tr>
<tr><th>Artikelnummer</th><th>Bezeichnung</th><th>Preis</th><th>Bestand</th></tr>
<TR><TD>A1<TD>K&auml;se &amp; Brot<TD>1.234,50<TD>2</TR>
<tr><td>B2</td><td>Salz<br>fein</td><td>0,80</td></tr>
</table></body></html>"""
SHEET = """<?xml version="1.0"?>
<?mso-application progid="Excel.Sheet"?>
<Workbook xmlns="urn:schemas-microsoft-com:office:spreadsheet" xmlns:ss="urn:schemas-microsoft-com:office:spreadsheet">
<Worksheet ss:Name="Stock"><Table>
<Row><Cell><Data ss:Type="String">sku</Data></Cell><Cell><Data ss:Type="String">title</Data></Cell>
<Cell><Data ss:Type="String">price</Data></Cell><Cell><Data ss:Type="String">quantity</Data></Cell></Row>
<Row ss:Height="12"><Cell><Data ss:Type="String">A1</Data></Cell><Cell><Data ss:Type="String">R&amp;D kit</Data></Cell>
<Cell ss:Index="4"><Data ss:Type="Number">3</Data></Cell></Row>
</Table></Worksheet></Workbook>"""


def import_xls(directory: Path, content: str, encoding: str = "utf-8") -> list[RowResult]:
    path = directory / "stock.xls"
    path.write_bytes(content.encode(encoding))
    return list(read_listings(path))


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252", "utf-16"])
def test_html_table_is_imported(tmp_path: Path, encoding: str) -> None:
    cheese, salt = import_xls(tmp_path, PAGE.replace("&auml;", "ä"), encoding)
    assert cheese == ImportedListing(
        "A1",
        {"title": "Käse & Brot", "price_minor": 123450, "currency": "EUR"},
        (ImportedStockLevel(quantity_milli=2_000),),
    )
    assert salt == ImportedListing("B2", {"title": "Salz fein", "price_minor": 80, "currency": "EUR"})


def test_spreadsheetml_with_omitted_cells_is_imported(tmp_path: Path) -> None:
    assert import_xls(tmp_path, SHEET) == [
        ImportedListing("A1", {"title": "R&D kit"}, (ImportedStockLevel(quantity_milli=3_000),))
    ]


def test_login_page_and_oversized_page_are_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(UnreadableFileError, match="is a web page"):
        import_xls(tmp_path, "<html><table><tr><td>Name</td><td>Password</td></tr></table></html>")
    monkeypatch.setattr(html_tables, "MAX_BYTES", 100)
    with pytest.raises(UnreadableFileError, match="too large"):
        import_xls(tmp_path, PAGE)


def test_table_in_feed_description_is_ignored(tmp_path: Path) -> None:
    feed = (
        '<rss xmlns:g="http://base.google.com/ns/1.0"><channel>'
        + " " * 2_000
        + "<item><g:id>A</g:id><title>Tea</title>"
        "<description>&lt;table>&lt;tr>&lt;th>sku&lt;th>title&lt;/table></description></item></channel></rss>"
    )
    (tea,) = import_xls(tmp_path, feed)
    assert isinstance(tea, ImportedListing)
    assert tea.listing["title"] == "Tea"


def test_row_width_is_limited() -> None:
    assert len(html_tables._parse_cells('<td colspan="999">' * 1_000)) <= html_tables.MAX_COLUMNS + 999
