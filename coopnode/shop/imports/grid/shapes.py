"""Shape a file as its recipe says: sheet, delimiter, header, and tables that stand side by side."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice, pairwise

from coopnode.shop.imports.grid.recipes import Recipe, RecipeBook, has_heading
from coopnode.shop.imports.models import SHEET_ROWS, TABLE_ROWS, BadRow
from coopnode.shop.imports.table_sources import RawRow, TableSource, UnreadableFileError, join_headers

HEADER_CHOICES = 60
"""So many rows are always offered as the header."""


@dataclass(frozen=True)
class StackedTable(TableSource):
    """Tables that stand side by side, read one below the other. The header stays whole, since it finds the recipe."""

    source: TableSource
    tables: Sequence[Sequence[int | None]]
    """For each table, where it has each column of the first."""

    def iter_raw_rows(self) -> Iterator[RawRow | BadRow]:
        width = len(self.columns)
        for position, indexes in enumerate(self.tables):
            for row in self.source.iter_raw_rows():
                # A row with surplus cells is passed on whole, to be refused.
                if isinstance(row, RawRow) and row.number > self.header_row and not "".join(row.cells[width:]).strip():
                    cells = ["" if index is None or index >= len(row.cells) else row.cells[index] for index in indexes]
                    number = row.number + position * TABLE_ROWS
                    yield RawRow(number, number, number, cells + [""] * (width - len(cells)))
                elif position == 0:
                    yield row


def select_table(source: TableSource, recipe: Recipe) -> TableSource:
    """Return the table with the recipe's hidden parts, sheet, delimiter and header. Raises UnreadableFileError."""
    table = source.select_hidden(recipe.unhidden)
    if recipe.sheet:
        table = table.select_sheet(recipe.sheet)
    if recipe.delimiter:
        table = table.select_delimiter(recipe.delimiter)
    if recipe.header_row is not None:
        table = table.select_header(recipe.header_row)
    if recipe.header_height == 2:
        for upper, lower in pairwise(islice(table.iter_sheet_rows(), max(HEADER_CHOICES, recipe.header_row or 0))):
            header = join_headers(upper, lower)
            is_saved = recipe.header_row is None and RecipeBook([recipe]).find(header.columns)
            if is_saved or lower.number == recipe.header_row:
                return table.replace_header(header)
    return table


def find_saved_table(source: TableSource, recipes: RecipeBook) -> TableSource | None:
    """Return the table if the newest recipe that fits needs another delimiter, a second header row or hidden parts."""
    for recipe in reversed(list(recipes)):
        is_reshaped = recipe.delimiter or recipe.header_height == 2 or recipe.unhidden
        if is_reshaped and any(map(has_heading, recipe.fields)):
            with suppress(UnreadableFileError):  # The recipe is for another file.
                table = select_table(source, recipe)
                if recipes.find(table.columns) is recipe:
                    return table
        elif recipes.find(source.columns) is recipe:
            break
    return None


def stack_tables(table: TableSource, second_start: int) -> StackedTable:
    """Split a table before a column, and again wherever that heading or else that distance repeats."""
    headings = [re.sub(r" ?#\d+$", "", column) for column in table.columns]
    if not 0 < second_start < len(headings):
        raise UnreadableFileError("This correction does not fit the file. Check the table and try again.")
    starts = [index for index, heading in enumerate(headings) if heading and heading == headings[second_start]]
    first_start = next((index for index in range(second_start) if headings[index]), 0)
    if starts[:2] != [first_start, second_start]:
        starts = list(range(first_start, len(headings), second_start - first_start))
    if len(starts) > SHEET_ROWS // TABLE_ROWS:
        raise UnreadableFileError("This correction does not fit the file. Check the table and try again.")
    first = headings[first_start:second_start]
    tables: list[list[int | None]] = [list(range(second_start))]
    for start, end in pairwise([*starts[1:], len(headings)]):
        offsets = [*[None] * first_start, *_align_columns(first, headings[start:end])]
        tables.append([None if offset is None else start + offset for offset in offsets])
    return StackedTable(table.path, table.parsed_header, table, tables)


def _align_columns(first: list[str], other: list[str]) -> Iterator[int | None]:
    """Yield where the other table has each column of the first: under the same heading, or else in the same place."""
    for offset, heading in enumerate(first):
        if heading and other.count(heading) == 1:
            yield other.index(heading)
        elif offset < len(other) and (other[offset] in ("", heading) or other[offset] not in first):
            yield offset
        else:
            yield None
