"""Importer for UBL 2.1 catalogs (Peppol), orders and invoices.

All these documents have lines with an `Item` of the same shape. No quantities are imported: a catalog only states
whether an item is orderable, and ordered quantities are not stock.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import date
from decimal import Decimal
from fractions import Fraction
from xml.etree.ElementTree import Element

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.node.inventory import fields
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import models
from coopnode.shop.imports.formats.importers import line_items
from coopnode.shop.imports.formats.importers.price_terms import PricePeriod, build_order_limits, split_periods
from coopnode.shop.imports.formats.readers.xml_reader import XmlRecord, XmlSource, find_all_texts, find_text
from coopnode.shop.imports.price_tiers import build_pricing

REQUIRED_FIELDS = ("CatalogueLine or OrderLine", "Item", "Name", "SellersItemIdentification")
_LINE_TAGS = ("CatalogueLine", "LineItem", "InvoiceLine", "CreditNoteLine")
_ITEM_PATHS = line_items.ItemPaths(
    sku="SellersItemIdentification/ID",
    gtin="StandardItemIdentification/ID",
    brands=("BrandName", "ManufacturerParty/PartyName/Name"),
    attributes="AdditionalItemProperty",
    attribute_name="Name",
)
_OWN_CATALOG_ID = re.compile(r"[0-9a-f]{40}-\d{8}T\d{6}Z")
_CUSTOM_LIST_ID = "ZZZ"
"""The `listID` that marks a custom product classification, whose code is the category path itself."""


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the element names are those of a UBL document with line items."""
    return not {"Catalogue", "Order", "OrderResponse", "Invoice", "CreditNote"}.isdisjoint(names) and "ID" in names


def read_listings(source: XmlSource, context: models.ReadContext) -> Iterator[models.RowResult]:
    """Yield a listing for each line item."""
    catalog_action = ""
    validity = None
    for record in source.iter_records("ActionCode", "ValidityPeriod", *_LINE_TAGS):
        if isinstance(record, models.BadRow) or record.element.tag in _LINE_TAGS:
            break
        if record.element.tag == "ActionCode":
            catalog_action = find_text(record.element)
        elif "Catalogue" in source.root and validity is None:
            validity = record.element
    records = source.iter_records(*_LINE_TAGS)
    rows = models.parse_rows(records, lambda record: _parse_listing(record, catalog_action, validity, context))
    return _doubt_untaxed_prices(rows, context) if _is_own_export(source) else rows


def _is_own_export(source: XmlSource) -> bool:
    record = next(iter(source.iter_records("ID")), None)
    return isinstance(record, XmlRecord) and bool(_OWN_CATALOG_ID.fullmatch(find_text(record.element)))


def _doubt_untaxed_prices(rows: Iterator[models.RowResult], context: models.ReadContext) -> Iterator[models.RowResult]:
    """Ask about prices without a rate: the export could not take the tax out of those that include it."""
    for row in rows:
        if (
            isinstance(row, models.ImportedListing)
            and "price_minor" in row.listing
            and row.listing.keys().isdisjoint({"tax_bp", "tax_category"})
        ):
            doubt = Message(
                "Prices such as that of '{sku}' are read as excluding tax. If they include it, export a CSV file.",
                sku=row.sku[:64],
            )
            context.report_doubt("net", doubt)
        yield row


def _parse_listing(
    record: XmlRecord, catalog_action: str, validity: Element | None, context: models.ReadContext
) -> models.RowResult:
    line = record.element
    if {find_text(line, "ActionCode").casefold(), catalog_action.casefold()} & {"delete", "deleted", "2"}:
        sku = find_text(line, f"Item/{_ITEM_PATHS.sku}") or find_text(line, f"Item/{_ITEM_PATHS.gtin}")
        return record.to_withdrawn_row(sku, Message("marked as deleted in the catalog"))
    item = line_items.require_item(line, "Item")
    pricing, dated_prices = _parse_pricing(line, validity, context)
    documents = [_parse_attachment(element) for element in item.findall("ItemSpecificationDocumentReference")]
    category, codes = _parse_classification(item)
    sku, listing = line_items.parse_item(item, _ITEM_PATHS, codes)
    listing |= pricing | fields.drop_empty(
        {
            "mpn": find_text(item, "ManufacturersItemIdentification/ID"),
            "tags": fields.parse_tags("\n".join(find_all_texts(item, "Keyword")), "\n"),
            "category": category,
            "image_urls": fields.filter_urls(url for is_image, url in documents if is_image),
            "url": next(iter(fields.filter_urls(url for is_image, url in documents if not is_image)), ""),
        }
    )
    orderable = find_text(line, "OrderableIndicator").casefold()
    stock = (models.ImportedStockLevel(available=orderable not in ("false", "0")),) if orderable else ()
    complete_fields = PRICE_FIELDS | {"pack_milli"} if "price_minor" in pricing else frozenset[str]()
    return record.to_listing(
        sku, listing, stock, dated_prices if line.tag == "CatalogueLine" else None, complete_fields
    )


