"""Searches that a partial replica asks a full one to run. See protocol/spec/gossip.md section 7.1.

An answer only names listings. Their contents are fetched and verified separately, so the other node can omit, reorder
or miscount results, but cannot alter a title or a price on a product page.
"""

from __future__ import annotations

import re
from functools import partial
from typing import Annotated, Generic, TypeVar, get_args

import msgspec
from msgspec import Meta
from msgspec.structs import replace

from coopnode.common.schemas import MAX_OFFSET
from coopnode.node.catalog import models
from coopnode.node.catalog.search.facets import MAX_FACET_ATTRIBUTES, MAX_FACET_VALUES
from coopnode.node.p2p import remote_catalogs
from coopnode.protocol.catalog.moderation import ModerationTarget
from coopnode.protocol.limits import MAX_PRICE_MINOR

T = TypeVar("T")

LOCATION_GRID_E7 = 100_000
"""A buyer's location is rounded to 0.01 degrees, about a kilometer, before another node sees it."""
MAX_HIDDEN_TARGETS = 500
MAX_SEARCH_BYTES = 8_192
MAX_SEARCH_CODES = 80
_FACET_VALUES = dict.fromkeys(("category", "brand", "seller", "stock", "criterion", "attributes"), ".{1,900}") | {
    "price": "[0-9]{1,15}-[0-9]{0,15}"
}
"""A pattern for the values of each facet."""
_CURSOR = re.compile("[0-9a-f.-]{0,2000}")
"""What the API accepts. The format within is the answering node's, and links repeat it."""
_MAX_COUNTS = {"attributes": MAX_FACET_ATTRIBUTES * MAX_FACET_VALUES}
_Limit = Annotated[int, Meta(ge=0, le=1_000)]
_ProductId = Annotated[int, Meta(ge=0)]


class ForwardedSearch(msgspec.Struct, Generic[T], frozen=True, omit_defaults=True, tag_field="kind"):
    """A search whose answer has the type `T`."""


class ProductSearch(ForwardedSearch[models.SearchResults], tag="products", frozen=True):
    """One page of products."""

    query: models.SearchQuery
    merge_equivalent: bool


class OfferSearch(ForwardedSearch[tuple[models.OfferHit, ...]], tag="offers", frozen=True):
    """The offers that have one product ID."""

    query: models.SearchQuery
    product_id: _ProductId


class ListingSearch(ForwardedSearch[models.ListingHits], tag="listings", frozen=True):
    """One page of listings, not grouped by product."""

    text: str
    limit: _Limit
    offset: Annotated[int, Meta(ge=0, le=MAX_OFFSET)]
    query: models.SearchQuery | None = None
    """Replaces `text` if there are filters or a sort order."""


class SuggestionSearch(ForwardedSearch[list[str]], tag="suggestions", frozen=True):
    """Completions of a search text."""

    text: str
    limit: _Limit


class VariantSearch(ForwardedSearch[list[str]], tag="variants", frozen=True):
    """The SKUs in a family of variants."""

    family_id: _ProductId


class CodeSearch(ForwardedSearch[list[list[tuple[bytes, str]]]], tag="codes", frozen=True):
    """The (seller, SKU) pairs of the listings for each of several product codes."""

    codes: Annotated[tuple[models.ProductCode, ...], Meta(max_length=MAX_SEARCH_CODES)]


class CategoryCount(ForwardedSearch[dict[str, int]], tag="categories", frozen=True):
    """The number of offers by category ID."""


AnySearch = ProductSearch | OfferSearch | ListingSearch | SuggestionSearch | VariantSearch | CodeSearch | CategoryCount


class SearchRequest(msgspec.Struct, frozen=True):
    """The body of a forwarded search."""

    search: AnySearch
    hidden: Annotated[tuple[ModerationTarget, ...], Meta(max_length=MAX_HIDDEN_TARGETS)]
    """What the asking site does not show."""

    def __post_init__(self) -> None:
        if len(msgspec.msgpack.encode(self.search)) > MAX_SEARCH_BYTES:
            raise ValueError("the search is too long")


def forward_search(search: ForwardedSearch[T], hidden: frozenset[ModerationTarget]) -> T | None:
    """Run a search on a node that stores all catalogs. Return None if none answers or none can be asked."""
    lookups = remote_catalogs.get_lookups()
    if lookups is None or lookups.is_offline:
        return None
    catalogs = lookups.catalogs
    body = msgspec.msgpack.encode({"search": search, "hidden": sorted(hidden)[:MAX_HIDDEN_TARGETS]})
    decode = partial(_decode_answer, search)
    answer: T | None = lookups.wait_for(lambda: catalogs.forwarder.search(body, decode))
    lookups.is_offline = catalogs.is_search_unreachable = answer is None
    catalogs.failure_count += answer is None
    return answer


def _decode_answer(search: ForwardedSearch[T], data: bytes) -> T:
    """Decode an answer. Raises msgspec.DecodeError, also if it holds values that pages cannot show."""
    (answer_type,) = get_args(type(search).__orig_bases__[0])  # type: ignore[attr-defined]
    answer: T = msgspec.msgpack.decode(data, type=answer_type)
    if isinstance(answer, models.SearchResults) and not (
        re.fullmatch("([A-Za-z]{3})?", answer.currency)
        and (answer.currency or not any(facet.name == "price" and facet.counts for facet in answer.facets))
        and _CURSOR.fullmatch(answer.cursor)
        and len(answer.facets) <= len(_FACET_VALUES)
        and all(map(_is_valid_facet, answer.facets))
        and all(0 <= (product.min_price_minor or 0) <= MAX_PRICE_MINOR for product in answer.products)
    ):
        raise msgspec.ValidationError("invalid currency, cursor, facet or price")
    return answer


def _is_valid_facet(facet: models.SearchFacet) -> bool:
    if facet.name not in _FACET_VALUES or len(facet.counts) > _MAX_COUNTS.get(facet.name, MAX_FACET_VALUES):
        return False
    return all(re.fullmatch(_FACET_VALUES[facet.name], entry.value) for entry in facet.counts)


def blur_location(query: models.SearchQuery) -> models.SearchQuery:
    """Return *query* with its location rounded to `LOCATION_GRID_E7`."""
    if query.near is None:
        return query
    lat_e7, lon_e7 = (
        (value + LOCATION_GRID_E7 // 2) // LOCATION_GRID_E7 * LOCATION_GRID_E7
        for value in (query.near.lat_e7, query.near.lon_e7)
    )
    return replace(query, near=models.SearchLocation(lat_e7, lon_e7, query.near.within_m))
