"""Totals and facet counts, in the unit that buyers see: one result for all offers and variants of a product.

The index counts listings. Its counts are corrected for those that share a result or that the stock filter removes.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cached_property, lru_cache, reduce
from itertools import compress, repeat, starmap
from operator import itemgetter, not_, or_
from typing import Any

from tantivy import Query, Searcher

from coopnode.node.catalog.models import FacetCount, ProductGrouping, SearchFacet, SearchQuery
from coopnode.node.catalog.product_identity import ProductMatchKind, get_match_kind
from coopnode.node.catalog.search import documents, engine, facets, tokenizer
from coopnode.node.catalog.search.documents import (
    ATTRIBUTES,
    BRAND,
    CATEGORY,
    CATEGORY_SEPARATOR,
    PRICE,
    PRICE_BOUNDS,
    SELLER,
)
from coopnode.node.catalog.search.facets import MAX_COUNTED, MAX_FACET_ATTRIBUTES, MAX_FACET_VALUES
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.node.catalog.search.top_k import RankedHits

_PRICE_RANGE_COUNT = 5
_SELLER_MASK = 2**documents.SELLER_BITS - 1
_LISTINGS_PER_TERM = 6
"""Selecting one product by its term costs as much as aggregating this many listings."""
_LISTINGS_PER_QUERY = 150
"""Running the query once more costs as much as listing this many matches."""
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
        self._search = search
        self._context = context
        self._find_stocked = find_stocked
        self._hits = hits
        hashes, products, families = hits.read_ids(large_sample=search.in_stock)
        if search.grouping is not ProductGrouping.SIMILAR:
            products = [get_group_id(search.grouping, *ids) for ids in zip(hashes, products, strict=True)]
        self._hashes = hashes
        self._products = dict(zip(hashes, products, strict=True))
        has_families = search.group_variants and any(families)
        self._families = dict(compress(zip(hashes, families, strict=True), families)) if has_families else {}
        self._offers = _find_shared(self._products)
        self._variants = _find_shared(self._families)
        self._shared = self._offers | self._variants
        self.is_complete = hits.total <= MAX_COUNTED
        is_plain = search.grouping is ProductGrouping.NONE and not (search.group_variants or search.in_stock)
        self.is_exact = self.is_complete or is_plain
        # If a variant has other sellers too, it depends on the ranking which listings get a result of their own.
        is_mixed = self.is_complete and self._offers.keys() & self._variants.keys()
        self._ranks = Counter({hit.listing_hash: rank for rank, hit in enumerate(hits)} if is_mixed else {})

    def count_total(self, in_stock: bool) -> int:
        """Return the number of results with or without the stock filter. Unless `is_complete`, it is extrapolated."""
        removed = self._out_of_stock if in_stock else set()
        shared = self._shared.keys() - removed
        size = len(self._products)
        return (size - len(removed) - len(shared) + self._count(shared)) * self._hits.total // max(size, 1)

    def count_facets(
        self, searcher: Searcher, build_query: Callable[[], Query], names: Sequence[str]
    ) -> dict[str, SearchFacet]:
        """Return the named facets of the matches, which the query selects. "criterion" comes with "seller"."""
        removed = self._out_of_stock if self._search.in_stock else set()
        results = {}
        if self.is_complete:
            counts, listed = self._count_listings(searcher, build_query, names, removed)
        else:
            counts = facets.count_values(searcher, build_query(), names)
            listed = {}
        for name in (*names, "criterion") if SELLER in names else names:
            column = SELLER if name == "criterion" else name
            if not (offers := counts[column]):
                results[name] = SearchFacet(name, (), self.is_exact)
                continue
            totals = dict(offers)
            listings = listed.get(column, {})
            if name != SELLER:
                groups = self._group_values(name, offers).items()
                totals = {label: sum(map(offers.__getitem__, values)) for label, values in groups}
                listings = listings and {
                    label: [key for value in values for key in listings.get(value, ())] for label, values in groups
                }
            for label, keys in listings.items():
                if len(keys) > (0 if removed else 1) and label in totals:
                    hashes = set(keys)
                    totals[label] += (self._count(kept) if (kept := hashes - removed) else 0) - len(hashes)
            choices = list(filter(itemgetter(1), totals.items()))
            if name != PRICE:
                choices = _rank_values(choices)[: None if name == ATTRIBUTES else MAX_FACET_VALUES]
            results[name] = SearchFacet(name, tuple(starmap(FacetCount, choices)), self.is_exact)
        return results

    def _count_listings(
        self, searcher: Searcher, build_query: Callable[[], Query], names: Sequence[str], removed: set[int]
    ) -> tuple[dict[str, dict[Any, int]], dict[str, dict[Any, list[int]]]]:
        """Return, by facet and value, the number of listings, and at least the shared and the *removed* ones."""
        affected = removed.union(self._shared)
        columns = self._read_columns(searcher, build_query, names)
        is_affected = list(map(affected.__contains__, self._hashes)) if affected else ()
        counts: dict[str, dict[Any, int]] = {}
        listed = {}
        for name, values in columns.items():
            counts[name] = Counter(values) if values else {}
            counts[name].pop(None, 0)
            if affected and values:
                listed[name] = _group_keys(compress(zip(self._hashes, values, strict=True), is_affected))
        if not (names := [name for name in names if name not in columns]):
            return counts, listed
        query = build_query()
        if not affected:
            return counts | facets.count_values(searcher, query, names), listed
        if len(self._hashes) <= _LISTINGS_PER_QUERY:
            for name, groups in facets.list_listings(searcher, query, names).items():
                counts[name] = {value: len(keys) for value, keys in groups.items()}
                listed[name] = {value: [*affected.intersection(keys)] for value, keys in groups.items()}
            return counts, listed
        counts |= facets.count_values(searcher, query, names)
        products = {self._products[key] for key in removed}
        # A listing that is its own product has no product term.
        if len(affected) * _LISTINGS_PER_TERM < len(self._hashes) * len(names) and products.isdisjoint(removed):
            terms = list(map(documents.product_term, products.union(self._offers.values())))
            terms += map(documents.family_term, {*self._variants.values()})
            query = engine.combine([query, engine.match_terms(documents.TERMS, terms)])
        return counts, listed | facets.list_listings(searcher, query, names)

    def _read_columns(
        self, searcher: Searcher, build_query: Callable[[], Query], names: Sequence[str]
    ) -> dict[str, Sequence[Any]]:
        """Return each match's value for those facets that need no aggregation, or no values if none has one."""
        columns = {PRICE: self._hits.read_column(documents.PRICE_BAND)} if PRICE in names else {}
        codes = self._hits.read_column(documents.FACET_CODE)
        category_ids = {code: code & ~documents.FACET_FLAGS for code in set(codes) if code}
        flags = reduce(or_, category_ids, 0)
        if CATEGORY in names:
            labels = facets.get_labels(searcher, build_query, CATEGORY, set(category_ids.values()) - {0})
            columns[CATEGORY] = list(map(labels.get, map(category_ids.get, codes, repeat(0))))
        if BRAND in names:
            ids = self._hits.read_column(documents.BRAND_ID) if flags & documents.HAS_BRAND else ()
            columns[BRAND] = ids and list(
                map(facets.get_labels(searcher, build_query, BRAND, set(ids) - {None}).get, ids)
            )
        if not flags & documents.HAS_ATTRIBUTES:
            columns[ATTRIBUTES] = ()
        if SELLER in names:
            sellers = list(map(self._context.sellers_by_bits.get, map(_SELLER_MASK.__and__, self._hashes)))
            if all(sellers):
                columns[SELLER] = sellers
        return columns

    @cached_property
    def _out_of_stock(self) -> set[int]:
        """The listings that the stock filter removes."""
        products = self._products
        states = self._hits.look_up_stock(self._context.stock, self._hashes)
        lacking = set(compress(states, map(not_, states.values())))
        if self.is_complete and (plain := lacking.difference(self._families)):
            covered = {product for key, product in self._offers.items() if key not in lacking}
            if stocked := self._find_stocked({products[key] for key in plain} - plain - covered):
                lacking -= {key for key in plain if products[key] in stocked}
        return lacking

    def _count(self, listings: Collection[int]) -> int:
        if not self._ranks:
            return len(set(map(self._shared.get, listings, listings)))
        products = set()
        families = set()
        for key in sorted(listings, key=self._ranks.__getitem__):
            if (product := self._offers.get(key, key)) not in products and self._variants.get(key, key) not in families:
                products.add(product)
                families.add(self._variants.get(key, key))
        return len(products)

    def _group_values(self, name: str, counts: Mapping[Any, int]) -> Mapping[str, Sequence[Any]]:
        """Return the choices of a facet, each with the indexed values that it selects."""
        if name == PRICE:
            return _merge_price_bands(counts)
        groups = defaultdict(list)
        spellings = dict[str, str]()
        if name == "criterion":
            for seller in counts.keys() & self._context.sellers.keys():
                for criterion in self._context.sellers[seller].criteria:
                    groups[criterion].append(seller)
            return groups
        depth = len(self._search.category)
        for value, _ in _rank_values(counts.items()):  # The most frequent spelling stands for all.
            if choice := _get_choice(name, value, depth):
                groups[spellings.setdefault(*choice)].append(value)
        return groups


