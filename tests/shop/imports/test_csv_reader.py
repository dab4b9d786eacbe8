"""Tests for CSV encoding detection, delimiter detection and error reporting."""

from __future__ import annotations

import re
import tracemalloc
from pathlib import Path

import pytest

from coopnode.shop.imports.csv_reader import CsvTable
from coopnode.shop.imports.file_type import estimate_row_count, open_source
from coopnode.shop.imports.models import BadRow
from coopnode.shop.imports.table_sources import TableRow, TableSource, UnreadableFileError
from tests.shop.imports.sample_files import summarize_bad_rows


def write_file(directory: Path, content: bytes | str, name: str = "stock.csv", encoding: str = "utf-8") -> Path:
    path = directory / name
    path.write_bytes(content if isinstance(content, bytes) else content.encode(encoding))
    return path


def open_table(path: Path) -> CsvTable:
    source = open_source(path, lambda columns: "sku" in columns)
    assert isinstance(source, CsvTable)
    return source


def split_rows_and_errors(table: TableSource) -> tuple[list[TableRow], list[BadRow]]:
    rows = list(table.iter_rows())
    return [row for row in rows if isinstance(row, TableRow)], [row for row in rows if isinstance(row, BadRow)]


@pytest.mark.parametrize(
    ("encoding", "detected"),
    [
        ("utf-8", "utf-8"),
        ("utf-8-sig", "utf-8-sig"),
        ("utf-16", "utf-16"),
        ("utf-16-le", "utf-16-le"),
        ("utf-16-be", "utf-16-be"),
        ("cp1252", "cp1252"),
    ],
)
def test_encoding_is_detected(tmp_path: Path, encoding: str, detected: str) -> None:
    table = open_table(write_file(tmp_path, "sku;title\r\nA;Brötchen für 1 €\r\n", encoding=encoding))
    rows, errors = split_rows_and_errors(table)
    assert (table.encoding, errors) == (detected, [])
    assert table.columns == ("sku", "title")
    assert rows[0].cells == {"sku": "A", "title": "Brötchen für 1 €"}


def test_one_corrupt_row_does_not_affect_utf8_detection(tmp_path: Path) -> None:
    good = "".join(f"A{n};Grüße\n" for n in range(5)).encode()
    rows, errors = split_rows_and_errors(open_table(write_file(tmp_path, b"sku;title\n" + good + b"B;Gr\xfc\xdfe\n")))
    assert [row.get("title") for row in rows] == ["Grüße"] * 5
    assert [(error.row, str(error.cause)) for error in errors] == [
        (7, "contains an invalid character; save the file as UTF-8")
    ]


def test_cp1252_character_late_in_file_is_detected(tmp_path: Path) -> None:
    content = b"sku,title\n" + b"A,plain\n" * 200_000 + b"Z,M\xfchle\n"
    table = open_table(write_file(tmp_path, content))
    assert table.encoding == "cp1252"


@pytest.mark.parametrize("delimiter", [",", ";", "\t", "|"])
def test_delimiter_is_detected(tmp_path: Path, delimiter: str) -> None:
    header = delimiter.join(["sku", '"title, or; name"', "price"])
    table = open_table(write_file(tmp_path, f"{header}\n{delimiter.join('abc')}\n"))
    assert table.delimiter == delimiter
    assert table.columns == ("sku", "title, or; name", "price")


@pytest.mark.parametrize("delimiter", [";", "|", "\t"])
def test_sep_directive_sets_delimiter(tmp_path: Path, delimiter: str) -> None:
    content = "sep=|\nsku|title\nA|b\n".replace("|", delimiter)
    table = open_table(write_file(tmp_path, content))
    rows, _ = split_rows_and_errors(table)
    assert (table.header_row, rows[0].number, rows[0].get("title")) == (2, 3, "b")


def test_rows_are_numbered_like_in_a_spreadsheet(tmp_path: Path) -> None:
    content = 'sku,text\nA,"one\ntwo\nthree"\n\nB,x\nC\n'
    rows, errors = split_rows_and_errors(open_table(write_file(tmp_path, content)))
    assert [(row.number, row.line, row.get_reported_line()) for row in rows] == [(2, 2, None), (4, 6, 6)]
    assert summarize_bad_rows(errors) == ["row 5 (line 7): has 1 columns but the header has 2"]
    assert str(errors[0]) == "row 5 (line 7): has 1 columns but the header has 2"


