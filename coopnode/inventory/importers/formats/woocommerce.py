"""Importer for WooCommerce product CSV exports, including variable products.

Only the variations of a variable product are listed. They inherit its title, description, category and images, and are
buffered if they precede it in the file. Unpublished, hidden, grouped and external products are skipped. A sale price
with dates is ignored in favor of the regular price.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from decimal import Decimal
from typing import Any

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number, parse_price, parse_quantity
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.formats.woocommerce_headers import is_full_export, translate_columns, translate_table
from coopnode.inventory.importers.html_to_text import html_to_text
from coopnode.inventory.importers.models import (
    BadRow,
    ImportedListing,
    ImportedStockLevel,
    ImportFormat,
    RowResult,
    SkippedRow,
)
from coopnode.inventory.importers.tables import TableRow, TableSource

REQUIRED_FIELDS = ("ID", "Type", "SKU", "Name", "Regular price")
_GTIN = "gtin, upc, ean, or isbn"
_COMMA = re.compile(r"(?<!\\),")
_ATTRIBUTE = re.compile(r"attribute (\d+) name")
_WEIGHT = re.compile(r"weight \((kg|g|lbs|oz)\)")
_GRAMS_PER_UNIT = {"kg": Decimal(1000), "g": Decimal(1), "lbs": Decimal("453.59237"), "oz": Decimal("28.349523125")}
_INHERITED_FIELDS = ("text", "category", "tags", "image_urls", "brand")


def matches_format(columns: frozenset[str]) -> bool:
    """Return whether the column names match this format in any language."""
    return is_full_export(columns) or {"type", "sku", "name", "regular price", "published"} <= set(
        translate_columns(tuple(sorted(columns)))
    )


@dataclass(frozen=True, slots=True)
class _VariableProduct:
    """The data that variations inherit from their parent product."""

    sku: str
    listing: dict[str, Any]
    skip_reason: Message | None
    is_in_stock: bool


def read_listings(table: TableSource, currency: str) -> Iterator[RowResult]:
    """Yield the table's listings. The file names no currency, so prices are in `currency`."""
    table = translate_table(table)
    parser = WooCommerceRowParser(table.columns, currency)
    orphans: list[TableRow] = []
    for row in table.iter_rows():
        if isinstance(row, BadRow):
            yield row
        elif "variation" in _parse_types(row) and row.get("parent") not in parser.parents:
            orphans.append(row)
        else:
            yield parser.parse_row(row)
    for row in orphans:
        yield parser.parse_row(row)


class WooCommerceRowParser:
    """Parses one shop's product rows, from a file or the API, and tracks its variable products."""

    def __init__(self, columns: tuple[str, ...], currency: str) -> None:
        self.parents: dict[str, _VariableProduct] = {}
        self._currency = currency
        self._attributes = [match[1] for match in map(_ATTRIBUTE.fullmatch, columns) if match]
        self._weight = next((match for match in map(_WEIGHT.fullmatch, columns) if match), None)

    def parse_row(self, row: TableRow) -> RowResult:
        try:
            types = _parse_types(row)
            if "variable" in types:
                return self._register_parent(row)
            if "variation" in types:
                return self._parse_variation(row)
            skip_reason = _get_skip_reason(row, types)
            if skip_reason:
                return row.to_skipped_row(skip_reason)
            return _build_listing(
                row, _parse_sku(row), self._parse_fields(row, fields.parse_title(row.get("name"))), _parse_stock(row)
            )
        except ParseError as error:
            return row.to_bad_row(error.message)

    def _register_parent(self, row: TableRow) -> SkippedRow:
        sku, skip_reason = _parse_sku(row), _get_skip_reason(row, {"simple"})
        listing = self._parse_fields(row, fields.parse_title(row.get("name")))
        stock = _parse_stock(row)
        parent = _VariableProduct(sku, listing, skip_reason, bool(stock.available or stock.quantity_milli))
        self.parents[sku] = parent
        # The export refers to a parent without a SKU by its ID.
        self.parents[f"id:{row.get('id')}"] = parent
        return row.to_skipped_row(skip_reason or Message("a variable product is sold through its variations"))

    def _parse_variation(self, row: TableRow) -> ImportedListing | BadRow | SkippedRow:
        parent = self.parents.get(row.get("parent"))
        if parent is None:
            return row.to_bad_row(
                Message(
                    "the variable product '{parent}' of this variation is not in the file", parent=row.get("parent")
                )
            )
        skip_reason = parent.skip_reason or _get_skip_reason(row, {"simple"})
        if skip_reason:
            return row.to_skipped_row(skip_reason)
        options = self._parse_attributes(row)
        listing = self._parse_fields(row, fields.build_variant_title(parent.listing["title"], options.values()))
        for name in _INHERITED_FIELDS:
            if not listing.get(name) and parent.listing.get(name):
                listing[name] = parent.listing[name]
        listing["variant_of"] = parent.sku
        return _build_listing(row, _parse_sku(row), listing, _parse_stock(row, parent))

    def _parse_fields(self, row: TableRow, title: str) -> dict[str, Any]:
        listing: dict[str, Any] = {"title": title}
        regular, sale = row.get("regular price"), _get_sale_price(row)
        if sale or regular:
            listing["price_minor"] = parse_price(sale or regular, self._currency)
            listing["currency"] = self._currency
        text = html_to_text(_unescape_newlines(row.get("description") or row.get("short description")))
        values = {
            "text": text,
            "category": fields.parse_category_path(_split_list(row.get("categories"))[0]),
            "tags": fields.parse_tags(row.get("tags"), ","),
            "image_urls": fields.filter_urls(_split_list(row.get("images"))),
            "brand": _split_list(row.get("brands"))[0],
            "attributes": self._parse_attributes(row),
            "weight_g": self._parse_weight_g(row),
        }
        listing |= {name: value for name, value in values.items() if value}
        fields.apply_barcode(row.get(_GTIN), listing)
        return listing

    def _parse_attributes(self, row: TableRow) -> dict[str, str]:
        """Return the attributes that have a value in this row."""
        pairs = ((row.get(f"attribute {n} name"), row.get(f"attribute {n} value(s)")) for n in self._attributes)
        return {name: ", ".join(_split_list(value)) for name, value in pairs if name and value}

    def _parse_weight_g(self, row: TableRow) -> int:
        if self._weight is None or not row.get(self._weight[0]):
            return 0
        weight = parse_number(row.get(self._weight[0]), decimal=".,")
        return round(weight * _GRAMS_PER_UNIT[self._weight[1]])


