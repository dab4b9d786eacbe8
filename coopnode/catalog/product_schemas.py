"""API schemas for product search and offer comparison.

A filter that matches nothing gives an empty result, not an error.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

from coopnode.catalog.schemas import (
    CoverageSchema,
    ListingSchema,
    LocalOnlyFlag,
    PriceSchema,
    QueryText,
    UpstreamSchema,
)
from coopnode.common.schemas import LAT_LON_PATTERN, MAX_LIMIT, ApiRequest, ApiResponse, Count, Flag, describe_field

MAX_PRICE = 10**15
ProductNumber = Annotated[str, Meta(pattern="^[0-9]{1,20}$", description="Names a product; the same on every node.")]
MinorUnits = Annotated[int, Meta(ge=0, le=MAX_PRICE, description="In the currency's smallest unit, such as cents.")]
MilliMinorUnits = Annotated[int, Meta(ge=0, le=MAX_PRICE, description="In thousandths of the smallest unit.")]
FilterText = Annotated[str, Meta(max_length=100)]


class OfferFilterRequest(ApiRequest, frozen=True, kw_only=True):
    """Seller filters and sort order."""

    here: LocalOnlyFlag = 0
    near: Annotated[
        str,
        Meta(
            pattern=LAT_LON_PATTERN,
            description="Where the buyer is, in degrees north and east: 52.52,13.405.",
        ),
    ] = ""
    within_m: Annotated[int, Meta(ge=0, le=20_100_000, description="With near: only sellers so near.")] | None = None
    in_stock: Annotated[Flag, describe_field("1: only what at least one seller has in stock.")] = 0
    criteria: Annotated[
        FilterText, describe_field("Voted criteria that the seller must meet, with commas between them.")
    ] = ""
    sort: Annotated[
        Literal["relevance", "price", "unit_price", "distance", "freshness"],
        describe_field(
            "What comes first. By distance only sellers are found whose place is known, and none without near."
        ),
    ] = "relevance"


class ProductSearchRequest(OfferFilterRequest, frozen=True, kw_only=True):
    """Product search parameters. All filters must match."""

    q: QueryText = ""
    category: Annotated[str, Meta(max_length=300, description="From the widest on: Tools > Hammers.")] = ""
    brand: FilterText = ""
    seller: Annotated[str, Meta(pattern="^([0-9a-f]{40})?$", description="A member's id.")] = ""
    language: Annotated[str, Meta(max_length=35, description="Of the listing: BCP 47.")] = ""
    currency: Annotated[str, Meta(pattern="^([A-Z]{3})?$", description="ISO 4217; else the usual one here.")] = ""
    price_from: MinorUnits | None = None
    price_to: MinorUnits | None = None
    measure: Annotated[
        Literal["", "kg", "l", "m", "m2", "piece"], describe_field("What unit prices are for; else the usual one here.")
    ] = ""
    unit_price_from: MilliMinorUnits | None = None
    unit_price_to: MilliMinorUnits | None = None
    same: Annotated[
        Literal["alike", "codes", "nothing"],
        describe_field("What is one product: equal codes or titles that say the same, equal codes alone, or nothing."),
    ] = "alike"
    facets: Annotated[Flag, describe_field("0: do not count by what the search could be narrowed.")] = 1
    explain: Annotated[Flag, describe_field("1: say why each product has its place.")] = 0
    limit: Annotated[int, Meta(ge=1, le=MAX_LIMIT, description="How many products.")] = 20
    cursor: Annotated[
        str, Meta(pattern="^[0-9a-f.]*$", max_length=200, description="From the answer before; all else as it was.")
    ] = ""


class ScoreComponentSchema(ApiResponse, frozen=True, kw_only=True):
    """One component of a product's ranking score."""

    name: Annotated[str, describe_field("The standing value that sets its weight, or code, or words.")]
    points: Annotated[int, describe_field("In hundredths; comparable within one answer only.")]
    text: str


class OfferSchema(ApiResponse, frozen=True, kw_only=True):
    """A seller's listing and its distance from the buyer."""

    listing: ListingSchema
    distance_m: Annotated[int | None, describe_field("null: near was not given, or the seller's place is not known.")]


class ProductSchema(OfferSchema, frozen=True, kw_only=True):
    """A product, represented by its top offer."""

    number: ProductNumber
    same_by: Annotated[
        Literal["gtin", "maker", "title"] | None, describe_field("What makes others' offers the same; null: nothing.")
    ]
    offers: Annotated[int, describe_field("How many offers of it there are here, this one included.")]
    lowest: Annotated[PriceSchema | None, describe_field("The lowest price among them.")]
    reasons: tuple[ScoreComponentSchema, ...]


class FacetCountSchema(ApiResponse, frozen=True, kw_only=True):
    """The number of offers that match a facet value."""

    value: Annotated[str, describe_field("As the condition takes it; a price is from-to.")]
    count: Count


class FacetSchema(ApiResponse, frozen=True, kw_only=True):
    """A search facet."""

    name: Literal["category", "brand", "seller", "price", "stock", "criterion"]
    counts: tuple[FacetCountSchema, ...]
    exact: Annotated[bool, describe_field("false: some were counted, and the rest was worked out from them.")]


class ProductSearchResponse(ApiResponse, frozen=True, kw_only=True):
    """Matching products, best match first, each with its top offer."""

    total: Annotated[int, describe_field("How many offers match.")]
    exact: Annotated[bool, describe_field("false: about so many.")]
    products: tuple[ProductSchema, ...]
    facets: tuple[FacetSchema, ...]
    cursor: Annotated[str, describe_field("For the next part; empty at the end.")]
    loosened: Annotated[bool, describe_field("Nothing had all the words, so this has some of them.")]
    currency: Annotated[str, describe_field("In which prices were compared; empty where there are none.")]
    coverage: CoverageSchema
    passed_on: Annotated[UpstreamSchema | None, describe_field("null: answered from what is kept here.")]
    note: Annotated[str, describe_field("For people: where the answer comes from.")]


class ProductOffersResponse(ApiResponse, frozen=True, kw_only=True):
    """All offers for one product."""

    number: ProductNumber
    offers: tuple[OfferSchema, ...]
    coverage: CoverageSchema
    passed_on: Annotated[UpstreamSchema | None, describe_field("null: answered from what is kept here.")]
    note: Annotated[str, describe_field("For people: where the answer comes from.")]
