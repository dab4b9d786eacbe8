"""Read price lists from CSV files and spreadsheets, and write them as CSV.

A file with any invalid row is rejected as a whole, because a customer must never get half of a contract.
"""

from __future__ import annotations

import csv
import io
import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from datetime import UTC, date, datetime
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import TypeVar

from msgspec import Struct

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.text import escape_csv_formula
from coopnode.modules.trade_accounts.price_lists.tables import PriceListRow
from coopnode.node.inventory import fields
from coopnode.protocol.decimals import PRICE_PLACES, decode_decimal, encode_decimal, round_to_places
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import MAX_PRICE_MINOR, MAX_SKU_BYTES
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.protocol.orders.price_lists import MAX_LINES_PER_SKU, MAX_PRICE_LINES
from coopnode.shop.imports import code_tables
from coopnode.shop.imports.column_names import describe_price_column
from coopnode.shop.imports.models import BadRow
from coopnode.shop.imports.table_sources import TableRow, TableSource, format_columns

ALL_PRODUCTS = "*"
"""In the SKU column. An empty cell is an error, so that a slip cannot discount the whole catalog."""
_COLUMN_NAMES = {
    "sku": code_tables.SKU_NAMES,
    "part_number": code_tables.PART_NUMBER_NAMES,
    "min_quantity": "(min |minimum |from |tier |break )?(quantity|qty)( from| break)?|(ab |mindest|staffel)?menge"
    "|staffel|quantite( min| minimum| minimale)?",
    "per": "per|price (unit|per)|base quantity|pe|preiseinheit",
    "discount_percent": "(discount|rabatt|remise)( percent| prozent)?|percent",
    "valid_from": "(valid |date )?from|start( date)?|gultig (ab|von)|valable du|date de debut",
    "valid_until": "(valid |date )?(until|to)|end( date)?|gultig bis|valable (jusqu )?au|date de fin",
    "currency": "currency|wahrung|devise",
    "category": "category|kategorie|categorie",
    "tag": "tag",
    "applies_to_tiers": "applies to tiers",
    "price": r"(?!.*(list|regular|retail|public|standard|cost|uvp|rrp|msrp|catalog|einkauf|achat|\bold\b|\bek\b))"
    ".*(price|preis|prix).*",
}
_EXPORT_COLUMNS = tuple(name for name in _COLUMN_NAMES if name not in ("per", "sku", "price"))
_CURRENCY_MARK = re.compile("[^0-9.,' \u00a0\u202f+()-]")
T = TypeVar("T")


class ParsedPriceList(Struct, frozen=True):
    """The contents of a price list file."""

    lines: list[PriceLine]
    currency: str
    tax_included: bool | None
    """As the name of the price column says, such as "Net price"."""
    ignored_columns: list[str]

    def resolve_tax_basis(self, chosen: bool | None) -> bool | None:
        """Return whether the prices include tax. Raises InvalidInputError if *chosen* contradicts the file."""
        if None not in (chosen, self.tax_included) and chosen != self.tax_included:
            raise InvalidInputError("The name of the price column contradicts the tax setting. Change one of them.")
        return self.tax_included if chosen is None else chosen


def read_price_list(path: Path, currency: str) -> ParsedPriceList:
    """Read a price list. *currency* applies unless the file names one. Raises InvalidInputError."""
    with code_tables.open_table(path, lambda names: len(code_tables.match_columns(names, _COLUMN_NAMES)) > 1) as table:
        columns = _select_columns(table)
        rows = list(islice(table.iter_rows(), MAX_PRICE_LINES + 1))
    price_column = describe_price_column(columns.get("price", ""), currency)
    if price_column.measure:
        raise InvalidInputError("Contract prices must be per unit of sale, not per {unit}.", unit=price_column.measure)
    if not 0 < len(rows) <= MAX_PRICE_LINES:
        raise InvalidInputError("A price list must have 1 to {limit} lines.", limit=MAX_PRICE_LINES)
    bad_rows = [row for row in rows if isinstance(row, BadRow)]
    cells = {
        row.number: {field: row.get(column) for field, column in columns.items()}
        for row in rows
        if isinstance(row, TableRow)
    }
    named_currency = next(filter(None, (row.get("currency") for row in cells.values())), "").upper()
    parser = PriceLineParser(
        named_currency.replace("€", "EUR") or price_column.currency or currency,
        table.decimal_separator or money.detect_decimal_separator(row.get("price", "") for row in cells.values()),
        price_column.base_quantity or 1,
        is_in_minor_units=price_column.is_in_minor_units,
    )
    if table.decimal_separator is not None:  # a spreadsheet, which stores a cell that shows 10 % as 0.1
        reason = Message("the discount is ambiguous: format the column as text, and enter it with a percent sign")
        fractions = (
            number for number, row in cells.items() if re.fullmatch(r"0\.\d+", row.get("discount_percent", ""))
        )
        bad_rows += (BadRow(number, reason) for number in fractions)
    lines = _parse_rows(parser, cells, bad_rows)
    if bad_rows:
        raise code_tables.InvalidRowsError(sorted(bad_rows, key=lambda row: row.row))
    ignored = [name for name in table.header if name and name.casefold() not in columns.values()]
    return ParsedPriceList(lines, parser.currency, price_column.tax_included, ignored)


