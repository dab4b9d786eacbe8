"""Totals and facet counts, in the unit that buyers see: one result for all offers and variants of a product.

The index counts listings. Its counts are corrected for those that share a result or that the stock filter removes.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cached_property, lru_cache
from itertools import chain, compress
from operator import itemgetter
from typing import Any

from tantivy import Query, Searcher

from coopnode.catalog.models import FacetCount, ProductGrouping, SearchFacet, SearchQuery
from coopnode.catalog.product_identity import ProductMatchKind, get_match_kind
from coopnode.catalog.search import documents, engine, facets, tokenizer
from coopnode.catalog.search.documents import ATTRIBUTES, CATEGORY, CATEGORY_SEPARATOR, PRICE, PRICE_BOUNDS, SELLER
from coopnode.catalog.search.facets import MAX_COUNTED, MAX_FACET_ATTRIBUTES, MAX_FACET_VALUES
from coopnode.catalog.search.ranking_context import RankingContext
from coopnode.catalog.search.top_k import RankedHits

_PRICE_RANGE_COUNT = 5
_normalize_name = lru_cache(maxsize=16_384)(tokenizer.normalize_code)  # The same few names recur in every query.


def get_group_id(grouping: ProductGrouping, listing_hash: int, product_id: int) -> int:
    """Return the ID that groups a listing in the results: its product ID, or its hash if it stands alone."""
    is_grouped = grouping is ProductGrouping.SIMILAR or (
        grouping is ProductGrouping.CODES and get_match_kind(product_id) is not ProductMatchKind.TITLE
    )
    return product_id if is_grouped else listing_hash


class ResultCounter:
    """Counts the results of one query. *find_stocked* returns those of some products that any seller has in stock."""

    def __init__(
        self,
        hits: RankedHits,
        search: SearchQuery,
        context: RankingContext,
        find_stocked: Callable[[set[int]], set[int]],
    ) -> None:
        self._search, self._context, self._find_stocked, self._match_count = search, context, find_stocked, hits.total
        hashes, products, families = hits.read_ids(large_sample=search.in_stock)
        if search.grouping is not ProductGrouping.SIMILAR:
            products = [get_group_id(search.grouping, *ids) for ids in zip(hashes, products, strict=True)]
        self._products = dict(zip(hashes, products, strict=True))
        self._families = dict(compress(zip(hashes, families, strict=True), families)) if search.group_variants else {}
        self._offers, self._variants = _find_shared(self._products), _find_shared(self._families)
        self._shared = self._offers | self._variants
        self.is_complete = hits.total <= MAX_COUNTED
        is_plain = search.grouping is ProductGrouping.NONE and not (search.group_variants or search.in_stock)
        self.is_exact = self.is_complete or is_plain
        # If a variant has other sellers too, it depends on the ranking which listings get a result of their own.
        is_mixed = self.is_complete and self._offers.keys() & self._variants.keys()
        self._ranks = Counter({hit.listing_hash: rank for rank, hit in enumerate(hits)} if is_mixed else {})

    def count_total(self, in_stock: bool) -> int:
        """Return the number of results with or without the stock filter. Unless `is_complete`, it is extrapolated."""
        listings = self._in_stock if in_stock else self._products.keys()
        shared = self._shared.keys() & listings
        return (len(listings) - len(shared) + self._count(shared)) * self._match_count // max(len(self._products), 1)

    def count_facets(self, searcher: Searcher, query: Query, names: Sequence[str]) -> dict[str, SearchFacet]:
        """Return the named facets of the matches, which *query* selects. "criterion" comes with "seller"."""
        counts, listed = facets.count_values(searcher, query, names), {}
        removed = self._products.keys() - self._in_stock if self._search.in_stock else set()
        if self.is_complete and (removed or self._shared):
            products = {self._products[key] for key in removed}
            if products.isdisjoint(removed):  # Otherwise one has no product term, and all matches must be listed.
                terms = list(map(documents.product_term, products.union(self._offers.values())))
                terms += map(documents.family_term, {*self._variants.values()})
                query = engine.combine([query, engine.match_terms(documents.TERMS, terms)])
            listed = facets.list_listings(searcher, query, [name for name in names if counts[name]])
        results = {}
        for name in (*names, "criterion") if SELLER in names else names:
            column, totals = SELLER if name == "criterion" else name, []
            offers, listings = counts[column], listed.get(column, {})
            for label, values in self._group_values(name, offers).items() if offers else ():
                count = offers[values[0]] if len(values) == 1 else sum(map(offers.__getitem__, values))
                if listings and (affected := listings.keys() & values):
                    hashes = set(chain.from_iterable(map(listings.__getitem__, affected)))
                    count += self._count(hashes - removed) - len(hashes)
                if count:
                    totals.append((label, count))
            if name != PRICE:
                totals = _rank_values(totals)[: None if name == ATTRIBUTES else MAX_FACET_VALUES]
            results[name] = SearchFacet(name, tuple([FacetCount(*entry) for entry in totals]), self.is_exact)
        return results

    @cached_property
    def _in_stock(self) -> set[int]:
        """The listings that pass the stock filter."""
        products = self._products
        listings = set(compress(products, self._context.stock.look_up(products)))
        if self.is_complete and (lacking := products.keys() - listings - self._families.keys()):
            wanted = (
                {products[key] for key in lacking} - lacking - {products[key] for key in listings & self._offers.keys()}
            )
            stocked = self._find_stocked(wanted)
            listings.update([key for key in lacking if products[key] in stocked])
        return listings

    def _count(self, listings: Collection[int]) -> int:
        if not self._ranks:
            return len(set(map(self._shared.get, listings, listings)))
        products, families = set(), set()
        for key in sorted(listings, key=self._ranks.__getitem__):
            if (product := self._offers.get(key, key)) not in products and self._variants.get(key, key) not in families:
                products.add(product)
                families.add(self._variants.get(key, key))
        return len(products)

    def _group_values(self, name: str, counts: Mapping[Any, int]) -> Mapping[str, Sequence[Any]]:
        """Return the choices of a facet, each with the indexed values that it selects."""
        if name == PRICE:
            return _merge_price_bands(counts)
        if name == SELLER:
            return {seller: (seller,) for seller in counts}
        groups, spellings = defaultdict(list), dict[str, str]()
        if name == "criterion":
            for seller in counts.keys() & self._context.sellers.keys():
                for criterion in self._context.sellers[seller].criteria:
                    groups[criterion].append(seller)
            return groups
        depth, normalize = len(self._search.category), _to_attribute_term if name == ATTRIBUTES else _normalize_name
        for value, _ in _rank_values(counts.items()):  # The most frequent spelling stands for all.
            label = value
            if name == CATEGORY:
                if len(path := value.split(CATEGORY_SEPARATOR)) <= depth:
                    continue
                label = CATEGORY_SEPARATOR.join(path[: depth + 1])
            groups[spellings.setdefault(normalize(label), label)].append(value)
        return groups


def group_attributes(counts: Iterable[FacetCount]) -> defaultdict[str, list[FacetCount]]:
    """Split the attribute facet by normalized attribute name."""
    groups = defaultdict(list)
    for entry in counts:
        groups[_normalize_name(entry.value.partition(":")[0])].append(entry)
    return groups


def select_attributes(facet: SearchFacet, selected: Mapping[str, SearchFacet]) -> SearchFacet:
    """Keep the most common attributes that offer a choice. *selected* has the facet without each filter, by name."""
    groups = {name: group for name, group in group_attributes(facet.counts).items() if len(group) > 1}
    chosen = {(key := _normalize_name(name)): group_attributes(own.counts)[key] for name, own in selected.items()}
    common = sorted(groups, key=lambda name: -sum([entry.count for entry in groups[name]]))
    names = sorted(list(dict.fromkeys([*chosen, *common]))[:MAX_FACET_ATTRIBUTES])
    counts = [entry for name in names for entry in (groups | chosen)[name][:MAX_FACET_VALUES]]
    return SearchFacet(ATTRIBUTES, tuple(counts), all(part.is_exact for part in (facet, *selected.values())))


@lru_cache(maxsize=16_384)
def _to_attribute_term(label: str) -> str:
    return documents.attribute_term(*label.split(":", 1))


def _find_shared(groups: Mapping[int, int]) -> dict[int, int]:
    """Return the entries whose value is not unique."""
    if len(set(groups.values())) == len(groups):
        return {}
    sizes = Counter(groups.values())
    return {key: group for key, group in groups.items() if sizes[group] > 1}


def _rank_values(counts: Iterable[tuple[str, int]]) -> list[tuple[str, int]]:
    """Return the most frequent values first, and equally frequent ones in alphabetical order."""
    return sorted(sorted(counts), key=itemgetter(1), reverse=True)


def _merge_price_bands(counts: Mapping[int, int]) -> dict[str, list[int]]:
    """Merge adjacent price bands into a few ranges with similar numbers of offers."""
    range_size, last_band = sum(counts.values()) / _PRICE_RANGE_COUNT, max(counts, default=0)
    ranges, bands = {}, []
    for band in sorted(map(int, counts)):
        bands.append(band)
        if sum(map(counts.__getitem__, bands)) >= range_size or band == last_band:
            low = PRICE_BOUNDS[bands[0] - 1] if bands[0] else 0
            high = PRICE_BOUNDS[band] - 1 if band < len(PRICE_BOUNDS) else ""
            ranges[f"{low}-{high}"], bands = bands, []
    return ranges
