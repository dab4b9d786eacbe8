"""Parsing that is common to the line items of UBL and CII documents.

Both standards are syntaxes for the same data model (EN 16931), so they differ mainly in the names of their elements.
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
    """Where a syntax keeps the data of an item, as paths below the item's element."""

    sku: str
    gtin: str
    brands: tuple[str, ...]
    """In order of preference."""
    attributes: str
    attribute_name: str
    """Below each attribute's element."""


def require_item(line: Element, tag: str) -> Element:
    """Return the element that describes a line's item. Raises ParseError if it is missing."""
    item = line.find(tag)
    if item is None:
        raise ParseError("has no title")
    return item


def parse_item(
    item: Element, paths: ItemPaths, extra_attributes: Iterable[tuple[str, str]] = ()
) -> tuple[str, dict[str, Any]]:
    """Return an item's SKU and a listing with its title, description, brand, attributes and GTIN. Raises ParseError."""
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
    """Return the listing's unit field, or nothing if `code` is empty."""
    return {"unit": fields.parse_unit_code(code)} if code else {}


def parse_tax(percent: str) -> dict[str, Any]:
    """Return the tax fields of a listing with a net price, or nothing if `percent` is empty."""
    return {"tax_bp": fields.parse_tax_bp(percent, decimal="."), "tax_included": False} if percent else {}


def parse_factor(element: Element | None, path: str) -> Decimal:
    """Parse a number that defaults to 1."""
    return parse_number(find_text(element, path) or "1", decimal=".")