def _parse_pricing(
    line: Element, validity: Element | None, context: models.ReadContext
) -> tuple[ListingRecord, tuple[models.DatedPrice, ...]]:
    """Return the price, tax and unit fields and the dated prices. UBL prices exclude tax."""
    tax = line_items.parse_tax(
        find_text(line, "Item/ClassifiedTaxCategory/Percent"), find_text(line, "Item/ClassifiedTaxCategory/ID")
    )
    tiers_by_period: dict[tuple[date | None, ...], list[tuple[Decimal, Element]]] = {}
    for terms in line.findall("RequiredItemLocationQuantity") or [line]:
        price = terms.find("Price")
        if price is not None and find_text(price, "PriceAmount"):
            periods = (price.find("ValidityPeriod"), line.find("LineValidityPeriod"), validity)
            period = next((period for period in periods if period is not None), None)
            dates = tuple(fields.parse_date(find_text(period, name)[:10]) for name in ("StartDate", "EndDate"))
            minimum = Decimal(1) if terms is line else line_items.parse_factor(terms, "MinimumQuantity")
            tiers_by_period.setdefault(dates, []).append((minimum, price))
    pricing, dated_prices = split_periods(
        PricePeriod(_build_pricing(line, tiers, tax.get("tax_bp"), context), start, end)
        for (start, end), tiers in tiers_by_period.items()
    )
    step = line_items.parse_factor(line, "OrderQuantityIncrementNumeric")
    pricing |= build_order_limits(pricing, line_items.parse_factor(line, "MinimumOrderQuantity"), step)
    content_unit, content = _find_content(line)
    if content != 1:
        pricing["pack_milli"] = round(content * 1_000)
    return pricing | line_items.parse_unit(content_unit or _find_order_unit(line)) | tax, dated_prices


def _build_pricing(
    line: Element, tiers: list[tuple[Decimal, Element]], tax_bp: int | str | None, context: models.ReadContext
) -> ListingRecord:
    """Return the price fields for the tiers in the seller's currency, or else in the first one."""
    currencies = [_get_attribute(price, "PriceAmount", "currencyID").upper() or context.currency for _, price in tiers]
    currency = context.currency if context.currency in currencies else currencies[0]
    tiers = [tier for tier, code in zip(tiers, currencies, strict=True) if code == currency]
    bases = [_find_base_quantity(line, price) for _, price in tiers]
    if not all(bases):
        raise ParseError("the price has a base quantity of 0")
    amounts = (
        (minimum, Fraction(line_items.parse_factor(price, "PriceAmount")) * bases[0] / base)
        for (minimum, price), base in zip(tiers, bases, strict=True)
    )
    return build_pricing(amounts, currency, base_quantity=bases[0], tax_included=False, tax_bp=tax_bp)


def _find_base_quantity(line: Element, price: Element) -> Fraction:
    """Return how many orderable units a price is for: 1/8 if it is per square meter and a roll has eight."""
    quantity = Fraction(line_items.parse_factor(price, "BaseQuantity"))
    if factor := parse_number(find_text(price, "OrderableUnitFactorRate") or "0", decimal="."):
        return quantity / Fraction(factor)
    price_unit = _get_attribute(price, "BaseQuantity", "unitCode")
    return line_items.convert_base_quantity(quantity, price_unit, _find_order_unit(line), *_find_content(line))


def _find_order_unit(line: Element) -> str:
    codes = (_get_attribute(line, name, "unitCode") for name in ("Quantity", "InvoicedQuantity", "CreditedQuantity"))
    return next(filter(None, codes), find_text(line, "OrderableUnit"))


def _find_content(line: Element) -> tuple[str, Decimal]:
    """Return the unit and the amount of what one orderable unit contains."""
    return _get_attribute(line, "ContentUnitQuantity", "unitCode"), line_items.parse_factor(
        line, "ContentUnitQuantity"
    ) or Decimal(1)


def _get_attribute(element: Element, path: str, name: str) -> str:
    child = element.find(path)
    return "" if child is None else child.get(name, "")


def _parse_classification(item: Element) -> tuple[list[str], list[tuple[str, str]]]:
    """Return a product's category path, and its other classification codes as (scheme ID, code) pairs.

    The category comes from the first classification that has a readable name.
    """
    category: list[str] = []
    codes = []
    for element in item.findall("CommodityClassification/ItemClassificationCode"):
        code = find_text(element)
        list_name = element.get("listID", "")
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


FORMAT = models.ImportFormat(
    "ubl", Message("UBL catalog, order or invoice"), REQUIRED_FIELDS, XmlSource, matches_format, read_listings
)
