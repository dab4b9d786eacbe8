"""Importer for PrestaShop import tables and back-office product lists.

Variants ("combinations") are either rows of the product table or a separate table without names and prices; in that
case both tables are read from one ZIP. Header hints such as "Name *" or "Categories (x,y,z...)" are stripped. If a
price column does not state whether tax is included, that is left unspecified.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from decimal import ROUND_HALF_UP, Decimal
from typing import Any

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import currency_exponent, parse_number, parse_price, parse_quantity, to_decimal
from coopnode.common.text import slugify
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.archives import ArchiveSource
from coopnode.inventory.importers.formats.prestashop_headers import ENGLISH_NAMES, PRICE_COLUMNS
from coopnode.inventory.importers.html_to_text import html_to_text
from coopnode.inventory.importers.models import (
    BadRow,
    ImportedListing,
    ImportedStockLevel,
    ImportFormat,
    RowResult,
    SkippedRow,
)
from coopnode.inventory.importers.tables import TableRow, TableSource, UnreadableFileError

REQUIRED_FIELDS = ("Product ID", "Active (0/1)", "Name", "Price tax excluded", "Reference")
REQUIRED_VARIANT_FIELDS = ("Product ID", "Attribute (Name:Type:Position)", "Value (Value:Position)")
_HINT = re.compile(r"(?:\s*(?:\([^)]*\)|\[[^\]]*\]|\*|#|:))+\s*$")
_PRICE_COLUMNS = {
    "price tax included": True,
    "price tax incl.": True,
    "price (tax incl.)": True,
    "price tax excluded": False,
    "price tax excl.": False,
    "price (tax excl.)": False,
    "price tax excluded or price tax included": None,
    **PRICE_COLUMNS,
}
_MAX_HEADER_CHARS = 200
_ATTRIBUTE_GROUPS = re.compile(r"([^:,|]{1,200}+):(?:select|radio|color)(?::\d+)?", re.IGNORECASE)
_HIGH_PRECISION_PRICE = re.compile(r"\d+[.,]\d{4,6}")
_POSITION_SUFFIX = re.compile(r":\d+$")
_NO_DATE = ("", "0000-00-00", "0000-00-00 00:00:00")


def matches_format(columns: frozenset[str]) -> bool:
    """Return whether the column names match this format."""
    normalized = {_normalize_column(column) for column in columns}
    has_price = not _PRICE_COLUMNS.keys().isdisjoint(columns)
    return (
        has_price and {"name", "reference"} <= normalized and not {"active", "status", "enabled"}.isdisjoint(normalized)
    )


def has_variant_columns(columns: frozenset[str]) -> bool:
    return {"attribute", "value"} <= {_normalize_column(column) for column in columns}


def read_listings(table: TableSource, currency: str) -> Iterator[RowResult]:
    """Yield the table's listings. The file names no currency, so prices are in `currency`."""
    for product in _iter_products(table, currency):
        yield product if isinstance(product, BadRow) else _try_parse(product, product.parse)


def read_with_variants(archive: ArchiveSource, currency: str) -> Iterator[RowResult]:
    """Read an archive with one product table and one variant table. Raises UnreadableFileError."""
    products = [table for table in archive.tables if matches_format(table.names)]
    variants = [table for table in archive.tables if not matches_format(table.names)]
    if len(products) != 1 or len(variants) != 1:
        raise UnreadableFileError(
            "{name} must contain one product table and one variant table. Remove the other files, or extract "
            "it and import the table you need.",
            name=archive.path.name,
        )
    return _join_variants(products[0], variants[0], currency)


def _join_variants(products: TableSource, variants: TableSource, currency: str) -> Iterator[RowResult]:
    variants_by_product: dict[str, list[_ProductRow]] = {}
    for variant_row in _iter_products(variants, currency):
        if isinstance(variant_row, BadRow):
            yield variant_row
        else:
            variants_by_product.setdefault(
                variant_row.get("product id") or variant_row.get("product reference"), []
            ).append(variant_row)
    for product in _iter_products(products, currency):
        if isinstance(product, BadRow):
            yield product
            continue
        product_variants = variants_by_product.pop(product.get("product id", "id"), None) or variants_by_product.pop(
            product.get("reference"), None
        )
        for variant in product_variants or ():
            yield _try_parse(variant, lambda variant=variant, product=product: variant.parse_variant(product))  # type: ignore[misc]
        if product_variants is None:
            yield _try_parse(product, product.parse)
    for orphans in variants_by_product.values():
        yield from (
            orphan.row.to_bad_row(Message("this variant's product is missing from the product table"))
            for orphan in orphans
        )


def reject_variants_only(table: TableSource) -> None:
    """Raise UnreadableFileError if the table has variants without their products."""
    if has_variant_columns(table.names):
        raise UnreadableFileError(
            "{name} lists PrestaShop variants without names and prices. Put it in a ZIP file together with the "
            "product table and import that.",
            name=table.path.name,
        )


