"""Matching of shopping list lines against the local catalog, so that no other node learns what is on a list.

Search finds candidates by product code or words. They are then re-ranked (`match_scoring`), the number of packs to buy
is computed, and the buyer's product preferences are applied.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from coopnode.catalog.models import OfferHit, ProductHit, SearchQuery, SearchResults, SearchSort
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.search_service import SearchService
from coopnode.common.schemas import Json
from coopnode.shopping import pack_counts, recipe_portions
from coopnode.shopping.match_models import LineMatch, LinePreference, MatchedProduct, MatchReason, SellerOffer
from coopnode.shopping.match_scoring import MatchCandidate, MatchScore, score_hits
from coopnode.shopping.pack_counts import PackSizeSource, RequiredAmount
from coopnode.shopping.parser.models import ShoppingListLine
from coopnode.storage import Transaction

MAX_CANDIDATES = 20
"""Products retrieved per line."""
MAX_SYNONYM_CANDIDATES = 10
"""Additional products retrieved through synonyms."""
MAX_PRODUCTS = 8
"""Products shown to the buyer per line."""
MAX_CHEAPEST_OFFERS, MAX_NEAREST_OFFERS = 16, 8
"""Offers considered per product if there are many."""
MIN_RELATIVE_SCORE = 0.75
"""A product scoring below this fraction of the best counts as a different product."""
_SUBSTITUTE_REASONS = frozenset(
    {MatchReason.ATTRIBUTE_UNSTATED, MatchReason.MISSING_WORDS, MatchReason.UNCERTAIN, MatchReason.OTHER_MEASURE}
)
"""Match reasons that demote a product to a substitute, which the planner does not buy on its own."""
_MAX_SURPLUS_RATIO = 3
"""A product's pack is too large if it forces buying this many times as much as the best-fitting product does."""
_QUERY_SYNTAX = str.maketrans({'"': " ", ":": " "})
"""Replaces search operators with spaces, since they have no special meaning in a shopping list."""


@dataclass(frozen=True, slots=True)
class _ScoredProduct:
    """A search result with its match score."""

    product: ProductHit
    listing: Json
    match_score: MatchScore


class ShoppingListMatcher:
    """Matches shopping list lines against the catalog. Thread-safe; each caller passes its own transaction."""

    def __init__(self, search_service: SearchService) -> None:
        self._search_service = search_service

    def match_line(
        self,
        tx: Transaction,
        catalog: CatalogReader,
        line: ShoppingListLine,
        preference: LinePreference | None = None,
        filters: SearchQuery | None = None,
    ) -> LineMatch:
        """Return the products that match a shopping list line. *filters* may restrict the location and sellers."""
        preference, filters = preference or LinePreference(), filters or SearchQuery()
        product_line = recipe_portions.to_product_line(line)
        required = pack_counts.get_required_amount(product_line)
        scored = self._search(tx, catalog, product_line, filters)
        preliminary = [
            candidate for result in scored if (candidate := _build_product(catalog, required, result)) is not None
        ]
        products = [
            self._add_all_offers(tx, catalog, required, candidate, filters)
            for candidate in _rank_products(line, required, preliminary, scored)
        ]
        numbers = {product.number for product in products}
        for number in preference.only - numbers:  # Chosen under other words, or ranked too low to be retrieved.
            products.extend(self._load_chosen_product(tx, catalog, required, number, filters))
        products, is_stale = _apply_preference(sorted(products, key=_is_substitute), preference)
        return LineMatch(line, required, tuple(products[:MAX_PRODUCTS]), preference, is_stale)

    # Helpers

    def _search(
        self, tx: Transaction, catalog: CatalogReader, line: ShoppingListLine, filters: SearchQuery
    ) -> list[_ScoredProduct]:
        """Return scored search results, best first: by product code, or else by words."""
        for text in filter(None, (line.code, line.words.translate(_QUERY_SYNTAX).strip())):
            # The trailing space disables prefix matching of the last word.
            query = replace(filters, text=f"{text} ", facets=False)
            products = retrieve_candidates(partial(self._search_service.search, tx), query)
            with_listings = [
                (result, catalog.get_listing(result.offer.member_id, result.offer.sku)) for result in products
            ]
            listed = [(product, listing) for product, listing in with_listings if listing is not None]
            scores = score_hits(text, [MatchCandidate(listing, product.offer.score) for product, listing in listed])
            if scores and (text != line.code or scores[0].by_code):
                return [_ScoredProduct(*listed[score.hit_index], score) for score in scores]
        return []

    def _add_all_offers(
        self,
        tx: Transaction,
        catalog: CatalogReader,
        required: RequiredAmount,
        product: MatchedProduct,
        filters: SearchQuery,
    ) -> MatchedProduct:
        """Return a product with all its offers, marked as sold out if none is available."""
        if product.seller_count > 1:
            measured = required if MatchReason.OTHER_MEASURE not in product.reasons else RequiredAmount(1)
            offers = _build_offers(catalog, measured, self._find_offers(tx, product.number, filters))
            product = replace(product, offers=offers or product.offers)
        if any(offer.is_available for offer in product.offers):
            return product
        return replace(product, reasons=(*product.reasons, MatchReason.SOLD_OUT), is_acceptable=False)

    def _load_chosen_product(
        self, tx: Transaction, catalog: CatalogReader, required: RequiredAmount, number: int, filters: SearchQuery
    ) -> Iterable[MatchedProduct]:
        search_offers = self._find_offers(tx, number, filters)
        offers = _build_offers(catalog, required, search_offers) or _build_offers(
            catalog, RequiredAmount(1), search_offers
        )
        if offers:
            reasons = () if any(offer.is_available for offer in offers) else (MatchReason.SOLD_OUT,)
            yield MatchedProduct(number, offers, len(search_offers), 100, reasons)

    def _find_offers(self, tx: Transaction, number: int, filters: SearchQuery) -> Sequence[OfferHit]:
        """Return a product's offers, limited to the cheapest and nearest if there are many."""
        by_price = self._search_service.find_offers(
            tx, number, replace(filters, sort=SearchSort.PRICE), merge_equivalent=False
        )
        offers = by_price or self._search_service.find_offers(
            tx, number, filters, merge_equivalent=False
        )  # All prices are on request.
        if len(offers) <= MAX_CHEAPEST_OFFERS + MAX_NEAREST_OFFERS:
            return offers
        near = sorted(offers[MAX_CHEAPEST_OFFERS:], key=lambda offer: offer.distance_m or 0)
        return (*offers[:MAX_CHEAPEST_OFFERS], *near[:MAX_NEAREST_OFFERS])


