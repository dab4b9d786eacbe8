"""Bank statements as a target of the import grid."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.common.i18n import Message
from coopnode.modules.bank import csv_suggestions
from coopnode.modules.bank.csv_columns import FIELD_LABELS
from coopnode.modules.bank.csv_locale import get_country
from coopnode.modules.bank.csv_reader import CsvLayout, read_table
from coopnode.modules.bank.csv_rows import StatementRows
from coopnode.modules.bank.models import BankStatement, describe_balances
from coopnode.modules.bank.reader import find_table, read_statements
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.editor import Draft
from coopnode.shop.imports.grid.recipes import ColumnStep, Recipe, RecipeBook, save_recipe
from coopnode.shop.imports.grid.targets import Findings, Proposal, RowOutcome
from coopnode.shop.imports.table_sources import TableSource


class StatementTarget:
    """See `GridTarget`."""

    name = csv_suggestions.TARGET_NAME
    fields: Mapping[str, Message] = FIELD_LABELS
    repeatable_fields: Collection[str] = ("", "text")
    matrix_fields: Sequence[str] = ()
    name_fields: Sequence[str] = ()
    result_label = Message("Transactions")

    def __init__(self, saved_recipes: Path, currency: str, time_zone: str) -> None:
        self._saved_recipes = saved_recipes
        self._currency = currency
        self._time_zone = time_zone

    @property
    def _layout(self) -> CsvLayout:
        return CsvLayout(default_currency=self._currency, country=get_country(self._time_zone))

    def open(self, path: Path, recipes: RecipeBook) -> TableSource | None:
        """Return the table of a CSV file, and None for the standard formats. Raises InvalidInputError."""
        return find_table(path.read_bytes(), dataclasses.replace(self._layout, recipes=recipes))

    def propose(self, table: TableSource) -> Proposal:
        """Propose fields."""
        return csv_suggestions.propose_recipe(table)

    def check(self, table: CorrectedTable, findings: Findings) -> Iterator[RowOutcome]:
        """Yield each row's transaction, and ask if they do not add up to the running balance."""
        try:
            rows = StatementRows(table, self._layout.default_currency, self._layout.country)
            findings.settings = rows.settings
            yield from rows.read()
        except ParseError as error:
            raise InvalidInputError("{reason:sentence}", reason=error) from error
        if table.max_rows is None:
            statement = rows.build_statement()
            (findings.questions if statement.difference_minor else findings.notes).append(describe_balances(statement))

    def read(self, draft: Draft) -> list[BankStatement]:
        """Return the statements in a draft. Raises InvalidInputError."""
        if draft.table is None:
            recipes = RecipeBook.load(self._saved_recipes, self.name)
            return read_statements(draft.file.read_bytes(), dataclasses.replace(self._layout, recipes=recipes))
        try:
            return [read_table(draft.table, self._layout)]
        except ParseError as error:
            raise InvalidInputError("Nothing was imported: {reason}.", reason=error) from error

    def remember(self, recipe: Recipe) -> None:
        """Save a recipe without its steps for single rows, which name payers and fit no later statement."""
        steps = tuple(step for step in recipe.steps if isinstance(step, ColumnStep))
        save_recipe(self._saved_recipes, replace(recipe, steps=steps))
