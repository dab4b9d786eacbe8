"""Read a bank's CSV export.

There is no standard, so the delimiter, header, columns and formats are detected. Whatever could change an amount, its
sign or a date is never guessed: `CsvLayoutError` asks for it instead.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import zip_longest

from msgspec.structs import replace

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.modules.bank import csv_inference, csv_locale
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
from coopnode.modules.bank.csv_table import (
    MAX_SAMPLE_COLUMNS,
    MAX_SAMPLE_ROWS,
    CsvRow,
    CsvTable,
    detect_date_order,
    is_date,
    is_entry,
    parse_date,
    split_table,
)
from coopnode.modules.bank.models import BankStatement, StatementEntry, join_texts, to_minor
from coopnode.shop.payments.references import find_payment_references

_SIGNS = {
    **dict.fromkeys(("+", "c", "cr", "crdt", "credit", "h", "haben", "bij", "in", "inflow"), 1),
    **dict.fromkeys(("-", "d", "dr", "db", "dbit", "debit", "debet", "s", "soll", "af", "out", "outflow"), -1),
    **dict.fromkeys(("k", "kredit", "credito", "gutschrift", "кредит", "贷", "收入"), 1),
    **dict.fromkeys(("debito", "belastung", "дебет", "借", "支出"), -1),
}
_UNBOOKED = re.compile("pending|vorgemerkt|offen|en attente|declined|reverted|failed|rejected", re.IGNORECASE)
_TOTAL_LABEL = re.compile(r"^(?:tota+l|summ[ae]|gesamt|saldo|solde|balance|итого)|合[计計]", re.IGNORECASE)
_BALANCE_LABEL = re.compile(
    r"\W*(?:(opening|closing|beginning|ending) balance|(anfangs|end|schluss)saldo|(alter |neuer )?kontostand"
    r"|solde? (au|initial|final)|saldo$|saldo (\w+ )?(anterior|ini[zc]ial|final))",
    re.IGNORECASE,
)
_SUMMARY_LABEL = re.compile(
    r"turnover|(opening|closing) balance|apyvarta|likutis \w+|käive|(alg|lõpp)saldo|apgrozījums|\w+ atlikums",
    re.IGNORECASE,
)
"""Rows that look like transactions, and are repeated for each currency."""
_WHOLE_CURRENCIES = ("HUF", "TWD")
"""ISO 4217 gives them hundredths, in which banks do not transfer."""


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

    def with_defaults(self, currency: str, time_zone: str) -> CsvLayout:
        """Return this layout with what a shop's settings suggest."""
        country = csv_locale.get_country(time_zone)
        return CsvLayout(self.columns, self.decimal, self.date_order, self.currency, currency, country)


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
    table = _StatementTable(split_table(text), layout)
    try:
        return table.read()
    except ParseError as error:
        raise CsvLayoutError(
            error,
            table.list_examples(),
            {name: indexes[0] + 1 for name, indexes in table.columns.items() if name in FIELD_LABELS},
        ) from error


def _is_balance(cells: list[str], label: re.Pattern[str] = _BALANCE_LABEL) -> bool:
    """Return whether a row has a balance's label and no other words. A payer may use the same label."""
    texts = [cell for cell in cells if re.search(r"[^\W\d]{4}", cell) and not re.fullmatch(r"[A-Z]{2}\d\d\w+", cell)]
    return len(texts) == 1 and bool(label.match(texts[0])) and not find_payment_references(texts[0])


def _has_number(text: str) -> bool:
    return re.search(r"\w[- ]\d{3}", text) is not None and not is_date(text)


