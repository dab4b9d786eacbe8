"""Facet counts for search results.

Selecting a value must not hide the other values of the same facet. Each facet with a selection is therefore counted by
its own query without that filter; all other facets share one query.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from functools import lru_cache
from itertools import chain, zip_longest
from operator import itemgetter
from typing import Any

import tantivy
from tantivy import Query

from coopnode.catalog.models import FacetCount, SearchFacet
from coopnode.catalog.search import engine, tokenizer
from coopnode.catalog.search.documents import (
    BRAND,
    CATEGORY,
    CATEGORY_SEPARATOR,
    PRICE,
    PRICE_BAND,
    PRICE_BOUNDS,
    SELLER,
)
from coopnode.catalog.search.ranking_context import SellerSignals
from coopnode.common.inline_work import check_deadline

MAX_FACET_VALUES = 20
"""Number of values shown per facet, most frequent first."""
_PRICE_RANGE_COUNT = 5
_AGGREGATIONS = {
    name: {"terms": {"field": column, "size": size}}
    for name, column, size in (
        (SELLER, SELLER, 20_000),
        (CATEGORY, CATEGORY, 2_000),
        (BRAND, BRAND, 5 * MAX_FACET_VALUES),
        (PRICE, PRICE_BAND, len(PRICE_BOUNDS) + 1),
    )
}


def count_values(searcher: tantivy.Searcher, query: Query, names: Iterable[str]) -> dict[str, dict[Any, int]]:
    """Count the matches of *query* by the values of each named facet, in one pass."""
    check_deadline()
    results = searcher.aggregate(query, {name: _AGGREGATIONS[name] for name in names})
    return {
        name: {bucket["key"]: bucket["doc_count"] for bucket in result["buckets"]} for name, result in results.items()
    }


def list_common_terms(searcher: tantivy.Searcher, field: str, prefix: str, query: Query, limit: int) -> list[str]:
    """Return the most frequent terms with *prefix* in the matches. Every other one ignores the largest seller."""

    def list_terms(matches: Query) -> list[str]:
        return [term for term, count in searcher.terms_with_prefix(field, prefix, matches, limit) if count]

    terms = list_terms(query)
    if len(terms) < limit:
        return terms
    counts = count_values(searcher, engine.combine([query, engine.match_terms(field, terms)]), [SELLER])[SELLER]
    others = list_terms(engine.exclude_sellers(query, [seller for seller, _ in Counter(counts).most_common(1)]))
    return list(dict.fromkeys(filter(None, chain.from_iterable(zip_longest(terms, others)))))


def choose_by_sellers(searcher: tantivy.Searcher, options: Sequence[Query], own_seller: str) -> int:
    """Return the index of the query that suits most sellers, or this site's seller in a tie.

    Each seller has one vote, split in proportion to its matches, so that more listings gain nothing.
    """
    counts = [Counter(count_values(searcher, option, [SELLER])[SELLER]) for option in options]
    totals = sum(counts, Counter())
    votes = [
        (sum(option[seller] / totals[seller] for seller in sorted(option)), option[own_seller]) for option in counts
    ]
    return votes.index(max(votes))


def count_facets(
    searcher: tantivy.Searcher,
    query_without: Callable[[str], Query],
    selected: Container[str],
    path: tuple[str, ...],
    sellers: Mapping[str, SellerSignals],
) -> list[SearchFacet]:
    """Return every facet except "stock".

    *query_without(name)* must return the query without that filter, and *selected* has the names of all filters. *path*
    is the selected category, whose direct subcategories are counted.
    """
    separate = [name for name in (SELLER, BRAND, PRICE) if name in selected]
    counts = count_values(searcher, query_without(""), (name for name in _AGGREGATIONS if name not in separate))
    for name in separate:
        counts |= count_values(searcher, query_without(name), [name])
    criteria: dict[str, int] = defaultdict(int)
    for seller in counts[SELLER].keys() & sellers.keys():
        for criterion in sellers[seller].criteria:
            criteria[criterion] += counts[SELLER][seller]
    return [
        SearchFacet(CATEGORY, _top_counts(_count_subcategories(path, counts[CATEGORY]))),
        SearchFacet(BRAND, _top_counts(_merge_spellings(counts[BRAND]))),
        SearchFacet(SELLER, _top_counts(counts[SELLER])),
        SearchFacet("criterion", _top_counts(criteria)),
        SearchFacet(PRICE, _merge_price_bands({int(band): count for band, count in counts[PRICE].items()})),
    ]


def _rank_values(counts: Mapping[str, int]) -> list[tuple[str, int]]:
    """Return the most frequent values first, and equally frequent ones in alphabetical order."""
    return sorted(sorted(counts.items()), key=itemgetter(1), reverse=True)


def _top_counts(counts: Mapping[str, int]) -> tuple[FacetCount, ...]:
    ranked = _rank_values(counts)
    return tuple(FacetCount(value, count) for value, count in ranked[:MAX_FACET_VALUES])


_normalize_name = lru_cache(maxsize=16_384)(tokenizer.normalize_code)  # The same few names recur in every query.


def _merge_spellings(counts: Mapping[str, int]) -> dict[str, int]:
    """Merge values that differ only in spelling under the most frequent spelling."""
    canonical: dict[str, str] = {}
    merged: dict[str, int] = defaultdict(int)
    for value, count in _rank_values(counts):
        merged[canonical.setdefault(_normalize_name(value), value)] += count
    return merged


def _count_subcategories(path: tuple[str, ...], counts: Mapping[str, int]) -> dict[str, int]:
    """Sum category counts at the level directly below *path*."""
    parent = [tokenizer.normalize_code(name) for name in path]
    totals: dict[str, int] = defaultdict(int)
    for value, count in counts.items():
        names = value.split(CATEGORY_SEPARATOR)
        if len(names) > len(parent) and (not parent or list(map(_normalize_name, names[: len(parent)])) == parent):
            totals[CATEGORY_SEPARATOR.join(names[: len(parent) + 1])] += count
    return _merge_spellings(totals)


def _merge_price_bands(counts: Mapping[int, int]) -> tuple[FacetCount, ...]:
    """Merge adjacent price bands into a few ranges with similar numbers of offers."""
    range_size, last_band = sum(counts.values()) / _PRICE_RANGE_COUNT, max(counts, default=0)
    ranges, low, range_count = [], 0, 0
    for band, count in sorted(counts.items()):
        if not range_count:
            low = PRICE_BOUNDS[band - 1] if band else 0
        range_count += count
        if range_count >= range_size or band == last_band:
            high = PRICE_BOUNDS[band] - 1 if band < len(PRICE_BOUNDS) else ""
            ranges.append(FacetCount(f"{low}-{high}", range_count))
            range_count = 0
    return tuple(ranges)
