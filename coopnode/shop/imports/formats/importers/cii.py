"""Importer for the line items of UN/CEFACT CII invoices (ZUGFeRD, Factur-X, XRechnung).

Billed quantities are not imported as stock. Prices are the invoice's net prices, which the seller can review in the dry
run.
"""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from fractions import Fraction
from xml.etree.ElementTree import Element

from coopnode.common.i18n import Message
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import models
from coopnode.shop.imports.formats.importers import line_items
from coopnode.shop.imports.formats.readers.xml_reader import XmlRecord, XmlSource, find_text
from coopnode.shop.imports.price_tiers import build_pricing

REQUIRED_FIELDS = ("IncludedSupplyChainTradeLineItem", "SpecifiedTradeProduct", "Name", "SellerAssignedID")
_ITEM_PATHS = line_items.ItemPaths(
    sku="SellerAssignedID",
    gtin="GlobalID",
    brands=("BrandName",),
    attributes="ApplicableProductCharacteristic",
    attribute_name="Description",
)


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the element names are those of a CII document."""
    return not {"CrossIndustryInvoice", "CrossIndustryDocument", "SCRDMCCBDACIOMessageStructure"}.isdisjoint(names)


def read_listings(source: XmlSource, context: models.ReadContext) -> Iterator[models.RowResult]:
    """Yield a listing for each line item."""
    currency = context.currency
    for record in source.iter_records("InvoiceCurrencyCode", "OrderCurrencyCode"):
        if not isinstance(record, models.BadRow):
            currency = find_text(record.element).upper() or currency
    lines = source.iter_records("IncludedSupplyChainTradeLineItem")
    yield from models.parse_rows(lines, lambda record: _parse_listing(record, currency))


def _parse_listing(record: XmlRecord, currency: str) -> models.ImportedListing:
    sku, listing = line_items.parse_item(line_items.require_item(record.element, "SpecifiedTradeProduct"), _ITEM_PATHS)
    listing |= _parse_pricing(record.element, currency)
    return record.to_listing(sku, listing, (), None, PRICE_FIELDS if "price_minor" in listing else frozenset())


def _parse_pricing(line: Element, currency: str) -> ListingRecord:
    price = next(line.iter("NetPriceProductTradePrice"), None)
    prices = [(Decimal(1), line_items.parse_factor(price, "ChargeAmount"))] if find_text(price, "ChargeAmount") else []
    quantities = (element for element in line.iter() if element.tag in ("BilledQuantity", "RequestedQuantity"))
    unit = next((quantity.get("unitCode", "") for quantity in quantities), "")
    basis = None if price is None else price.find("BasisQuantity")
    price_unit = "" if basis is None else basis.get("unitCode", "")
    base_quantity = line_items.convert_base_quantity(
        Fraction(line_items.parse_factor(price, "BasisQuantity")), price_unit, unit
    )
    rate = find_text(line, ".//RateApplicablePercent") or find_text(line, ".//ApplicablePercent")
    tax = line_items.parse_tax(rate, find_text(line, ".//ApplicableTradeTax/CategoryCode"))
    pricing = build_pricing(prices, currency, base_quantity=base_quantity, tax_included=False, tax_bp=tax.get("tax_bp"))
    return pricing | line_items.parse_unit(unit) | tax


FORMAT = models.ImportFormat(
    "invoice",
    Message("electronic invoice (ZUGFeRD, Factur-X, XRechnung)"),
    REQUIRED_FIELDS,
    XmlSource,
    matches_format,
    read_listings,
)