def _iter_products(table: TableSource, currency: str) -> Iterator[_ProductRow | BadRow]:
    columns = {_normalize_column(column): column for column in reversed(table.columns)}
    for row in table.iter_rows():
        yield row if isinstance(row, BadRow) else _ProductRow(row, columns, currency)


def _try_parse(product: _ProductRow, parse: Callable[[], RowResult]) -> RowResult:
    try:
        return parse()
    except ParseError as error:
        return product.row.to_bad_row(error.message)


def _normalize_column(column: str) -> str:
    """Strip hints ("name *", "categories (x,y,z...)", "reference #") and translate the name to English."""
    # No PrestaShop column is this long, and the hint pattern takes quadratic time.
    if column in _PRICE_COLUMNS or column.startswith("price") or len(column) > _MAX_HEADER_CHARS:
        return column
    column = _HINT.sub("", column)
    return ENGLISH_NAMES.get(column, column)


@dataclass(frozen=True, slots=True)
class _ProductRow:
    """A row whose cells are looked up by normalized column name."""

    row: TableRow
    columns: Mapping[str, str]
    currency: str

    def parse(self) -> ImportedListing | SkippedRow:
        """Parse the row as a plain product, or as a variant if it has options such as size or color."""
        return self.parse_variant(self) if self._parse_options() else self._build_listing(self, {})

    def parse_variant(self, product: _ProductRow) -> ImportedListing | SkippedRow:
        """Parse a variant, inheriting missing values from `product`."""
        return self._build_listing(product, self._parse_options())

    def get(self, *names: str) -> str:
        """Return the first non-empty cell in the given columns."""
        cells = (self.row.get(self.columns[name]) for name in names if name in self.columns)
        return next(filter(None, cells), "")

    def _build_listing(self, product: _ProductRow, options: dict[str, str]) -> ImportedListing | SkippedRow:
        if product.get("active", "status", "enabled").casefold() in ("0", "no", "false", "disabled"):
            return self.row.to_skipped_row(Message("not published in the shop"))
        if product.get("visibility").casefold() == "none":
            return self.row.to_skipped_row(Message("hidden from the shop's catalog"))
        product_id = product.get("product id", "id")
        parent = product.get("reference") or (f"ps-{product_id}" if product_id else "")
        if not parent:
            raise ParseError("has no SKU")
        listing = product._parse_fields()
        if not options:
            return self.row.to_listing(parent, listing, self._parse_stock(product))
        variant_sku = self.get("combination reference") if self is product else self.get("reference")
        listing["title"] = fields.build_variant_title(listing["title"], options.values())
        listing["attributes"] = fields.build_attributes([*options.items(), *listing.get("attributes", {}).items()])
        listing["variant_of"] = parent
        if self is not product:
            listing |= self._parse_variant_overrides()
        listing |= product._parse_pricing(self._parse_signed_number("impact on price"))
        weight_g = product._parse_weight_g() + round(self._parse_signed_number("impact on weight") * 1_000)
        if weight_g > 0:
            listing["weight_g"] = weight_g
        return self.row.to_listing(
            variant_sku or slugify(parent, *options.values()), listing, self._parse_stock(product)
        )

    def _parse_options(self) -> dict[str, str]:
        """Return a variant's options by name, from cells such as "Size:select:0,Color:color:1" and "M:1,Blue:3"."""
        groups = [group.strip() for group in _ATTRIBUTE_GROUPS.findall(self.get("attribute"))]
        raw_values = self.get("value")
        if not groups or not raw_values:
            return {}
        candidates = ([raw_values], raw_values.split(","), raw_values.split("|"))
        values = next((candidate for candidate in candidates if len(candidate) == len(groups)), None)
        if values is None:
            raise ParseError(
                "the number of values in '{text}' does not match the number of attributes",
                text=raw_values[:60],
            )
        return {name: _POSITION_SUFFIX.sub("", value.strip()) for name, value in zip(groups, values, strict=True)}

    def _parse_fields(self) -> dict[str, Any]:
        condition = self.get("condition").casefold()
        listing = {
            "title": fields.parse_title(self.get("name")),
            **self._parse_pricing(Decimal(0)),
            **fields.drop_empty(
                {
                    "text": html_to_text(self.get("description", "short description", "summary")),
                    "brand": self.get("manufacturer", "brand"),
                    "mpn": self.get("mpn"),
                    "category": self._parse_category(),
                    "tags": fields.parse_tags(self.get("tags"), ","),
                    "image_urls": self._parse_image_urls(),
                    "url": self.get("link to product", "link to product page"),
                    "weight_g": self._parse_weight_g() or None,
                    "attributes": self._parse_features()
                    | ({"Condition": condition} if condition not in ("", "new") else {}),
                }
            ),
        }
        return listing | self._parse_minimum() | self._parse_barcode()

    def _parse_variant_overrides(self) -> dict[str, Any]:
        """Return the product fields that this variant overrides: MPN, images, minimum quantity and GTIN."""
        overrides = fields.drop_empty({"mpn": self.get("mpn"), "image_urls": self._parse_image_urls()})
        return (
            overrides
            | self._parse_minimum()
            | {name: value for name, value in self._parse_barcode().items() if name == "gtin"}
        )

    def _parse_minimum(self) -> dict[str, int]:
        cell = self.get("minimal quantity")
        number = fields.parse_integer(cell) if cell else 0
        return {"min_quantity": number} if number > 1 else {}

    def _parse_barcode(self) -> dict[str, Any]:
        barcode_fields: dict[str, Any] = {}
        fields.apply_barcode(self.get("ean13", "ean-13", "ean", "upc"), barcode_fields)
        return barcode_fields

    def _parse_image_urls(self) -> list[str]:
        return fields.filter_urls(self.get("image urls", "image url", "image", "images url").split(","))

    def _parse_pricing(self, impact: Decimal) -> dict[str, Any]:
        """Return the price fields: the base price plus the variant's pre-tax surcharge `impact`, less permanent
        discounts.
        """
        prices = {name: self.row.get(name) for name in _PRICE_COLUMNS if self.row.get(name)}
        if not prices or self.get("show price") == "0":
            return {}
        name = next(iter(prices))
        tax_included, price = _PRICE_COLUMNS[name], self._parse_amount(prices[name])
        if impact and tax_included is not False:
            net = next(
                (self._parse_amount(prices[column]) for column in prices if _PRICE_COLUMNS[column] is False), Decimal(0)
            )
            if not net:
                raise ParseError("has a variant-specific price: also export the product prices excluding tax")
            impact *= price / net
        price = self._apply_discount(price + impact, is_net=tax_included is False)
        if price < 0:
            raise ParseError("has a negative price")
        # Round as PrestaShop does for display.
        minor = int(price.scaleb(currency_exponent(self.currency)).to_integral_value(ROUND_HALF_UP))
        pricing = {"price_minor": minor, "currency": self.currency}
        return pricing if tax_included is None else pricing | {"tax_included": tax_included}

    def _parse_amount(self, text: str) -> Decimal:
        """Parse a price. PrestaShop's database stores six decimals."""
        if _HIGH_PRECISION_PRICE.fullmatch(text):
            return Decimal(text.replace(",", "."))
        return to_decimal(parse_price(text, self.currency), self.currency)

    def _apply_discount(self, price: Decimal, *, is_net: bool) -> Decimal:
        if self.get("discount from") not in _NO_DATE or self.get("discount to") not in _NO_DATE:
            return price  # time-limited discounts are ignored
        percent = self._parse_signed_number("discount percent")
        amount = Decimal(0) if is_net else self._parse_signed_number("discount amount")  # includes tax
        return max(Decimal(0), price * (1 - percent / 100) - amount)

    def _parse_signed_number(self, name: str) -> Decimal:
        """Parse a number that may be negative, defaulting to zero."""
        cell = self.get(name)
        number = parse_number(cell.removeprefix("-"), decimal=".,") if cell else Decimal(0)
        return -number if cell.startswith("-") else number

    def _parse_weight_g(self) -> int:
        return round(self._parse_signed_number("weight") * 1_000)

    def _parse_category(self) -> list[str]:
        """Return the first named category. Numeric IDs mean nothing to buyers."""
        categories = (category.strip() for category in self.get("categories", "category").split(","))
        name = next((category for category in categories if category and not category.isdigit()), "")
        return fields.parse_category_path(name.replace("/", ">"))

    def _parse_features(self) -> dict[str, str]:
        """Parse features such as "Material:Ash:1, Color:red:2"."""
        parts = (feature.split(":") for feature in self.get("feature").split(","))
        return fields.build_attributes((part[0], part[1]) for part in parts if len(part) > 1)

    def _parse_stock(self, product: _ProductRow) -> tuple[ImportedStockLevel, ...]:
        """Return the stock quantity, or "available" if it is zero and backorders are allowed."""
        quantity = self.get("quantity")
        if product.get("available for order") == "0":
            return (ImportedStockLevel(available=False),)
        if not quantity:
            return ()
        quantity_milli = 0 if quantity.startswith("-") else parse_quantity(quantity)
        if quantity_milli == 0 and product.get("out of stock", "action when out of stock") == "1":
            return (ImportedStockLevel(available=True),)
        return (ImportedStockLevel(quantity_milli=quantity_milli),)


FORMAT = ImportFormat(
    "prestashop", Message("PrestaShop product table"), REQUIRED_FIELDS, TableSource, matches_format, read_listings
)
VARIANTS_FORMAT = ImportFormat(
    "prestashop-variants",
    Message("ZIP of PrestaShop product and variant (combination) tables"),
    REQUIRED_VARIANT_FIELDS,
    ArchiveSource,
    lambda columns: matches_format(columns) and has_variant_columns(columns),
    read_with_variants,
)
