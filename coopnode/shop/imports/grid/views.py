"""What the grid shows: a few rows for each cause of trouble, and then one page of the file."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import islice

from coopnode.common.errors import TranslatableError
from coopnode.common.i18n import Message
from coopnode.shop.imports.grid.commands import (
    DELIMITERS,
    MAX_COLUMNS,
    MAX_REPLACED_CELLS,
    MAX_SKIPPED_ROWS,
    MAX_TEXT_CHARS,
    get_header_choice,
)
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.editor import Draft, GridEditor, propose_fields
from coopnode.shop.imports.grid.recipes import HIDDEN_PARTS, MergeStep, describe_step
from coopnode.shop.imports.grid.shapes import HEADER_CHOICES, StackedTable
from coopnode.shop.imports.grid.targets import CODE_PAGE, Findings, GridTarget, RowOutcome, RowStatus
from coopnode.shop.imports.models import TABLE_ROWS
from coopnode.shop.imports.table_sources import RawRow

QUICK_ROWS = 1_000
"""So many rows are checked before a correction is shown. The page then asks for the rest."""
PAGE_ROWS = 20
_MAX_CAUSES = 12
_ROWS_PER_CAUSE = 5


@dataclass
class GridRow:
    """A row's corrected cells, and what they become. A row with several prices has several outcomes."""

    number: int
    cells: list[str]
    outcomes: list[RowOutcome]
    is_too_long: bool = False
    """It has values beyond the header, which are shown in its last cell."""

    @property
    def label(self) -> int:
        """The row's number in its sheet."""
        return self.number % TABLE_ROWS


@dataclass
class CauseGroup:
    """The rows that are refused or doubtful for the same reason."""

    example: RowOutcome
    column: int | None
    count: int = 0
    numbers: list[int] = field(default_factory=list)
    rows: list[GridRow] = field(default_factory=list)
    values: list[str] = field(default_factory=list)
    """The distinct refused or ambiguous cells, if they are few enough to replace one by one."""

    @property
    def faulty_cell(self) -> str:
        """The first row's cell in `column`."""
        return "" if self.column is None else self.rows[0].cells[self.column][:200]


@dataclass
class GridView:
    """The values of `macros/grid.html`."""

    target: GridTarget
    table: CorrectedTable
    page: int
    findings: Findings = field(default_factory=Findings)
    problem: Message | None = None
    """What must be chosen before any row can be read."""
    counts: Counter[RowStatus] = field(default_factory=Counter)
    groups: list[CauseGroup] = field(default_factory=list)
    rows: list[GridRow] = field(default_factory=list)
    has_next_page: bool = False
    doubts: dict[str, str] = field(default_factory=dict)
    """Those of the proposal that no choice has settled."""
    first_rows: dict[int, str] = field(default_factory=dict)
    """The text of the rows that can be the header, by number."""
    header: tuple[str, ...] = ()
    """The headings of the columns that are shown."""
    delimiters = DELIMITERS
    hidden_parts = HIDDEN_PARTS

    @property
    def header_row(self) -> int:
        """The selected one of `first_rows`, or 0."""
        return get_header_choice(self.table)

    @property
    def preamble(self) -> list[str]:
        """The text of the rows above the table."""
        last = self.table.header_row - self.table.parsed_header.height if self.header_row else self.table.header_row
        return [text for number, text in self.first_rows.items() if number <= last]

    @property
    def steps(self) -> list[Message]:
        """The corrections so far."""
        return list(map(describe_step, self.table.recipe.steps))

    def can_widen(self, group: CauseGroup) -> bool:
        """Return whether a group's rows may need more columns. A few long rows rather have their values shifted."""
        if self.findings.format_name or self.table.recipe.second_table or not group.rows[0].is_too_long:
            return False
        return 2 * group.count > self.counts.total() or self.table.recipe.fields.get(self.table.columns[-1]) == "text"

    def list_joined(self, index: int) -> list[int]:
        """Return a column and those that were merged into it."""
        columns = self.table.columns
        joins = (step for step in self.table.recipe.steps if isinstance(step, MergeStep))
        return [index, *(columns.index(step.other) for step in joins if step.column == columns[index])]


def build_view(
    editor: GridEditor, target: GridTarget, draft: Draft | None, page: str = "", *, is_quick: bool = False
) -> GridView | None:
    """Check a draft's rows and return its grid, or None if it is no table.

    This needs no lock. If the draft changes meanwhile, the check is abandoned and the result is None.
    """
    with suppress(FileNotFoundError):
        return _build_view(editor, target, draft, page, is_quick=is_quick) if draft else None
    return None


