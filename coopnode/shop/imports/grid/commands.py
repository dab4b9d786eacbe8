"""Turn the grid's forms into changes of a recipe."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import is_current_currency
from coopnode.shop.imports.grid import recipes
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.recipes import Recipe, Step
from coopnode.shop.imports.grid.shapes import stack_tables
from coopnode.shop.imports.grid.targets import CURRENCY, DECIMAL, UNIT, Findings, GridTarget
from coopnode.shop.imports.models import TABLE_ROWS
from coopnode.shop.imports.table_sources import AMOUNT

MAX_COLUMNS = 150
MAX_STEPS = 1_000
MAX_SKIPPED_ROWS = 100_000
MAX_REPLACED_CELLS = 8
"""Both apply to one step."""
DELIMITERS = {"comma": ",", "semicolon": ";", "tab": "\t", "bar": "|"}
"""By their names in the form."""
MAX_TEXT_CHARS = 200
_SAMPLE_ROWS = 1_000
_MERGE_STEPS: dict[str, type[recipes.MergeStep]] = {
    "join": recipes.JoinColumns,
    "fill_from": recipes.FillFromColumn,
    "add": recipes.AddColumns,
}


def change_shape(table: CorrectedTable, form: Mapping[str, str]) -> Recipe | None:
    """Return a recipe without fields and steps if the form changes the columns. Raises InvalidInputError."""
    recipe = table.recipe
    if form.get("sheet", recipe.sheet) != recipe.sheet:
        return Recipe(settings=recipe.settings, sheet=form["sheet"], unhidden=recipe.unhidden)
    if form.get("toggle_hidden") == "sheets":
        return Recipe(settings=recipe.settings, unhidden=_parse_unhidden(recipe, form))
    blank = replace(recipe, fields={}, steps=(), second_table=0, header_row=get_header_choice(table))
    if form.get("toggle_hidden") == "columns":
        return replace(blank, unhidden=_parse_unhidden(recipe, form))
    delimiter = DELIMITERS.get(form.get("delimiter", ""))
    if delimiter and delimiter != table.source.get_delimiter():
        return replace(blank, delimiter=delimiter)
    if "header_row" in form:
        above, _, row = form["header_row"].rpartition("+")
        chosen = replace(blank, header_row=parse_index(row), header_height=2 if above else 1)
        if chosen != blank:
            return chosen
    if (second_table := parse_index(form.get("second_table", str(recipe.second_table)))) != recipe.second_table:
        if second_table:
            stack_tables(table.source, second_table)  # Refuse it before it is saved.
        return replace(blank, second_table=second_table)
    return None


def get_header_choice(table: CorrectedTable) -> int:
    """Return the number of the header's last row, or 0 if the table has no headings."""
    return table.header_row if any(map(recipes.has_heading, table.columns)) else 0


def change_recipe(table: CorrectedTable, target: GridTarget, form: Mapping[str, str]) -> Recipe:
    """Return the table's recipe with the form's fields, settings and step. Raises InvalidInputError."""
    recipe = table.recipe
    for index, column in enumerate(table.columns):
        field = form.get(f"column-{index}")
        if field == "matrix" and target.matrix_fields:
            recipe = _assign_matrix(table, recipe, index, *target.matrix_fields)
        elif field is not None and field != table.recipe.fields.get(column, ""):
            _require(not field or field in target.fields)
            recipe = recipe.assign(column, field, target.repeatable_fields)
    if "widen" in form:
        recipe = _add_columns(table, recipe, target)
    steps = list(recipe.steps)
    if "remove" in form:
        _require((position := parse_index(form["remove"])) < len(steps))
        del steps[position]
    if (names := table.recipe.find_columns(*target.name_fields)) and set(names).isdisjoint(
        recipe.find_columns(*target.name_fields)
    ):
        # Other columns may be another table beside the first, whose rows nobody has chosen to skip.
        steps = [step for step in steps if not isinstance(step, recipes.SkipRows)]
    if "step" in form:
        steps += _parse_steps(table, target, form)
        if len(steps) > MAX_STEPS:
            raise InvalidInputError("This file has too many corrections. Remove some, or correct the file itself.")
    uses_format = recipe.uses_format and "own_fields" not in form
    return replace(
        recipe,
        settings=_parse_settings(recipe, form),
        steps=tuple(steps),
        uses_format=uses_format,
        unhidden=_parse_unhidden(recipe, form),
    )


def parse_index(text: str) -> int:
    """Parse the number of a row, column or step. Raises InvalidInputError."""
    _require(text.isdecimal() and len(text) < 15)
    return int(text)


def _add_columns(table: CorrectedTable, recipe: Recipe, target: GridTarget) -> Recipe:
    """Give columns to the cells beyond the header. They continue a text, if the target can have several."""
    columns = table.source.widen(min(table.measure_longest_row(), MAX_COLUMNS)).columns
    field = "text" if "text" in target.repeatable_fields else ""
    return replace(recipe, fields={**dict.fromkeys(columns, field), **recipe.fields}, uses_format=False)


def _assign_matrix(table: CorrectedTable, recipe: Recipe, start: int, single: str, repeated: str) -> Recipe:
    """Give the field `repeated` to a column, and to those after it that have numbers and no other field."""
    fields = {column: "" if field == single else field for column, field in recipe.fields.items()}
    rows = [row.cells for row in islice(table.iter_body(), _SAMPLE_ROWS)]
    for index, column in enumerate(table.columns[start:], start):
        if recipes.has_heading(table.columns[start]) and not recipes.has_heading(column):
            continue  # Nothing would name its variant.
        amounts = [cells[index] for cells in rows if index < len(cells) and AMOUNT.fullmatch(cells[index])]
        has_prices = bool(amounts) and "+" not in amounts[0]  # A plus marks a surcharge.
        if index == start or (has_prices and not fields.get(column)):
            fields[column] = repeated
    return replace(recipe, fields=fields, uses_format=False)


