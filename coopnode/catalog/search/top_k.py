"""Top-k retrieval with fair, seeded tie-breaking. Stock is ignored, so positions stay stable during pagination.

There may be too many tied matches to fetch and shuffle them all. Listings are therefore hashed into buckets, and the
seed assigns the buckets to ordered groups (*rounds*) of a few hundred matches. The query boosts the first rounds so
that they are fetched first. Matches are then shuffled within each round.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, NamedTuple

import tantivy
from tantivy import Occur, Order, Query

from coopnode.catalog.search import ranking
from coopnode.catalog.search.documents import (
    BUCKET_COUNT,
    FILTER_TERMS,
    LISTING_HASH,
    PRODUCT,
    SELLER,
    SELLER_BITS,
    bucket_term,
    get_bucket,
)

FETCH_LIMITS = (384, 5_000, 1_000, 5_000, 20_000)
"""Number of matches fetched at each attempt ("step"). The next step is used if one is not enough."""
FIRST_SHUFFLED_STEP = 2
"""Index into `FETCH_LIMITS` from which the query itself boosts a seeded sample of the matches to break ties.

With few ties, that costs more than it saves.
"""
_STEP_MATCH_LIMITS = (1_500, 10_000)
"""Match counts up to which the first or second step probably fetches everything tied with the best match."""
_INITIAL_ROWS = 64
"""Rows ranked initially, plus ties with the last one. This is enough for a first page."""
_ROUND_SIZE = 512
"""Approximate number of matches per tie-break group ("round"); larger if a single hash bucket holds more."""
_SELLER_MASK = 2**SELLER_BITS - 1
SortKey = tuple[int, int, int, int, int]
"""A match's ascending sort key: the first five fields of `RankedHit`."""


class RankedHit(NamedTuple):
    """A match and its position. Instances compare in ranking order."""

    sort_value: int
    """The negated score, or the value of the sort field."""
    round: int
    turn: int
    """Number of tied offers of the same seller that come before this one."""
    seller_key: int
    listing_key: int
    """Seeded tie-break keys of the seller and the listing."""
    listing_hash: int
    product_id: int
    address_index: int
    """Index into `TopHits.addresses`."""

    @property
    def key(self) -> SortKey:
        """The hit's sort key. It stays valid when the index changes, so a pagination cursor can hold it."""
        return self[:5]


