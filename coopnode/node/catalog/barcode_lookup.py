"""Barcode lookup: suggest listing fields from other members' listings with the same GTIN.

Each field takes the value that most sellers use. Price, stock and description are seller-specific and never suggested.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.models import MAX_PAGE_SIZE, ProductGrouping, SearchQuery
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import is_valid_gtin

SUGGESTED_FIELDS = ("title", "brand", "mpn", "category", "unit", "pack_milli", "weight_g", "image_urls")


@dataclass(frozen=True, slots=True)
class BarcodeLookupResult:
    """Suggested listing data for a GTIN. `fields` is empty if no member sells the product."""

    gtin: str
    fields: Json = field(default_factory=dict)
    """Suggested listing fields, for the seller to confirm."""
    sellers: tuple[str, ...] = ()
    """Names of the members that sell the product."""
    image_listing: ListingView | None = None
    """The listing that the suggested `image_urls` come from."""


def look_up_barcode(
    search_service: SearchService, tx: Transaction, catalog: CatalogReader, gtin: str
) -> BarcodeLookupResult:
    """Return the most common field values among listings with this GTIN. Raises InvalidInputError if it is invalid."""
    digits = "".join(gtin.split()).replace("-", "")
    if not is_valid_gtin(digits):
        raise InvalidInputError(
            "'{gtin}' is not a valid barcode: a GTIN has 8, 12, 13 or 14 digits and ends with a matching check digit.",
            gtin=gtin[:40],
        )
    query = SearchQuery(digits, grouping=ProductGrouping.NONE, limit=MAX_PAGE_SIZE, facets=False)
    offers = (product.offer for product in search_service.search(tx, query).products)
    listings = filter(None, (catalog.get_listing(offer.member_id, offer.sku) for offer in offers))
    # A 12-digit GTIN equals the 13-digit form with a leading zero.
    matches = [listing for listing in listings if listing.get("gtin", "").lstrip("0") == digits.lstrip("0")]
    matches = list({listing["member"]: listing for listing in matches}.values())  # one vote per seller
    fields = {
        name: value
        for name in SUGGESTED_FIELDS
        if (value := _pick_majority_value([listing.get(name) for listing in matches])) is not None
    }
    with_images = (listing for listing in matches if listing.get("image_urls") == fields.get("image_urls", ""))
    sellers = tuple(dict.fromkeys(listing["member_name"] for listing in matches))
    return BarcodeLookupResult(digits, fields, sellers, next(with_images, None))


def _pick_majority_value(values: list[object]) -> object:
    """Return the most frequent value other than None; the first one wins a tie."""
    present = [value for value in values if value is not None]
    counts = Counter(map(repr, present))
    return max(present, key=lambda value: counts[repr(value)], default=None)
