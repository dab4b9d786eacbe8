"""Importer for the native CSV format: one listing per row, with English, German or French headers.

Unknown columns are ignored; two columns for the same field are an error. Consecutive rows with the same SKU and
different locations form one listing with several stock levels, described by the first row.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import islice
from typing import Any

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import detect_decimal_separator, parse_price, parse_quantity
from coopnode.common.text import slugify
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.cell_escaping import split_list, split_name_value
from coopnode.inventory.importers.html_to_text import html_to_text
from coopnode.inventory.importers.models import (
    BadRow,
    ImportedListing,
    ImportedStockLevel,
    ImportFormat,
    RowResult,
    SkippedRow,
    UnreadColumn,
)
from coopnode.inventory.importers.pricing_fields import PRICING_FIELDS
from coopnode.inventory.importers.tables import TableRow, TableSource, UnreadableFileError

REQUIRED_FIELDS = ("sku", "title")
ATTRIBUTE_PREFIX = "attribute:"
ALIASES: dict[str, tuple[str, ...]] = {
    "sku": (
        "article number",
        "article no",
        "item number",
        "artikelnummer",
        "artikelnr",
        "artikelnr.",
        "art.-nr.",
        "référence",
        "reference",
        "réf",
        "réf.",
        "code article",
    ),
    "title": (
        "name",
        "product",
        "product name",
        "bezeichnung",
        "titel",
        "artikel",
        "artikelname",
        "produkt",
        "nom",
        "désignation",
        "designation",
        "libellé",
        "produit",
        "nom du produit",
    ),
    "text": ("description", "beschreibung", "langtext"),
    "price": (
        "preis",
        "unit price",
        "sales price",
        "verkaufspreis",
        "vk",
        "vk-preis",
        "bruttopreis",
        "prix",
        "prix ttc",
        "prix de vente",
    ),
    "currency": ("währung", "waehrung", "devise"),
    "price_tiers": ("quantity prices", "staffelpreise"),
    "unit": ("einheit", "mengeneinheit", "unité"),
    "pack": ("pack size", "packung", "packungsgröße", "gebinde", "inhalt", "contenance", "conditionnement"),
    "brand": ("manufacturer", "marke", "hersteller", "marque", "fabricant"),
    "gtin": ("ean", "ean13", "ean-code", "upc", "barcode", "code-barres", "code barres"),
    "mpn": ("manufacturer number", "herstellernummer", "hersteller-nr."),
    "category": ("categories", "kategorie", "warengruppe", "catégorie", "catégories", "rayon"),
    "tags": ("keywords", "schlagwörter", "schlagworte", "stichwörter", "mots-clés", "étiquettes"),
    "quantity": ("stock", "qty", "on hand", "bestand", "menge", "lagerbestand", "quantité", "qté", "quantité en stock"),
    "available": ("in stock", "verfügbar", "lieferbar", "en stock", "disponible"),
    "location": ("warehouse", "lager", "lagerort", "filiale", "standort", "entrepôt", "emplacement"),
    "tax_percent": (
        "tax",
        "vat",
        "tax rate",
        "vat rate",
        "mwst",
        "mwst.",
        "mwst %",
        "ust",
        "steuersatz",
        "tva",
        "taux de tva",
        "tva %",
    ),
    "tax_included": ("price includes tax", "inkl. mwst", "inkl. mwst."),
    "base_quantity": ("price per", "preiseinheit"),
    "quantity_step": ("bestellschritt",),
    "weight_tolerance_percent": (),
    "deposit": ("pfand", "consigne"),
    "tax_class": (),
    "tax_category": (),
    "exemption_reason": (),
    "weight_g": ("weight (g)", "gewicht_g", "gewicht (g)", "poids (g)"),
    "min_quantity": (
        "minimum",
        "minimum order",
        "mindestmenge",
        "mindestbestellmenge",
        "quantité minimale",
        "commande minimale",
    ),
    "language": ("sprache", "langue"),
    "url": ("link", "webseite", "lien"),
    "image_urls": ("pictures", "picture", "image", "images", "bild", "bilder", "bild-url", "photo", "photos"),
    "image_hashes": (),
    "variant_of": ("variante von", "variante de"),
    "attributes": ("properties", "eigenschaften", "merkmale"),
}
_FIELD_BY_ALIAS = {alias.casefold(): name for name, aliases in ALIASES.items() for alias in (name, *aliases)}
_DECIMAL_COLUMNS = ("price", "quantity", "pack", "tax_percent")
_SAMPLE_ROWS = 500

_TOTALS = frozenset(["total", "totals", "sum", "summe", "gesamt", "gesamtsumme", "somme", "totaux"])
_MINUS = "-\u2212"
"""Minus signs, which mark negative (oversold) stock. Such stock is imported as zero."""
_SCIENTIFIC_NOTATION = re.compile(r"\d[.,]\d+E\+\d\d")

ColumnsByField = dict[str, str]
"""Field -> the column that holds it."""


def field_for_column(column: str) -> str:
    """Return the field for a lowercase column name, or ""."""
    return _FIELD_BY_ALIAS.get(column, "")


def matches_format(columns: frozenset[str]) -> bool:
    """Return whether the column names match this format."""
    return {"sku", "title"} <= {_FIELD_BY_ALIAS[column] for column in columns if column in _FIELD_BY_ALIAS}


def read_listings(table: TableSource, currency: str) -> Iterator[RowResult]:
    """Yield the table's listings. Prices default to `currency`."""
    columns = _map_columns(table)
    attributes = [
        (name[len(ATTRIBUTE_PREFIX) :].strip(), column)
        for name, column in zip(table.header, table.columns, strict=True)
        if column.startswith(ATTRIBUTE_PREFIX) and column != ATTRIBUTE_PREFIX
    ]
    parser = _RowParser(columns, attributes, currency, _detect_separator(table, columns))
    pending: ImportedListing | None = None
    for row in table.iter_rows():
        result = row if isinstance(row, BadRow) else parser.parse_listing(row)
        if isinstance(result, ImportedListing) and pending is not None and _adds_location(pending, result):
            pending = replace(pending, stock=pending.stock + result.stock)
            continue
        if pending is not None:
            yield pending
        pending = result if isinstance(result, ImportedListing) else None
        if isinstance(result, (BadRow, SkippedRow)):
            yield result
    if pending is not None:
        yield pending


