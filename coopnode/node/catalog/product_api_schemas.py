"""API schemas for listing and product search, and for offer comparison.

A filter that matches nothing gives an empty result, not an error.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

from coopnode.common.schemas import (
    LAT_LON_PATTERN,
    MAX_LIMIT,
    MAX_OFFSET,
    ApiRequest,
    ApiResponse,
    Count,
    Flag,
    describe_field,
)
from coopnode.node.catalog.schemas import CoverageSchema, ListingSchema, PriceSchema, QueryText

MAX_PRICE = 10**15
ProductId = Annotated[str, Meta(pattern="^[0-9]{1,20}$", description="Product identifier; the same on every node.")]
MinorUnits = Annotated[int, Meta(ge=0, le=MAX_PRICE, description="In minor currency units, such as cents.")]
MilliMinorUnits = Annotated[int, Meta(ge=0, le=MAX_PRICE, description="In thousandths of a minor currency unit.")]
FilterText = Annotated[str, Meta(max_length=100)]


class OfferFilterRequest(ApiRequest, frozen=True, kw_only=True):
    """Request parameters that filter offers by distance, stock and seller criteria, and set their sort order."""

    near: Annotated[
        str,
        Meta(
            pattern=LAT_LON_PATTERN,
            description="The buyer's latitude and longitude: 52.52,13.405.",
        ),
    ] = ""
    within_m: (
        Annotated[int, Meta(ge=0, le=20_100_000, description="Maximum distance from `near`, in meters.")] | None
    ) = None
    in_stock: Annotated[Flag, describe_field("1: only what is in stock. A large `total` is then an estimate.")] = 0
    criteria: Annotated[FilterText, describe_field("Comma-separated voted criteria that the seller must meet.")] = ""
    sort: Annotated[
        Literal["relevance", "price", "unit_price", "distance", "freshness"],
        describe_field(
            "Sort order. Sorting by distance requires `near` and excludes sellers without a location. "
            "Sorting by unit price excludes offers that have none in the `measure`. Prices are compared, also by "
            "filters, with the tax at a listing's own rate. Of `products`, one seller gets only a share of page 1."
        ),
    ] = "relevance"


class ProductRequest(OfferFilterRequest, frozen=True, kw_only=True):
    """Parameters for the offers of one product."""

    described_by: Annotated[
        str, Meta(pattern="^([0-9a-f]{40})?$", description="Member ID of the seller whose offer is the reference.")
    ] = ""


class CatalogFilterRequest(OfferFilterRequest, frozen=True, kw_only=True):
    """The filters and sort orders of every search. All filters must match."""

    q: QueryText = ""
    category: Annotated[
        str, Meta(max_length=300, description="ID of a category from /api/v1/categories: hardware/handtools.")
    ] = ""
    brand: FilterText = ""
    attributes: Annotated[str, Meta(max_length=160, description="Options that must match: `Size:M|Color:Red`.")] = ""
    seller: Annotated[str, Meta(pattern="^([0-9a-f]{40})?$", description="Member ID.")] = ""
    language: Annotated[str, Meta(max_length=35, description="Listing language (BCP 47).")] = ""
    currency: Annotated[
        str, Meta(pattern="^([A-Z]{3})?$", description="ISO 4217; defaults to the most common currency.")
    ] = ""
    price_from: MinorUnits | None = None
    price_to: MinorUnits | None = None
    measure: Annotated[
        Literal["", "kg", "l", "m", "m2", "piece"],
        describe_field("Unit for unit prices; defaults to the most common one."),
    ] = ""
    unit_price_from: MilliMinorUnits | None = None
    unit_price_to: MilliMinorUnits | None = None


class ListingSearchRequest(CatalogFilterRequest, frozen=True, kw_only=True):
    """Listing search parameters."""

    limit: Annotated[int, Meta(ge=1, le=MAX_LIMIT, description="Maximum number of listings.")] = 20
    offset: Annotated[int, Meta(ge=0, le=MAX_OFFSET, description="Number of listings to skip.")] = 0


class ProductSearchRequest(CatalogFilterRequest, frozen=True, kw_only=True):
    """Product search parameters."""

    grouping: Annotated[
        Literal["similar", "codes", "none"],
        describe_field(
            "Product grouping. similar: equal codes or equivalent titles. codes: equal codes only. none: no grouping,"
            " not even of variants."
        ),
    ] = "similar"
    facets: Annotated[Flag, describe_field("0: skip facet counts.")] = 1
    attribute_facet: Annotated[Flag, describe_field("1: count options such as size too. Implied by `attributes`.")] = 0
    explain: Annotated[Flag, describe_field("1: explain each product's rank.")] = 0
    limit: Annotated[int, Meta(ge=1, le=MAX_LIMIT, description="Maximum number of products.")] = 20
    cursor: Annotated[
        str,
        Meta(
            pattern="^[0-9a-f.-]*$",
            max_length=2_000,
            description="Cursor from the previous response; keep all other parameters unchanged.",
        ),
    ] = ""


class ScoreComponentSchema(ApiResponse, frozen=True, kw_only=True):
    """One component of a product's ranking score."""

    name: Annotated[str, describe_field("The policy parameter that sets its weight, or `code` or `exact_match`.")]
    score: Annotated[int, describe_field("Score in hundredths; comparable only within one response.")]
    text: str


class OfferSchema(ApiResponse, frozen=True, kw_only=True):
    """A seller's listing and its distance from the buyer."""

    listing: ListingSchema
    distance_m: Annotated[int | None, describe_field("Null if `near` was not given or the seller has no location.")]


