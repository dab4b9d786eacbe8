"""Matching of shopping list lines against the local catalog, so that no other node learns what is on a list.

Search retrieves candidates by product code or words. Every offer is then checked against the line itself
(`match_scoring`), the number of packs to buy is computed, and the buyer's product preferences are applied.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial

from msgspec import Struct, structs

from coopnode.common.units import BaseUnit
from coopnode.modules.shopping import food_measures, pack_counts, recipe_lines
from coopnode.modules.shopping.listing_comparison import MIN_COMPOUND_CHARS
from coopnode.modules.shopping.match_models import LineMatch, LinePreference, MatchedProduct, MatchReason, SellerOffer
from coopnode.modules.shopping.match_scoring import (
    EQUIVALENCE_MARGIN,
    MIN_CONFIDENCE,
    MatchScore,
    rank_listings,
    score_listing,
)
from coopnode.modules.shopping.pack_counts import PackSizeSource, RequiredAmount, get_contents, get_measure
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.modules.shopping.product_kinds import are_different_kinds, get_aisles, get_expected_aisles
from coopnode.modules.shopping.product_text import analyze_text
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.models import OfferHit, ProductHit, SearchQuery, SearchSort
from coopnode.node.catalog.queries import CatalogReader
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

_MAX_SURPLUS_RATIO = 3
"""A product's pack is too large if it forces buying this many times as much as the best-fitting product does."""

# Less than 50 g or ml is a sample or single portion if the product also comes in a pack of this many.
_MAX_PORTION_MICRO = 50_000
_MIN_PORTIONS = 20

_MAX_PRICE_RATIO = 2
"""If the best match costs more than this many times another seller's good match, the buyer is asked."""
_SIZE_REASONS = {
    PackSizeSource.UNKNOWN: MatchReason.SIZE_UNKNOWN,
    PackSizeSource.ESTIMATED: MatchReason.SIZE_ESTIMATED,
}
_LEADING_COUNT = re.compile(r"\W*\d+ ?[x×]? ")
_COUNT_OR_MODEL = re.compile(r"(?<!\S)[xX]\d+\b")
_ScoredProduct = tuple[MatchedProduct, MatchScore]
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
        if (model_line := _read_count_as_model(line, candidates)) is not None:
            match = self.match_line(tx, catalog, model_line, preference, filters)
            # Preferences are stored under the words as parsed.
            return replace(match, line=replace(model_line, words=line.words))
        scored = [
            (product, candidate.score)
            for candidate in candidates
            if (product := _build_product(required, candidate)) is not None
        ]
        products = [
            self._add_other_offers(tx, catalog, required, readings, product, filters)
            for product in _shorten(_select_products(product_line, required, scored))
        ]
        numbers = {product.number for product in products}
        for number in preference.only - numbers:  # Chosen under other words, or ranked too low to be retrieved.
            products.extend(self._load_chosen_product(tx, catalog, required, number, filters))
        products.sort(key=lambda product: not product.is_acceptable)
        products, is_stale = _apply_preference(products, preference)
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
            if any(hit.score.is_certain and not hit.score.is_misplaced for hit in hits.values()):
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
        """Return a product with all offers that fit the line, marked as sold out if none is available."""
        if product.seller_count > 1:
            measured = required if MatchReason.OTHER_MEASURE not in product.reasons else RequiredAmount(1)
            offers = _build_offers(catalog, measured, self._find_offers(tx, product.number, filters))
            fitting = _filter_offers(readings, product, offers)
            seller_count = product.seller_count - (len(offers) - len(fitting))
            product = replace(product, offers=fitting or product.offers, seller_count=max(seller_count, 1))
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
        find = partial(self._find_open_offers, tx, number)
        offers = find(structs.replace(filters, sort=SearchSort.PRICE)) or find(filters)  # Prices may be on request.
        if len(offers) <= MAX_CHEAPEST_OFFERS + MAX_NEAREST_OFFERS:
            return offers
        offers = tuple(share_first_page(offers, MAX_CHEAPEST_OFFERS, lambda offer: offer.member_id))
        near = sorted(offers[MAX_CHEAPEST_OFFERS:], key=lambda offer: offer.distance_m or 0)
        return (*offers[:MAX_CHEAPEST_OFFERS], *near[:MAX_NEAREST_OFFERS])


