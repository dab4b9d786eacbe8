"""Shared parsing for the line items of UBL and CII, the two XML formats for electronic invoices.

Both formats have the same data model (EN 16931), so they differ mainly in the names of their elements.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from decimal import Decimal
from typing import Any
from xml.etree.ElementTree import Element

from coopnode.common.errors import ParseError
from coopnode.common.money import parse_number
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.html_to_text import html_to_text
from coopnode.inventory.importers.xml_reader import find_all_texts, find_text


@dataclass(frozen=True, slots=True)
class ItemPaths:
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
) -> tuple[str, dict[str, Any]]:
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


def parse_unit(code: str) -> dict[str, str]:
    """Convert a unit of measure code to `{"unit": ...}` for a listing, or return {} if `code` is empty."""
    return {"unit": fields.parse_unit_code(code)} if code else {}


def parse_tax(percent: str) -> dict[str, Any]:
    """Return a listing's tax fields for a price that excludes `percent` tax, or {} if `percent` is empty."""
    return {"tax_bp": fields.parse_tax_bp(percent), "tax_included": False} if percent else {}


def parse_factor(element: Element | None, path: str) -> Decimal:
    """Parse the number at the XML `path` below `element`, or return 1 if it is missing."""
    return parse_number(find_text(element, path) or "1", decimal=".")
