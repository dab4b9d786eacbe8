"""Importer for UBL 2.1 catalogs (Peppol), orders and invoices.

All these documents have lines with an `Item` of the same shape. No quantities are imported: a catalog only states
whether an item is orderable, and ordered quantities are not stock.
"""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import Any
from xml.etree.ElementTree import Element

from coopnode.common.errors import ParseError
from coopnode.common.money import parse_number
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.html_to_text import html_to_text
from coopnode.inventory.importers.models import BadRow, ImportedListing, ImportedStockLevel, RowResult
from coopnode.inventory.importers.price_tiers import build_pricing, recover_gross_price
from coopnode.inventory.importers.registry import ImportFormat
from coopnode.inventory.importers.xml_reader import XmlRecord, XmlSource, find_all_texts, find_text

REQUIRED_FIELDS = ("CatalogueLine or OrderLine", "Item", "Name", "SellersItemIdentification")
_LINE_TAGS = ("CatalogueLine", "LineItem", "InvoiceLine", "CreditNoteLine")
_CUSTOM_LIST_ID = "ZZZ"
"""The list ID of a mutually defined classification, whose code is the category path itself."""


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the element names are those of a UBL document with lines."""
    return not {"Catalogue", "Order", "OrderResponse", "Invoice", "CreditNote"}.isdisjoint(names) and "ID" in names


def read_listings(source: XmlSource, currency: str) -> Iterator[RowResult]:
    """Yield a listing for each line. Amounts default to `currency`."""
    for record in source.iter_records(*_LINE_TAGS):
        if isinstance(record, BadRow):
            yield record
        elif find_text(record.element, "ActionCode").casefold() in ("delete", "3"):
            yield record.to_skipped_row("marked as deleted in the catalog")
        else:
            try:
                yield _parse_listing(record, currency)
            except ParseError as error:
                yield record.to_bad_row(str(error))


def _parse_listing(record: XmlRecord, currency: str) -> ImportedListing:
    line = record.element
    item = line.find("Item")
    if item is None:
        raise ParseError("has no title")
    gtin = find_text(item, "StandardItemIdentification/ID")
    sku = find_text(item, "SellersItemIdentification/ID") or gtin
    if not sku:
        raise ParseError("has no SKU")
    documents = [_parse_attachment(element) for element in item.findall("ItemSpecificationDocumentReference")]
    category, codes = _parse_classification(item)
    properties = (
        (find_text(element, "Name"), find_text(element, "Value")) for element in item.findall("AdditionalItemProperty")
    )
    listing = {
        "title": fields.parse_title(find_text(item, "Name")),
        **_parse_pricing(line, currency),
        **fields.drop_empty(
            {
                "text": html_to_text("\n".join(find_all_texts(item, "Description"))),
                "brand": (find_text(item, "BrandName") or find_text(item, "ManufacturerParty/PartyName/Name"))[:100],
                "mpn": find_text(item, "ManufacturersItemIdentification/ID"),
                "tags": fields.parse_tags("\n".join(find_all_texts(item, "Keyword")), "\n"),
                "category": category,
                "image_urls": fields.filter_urls(link for is_image, link in documents if is_image),
                "url": next(iter(fields.filter_urls(link for is_image, link in documents if not is_image)), ""),
                "attributes": fields.build_attributes([*properties, *codes]),
            }
        ),
    }
    fields.apply_barcode(gtin, listing)
    orderable = find_text(line, "OrderableIndicator").casefold()
    stock = (ImportedStockLevel(available=orderable != "false"),) if orderable else ()
    return record.to_listing(sku, listing, stock)


def _parse_pricing(line: Element, currency: str) -> dict[str, Any]:
    """Parse price, tiers, pack size and tax. Only catalogs have price tiers."""
    tiers = [
        (_parse_factor(element, "MinimumQuantity"), element) for element in line.findall("RequiredItemLocationQuantity")
    ]
    prices = [
        (min_quantity, price)
        for min_quantity, element in tiers or [(Decimal(1), line)]
        if (price := element.find("Price")) is not None and find_text(price, "PriceAmount")
    ]
    rate = find_text(line, "Item/ClassifiedTaxCategory/Percent")
    tax = {"tax_bp": fields.parse_tax_bp(rate, decimal="."), "tax_included": False} if rate else {}
    currencies = [amount.get("currencyID", "") for _, price in prices for amount in price.findall("PriceAmount")]
    currency = next(filter(None, currencies), currency).upper()
    if prices and tax and not tiers and _parse_factor(prices[0][1], "BaseQuantity") == 1:
        gross_minor = recover_gross_price(_parse_factor(prices[0][1], "PriceAmount"), currency, tax["tax_bp"])
        if gross_minor is not None:
            return {"price_minor": gross_minor, "currency": currency, **_parse_unit(line), **tax, "tax_included": True}
    pricing = build_pricing(
        ((min_quantity, _parse_factor(price, "PriceAmount")) for min_quantity, price in prices),
        currency,
        basis_quantity=_parse_factor(prices[0][1], "BaseQuantity") if prices else Decimal(1),
        content_quantity=_parse_factor(line, "ContentUnitQuantity"),
        min_quantity=_parse_factor(line, "MinimumOrderQuantity"),
    )
    return pricing | _parse_unit(line) | tax


def _parse_unit(line: Element) -> dict[str, str]:
    unit = _find_unit_code(line)
    return {"unit": fields.parse_unit_code(unit)} if unit else {}


def _find_unit_code(line: Element) -> str:
    """Return the unit code, preferring the content unit to the order unit."""
    quantities = (
        line.find(name) for name in ("ContentUnitQuantity", "Quantity", "InvoicedQuantity", "CreditedQuantity")
    )
    codes = [element.get("unitCode", "") for element in quantities if element is not None]
    return next(filter(None, [*codes, find_text(line, "OrderableUnit")]), "")


def _parse_classification(item: Element) -> tuple[list[str], list[tuple[str, str]]]:
    """Return the first named classification as a category path, and the others as (list, code)."""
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
    """Return (is an image, URL)."""
    url = find_text(document, "Attachment/ExternalReference/URI")
    kind = find_text(document, "DocumentTypeCode") or find_text(document, "DocumentType")
    return "IMAGE" in kind.upper() or url.casefold().endswith((".jpg", ".jpeg", ".png", ".webp")), url


def _parse_factor(element: Element, name: str) -> Decimal:
    """Parse a number that defaults to 1."""
    return parse_number(find_text(element, name) or "1", decimal=".")


FORMAT = ImportFormat("ubl", "UBL catalog, order or invoice", REQUIRED_FIELDS, XmlSource, matches_format, read_listings)