def retrieve_candidates(find: Callable[[SearchQuery], SearchResults], query: SearchQuery) -> list[ProductHit]:
    """Return the products matching a shopping list line's words, followed by those matching synonyms."""
    result = find(replace(query, limit=MAX_CANDIDATES))
    if result.is_partial_match:
        return list(result.products)  # The relaxed search already tried synonyms.
    numbers = {product.product_id for product in result.products}
    others = find(replace(query, limit=MAX_SYNONYM_CANDIDATES, synonyms_only=True)).products
    return [*result.products, *(product for product in others if product.product_id not in numbers)]


def _build_product(catalog: CatalogReader, required: RequiredAmount, scored: _ScoredProduct) -> MatchedProduct | None:
    """Build a `MatchedProduct` from a search hit, with only the hit's own offer rather than all sellers' offers."""
    search_offers, reasons = (scored.product.offer,), _get_reasons(scored.match_score)
    offers = _build_offers(catalog, required, search_offers)
    if not offers:
        # Sold by another measure, but one pack may still be useful.
        offers = _build_offers(catalog, RequiredAmount(1), search_offers)
        reasons = (*reasons, MatchReason.OTHER_MEASURE)
    if not offers:
        return None
    if offers[0].pack.size_source is PackSizeSource.UNKNOWN:
        reasons = (*reasons, MatchReason.SIZE_UNKNOWN)
    score = scored.match_score
    return MatchedProduct(
        scored.product.product_id,
        offers,
        scored.product.offer_count,
        score.confidence,
        reasons,
        score.missing_words,
        score.synonyms,
    )


def _is_substitute(product: MatchedProduct) -> bool:
    return not product.is_acceptable


def _build_offers(
    catalog: CatalogReader, required: RequiredAmount, search_offers: Iterable[OfferHit]
) -> tuple[SellerOffer, ...]:
    """Return each seller's offer for a product, available ones first and then by cost."""
    offers = []
    for search_offer in search_offers:
        listing = catalog.get_listing(search_offer.member_id, search_offer.sku)
        if listing is not None and (offer := _build_offer(listing, required, search_offer.distance_m)) is not None:
            offers.append(offer)
    return tuple(sorted(offers, key=_offer_sort_key))


def _build_offer(listing: Json, required: RequiredAmount, distance_m: int | None) -> SellerOffer | None:
    pack = pack_counts.build_pack_option(listing, required)
    if pack is None:
        return None
    quantity, stock_quantity, is_available = pack.get_quantity_needed(required), None, True
    for stock in listing["stock"]:
        if stock["quantity_milli"] is not None:
            stock_quantity = pack.get_packs_in_stock(stock["quantity_milli"])
        is_available = stock["available"] if stock_quantity is None else stock_quantity >= pack.min_quantity
    return SellerOffer(listing, pack, quantity, pack.get_cost_minor(quantity), stock_quantity, is_available, distance_m)


