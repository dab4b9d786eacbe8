"""Search query and result types, shared by the API, the web pages and the CLI.

Any search text is valid, and a filter that matches nothing gives an empty result. Only a malformed cursor raises
InvalidInputError.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from msgspec import Struct

from coopnode.common.units import BaseUnit
from coopnode.node.catalog.product_identity import ProductMatchKind
from coopnode.node.catalog.search.ranking import ScoreComponent

MAX_PAGE_SIZE = 100
"""Maximum number of products per result page."""


class SearchSort(StrEnum):
    """The sort order of search results."""

    RELEVANCE = "relevance"
    """By score, with ranking weights that the members voted on and seeded random tie-breaking (see `ranking`)."""
    PRICE = "price"
    """Lowest price first. Includes only listings priced in the requested or default currency."""
    UNIT_PRICE = "unit_price"
    """Lowest price per kilogram, liter or piece first, in the requested or most common measure."""
    DISTANCE = "distance"
    """Nearest seller first. Requires a location and includes only sellers that have one."""
    FRESHNESS = "freshness"
    """Sellers with the most recently confirmed catalog first."""


class ProductGrouping(StrEnum):
    """How similar offers must be for search results to show them as one product."""

    SIMILAR = "similar"
    """Same GTIN, else same brand and MPN, else an equivalent title."""
    CODES = "codes"
    """Same GTIN, else same brand and MPN."""
    NONE = "none"
    """No grouping."""


class SearchLocation(Struct, frozen=True):
    """The center of a location search, in degrees times 10^7."""

    lat_e7: int
    lon_e7: int
    within_m: int | None = None
    """If set, only sellers within this radius are included."""


class SearchQuery(Struct, frozen=True):
    """A catalog search. All filters must match; empty ones are ignored."""

    text: str = ""
    """Words, "phrases", -exclusions, product codes and filters such as `color:red`. Any string is valid."""
    category: tuple[str, ...] = ()
    """A path in the co-op's category tree. Subcategories are included."""
    brand: str = ""
    attributes: tuple[tuple[str, str], ...] = ()
    """(name, value) pairs."""
    seller: bytes | None = None
    """Member ID of the only seller to include."""
    excluded_seller: bytes | None = None
    """Member ID of a seller to exclude, normally the buyer itself."""
    language: str = ""
    currency: str = ""
    price_from: int | None = None
    """In minor units of the currency, such as cents."""
    price_to: int | None = None
    measure: BaseUnit | None = None
    unit_price_from: int | None = None
    """In thousandths of a minor unit per unit of measure."""
    unit_price_to: int | None = None
    in_stock: bool = False
    near: SearchLocation | None = None
    criteria: tuple[str, ...] = ()
    """Names of the seller criteria (defined by the co-op's vote) that the seller must meet."""
    synonyms_only: bool = False
    """Return only synonym matches, not literal ones: "Brötchen" for "bread rolls"."""
    sort: SearchSort = SearchSort.RELEVANCE
    grouping: ProductGrouping = ProductGrouping.SIMILAR
    group_variants: bool = False
    """Return only the best match among the variants of a seller's product, such as its sizes."""
    limit: int = 20
    """Products per page, at most MAX_PAGE_SIZE."""
    cursor: str = ""
    """The cursor from the previous page. All other fields must be unchanged."""
    facets: bool = True
    """Whether to compute facet counts."""
    attribute_facet: bool = True
    """Whether the facets include attributes, which take one more pass over the index."""
    explain: bool = False
    """Whether to explain each product's score."""
    is_lookup: bool = False
    """Whether the caller compares the best matches itself. Stock then does not count, and the total is of offers."""

    @property
    def is_text_only(self) -> bool:
        """Whether nothing but the text is set."""
        return self == SearchQuery(self.text)


def parse_attributes(text: str) -> tuple[tuple[str, str], ...]:
    """Parse attribute filters as they are written in URLs: "Size:M|Color:Red"."""
    return tuple(part.partition(":")[::2] for part in text.split("|") if part)


class ProductCode(NamedTuple):
    """A code to look up: a GTIN, or a SKU or MPN in any case and punctuation. It has at most 64 bytes."""

    code: str
    is_gtin: bool
    seller: bytes | None


class OfferHit(Struct, frozen=True):
    """A reference to one seller's matching listing."""

    member_id: bytes
    sku: str
    score: int
    """In hundredths of a point. Comparable only within one result set."""
    distance_m: int | None = None


class ProductHit(Struct, frozen=True):
    """A matching product, represented by its best offer."""

    offer: OfferHit
    product_id: int
    """Identifies the product on every node. Pass it to `SearchService.find_offers`."""
    match_kind: ProductMatchKind | None
    """How other offers are matched to this product, or None if it is ungrouped."""
    offer_count: int
    """Number of offers of this product, including this one, regardless of the search text."""
    min_price_minor: int | None
    """The lowest price among those offers, and among the variants that `variant_count` counts.

    It is a compared price (ranking.md). What is sold out counts only if everything is.
    """
    score_components: tuple[ScoreComponent, ...] = ()
    """The components of `offer.score`, if requested. Seller components come last."""
    variant_count: int = 1
    """With `group_variants`, the number of the offer's variants that pass the filters, including itself."""
    has_available_choice: bool = False
    """Whether there are several offers or variants, and not all are sold out."""
    is_sold_out: bool = False
    """Whether all offers and variants are."""


class OfferComparison(Struct, frozen=True):
    """The offers of one product, and the products that may be the same."""

    reference: OfferHit
    """The offer whose title, text and images describe the product."""
    offers: tuple[OfferHit, ...]
    similar: tuple[ProductHit, ...]
    """The most likely first."""
    total: int
    """Number of offers on all pages, including any that contradict the reference."""


class FacetCount(Struct, frozen=True):
    """The number of results that would remain if a facet value were selected."""

    value: str
    """The filter value. A category is a path joined by "/", and a seller is a hex member ID."""
    count: int


class SearchFacet(Struct, frozen=True):
    """Counts for one of the facets `category`, `brand`, `seller`, `price`, `stock`, `criterion` and `attributes`.

    Selecting a value does not remove the facet's other values. Price values are "from-to" in minor units, and
    attributes are "name:value".
    """

    name: str
    counts: tuple[FacetCount, ...]
    is_exact: bool = True
    """False if there are too many matches to count, so that the counts are estimates."""


@dataclass(frozen=True, slots=True)
class SearchResults:
    """One page of search results."""

    total: int
    """Number of results on all pages. It is an estimate unless `is_exact`."""
    is_exact: bool
    products: tuple[ProductHit, ...]
    facets: tuple[SearchFacet, ...]
    cursor: str
    """Cursor for the next page, or empty at the end. Very large results end after some tens of thousands of offers."""
    is_partial_match: bool
    """True if no listing matched all terms, so the results match only some."""
    currency: str
    """The currency in which prices were compared. Empty if no listing has a price."""


class ListingHit(Struct, frozen=True):
    """A matching listing. Scores are comparable only within one result set."""

    member_id: bytes
    sku: str
    score: float


@dataclass(frozen=True, slots=True)
class ListingHits:
    """One page of hits and the total number of matches."""

    total: int
    hits: tuple[ListingHit, ...]
    is_filtered: bool = False
    """Confirms to a partial replica that its filters and sort order were applied. Release 0.3 ignores them."""