def _build_view(editor: GridEditor, target: GridTarget, draft: Draft, page: str, *, is_quick: bool) -> GridView | None:
    if (table := draft.table) is None:
        return None
    view = GridView(target, table, int(page) if re.fullmatch("[1-9][0-9]{0,5}", page) else 1)
    view.header = _list_headings(table)[:MAX_COLUMNS]
    end = view.page * PAGE_ROWS
    outcomes: dict[int, list[RowOutcome]] = defaultdict(list)
    groups: dict[str, CauseGroup] = {}
    on_page: list[int] = []
    try:
        if is_quick and any(islice(table.stacked.iter_raw_rows(), end + QUICK_ROWS, None)):
            view.table = replace(table, max_rows=end + QUICK_ROWS)
        on_page = [row.number for row in islice(table.iter_body(), end - PAGE_ROWS, end + 1)]
        if not on_page and view.page > 1:  # Another header or last row has shortened the table.
            return _build_view(editor, target, draft, "1", is_quick=is_quick)
        view.has_next_page = len(on_page) > PAGE_ROWS
        _describe_header(view, draft)
        for outcome in target.check(view.table, view.findings):
            view.counts[outcome.status] += 1
            if _add_to_group(groups, outcome, table) or outcome.number in on_page:
                outcomes[outcome.number].append(outcome)
            if editor.version != draft.version:
                return None
        _offer_headers(view, view.findings.other_headers[:HEADER_CHOICES])
    except TranslatableError as error:
        view.problem = error.message
    if table.source.has_code_page:
        view.findings.settings.append(CODE_PAGE)
    view.groups = sorted(groups.values(), key=lambda group: (group.example.status != "refused", -group.count))
    rows = _load_rows(view, {*outcomes, *on_page}, outcomes)
    for group in view.groups:
        group.rows = [rows.pop(number) for number in group.numbers[:_ROWS_PER_CAUSE] if number in rows]
        group.values = _list_faulty_values(view.table, group)
    view.groups = [group for group in view.groups if group.rows]
    view.rows = [rows[number] for number in on_page[:PAGE_ROWS] if number in rows]
    return view


def _list_headings(table: CorrectedTable) -> tuple[str, ...]:
    """Return the headings in the chosen code page. A column of stacked tables shows the heading of each."""
    header = table.header
    if CODE_PAGE.name in table.recipe.settings and table.parsed_header.height == 1 and get_header_choice(table):
        header = table.source.select_header(table.header_row).widen(len(header)).header[: len(header)]
    if not isinstance(stacked := table.stacked, StackedTable):
        return header
    names = [re.sub(r" #\d+$", "", name) for name in header]
    return tuple(
        " / ".join(dict.fromkeys(names[index] for index in indexes if index is not None))
        for indexes in zip(*stacked.tables, strict=True)
    )


def _offer_headers(view: GridView, numbers: Iterable[int]) -> None:
    offered = {number for number in numbers if number < TABLE_ROWS}
    for row in islice(view.table.source.iter_sheet_rows(), max(offered, default=0)):
        if row.number in offered and (text := " · ".join(filter(str.strip, row.cells[:MAX_COLUMNS]))):
            view.first_rows[row.number] = text[:300]


def _describe_header(view: GridView, draft: Draft) -> None:
    table = view.table
    first_rows = (row.number for row in islice(table.source.iter_sheet_rows(), HEADER_CHOICES))
    _offer_headers(view, [*first_rows, table.header_row - 1, table.header_row])
    if not draft.is_familiar:
        proposal = propose_fields(view.target, table)
        for column, name in proposal.doubts.items():
            is_unchanged = table.recipe.fields.get(column) == proposal.recipe.fields[column]
            if is_unchanged and table.recipe.find_columns(name) == proposal.recipe.find_columns(name):
                view.doubts[column] = name


def _add_to_group(groups: dict[str, CauseGroup], outcome: RowOutcome, table: CorrectedTable) -> bool:
    """Count a row under its cause, if it needs attention, and return whether it is shown there."""
    if not (key := outcome.cause_key):
        return False
    if key not in groups:
        if len(groups) == _MAX_CAUSES:
            return False
        columns = table.columns[: table.recipe.second_table or None][:MAX_COLUMNS]
        groups[key] = CauseGroup(outcome, columns.index(outcome.column) if outcome.column in columns else None)
    group = groups[key]
    group.count += 1
    if group.count <= MAX_SKIPPED_ROWS:
        group.numbers.append(outcome.number)
    return group.count <= _ROWS_PER_CAUSE


def _list_faulty_values(table: CorrectedTable, group: CauseGroup) -> list[str]:
    is_invalid = group.example.status == "refused" and not group.example.is_duplicate
    if group.column is None or not (is_invalid or group.example.is_ambiguous):
        return []
    numbers = set(group.numbers)
    values: dict[str, str] = {}
    for row in islice((row for row in table.iter_body() if row.number in numbers), len(numbers)):
        cell = _fit_cells(row, len(table.columns))[group.column]
        values.setdefault(cell.casefold(), cell)
        if len(values) > MAX_REPLACED_CELLS:
            return []
    # A form would change a line break.
    return [cell for cell in values.values() if len(cell) <= MAX_TEXT_CHARS and len(cell.splitlines()) == 1]


def _load_rows(view: GridView, numbers: Iterable[int], outcomes: dict[int, list[RowOutcome]]) -> dict[int, GridRow]:
    rows = {number: GridRow(number, [""] * len(view.header), outcomes[number]) for number in numbers}
    for row in islice((row for row in view.table.iter_body() if row.number in rows), len(rows)):
        rows[row.number].cells = _fit_cells(row, len(view.table.columns))[: len(view.header)]
        rows[row.number].is_too_long = any(map(str.strip, row.cells[len(view.table.columns) :]))
    return rows


def _fit_cells(row: RawRow, width: int) -> list[str]:
    cells = [cell.strip() for cell in row.cells] + [""] * (width - len(row.cells))
    return [*cells[: width - 1], " | ".join(filter(None, cells[width - 1 :]))]
