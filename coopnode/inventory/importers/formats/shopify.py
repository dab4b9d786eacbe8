"""Importer for Shopify product CSV exports, with the column names from before and after 2024.

The rows of a product share a handle (its URL slug) and must be consecutive. The first row describes the product, each
row with an option or price is a variant, and any other row adds an image. Draft, archived and unpublished products are
skipped.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import groupby
from typing import Any

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number, parse_price, parse_quantity
from coopnode.common.text import slugify
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.html_to_text import html_to_text
from coopnode.inventory.importers.models import BadRow, ImportedListing, ImportedStockLevel, ImportFormat, RowResult
from coopnode.inventory.importers.tables import TableRow, TableSource

REQUIRED_FIELDS = ("Handle or URL handle", "Title", "Variant Price or Price")
_COLUMN_ALIASES: dict[str, tuple[str, ...]] = {
    "handle": ("handle", "url handle"),
    "title": ("title",),
    "text": ("body (html)", "description"),
    "brand": ("vendor",),
    "type": ("type",),
    "category": ("product category", "google shopping / google product category"),
    "tags": ("tags",),
    "published": ("published", "published on online store"),
    "status": ("status",),
    "sku": ("variant sku", "sku"),
    "price": ("variant price", "price"),
    "barcode": ("variant barcode", "barcode"),
    "grams": ("variant grams", "weight value (grams)"),
    "tracker": ("variant inventory tracker", "inventory tracker"),
    "quantity": ("variant inventory qty", "inventory quantity"),
    "policy": ("variant inventory policy", "continue selling when out of stock"),
    "image": ("image src", "product image url"),
    "variant image": ("variant image", "variant image url"),
    "mpn": ("google shopping / mpn",),
}
_OPTIONS = (1, 2, 3)


def matches_format(columns: frozenset[str]) -> bool:
    """Return whether the column names match Shopify's old or new product export."""
    return "title" in columns and ({"handle", "variant price"} <= columns or {"url handle", "price"} <= columns)


def read_listings(table: TableSource, currency: str) -> Iterator[RowResult]:
    """Yield the table's listings. The file names no currency, so prices are in `currency`."""
    columns = map_columns(table.columns)
    for handle, group in groupby(table.iter_rows(), lambda row: _get_handle(row, columns)):
        rows = []
        for row in group:
            if isinstance(row, BadRow):
                yield row
            elif not handle:
                yield row.to_bad_row(Message("has no handle, so its product is unknown"))
            else:
                rows.append(row)
        if rows:
            yield from ShopifyProduct(handle, rows, columns, currency).parse_variants()


def map_columns(columns: Collection[str]) -> dict[str, list[str]]:
    """Map each product field to those of the file's columns that hold it."""
    return {name: [alias for alias in names if alias in columns] for name, names in _COLUMN_ALIASES.items()}


def _get_handle(row: TableRow | BadRow, columns: dict[str, list[str]]) -> str:
    return "" if isinstance(row, BadRow) else _first_cell(row, columns["handle"])


def _first_cell(row: TableRow, names: list[str]) -> str:
    return next((cell for cell in map(row.get, names) if cell), "")


