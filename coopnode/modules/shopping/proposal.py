"""The choice of the product to propose for a shopping list line. This module does no I/O.

It looks at products and never at who sells them, so the result does not depend on how they are divided among sellers.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from statistics import median_low
from typing import NamedTuple

from coopnode.common.units import BaseUnit
from coopnode.modules.shopping.match_models import SKIP_LINE, LinePreference, MatchedProduct, MatchReason
from coopnode.modules.shopping.match_scoring import MatchScore
from coopnode.modules.shopping.pack_counts import PackSizeSource, RequiredAmount, get_contents, has_pack_size
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.modules.shopping.product_kinds import are_different_kinds, differ_only_in_pack, get_aisles

_MAX_SURPLUS_RATIO = 3
"""A pack is too large if it forces buying, and paying, this many times as much as another product does."""
_MAX_PRICE_RATIO = 2
"""A proposal is marked if it costs more than this many times what the other good matches typically do."""

# Less than 50 g or ml is a sample or single portion if the product also comes in a pack of this many.
_MAX_PORTION_MICRO = 50_000
_MIN_PORTIONS = 20
_MIN_REGULAR_PACK_MICRO = 200_000

# Among the alternatives, another category is worth more than the same again.
_REPETITION_LOG_ODDS = 0.35
_MAX_REPETITIONS = 2

_LEADING_COUNT = re.compile(r"\W*\d+ ?[x×]? ")
_UNSUITABLE_PACKS = frozenset(
    {
        MatchReason.PACK_TOO_SMALL,
        MatchReason.PACK_TOO_LARGE,
        MatchReason.OTHER_PACK_SIZE,
        MatchReason.OTHER_PACKAGE,
        MatchReason.OTHER_MEASURE,
    }
)
_UNSIZED_PACKS = frozenset({MatchReason.SIZE_UNKNOWN, MatchReason.AMOUNT_UNSTATED, MatchReason.OTHER_MEASURE})


class ScoredProduct(NamedTuple):
    """A product, and how well it matches a line."""

    product: MatchedProduct
    score: MatchScore


def rank_products(
    line: ShoppingListLine, required: RequiredAmount, scored: Sequence[ScoredProduct]
) -> list[MatchedProduct]:
    """Return a line's products, best first, with the reasons against their packs."""
    if not scored:
        return []
    has_word_match = any(score.is_certain and not score.comparison.missing_words for _, score in scored)

    def by_fit(item: ScoredProduct) -> tuple[object, ...]:
        product, score = item
        # Sellers choose their own codes, so a postcard with the SKU "A4 paper" must not beat the paper.
        is_code_only = has_word_match and score.by_code and bool(score.comparison.missing_words)
        return (
            not score.fits,
            not product.can_be_chosen,
            is_code_only,
            -score.log_odds,
            _get_cost_key(product),
            product.best_offer.listing["title"],
        )

    ranked = sorted(scored, key=by_fit)
    peers = [item.product for item in ranked if _is_peer(item, ranked[0])]
    objections = _check_pack_sizes(line, required, peers)
    if not ranked[0].score.by_code:
        objections |= dict.fromkeys(_find_portions(line, required, peers), MatchReason.PACK_TOO_SMALL)
    suitable = [item for item in peers if item.number not in objections and _UNSUITABLE_PACKS.isdisjoint(item.reasons)]
    best = suitable[0] if suitable else ranked[0].product
    products = _mix_categories(best, ranked)
    packs = [item for item in products if differ_only_in_pack(item.best_offer.listing, best.best_offer.listing)]
    doubts = _check_prices(packs, suitable)
    if rival := _find_other_kind(best, ranked):
        doubts = {product.number: MatchReason.UNCERTAIN for product in packs}
        products.sort(key=lambda product: (product is not best, product is not rival))
    reasons = doubts | objections
    return [_add_reason(product, reasons.get(product.number)) for product in products]


