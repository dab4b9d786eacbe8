"""Importer for UBL 2.1 catalogs (Peppol), orders and invoices.

All these documents have lines with an `Item` of the same shape. No quantities are imported: a catalog only states
whether an item is orderable, and ordered quantities are not stock.
"""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import Any
from xml.etree.ElementTree import Element

from coopnode.common.i18n import Message
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.formats.line_items import (
    ItemPaths,
    parse_factor,
    parse_item,
    parse_tax,
    parse_unit,
    require_item,
)
from coopnode.inventory.importers.models import ImportedStockLevel, ImportFormat, RowResult, parse_rows
from coopnode.inventory.importers.price_tiers import build_pricing, recover_gross_price
from coopnode.inventory.importers.xml_reader import XmlRecord, XmlSource, find_all_texts, find_text

REQUIRED_FIELDS = ("CatalogueLine or OrderLine", "Item", "Name", "SellersItemIdentification")
_LINE_TAGS = ("CatalogueLine", "LineItem", "InvoiceLine", "CreditNoteLine")
_ITEM_PATHS = ItemPaths(
    sku="SellersItemIdentification/ID",
    gtin="StandardItemIdentification/ID",
    brands=("BrandName", "ManufacturerParty/PartyName/Name"),
    attributes="AdditionalItemProperty",
    attribute_name="Name",
)
_CUSTOM_LIST_ID = "ZZZ"
"""The `listID` that marks a custom product classification, whose code is the category path itself."""


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the element names are those of a UBL document with line items."""
    return not {"Catalogue", "Order", "OrderResponse", "Invoice", "CreditNote"}.isdisjoint(names) and "ID" in names


def read_listings(source: XmlSource, currency: str) -> Iterator[RowResult]:
    """Yield a listing for each line item. Prices default to `currency`."""
    return parse_rows(source.iter_records(*_LINE_TAGS), lambda record: _parse_listing(record, currency))


def _parse_listing(record: XmlRecord, currency: str) -> RowResult:
    line = record.element
    if find_text(line, "ActionCode").casefold() in ("delete", "3"):
        return record.to_skipped_row(Message("marked as deleted in the catalog"))
    item = require_item(line, "Item")
    documents = [_parse_attachment(element) for element in item.findall("ItemSpecificationDocumentReference")]
    category, codes = _parse_classification(item)
    sku, listing = parse_item(item, _ITEM_PATHS, codes)
    listing |= _parse_pricing(line, currency) | fields.drop_empty(
        {
            "mpn": find_text(item, "ManufacturersItemIdentification/ID"),
            "tags": fields.parse_tags("\n".join(find_all_texts(item, "Keyword")), "\n"),
            "category": category,
            "image_urls": fields.filter_urls(url for is_image, url in documents if is_image),
            "url": next(iter(fields.filter_urls(url for is_image, url in documents if not is_image)), ""),
        }
    )
    orderable = find_text(line, "OrderableIndicator").casefold()
    stock = (ImportedStockLevel(available=orderable != "false"),) if orderable else ()
    return record.to_listing(sku, listing, stock)


def _parse_pricing(line: Element, currency: str) -> dict[str, Any]:
    """Parse price, tiers, pack size and tax. Only catalogs have price tiers."""
    tiers = [
        (parse_factor(element, "MinimumQuantity"), element) for element in line.findall("RequiredItemLocationQuantity")
    ]
    prices = [
        (min_quantity, price)
        for min_quantity, element in tiers or [(Decimal(1), line)]
        if (price := element.find("Price")) is not None and find_text(price, "PriceAmount")
    ]
    tax = parse_tax(find_text(line, "Item/ClassifiedTaxCategory/Percent"))
    currencies = [amount.get("currencyID", "") for _, price in prices for amount in price.findall("PriceAmount")]
    currency = next(filter(None, currencies), currency).upper()
    if prices and tax and not tiers and parse_factor(prices[0][1], "BaseQuantity") == 1:
        gross_minor = recover_gross_price(parse_factor(prices[0][1], "PriceAmount"), currency, tax["tax_bp"])
        if gross_minor is not None:
            return {
                "price_minor": gross_minor,
                "currency": currency,
                **parse_unit(_find_unit_code(line)),
                **tax,
                "tax_included": True,
            }
    pricing = build_pricing(
        ((min_quantity, parse_factor(price, "PriceAmount")) for min_quantity, price in prices),
        currency,
        basis_quantity=parse_factor(prices[0][1], "BaseQuantity") if prices else Decimal(1),
        content_quantity=parse_factor(line, "ContentUnitQuantity"),
        min_quantity=parse_factor(line, "MinimumOrderQuantity"),
    )
    return pricing | parse_unit(_find_unit_code(line)) | tax


def _find_unit_code(line: Element) -> str:
    """Return the unit of measure code, preferring the unit of a pack's contents to the unit in which it is ordered."""
    quantities = (
        line.find(name) for name in ("ContentUnitQuantity", "Quantity", "InvoicedQuantity", "CreditedQuantity")
    )
    codes = [element.get("unitCode", "") for element in quantities if element is not None]
    return next(filter(None, [*codes, find_text(line, "OrderableUnit")]), "")


def _parse_classification(item: Element) -> tuple[list[str], list[tuple[str, str]]]:
    """Return a product's category path, and its other classification codes as (scheme ID, code) pairs.

    The category comes from the first classification that has a readable name.
    """
    category: list[str] = []
    codes = []
    for element in item.findall("CommodityClassification/ItemClassificationCode"):
        code, list_name = find_text(element), element.get("listID", "")
        name = element.get("name", "") or (code if list_name == _CUSTOM_LIST_ID or " " in code else "")
        if name and not category:
            category = fields.parse_category_path(name)
        else:
            codes.append((list_name, code))
    return category, codes


def _parse_attachment(document: Element) -> tuple[bool, str]:
    """Return whether an attached document is an image, and its URL."""
    url = find_text(document, "Attachment/ExternalReference/URI")
    kind = find_text(document, "DocumentTypeCode") or find_text(document, "DocumentType")
    return "IMAGE" in kind.upper() or url.casefold().endswith((".jpg", ".jpeg", ".png", ".webp")), url


FORMAT = ImportFormat(
    "ubl", Message("UBL catalog, order or invoice"), REQUIRED_FIELDS, XmlSource, matches_format, read_listings
)
