"""Importer for Google Merchant product feeds (RSS, Atom or tab-separated).

Prices include tax, except in the US and Canada. Feeds usually give availability but no quantity.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from xml.etree.ElementTree import Element

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_price, parse_quantity
from coopnode.node.inventory import fields
from coopnode.node.inventory.html_to_text import html_to_text
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import models
from coopnode.shop.imports.formats.importers.price_terms import PricePeriod, split_periods
from coopnode.shop.imports.formats.readers.xml_reader import XmlRecord, XmlSource, find_text
from coopnode.shop.imports.price_tiers import prices_include_tax
from coopnode.shop.imports.sizes import parse_size
from coopnode.shop.imports.table_sources import TableRow, TableSource

REQUIRED_FIELDS = ("id", "title", "price", "availability")
FeedItemFields = dict[str, list[str]]
"""Field name (with underscores) -> values."""

_ATTRIBUTES = {
    "color": "Colour",
    "size": "Size",
    "material": "Material",
    "pattern": "Pattern",
    "gender": "Gender",
    "age_group": "Age group",
    "energy_efficiency_class": "Energy class",
}
_READ_FIELDS = frozenset(_ATTRIBUTES).union({
    "id", "title", "description", "summary", "content", "link", "image_link", "additional_image_link", "brand", "mpn",
    "gtin", "upc", "ean", "product_type", "google_product_category", "item_group_id", "shipping_weight",
    "product_weight", "condition", "product_detail", "price", "sale_price", "sale_price_effective_date", "tax",
    "unit_pricing_measure", "availability", "quantity", "sell_on_google_quantity",
})  # fmt: skip
_HARMLESS = re.compile("unit_pricing_base_measure|availability_date|custom_label_.|promotion_id|identifier_exists")
_PRICE = re.compile(r"(?:([A-Z]{3})\s*)?([^A-Z]+?)\s*([A-Z]{3})?")
_AVAILABLE_VALUES = frozenset(
    {"in stock", "instock", "preorder", "backorder", "available for order", "limited availability"}
)


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the column or element names match this format."""
    if not {"item", "entry"}.isdisjoint(names):
        return not {"g:id", "g:price", "g:availability"}.isdisjoint(names)
    normalized = {name.replace(" ", "_") for name in names}
    return {"id", "title", "price"} <= normalized and not {"availability", "image_link"}.isdisjoint(normalized)


def read_listings(source: TableSource | XmlSource, context: models.ReadContext) -> Iterator[models.RowResult]:
    """Yield the feed's listings."""
    if isinstance(source, TableSource):
        return models.parse_rows(source.iter_rows(), lambda row: _parse_listing(row, _fields_from_row(row), context))
    return models.parse_rows(
        source.iter_records("item", "entry"),
        lambda record: _parse_listing(record, _fields_from_element(record.element), context),
    )


def _fields_from_row(row: TableRow) -> FeedItemFields:
    item = {column.replace(" ", "_"): [cell] for column, cell in row.cells.items() if cell}
    if "additional_image_link" in item:
        item["additional_image_link"] = item["additional_image_link"][0].split(",")
    return item


def _fields_from_element(element: Element) -> FeedItemFields:
    """Collect a product's fields from its XML element, preferring Google's tags to RSS and Atom ones.

    Tags that contain other tags are ignored.
    """
    general: FeedItemFields = {}
    google: FeedItemFields = {}
    for child in element:
        value = find_text(child) or child.get("href", "")
        if child.tag == "g:tax":
            google.setdefault("tax", []).append(f"::{find_text(child, 'g:rate')}:")
        elif value and not len(child):
            is_google = child.tag.startswith("g:")
            (google if is_google else general).setdefault(child.tag.removeprefix("g:"), []).append(value)
    return general | google