def is_stock_only(columns: frozenset[str]) -> bool:
    """Return whether the table only updates stock: it has SKU and stock columns but no titles or prices."""
    field_names = {_FIELD_BY_ALIAS.get(column) for column in columns}
    return (
        "sku" in field_names
        and field_names.isdisjoint({"title", "price"})
        and not field_names.isdisjoint({"quantity", "available"})
    )


def read_stock_updates(table: TableSource, currency: str) -> Iterator[RowResult]:
    """Yield stock updates for existing listings."""
    columns = _map_columns(table)
    parser = _RowParser(columns, [], currency, _detect_separator(table, columns))
    for row in table.iter_rows():
        result = row if isinstance(row, BadRow) else parser.parse_stock_update(row)
        if result is not None:
            yield result


def find_unread_columns(table: TableSource) -> list[UnreadColumn]:
    """Return the columns that hold no listing field."""
    return [
        UnreadColumn(name)
        for name, column in zip(table.header, table.columns, strict=True)
        if column not in _FIELD_BY_ALIAS and not column.startswith(ATTRIBUTE_PREFIX)
    ]


def _adds_location(listing: ImportedListing, following: ImportedListing) -> bool:
    locations = {stock.location for stock in listing.stock}
    return (
        listing.sku == following.sku
        and bool(following.stock)
        and all(stock.location not in locations for stock in following.stock)
    )


def _map_columns(table: TableSource) -> ColumnsByField:
    columns: ColumnsByField = {}
    for column in table.columns:
        name = _FIELD_BY_ALIAS.get(column)
        if name is None:
            continue
        if name in columns:
            raise UnreadableFileError(
                "{name} has two columns for the {field}: '{first}' and '{second}'. Remove or rename one of them.",
                name=table.path.name,
                field=name,
                first=columns[name],
                second=column,
            )
        columns[name] = column
    return columns


def _detect_separator(table: TableSource, columns: ColumnsByField) -> str | None:
    """Return the decimal separator implied by the file type, or detect it from the first rows."""
    if table.decimal_separator is not None:
        return table.decimal_separator
    numeric_columns = [columns[name] for name in _DECIMAL_COLUMNS if name in columns]
    rows = (row for row in islice(table.iter_rows(), _SAMPLE_ROWS) if isinstance(row, TableRow))
    return detect_decimal_separator(row.get(column) for row in rows for column in numeric_columns)