class ProductLinks(ApiResponse, frozen=True, kw_only=True):
    """The addresses of all of a product's offers, relative to this site."""

    page: Annotated[str, describe_field("For buyers.")]
    offers: Annotated[str, describe_field("In this API.")]


class ProductSchema(OfferSchema, frozen=True, kw_only=True):
    """A product, represented by its top offer."""

    id: ProductId
    links: ProductLinks
    matched_by: Annotated[
        Literal["gtin", "mpn", "title"] | None,
        describe_field("How other offers were matched to this product; null if there is no basis for matching."),
    ]
    offer_count: Annotated[int, describe_field("Number of offers on this node, including this one.")]
    variant_count: Annotated[int, describe_field("Number of this seller's variants that the result stands for.")] = 1
    lowest_price: Annotated[
        PriceSchema | None,
        describe_field(
            "The lowest price among the offers and variants that are not sold out, or else among all. It includes the "
            "tax rate that a listing states and any deposit above three times the price. Null if `matched_by` is."
        ),
    ]
    score_components: tuple[ScoreComponentSchema, ...]


class FacetCountSchema(ApiResponse, frozen=True, kw_only=True):
    """The number of results that match a facet value."""

    value: Annotated[str, describe_field("Value for the corresponding filter; a price range is from-to.")]
    count: Count


class FacetSchema(ApiResponse, frozen=True, kw_only=True):
    """The number of results for each value of one search filter, such as brand or category."""

    name: Literal["category", "brand", "seller", "price", "stock", "criterion", "attributes"]
    counts: tuple[FacetCountSchema, ...]
    exact: Annotated[bool, describe_field("False if the counts are estimates.")]


class SuggestionRequest(ApiRequest, frozen=True, kw_only=True):
    """The start of a search text."""

    q: Annotated[str, Meta(max_length=500, description="The text so far. Its last word needs two letters.")] = ""
    limit: Annotated[int, Meta(ge=1, le=10, description="Maximum number of suggestions.")] = 6


class SuggestionResponse(ApiResponse, frozen=True, kw_only=True):
    """Completions of a search text from the titles of this node's listings."""

    suggestions: Annotated[tuple[str, ...], describe_field("Whole search texts, the one with most results first.")]


class ProductSearchResponse(ApiResponse, frozen=True, kw_only=True):
    """Matching products, best match first and sold-out ones last, each with its top offer."""

    total: Annotated[int, describe_field("Number of products on all pages.")]
    exact: Annotated[bool, describe_field("False if `total` is an estimate.")]
    products: tuple[ProductSchema, ...]
    facets: tuple[FacetSchema, ...]
    cursor: Annotated[str, describe_field("Cursor for the next page; empty on the last page.")]
    is_partial_match: Annotated[
        bool, describe_field("No product matched all keywords, so partial matches are returned.")
    ]
    currency: Annotated[str, describe_field("Currency in which prices were compared; empty if there are no prices.")]
    coverage: CoverageSchema
    note: Annotated[str, describe_field("A notice for buyers if results are missing.")]


VariantState = Literal["available", "sold_out", "missing"]


class OptionValueSchema(ApiResponse, frozen=True, kw_only=True):
    """One value of a variant option, such as the size M."""

    value: Annotated[str, describe_field("Empty for variants that do not have this option.")]
    state: Annotated[VariantState, describe_field("Of this value combined with the other selected values.")]
    sku: Annotated[str, describe_field("That variant or, if it is missing, the closest one with this value.")]
    is_selected: bool


class VariantOptionSchema(ApiResponse, frozen=True, kw_only=True):
    """A property in which the variants of a product differ."""

    name: Annotated[str, describe_field("Empty if the variants differ only in their titles.")]
    values: tuple[OptionValueSchema, ...]


class RelatedProductSchema(ApiResponse, frozen=True, kw_only=True):
    """Another product, represented by one listing."""

    id: ProductId
    listing: ListingSchema


class ProductOffersResponse(ApiResponse, frozen=True, kw_only=True):
    """All offers for one product."""

    id: ProductId
    title: Annotated[str, describe_field("From the reference offer, without the options of a variant.")]
    offers: tuple[OfferSchema, ...]
    reference: Annotated[int, describe_field("Index in `offers` of the one that describes the product.")]
    category: Annotated[str, describe_field("ID in the co-op's category tree; empty if there is none.")] = ""
    options: Annotated[tuple[VariantOptionSchema, ...], describe_field("Of the reference offer's variants.")] = ()
    variants: Annotated[
        tuple[RelatedProductSchema, ...], describe_field("The reference offer and its seller's other variants of it.")
    ] = ()
    similar: Annotated[
        tuple[RelatedProductSchema, ...], describe_field("Products that may be the same, the most likely first.")
    ] = ()
    coverage: CoverageSchema
    note: Annotated[str, describe_field("A notice for buyers if results are missing.")]


class CategorySchema(ApiResponse, frozen=True, kw_only=True):
    """A category of the co-op's tree."""

    id: Annotated[str, describe_field("The parent's ID, a slash and a name: food/baking.")]
    labels: Annotated[dict[str, str], describe_field("The name by language: en, de and fr.")]
    count: Annotated[int, describe_field("Number of products on this node, including those in subcategories.")]


class CategoryListResponse(ApiResponse, frozen=True, kw_only=True):
    """The co-op's category tree, each category before its subcategories."""

    categories: tuple[CategorySchema, ...]
