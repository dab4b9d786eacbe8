"""Importer for BMEcat 1.2 and 2005, the wholesale catalog format used in German-speaking countries.

Categories ("groups") precede the products and their assignments follow them, so the file is read twice; the first pass
keeps only a compact index. A price of 0 means "on request", and a recommended retail price is never published.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import date
from decimal import Decimal
from itertools import chain
from xml.etree.ElementTree import Element

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.node.inventory import fields
from coopnode.node.inventory.html_to_text import html_to_text
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import models, price_tiers
from coopnode.shop.imports.formats.importers import price_terms
from coopnode.shop.imports.formats.readers.xml_reader import XmlRecord, XmlSource, find_all_texts, find_text
from coopnode.shop.imports.sku_index import CompactIndex

REQUIRED_FIELDS = ("BMECAT", "ARTICLE or PRODUCT", "SUPPLIER_AID or SUPPLIER_PID", "DESCRIPTION_SHORT")
_TAX_INCLUDED = {"gros_list": True, "net_list": False, "net_customer": False, "net_customer_exp": False}
"""The types of selling prices in order of preference: list prices before customer-specific prices."""
_LANGUAGES = (
    "deu de ger de eng en fra fr fre fr ita it spa es nld nl dut nl por pt pol pl ces cs cze cs dan da swe sv "
    "nor no fin fi hun hu slk sk slv sl hrv hr ron ro tur tr"
)
_LANGUAGE_CODES = dict(zip(_LANGUAGES.split()[::2], _LANGUAGES.split()[1::2], strict=True))
_ORDER_FIELDS = frozenset({"pack_milli", "min_quantity", "quantity_step"})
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


def read_listings(source: XmlSource, context: models.ReadContext) -> Iterator[models.RowResult]:
    """Yield the listings. Prices default to the catalog's currency, then to the seller's."""
    catalog = _read_catalog_header(source, context.currency)
    records = source.iter_records("ARTICLE", "PRODUCT")
    yield from models.parse_rows(records, lambda record: _parse_listing(record, catalog, context))


def _read_catalog_header(source: XmlSource, currency: str) -> _CatalogHeader:
    catalog = _CatalogHeader(currency)
    system = ""
    for record in source.iter_records(
        *("CATALOG", "CATALOG_STRUCTURE", "CLASSIFICATION_SYSTEM_NAME", "CLASSIFICATION_GROUP"),
        *("ARTICLE_TO_CATALOGGROUP_MAP", "PRODUCT_TO_CATALOGGROUP_MAP"),
    ):
        if isinstance(record, models.BadRow):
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


def _parse_listing(record: XmlRecord, catalog: _CatalogHeader, context: models.ReadContext) -> models.RowResult:
    element = record.element
    tag_prefix = element.tag  # ARTICLE in 1.2, PRODUCT in 2005
    sku = find_text(element, "SUPPLIER_AID") or find_text(element, "SUPPLIER_PID")
    if not sku:
        raise ParseError("has no SKU")
    if element.get("mode") == "delete":
        return record.to_withdrawn_row(sku, Message("marked as deleted in the catalog"))
    pricing, dated_prices = _parse_pricing(element, catalog.currency, context)
    complete_fields = frozenset[str]()
    if element.find(f"{tag_prefix}_PRICE_DETAILS") is not None and ("price_minor" in pricing or not dated_prices):
        has_order_details = element.find(f"{tag_prefix}_ORDER_DETAILS") is not None
        complete_fields = PRICE_FIELDS | _ORDER_FIELDS if has_order_details else PRICE_FIELDS - {"base_quantity"}
    details = element.find(f"{tag_prefix}_DETAILS")
    if details is None and element.get("mode") != "new" and dated_prices is not None:  # T_UPDATE_PRICES
        return record.to_listing(sku, pricing, (), dated_prices, complete_fields)
    details = Element("none") if details is None else details
    group = catalog.group_index.get(sku)
    images, links = _parse_media_urls(element, catalog.image_root)
    listing: ListingRecord = {
        "title": fields.parse_title(html_to_text(find_text(details, "DESCRIPTION_SHORT"))),
        **pricing,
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
    return record.to_listing(sku, listing, (), dated_prices, complete_fields)


def _apply_classification(element: Element, tag_prefix: str, listing: ListingRecord, catalog: _CatalogHeader) -> None:
    """Add features and classification codes as attributes, and a category if the listing has none."""
    properties: list[tuple[str, str]] = []
    codes: list[tuple[str, str]] = []
    for features in element.findall(f"{tag_prefix}_FEATURES"):
        system = find_text(features, "REFERENCE_FEATURE_SYSTEM_NAME")
        group = find_text(features, "REFERENCE_FEATURE_GROUP_ID")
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
        source = find_text(mime, "MIME_SOURCE")
        mime_type = find_text(mime, "MIME_TYPE").casefold()
        if not source.startswith(("https://", "http://")):
            source = f"{root.rstrip('/')}/{source.lstrip('/')}"
        if mime_type == "url":
            links.append(source)
        elif mime_type.startswith("image") and find_text(mime, "MIME_PURPOSE") != "logo":
            images.append(source)
    return fields.filter_urls(images), fields.filter_urls(links)


# Units and prices


def _parse_pricing(
    element: Element, currency: str, context: models.ReadContext
) -> tuple[ListingRecord, tuple[models.DatedPrice, ...] | None]:
    """Return a listing's price, tax and unit fields and its dated prices. The unit of sale is the order unit."""
    order = element.find(f"{element.tag}_ORDER_DETAILS")
    blocks = element.findall(f"{element.tag}_PRICE_DETAILS")
    prices = [_select_prices(block.findall(f"{element.tag}_PRICE"), currency, context) for block in blocks]
    periods = [
        price_terms.PricePeriod(
            _build_pricing(selected, order, currency), _find_date(block, "start"), _find_date(block, "end")
        )
        for block, selected in zip(blocks, prices, strict=True)
    ]
    if order is None and any("base_quantity" in period.pricing for period in periods):
        raise ParseError("the price has more decimals than its currency: import the full catalog instead")
    pricing, dated_prices = price_terms.split_periods(periods, base_quantity=None if order is None else 1)
    pricing |= price_terms.build_order_limits(
        pricing, _parse_factor(order, "QUANTITY_MIN"), _parse_factor(order, "QUANTITY_INTERVAL")
    )
    unit = find_text(order, "ORDER_UNIT")
    content = find_text(order, "CONTENT_UNIT")
    if unit or content:
        pricing["unit"] = fields.parse_document_unit(content or unit)
    if content and _parse_factor(order, "NO_CU_PER_OU") != 1:
        pricing["pack_milli"] = round(_parse_factor(order, "NO_CU_PER_OU") * 1_000)
    for price in chain.from_iterable(prices):
        if rate := find_text(price, ".//TAX"):
            share = parse_number(rate, decimal=".")  # 0.19, though some programs write 19
            pricing.setdefault("tax_bp", fields.parse_tax_bp(f"{share * 100 if share < 1 else share:f}"))
    for path in ("PRICE_FORMULA", "PRICE_BASE", "ALLOW_OR_CHARGES_FIX"):
        if element.find(f".//{path}") is not None:
            context.report_doubt(path, price_terms.describe_unread_terms(path))
    return pricing, dated_prices if blocks else None


