"""Read a bank's CSV export.

There is no standard, so the delimiter, header, columns and formats are detected. Whatever could change an amount, its
sign or a date is never guessed: `CsvLayoutError` asks for it instead.
"""

from __future__ import annotations

import csv
import io
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import date
from functools import lru_cache
from itertools import islice, zip_longest

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.modules.bank import csv_inference
from coopnode.modules.bank.csv_columns import (
    CURRENCIES_BY_SYMBOL,
    FIELD_LABELS,
    MAX_AMOUNT_CHARS,
    find_currency,
    get_header_currency,
    guess_columns,
    guess_loosely,
    normalize_name,
    split_amount,
)
from coopnode.modules.bank.models import BankStatement, StatementEntry, join_texts, to_minor
from coopnode.sales.payments.references import find_payment_references

DATE_ORDERS = ("dmy", "mdy", "ymd")
_DELIMITERS = ";,\t|"
_MAX_PREAMBLE_ROWS = 60
_MAX_SAMPLE_ROWS, _MAX_SAMPLE_COLUMNS = 200, 100
_SIGNS = {
    **dict.fromkeys(("+", "c", "cr", "crdt", "credit", "h", "haben", "bij", "in", "inflow"), 1),
    **dict.fromkeys(("-", "d", "dr", "db", "dbit", "debit", "debet", "s", "soll", "af", "out", "outflow"), -1),
}
_UNBOOKED = re.compile("pending|vorgemerkt|offen|en attente|declined|reverted|failed|rejected", re.IGNORECASE)
_BALANCE_LABEL = re.compile(
    r"(opening|closing|beginning|ending) balance|(anfangs|end|schluss)saldo|(alter |neuer )?kontostand"
    r"|solde? (au|initial|final)|saldo( anterior| in\w+| final\w*)?$",
    re.IGNORECASE,
)
_DATE = re.compile(
    r"([0-9]{1,4}|[A-Za-z]{3,9})([-./ ]) ?([0-9]{1,2}|[A-Za-z]{3,9}),?\2 ?([0-9]{4}|[0-9]{1,2})(?![0-9])"
)
_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")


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


class CsvLayoutError(InvalidInputError):
    """A CSV file cannot be read as detected or specified. Has what is needed to ask for a `CsvLayout`."""

    def __init__(self, reason: ParseError, examples: list[str], columns: Mapping[str, int]) -> None:
        super().__init__(Message("Nothing was imported: {reason}.", reason=reason))
        self.examples = examples
        """Each column's header and first value."""
        self.columns = columns
        """The column number of each field that is known so far."""


def read_csv(text: str, layout: CsvLayout) -> BankStatement:
    """Return a CSV file as one statement. Raises ParseError if it is not a table, and otherwise CsvLayoutError."""
    table = _StatementTable(*_split_table(text), layout)
    try:
        return table.read()
    except ParseError as error:
        raise CsvLayoutError(
            error, table.list_examples(), {name: indexes[0] + 1 for name, indexes in table.columns.items()}
        ) from error


