"""Apply a recipe to a table, one row at a time."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from functools import lru_cache
from itertools import islice

from msgspec import structs

from coopnode.common.errors import ParseError
from coopnode.common.money import detect_decimal_separator, parse_number
from coopnode.shop.imports.encodings import CODE_PAGES
from coopnode.shop.imports.grid.recipes import (
    AddColumns,
    ColumnStep,
    EditCell,
    EndTable,
    FillDown,
    FillFromColumn,
    MergeStep,
    Recipe,
    ReplaceCells,
    ReplaceText,
    RowKey,
    SkipRows,
    Step,
)
from coopnode.shop.imports.grid.shapes import select_table, stack_tables
from coopnode.shop.imports.models import SHEET_ROWS, TABLE_ROWS, BadRow, ReadContext
from coopnode.shop.imports.table_sources import RawRow, TableSource, UnreadableFileError

MAX_CELL_CHARS = 131_072
"""As in a CSV file. Without a limit, each step could multiply the size of a cell."""
_Values = tuple[str, ...]
_Indexes = tuple[int, ...]


@dataclass(frozen=True)
class CorrectedTable(TableSource):
    """A table as its recipe leaves it. Any reader can use it in place of the `source`."""

    source: TableSource
    recipe: Recipe
    max_rows: int | None = None
    """Ends the table early, for a quick preview."""

    @property
    def stacked(self) -> TableSource:
        """The `source` with any tables beside the first moved below it. The steps apply to these rows."""
        return stack_tables(self.source, self.recipe.second_table) if self.recipe.second_table else self.source

    @property
    def decimal_separator(self) -> str | None:
        """The chosen decimal separator, or else the file type's."""
        return self.recipe.settings.get("decimal") or self.source.decimal_separator

    def report_surroundings(self, context: ReadContext) -> None:
        self.source.report_surroundings(context)

    def find_outer_notes(self) -> list[str]:
        return self.source.find_outer_notes()

    def iter_raw_rows(self) -> Iterator[RawRow | BadRow]:
        rows = islice(self.stacked.iter_raw_rows(), self.max_rows)
        return self._correct(rows) if self.recipe.steps else rows

    def drop_steps(self, *step_types: type[Step]) -> CorrectedTable:
        """Return the table as it would be without these kinds of steps."""
        steps = tuple(step for step in self.recipe.steps if not isinstance(step, step_types))
        return replace(self, recipe=structs.replace(self.recipe, steps=steps))

    def identify_rows(self, numbers: Collection[int], name_columns: Sequence[str]) -> tuple[RowKey, ...]:
        """Return keys for rows: their cells in `name_columns` if no other row has the same, or else all cells."""
        rows = list(islice((row for row in self._iter_source_rows() if row.number in numbers), len(numbers)))
        keys = {}
        for columns in filter(None, (name_columns, self.columns)):
            indexes = tuple(map(self.columns.index, columns))
            pending = {row.number: _pick(row.cells, indexes) for row in rows if row.number not in keys}
            matches: dict[_Values, dict[int, int]] = {values: {} for values in pending.values()}
            for row in self._iter_source_rows() if pending else ():
                if (values := _pick(row.cells, indexes)) in matches:
                    matches[values][row.number] = len(matches[values])
            for number, values in pending.items():
                alike = matches[values]
                if columns is self.columns or (len(alike) == 1 and values[0]):
                    cells = dict(zip(columns, values, strict=True))
                    keys[number] = RowKey(cells, alike[number], len(alike))
        return tuple(keys.values())

    def split_steps(self) -> tuple[list[Step], list[Step]]:
        """Return the steps that fit this file, and those whose rows have changed, gone or multiplied."""
        finder = _RowFinder(self.recipe.steps, self.source.columns)
        for row in self._iter_source_rows() if finder.has_keys else ():
            finder.find_steps(row.cells)
        fitting: list[Step] = []
        outdated: list[Step] = []
        for step in self.recipe.steps:
            if isinstance(step, SkipRows):
                if present := tuple(filter(finder.has_found, step.rows)):
                    fitting.append(SkipRows(present))
                if missing := tuple(key for key in step.rows if not finder.has_found(key)):
                    outdated.append(SkipRows(missing))
            elif isinstance(step, EditCell | EndTable) and not finder.has_found(step.row):
                outdated.append(step)
            else:
                fitting.append(step)
        return fitting, outdated

    def _iter_source_rows(self) -> Iterator[RawRow]:
        header_row = self.header_row
        return (row for row in self.stacked.iter_raw_rows() if isinstance(row, RawRow) and row.number > header_row)

    def _correct(self, rows: Iterable[RawRow | BadRow]) -> Iterator[RawRow | BadRow]:
        steps = self.recipe.steps
        header_row = self.header_row
        finder = _RowFinder(steps, self.source.columns)
        changes = [_compile(step, self.source.columns, self.decimal_separator) for step in steps]
        for_all_rows = [index for index, step in enumerate(steps) if isinstance(step, ColumnStep)]
        ends: dict[int, int] = {}  # by sheet, so that tables side by side end together
        for row in rows:
            if isinstance(row, RawRow) and row.number > header_row:
                for_this_row = finder.find_steps(row.cells)
                sheet = row.number // SHEET_ROWS
                if row.number % TABLE_ROWS >= ends.get(sheet, TABLE_ROWS):
                    continue
                if for_this_row and any(isinstance(steps[index], EndTable) for index in for_this_row):
                    ends[sheet] = row.number % TABLE_ROWS
                    continue
                for index in sorted(for_all_rows + for_this_row) if any(row.cells) else ():
                    changes[index](row.cells)
                if for_this_row and any(isinstance(steps[index], SkipRows) for index in for_this_row):
                    continue
            yield row


