"""Files are read in parts, and a value that would keep other threads waiting is refused."""

import json
import re
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest

from coopnode.shop.imports.csv_reader import open_csv
from coopnode.shop.imports.formats.readers.html_tables import open_html_table
from coopnode.shop.imports.formats.readers.json_reader import open_json
from coopnode.shop.imports.formats.readers.record_files import RecordSource
from coopnode.shop.imports.formats.readers.xml_reader import open_xml
from coopnode.shop.imports.table_sources import RawRow, UnreadableFileError
from tests.support.import_files import read_listings


@pytest.mark.parametrize("character", ["a", '"', "\\"])
def test_huge_json_string_is_refused(tmp_path: Path, character: str) -> None:
    (path := tmp_path / "stock.json").write_text(json.dumps([character * 5_000_000]))
    with pytest.raises(UnreadableFileError, match="several megabytes"):
        open_json(path)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_json_of_several_parts_is_read(tmp_path: Path, encoding: str) -> None:
    content = [{"title": 'Käse "alt" ' * 10_000}] * 40
    (path := tmp_path / "stock.json").write_text(json.dumps(content, ensure_ascii=False), encoding)
    assert open_json(path).content == content


def test_html_rows_are_read_up_to_a_huge_one(tmp_path: Path) -> None:
    skus = [f"A{number}" for number in range(5_000)]
    rows = "".join(f'<tr class="{"x" * 200}"><td>{sku}<td>title' for sku in ["sku", *skus, "a" * 3_000_000])
    (path := tmp_path / "stock.xls").write_text(f"<table>{rows}")
    table = open_html_table(path, b"<table>", lambda columns: "sku" in columns)
    assert table is not None
    read: list[str] = []
    with pytest.raises(UnreadableFileError, match="several megabytes"):
        read.extend(row.cells[0] for row in table.iter_raw_rows() if isinstance(row, RawRow))
    assert read == ["sku", *skus]


def count_read_calls() -> int:
    """Return how many read system calls this thread has made."""
    (count,) = re.findall(r"syscr: (\d+)", Path("/proc/thread-self/io").read_text("ascii"))
    return int(count)


@pytest.mark.skipif(not Path("/proc/thread-self/io").exists(), reason="the kernel does not count system calls")
@pytest.mark.parametrize(
    ("start", "row", "end", "read"),
    [
        ("sku,title\n", "A,TEXT\n", "", lambda path: open_csv(path, b"sku", bool).iter_raw_rows()),
        ("", "A;TEXT\n", "", lambda path: RecordSource(path, frozenset(), is_utf8=True).iter_lines("cp850")),
        ("<items>", "<item>TEXT</item>", "</items>", lambda path: open_xml(path).iter_records("item")),
        ("", '{"sku": "A", "listing": {"text": "TEXT"}, "stock": []}\n', "", read_listings),
    ],
    ids=["csv", "records", "xml", "ndjson"],
)
def test_file_is_read_in_large_blocks(
    tmp_path: Path, start: str, row: str, end: str, read: Callable[[Path], Iterable[object]]
) -> None:
    """Each read releases the GIL. If that happens every few milliseconds, no other thread demands it."""
    (path := tmp_path / "stock").write_text(start + row.replace("TEXT", "a" * 1_000) * 4_000 + end)
    rows = iter(read(path))
    next(rows)  # Detecting the format reads the file too.
    before = count_read_calls()
    assert len(list(rows)) >= 3_999
    assert count_read_calls() - before <= 15
