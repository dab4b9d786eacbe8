"""Streaming exporter for Data Food Consortium (DFC) JSON-LD, as used by Open Food Network.

Each listing becomes a SuppliedProduct (description), a CatalogItem (stock) and an Offer (price). The price is
the one that a shop advertises, because Open Food Network shows it to buyers as it is.
"""

from __future__ import annotations

from base64 import urlsafe_b64encode
from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import Any

import msgspec

from coopnode.common.money import to_decimal
from coopnode.common.units import BaseUnit
from coopnode.node.catalog.unit_prices import get_listing_amount
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.exporters.models import ExportSeller, compute_advertised_price, get_tax_bp
from coopnode.shop.imports.formats.exporters.dfc_product_types import find_product_type
from coopnode.shop.imports.models import ImportedListing

CONTEXT = "https://w3id.org/dfc/ontology/context/context_1.16.0.json"
CATALOG_PATH = "/api/dfc/Enterprises/{member}/SuppliedProducts"
"""Open Food Network finds the catalog by dropping the last path segment of a product's ID."""
UNLIMITED_STOCK = -1
UNITS = {
    "C62": "Piece",
    "PR": "Pair",
    "DZN": "Dozen",
    "KGM": "Kilogram",
    "GRM": "Gram",
    "TNE": "Tonne",
    "LBR": "PoundMass",
    "ONZ": "Ounce",
    "LTR": "Litre",
    "DLT": "Decilitre",
    "CLT": "Centilitre",
    "MLT": "Millilitre",
    "MTR": "Metre",
    "CMT": "Centimetre",
    "XBG": "Bag",
    "XBO": "Bottle",
    "XBX": "Box",
    "XBJ": "Bucket",
    "XBH": "Bunch",
    "XBE": "Bundle",
    "XCA": "Can",
    "XCT": "Carton",
    "XCR": "Crate",
    "XJR": "Jar",
    "XNT": "Net",
    "XPK": "Package",
    "XPT": "Pot",
    "XPJ": "Punnet",
    "XRO": "Roll",
    "XPU": "Tray",
    "XTD": "Tube",
}
_BASE_UNITS = {BaseUnit.KILOGRAM: "Kilogram", BaseUnit.LITER: "Litre", BaseUnit.METER: "Metre", BaseUnit.PIECE: "Piece"}
CURRENCIES = {
    "EUR": "dfc-m:Euro",
    "GBP": "dfc-m:PoundSterling",
    "USD": "dfc-m:USDollar",
    "AUD": "dfc-m:AustralianDollar",
    "CAD": "dfc-m:CanadianDollar",
}
"""The currencies that the Data Food Consortium vocabulary defines. Others use the EU's currency authority list."""
EU_CURRENCY_IRI = "http://publications.europa.eu/resource/authority/currency/"
_ENCODER = msgspec.json.Encoder(decimal_format="number")


def write_catalog(listings: Iterable[ImportedListing], seller_info: ExportSeller) -> Iterator[str]:
    """Yield the listings as a Data Food Consortium JSON-LD document, in text chunks."""
    seller = f"{seller_info.url.rstrip('/')}/members/{seller_info.member}"
    enterprise = {"@id": seller, "@type": "dfc-b:Enterprise", "dfc-b:name": seller_info.name}
    yield f'{{"@context":"{CONTEXT}","@graph":[\n{_encode_node(enterprise)}'
    for product_listing in listings:
        for node in _build_nodes(product_listing, seller_info, seller):
            yield f",\n{_encode_node(node)}"
    yield "\n]}\n"


def _encode_node(node: dict[str, Any]) -> str:
    return _ENCODER.encode({name: value for name, value in node.items() if value not in (None, "", [])}).decode()


def _build_nodes(product_listing: ImportedListing, seller_info: ExportSeller, seller: str) -> Iterator[dict[str, Any]]:
    listing = product_listing.listing
    stock = _total_stock(product_listing)
    catalog_url = seller_info.url.rstrip("/") + CATALOG_PATH.format(member=seller_info.member)
    product = f"{catalog_url}/{urlsafe_b64encode(product_listing.sku.encode()).decode().rstrip('=')}"
    item = f"{product}#item"
    offer = f"{product}#offer"
    yield {
        "@id": product,
        "@type": "dfc-b:SuppliedProduct",
        "dfc-b:name": listing["title"],
        "dfc-b:description": listing.get("text"),
        "dfc-b:hasType": f"dfc-pt:{product_type}" if (product_type := find_product_type(listing)) else None,
        "dfc-b:URL": listing.get("url") or seller_info.listing_url(product_listing.sku),
        "dfc-b:hasQuantity": _build_quantity(listing),
        "dfc-b:image": listing.get("image_urls"),
        "dfc-b:referencedBy": item,
    }
    yield {
        "@id": item,
        "@type": "dfc-b:CatalogItem",
        "dfc-b:references": product,
        "dfc-b:sku": product_listing.sku,
        "dfc-b:stockLimitation": stock,
        "dfc-b:offeredThrough": offer if "price_minor" in listing else None,
        "dfc-b:managedBy": seller,
    }
    if "price_minor" in listing:
        currency = listing["currency"]
        price = {
            "@type": "dfc-b:Price",
            "dfc-b:value": _normalize_number(to_decimal(compute_advertised_price(listing), currency)),
            "dfc-b:hasUnit": CURRENCIES.get(currency, EU_CURRENCY_IRI + currency),
        }
        if (tax_bp := get_tax_bp(listing)) is not None:
            price["dfc-b:VATrate"] = _normalize_number(Decimal(tax_bp).scaleb(-2))
        yield {
            "@id": offer,
            "@type": "dfc-b:Offer",
            "dfc-b:offeredItem": item,
            "dfc-b:hasPrice": price,
            "dfc-b:stockLimitation": stock,
        }


def _build_quantity(listing: ListingRecord) -> dict[str, Any]:
    """Return the contents of one unit of sale, converted if the vocabulary lacks its unit, or else one piece."""
    unit = UNITS.get(listing.get("unit", "C62"))
    value = _from_milli(listing.get("pack_milli", 1_000))
    if unit is None:
        amount = get_listing_amount(listing)
        unit = "Piece"
        value = 1
        if amount is not None and amount[0] in _BASE_UNITS:
            unit = _BASE_UNITS[amount[0]]
            value = _from_milli(max(round(amount[1] / 1_000), 1))
    return {"@type": "dfc-b:QuantitativeValue", "dfc-b:hasUnit": f"dfc-m:{unit}", "dfc-b:value": value}


def _total_stock(product_listing: ImportedListing) -> Decimal | int:
    """Return the total quantity at all locations: 0 if sold out, `UNLIMITED_STOCK` if untracked."""
    quantities = [level.quantity_milli for level in product_listing.stock if level.quantity_milli is not None]
    if any(level.available for level in product_listing.stock) or not product_listing.stock:
        return UNLIMITED_STOCK
    return _from_milli(sum(quantities))


def _from_milli(milli: int) -> Decimal | int:
    return _normalize_number(Decimal(milli).scaleb(-3))


def _normalize_number(value: Decimal) -> Decimal | int:
    """Drop trailing zeros, so that 2.000 is written as 2."""
    return int(value) if value == value.to_integral_value() else value.normalize()
