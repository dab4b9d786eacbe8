"""Importer for BMEcat 1.2 and 2005, the wholesale catalog format used in German-speaking countries.

Categories ("groups") precede the products and their assignments follow them, so the file is read twice; the first pass
keeps only a compact index. Prices are never rounded: if the price per 100 pieces gives no exact price per piece, the
product is sold in packs of several pieces.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any
from xml.etree.ElementTree import Element

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.html_to_text import html_to_text
from coopnode.inventory.importers.models import BadRow, ImportFormat, RowResult, parse_rows
from coopnode.inventory.importers.price_tiers import build_pricing
from coopnode.inventory.importers.sku_index import CompactIndex
from coopnode.inventory.importers.xml_reader import XmlRecord, XmlSource, find_all_texts, find_text

REQUIRED_FIELDS = ("BMECAT", "ARTICLE or PRODUCT", "SUPPLIER_AID or SUPPLIER_PID", "DESCRIPTION_SHORT")
_PRICE_TYPES = ("gros_list", "net_list", "net_customer", "net_customer_exp", "nrp")
"""BMEcat price types in order of preference: list prices before customer-specific prices."""
_TAX_INCLUDED = {"gros_list": True, "net_list": False, "net_customer": False, "net_customer_exp": False}
_LANGUAGES = (
    "deu de ger de eng en fra fr fre fr ita it spa es nld nl dut nl por pt pol pl ces cs cze cs dan da swe sv "
    "nor no fin fi hun hu slk sk slv sl hrv hr ron ro tur tr"
)
_LANGUAGE_CODES = dict(zip(_LANGUAGES.split()[::2], _LANGUAGES.split()[1::2], strict=True))
_UNIT_ALIASES = {"PCE": "C62", "PK": "XPK", "BOX": "XBX", "CT": "XCT", "RO": "XRO"}
"""Common non-standard spellings of UN/ECE Recommendation 20 unit codes."""
_UNIT_SYMBOLS = {"VLT": "V", "WTT": "W", "AMP": "A", "MMT": "mm", "CMT": "cm", "MTR": "m", "KGM": "kg", "GRM": "g"}
_UNIT_SYMBOLS |= {"LTR": "l", "MLT": "ml", "MTK": "m²", "HTZ": "Hz", "CEL": "°C", "C62": "", "PCE": ""}


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the element names are those of a BMEcat file."""
    return "BMECAT" in names


@dataclass(slots=True)
class _CatalogHeader:
    """Catalog-wide data, such as the currency and categories, collected in a first pass over the file."""

    currency: str
    language: str = ""
    image_root: str = ""
    groups: dict[str, tuple[str, str]] = field(default_factory=dict)
    """Category ("group") ID, prefixed with its classification system -> (name, parent)."""
    group_ids: list[str] = field(default_factory=list)
    group_index: CompactIndex = field(default_factory=CompactIndex)
    """SKU -> index into `group_ids`."""

    def category_path(self, group: str) -> list[str]:
        """Return the category names from the root down to the category `group`."""
        names: list[str] = []
        while group in self.groups and len(names) < 8:
            name, group = self.groups[group]
            names.insert(0, " ".join(name.split())[:100])
        return [name for name in names if name]


def read_listings(source: XmlSource, currency: str) -> Iterator[RowResult]:
    """Yield the listings. Prices default to the catalog's currency, then to `currency`."""
    catalog = _read_catalog_header(source, currency)
    yield from parse_rows(source.iter_records("ARTICLE", "PRODUCT"), lambda record: _parse_listing(record, catalog))