def _find_other_kind(best: MatchedProduct, ranked: Sequence[ScoredProduct]) -> MatchedProduct | None:
    """Return a product of another kind that the line may mean just as well.

    Either it scores the same, or neither a category nor a bare title says what *best* is: "Kombucha Ginger 330 ml".
    """
    listing = best.best_offer.listing
    best_score = next(score for product, score in ranked if product is best)
    if best_score.by_code or not best_score.fits:
        return None
    is_unplaced = not get_aisles(listing) and best_score.comparison.doubts.get("extra_words")
    for product, score in ranked:
        is_candidate = product.can_be_chosen and product.is_plausible and not product.missing_words
        is_close = is_unplaced or score.log_odds == best_score.log_odds
        if is_candidate and is_close and are_different_kinds(product.best_offer.listing, listing):
            return product
    return None


def _check_prices(packs: Sequence[MatchedProduct], peers: Sequence[MatchedProduct]) -> dict[int, MatchReason]:
    """Return the reason, by product number, against each of the best match's packs that is unusually expensive."""
    # Sellers write their own titles, so the bare "Honey" must not win at any price unnoticed.
    costs = [cost for product in peers if product not in packs and (cost := product.best_offer.outlay_minor)]
    if not costs:
        return {}
    max_cost_minor = _MAX_PRICE_RATIO * median_low(costs)
    return {item.number: MatchReason.OVERPRICED for item in packs if item.best_offer.outlay_minor > max_cost_minor}


def _mix_categories(best: MatchedProduct, ranked: Sequence[ScoredProduct]) -> list[MatchedProduct]:
    """Put the best match first, and move back the products of categories that have come up already."""
    seen = Counter[tuple[str, ...]]()
    places = {}
    for product, score in ranked:
        listing = product.best_offer.listing
        category = tuple(listing.get("category", ()))
        repetitions = (
            0 if differ_only_in_pack(listing, best.best_offer.listing) else min(seen[category], _MAX_REPETITIONS)
        )
        seen[category] += 1
        places[product.number] = (
            product is not best,
            not score.fits,
            not product.can_be_chosen,
            repetitions * _REPETITION_LOG_ODDS - score.log_odds,
        )
    return sorted((product for product, _ in ranked), key=lambda product: places[product.number])


def propose_product(ranked: Sequence[MatchedProduct], preference: LinePreference) -> list[MatchedProduct]:
    """Mark what the buyer chose, or else the best product and its other packs, and put the cheapest of them first."""
    if preference == SKIP_LINE:
        return list(ranked)
    products = [
        _add_reason(item, MatchReason.EXCLUDED) if item.number in preference.exclude else item for item in ranked
    ]
    available = [product for product in products if product.can_be_chosen]
    chosen = [
        replace(item, reasons=(MatchReason.CHOSEN, *item.reasons))
        for item in available
        if item.number in preference.only
    ]
    # A plan cannot add up packs of different measures.
    chosen = [product for product in chosen if MatchReason.OTHER_MEASURE not in product.reasons] or chosen
    acceptable = sorted(chosen or _find_best_packs(available), key=_get_cost_key)
    numbers = {product.number for product in acceptable}
    return [
        *(replace(product, is_acceptable=True) for product in acceptable),
        *(product for product in products if product.number not in numbers),
    ]


def _find_best_packs(ranked: Sequence[MatchedProduct]) -> list[MatchedProduct]:
    """Return the first product that fits, in each pack against which there is no more to say."""
    fitting = [product for product in ranked if product.fits and MatchReason.OTHER_PACK_SIZE not in product.reasons]
    if not fitting:
        return []
    best = fitting[0]
    packs = [item for item in fitting if differ_only_in_pack(item.best_offer.listing, best.best_offer.listing)]
    if MatchReason.CODE in best.reasons:
        packs = [product for product in packs if MatchReason.CODE in product.reasons]
    packs = [product for product in packs if set(product.missing_words) <= set(best.missing_words)]
    for reason in (
        *sorted(_UNSUITABLE_PACKS),
        MatchReason.UNCERTAIN,
        MatchReason.SIZE_UNKNOWN,
        MatchReason.AMOUNT_UNSTATED,
    ):
        packs = [product for product in packs if reason not in product.reasons] or packs
    return packs


