"""Parse a table row whose cells are named by field. All table formats end here, so they treat money and stock alike.

The fields are those of the native CSV format (`column_mapping.FIELD_LABELS`), and:

- `discount_amount`: subtracted from the price, like `discount_percent` and within the sale's dates
- `price_column`: the column that the price comes from, if the row is one cell of a price matrix
- `tracked`: no if the quantity is not counted; `backorder`: yes if the product is sold when none is left
- `quantity:LOCATION`: one column per location; the first becomes the default location
- `image_urls:N`, `option_name:N` with `option_value:N`, `attribute:NAME`, and `weight:UNIT`
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any

from msgspec.structs import replace

from coopnode.common.country_defaults import has_eu_rules
from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.measures import WEIGHT
from coopnode.common.money import parse_quantity
from coopnode.common.text import slugify
from coopnode.node.inventory import fields
from coopnode.node.inventory.cell_escaping import split_list, split_name_value
from coopnode.node.inventory.detail_fields import DETAIL_FIELDS
from coopnode.node.inventory.html_to_text import html_to_text, truncate_utf8
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.limits import MAX_LOCATION_BYTES
from coopnode.shop.imports.column_names import PriceColumn, describe_price_column, normalize_name, split_tax_basis
from coopnode.shop.imports.models import (
    DESCRIPTIVE_FIELDS,
    NOT_TAXABLE,
    ImportedListing,
    ImportedStockLevel,
    ReadContext,
    RowResult,
    with_key,
)
from coopnode.shop.imports.row_prices import RowPriceParser
from coopnode.shop.imports.sizes import parse_size
from coopnode.shop.imports.sku_index import DerivedSkus
from coopnode.shop.imports.table_sources import TableRow

NOT_PUBLISHED = Message("not published in the shop")
HIDDEN = Message("hidden from the shop's catalog")
_NO_BACKORDERS = Message("the file allows backorders, but here sales stop when the counted stock runs out")
_TOTALS = frozenset({
    "total", "totals", "sum", "summe", "gesamt", "gesamtsumme", "somme", "totaux",
})  # fmt: skip
_MINUS = "-\u2212"
"""Minus signs, which mark negative (oversold) stock. Such stock is imported as zero."""
_ROUNDED_SKU = re.compile(r"\d[.,]\d+E\+\d\d")
_PRICE_WITH_UNIT = re.compile(
    r"(?!\d/\d\d?\D)"  # "1/4 W" is a fraction from another column
    r"(?P<price>\D{0,5}[\d.,]{1,15}(?:\s\d{3}[\d.,]{0,4})?\D{0,6}?)(?: ?[/\\] ?| (?:per|pro|je|par|le|la) | (?=each$))"
    r"(?P<unit>(?:\d{1,4} ?)?[^\W\d]{1,20})\.?"
)
_BULK_UNIT = re.compile(r"(?i:per |/ ?)?(?P<name>M|(?i:c|100|1,?000|hundred|thousand))\.?")
"""Trade price lists write C for a price per hundred, and M for one per thousand."""
_COUNT_WITH_UNIT = re.compile(r"([\d.,]{1,20}) ?([^\d\s]{1,20})")
_NAMED_ALLERGEN = re.compile(
    r"wheat|rye|barley|oats|spelt|weizen|roggen|gerste|hafer|dinkel|blé|seigle|orge|avoine|épeautre"
    r"|almond|hazel|walnut|cashew|pecan|brazil|pista|macadamia|mandel|hasel|walnüsse|amande|noisette|noix",
    re.IGNORECASE,
)
"""Cereals and nuts must be declared by name, but `allergens` has only their groups, so an attribute keeps the cell."""
_MAX_CACHE_ENTRIES = 20_000
_STATUS_FIELDS = frozenset({"published", "archived"})
_DISCONTINUED = re.compile("discontinued", re.IGNORECASE)
_STOCK_TERMS = frozenset({"available", "tracked", "backorder", "location"})
_LISTING_FIELDS = {
    "pack": "pack_milli",
    "image_hashes": "images",
    "tax_percent": "tax_bp",
    "weight": "weight_g",
    "attribute": "attributes",
    "option_value": "attributes",
    **{name: field.key for name, field in DETAIL_FIELDS.items()},
}
_PRICE_TERMS = frozenset({
    "price_tiers", "base_quantity", "unit", "pack_milli", "min_quantity", "quantity_step", "deposit_minor",
    "weight_tolerance_bp",
})  # fmt: skip
"""Removed by an empty cell only if the row has a price, because they change what the price means."""
_REMOVABLE_FIELDS = (DESCRIPTIVE_FIELDS | {field.key for field in DETAIL_FIELDS.values()}) - _PRICE_TERMS


@dataclass(frozen=True)
class RowRules:
    """How the rows of one format are read."""

    withdrawals: tuple[tuple[str, str, Message], ...] = ()
    """(field, regular expression, reason): the product is withdrawn if the whole cell matches."""
    sku_parts: tuple[str, ...] = ()
    """The fields from which a missing SKU is derived."""
    decimal: str | None = None
    """The decimal separators, if the format fixes them."""
    list_separators: str = ","
    tax_included: bool | None = None
    """Whether prices include tax, if the format fixes that."""
    is_mapped: bool = False
    """The seller confirms a preview, so unknown units become attributes and calculated prices are rounded."""
    is_export: bool = True
    """A program wrote the table, and the seller cannot be asked to correct it.

    Empty cells remove values, long texts are cut, unknown units become attributes, and prices are rounded as the
    program displays them.
    """


class ProductRowParser:
    """Parses the rows of one table. `names` maps each field to its column name as written."""

    def __init__(self, rules: RowRules, names: Mapping[str, str], context: ReadContext, decimal: str | None) -> None:
        self._rules = rules
        self._names = names
        self._slugify = DerivedSkus().derive if rules.is_mapped else slugify
        self._decimal = decimal
        self._context = context
        self._withdrawals = [(name, re.compile(text, re.IGNORECASE), why) for name, text, why in rules.withdrawals]
        self._price_column = PriceColumn(rules.tax_included)
        if not rules.is_export:
            self._price_column = describe_price_column(names.get("price", ""), context.currency)
            if self._price_column.tax_included is None:
                self._price_column = replace(self._price_column, tax_included=context.tax_included)
            if context.chosen_currency:
                self._price_column = replace(self._price_column, currency=context.chosen_currency)
        if context.chosen_tax_included is not None:
            self._price_column = replace(self._price_column, tax_included=context.chosen_tax_included)
        if context.chosen_unit and self._price_column.measure:
            self._price_column = replace(self._price_column, measure=context.chosen_unit)
        self._prices = RowPriceParser(
            self._price_column, names, context, decimal, is_export=rules.is_export, may_round=rules.is_mapped
        )
        cache = lru_cache(_MAX_CACHE_ENTRIES)
        self._parse_size = cache(partial(parse_size, context=context, decimal=".," if rules.is_export else decimal))
        self._parse_quantity = cache(partial(parse_quantity, decimal=decimal))
        self._parse_plain_stock = cache(lambda cell: self._parse_stock(TableRow(0, 0, {"quantity": cell})))
        self._parsers = self._build_parsers()
        weight_words = normalize_name(names.get("weight_g", "")).split()
        self._weight_unit = next((word for word in weight_words if WEIGHT.sizes.get(word, 1) != 1), "")
        self._families = {
            family: [name for name in names if name.startswith(f"{family}:")]
            for family in ("quantity", "image_urls", "attribute")
        }
        self._has_families = rules.is_export or any(self._families.values())
        stated = {_LISTING_FIELDS.get(family, family) for family in (name.partition(":")[0] for name in names)}
        is_complete = rules.is_export or "image_hashes" in names  # only coopnode's own export has that column
        self._complete = _REMOVABLE_FIELDS & stated if is_complete else frozenset()
        terms = _PRICE_TERMS & stated if is_complete else {"base_quantity"} & stated
        self._complete_with_price = self._complete | terms | ({"base_quantity"} if self._prices.is_exact else set())
        self._complete_with_unit = self._complete_with_price | {"pack_milli"}

    def parse(self, row: TableRow) -> RowResult:
        """Return the row's listing, or why it has none."""
        try:
            sku = row.cells.get("sku", "")
            if not (sku and row.cells.get("title")) or sku == self._names.get("sku"):
                if reason := self._describe_layout_row(row):
                    return row.to_skipped_row(reason)
                sku = sku or self._derive_sku(row)
            if "E+" in sku and _ROUNDED_SKU.fullmatch(sku):
                fields.reject_rounded_number(sku)
            for name, pattern, reason in self._withdrawals:
                if pattern.fullmatch(row.get(name)):
                    return row.to_withdrawn_row(sku, reason)
            if not _STATUS_FIELDS.isdisjoint(row.cells) and self._is_off_sale(row):
                return row.to_withdrawn_row(sku, NOT_PUBLISHED)
            return self._parse_listing(row, sku)
        except ParseError as error:
            cause = error.message
            if "price_column" in row.cells and cause.values.get("column") == self._names["price"].casefold():
                cause = Message("{column}: {reason}", column=row.get("price_column"), reason=cause.values["reason"])
            return row.to_bad_row(cause)

    def _is_off_sale(self, row: TableRow) -> bool:
        """Return whether a row's status withdraws its product. A discontinued one sells until none is left."""
        marks = []
        if self._parse_flag(row, "published") is False:
            marks.append(row.get("published"))
        if self._parse_flag(row, "archived"):
            marks.append(self._names.get("archived", ""))
        if marks and all(map(_DISCONTINUED.search, marks)):
            with suppress(ParseError):
                return not any(level.quantity_milli for level in self._parse_stock(row))
        return bool(marks)

    def _describe_layout_row(self, row: TableRow) -> Message | None:
        """Recognize the rows that people add for readers: headings, repeated headers and totals."""
        values = [cell for cell in row.cells.values() if cell]
        if not row.get("sku") and row.get("title").strip(" :").casefold() in _TOTALS:
            return Message("a totals row")
        is_heading = len(values) == 1 and (len(self._names) > 2 or " " in values[0])
        if is_heading and "sku" not in self._names and row.get("title"):
            is_heading = "price" in self._names
        if is_heading or (self._rules.is_mapped and not any(map(row.get, ("sku", "title", "price")))):
            is_heading = True
            self._context.report_note(() if self._rules.is_export else values)
        if is_heading or all(cell == self._names.get(name) for name, cell in row.cells.items() if cell):
            return Message("a heading row")
        return None

    def _derive_sku(self, row: TableRow) -> str:
        is_required = "sku" in self._names and not (self._rules.is_mapped and row.get("price"))
        if "sku" in self._names and not is_required:
            self._context.report_remark(Message("a missing SKU was derived from the name"), row.number)
        parts = self._rules.sku_parts or (() if is_required else ("title", "variant_name", "pack", "unit"))
        sku = self._slugify(*map(row.get, parts))
        if not sku:
            raise ParseError("has no title") if "title" in parts else ParseError("has no SKU")
        return sku

    def _parse_listing(self, row: TableRow, sku: str) -> ImportedListing:
        cells = row.cells
        parsers = self._parsers
        listing: ListingRecord = {}
        if "title" in cells:
            listing["title"] = fields.parse_title(cells["title"])
            if cells.get("variant_name"):
                listing["title"] = fields.build_variant_title(listing["title"], [cells["variant_name"]])
        for name in cells:
            if name in parsers and (cell := cells[name]):
                key, parse = parsers[name]
                try:
                    value = parse(cell) if key in DESCRIPTIVE_FIELDS else self._parse_cell(name, parse, cell)
                except ParseError:
                    if key not in DESCRIPTIVE_FIELDS:
                        raise
                    self._context.report_flaw(name, row.number)
                    continue
                if value or value not in ("", []):  # zero and False are values
                    listing[key] = value  # type: ignore[literal-required]
        if self._weight_unit and cells.get("weight_g", "")[-1:].isdecimal():
            cells["weight_g"] += f" {self._weight_unit}"
        if self._has_families:
            self._add_numbered_fields(row, listing)
        if (
            "allergens" in cells
            and not cells.get("ingredients")
            and _NAMED_ALLERGEN.search(allergens := cells["allergens"])
        ):
            named = {truncate_utf8(self._names["allergens"], 40): truncate_utf8(" ".join(allergens.split()), 500)}
            listing["attributes"] = listing.get("attributes", {}) | named
        if price := cells.get("price"):
            if not price[-1].isdecimal():
                _split_tax_basis(row, listing)
                if self._rules.is_mapped and not self._price_column.measure:
                    _split_price_unit(row)
            if self._context.chosen_unit and not cells.get("unit"):
                cells.update(unit=self._context.chosen_unit, pack="")
        if "unit" in cells or "pack" in cells or self._price_column.measure:
            self._add_size(row, listing)
        if barcode := cells.get("gtin"):
            try:
                fields.reject_rounded_number(barcode)
                fields.apply_barcode(barcode, listing)
            except ParseError:
                self._context.report_flaw("gtin", row.number)
        is_on_request = self._rules.is_mapped and self._drop_worded_price(row)
        dated_prices = self._prices.add_prices(row, listing)
        complete = self._complete
        if "price_minor" in listing:
            complete = self._complete_with_unit if "unit" in listing else self._complete_with_price
        elif is_on_request or (self._rules.is_export and "price" in cells):  # the old price must not stay
            complete |= {"price_minor"}
        if cells.get("taxable"):
            complete |= self._apply_taxable(row, listing)
        is_plain = not self._families["quantity"] and _STOCK_TERMS.isdisjoint(cells)
        quantity = cells.get("quantity", "")
        stock = (
            self._parse_plain_stock(quantity)
            if is_plain and (not quantity or quantity[-1].isdigit())
            else self._parse_stock(row)
        )
        line = None if row.line == row.number else row.line
        return ImportedListing(
            sku, listing, stock, row.number, line, dated_prices, complete, self._prices.replaced_price
        )

    def _apply_taxable(self, row: TableRow, listing: ListingRecord) -> set[str]:
        """Give an untaxed product the rate 0, and return what else to count among the row's complete fields."""
        if self._parse_flag(row, "taxable"):
            return {NOT_TAXABLE}
        country = self._context.country
        is_in_eu = has_eu_rules(country) if country else self._context.currency == "EUR"
        if is_in_eu:  # An invoice needs the legal reason, which no file has.
            title = row.get("title")[:60]
            doubt = Message(
                "Products such as '{title}' are not taxed in the shop. Set their tax after the import.", title=title
            )
            self._context.report_doubt("tax", doubt)
        else:
            listing |= {"tax_bp": 0, "tax_class": NOT_TAXABLE}
        return set()

    def _drop_worded_price(self, row: TableRow) -> bool:
        """Clear a price such as "on request", and return whether there was one."""
        if not (text := row.get("price")[:40]) or any(map(str.isdigit, text)):
            return False
        doubt = with_key(
            Message("Products whose price is a text, such as '{text}', would be listed without a price.", text=text),
            text,
        )
        self._context.report_doubt("worded", doubt)
        row.cells["price"] = ""
        return True

    def _build_parsers(self) -> dict[str, tuple[str, Callable[[str], Any]]]:
        """Return (listing field, parser) for each field that depends on no other."""
        separators = self._rules.list_separators
        is_export = self._rules.is_export
        allow_fraction = not is_export and self._names.get("tax_percent") != "tax_percent"
        parse_label = partial(truncate_utf8, max_bytes=100) if is_export else str
        repeating: dict[str, Callable[[str], Any]] = {
            "category": fields.parse_category_path,
            "tags": partial(fields.parse_tags, delimiters=separators),
            "tax_percent": partial(fields.parse_tax_bp, allow_fraction=allow_fraction),
            "tax_included": fields.parse_bool,
            "min_quantity": partial(fields.parse_integer, decimal=self._decimal),
        }
        parsers: dict[str, Callable[[str], Any]] = {
            **{name: lru_cache(_MAX_CACHE_ENTRIES)(parse) for name, parse in repeating.items()},
            **dict.fromkeys(("language", "url", "variant_of"), str),
            **dict.fromkeys(("brand", "mpn"), parse_label),
            "text": html_to_text,
            "image_urls": lambda cell: fields.filter_urls(split_list(cell, separators if is_export else ",|")),
            "image_hashes": _parse_image_hashes,
            "attributes": _parse_attributes,
        }
        return {name: (_LISTING_FIELDS.get(name, name), parse) for name, parse in parsers.items()}

    def _add_numbered_fields(self, row: TableRow, listing: ListingRecord) -> None:
        if urls := fields.filter_urls([*listing.get("image_urls", ()), *map(row.get, self._families["image_urls"])]):
            listing["image_urls"] = urls
        for name, cell in row.cells.items():
            if cell and name.startswith("weight:") and (weight_g := fields.parse_weight_g(f"0{cell} {name[7:]}")):
                listing["weight_g"] = weight_g
        named = ((name.partition(":")[2].strip(), row.get(name)) for name in self._families["attribute"])
        pairs = [
            *get_options(row).items(),
            *listing.get("attributes", {}).items(),
            *(pair for pair in named if pair[1]),
        ]
        if attributes := fields.build_attributes(pairs) if self._rules.is_export else dict(pairs):
            listing["attributes"] = attributes

    def _add_size(self, row: TableRow, listing: ListingRecord) -> None:
        unit = row.cells.get("unit", "")
        pack = row.cells.get("pack", "")
        if self._price_column.measure:  # the price is for this amount, whatever the size of a pack
            unit = self._price_column.measure
            pack = ""
        if unit:
            self._check_bulk_unit(row, unit)
            try:
                listing |= self._parse_cell("unit", self._parse_size, unit)
            except ParseError:
                if not (self._rules.is_export or self._rules.is_mapped):
                    raise
                listing["attributes"] = listing.get("attributes", {}) | {"Sold by": truncate_utf8(unit, 500)}
        if not pack:
            return
        if pack[-1].isalpha():
            size = self._parse_cell("pack", self._parse_size, pack)
        else:
            size = {"pack_milli": self._parse_cell("pack", self._parse_quantity, pack)}
        if "pack_milli" in listing and listing | size != listing:
            raise ParseError(
                "the unit '{unit}' and the pack size '{pack}' both give a size: keep the one that the price is for",
                unit=unit[:40],
                pack=pack[:40],
            )
        listing |= size

    def _check_bulk_unit(self, row: TableRow, unit: str) -> None:
        """Ask about a unit that may state how many pieces the price is for."""
        match = _BULK_UNIT.fullmatch(unit)
        if match is None or not row.get("price") or row.get("base_quantity"):
            return
        if match["name"] == "M" and has_eu_rules(self._context.country):  # There it is the meter.
            return
        doubt = Message(
            "Prices with the unit '{unit}' may be per hundred or thousand, but would be charged for one. "
            "If they are, change the unit to 'piece' and put that number in a column named 'price per'.",
            unit=unit,
        )
        self._context.report_doubt(f"bulk_unit {match['name']}", with_key(doubt, unit))

    def _parse_stock(self, row: TableRow) -> tuple[ImportedStockLevel, ...]:
        location = row.get("location")
        if not self._families["quantity"]:
            level = self._parse_level(row, "quantity", location)
            return () if level is None else (level,)
        levels = (
            self._parse_level(row, name, truncate_utf8(name.partition(":")[2], MAX_LOCATION_BYTES) if index else "")
            for index, name in enumerate(self._families["quantity"])
        )
        return tuple(level for level in levels if level is not None)

    def _parse_level(self, row: TableRow, name: str, location: str) -> ImportedStockLevel | None:
        """Return the quantity, or only the availability if the quantity does not limit sales."""
        quantity = row.get(name)
        available = self._parse_flag(row, "available")
        if self._parse_flag(row, "tracked") is False:
            return ImportedStockLevel(location, available=available is not False)
        if not quantity:
            return None if available is None else ImportedStockLevel(location, available=available)
        if not quantity[-1].isdigit() and (match := _COUNT_WITH_UNIT.fullmatch(quantity)):
            with suppress(ParseError):  # "12 kg" is a stock level only if the product is sold by the kilogram
                if self._parse_size(match[2]) == self._parse_size(row.get("unit") or "piece") and not row.get("pack"):
                    quantity = match[1]
        if quantity[0] == "+":  # Adding would add again with every import of the same file.
            raise ParseError("a file states the stock and cannot add to it: remove the +, or enter a goods receipt")
        is_oversold = quantity[0] in _MINUS
        quantity_milli = self._parse_cell(name, self._parse_quantity, quantity[is_oversold:]) * (not is_oversold)
        if available is False and quantity_milli:
            return ImportedStockLevel(location, available=False)
        if not quantity_milli and available is not False and self._parse_flag(row, "backorder"):
            return ImportedStockLevel(location, available=True)
        if quantity_milli and row.get("backorder"):
            with suppress(ParseError):  # The stock is the same either way.
                if self._parse_flag(row, "backorder"):
                    self._context.report_remark(_NO_BACKORDERS, row.number)
        return ImportedStockLevel(location, quantity_milli)

    def _parse_flag(self, row: TableRow, name: str) -> bool | None:
        cell = row.cells.get(name)
        return bool(self._parse_cell(name, fields.parse_bool, cell)) if cell else None

    def _parse_cell(self, name: str, parse: Callable[[str], Any], cell: str) -> Any:
        try:
            return parse(cell)
        except ParseError as error:
            column = self._names.get(name, name).casefold()
            raise ParseError("{column}: {reason}", column=column, reason=error) from error