def _split_table(text: str) -> tuple[list[str], list[tuple[int, list[str]]]]:
    """Return the header, which is blank if the file has none, and the rows below it with their line numbers."""
    reader = csv.reader(
        io.StringIO(text, newline=""), skipinitialspace=True, delimiter=max(_DELIMITERS, key=lambda d: _score(text, d))
    )
    try:
        rows = [(reader.line_num, list(map(_clean, cells))) for cells in reader if "".join(cells).strip()]
    except csv.Error as error:
        raise ParseError("it is not a camt.053, MT940 or CSV file") from error
    head = [cells for _, cells in rows[:_MAX_PREAMBLE_ROWS]]
    for index, cells in enumerate(head):
        if _is_header(cells):
            return cells, rows[index + 1 :]
    # The header is unknown or missing, so look for the first transaction. Dated rows above a header are a preamble.
    dated = [index for index, cells in enumerate(head) if len(cells) > 2 and any(map(_is_date, cells))]
    width = max((len(head[index]) for index in dated), default=0)
    for index in dated:
        above = head[index - 1] if index else []
        if (
            len(above) >= width - 1
            and sum(map(bool, above)) > max(2, width // 2)
            and not re.search("[0-9]{2}", " ".join(above))
        ):
            if any(
                len(head[other]) == len(head[index]) and head[other].count("") <= width // 2
                for other in dated
                if other < index
            ):
                break
            return above, rows[index:]
    if dated:
        has_header = dated[0] > 0 and len(head[dated[0] - 1]) >= len(head[dated[0]]) - 1
        return head[dated[0] - 1] if has_header else [""] * len(head[dated[0]]), rows[dated[0] :]
    raise ParseError("it is not a camt.053, MT940 or CSV file")


def _clean(cell: str) -> str:
    """Remove the quoting that some banks add for spreadsheets."""
    return cell.strip().removeprefix('="').strip("\"' ")


def _score(text: str, delimiter: str) -> tuple[bool, int, int]:
    """Rate a delimiter by whether it yields a known header, and then by how many rows have the same width."""
    try:
        rows = list(islice(csv.reader(io.StringIO(text[:65_536], newline=""), delimiter=delimiter), _MAX_PREAMBLE_ROWS))
    except csv.Error:
        return False, 0, 0
    widths = Counter(len(cells) for cells in rows if len(cells) > 2 and any(map(_is_date, map(_clean, cells))))
    width, count = widths.most_common(1)[0] if widths else (0, 0)
    return any(map(_is_header, rows)), count, width


def _is_header(cells: Sequence[str]) -> bool:
    columns = guess_columns(cells)
    return "date" in columns and not columns.keys().isdisjoint({"amount", "credit"})


@lru_cache(maxsize=1_024)
def _is_date(text: str) -> bool:
    return any(_parse_date(text, order) for order in DATE_ORDERS)


def _has_number(text: str) -> bool:
    return re.search(r"\w[- ]\d{3}", text) is not None and not _is_date(text)


def _parse_date(text: str, order: str) -> date | None:
    """Return a date if it can be read in this order. Two-digit years come last, and points never follow the month."""
    with suppress(ValueError):
        if re.fullmatch(r"20[0-9]{6}(?:[0-9]{6}\[.*)?", text):
            return date.fromisoformat(text[:8])
        if match := _DATE.match(text):
            first, separator, middle, last = match.groups()
            if first.isalpha():
                first, middle = middle, first
            if len(first) == 4:
                order = "ymd"
            elif middle.isalpha() or (separator == "." and order != "ymd"):
                order = "dmy"
            number = _MONTHS.index(middle[:3].lower()) + 1 if middle.isalpha() else int(middle)
            parts = dict(zip(order, (int(first), number, int(last)), strict=True))
            year = parts["y"] + (2_000 if parts["y"] < 100 else 0)
            return date(year, parts["m"], parts["d"]) if 1_000 <= year < 2_100 else None
    return None


class _StatementTable:
    """Turns the rows of a CSV file into entries."""

    def __init__(self, header: list[str], rows: list[tuple[int, list[str]]], layout: CsvLayout) -> None:
        self.columns = guess_columns(header)
        self._header = header
        self._rows = rows
        self._layout = layout
        self._proof: csv_inference.AmountReading | None = None

    def list_examples(self) -> list[str]:
        """Return each column's header and first value."""
        examples = []
        for index, name in enumerate(self._header):
            value = next((cells[index] for _, cells in self._rows if any(cells[index : index + 1])), "")
            examples.append(truncate_input(join_texts(": ".join(filter(None, (name, value))))))
        return examples

    def read(self) -> BankStatement:
        """Return the statement. Raises ParseError."""
        self._trim_rows()
        self._infer_columns()
        self._resolve_columns()
        rows = [(line, cells) for line, cells in self._rows if any(self._get_amounts(cells))]
        booked = [
            (line, cells)
            for line, cells in rows
            if not _UNBOOKED.search(f"{self._get(cells, 'status')} {self._get(cells, 'date')}")
        ]
        cell_rows = [cells for _, cells in booked]
        self._check_signs(cell_rows)
        numbers = (text for cells in cell_rows for text in (*self._get_amounts(cells), self._get(cells, "balance")))
        decimal = self._layout.decimal or money.detect_decimal_separator(split_amount(text)[1] for text in numbers)
        order = self._layout.date_order or _detect_date_order(
            [self._get(cells, "date") for cells in cell_rows], decimal
        )
        entries, balances = [], []
        for line, cells in booked:
            try:
                entries.append(entry := self._read_entry(cells, decimal, order))
                balance = self._get(cells, "balance")
                balances.append(_parse_amount(balance, entry.currency, decimal) if balance else None)
            except ParseError as error:
                raise ParseError("in line {line}, {reason}", line=line, reason=error) from error
        currency = entries[0].currency if entries else "XXX"
        is_whole = entries and all(re.fullmatch("-?[0-9]{3,}", self._get(cells, "amount")) for cells in cell_rows)
        if is_whole and not decimal and money.currency_exponent(currency):
            raise ParseError("the amounts could be in cents; if they are not, choose the decimal separator")
        return BankStatement(
            "CSV", "", currency, tuple(entries), *_get_balances(entries, balances), len(rows) - len(booked)
        )

    def _trim_rows(self) -> None:
        """Drop repeated headers, and the notes and balances around the transactions."""
        rows = [row for row in self._rows if row[1] != self._header]
        width = Counter(len(cells) for _, cells in rows[:_MAX_SAMPLE_ROWS] if any(map(_is_date, cells))).most_common(1)
        for end in (0, -1) * _MAX_PREAMBLE_ROWS if width else ():
            filled = list(filter(None, cells := rows[end][1]))
            has_money = any(map(csv_inference.parse_hundredths, filled))
            is_note = not any(map(_is_date, filled)) and (len(cells) < width[0][0] - 1 or not has_money)
            if len(rows) > 1 and (is_note or (len(filled) < 6 and any(map(_BALANCE_LABEL.match, filled)))):
                del rows[end]
        self._rows = rows

    def _infer_amounts(self, values: csv_inference.ColumnValues) -> None:
        """Take the amounts that a balance proves, or else those that the header names, or else the only ones."""
        numbers, fields = csv_inference.list_numbers(values), ("amount", "credit", "debit", "balance")
        exact = {name: self.columns.pop(name) for name in fields if name in self.columns}
        named = guess_loosely(self._header, [i for i in numbers if all(i not in old for old in exact.values())]) | exact
        if "credit" in named and "debit" in named and ("amount" not in exact or len(named["amount"]) > 1):
            named.pop("amount", None)
        if len({tuple(values.get(index, ())) for index in named.get("amount", ())}) == 1:
            del named["amount"][1:]
        proof = csv_inference.prove_by_balance(values, numbers)
        # A card's balance is a debt, and would prove the opposite signs.
        if proof and proof.columns.get("credit", proof.columns.get("amount")) not in named.get("debit", ()):
            self._proof, inferred = proof, proof.columns
        elif "amount" in named or "credit" in named:
            self.columns = {name: old for name, old in self.columns.items() if old not in named.values()} | named
            return
        else:
            taken = {index for indexes in named.values() for index in indexes}
            inferred = csv_inference.infer_by_shape(values, {i: numbers[i] for i in numbers if i not in taken})
            self.columns |= named
        self.columns = {name: old for name, old in self.columns.items() if set(old).isdisjoint(inferred.values())}
        self.columns |= {name: [index] for name, index in inferred.items()}

    def _infer_columns(self) -> None:
        """Find by their values the columns that no header names."""
        width = min(len(self._header), _MAX_SAMPLE_COLUMNS)
        sample = [cells[:width] for _, cells in self._rows[:_MAX_SAMPLE_ROWS] if any(map(_is_date, cells[:width]))]
        values = dict(enumerate(zip_longest(*sample, fillvalue="")))
        dates = [index for index, texts in values.items() if all(map(_is_date, texts))]
        values = {index: texts for index, texts in values.items() if index not in dates}
        self._infer_amounts(values)
        known = {index for indexes in self.columns.values() for index in indexes}
        currencies = {
            tuple(map(find_currency, texts)): index for index, texts in values.items() if all(map(find_currency, texts))
        }
        words = [
            index
            for index, texts in values.items()
            if index not in known and re.search(r"[^\W\d]|\d-\d", " ".join(texts))
        ]
        words = [index for index in words if index not in currencies.values()]
        if "text" in self.columns:  # an invoice number may be in a further column
            self.columns["text"] += [index for index in words if any(map(_has_number, values[index]))]
        for name, indexes in (("date", dates), ("currency", list(currencies.values())), ("text", words)):
            if indexes and name not in self.columns:
                self.columns[name] = indexes
        if (
            len(currencies) > 1
            and not known.issuperset(self.columns["currency"])
            and "currency" not in self._layout.columns
        ):
            raise ParseError("several columns could be the currency; choose one")

    def _resolve_columns(self) -> None:
        chosen, names = self._layout.columns, [name.casefold() for name in self._header]
        for name, column in chosen.items():
            if name not in FIELD_LABELS:
                raise ParseError(
                    "'{text}' is not one of {choices}", text=truncate_input(name), choices=", ".join(FIELD_LABELS)
                )
            if not column:
                self.columns.pop(name, None)
            elif column in map(str, range(1, len(names) + 1)):
                if name != "text" or self.columns.get(name, [])[:1] != [int(column) - 1]:  # the form shows the first
                    self.columns[name] = [int(column) - 1]
            elif column.casefold() in names:
                self.columns[name] = [names.index(column.casefold())]
            else:
                raise ParseError("there is no column '{text}'", text=truncate_input(column))
        if "date" not in self.columns or self.columns.keys().isdisjoint({"amount", "credit"}):
            raise ParseError("choose the columns for the date and the amount")
        if chosen.get("credit") and not chosen.get("amount"):
            self.columns.pop("amount", None)
        if len(self.columns.get("amount") or self.columns["credit"]) > 1:
            raise ParseError("several columns could be the amount; choose one")

    def _check_signs(self, rows: list[list[str]]) -> None:
        """Make sure that credits can be told from debits."""
        if not rows or "amount" not in self.columns or "direction" in self.columns:
            return
        marks = [split_amount(self._get(cells, "amount"))[0] for cells in rows]
        signs = [mark or 1 for mark in marks]
        is_signed = -1 in signs or all(marks)
        for index in range(len(self._header)):
            stated = (_parse_sign("".join(cells[index : index + 1])) for cells in rows)
            # Card statements invert the signs, which their marks then contradict.
            if all(mark and (not is_signed or mark != sign) for mark, sign in zip(stated, signs, strict=True)):
                self.columns["direction"] = [index]
                return
        if "amount" in self._layout.columns:
            return
        if sum(signs) > 0 and re.search(r"\bcard\b", " ".join(self._header), re.IGNORECASE):
            raise ParseError("card statements may invert the signs; confirm the amount column if money in is positive")
        if not is_signed and not self._is_proven():
            raise ParseError(
                "no amount has a sign; choose the column that marks credits and debits, or confirm the amount column "
                "if all are credits"
            )

    def _is_proven(self) -> bool:
        return self._proof is not None and self.columns["amount"] == [self._proof.columns.get("amount")]

    def _get(self, cells: list[str], name: str) -> str:
        indexes = self.columns.get(name)
        return cells[indexes[0]] if indexes and indexes[0] < len(cells) else ""

    def _get_amounts(self, cells: list[str]) -> list[str]:
        return [self._get(cells, name) for name in (("amount",) if "amount" in self.columns else ("credit", "debit"))]

    def _read_entry(self, cells: list[str], decimal: str | None, order: str) -> StatementEntry:
        if any(cells[len(self._header) :]):  # an unquoted decimal comma would shift the columns
            raise ParseError("there are more values than columns")
        booked_on = _parse_date(self._get(cells, "date"), order)
        if booked_on is None:
            raise ParseError("'{text}' is not a date", text=truncate_input(self._get(cells, "date")))
        amount_header = self._header[(self.columns.get("amount") or self.columns["credit"])[0]]
        stated = self._get(cells, "currency")
        currency = (
            get_header_currency(amount_header) or find_currency(stated) or stated or self._layout.currency
        ).upper()
        texts = [cells[index] for index in self.columns.get("text", ()) if index < len(cells)]
        references = [cell for cell in cells if "rf" in cell.lower() and find_payment_references(cell)]
        return StatementEntry(
            booked_on,
            self._read_amount(cells, currency, decimal),
            currency,
            join_texts(*texts, *references),
            join_texts(self._get(cells, "name")),
            join_texts(self._get(cells, "iban")).replace(" ", ""),
            join_texts(self._get(cells, "id")),
        )

    def _read_amount(self, cells: list[str], currency: str, decimal: str | None) -> int:
        amounts = [_parse_amount(text, currency, decimal) if text else 0 for text in self._get_amounts(cells)]
        if "amount" not in self.columns:
            if all(amounts):
                raise ParseError("there is both a credit and a debit")
            return amounts[0] - abs(amounts[1])  # banks differ in whether debits have a minus sign
        if "direction" not in self.columns:
            return amounts[0]
        sign = _parse_sign(mark := self._get(cells, "direction"))
        if not (sign := sign or (self._proof.signs.get(mark, 0) if self._proof else 0)):
            raise ParseError("'{text}' means neither credit nor debit", text=truncate_input(mark))
        if sign > 0 > amounts[0]:
            raise ParseError("a credit has a negative amount")
        return sign * abs(amounts[0])


def _parse_sign(mark: str) -> int:
    return _SIGNS.get(mark) or _SIGNS.get(normalize_name(mark), 0)


def _parse_amount(text: str, currency: str, decimal: str | None) -> int:
    """Parse "-1.234,50", "1,234.50-", "(12.00)", "12,00 S" or "€12.00" into minor units."""
    if len(text) > MAX_AMOUNT_CHARS:
        raise ParseError("'{text}' is not a valid amount in {currency}", text=truncate_input(text), currency=currency)
    sign, digits, unit = split_amount(text)
    if unit and currency not in CURRENCIES_BY_SYMBOL.get(unit, unit):
        digits += f" {unit}"
    digits = re.sub("^(?=[.,]|$)", "0", digits)
    try:
        number = money.parse_number(digits, decimal=decimal)
    except ParseError:
        if re.fullmatch("[0-9]{1,3}[.,][0-9]{3}", digits):
            raise ParseError("'{text}' is ambiguous; choose the decimal separator", text=digits) from None
        raise
    if decimal and re.search(rf"{re.escape('.' if decimal == ',' else ',')}[0-9]{{1,2}}$", digits):
        raise ParseError("'{text}' is ambiguous; choose the decimal separator", text=digits)
    return to_minor(-number if sign < 0 else number, currency)


def _detect_date_order(texts: list[str], decimal: str | None) -> str:
    """Prefer the order in which all dates exist, and then the one in which they are sorted."""
    texts = list(dict.fromkeys(texts))
    days = {order: [day for text in texts if (day := _parse_date(text, order))] for order in DATE_ORDERS}
    ranks = {order: (len(row), len(row) > 3 and sorted(row) in (row, row[::-1])) for order, row in days.items()}
    order = max(("dmy", "mdy"), key=ranks.__getitem__)
    # No country with a decimal comma writes the month first.
    is_tie = days["dmy"] != days["mdy"] and ranks["dmy"] == ranks["mdy"] and decimal != ","
    years = {name: len({day.year for day in row}) for name, row in days.items()}
    if is_tie or (len(days["ymd"]) == len(texts) and years["ymd"] < years[order]):
        raise ParseError("the dates could have the day or the month first; choose the date format")
    return order


def _get_balances(entries: list[StatementEntry], balances: list[int | None]) -> tuple[int | None, int | None]:
    """Return the opening and closing balance from the running balance. The newest row may be first or last."""
    if not entries or balances[0] is None or balances[-1] is None or len({entry.currency for entry in entries}) > 1:
        return None, None
    ascending = balances[0] - entries[0].amount_minor, balances[-1]
    descending = balances[-1] - entries[-1].amount_minor, balances[0]
    pairs = (ascending, descending) if entries[0].booked_on <= entries[-1].booked_on else (descending, ascending)
    total_minor = sum(entry.amount_minor for entry in entries)
    return next((pair for pair in pairs if pair[1] - pair[0] == total_minor), pairs[0])
