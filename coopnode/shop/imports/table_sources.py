"""Streaming access to tabular files (CSV and spreadsheets).

A problem with the whole file raises `UnreadableFileError`. A problem with one row yields a `BadRow`, and reading
continues.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import islice, takewhile, zip_longest
from pathlib import Path

from msgspec import Struct, structs

from coopnode.common.errors import TranslatableError
from coopnode.common.i18n import Message
from coopnode.node.inventory.cell_escaping import unescape_formula
from coopnode.protocol.validation import is_control
from coopnode.shop.imports.models import BadRow, ReadContext, SourceRow

UNREAD = "\0"
"""Precedes the names of columns that hold no field, so that they cannot be mistaken for one."""
MAX_HEADER_ROW = 30
"""How far to search for the header. A shop name, date or address may precede it."""
STRUCK_STYLE = "1"
_SAMPLE_ROWS = 200
_MAX_FOOTER_ROW = 300
AMOUNT = re.compile(r"\D{0,4}\d[\d.,' ]{0,20}\D{0,4}")
HeaderPredicate = Callable[[frozenset[str]], bool]
"""Returns whether a set of column names is a recognized header."""


class UnreadableFileError(TranslatableError):
    """The file as a whole cannot be imported. The message tells the seller what to do."""


class UnknownColumnsError(UnreadableFileError):
    """The file is a table, but its columns need to be mapped."""


@dataclass(slots=True)  # not frozen, which makes creating one for every row several times slower
class TableRow(SourceRow):
    """A data row: its spreadsheet row number, its first line in the file and its stripped cells."""

    cells: dict[str, str]

    def get(self, column: str) -> str:
        """Return the cell in the lowercase `column`, or ""."""
        return self.cells.get(column, "")


@dataclass(slots=True)
class RawRow(SourceRow):
    """An unvalidated row: its number, first and last line, and cells."""

    last_line: int
    cells: list[str]


class TableHeader(Struct, frozen=True):
    """The header row. `names` are as written; `columns` are the same in lowercase."""

    row: int
    names: tuple[str, ...]
    columns: tuple[str, ...]
    min_cells: int | None = None
    """How many cells a row needs, if it may omit the last columns."""
    height: int = 1
    """How many rows it takes, of which `row` is the last."""


@dataclass(frozen=True)
class TableSource(ABC):
    """A tabular file with a known header."""

    path: Path
    parsed_header: TableHeader

    @property
    def header_row(self) -> int:
        """The row number of the header."""
        return self.parsed_header.row

    @property
    def header(self) -> tuple[str, ...]:
        """The column names as written."""
        return self.parsed_header.names

    @property
    def columns(self) -> tuple[str, ...]:
        """The lowercase column names, used to look up cells."""
        return self.parsed_header.columns

    @property
    def names(self) -> frozenset[str]:
        """The set of column names, used to detect the format."""
        return frozenset(self.columns)

    @property
    def decimal_separator(self) -> str | None:
        """The decimal separator, if the file type determines it."""
        return None

    @abstractmethod
    def iter_raw_rows(self) -> Iterator[RawRow | BadRow]:
        """Yield all rows from the start of the file."""

    def report_surroundings(self, context: ReadContext) -> None:
        """Report what the file has besides the table."""
        for row in self.iter_raw_rows():
            if isinstance(row, BadRow) or row.number > self.header_row - self.parsed_header.height:
                break
            context.report_note(cell for cell in row.cells if not cell.casefold().startswith("sep="))

    def find_outer_notes(self) -> list[str]:
        """Return the text above the table, and below it if it is short. Text between products may concern only some."""
        TableSource.report_surroundings(self, context := ReadContext(""))
        rows = list(islice(self.iter_raw_rows(), _MAX_FOOTER_ROW))
        for row in reversed(rows) if len(rows) < _MAX_FOOTER_ROW else ():
            if isinstance(row, BadRow) or _count_non_empty(row.cells) > 1:
                break
            context.report_note(row.cells)
        return list(context.notes)

    def iter_rows(self) -> Iterator[TableRow | BadRow]:
        """Yield the non-empty rows below the header. Each call starts from the beginning."""
        # Of two for the same field, the first wins.
        header_row = self.header_row
        columns = self.columns[::-1]
        for row in self.iter_raw_rows():
            if isinstance(row, BadRow):
                yield row
            elif row.number > header_row and (text := "".join(cells := row.cells)):
                if len(cells) != len(columns) or "\ufffd" in text or "\0" in text:
                    cells = self._pad_cells(row)
                    if cause := self._validate_cells(cells, row.last_line - row.line):
                        yield row.to_bad_row(cause)
                        continue
                values = map(str.strip, cells[len(columns) - 1 :: -1])
                if "'" in text or '="' in text:
                    values = map(unescape_formula, values)
                yield TableRow(row.number, row.line, dict(zip(columns, values, strict=True)))

    def _pad_cells(self, row: RawRow) -> list[str]:
        """Add the empty cells that a row may leave out."""
        cells = row.cells
        width = len(self.columns)
        is_heading = len(cells) == 1 and row.line == row.last_line and width > 2 and not set(cells[0]) & set(",;\t|")
        may_end = is_heading or len(cells) >= (self.parsed_header.min_cells or width)
        return cells + [""] * (width - len(cells)) if may_end else cells

    def _validate_cells(self, cells: list[str], line_breaks: int) -> Message | None:
        expected = len(self.columns)
        actual = len(cells)
        if actual < expected and line_breaks:
            return Message(
                "has {actual} columns but the header has {expected}; a closing quotation mark may be missing",
                actual=actual,
                expected=expected,
            )
        if actual < expected:
            return Message("has {actual} columns but the header has {expected}", actual=actual, expected=expected)
        if _count_non_empty(cells[expected:]):
            return Message(
                "has {actual} columns but the header has {expected}; a value containing the delimiter may be unquoted",
                actual=actual,
                expected=expected,
            )
        for column, cell in zip(self.columns, cells, strict=False):
            if "\ufffd" in cell and not column.startswith((UNREAD, "text", "tags")):
                return Message("contains an invalid character; save the file as UTF-8")
            if "\0" in cell:
                return Message("contains a NUL character; the file may be damaged")
        return None

    def iter_body(self) -> Iterator[RawRow]:
        """Yield the rows below the header that have any text, whether or not they fit it."""
        header_row = self.header_row
        for row in self.iter_raw_rows():
            if isinstance(row, RawRow) and row.number > header_row and "".join(row.cells).strip():
                yield row

    def iter_sheet_rows(self) -> Iterator[RawRow]:
        """Yield the rows of the header's sheet, with all their cells."""
        return (row for row in self.iter_raw_rows() if isinstance(row, RawRow))

    def list_sheets(self) -> dict[str, bool]:
        """Return the names of the visible sheets, and whether each is read."""
        return {}

    def select_sheet(self, name: str) -> TableSource:
        """Return the table in one of `list_sheets`. Raises UnreadableFileError."""
        raise UnreadableFileError(
            "The saved corrections need '{part}', which this file lacks. Upload it on the import page.", part=name[:60]
        )

    def count_hidden(self) -> dict[str, int]:
        """Return how many "rows", "columns" and "sheets" are left out because they are hidden, if any."""
        return {}

    def select_hidden(self, parts: Collection[str]) -> TableSource:
        """Return the table with these kinds of hidden parts, and no others. Raises UnreadableFileError."""
        return self

    def select_styles(self) -> TableSource | None:
        """Return the table with a style in place of each value, or None if it has no styles.

        A style is `STRUCK_STYLE`, or a number that stands for one background within a sheet.
        """
        return None

    def get_delimiter(self) -> str:
        """Return what separates the cells, or "" if this is no text file."""
        return ""

    def select_delimiter(self, delimiter: str) -> TableSource:
        """Return a text file's table with its lines split at another character."""
        return self

    @property
    def has_code_page(self) -> bool:
        """Whether this is a text file that is not Unicode."""
        return False

    def select_code_page(self, code_page: str) -> TableSource:
        """Return the table in another code page. The header stays as detected, because recipes are found by it."""
        return self

    def select_header(self, number: int) -> TableSource:
        """Return the table whose header is the row with this number. If there is no such row, it has no header."""
        for row in takewhile(lambda row: row.number <= number, self.iter_sheet_rows()):
            if row.number == number and _count_non_empty(row.cells):
                return self.replace_header(build_header(number, row.cells))
        rows = islice(self.iter_sheet_rows(), _SAMPLE_ROWS)
        return self.drop_header(0, max(_measure_width(row.cells) for row in rows))

    def drop_header(self, row: int, width: int) -> TableSource:
        """Return the table that begins below `row`, with the columns #1, #2 and so on."""
        return self.replace_header(TableHeader(row, (), ())).widen(width)

    def widen(self, width: int | None = None) -> TableSource:
        """Add columns without a heading, up to `width`, or else as far as the rows have values."""
        if width is None:
            width = self._measure_used_width()
        if added := tuple(f"#{index + 1}" for index in range(len(self.columns), width)):
            header = structs.replace(self.parsed_header, names=self.header + added, columns=self.columns + added)
            return self.replace_header(header)
        return self

    def measure_longest_row(self) -> int:
        """Return how many columns it would take to hold every value below the header."""
        return max((_measure_width(row.cells) for row in self.iter_body()), default=0)

    def _measure_used_width(self) -> int:
        """Return how many cells of the header's row have a heading, or a value anywhere below."""
        rows = (row.cells for row in self.iter_sheet_rows() if row.number >= self.header_row)
        header = next(rows, [])
        width = _measure_width(header)
        for cells in rows:
            if width == len(header):
                break
            # In a row that is longer than the header's, a delimiter was not quoted.
            if len(cells) <= len(header) and any(cells[width:]):
                width = max(width, _measure_width(cells))
        return width

    def replace_header(self, header: TableHeader) -> TableSource:
        """Return the table with another header."""
        return replace(self, parsed_header=header)

    def select_first_sheet(self) -> TableSource:
        """Return one whole sheet, if the file has sheets."""
        return self


