"""Notice further tables below a product table, whose columns may mean something else."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from itertools import pairwise, takewhile

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.money import find_currencies
from coopnode.shop.imports import models
from coopnode.shop.imports.column_mapping import PRICE_FIELDS
from coopnode.shop.imports.formats.native_csv import NO_VALUE
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.recipes import ContinueTable, EndTable, SkipRows
from coopnode.shop.imports.table_sources import RawRow, TableSource

_NUMBER = re.compile(r"\D{0,3}\d[\d.,'\s]{0,24}-?")
_PRICE_PER_UNIT = re.compile(r"\d\s?/\s?\d{0,4}\s?[^\W\d]")
_MAX_HEADING_CHARS = 40


class _Section(Struct, frozen=True):
    start: int
    headings: str = ""
    """What its first row has in the number columns, or "" if the table itself goes on."""
    is_repeat: bool = False
    """Its first row is a line of the table's own header."""


class OtherTables:
    """Finds the rows that look like another header: they have text where the rows above have numbers."""

    def __init__(self, table: TableSource, fields: Mapping[str, str]) -> None:
        self._table = table
        chosen = list(enumerate(map(fields.get, table.columns)))
        self._prices = [index for index, field in chosen if field in PRICE_FIELDS]
        self._amounts = self._prices or [index for index, field in chosen if field == "quantity"]

    def list_headers(self) -> list[int]:
        """Return the numbers of the rows where another table seems to begin."""
        return [section.start for section in self._sections if section.headings]

    def guard(self, rows: Iterable[models.RowResult], context: models.ReadContext) -> Iterator[models.RowResult]:
        """Refuse the rows of other tables. Without a recipe that could accept them, ask instead."""
        # A header yields no price, so a file whose rows all do needs no second pass, unless a step has removed it.
        may_have_header = isinstance(self._table, CorrectedTable) and bool(self._table.recipe.steps)
        last_refused = 0
        for row in rows:
            if not isinstance(row, models.ImportedListing) or (self._prices and "price_minor" not in row.listing):
                may_have_header = True
            if not may_have_header or type(row) is models.SkippedRow:
                yield row
                continue
            section = self._find_section(row.row)
            if not section.headings:
                is_heading = section.is_repeat and section.start == row.row
                yield models.SkippedRow(row.row, Message("a heading row"), row.line) if is_heading else row
                continue
            cause = Message(
                "another table seems to begin in {position} ({headings}); check it on the import page",
                position=models.describe_row_position(section.start, None),
                headings=section.headings,
            )
            if not isinstance(self._table, CorrectedTable):
                question = Message("{reason:sentence}", reason=cause)
                context.report_doubt("table", models.with_key(question, section.headings))
                yield row
            elif row.row != last_refused:  # A row of a price matrix has several results.
                last_refused = row.row
                yield models.OtherTableRow(row.row, cause, row.line, header_row=section.start)

    def _find_section(self, number: int) -> _Section:
        section = self._sections[bisect_right(self._sections, number, key=lambda section: section.start) - 1]
        is_same_sheet = section.start // models.TABLE_ROWS == number // models.TABLE_ROWS
        return section if is_same_sheet else _Section(0)

    @cached_property
    def _sections(self) -> list[_Section]:
        table = self._table
        accepted = set()
        if isinstance(table, CorrectedTable):
            accepted = {step.headings for step in table.recipe.steps if isinstance(step, ContinueTable)}
            table = table.drop_steps(SkipRows, EndTable)  # Skipping a header says nothing about the rows below it.
        sections = [_Section(0)]
        product = above = None
        for row in table.iter_body() if self._amounts else ():
            if any(_is_amount(_get_cell(row, index)) for index in self._amounts):
                product = row
            elif any(_get_cell(row, index) for index in self._amounts) and row.number in self._repeated_lines:
                sections.append(_Section(row.number, is_repeat=True))
            elif self._repeats_header(row):
                sections.append(_Section(row.number))
            elif product and above and (headings := self._read_headings(row, product, above)):
                sections.append(_Section(row.number, "" if headings in accepted else headings))
            above = row
        return sections

    @cached_property
    def _repeated_lines(self) -> set[int]:
        """The rows that repeat a header of two lines, even if only one of them was chosen as the header."""
        table = self._table.source if isinstance(self._table, CorrectedTable) else self._table
        rows = (row for row in table.iter_raw_rows() if isinstance(row, RawRow))
        headers = []
        numbers = set()
        for upper, lower in pairwise(rows):
            cells = upper.cells, lower.cells
            if table.header_row in (lower.number, upper.number + table.parsed_header.height - 1):
                headers.append(cells)
            elif cells in headers:
                numbers |= {upper.number, lower.number}
        return numbers

    def _repeats_header(self, row: RawRow) -> bool:
        columns = self._table.columns
        return all(_get_cell(row, index).casefold() == columns[index].partition(" #")[0] for index in self._amounts)

    def _read_headings(self, row: RawRow, product: RawRow, above: RawRow) -> str:
        """Return a row's texts in the columns where the last product has numbers, if they look like headings."""
        numeric = (index for index, cell in enumerate(product.cells) if _NUMBER.fullmatch(cell.strip()))
        cells = {index: _get_cell(row, index) for index in sorted({*self._amounts, *numeric})}
        texts = {index: cell for index, cell in cells.items() if _is_text(cell)}
        headings = dict.fromkeys(text[:_MAX_HEADING_CHARS] for text in texts.values())
        price_texts = {texts[index].casefold() for index in self._amounts if index in texts}
        # One text may be a price "on request". It takes a second one, or a gap or a title above.
        is_set_off = above.number < row.number - 1 or _count_cells(above) == 1
        is_worded = _count_cells(row) > 1 and not any(map(_is_amount, cells.values()))
        if len(price_texts) > 1 or (is_worded and (len(headings) > 1 or (price_texts and is_set_off))):
            return " · ".join(headings)
        return ""