def _read_catalog_header(source: XmlSource, currency: str) -> _CatalogHeader:
    catalog = _CatalogHeader(currency)
    system = ""
    for record in source.iter_records(
        *("CATALOG", "CATALOG_STRUCTURE", "CLASSIFICATION_SYSTEM_NAME", "CLASSIFICATION_GROUP"),
        *("ARTICLE_TO_CATALOGGROUP_MAP", "PRODUCT_TO_CATALOGGROUP_MAP"),
    ):
        if isinstance(record, BadRow):
            break  # reported in the second pass
        element = record.element
        if element.tag == "CATALOG":
            catalog.currency = find_text(element, "CURRENCY").upper() or currency
            catalog.language = _LANGUAGE_CODES.get(find_text(element, "LANGUAGE").casefold(), "")
            catalog.image_root = find_text(element, "MIME_ROOT")
        elif element.tag == "CATALOG_STRUCTURE":
            name = "" if element.get("type") == "root" else find_text(element, "GROUP_NAME")
            catalog.groups[f"\0{find_text(element, 'GROUP_ID')}"] = name, f"\0{find_text(element, 'PARENT_ID')}"
        elif element.tag == "CLASSIFICATION_SYSTEM_NAME":
            system = find_text(element)
        elif element.tag == "CLASSIFICATION_GROUP":
            parent = f"{system}\0{find_text(element, 'CLASSIFICATION_GROUP_PARENT_ID')}"
            group = f"{system}\0{find_text(element, 'CLASSIFICATION_GROUP_ID')}"
            catalog.groups[group] = find_text(element, "CLASSIFICATION_GROUP_NAME"), parent
        else:
            _assign_group(
                catalog,
                find_text(element, "ART_ID") or find_text(element, "PROD_ID"),
                f"\0{find_text(element, 'CATALOG_GROUP_ID')}",
            )
    return catalog


def _assign_group(catalog: _CatalogHeader, sku: str, group: str) -> None:
    """Record that a product belongs to the category `group`."""
    if not catalog.group_ids or catalog.group_ids[-1] != group:
        catalog.group_ids.append(group)
    catalog.group_index.add(sku, len(catalog.group_ids) - 1)


def _parse_listing(record: XmlRecord, catalog: _CatalogHeader) -> RowResult:
    element = record.element
    if element.get("mode") == "delete":
        return record.to_skipped_row(Message("marked as deleted in the catalog"))
    tag_prefix = element.tag  # ARTICLE in 1.2, PRODUCT in 2005
    sku = find_text(element, "SUPPLIER_AID") or find_text(element, "SUPPLIER_PID")
    if not sku:
        raise ParseError("has no SKU")
    details = element.find(f"{tag_prefix}_DETAILS")
    details = Element("none") if details is None else details
    group = catalog.group_index.get(sku)
    images, links = _parse_media_urls(element, catalog.image_root)
    listing = {
        "title": fields.parse_title(html_to_text(find_text(details, "DESCRIPTION_SHORT"))),
        **_parse_pricing(element, tag_prefix, catalog.currency),
        **fields.drop_empty(
            {
                "text": html_to_text(find_text(details, "DESCRIPTION_LONG")),
                "brand": find_text(details, "MANUFACTURER_NAME")[:100],
                "mpn": find_text(details, "MANUFACTURER_AID") or find_text(details, "MANUFACTURER_PID"),
                "tags": fields.parse_tags("\n".join(find_all_texts(details, "KEYWORD")), "\n"),
                "category": [] if group is None else catalog.category_path(catalog.group_ids[group]),
                "language": catalog.language,
                "image_urls": images,
                "url": next(iter(links), ""),
            }
        ),
    }
    _apply_classification(element, tag_prefix, listing, catalog)
    fields.apply_barcode(find_text(details, "EAN") or find_text(details, "INTERNATIONAL_PID"), listing)
    return record.to_listing(sku, listing, ())


def _apply_classification(element: Element, tag_prefix: str, listing: dict[str, Any], catalog: _CatalogHeader) -> None:
    """Add features and classification codes as attributes, and a category if the listing has none."""
    properties: list[tuple[str, str]] = []
    codes: list[tuple[str, str]] = []
    for features in element.findall(f"{tag_prefix}_FEATURES"):
        system, group = (
            find_text(features, "REFERENCE_FEATURE_SYSTEM_NAME"),
            find_text(features, "REFERENCE_FEATURE_GROUP_ID"),
        )
        path = catalog.category_path(f"{system}\0{group}")
        if path and "category" not in listing:
            listing["category"] = path
        elif not path:
            codes.append((system, group))
        for feature in features.findall("FEATURE"):
            unit = find_text(feature, "FUNIT")
            value = f"{', '.join(find_all_texts(feature, 'FVALUE'))} {_UNIT_SYMBOLS.get(unit, unit)}"
            properties.append((find_text(feature, "FNAME"), value if value.strip() != unit else ""))
    attributes = fields.build_attributes([*properties, *codes])
    if attributes:
        listing["attributes"] = attributes


