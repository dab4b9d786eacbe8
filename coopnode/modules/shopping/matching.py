"""Matching of shopping list lines against the local catalog, so that no other node learns what is on a list.

Search retrieves candidates by product code or words. Every offer is then checked against the line itself
(`match_scoring`), the number of packs to buy is computed, and one product is proposed (`proposal`).
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial

from msgspec import Struct, structs

from coopnode.modules.shopping import allergies, food_measures, pack_counts, recipe_lines
from coopnode.modules.shopping.listing_comparison import MIN_COMPOUND_CHARS
from coopnode.modules.shopping.match_models import (
    SKIP_LINE,
    LineMatch,
    LinePreference,
    MatchedProduct,
    MatchReason,
    SellerOffer,
)
from coopnode.modules.shopping.match_scoring import MatchScore, score_listing
from coopnode.modules.shopping.pack_counts import PackSizeSource, RequiredAmount
from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.modules.shopping.product_kinds import get_expected_aisles
from coopnode.modules.shopping.product_text import analyze_text
from coopnode.modules.shopping.proposal import ScoredProduct, propose_product, rank_products
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.models import OfferHit, ProductHit, SearchQuery, SearchSort
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search.seller_context import list_title_languages
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.seller_share import share_first_page
from coopnode.node.storage import Transaction

MAX_CANDIDATES = 17
"""Products retrieved by the first search for a line."""
MAX_FURTHER_CANDIDATES = 8
"""Products retrieved by each further search."""
MAX_SEARCHED_READINGS = 3
MAX_RECHECKED_PRODUCTS = 3
"""Products whose other offers are examined if no search result matches a line in full."""
MAX_PRODUCTS = 8
"""Products shown to the buyer per line."""

# Offers considered per product if there are many.
MAX_CHEAPEST_OFFERS = 16
MAX_NEAREST_OFFERS = 8

_SIZE_REASONS = {
    PackSizeSource.UNKNOWN: MatchReason.SIZE_UNKNOWN,
    PackSizeSource.ESTIMATED: MatchReason.SIZE_ESTIMATED,
    PackSizeSource.UNMEASURED: MatchReason.AMOUNT_UNSTATED,
    PackSizeSource.OTHER_PACKAGE: MatchReason.OTHER_PACKAGE,
}
_TRAILING_COUNT = re.compile(r"(\D+) ([1-9]|1[0-2])")
"""A higher number is more likely a type, as in "Mehl 405"."""
_COUNT_OR_MODEL = re.compile(r"(?<!\S)[xX]\d+\b")
_QUERY_SYNTAX = str.maketrans({":": " ", ",": " "})


class ScoredCandidate(Struct, frozen=True):
    """A search result with its match score."""

    product: ProductHit
    listing: ListingView
    score: MatchScore


class ShoppingListMatcher:
    """Matches shopping list lines against the catalog. Thread-safe; each caller passes its own transaction."""

    def __init__(
        self, search_service: SearchService, is_closed: Callable[[bytes], bool] = lambda _seller: False
    ) -> None:
        """*is_closed* takes a seller's ID. The offers of a closed shop are left out."""
        self._is_closed = is_closed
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
        preference = preference or LinePreference()
        filters = filters or SearchQuery()
        product_line = recipe_lines.to_product_line(line)
        readings = recipe_lines.list_readings(product_line)
        required = food_measures.add_conversions(
            pack_counts.get_required_amount(product_line), replace(product_line, words=(readings or [""])[0])
        )
        candidates = self.find_candidates(tx, catalog, [line.code], filters) if line.code else []
        if not (candidates := [candidate for candidate in candidates if candidate.score.by_code]):
            candidates = self.find_candidates(tx, catalog, readings, filters)
        if other_line := _read_count_as_model(line, candidates) or _read_number_as_count(line, candidates):
            match = self.match_line(tx, catalog, other_line, preference, filters)
            # Preferences are stored under the words as parsed.
            return replace(match, line=replace(other_line, words=line.words))
        avoided = allergies.find_avoided_allergens(line.raw)
        scored = [
            ScoredProduct(product, candidate.score)
            for candidate in candidates
            if not allergies.declares_any(candidate.listing, avoided)
            and (product := _build_product(required, candidate)) is not None
        ]
        products = [
            self._add_other_offers(tx, catalog, required, readings, product, filters)
            for product in _shorten(rank_products(product_line, required, scored))
        ]
        chosen = preference.only - SKIP_LINE.only
        numbers = {product.number for product in products}
        for number in chosen - numbers:  # Chosen under other words, or ranked too low to be retrieved.
            products.extend(self._load_chosen_product(tx, catalog, required, number, filters))
        # Another seller's offer, or an earlier choice, may declare what the search result does not.
        products = propose_product(_drop_allergens(products, avoided), preference)
        is_stale = bool(chosen) and not any(MatchReason.CHOSEN in product.reasons for product in products)
        return LineMatch(line, required, tuple(products[:MAX_PRODUCTS]), preference, is_stale)

    def find_candidates(
        self, tx: Transaction, catalog: CatalogReader, readings: Sequence[str], filters: SearchQuery
    ) -> list[ScoredCandidate]:
        """Search for the readings of a line until one is matched in full, and return the results, best first."""
        hits: dict[int, ScoredCandidate] = {}
        for query in _iter_queries(readings, filters):
            for product in self._search_open_shops(
                tx, structs.replace(query, limit=MAX_FURTHER_CANDIDATES) if hits else query
            ):
                if product.product_id not in hits and (hit := _score_offer(catalog, readings, product, product.offer)):
                    hits[product.product_id] = hit
            if any(_ends_search(hit.score, readings[0]) for hit in hits.values()):
                return _rank_hits(list(hits.values()))
        # The offer that represents a product in search need not be the one that fits the line.
        for product in [hit.product for hit in _rank_hits(list(hits.values()))[:MAX_RECHECKED_PRODUCTS]]:
            for offer in self._find_offers(tx, product.product_id, filters) if product.offer_count > 1 else ():
                hit = _score_offer(catalog, readings, product, offer)
                if hit and hit.score.log_odds > hits[product.product_id].score.log_odds:
                    hits[product.product_id] = hit
        return _rank_hits(list(hits.values()))

    def _search_open_shops(self, tx: Transaction, query: SearchQuery) -> Iterator[ProductHit]:
        for product in self._search(tx, query):
            if not self._is_closed(product.offer.member_id):
                yield product
            elif offers := self._find_open_offers(tx, product.product_id, structs.replace(query, text="")):
                yield structs.replace(product, offer=offers[0])

    def _find_open_offers(self, tx: Transaction, number: int, filters: SearchQuery) -> tuple[OfferHit, ...]:
        offers = self._search_service.find_offers(tx, number, filters)
        return tuple(offer for offer in offers if not self._is_closed(offer.member_id))

    def _search(self, tx: Transaction, query: SearchQuery) -> Sequence[ProductHit]:
        result = self._search_service.search(tx, query)
        if result.is_partial_match or result.total <= len(result.products):
            return result.products
        query = structs.replace(query, synonyms_only=True, limit=MAX_FURTHER_CANDIDATES)
        return (*result.products, *self._search_service.search(tx, query).products)

    def _add_other_offers(
        self,
        tx: Transaction,
        catalog: CatalogReader,
        required: RequiredAmount,
        readings: Sequence[str],
        product: MatchedProduct,
        filters: SearchQuery,
    ) -> MatchedProduct:
        """Return a product with all offers that fit the line."""
        if product.seller_count > 1:
            measured = required if MatchReason.OTHER_MEASURE not in product.reasons else RequiredAmount(1)
            offers = _build_offers(catalog, measured, self._find_offers(tx, product.number, filters))
            fitting = _filter_offers(readings, product, offers)
            seller_count = product.seller_count - (len(offers) - len(fitting))
            product = replace(product, offers=fitting or product.offers, seller_count=max(seller_count, 1))
            return _check_stock(product)
        return product

    def _load_chosen_product(
        self, tx: Transaction, catalog: CatalogReader, required: RequiredAmount, number: int, filters: SearchQuery
    ) -> Iterable[MatchedProduct]:
        search_offers = self._find_offers(tx, number, filters)
        if offers := _build_offers(catalog, required, search_offers):
            yield _check_stock(MatchedProduct(number, offers, len(search_offers), 100, _list_size_reasons(offers[0])))
        elif offers := _build_offers(catalog, RequiredAmount(1), search_offers):
            yield _check_stock(MatchedProduct(number, offers, len(search_offers), 100, (MatchReason.OTHER_MEASURE,)))

    def _find_offers(self, tx: Transaction, number: int, filters: SearchQuery) -> Sequence[OfferHit]:
        """Return a product's offers, limited to the cheapest and nearest if there are many."""
        find = partial(self._find_open_offers, tx, number)
        offers = find(structs.replace(filters, sort=SearchSort.PRICE)) or find(filters)  # Prices may be on request.
        if len(offers) <= MAX_CHEAPEST_OFFERS + MAX_NEAREST_OFFERS:
            return offers
        offers = tuple(share_first_page(offers, MAX_CHEAPEST_OFFERS, lambda offer: offer.member_id))
        near = sorted(offers[MAX_CHEAPEST_OFFERS:], key=lambda offer: offer.distance_m or 0)
        return (*offers[:MAX_CHEAPEST_OFFERS], *near[:MAX_NEAREST_OFFERS])


