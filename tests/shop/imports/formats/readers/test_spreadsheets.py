"""Tests for XLSX and ODS import, including resource limits."""

from __future__ import annotations

import gc
import tempfile
import zipfile
from datetime import date
from itertools import permutations
from pathlib import Path

import pytest

from coopnode.shop.imports.formats.readers import spreadsheet_worker, spreadsheets
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.sample_files import EXAMPLES, read_example
from tests.support.import_files import read_listings


@pytest.mark.parametrize("name", ["spreadsheet.xlsx", "spreadsheet.ods"])
def test_spreadsheet_is_imported(name: str) -> None:
    bolt, nut, oil = read_example(name)
    assert bolt == ImportedListing(
        "HB-M8X40",
        {
            "title": "Hexagon bolt M8 x 40",
            "price_minor": 35,
            "currency": "EUR",
            "gtin": "2300000044447",
            "category": ["Fasteners", "Bolts"],
        },
        (ImportedStockLevel(quantity_milli=1_200_000),),
    )
    assert isinstance(nut, ImportedListing)
    assert (nut.row, nut.listing["price_minor"]) == (5, 10)
    assert isinstance(oil, ImportedListing)
    assert (oil.stock, "gtin" in oil.listing) == ((ImportedStockLevel(quantity_milli=12_500),), False)


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (4006381333931.0, "4006381333931"),
        (0.1 + 0.2, "0.3"),
        (1.234, "1.234"),
        (12, "12"),
        (True, "yes"),
        (date(2026, 1, 2), "2026-01-02"),
    ],
)
def test_cell_values_are_formatted_as_displayed(value: float | date, expected: str) -> None:
    assert spreadsheet_worker.format_cell(value) == expected


def extend_example(directory: Path, extension: str, extra_rows: str) -> Path:
    """Copy the example spreadsheet and add rows to it."""
    last = b'<table:table-row><table:table-cell office:value-type="string"><text:p>OIL-1'
    path = directory / f"spreadsheet.{extension}"
    end = b"</sheetData>" if extension == "xlsx" else last
    with zipfile.ZipFile(EXAMPLES / path.name) as old, zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as new:
        for name in old.namelist():
            new.writestr(name, old.read(name).replace(end, extra_rows.encode() + end))
    return path


ROWS = '<table:table-row table:number-rows-repeated="{}">{}</table:table-row>'
NUMBER_CELL = '<table:table-cell office:value-type="float" office:value="1"/>'
DISTANT_CELL = {
    "xlsx": '<row><c r="Z100000"><v>1</v></c></row>',
    "ods": ROWS.format(100_000, "<table:table-cell/>")
    + ROWS.format(1, '<table:table-cell table:number-columns-repeated="25"/>' + NUMBER_CELL),
}


@pytest.mark.parametrize("extension", DISTANT_CELL)
def test_distant_cell_cannot_exhaust_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, extension: str) -> None:
    """The empty cells in between take memory, so the file only imports under a high enough limit."""
    path = extend_example(tmp_path, extension, DISTANT_CELL[extension])
    assert sum(isinstance(outcome, ImportedListing) for outcome in read_listings(path)) == 3
    monkeypatch.setattr(spreadsheets, "MAX_MEMORY_BYTES", 48 * 1024 * 1024)
    assert len(read_example(path.name)) == 3
    with pytest.raises(UnreadableFileError, match="Save it as CSV, which has no size limit"):
        read_listings(path)


def test_repeated_rows_count_toward_size_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = extend_example(tmp_path, "ods", ROWS.format(2_000, NUMBER_CELL))
    assert sum(1 for _ in read_listings(path)) == 2_003
    monkeypatch.setattr(spreadsheets, "MAX_TEXT_BYTES", 5_000)
    with pytest.raises(UnreadableFileError, match="too large for a spreadsheet"):
        read_listings(path)


def test_temporary_files_are_removed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    outcomes = read_listings(EXAMPLES / "spreadsheet.xlsx")
    assert len(list(tmp_path.iterdir())) == 1
    assert len(list(outcomes)) == 3
    gc.collect()
    assert list(tmp_path.iterdir()) == []


def test_full_disk_is_not_reported_as_invalid_file(tmp_path: Path) -> None:
    (tmp_path / "partial").symlink_to("/dev/full")
    assert (
        spreadsheet_worker.extract_sheets(EXAMPLES / "spreadsheet.xlsx", tmp_path, 10_000)
        is spreadsheet_worker.WorkerExitCode.DISK_FULL
    )


@pytest.mark.parametrize("content", [b"PK\x03\x04" + bytes(100), b"\xd0\xcf\x11\xe0" + bytes(100)])
def test_corrupt_spreadsheet_is_rejected(tmp_path: Path, content: bytes) -> None:
    path = tmp_path / "stock.xlsx"
    path.write_bytes(content)
    with pytest.raises(UnreadableFileError, match="Cannot read the spreadsheet"):
        read_listings(path)


def test_archive_with_invalid_workbook_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "book.xlsx"
    with zipfile.ZipFile(path, "w") as file:
        file.write(EXAMPLES / "invoice.xml", "xl/workbook.xml")
    with pytest.raises(UnreadableFileError, match="Cannot read the spreadsheet"):
        read_listings(path)


@pytest.mark.parametrize(("actual", "named"), list(permutations(("xls", "xlsx", "ods"), 2)))
def test_workbook_with_wrong_extension_is_read(tmp_path: Path, actual: str, named: str) -> None:
    path = tmp_path / f"farm.{named}"
    path.write_bytes((Path(__file__).parents[2] / "workbooks" / f"farm.{actual}").read_bytes())
    assert list(spreadsheets.open_sheet(path, lambda _: False).iter_body())
