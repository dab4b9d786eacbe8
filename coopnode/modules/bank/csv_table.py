"""Find the table in a bank's CSV export by the shape of its rows, before any column is interpreted."""

from __future__ import annotations

import csv
import io
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from functools import lru_cache
from itertools import islice
from pathlib import Path

from coopnode.common.errors import ParseError
from coopnode.modules.bank.csv_columns import match_headings, parse_hundredths
from coopnode.modules.bank.csv_locale import find_month
from coopnode.shop.imports.grid.recipes import RecipeBook
from coopnode.shop.imports.grid.shapes import find_saved_table
from coopnode.shop.imports.table_sources import RawRow, TableHeader, TableSource, build_header

DATE_ORDERS = ("dmy", "mdy", "ymd")
MAX_SAMPLE_ROWS = 200
_MAX_COLUMNS = 300
_DELIMITERS = ";,\t|"
_MAX_PREAMBLE_ROWS = 60
_DATE = re.compile(
    r"([0-9]{1,4}|[A-Za-z]{3,9})([-./ ]|(?<=[0-9]{4}):) ?([0-9]{1,2}|[^\W\d]{3,12})[,.]??"
    r"\2 ?([0-9]{4}|[0-9]{1,2})(?![0-9])"
)
_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")


@dataclass(frozen=True)
class BankTable(TableSource):
    """A CSV file in memory, where the files of an archive are too."""

    text: str
    delimiter: str
    legacy_data: bytes = b""
    """The bytes of `text`, if they are not Unicode."""

    def get_delimiter(self) -> str:
        return self.delimiter

    def select_delimiter(self, delimiter: str) -> TableSource:
        return (
            self if delimiter == self.delimiter else replace(self, delimiter=delimiter).select_header(self.header_row)
        )

    @property
    def has_code_page(self) -> bool:
        """Whether the file is not Unicode."""
        return bool(self.legacy_data)

    def select_code_page(self, code_page: str) -> TableSource:
        return replace(self, text=self.legacy_data.decode(code_page, errors="replace"))

    def iter_raw_rows(self) -> Iterator[RawRow]:
        reader = csv.reader(io.StringIO(self.text, newline=""), skipinitialspace=True, delimiter=self.delimiter)
        try:
            for cells in reader:
                yield RawRow(reader.line_num, reader.line_num, reader.line_num, list(map(_clean, cells)))
        except csv.Error as error:
            raise ParseError("it is not a camt.053, MT940, OFX, BAI2 or CSV file") from error


def open_table(text: str, recipes: RecipeBook, legacy_data: bytes = b"") -> TableSource:
    """Find the delimiter and the header. Raises ParseError if the text has no table."""
    delimiter = max(_DELIMITERS, key=lambda char: _score(text, char))
    table = _find_header(BankTable(Path(), TableHeader(0, (), ()), text, delimiter, legacy_data), recipes)
    return find_saved_table(table, recipes) or table


def _find_header(table: TableSource, recipes: RecipeBook) -> TableSource:
    rows = list(islice(table.iter_body(), _MAX_PREAMBLE_ROWS))
    widths = [sum(map(bool, row.cells)) for row in rows]
    if max(widths, default=0) < 2 or max(len(row.cells) for row in rows) > _MAX_COLUMNS:
        raise ParseError("it is not a camt.053, MT940, OFX, BAI2 or CSV file")
    saved = [row for row in rows if recipes.find(build_header(row.number, row.cells).columns)]
    if named := saved or [row for row in rows if _is_header(row.cells)]:
        return table.select_header(named[0].number)
    # Otherwise it is the fullest row of plain words with no transaction above it.
    head = [row.cells for row in rows]
    entries = [index for index, cells in enumerate(head) if is_entry(cells)]
    captions = [
        index
        for index in range(len(rows))
        if not entries or (index < entries[-1] and _is_caption(head, index, entries))
    ]
    if captions:
        return table.select_header(rows[max(captions, key=widths.__getitem__)].number)
    return table.drop_header(0, max(len(head[index]) for index in entries))