def ask_about_rest(table: CorrectedTable, *, is_complete: bool) -> Iterator[Message]:
    """Ask before one table of a file withdraws or overwrites the products of the others."""
    columns = table.recipe.find_columns("sku", "title")
    outside = list(takewhile(lambda row: row.number < table.header_row, table.source.iter_sheet_rows()))
    if any(isinstance(step, EndTable) for step in table.recipe.steps):
        inside = {row.number for row in table.iter_body()}
        outside += (row for row in table.drop_steps(EndTable).iter_body() if row.number not in inside)
    products = list(filter(_may_be_product, outside))
    if not (products and columns):
        return
    if is_complete:
        yield Message("Only a part of the file is read. Products in its other rows would be withdrawn.")
    index = table.columns.index(columns[0])
    names = {_get_cell(row, index).casefold() for row in products} - {""}
    for row in table.iter_body():
        if (name := _get_cell(row, index)).casefold() in names and _may_be_product(row):
            yield Message(
                "'{name}' is also in another table of this file. Rename it, or one may overwrite the other.",
                name=name[:60],
            )
            return


def _get_cell(row: RawRow, index: int) -> str:
    return " ".join(row.cells[index].split()) if index < len(row.cells) else ""


def _count_cells(row: RawRow) -> int:
    return sum(1 for cell in row.cells if cell.strip())


def _may_be_product(row: RawRow) -> bool:
    return _count_cells(row) > 1 and any(map(_is_amount, row.cells))


def _is_amount(cell: str) -> bool:
    if _NUMBER.fullmatch(cell) or _PRICE_PER_UNIT.search(cell):
        return True
    return bool(_NUMBER.match(cell) and find_currencies(cell))


def _is_text(cell: str) -> bool:
    return any(map(str.isalnum, cell)) and not _is_amount(cell) and not re.fullmatch(NO_VALUE, cell)