class _RowParser:
    """Parses the rows of one file, given its columns, currency and decimal separator."""

    def __init__(
        self, columns: ColumnsByField, attributes: list[tuple[str, str]], currency: str, decimal: str | None
    ) -> None:
        self._columns = columns
        self._attributes = attributes
        self._currency = currency
        self._decimal = decimal
        # Run only the parsers for columns that the file has.
        self._parsers = {name: parser for name, parser in self._build_parsers().items() if name in columns}
        self._pricing_fields = {name: field for name, field in PRICING_FIELDS.items() if name in columns}
        self._cache: dict[tuple[str, str, str], Any] = {}

    def parse_listing(self, row: TableRow) -> ImportedListing | BadRow | SkippedRow:
        """Parse a product row."""
        try:
            sku = self._get_cell(row, "sku")
            if not sku and self._get_cell(row, "title").strip(" :").casefold() in _TOTALS:
                return row.to_skipped_row(Message("a totals row"))
            if _SCIENTIFIC_NOTATION.fullmatch(sku):
                raise ParseError(
                    "'{sku}' was rounded by a spreadsheet: format the column as text and enter the value again", sku=sku
                )
            listing = self._parse_fields(row)
            if not sku and "sku" not in self._columns:
                sku = slugify(listing["title"])
            if not sku:
                raise ParseError("has no SKU")
            return ImportedListing(sku, listing, self._parse_stock(row), row.number, row.line_if_different())
        except ParseError as error:
            return row.to_bad_row(error.message)

    def parse_stock_update(self, row: TableRow) -> ImportedListing | BadRow | None:
        """Parse a stock-only row, or return None if it has no stock value."""
        try:
            sku, stock = self._get_cell(row, "sku"), self._parse_stock(row)
            if not sku:
                raise ParseError("has no SKU")
            return ImportedListing(sku, {}, stock, row.number, row.line_if_different()) if stock else None
        except ParseError as error:
            return row.to_bad_row(error.message)

    def _parse_fields(self, row: TableRow) -> dict[str, Any]:
        listing: dict[str, Any] = {"title": fields.parse_title(self._get_cell(row, "title"))}
        for name, parse_cell in self._parsers.items():
            cell = row.get(self._columns[name])
            value = (
                (self._parse_cell_cached if name in _CACHED_FIELDS else self._parse_cell)(name, cell, parse_cell)
                if cell
                else ""
            )
            # Keep zero and False; drop empty strings and lists.
            if value not in ("", []):
                listing[_LISTING_FIELD.get(name, name)] = value
        price = self._get_cell(row, "price")
        if price:
            currency = self._parse_currency(row)
            listing["currency"] = currency
            listing["price_minor"] = self._parse_cell_cached(
                "price", price, lambda cell: parse_price(cell, currency, decimal=self._decimal), currency
            )
            tiers = self._get_cell(row, "price_tiers")
            if tiers:
                listing["price_tiers"] = self._parse_cell(
                    "price_tiers", tiers, lambda cell: self._parse_price_tiers(cell, currency)
                )
        for name, field in self._pricing_fields.items():
            if cell := self._get_cell(row, name):
                listing[field.key] = self._parse_pricing_cell(name, cell, listing.get("currency", self._currency))
        attributes = self._parse_cell("attributes", self._get_cell(row, "attributes"), _parse_attributes)
        attributes |= {name: row.get(column) for name, column in self._attributes if row.get(column)}
        if attributes:
            listing["attributes"] = attributes
        return listing

    def _parse_pricing_cell(self, name: str, cell: str, currency: str) -> Any:
        parse = PRICING_FIELDS[name].parse
        return self._parse_cell_cached(name, cell, lambda text: parse(text, currency, self._decimal), currency)

    def _build_parsers(self) -> dict[str, Callable[[str], Any]]:
        decimal, is_percent = self._decimal, self._columns.get("tax_percent") == "tax_percent"
        return {
            **_SIMPLE_PARSERS,
            "pack": lambda cell: parse_quantity(cell, decimal=decimal),
            "tax_percent": lambda cell: fields.parse_tax_bp(cell, allow_fraction=not is_percent),
            "min_quantity": lambda cell: fields.parse_integer(cell, decimal=decimal),
        }

    def _parse_price_tiers(self, cell: str, currency: str) -> list[list[int]]:
        """Parse price tiers such as "10: 3.90, 50: 3.50" (3.90 each from a quantity of 10)."""
        tiers = []
        for tier in split_list(cell, ",;|\n"):
            quantity, colon, price = tier.partition(":")
            if not colon:
                raise ParseError("'{tier}' has no minimum quantity: use the form 10: 3.90", tier=tier.strip()[:40])
            tiers.append([fields.parse_integer(quantity), parse_price(price, currency, decimal=self._decimal)])
        return tiers

    def _parse_stock(self, row: TableRow) -> tuple[ImportedStockLevel, ...]:
        location = self._get_cell(row, "location")
        quantity, available = self._get_cell(row, "quantity"), self._get_cell(row, "available")
        if quantity:
            is_oversold = quantity[0] in _MINUS
            milli = self._parse_cell_cached(
                "quantity", quantity[is_oversold:], lambda cell: parse_quantity(cell, decimal=self._decimal)
            )
            return (ImportedStockLevel(location, quantity_milli=0 if is_oversold else milli),)
        if available:
            return (
                ImportedStockLevel(location, available=self._parse_cell("available", available, fields.parse_bool)),
            )
        return ()

    def _parse_currency(self, row: TableRow) -> str:
        code = self._get_cell(row, "currency").upper() or self._currency
        if len(code) != 3 or not (code.isascii() and code.isalpha()):
            raise ParseError(
                "{column}: '{code}' is not a currency code such as EUR",
                column=self._columns.get("currency", "currency"),
                code=code[:40],
            )
        return code

    def _get_cell(self, row: TableRow, name: str) -> str:
        column = self._columns.get(name)
        return row.get(column) if column else ""

    def _parse_cell_cached(self, name: str, cell: str, parse_cell: Callable[[str], Any], currency: str = "") -> Any:
        """Like `_parse_cell`, but memoized for values that repeat, such as units, categories and prices."""
        value = self._cache.get((name, cell, currency))
        if value is None:
            value = self._parse_cell(name, cell, parse_cell)
            if len(self._cache) < _MAX_CACHE_ENTRIES:
                self._cache[name, cell, currency] = value
        return value

    def _parse_cell(self, name: str, cell: str, parse_cell: Callable[[str], Any]) -> Any:
        """Parse a cell, prefixing any error with the column name."""
        try:
            return parse_cell(cell)
        except ParseError as error:
            raise ParseError("{column}: {reason}", column=self._columns[name], reason=error) from error


