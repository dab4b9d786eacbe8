"""Propose the fields of a bank's CSV export from its headings and simple tests of its values."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from itertools import islice, pairwise, permutations

from coopnode.modules.bank.csv_columns import (
    find_currency,
    is_money,
    match_headings,
    names_fee,
    parse_hundredths,
    parse_sign,
    split_amount,
)
from coopnode.modules.bank.csv_table import MAX_SAMPLE_ROWS, is_date, is_entry
from coopnode.shop.imports.grid.recipes import Recipe
from coopnode.shop.imports.grid.targets import Proposal
from coopnode.shop.imports.table_sources import TableSource

TARGET_NAME = "bank"
_MONEY_FIELDS = ("amount", "credit", "debit", "balance")
_MAX_COMPARED_COLUMNS = 8


def propose_recipe(table: TableSource) -> Proposal:
    """Return the fields to start with. Where several columns could be the amount, they are marked and none is taken."""
    columns = _Columns(table)
    columns.assign_date()
    columns.assign_amounts()
    columns.assign_marks()
    columns.assign_texts()
    recipe = Recipe(dict(zip(table.columns, columns.fields, strict=True)), target=TARGET_NAME)
    return Proposal(recipe, {table.columns[index]: field for index, field in columns.doubts.items()})


class _Columns:
    def __init__(self, table: TableSource) -> None:
        rows = [row.cells for row in islice(table.iter_body(), MAX_SAMPLE_ROWS)]
        rows = list(filter(is_entry, rows)) or rows
        self._header = table.header
        self._named = match_headings(table.header)
        self._cells = [["".join(cells[index : index + 1]) for cells in rows] for index in range(len(table.header))]
        self.fields = [""] * len(table.header)
        self.doubts: dict[int, str] = {}

    def assign_date(self) -> None:
        dates = self._find(lambda cells: 2 * sum(map(is_date, cells)) > len(cells))
        # A date that never changes, beside one that does, is when the file was made.
        dates.sort(key=lambda index: len({cell[:10] for cell in self._cells[index]}) == 1)
        self._assign("date", self._named.get("date", dates)[:1])
        if "date" not in self._named and len({tuple(self._cells[index]) for index in dates}) > 1:
            self.doubts[dates[0]] = "date"

    def assign_amounts(self) -> None:
        numbers = self._find(lambda cells: None not in map(parse_hundredths, cells))
        fees = [index for index in numbers if names_fee(self._header[index])]
        candidates = {field: self._named.get(field, []) for field in _MONEY_FIELDS}
        has_amount = any(any(self._cells[index]) for index in self._named.get("amount", ()))
        is_split = not candidates["amount"] or (candidates["credit"] and candidates["debit"] and not has_amount)
        for field in ("credit", "debit", "balance") if is_split else ("amount", "balance"):
            self._assign(field, candidates[field])
        money = [index for index in numbers if index not in fees and any(map(is_money, self._cells[index]))]
        self._assign_by_balance(money[:_MAX_COMPARED_COLUMNS])
        if {"amount", "credit", "debit"}.isdisjoint([*self.fields, *self.doubts.values()]):
            self._assign("amount", money)
        for index in fees:
            if any(map(parse_hundredths, self._cells[index])):
                self.doubts[index] = "fee"

    def assign_marks(self) -> None:
        currencies = self._find(lambda cells: all(len(cell) <= 3 and find_currency(cell) for cell in cells))
        self._assign("currency", self._named.get("currency", currencies))
        if "credit" in self.fields:
            return
        amounts = self._cells[self.fields.index("amount")] if "amount" in self.fields else []
        signs = [split_amount(cell)[0] for cell in amounts]
        marks = self._find(lambda cells: all(map(parse_sign, cells)) and set(cells) != {"K"})  # "K" may mean "card"
        if -1 in signs or set(signs) == {1}:
            # A mark adds nothing, unless it contradicts the signs, as on a card statement.
            signs = [sign or 1 for sign in signs]
            marks = [index for index in marks if [-parse_sign(cell) for cell in self._cells[index]] == signs]
        varying = [index for index in marks if len(set(self._cells[index])) > 1]
        self._assign("direction", self._named.get("direction") or varying or marks)

    def assign_texts(self) -> None:
        # "Counterparty" may be empty or hold account numbers, beside another column with the names.
        names = self._named.get("name", [])
        worded = [index for index in names if any(map(_is_name, self._cells[index]))]
        self._assign("name", (worded or names)[:1])
        for field in ("iban", "status", "id"):
            self._assign(field, self._named.get(field, [])[:1])
        # Beside a named text, only a column that may have an invoice number matters.
        pattern = re.compile(r"\w[- ]\d{3}" if "text" in self._named else r"[^\W\d]|\d-\d")
        texts = self._find(
            lambda cells: any(
                pattern.search(cell) and not (is_date(cell) or find_currency(cell) or parse_hundredths(cell))
                for cell in cells
            )
        )
        for index in (*self._named.get("text", ()), *texts):
            if not self.fields[index] and index not in self.doubts:
                self.fields[index] = "text"

    def _assign_by_balance(self, money: list[int]) -> None:
        """Take the only columns that agree with the headings and add up as a running balance."""
        numbers = {index: [parse_hundredths(cell) or 0 for cell in self._cells[index]] for index in money}
        readings = [
            {amount: "amount", balance: "balance"}
            for amount, balance in permutations(money, 2)
            if _adds_up(numbers[amount], numbers[balance])
        ]
        for credit, debit, balance in permutations(money, 3):
            pairs = list(zip(numbers[credit], numbers[debit], strict=True))
            if not any(map(all, pairs)) and _adds_up([plus - abs(minus) for plus, minus in pairs], numbers[balance]):
                readings.append({credit: "credit", debit: "debit", balance: "balance"})
        taken = {index: field for index, field in enumerate(self.fields) if field in _MONEY_FIELDS}
        if len(fitting := [reading for reading in readings if taken.items() <= reading.items()]) == 1:
            self.doubts = {index: field for index, field in self.doubts.items() if field not in _MONEY_FIELDS}
            for index, field in fitting[0].items():
                self.fields[index] = field

    def _find(self, test: Callable[[list[str]], bool]) -> list[int]:
        return [index for index, cells in enumerate(self._cells) if cells and not self.fields[index] and test(cells)]

    def _assign(self, field: str, candidates: Sequence[int]) -> None:
        free = [index for index in candidates if not self.fields[index]]
        free = [index for index in free if any(self._cells[index])] or free
        if len({tuple(self._cells[index]) for index in free}) == 1:
            self.fields[free[0]] = field
        else:
            self.doubts |= dict.fromkeys(free, field)


def _is_name(cell: str) -> bool:
    return sum(map(str.isalpha, cell)) > sum(map(str.isdigit, cell))


def _adds_up(amounts: list[int], balances: list[int]) -> bool:
    steps = [later - earlier for earlier, later in pairwise(balances)]
    is_running = steps == amounts[1:] or [-step for step in steps] == amounts[:-1]
    return any(steps) and all(amounts) and is_running
