"""Quick order: read lines of product codes and quantities, and find the listings that they mean.

A line is never guessed. If its code fits several listings, or fits only loosely, the buyer chooses.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path

from msgspec import Struct

from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_quantity_input
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.models import ProductCode
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import MAX_CODE_MATCHES, SearchService
from coopnode.node.catalog.seller_share import share_first_page
from coopnode.node.inventory import fields
from coopnode.node.inventory.cell_escaping import unescape_formula
from coopnode.node.p2p.remote_catalogs import is_valid_sku
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity
from coopnode.shop.cart.models import MAX_CART_ITEMS, CartItem, validate_item_quantity
from coopnode.shop.imports import archives, code_tables
from coopnode.shop.imports.table_sources import MAX_HEADER_ROW, RawRow, UnreadableFileError
from coopnode.shop.orders.customer_accounts import get_accounts

MAX_CHOICES = 20
"""Offers shown for one ambiguous line. The seller column narrows them down."""
MAX_TOTAL_CHOICES = 2_000
"""Offers loaded for one order, which bounds the work and the size of the page."""
_MAX_FILE_ROWS = 100_000
_MAX_FILE_CHARS = 8_000_000
_MAX_COLUMNS = 200
_MAX_CELL_CHARS = 200
_MAX_LINE_CHARS = 2_000
_CODE_COLUMNS = {
    "sku": code_tables.SKU_NAMES,
    "part_number": code_tables.PART_NUMBER_NAMES,
    "gtin": r"(gtin|ean|upc)( ?\d+| code)?|barcode|code barres?",
}
_COLUMN_NAMES = _CODE_COLUMNS | {
    "quantity": "(order )?(quantity|qty)|(bestell)?menge|anzahl|quantite|qte",
    "seller": "seller|shop|supplier|vendor|anbieter|verkaufer|vendeur|lieferant|fournisseur|boutique",
}
_CODE_AND_QUANTITY = re.compile(r"(.*?[^ ,])[ ,]+(-?[0-9]+(?:[.,][0-9]+)?)")
_ZERO = re.compile(r"0+([.,]0+)?")
ListingKey = tuple[bytes, str]
"""(seller, SKU)"""


class QuickOrderLine(Struct, frozen=True):
    """One line as the buyer wrote it."""

    number: int
    code: str
    quantity: str
    seller: str = ""
    """The name or ID of the only seller to consider."""

    def __str__(self) -> str:
        """Format the line so that `parse_text` reads it back."""
        cells = (self.code, self.quantity, self.seller) if self.seller else (self.code, self.quantity)
        return ("\t" if ";" in "".join(cells) else "; ").join(cells)


class AmbiguousLine(Struct, frozen=True):
    """A line for which the buyer must choose an offer."""

    line: QuickOrderLine
    quantity: Quantity
    offers: list[ListingView]


@dataclass(slots=True)
class QuickOrderMatches:
    """Every line of a quick order, in its order and in exactly one of three lists."""

    items: list[CartItem] = field(default_factory=list)
    """A listing may occur more than once."""
    ambiguous: list[AmbiguousLine] = field(default_factory=list)
    rejected: list[tuple[QuickOrderLine, Message]] = field(default_factory=list)


def parse_text(text: str) -> list[QuickOrderLine]:
    """Parse pasted lines of a code, a quantity (default 1) and optionally a seller. Raises InvalidInputError."""
    rows = [(number, line) for number, line in enumerate(text.splitlines()[:_MAX_FILE_ROWS], 1) if line.strip()]
    first_rows = (line[:_MAX_LINE_CHARS].split(",") for _, line in rows[:MAX_HEADER_ROW])
    csv_header = next(filter(_is_header_row, first_rows), ())
    return _parse_rows([(number, _split_line(line, len(csv_header))) for number, line in rows])


def read_file(path: Path) -> list[QuickOrderLine]:
    """Read the lines of a CSV file or spreadsheet, with or without a header. Raises InvalidInputError."""
    rows: dict[int, tuple[str, ...]] = {}
    size_chars = 0
    with path.open("rb") as file:
        head = file.read(4)
    with suppress(UnreadableFileError):  # `open_table` reports it
        if archives.is_archive(path, head):  # a stranger's two megabytes could unpack to hundreds
            raise InvalidInputError("{name} is not a table. Save it as CSV.", name=path.name)
    with code_tables.open_table(path, _is_header) as table:
        for row in table.iter_raw_rows():
            if not isinstance(row, RawRow):
                raise code_tables.InvalidRowsError([row])
            size_chars += len(row.cells) + sum(map(len, row.cells))
            if len(rows) >= _MAX_FILE_ROWS or size_chars > _MAX_FILE_CHARS:
                raise _too_many_lines_error()
            # The garbage collector stops tracking tuples of strings. This many lists would cause a full collection.
            rows[row.number] = tuple(cell[:_MAX_LINE_CHARS] for cell in row.cells[:_MAX_COLUMNS])
    if all(len(cells) <= 1 for cells in rows.values()):  # a text file
        rows = {number: tuple(_split_line(cells[0])) for number, cells in rows.items() if cells}
    return _parse_rows(rows.items())


def _split_line(text: str, column_count: int = 0) -> list[str]:
    """Split a line into cells. "A,2,5" is 2.5 of A, unless the header's *column_count* has room for all three."""
    text = text[:_MAX_LINE_CHARS].strip(" ")
    delimiter = next((char for char in "\t;" if char in text), ",")
    cells = next(csv.reader([" ".join(text.splitlines())], delimiter=delimiter), [])
    fits_header = 1 < len(cells) <= column_count
    if delimiter == "," and not fits_header and (match := _CODE_AND_QUANTITY.fullmatch(text)):
        return [match[1].strip('"'), match[2]]
    return cells


