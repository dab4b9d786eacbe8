"""Exporter for Google Merchant product feeds, following Google's product data specification.

Most price comparison sites and marketplaces accept this format. Listings without a price are omitted because they would
be rejected. Prices include tax, except in US and Canadian dollars, where the `tax` attribute gives the rate.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from coopnode.common.money import format_milli, format_minor, format_tax_rate
from coopnode.common.xml import escape_text
from coopnode.node.inventory.html_to_text import truncate_utf8
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.exporters.models import ExportSeller, compute_advertised_price, get_tax_bp
from coopnode.shop.imports.models import ImportedListing
from coopnode.shop.imports.price_tiers import prices_include_tax

# Google rejects products with longer values.
MAX_TITLE_CHARS = 150
MAX_DESCRIPTION_CHARS = 5_000
MAX_ID_BYTES = 50

MAX_ADDITIONAL_IMAGES = 10
NAMESPACE = "http://base.google.com/ns/1.0"
_MEASURES = {"KGM": "kg", "GRM": "g", "LTR": "l", "MLT": "ml", "MTR": "m", "CMT": "cm", "MTK": "sqm", "C62": "ct"}
_MEASURES |= {"LBR": "lb", "ONZ": "oz", "CLT": "cl", "OZA": "floz", "PTL": "pt", "QTL": "qt", "GLL": "gal", "FOT": "ft"}
_COLUMNS = (
    *("id", "title", "description", "link", "image_link", "additional_image_link", "availability", "price", "brand"),
    *("gtin", "mpn", "identifier_exists", "product_type", "item_group_id", "shipping_weight", "unit_pricing_measure"),
    "tax",
)


def write_tsv(products: Iterable[ImportedListing], seller: ExportSeller) -> Iterator[str]:
    """Yield the feed as tab-separated values."""
    yield "\t".join(_COLUMNS) + "\n"
    for item in _iter_items(products, seller):
        cells = (
            ",".join(value.replace(",", "%2C") for value in item.get(name, ()))
            if name.endswith("_link")
            else "".join(item.get(name, ()))
            for name in _COLUMNS
        )
        yield "\t".join(_quote_cell(re.sub(r"\s+", " ", cell)) for cell in cells) + "\n"


def write_xml(products: Iterable[ImportedListing], seller: ExportSeller) -> Iterator[str]:
    """Yield the feed as RSS 2.0."""
    yield (
        f'<?xml version="1.0" encoding="UTF-8"?>\n<rss version="2.0" xmlns:g="{NAMESPACE}">\n<channel>\n'
        f"<title>{escape_text(seller.name)}</title>\n<link>{escape_text(seller.url)}</link>\n"
        f"<description>{escape_text(seller.name)}</description>\n"
    )
    for item in _iter_items(products, seller):
        fields = (_format_element(name, value) for name in _COLUMNS for value in item.get(name, ()))
        yield f"<item>{''.join(fields)}</item>\n"
    yield "</channel>\n</rss>\n"


def _format_element(name: str, value: str) -> str:
    if name == "tax":
        country, _region, rate, _ships = value.split(":")
        return f"<g:tax><g:country>{country}</g:country><g:rate>{rate}</g:rate></g:tax>"
    return f"<g:{name}>{escape_text(value)}</g:{name}>"


def _format_tax(listing: ListingRecord) -> str:
    tax_bp = get_tax_bp(listing)
    if tax_bp is None or prices_include_tax(listing["currency"]):
        return ""
    return f"{listing['currency'][:2]}::{format_tax_rate(tax_bp)}:"  # country:region:rate:tax_ship


def _quote_cell(cell: str) -> str:
    """Quote a cell that contains quotation marks; an unquoted leading one would swallow the following rows."""
    return '"' + cell.replace('"', '""') + '"' if '"' in cell else cell


def _iter_items(products: Iterable[ImportedListing], seller: ExportSeller) -> Iterator[dict[str, tuple[str, ...]]]:
    """Yield the Google Merchant attributes (name -> values) of each listing that has a price."""
    for product in products:
        if "price_minor" in product.listing:
            item = _build_item(product, seller)
            yield {name: values for name, values in item.items() if any(values)}


def _build_item(product: ImportedListing, seller: ExportSeller) -> dict[str, tuple[str, ...]]:
    listing = product.listing
    image_urls: list[str] = listing.get("image_urls", [])
    has_identifier = "gtin" in listing or ("mpn" in listing and "brand" in listing)
    return {
        "id": (truncate_utf8(product.sku, MAX_ID_BYTES),),
        "title": (_truncate(listing["title"], MAX_TITLE_CHARS),),
        "description": (_truncate(listing.get("text") or listing["title"], MAX_DESCRIPTION_CHARS),),
        "link": (listing.get("url") or seller.listing_url(product.sku),),
        "image_link": tuple(image_urls[:1]),
        "additional_image_link": tuple(image_urls[1 : 1 + MAX_ADDITIONAL_IMAGES]),
        "availability": ("in_stock" if is_in_stock(product) else "out_of_stock",),
        "price": (format_minor(compute_advertised_price(listing), listing["currency"]),),
        "tax": (_format_tax(listing),),
        "brand": (listing.get("brand", ""),),
        "gtin": (listing.get("gtin", ""),),
        "mpn": (listing.get("mpn", ""),),
        "identifier_exists": ("" if has_identifier else "no",),
        "product_type": (" > ".join(listing.get("category", ())),),
        "item_group_id": (truncate_utf8(listing.get("variant_of", ""), MAX_ID_BYTES),),
        "shipping_weight": (f"{listing['weight_g']} g" if listing.get("weight_g") else "",),
        "unit_pricing_measure": (_format_measure(listing.get("pack_milli"), listing.get("unit", "")),),
    }


def is_in_stock(product: ImportedListing) -> bool:
    """Return whether the product is available. A product without stock records counts as available."""
    return not product.stock or any(level.available or level.quantity_milli for level in product.stock)


def _format_measure(pack_milli: int | None, unit: str) -> str:
    return f"{format_milli(pack_milli)} {_MEASURES[unit]}" if pack_milli and unit in _MEASURES else ""


def _truncate(text: str, max_chars: int) -> str:
    return text if len(text) <= max_chars else text[: max_chars - 1].rstrip() + "…"