def group_attributes(counts: Iterable[FacetCount]) -> defaultdict[str, list[FacetCount]]:
    """Split the attribute facet by normalized attribute name."""
    groups = defaultdict(list)
    for entry in counts:
        groups[_normalize_name(entry.value.partition(":")[0])].append(entry)
    return groups


def select_attributes(facet: SearchFacet, selected: Mapping[str, SearchFacet]) -> SearchFacet:
    """Keep the most common attributes that offer a choice. *selected* has the facet without each filter, by name."""
    if not (facet.counts or selected):
        return facet
    groups = {name: group for name, group in group_attributes(facet.counts).items() if len(group) > 1}
    chosen = {(key := _normalize_name(name)): group_attributes(own.counts)[key] for name, own in selected.items()}
    common = sorted(groups, key=lambda name: -sum([entry.count for entry in groups[name]]))
    names = sorted(list(dict.fromkeys([*chosen, *common]))[:MAX_FACET_ATTRIBUTES])
    counts = [entry for name in names for entry in (groups | chosen)[name][:MAX_FACET_VALUES]]
    return SearchFacet(ATTRIBUTES, tuple(counts), all(part.is_exact for part in (facet, *selected.values())))


@lru_cache(maxsize=16_384)
def _get_choice(name: str, value: str, depth: int) -> tuple[str, str] | None:
    """Return the (normalized label, label) that a value counts for, or None for a category not below *depth*."""
    if name == CATEGORY:
        if len(path := value.split(CATEGORY_SEPARATOR)) <= depth:
            return None
        value = CATEGORY_SEPARATOR.join(path[: depth + 1])
    return documents.attribute_term(*value.split(":", 1)) if name == ATTRIBUTES else _normalize_name(value), value


