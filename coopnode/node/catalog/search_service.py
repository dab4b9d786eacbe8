"""Product search for buyers: a `SearchQuery` in, one page of products out.

Combines the index (which listings match), the indexer (which are in stock) and the co-op's ranking policy. Listing
contents are read through `CatalogReader`, which also drops deleted listings. Create one service per node; it is
read-only and thread-safe.

    service = SearchService(indexer, context)
    results = service.search(tx, SearchQuery("wood screws", in_stock=True, sort=SearchSort.PRICE))
"""

from __future__ import annotations

import re
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import TypeVar, assert_never

from msgspec import structs

from coopnode.common.errors import NodeError
from coopnode.node.catalog import forwarded_searches, product_grouping, product_identity, product_matching
from coopnode.node.catalog.categories.tree import CategoryTree
from coopnode.node.catalog.forwarded_searches import ForwardedSearch, blur_location
from coopnode.node.catalog.models import (
    MAX_PAGE_SIZE,
    ListingHits,
    OfferComparison,
    OfferHit,
    ProductCode,
    ProductHit,
    SearchQuery,
    SearchResults,
    SearchSort,
)
from coopnode.node.catalog.queries import CatalogReader, get_category_tree
from coopnode.node.catalog.search.documents import HIGH_DEPOSIT
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.node.catalog.search.seller_ranking_factors import SellerSignalsCache, compute_distance_m
from coopnode.node.catalog.visibility import CatalogVisibility, load_visibility
from coopnode.node.p2p import remote_catalogs
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord
from coopnode.protocol.catalog.moderation import ModerationTarget
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC

T = TypeVar("T")

MAX_VARIANTS = 250
"""Further variants of a product are left out of its option picker."""
_MAX_REMOTE_OFFERS = 1_000
_MAX_RECENT_SEARCHES = 256
MAX_CODE_MATCHES = 50
_MAX_CANDIDATES = 12
"""Results of each search for equal and similar products that are compared."""