def _drop_allergens(products: Sequence[MatchedProduct], avoided: frozenset[str]) -> list[MatchedProduct]:
    """Return the products for which no offer declares an avoided allergen."""
    return [
        product
        for product in products
        if not any(allergies.declares_any(offer.listing, avoided) for offer in product.offers)
    ]


def _ends_search(score: MatchScore, text: str) -> bool:
    """Return whether looser searches are pointless. A synonym can drop a word: "bar soap" for "hand soap"."""
    return score.is_certain and not score.is_misplaced and not (" " in text and score.comparison.doubts["near_synonym"])


def _shorten(products: Sequence[MatchedProduct]) -> list[MatchedProduct]:
    """Return the products to show for a line. A seller with many makes room for others' that fit the line too."""
    fitting = [item for item in products[MAX_PRODUCTS:] if item.fits and MatchReason.UNCERTAIN not in item.reasons]
    ranked = [*products[:MAX_PRODUCTS], *fitting]
    return share_first_page(ranked, MAX_PRODUCTS, lambda product: product.best_offer.listing["member"])[:MAX_PRODUCTS]


def _load_listing(catalog: CatalogReader, offer: OfferHit) -> ListingView | None:
    """Return an offer's listing, in its seller's language if it names none, since titles are read by their grammar."""
    listing = catalog.get_listing(offer.member_id, offer.sku)
    if listing is None or "language" in listing:
        return listing
    languages = list_title_languages(catalog.get_profile(offer.member_id))
    return {**listing, "language": languages[0]} if len(languages) == 1 else listing