def _parse_settings(recipe: Recipe, form: Mapping[str, str]) -> dict[str, str]:
    posted = {name.removeprefix("setting-"): text for name, text in form.items() if name.startswith("setting-")}
    settings = {name: text[:MAX_TEXT_CHARS] for name, text in {**recipe.settings, **posted}.items() if text}
    _require(CURRENCY.name not in settings or is_current_currency(settings[CURRENCY.name]))
    _require(DECIMAL.name not in settings or settings[DECIMAL.name] in DECIMAL.options)
    _require(UNIT.name not in settings or settings[UNIT.name] in UNIT.options)
    return settings


def _parse_unhidden(recipe: Recipe, form: Mapping[str, str]) -> tuple[str, ...]:
    toggled = form.get("toggle_hidden")
    return tuple(part for part in recipes.HIDDEN_PARTS if (part in recipe.unhidden) != (part == toggled))


def _parse_column(table: CorrectedTable, form: Mapping[str, str]) -> str:
    _require((index := parse_index(form.get("column", ""))) < len(table.columns))
    return table.columns[index]


def _parse_steps(table: CorrectedTable, target: GridTarget, form: Mapping[str, str]) -> list[Step]:
    """Return the form's step, or one for each other column that it selects, so that each can be undone."""
    if form["step"] not in _MERGE_STEPS:
        return [_parse_step(table, target, form)]
    column = _parse_column(table, form)
    others = [other for index, other in enumerate(table.columns) if f"other-{index}" in form and other != column]
    if not others:
        raise InvalidInputError("Select at least one other column.")
    steps = (_MERGE_STEPS[form["step"]](column, other) for other in others)
    # Adding a column again would count it twice.
    return [step for step in steps if not (isinstance(step, recipes.AddColumns) and step in table.recipe.steps)]


def _parse_step(table: CorrectedTable, target: GridTarget, form: Mapping[str, str]) -> Step:
    def parse_rows() -> tuple[recipes.RowKey, ...]:
        numbers = set(islice(_iter_row_numbers(table, target, form), MAX_SKIPPED_ROWS))
        columns = table.recipe.find_columns(*target.name_fields)[:1]
        if columns and form.get("column"):  # Once the file has another value there, the step is out of date.
            columns.append(_parse_column(table, form))
        _require(bool(keys := table.identify_rows(numbers, columns)))
        return keys

    match form["step"]:
        case "edit":
            return recipes.EditCell(parse_rows()[0], _parse_column(table, form), form.get("text", ""))
        case "skip":
            return recipes.SkipRows(parse_rows())
        case "end":
            return _parse_end(table, target, parse_index(form.get("last_row", "")))
        case "continue":
            return recipes.ContinueTable(form.get("headings", ""))
        case "replace":
            old, new = (form.get(name, "")[:MAX_TEXT_CHARS] for name in ("old", "new"))
            return recipes.ReplaceText(_parse_column(table, form), old, new)
        case "cells":
            return recipes.ReplaceCells(_parse_column(table, form), _parse_replacements(form))
        case "fill":
            return recipes.FillDown(_parse_column(table, form))
        case "skip_repeats":
            return recipes.SkipRepeats()
        case name:
            _require(name == "keep")
            return recipes.KeepDuplicates()


def _parse_end(table: CorrectedTable, target: GridTarget, last_row: int) -> recipes.EndTable:
    following = next((row.number for row in table.stacked.iter_body() if row.number > last_row), None)
    if following is None or following // TABLE_ROWS != last_row // TABLE_ROWS:
        raise InvalidInputError("This is already the last row.")
    (key,) = table.identify_rows([following], table.recipe.find_columns(*target.name_fields)[:1])
    return recipes.EndTable(key)


def _iter_row_numbers(table: CorrectedTable, target: GridTarget, form: Mapping[str, str]) -> Iterator[int]:
    """Yield the rows that a form lists, or all that have its cause, which may be too many to list."""
    if cause := form.get("cause"):
        return _iter_group(table, target, cause)
    return map(parse_index, form.get("rows", "").split())


def _iter_group(table: CorrectedTable, target: GridTarget, cause: str) -> Iterator[int]:
    """Yield the rows with a cause, and their skipped copies, which would otherwise take their place."""
    members = set()
    skipped = set()
    for outcome in target.check(table, Findings()):
        if outcome.cause_key == cause:
            members.add(outcome.number)
            yield outcome.number
        elif outcome.status == "skipped":
            skipped.add(outcome.number)
    originals = set()
    for row in table.iter_body() if skipped else ():
        if row.number in members:
            originals.add(tuple(row.cells))
        elif row.number in skipped and tuple(row.cells) in originals:
            yield row.number


def _parse_replacements(form: Mapping[str, str]) -> dict[str, str]:
    """Return the new text of each cell for which one was entered."""
    texts = {}
    for index in range(MAX_REPLACED_CELLS):
        if new := form.get(f"new-{index}", "").strip():
            texts[form.get(f"old-{index}", "")[:MAX_TEXT_CHARS].casefold()] = new[:MAX_TEXT_CHARS]
    _require(bool(texts))
    return texts


def _require(is_valid: bool) -> None:
    if not is_valid:
        raise InvalidInputError("This correction does not fit the file. Check the table and try again.")