class SearchService:
    """Searches the co-op's catalogs, without what this site or *also_hidden* hides.

    A node that lacks some catalogs asks a full replica, and falls back on its own index if none answers.
    """

    def __init__(
        self, indexer: SearchIndexer, context: NodeContext, also_hidden: Iterable[ModerationTarget] = ()
    ) -> None:
        self._also_hidden = frozenset(also_hidden)
        self._indexer = indexer
        self._context = context
        self._seller_signals = SellerSignalsCache()
        self._recent: tuple[object, dict[SearchQuery, SearchResults]] = None, {}

    def search(self, tx: Transaction, query: SearchQuery, *, merge_equivalent: bool = True) -> SearchResults:
        """Return one page of products. With *merge_equivalent*, offers without a GTIN join the product that has one.

        Raises:
            InvalidInputError: The cursor is malformed.
            CorruptIndexError: The index files are unreadable.
        """
        remote = self._forward(tx, forwarded_searches.ProductSearch(blur_location(query), merge_equivalent))
        if remote is not None:
            products = remote.products[:MAX_PAGE_SIZE]
            offers = self._check_offers(tx, [product.offer for product in products], query)
            products = tuple(structs.replace(hit, offer=offers[hit.offer]) for hit in products if hit.offer in offers)
            members = {member_id.hex() for member_id in self._context.seller_ids}
            results = _filter_facet(replace(remote, products=products), "seller", lambda value: value in members)
            return _drop_unknown_categories(results, get_category_tree(self._context))
        results = self._search_index(tx, query)
        tx.catalogs.prefetch_listings((product.offer.member_id, product.offer.sku) for product in results.products)
        if not merge_equivalent:
            return results
        return product_grouping.merge_products(results, query.grouping, partial(_get_identity, tx))

    def suggest(self, tx: Transaction, text: str, limit: int) -> list[str]:
        """Return up to *limit* completions of a search text that is being typed. Raises CorruptIndexError."""
        if (remote := self._forward(tx, forwarded_searches.SuggestionSearch(text, limit))) is not None:
            return remote[:limit]
        return self._indexer.index.suggest(text, limit, self._build_ranking_context(tx, SearchQuery()))

    def find_offers(self, tx: Transaction, product_id: int, query: SearchQuery) -> tuple[OfferHit, ...]:
        """Return all offers that have one product ID, filtered and sorted according to *query*."""
        if (remote := self._forward(tx, forwarded_searches.OfferSearch(blur_location(query), product_id))) is not None:
            return tuple(self._check_offers(tx, remote[:_MAX_REMOTE_OFFERS], query).values())
        offers = self._indexer.index.find_offers(product_id, query, self._build_ranking_context(tx, query))
        tx.catalogs.prefetch_listings((offer.member_id, offer.sku) for offer in offers)
        return offers

    def compare_offers(
        self,
        tx: Transaction,
        product_id: int,
        query: SearchQuery,
        *,
        seller: bytes | None = None,
        with_similar: bool = True,
        limit: int = sys.maxsize,
        offset: int = 0,
    ) -> OfferComparison | None:
        """Return a product's offers and the similar products, or None if no offer passes the filters of *query*.

        The offer of *seller*, if it has one, describes the product. An offer that has the product's code but
        contradicts that description counts only as similar. Only *with_similar* are the title's words searched for.
        More offers than *limit* are split into pages, which start with each seller's cheapest.
        """
        offers = list(self.find_offers(tx, product_id, query))
        listings = _load_identities(tx, [offer for offer in offers if offer.member_id == seller])
        listings = listings or _load_identities(tx, _select_page([offers], limit, 0))
        if not listings:
            return None
        described = [(offer.member_id, listing) for offer, listing in listings.items()]
        reference = list(listings)[product_grouping.choose_reference(described, partial(get_seniority, self._context))]
        candidates = self._find_candidates(tx, listings[reference], product_id, with_similar=with_similar)
        targets = product_grouping.find_merge_targets(
            {product_id: listings[reference]} | {key: listing for key, (_, listing) in candidates.items()}
        )
        offers_by_id = {product_id: offers}
        for key in list(candidates):
            if targets.get(key, key) == targets.get(product_id, product_id):
                del candidates[key]
                offers_by_id[key] = list(self.find_offers(tx, key, query))
        groups = list(offers_by_id.values())
        if sum(map(len, groups)) > limit:
            groups = [self._sort_by_price(tx, key, query, group) for key, group in offers_by_id.items()]
        page = _load_identities(tx, _select_page(groups, limit, offset))
        profile = product_matching.build_profile(listings[reference])
        disputed = [
            offer
            for offer in offers
            if offer in page
            and offer != reference
            and product_matching.is_contradictory(profile, product_matching.build_profile(page[offer]))
        ]
        similar = []
        if with_similar:
            similar = product_grouping.select_similar(reference, listings[reference], candidates.values())
            similar += (ProductHit(offer, product_id, None, 1, None) for offer in disputed)
        return OfferComparison(
            reference=reference,
            offers=tuple(offer for offer in page if offer not in disputed),
            similar=tuple(similar[: product_grouping.MAX_SIMILAR]),
            total=sum(map(len, groups)),
        )

    def sample_category(self, tx: Transaction, path: tuple[str, ...], limit: int) -> list[tuple[bytes, str]]:
        """Return (seller, SKU) for any *limit* listings in a category that are stored on this node."""
        return self._indexer.index.sample_category(path, limit, self._build_exclusions(tx))

    def list_variants(self, tx: Transaction, member_id: bytes, listing: ListingDetails) -> list[str]:
        """Return the SKUs in a listing's family of variants, which may include its own."""
        if "variant_of" not in listing:
            return []
        family_id = product_identity.compute_family_id(member_id, listing["variant_of"])
        if (remote := self._forward(tx, forwarded_searches.VariantSearch(family_id))) is not None:
            return remote[:MAX_VARIANTS]
        return self._indexer.index.list_family(family_id, MAX_VARIANTS)

    def find_by_codes(self, tx: Transaction, codes: Sequence[ProductCode]) -> list[list[tuple[bytes, str]]]:
        """Return the (seller, SKU) pairs for each code, which may include hidden listings. Raises CorruptIndexError."""
        results: list[list[tuple[bytes, str]]] = []
        for start in range(0, len(codes), forwarded_searches.MAX_SEARCH_CODES):
            batch = tuple(codes[start : start + forwarded_searches.MAX_SEARCH_CODES])
            remote = self._forward(tx, forwarded_searches.CodeSearch(batch))
            if remote is not None and len(remote) == len(batch):
                results += (keys[:MAX_CODE_MATCHES] for keys in remote)
            else:
                results += (self._indexer.index.find_by_code(code, MAX_CODE_MATCHES) for code in batch)
        return results

    def count_by_category(self, tx: Transaction, tree: CategoryTree) -> dict[str, int]:
        """Return the number of products by category ID, with subcategories. Empty categories are left out."""
        if (remote := self._forward(tx, forwarded_searches.CategoryCount())) is not None:
            return {category.id: remote[category.id] for category in tree if category.id in remote}
        counts: dict[str, int] = {}
        for category in tree:
            if len(category.path) == 1 or "/".join(category.path[:-1]) in counts:
                query = SearchQuery(category=category.path, group_variants=True, facets=False, limit=0)
                if total := self.search(tx, query).total:
                    counts[category.id] = total
        return counts

    def count_high_deposits(self, tx: Transaction) -> int:
        """Count the listings stored on this node whose deposit is far above their price. Raises CorruptIndexError."""
        query = SearchQuery(attributes=(HIGH_DEPOSIT,))
        return self._indexer.index.search(query, 1, 0, self._build_ranking_context(tx, query)).total

    def search_listings(self, tx: Transaction, query: SearchQuery, limit: int, offset: int) -> ListingHits:
        """Return the listings that match *query*, not grouped by product.

        Raises:
            NodeError: The node that searches for this one is too old to apply the filters.
            CorruptIndexError: The index files are unreadable.
        """
        filters = None if query.is_text_only else blur_location(query)
        search = forwarded_searches.ListingSearch(query.text, min(limit, MAX_PAGE_SIZE), offset, filters)
        if (remote := self._forward(tx, search)) is not None:
            if filters and not remote.is_filtered:
                reason = "The node that searches for this site cannot filter listings yet. Use /api/v1/products."
                raise NodeError("{reason}", reason=reason, status=503, code="not_replicated")
            return replace(remote, hits=remote.hits[:limit])
        if filters is None:
            return self._indexer.search(query.text, limit, offset, self._build_exclusions(tx))
        hits = self._indexer.index.search(query, limit, offset, self._build_ranking_context(tx, query))
        return replace(hits, is_filtered=True)

    def answer(self, tx: Transaction, search: forwarded_searches.AnySearch) -> object:
        """Run a search for another node, and return its answer."""
        match search:
            case forwarded_searches.ProductSearch():
                return self.search(tx, search.query, merge_equivalent=search.merge_equivalent)
            case forwarded_searches.OfferSearch():
                return self.find_offers(tx, search.product_id, search.query)
            case forwarded_searches.ListingSearch():
                return self.search_listings(tx, search.query or SearchQuery(search.text), search.limit, search.offset)
            case forwarded_searches.SuggestionSearch():
                return self.suggest(tx, search.text, search.limit)
            case forwarded_searches.VariantSearch():
                return self._indexer.index.list_family(search.family_id, MAX_VARIANTS)
            case forwarded_searches.CodeSearch():
                return self.find_by_codes(tx, search.codes)
            case forwarded_searches.CategoryCount():
                return self.count_by_category(tx, get_category_tree(self._context))
            case _:
                assert_never(search)

    def _search_index(self, tx: Transaction, query: SearchQuery) -> SearchResults:
        """Search the local index, or reuse a result of which no input has changed, as after most sales."""
        index = self._indexer.index
        context = self._build_ranking_context(tx, query)
        recent = {}
        if query.near is None and query.excluded_seller is None:  # A buyer's location must not be kept.
            # The seed stands for the latest block, and so for weights and categories.
            exclusions = context.hidden, context.hidden_listings
            inputs = index, index.snapshot_id, self._indexer.stock.revision, context.seed, context.sellers, exclusions
            cached = self._recent
            if cached[0] != inputs or len(cached[1]) >= _MAX_RECENT_SEARCHES:
                cached = self._recent = inputs, {}
            recent = cached[1]
        if (results := recent.get(query)) is None:
            results = index.search_products(query, context)
            if results.facets:
                results = _drop_unknown_categories(results, get_category_tree(self._context))
            recent[query] = results
        return results

    def _forward(self, tx: Transaction, search: ForwardedSearch[T]) -> T | None:
        """Return another node's answer, or None if the local index must be used."""
        if not _is_partial(tx):
            return None
        return forwarded_searches.forward_search(search, self.load_visibility(tx).targets)

    def _check_offers(
        self, tx: Transaction, offers: Sequence[OfferHit], query: SearchQuery
    ) -> dict[OfferHit, OfferHit]:
        """Map those of another node's offers that exist and are shown to copies with the buyer's exact distance."""
        catalog = CatalogReader(tx, self._context)
        checked = {}
        catalog.prefetch_listings((offer.member_id, offer.sku) for offer in offers)
        for offer in offers:
            if catalog.get_listing(offer.member_id, offer.sku) is not None:
                location = self._indexer.locations.get(offer.member_id)
                distance_m = (
                    None if query.near is None or location is None else compute_distance_m(query.near, location)
                )
                checked[offer] = structs.replace(offer, distance_m=distance_m)
        return checked

    def _sort_by_price(
        self, tx: Transaction, product_id: int, query: SearchQuery, offers: Sequence[OfferHit]
    ) -> list[OfferHit]:
        """Return the offers with a product ID, cheapest first."""
        # This search alone would lose the offers without a price or in another currency.
        priced = self.find_offers(tx, product_id, structs.replace(query, sort=SearchSort.PRICE))
        ranks = {(offer.member_id, offer.sku): rank for rank, offer in enumerate(priced)}
        return sorted(offers, key=lambda offer: ranks.get((offer.member_id, offer.sku), len(ranks)))

    def _find_candidates(
        self, tx: Transaction, listing: ListingRecord, product_id: int, *, with_similar: bool
    ) -> dict[int, tuple[ProductHit, ListingRecord]]:
        """Find other products that may equal or resemble a listing, and return one offer of each by product ID."""
        hits = self._indexer.index.find_namesakes(listing, _MAX_CANDIDATES, self._build_exclusions(tx))
        texts = product_matching.list_model_numbers(listing)
        if with_similar or _is_partial(tx):  # Other nodes cannot be asked for namesakes.
            texts.append(" ".join(re.findall(r"\w+", listing["title"])))
        for text in filter(None, texts):
            query = SearchQuery(text, facets=False, limit=_MAX_CANDIDATES, is_lookup=True)
            hits += self.search(tx, query, merge_equivalent=False).products
        candidates = {}
        for hit in hits:
            is_new = hit.product_id != product_id and hit.product_id not in candidates
            if is_new and (other := _get_identity(tx, hit.offer)) is not None:
                candidates[hit.product_id] = ProductHit(hit.offer, hit.product_id, None, 1, None), other
        return candidates

    def load_visibility(self, tx: Transaction) -> CatalogVisibility:
        """Return what this site shows, to which all results are limited."""
        return load_visibility(tx, self._context)

    def _build_ranking_context(self, tx: Transaction, query: SearchQuery) -> RankingContext:
        state = None if self._context.coop is None else self._context.coop.state
        locations = self._indexer.locations
        now_ms = self._context.env.now_ms()
        ranking_context = self._seller_signals.build_ranking_context(tx, state, locations, query.near, now_ms)
        exclusions = self._build_exclusions(tx)
        excluded = () if query.excluded_seller is None else (query.excluded_seller.hex(),)
        return structs.replace(
            ranking_context,
            hidden=exclusions.hidden.union(excluded),
            hidden_listings=exclusions.hidden_listings,
            own_seller=self._context.member_id.hex(),
            stock=exclusions.stock,
            get_listing=partial(_get_listing, tx),
        )

    def _build_exclusions(self, tx: Transaction) -> RankingContext:
        visibility = self.load_visibility(tx)
        if self._also_hidden:
            state = self._context.require_state()
            visibility = CatalogVisibility(
                state, visibility.targets | self._also_hidden, sole_seller=visibility.sole_seller
            )
        return RankingContext(
            hidden=visibility.hidden_sellers, hidden_listings=visibility.hidden_listings, stock=self._indexer.stock
        )


