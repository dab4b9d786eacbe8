"""Recipes: what a person has decided about a table, in a form that applies to the next file with the same columns."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.data_dir import write_durably
from coopnode.common.i18n import Message

MAX_SAVED_RECIPES = 200
PRODUCTS = "products"
HIDDEN_PARTS = {
    "rows": Message("Hidden rows"),
    "columns": Message("Hidden columns"),
    "sheets": Message("Hidden sheets"),
}
_DETAILS = ""
"""The key of a saved entry that holds everything but the fields.

No column has this name, so version 0.3 keeps such an entry, but never applies its fields without the rest.
"""


class RowKey(Struct, frozen=True):
    """Finds a row by what the file says in it, because its number changes from one file to the next."""

    cells: dict[str, str]
    position: int = 0
    """Which of the `total` rows with these cells is meant."""
    total: int = 1

    def __str__(self) -> str:
        return " · ".join(filter(None, self.cells.values()))[:60]


class EditCell(Struct, frozen=True, tag="edit"):
    """Overwrite one cell."""

    row: RowKey
    column: str
    text: str


class SkipRows(Struct, frozen=True, tag="skip"):
    """Leave rows out."""

    rows: tuple[RowKey, ...]


class EndTable(Struct, frozen=True, tag="end"):
    """Leave out a row and the rest of its sheet. Naming the row after the table lets the table grow."""

    row: RowKey


class ContinueTable(Struct, frozen=True, tag="continue"):
    """Read on below the rows with these texts, although they look like the header of another table."""

    headings: str


class ReplaceText(Struct, frozen=True, tag="replace"):
    """Replace text, ignoring case. A `*` at either end of `old` stands for the rest of the cell, and "" for no text."""

    column: str
    old: str
    new: str


class ReplaceCells(Struct, frozen=True, tag="cells"):
    """Replace whole cells of a column, so that a text for "5K" leaves "1.5K" alone."""

    column: str
    texts: dict[str, str]
    """Case-folded cell -> new text."""


class FillDown(Struct, frozen=True, tag="fill"):
    """Fill a column's empty cells from the row above."""

    column: str


class JoinColumns(Struct, frozen=True, tag="join"):
    """Append the cells of `other` to those of `column`."""

    column: str
    other: str


class FillFromColumn(Struct, frozen=True, tag="fill_from"):
    """Fill the empty cells of `column` from `other`, where some sections of a sheet have their values."""

    column: str
    other: str


class AddColumns(Struct, frozen=True, tag="add"):
    """Add the numbers in `other` to those in `column`, such as the stock of a second warehouse."""

    column: str
    other: str


class KeepDuplicates(Struct, frozen=True, tag="keep"):
    """Accept rows that the target would refuse as repeating or conflicting with an earlier one."""


class SkipRepeats(Struct, frozen=True, tag="skip_repeats"):
    """Skip all rows that say the same as an earlier one, even if other duplicates are kept."""


MergeStep = AddColumns | FillFromColumn | JoinColumns
ColumnStep = ReplaceText | ReplaceCells | FillDown | MergeStep
Step = EditCell | SkipRows | EndTable | ContinueTable | ColumnStep | KeepDuplicates | SkipRepeats


class Recipe(Struct, frozen=True, omit_defaults=True):
    """How to read a table. Columns are named by their lowercase heading, or as "#3" if they have none."""

    fields: Mapping[str, str] = {}
    """The target's field for each column, or "" if it is not read."""
    settings: Mapping[str, str] = {}
    """The target's settings that a person has chosen, such as the currency."""
    steps: tuple[Step, ...] = ()
    sheet: str = ""
    header_row: int | None = None
    """None to detect it, and 0 if there is none."""
    uses_format: bool = False
    """The table is in a known format, whose reader takes the place of `fields`."""
    target: str = PRODUCTS
    header_height: int = 1
    """2 if the row above `header_row` belongs to the header."""
    delimiter: str = ""
    second_table: int = 0
    """The index of the column where another table begins beside the first, or 0."""
    unhidden: tuple[str, ...] = ()
    """The `HIDDEN_PARTS` of a workbook that are read."""
    shared_skus: Mapping[str, str] = {}
    """SKU -> the listing field that tells its products apart. Saved, so that the last of them keeps its suffix."""

    @property
    def has_corrections(self) -> bool:
        """Whether it does more than name the columns."""
        return bool(self.settings or self.steps or self.sheet or self.second_table or self.unhidden)

    def find_columns(self, *fields: str) -> list[str]:
        """Return the columns that hold these fields, in the order of the fields."""
        return [column for field in fields for column, chosen in self.fields.items() if chosen == field]

    def assign(self, column: str, field: str, repeatable: Collection[str]) -> Recipe:
        """Return the recipe with `field` in `column`, and in no other unless it is `repeatable`."""
        previous = [] if field in repeatable else self.find_columns(field)
        return replace(self, fields={**self.fields, **dict.fromkeys(previous, ""), column: field}, uses_format=False)


