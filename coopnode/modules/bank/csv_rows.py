"""Turn the rows of a bank's table into entries, and check them against the running balance.

Whatever could change an amount, its sign or a date is never guessed: it is a setting that a person has to choose.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from functools import cached_property
from itertools import takewhile
from zlib import crc32

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common import money
from coopnode.common.errors import ParseError, truncate_input
from coopnode.common.i18n import Message, format_calendar_date
from coopnode.modules.bank import csv_columns, csv_locale
from coopnode.modules.bank.csv_columns import find_currency, get_header_currency, parse_sign, split_amount
from coopnode.modules.bank.csv_table import MAX_SAMPLE_ROWS, is_date, list_date_orders, parse_date
from coopnode.modules.bank.models import BankStatement, StatementEntry, join_texts
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.targets import CURRENCY, DECIMAL, RowOutcome, Setting
from coopnode.shop.imports.table_sources import RawRow, TableSource
from coopnode.shop.payments.references import find_payment_references

DATE_ORDER = Setting(
    "date_order", Message("Date format"), {"dmy": "31/12/2026", "mdy": "12/31/2026", "ymd": "2026/12/31"}
)
SIGNS = Setting("signs", Message("Positive amounts are"), {"in": Message("Money in"), "out": Message("Money out")})
NO_SIGNS = Message(
    "no amount has a sign; choose the column that marks credits and debits, or what positive amounts are"
)
SOME_SIGNS = Message("only some amounts have a sign; choose what the others are")
_CREDIT_MARK = Setting("credit_mark", Message("Mark for money in"), {}, is_doubtful=True)
_MAX_TEXT_CHARS = 2_000
_PENDING = Message("Not booked yet")
_STATUS_OPTIONS = {"booked": Message("Booked"), "pending": _PENDING}
_MAX_STATUSES = 8
"""A column with more values is free text."""
_ZERO_AMOUNT = Message("the amount is zero; check the columns for money in and money out")
_NO_TRANSACTION = Message("not a transaction")
_UNBOOKED = re.compile("pending|vorgemerkt|offen|en attente|declined|reverted|failed|rejected", re.IGNORECASE)
_SUMMARY_LABEL = re.compile(
    r"\W*(?:(opening|closing|beginning|ending) balance|(anfangs|end|schluss|alg|lõpp)saldo|(alter |neuer )?kontostand"
    r"|solde? (au|initial|final)|saldo$|saldo (\w+ )?(anterior|ini[zc]ial|final)"
    r"|(turnover|apyvarta|likutis \w+|käive|apgrozījums|\w+ atlikums)$)",
    re.IGNORECASE,
)


class _Booking(Struct):
    """An entry, with what its row says about the balance."""

    row: int
    entry: StatementEntry
    fee_minor: int
    balance_minor: int | None


class StatementRows:
    """One pass over a table: first call `read`, and then `build_statement`."""

    def __init__(self, table: CorrectedTable, default_currency: str, country: str) -> None:
        self._table = table
        self._chosen = table.recipe.settings
        fields = [table.recipe.fields.get(column, "") for column in table.columns]
        self._indexes = {field: index for index, field in enumerate(fields)}
        # The order of the texts is part of what identifies a transaction that was imported before.
        texts = dict.fromkeys([*csv_columns.match_headings(table.header).get("text", ()), *range(len(fields))])
        self._texts = [index for index in texts if fields[index] == "text"]
        self._amount_fields = ("amount",) if "amount" in fields else ("credit", "debit")
        self._rows = list(table.iter_body())
        self._dated = [row for row in self._rows if is_date(self._get(row, "date"))]
        self._transactions = list(filter(self._has_amount, self._dated))
        self._bookings: list[_Booking] = []
        self._pending_count = 0
        self._open_choices: list[Message] = []
        self._field = ""
        """The one that is being parsed, to which an error belongs."""
        self.settings: list[Setting] = []
        headings = (table.header[self._indexes[field]] for field in self._amount_fields if field in fields)
        self._heading_currency = next(filter(None, map(get_header_currency, headings)), "")
        self._currency = self._choose_currency(default_currency)
        self._decimal = self._choose_decimal()
        self._date_order = self._choose_date_order(country)
        self._marks = self._choose_marks()
        self._pending_statuses = self._choose_pending_statuses()

    def read(self) -> list[RowOutcome]:
        """Return what became of each row. Raises ParseError if a column or a setting has to be chosen first."""
        has_amounts = not self._dated or self._transactions
        if "date" not in self._indexes or self._amount_fields[0] not in self._indexes or not has_amounts:
            raise ParseError("choose the columns for the date and the amount")
        if "amount" in self._indexes and not self._indexes.keys().isdisjoint({"credit", "debit"}):
            raise ParseError("choose either one column for the amount, or two for money in and money out")
        outcomes = {row.number: self._read_row(row) for row in self._rows}
        balances = _follow_balances(self._bookings)
        main = balances[0]
        adds_up = main.opening_minor is not None and not main.difference_minor
        self._choose_signs(is_proven=adds_up and main.row_count > 1)
        if self._open_choices:
            raise ParseError(self._open_choices[0])
        for number in (number for balance in balances if balance.difference_minor for number in balance.breaks):
            cause = Message("the balance does not follow from the one before")
            outcomes[number] = replace(outcomes[number], status="doubtful", cause=cause, column=self._name("balance"))
        return list(outcomes.values())

    def build_statement(self) -> BankStatement:
        """Return the rows that `read` has accepted."""
        entries = [booking.entry for booking in self._bookings]
        entries += [
            StatementEntry(booking.entry.booked_on, -booking.fee_minor, booking.entry.currency)
            for booking in self._bookings
            if booking.fee_minor
        ]
        balance = _follow_balances(self._bookings)[0]
        return BankStatement(
            "CSV",
            "",
            balance.currency,
            tuple(entries),
            balance.opening_minor,
            balance.closing_minor,
            self._pending_count,
        )

    # Settings

    def _offer(self, setting: Setting, question: Message) -> str:
        """Add a setting and return its value. `question` is asked if it is doubtful and has none."""
        self.settings.append(setting)
        chosen = self._chosen.get(setting.name, "")
        value = chosen if chosen in setting.options or (chosen and not setting.options) else setting.default
        if setting.is_doubtful and not value:
            self._open_choices.append(question)
        return value

    def _choose_currency(self, default: str) -> str:
        sample = self._transactions[:MAX_SAMPLE_ROWS]
        stated = list(map(self._find_stated_currency, sample))
        if stated and all(stated):
            return self._chosen.get(CURRENCY.name) or stated[0]
        noted = find_noted_currencies(self._table)
        mentioned = (
            noted | set(stated) | {find_currency(cell) for row in sample for cell in row.cells if len(cell) == 3}
        ) - {""}
        lines = [" ".join(row.cells) for row in sample]
        constants = set.intersection(*(set(row.cells) for row in sample)) if len(sample) > 1 else set()
        labels = [*_list_notes(self._table), *constants]
        if len(noted) == 1:
            setting = replace(CURRENCY, default=min(noted))
        elif mentioned - {default} or csv_locale.looks_foreign(default, " ".join(self._table.header), labels, lines):
            setting = replace(CURRENCY, is_doubtful=True)
        else:
            setting = replace(CURRENCY, default=default, is_doubtful=bool(self._rows))
        question = Message("the account may not be in {currency}; choose its currency", currency=default)
        return self._offer(setting, question) or default

    def _choose_decimal(self) -> str | None:
        cells = {self._get(row, field) for row in self._dated for field in (*self._amount_fields, "balance")} - {""}
        detected = money.detect_decimal_separator(split_amount(cell)[1] for cell in cells)
        is_whole = bool(cells) and all(re.fullmatch("[-+]?[0-9]{3,}", cell) for cell in cells)
        setting = replace(
            DECIMAL, default=detected or "", is_doubtful=is_whole and money.currency_exponent(self._currency) > 0
        )
        question = Message("the amounts could be in cents; if they are not, choose the decimal separator")
        return self._offer(setting, question) or None

    def _choose_date_order(self, country: str) -> str:
        orders = list_date_orders(self._get(row, "date") for row in self._dated)
        setting = DATE_ORDER
        if len(orders) > 1:
            # No country with a decimal comma writes the month first.
            usual = "dmy" if self._decimal == "," else csv_locale.get_date_order(country, self._currency)
            setting = replace(
                setting, default=usual if usual in orders and "ymd" not in orders else "", is_doubtful=True
            )
        question = Message("the dates could have the day or the month first; choose the date format")
        return self._offer(setting, question) or orders[0]

    def _choose_marks(self) -> dict[str, int]:
        """Return the sign of each mark. If there are two at most, a person can say which is which."""
        marks = sorted({self._get(row, "direction") for row in self._transactions})
        signs = {mark: parse_sign(mark) for mark in marks}
        if not {"amount", "direction"} <= self._indexes.keys() or all(signs.values()) or len(marks) > 2:
            return signs
        setting = replace(_CREDIT_MARK, options={f"={mark}": mark or "–" for mark in marks})  # A mark may be empty.
        chosen = self._offer(setting, Message("choose the mark that means money in"))
        return {mark: 1 if f"={mark}" == chosen else -1 for mark in marks}

    def _choose_pending_statuses(self) -> set[str]:
        """Ask what each status means if they differ. Only that of most rows is assumed to mean booked."""
        statuses = (self._get(row, "status") for row in self._transactions)
        counts = Counter(status for status in statuses if not _UNBOOKED.search(status))
        pending = set()
        for status, count in counts.items():
            name = f"status-{crc32(status.encode(errors='replace')):08x}"  # A saved recipe must not quote a payer.
            if name in self._chosen or 1 < len(counts) <= _MAX_STATUSES:
                text = truncate_input(status)
                default = "booked" if 2 * count > counts.total() else ""
                setting = Setting(
                    name, Message("Status '{text}'", text=text), _STATUS_OPTIONS, default, is_doubtful=True
                )
                question = Message("choose whether rows with the status '{text}' are booked", text=text)
                if self._offer(setting, question) == "pending":
                    pending.add(status)
        return pending

    def _choose_signs(self, *, is_proven: bool) -> None:
        if "amount" not in self._indexes or "direction" in self._indexes:
            return
        if not self._bookings and SIGNS.name not in self._chosen:  # A choice that refuses all rows can be changed.
            return
        signs = [split_amount(self._get(row, "amount"))[0] for row in self._transactions]
        if 2 * signs.count(-1) < len(signs) and re.search(r"\bcard\b", " ".join(self._table.columns)):
            is_clear = False
            question = Message("card statements may invert the signs; choose what positive amounts are")
        else:
            is_clear = is_proven or -1 in signs or all(signs)
            question = NO_SIGNS
        setting = SIGNS
        if self._signs == {0, 1}:
            setting = replace(SIGNS, label=Message("Amounts without a sign are"))
            question = SOME_SIGNS
        self._offer(replace(setting, default="in" if is_clear else "", is_doubtful=not is_clear), question)

    # Rows

    def _read_row(self, row: RawRow) -> RowOutcome:
        day = self._get(row, "date")
        if not self._has_amount(row) and not (is_date(day) and "".join(self._get_amounts(row)).strip("-")):
            if is_date(day) and self._has_stray_amount(row):
                return RowOutcome(row.number, "refused", Message("the amount is in another column"))
            if not day and self._bookings and not _is_summary(row):  # The text goes on in further rows.
                last = self._bookings[-1]
                last.entry = replace(last.entry, text=join_texts(last.entry.text[:_MAX_TEXT_CHARS], *row.cells))
            return RowOutcome(row.number, "skipped", _NO_TRANSACTION)
        status = self._get(row, "status")
        is_pending = status in self._pending_statuses or _UNBOOKED.search(f"{status} {day}")
        # Without a booking date, a row has only its value date so far.
        if is_pending or (not day and any(map(is_date, row.cells))):
            self._pending_count += 1
            return RowOutcome(row.number, "skipped", _PENDING)
        if _is_summary(row):
            if self._dated and self._dated[0].number < row.number < self._dated[-1].number:
                return RowOutcome(row.number, "refused", Message("this looks like a balance or a total"))
            return RowOutcome(row.number, "skipped", _NO_TRANSACTION)
        try:
            self._bookings.append(booking := self._parse_row(row))
        except ParseError as error:
            return RowOutcome(row.number, "refused", error.message, self._name(self._field))
        if not (booking.entry.amount_minor or booking.fee_minor) and (
            self._is_all_zero or any(map(csv_columns.parse_hundredths, self._list_unread_money(row)))
        ):
            column = self._name(self._amount_fields[0])
            return RowOutcome(row.number, "doubtful", _ZERO_AMOUNT, column, details=_describe(booking))
        return RowOutcome(row.number, "ready", details=_describe(booking))

    def _parse_row(self, row: RawRow) -> _Booking:
        self._field = ""
        if any(row.cells[len(self._table.columns) :]):  # an unquoted decimal comma would shift the columns
            raise ParseError("there are more values than columns")
        self._field = "date"
        if (booked_on := parse_date(self._get(row, "date"), self._date_order)) is None:
            raise ParseError("'{text}' is not a date", text=truncate_input(self._get(row, "date")))
        self._field = "currency"
        currency = self._find_stated_currency(row) or self._currency
        written = "" if self._heading_currency else self._get(row, "currency")
        if (
            written
            and not find_currency(written.upper())
            and currency not in csv_columns.CURRENCIES_BY_SYMBOL.get(written, "")
        ):
            raise ParseError("'{text}' is not a currency code", text=truncate_input(written))
        texts = [row.cells[index] for index in self._texts if index < len(row.cells)]
        references = [cell for cell in row.cells if "rf" in cell.lower() and find_payment_references(cell)]
        entry = StatementEntry(
            booked_on,
            self._parse_signed_amount(row, currency),
            currency,
            join_texts(*texts, *references),
            join_texts(self._get(row, "name")),
            join_texts(self._get(row, "iban")).replace(" ", ""),
            join_texts(self._get(row, "id")),
        )
        balance = self._parse_amount(row, "balance", currency) if self._get(row, "balance").strip("-") else None
        return _Booking(row.number, entry, abs(self._parse_amount(row, "fee", currency)), balance)

    def _parse_signed_amount(self, row: RawRow, currency: str) -> int:
        if "amount" not in self._indexes:
            credit = self._parse_amount(row, "credit", currency)
            debit = self._parse_amount(row, "debit", currency)
            if credit and debit:
                raise ParseError("there is both a credit and a debit")
            return credit - abs(debit)  # banks differ in whether debits have a minus sign
        amount = self._parse_amount(row, "amount", currency)
        if "direction" not in self._indexes:
            return self._apply_chosen_sign(row, amount) if SIGNS.name in self._chosen else amount
        self._field = "direction"
        if not (sign := self._marks.get(mark := self._get(row, "direction"))):
            raise ParseError("'{text}' means neither credit nor debit", text=truncate_input(mark))
        if sign > 0 > amount:
            raise ParseError("a credit has a negative amount")
        return sign * abs(amount)

    def _apply_chosen_sign(self, row: RawRow, amount: int) -> int:
        """Apply the choice for the whole file, but never against what the row itself says."""
        text = self._get(row, "amount")
        if self._chosen[SIGNS.name] == "out" and not csv_columns.names_direction(text):
            if split_amount(text)[0] <= 0 or self._signs == {-1, 1}:
                amount = -amount
            elif self._signs != {0, 1}:  # Among amounts without a sign, a plus marks money in.
                raise ParseError("'{text}' could be money in or out; add CR or DR to it", text=truncate_input(text))
        for index in self._unread_marks:
            if parse_sign(mark := "".join(row.cells[index : index + 1])) * amount < 0:
                raise ParseError(
                    "'{text}' contradicts the sign; choose what its column holds", text=truncate_input(mark)
                )
        return amount

    @cached_property
    def _signs(self) -> set[int]:
        """The signs that the amounts are written with, and 0 if any has none."""
        amounts = (split_amount(self._get(row, "amount")) for row in self._transactions)
        return {sign for sign, digits, _ in amounts if digits.strip("0.,")}

    @cached_property
    def _unread_marks(self) -> list[int]:
        """The columns that have nothing but credit or debit marks, in a file that has no minus signs to go by."""
        return [
            index
            for index, column in enumerate(() if -1 in self._signs else self._table.columns)
            if self._table.recipe.fields.get(column, "") in ("", "text")
            and all(parse_sign(cell) for row in self._transactions for cell in row.cells[index : index + 1] if cell)
        ]

    def _parse_amount(self, row: RawRow, field: str, currency: str) -> int:
        self._field = field
        text = self._get(row, field)
        return csv_columns.parse_amount(text, currency, self._decimal) if text else 0

    def _find_stated_currency(self, row: RawRow) -> str:
        stated = self._heading_currency or find_currency(self._get(row, "currency").upper())
        return stated or next(filter(None, map(find_currency, self._get_amounts(row))), "")

    def _has_amount(self, row: RawRow) -> bool:
        return any(map(str.isdigit, "".join(self._get_amounts(row))))

    @cached_property
    def _is_all_zero(self) -> bool:
        return not any(re.search("[1-9]", cell) for row in self._transactions for cell in self._get_amounts(row))

    def _has_stray_amount(self, row: RawRow) -> bool:
        return "amount" in self._indexes and bool(self._list_unread_money(row)) and not _is_summary(row)

    def _list_unread_money(self, row: RawRow) -> list[str]:
        fields = map(self._table.recipe.fields.get, self._table.columns)
        unread = (cell for field, cell in zip(fields, row.cells, strict=False) if not field)
        return list(filter(csv_columns.is_money, unread))

    def _get_amounts(self, row: RawRow) -> list[str]:
        return [self._get(row, field) for field in self._amount_fields]

    def _get(self, row: RawRow, field: str) -> str:
        index = self._indexes.get(field)
        return row.cells[index].strip() if index is not None and index < len(row.cells) else ""

    def _name(self, field: str) -> str:
        return self._table.columns[self._indexes[field]] if field and field in self._indexes else ""


def find_noted_currencies(table: CorrectedTable) -> set[str]:
    """Return the currency in the balance's heading, or else those above the table."""
    headings = (table.header[table.columns.index(column)] for column in table.recipe.find_columns("balance"))
    notes = (cell for cell in _list_notes(table) if re.search("[0-9:]", cell) or len(cell) == 3)
    words = (word for cell in notes for word in re.findall(r"\b[A-Z]{3}\b|[€£]", cell))
    return set(filter(None, map(get_header_currency, headings))) or set(filter(None, map(find_currency, words)))