def _parse_media_urls(element: Element, root: str) -> tuple[list[str], list[str]]:
    """Return (image URLs, page URLs). Relative names are resolved against `root`."""
    images: list[str] = []
    links: list[str] = []
    for mime in element.findall("MIME_INFO/MIME"):
        source, mime_type = find_text(mime, "MIME_SOURCE"), find_text(mime, "MIME_TYPE").casefold()
        if not source.startswith(("https://", "http://")):
            source = f"{root.rstrip('/')}/{source.lstrip('/')}"
        if mime_type == "url":
            links.append(source)
        elif mime_type.startswith("image") and find_text(mime, "MIME_PURPOSE") != "logo":
            images.append(source)
    return fields.filter_urls(images), fields.filter_urls(links)


# Units and prices


def _parse_pricing(element: Element, tag_prefix: str, currency: str) -> dict[str, Any]:
    """Return a listing's price and pack size fields, based on the unit in which the supplier takes orders."""
    order = element.find(f"{tag_prefix}_ORDER_DETAILS")
    unit, content = find_text(order, "ORDER_UNIT"), find_text(order, "CONTENT_UNIT")
    prices = _select_prices(element, tag_prefix)
    price_type = prices[0].get("price_type", "") if prices else ""
    price_currency = next(
        (code.upper() for code in (find_text(price, "PRICE_CURRENCY") for price in prices) if code), currency
    )
    pricing = build_pricing(
        (
            (
                _parse_factor(price, "LOWER_BOUND"),
                _parse_factor(price, "PRICE_AMOUNT") * _parse_factor(price, "PRICE_FACTOR"),
            )
            for price in prices
            if find_text(price, "PRICE_AMOUNT")
            and (find_text(price, "PRICE_CURRENCY").upper() or price_currency) == price_currency
        ),
        price_currency,
        basis_quantity=_parse_factor(order, "PRICE_QUANTITY"),
        content_quantity=_parse_factor(order, "NO_CU_PER_OU") if content else Decimal(1),
        min_quantity=_parse_factor(order, "QUANTITY_MIN"),
    )
    if unit or content:
        pricing["unit"] = fields.parse_unit_code(_UNIT_ALIASES.get(content or unit, content or unit))
    rate = next(
        (
            rate
            for price in prices
            for rate in (*find_all_texts(price, "TAX"), *find_all_texts(price, ".//TAX_DETAILS/TAX"))
        ),
        "",
    )
    if rate:
        pricing["tax_bp"] = fields.parse_tax_bp(f"{parse_number(rate, decimal='.') * 100:f}")
    if price_type in _TAX_INCLUDED:
        pricing["tax_included"] = _TAX_INCLUDED[price_type]
    return pricing


def _select_prices(element: Element, tag_prefix: str) -> list[Element]:
    """Return a product's price elements for its first validity period, keeping only the most preferred price type."""
    details = element.find(f"{tag_prefix}_PRICE_DETAILS")
    prices = [] if details is None else details.findall(f"{tag_prefix}_PRICE")
    for price_type in _PRICE_TYPES:
        matching = [price for price in prices if price.get("price_type") == price_type]
        if matching:
            return matching
    return prices


def _parse_factor(element: Element | None, name: str) -> Decimal:
    """Parse the number in the child element `name`, or return 1 if it is missing or zero."""
    return parse_number(find_text(element, name) or "1", decimal=".") or Decimal(1)


FORMAT = ImportFormat("bmecat", Message("BMEcat catalog"), REQUIRED_FIELDS, XmlSource, matches_format, read_listings)
