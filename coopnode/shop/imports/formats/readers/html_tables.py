"""Read HTML and SpreadsheetML tables, which many POS systems and older shops export as "Excel" files.

Only row and cell tags are interpreted. The header must be recognized or wide, so that a login page is reported as an
error instead of being read as a table.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

from coopnode.common.gil import open_text
from coopnode.node.inventory.html_to_text import html_to_text
from coopnode.shop.imports import table_sources
from coopnode.shop.imports.encodings import detect_encoding
from coopnode.shop.imports.models import BadRow

MAX_BYTES = 64 * 1024 * 1024
MAX_ROW_CHARS = 2 * 1024 * 1024
_READ_CHARS = 256 * 1024
MAX_SKIPPED_CELLS = 1_000
"""The most cells that an `ss:Index` attribute may skip."""
MAX_COLUMNS = 16_384
"""Excel's column limit. Without a limit, every 20 bytes of input could expand to 1000 cells."""
_MIN_UNKNOWN_COLUMNS = 4
_SIGNATURE = re.compile(rb"<(?:html|table)\b|urn:schemas-microsoft-com:office:spreadsheet", re.IGNORECASE)
_SIGNATURE_BYTES = 2_048
_ROW = re.compile(r"<(?:tr|(?:ss:)?Row)\b[^<>]*>", re.IGNORECASE)
_CELL = re.compile(r"<(?:t[dh]|(?:ss:)?Cell)\b([^<>]*)>", re.IGNORECASE)
_END = re.compile(r"</(?:table|tr|t[dh]|(?:ss:)?(?:Row|Cell))\s*>", re.IGNORECASE)
_CELL_INDEX = re.compile(r"""\bss:Index=["'](\d{1,5})["']""")
_COLSPAN = re.compile(r"""\bcolspan=["']?(\d{1,3})\b""", re.IGNORECASE)


@dataclass(frozen=True)
class HtmlTable(table_sources.TableSource):
    """An HTML or SpreadsheetML table."""

    encoding: str

    def iter_raw_rows(self) -> Iterator[table_sources.RawRow | BadRow]:
        for number, cells in _iter_rows(self.path, self.encoding):
            # Trailing empty cells may be omitted.
            yield table_sources.RawRow(number, number, number, cells + [""] * (len(self.columns) - len(cells)))


def open_html_table(path: Path, head: bytes, is_known_header: table_sources.HeaderPredicate) -> HtmlTable | None:
    """Open an HTML or SpreadsheetML table with a recognized or wide header, or return None."""
    if not _SIGNATURE.search(head[:_SIGNATURE_BYTES].replace(b"\0", b"")):
        return None
    if path.stat().st_size > MAX_BYTES:
        raise table_sources.UnreadableFileError(
            "{name} is too large for a spreadsheet import. Save it as CSV, which has no size limit.", name=path.name
        )
    encoding = detect_encoding(path, head)
    header = table_sources.find_header(
        list(islice(_iter_rows(path, encoding), table_sources.MAX_HEADER_ROW)), is_known_header
    )
    if header is None or not (
        is_known_header(frozenset(header.columns)) or len(header.columns) >= _MIN_UNKNOWN_COLUMNS
    ):
        return None
    return HtmlTable(path, header, encoding)


def _iter_rows(path: Path, encoding: str) -> Iterator[tuple[int, list[str]]]:
    return enumerate(map(_parse_cells, islice(_split_rows(path, encoding), 1, None)), 1)


def _split_rows(path: Path, encoding: str) -> Iterator[str]:
    """Yield the text before the first row, then each row. Raises UnreadableFileError if one is too long."""
    rest = ""
    with open_text(path, encoding) as file:
        while text := file.read(_READ_CHARS):
            *rows, rest = _ROW.split(rest + text)
            yield from rows
            if len(rest) > MAX_ROW_CHARS:
                raise table_sources.UnreadableFileError(
                    "{name} has a value of several megabytes. Export it without embedded images.", name=path.name
                )
    yield rest


def _parse_cells(row: str) -> list[str]:
    """Parse the cells of a row, honoring `ss:Index` and `colspan`."""
    cells: list[str] = []
    _before, *parts = _CELL.split(row, MAX_COLUMNS + 1)
    for attributes, rest in zip(parts[::2], parts[1::2], strict=True):
        if len(cells) > MAX_COLUMNS:
            break
        index = _CELL_INDEX.search(attributes)
        if index is not None:
            cells += [""] * min(int(index[1]) - 1 - len(cells), MAX_SKIPPED_CELLS)
        cells.append(" ".join(html_to_text(_END.split(rest, maxsplit=1)[0]).split()))
        colspan = _COLSPAN.search(attributes)
        if colspan is not None:
            cells += [""] * (int(colspan[1]) - 1)
    return cells