class _StatementTable:
    """Turns the rows of a CSV file into entries."""

    def __init__(self, table: CsvTable, layout: CsvLayout) -> None:
        self.columns = guess_columns(table.header)
        self._notes, self._header, self._rows = table
        self._details: dict[int, list[str]] = {}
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
        rows = self._group_rows()
        if not rows and any(len(cells) >= len(self._header) - 1 or is_entry(cells) for _, cells in self._rows):
            raise ParseError("choose the columns for the date and the amount")
        booked = [
            (line, cells)
            for line, cells in rows
            if not _UNBOOKED.search(f"{self._get(cells, 'status')} {self._get(cells, 'date')}")
            and (self._get(cells, "date") or not any(map(is_date, cells)))  # only a value date so far
        ]
        cell_rows = [cells for _, cells in booked]
        self._check_signs(cell_rows)
        decimal, order = self._detect_formats(cell_rows)
        entries = []
        balances = []
        fees = []
        changes = []
        for line, cells in booked:
            try:
                entries.append(entry := self._read_entry(cells, self._details.get(line, []), decimal, order))
                balance = self._get(cells, "balance")
                balances.append(_parse_amount(balance, entry.currency, decimal) if balance else None)
                if fee := self._get(cells, "fee").strip("0.,") and self._get(cells, "fee"):
                    fees.append(
                        StatementEntry(
                            entry.booked_on, -abs(_parse_amount(fee, entry.currency, decimal)), entry.currency
                        )
                    )
                changes.append(
                    replace(entry, amount_minor=entry.amount_minor + fees[-1].amount_minor) if fee else entry
                )
            except ParseError as error:
                raise ParseError("in line {line}, {reason}", line=line, reason=error) from error
        currency = entries[0].currency if entries else "XXX"
        is_whole = entries and all(re.fullmatch("-?[0-9]{3,}", self._get(cells, "amount")) for cells in cell_rows)
        if currency in _WHOLE_CURRENCIES and not all(self._get(cells, "amount").endswith("00") for cells in cell_rows):
            is_whole = False
        if is_whole and not decimal and money.currency_exponent(currency):
            raise ParseError("the amounts could be in cents; if they are not, choose the decimal separator")
        return BankStatement(
            "CSV", "", currency, (*entries, *fees), *_get_balances(changes, balances), len(rows) - len(booked)
        )

    def _detect_formats(self, rows: list[list[str]]) -> tuple[str | None, str]:
        """Return the decimal separator and the date order."""
        order, usual = csv_locale.get_formats(self._layout.country, self._get_currency(rows[0]) if rows else "")
        texts = (text for cells in rows for text in (*self._get_amounts(cells), self._get(cells, "balance")))
        numbers = [split_amount(text)[1] for text in texts if text]
        decimal = self._layout.decimal or money.detect_decimal_separator(numbers)
        # Beside "50", "1.000" is a thousand where points group digits. Alone, it could have three decimals.
        if not decimal and {len(text) < 4 for text in numbers if text.isdigit()} == {True}:
            decimal = usual if set(re.findall("[.,]", "".join(numbers))) == {".", ","} - {usual} and usual else None
        others = [*self._notes, *(cell for cells in rows[:MAX_SAMPLE_ROWS] for cell in cells if len(cell) <= 10)]
        dates = [self._get(cells, "date") for cells in rows]
        return decimal, self._layout.date_order or detect_date_order(dates, others, decimal, order)

    def _trim_rows(self) -> None:
        """Move the balances before and after the transactions to the notes."""
        if self._rows and any(map(_SUMMARY_LABEL.fullmatch, self._rows[-1][1])):
            summaries = {
                line
                for line, cells in self._rows
                if any(map(_SUMMARY_LABEL.fullmatch, cells)) and _is_balance(cells, _SUMMARY_LABEL)
            }
        else:
            summaries = set()
        dated = [index for index, (_, cells) in enumerate(self._rows) if any(map(is_date, cells))]
        edges = {*dated[:2], *dated[-2:]} | (set(range(len(self._rows))) - set(dated))
        rows = []
        for index, (line, cells) in enumerate(self._rows):
            is_footer = len(dated) > 1 and index > dated[-1] and _TOTAL_LABEL.search(next(filter(None, cells), ""))
            is_summary = line in summaries or (index in edges and _is_balance(cells))
            if is_summary or (is_footer and not find_payment_references(" ".join(cells))):
                self._notes += cells
            else:
                rows.append((line, cells))
        self._rows = rows

    def _group_rows(self) -> list[CsvRow]:
        """Return the rows with an amount, without totals and the parts of a batch. Keep the text below each."""
        groups: list[tuple[CsvRow, list[CsvRow]]] = []
        for line, cells in self._rows:
            day = self._get(cells, "date")
            has_amount = bool(re.search("[0-9]", "".join(self._get_amounts(cells))))
            if line in (self._rows[0][0], self._rows[-1][0]) and self._is_total(cells, groups):
                continue
            if has_amount and (day or not groups or any(map(is_date, cells))):
                groups.append(((line, cells), []))
            elif groups and not day:
                groups[-1][1].append((line, cells))
            elif is_date(day) and any(text.strip("-") for text in self._get_amounts(cells)):
                groups.append(((line, cells), []))  # reported as unreadable
        rows = []
        for row, below in groups:
            rows.append(row)
            parts = [part for part in below if self._estimate(part[1])]
            if parts and row is groups[-1][0]:
                amounts = [self._estimate(cells) for _, cells in rows]
                credit = sum(amount for amount in amounts if amount > 0)
                totals = abs(sum(amounts)), credit, credit - sum(amounts)
                parts = [part for part in parts if abs(self._estimate(part[1])) not in totals]
            if parts and sum(self._estimate(cells) for _, cells in parts) != self._estimate(row[1]):
                rows += parts
            self._details[row[0]] = [cell for _, cells in below for cell in cells]
        return rows

    def _is_total(self, cells: list[str], groups: list[tuple[CsvRow, list[CsvRow]]]) -> bool:
        if any(map(is_date, cells)):
            return False
        amounts = list(map(csv_inference.parse_hundredths, self._get_amounts(cells)))
        is_sum = len(groups) > 1 and self._estimate(cells) == sum(self._estimate(row[1]) for row, _ in groups)
        return all(amounts) and (len(amounts) > 1 or is_sum)

    def _estimate(self, cells: list[str]) -> int:
        first, *debit = (csv_inference.parse_hundredths(text) or 0 for text in self._get_amounts(cells))
        return first - abs(sum(debit))

    @cached_property
    def _account_currency(self) -> str:
        """The currency in the balance's header or in the notes, or else the layout's."""
        codes = [get_header_currency(self._header[index]) for index in self.columns.get("balance", ())]
        notes = (cell for cell in self._notes if re.search("[0-9:]", cell) or len(cell) == 3)
        words = (word for cell in notes for word in re.findall(r"\b[A-Z]{3}\b|[€£]", cell))
        stated = set(filter(None, codes)) or set(filter(None, map(find_currency, words)))
        chosen = self._layout.currency
        default = self._layout.default_currency
        if len(stated) == 1:
            return stated.pop()
        if chosen or default in stated:
            return chosen or default
        sample = [cells[:MAX_SAMPLE_COLUMNS] for _, cells in self._rows[:MAX_SAMPLE_ROWS] if is_entry(cells)]
        by_payer = {
            i for name, indexes in guess_columns(self._header).items() if name in ("text", "name") for i in indexes
        }
        columns = [set(texts) for i, texts in enumerate(zip(*sample, strict=False)) if i not in by_payer]
        labels = [part.strip() for cell in (*self._notes, *self._header) for part in re.split("[:：()（）]", cell)]
        names = [text for texts in columns if all(map(csv_locale.find_currencies, texts)) for text in texts]
        named = list(filter(None, map(csv_locale.find_currencies, (*labels, *names))))
        constants = labels + [min(texts) for texts in columns if len(texts) == 1 < len(sample)]
        if not stated and named and all(default in codes for codes in named):
            return default
        if not stated and len(sample) > 1 and len(meant := set().union(*named)) == 1:
            return meant.pop()
        lines = list(map(" ".join, sample))
        if stated or named or csv_locale.looks_foreign(default, " ".join(self._header), constants, lines):
            raise ParseError("the account may not be in {currency}; choose its currency", currency=default)
        return default

    def _parse_currency(self, text: str) -> str:
        if code := find_currency(text):
            return code
        codes = csv_locale.find_currencies(text) | set(CURRENCIES_BY_SYMBOL.get(text, "").split())
        codes = codes & {self._layout.currency or self._layout.default_currency} or codes
        return codes.pop() if len(codes) == 1 else text

    def _get_currency(self, cells: list[str]) -> str:
        """Return the currency that is stated nearest to the amount."""
        names = ("amount",) if "amount" in self.columns else ("credit", "debit")
        index = next(self.columns[name][0] for name in names if self._get(cells, name))
        stated = self._get(cells, "currency")
        beside = "".join(cells[index + 1 : index + 2]) if len(names) > 1 else ""
        return (
            get_header_currency(self._header[index])
            or (stated and self._parse_currency(stated))
            or (find_currency(cells[index]) if len(names) > 1 else "")
            or (find_currency(beside) if len(beside) == 3 else "")
            or self._account_currency
        ).upper()

    def _infer_amounts(self, values: csv_inference.ColumnValues) -> None:
        """Take the amounts that a balance proves, or else those that the header names, or else the only ones."""
        numbers = csv_inference.list_numbers(values)
        fields = ("amount", "credit", "debit", "balance")
        exact = {name: self.columns.pop(name) for name in fields if name in self.columns}
        named = guess_loosely(self._header, [i for i in numbers if all(i not in old for old in exact.values())]) | exact
        has_amount = len(exact.get("amount", ())) == 1 and any(values.get(exact["amount"][0], ()))
        if "credit" in named and "debit" in named and not has_amount:
            named.pop("amount", None)
        if len({tuple(values.get(index, ())) for index in named.get("amount", ())}) == 1:
            del named["amount"][1:]
        for name in named.keys() - {"balance"}:
            narrowed = self._narrow_amounts(named[name], numbers)
            if name != "amount" or all(numbers.get(narrowed[0], ())):  # one with gaps may be a fee
                named[name] = narrowed
        proof = csv_inference.prove_by_balance(values, numbers)
        # A card's balance is a debt, and would prove the opposite signs.
        if proof and proof.columns.get("credit", proof.columns.get("amount")) not in named.get("debit", ()):
            self._proof = proof
            inferred = proof.columns
        elif "amount" in named or "credit" in named:
            self.columns = {name: old for name, old in self.columns.items() if old not in named.values()} | named
            return
        else:
            taken = {index for indexes in named.values() for index in indexes}
            inferred = csv_inference.infer_by_shape(values, {i: numbers[i] for i in numbers if i not in taken})
            self.columns |= named
        self.columns = {name: old for name, old in self.columns.items() if set(old).isdisjoint(inferred.values())}
        self.columns |= {name: [index] for name, index in inferred.items()}

    def _narrow_amounts(self, indexes: list[int], numbers: Mapping[int, tuple[int, ...]]) -> list[int]:
        """Drop blank columns. Prefer the one in the shop's currency if the others differ only in what was spent."""
        indexes = [index for index in indexes if any(numbers.get(index, (1,)))] or indexes[:1]
        if len(indexes) < 2 or not numbers.keys() >= set(indexes):
            return indexes
        full = [index for index in indexes if 2 * sum(map(bool, numbers[index])) > len(numbers[index])]
        own = [
            index for index in full if get_header_currency(self._header[index]) == self._layout.default_currency != ""
        ]
        rows = [set(row) for row in zip(*(numbers[index] for index in full), strict=True)]
        is_same = any(len(row) == 1 for row in rows) and all(len(row) == 1 or max(row) < 0 for row in rows)
        return own if len(own) == 1 and all(numbers[own[0]]) and is_same else indexes

    def _infer_columns(self) -> None:
        """Find by their values the columns that no header names."""
        width = min(len(self._header), MAX_SAMPLE_COLUMNS)
        sample = [cells[:width] for _, cells in self._rows[:MAX_SAMPLE_ROWS] if is_entry(cells[:width])]
        values = dict(enumerate(zip_longest(*sample, fillvalue="")))
        dates = [index for index, texts in values.items() if 2 * sum(map(is_date, texts)) > len(texts)]
        # A date that never changes, beside one that does, is when the file was made or its period began.
        constant = [index for index in dates if len({text[:10] for text in values[index]}) == 1]
        dates.sort(key=lambda index: index in constant and len(sample) > 2)
        values = {index: texts for index, texts in values.items() if index not in dates}
        self._infer_amounts(values)
        known = {index for indexes in self.columns.values() for index in indexes}
        currencies = {
            tuple(map(find_currency, texts)): index for index, texts in values.items() if all(map(find_currency, texts))
        }
        if len(currencies) > 1:  # an account has one currency; what varies is that of a purchase
            currencies = {codes: index for codes, index in currencies.items() if len(set(codes)) == 1} or currencies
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
        chosen = self._layout.columns
        names = [name.casefold() for name in self._header]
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
        found = {}
        for index in range(len(self._header)):
            stated = (_parse_sign("".join(cells[index : index + 1])) for cells in rows)
            # Card statements invert the signs, which their marks then contradict.
            fits = all(mark and (not is_signed or mark != sign) for mark, sign in zip(stated, signs, strict=True))
            if fits and any(cells[index].upper() != "K" for cells in rows):  # alone, it may stand for "card"
                found[tuple(_parse_sign(cells[index]) for cells in rows)] = index
        # A column that never changes may be a type or status. Two that contradict each other decide nothing.
        if len(indexes := [i for stated, i in found.items() if len(set(stated)) > 1] or list(found.values())) == 1:
            self.columns["direction"] = indexes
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
        if "amount" in self.columns:
            return [self._get(cells, "amount")]
        return [self._get(cells, "credit"), self._get(cells, "debit")]

    def _read_entry(self, cells: list[str], details: list[str], decimal: str | None, order: str) -> StatementEntry:
        if any(cells[len(self._header) :]):  # an unquoted decimal comma would shift the columns
            raise ParseError("there are more values than columns")
        booked_on = parse_date(self._get(cells, "date"), order)
        if booked_on is None:
            raise ParseError("'{text}' is not a date", text=truncate_input(self._get(cells, "date")))
        currency = self._get_currency(cells)
        texts = [cells[index] for index in self.columns.get("text", ()) if index < len(cells)]
        references = [cell for cell in cells if "rf" in cell.lower() and find_payment_references(cell)]
        return StatementEntry(
            booked_on,
            self._read_amount(cells, currency, decimal),
            currency,
            join_texts(*texts, *details, *references),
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
    if mark in _SIGNS:
        return _SIGNS[mark]
    signs = {_SIGNS.get(word, 0) for word in normalize_name(mark).split()}  # some banks write it in two languages
    return signs.pop() if len(signs) == 1 else 0


def _parse_amount(text: str, currency: str, decimal: str | None) -> int:
    """Parse "-1.234,50", "1,234.50-", "(12.00)", "12,00 S" or "€12.00" into minor units."""
    if len(text) > MAX_AMOUNT_CHARS:
        raise ParseError("'{text}' is not a valid amount in {currency}", text=truncate_input(text), currency=currency)
    sign, digits, unit = split_amount(text)
    if unit and currency not in CURRENCIES_BY_SYMBOL.get(unit, unit):
        digits += f" {unit}"
    if not money.currency_exponent(currency) and re.fullmatch("[0-9]{1,3}(?:,[0-9]{3})+", digits) and not decimal:
        decimal = "."
    digits = "0" + digits if digits[:1] in ".," else digits
    try:
        number = money.parse_number(digits, decimal=decimal)
    except ParseError:
        if re.fullmatch("[0-9]{1,3}[.,][0-9]{3}", digits):
            raise ParseError("'{text}' is ambiguous; choose the decimal separator", text=digits) from None
        raise
    if decimal and re.search(rf"{re.escape('.' if decimal == ',' else ',')}[0-9]{{1,2}}$", digits):
        raise ParseError("'{text}' is ambiguous; choose the decimal separator", text=digits)
    return to_minor(-number if sign < 0 else number, currency)


def _get_balances(entries: list[StatementEntry], balances: list[int | None]) -> tuple[int | None, int | None]:
    """Return the opening and closing balance from the running balance. The newest row may be first or last."""
    if not entries or balances[0] is None or balances[-1] is None or len({entry.currency for entry in entries}) > 1:
        return None, None
    ascending = balances[0] - entries[0].amount_minor, balances[-1]
    descending = balances[-1] - entries[-1].amount_minor, balances[0]
    pairs = (ascending, descending) if entries[0].booked_on <= entries[-1].booked_on else (descending, ascending)
    total_minor = sum(entry.amount_minor for entry in entries)
    return next((pair for pair in pairs if pair[1] - pair[0] == total_minor), pairs[0])