def _list_notes(table: TableSource) -> list[str]:
    rows = takewhile(lambda row: row.number < table.header_row, table.iter_sheet_rows())
    return [cell for row in rows for cell in row.cells]


def _is_summary(row: RawRow) -> bool:
    """Return whether a row has a balance's label and no other words. A payer may use the same label."""
    if not any(map(_SUMMARY_LABEL.match, row.cells)):
        return False
    texts = [
        cell for cell in row.cells if re.search(r"[^\W\d]{4}", cell) and not re.fullmatch(r"[A-Z]{2}\d\d\w+", cell)
    ]
    return len(texts) == 1 and not find_payment_references(texts[0])


def _describe(booking: _Booking) -> Iterator[str]:
    entry = booking.entry
    yield money.format_minor(entry.amount_minor, entry.currency)
    yield from filter(None, (format_calendar_date(entry.booked_on), entry.name[:40], entry.text[:60]))


class _RunningBalance(Struct):
    currency: str
    row_count: int
    opening_minor: int | None = None
    closing_minor: int | None = None
    breaks: list[int] = []
    """The rows whose balance does not follow from the one before."""
    difference_minor: int = 0


def _follow_balances(bookings: list[_Booking]) -> list[_RunningBalance]:
    """Follow each currency's balance. The first speaks for the file: one that is off, or else the longest."""
    by_currency: dict[str, list[_Booking]] = {}
    for booking in bookings:
        by_currency.setdefault(booking.entry.currency, []).append(booking)
    balances = list(map(_follow_balance, by_currency.values())) or [_RunningBalance("XXX", 0)]
    return sorted(balances, key=lambda balance: (not balance.difference_minor, -balance.row_count))


