"""Read an Excel or LibreOffice workbook as rows of text, without its hidden parts unless they are asked for.

Formulas are not evaluated; their saved values are used. A memory-limited subprocess loads the workbook and writes its
sheets to temporary files, which are then streamed.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import tempfile
import weakref
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import count, islice, takewhile
from pathlib import Path
from typing import NoReturn

import msgspec

from coopnode.common.gil import READ_BLOCK_BYTES
from coopnode.common.i18n import Message
from coopnode.shop.imports.archives import TemporaryPath
from coopnode.shop.imports.column_names import describe_price_column
from coopnode.shop.imports.formats.readers import spreadsheet_worker
from coopnode.shop.imports.formats.readers.spreadsheet_worker import WorkerExitCode
from coopnode.shop.imports.models import SHEET_ROWS, BadRow, ReadContext
from coopnode.shop.imports.table_sources import (
    MAX_HEADER_ROW,
    HeaderPredicate,
    RawRow,
    TableHeader,
    TableSource,
    UnreadableFileError,
    find_header,
)

MAX_MEMORY_BYTES = 512 * 1024 * 1024
MAX_TEXT_BYTES = 256 * 1024 * 1024


class Sheet(msgspec.Struct):
    """A sheet as the worker describes it, and its header."""

    name: str
    is_hidden: bool
    hidden_rows: set[int]
    hidden_columns: dict[int, str]
    """The first value in each."""
    comments: list[str]
    has_styles: bool
    header: TableHeader | None = None


class _Extraction(msgspec.Struct, frozen=True):
    directory: TemporaryPath
    sheets: list[Sheet]
    used: dict[int, TableHeader]


@dataclass(frozen=True)
class SpreadsheetTable(TableSource):
    """A sheet, continued by the other visible sheets that have the same columns."""

    directory: TemporaryPath
    """The temporary directory with the extracted sheets."""
    sheets: list[Sheet]
    used: dict[int, TableHeader]
    """The headers of the sheets that are read, by index."""
    extract: Callable[[frozenset[str]], _Extraction]
    """Extracts the workbook with these hidden parts, once. Doing so in advance would let them exceed the limits."""
    unhidden: frozenset[str]
    reads_styles: bool = False

    @property
    def decimal_separator(self) -> str:
        """Numeric cells are always written with a decimal point."""
        return "."

    def iter_raw_rows(self) -> Iterator[RawRow | BadRow]:
        first = min(self.used)
        for index, header in self.used.items():
            positions = {column: position for position, column in enumerate(header.columns)}
            order = [positions.get(column, position) for position, column in enumerate(self.used[first].columns)]
            for row, cells in _iter_rows(self.directory, index, self.sheets[index], reads_styles=self.reads_styles):
                if index == first or row > header.row:
                    number = row if index == first else row + index * SHEET_ROWS
                    cells.extend([""] * (len(order) - len(cells)))
                    yield RawRow(number, number, number, [cells[position] for position in order])

    def iter_sheet_rows(self) -> Iterator[RawRow]:
        first = min(self.used)
        return (RawRow(row, row, row, cells) for row, cells in _iter_rows(self.directory, first, self.sheets[first]))

    def list_sheets(self) -> dict[str, bool]:
        return {sheet.name: index in self.used for index, sheet in enumerate(self.sheets) if sheet.header}

    def select_sheet(self, name: str) -> TableSource:
        for index, sheet in enumerate(self.sheets):
            if sheet.name == name and sheet.header:
                return replace(self, parsed_header=sheet.header, used={index: sheet.header})
        return super().select_sheet(name)

    def count_hidden(self) -> dict[str, int]:
        counts = {
            "rows": sum(len(self.sheets[index].hidden_rows) for index in self.used),
            "columns": sum(len(self.sheets[index].hidden_columns) for index in self.used),
            "sheets": sum(sheet.is_hidden for sheet in self.sheets),
        }
        return {part: number for part, number in counts.items() if number}

    def select_hidden(self, parts: Collection[str]) -> SpreadsheetTable:
        # Hidden rows are always extracted, and leave the header as it is.
        hides_more = any(sheet.is_hidden or sheet.hidden_columns for sheet in self.extract(frozenset()).sheets)
        unhidden = frozenset(parts if hides_more else ()) - {"rows"}
        table = self if unhidden == self.unhidden else _build_table(self.path, self.extract, unhidden)
        sheets = self.extract(unhidden).sheets
        if "rows" in parts:
            sheets = [msgspec.structs.replace(sheet, hidden_rows=set()) for sheet in sheets]
        return replace(table, sheets=sheets)

    def select_styles(self) -> TableSource | None:
        return replace(self, reads_styles=True) if any(self.sheets[index].has_styles for index in self.used) else None

    def replace_header(self, header: TableHeader) -> TableSource:
        continued = self.used if header.row == self.header_row else {}
        return replace(self, parsed_header=header, used=continued | {min(self.used): header})

    def find_outer_notes(self) -> list[str]:
        return super().find_outer_notes() if len(self.used) == 1 else []  # A note concerns only its own sheet.

    def report_surroundings(self, context: ReadContext) -> None:
        for index, sheet in enumerate(self.sheets):
            if header := self.used.get(index):
                for row, cells in _iter_rows(self.directory, index, sheet):
                    context.report_note(cells if row < header.row else cells[len(header.columns) :])
                terms = describe_price_column(sheet.name, context.currency)
                if terms.currency not in ("", context.currency) or terms.tax_included is False:
                    context.report_note([sheet.name])
                for comment in sheet.comments:
                    context.report_note([comment])
                if len(self.sheets) > 1:
                    context.report_remark(Message("Sheet '{sheet}' was read.", sheet=sheet.name))
                context.omissions.extend(_describe_hidden_parts(sheet))
            elif sheet.header is None:
                context.report_remark(Message("Sheet '{sheet}' was skipped: it is hidden or empty.", sheet=sheet.name))
            else:
                if len(sheet.header.names) <= 2:  # a cover sheet, whose terms may change
                    for _, cells in islice(_iter_rows(self.directory, index, sheet), MAX_HEADER_ROW):
                        context.report_note(cell for cell in cells if any(map(str.isalpha, cell)))
                context.omissions.append(
                    Message(
                        "Sheet '{sheet}' is skipped: it has other columns ({columns}). To import it, hide the others.",
                        sheet=sheet.name,
                        columns=", ".join(sheet.header.names)[:200],
                    )
                )

    def select_first_sheet(self) -> TableSource:
        """Return the first of the sheets in use, with its hidden rows."""
        return replace(self.select_hidden(["rows"]), used={min(self.used): self.parsed_header})


def _describe_hidden_parts(sheet: Sheet) -> Iterator[Message]:
    if rows := sheet.hidden_rows:
        yield Message(
            "Hidden rows in sheet '{sheet}' are skipped: {count:,}, starting at row {row}.",
            sheet=sheet.name,
            count=len(rows),
            row=min(rows),
        )
    if names := ", ".join(sheet.hidden_columns.values())[:500]:
        yield Message("Hidden columns in sheet '{sheet}' are skipped: {columns}.", sheet=sheet.name, columns=names)


def open_sheet(path: Path, is_known_header: HeaderPredicate) -> SpreadsheetTable:
    """Open the first visible sheet with a recognized header, or else the largest. Raises UnreadableFileError."""
    return _build_table(path, cache(partial(_extract_workbook, path, is_known_header)), frozenset())


def _build_table(
    path: Path, extract: Callable[[frozenset[str]], _Extraction], unhidden: frozenset[str]
) -> SpreadsheetTable:
    book = extract(unhidden)
    return SpreadsheetTable(path, book.used[min(book.used)], book.directory, book.sheets, book.used, extract, unhidden)


def _extract_workbook(path: Path, is_known_header: HeaderPredicate, unhidden: frozenset[str]) -> _Extraction:
    directory = TemporaryPath(tempfile.mkdtemp(prefix="coopnode-sheets-"))
    weakref.finalize(directory, shutil.rmtree, str(directory), ignore_errors=True)
    exit_code = _extract_sheets(path, directory, *unhidden)
    sheets = []
    for index in takewhile(lambda index: (directory / str(index)).exists(), count()):
        sheets.append(sheet := msgspec.json.decode((directory / f"{index}.json").read_bytes(), type=Sheet))
        sheet.header = find_header(list(islice(_iter_rows(directory, index, sheet), MAX_HEADER_ROW)), is_known_header)
    headers = {index: sheet.header for index, sheet in enumerate(sheets) if sheet.header}
    if not headers or exit_code != WorkerExitCode.OK:
        _raise_unreadable(path, exit_code)
    largest = headers[max(headers, key=lambda index: (directory / str(index)).stat().st_size)]
    main = next((header for header in headers.values() if is_known_header(frozenset(header.columns))), largest)
    used = {index: header for index, header in headers.items() if set(header.columns) == set(main.columns)}
    return _Extraction(directory, sheets, used)


def _raise_unreadable(path: Path, exit_code: int) -> NoReturn:
    if exit_code == WorkerExitCode.OK:
        raise UnreadableFileError(
            "{name} is empty. Export it again with a header row and your products.", name=path.name
        )
    if exit_code == WorkerExitCode.PROTECTED:
        raise UnreadableFileError("{name} is password-protected. Save it without a password.", name=path.name)
    if exit_code == WorkerExitCode.TOO_LARGE:
        raise UnreadableFileError(
            "{name} is too large for a spreadsheet import. Save it as CSV, which has no size limit.", name=path.name
        )
    if exit_code == WorkerExitCode.DISK_FULL:
        raise UnreadableFileError("Cannot extract {name}. Free some disk space for temporary files.", name=path.name)
    raise UnreadableFileError("Cannot read the spreadsheet {name}. Save it again, or export it as CSV.", name=path.name)


def _extract_sheets(path: Path, directory: Path, *unhidden: str) -> int:
    """Run the subprocess that writes a workbook's sheets to `directory`, and return its exit code."""
    # Without -P, modules next to the script would shadow the standard library.
    command = [
        sys.executable,
        "-P",
        spreadsheet_worker.__file__,
        *map(str, (path, directory, MAX_MEMORY_BYTES, MAX_TEXT_BYTES)),
        *unhidden,
    ]
    code = subprocess.call(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)  # noqa: S603 - (our own script)
    return WorkerExitCode.TOO_LARGE if code < 0 else code


def _iter_rows(
    directory: Path, number: int, sheet: Sheet, *, reads_styles: bool = False
) -> Iterator[tuple[int, list[str]]]:
    with (directory / str(number)).open("rb", buffering=READ_BLOCK_BYTES) as file:
        for line in file:
            row, cells, styles = json.loads(line)
            if row not in sheet.hidden_rows:
                yield row, styles.split(",") if reads_styles else cells
