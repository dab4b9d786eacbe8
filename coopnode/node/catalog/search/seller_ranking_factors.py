"""Per-seller inputs to search ranking ("signals"): distance, catalog age and seller criteria.

Catalog age is the time since the seller last confirmed its catalog. A criterion is a property that the co-op defines
for sellers; it counts once it is attested for the seller. Both are cached briefly to avoid database reads.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.search import ranking
from coopnode.node.catalog.search.ranking_context import (
    RankingContext,
    SellerSignals,
    group_sellers_by_score,
    index_seller_bits,
)
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import STREAM_PUBLIC

CACHE_TTL_MS = 15_000
"""Sellers' cached catalog ages and criteria may be this stale; freshness is measured in hours and days."""
MemberLocations = Mapping[bytes, tuple[int, int]]
"""Maps member ID to (latitude, longitude) in degrees times 10^7."""

_EARTH_RADIUS_M = 6_371_009


@dataclass(slots=True)
class _SignalsSnapshot:
    """Cached ranking data for all sellers, such as the time since each seller last confirmed its catalog."""

    loaded_at_ms: int
    block_id: bytes
    weights: ranking.RankingWeights
    sellers: dict[bytes, SellerSignals]
    by_hex: dict[str, SellerSignals]
    sellers_by_score: Mapping[int, Sequence[str]]

    sellers_by_bits: Mapping[int, str]


class SellerSignalsCache:
    """Caches the seller data that search ranking uses, such as when each seller last confirmed its catalog."""

    def __init__(self) -> None:
        self._snapshot: _SignalsSnapshot | None = None

    def build_ranking_context(
        self,
        tx: Transaction,
        state: CoopState | None,
        locations: MemberLocations,
        near: SearchLocation | None,
        now_ms: int,
    ) -> RankingContext:
        """Return a search's ranking inputs: the weights that members voted on, the tie-break seed and seller data."""
        if state is None:
            return RankingContext()
        snapshot = self._snapshot
        if (
            snapshot is None
            or snapshot.block_id != state.block_id
            or not 0 <= now_ms - snapshot.loaded_at_ms < CACHE_TTL_MS
        ):
            snapshot = self._snapshot = _load_signals(tx, state, now_ms)
        sellers = snapshot.by_hex
        if near is not None:
            distances = {member_id: compute_distance_m(near, location) for member_id, location in locations.items()}
            sellers = {
                member_id.hex(): SellerSignals(distances.get(member_id), signals.age_ms, signals.criteria)
                for member_id, signals in snapshot.sellers.items()
            }
        return RankingContext(
            weights=snapshot.weights,
            seed=ranking.derive_daily_seed(state.block_id, now_ms // DAY_MS),
            sellers=sellers,
            sellers_by_score=snapshot.sellers_by_score,
            sellers_by_bits=snapshot.sellers_by_bits,
        )


def compute_distance_m(near: SearchLocation, location: tuple[int, int]) -> int | None:
    """Return the great-circle distance from the search center *near* to *location*.

    Returns None early if the difference in latitude alone exceeds the search radius.
    """
    latitude, longitude = location
    latitude_delta_e7 = abs(latitude - near.lat_e7)
    if near.within_m is not None and latitude_delta_e7 * _EARTH_RADIUS_M * math.pi / 1.8e9 > near.within_m:
        return None
    origin_latitude = math.radians(near.lat_e7 / 1e7)
    target_latitude = math.radians(latitude / 1e7)
    longitude_delta = math.radians((longitude - near.lon_e7) / 1e7)
    haversine = (
        math.sin((target_latitude - origin_latitude) / 2) ** 2
        + math.cos(origin_latitude) * math.cos(target_latitude) * math.sin(longitude_delta / 2) ** 2
    )
    return round(2 * _EARTH_RADIUS_M * math.asin(min(1.0, math.sqrt(haversine))))


def _load_signals(tx: Transaction, state: CoopState, now_ms: int) -> _SignalsSnapshot:
    signed_at_ms = {
        stream.member_id: catalog_head.decode_head(head).signed_at_ms
        for stream, head, *_ in tx.catalogs.iter_stream_totals()
        if stream.number == STREAM_PUBLIC
    }
    criteria = parameters.get_criteria(state.policy)
    sellers = {
        member_id: SellerSignals(
            age_ms=max(0, now_ms - signed_at_ms[member_id]) if member_id in signed_at_ms else None,
            criteria=frozenset(name for name in criteria if state.meets_criterion(member_id, name, now_ms)),
        )
        # The only former member with a catalog is this site's operator.
        for member_id in sorted({*state.current, *(signed_at_ms.keys() & state.members.keys())})
    }
    by_hex = {member_id.hex(): signals for member_id, signals in sellers.items()}
    features = {seller: (len(signals.criteria), signals.age_ms, None, 0) for seller, signals in by_hex.items()}
    weights = ranking.get_weights(state.policy)
    by_score = group_sellers_by_score(weights, features)
    return _SignalsSnapshot(now_ms, state.block_id, weights, sellers, by_hex, by_score, index_seller_bits(by_hex))