def get_seniority(context: NodeContext, member_id: bytes) -> int:
    """Return when a member was admitted, in milliseconds. Unknown members come last."""
    entry = None if context.coop is None else context.coop.state.members.get(member_id)
    return sys.maxsize if entry is None else entry.since_ms


def _drop_unknown_categories(results: SearchResults, tree: CategoryTree) -> SearchResults:
    """Remove facet values for categories that the members have removed, or that a seller has made up."""
    return _filter_facet(results, "category", lambda value: tree.get(tuple(value.split("/"))) is not None)


def _filter_facet(results: SearchResults, name: str, is_known: Callable[[str], bool]) -> SearchResults:
    """Remove the unknown values of one facet, such as sellers in another node's answer who are not members."""
    if all(is_known(entry.value) for facet in results.facets if facet.name == name for entry in facet.counts):
        return results
    facets = (
        structs.replace(facet, counts=tuple(entry for entry in facet.counts if is_known(entry.value)))
        if facet.name == name
        else facet
        for facet in results.facets
    )
    return replace(results, facets=tuple(facets))


def _is_partial(tx: Transaction) -> bool:
    """Return whether some listings are known only to other nodes, which this request may ask."""
    return remote_catalogs.get_lookups() is not None and tx.catalogs.has_remote_listings()


