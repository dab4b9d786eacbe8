"""Search execution: match, group by product, sort and paginate.

Does not read the database; seller and stock data come from the `RankingContext`. Each product is ranked by its best
offer, even if that offer is out of stock. The stock filter is applied after ranking, so stock changes never reorder
pages.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import islice
from typing import Any

from tantivy import Occur, Query

from coopnode.catalog import product_identity
from coopnode.catalog.models import (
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
from coopnode.catalog.product_identity import ProductMatchKind
from coopnode.catalog.search import query_parser, ranking, top_k
from coopnode.catalog.search.cursor import SearchCursor
from coopnode.catalog.search.documents import (
    FILTER_TERMS,
    KEY,
    LISTING_HASH,
    PRICE,
    PRODUCT,
    TITLE,
    UNIT_PRICE,
    currency_terms,
)
from coopnode.catalog.search.facets import NO_MATCH, MatchCounts
from coopnode.catalog.search.query_builder import SearchQueryBuilder, build_range_query
from coopnode.catalog.search.query_variants import ALL_TERMS, SYNONYM_THRESHOLD, SYNONYMS, QueryVariants
from coopnode.catalog.search.ranking import ScoreComponent
from coopnode.catalog.search.ranking_context import RankingContext, SellerSignals, group_sellers_by_score
from coopnode.catalog.search.top_k import QueryPartition, RankedHit, TieBreakShuffle, TopHits
from coopnode.common.units import BaseUnit
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES

_MAX_PAGE_OFFERS = 4_096  # Across all products of one page.
_SUBJECT_FIRST_THRESHOLD = 4_000
"""Above this many matches, it is faster to start with titles whose main noun is a query term, which rank first."""
_OFFERS_PER_RESULT = 8
"""Offers fetched per result slot, since some belong to the same product and many do not rank high enough."""
_SELLER_SORT_BATCH_SIZE = 2_000
"""Maximum number of offers ranked at once when sorting by distance or freshness."""
_STOCK_SAMPLE_SIZES = (300, 1_000)
"""Matches sampled to estimate the in-stock count: without and with the stock filter."""
_HOUR_MS = 3_600_000
_FRESHNESS_TIERS_MS = (_HOUR_MS, 24 * _HOUR_MS, 7 * 24 * _HOUR_MS, 30 * 24 * _HOUR_MS)
"""Freshness is sorted in tiers. Otherwise frequent publishers would always rank first and results would shift."""


class SearchExecutor:
    """Executes one search against one index snapshot."""

    def __init__(self, builder: SearchQueryBuilder, search: SearchQuery, ranking_context: RankingContext) -> None:
        self._searcher, self._schema = builder.searcher, builder.schema
        self._builder, self._search, self._ranking_context = builder, search, ranking_context
        self._cursor = SearchCursor.parse(search.cursor, search.sort) if search.cursor else None
        self._limit = min(max(search.limit, 0), MAX_PAGE_SIZE)
        self.currency = search.currency or self._get_default_currency()
        self._matched_variant = ALL_TERMS
        parsed = query_parser.parse_query(search.text)
        self._is_quoted = any(chunk.is_phrase for chunk in parsed.tokens)
        uses_price = search.sort is SearchSort.PRICE or search.price_from is not None or search.price_to is not None
        uses_unit_price = (
            search.measure is not None
            or search.sort is SearchSort.UNIT_PRICE
            or search.unit_price_from is not None
            or search.unit_price_to is not None
        )
        currency = self.currency if uses_price or uses_unit_price or search.currency else ""
        self.compiled = builder.compile_query(
            search, parsed, ranking_context.weights, currency=currency, measure=search.measure
        )
        if uses_unit_price and search.measure is None:
            measure = self._get_default_measure()
            self.compiled = builder.compile_query(
                search, parsed, ranking_context.weights, currency=currency, measure=measure
            )

    def execute(self) -> SearchResults:
        """Return one page of results."""
        for variant, match_counts in self._iter_matching_variants():
            return self._build_page(variant, match_counts)
        return SearchResults(0, True, (), (), "", False, self.currency)

    def find_offers(self, product_id: int) -> tuple[OfferHit, ...]:
        """Return all offers of one product, regardless of the search text."""
        shuffle = TieBreakShuffle(ranking.derive_query_seed(self._ranking_context.seed, f"{product_id}"), 1)
        text_query = self._builder.match_products([product_id])
        match_counts = self._count_matches(text_query, (product_id,))
        if not match_counts.total:  # An ungrouped listing: its product ID is its listing hash.
            text_query = Query.const_score_query(
                build_range_query(self._schema, LISTING_HASH, product_id, product_id), 0
            )
            match_counts = self._count_matches(text_query, (product_id, "alone"))
        top = self._fetch_top_hits(text_query, match_counts, shuffle, 1)
        rows = (row for row in top.rows if row.product_id == product_id)
        return tuple(
            self._build_offer(top, row)
            for row in rows
            if not self._search.in_stock or self._ranking_context.is_in_stock(row.listing_hash)
        )

    def find_top_hits(self, min_rows: int) -> tuple[int, TopHits]:
        """Return the match count and the best-ranked listings, without grouping them by product.

        Returns at least *min_rows* listings if that many match.
        """
        for variant, match_counts in self._iter_matching_variants():
            for top in self._iter_top_hits(variant, match_counts):
                if top.is_complete or len(top.rows) >= min_rows:
                    break
            return match_counts.total, top
        return 0, TopHits([], [], [], True, TieBreakShuffle(0))

    def _iter_matching_variants(self) -> Iterator[tuple[int, MatchCounts]]:
        """Yield the strictest query variant (literal, with synonyms, ...) that has matches, with its match counts."""
        for variant in self._variants.get_fallback_order(None if self._cursor is None else self._cursor.variant):
            match_counts = self._count_variant(variant)
            if not match_counts.total:
                continue
            if variant == ALL_TERMS and match_counts.total < SYNONYM_THRESHOLD and self._cursor is None:
                # With few matches, also try synonyms: other sellers may use a different name.
                expanded_counts = self._count_variant(SYNONYMS)
                if expanded_counts.total > match_counts.total:
                    variant, match_counts = SYNONYMS, expanded_counts
            self._matched_variant = variant
            yield variant, match_counts
            return

    def _count_variant(self, variant: int) -> MatchCounts:
        text_query = self._variants.build_query(variant)
        return NO_MATCH if text_query is None else self._count_matches(text_query, variant, facets=self._search.facets)

    def _count_matches(self, text_query: Query, text_key: Hashable, *, facets: bool = False) -> MatchCounts:
        """Count the listings that match *text_query* and the filters. *text_key* identifies the query in the cache."""
        normalized = replace(
            self._search,
            cursor="",
            limit=0,
            facets=False,
            explain=False,
            in_stock=False,
            grouping=ProductGrouping.SIMILAR,
        )
        allowed = self._get_allowed_sellers("")
        hidden = self._ranking_context.hidden, self._ranking_context.hidden_listings
        cache_key = normalized, text_key, hidden, None if allowed is None else frozenset(allowed)
        return self._builder.counter.count_matches(
            cache_key, self.build_query(text_query), facets=facets, max_matches=self.compiled.bounds.max_matches
        )

    def _get_text_query(self, variant: int) -> Query:
        """Return the Tantivy query for one variant of the search text, such as literal or with synonyms.

        Returns a query that matches everything if this search has no such variant.
        """
        text_query = self._variants.build_query(variant)
        return self._builder.match_all() if text_query is None else text_query

    @cached_property
    def _variants(self) -> QueryVariants:
        weights, synonyms_only = self._ranking_context.weights, self._search.synonyms_only
        return QueryVariants(
            self._builder, self.compiled, weights, is_quoted=self._is_quoted, synonyms_only=synonyms_only
        )

    def _iter_top_hits(self, variant: int, match_counts: MatchCounts) -> Iterator[TopHits]:
        """Yield ever longer lists of the top-ranked matches, until the caller has enough."""
        text_query, compiled = self._get_text_query(variant), self.compiled
        step, expected = self._choose_first_step(match_counts.total)
        seed = ranking.derive_query_seed(self._ranking_context.seed, self._search.text)
        shuffle = TieBreakShuffle(seed, expected if expected > top_k.FETCH_LIMITS[0] else match_counts.total)
        last_score = None
        if self._cursor is not None:
            shuffle, last_score = self._cursor.shuffle, -self._cursor.key[0]
        if (
            self._search.sort is SearchSort.RELEVANCE
            and variant == ALL_TERMS
            and compiled.subject_query is not None
            and match_counts.total > _SUBJECT_FIRST_THRESHOLD
            and match_counts.total * compiled.bounds.subject_share > self._limit
            and (last_score is None or last_score > compiled.bounds.max_other_score)
        ):
            yield self._fetch_subject_matches(compiled.subject_query, match_counts, shuffle)
        for next_step in range(step, len(top_k.FETCH_LIMITS)):
            yield self._fetch_top_hits(text_query, match_counts, shuffle, next_step)

    def _fetch_subject_matches(self, text_query: Query, match_counts: MatchCounts, shuffle: TieBreakShuffle) -> TopHits:
        """Return the top-ranked matches, considering only titles whose main noun is a query term."""
        max_hits = top_k.FETCH_LIMITS[top_k.FIRST_SHUFFLED_STEP]
        rounds: int | None = 0
        expected = match_counts.total * self.compiled.bounds.subject_share
        if self._cursor is not None:
            rounds = None
        elif expected > 2 * max_hits:
            # Limit the rounds to what is likely to fill a page; more would cost more than it saves.
            hits_per_round = expected / (max(shuffle.get_rounds(), default=0) + 1)
            rounds = 1 + int(_OFFERS_PER_RESULT * self._limit / hits_per_round)
        partitions = self._partition_by_seller_score(text_query, match_counts, self.compiled.bounds.max_other_score)
        return top_k.fetch_top_hits(
            self._searcher,
            self._schema,
            partitions,
            shuffle,
            top_k.FIRST_SHUFFLED_STEP,
            rounds=rounds,
            max_hits=0 if rounds else 2 * max_hits,
            all_rows=self._cursor is not None,
        )

    def _choose_first_step(self, total: int) -> tuple[int, int]:
        """Choose how many hits to fetch first. Return (index into `top_k.FETCH_LIMITS`, expected number of tied
        matches).

        A search for one common word starts with a larger fetch, because many of its matches have equal scores.
        """
        terms = [term for group in self.compiled.groups for term in group.terms]
        if self._search.sort is not SearchSort.RELEVANCE or len(terms) > 1 or (terms and self.compiled.filters):
            return 0, total
        if terms:
            words = (word for form in terms[0].forms for word in form.words)
            total = sum(self._searcher.doc_freq(TITLE, word) for word in words)
        return top_k.choose_first_step(total, all_tied=not terms), total

    # Query construction

    def build_query(self, text_query: Query | None, *, skip_facet: str = "") -> Query:
        """Combine a text query with all filters except those of the facet *skip_facet*."""
        return Query.boolean_query(self._build_clauses(text_query, skip_facet))

    def _build_clauses(self, text_query: Query | None, skip_facet: str = "") -> list[tuple[Occur, Query]]:
        must = [query for name, query in self.compiled.filters.items() if name != skip_facet]
        hidden = set(self._ranking_context.hidden)
        if skip_facet != "seller" and (allowed := self._get_allowed_sellers(skip_facet)) is not None:
            others = self._ranking_context.sellers.keys() - allowed
            if len(others) < len(allowed):
                hidden |= others
            else:
                must.append(self._builder.match_sellers(allowed) if allowed else Query.empty_query())
        clauses = [(Occur.Must, Query.const_score_query(query, 0)) for query in must]
        clauses.append((Occur.Must, self._builder.match_all() if text_query is None else text_query))
        if hidden:
            clauses.append((Occur.MustNot, self._builder.match_sellers(hidden)))
        if self._ranking_context.hidden_listings:
            clauses.append((Occur.MustNot, self._hidden_listings_query))
        return clauses

    @cached_property
    def _hidden_listings_query(self) -> Query:
        return self._builder.match_listings(self._ranking_context.hidden_listings)

    def _partition_by_seller_score(
        self, text_query: Query, match_counts: MatchCounts, skipped_max_score: int | None = None
    ) -> list[QueryPartition]:
        """Split a search into one query per group of sellers that have the same ranking bonus."""
        if self._search.sort is not SearchSort.RELEVANCE:
            return [QueryPartition(self.build_query(text_query), match_counts.total)]
        seller_counts = match_counts.sellers
        groups = [
            (sum(seller_counts[seller] for seller in present), score, present)
            for score, sellers in self._sellers_by_score.items()
            if (present := [seller for seller in sellers if seller in seller_counts])
        ]
        groups.sort(key=lambda group: len(group[2]))
        all_tied = not self.compiled.text_queries
        if len(groups) < 2:
            return [
                QueryPartition(
                    self.build_query(text_query),
                    match_counts.total,
                    groups[0][1] if groups else 0,
                    all_tied,
                    skipped_max_score,
                )
            ]
        clauses = self._build_clauses(text_query)
        partitions = []
        for count, score, sellers in groups[:-1]:
            seller_filter = Query.const_score_query(self._builder.match_sellers(sellers), 0)
            partitions.append(
                QueryPartition(
                    Query.boolean_query([*clauses, (Occur.Must, seller_filter)]),
                    count,
                    score,
                    all_tied,
                    skipped_max_score,
                )
            )
        others = self._builder.match_sellers([seller for *_, sellers in groups[:-1] for seller in sellers])
        remaining_count = match_counts.total - sum(partition.count for partition in partitions)
        query = Query.boolean_query([*clauses, (Occur.MustNot, others)])
        return [*partitions, QueryPartition(query, remaining_count, groups[-1][1], all_tied, skipped_max_score)]

    def _get_allowed_sellers(self, skip_facet: str) -> list[str] | None:
        """Return the sellers that pass the distance and seller criteria filters, or None if the search uses neither."""
        location = self._search.near
        within_m = None if location is None else location.within_m
        criteria = frozenset() if skip_facet == "criterion" else frozenset(self._search.criteria)
        if within_m is None and not criteria and self._search.sort is not SearchSort.DISTANCE:
            return None
        return [
            seller
            for seller, signals in self._ranking_context.sellers.items()
            if criteria <= signals.criteria
            and (within_m is None or (signals.distance_m is not None and signals.distance_m <= within_m))
            and (self._search.sort is not SearchSort.DISTANCE or signals.distance_m is not None)
        ]

    def _get_seller_features(self, signals: SellerSignals) -> tuple[int, int | None, int | None, int]:
        """Return a seller's ranking inputs: (number of seller criteria met, catalog age, distance, search radius)."""
        location = self._search.near
        if location is None:
            return len(signals.criteria), signals.age_ms, None, 0
        return len(signals.criteria), signals.age_ms, signals.distance_m, location.within_m or ranking.DEFAULT_RADIUS_M

    @cached_property
    def _sellers_by_score(self) -> Mapping[int, Sequence[str]]:
        """Sellers grouped by their ranking bonus, as computed by `ranking.score_seller`."""
        if self._search.near is None and self._ranking_context.sellers_by_score is not None:
            return self._ranking_context.sellers_by_score
        return group_sellers_by_score(
            self._ranking_context.weights,
            {seller: self._get_seller_features(signals) for seller, signals in self._ranking_context.sellers.items()},
        )

    # Ranking

    def _fetch_top_hits(
        self, text_query: Query, match_counts: MatchCounts, shuffle: TieBreakShuffle, step: int
    ) -> TopHits:
        sort = self._search.sort
        if sort in (SearchSort.DISTANCE, SearchSort.FRESHNESS):
            return self._rank_by_seller(self.build_query(text_query), match_counts, shuffle, step)
        column = {SearchSort.PRICE: PRICE, SearchSort.UNIT_PRICE: UNIT_PRICE}.get(sort, "")
        all_rows = self._cursor is not None or step + 1 == len(top_k.FETCH_LIMITS)
        partitions = self._partition_by_seller_score(text_query, match_counts)
        return top_k.fetch_top_hits(
            self._searcher, self._schema, partitions, shuffle, step, column=column, all_rows=all_rows
        )

    def _rank_by_seller(self, query: Query, match_counts: MatchCounts, shuffle: TieBreakShuffle, step: int) -> TopHits:
        """Sort matches by seller distance or by how recent the seller's catalog is. Queries only the top sellers."""
        counts = match_counts.sellers
        sellers_by_value: dict[int, list[str]] = defaultdict(list)
        for seller in counts:
            sellers_by_value[self._get_seller_sort_value(seller)].append(seller)
        ranks: dict[str, int] = {}
        offer_count, sorted_values = 0, sorted(sellers_by_value)
        for rank, value in enumerate(sorted_values):
            ranks.update(dict.fromkeys(sellers_by_value[value], rank))
            offer_count += sum(counts[seller] for seller in sellers_by_value[value])
            if offer_count >= (top_k.FETCH_LIMITS[step] if step else _OFFERS_PER_RESULT * self._limit):
                break
        top = top_k.fetch_top_hits(
            self._searcher,
            self._schema,
            [QueryPartition(top_k.build_seller_rank_query(self._schema, query, ranks), offer_count)],
            shuffle,
            step,
            max_hits=min(offer_count, _SELLER_SORT_BATCH_SIZE),
            all_rows=True,
        )
        max_score = max(ranks.values(), default=0) + 1
        rows = [row._replace(sort_value=sorted_values[max_score + row.sort_value]) for row in top.rows]
        is_complete = top.is_complete and len(ranks) == len(counts)
        return TopHits(rows, top.addresses, top.sample, is_complete, top.shuffle)

    def _get_seller_sort_value(self, seller: str) -> int:
        signals = self._ranking_context.sellers.get(seller, SellerSignals())
        if self._search.sort is SearchSort.DISTANCE:
            return signals.distance_m or 0
        age_ms = signals.age_ms
        return len(_FRESHNESS_TIERS_MS) if age_ms is None else sum(age_ms >= tier_ms for tier_ms in _FRESHNESS_TIERS_MS)

    # Result page

    def _build_page(self, variant: int, match_counts: MatchCounts) -> SearchResults:
        for top in self._iter_top_hits(variant, match_counts):
            products, last_row = self._collect_products(top)
            if len(products) >= self._limit or top.is_complete:
                break
        cursor = ""
        if last_row is not None and (last_row is not top.rows[-1] or not top.is_complete):
            cursor = str(SearchCursor(top.shuffle, variant, last_row.key))
        total, in_stock, exact = match_counts.total, 0, True
        if self._search.in_stock or self._search.facets:
            listing_hashes: Any = self._searcher.fast_field_values(
                LISTING_HASH, top.sample[: _STOCK_SAMPLE_SIZES[self._search.in_stock]]
            )  # Integers, according to the schema.
            exact = len(listing_hashes) == total
            in_stock = (
                sum(map(self._ranking_context.is_in_stock, listing_hashes)) * total // max(len(listing_hashes), 1)
            )
        if self._search.in_stock:
            total = in_stock
        facets = (
            self._build_facets(self._get_text_query(variant), match_counts, in_stock, exact)
            if self._search.facets
            else ()
        )
        is_partial_match = variant not in (ALL_TERMS, SYNONYMS)
        return SearchResults(
            total, exact or not self._search.in_stock, products, facets, cursor, is_partial_match, self.currency
        )

    def _build_facets(
        self, text_query: Query, match_counts: MatchCounts, in_stock: int, exact: bool
    ) -> tuple[SearchFacet, ...]:
        seller_criteria = {seller: signals.criteria for seller, signals in self._ranking_context.sellers.items()}
        selected, path = self.compiled.filters, self._search.category
        facets = self._builder.counter.build_facets(
            match_counts, lambda name: self.build_query(text_query, skip_facet=name), selected, path, seller_criteria
        )
        return (*facets, SearchFacet("stock", (FacetCount("yes", in_stock),) if in_stock else (), exact))

    def _collect_products(self, top: TopHits) -> tuple[tuple[ProductHit, ...], RankedHit | None]:
        """Group ranked hits into one page of products. Also return the last hit used, for the next page's cursor."""
        products: list[ProductHit] = []
        last_row: RankedHit | None = None
        first_rows = self._iter_first_rows(top.rows)
        # Without a stock filter, the first batch fills the page.
        while len(products) < self._limit and (batch := list(islice(first_rows, self._limit))):
            offers_by_product = self._fetch_product_offers(batch)
            for row in batch:
                offers = offers_by_product.get(self._get_group_id(row), ())
                last_row = row
                if self._search.in_stock and not any(
                    map(
                        self._ranking_context.is_in_stock,
                        (row.listing_hash, *(listing_hash for listing_hash, _ in offers)),
                    )
                ):
                    continue
                products.append(self._build_product(top, row, offers))
                if len(products) == self._limit:
                    break
        return tuple(products), last_row

    def _iter_first_rows(self, rows: Iterable[RankedHit]) -> Iterator[RankedHit]:
        """Yield the best-ranked hit of each product, skipping products that were shown on an earlier page."""
        seen: set[int] = set()
        after = None if self._cursor is None else self._cursor.key
        for row in rows:
            group_id = self._get_group_id(row)
            if group_id not in seen:
                seen.add(group_id)
                if after is None or row[:5] > after:
                    yield row

    def _get_group_id(self, row: RankedHit) -> int:
        """Return the ID that groups a hit in the results: its product ID, or its listing hash if it stands alone."""
        grouping = self._search.grouping
        if grouping is ProductGrouping.SIMILAR or (
            grouping is ProductGrouping.CODES
            and product_identity.get_match_kind(row.product_id) is not ProductMatchKind.TITLE
        ):
            return row.product_id
        return row.listing_hash

    def _fetch_product_offers(self, rows: Sequence[RankedHit]) -> dict[int, list[tuple[int, int | None]]]:
        """Map the ID of each product in the search hits *rows* to the (listing hash, price) of all its offers.

        Offers must pass the search's filters, but need not match its text.
        """
        product_ids = [
            row.product_id
            for row in rows
            if row.product_id != row.listing_hash and self._get_group_id(row) == row.product_id
        ]
        offers: dict[int, list[tuple[int, int | None]]] = defaultdict(list)
        if not product_ids:
            return offers
        product_query = self._builder.match_products(product_ids)
        hits = self._searcher.search(self.build_query(product_query), _MAX_PAGE_OFFERS, count=False).hits
        addresses = [address for _, address in hits]
        columns = (self._searcher.fast_field_values(name, addresses) for name in (PRODUCT, LISTING_HASH, PRICE))
        for product_id, listing_hash, price in zip(*columns, strict=True):
            offers[int(product_id)].append((int(listing_hash), None if price is None else int(price)))
        return offers

    def _build_offer(self, top: TopHits, row: RankedHit) -> OfferHit:
        key = bytes(self._searcher.doc(top.addresses[row.address_index])[KEY][0])
        member_id = key[:MEMBER_ID_BYTES]
        seller = self._ranking_context.sellers.get(member_id.hex())
        score = -row.sort_value if self._search.sort is SearchSort.RELEVANCE else 0
        return OfferHit(member_id, key[MEMBER_ID_BYTES:].decode(), score, None if seller is None else seller.distance_m)

    def _build_product(self, top: TopHits, row: RankedHit, offers: Sequence[tuple[int, int | None]]) -> ProductHit:
        offer = self._build_offer(top, row)
        prices = [price for _, price in offers if price is not None]
        grouped = row.product_id != row.listing_hash and self._get_group_id(row) == row.product_id
        return ProductHit(
            offer,
            row.product_id,
            product_identity.get_match_kind(row.product_id) if grouped else None,
            max(len(offers), 1),
            min(prices, default=None),
            self._explain_score(offer) if self._search.explain else (),
        )

    def _explain_score(self, offer: OfferHit) -> tuple[ScoreComponent, ...]:
        listing = self._ranking_context.get_listing(offer.member_id, offer.sku)
        if listing is None or self._search.sort is not SearchSort.RELEVANCE:
            return ()
        components = self._variants.explain_score(self._matched_variant, listing, offer.sku)
        seller = self._ranking_context.sellers.get(offer.member_id.hex())
        return (
            components
            if seller is None
            else (
                *components,
                *ranking.explain_seller_score(self._ranking_context.weights, *self._get_seller_features(seller)),
            )
        )

    # Defaults

    def _get_default_currency(self) -> str:
        terms = self._searcher.terms_with_prefix(FILTER_TERMS, "u", limit=1)
        return terms[0][0][1:].partition("/")[0].upper() if terms else ""

    def _get_default_measure(self) -> BaseUnit | None:
        """Return the measure, such as weight or volume, in which most matches are sold."""
        text_query = self.compiled.text_queries[0] if self.compiled.text_queries else None
        counts = {}
        for measure in BaseUnit:
            measure_query = Query.term_query(
                self._schema, FILTER_TERMS, currency_terms(self.currency, measure)[0], "basic"
            )
            query = Query.boolean_query([(Occur.Must, self.build_query(text_query)), (Occur.Must, measure_query)])
            counts[measure] = self._searcher.search(query, 1).count  # type: ignore[attr-defined]
        return max(BaseUnit, key=lambda candidate: counts[candidate])