def _offer_sort_key(offer: SellerOffer) -> tuple[bool, bool, int, int, str, str]:
    has_enough = offer.is_available and (offer.stock_quantity is None or offer.stock_quantity >= offer.quantity)
    return (
        not has_enough,
        offer.cost_minor is None,
        offer.cost_minor or 0,
        offer.distance_m or 0,
        *_get_listing_id(offer),
    )


def _get_listing_id(offer: SellerOffer) -> tuple[str, str]:
    return offer.listing["member"], offer.listing["sku"]


def _get_reasons(score: MatchScore) -> tuple[MatchReason, ...]:
    if score.by_code:
        return (MatchReason.CODE,)
    if score.missing_words:
        return (
            MatchReason.ATTRIBUTE_UNSTATED
            if score.is_attribute_unstated and not score.is_other_concept
            else MatchReason.MISSING_WORDS,
        )
    if not score.is_confident:
        return (MatchReason.UNCERTAIN,)
    return (MatchReason.SYNONYM if score.synonyms else MatchReason.GOOD_MATCH,)


def _rank_products(
    line: ShoppingListLine,
    required: RequiredAmount,
    products: Sequence[MatchedProduct],
    scored: Sequence[_ScoredProduct],
) -> list[MatchedProduct]:
    """Sort products for display and mark those that the planner may buy."""
    by_number = {candidate.product.product_id: candidate for candidate in scored}
    disqualifiers = _SUBSTITUTE_REASONS
    if not any(_is_qualified(candidate, disqualifiers) for candidate in products):
        disqualifiers -= {MatchReason.ATTRIBUTE_UNSTATED}  # Carrots that may not be organic are better than none.
    best = next(
        (
            by_number[candidate.number]
            for candidate in products
            if candidate.number in by_number and _is_qualified(candidate, disqualifiers)
        ),
        None,
    )
    close: list[MatchedProduct] = []
    others: list[MatchedProduct] = []
    for product in products:
        candidate = by_number.get(product.number)
        is_close = best is None or candidate is None or _is_equivalent(candidate, best)
        (close if _is_qualified(product, disqualifiers) and is_close else others).append(product)
    min_surplus = min((_get_surplus_ratio(required, product) for product in close), default=1.0)
    acceptable, oversized = [], []
    for product in close:
        if _get_surplus_ratio(required, product) > _MAX_SURPLUS_RATIO * max(min_surplus, 1):
            oversized.append(replace(product, reasons=(*product.reasons, MatchReason.PACK_TOO_LARGE)))
        else:
            acceptable.append(replace(product, is_acceptable=True))
    if line.pack_size is not None and (
        exact := [
            candidate
            for candidate in acceptable
            if pack_counts.has_pack_size(candidate.best_offer.listing, line.pack_size)
        ]
    ):
        acceptable = exact + [candidate for candidate in acceptable if candidate not in exact]
    return (acceptable + oversized + others)[:MAX_PRODUCTS]


def _is_qualified(product: MatchedProduct, disqualifiers: frozenset[MatchReason]) -> bool:
    return disqualifiers.isdisjoint(product.reasons)


def _is_equivalent(candidate: _ScoredProduct, best: _ScoredProduct) -> bool:
    """Return whether a product fits about as well as the best match: same category and similar score."""
    if best.match_score.by_code:
        return candidate.match_score.by_code
    if (
        candidate.match_score.is_same_concept
        and best.match_score.is_same_concept
        and (candidate.match_score.synonyms or best.match_score.synonyms)
    ):
        return True  # Sellers use different categories.
    same_category = candidate.listing.get("category") == best.listing.get("category")
    return same_category and candidate.match_score.score >= MIN_RELATIVE_SCORE * best.match_score.score


def _get_surplus_ratio(required: RequiredAmount, product: MatchedProduct) -> float:
    """Return the amount bought divided by the amount required, for the product's offer with the least surplus."""
    return min(offer.quantity * offer.pack.size / required.amount for offer in product.offers)


def _apply_preference(
    products: Sequence[MatchedProduct], preference: LinePreference
) -> tuple[list[MatchedProduct], bool]:
    """Mark the products that the buyer chose or excluded for a shopping list line.

    Return the updated products, and a flag that is True if the buyer chose products but none of them is available.
    """
    updated = [
        replace(product, is_acceptable=False, reasons=(*product.reasons, MatchReason.EXCLUDED))
        if product.number in preference.exclude
        else product
        for product in products
    ]
    if not preference.only:
        return updated, False
    chosen = [
        product
        for product in updated
        if product.number in preference.only and MatchReason.SOLD_OUT not in product.reasons
    ]
    if not chosen:
        return updated, True
    preferred = [
        replace(product, is_acceptable=True, reasons=(MatchReason.CHOSEN, *product.reasons)) for product in chosen
    ]
    return preferred + [replace(product, is_acceptable=False) for product in updated if product not in chosen], False
