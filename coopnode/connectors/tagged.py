"""Tables that programs write as a web page or as XML, and call Excel files: many tills and older shops do.

Never takes a page for a table that has no header known here: whoever was sent a login page must hear of it.
The thing to understand: only the tags of rows and cells count, in whichever of the two languages, and what is between
them is text.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice, pairwise
from pathlib import Path

from coopnode.connectors.article import BadRow
from coopnode.connectors.encodings import encoding_of
from coopnode.connectors.html import plain_text
from coopnode.connectors.tables import HEADER_WITHIN, Cells, Knows, Table, UnreadableFile, find_header

MAX_BYTES = 64 * 1024 * 1024
MAX_EMPTY = 1_000
"""Cells that one may leave out before it."""
MAX_COLUMNS = 16_384
"""As in Excel. Without a bound each twenty bytes of a row could stand for a thousand cells."""
_BEGINS = re.compile(rb"<(?:html|table)\b|urn:schemas-microsoft-com:office:spreadsheet", re.IGNORECASE)
_BEGINS_WITHIN = 2_048
_ROW = re.compile(r"<(?:tr|(?:ss:)?Row)\b[^<>]*>", re.IGNORECASE)
_CELL = re.compile(r"<(?:t[dh]|(?:ss:)?Cell)\b([^<>]*)>", re.IGNORECASE)
_END = re.compile(r"</(?:table|tr|t[dh]|(?:ss:)?(?:Row|Cell))\s*>", re.IGNORECASE)
_PLACE = re.compile(r"""\bss:Index=["'](\d{1,5})["']""")
_WIDE = re.compile(r"""\bcolspan=["']?(\d{1,3})\b""", re.IGNORECASE)


@dataclass(frozen=True)
class Tagged(Table):
    """A table between tags."""

    text: str

    def every_row(self) -> Iterator[Cells | BadRow]:
        """Read the table from its beginning."""
        for number, cells in _rows(self.text):
            # What was never filled in is not always there.
            yield Cells(number, number, number, cells + [""] * (len(self.columns) - len(cells)))


def open_tagged(path: Path, head: bytes, knows: Knows) -> Tagged | None:
    """Open the file at *path* if it is such a table with a header that is known; None for every other file."""
    if not _BEGINS.search(head[:_BEGINS_WITHIN].replace(b"\0", b"")):
        return None
    if path.stat().st_size > MAX_BYTES:
        raise UnreadableFile(f"{path.name} is too large for a spreadsheet: save it as CSV, which may have any size.")
    text = path.read_text(encoding_of(path, head), errors="replace")
    header = find_header(list(islice(_rows(text), HEADER_WITHIN)), knows)
    if header is None or not knows(frozenset(header.columns)):
        return None
    return Tagged(path, header, text)


def _rows(text: str) -> Iterator[tuple[int, list[str]]]:
    begins = [found.end() for found in _ROW.finditer(text)]
    for number, (begin, end) in enumerate(pairwise([*begins, len(text)]), 1):
        yield number, _cells(text[begin:end])


def _cells(row: str) -> list[str]:
    """Read the cells of one row; one may say at which place it stands, or that it is several wide."""
    cells: list[str] = []
    _before, *parts = _CELL.split(row)
    for marks, rest in zip(parts[::2], parts[1::2], strict=True):
        if len(cells) > MAX_COLUMNS:
            break
        place = _PLACE.search(marks)
        if place is not None:
            cells += [""] * min(int(place[1]) - 1 - len(cells), MAX_EMPTY)
        cells.append(" ".join(plain_text(_END.split(rest, maxsplit=1)[0]).split()))
        wide = _WIDE.search(marks)
        if wide is not None:
            cells += [""] * (int(wide[1]) - 1)
    return cells
