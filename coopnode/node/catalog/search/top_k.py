"""Reads the matches of a query in ranking order, with fair, seeded tie-breaking.

Among ties, every seller's first offer comes before any seller's second. That needs all tied matches, so hits are
fetched in growing windows; the first one nearly always fills a page. A tie that is too large to fetch, such as the
whole catalog, is served in *rounds*: seeded samples of the listings' hash buckets. Sold-out listings move to the
end only after ties are broken, so that no listing's position depends on the stock of another.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import accumulate, groupby, takewhile
from operator import itemgetter
from typing import Any, NamedTuple

import tantivy
from tantivy import Order, Query

from coopnode.node.catalog.search import documents, engine, facets, ranking
from coopnode.node.catalog.search.cursor import SortKey
from coopnode.node.catalog.search.documents import (
    BUCKET_COUNT,
    FAMILY,
    LISTING_HASH,
    PRODUCT,
    SELLER,
    SELLER_BITS,
    TERMS,
)
from coopnode.node.catalog.search.stock_bitmap import StockBitmap

MAX_HITS = 20_000
"""The ranking ends after about this many matches."""
ROUND_SIZE = 512
"""The largest tie that is shuffled as a whole, and the approximate number of matches in a round."""
SOLD_OUT_OFFSET = 2**66
"""Added to the sort value of a sold-out listing. It is far above any score or price."""
_WINDOW_GROWTH = 4
_CODE_VALUE = 1 - ranking.CODE_MATCH_SCORE
_SELLER_MASK = 2**SELLER_BITS - 1
_ID_COLUMNS = LISTING_HASH, PRODUCT, FAMILY
_Match = tuple[int, int, int, int | None, tantivy.DocAddress]
"""(sort value, listing hash, product ID, family ID, address)"""


class RankedHit(NamedTuple):
    """A match and its position. Instances compare in ranking order."""

    sort_value: int
    """The negated score, or the value of the sort column."""
    round: int
    turn: int
    """Number of tied offers of the same seller that come before this one."""
    seller_key: int
    listing_key: int
    """Seeded tie-break keys of the seller and the listing."""
    listing_hash: int
    product_id: int
    family_id: int | None
    address: tantivy.DocAddress

    @property
    def key(self) -> SortKey:
        """The hit's sort key. It stays valid when the index changes, so a pagination cursor can hold it."""
        return self[:5]

    @property
    def is_sold_out(self) -> bool:
        """Whether the hit was moved behind the available ones."""
        return self.sort_value > SOLD_OUT_OFFSET // 2


class HitOrder(NamedTuple):
    """How matches are ordered: ascending by *column* if there is one, and otherwise by descending score."""

    column: str = ""
    weight_column: str | None = None
    """A column by which Tantivy multiplies scores."""
    score_offset: int = 0
    """A constant that every score includes and that is subtracted again."""
    stock: StockBitmap | None = None
    """If given, sold-out listings come last."""


