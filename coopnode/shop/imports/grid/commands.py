"""Turn the grid's forms into changes of a recipe."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import is_current_currency
from coopnode.shop.imports.grid import recipes
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.recipes import Recipe, Step
from coopnode.shop.imports.grid.targets import CURRENCY, DECIMAL, GridTarget

MAX_STEPS = 1_000
MAX_SKIPPED_ROWS = 1_000
"""In one step."""
_MAX_TEXT_CHARS = 200


def change_recipe(table: CorrectedTable, target: GridTarget, form: Mapping[str, str]) -> Recipe:
    """Return the table's recipe with the form's fields, settings and step. Raises InvalidInputError."""
    recipe = table.recipe
    for index, column in enumerate(table.columns):
        field = form.get(f"column-{index}")
        if field is not None and field != table.recipe.fields.get(column, ""):
            _require(not field or field in target.fields)
            recipe = recipe.assign(column, field, target.repeatable_fields)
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
        if len(steps) >= MAX_STEPS:
            raise InvalidInputError("This file has too many corrections. Remove some, or correct the file itself.")
        steps.append(_parse_step(table, target, form))
    uses_format = recipe.uses_format and "own_fields" not in form
    return replace(recipe, settings=_parse_settings(recipe, form), steps=tuple(steps), uses_format=uses_format)


def parse_index(text: str) -> int:
    """Parse the number of a row, column or step. Raises InvalidInputError."""
    _require(text.isdecimal() and len(text) < 15)
    return int(text)


def _parse_settings(recipe: Recipe, form: Mapping[str, str]) -> dict[str, str]:
    posted = {name.removeprefix("setting-"): text for name, text in form.items() if name.startswith("setting-")}
    settings = {name: text[:_MAX_TEXT_CHARS] for name, text in {**recipe.settings, **posted}.items() if text}
    _require(CURRENCY.name not in settings or is_current_currency(settings[CURRENCY.name]))
    _require(DECIMAL.name not in settings or settings[DECIMAL.name] in DECIMAL.options)
    return settings


def _parse_step(table: CorrectedTable, target: GridTarget, form: Mapping[str, str]) -> Step:
    def parse_column(name: str = "column") -> str:
        _require((index := parse_index(form.get(name, ""))) < len(table.columns))
        return table.columns[index]

    def parse_rows() -> tuple[recipes.RowKey, ...]:
        numbers = set(map(parse_index, form.get("rows", "").split()[:MAX_SKIPPED_ROWS]))
        columns = table.recipe.find_columns(*target.name_fields)[:1]
        if columns and form.get("column"):  # Once the file has another value there, the step is out of date.
            columns.append(parse_column())
        _require(bool(keys := table.identify_rows(numbers, columns)))
        return keys

    match form["step"]:
        case "edit":
            return recipes.EditCell(parse_rows()[0], parse_column(), form.get("text", ""))
        case "skip":
            return recipes.SkipRows(parse_rows())
        case "replace":
            old, new = (form.get(name, "")[:_MAX_TEXT_CHARS] for name in ("old", "new"))
            return recipes.ReplaceText(parse_column(), old, new)
        case "fill":
            return recipes.FillDown(parse_column())
        case "join":
            return recipes.JoinColumns(parse_column(), parse_column("other"))
        case name:
            _require(name == "keep")
            return recipes.KeepDuplicates()


def _require(is_valid: bool) -> None:
    if not is_valid:
        raise InvalidInputError("This correction does not fit the file. Check the table and try again.")
