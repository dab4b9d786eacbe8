"""Archives: one table in a ZIP or gzip is read as it is, and everything else is refused with what to do."""

from __future__ import annotations

import gc
import gzip
import io
import tempfile
import zipfile
from pathlib import Path

import pytest

from coopnode.connectors import Article, UnreadableFile, packed, read_articles
from tests.node.connectors.files import EXAMPLES

TABLE = "sku,title,price\nA1,Bread,4.20\n"


def zipped(folder: Path, **files: str | bytes) -> Path:
    path = folder / "export.zip"
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name.replace("__", "/").replace("_", "."), content)
    return path


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Give a folder for files; what is unpacked goes into one of its own."""
    (tmp_path / "temporary").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "temporary"))
    return tmp_path


def test_a_table_in_a_zip_is_read_and_leaves_nothing_behind(folder: Path) -> None:
    path = zipfile.ZipFile(folder / "export.zip", "w")
    for name in ("export/", "export/stock.csv", "__MACOSX/export/._stock.csv", "export/photo.jpg"):
        path.writestr(name, TABLE if name.endswith("/stock.csv") else "x" * (not name.endswith("/")))
    path.close()
    (bread,) = read_articles(folder / "export.zip")
    assert isinstance(bread, Article)
    assert bread.listing["price_minor"] == 420
    gc.collect()
    assert list((folder / "temporary").iterdir()) == []


def test_two_files_of_one_name_are_two(folder: Path) -> None:
    path = folder / "export.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("spring/stock.csv", "spring")
        archive.writestr("autumn/stock.csv", "autumn")
        archive.writestr("2-stock.csv", "neither")
    found = packed.unpack(path, b"PK\x03\x04")
    assert [one.read_text() for one in found] == ["spring", "autumn", "neither"]
    assert {one.suffix for one in found} == {".csv"}


def test_names_that_no_disk_takes_do_no_harm(folder: Path) -> None:
    path = folder / "export.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("nameless", "nothing")
        archive.writestr("\N{SNOWMAN}" * 300 + ".csv", TABLE)
    path.write_bytes(path.read_bytes().replace(b"nameless", b"\0ameless"))
    (bread,) = read_articles(path)
    assert isinstance(bread, Article)


def test_a_spreadsheet_in_an_archive_of_a_later_kind_is_read(folder: Path) -> None:
    content = bytearray((EXAMPLES / "spreadsheet.xlsx").read_bytes())
    content[content.index(b"PK\x01\x02") + 6] = 200  # the version that is needed to unpack it
    (folder / "stock.xlsx").write_bytes(content)
    assert len(list(read_articles(folder / "stock.xlsx"))) == 3


def test_a_table_in_gzip_is_read(folder: Path) -> None:
    path = folder / "stock.csv.gz"
    path.write_bytes(gzip.compress(TABLE.encode()))
    assert len(list(read_articles(path))) == 1
    path.write_bytes(gzip.compress(TABLE.encode())[:-12])
    with pytest.raises(UnreadableFile, match="is damaged: get it again"):
        read_articles(path)


def test_what_cannot_be_chosen_or_read_is_named(folder: Path) -> None:
    with pytest.raises(UnreadableFile, match=r"several files in it \(a.csv, b.csv\)"):
        read_articles(zipped(folder, a_csv=TABLE, b_csv=TABLE))
    with pytest.raises(UnreadableFile, match=r"several files in it \(a.csv, b.xml\)"):
        read_articles(zipped(folder, a_csv=TABLE, b_xml="<rss><channel><item/></channel></rss>"))
    with pytest.raises(UnreadableFile, match="There is no table"):
        read_articles(zipped(folder, photo_jpg="x"))
    with pytest.raises(UnreadableFile, match="text document"):
        read_articles(zipped(folder, word__document_xml="<x/>"))
    inner = io.BytesIO()
    with zipfile.ZipFile(inner, "w") as archive:
        archive.writestr("stock.csv", TABLE)
    with pytest.raises(UnreadableFile, match="an archive within an archive"):
        read_articles(zipped(folder, inner_zip=inner.getvalue()))
    gc.collect()
    assert list((folder / "temporary").iterdir()) == []


def test_a_bomb_is_not_unpacked(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = zipped(folder, stock_csv=TABLE + "x" * 100_000)
    assert path.stat().st_size < 1_000
    assert len(list(read_articles(path))) == 2  # the twin: there is room
    monkeypatch.setattr(packed, "MAX_UNPACKED_BYTES", 50_000)
    with pytest.raises(UnreadableFile, match="too large to be unpacked"):
        read_articles(path)
    gc.collect()
    assert list((folder / "temporary").iterdir()) == []


@pytest.mark.parametrize("method", [zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA])
def test_what_cannot_be_unpacked_block_by_block_is_refused(folder: Path, method: int) -> None:
    with zipfile.ZipFile(folder / "export.zip", "w", method) as archive:
        archive.writestr("stock.csv", TABLE)
    with pytest.raises(UnreadableFile, match="packed in an unusual way"):
        read_articles(folder / "export.zip")


def test_an_archive_with_a_hole_is_damaged(folder: Path) -> None:
    path = zipped(folder, stock_csv=TABLE)
    path.write_bytes(path.read_bytes()[:40] + path.read_bytes()[50:])
    with pytest.raises(UnreadableFile, match="is damaged"):
        read_articles(path)
