"""Tells which products have several offers. Most have one, and a search then need not look for others."""

from __future__ import annotations

from collections.abc import Collection

from tantivy import Query, Searcher

from coopnode.node.catalog.search.documents import PRODUCT, TERMS, product_term
from coopnode.node.catalog.search.facets import MAX_COUNTED

_MAX_SCANNED_LISTINGS = 200_000
_MAX_SHARED = 5_000
_LISTINGS_PER_LOOKUP = 10
"""Looking up one product costs about as much as scanning this many."""


class SharedProducts:
    """Looks up single products in an index snapshot until that has cost as much as listing all shared ones."""

    def __init__(self, searcher: Searcher) -> None:
        self._searcher = searcher
        self._lookup_count = 0
        self._may_scan = MAX_COUNTED < searcher.num_docs <= _MAX_SCANNED_LISTINGS
        self._shared: frozenset[int] | None = None

    def list_terms(self, product_ids: Collection[int]) -> list[str]:
        """Return the index terms of at least those products that have several offers. Thread-safe."""
        if self._may_scan and self._lookup_count * _LISTINGS_PER_LOOKUP > self._searcher.num_docs:
            self._may_scan = False
            self._shared = self._scan()
        if self._shared is not None:
            return list(map(product_term, self._shared.intersection(product_ids)))
        self._lookup_count += len(product_ids)
        return [term for term in map(product_term, product_ids) if self._searcher.doc_freq(TERMS, term) > 1]

    def _scan(self) -> frozenset[int] | None:
        """Return the IDs of all shared products, or None if they are too many to keep."""
        terms = {"field": PRODUCT, "min_doc_count": 2, "size": _MAX_SHARED, "segment_size": _MAX_SCANNED_LISTINGS}
        buckets = self._searcher.aggregate(Query.all_query(), {PRODUCT: {"terms": terms}})[PRODUCT]["buckets"]
        return frozenset(bucket["key"] for bucket in buckets) if len(buckets) < _MAX_SHARED else None