def _select_page(groups: Sequence[Sequence[OfferHit]], limit: int, offset: int) -> list[OfferHit]:
    """Return one page of the offers of several product IDs. IDs and sellers take turns, so that none can fill it."""
    offers = [offer for group in groups for offer in group]
    if len(offers) > limit:
        seller_counts = Counter[bytes]()
        turns = {}
        for group in groups:
            for position, offer in enumerate(group):
                turns[offer] = seller_counts[offer.member_id], position
                seller_counts[offer.member_id] += 1
        offers.sort(key=lambda offer: turns[offer])
    return offers[offset:][:limit]


def _load_identities(tx: Transaction, offers: Iterable[OfferHit]) -> dict[OfferHit, ListingRecord]:
    return {offer: listing for offer in offers if (listing := _get_identity(tx, offer)) is not None}


def _get_identity(tx: Transaction, offer: OfferHit) -> ListingRecord | None:
    """Return the fields of an offer that identify its product, or None if it was deleted."""
    if (remote := remote_catalogs.read_listing(tx, offer.member_id, offer.sku)) is not None:
        value = remote.listing.value
    else:
        value = tx.catalogs.get(StreamId(offer.member_id, STREAM_PUBLIC), LISTING, offer.sku.encode())
    return None if value is None else product_identity.decode_identity(value)


def _get_listing(tx: Transaction, member_id: bytes, sku: str) -> ListingRecord | None:
    key = sku.encode()
    value = tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), LISTING, key)
    try:
        return None if value is None else records.decode_listing(key, value)
    except ProtocolError:
        return None