def _group_keys(entries: Iterable[tuple[int, Any]]) -> dict[Any, list[int]]:
    groups = defaultdict(list)
    for key, value in entries:
        groups[value].append(key)
    return groups


def _find_shared(groups: Mapping[int, int]) -> dict[int, int]:
    """Return the entries whose value is not unique."""
    if len(set(groups.values())) == len(groups):
        return {}
    sizes = Counter(groups.values())
    return {key: group for key, group in groups.items() if sizes[group] > 1}


def _rank_values(counts: Iterable[tuple[str, int]]) -> list[tuple[str, int]]:
    """Return the most frequent values first, and equally frequent ones in alphabetical order."""
    return sorted(sorted(counts, key=itemgetter(0)), key=itemgetter(1), reverse=True)


def _merge_price_bands(counts: Mapping[int, int]) -> dict[str, list[int]]:
    """Merge adjacent price bands into a few ranges with similar numbers of offers."""
    range_size = sum(counts.values()) / _PRICE_RANGE_COUNT
    last_band = max(counts, default=0)
    ranges = {}
    bands = []
    size = 0
    for band in sorted(map(int, counts)):
        bands.append(band)
        if (size := size + counts[band]) >= range_size or band == last_band:
            low = PRICE_BOUNDS[bands[0] - 1] if bands[0] else 0
            high = PRICE_BOUNDS[band] - 1 if band < len(PRICE_BOUNDS) else ""
            ranges[f"{low}-{high}"] = bands
            bands = []
            size = 0
    return ranges