def apply_recipe(source: TableSource, recipe: Recipe) -> CorrectedTable:
    """Return the corrected table. Raises UnreadableFileError if the recipe's sheet or columns are missing."""
    table = select_table(source, recipe).widen(len(recipe.fields) or None)
    if missing := recipe.fields.keys() - table.names:
        raise UnreadableFileError(
            "The saved corrections need '{part}', which this file lacks. Upload it on the import page.",
            part=min(missing),
        )
    code_page = recipe.settings.get("code_page", "")
    if table.has_code_page and code_page in CODE_PAGES:
        table = table.select_code_page(code_page)
    return CorrectedTable(table.path, table.parsed_header, table, recipe)


class _RowFinder:
    """Finds the steps that name a row, at a cost that does not grow with their number. Use it for one pass."""

    def __init__(self, steps: Sequence[Step], columns: Sequence[str]) -> None:
        self._columns = columns
        self._steps: dict[_Indexes, dict[_Values, dict[int, list[int]]]] = defaultdict(dict)
        """Columns -> their values -> position among the rows with these -> steps."""
        self._seen: Counter[tuple[_Indexes, _Values]] = Counter()
        for index, step in enumerate(steps):
            if isinstance(step, EditCell | SkipRows | EndTable):
                for key in step.rows if isinstance(step, SkipRows) else [step.row]:
                    indexes, values = self._locate(key)
                    self._steps[indexes].setdefault(values, {}).setdefault(key.position, []).append(index)
        self.has_keys = bool(self._steps)

    def find_steps(self, cells: list[str]) -> list[int]:
        """Return the indexes of the steps for the next row."""
        matches = []
        for indexes, steps in self._steps.items():
            if (values := _pick(cells, indexes)) in steps:
                matches += steps[values].get(self._seen[indexes, values], [])
                self._seen[indexes, values] += 1
        return matches

    def has_found(self, key: RowKey) -> bool:
        """Return whether as many rows have matched as when the key was made."""
        return self._seen[self._locate(key)] == key.total

    def _locate(self, key: RowKey) -> tuple[_Indexes, _Values]:
        return tuple(map(self._columns.index, key.cells)), tuple(key.cells.values())


def _pick(cells: list[str], indexes: _Indexes) -> _Values:
    return tuple([cells[index].strip() if index < len(cells) else "" for index in indexes])


def _compile(step: Step, columns: Sequence[str], decimal: str | None) -> Callable[[list[str]], None]:
    """Return a function that changes the cells of one row after another in place."""
    if not isinstance(step, EditCell | ColumnStep):
        return lambda _: None
    index = columns.index(step.column)
    above = ""

    def change(cells: list[str]) -> None:
        nonlocal above
        if isinstance(step, EditCell):
            cells += [""] * (len(columns) - len(cells))
            if step.column == columns[-1]:  # The grid shows surplus values in the last cell.
                del cells[len(columns) :]
            cells[index] = step.text
        elif index >= len(cells):
            return
        elif isinstance(step, FillDown):
            above = cells[index] = cells[index].strip() or above
        elif isinstance(step, MergeStep):
            own, other = _pick(cells, (index, columns.index(step.other)))
            cells[index] = _merge_cells(step, own, other, decimal)[:MAX_CELL_CHARS]
        elif isinstance(step, ReplaceCells):
            cells[index] = step.texts.get(cells[index].strip().casefold(), cells[index])
        else:
            cells[index] = _replace_text(cells[index].strip(), step)[:MAX_CELL_CHARS]

    return change


def _merge_cells(step: MergeStep, own: str, other: str, decimal: str | None) -> str:
    if isinstance(step, FillFromColumn) or not (own and other):
        return own or other
    return _add_numbers((own, other), decimal) if isinstance(step, AddColumns) else f"{own}, {other}"


def _add_numbers(cells: _Values, decimal: str | None) -> str:
    """Return the sum. If a cell is no number or has two readings, return "a + b", which readers refuse."""
    unit = "%" if all(cell.endswith("%") for cell in cells) else ""
    total = Decimal()
    for cell in cells:
        try:
            number = parse_number(cell.removeprefix("-").removesuffix(unit).strip(), decimal=decimal)
        except ParseError:
            return " + ".join(cells)
        total += -number if cell.startswith("-") else number
    whole, _, fraction = f"{total.normalize():f}".partition(".")
    if len(fraction) == 3:  # It could be read as thousands.
        fraction += "0"
    separator = decimal or detect_decimal_separator(cells) or "."
    return f"{whole}{separator}{fraction}{unit}" if fraction else whole + unit


def _replace_text(cell: str, step: ReplaceText) -> str:
    if not step.old:
        return cell or step.new
    text = step.old.strip("*")
    if text in ("", step.old):
        return step.new.join(_compile_text(step.old).split(cell))
    if not (match := _compile_text(text).search(cell)):
        return cell
    before = "" if step.old.startswith("*") else cell[: match.start()]
    after = "" if step.old.endswith("*") else cell[match.end() :]
    return before + step.new + after


@lru_cache(maxsize=1_024)
def _compile_text(text: str) -> re.Pattern[str]:
    return re.compile(re.escape(text), re.IGNORECASE)
