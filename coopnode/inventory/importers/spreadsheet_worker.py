"""Standalone worker that converts a spreadsheet to text under kernel resource limits.

A 2 KB spreadsheet can expand to gigabytes (a distant cell, a shared long string, a repeated row), and the parsing
library aborts the process when memory runs out. The worker therefore runs as a subprocess and imports nothing from
coopnode.

Arguments: FILE DIRECTORY MEMORY_BYTES TEXT_BYTES. Each complete sheet becomes a file in DIRECTORY, named by its index,
with one JSON line `[number, cells]` per non-empty row.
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

MAX_CPU_SECONDS = 60
"""The worker's CPU time limit: several times what the largest supported file needs."""
MAX_SHEETS = 100
MAX_ROW_BYTES = 1024 * 1024


class WorkerExitCode(IntEnum):
    """Exit codes. A negative code means killed by a signal; any unlisted code means an unreadable file."""

    OK = 0
    PROTECTED = 3
    TOO_LARGE = 4
    DISK_FULL = 5


def extract_sheets(path: Path, directory: Path, remaining_bytes: int) -> WorkerExitCode:
    """Write each sheet of a workbook to a file in `directory`, using at most `remaining_bytes` in total."""
    from python_calamine import PasswordError, load_workbook

    try:
        workbook = load_workbook(path)
    except PasswordError:
        return WorkerExitCode.PROTECTED
    for number in range(min(len(workbook.sheet_names), MAX_SHEETS)):
        sheet, partial_file = workbook.get_sheet_by_index(number), directory / "partial"
        try:
            with partial_file.open("wb") as file:
                for line in _encode_rows(sheet):
                    remaining_bytes -= len(line)
                    if remaining_bytes < 0 or len(line) > MAX_ROW_BYTES:
                        return WorkerExitCode.TOO_LARGE
                    file.write(line)
        except OSError:
            return WorkerExitCode.DISK_FULL
        partial_file.rename(directory / str(number))
    return WorkerExitCode.OK


def _encode_rows(sheet: CalamineSheet) -> Iterator[bytes]:
    if sheet.start is None:
        return
    for number, values in enumerate(sheet.iter_rows(), sheet.start[0] + 1):
        if values.count("") < len(values):
            yield json.dumps([number, [format_cell(value) for value in values]], ensure_ascii=False).encode() + b"\n"


def format_cell(value: object) -> str:
    """Format a cell value as a user would type it."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, float):
        # Spreadsheets keep 15 significant digits; the rest is floating-point noise.
        return f"{value:.0f}" if value.is_integer() else f"{value:.15g}"
    return str(value)


def main(path: str, directory: str, memory_bytes: str, text_bytes: str) -> WorkerExitCode:
    """Set the resource limits and extract the sheets."""
    limits = {resource.RLIMIT_DATA: int(memory_bytes), resource.RLIMIT_CPU: MAX_CPU_SECONDS, resource.RLIMIT_CORE: 0}
    for limit_id, limit in limits.items():
        with suppress(ValueError):  # a stricter limit is already in effect
            resource.setrlimit(limit_id, (limit, limit))
    try:
        return extract_sheets(Path(path), Path(directory), int(text_bytes))
    except MemoryError:
        return WorkerExitCode.TOO_LARGE


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
