"""Tests for importing from ZIP and gzip archives."""

from __future__ import annotations

import gc
import gzip
import io
import tempfile
import zipfile
from pathlib import Path

import pytest

from coopnode.shop.imports import archives
from coopnode.shop.imports.models import ImportedListing
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.sample_files import EXAMPLES
from tests.support.import_files import read_listings

TABLE = "sku,title,price\nA1,Bread,4.20\n"


def write_zip(directory: Path, **files: str | bytes) -> Path:
    path = directory / "export.zip"
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name.replace("__", "/").replace("_", "."), content)
    return path


@pytest.fixture
def work_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a directory for input files and redirect extraction to a subdirectory."""
    (tmp_path / "temporary").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "temporary"))
    return tmp_path


def test_zip_is_imported_and_temporary_files_removed(work_dir: Path) -> None:
    path = zipfile.ZipFile(work_dir / "export.zip", "w")
    for name in ("export/", "export/stock.csv", "__MACOSX/export/._stock.csv", "export/photo.jpg"):
        path.writestr(name, TABLE if name.endswith("/stock.csv") else "x" * (not name.endswith("/")))
    path.close()
    (bread,) = read_listings(work_dir / "export.zip")
    assert isinstance(bread, ImportedListing)
    assert bread.listing["price_minor"] == 420
    gc.collect()
    assert list((work_dir / "temporary").iterdir()) == []


def test_members_with_same_name_are_extracted_separately(work_dir: Path) -> None:
    path = work_dir / "export.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("spring/stock.csv", "spring")
        archive.writestr("autumn/stock.csv", "autumn")
        archive.writestr("2-stock.csv", "neither")
    extracted = archives.extract_tables(path, b"PK\x03\x04")
    assert [file.read_text() for file in extracted] == ["spring", "autumn", "neither"]
    assert {file.suffix for file in extracted} == {".csv"}


def test_invalid_member_names_are_harmless(work_dir: Path) -> None:
    path = work_dir / "export.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("nameless", "nothing")
        archive.writestr("\N{SNOWMAN}" * 300 + ".csv", TABLE)
    path.write_bytes(path.read_bytes().replace(b"nameless", b"\0ameless"))
    (bread,) = read_listings(path)
    assert isinstance(bread, ImportedListing)


def test_spreadsheet_with_newer_zip_version_is_imported(work_dir: Path) -> None:
    content = bytearray((EXAMPLES / "spreadsheet.xlsx").read_bytes())
    content[content.index(b"PK\x01\x02") + 6] = 200  # The "version needed to extract" field.
    (work_dir / "stock.xlsx").write_bytes(content)
    assert len(list(read_listings(work_dir / "stock.xlsx"))) == 3


def test_gzip_is_imported_unless_truncated(work_dir: Path) -> None:
    path = work_dir / "stock.csv.gz"
    path.write_bytes(gzip.compress(TABLE.encode()))
    assert len(list(read_listings(path))) == 1
    path.write_bytes(gzip.compress(TABLE.encode())[:-12])
    with pytest.raises(UnreadableFileError, match=r"is damaged\. Download or export it again"):
        read_listings(path)


def test_ambiguous_or_unsupported_archive_is_rejected(work_dir: Path) -> None:
    with pytest.raises(UnreadableFileError, match=r"contains several files \(a.csv, b.csv\)"):
        read_listings(write_zip(work_dir, a_csv=TABLE, b_csv=TABLE))
    with pytest.raises(UnreadableFileError, match=r"contains several files \(a.csv, b.xml\)"):
        read_listings(write_zip(work_dir, a_csv=TABLE, b_xml="<rss><channel><item/></channel></rss>"))
    with pytest.raises(UnreadableFileError, match="contains no table"):
        read_listings(write_zip(work_dir, photo_jpg="x"))
    with pytest.raises(UnreadableFileError, match="text document"):
        read_listings(write_zip(work_dir, word__document_xml="<x/>"))
    inner = io.BytesIO()
    with zipfile.ZipFile(inner, "w") as archive:
        archive.writestr("stock.csv", TABLE)
    with pytest.raises(UnreadableFileError, match="is a nested archive"):
        read_listings(write_zip(work_dir, inner_zip=inner.getvalue()))
    gc.collect()
    assert list((work_dir / "temporary").iterdir()) == []


def test_zip_bomb_is_rejected(work_dir: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = write_zip(work_dir, stock_csv=TABLE + "x" * 100_000)
    assert path.stat().st_size < 1_000
    assert len(list(read_listings(path))) == 2  # Control: succeeds under the default limit.
    monkeypatch.setattr(archives, "MAX_UNPACKED_BYTES", 50_000)
    with pytest.raises(UnreadableFileError, match="too large to extract"):
        read_listings(path)
    gc.collect()
    assert list((work_dir / "temporary").iterdir()) == []


@pytest.mark.parametrize("method", [zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA])
def test_non_streamable_compression_is_rejected(work_dir: Path, method: int) -> None:
    with zipfile.ZipFile(work_dir / "export.zip", "w", method) as archive:
        archive.writestr("stock.csv", TABLE)
    with pytest.raises(UnreadableFileError, match="unsupported compression method"):
        read_listings(work_dir / "export.zip")


def test_archive_with_missing_bytes_is_reported_as_damaged(work_dir: Path) -> None:
    path = write_zip(work_dir, stock_csv=TABLE)
    path.write_bytes(path.read_bytes()[:40] + path.read_bytes()[50:])
    with pytest.raises(UnreadableFileError, match="is damaged"):
        read_listings(path)