class RecipeBook:
    """The saved recipes of one target, by the header that they are for."""

    def __init__(self, recipes: Iterable[Recipe] = (), override: Recipe | None = None) -> None:
        """`override` applies to every table that has at least its columns."""
        self._recipes = {_identify_header(recipe.fields): recipe for recipe in recipes}
        self._override = override

    @classmethod
    def load(cls, path: Path, target: str, override: Recipe | None = None) -> RecipeBook:
        """Read what `save_recipe` has written."""
        return cls((recipe for recipe in _read_recipes(path) if recipe.target == target), override)

    def __iter__(self) -> Iterator[Recipe]:
        return iter(self._recipes.values())

    def find(self, columns: Collection[str]) -> Recipe | None:
        """Return the recipe for a table with these columns."""
        if self._override and self._override.fields.keys() <= set(columns):
            return self._override
        return self._recipes.get(_identify_header(columns))

    def find_outdated(self, columns: frozenset[str]) -> frozenset[str]:
        """Return the columns by which a table narrowly misses a recipe with corrections."""
        for header, recipe in self._recipes.items():
            if recipe.has_corrections and len(header & columns) >= len(header ^ columns):
                return header ^ columns
        return frozenset()


def save_recipe(path: Path, recipe: Recipe) -> None:
    """Save a recipe in place of the one for the same header. Beyond `MAX_SAVED_RECIPES`, the oldest is dropped."""
    key = recipe.target, _identify_header(recipe.fields)
    others = [other for other in _read_recipes(path) if (other.target, _identify_header(other.fields)) != key]
    entries = list(map(_encode_entry, [*others, recipe][-MAX_SAVED_RECIPES:]))
    write_durably(path, json.dumps(entries, ensure_ascii=False, indent=1).encode())


def has_heading(column: str) -> bool:
    """Return whether a column is named by the file rather than by its position."""
    return not re.fullmatch(r"#\d+", column)


def describe_step(step: Step) -> Message:
    """Return a step in words."""
    match step:
        case EditCell(row, column, text):
            return Message("Set '{column}' to '{text}' in: {row}", column=column, text=text[:60], row=row)
        case SkipRows(rows):
            return Message("Skip rows ({count:,}), such as: {row}", count=len(rows), row=rows[0])
        case EndTable(row):
            return Message("End the table above: {row}", row=row)
        case ContinueTable(headings):
            return Message("Continue the table below: {row}", row=headings[:60])
        case ReplaceText(column, old, new):
            return Message("Replace '{old}' with '{new}' in '{column}'", old=old, new=new, column=column)
        case ReplaceCells(column, texts):
            return describe_step(ReplaceText(column, " · ".join(texts), " · ".join(texts.values())))
        case FillDown(column):
            return Message("Fill down '{column}'", column=column)
        case FillFromColumn(column, other):
            return Message("Fill '{column}' from '{other}'", column=column, other=other)
        case JoinColumns(column, other):
            return Message("Join '{column}' and '{other}'", column=column, other=other)
        case AddColumns(column, other):
            return Message("Add up '{column}' and '{other}'", column=column, other=other)
        case KeepDuplicates():
            return Message("Keep both")
        case SkipRepeats():
            return Message("Skip repeated rows")


def _identify_header(columns: Collection[str]) -> frozenset[str]:
    """Leave out the last columns if they have no heading: they appear only in files that have values there."""
    header = set(columns)
    while (last := f"#{len(header)}") in header:
        header.remove(last)
    return frozenset(header or columns)


def _encode_entry(recipe: Recipe) -> Mapping[str, str]:
    details = replace(recipe, fields={}, header_row=None)  # The next file's header is found by its names.
    return recipe.fields if details == Recipe() else {**recipe.fields, _DETAILS: msgspec.json.encode(details).decode()}


def _read_recipes(path: Path) -> list[Recipe]:
    try:
        entries = msgspec.json.decode(path.read_bytes(), type=list[dict[str, str]])
        return [replace(msgspec.json.decode(entry.pop(_DETAILS, "{}"), type=Recipe), fields=entry) for entry in entries]
    except (OSError, ValueError, msgspec.DecodeError):
        return []  # missing or corrupt: the seller is asked again