def _shorten(products: Sequence[MatchedProduct]) -> list[MatchedProduct]:
    """Return the products to show for a line. A seller with many makes room for others' that fit the line too."""
    fitting = [item for item in products[MAX_PRODUCTS:] if item.is_acceptable or MatchReason.GOOD_MATCH in item.reasons]
    ranked = [*products[:MAX_PRODUCTS], *fitting]
    return share_first_page(ranked, MAX_PRODUCTS, lambda product: product.best_offer.listing["member"])[:MAX_PRODUCTS]


def _score_offer(
    catalog: CatalogReader, readings: Sequence[str], product: ProductHit, offer: OfferHit
) -> ScoredCandidate | None:
    if (listing := catalog.get_listing(offer.member_id, offer.sku)) is None:
        return None
    return ScoredCandidate(structs.replace(product, offer=offer), listing, score_listing(readings, listing))


def _rank_hits(hits: Sequence[ScoredCandidate]) -> list[ScoredCandidate]:
    ranking = rank_listings([hit.listing for hit in hits], [hit.score for hit in hits])
    return [structs.replace(hits[index], score=score) for index, score in ranking]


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
    if offer is None:
        return None
    if offer.pack.size_source in _SIZE_REASONS:
        reasons.append(_SIZE_REASONS[offer.pack.size_source])
    return MatchedProduct(
        candidate.product.product_id,
        (offer,),
        candidate.product.offer_count,
        score.confidence,
        tuple(reasons),
        () if score.by_code else score.comparison.missing_words,
        () if score.by_code else score.comparison.synonyms,
        is_plausible=score.is_plausible,
    )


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


def _offer_sort_key(offer: SellerOffer) -> tuple[bool, bool, int, int, str, str]:
    has_enough = offer.is_available and (offer.stock_quantity is None or offer.stock_quantity >= offer.quantity)
    listing_id = offer.listing["member"], offer.listing["sku"]
    return (not has_enough, offer.cost_minor is None, offer.cost_minor or 0, offer.distance_m or 0, *listing_id)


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


def _select_products(
    line: ShoppingListLine, required: RequiredAmount, scored: Sequence[_ScoredProduct]
) -> list[MatchedProduct]:
    """Mark the products that the planner may buy, and put them first. *scored* is sorted best first."""
    portions = _find_portions(line, required, scored)
    regular = [item for item in scored if item[0].number not in portions]
    usable = [item for item in regular if item[1].is_certain and MatchReason.OTHER_MEASURE not in item[0].reasons]
    if len(usable) <= sum(score.is_certain for product, score in scored if product.number in portions):
        usable = []  # The small pack may be the usual one, as with saffron.
    equivalent = [item[0] for item in usable if _is_equivalent(item, usable[0])]
    if any(are_different_kinds(product.best_offer.listing, equivalent[0].best_offer.listing) for product in equivalent):
        equivalent = []
    rejections = _check_pack_sizes(line, required, equivalent)
    rival = _find_rival(line, required, [item for item in equivalent if item.number not in rejections], regular)
    numbers = set() if rival else {product.number for product in equivalent}
    # Among choices, another category is worth more than the same again.
    seen: Counter[tuple[str, ...]] = Counter()
    ranked = []
    for product, score in scored:
        seen[category := tuple(product.best_offer.listing.get("category", ()))] += 1
        rejection = [rejections[product.number]] if product.number in rejections else []
        marked = replace(
            product,
            reasons=tuple(dict.fromkeys((*product.reasons, *rejection))),
            is_acceptable=product.number in numbers and not rejection,
        )
        repetition = 0 if numbers else min(seen[category], 3) * EQUIVALENCE_MARGIN
        ranked.append(((not (marked.is_acceptable or product is rival), repetition - score.log_odds), marked))
    return [product for _, product in sorted(ranked, key=lambda item: item[0])]


def _find_portions(line: ShoppingListLine, required: RequiredAmount, scored: Sequence[_ScoredProduct]) -> set[int]:
    """Return the products that would be the cheapest for a line without a size only because they are tiny."""
    if line.pack_size or required.measure not in (None, BaseUnit.PIECE) or (scored and scored[0][1].by_code):
        return set()
    fitting = (product for product, score in scored if score.confidence >= MIN_CONFIDENCE)
    packs = {product.number: get_contents(product.best_offer.listing) for product in fitting}
    sizes = {key: pack[1] for key, pack in packs.items() if pack and pack[0] in (BaseUnit.KILOGRAM, BaseUnit.LITER)}
    return {key for key, size in sizes.items() if size < min(_MAX_PORTION_MICRO, max(sizes.values()) / _MIN_PORTIONS)}