def _select_prices(prices: list[Element], currency: str, context: models.ReadContext) -> list[Element]:
    """Return the tiers of one price, preferring the seller's country and currency, and then by price type."""
    for price in prices:
        if price.get("price_type", "") not in _TAX_INCLUDED:
            context.report_unread(f"{price.tag} {price.get('price_type', '')}"[:60], is_harmless=True)
    prices = [price for price in prices if price.get("price_type") in _TAX_INCLUDED and _parse_amount(price)]

    def rank(price: Element) -> tuple[bool, bool, int, str, list[str]]:
        territories = find_all_texts(price, "TERRITORY")
        code = find_text(price, "PRICE_CURRENCY").upper() or currency
        is_foreign = bool(territories and context.country) and context.country not in territories
        return (
            is_foreign,
            code != context.currency,
            list(_TAX_INCLUDED).index(price.attrib["price_type"]),
            code,
            territories,
        )

    best = min(prices, key=lambda price: rank(price)[:3], default=None)
    return [price for price in prices if best is not None and rank(price) == rank(best)]


def _build_pricing(prices: list[Element], order: Element | None, currency: str) -> ListingRecord:
    if not prices:
        return {}
    return price_tiers.build_pricing(
        ((_parse_factor(price, "LOWER_BOUND"), _parse_amount(price)) for price in prices),
        find_text(prices[0], "PRICE_CURRENCY").upper() or currency,
        base_quantity=_parse_factor(order, "PRICE_QUANTITY"),
        tax_included=_TAX_INCLUDED[prices[0].attrib["price_type"]],
    )


def _parse_amount(price: Element) -> Decimal:
    return parse_number(find_text(price, "PRICE_AMOUNT") or "0", decimal=".") * _parse_factor(price, "PRICE_FACTOR")


def _find_date(block: Element, end: str) -> date | None:
    text = find_text(block, f"DATETIME[@type='valid_{end}_date']/DATE") or find_text(block, f"VALID_{end.upper()}_DATE")
    return fields.parse_date(text)


def _parse_factor(element: Element | None, name: str) -> Decimal:
    """Parse the number in the child element `name`, or return 1 if it is missing or zero."""
    return parse_number(find_text(element, name) or "1", decimal=".") or Decimal(1)


FORMAT = models.ImportFormat(
    "bmecat", Message("BMEcat catalog"), REQUIRED_FIELDS, XmlSource, matches_format, read_listings
)