def _parse_attributes(cell: str) -> dict[str, str]:
    """Parse attributes such as "Color: red", one per line."""
    attributes = {}
    for line in filter(None, map(str.strip, cell.split("\n"))):
        pair = split_name_value(line)
        if pair is None:
            raise ParseError("'{line}' is not a valid attribute: use the form Color: red, one per line", line=line[:40])
        attributes[pair[0]] = pair[1]
    return attributes


def _parse_image_hashes(cell: str) -> list[bytes]:
    """Parse the SHA-256 hashes of images stored on this node."""
    try:
        return [bytes.fromhex(digest) for digest in split_list(cell, ",")]
    except ValueError as error:
        raise ParseError("an image hash must have 64 hex digits") from error


_SIMPLE_PARSERS: dict[str, Callable[[str], Any]] = {
    "text": html_to_text,
    "unit": fields.parse_unit_code,
    "brand": str,
    "gtin": fields.parse_gtin,
    "mpn": str,
    "category": fields.parse_category_path,
    "tags": fields.parse_tags,
    "tax_included": fields.parse_bool,
    "language": str,
    "url": str,
    "image_urls": lambda cell: fields.filter_urls(split_list(cell, ",|")),
    "image_hashes": _parse_image_hashes,
    "variant_of": str,
}
_CACHED_FIELDS = frozenset({"unit", "pack", "brand", "category", "tags", "tax_percent", "tax_included", "language"})
_MAX_CACHE_ENTRIES = 20_000
_LISTING_FIELD = {"pack": "pack_milli", "image_hashes": "images", "tax_percent": "tax_bp"}


FORMAT = ImportFormat(
    "plain",
    Message("plain table with one product per row"),
    REQUIRED_FIELDS,
    TableSource,
    matches_format,
    read_listings,
    find_unread_columns,
)
STOCK_ONLY_FORMAT = ImportFormat(
    "quantities",
    Message("table of quantities by SKU"),
    ("sku", "quantity"),
    TableSource,
    is_stock_only,
    read_stock_updates,
    find_unread_columns,
)
