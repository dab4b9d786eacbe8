"""A program that writes out the sheets of a spreadsheet as text, within bounds that the kernel keeps.

Never runs within a node, and imports nothing of it. The thing to understand: a file of two kilobytes can ask for
gigabytes in many ways (one cell far from the others, a long text that all cells name, a row that stands for a million),
and the library ends its whole process where it does not get them. So that process is this one.

    python workbook.py FILE FOLDER MEMORY_BYTES TEXT_BYTES

Each sheet that is whole becomes a file in FOLDER, named by its number: a line of JSON, [number, cells], for each row
that has something in it.
"""

from __future__ import annotations

import json
import resource
import sys
from collections.abc import Iterator
from contextlib import suppress
from enum import IntEnum
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from python_calamine import CalamineSheet

MAX_SECONDS = 60
"""Of the processor: several times what the largest file takes."""
MAX_SHEETS = 100
MAX_ROW_BYTES = 1024 * 1024


class Ended(IntEnum):
    """Exit codes. Whom the kernel has ended has a negative one; any other says that the file cannot be read."""

    WHOLE = 0
    PROTECTED = 3
    TOO_LARGE = 4
    NO_ROOM = 5


def write_out(path: Path, folder: Path, left_bytes: int) -> Ended:
    """Write the sheets of the file at *path* into *folder*, as long as they take no more than *left_bytes*."""
    from python_calamine import PasswordError, load_workbook

    try:
        workbook = load_workbook(path)
    except PasswordError:
        return Ended.PROTECTED
    for number in range(min(len(workbook.sheet_names), MAX_SHEETS)):
        sheet, begun = workbook.get_sheet_by_index(number), folder / "begun"
        try:
            with begun.open("wb") as file:
                for line in _lines(sheet):
                    left_bytes -= len(line)
                    if left_bytes < 0 or len(line) > MAX_ROW_BYTES:
                        return Ended.TOO_LARGE
                    file.write(line)
        except OSError:
            return Ended.NO_ROOM
        begun.rename(folder / str(number))
    return Ended.WHOLE


def _lines(sheet: CalamineSheet) -> Iterator[bytes]:
    if sheet.start is None:
        return
    for number, values in enumerate(sheet.iter_rows(), sheet.start[0] + 1):
        if values.count("") < len(values):
            yield json.dumps([number, [text(one) for one in values]], ensure_ascii=False).encode() + b"\n"


def text(value: object) -> str:
    """Write what a cell holds as a person would type it."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, float):
        # Fifteen digits are what a spreadsheet keeps; more are dust of binary fractions.
        return f"{value:.0f}" if value.is_integer() else f"{value:.15g}"
    return str(value)


def main(path: str, folder: str, memory_bytes: str, text_bytes: str) -> Ended:
    """Set the bounds, and write."""
    bounds = {resource.RLIMIT_DATA: int(memory_bytes), resource.RLIMIT_CPU: MAX_SECONDS, resource.RLIMIT_CORE: 0}
    for what, most in bounds.items():
        with suppress(ValueError):  # a narrower one holds already
            resource.setrlimit(what, (most, most))
    try:
        return write_out(Path(path), Path(folder), int(text_bytes))
    except MemoryError:
        return Ended.TOO_LARGE


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
