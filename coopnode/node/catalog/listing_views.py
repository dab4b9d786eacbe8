"""Listings as pages and the API show them. `schemas.ListingSchema` documents the public fields."""

from __future__ import annotations

from typing import NamedTuple, NotRequired, TypedDict, cast

from coopnode.common.schemas import Json
from coopnode.node.catalog.schemas import ListingLinks
from coopnode.node.catalog.search.ranking import ScoreComponent
from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord
from coopnode.protocol.decimals import ExactNumber


class PriceView(TypedDict):
    """A price for `base_quantity` units, by default one."""

    minor: int
    currency: str
    text: str
    base_quantity: NotRequired[int]


class StockView(TypedDict):
    """Stock at one location. The quantity is None if the seller only says whether it is available."""

    location: str
    quantity_milli: int | None
    quantity: str | None
    available: bool
    updated_at_ms: int
    age_s: NotRequired[int]


class ListingView(ListingDetails, total=False):
    """A listing with its seller and stock. The fields up to `age_s` are always present."""

    member: str
    member_name: str
    sku: str
    price: PriceView | None
    stock: list[StockView]
    as_of_ms: int
    state_root: str
    age_s: int
    images: list[str]
    links: ListingLinks
    is_stale: bool
    absence: str
    """A `SellerAbsence` value, if the seller is away."""
    # For a signed-in customer; see `shop.discounts.pricing`.
    discount_name: str
    exact_price_minor: ExactNumber
    exact_price_tiers: list[tuple[int, ExactNumber]]
    is_contract_price: bool
    list_price: PriceView
    part_number: str


class ProductCard(ListingView, total=False):
    """A product in a list of results: one of its listings, with figures about all its offers."""

    badges: list[Json]
    distance_m: int | None
    has_available_choice: bool
    lowest_price_minor: int | None
    offer_count: int
    path: str
    score_components: tuple[ScoreComponent, ...]
    variant_count: int


def require_price(listing: ListingView) -> PriceView:
    """Return the price of a listing that is known to have one."""
    assert listing["price"] is not None, "listings with a price on request were left out"
    return listing["price"]


def to_priced_record(listing: ListingView) -> ListingRecord:
    """Return a listing with its displayed price in the form that the pricing rules read."""
    price = require_price(listing)
    return cast(ListingRecord, {**listing, "images": [], "price_minor": price["minor"], "currency": price["currency"]})


class ExternalListing(NamedTuple):
    """A listing of another co-op."""

    coop_name: str
    listing: ListingView
    path: str
    """Of its page on this site."""
