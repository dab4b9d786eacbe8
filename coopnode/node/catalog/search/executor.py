"""Search execution: match, sort, group by product and paginate.

A typical search makes three passes over the index: one for the ranked matches, one for the facets, and one for the
other offers of the page's products. It does not read the database; seller and stock data come from the
`RankingContext`. Each product is ranked by its best available offer; sold-out products come last.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from hashlib import blake2b
from itertools import chain, groupby, islice, takewhile
from operator import attrgetter
from typing import Any

from msgspec.structs import replace
from tantivy import Query

from coopnode.common.units import BaseUnit
from coopnode.node.catalog import product_identity
from coopnode.node.catalog.models import (
    MAX_PAGE_SIZE,
    FacetCount,
    OfferHit,
    ProductGrouping,
    ProductHit,
    SearchFacet,
    SearchQuery,
    SearchResults,
    SearchSort,
)
from coopnode.node.catalog.search import documents, engine, facets, filters, query_parser, ranking
from coopnode.node.catalog.search.cursor import SearchCursor
from coopnode.node.catalog.search.documents import (
    ATTRIBUTES,
    BRAND,
    BREVITY,
    CATEGORY,
    FAMILY,
    KEY,
    LISTING_HASH,
    PRICE,
    PRODUCT,
    SELLER,
    TERMS,
    UNIT_PRICE,
)
from coopnode.node.catalog.search.engine import with_score
from coopnode.node.catalog.search.ranking import SCORE_SCALE, ScoreComponent
from coopnode.node.catalog.search.ranking_context import RankingContext, SellerSignals
from coopnode.node.catalog.search.result_counts import ResultCounter, get_group_id, select_attributes
from coopnode.node.catalog.search.text_query import TextQuery
from coopnode.node.catalog.search.top_k import MAX_HITS, ROUND_SIZE, SOLD_OUT_OFFSET, HitOrder, RankedHit, RankedHits
from coopnode.node.catalog.search.vocabulary import Vocabulary
from coopnode.node.catalog.seller_share import get_seller_share
from coopnode.protocol.catalog import moderation
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.durations import HOUR_MS

MIN_RESULTS = 10
"""With fewer matches of all words, listings that have at least two of the words are shown too."""

# Hits fetched at first.
_MIN_WINDOW = 40
_OFFER_WINDOW = 1_000

_MAX_PAGE_OFFERS = 4_096  # Across all products of one page.
MAX_SELLER_OFFERS = 10
"""A seller's further offers of the same product are neither listed nor counted."""
_LISTING_PAGE_SIZE = 20
"""The first page of results that are read by offset. It is fixed, so that positions do not depend on the limit."""
_MAX_SKIPPED_HITS = 16
"""Hits to skip before querying again, when looking for other sellers."""
_MAX_UNUSED_HITS = 200
"""Hits of one seller to try."""
_FRESHNESS_TIERS_MS = (HOUR_MS, 24 * HOUR_MS, 7 * 24 * HOUR_MS, 30 * 24 * HOUR_MS)
"""Freshness is sorted in tiers. Otherwise frequent publishers would always rank first and results would shift."""
_SORT_COLUMNS = {SearchSort.PRICE: PRICE, SearchSort.UNIT_PRICE: UNIT_PRICE}
_Page = list[tuple[RankedHit, ProductHit]]
_Offers = Sequence[tuple[int, int | None]]
"""The (listing hash, price) of a product's offers."""


