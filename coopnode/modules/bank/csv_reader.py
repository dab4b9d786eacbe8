"""Read a bank's CSV export outside the grid, by its saved or proposed recipe and the command line's options."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from itertools import islice

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.modules.bank.csv_columns import FIELD_LABELS
from coopnode.modules.bank.csv_rows import DATE_ORDER, NO_SIGNS, SIGNS, SOME_SIGNS, StatementRows, find_noted_currencies
from coopnode.modules.bank.csv_suggestions import propose_recipe
from coopnode.modules.bank.csv_table import MAX_SAMPLE_ROWS, open_table
from coopnode.modules.bank.models import BankStatement, join_texts
from coopnode.shop.imports.grid.corrections import CorrectedTable, apply_recipe
from coopnode.shop.imports.grid.recipes import Recipe, RecipeBook, SkipRows, has_heading
from coopnode.shop.imports.grid.targets import CURRENCY, DECIMAL


@dataclass(frozen=True, slots=True)
class CsvLayout:
    """What a person has said about a CSV file. Everything else is detected."""

    columns: Mapping[str, str] = field(default_factory=dict)
    """For fields in `FIELD_LABELS`: a header, a column number counted from 1, or "" if the file has no such column."""
    decimal: str = ""
    """The decimal separator."""
    date_order: str = ""
    """One of `DATE_ORDERS`."""
    currency: str = ""
    """For files that do not name their currency."""
    default_currency: str = ""
    """Assumed if neither the file nor the person names one, unless the file looks foreign."""
    country: str = ""
    """Decides the code page, and the formats that a file in its currency leaves open."""
    skipped_lines: Collection[int] = ()
    recipes: RecipeBook = field(default_factory=RecipeBook)
    """What they have said in the grid about earlier files."""


class CsvLayoutError(InvalidInputError):
    """A CSV file cannot be read as detected or specified. Has what is needed to ask for a `CsvLayout`."""

    def __init__(self, reason: ParseError, table: CorrectedTable) -> None:
        super().__init__(Message("Nothing was imported: {reason}.", reason=reason))
        rows = [row.cells for row in islice(table.iter_body(), MAX_SAMPLE_ROWS)]
        self.lacks_signs = reason.message.id in (NO_SIGNS.id, SOME_SIGNS.id)
        self.columns: list[tuple[str, str]] = []
        """Each column's heading with its first value, and its field."""
        for index, name in enumerate(table.header):
            value = next((cells[index] for cells in rows if any(cells[index : index + 1])), "")
            example = truncate_input(join_texts(f"{name}: {value}" if has_heading(name) else value))
            self.columns.append((example, table.recipe.fields.get(table.columns[index], "")))


def read_csv(text: str, layout: CsvLayout, legacy_data: bytes = b"") -> BankStatement:
    """Return a CSV file as one statement. Raises ParseError if it is not a table, and otherwise CsvLayoutError."""
    source = open_table(text, layout.recipes, legacy_data)
    # Tables without headings cannot be told apart, and here nobody sees how they are read.
    saved = layout.recipes.find(source.columns) if any(map(has_heading, source.columns)) else None
    table = apply_recipe(source, saved or propose_recipe(source.widen()).recipe)
    try:
        table = apply_recipe(source, _apply_layout(table, layout))
        return read_table(table, layout)
    except ParseError as error:
        raise CsvLayoutError(error, table) from error


def read_table(table: CorrectedTable, layout: CsvLayout) -> BankStatement:
    """Return the statement in a table, with the layout's defaults. Raises ParseError unless every row is settled."""
    rows = StatementRows(table, layout.default_currency, layout.country)
    for outcome in rows.read():
        if outcome.status == "refused":
            raise ParseError("in line {line}, {reason}", line=outcome.number, reason=outcome.cause)
    return rows.build_statement()


def _apply_layout(table: CorrectedTable, layout: CsvLayout) -> Recipe:
    recipe = table.recipe
    numbered = {str(number): column for number, column in enumerate(table.columns, 1)}
    replaced = set(layout.columns)
    if layout.columns.get("amount"):
        replaced |= {"credit", "debit"}
    elif layout.columns.get("credit"):
        replaced.add("amount")
    fields = {column: "" if name in replaced else name for column, name in recipe.fields.items()}
    for name, text in layout.columns.items():
        if name not in FIELD_LABELS:
            raise ParseError(
                "'{text}' is not one of {choices}", text=truncate_input(name), choices=", ".join(FIELD_LABELS)
            )
        if (column := numbered.get(text, text.casefold())) in fields:
            fields[column] = name
        elif text:
            raise ParseError("there is no column '{text}'", text=truncate_input(text))
    options = {DECIMAL.name: layout.decimal, DATE_ORDER.name: layout.date_order, CURRENCY.name: layout.currency}
    settings = {**recipe.settings, **{name: value for name, value in options.items() if value}}
    if layout.columns.get("amount"):
        settings.setdefault(SIGNS.name, "in")
    if len(find_noted_currencies(table)) == 1:
        settings.pop(CURRENCY.name, None)
    skipped = [SkipRows(table.identify_rows(layout.skipped_lines, ()))] if layout.skipped_lines else []
    return replace(recipe, fields=fields, settings=settings, steps=(*recipe.steps, *skipped))