def _is_header(cells: Iterable[str]) -> bool:
    return not code_tables.match_columns(cells, _COLUMN_NAMES).keys().isdisjoint(_CODE_COLUMNS)


def _is_header_row(cells: Sequence[str]) -> bool:
    return _is_header(cells) and not any(cell.strip().isdigit() for cell in cells)


def _parse_rows(rows: Collection[tuple[int, Sequence[str]]]) -> list[QuickOrderLine]:
    code_indexes = [0]
    quantity_index = 1
    seller_index = 2
    first = 0
    for position, (_, cells) in enumerate(islice(rows, MAX_HEADER_ROW)):
        if _is_header_row(cells):
            columns = {
                name: cells.index(names[0]) for name, names in code_tables.match_columns(cells, _COLUMN_NAMES).items()
            }
            if "quantity" not in columns:
                raise InvalidInputError("The header row has no column named 'quantity'. Add or rename one.")
            code_indexes = [columns[name] for name in _CODE_COLUMNS if name in columns]
            quantity_index = columns["quantity"]
            seller_index = columns.get("seller", -1)
            first = position + 1
            break
    lines = []
    for number, cells in islice(rows, first, None):
        values = {
            index: unescape_formula(" ".join(cell.split()))[:_MAX_CELL_CHARS]
            for index, cell in enumerate(cells)
            if cell
        }
        code = next(filter(None, map(values.get, code_indexes)), "")
        quantity = values.get(quantity_index, "")
        # An order form lists all products, and only those with a quantity are wanted.
        is_wanted = not _ZERO.fullmatch(quantity) if quantity else bool(code) and not first
        if is_wanted:
            lines.append(QuickOrderLine(number, code, quantity or "1", values.get(seller_index, "")))
        if len(lines) > MAX_CART_ITEMS:
            raise _too_many_lines_error()
    if not lines:
        raise InvalidInputError("Enter at least one product code with a quantity.")
    return lines


def _too_many_lines_error() -> InvalidInputError:
    return InvalidInputError("A quick order can have at most {limit} lines. Split it up.", limit=MAX_CART_ITEMS)


@dataclass(slots=True)
class _LineCandidates:
    """The listings that a line may mean."""

    line: QuickOrderLine
    quantity: Quantity
    seller: bytes | None
    keys: list[ListingKey]
    is_exact: bool = True

    @property
    def is_certain(self) -> bool:
        return self.is_exact and len(self.keys) == 1


