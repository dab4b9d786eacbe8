"""Find the amounts in a bank's CSV export from its values.

Each way of reading signed amounts from the columns is a hypothesis: one column, two that exclude each other, or one
with a mark that has two values. A running balance proves one. Without that, only an unrivaled shape is accepted.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice, permutations
from typing import NamedTuple

from coopnode.modules.bank.csv_columns import split_amount

ColumnValues = Mapping[int, Sequence[str]]
_NUMBER = re.compile(r"([0-9]{0,13}|[0-9]{1,3}(?:[.,' ][0-9]{2})*(?:[.,' ][0-9]{3})+)(?:[.,]([0-9]{1,2})(?:00+)?)?")
_MAX_COLUMNS = 12


class AmountReading(NamedTuple):
    """The columns by field, the signed hundredths that they give, and what the marks mean."""

    columns: dict[str, int]
    amounts: tuple[int, ...]
    signs: Mapping[str, int] = {}


def parse_hundredths(text: str) -> int | None:
    """Return an amount in any notation, 0 for a blank, or None. Good for comparing columns, not for booking."""
    sign, digits, _ = split_amount(text)
    if not (match := _NUMBER.fullmatch(digits)) or (not digits and text.strip("-")):
        return None
    return (sign or 1) * int(re.sub("[^0-9]", "", match[1]) + (match[2] or "").ljust(2, "0"))


def list_numbers(values: ColumnValues) -> dict[int, tuple[int, ...]]:
    """Return the columns that have only numbers and blanks."""
    parsed = {index: list(map(parse_hundredths, texts)) for index, texts in values.items()}
    return {index: tuple(number or 0 for number in column) for index, column in parsed.items() if None not in column}


def prove_by_balance(values: ColumnValues, numbers: Mapping[int, tuple[int, ...]]) -> AmountReading | None:
    """Return the only reading that best explains another column's steps, if it explains most of them."""
    numbers = dict(islice(((index, column) for index, column in numbers.items() if any(column)), _MAX_COLUMNS))
    scored = []
    for reading in _iter_readings(values, numbers):
        for index in sorted(numbers.keys() - reading.columns.values()):
            rows = list(zip(reading.amounts, numbers[index], values[index], strict=True))
            score = max(_count_steps(rows), _count_steps(rows[::-1]))
            is_counter = len(set(map(abs, reading.amounts))) == 1 and not _is_money(values[index])
            if score and 2 * score >= sum(map(bool, values[index])) and not is_counter:
                scored.append(
                    (
                        (score, "fee" not in reading.columns, sum(map(bool, reading.amounts))),
                        reading._replace(columns=reading.columns | {"balance": index}),
                    )
                )
    top = max((score for score, _ in scored), default=None)
    best = [reading for score, reading in scored if score == top]
    return best[0] if len({reading.amounts for reading in best}) == 1 else None


def infer_by_shape(values: ColumnValues, numbers: Mapping[int, tuple[int, ...]]) -> dict[str, int]:
    """Return the only column with money, or the only reading with both signs in which every row has an amount."""
    money = {index: column for index, column in numbers.items() if any(column) and _is_money(values[index])}
    money = dict(islice(money.items(), _MAX_COLUMNS))
    readings = [
        reading
        for reading in _iter_readings({}, money)
        if (
            all(reading.amounts) and max(money[reading.columns["debit"]]) <= 0
            if "debit" in reading.columns
            else all(values[reading.columns["amount"]])
        )
    ]
    if len(set(money.values())) > 1:
        readings = [reading for reading in readings if min(reading.amounts) < 0]
        # An overdrawn balance is negative too, but then the amounts are unsigned and smaller.
        for reading in readings:
            others = [column for index, column in money.items() if index not in reading.columns.values()]
            sums = [sum(map(abs, row)) for row in zip(*(c for c in others if c != reading.amounts), strict=True)]
            if all(sums) and 0 < sum(sums) < sum(map(abs, reading.amounts)):
                return {}
    return readings[0].columns if len({reading.amounts for reading in readings}) == 1 else {}


def _is_money(texts: Sequence[str]) -> bool:
    return any(sign or re.search("[.,][0-9]{1,2}$", digits) for sign, digits, _ in map(split_amount, texts) if digits)


def _iter_readings(values: ColumnValues, numbers: Mapping[int, tuple[int, ...]]) -> Iterator[AmountReading]:
    yield from (AmountReading({"amount": index}, column) for index, column in numbers.items())
    for credit, debit in permutations(numbers, 2):
        pairs = list(zip(numbers[credit], numbers[debit], strict=True))
        if min(numbers[credit]) >= 0 and not any(map(all, pairs)):
            yield AmountReading({"credit": credit, "debit": debit}, tuple(plus - abs(minus) for plus, minus in pairs))
        elif (
            values and min(numbers[credit]) < 0 and sum(map(abs, numbers[debit])) * 10 < sum(map(abs, numbers[credit]))
        ):
            yield AmountReading({"amount": credit, "fee": debit}, tuple(amount - abs(fee) for amount, fee in pairs))
    marks = sorted((index for index in values if len(set(values[index])) == 2), key=lambda i: max(map(len, values[i])))
    for mark in marks[:4]:
        for plus, minus in permutations(sorted(set(values[mark]))):
            for index in (index for index, column in numbers.items() if min(column) >= 0 and index != mark):
                signs = {plus: 1, minus: -1}
                amounts = tuple(signs[text] * number for text, number in zip(values[mark], numbers[index], strict=True))
                yield AmountReading({"amount": index, "direction": mark}, amounts, signs)


def _count_steps(rows: Sequence[tuple[int, int, str]]) -> int:
    """Count the balances that follow from the one before. Some banks state only one per day."""
    count = 0
    previous = None
    moved = 0
    for amount, balance, text in rows:
        moved += amount
        if text:
            count += bool(moved) and previous == balance - moved
            previous = balance
            moved = 0
    return count