@dataclass(frozen=True, slots=True)
class TieBreakShuffle:
    """Parameters for shuffling search results with equal scores. They must stay the same on every page."""

    seed: int
    total: int = 0
    """Match count at the time of the first page, or 0 if not known yet."""

    def get_rounds(self) -> Sequence[int]:
        """Return a group number ("round") for each hash bucket of listings. Among tied matches, lower rounds rank
        first.

        Returns an empty sequence if there are few enough matches to shuffle them all at once.
        """
        if self.total <= FETCH_LIMITS[0]:
            return ()
        return _assign_rounds(self.seed, max(_ROUND_SIZE * BUCKET_COUNT // self.total, 1))

    def count_fetchable_rounds(self, max_hits: int) -> int:
        """Return how many groups of tied matches ("rounds") a fetch of *max_hits* hits can cover, at least 1."""
        return max(max_hits * 9 // (10 * max(_ROUND_SIZE, self.total // BUCKET_COUNT)), 1)


def choose_first_step(expected: int, *, all_tied: bool) -> int:
    """Choose how many search hits to fetch first, as an index into `FETCH_LIMITS`.

    *expected* is the number of matches that may have equal scores. Set *all_tied* if all scores are known to be equal.
    """
    if all_tied and expected // BUCKET_COUNT * 10 > FETCH_LIMITS[FIRST_SHUFFLED_STEP] * 9:
        return FIRST_SHUFFLED_STEP + 1 + (expected // BUCKET_COUNT * 10 > FETCH_LIMITS[FIRST_SHUFFLED_STEP + 1] * 9)
    limits = (FETCH_LIMITS[0],) if all_tied else _STEP_MATCH_LIMITS
    return next((step for step, limit in enumerate(limits) if expected <= limit), FIRST_SHUFFLED_STEP)


@lru_cache(maxsize=64)
def _assign_rounds(seed: int, buckets_per_round: int) -> Sequence[int]:
    rounds = [0] * BUCKET_COUNT
    multiplier, offset, prime = ranking.get_hash_parameters(seed)
    keys = [(number * multiplier + offset) % prime for number in range(1, BUCKET_COUNT + 1)]
    for position, bucket in enumerate(sorted(range(BUCKET_COUNT), key=keys.__getitem__)):
        rounds[bucket] = position // buckets_per_round
    return tuple(rounds)


@dataclass(frozen=True, slots=True)
class QueryPartition:
    """A search query restricted to a group of sellers that have the same ranking `bonus`, such as for being nearby.

    One query per group is faster than having the index add each seller's bonus to every match.
    """

    query: Query
    count: int
    """Number of matches."""
    bonus: int = 0
    all_tied: bool = False
    """Whether all matches have the same score."""
    skipped_max_score: int | None = None
    """Highest possible score of the matches that the query skips, or None if it skips none."""


@dataclass(frozen=True, slots=True)
class TopHits:
    """The top-ranked matches of a search, in their final order."""

    rows: list[RankedHit]
    addresses: list[tantivy.DocAddress]
    sample: list[tantivy.DocAddress]
    """All fetched matches, including those whose position is not certain."""
    is_complete: bool
    """Whether `rows` is the entire ranking."""
    shuffle: TieBreakShuffle


def fetch_top_hits(
    searcher: tantivy.Searcher,
    schema: tantivy.Schema,
    partitions: Sequence[QueryPartition],
    shuffle: TieBreakShuffle,
    step: int,
    *,
    column: str = "",
    rounds: int | None = None,
    max_hits: int = 0,
    all_rows: bool = False,
) -> TopHits:
    """Return the top-ranked matches, sorted by score or else ascending by the index field *column*.

    Fetches `FETCH_LIMITS[step]` hits, or *max_hits* if that is larger. Tied matches are fetched in random groups, and
    *rounds* sets how many groups are fetched first. By default only enough hits for one page are ranked; *all_rows*
    ranks as many as the fetch allows.
    """
    max_hits = max(max_hits, FETCH_LIMITS[step])
    candidates: list[tuple[float, tantivy.DocAddress]] = []
    cutoff: float | None = None
    round_query = None
    if step >= FIRST_SHUFFLED_STEP and rounds != 0 and not column and (bucket_rounds := shuffle.get_rounds()):
        # If all matches are tied, one round fills a page. Otherwise the best matches are spread over all rounds.
        hit_budget = max(max_hits, FETCH_LIMITS[FIRST_SHUFFLED_STEP + 1])
        round_count = rounds or (
            1 if partitions[0].all_tied and not all_rows else shuffle.count_fetchable_rounds(hit_budget)
        )
        terms = [bucket_term(bucket) for bucket, round_number in enumerate(bucket_rounds) if round_number < round_count]
        clauses = [(Occur.Should, Query.term_query(schema, FILTER_TERMS, term, "basic")) for term in terms]
        round_query = Query.const_score_query(Query.boolean_query(clauses), 0.5)
    for partition in partitions:
        hits, boundary = _search_partition(searcher, partition, round_query, max_hits, column)
        candidates.extend(hits)
        if boundary is not None:
            # Some matches tied with the last one may not have been fetched.
            cutoff = boundary if cutoff is None else min(cutoff, boundary) if column else max(cutoff, boundary)
    sample = [address for _, address in candidates]
    if cutoff is not None:
        candidates = [hit for hit in candidates if (hit[0] < cutoff if column else hit[0] > cutoff)]
    is_complete = cutoff is None
    # If only subject matches were requested, a page needs just the first few.
    row_count = _INITIAL_ROWS << 2 * (step if rounds is None else 1)
    if not all_rows and len(candidates) > row_count:
        if len(partitions) > 1:
            candidates.sort(key=_get_hit_value, reverse=not column)
        boundary = candidates[row_count - 1][0]
        row_count = next(
            (position for position in range(row_count, len(candidates)) if candidates[position][0] != boundary),
            len(candidates),
        )
        is_complete = is_complete and row_count == len(candidates)
        candidates = candidates[:row_count]
    addresses = [address for _, address in candidates]
    rows = _break_ties(searcher, [int(value if column else -value) for value, _ in candidates], addresses, shuffle)
    return TopHits(rows, addresses, sample, is_complete, shuffle)


def _get_hit_value(hit: tuple[float, tantivy.DocAddress]) -> float:
    return hit[0]


def _search_partition(
    searcher: tantivy.Searcher, partition: QueryPartition, round_query: Query | None, max_hits: int, column: str
) -> tuple[list[tuple[float, tantivy.DocAddress]], float | None]:
    """Search the listings of one group of sellers. Return (top hits with their scores or sort values, cutoff).

    The cutoff is the best score or sort value that an omitted match could have, or None if none was omitted.
    """
    query = partition.query
    if round_query is not None:
        # If all matches are tied, later rounds can be skipped entirely.
        query = Query.boolean_query(
            [(Occur.Must, query), (Occur.Must if partition.all_tied else Occur.Should, round_query)]
        )
    if column:
        result = searcher.search(query, max_hits, count=False, order_by_field=column, order=Order.Asc)
    else:
        result = searcher.search(query, max_hits, count=False)
    hits = [(value + partition.bonus, address) for value, address in result.hits] if partition.bonus else result.hits
    skipped_score = (
        partition.skipped_max_score
        if partition.skipped_max_score is not None
        else 0
        if partition.all_tied and round_query is not None
        else None
    )
    if len(hits) == partition.count or (len(hits) < max_hits and skipped_score is None):
        return hits, None
    bound = 0 if skipped_score is None else skipped_score + partition.bonus
    return hits, max(bound, hits[-1][0]) if len(hits) == max_hits else bound


def _break_ties(
    searcher: tantivy.Searcher,
    sort_values: Sequence[int],
    addresses: list[tantivy.DocAddress],
    shuffle: TieBreakShuffle,
) -> list[RankedHit]:
    """Rank matches. Within a tie, every seller's first offer comes before any seller's second."""
    listing_hashes: Any = searcher.fast_field_values(LISTING_HASH, addresses)  # Integers, according to the schema.
    product_ids: Any = searcher.fast_field_values(PRODUCT, addresses)
    rounds = shuffle.get_rounds()
    multiplier, offset, prime = ranking.get_hash_parameters(shuffle.seed)
    round_numbers = (
        [rounds[get_bucket(listing_hash)] for listing_hash in listing_hashes] if rounds else [0] * len(listing_hashes)
    )
    keyed = [
        (
            value,
            round_number,
            ((listing_hash & _SELLER_MASK) * multiplier + offset) % prime,
            (listing_hash * multiplier + offset) % prime,
            index,
        )
        for index, (value, round_number, listing_hash) in enumerate(
            zip(sort_values, round_numbers, listing_hashes, strict=True)
        )
    ]
    keyed.sort()
    rows, turn, previous = [], 0, (0, -1, 0)
    for value, round_number, seller_key, listing_key, index in keyed:
        current = value, round_number, seller_key
        turn = turn + 1 if previous == current else 0
        previous = current
        rows.append(
            RankedHit(
                value, round_number, turn, seller_key, listing_key, listing_hashes[index], product_ids[index], index
            )
        )
    rows.sort()
    return rows


def build_seller_rank_query(schema: tantivy.Schema, query: Query, ranks: Mapping[str, int]) -> Query:
    """Restrict *query* to the sellers in *ranks*, and score matches so that the smallest rank comes first."""
    max_score = max(ranks.values(), default=0) + 1
    clauses = [
        (Occur.Should, Query.const_score_query(Query.term_query(schema, SELLER, seller, "basic"), max_score - rank))
        for seller, rank in ranks.items()
    ]
    return Query.boolean_query(
        [(Occur.Must, Query.const_score_query(query, 0)), (Occur.Must, Query.boolean_query(clauses))]
    )
