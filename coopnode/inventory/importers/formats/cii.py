"""Importer for the line items of UN/CEFACT CII invoices (ZUGFeRD, Factur-X, XRechnung).

Billed quantities are not imported as stock. Prices are the invoice's net prices, which the seller can review in the dry
run.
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
from coopnode.inventory.importers.models import BadRow, ImportedListing, RowResult
from coopnode.inventory.importers.price_tiers import build_pricing
from coopnode.inventory.importers.registry import ImportFormat
from coopnode.inventory.importers.xml_reader import XmlRecord, XmlSource, find_all_texts, find_text

REQUIRED_FIELDS = ("IncludedSupplyChainTradeLineItem", "SpecifiedTradeProduct", "Name", "SellerAssignedID")


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the element names are those of a CII document."""
    return not {"CrossIndustryInvoice", "CrossIndustryDocument", "SCRDMCCBDACIOMessageStructure"}.isdisjoint(names)


def read_listings(source: XmlSource, currency: str) -> Iterator[RowResult]:
    """Yield a listing for each line item. `currency` applies if the invoice names none."""
    for record in source.iter_records("InvoiceCurrencyCode", "OrderCurrencyCode"):
        if not isinstance(record, BadRow):
            currency = find_text(record.element).upper() or currency
    for record in source.iter_records("IncludedSupplyChainTradeLineItem"):
        if isinstance(record, BadRow):
            yield record
            continue
        try:
            yield _parse_listing(record, currency)
        except ParseError as error:
            yield record.to_bad_row(str(error))


def _parse_listing(record: XmlRecord, currency: str) -> ImportedListing:
    line = record.element
    product = line.find("SpecifiedTradeProduct")
    if product is None:
        raise ParseError("has no title")
    gtin = find_text(product, "GlobalID")
    sku = find_text(product, "SellerAssignedID") or gtin
    if not sku:
        raise ParseError("has no SKU")
    properties = (
        (find_text(element, "Description"), find_text(element, "Value"))
        for element in product.findall("ApplicableProductCharacteristic")
    )
    listing = {
        "title": fields.parse_title(find_text(product, "Name")),
        **_parse_pricing(line, currency),
        **fields.drop_empty(
            {
                "text": html_to_text("\n".join(find_all_texts(product, "Description"))),
                "brand": find_text(product, "BrandName")[:100],
                "attributes": fields.build_attributes(properties),
            }
        ),
    }
    fields.apply_barcode(gtin, listing)
    return record.to_listing(sku, listing, ())


def _parse_pricing(line: Element, currency: str) -> dict[str, Any]:
    price = next(line.iter("NetPriceProductTradePrice"), None)
    amount, basis_quantity = find_text(price, "ChargeAmount"), find_text(price, "BasisQuantity")
    prices = [(Decimal(1), parse_number(amount, decimal="."))] if amount else []
    pricing = build_pricing(prices, currency, basis_quantity=parse_number(basis_quantity or "1", decimal="."))
    unit = next(
        (
            element.get("unitCode", "")
            for element in line.iter()
            if element.tag in ("BilledQuantity", "RequestedQuantity")
        ),
        "",
    )
    if unit:
        pricing["unit"] = fields.parse_unit_code(unit)
    rate = next((find_text(element) for element in line.iter("RateApplicablePercent")), "")
    if rate:
        pricing |= {"tax_bp": fields.parse_tax_bp(rate, decimal="."), "tax_included": False}
    return pricing


FORMAT = ImportFormat(
    "invoice",
    "electronic invoice (ZUGFeRD, Factur-X, XRechnung)",
    REQUIRED_FIELDS,
    XmlSource,
    matches_format,
    read_listings,
)