class SearchExecutor:
    """Executes one search against one index snapshot."""

    def __init__(self, vocabulary: Vocabulary, search: SearchQuery, context: RankingContext) -> None:
        self._searcher = vocabulary.searcher
        self._search = search
        self._context = context
        self._cursor = SearchCursor.parse(search.cursor) if search.cursor else None
        self._keys: dict[tuple[int, int], bytes] = {}
        self._is_relaxed_for_rivals = False
        """Whether other sellers have only looser matches. Together they then get one share of the first page."""
        self._get_group_id: Callable[[RankedHit], int] = (
            attrgetter("product_id")
            if search.grouping is ProductGrouping.SIMILAR
            else lambda hit: get_group_id(search.grouping, hit.listing_hash, hit.product_id)
        )
        self._shared_products = vocabulary.shared_products
        self._is_scored = search.sort is SearchSort.RELEVANCE
        self._limit = min(max(search.limit, 0), MAX_PAGE_SIZE)
        self._currency = search.currency or vocabulary.get_default_currency(context.own_seller)
        self._has_many_currencies = vocabulary.has_many_currencies and not search.currency
        parsed = query_parser.parse_query(search.text, partial(filters.is_filter_name, vocabulary))
        idfs = self._cursor.idfs if self._cursor else ()
        self._text = TextQuery(vocabulary, parsed, context.weights, idfs, is_one_seller=search.seller is not None)
        self._filters = filters.build_filters(search, parsed.filters, context, self._currency)
        self._excluded = [*filters.build_exclusions(context.hidden, context.hidden_listings), *self._text.excluded]
        if "unit price" in self._filters and search.measure is None:
            self._filters["currency"] = self._match_most_common_measure()

    def execute(self) -> SearchResults:
        """Return one page of results."""
        search = self._search
        seed = self._cursor.seed if self._cursor else ranking.derive_query_seed(self._context.seed, search.text)
        level, is_partial_match, hits = self._find_matches(seed, max(_MIN_WINDOW, 2 * self._limit))
        total, is_exact, counts = (hits.total, False, ()) if search.is_lookup else self._count_results(hits, level)
        page, last = self._collect_products(hits)
        shown = self._cursor.shown if self._cursor else frozenset()
        has_rivals = search.seller is None and not any(
            facet.name == SELLER and len(facet.counts) == 1 for facet in counts
        )
        if not self._cursor and has_rivals and (last is not None or hits.total > MAX_HITS):
            ranked = page
            page = self._share_page(hits, page)
            if page != ranked:  # The next page starts at the first result that lost its place.
                start = list(takewhile(page.__contains__, ranked))
                last = start[-1][0] if start and last else None
                shown = frozenset().union(*(self._digest(entry[0], seed) for entry in page if entry not in start))
        products = tuple(product for _, product in page)
        cursor = (
            "" if last is None else SearchCursor(seed, hits.first_page_total, level, last.key, self._text.idfs, shown)
        )
        return SearchResults(
            max(total, len(products)),
            is_exact,
            self._explain(products, level) if search.explain and search.sort is SearchSort.RELEVANCE else products,
            counts,
            str(cursor),
            is_partial_match and hits.total > 0,
            self._currency,
        )

    def list_offers(self, start: int, stop: int) -> tuple[int, list[OfferHit]]:
        """Return the number of matches and the listings at these positions, without grouping them by product."""
        seed = ranking.derive_query_seed(self._context.seed, self._search.text)
        _, _, hits = self._find_matches(seed, max(_MIN_WINDOW, 2 * stop))
        ordered = self._share_first_listings(hits, stop) if self._is_scored else iter(hits)
        total = hits.total
        if self._search.in_stock:
            available = (hit for hit in ordered if self._context.stock.is_in_stock(hit.listing_hash))
            leading = list(islice(available, stop + 1))
            ordered = iter(leading)
            total = len(leading)
            if total > stop:  # An estimate must not hide the next page.
                ungrouped = replace(self._search, grouping=ProductGrouping.NONE)
                total = max(total, ResultCounter(hits, ungrouped, self._context, lambda _: set()).count_total(True))
        return total, [self._build_offer(hit) for hit in islice(ordered, min(start, stop), stop)]

    def _share_first_listings(self, hits: RankedHits, stop: int) -> Iterator[RankedHit]:
        """Return all hits, starting with a first page of which no seller has more than their share."""
        share = get_seller_share(_LISTING_PAGE_SIZE)
        fair = islice(self._limit_per_seller(hits, share), 2 * share if self._is_relaxed_for_rivals else None)
        _, leading = next(groupby(fair, lambda hit: hit.is_sold_out), (False, fair))
        first = {hit.listing_hash: hit for hit in islice(leading, min(stop, _LISTING_PAGE_SIZE))}
        return chain(first.values(), (hit for hit in hits if hit.listing_hash not in first))

    def find_offers(self, product_id: int) -> tuple[OfferHit, ...]:
        """Return the offers of one product, up to MAX_SELLER_OFFERS per seller, regardless of the search text."""
        seed = ranking.derive_query_seed(self._context.seed, f"{product_id}")
        query = engine.match_term(TERMS, documents.product_term(product_id))
        if not engine.count_matches(self._searcher, query):  # An ungrouped listing: its product ID is its listing hash.
            query = engine.match_range(LISTING_HASH, product_id, product_id)
        hits = self._rank(with_score(query, 0), seed, _OFFER_WINDOW, is_text=False)

        def is_offer(hit: RankedHit) -> bool:
            # A link that was made from a quick document has the listing hash.
            return product_id in (hit.product_id, hit.listing_hash) and (
                not self._search.in_stock or self._context.stock.is_in_stock(hit.listing_hash)
            )

        return tuple(map(self._build_offer, self._limit_per_seller(hits, MAX_SELLER_OFFERS, is_offer)))

    def find_namesakes(self, listing: ListingRecord) -> list[ProductHit]:
        """Return one offer each of other products that have a listing's title, or a fingerprint of it as their ID."""
        fingerprints = list(filter(None, product_identity.compute_fingerprints(listing)))
        if not fingerprints:
            return []
        own_term, *terms = map(documents.product_term, fingerprints)
        # Indexing every title's product fingerprint would slow down imports. Moderation's is there already.
        terms += map(documents.fingerprint_term, moderation.compute_fingerprints(listing["title"], ""))
        query = engine.combine([engine.match_terms(TERMS, terms)], (), [engine.match_term(TERMS, own_term)])
        seed = ranking.derive_query_seed(self._context.seed, own_term)
        hits = self._rank(with_score(query, 0), seed, _MIN_WINDOW, is_text=False)
        best_hits = self._iter_best_hits(self._limit_per_seller(hits, get_seller_share(self._limit)))
        return [self._build_product(hit, (), ()) for hit in islice(best_hits, self._limit)]

    # Matching and sorting

    def _find_matches(self, seed: int, window: int) -> tuple[int, bool, RankedHits]:
        """Return (level, whether no listing has all words, matches) for the strictest level with enough matches."""
        text = self._text
        is_partial_match = False
        if not text.has_words:
            window = max(window, ROUND_SIZE + 1)
        levels = text.min_matches[:1] if self._search.synonyms_only else text.min_matches
        level = min(self._cursor.level, len(levels) - 1) if self._cursor else 0
        while True:
            hits = self._rank(self._match_text(text.build_scored(level)), seed, window, is_text=text.has_words)
            if self._cursor:
                hits.first_page_total = self._cursor.total
                is_partial_match = level > 0 and not engine.count_matches(
                    self._searcher, self._filter(text.build_filter(0))
                )
            elif level == 0:
                is_partial_match = not hits.total
            if self._cursor or level + 1 == len(levels) or self._is_relaxed_for_rivals:
                return level, is_partial_match, hits
            # Only an order by relevance keeps looser matches behind the better ones.
            is_next_close = self._search.sort is SearchSort.RELEVANCE and levels[level + 1] > 1
            unfiltered = hits  # A filter must not bring in matches that its facet has not counted.
            if is_next_close and self._filters and hits.total:
                query = self._match_text(text.build_filter(level))
                unfiltered = self._rank(query, seed, _MIN_WINDOW, *self._filters, is_text=False)
            if unfiltered.total >= (MIN_RESULTS if is_next_close else 1):
                self._is_relaxed_for_rivals = is_next_close and self._shuts_out_rivals(unfiltered, level + 1)
                if not self._is_relaxed_for_rivals:
                    return level, is_partial_match, hits
            level += 1

    def _shuts_out_rivals(self, hits: RankedHits, next_level: int) -> bool:
        """Return whether all hits are one seller's, while other sellers have matches at the next level."""
        if len(self._context.sellers) < 2 or not hits.starts_with_one_seller():
            return False
        seller = self._get_key(next(iter(hits)))[:MEMBER_ID_BYTES]
        looser = engine.exclude_sellers(
            self._filter(self._text.build_filter(next_level), *self._filters), [seller.hex()]
        )
        return engine.count_matches(self._searcher, looser) > 0 and not hits.exclude_sellers({seller}).total

    def _count_results(self, hits: RankedHits, level: int) -> tuple[int, bool, tuple[SearchFacet, ...]]:
        """Return the total, whether it is exact, and the facets. A facet is counted without its own filter."""
        search = self._search
        counter = ResultCounter(hits, search, self._context, self._find_stocked)
        total = counter.count_total(search.in_stock)
        if not (search.facets and hits.total):
            return total, counter.is_exact, ()

        def match_text(*conditions: Query) -> Query:
            return engine.combine([self._match_text(self._text.build_filter(level)), *conditions])

        def count_without(skipped: str, name: str, *conditions: Query) -> dict[str, SearchFacet]:
            query = match_text(*conditions)
            others = self._rank(query, hits.seed, _MIN_WINDOW, skipped, is_text=False)
            wider = ResultCounter(others, search, self._context, self._find_stocked)
            return wider.count_facets(self._searcher, partial(self._filter, query, skipped), [name])

        names = (CATEGORY, BRAND, SELLER, PRICE, *[ATTRIBUTES] * search.attribute_facet)
        counts = counter.count_facets(self._searcher, lambda: self._filter(match_text()), names)
        for name in self._filters.keys() & {SELLER, BRAND}:
            counts[name] = count_without(name, name)[name]
        if (search.price_from, search.price_to) != (None, None) or self._has_many_currencies:
            counts |= count_without(PRICE, PRICE, filters.match_currency(self._currency, None))
        if search.attribute_facet:
            selected = {
                name: count_without(documents.attribute_term(name, value), ATTRIBUTES)[ATTRIBUTES]
                for name, value in search.attributes[: facets.MAX_FACET_ATTRIBUTES]
            }
            counts[ATTRIBUTES] = select_attributes(counts[ATTRIBUTES], selected)
        in_stock = counter.count_total(True)
        stock = SearchFacet("stock", (FacetCount("yes", in_stock),) if in_stock else (), counter.is_complete)
        return total, counter.is_exact, (*counts.values(), stock)

    def _find_stocked(self, product_ids: set[int]) -> set[int]:
        offers = self._fetch_shared_offers(product_ids)
        return {key for key in product_ids & offers.keys() if any(self._context.stock.look_up(dict(offers[key])))}

    def _match_text(self, query: Query) -> Query:
        return engine.combine([query], (), [self._text.match_literally()] if self._search.synonyms_only else ())

    def _filter(self, query: Query, *skipped: str) -> Query:
        """Restrict a query by all filters except the *skipped* ones."""
        required = [with_score(condition, 0) for name, condition in self._filters.items() if name not in skipped]
        return engine.combine([query, *required], (), self._excluded)

    def _rank(self, query: Query, seed: int, window: int, *skipped: str, is_text: bool) -> RankedHits:
        sort = self._search.sort
        query = self._filter(query, *skipped)
        stock = None if self._search.is_lookup else self._context.stock
        if sort in _SORT_COLUMNS:
            return RankedHits(self._searcher, query, HitOrder(_SORT_COLUMNS[sort], stock=stock), seed, window)
        # The largest group of sellers needs no clause of its own: the others score their difference from it.
        groups = self._sellers_by_score
        base = max(groups, key=lambda score: len(groups[score]), default=0)
        bonuses = [
            with_score(engine.match_terms(SELLER, groups[score]), score - base) for score in groups if score != base
        ]
        order = HitOrder(score_offset=-base, stock=stock)
        required = [query if sort is SearchSort.RELEVANCE else with_score(query, 0)]
        if is_text and sort is SearchSort.RELEVANCE and self._context.weights.brevity:
            # Tantivy can multiply a score by a column but not add one. Multiplying a large constant has that effect.
            constant = self._context.weights.brevity * SCORE_SCALE * documents.BREVITY_DIVISOR
            order = HitOrder("", BREVITY, constant - base, stock)
            required.append(with_score(Query.all_query(), constant))
        return RankedHits(self._searcher, engine.combine(required, bonuses), order, seed, window)

    @cached_property
    def _sellers_by_score(self) -> Mapping[int, Sequence[str]]:
        """Sellers grouped by what they add to a score: their ranking bonus, or their negated distance or age."""
        precomputed = self._context.sellers_by_score
        if self._search.sort is SearchSort.RELEVANCE and self._search.near is None and precomputed is not None:
            return precomputed
        groups = defaultdict(list)
        for seller, signals in self._context.sellers.items():
            groups[self._score_seller(signals)].append(seller)
        return groups

    def _score_seller(self, signals: SellerSignals) -> int:
        if self._search.sort is SearchSort.DISTANCE:
            return -(signals.distance_m or 0)
        if self._search.sort is SearchSort.FRESHNESS:
            return -sum(signals.age_ms is None or signals.age_ms >= tier_ms for tier_ms in _FRESHNESS_TIERS_MS)
        return sum(ranking.score_seller(self._context.weights, *self._get_seller_features(signals)))

    def _get_seller_features(self, signals: SellerSignals) -> tuple[int, int | None, int | None, int]:
        """Return a seller's ranking inputs: (number of seller criteria met, catalog age, distance, search radius)."""
        location = self._search.near
        if location is None:
            return len(signals.criteria), signals.age_ms, None, 0
        return len(signals.criteria), signals.age_ms, signals.distance_m, location.within_m or ranking.DEFAULT_RADIUS_M

    def _match_most_common_measure(self) -> Query:
        """Return the currency filter for the measure, such as weight or volume, that most sellers use."""
        matches = self._filter(self._text.build_filter(0))
        options = [filters.match_currency(self._currency, measure) for measure in BaseUnit]
        queries = [engine.combine([matches, option]) for option in options]
        return options[facets.choose_by_sellers(self._searcher, queries, self._context.own_seller)]

    # Seller share

    def _share_page(self, hits: RankedHits, ranked: _Page) -> _Page:
        """Give the places that sellers hold beyond their share of a first page to the next results of other sellers."""
        share = get_seller_share(self._limit)
        counts = Counter[bytes]()
        kept: _Page = []
        surplus: _Page = []
        # An available result never yields to a sold-out one, and only those are left if the page has reached them.
        has_sold_out = bool(ranked) and ranked[-1][0].is_sold_out
        for hit, product in ranked:
            counts[product.offer.member_id] += 1
            is_kept = counts[product.offer.member_id] <= share or (has_sold_out and not hit.is_sold_out)
            (kept if is_kept else surplus).append((hit, product))
        if len(kept) == self._limit:
            return ranked
        shown = {group for hit, _ in kept for group in self._list_groups(hit)}

        def is_new(hit: RankedHit) -> bool:
            is_available = not self._search.in_stock or self._context.stock.is_in_stock(hit.listing_hash)
            return is_available and shown.isdisjoint(self._list_groups(hit))

        promoted = []
        room = self._limit - len(kept)
        if self._is_relaxed_for_rivals:
            room = min(room, max(2 * share - len(kept), 0))
        for hit in islice(self._limit_per_seller(hits, share, is_new, counts), room):
            if hit.is_sold_out and not has_sold_out:
                break
            shown.update(self._list_groups(hit))
            promoted.append(hit)
        kept += [entry for entry in surplus if shown.isdisjoint(self._list_groups(entry[0]))]
        page = sorted(kept[: self._limit - len(promoted)], key=lambda entry: entry[0].key)
        return sorted(page + self._collect_products(promoted)[0], key=lambda entry: entry[0].sort_value)

    def _limit_per_seller(
        self,
        hits: RankedHits,
        share: int,
        is_wanted: Callable[[RankedHit], bool] = bool,
        taken: Mapping[bytes, int] | None = None,
    ) -> Iterator[RankedHit]:
        """Yield the wanted hits until each seller has *share*, including those already *taken*.

        The work does not grow with a seller's listings: the query is repeated without the sellers that are done.
        """
        counts = Counter(taken)
        unused = Counter[bytes]()
        seen = set[bytes]()
        done = {seller for seller, count in counts.items() if count >= share}
        while True:
            skipped = 0
            for hit in hits.exclude_sellers(done) if done else hits:
                key = self._get_key(hit)
                if (seller := key[:MEMBER_ID_BYTES]) in done:
                    if (skipped := skipped + 1) > _MAX_SKIPPED_HITS:
                        break
                elif key not in seen:
                    seen.add(key)
                    if is_wanted(hit):
                        counts[seller] += 1
                        yield hit
                    else:
                        unused[seller] += 1
                    if counts[seller] >= share or unused[seller] >= _MAX_UNUSED_HITS:
                        done.add(seller)
            else:
                return

    def _list_groups(self, hit: RankedHit) -> list[int]:
        """Return the IDs of the product and the family that count as shown with a hit."""
        return [
            self._get_group_id(hit),
            *([hit.family_id] if hit.family_id and self._search.group_variants else []),
        ]

    def _digest(self, hit: RankedHit, seed: int) -> set[int]:
        """Return short hashes of `_list_groups`. They are keyed, so that no seller can prepare a collision."""
        hashes = (blake2b(b"%d %d" % (seed, group), digest_size=4) for group in self._list_groups(hit))
        return {int.from_bytes(group_hash.digest()) for group_hash in hashes}

    def _get_key(self, hit: RankedHit) -> bytes:
        """Return the member ID and SKU. The seller bits of the listing hash would let a seller pose as a rival."""
        address = hit.address.segment_ord, hit.address.doc
        if (key := self._keys.get(address)) is None:
            key = self._keys[address] = bytes(self._searcher.doc(hit.address)[KEY][0])
        return key

    # Result page

    def _collect_products(self, hits: Iterable[RankedHit]) -> tuple[_Page, RankedHit | None]:
        """Group ranked hits into one page of products. Also return the last hit used, if more results follow."""
        products: _Page = []
        best_hits = self._iter_best_hits(hits)
        is_in_stock = self._context.stock.is_in_stock
        # Without a stock filter, the first batch fills the page.
        while batch := list(islice(best_hits, self._limit)):
            offers_by_product = self._fetch_offers(batch)
            variants_by_family = self._fetch_variants(batch)
            for hit in batch:
                offers = offers_by_product.get(self._get_group_id(hit), ())
                if self._search.in_stock and not any(map(is_in_stock, (hit.listing_hash, *dict(offers)))):
                    continue
                products.append((hit, self._build_product(hit, offers, variants_by_family.get(hit.family_id or 0, ()))))
                if len(products) == self._limit:
                    is_last = hit is batch[-1] and next(best_hits, None) is None
                    return products, None if is_last else hit
        return products, None

    def _iter_best_hits(self, hits: Iterable[RankedHit]) -> Iterator[RankedHit]:
        """Yield the best-ranked hit of each product and variant family, except those shown on an earlier page."""
        products: set[int] = set()
        families: set[int] = set()
        search = self._search
        cursor = self._cursor
        for hit in hits:
            group_id = self._get_group_id(hit)
            if group_id in products:
                continue
            if hit.family_id is not None and search.group_variants:
                # A skipped variant does not count as shown, or a seller could hide a whole family by copying its GTIN.
                if hit.family_id in families or (
                    search.in_stock and not self._context.stock.is_in_stock(hit.listing_hash)
                ):
                    continue
                families.add(hit.family_id)
            products.add(group_id)
            if cursor is None or (
                hit.key > cursor.key and not (cursor.shown and cursor.shown & self._digest(hit, cursor.seed))
            ):
                yield hit

    def _fetch_offers(self, hits: Sequence[RankedHit]) -> Mapping[int, _Offers]:
        """Return the offers of the hits' products that pass the filters, whether or not they match the text."""
        grouped = [hit for hit in hits if self._get_group_id(hit) != hit.listing_hash]
        prices: Any = self._searcher.fast_field_values(PRICE, [hit.address for hit in grouped])
        offers = {hit.product_id: [(hit.listing_hash, price)] for hit, price in zip(grouped, prices, strict=True)}
        return {**offers, **self._fetch_shared_offers(offers)}

    def _fetch_shared_offers(self, product_ids: Collection[int]) -> Mapping[int, _Offers]:
        return self._fetch_by_column(PRODUCT, self._shared_products.list_terms(product_ids))

    def _fetch_variants(self, hits: Sequence[RankedHit]) -> Mapping[int, _Offers]:
        """Return the variants of the hits that pass the filters, by family ID."""
        terms = [documents.family_term(hit.family_id) for hit in hits if hit.family_id is not None]
        return self._fetch_by_column(FAMILY, terms if self._search.group_variants else [])

    def _fetch_by_column(self, column: str, terms: list[str]) -> Mapping[int, _Offers]:
        offers = defaultdict(list)
        if terms:
            query = self._filter(with_score(engine.match_terms(TERMS, terms), 0))
            addresses = [address for _, address in self._searcher.search(query, _MAX_PAGE_OFFERS, count=False).hits]
            if len(addresses) == _MAX_PAGE_OFFERS:  # The largest seller must not use up the limit.
                [(seller, _)] = Counter(facets.count_values(self._searcher, query, [SELLER])[SELLER]).most_common(1)
                parts = (
                    engine.exclude_sellers(query, [seller]),
                    engine.combine([query, engine.match_term(SELLER, seller)]),
                )
                addresses = [
                    address for part in parts for _, address in self._searcher.search(part, _MAX_PAGE_OFFERS).hits
                ]
            columns: Any = (self._searcher.fast_field_values(name, addresses) for name in (column, LISTING_HASH, PRICE))
            for group_id, listing_hash, price in zip(*columns, strict=True):
                offers[group_id].append((listing_hash, price))
        return offers

    def _build_offer(self, hit: RankedHit) -> OfferHit:
        key = self._get_key(hit)
        member_id = key[:MEMBER_ID_BYTES]
        seller = self._context.sellers.get(member_id.hex())
        score = SOLD_OUT_OFFSET * hit.is_sold_out - hit.sort_value if self._is_scored else 0
        return OfferHit(member_id, key[MEMBER_ID_BYTES:].decode(), score, None if seller is None else seller.distance_m)

    def _build_product(self, hit: RankedHit, offers: _Offers, variants: _Offers) -> ProductHit:
        is_grouped = self._get_group_id(hit) != hit.listing_hash
        kind = product_identity.get_match_kind(hit.product_id) if is_grouped else None
        if len(offers) == 1 and not variants:
            price = offers[0][1]
            return ProductHit(self._build_offer(hit), hit.product_id, kind, 1, price, is_sold_out=bool(hit.is_sold_out))
        prices = dict([*offers, *variants])
        states = zip(prices.values(), self._context.stock.look_up(prices), strict=True)
        available = [price for price, is_in_stock in states if is_in_stock is not False]
        return ProductHit(
            self._build_offer(hit),
            hit.product_id,
            kind,
            _count_offers(offers),
            min([price for price in available or prices.values() if price is not None], default=None),
            variant_count=len(variants) or 1,
            has_available_choice=len(offers) + len(variants) > 1 and bool(available),
            is_sold_out=not available if prices else bool(hit.is_sold_out),
        )

    def _explain(self, products: Sequence[ProductHit], level: int) -> tuple[ProductHit, ...]:
        keys = [product.offer.member_id + product.offer.sku.encode() for product in products]
        explained = []
        for product, components in zip(products, self._text.explain(keys, level), strict=True):
            seller = self._context.sellers.get(product.offer.member_id.hex(), SellerSignals())
            bonuses = ranking.explain_seller_score(self._context.weights, *self._get_seller_features(seller))
            brevity = product.offer.score - sum(component.score for component in (*components, *bonuses))
            if brevity and self._text.has_words:
                components.append(ScoreComponent("rank_brevity", brevity, "Shorter titles get more points."))
            explained.append(replace(product, score_components=(*components, *bonuses)))
        return tuple(explained)


def _count_offers(offers: _Offers) -> int:
    if len(offers) <= MAX_SELLER_OFFERS:
        return len(offers) or 1
    counts = Counter(listing_hash % 2**documents.SELLER_BITS for listing_hash, _ in offers)
    return sum(min(count, MAX_SELLER_OFFERS) for count in counts.values())
