"""Files are read in parts, and a value that would keep other threads waiting is refused."""

import json
from pathlib import Path

import pytest

from coopnode.shop.imports.formats.readers.html_tables import open_html_table
from coopnode.shop.imports.formats.readers.json_reader import open_json
from coopnode.shop.imports.table_sources import RawRow, UnreadableFileError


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
