"""Importer for Shopify's multi-location inventory CSV.

Updates the stock of existing listings by SKU. The first location in the file becomes the default location; the others
keep their names.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_quantity
from coopnode.common.text import slugify
from coopnode.inventory.importers.html_to_text import truncate_utf8
from coopnode.inventory.importers.models import BadRow, ImportedListing, ImportedStockLevel, ImportFormat, RowResult
from coopnode.inventory.importers.tables import TableRow, TableSource
from coopnode.protocol.limits import MAX_LOCATION_BYTES

REQUIRED_FIELDS = ("Handle", "SKU", "Location", "Available or On hand")
_QUANTITY_COLUMNS = ("available (not editable)", "available", "on hand (new)", "on hand (current)", "on hand")
"""Stock quantity columns in order of preference. "On hand" includes stock that is already committed to orders."""


def matches_format(columns: frozenset[str]) -> bool:
    """Return whether the column names match this format."""
    return {"handle", "sku", "location"} <= columns and not columns.isdisjoint(_QUANTITY_COLUMNS)


def read_stock_updates(table: TableSource, _currency: str) -> Iterator[RowResult]:
    """Yield the stock of each variant at each location."""
    default_location = ""
    for row in table.iter_rows():
        if isinstance(row, BadRow):
            yield row
            continue
        default_location = default_location or row.get("location")
        try:
            yield _parse_stock_update(row, default_location)
        except ParseError as error:
            yield row.to_bad_row(error.message)


def _parse_stock_update(row: TableRow, default_location: str) -> RowResult:
    options = [row.get(f"option{n} value") for n in (1, 2, 3)]
    option_values = [value for value in options if value and value != "Default Title"]
    sku = row.get("sku").lstrip("'") or slugify(row.get("handle"), *option_values)
    quantity = next(filter(None, map(row.get, _QUANTITY_COLUMNS)), "")
    if not quantity or quantity.casefold() == "not stocked":
        return row.to_skipped_row(Message("not stocked at this location"))
    location = "" if row.get("location") == default_location else truncate_utf8(row.get("location"), MAX_LOCATION_BYTES)
    quantity_milli = 0 if quantity.startswith("-") else parse_quantity(quantity, decimal=".")
    return ImportedListing(
        sku, {}, (ImportedStockLevel(location, quantity_milli),), row.number, row.line_if_different()
    )


FORMAT = ImportFormat(
    "shopify-inventory",
    Message("Shopify inventory export"),
    REQUIRED_FIELDS,
    TableSource,
    matches_format,
    read_stock_updates,
)