def _score_offer(
    catalog: CatalogReader, readings: Sequence[str], product: ProductHit, offer: OfferHit
) -> ScoredCandidate | None:
    if (listing := _load_listing(catalog, offer)) is None:
        return None
    return ScoredCandidate(structs.replace(product, offer=offer), listing, score_listing(readings, listing))


def _rank_hits(hits: Sequence[ScoredCandidate]) -> list[ScoredCandidate]:
    return sorted(hits, key=lambda hit: -hit.score.log_odds)


def _read_count_as_model(line: ShoppingListLine, candidates: Sequence[ScoredCandidate]) -> ShoppingListLine | None:
    """Return the line with "x13" as a model number if the catalog shows that it is one, and otherwise None.

    "Oat milk x2" is a count and "laptop X13" a model. In upper case, any model of the series is evidence enough.
    """
    token = _COUNT_OR_MODEL.search(line.raw)
    if token is None or token[0] in line.words.split():
        return None
    titles = (candidate.listing["title"] for candidate in candidates if candidate.score.is_plausible)
    models = {model for title in titles for model in _COUNT_OR_MODEL.findall(title) if model.isupper()}
    if not (token[0].upper() in models or (models and token[0].isupper())):
        return None
    rest = parse_line(line.raw[: token.start()] + line.raw[token.end() :])
    if rest is None:
        return None
    return replace(line, words=f"{rest.words} {token[0]}", quantity=rest.quantity, pack_size=rest.pack_size)