class ShopifyProduct:
    """The rows of one product and its variants, from a file or the Shopify API."""

    def __init__(self, handle: str, rows: list[TableRow], columns: dict[str, list[str]], currency: str) -> None:
        self._handle = handle
        self._rows = rows
        self._columns = columns
        self._currency = currency
        self._option_names = [rows[0].get(f"option{n} name") for n in _OPTIONS]
        self._image_urls = [self._get_cell(row, "image") for row in rows]

    def parse_variants(self) -> Iterator[RowResult]:
        """Yield a listing for each variant, or the reason why it is invalid or skipped."""
        variants = [row for row in self._rows if self._get_cell(row, "price") or row.get("option1 value")]
        reason = self.get_skip_reason()
        for row in variants or self._rows[:1]:
            try:
                yield row.to_skipped_row(reason) if reason else self.parse_variant(row, has_siblings=len(variants) > 1)
            except ParseError as error:
                yield row.to_bad_row(error.message)

    def get_skip_reason(self) -> Message | None:
        """Return why the product is skipped, or None."""
        first = self._rows[0]
        status = self._get_cell(first, "status").casefold()
        if status and status != "active":
            return Message("the product's status is '{status}'", status=status)
        if self._get_cell(first, "published").casefold() == "false":
            return Message("not published in the online store")
        return None

    def parse_variant(self, row: TableRow, *, has_siblings: bool) -> ImportedListing:
        """Parse one variant. Raises ParseError."""
        options = self._parse_options(row)
        name = self._get_cell(self._rows[0], "title")
        if not name:
            raise ParseError(
                "the first row of '{handle}' has no title; keep its rows together", handle=self._handle[:60]
            )
        listing = self._parse_fields(row, fields.build_variant_title(name, options.values()))
        if options:
            listing["attributes"] = options | listing.get("attributes", {})
        if has_siblings:
            listing["variant_of"] = slugify(self._handle)
        sku = self._get_cell(row, "sku").lstrip("'") or slugify(self._handle, *options.values())
        return ImportedListing(sku, listing, (self._parse_stock(row),), row.number, row.line_if_different())

    def _parse_options(self, row: TableRow) -> dict[str, str]:
        """Return the variant's options. "Default Title" means it has none."""
        values = (row.get(f"option{n} value") for n in _OPTIONS)
        pairs = zip(self._option_names, values, strict=True)
        return {name or "Option": value for name, value in pairs if value and value != "Default Title"}

    def _parse_fields(self, row: TableRow, title: str) -> dict[str, Any]:
        first = self._rows[0]
        values = {
            "title": title,
            "text": html_to_text(self._get_cell(first, "text")),
            "brand": self._get_cell(first, "brand"),
            "category": self._parse_category(),
            "tags": fields.parse_tags(self._get_cell(first, "tags"), ","),
            "image_urls": fields.filter_urls([self._get_cell(row, "variant image"), *self._image_urls]),
            "mpn": self._get_cell(row, "mpn"),
            "weight_g": self._parse_weight_g(row),
        }
        listing = {name: value for name, value in values.items() if value}
        price = self._get_cell(row, "price")
        if price:
            listing |= {"price_minor": parse_price(price, self._currency, decimal="."), "currency": self._currency}
        fields.apply_barcode(self._get_cell(row, "barcode"), listing)
        return listing

    def _parse_category(self) -> list[str]:
        first = self._rows[0]
        category = self._get_cell(first, "category")
        # Some exports give Google's numeric category ID, which means nothing to buyers.
        return fields.parse_category_path(
            self._get_cell(first, "type") if category.isdigit() or not category else category
        )

    def _parse_weight_g(self, row: TableRow) -> int:
        grams = self._get_cell(row, "grams")
        return round(parse_number(grams, decimal=".")) if grams else 0

    def _parse_stock(self, row: TableRow) -> ImportedStockLevel:
        """Return the stock quantity, or "available" if stock is untracked or the product is on backorder."""
        allows_backorder = self._get_cell(row, "policy").casefold() in ("continue", "true")
        quantity = self._get_cell(row, "quantity")
        if not self._get_cell(row, "tracker") or not quantity:
            return ImportedStockLevel(available=True)
        quantity_milli = 0 if quantity.startswith("-") else parse_quantity(quantity, decimal=".")
        if quantity_milli == 0 and allows_backorder:
            return ImportedStockLevel(available=True)
        return ImportedStockLevel(quantity_milli=quantity_milli)

    def _get_cell(self, row: TableRow, name: str) -> str:
        return _first_cell(row, self._columns[name])


FORMAT = ImportFormat(
    "shopify", Message("Shopify product export"), REQUIRED_FIELDS, TableSource, matches_format, read_listings
)
