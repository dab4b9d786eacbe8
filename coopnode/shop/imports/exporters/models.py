"""What the exporters share: the seller, and the price that a shop advertises."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from fractions import Fraction
from urllib.parse import quote

from msgspec import Struct

from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.decimals import round_half_up
from coopnode.protocol.orders.totals import get_listing_tax_rate, is_tax_included
from coopnode.shop.imports.models import ImportedListing
from coopnode.shop.imports.price_tiers import prices_include_tax


class ExportSeller(Struct, frozen=True):
    """The seller's name, hex member ID and node URL, and the time of the export."""

    name: str
    member: str
    url: str
    now_ms: int

    def listing_url(self, sku: str) -> str:
        """Return the URL of a listing's page."""
        return f"{self.url.rstrip('/')}/listing/{self.member}/{quote(sku, safe='')}"


def has_unit_price(listing: ListingRecord) -> bool:
    """Return whether one unit costs a whole number of minor units. A gram of oats at 2.40 per 1,000 does not."""
    return not listing.get("price_minor", 0) % listing.get("base_quantity", 1)


def compute_advertised_price(listing: ListingRecord) -> int:
    """Return the price of one unit of sale in minor units: with tax, except in the US and Canada.

    It is rounded as an order for one unit is, and excludes any deposit.
    """
    price_minor = round_half_up(Fraction(listing["price_minor"], listing.get("base_quantity", 1)))
    tax = get_listing_tax_rate(listing)
    is_gross = is_tax_included(listing)
    if is_gross == prices_include_tax(listing["currency"]):
        return price_minor
    return round_half_up(tax.to_net(price_minor)) if is_gross else price_minor + tax.compute_tax(price_minor)


def get_tax_bp(listing: ListingRecord) -> int | str | None:
    """Return the rate that the listing is taxed at, or None if it is unknown or the listing is exempt."""
    return None if "tax_category" in listing else listing.get("tax_bp")


class ExportFormat(Struct, frozen=True):
    """An export format with its file extension, media type and writer."""

    name: str
    description: str
    extension: str
    media_type: str
    write: Callable[[Iterable[ImportedListing], ExportSeller], Iterator[str]]
    is_lossless: bool = False
    """Whether it has the listings as stored. Otherwise, those without a tax rate get the one that they are sold at."""
    needs_unit_prices: bool = False
    """Whether it can state only the price of one unit; see `has_unit_price`."""