def _read_number_as_count(line: ShoppingListLine, candidates: Sequence[ScoredCandidate]) -> ShoppingListLine | None:
    """Return "milk 2" as "2 milk" if no product has the number, and otherwise None.

    This applies only to food, since "iPhone 12" does not ask for twelve of another model.
    """
    match = _TRAILING_COUNT.fullmatch(line.words)
    if match is None or line.quantity or any(candidate.score.fits for candidate in candidates):
        return None
    name = analyze_text(match[1])
    if name.head is None or not name.words[name.head].is_food:
        return None
    return replace(line, words=match[1], quantity=LineQuantity(int(match[2]) * 1_000, "C62"))


def _iter_queries(readings: Sequence[str], filters: SearchQuery) -> Iterator[SearchQuery]:
    """Yield ever looser searches: the readings of a line, its head noun, its aisle, and the halves of a compound."""
    query = structs.replace(filters, facets=False, group_variants=False, limit=MAX_CANDIDATES, is_lookup=True)
    texts = [reading.translate(_QUERY_SYNTAX) for reading in readings[:MAX_SEARCHED_READINGS]]
    line = analyze_text(readings[0] if readings else "")
    heads = [] if line.head is None else [" ".join(line.words[line.head].phrase.words)]
    # An unknown last word may be the true head noun: "car canopy".
    texts += [*heads, *(word.text for word in line.words[-1:] if not (word.phrase.names or word.is_identifier))]
    # A trailing space disables prefix matching of the last word.
    yield from (structs.replace(query, text=f"{text} ") for text in dict.fromkeys(map(str.lower, texts)))
    if len(line.words) == 2:  # A title may start a compound with the first word: "handwash".
        yield structs.replace(query, text=line.words[0].text)
    for head in heads:
        if line.words[line.head or 0].is_food:  # Mango yogurts and teas may have crowded out the mango.
            for aisle in sorted(get_expected_aisles(readings[0]))[:2]:
                yield structs.replace(query, text=f"{head} ", category=("food", aisle))
        if len(head) >= MIN_COMPOUND_CHARS and head.isalpha():
            middle = len(head) // 2
            yield from (structs.replace(query, text=part) for part in (head[: middle - 1], head[middle:]))


def _filter_offers(
    readings: Sequence[str], product: MatchedProduct, offers: Sequence[SellerOffer]
) -> tuple[SellerOffer, ...]:
    """Return the offers that fit the line as well as the one by which the product was found.

    Grouping is not trusted here, because a plan must not buy a cheaper offer of something else. An offer with the same
    barcode may word its title differently, as long as it does not conflict with the line.
    """
    matched = product.best_offer.listing
    if not readings or MatchReason.CODE in product.reasons:
        return tuple(offers)
    reference = score_listing(readings, matched)
    fitting = []
    for offer in offers:
        score = score_listing(readings, offer.listing)
        has_same_gtin = bool(matched.get("gtin")) and offer.listing.get("gtin") == matched["gtin"]
        if score.is_certain or score.log_odds >= reference.log_odds or (has_same_gtin and score.is_plausible):
            fitting.append(offer)
    return tuple(fitting)