def _find_rival(
    line: ShoppingListLine, required: RequiredAmount, best: Sequence[MatchedProduct], scored: Sequence[_ScoredProduct]
) -> MatchedProduct | None:
    """Return another seller's product that is reason to ask before buying one of *best*.

    Sellers write their own titles and codes. Neither the bare title "Honey" nor the SKU "A4 paper" may win by itself.
    """
    sellers = {product.best_offer.listing["member"] for product in best}
    cost_minor = min((item.best_offer.cost_minor or 0 for item in best if item.best_offer.is_available), default=0)
    for product, score in scored if best else ():
        offer = product.best_offer
        if offer.listing["member"] in sellers or not offer.is_available or score.comparison.doubts["missing_words"]:
            continue
        if scored[0][1].by_code and scored[0][1].comparison.missing_words and score.is_plausible:
            return product
        is_cheaper = 0 < _MAX_PRICE_RATIO * (offer.cost_minor or 0) < cost_minor
        is_good = score.confidence >= MIN_CONFIDENCE and MatchReason.OTHER_MEASURE not in product.reasons
        if is_cheaper and is_good and product.number not in _check_pack_sizes(line, required, [*best, product]):
            return product
    return None


def _is_equivalent(candidate: _ScoredProduct, best: _ScoredProduct) -> bool:
    """Return whether a product fits as well as the best match, so that the price may decide between them."""
    product, score = candidate
    best_product, best_score = best
    listing = product.best_offer.listing
    best_listing = best_product.best_offer.listing
    if score.log_odds >= best_score.log_odds - EQUIVALENCE_MARGIN:
        return True
    # Another seller may use another language, or categories that say less.
    return (
        listing["member"] != best_listing["member"]
        and not (best_score.by_code or are_different_kinds(listing, best_listing))
        and (bool(get_aisles(listing)) or get_measure(listing) is get_measure(best_listing))
        and all(
            best_score.comparison.doubts.get(name)
            for name, value in score.comparison.doubts.items()
            if value and name not in ("synonym", "named_category")
        )
    )


def _check_pack_sizes(
    line: ShoppingListLine, required: RequiredAmount, products: Sequence[MatchedProduct]
) -> dict[int, MatchReason]:
    """Return, by product number, why a product's pack is unsuitable.

    A stated pack size is binding if it is in stock. In "1 cable 2 m" or "2 dumbbells 5 kg" it always is, because the
    size describes the thing that is counted, and two smaller ones do not replace it.
    """
    is_length = required.measure is BaseUnit.METER
    size = line.pack_size or (line.quantity if is_length else None)
    available = [product for product in products if product.best_offer.is_available] or products
    exact = {item.number for item in products if size and pack_counts.has_pack_size(item.best_offer.listing, size)}
    if any(product.number in exact for product in available):
        return {product.number: MatchReason.OTHER_PACK_SIZE for product in products if product.number not in exact}
    is_binding = line.pack_size is not None and (is_length or _is_counted_directly(line))
    sized = [product for product in products if product.best_offer.pack.size_source is not PackSizeSource.UNKNOWN]
    comparable = [product for product in sized if product.best_offer.is_available] or sized
    min_surplus = min((_get_surplus_ratio(required, product) for product in comparable), default=1.0)
    rejections = {}
    for product in products:
        pack = product.best_offer.pack
        if is_binding and pack.size_source is PackSizeSource.STATED and not pack.bulk_quantity:
            rejections[product.number] = MatchReason.OTHER_PACK_SIZE
        elif pack.size_source is PackSizeSource.UNKNOWN and (sized or is_length or required.measure is BaseUnit.PIECE):
            rejections[product.number] = MatchReason.SIZE_UNKNOWN
        elif _get_surplus_ratio(required, product) > _MAX_SURPLUS_RATIO * max(min_surplus, 1):
            rejections[product.number] = MatchReason.PACK_TOO_LARGE
    return rejections


def _is_counted_directly(line: ShoppingListLine) -> bool:
    """Return whether the product follows its count, unlike in "2 cans tomatoes" or "1 squash, about 1 kg"."""
    count = _LEADING_COUNT.match(line.raw)
    return count is not None and ", " not in line.raw and line.raw.startswith(line.words, count.end())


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
    chosen = [item for item in updated if item.number in preference.only and MatchReason.SOLD_OUT not in item.reasons]
    if not chosen:
        return updated, bool(preference.only)
    preferred = [
        replace(product, is_acceptable=True, reasons=(MatchReason.CHOSEN, *product.reasons)) for product in chosen
    ]
    return preferred + [replace(product, is_acceptable=False) for product in updated if product not in chosen], False
