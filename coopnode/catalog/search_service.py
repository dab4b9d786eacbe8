"""Product search for buyers: a `SearchQuery` in, one page of products out.

Combines the index (which listings match), the indexer (which are in stock) and the co-op's ranking policy. Listing
contents are read through `CatalogReader`, which also drops deleted listings. Create one service per node; it is
read-only and thread-safe.

    service = SearchService(indexer, context)
    results = service.search(tx, SearchQuery("wood screws", in_stock=True, sort=SearchSort.PRICE))
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from coopnode.catalog import product_grouping, product_identity, unit_prices
from coopnode.catalog.models import OfferHit, ProductGrouping, ProductHit, SearchQuery, SearchResults
from coopnode.catalog.search import tokenizer
from coopnode.catalog.search.index import ListingHits
from coopnode.catalog.search.indexer import SearchIndexer
from coopnode.catalog.search.ranking_context import RankingContext
from coopnode.catalog.search.seller_ranking_factors import SellerSignalsCache
from coopnode.catalog.visibility import CatalogVisibility, load_visibility
from coopnode.core.context import NodeContext
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.storage import Transaction

_MAX_SIMILAR_OFFERS = 50
"""Number of offers with similar titles that are checked for being the same product."""


class SearchService:
    """Searches the catalogs replicated on this node."""

    def __init__(self, indexer: SearchIndexer, context: NodeContext) -> None:
        self._indexer = indexer
        self._context = context
        self._seller_signals = SellerSignalsCache()

    def search(self, tx: Transaction, query: SearchQuery, *, merge_equivalent: bool = True) -> SearchResults:
        """Return one page of products. With *merge_equivalent*, offers without a GTIN join the product that has one.

        Raises:
            InvalidInputError: The cursor is malformed.
            CorruptIndexError: The index files are unreadable.
        """
        results = self._indexer.index.search_products(query, self._build_ranking_context(tx, query))
        tx.catalogs.prefetch_listings((product.offer.member_id, product.offer.sku) for product in results.products)
        return (
            product_grouping.merge_products(results, query.grouping, partial(_get_fingerprints, tx))
            if merge_equivalent
            else results
        )

    def find_offers(
        self, tx: Transaction, product_id: int, query: SearchQuery | None = None, *, merge_equivalent: bool = True
    ) -> tuple[OfferHit, ...]:
        """Return all offers of one product, filtered and sorted according to *query*.

        With *merge_equivalent*, also include offers of the product that have another product ID, for example because
        they lack a GTIN. That is about ten times slower.
        """
        query, index = query or SearchQuery(), self._indexer.index
        ranking_context = self._build_ranking_context(tx, query)
        offers = index.find_offers(product_id, query, ranking_context)
        tx.catalogs.prefetch_listings((offer.member_id, offer.sku) for offer in offers)
        listing = _get_listing(tx, offers[0].member_id, offers[0].sku) if offers and merge_equivalent else None
        if listing is None:
            return offers
        candidates: list[ProductHit] = []
        # Search the title as written and without numbers, since 0.75 l may be listed as 750 ml elsewhere.
        for title in dict.fromkeys(
            " ".join(re.findall(pattern, listing["title"])) for pattern in (r"\w+", r"[^\W\d_]{3,}")
        ):
            title_query = SearchQuery(title, grouping=ProductGrouping.NONE, facets=False, limit=_MAX_SIMILAR_OFFERS)
            candidates += (
                index.search_products(title_query, self._build_ranking_context(tx, title_query)).products
                if title
                else ()
            )
        equivalent_ids = product_grouping.find_equivalent_products(
            product_id, offers[0], candidates, partial(_get_fingerprints, tx)
        )
        return (
            *offers,
            *(offer for other_id in equivalent_ids for offer in index.find_offers(other_id, query, ranking_context)),
        )

    def load_visibility(self, tx: Transaction) -> CatalogVisibility:
        """Return what this site shows, to which all results are limited."""
        return load_visibility(tx, self._context)

    def _build_ranking_context(self, tx: Transaction, query: SearchQuery) -> RankingContext:
        membership = self._context.membership
        ranking_context = self._seller_signals.build_ranking_context(
            tx,
            None if membership is None else membership.roster,
            self._indexer.locations,
            query.near,
            self._context.env.now_ms(),
        )
        exclusions = _build_exclusions(tx, self._context)
        excluded = () if query.excluded_seller is None else (query.excluded_seller.hex(),)
        return replace(
            ranking_context,
            hidden=exclusions.hidden.union(excluded),
            hidden_listings=exclusions.hidden_listings,
            is_in_stock=self._indexer.stock.is_in_stock,
            get_listing=partial(_get_listing, tx),
        )


def search_listings(
    tx: Transaction, context: NodeContext, indexer: SearchIndexer, text: str, limit: int, offset: int
) -> ListingHits:
    """Return the shown listings that match *text*, not grouped by product. Raises CorruptIndexError."""
    return indexer.search(text, limit, offset, _build_exclusions(tx, context))


def _build_exclusions(tx: Transaction, context: NodeContext) -> RankingContext:
    visibility = load_visibility(tx, context)
    return RankingContext(hidden=visibility.hidden_sellers, hidden_listings=visibility.hidden_listings)


def _get_fingerprints(tx: Transaction, offer: OfferHit) -> product_identity.Fingerprints:
    """Return the identifiers that match an offer to a product (GTIN, MPN, title), or zeros if it was deleted."""
    listing = _get_listing(tx, offer.member_id, offer.sku)
    if listing is None:
        return 0, 0, 0
    return product_identity.compute_fingerprints(
        listing, tokenizer.fold_title(listing["title"]), unit_prices.get_listing_amount(listing)
    )


def _get_listing(tx: Transaction, member_id: bytes, sku: str) -> Mapping[str, Any] | None:
    key = sku.encode()
    value = tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), LISTING, key)
    try:
        return None if value is None else records.decode_record(LISTING, key, value)
    except ProtocolError:
        return None