class RankedHits:
    """The matches of one query. Creating it runs the query once; iterating runs it again only if needed."""

    def __init__(self, searcher: tantivy.Searcher, query: Query, order: HitOrder, seed: int, window: int) -> None:
        self._searcher = searcher
        self._query = query
        self._order = order
        self._window = window
        self.seed = seed
        self._multiplier, self._offset, self._prime = ranking.get_hash_parameters(seed)
        # Fetching more hits costs far less than repeating the query. Their columns are read only when needed.
        result = self._search(query, max(window, facets.MAX_COUNTED))
        self._hits = result.hits
        self._addresses = list(map(itemgetter(1), self._hits))
        self._stock_states: dict[int, bool | None] = {}
        self._columns: dict[str, Sequence[Any]] = {}
        self.total: int = result.count  # type: ignore[attr-defined]  # Missing from the type stubs.
        self.first_page_total = self.total
        """Determines the size of rounds, which must not change between pages."""

    @cached_property
    def _first_window(self) -> list[_Match]:
        return self._read(self._hits[: self._window], 0)

    def exclude_sellers(self, member_ids: Iterable[bytes]) -> RankedHits:
        """Run the query again without these sellers."""
        query = engine.exclude_sellers(self._query, [member_id.hex() for member_id in member_ids])
        return RankedHits(self._searcher, query, self._order, self.seed, self._window)

    def read_ids(self, *, large_sample: bool) -> Sequence[Sequence[Any]]:
        """Return the listing hashes, product IDs and family IDs of the matches, or of a sample if there are many."""
        if large_sample or self.total <= facets.MAX_COUNTED:
            return list(map(self.read_column, _ID_COLUMNS))
        return list(zip(*self._first_window, strict=True))[1:4]

    def read_column(self, name: str) -> Sequence[Any]:
        """Return an integer column of the first MAX_COUNTED matches or more."""
        if name not in self._columns:
            self._columns[name] = self._searcher.fast_field_values(name, self._addresses)
        return self._columns[name]

    def look_up_stock(self, stock: StockBitmap, listing_hashes: Sequence[int]) -> Mapping[int, bool | None]:
        """Return whether each listing is in stock. The order of the hits then rests on the same answers."""
        self._stock_states = dict(zip(listing_hashes, stock.look_up(listing_hashes), strict=True))
        return self._stock_states

    def starts_with_one_seller(self) -> bool:
        """Return whether the first window seems to hold only one seller's matches. Runs no query."""
        return len({match[1] & _SELLER_MASK for match in self._first_window}) == 1

    def __iter__(self) -> Iterator[RankedHit]:
        stock = self._order.stock
        sold_out = []
        if stock is None:
            yield from self._iter_ranked()
            return
        hashes = list(map(itemgetter(1), self._first_window))
        states = self._stock_states
        by_code = hashes[: bisect_left(self._first_window, _CODE_VALUE, key=itemgetter(0))]
        # The product that a code names stays first even if nobody has it.
        if by_code and set(stock.look_up(by_code)) == {False}:
            states = states | dict.fromkeys(by_code)
        for hit in self._iter_ranked():
            key = hit.listing_hash
            if (states[key] if key in states else stock.look_up([key])[0]) is False:
                sold_out.append(hit)
            else:
                yield hit
        yield from (hit._replace(sort_value=hit.sort_value + SOLD_OUT_OFFSET) for hit in sold_out)

    def _iter_ranked(self) -> Iterator[RankedHit]:
        matches = self._first_window
        window = self._window
        done = None
        count = 0
        while True:
            boundary = matches[-1][0] if window < self.total and matches else None
            for value, group in groupby(matches, itemgetter(0)):
                if done is not None and value <= done:
                    continue
                tie = list(group)
                if value != boundary:
                    yield from self._break_tie(tie, in_rounds=len(tie) > ROUND_SIZE)
                elif len(tie) > ROUND_SIZE:
                    for round_tie in self._fetch_rounds(value):
                        yield from self._break_tie(round_tie, in_rounds=True)
                        if (count := count + len(round_tie)) > MAX_HITS:
                            return
                else:
                    break
                done = value
            if boundary is None or window >= MAX_HITS:
                return
            if window < len(self._hits):
                start = window
                window = min(window * 3 // 2, len(self._hits))
                matches = matches + self._read(self._hits[start:window], start)
                continue
            window = min(window * _WINDOW_GROWTH, MAX_HITS)
            matches = self._read(self._search(self._query, window).hits)

    def _search(self, query: Query, limit: int) -> tantivy.SearchResult:
        if self._order.column:
            return self._searcher.search(query, limit, order_by_field=self._order.column, order=Order.Asc)
        return self._searcher.search(query, limit, weight_by_field=self._order.weight_column)

    def _read(self, hits: Sequence[tuple[Any, tantivy.DocAddress]], start: int | None = None) -> list[_Match]:
        """Add the IDs to some hits. *start* is their position in the first result, if they are from it."""
        if not hits:
            return []
        values, addresses = zip(*hits, strict=True)
        if not self._order.column:
            offset = self._order.score_offset
            values = tuple([offset - round(score) for score in values])
        if start is not None and self._columns:
            columns = [self.read_column(name)[start : start + len(hits)] for name in _ID_COLUMNS]
        else:
            columns = [self._searcher.fast_field_values(name, list(addresses)) for name in _ID_COLUMNS]
        return list(zip(values, *columns, addresses, strict=True))

    def _break_tie(self, tie: Sequence[_Match], *, in_rounds: bool) -> Iterator[RankedHit]:
        multiplier = self._multiplier
        offset = self._offset
        prime = self._prime
        if len(tie) == 1 and not in_rounds:
            value, listing_hash, product, family, address = tie[0]
            seller_key = ((listing_hash & _SELLER_MASK) * multiplier + offset) % prime
            listing_key = (listing_hash * multiplier + offset) % prime
            yield RankedHit(value, 0, 0, seller_key, listing_key, listing_hash, product, family, address)
            return
        keyed = [
            (
                self._get_round(match[1]) if in_rounds else 0,
                ((match[1] & _SELLER_MASK) * multiplier + offset) % prime,
                (match[1] * multiplier + offset) % prime,
                position,
            )
            for position, match in enumerate(tie)
        ]
        keyed.sort()
        turns = []
        turn = 0
        previous = (-1, -1)
        for round_number, seller_key, listing_key, position in keyed:
            turn = turn + 1 if previous == (round_number, seller_key) else 0
            previous = round_number, seller_key
            turns.append((round_number, turn, seller_key, listing_key, position))
        turns.sort()
        for round_number, turn, seller_key, listing_key, position in turns:
            value, listing_hash, product, family, address = tie[position]
            yield RankedHit(value, round_number, turn, seller_key, listing_key, listing_hash, product, family, address)

    def _get_round(self, listing_hash: int) -> int:
        is_small = listing_hash & _SELLER_MASK in self._small_sellers
        return 0 if is_small else self._rounds[documents.get_bucket(listing_hash)]

    def _fetch_rounds(self, value: int) -> Iterator[list[_Match]]:
        """Yield the matches with this sort value, round by round."""
        buckets: dict[int, list[str]] = {}
        for bucket, round_number in self._rounds.items():
            buckets.setdefault(round_number, []).append(documents.bucket_term(bucket))
        limit = 4 * max(ROUND_SIZE, self.total * len(buckets[0]) // BUCKET_COUNT)
        for round_number, terms in buckets.items():
            sample = engine.match_terms(TERMS, terms)
            if round_number == 0:
                sample = engine.match_any([sample, engine.match_terms(SELLER, list(self._small_sellers.values()))])
            matches = self._read(self._search(engine.combine([self._query, engine.with_score(sample, 0)]), limit).hits)
            yield [match for match in matches if match[0] == value and self._get_round(match[1]) == round_number]

    @cached_property
    def _rounds(self) -> dict[int, int]:
        """The round of each hash bucket, in the order of rounds."""
        buckets_per_round = max(ROUND_SIZE * BUCKET_COUNT // max(self.first_page_total, 1), 1)
        order = sorted(
            range(BUCKET_COUNT), key=lambda bucket: ((bucket + 1) * self._multiplier + self._offset) % self._prime
        )
        return {bucket: position // buckets_per_round for position, bucket in enumerate(order)}

    @cached_property
    def _small_sellers(self) -> dict[int, str]:
        """The sellers with the fewest matches, by seller bits. They are all in round 0, so that none is drowned out."""
        counts = facets.count_values(self._searcher, self._query, [SELLER])[SELLER]
        ascending = sorted(counts.values())
        fitting = len(list(takewhile(ROUND_SIZE.__ge__, accumulate(ascending))))
        too_many = ascending[fitting] if fitting < len(ascending) else ROUND_SIZE + 1
        return {int(seller[: SELLER_BITS // 4], 16): seller for seller, count in counts.items() if count < too_many}
