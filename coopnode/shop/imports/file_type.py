"""Detect a file's type (CSV, spreadsheet, XML, JSON or archive) from its content, not its name."""

from __future__ import annotations

import codecs
from pathlib import Path
from typing import NoReturn, Protocol

from coopnode.common.i18n import Message
from coopnode.shop.imports import archives
from coopnode.shop.imports.archives import ArchiveSource
from coopnode.shop.imports.csv_reader import count_lines, open_csv
from coopnode.shop.imports.formats.ndjson import NdjsonSource
from coopnode.shop.imports.table_sources import HeaderPredicate, TableSource, UnreadableFileError
from coopnode.shop.imports.unsupported_formats import reject_unsupported_document

_HEAD_BYTES = 65_536
_SPREADSHEET_MAGIC = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
"""The leading bytes of spreadsheet files: ZIP (xlsx, ods) and OLE2 (xls)."""
_UNSUPPORTED_MAGIC: tuple[tuple[bytes, Message], ...] = (
    (b"%PDF", Message("is a PDF document, not a product list")),
    (b"SQLite format 3", Message("is a database, not a product list")),
    (b"7z\xbc\xaf", Message("is a 7z archive and must be extracted first")),
    (b"Rar!", Message("is a RAR archive and must be extracted first")),
    (b"\x89PNG", Message("is an image, not a product list")),
    (b"\xff\xd8\xff", Message("is an image, not a product list")),
)


class ImportSource(Protocol):
    """An opened import file."""

    @property
    def path(self) -> Path:
        """Where it is."""

    @property
    def names(self) -> frozenset[str]:
        """The columns, elements or keys that identify its format."""


def open_source(path: Path, is_known_header: HeaderPredicate, *, allow_archive: bool = True) -> ImportSource:
    """Open a file with the reader for its type. Raises UnreadableFileError."""
    try:
        if path.is_dir():
            raise UnreadableFileError("{name} is a directory. Specify a file in it.", name=path.name)
        head = _read_head(path)
        start = _strip_preamble(head)
        if not start:
            raise UnreadableFileError(
                "{name} is empty. Export it again with a header row and your products.", name=path.name
            )
        for magic, reason in _UNSUPPORTED_MAGIC:
            if head.startswith(magic):
                raise UnreadableFileError(
                    "{name} {reason}: open it in the original program and export it as CSV.",
                    name=path.name,
                    reason=reason,
                )
        if archives.is_archive(path, head):
            return _open_archive(path, head, is_known_header, allow_archive=allow_archive)
        if head.startswith(_SPREADSHEET_MAGIC):
            from coopnode.shop.imports.formats.readers.spreadsheets import open_sheet

            return open_sheet(path, is_known_header)
        if not start.startswith(b'{"sku"'):
            reject_unsupported_document(path, start)
        if start.startswith(b"<"):
            from coopnode.shop.imports.formats.readers.html_tables import open_html_table
            from coopnode.shop.imports.formats.readers.xml_reader import open_xml

            return open_html_table(path, head, is_known_header) or open_xml(path)
        if start.startswith(b'{"sku"'):
            return NdjsonSource(path)
        if start.startswith((b"{", b"[")):
            from coopnode.shop.imports.formats.readers.json_reader import open_json

            return open_json(path)
        from coopnode.shop.imports.formats.readers.record_files import open_records

        return open_records(path, head) or open_csv(path, head, is_known_header)
    except FileNotFoundError as error:
        raise UnreadableFileError("File {path} does not exist. Check the path.", path=path) from error
    except OSError as error:
        raise UnreadableFileError(
            "Cannot open {name} ({reason}). Check its permissions.", name=path.name, reason=error.strerror
        ) from error


def _open_archive(path: Path, head: bytes, is_known_header: HeaderPredicate, *, allow_archive: bool) -> ImportSource:
    if not allow_archive:
        raise UnreadableFileError("{name} is a nested archive. Extract it first.", name=path.name)
    members = archives.extract_tables(path, head)
    if not members:
        raise UnreadableFileError("{name} contains no table. Export it again.", name=path.name)
    if len(members) == 1:
        return open_source(members[0], is_known_header, allow_archive=False)
    sources = [open_source(member, is_known_header, allow_archive=False) for member in members]
    tables = tuple(member for member in sources if isinstance(member, TableSource))
    return ArchiveSource(path, tables) if len(tables) == len(sources) else reject_multiple_files(path, members)


def reject_multiple_files(path: Path, members: list[Path]) -> NoReturn:
    """Raise UnreadableFileError for an archive whose files cannot be imported together."""
    names = ", ".join(member.name for member in members)
    raise UnreadableFileError(
        "{name} contains several files ({names}). Extract it and import the one you need.", name=path.name, names=names
    )


def estimate_row_count(path: Path) -> int | None:
    """Estimate the number of rows in a text file, or return None if that would require parsing it."""
    head = _read_head(path)
    if head.startswith((*_SPREADSHEET_MAGIC, archives.GZIP_MAGIC)) or _strip_preamble(head).startswith(
        (b"<", b"{\n", b"[")
    ):
        return None
    return count_lines(path)


def _read_head(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(_HEAD_BYTES)


def _strip_preamble(head: bytes) -> bytes:
    """Strip the BOM and leading whitespace, in UTF-8 or UTF-16."""
    for bom in (codecs.BOM_UTF8, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE):
        head = head.removeprefix(bom)
    return head.lstrip(b" \t\r\n\0")
