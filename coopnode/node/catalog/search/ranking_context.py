"""Ranking inputs from outside the index: the members' voted weights, the daily tie-break seed and seller data.

These are plain values, filled in by `seller_ranking_factors` and `search_service`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence

from msgspec import Struct, field

from coopnode.node.catalog.search import ranking
from coopnode.node.catalog.search.documents import SELLER_BITS
from coopnode.node.catalog.search.ranking import RankingWeights
from coopnode.node.catalog.search.stock_bitmap import StockBitmap
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.moderation import ModerationTarget


class SellerSignals(Struct, frozen=True):
    """The seller data that ranks and filters one search: distance, catalog age and the seller criteria it meets."""

    distance_m: int | None = None
    age_ms: int | None = None
    """Time since the seller last confirmed its catalog."""
    criteria: frozenset[str] = frozenset()


class RankingContext(Struct, frozen=True):
    """Everything a search needs besides the index. Member IDs are in hex."""

    weights: RankingWeights = ranking.DEFAULT_WEIGHTS
    seed: int = 0
    sellers: Mapping[str, SellerSignals] = field(default_factory=dict)
    sellers_by_score: Mapping[int, Sequence[str]] | None = None
    """Sellers grouped by their score bonus for attested criteria and catalog freshness, if precomputed."""
    sellers_by_bits: Mapping[int, str] = field(default_factory=dict)
    """The result of `index_seller_bits`, if precomputed."""
    hidden: frozenset[str] = frozenset()
    """Sellers that this site does not show."""
    hidden_listings: frozenset[ModerationTarget] = frozenset()
    stock: StockBitmap = field(default_factory=StockBitmap)
    get_listing: Callable[[bytes, str], ListingRecord | None] = lambda *_: None
    """Returns a listing by member ID and SKU. Used only for suggestions."""
    own_seller: str = ""
    """The member that runs this site. Decides only a tie between default currencies or measures."""


def group_sellers_by_score(
    weights: RankingWeights, sellers: Mapping[str, tuple[int, int | None, int | None, int]]
) -> Mapping[int, Sequence[str]]:
    """Group sellers by their total ranking bonus. *sellers* maps each to its arguments for `ranking.score_seller`."""
    groups: dict[int, list[str]] = defaultdict(list)
    for seller, features in sellers.items():
        groups[sum(ranking.score_seller(weights, *features))].append(seller)
    return groups


def index_seller_bits(sellers: Iterable[str]) -> dict[int, str]:
    """Map the seller bits of listing hashes to their seller, or to "" if several sellers have the same bits."""
    index: dict[int, str] = {}
    for seller in sellers:
        bits = int(seller[: SELLER_BITS // 4], 16)
        index[bits] = "" if bits in index else seller
    return index