def is_entry(cells: Sequence[str]) -> bool:
    """Return whether a row has the shape of a transaction: a date and a number."""
    has_date = len(cells) > 2 and any(map(is_date, cells))
    return has_date and any(cell and not is_date(cell) and parse_hundredths(cell) is not None for cell in cells)


def _is_caption(head: list[list[str]], index: int, entries: list[int]) -> bool:
    cells = head[index]
    below = head[next(other for other in entries if other > index)]
    if sum(map(bool, cells)) < max(3, sum(map(bool, below)) - 2) or any(
        is_date(c) or parse_hundredths(c) for c in cells
    ):
        return False
    return all(list(map(is_date, head[other])) != list(map(is_date, below)) for other in entries if other < index)


def _clean(cell: str) -> str:
    """Remove the quoting that some banks add for spreadsheets."""
    text = cell.strip().removeprefix('="').strip("\"' ")
    return "" if text in ("—", "--") else text


def _score(text: str, delimiter: str) -> tuple[bool, int, int, int]:
    """Rate a delimiter by whether it yields a known header, and then by how many rows have the same width."""
    try:
        rows = list(islice(csv.reader(io.StringIO(text[:65_536], newline=""), delimiter=delimiter), _MAX_PREAMBLE_ROWS))
    except csv.Error:
        return False, 0, 0, 0
    widths = Counter(len(cells) for cells in rows if len(cells) > 2 and any(map(is_date, map(_clean, cells))))
    width, count = widths.most_common(1)[0] if widths else (0, 0)
    return any(map(_is_header, rows)), count, width, sum(map(len, rows))


def _is_header(cells: Sequence[str]) -> bool:
    columns = match_headings(cells)
    return "date" in columns and not columns.keys().isdisjoint({"amount", "credit"})


@lru_cache(maxsize=1_024)
def is_date(text: str) -> bool:
    """Return whether a cell starts with a date in any order."""
    return any(parse_date(text, order) for order in DATE_ORDERS)


@lru_cache(maxsize=1_024)
def parse_date(text: str, order: str) -> date | None:
    """Return a date if it can be read in this order. Two-digit years come last, and points never follow the month."""
    with suppress(ValueError):
        if re.fullmatch(r"20[0-9]{6}(?:[0-9]{6}\[.*)?", text):
            return date.fromisoformat(text[:8])
        if match := _DATE.match(text.replace("年", "-").replace("月", "-")):
            first, separator, middle, last = match.groups()
            if first.isalpha():
                first, middle = middle, first
            if len(first) == 4:
                order = "ymd"
            elif middle.isalpha() or (separator == "." and order != "ymd"):
                order = "dmy"
            number = _parse_month(middle)
            parts = dict(zip(order, (int(first), number, int(last)), strict=True))
            year = parts["y"] + (2_000 if parts["y"] < 100 else 0)
            return date(year, parts["m"], parts["d"]) if 1_000 <= year < 2_100 else None
    return None


def _parse_month(text: str) -> int:
    if not text.isalpha():
        return int(text)
    return _MONTHS.index(text.lower()) + 1 if text.lower() in _MONTHS else find_month(text)


def list_date_orders(texts: Iterable[str]) -> list[str]:
    """Return the orders that read the most dates. If there are several, they give different days."""
    distinct = list(dict.fromkeys(texts))
    days = {order: tuple(day for text in distinct if (day := parse_date(text, order))) for order in DATE_ORDERS}
    years = {order: len({day.year for day in days[order]}) for order in days}
    most = max(map(len, days.values()))
    orders = [order for order in DATE_ORDERS if len(days[order]) == most]
    if len(orders) > 1 and "ymd" in orders and years["ymd"] >= years[orders[0]]:  # Two-digit years rarely come first.
        orders.remove("ymd")
    return orders[:1] if len({days[order] for order in orders}) == 1 else orders
