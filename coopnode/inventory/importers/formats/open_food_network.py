"""Importer for Open Food Network product lists and hub inventories.

Rows with the same producer and name are variants of one product, distinguished by size or display name.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from coopnode.common import units
from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_price, parse_quantity
from coopnode.common.text import slugify
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.html_to_text import html_to_text
from coopnode.inventory.importers.models import ImportedListing, ImportedStockLevel, ImportFormat, RowResult, parse_rows
from coopnode.inventory.importers.tables import TableRow, TableSource

REQUIRED_FIELDS = ("producer", "name", "units", "unit_type", "price", "on_hand")
_KILOLITER = "kl"
"""Open Food Network's symbol for 1000 liters, which needs special handling because other formats lack it."""


def matches_format(columns: frozenset[str]) -> bool:
    """Return whether the column names match this format."""
    return set(REQUIRED_FIELDS) <= columns


def read_listings(table: TableSource, currency: str) -> Iterator[RowResult]:
    """Yield the table's listings. The file names no currency, so prices are in `currency`."""
    return parse_rows(table.iter_rows(), lambda row: _parse_listing(row, currency))


def _parse_listing(row: TableRow, currency: str) -> ImportedListing:
    name, variant = row.get("name"), row.get("display_name")
    if not name:
        raise ParseError("has no title")
    unit = _parse_unit(row)
    category = row.get("category")
    listing = {
        "title": fields.build_variant_title(name, [] if variant == name else [variant]),
        **unit,
        **fields.drop_empty(
            {
                "text": html_to_text(row.get("description")),
                "brand": row.get("producer")[:100],
                "category": fields.parse_category_path(category),
                "variant_of": slugify(row.get("producer"), name) if variant else "",
            }
        ),
    }
    if row.get("price"):
        listing |= {"price_minor": parse_price(row.get("price"), currency, decimal="."), "currency": currency}
    sku = row.get("sku") or slugify(row.get("producer"), name, variant, row.get("units"), row.get("unit_type"))
    return row.to_listing(sku, listing, _parse_stock(row))


def _parse_unit(row: TableRow) -> dict[str, Any]:
    """Parse the pack size, such as "500" and "g". Without a unit type, the product is counted in pieces."""
    size, unit_type = row.get("units") or "1", row.get("unit_type").casefold()
    if not unit_type:
        unit_name = row.get("variant_unit_name")
        unit_fields: dict[str, Any] = {"unit": "C62", "pack_milli": parse_quantity(size, decimal=".")}
        return unit_fields | ({"attributes": {"Sold by": unit_name}} if unit_name else {})
    named_unit = units.find_unit("l" if unit_type == _KILOLITER else unit_type)
    if named_unit is None or named_unit.unit.base_unit is None:
        raise ParseError(
            "'{unit_type}' is not an Open Food Network unit: use g, kg, T, mL, L, kL, lb or oz",
            unit_type=unit_type[:40],
        )
    factor = 1_000 if unit_type == _KILOLITER else named_unit.multiplier
    return {"unit": named_unit.unit.code, "pack_milli": parse_quantity(size, decimal=".") * factor}


def _parse_stock(row: TableRow) -> tuple[ImportedStockLevel, ...]:
    if row.get("on_demand").casefold() in ("1", "true", "yes"):
        return (ImportedStockLevel(available=True),)
    on_hand = row.get("on_hand")
    return (ImportedStockLevel(quantity_milli=parse_quantity(on_hand, decimal=".")),) if on_hand else ()


FORMAT = ImportFormat(
    "openfood",
    Message("Open Food Network product list or inventory"),
    REQUIRED_FIELDS,
    TableSource,
    matches_format,
    read_listings,
)
