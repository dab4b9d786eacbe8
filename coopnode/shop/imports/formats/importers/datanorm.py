"""DATANORM 4 and 5, the article and price files of the German building and electrical trades.

Prices exclude tax and are in hundredths of the currency. The list price is preferred to a customer's net price, and a
customer's discounts are not applied. An article's texts, barcode and prices may be anywhere in the file, so a first
pass collects them in memory.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from decimal import Decimal
from fractions import Fraction

from msgspec import Struct

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.node.inventory import fields
from coopnode.node.inventory.html_to_text import html_to_text
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import models
from coopnode.shop.imports.formats.importers.price_terms import describe_unread_terms
from coopnode.shop.imports.formats.readers.record_files import LineRecord, RecordSource
from coopnode.shop.imports.price_tiers import build_pricing
from coopnode.shop.imports.unsupported_formats import describe_unsupported

_ENCODING = "cp850"
_LIST_PRICE = "1"
_NET_PRICE = "2"
_PRICE_UNITS = {"": "1", "0": "1", "1": "10", "2": "100", "3": "1000"}
"""Version 4 has codes where version 5 has the quantity."""


class _Layout(Struct, frozen=True):
    """Where one version has the fields of an article ("A") record, and the texts of "T" and "D" records."""

    names: tuple[int, int]
    unit: int
    price_type: int
    price_unit: int
    price: int
    text_key: int
    texts: tuple[int, ...]
    dimension_texts: tuple[int, ...]


_LAYOUTS = {"04": _Layout((4, 5), 8, 6, 7, 9, 12, (6, 9), (6, 10)), "050": _Layout((3, 4), 5, 6, 7, 8, 23, (5,), (7,))}
_V5_MPN = 16
_V5_GTIN = 18
_V4_COPPER_SURCHARGE = 6
_V4_GTIN = 9
_V5_TIER_FLAGS = 4, 7, 13
"""In a "Z" record, these are all 1 for a price (not a surcharge) that depends on the quantity (not a date)."""
_TIER_KIND = 9
_TIER_UNIT = 10
_TIER_PRICE = 11
_TIER_FROM = 14


class _Price(Struct, frozen=True):
    line: int
    kind: str
    hundredths: str
    base_quantity: str | None
    """None if it is that of the article."""


@dataclass(slots=True)
class _Catalog:
    """The records that add to articles."""

    version: str
    currency: str
    context: models.ReadContext
    texts: defaultdict[tuple[str, str], list[str]] = field(default_factory=lambda: defaultdict(list))
    """(record type, key) -> lines."""
    gtins: dict[str, str] = field(default_factory=dict)
    prices: dict[str, _Price] = field(default_factory=dict)
    tiers: defaultdict[str, list[LineRecord]] = field(default_factory=lambda: defaultdict(list))

    def collect(self, record: LineRecord) -> None:
        kind = record[0]
        layout = _LAYOUTS[self.version]
        is_v4 = self.version == "04"
        if kind in ("T", "D"):
            self.texts[kind, record[2]] += [
                record[index] for index in (layout.texts if kind == "T" else layout.dimension_texts)
            ]
        elif kind == "B" and is_v4:
            self.gtins[record[2]] = record[_V4_GTIN]
            if record[_V4_COPPER_SURCHARGE].strip("0"):
                self.context.report_doubt("copper", describe_unread_terms("Kupferzuschlag"))
        elif kind == "P" and is_v4:  # up to three prices
            for start in (2, 11, 20):
                self._add_price(record[start], _Price(record.line, record[start + 1], record[start + 2], None))
        elif kind == "P":
            self._add_price(record[1], _Price(record.line, record[2], record[4], record[3]))
        elif kind == "Z" and not is_v4 and record[1] != "L" and all(record[index] == "1" for index in _V5_TIER_FLAGS):
            self.tiers[record[2]].append(record)
        elif kind == "Z":
            self.context.report_doubt("Z", describe_unread_terms("Z"))
        elif kind not in ("A", "B", "V", "E", "K"):
            self.context.report_unread(kind[:1], is_harmless=True)

    def _add_price(self, sku: str, price: _Price) -> None:
        if sku and (sku not in self.prices or (price.kind == _LIST_PRICE != self.prices[sku].kind)):
            self.prices[sku] = price


def read_listings(source: RecordSource, context: models.ReadContext) -> Iterator[models.RowResult]:
    """Yield the articles, and price updates for SKUs without an article record. Raises UnreadableFileError."""
    header = next(source.iter_lines(_ENCODING))
    line = ";".join(header.fields).rstrip("\n")
    # The header of version 4 has fixed columns and ends with the version and the currency.
    version, currency = (header[1], header[4]) if header[0] == "V" else (line[123:125], line[125:128].strip())
    if version not in _LAYOUTS and line.rstrip()[-5:-3] == "04":
        version = "04"
        currency = line.rstrip()[-3:]
    if version not in _LAYOUTS:
        raise describe_unsupported(source.path, f"DATANORM {version.strip('0 ') or 3}")
    catalog = _Catalog(version, currency.upper() or context.currency, context)
    for record in source.iter_lines(_ENCODING):
        if record.line > header.line:
            catalog.collect(record)
    return _iter_listings(source, catalog)


def _iter_listings(source: RecordSource, catalog: _Catalog) -> Iterator[models.RowResult]:
    articles = (
        record
        for record in source.iter_lines(_ENCODING)
        if record[0] == "A" or (record[0] == "B" and record[1] in ("L", "X") and catalog.version != "04")
    )
    yield from models.parse_rows(articles, lambda record: _parse_article(record, catalog))
    for sku, price in catalog.prices.items():
        try:
            pricing = _parse_price(sku, price, catalog)
            yield models.ImportedListing(sku, pricing, row=price.line, complete_fields=_get_complete_fields(price))
        except ParseError as error:
            yield models.BadRow(price.line, error.message)
    if catalog.tiers:  # for articles without a price
        catalog.context.report_doubt("Z", describe_unread_terms("Z"))


def _parse_article(record: LineRecord, catalog: _Catalog) -> models.RowResult:
    sku = record[2]
    layout = _LAYOUTS[catalog.version]
    is_v4 = catalog.version == "04"
    if not sku:
        raise ParseError("has no SKU")
    update = catalog.prices.pop(sku, None)
    if record[1] in ("L", "X"):  # deleted, or replaced by another number
        return record.to_withdrawn_row(sku, Message("marked as deleted in the catalog"))
    is_change = record[1] == "A"
    price_unit = record[layout.price_unit]
    if is_change and not price_unit:
        base_quantity = None
    elif is_v4:
        base_quantity = _PRICE_UNITS.get(price_unit, "-")
    else:
        base_quantity = price_unit
    price = _Price(record.line, record[layout.price_type], record[layout.price], base_quantity)
    if update and (update.kind == _LIST_PRICE or price.kind != _LIST_PRICE or not price.hundredths.strip("0")):
        price = _Price(update.line, update.kind, update.hundredths, update.base_quantity or base_quantity)
    title = " ".join(record[index] for index in layout.names).strip()
    lines = catalog.texts.get(("T", record[layout.text_key]), []) + catalog.texts.get(("D", sku), [])
    listing = fields.drop_empty(
        {
            "title": fields.parse_title(title) if title or not is_change else "",
            "text": html_to_text("\n".join(filter(None, lines))),
            "mpn": "" if is_v4 else record[_V5_MPN],
        }
    )
    try:
        listing |= {"unit": fields.parse_unit_code(record[layout.unit])} if record[layout.unit] else {}
    except ParseError:
        listing["attributes"] = fields.build_attributes([("Sold by", record[layout.unit])])
    gtin = catalog.gtins.get(sku, "") if is_v4 else record[_V5_GTIN]
    fields.apply_barcode(gtin.strip("0") and gtin, listing)
    listing |= _parse_price(sku, price, catalog)
    states_price = "price_minor" in listing or not is_change  # a change record leaves empty fields as they are
    return record.to_listing(sku, listing, (), None, _get_complete_fields(price) if states_price else frozenset())


def _parse_price(sku: str, price: _Price, catalog: _Catalog) -> ListingRecord:
    """Return the price fields, or none for a price on request or a recommended price."""
    if price.kind not in ("", _LIST_PRICE, _NET_PRICE) or not price.hundredths.strip("0"):
        return {}
    amount = Decimal(fields.parse_integer(price.hundredths)).scaleb(-2)
    base_quantity = Decimal(fields.parse_integer(price.base_quantity or "1") or 1)
    tiers = []
    for tier in catalog.tiers.pop(sku, ()):
        if tier[_TIER_KIND] != (price.kind or _LIST_PRICE) or price.base_quantity is None:
            catalog.context.report_doubt("Z", describe_unread_terms("Z"))
        elif hundredths := fields.parse_integer(tier[_TIER_PRICE] or "0"):
            scale = Fraction(base_quantity) / (fields.parse_integer(tier[_TIER_UNIT] or "0") or int(base_quantity))
            tiers.append((parse_number(tier[_TIER_FROM] or "0", decimal=".,"), scale * hundredths / 100))
    return build_pricing(
        [*tiers, (Decimal(1), amount)], catalog.currency, base_quantity=base_quantity, tax_included=False
    )


def _get_complete_fields(price: _Price) -> frozenset[str]:
    return PRICE_FIELDS - {"base_quantity"} if price.base_quantity is None else PRICE_FIELDS


FORMAT = models.ImportFormat(
    "datanorm", Message("DATANORM file"), ("V", "A"), RecordSource, lambda names: "datanorm" in names, read_listings
)