def _select_columns(table: TableSource) -> dict[str, str]:
    matches = code_tables.match_columns(table.columns, _COLUMN_NAMES)
    if "sku" not in matches or matches.keys().isdisjoint(("price", "discount_percent", "part_number")):
        raise InvalidInputError(
            "A price list needs the column sku, and price, discount_percent or part_number. Found: {columns}.",
            columns=format_columns(table),
        )
    for field, columns in matches.items():
        if len(columns) > 1:
            raise InvalidInputError(
                "Several columns could be '{field}': {columns}. Remove all but one.",
                field=field,
                columns=truncate_input(", ".join(columns)),
            )
    return {field: columns[0] for field, columns in matches.items()}


def _parse_rows(
    parser: PriceLineParser, rows: Mapping[int, Mapping[str, str]], bad_rows: list[BadRow]
) -> list[PriceLine]:
    lines: list[PriceLine] = []
    first_rows: dict[tuple[object, ...], int] = {}
    counts: Counter[str] = Counter()
    for number, cells in rows.items():
        try:
            line = parser.parse(cells)
            if (first := first_rows.setdefault(get_line_key(line), number)) != number:
                raise ParseError("row {row} has the same product, minimum quantity and dates", row=first)
            counts[line.sku] += 1
            if counts[line.sku] > MAX_LINES_PER_SKU:
                raise ParseError("more than {limit} lines apply to the same products", limit=MAX_LINES_PER_SKU)
            lines.append(line)
        except ParseError as error:
            bad_rows.append(BadRow(number, error.message, None))
    return lines


def get_line_key(line: PriceLine) -> tuple[object, ...]:
    """Return the conditions of a line, which must differ from those of every other line in its list."""
    return line.sku, line.category, line.tag, line.min_quantity, line.from_ms, line.until_ms


class PriceLineParser:
    """Parses the cells of one file or form. *decimal* is its decimal separator, and prices are for *per* units."""

    def __init__(self, currency: str, decimal: str | None, per: int = 1, *, is_in_minor_units: bool = False) -> None:
        self.currency = currency
        self._decimal = decimal
        self._per = per
        self._exponent = 0 if is_in_minor_units else money.currency_exponent(currency)

    def parse(self, cells: Mapping[str, str]) -> PriceLine:
        """Return the line for cells that are keyed by field. Raises ParseError."""

        def parse_cell(field: str, parse: Callable[[str], T], default: T) -> T:
            try:
                return parse(text) if (text := cells.get(field, "").strip()) else default
            except ParseError as error:
                raise ParseError("{column}: {reason}", column=field, reason=error) from error

        if cells.get("currency", "").upper().replace("€", "EUR") not in ("", self.currency):
            raise ParseError("all prices of a list must be in {currency}", currency=self.currency)
        sku = parse_cell("sku", _parse_code, "")
        per = parse_cell("per", self._parse_count, self._per)
        line = PriceLine(
            "" if sku == ALL_PRODUCTS else sku,
            parse_cell("min_quantity", self._parse_count, 1),
            parse_cell("price", lambda text: self._parse_price(text, per), None),
            parse_cell("discount_percent", _parse_percent, 0),
            parse_cell("valid_from", _parse_day_ms, 0),
            parse_cell("valid_until", lambda text: (start := _parse_day_ms(text)) and start + DAY_MS - 1, 0),
            parse_cell("part_number", _parse_code, ""),
        )
        if not line.sku:  # next to a SKU, a category only describes the product
            category = " > ".join(parse_cell("category", fields.parse_category_path, []))
            line = line._replace(category=category, tag=cells.get("tag", "").strip())
        if parse_cell("applies_to_tiers", fields.parse_bool, False):
            line = line._replace(applies_to_tiers=True)
        _check_line(line, has_sku=bool(sku))
        return line

    def _parse_count(self, text: str) -> int:
        count = fields.parse_integer(text, decimal=self._decimal)
        if count > 10**9:
            raise ParseError("'{text}' has too many digits", text=truncate_input(text))
        return max(count, 1)

    def _parse_price(self, text: str, per: int) -> int | str:
        if self._exponent == money.currency_exponent(self.currency) and (
            not self._exponent or _CURRENCY_MARK.search(text)
        ):
            price_minor = decode_decimal(money.parse_price(text, self.currency, decimal=self._decimal))
        else:  # a contract price may have more decimals than its currency
            price_minor = decode_decimal(money.parse_number(text, decimal=self._decimal).scaleb(self._exponent))
        if per > 1 or not isinstance(price_minor, int):
            price_minor = round_to_places(Fraction(price_minor) / per, PRICE_PLACES)
        if not price_minor:
            raise ParseError("the price is 0; for free goods, give a discount of 100 percent")
        if price_minor > MAX_PRICE_MINOR:
            raise ParseError("'{text}' exceeds the maximum price", text=truncate_input(text))
        return encode_decimal(price_minor)


