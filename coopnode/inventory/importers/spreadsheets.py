"""Read an Excel or LibreOffice sheet as rows of text.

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
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count, islice, takewhile
from pathlib import Path
from typing import NoReturn

from coopnode.inventory.importers import spreadsheet_worker
from coopnode.inventory.importers.archives import TemporaryPath
from coopnode.inventory.importers.models import BadRow
from coopnode.inventory.importers.spreadsheet_worker import WorkerExitCode
from coopnode.inventory.importers.tables import (
    MAX_HEADER_ROW,
    HeaderPredicate,
    RawRow,
    TableSource,
    UnreadableFileError,
    find_header,
)

MAX_MEMORY_BYTES = 512 * 1024 * 1024
MAX_TEXT_BYTES = 256 * 1024 * 1024


@dataclass(frozen=True)
class SpreadsheetTable(TableSource):
    """One sheet of a spreadsheet."""

    directory: TemporaryPath
    """The temporary directory with the extracted sheets."""
    number: int

    @property
    def decimal_separator(self) -> str:
        """Numeric cells are always written with a decimal point."""
        return "."

    def iter_raw_rows(self) -> Iterator[RawRow | BadRow]:
        for number, cells in _iter_rows(self.directory, self.number):
            # Spreadsheets omit trailing empty cells.
            missing = len(self.columns) - len(cells)
            yield RawRow(number, number, number, cells + [""] * missing)


def open_sheet(path: Path, is_known_header: HeaderPredicate) -> SpreadsheetTable:
    """Open the first sheet with a recognized header, or else the first non-empty one.

    Raises UnreadableFileError.
    """
    directory = TemporaryPath(tempfile.mkdtemp(prefix="coopnode-sheets-"))
    weakref.finalize(directory, shutil.rmtree, str(directory), ignore_errors=True)
    exit_code = _extract_sheets(path, directory)
    fallback: SpreadsheetTable | None = None
    for number in takewhile(lambda index: (directory / str(index)).exists(), count()):
        header = find_header(list(islice(_iter_rows(directory, number), MAX_HEADER_ROW)), is_known_header)
        if header is not None:
            sheet = SpreadsheetTable(path, header, directory, number)
            if is_known_header(sheet.names):
                return sheet
            fallback = fallback or sheet
    if fallback is None or exit_code != WorkerExitCode.OK:
        _raise_unreadable(path, exit_code)
    return fallback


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


def _extract_sheets(path: Path, directory: Path) -> int:
    """Run the subprocess that writes a workbook's sheets to `directory`, and return its exit code."""
    # Without -P, modules next to the script would shadow the standard library.
    command = [
        sys.executable,
        "-P",
        spreadsheet_worker.__file__,
        *map(str, (path, directory, MAX_MEMORY_BYTES, MAX_TEXT_BYTES)),
    ]
    code = subprocess.call(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)  # noqa: S603 - (our own script)
    return WorkerExitCode.TOO_LARGE if code < 0 else code


def _iter_rows(directory: Path, number: int) -> Iterator[tuple[int, list[str]]]:
    with (directory / str(number)).open("rb") as file:
        for line in file:
            row, cells = json.loads(line)
            yield row, cells