def _build_product(required: RequiredAmount, candidate: ScoredCandidate) -> MatchedProduct | None:
    """Build a `MatchedProduct` from a search hit, with only the hit's own offer rather than all sellers' offers."""
    score = candidate.score
    distance_m = candidate.product.offer.distance_m
    reasons = [_get_reason(score)]
    offer = _build_offer(candidate.listing, required, distance_m)
    if offer is None:
        # Sold by another measure, but one pack may still be useful.
        offer = _build_offer(candidate.listing, RequiredAmount(1), distance_m)
        reasons.append(MatchReason.OTHER_MEASURE)
    else:
        reasons += _list_size_reasons(offer)
    if offer is None:
        return None
    product = MatchedProduct(
        candidate.product.product_id,
        (offer,),
        candidate.product.offer_count,
        score.confidence,
        tuple(reasons),
        () if score.by_code else score.comparison.missing_words,
        () if score.by_code else score.comparison.synonyms,
        is_plausible=score.is_plausible,
        fits=score.fits,
    )
    return product if product.seller_count > 1 else _check_stock(product)


def _list_size_reasons(offer: SellerOffer) -> tuple[MatchReason, ...]:
    reason = _SIZE_REASONS.get(offer.pack.size_source)
    return () if reason is None else (reason,)


def _check_stock(product: MatchedProduct) -> MatchedProduct:
    """Add the reason if a product is sold out or short. All its offers must have been loaded."""
    offer = product.best_offer
    if not offer.is_available:
        return replace(product, reasons=(*product.reasons, MatchReason.SOLD_OUT))
    if offer.stock_quantity is not None and offer.stock_quantity < offer.quantity:
        return replace(product, reasons=(*product.reasons, MatchReason.LOW_STOCK))
    return product


def _build_offers(
    catalog: CatalogReader, required: RequiredAmount, search_offers: Iterable[OfferHit]
) -> tuple[SellerOffer, ...]:
    """Return each seller's offer for a product, available ones first and then by cost."""
    offers = []
    for search_offer in search_offers:
        listing = _load_listing(catalog, search_offer)
        if listing is not None and (offer := _build_offer(listing, required, search_offer.distance_m)) is not None:
            offers.append(offer)
    return tuple(sorted(offers, key=_offer_sort_key))


def _build_offer(listing: ListingView, required: RequiredAmount, distance_m: int | None) -> SellerOffer | None:
    pack = pack_counts.build_pack_option(listing, required)
    if pack is None:
        return None
    quantity = pack.get_quantity_needed(required)
    stock_quantity = None
    is_available = True
    for stock in listing["stock"]:
        if stock["quantity_milli"] is not None:
            stock_quantity = pack.get_packs_in_stock(stock["quantity_milli"])
        is_available = stock["available"] if stock_quantity is None else stock_quantity >= pack.min_quantity
    return SellerOffer(listing, pack, quantity, pack.get_cost_minor(quantity), stock_quantity, is_available, distance_m)


def _offer_sort_key(offer: SellerOffer) -> tuple[bool, bool, bool, int, int, str, str]:
    has_enough = offer.is_available and (offer.stock_quantity is None or offer.stock_quantity >= offer.quantity)
    listing_id = offer.listing["member"], offer.listing["sku"]
    return (
        not offer.is_available,
        not has_enough,
        offer.cost_minor is None,
        offer.outlay_minor,
        offer.distance_m or 0,
        *listing_id,
    )


def _get_reason(score: MatchScore) -> MatchReason:
    comparison = score.comparison
    if score.by_code:
        return MatchReason.CODE
    if comparison.missing_words:
        is_unstated = comparison.are_attributes_missing and not comparison.has_conflict
        return MatchReason.ATTRIBUTE_UNSTATED if is_unstated else MatchReason.MISSING_WORDS
    if not score.is_certain:
        return MatchReason.UNCERTAIN
    return MatchReason.SYNONYM if comparison.synonyms else MatchReason.GOOD_MATCH
