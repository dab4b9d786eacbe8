"""Read tables that refer to products by code, such as order forms and price lists."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.shop.imports.column_names import normalize_name
from coopnode.shop.imports.file_type import open_source
from coopnode.shop.imports.models import BadRow
from coopnode.shop.imports.table_sources import HeaderPredicate, TableSource, UnreadableFileError

SKU_NAMES = (
    "(supplier |vendor |seller |our )?(sku|(item|article|product) ?(no|nr|number|code|id))|code|item"
    "|artikel ?(nr|nummer)|art nr|artnr|ref|reference|code (article|produit)"
)
PART_NUMBER_NAMES = (
    "((customer|buyer|your|my) )?(part|material) ?(no|nr|number)"
    "|(customer|buyer|your|my) (sku|(item|article) (no|number))"
    "|(kunden ?artikel|material|teile|ihre artikel) ?(nr|nummer)|(reference|ref|code) client|votre reference"
)
_MAX_REPORTED_ROWS = 20


class InvalidRowsError(InvalidInputError):
    """A file has invalid rows. `rows` describes the first ones."""

    def __init__(self, rows: list[BadRow]) -> None:
        super().__init__(Message("Nothing was imported. Invalid rows: {count}.", count=len(rows)))
        self.rows = [Message("Row {row}: {reason}", row=row.row, reason=row.cause) for row in rows[:_MAX_REPORTED_ROWS]]


@contextmanager
def open_table(path: Path, is_known_header: HeaderPredicate) -> Iterator[TableSource]:
    """Open a CSV file or spreadsheet. Raises InvalidInputError, also while the rows are read."""
    try:
        source = open_source(path, is_known_header)
        if not isinstance(source, TableSource):
            raise InvalidInputError("{name} is not a table. Save it as CSV.", name=path.name)
        yield source.select_first_sheet()  # nobody is asked about additions or gaps
    except UnreadableFileError as error:
        raise InvalidInputError(error.message) from error


def match_columns(columns: Iterable[str], patterns: Mapping[str, str]) -> dict[str, list[str]]:
    """Return the columns by the first field whose pattern matches their whole normalized name."""
    matches: dict[str, list[str]] = {}
    for column in columns:
        name = normalize_name(column)
        if field := next((field for field, pattern in patterns.items() if re.fullmatch(pattern, name)), None):
            matches.setdefault(field, []).append(column)
    return matches