def _parse_types(row: TableRow) -> set[str]:
    return {part.strip() for part in row.get("type").casefold().split(",")}


def _get_skip_reason(row: TableRow, types: set[str]) -> Message | None:
    """Return why the row is skipped, or None."""
    if row.get("published") in ("0", "-1"):
        return Message("not published in the shop")
    if row.get("visibility in catalog").casefold() == "hidden":
        return Message("hidden from the shop's catalog")
    if "grouped" in types:
        return Message("a grouped product: its parts are listed separately")
    if "external" in types:
        return Message("an external product: another shop sells it")
    if "simple" not in types:
        return Message("unsupported product type '{type}'", type=row.get("type")[:40])
    return None


def _parse_sku(row: TableRow) -> str:
    sku, product_id = row.get("sku"), row.get("id")
    if not sku and not product_id:
        raise ParseError("has neither SKU nor ID")
    return sku or f"woo-{product_id}"


def _build_listing(row: TableRow, sku: str, listing: dict[str, Any], stock: ImportedStockLevel) -> ImportedListing:
    return ImportedListing(sku, listing, (stock,), row.number, row.line_if_different())


def _get_sale_price(row: TableRow) -> str:
    dated = row.get("date sale price starts") or row.get("date sale price ends")
    return "" if dated else row.get("sale price")


def _parse_stock(row: TableRow, parent: _VariableProduct | None = None) -> ImportedStockLevel:
    """Return the stock quantity, or only availability if stock is untracked or on backorder."""
    quantity, in_stock = row.get("stock"), row.get("in stock?").casefold()
    if quantity == "parent" and parent is not None:
        # The quantity is shared by all variations; copying it to each would oversell.
        return ImportedStockLevel(available=parent.is_in_stock)
    if not quantity or quantity == "parent":
        return ImportedStockLevel(available=in_stock not in ("0", "no", "false", ""))
    oversold = quantity.startswith("-")
    quantity_milli = 0 if oversold else parse_quantity(quantity, decimal=".")
    if quantity_milli == 0 and row.get("backorders allowed?").casefold() in ("1", "notify"):
        return ImportedStockLevel(available=True)
    return ImportedStockLevel(quantity_milli=quantity_milli)


def _split_list(cell: str) -> list[str]:
    """Split a list at unescaped commas."""
    return [part.strip().replace("\\,", ",") for part in _COMMA.split(cell)]


def _unescape_newlines(text: str) -> str:
    """Convert the export's escaped newlines to real ones."""
    return text.replace("\\\\n", "\0").replace("\\n", "\n").replace("\0", "\\n")


FORMAT = ImportFormat(
    "woocommerce", Message("WooCommerce product export"), REQUIRED_FIELDS, TableSource, matches_format, read_listings
)
