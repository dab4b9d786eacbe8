"""Streaming CSV reader that detects the encoding and delimiter.

The delimiter is the one that splits the first rows most consistently, so commas in prices or descriptions do not
mislead it.
"""

from __future__ import annotations

import csv
import io
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TextIO

from coopnode.common.gil import open_text
from coopnode.common.i18n import Message
from coopnode.shop.imports import table_sources
from coopnode.shop.imports.encodings import CODE_PAGES, detect_encoding
from coopnode.shop.imports.models import BadRow, SourceRow

DELIMITERS = ",;\t|"
_CONTROL_BYTES = bytes(byte for byte in range(32) if byte not in b"\t\r\n\f")
_BLOCK_BYTES = 1 << 20
_SAMPLE_CHARS = 65_536
MAX_LINE_CHARS = 1 << 20
"""A line is split into cells in one step, during which no other thread runs."""


@dataclass(frozen=True)
class CsvTable(table_sources.TableSource):
    """A CSV file with known encoding, delimiter and header."""

    encoding: str
    delimiter: str

    def get_delimiter(self) -> str:
        return self.delimiter

    def select_delimiter(self, delimiter: str) -> table_sources.TableSource:
        return (
            self if delimiter == self.delimiter else replace(self, delimiter=delimiter).select_header(self.header_row)
        )

    @property
    def has_code_page(self) -> bool:
        """Whether the file is not Unicode."""
        return self.encoding in CODE_PAGES

    def select_code_page(self, code_page: str) -> table_sources.TableSource:
        return replace(self, encoding=code_page)

    def iter_raw_rows(self) -> Iterator[table_sources.RawRow | BadRow]:
        with open_text(self.path, self.encoding, newline="") as file:
            reader = csv.reader(iter_lines(file, self.path), delimiter=self.delimiter)
            number = 0
            while True:
                number = number + 1
                line = reader.line_num + 1
                try:
                    cells = next(reader)
                except StopIteration:
                    return
                except csv.Error as error:
                    yield SourceRow(number, line).to_bad_row(_describe_csv_error(error, line, reader.line_num))
                    continue
                yield table_sources.RawRow(number, line, reader.line_num, cells)


def iter_lines(file: TextIO, path: Path) -> Iterator[str]:
    """Yield the lines of a text file. Raises UnreadableFileError at one of `MAX_LINE_CHARS`."""
    while line := file.readline(MAX_LINE_CHARS):
        if len(line) == MAX_LINE_CHARS:
            raise table_sources.UnreadableFileError(
                "{name} contains a product entry that is too large. Export it again.", name=path.name
            )
        yield line


def open_csv(path: Path, head: bytes, is_known_header: table_sources.HeaderPredicate) -> CsvTable:
    """Detect the encoding, delimiter and header of a CSV file. Raises UnreadableFileError."""
    encoding = detect_encoding(path, head)
    control_count = len(head) - len(head.translate(None, _CONTROL_BYTES))
    if not encoding.startswith("utf-16") and control_count > max(8, len(head) // 20):
        raise table_sources.UnreadableFileError(
            "{name} is not a text file: open it in the original program and export it as CSV.", name=path.name
        )
    with path.open(encoding=encoding, errors="replace", newline="") as file:
        sample = file.read(_SAMPLE_CHARS)
    first_line = next((line for line in sample.splitlines() if line.strip()), "").casefold()
    has_sep_line = first_line.startswith("sep=") and len(first_line) == 5
    delimiters = (
        first_line[4] if has_sep_line else sorted(DELIMITERS, key=partial(_score_delimiter, sample), reverse=True)
    )
    fallback: CsvTable | None = None
    for delimiter in delimiters:
        rows = _sample_rows(sample, delimiter)
        header = table_sources.find_header(
            [row for row in rows if not (has_sep_line and delimiter.join(row[1]).casefold() == first_line)],
            is_known_header,
        )
        if header is not None:
            table = CsvTable(path, header, encoding, delimiter)
            if is_known_header(table.names):  # a recognized header outweighs consistent row widths
                return table
            fallback = fallback or table
        if fallback is None:
            break
    if fallback is None:
        raise table_sources.UnreadableFileError(
            "{name} is empty. Export it again with a header row and your products.", name=path.name
        )
    return fallback


def count_lines(path: Path) -> int:
    """Estimate the number of rows below the header. Quoted line breaks count as rows."""
    lines = 0
    last = b""
    with path.open("rb") as file:
        while block := file.read(_BLOCK_BYTES):
            lines += block.count(b"\n") or block.count(b"\r")
            last = block[-2:]
    # The last line may have no newline; in UTF-16 a zero byte may follow the newline.
    ends_with_newline = not last or last.rstrip(b"\0").endswith((b"\n", b"\r"))
    return max(0, lines - 1 if ends_with_newline else lines)


def _sample_rows(sample: str, delimiter: str) -> Iterator[tuple[int, list[str]]]:
    """Yield (row number, cells) for the first rows, stopping at invalid CSV."""
    reader = csv.reader(io.StringIO(sample, newline=""), delimiter=delimiter)
    with suppress(csv.Error):
        yield from islice(enumerate(reader, 1), table_sources.MAX_HEADER_ROW)


def _score_delimiter(sample: str, delimiter: str) -> tuple[int, int]:
    """Return how many sample rows have the most common width with `delimiter`, and that width."""
    if delimiter not in sample:
        return 0, 0
    widths = Counter(len(cells) for _, cells in _sample_rows(sample, delimiter) if any(cells))
    widths.pop(1, None)
    width, rows = max(widths.items(), key=lambda item: (item[1], item[0]), default=(0, 0))
    return rows, width


def _describe_csv_error(error: csv.Error, first_line: int, last_line: int) -> Message:
    if "field larger" in str(error):  # the csv module has no error codes
        return Message(
            "lines {first_line} to {last_line} form one field of more than {limit} characters; a closing quotation "
            "mark is probably missing",
            first_line=first_line,
            last_line=last_line,
            limit=csv.field_size_limit(),
        )
    return Message("is not valid CSV ({reason})", reason=error)