def _follow_balance(bookings: list[_Booking]) -> _RunningBalance:
    """Follow the balance in the direction that fits best. The newest row may be first or last."""
    stated_count = sum(booking.balance_minor is not None for booking in bookings)
    if stated_count < min(2, len(bookings)):
        return _RunningBalance(bookings[0].entry.currency, len(bookings))
    first_day = bookings[0].entry.booked_on
    last_day = bookings[-1].entry.booked_on
    # Read against the dates, amounts with the wrong sign could add up.
    orders = [bookings] * (first_day <= last_day) + [bookings[::-1]] * (first_day >= last_day)
    return min(map(_add_up, orders), key=lambda balance: (balance.difference_minor != 0, len(balance.breaks)))


def _add_up(bookings: list[_Booking]) -> _RunningBalance:
    result = _RunningBalance(bookings[0].entry.currency, len(bookings))
    expected = 0
    for booking in bookings:
        expected += booking.entry.amount_minor - booking.fee_minor
        if booking.balance_minor is None:  # Some banks state only one a day.
            continue
        if result.opening_minor is None:
            result.opening_minor = booking.balance_minor - expected
        elif booking.balance_minor != expected:
            result.breaks.append(booking.row)
            result.difference_minor += booking.balance_minor - expected
        expected = booking.balance_minor
    result.closing_minor = expected
    return result