class QuickOrderMatcher:
    """Finds listings by code for the customer whose prices *catalog* shows, or for a guest.

    The customer's own part numbers come first, and so are never part of a search that is forwarded to another node.
    """

    def __init__(self, tx: Transaction, context: NodeContext, catalog: CatalogReader, search: SearchService) -> None:
        self._tx = tx
        self._catalog = catalog
        self._search = search
        customer_id = catalog.customer_id
        self._contracts = {} if customer_id is None else get_accounts(tx).list_contracts(context, customer_id)
        self._sellers = frozenset(catalog.list_member_ids()) - {customer_id}
        self._sellers_by_name: dict[str, bytes] = {}

    def match_lines(self, lines: Iterable[QuickOrderLine]) -> QuickOrderMatches:
        """Sort lines into items, choices and rejections. Raises CorruptIndexError."""
        matches = QuickOrderMatches()
        rows = []
        for line in lines:
            try:
                rows.append(self._check_line(line))
            except InvalidInputError as error:
                matches.rejected.append((line, error.message))
        self._search_codes([row for row in rows if not row.keys and is_valid_sku(row.line.code)])
        offers = self._load_offers([row for row in rows if not row.is_certain])
        for row in rows:
            choices = [offer for key in row.keys[:MAX_CHOICES] if (offer := offers.get(key)) is not None]
            if row.is_exact and all(key in offers for key in row.keys):  # a hidden listing causes no doubt
                row.keys = [key for key in row.keys if offers[key] is not None]
            if row.is_certain:
                matches.items.append(CartItem(*row.keys[0], row.quantity))
            elif choices:
                matches.ambiguous.append(AmbiguousLine(row.line, row.quantity, choices))
            else:
                matches.rejected.append((row.line, _explain_no_match(row, offers)))
        matches.rejected.sort(key=lambda rejection: rejection[0].number)
        return matches

    def _check_line(self, line: QuickOrderLine) -> _LineCandidates:
        quantity = validate_item_quantity(parse_quantity_input(line.quantity))
        seller = self._find_seller(line.seller) if line.seller else None
        numbered = (
            (supplier, sku)
            for supplier, contract in self._contracts.items()
            if seller in (None, supplier)
            for sku in contract.find_skus(line.code)
        )
        return _LineCandidates(line, quantity, seller, self._filter(numbered))

    def _search_codes(self, rows: Sequence[_LineCandidates]) -> None:
        """Set each row's listings to those with its SKU or GTIN, or else to those with a similar SKU or an MPN."""
        codes = [ProductCode(row.line.code, False, row.seller) for row in rows]
        gtins = [ProductCode(fields.find_gtin(row.line.code), True, row.seller) for row in rows]
        wanted = list(dict.fromkeys(code for code in (*codes, *gtins) if code.code))
        results = dict(zip(wanted, self._search.find_by_codes(self._tx, wanted), strict=True))
        for row, code, gtin in zip(rows, codes, gtins, strict=True):
            similar = self._filter(results[code])
            same_sku = [key for key in similar if key[1].casefold() == code.code.casefold()]
            exact = self._filter((*same_sku, *results.get(gtin, ())))
            row.keys = exact or similar
            row.is_exact = bool(exact) and len(results[code]) < MAX_CODE_MATCHES

    def _filter(self, keys: Iterable[ListingKey]) -> list[ListingKey]:
        """Return the listings of the sellers that the buyer can order from, those with a contract first."""
        valid = {key for key in keys if key[0] in self._sellers and is_valid_sku(key[1])}
        ranked = sorted(valid, key=lambda key: (key[0] not in self._contracts, key))
        return share_first_page(ranked, MAX_CHOICES, lambda key: key[0])

    def _load_offers(self, rows: Iterable[_LineCandidates]) -> dict[ListingKey, ListingView | None]:
        keys = list(dict.fromkeys(key for row in rows for key in row.keys[:MAX_CHOICES]))[:MAX_TOTAL_CHOICES]
        self._catalog.prefetch_listings(keys)
        return {key: self._catalog.get_listing(*key) for key in keys}

    def _find_seller(self, text: str) -> bytes:
        if not self._sellers_by_name:
            self._sellers_by_name = {self._catalog.get_member_name(key).casefold(): key for key in self._sellers}
            self._sellers_by_name |= {key.hex(): key for key in self._sellers}
        if (seller := self._sellers_by_name.get(text.casefold())) is None:
            raise InvalidInputError("No seller is named '{name}'.", name=text)
        return seller


def _explain_no_match(row: _LineCandidates, offers: Mapping[ListingKey, ListingView | None]) -> Message:
    if any(key not in offers for key in row.keys):
        return Message("Several products have this code. Add the seller's name to the line.")
    try:
        fields.reject_rounded_number(row.line.code)
    except ParseError as error:
        return Message("{reason:sentence}", reason=error)
    return Message("No product has this code.")
