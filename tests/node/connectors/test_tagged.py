"""What is called an Excel file and is a web page or XML: read as the table that it is."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.connectors import Article, Outcome, StockSaid, UnreadableFile, read_articles, tagged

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


def read(folder: Path, content: str, encoding: str = "utf-8") -> list[Outcome]:
    path = folder / "stock.xls"
    path.write_bytes(content.encode(encoding))
    return list(read_articles(path))


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252", "utf-16"])
def test_a_page_that_is_called_a_spreadsheet(tmp_path: Path, encoding: str) -> None:
    cheese, salt = read(tmp_path, PAGE.replace("&auml;", "ä"), encoding)
    assert cheese == Article(
        "A1", {"title": "Käse & Brot", "price_minor": 123450, "currency": "EUR"}, (StockSaid(quantity_milli=2_000),)
    )
    assert salt == Article("B2", {"title": "Salz fein", "price_minor": 80, "currency": "EUR"})


def test_a_sheet_in_xml_whose_empty_cells_are_left_out(tmp_path: Path) -> None:
    assert read(tmp_path, SHEET) == [Article("A1", {"title": "R&D kit"}, (StockSaid(quantity_milli=3_000),))]


def test_a_login_page_is_no_table(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(UnreadableFile, match="is a web page"):
        read(tmp_path, "<html><table><tr><td>Name</td><td>Password</td></tr></table></html>")
    monkeypatch.setattr(tagged, "MAX_BYTES", 100)
    with pytest.raises(UnreadableFile, match="too large"):
        read(tmp_path, PAGE)


def test_a_table_in_the_text_of_a_feed_is_not_the_feed(tmp_path: Path) -> None:
    feed = (
        '<rss xmlns:g="http://base.google.com/ns/1.0"><channel>'
        + " " * 2_000
        + "<item><g:id>A</g:id><title>Tea</title>"
        "<description>&lt;table>&lt;tr>&lt;th>sku&lt;th>title&lt;/table></description></item></channel></rss>"
    )
    (tea,) = read(tmp_path, feed)
    assert isinstance(tea, Article)
    assert tea.listing["title"] == "Tea"


def test_a_row_is_no_wider_than_in_excel() -> None:
    assert len(tagged._cells('<td colspan="999">' * 1_000)) <= tagged.MAX_COLUMNS + 999