def _is_peer(candidate: ScoredProduct, best: ScoredProduct) -> bool:
    """Return whether a product may take the best match's place if that comes in an unsuitable pack."""
    listing = candidate.product.best_offer.listing
    best_listing = best.product.best_offer.listing
    if not (candidate.score.fits and candidate.product.can_be_chosen) or candidate.score.by_code != best.score.by_code:
        return False
    return differ_only_in_pack(listing, best_listing) or (
        candidate.score.is_certain and not are_different_kinds(listing, best_listing)
    )


def _add_reason(product: MatchedProduct, reason: MatchReason | None) -> MatchedProduct:
    if reason is None or reason in product.reasons:
        return product
    return replace(product, reasons=(*product.reasons, reason))


def _get_cost_key(product: MatchedProduct) -> tuple[bool, bool, int]:
    offer = product.best_offer
    return offer.cost_minor is None, MatchReason.LOW_STOCK in product.reasons, offer.outlay_minor


def _find_portions(line: ShoppingListLine, required: RequiredAmount, products: Sequence[MatchedProduct]) -> set[int]:
    """Return the products that would be the cheapest for a line without a size only because they are tiny."""
    if line.pack_size or required.measure not in (None, BaseUnit.PIECE):
        return set()
    packs = {product.number: get_contents(product.best_offer.listing) for product in products}
    sizes = {key: pack[1] for key, pack in packs.items() if pack and pack[0] in (BaseUnit.KILOGRAM, BaseUnit.LITER)}
    # If every pack is small, as with saffron, none is a sample.
    largest = max(sizes.values(), default=0)
    if largest < _MIN_REGULAR_PACK_MICRO:
        return set()
    return {key for key, size in sizes.items() if size < min(_MAX_PORTION_MICRO, largest / _MIN_PORTIONS)}


def _check_pack_sizes(
    line: ShoppingListLine, required: RequiredAmount, products: Sequence[MatchedProduct]
) -> dict[int, MatchReason]:
    """Return, by product number, why a product's pack is unsuitable.

    A stated pack size is binding if it is in stock. In "1 cable 2 m" or "2 dumbbells 5 kg" it always is, because the
    size describes the thing that is counted, and two smaller ones do not replace it.
    """
    is_length = required.measure is BaseUnit.METER
    size = line.pack_size or (line.quantity if is_length else None)
    exact = {item.number for item in products if size and has_pack_size(item.best_offer.listing, size)}
    if exact:
        return {product.number: MatchReason.OTHER_PACK_SIZE for product in products if product.number not in exact}
    is_binding = line.pack_size is not None and (is_length or _is_counted_directly(line))
    sized = [item for item in products if _UNSIZED_PACKS.isdisjoint(item.reasons)]
    min_surplus = min((_get_surplus_ratio(required, product) for product in sized), default=1.0)
    min_cost_minor = min((product.best_offer.outlay_minor for product in sized), default=0)
    objections = {}
    for product in sized:
        pack = product.best_offer.pack
        is_costly = product.best_offer.outlay_minor > _MAX_SURPLUS_RATIO * min_cost_minor
        if is_binding and pack.size_source is PackSizeSource.STATED and not pack.bulk_quantity:
            objections[product.number] = MatchReason.OTHER_PACK_SIZE
        elif is_costly and _get_surplus_ratio(required, product) > _MAX_SURPLUS_RATIO * max(min_surplus, 1):
            objections[product.number] = MatchReason.PACK_TOO_LARGE
    return objections


def _is_counted_directly(line: ShoppingListLine) -> bool:
    """Return whether the product follows its count, unlike in "2 cans tomatoes" or "1 squash, about 1 kg"."""
    count = _LEADING_COUNT.match(line.raw)
    return count is not None and ", " not in line.raw and line.raw.startswith(line.words, count.end())


def _get_surplus_ratio(required: RequiredAmount, product: MatchedProduct) -> float:
    """Return the amount bought divided by the amount required, for the product's offer with the least surplus."""
    return min(offer.quantity * offer.pack.size / required.amount for offer in product.offers)
