"""Exporter for the UBL 2.1 Catalogue, the price list format of procurement systems.

The format has no quantities, only an orderable flag. Prices exclude tax; those calculated from gross prices have
extra decimals. Elements are written in the order that the OASIS schema requires; a test
validates the output against it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from decimal import Decimal
from itertools import chain

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import format_milli, format_tax_rate
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.orders.totals import TaxCategory, get_listing_tax_rate, is_tax_included
from coopnode.shop.imports.exporters.models import ExportSeller, get_tax_bp
from coopnode.shop.imports.formats.exporters.google_merchant import is_in_stock
from coopnode.shop.imports.models import ImportedListing
from coopnode.shop.imports.price_tiers import to_net_price
from coopnode.shop.invoices.ubl_elements import (
    aggregate_element,
    amount_element,
    basic_element,
    close_document,
    open_document,
)

PIECE_UNIT = "C62"
PACK_UNIT = "XPK"


def write_catalog(products: Iterable[ImportedListing], seller: ExportSeller) -> Iterator[str]:
    """Yield the UBL catalog XML in chunks. Raises InvalidInputError without listings: the schema requires one."""
    remaining = iter(products)
    first = next(remaining, None)
    if first is None:
        raise InvalidInputError("A UBL catalog needs at least one product, and you have none yet.")
    issued_at = datetime.fromtimestamp(seller.now_ms / 1000, UTC)
    yield (
        open_document("Catalogue")
        + basic_element("UBLVersionID", "2.1")
        + basic_element("ID", f"{seller.member}-{issued_at:%Y%m%dT%H%M%SZ}")
        + basic_element("Name", seller.name)
        + basic_element("IssueDate", f"{issued_at:%Y-%m-%d}")
        + basic_element("IssueTime", f"{issued_at:%H:%M:%SZ}")
        + aggregate_element("ProviderParty", _party_elements(seller.name, seller.url, seller.member))
        + aggregate_element("ReceiverParty", _party_elements("Any buyer"))
        + "\n"
    )
    for number, product in enumerate(chain((first,), remaining), 1):
        yield aggregate_element("CatalogueLine", _line_elements(number, product, seller)) + "\n"
    yield close_document("Catalogue")


def _party_elements(name: str, url: str = "", member: str = "") -> str:
    return (
        basic_element("WebsiteURI", url)
        + aggregate_element("PartyIdentification", basic_element("ID", member))
        + aggregate_element("PartyName", basic_element("Name", name))
    )


def _line_elements(number: int, product: ImportedListing, seller: ExportSeller) -> str:
    listing = product.listing
    unit = listing.get("unit", PIECE_UNIT)
    pack = format_milli(listing["pack_milli"]) if "pack_milli" in listing else ""
    order_unit = PIECE_UNIT if pack else unit
    if pack and unit == PIECE_UNIT:
        order_unit = PACK_UNIT  # so that a price per unit cannot be read as the price of one of its pieces
    return (
        basic_element("ID", str(number))
        + basic_element("OrderableIndicator", str(is_in_stock(product)).lower())
        + basic_element("OrderableUnit", order_unit)
        + basic_element("ContentUnitQuantity", pack, unitCode=unit)
        + basic_element("OrderQuantityIncrementNumeric", str(listing.get("quantity_step", "")))
        + basic_element("MinimumOrderQuantity", str(listing.get("min_quantity", "")), unitCode=order_unit)
        + _price_elements(listing, order_unit)
        + aggregate_element("Item", _item_elements(product, seller.listing_url(product.sku)))
    )


def _price_elements(listing: ListingRecord, order_unit: str) -> str:
    """Return the elements for the base price and each price tier."""
    if "price_minor" not in listing:
        return ""
    currency = listing["currency"]
    tiers = [(0, listing["price_minor"]), *listing.get("price_tiers", ())]
    return "".join(
        aggregate_element(
            "RequiredItemLocationQuantity",
            basic_element("MinimumQuantity", str(min_quantity or ""), unitCode=order_unit)
            + aggregate_element(
                "Price",
                amount_element("PriceAmount", _to_net(minor, listing), currency)
                + basic_element("BaseQuantity", str(listing.get("base_quantity", "")), unitCode=order_unit),
            ),
        )
        for min_quantity, minor in tiers
    )


def _to_net(price_minor: int, listing: ListingRecord) -> Decimal:
    tax_bp = get_tax_bp(listing)
    if not tax_bp or not is_tax_included(listing):
        return Decimal(price_minor)
    net = to_net_price(price_minor, tax_bp, listing["currency"])
    return Decimal(net.numerator) / net.denominator


def _item_elements(product: ImportedListing, listing_url: str) -> str:
    listing = product.listing
    return (
        basic_element("Description", listing.get("text", ""))
        + basic_element("Name", listing["title"])
        + "".join(basic_element("Keyword", tag) for tag in listing.get("tags", ()))
        + basic_element("BrandName", listing.get("brand", ""))
        + aggregate_element("SellersItemIdentification", basic_element("ID", product.sku))
        + aggregate_element("ManufacturersItemIdentification", basic_element("ID", listing.get("mpn", "")))
        + aggregate_element("StandardItemIdentification", basic_element("ID", listing.get("gtin", ""), schemeID="0160"))
        + "".join(
            aggregate_element(
                "ItemSpecificationDocumentReference",
                basic_element("ID", url)
                + basic_element("DocumentTypeCode", kind)
                + aggregate_element("Attachment", aggregate_element("ExternalReference", basic_element("URI", url))),
            )
            for kind, url in (
                ("TRADE_ITEM_DESCRIPTION", listing.get("url", listing_url)),
                *(("PRODUCT_IMAGE", image_url) for image_url in listing.get("image_urls", ())),
            )
        )
        + aggregate_element(
            "CommodityClassification",
            basic_element("ItemClassificationCode", " > ".join(listing.get("category", ())), listID="ZZZ"),
        )
        + aggregate_element("ClassifiedTaxCategory", _tax_elements(listing))
        + "".join(
            aggregate_element("AdditionalItemProperty", basic_element("Name", name) + basic_element("Value", value))
            for name, value in listing.get("attributes", {}).items()
        )
    )


def _tax_elements(listing: ListingRecord) -> str:
    tax = get_listing_tax_rate(listing)
    tax_bp = get_tax_bp(listing)
    if tax.category is TaxCategory.UNKNOWN:
        return ""
    percent = "" if tax_bp is None else format_tax_rate(tax_bp)
    return (
        basic_element("ID", tax.category)
        + basic_element("Percent", percent)
        + aggregate_element("TaxScheme", basic_element("ID", "VAT"))
    )
