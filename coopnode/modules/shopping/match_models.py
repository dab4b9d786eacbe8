"""Result types of matching shopping list lines against the catalog.

A line matches several products, each with its sellers. The best one is proposed, and the buyer confirms it.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from coopnode.modules.shopping.pack_counts import PackOption, RequiredAmount
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.node.catalog.listing_views import ExternalListing, ListingView
from coopnode.node.catalog.search.tokenizer import fold_text, tokenize
from coopnode.protocol.decimals import Quantity

MAX_ALTERNATIVES = 3
EXCLUSION_SIGN = "-"
"""Precedes a missing word that the line excludes, as in a search query."""


@dataclass(frozen=True, slots=True)
class LinePreference:
    """The products that the buyer wants or excludes for a shopping list line, by co-op-wide product number."""

    only: frozenset[int] = frozenset()
    """The products to choose from. Empty means any that match."""
    exclude: frozenset[int] = frozenset()


SKIP_LINE = LinePreference(only=frozenset({0}))
"""Buy nothing for a line. No product has this number."""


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
    OVERPRICED = "overpriced"
    LOW_STOCK = "low_stock"
    PACK_TOO_SMALL = "pack_too_small"
    """It is a sample or a single portion."""
    PACK_TOO_LARGE = "pack_too_large"
    """The smallest purchase far exceeds the requested amount."""
    SIZE_UNKNOWN = "size_unknown"
    SIZE_ESTIMATED = "size_estimated"
    """The number of packs rests on a typical density or piece weight."""
    AMOUNT_UNSTATED = "amount_unstated"
    """It is sold by measure, and the line gives only a count or no amount."""
    OTHER_PACK_SIZE = "other_pack_size"
    """The line asks for another pack size or length."""
    OTHER_PACKAGE = "other_package"
    """The line asks for a case or sack, and it does not seem to be one."""
    EXCLUDED = "excluded"
    """The buyer has excluded it."""


_QUANTITY_DOUBTS = frozenset(
    {
        MatchReason.OTHER_MEASURE,
        MatchReason.OTHER_PACKAGE,
        MatchReason.SIZE_UNKNOWN,
        MatchReason.AMOUNT_UNSTATED,
        MatchReason.LOW_STOCK,
    }
)
_PRODUCT_DOUBTS = frozenset(
    {
        MatchReason.UNCERTAIN,
        MatchReason.OVERPRICED,
        MatchReason.ATTRIBUTE_UNSTATED,
        MatchReason.MISSING_WORDS,
        MatchReason.PACK_TOO_SMALL,
        MatchReason.PACK_TOO_LARGE,
    }
)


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

    @property
    def cart_quantity(self) -> Quantity:
        """The quantity in the seller's unit of sale."""
        return self.quantity * (self.pack.bulk_quantity or 1)

    @property
    def lot_size(self) -> int:
        """The number of packs that the planner buys as one, since its prices are whole minor units for each."""
        has_enough = self.stock_quantity is None or self.stock_quantity >= self.quantity
        return self.quantity if self.pack.base_quantity > 1 and has_enough else 1

    @property
    def deposit_minor(self) -> int:
        """The deposit for all packs."""
        return int(self.listing.get("deposit_minor", 0) * self.cart_quantity)

    @property
    def outlay_minor(self) -> int:
        """The cost with the deposit, by which offers are compared. 0 if the price is on request."""
        return 0 if self.cost_minor is None else self.cost_minor + self.deposit_minor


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
    """Whether a plan may buy it: it is proposed or chosen, or is the proposed product in another pack."""
    is_plausible: bool = False
    """Whether it may be what the line names, so that it is worth asking about."""
    fits: bool = False
    """Whether it may be proposed; see `MatchScore.fits`."""

    @property
    def best_offer(self) -> SellerOffer:
        """The offer that is displayed for the product: the first of `offers`."""
        return self.offers[0]

    @property
    def can_be_chosen(self) -> bool:
        """Whether it is in stock and the buyer has not excluded it."""
        return {MatchReason.SOLD_OUT, MatchReason.EXCLUDED}.isdisjoint(self.reasons)


@dataclass(frozen=True, slots=True)
class LineMatch:
    """A shopping list line with its matching products: first the acceptable ones by cost, then the others by fit."""

    line: ShoppingListLine
    required: RequiredAmount
    products: tuple[MatchedProduct, ...]
    preference: LinePreference = LinePreference()
    is_stale: bool = False
    """Whether the buyer's chosen products are unavailable and others are used instead."""
    partner_listing: ExternalListing | None = None
    """What a partner co-op sells for a missing line."""

    @property
    def acceptable_products(self) -> tuple[MatchedProduct, ...]:
        """The matching products that the planner may buy for this shopping list line."""
        return tuple(product for product in self.products if product.is_acceptable)

    @property
    def proposed_product(self) -> MatchedProduct | None:
        """The preselected product. None if nothing fits or the line is skipped."""
        return next(iter(self.acceptable_products), None)

    @property
    def is_missing(self) -> bool:
        """Whether the buyer wants the line but nothing fits it."""
        return self.proposed_product is None and self.preference != SKIP_LINE

    @property
    def is_doubtful(self) -> bool:
        """Whether the buyer should check the proposed product or its quantity."""
        if self.proposed_product is None:
            return False
        reasons = set(self.proposed_product.reasons)
        if self.is_stale or reasons & _QUANTITY_DOUBTS:
            return True
        return MatchReason.CHOSEN not in reasons and bool(reasons & _PRODUCT_DOUBTS)

    @property
    def alternatives(self) -> tuple[MatchedProduct, ...]:
        """The products to offer instead. If one seller would have every place, another seller gets an extra one."""
        others = [item for item in self.products if item.can_be_chosen and item is not self.proposed_product]
        if self.proposed_product:
            others = list(filter(self._is_related, others))
        # If the proposal is wrong, so are its other packs.
        others.sort(key=lambda product: (not product.is_plausible, product.is_acceptable))
        shown = others[:MAX_ALTERNATIVES]
        sellers = {product.best_offer.listing["member"] for product in (*self.acceptable_products[:1], *shown)}
        if len(sellers) == 1:
            shown += [item for item in others if item.is_plausible and item.best_offer.listing["member"] not in sellers]
        return tuple(shown[: MAX_ALTERNATIVES + 1])

    @property
    def choices(self) -> tuple[MatchedProduct, ...]:
        """The alternatives for a missing line that do not contradict it, so that the buyer may have meant one."""
        return tuple(product for product in self.alternatives if product.is_plausible and self.is_missing)

    @property
    def is_unavailable(self) -> bool:
        """Whether a missing line is sold out or has nothing on offer, rather than merely being worded differently."""
        is_sold_out = any(item.is_plausible and MatchReason.SOLD_OUT in item.reasons for item in self.products)
        return self.is_missing and not self.choices and (is_sold_out or not self.alternatives)

    def _is_related(self, product: MatchedProduct) -> bool:
        """Search also finds gloves for "bike lock", by their category."""
        title = fold_text(product.best_offer.listing["title"])
        return product.is_plausible or any(word in title for word in tokenize(self.line.words))
