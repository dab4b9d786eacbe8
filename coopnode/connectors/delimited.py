"""A CSV file of unknown encoding and delimiter, read row by row.

Never holds more than one row: a file of a million rows is streamed.
The thing to understand: the delimiter is the one that parts the first rows most evenly, so a comma in prices or
descriptions does not mislead.
"""

from __future__ import annotations

import csv
import io
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import islice
from pathlib import Path

from coopnode.connectors.article import BadRow
from coopnode.connectors.encodings import encoding_of
from coopnode.connectors.tables import HEADER_WITHIN, Cells, Knows, Table, UnreadableFile, find_header, other

DELIMITERS = ",;\t|"
_CONTROLS = bytes(byte for byte in range(32) if byte not in b"\t\r\n\f")
_BLOCK_BYTES = 1 << 20
_SAMPLE_CHARS = 65_536
_EXPORT = "open it in the program it comes from and export or save it as CSV"


@dataclass(frozen=True)
class Delimited(Table):
    """A CSV file whose encoding, delimiter and header are known."""

    encoding: str
    delimiter: str

    def every_row(self) -> Iterator[Cells | BadRow]:
        """Read the file from its beginning."""
        with self.path.open(encoding=self.encoding, errors="replace", newline="") as file:
            reader = csv.reader(file, delimiter=self.delimiter)
            number = 0
            while True:
                number, line = number + 1, reader.line_num + 1
                try:
                    cells = next(reader)
                except StopIteration:
                    return
                except csv.Error as error:
                    yield BadRow(number, _csv_cause(error, line, reader.line_num), other(number, line))
                    continue
                yield Cells(number, line, reader.line_num, cells)


def open_delimited(path: Path, head: bytes, knows: Knows) -> Delimited:
    """Find out encoding, delimiter and header of the CSV file at *path*. Raises UnreadableFile."""
    encoding = encoding_of(path, head)
    controls = len(head) - len(head.translate(None, _CONTROLS))
    if not encoding.startswith("utf-16") and controls > max(8, len(head) // 20):
        raise UnreadableFile(f"{path.name} is not a text file: {_EXPORT}.")
    with path.open(encoding=encoding, errors="replace", newline="") as file:
        sample = file.read(_SAMPLE_CHARS)
    first = next((line for line in sample.splitlines() if line.strip()), "").casefold()
    named = first.startswith("sep=") and len(first) == 5
    delimiters = first[4] if named else sorted(DELIMITERS, key=partial(_evenness, sample), reverse=True)
    evenest: Delimited | None = None
    for delimiter in delimiters:
        rows = _first_rows(sample, delimiter)
        header = find_header([row for row in rows if not (named and delimiter.join(row[1]).casefold() == first)], knows)
        if header is not None:
            table = Delimited(path, header, encoding, delimiter)
            if knows(table.names):  # a header that can be read says more than how even the rows are
                return table
            evenest = evenest or table
        if evenest is None:
            break
    if evenest is None:
        raise UnreadableFile(f"{path.name} is empty: export it again, with a header row and your articles.")
    return evenest


def count_lines(path: Path) -> int:
    """Estimate quickly how many rows follow the header; quoted line breaks are counted too."""
    lines, last = 0, b""
    with path.open("rb") as file:
        while block := file.read(_BLOCK_BYTES):
            lines += block.count(b"\n") or block.count(b"\r")
            last = block[-2:]
    # The last line may lack its end; in UTF-16 a zero byte may follow it.
    is_ended = not last or last.rstrip(b"\0").endswith((b"\n", b"\r"))
    return max(0, lines - 1 if is_ended else lines)


def _first_rows(sample: str, delimiter: str) -> Iterator[tuple[int, list[str]]]:
    """Yield (number, cells) of the first rows, up to one that is not proper CSV."""
    reader = csv.reader(io.StringIO(sample, newline=""), delimiter=delimiter)
    with suppress(csv.Error):
        yield from islice(enumerate(reader, 1), HEADER_WITHIN)


def _evenness(sample: str, delimiter: str) -> tuple[int, int]:
    """Say how many of the first rows *delimiter* parts into the same number of cells, and into how many."""
    if delimiter not in sample:
        return 0, 0
    widths = Counter(len(cells) for _, cells in _first_rows(sample, delimiter) if any(cells))
    widths.pop(1, None)
    width, rows = max(widths.items(), key=lambda one: (one[1], one[0]), default=(0, 0))
    return rows, width


def _csv_cause(error: csv.Error, first_line: int, last_line: int) -> str:
    if "field larger" in str(error):
        return (
            f"lines {first_line} to {last_line} are one text of more than {csv.field_size_limit()} characters; "
            "a quotation mark is probably not closed"
        )
    return f"is not proper CSV ({error})"
