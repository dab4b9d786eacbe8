"""Wholesale files that consist of typed records instead of a header and rows: DATANORM, BNN and EDIFACT."""

from __future__ import annotations

import codecs
import csv
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from msgspec import Struct

from coopnode.common.gil import open_text
from coopnode.shop.imports.csv_reader import iter_lines
from coopnode.shop.imports.encodings import detect_encoding
from coopnode.shop.imports.models import SourceRow
from coopnode.shop.imports.table_sources import UnreadableFileError

_SIGNATURES = {
    "bnn": re.compile(rb'"?BNN"?;"?\d'),
    "datanorm": re.compile(rb"V \d{6}|V;\d{3};"),
    "edifact": re.compile(rb"UNA[^\w\s]{3}.{3}\s*UN[BH]|UN[BH]\+"),
}


@dataclass(slots=True)
class LineRecord(SourceRow):
    """One line of a file, split into fields."""

    fields: list[str]

    def __getitem__(self, index: int) -> str:
        """Return a field without surrounding spaces, or "" if the record ends before it."""
        return self.fields[index].strip() if index < len(self.fields) else ""


class RecordSource(Struct, frozen=True):
    """A file of records. `names` holds its kind: "bnn", "datanorm" or "edifact"."""

    path: Path
    names: frozenset[str]
    is_utf8: bool

    def iter_lines(self, legacy_encoding: str, *, is_quoted: bool = False) -> Iterator[LineRecord]:
        """Yield the non-empty lines, split at semicolons. Raises UnreadableFileError."""
        encoding = "utf-8-sig" if self.is_utf8 else legacy_encoding
        with open_text(self.path, encoding) as file:
            for number, line in enumerate(iter_lines(file, self.path), 1):
                try:
                    fields = next(csv.reader([line], delimiter=";")) if is_quoted else line.split(";")
                except csv.Error as error:
                    raise describe_damage(self.path, number) from error
                if line.strip("\x1a \n"):  # DOS programs end files with Ctrl-Z
                    yield LineRecord(number, number, fields)


def open_records(path: Path, head: bytes) -> RecordSource | None:
    """Return the file as a `RecordSource` if its first bytes are those of one."""
    start = head.removeprefix(codecs.BOM_UTF8).lstrip()
    kind = next((kind for kind, signature in _SIGNATURES.items() if signature.match(start)), "")
    return RecordSource(path, frozenset({kind}), detect_encoding(path, head).startswith("utf-8")) if kind else None


def describe_damage(path: Path, line: int) -> UnreadableFileError:
    """Return the error for a file that cannot be read beyond a line or segment."""
    return UnreadableFileError(
        "{name} is damaged or incomplete at record {number}. Export it again.", name=path.name, number=line
    )