def test_empty_rows_before_header_are_counted(tmp_path: Path) -> None:
    rows, _ = split_rows_and_errors(open_table(write_file(tmp_path, "\n,,\nsku,title\nA,b\n")))
    assert [(row.number, row.cells) for row in rows] == [(4, {"sku": "A", "title": "b"})]


def test_extra_columns_are_reported_unless_empty(tmp_path: Path) -> None:
    rows, errors = split_rows_and_errors(open_table(write_file(tmp_path, "sku,title\nA,b,,\nB,c,d\n")))
    assert [row.get("sku") for row in rows] == ["A"]
    assert [error.row for error in errors] == [3]
    assert "has 3 columns but the header has 2" in str(errors[0].cause)


def test_nul_bytes_are_reported(tmp_path: Path) -> None:
    rows, errors = split_rows_and_errors(open_table(write_file(tmp_path, b"sku,title\nA,b\0c\nB,d\n")))
    assert [row.get("sku") for row in rows] == ["B"]
    assert [(error.row, "NUL" in str(error.cause)) for error in errors] == [(2, True)]


def test_unclosed_quote_is_bounded_and_reported(tmp_path: Path) -> None:
    content = 'sku,title\nA,b\nB,"open\n' + "C,d\n" * 50_000
    rows, errors = split_rows_and_errors(open_table(write_file(tmp_path, content)))
    assert rows[0].get("sku") == "A"
    assert errors[0].row == 3
    assert "lines 3 to" in str(errors[0].cause)
    assert "a closing quotation mark is probably missing" in str(errors[0].cause)
    assert rows[-1].get("sku") == "C"


def test_unclosed_quote_near_end_adds_hint(tmp_path: Path) -> None:
    _, errors = split_rows_and_errors(open_table(write_file(tmp_path, 'sku,title,x\nA,"open\nB,c,d\n')))
    assert [str(error.cause) for error in errors] == [
        "has 2 columns but the header has 3; a closing quotation mark may be missing"
    ]


def test_first_of_duplicate_columns_is_used(tmp_path: Path) -> None:
    rows, _ = split_rows_and_errors(open_table(write_file(tmp_path, "sku,Note,note\nA,first,second\n")))
    assert rows[0].get("note") == "first"


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "is empty"),
        (b" \r\n\n", "is empty"),
        (b"\xef\xbb\xbf", "is empty"),
        (b"\xff\xfe", "is empty"),
        (b",,\n,,\n", "is empty"),
        (b"%PDF-1.7\n", "PDF"),
        (b"7z\xbc\xaf" + bytes(30), "archive"),
        (b"\x89PNG\r\n", "is an image"),
        (b"\xef\xbb\xbf<html></html>", "a web page"),
        (bytes(range(256)) * 20, "not a text file"),
    ],
)
def test_non_csv_file_is_rejected_with_advice(tmp_path: Path, content: bytes, message: str) -> None:
    with pytest.raises(UnreadableFileError, match=message) as caught:
        open_table(write_file(tmp_path, content))
    assert re.search("[Ee]xport|[Ss]ave", str(caught.value))


def test_missing_file_and_directory_are_reported(tmp_path: Path) -> None:
    with pytest.raises(UnreadableFileError, match="does not exist"):
        open_table(tmp_path / "absent.csv")
    with pytest.raises(UnreadableFileError, match="is a directory"):
        open_table(tmp_path)


@pytest.mark.parametrize(
    ("content", "count"), [("", 0), ("sku\n", 0), ("sku\nA\n", 1), ("sku\nA", 1), ("sku\r\nA\r\nB\r\n", 2)]
)
def test_row_count_is_estimated(tmp_path: Path, content: str, count: int) -> None:
    assert estimate_row_count(write_file(tmp_path, content)) == count


def test_large_file_is_streamed(tmp_path: Path) -> None:
    path = write_file(tmp_path, "sku,title\n" + "A,some title of an article\n" * 100_000)
    table = open_table(path)
    tracemalloc.start()
    try:
        count = sum(1 for _ in table.iter_rows())
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert count == 100_000
    assert peak < 1_000_000 < path.stat().st_size