def _check_line(line: PriceLine, *, has_sku: bool) -> None:
    has_price = line.unit_price_minor is not None
    if not (has_sku or line.category or line.tag):
        raise ParseError("enter a SKU, a category, a tag, or * as the SKU for all products")
    if has_price and line.discount_bp:
        raise ParseError("enter either a price or a discount")
    if not (has_price or line.discount_bp or line.part_number):
        raise ParseError("enter a price, a discount or a part number")
    if not line.sku and (line.part_number or (has_price and not (line.category or line.tag))):
        raise ParseError("a part number or a fixed price cannot apply to all products")
    if 0 < line.until_ms < line.from_ms:
        raise ParseError("the last day is before the first")


def _parse_code(text: str) -> str:
    fields.reject_rounded_number(text)
    if len(text.encode()) > MAX_SKU_BYTES or not text.replace("\u00a0", " ").isprintable():
        raise ParseError("'{text}' is too long or has control characters", text=truncate_input(text))
    return text


def _parse_percent(text: str) -> int:
    discount_bp = money.parse_number(text.replace("%", ""), decimal=".,") * 100
    if discount_bp > 10_000 or discount_bp != int(discount_bp):
        raise ParseError("expected 0 to 100 percent with at most two decimals")
    return int(discount_bp)


def _parse_day_ms(text: str) -> int:
    day = fields.parse_date(text)
    return 0 if day is None else max(1, (day.toordinal() - date(1970, 1, 1).toordinal()) * DAY_MS)


def format_cells(line: PriceLine, currency: str) -> dict[str, str]:
    """Return a line as the cells that `PriceLineParser` reads."""
    price = line.unit_price_minor
    return {
        "sku": line.sku or ALL_PRODUCTS,
        "price": "" if price is None else _format_price(price, currency),
        "part_number": line.part_number,
        "min_quantity": str(line.min_quantity),
        "discount_percent": money.format_tax_rate(line.discount_bp) if line.discount_bp else "",
        "valid_from": _format_day(line.from_ms),
        "valid_until": _format_day(line.until_ms),
        "currency": currency,
        "category": line.category,
        "tag": line.tag,
        "applies_to_tiers": "yes" if line.applies_to_tiers else "",
    }


def _format_price(price_minor: int | str, currency: str) -> str:
    text = money.format_amount(decode_decimal(price_minor), currency)
    return f"{text}0" if len(text.partition(".")[2]) == 3 else text  # "1.234" could be read as a thousand


def _format_day(time_ms: int) -> str:
    last_ms = 253_402_300_799_999  # the end of the year 9999
    return datetime.fromtimestamp(min(time_ms, last_ms) // 1_000, UTC).date().isoformat() if time_ms else ""


def write_csv(price_list: PriceListRow, lines: Iterable[PriceLine]) -> str:
    """Return a price list as CSV that `read_price_list` reads back."""
    file = io.StringIO()
    writer = csv.writer(file)
    price_column = {None: "price", True: "gross_price", False: "net_price"}[price_list.tax_included]
    writer.writerow(("sku", price_column, *_EXPORT_COLUMNS))
    writer.writerows(map(escape_csv_formula, format_cells(line, price_list.currency).values()) for line in lines)
    return file.getvalue()