def _split_tax_basis(row: TableRow, listing: ListingRecord) -> None:
    """Read "3.50 incl. VAT" as a price and its tax basis, unless the row states another."""
    price, basis = split_tax_basis(row.get("price"))
    if price and basis is not None and listing.setdefault("tax_included", basis) == basis:
        row.cells["price"] = price
        sale_price, sale_basis = split_tax_basis(row.get("sale_price"))
        if sale_basis == basis:
            row.cells["sale_price"] = sale_price


def _split_price_unit(row: TableRow) -> None:
    """Read "3.50/kg" as a price and a unit, unless the row has another size."""
    match = _PRICE_WITH_UNIT.fullmatch(row.get("price"))
    if match and not row.get("pack") and row.get("unit") in ("", match["unit"]):
        row.cells.update(match.groupdict())


def get_options(row: TableRow) -> dict[str, str]:
    """Return the row's options, such as size and color, by name in the order of their numbers."""
    numbers = sorted(
        name.partition(":")[2] for name, cell in row.cells.items() if cell and name.startswith("option_value:")
    )
    numbers.sort(key=len)
    return {row.get(f"option_name:{n}") or "Option": row.get(f"option_value:{n}") for n in numbers}


def name_variant(row: TableRow) -> None:
    """Name a variant after its options, so that its title becomes "T-Shirt - Blue, Large"."""
    row.cells["variant_name"] = ", ".join(get_options(row).values())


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
