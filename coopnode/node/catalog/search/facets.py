"""Aggregations: the number of matching listings by seller, category, brand, price band or attribute."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from itertools import chain, zip_longest
from operator import itemgetter
from typing import Any

import tantivy
from tantivy import Query

from coopnode.node.catalog.search import documents, engine

MAX_FACET_VALUES = 20
"""Number of values shown per facet, most frequent first."""
MAX_FACET_ATTRIBUTES = 6
MAX_COUNTED = 1_000
"""With more matching listings, the number of results is estimated."""
_AGGREGATIONS = {
    name: {"terms": {"field": column, "size": size}}
    for name, column, size in (
        (documents.SELLER, documents.SELLER, 20_000),
        (documents.CATEGORY, documents.CATEGORY, 2_000),
        (documents.BRAND, documents.BRAND, 5 * MAX_FACET_VALUES),
        (documents.ATTRIBUTES, documents.ATTRIBUTES, 10 * MAX_FACET_VALUES),
        (documents.PRICE, documents.PRICE_BAND, len(documents.PRICE_BOUNDS) + 1),
    )
}
_MAX_LABELS = 20_000
_labels: dict[int, str] = {}
"""Labels by their hash, which is the same in every index."""


def get_labels(
    searcher: tantivy.Searcher, build_query: Callable[[], Query], name: str, label_ids: Collection[int]
) -> dict[int, str]:
    """Return the categories or brands with these IDs, which occur among the at most MAX_COUNTED matches of a query."""
    with suppress(KeyError):
        return {label_id: _labels[label_id] for label_id in label_ids}
    result = searcher.aggregate(build_query(), {name: {"terms": {"field": name, "size": MAX_COUNTED}}})
    labels = {documents.hash_label(bucket["key"]): bucket["key"] for bucket in result[name]["buckets"]}
    if len(_labels) > _MAX_LABELS:
        _labels.clear()
    _labels.update(labels)
    return labels


def count_values(searcher: tantivy.Searcher, query: Query, names: Collection[str]) -> dict[str, dict[Any, int]]:
    """Count the matches of *query* by the values of each named facet, in one pass."""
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
    counts = count_values(searcher, engine.combine([query, engine.match_terms(field, terms)]), [documents.SELLER])[
        documents.SELLER
    ]
    others = list_terms(engine.exclude_sellers(query, [seller for seller, _ in Counter(counts).most_common(1)]))
    return list(dict.fromkeys(filter(None, chain.from_iterable(zip_longest(terms, others)))))


def choose_by_sellers(searcher: tantivy.Searcher, options: Sequence[Query], own_seller: str) -> int:
    """Return the index of the query that suits most sellers, or this site's seller in a tie.

    Each seller has one vote, split in proportion to its matches, so that more listings gain nothing.
    """
    counts = [Counter(count_values(searcher, option, [documents.SELLER])[documents.SELLER]) for option in options]
    totals = sum(counts, Counter())
    votes = [
        (sum(option[seller] / totals[seller] for seller in sorted(option)), option[own_seller]) for option in counts
    ]
    return votes.index(max(votes))


def list_listings(searcher: tantivy.Searcher, query: Query, names: Collection[str]) -> dict[str, dict[Any, list[int]]]:
    """Like `count_values`, with the listing hashes instead of their number. For up to MAX_COUNTED matches."""
    nested = {"aggs": {"hashes": {"terms": {"field": documents.LISTING_HASH, "size": MAX_COUNTED}}}}
    results = searcher.aggregate(query, {name: _AGGREGATIONS[name] | nested for name in names})
    get_key = itemgetter("key")
    return {
        name: {bucket["key"]: list(map(get_key, bucket["hashes"]["buckets"])) for bucket in result["buckets"]}
        for name, result in results.items()
    }
