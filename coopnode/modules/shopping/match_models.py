"""Result types of matching shopping list lines against the catalog.

A line matches several products, each with its sellers. The buyer and the planner decide which to buy and where.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum

from coopnode.modules.shopping.pack_counts import PackOption, RequiredAmount
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.node.catalog.listing_views import ListingView

MAX_CHOICES = 4
EXCLUSION_SIGN = "-"
"""Precedes a missing word that the line excludes, as in a search query."""


@dataclass(frozen=True, slots=True)
class LinePreference:
    """The products that the buyer wants or excludes for a shopping list line, by co-op-wide product number."""

    only: frozenset[int] = frozenset()
    """The products to choose from. Empty means any that match."""
    exclude: frozenset[int] = frozenset()


class MatchReason(StrEnum):
    """Why a product does or does not fit a shopping list line. The `labels` module has the display text."""

    CHOSEN = "chosen"
    CODE = "code"
    """The product code matches."""
    GOOD_MATCH = "good_match"
    """All words match."""
    UNCERTAIN = "uncertain"
    """All words match, but the title may name another product."""
    SYNONYM = "synonym"
    """It matches through a synonym."""
    ATTRIBUTE_UNSTATED = "attribute_unstated"
    """It is the right product but does not state a requested attribute, such as organic or red."""
    MISSING_WORDS = "missing_words"
    """Some words do not match."""
    OTHER_MEASURE = "other_measure"
    """It is sold by another measure, such as liters instead of kilograms."""
    SOLD_OUT = "sold_out"
    PACK_TOO_LARGE = "pack_too_large"
    """The smallest purchase far exceeds the requested amount."""
    SIZE_UNKNOWN = "size_unknown"
    SIZE_ESTIMATED = "size_estimated"
    """The number of packs rests on a typical density or piece weight."""
    OTHER_PACK_SIZE = "other_pack_size"
    """The line asks for another pack size or length."""
    EXCLUDED = "excluded"
    """The buyer has excluded it."""


@dataclass(frozen=True, slots=True)
class SellerOffer:
    """One seller's offer for a matched product."""

    listing: ListingView
    """The decoded catalog listing, as returned by `CatalogReader`."""
    pack: PackOption
    quantity: int
    """Packs needed to cover the requested amount."""
    cost_minor: int | None
    """For all packs. None if the price is on request."""
    stock_quantity: int | None
    """None if stock is not tracked or not published."""
    is_available: bool
    """Whether the seller is believed to have any in stock."""
    distance_m: int | None = None


@dataclass(frozen=True, slots=True)
class MatchedProduct:
    """A matched product with its offers, cheapest first."""

    number: int
    offers: tuple[SellerOffer, ...]
    """Only the cheapest and nearest, if there are many."""
    seller_count: int
    """Including sellers omitted from `offers`."""
    confidence: int
    """In percent."""
    reasons: tuple[MatchReason, ...]
    missing_words: tuple[str, ...] = ()
    """Words of the line that the product does not state. A minus sign marks one that the line excludes."""
    synonyms: tuple[str, ...] = ()
    """Synonyms that the product uses for words of the line."""
    is_acceptable: bool = False
    """Whether the planner may buy it. Otherwise it is a substitute that only the buyer can choose."""
    is_plausible: bool = False
    """Whether it may be what the line names, so that it is worth asking about."""

    @property
    def best_offer(self) -> SellerOffer:
        """The offer that is displayed for the product: the first of `offers`."""
        return self.offers[0]


@dataclass(frozen=True, slots=True)
class LineMatch:
    """A shopping list line with its matching products: those that the planner may buy first, then substitutes."""

    line: ShoppingListLine
    required: RequiredAmount
    products: tuple[MatchedProduct, ...]
    preference: LinePreference = LinePreference()
    is_stale: bool = False
    """Whether the buyer's chosen products are unavailable and others are used instead."""

    @property
    def acceptable_products(self) -> tuple[MatchedProduct, ...]:
        """The matching products that the planner may buy for this shopping list line."""
        return tuple(product for product in self.products if product.is_acceptable)

    @property
    def choices(self) -> tuple[MatchedProduct, ...]:
        """The products to ask about. Empty if the line is settled or skipped, or if nothing like it is sold."""
        ruled_out = {MatchReason.SOLD_OUT, MatchReason.EXCLUDED}
        products = [product for product in self.products if ruled_out.isdisjoint(product.reasons)][:MAX_CHOICES]
        is_open = not self.acceptable_products and any(product.is_plausible for product in products)
        return tuple(products) if is_open else ()

    @property
    def cheapest_product(self) -> MatchedProduct | None:
        """The product shown for this line: the cheapest acceptable one, preferring those with a price."""

        def cost(product: MatchedProduct) -> tuple[bool, int]:
            return product.best_offer.cost_minor is None, product.best_offer.cost_minor or 0

        return min(self.acceptable_products, key=cost, default=None)

    def without_substitutes(self) -> LineMatch:
        """Return the match with only the shown product, or with those that the buyer has selected."""
        shown = self.cheapest_product
        if shown is None or (self.preference.only and not self.is_stale):
            return self
        return replace(self, products=(shown,))
