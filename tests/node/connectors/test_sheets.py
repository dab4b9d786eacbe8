"""Spreadsheets: the sheet with the articles, numbers as they were meant, and a bound on what is unpacked."""

from __future__ import annotations

import gc
import tempfile
import zipfile
from datetime import date
from pathlib import Path

import pytest

from coopnode.connectors import Article, StockSaid, UnreadableFile, read_articles, sheets, workbook
from tests.node.connectors.files import EXAMPLES, example


@pytest.mark.parametrize("name", ["spreadsheet.xlsx", "spreadsheet.ods"])
def test_a_spreadsheet(name: str) -> None:
    bolt, nut, oil = example(name)
    assert bolt == Article(
        "HB-M8X40",
        {
            "title": "Hexagon bolt M8 x 40",
            "price_minor": 35,
            "currency": "EUR",
            "gtin": "2300000044447",
            "category": ["Fasteners", "Bolts"],
        },
        (StockSaid(quantity_milli=1_200_000),),
    )
    assert isinstance(nut, Article)
    assert (nut.row, nut.listing["price_minor"]) == (5, 10)
    assert isinstance(oil, Article)
    assert (oil.stock, "gtin" in oil.listing) == ((StockSaid(quantity_milli=12_500),), False)


@pytest.mark.parametrize(
    ("value", "written"),
    [
        (4006381333931.0, "4006381333931"),
        (0.1 + 0.2, "0.3"),
        (1.234, "1.234"),
        (12, "12"),
        (True, "yes"),
        (date(2026, 1, 2), "2026-01-02"),
    ],
)
def test_values_are_written_as_a_person_would(value: float | date, written: str) -> None:
    assert workbook.text(value) == written


def grown(folder: Path, ending: str, more: str) -> Path:
    """Return an example with *more* rows."""
    last = b'<table:table-row><table:table-cell office:value-type="string"><text:p>OIL-1'
    path, end = folder / f"spreadsheet.{ending}", b"</sheetData>" if ending == "xlsx" else last
    with zipfile.ZipFile(EXAMPLES / path.name) as old, zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as new:
        for name in old.namelist():
            new.writestr(name, old.read(name).replace(end, more.encode() + end))
    return path


ROWS = '<table:table-row table:number-rows-repeated="{}">{}</table:table-row>'
ONE = '<table:table-cell office:value-type="float" office:value="1"/>'
FAR_AWAY = {
    "xlsx": '<row><c r="Z100000"><v>1</v></c></row>',
    "ods": ROWS.format(100_000, "<table:table-cell/>")
    + ROWS.format(1, '<table:table-cell table:number-columns-repeated="25"/>' + ONE),
}


@pytest.mark.parametrize("ending", FAR_AWAY)
def test_one_cell_far_away_does_not_fill_the_memory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, ending: str
) -> None:
    """All cells between it and the others take room. With enough of it the same file is read."""
    path = grown(tmp_path, ending, FAR_AWAY[ending])
    assert sum(isinstance(one, Article) for one in read_articles(path)) == 3
    monkeypatch.setattr(sheets, "MAX_MEMORY_BYTES", 48 * 1024 * 1024)
    assert len(example(path.name)) == 3
    with pytest.raises(UnreadableFile, match="save it as CSV, which may have any size"):
        read_articles(path)


def test_one_line_that_stands_for_many_rows_counts_as_many(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = grown(tmp_path, "ods", ROWS.format(2_000, ONE))
    assert sum(1 for _ in read_articles(path)) == 2_003
    monkeypatch.setattr(sheets, "MAX_TEXT_BYTES", 5_000)
    with pytest.raises(UnreadableFile, match="too large for a spreadsheet"):
        read_articles(path)


def test_nothing_that_was_written_out_stays(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    articles = read_articles(EXAMPLES / "spreadsheet.xlsx")
    assert len(list(tmp_path.iterdir())) == 1
    assert len(list(articles)) == 3
    gc.collect()
    assert list(tmp_path.iterdir()) == []


def test_a_full_disk_is_not_blamed_on_the_file(tmp_path: Path) -> None:
    (tmp_path / "begun").symlink_to("/dev/full")
    assert workbook.write_out(EXAMPLES / "spreadsheet.xlsx", tmp_path, 10_000) is workbook.Ended.NO_ROOM


@pytest.mark.parametrize("content", [b"PK\x03\x04" + bytes(100), b"\xd0\xcf\x11\xe0" + bytes(100)])
def test_damaged_spreadsheets_are_refused(tmp_path: Path, content: bytes) -> None:
    path = tmp_path / "stock.xlsx"
    path.write_bytes(content)
    with pytest.raises(UnreadableFile, match="a spreadsheet that cannot be read"):
        read_articles(path)


def test_an_archive_of_something_else_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "book.xlsx"
    with zipfile.ZipFile(path, "w") as file:
        file.write(EXAMPLES / "invoice.xml", "xl/workbook.xml")
    with pytest.raises(UnreadableFile, match="a spreadsheet that cannot be read"):
        read_articles(path)
