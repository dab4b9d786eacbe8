"""A sheet of an Excel or LibreOffice file, read as rows of text.

Never computes a formula: the value that the spreadsheet has saved is what counts.
The thing to understand: a spreadsheet is unpacked into memory, so there is a bound; CSV has none. That happens in a
process of its own (`workbook`), and what it has written out is read here row by row.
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

from coopnode.connectors import workbook
from coopnode.connectors.article import BadRow
from coopnode.connectors.packed import Unpacked
from coopnode.connectors.tables import HEADER_WITHIN, Cells, Knows, Table, UnreadableFile, find_header
from coopnode.connectors.workbook import Ended

MAX_MEMORY_BYTES = 512 * 1024 * 1024
MAX_TEXT_BYTES = 256 * 1024 * 1024


@dataclass(frozen=True)
class Sheet(Table):
    """One sheet of a spreadsheet."""

    folder: Unpacked
    """Where all sheets were written out."""
    number: int

    @property
    def decimal(self) -> str:
        """Numbers in cells are numbers, and written here with a point."""
        return "."

    def every_row(self) -> Iterator[Cells | BadRow]:
        """Read the sheet from its first row."""
        for number, cells in _rows(self.folder, self.number):
            # Cells that were never filled in are not there at all; in a sheet that is no damage.
            missing = len(self.columns) - len(cells)
            yield Cells(number, number, number, cells + [""] * missing)


def open_sheet(path: Path, knows: Knows) -> Sheet:
    """Find the sheet that holds the articles: the first with a known header, else the first that is not empty.

    Raises UnreadableFile.
    """
    folder = Unpacked(tempfile.mkdtemp(prefix="coopnode-sheets-"))
    weakref.finalize(folder, shutil.rmtree, str(folder), ignore_errors=True)
    ended = _write_out(path, folder)
    found: Sheet | None = None
    for number in takewhile(lambda one: (folder / str(one)).exists(), count()):
        header = find_header(list(islice(_rows(folder, number), HEADER_WITHIN)), knows)
        if header is not None:
            one = Sheet(path, header, folder, number)
            if knows(one.names):
                return one
            found = found or one
    if found is None or ended != Ended.WHOLE:
        _refuse(path, ended)
    return found


def _refuse(path: Path, ended: int) -> NoReturn:
    if ended == Ended.WHOLE:
        raise UnreadableFile(f"{path.name} is empty: export it again, with a header row and your articles.")
    if ended == Ended.PROTECTED:
        raise UnreadableFile(f"{path.name} is protected by a password: save it without one.")
    if ended == Ended.TOO_LARGE:
        raise UnreadableFile(f"{path.name} is too large for a spreadsheet: save it as CSV, which may have any size.")
    if ended == Ended.NO_ROOM:
        raise UnreadableFile(f"{path.name} cannot be unpacked: free some space for temporary files.")
    raise UnreadableFile(f"{path.name} is a spreadsheet that cannot be read: save it anew, or as CSV.")


def _write_out(path: Path, folder: Path) -> int:
    """Have the sheets written into *folder*; return how that has ended."""
    # -P: else the modules beside the program would stand in for those of the standard library.
    command = [sys.executable, "-P", workbook.__file__, *map(str, (path, folder, MAX_MEMORY_BYTES, MAX_TEXT_BYTES))]
    code = subprocess.call(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)  # noqa: S603 (our own program)
    return Ended.TOO_LARGE if code < 0 else code


def _rows(folder: Path, number: int) -> Iterator[tuple[int, list[str]]]:
    with (folder / str(number)).open("rb") as file:
        for line in file:
            row, cells = json.loads(line)
            yield row, cells
