"""Facet counts for search results.

Selecting a value must not hide the other values of the same facet. Each facet with a selection is therefore counted by
its own query without that filter; all other facets share one query.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise
from typing import Any

import tantivy
from tantivy import Query

from coopnode.catalog.models import FacetCount, SearchFacet
from coopnode.catalog.search import tokenizer
from coopnode.catalog.search.documents import BRAND, BUCKET_COUNT, CATEGORY, CATEGORY_SEPARATOR, PRICE, SELLER

MAX_FACET_VALUES = 20
"""Number of values shown per facet, most frequent first."""

_SAMPLING_THRESHOLD = 20_000
"""Above this many matches, price counts are estimated from a sample."""
_PRICE_SAMPLE_SIZE, _DEFAULT_SAMPLE_BUCKETS = 600, 4
"""Target sample size for prices, and the number of buckets to sample when the match count is unknown."""
_MAX_TERMS = 2_000
_MAX_SELLERS = 20_000
_PRICE_BOUNDS = [step * 10**power for power in range(2, 8) for step in (1, 2, 5)]
_PRICE_BAND_COUNT = 5
_PRICE_EDGES = (0, *_PRICE_BOUNDS)
_PRICE_AGGREGATION = {
    "range": {
        "field": PRICE,
        "ranges": [*({"from": low, "to": high} for low, high in pairwise(_PRICE_EDGES)), {"from": _PRICE_EDGES[-1]}],
    }
}
_EMPTY_AGGREGATION: Mapping[str, Any] = {"buckets": ()}
_CACHE_SIZE = 64
"""Number of queries whose counts are cached."""


@dataclass(frozen=True, slots=True)
class MatchCounts:
    """The number of matching listings, in total and by seller, category, brand and price range.

    Categories and brands keep their original spelling.
    """

    total: int
    sellers: Mapping[str, int]
    """Keyed by hex member ID."""
    categories: Mapping[str, int]
    brands: Mapping[str, int]
    prices: Sequence[int] | None
    """One count per range of `_PRICE_BOUNDS`, or None if not counted yet."""


NO_MATCH = MatchCounts(0, {}, {}, {}, None)


class FacetCounter:
    """Counts matches in one index snapshot. Recent counts are cached because pagination repeats the query."""

    def __init__(self, searcher: tantivy.Searcher, sample_query: Callable[[Query, int], Query]) -> None:
        """Create a facet counter. *sample_query(query, n)* must limit a query to a sample: *n* hash buckets of
        listings.
        """
        self._searcher = searcher
        self._sample_query = sample_query
        self._cache: dict[Hashable, MatchCounts] = {}

    def count_matches(
        self, cache_key: Hashable, query: Query, *, facets: bool = False, max_matches: int = _SAMPLING_THRESHOLD
    ) -> MatchCounts:
        """Count all matches by seller and, with *facets*, by category, brand and price.

        Queries with equal *cache_key* must have equal results. *max_matches* is an upper bound on the match count.
        """
        cached = self._cache.get((cache_key, facets))
        if cached is not None:
            return cached
        aggregations = {SELLER: _terms_aggregation(SELLER, _MAX_SELLERS)}
        if facets:
            aggregations |= {
                CATEGORY: _terms_aggregation(CATEGORY, _MAX_TERMS),
                BRAND: _terms_aggregation(BRAND, _MAX_TERMS),
            }
            if max_matches <= _SAMPLING_THRESHOLD:
                aggregations[PRICE] = _PRICE_AGGREGATION
        result = self._searcher.aggregate(query, aggregations)
        sellers, categories, brands = (
            _parse_term_counts(result.get(name, _EMPTY_AGGREGATION)) for name in (SELLER, CATEGORY, BRAND)
        )
        prices = _parse_range_counts(result[PRICE]) if PRICE in aggregations else None
        match_counts = MatchCounts(sum(sellers.values()), sellers, categories, brands, prices)
        if len(self._cache) >= _CACHE_SIZE:
            del self._cache[next(iter(self._cache))]
        self._cache[cache_key, facets] = match_counts
        return match_counts

    def build_facets(
        self,
        match_counts: MatchCounts,
        query_without: Callable[[str], Query],
        selected: Iterable[str],
        path: tuple[str, ...],
        criteria: Mapping[str, frozenset[str]],
    ) -> tuple[SearchFacet, ...]:
        """Return the match counts for every search facet except "in stock".

        *query_without(facet)* must return the query without that facet's filter. *path* is the selected category, whose
        direct subcategories are counted. *criteria* maps each seller to the seller criteria that it meets.
        """
        selected_facets = frozenset(selected)
        sellers, brands = (
            _parse_term_counts(
                self._searcher.aggregate(query_without(name), {name: _terms_aggregation(name, size)})[name]
            )
            if name in selected_facets
            else shared_counts
            for name, size, shared_counts in (
                (SELLER, _MAX_SELLERS, match_counts.sellers),
                (BRAND, _MAX_TERMS, match_counts.brands),
            )
        )
        criterion_counts: dict[str, int] = defaultdict(int)
        for seller, count in sellers.items():
            for criterion in criteria.get(seller, ()):
                criterion_counts[criterion] += count
        counts_by_facet = {
            CATEGORY: _count_subcategories(path, match_counts.categories),
            BRAND: _merge_spellings(brands),
            SELLER: sellers,
            "criterion": criterion_counts,
        }
        facets = [SearchFacet(name, _top_counts(counts)) for name, counts in counts_by_facet.items()]
        if PRICE in selected_facets:
            prices, exact = self._count_prices(query_without(PRICE), None)
        elif match_counts.prices is not None:
            prices, exact = match_counts.prices, True
        else:
            prices, exact = self._count_prices(query_without(PRICE), match_counts.total)
        return (*facets, SearchFacet(PRICE, _merge_price_bands(prices), exact))

    def _count_prices(self, query: Query, total: int | None) -> tuple[Sequence[int], bool]:
        """Return match counts per price range and whether they are exact. Large result sets are sampled."""
        if total is None or total > _SAMPLING_THRESHOLD:
            bucket_count = (
                _DEFAULT_SAMPLE_BUCKETS if total is None else max(_PRICE_SAMPLE_SIZE * BUCKET_COUNT // total, 1)
            )
            counts = self._aggregate_prices(self._sample_query(query, bucket_count))
            if sum(counts) >= _PRICE_SAMPLE_SIZE // 2:
                return [count * BUCKET_COUNT // bucket_count for count in counts], False
        return self._aggregate_prices(query), True

    def _aggregate_prices(self, query: Query) -> list[int]:
        return _parse_range_counts(self._searcher.aggregate(query, {PRICE: _PRICE_AGGREGATION})[PRICE])


def _terms_aggregation(column: str, size: int) -> dict[str, Any]:
    return {"terms": {"field": column, "size": size}}


def _parse_term_counts(result: Mapping[str, Any]) -> dict[str, int]:
    return {bucket["key"]: bucket["doc_count"] for bucket in result["buckets"]}


def _parse_range_counts(result: Mapping[str, Any]) -> list[int]:
    return [bucket["doc_count"] for bucket in result["buckets"]]


def _top_counts(counts: Mapping[str, int]) -> tuple[FacetCount, ...]:
    ranked = sorted(counts.items(), key=lambda item: (-item[1], item[0]))
    return tuple(FacetCount(value, count) for value, count in ranked[:MAX_FACET_VALUES])


_normalize_name = lru_cache(maxsize=16_384)(tokenizer.normalize_code)  # The same few names recur in every query.


def _merge_spellings(counts: Mapping[str, int]) -> dict[str, int]:
    """Merge values that differ only in spelling under the most frequent spelling."""
    canonical: dict[str, str] = {}
    merged: dict[str, int] = defaultdict(int)
    for value, count in sorted(counts.items(), key=lambda item: (-item[1], item[0])):
        merged[canonical.setdefault(_normalize_name(value), value)] += count
    return merged


def _count_subcategories(path: tuple[str, ...], counts: Mapping[str, int]) -> dict[str, int]:
    """Sum category counts at the level directly below *path*."""
    parent = [tokenizer.normalize_code(name) for name in path]
    totals: dict[str, int] = defaultdict(int)
    for value, count in counts.items():
        names = value.split(CATEGORY_SEPARATOR)
        if len(names) > len(parent) and [_normalize_name(name) for name in names[: len(parent)]] == parent:
            totals[CATEGORY_SEPARATOR.join(names[: len(parent) + 1])] += count
    return _merge_spellings(totals)


def _merge_price_bands(counts: Sequence[int]) -> tuple[FacetCount, ...]:
    """Merge adjacent price ranges into a few bands with similar numbers of offers."""
    edges: list[int | None] = [0, *_PRICE_BOUNDS, None]
    band_size = max(sum(counts) / _PRICE_BAND_COUNT, 1)
    bands, low, band_count = [], 0, 0
    for index, count in enumerate(counts):
        band_count += count
        high = edges[index + 1]
        if band_count and (band_count >= band_size or not any(counts[index + 1 :])):
            bands.append(FacetCount(f"{low}-{'' if high is None else high - 1}", band_count))
            band_count = 0
        if not band_count:
            low = high or 0
    return tuple(bands)