def _parse_listing(
    origin: TableRow | XmlRecord, item: FeedItemFields, context: models.ReadContext
) -> models.ImportedListing:
    def first_value(*names: str) -> str:
        return next((item[name][0] for name in names if name in item), "")

    sku = first_value("id")
    if not sku:
        raise ParseError("has no SKU")
    for name in item.keys() - _READ_FIELDS:
        context.report_unread(name[:60], is_harmless=_HARMLESS.fullmatch(name) is not None)
    pricing, dated_prices, replaced_price = _parse_prices(item, context.currency)
    listing: ListingRecord = {
        "title": fields.parse_title(html_to_text(first_value("title"))),
        **pricing,
        **fields.drop_empty(
            {
                "text": html_to_text(first_value("description", "summary", "content")),
                "brand": first_value("brand"),
                "mpn": first_value("mpn"),
                "category": _parse_category(first_value("product_type"), first_value("google_product_category")),
                "url": next(iter(fields.filter_urls(item.get("link", ()))), ""),
                "image_urls": fields.filter_urls([first_value("image_link"), *item.get("additional_image_link", ())]),
                "variant_of": first_value("item_group_id"),
                "weight_g": fields.parse_weight_g(first_value("shipping_weight", "product_weight")),
                "attributes": _parse_attributes(item, first_value("condition")),
            }
        ),
    }
    with suppress(ParseError):  # it only informs about the size, and the price is for the whole product
        measure = first_value("unit_pricing_measure")
        listing |= parse_size(measure, replace(context, country="US"))  # Google defines gallons and pints as US units
    fields.apply_barcode(first_value("gtin", "upc", "ean"), listing)
    stock = _parse_stock(first_value("availability"), first_value("quantity", "sell_on_google_quantity"))
    row = origin.to_listing(sku, listing, stock, dated_prices, PRICE_FIELDS if pricing else frozenset())
    row.replaced_price = replaced_price
    return row


def _parse_prices(
    item: FeedItemFields, currency: str
) -> tuple[ListingRecord, tuple[models.DatedPrice, ...], ListingRecord | None]:
    """Return the price and tax fields, the sale if it has dates, and otherwise the price that it replaces."""
    regular, sale = (_parse_price(item.get(name, [""])[0], currency) for name in ("price", "sale_price"))
    start, _, end = item.get("sale_price_effective_date", [""])[0].partition("/")
    if not sale.get("price_minor"):  # feed generators write 0.00 for no sale
        sale = {}
    if sale and regular and sale["currency"] != regular["currency"]:
        raise ParseError("the price and the sale price have different currencies")
    periods = [PricePeriod(sale, fields.parse_date(start.strip()), fields.parse_date(end.strip()), is_sale=True)]
    pricing, dated_prices = split_periods([*periods, PricePeriod(regular)])
    rates = {tax.split(":")[2] for tax in item.get("tax", ()) if tax.count(":") == 3}
    if len(rates) == 1 and (rate := rates.pop()):
        pricing["tax_bp"] = fields.parse_tax_bp(rate)
    return pricing, dated_prices, regular if regular and regular["price_minor"] != pricing["price_minor"] else None


def _parse_price(price: str, currency: str) -> ListingRecord:
    """Parse a price such as "15.00 USD"."""
    if not price:
        return {}
    match = _PRICE.fullmatch(price)
    code = (match[1] or match[3] or currency) if match else currency
    price_minor = parse_price(price, code, decimal=".")
    return {"price_minor": price_minor, "currency": code, "tax_included": prices_include_tax(code)}


def _parse_category(product_type: str, google_category: str) -> list[str]:
    """Return the category path, preferring the shop's own. Google's numeric category IDs mean nothing to buyers."""
    return fields.parse_category_path(product_type) or (
        [] if google_category.isdigit() else fields.parse_category_path(google_category)
    )


def _parse_attributes(item: FeedItemFields, condition: str) -> dict[str, str]:
    pairs = [(name, ", ".join(item.get(field, ()))) for field, name in _ATTRIBUTES.items()]
    if condition.casefold() not in ("", "new"):
        pairs.append(("Condition", condition))
    details = (detail.rpartition(":") for detail in item.get("product_detail", ()))
    return fields.build_attributes([*pairs, *((name.rpartition(":")[2], value) for name, _, value in details)])


def _parse_stock(availability: str, quantity: str) -> tuple[models.ImportedStockLevel, ...]:
    status = availability.replace("_", " ").strip().casefold()
    is_available = status in _AVAILABLE_VALUES
    if quantity and (is_available or not status):
        return (models.ImportedStockLevel(quantity_milli=parse_quantity(quantity, decimal=".")),)
    return (models.ImportedStockLevel(available=is_available),) if status else ()


FORMAT = models.ImportFormat(
    "google",
    Message("Google Merchant product feed"),
    REQUIRED_FIELDS,
    (TableSource, XmlSource),
    matches_format,
    read_listings,
)
