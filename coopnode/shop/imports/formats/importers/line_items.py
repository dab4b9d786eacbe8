"""Shared parsing for the line items of UBL and CII, the two XML formats for electronic invoices.

Both formats have the same data model (EN 16931), so they differ mainly in the names of their elements.
"""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from fractions import Fraction
from xml.etree.ElementTree import Element

from msgspec import Struct

from coopnode.common.errors import ParseError
from coopnode.common.money import parse_number
from coopnode.common.units import UNITS_BY_CODE, BaseUnit
from coopnode.node.inventory import fields
from coopnode.node.inventory.html_to_text import html_to_text
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.formats.readers.xml_reader import find_all_texts, find_text


class ItemPaths(Struct, frozen=True):
    """The XML paths of a product's fields in one invoice format (UBL or CII), relative to the product's element."""

    sku: str
    gtin: str
    brands: tuple[str, ...]
    """Paths that may hold the brand, in order of preference."""
    attributes: str
    attribute_name: str
    """The path of an attribute's name, relative to the attribute's element."""


def require_item(line: Element, tag: str) -> Element:
    """Return the XML element that describes the product of a document line. Raises ParseError if it is missing."""
    item = line.find(tag)
    if item is None:
        raise ParseError("has no title")
    return item


def parse_item(
    item: Element, paths: ItemPaths, extra_attributes: Iterable[tuple[str, str]] = ()
) -> tuple[str, ListingRecord]:
    """Parse a product's XML element into its SKU and listing fields, such as title and brand. Raises ParseError."""
    gtin = find_text(item, paths.gtin)
    sku = find_text(item, paths.sku) or gtin
    if not sku:
        raise ParseError("has no SKU")
    attributes = (
        (find_text(element, paths.attribute_name), find_text(element, "Value"))
        for element in item.findall(paths.attributes)
    )
    listing = fields.drop_empty(
        {
            "title": fields.parse_title(find_text(item, "Name")),
            "text": html_to_text("\n".join(find_all_texts(item, "Description"))),
            "brand": next(filter(None, (find_text(item, path) for path in paths.brands)), "")[:100],
            "attributes": fields.build_attributes([*attributes, *extra_attributes]),
        }
    )
    fields.apply_barcode(gtin, listing)
    return sku, listing


def parse_unit(code: str) -> ListingRecord:
    """Convert a unit of measure code to `{"unit": ...}` for a listing, or return {} if `code` is empty."""
    return {"unit": fields.parse_document_unit(code)} if code else {}


def parse_tax(percent: str, category: str = "") -> ListingRecord:
    """Return a listing's tax fields for a rate and a UNCL 5305 category.

    The zero rate of an export or a reverse charge belongs to one sale, not to the product, so it is left out.
    """
    if category in ("E", "O"):
        return {"tax_category": category}
    return {"tax_bp": fields.parse_tax_bp(percent)} if percent and category not in ("AE", "K", "G") else {}


def convert_base_quantity(
    quantity: Fraction, price_unit: str, order_unit: str, content_unit: str = "", content: Decimal = Decimal(1)
) -> Fraction:
    """Convert the quantity that a price is for to order units, each of which holds `content` of `content_unit`.

    Raises ParseError if the price is for a weight or another measure that cannot be converted.
    """
    if not price_unit or price_unit == order_unit or not (order_unit or content_unit):
        return quantity
    price_code = fields.parse_document_unit(price_unit)
    price_measure = UNITS_BY_CODE.get(price_code)
    for unit, amount in ((order_unit, Decimal(1)), (content_unit, content)):
        code = fields.parse_document_unit(unit) if unit else ""
        measure = UNITS_BY_CODE.get(code)
        if code == price_code:
            return quantity / Fraction(amount)
        if price_measure and measure and measure.base_unit and measure.base_unit is price_measure.base_unit:
            return quantity * price_measure.micro / measure.micro / Fraction(amount)
    if price_measure and price_measure.to_base_amount(1_000) == (BaseUnit.PIECE, 1_000_000):
        return quantity  # "one" of whatever is ordered
    raise ParseError(
        "the price is per {price_unit}, but the product is ordered in {order_unit}",
        price_unit=price_unit,
        order_unit=(order_unit or content_unit)[:40],
    )


def parse_factor(element: Element | None, path: str) -> Decimal:
    """Parse the number at the XML `path` below `element`, or return 1 if it is missing."""
    return parse_number(find_text(element, path) or "1", decimal=".")