def find_header(rows: Sequence[tuple[int, list[str]]], is_known_header: HeaderPredicate) -> TableHeader | None:
    """Return the first recognized header in `rows`, or else the widest row of words above the first amounts."""
    non_empty_rows = [(number, cells) for number, cells in rows if any(cell.strip() for cell in cells)]
    for number, cells in non_empty_rows:
        header = build_header(number, cells)
        if is_known_header(frozenset(header.columns)):
            return header
    if not non_empty_rows:
        return None
    widest = max(_count_non_empty(cells) for _, cells in non_empty_rows)
    wide = [row for row in non_empty_rows if 2 * _count_non_empty(row[1]) > widest]
    worded = list(takewhile(lambda row: not any(map(AMOUNT.fullmatch, row[1])), wide))
    candidates = worded if 0 < len(worded) < len(wide) else wide[:1]
    return build_header(*max(candidates, key=lambda row: _count_non_empty(row[1])))


def build_header(number: int, cells: list[str]) -> TableHeader:
    """Return a row as a header. Its last cells are left out if they are empty."""
    trimmed = list(cells)
    while trimmed and not trimmed[-1].strip():
        trimmed.pop()
    names: dict[str, str] = {}
    for position, cell in enumerate(trimmed, 1):  # Every column needs a name of its own to be mapped or reported.
        name = " ".join(cell.replace("\ufeff", "").split()) or f"#{position}"
        while name.casefold() in names:
            name += f" #{position}"
        names[name.casefold()] = name
    return TableHeader(number, tuple(names.values()), tuple(names))


def join_headers(upper: RawRow, lower: RawRow) -> TableHeader:
    """Return two rows as one header. An upper heading spans the lower ones up to the next, as a merged cell does."""
    names = []
    group = ""
    for above, below in zip_longest(map(str.strip, upper.cells), map(str.strip, lower.cells), fillvalue=""):
        group = (above or group) if below else ""
        names.append(" ".join(dict.fromkeys((above or group, below))))
    return structs.replace(build_header(lower.number, names), height=2)


def _measure_width(cells: list[str]) -> int:
    return max((position for position, cell in enumerate(cells, 1) if cell.strip()), default=0)


def _count_non_empty(cells: list[str]) -> int:
    return sum(1 for cell in cells if cell.strip())


def format_columns(table: TableSource) -> str:
    """Format the first few column names, or without a header the first cells, for an error message."""
    rows = (row.cells for row in table.iter_raw_rows() if isinstance(row, RawRow) and row.number > table.header_row)
    header = next(rows, []) if all(name.startswith("#") for name in table.header) else table.header
    names = ["".join(char for char in name if not is_control(char))[:30] for name in header[:12]]
    return ", ".join(names) + (", ..." if len(table.header) > 12 else "")
