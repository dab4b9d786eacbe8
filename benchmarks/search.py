"""Benchmark search latency for four query mixes over 200 members' catalogs, against bare tantivy."""

from __future__ import annotations

import random
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any

import tantivy

from benchmarks.listing_generator import ListingGenerator
from benchmarks.results import BenchmarkResult
from coopnode.catalog.categories.classifier import classify_category
from coopnode.catalog.models import SearchLocation, SearchQuery, SearchSort
from coopnode.catalog.search import ranking
from coopnode.catalog.search.index import SearchIndex
from coopnode.catalog.search.ranking_context import RankingContext, SellerSignals, group_sellers_by_score
from coopnode.catalog.search.stock_bitmap import StockBitmap
from coopnode.protocol.encoding import unpack

MEMBERS = 200
QUERY_COUNT = 100


def benchmark_search(count: int) -> Iterator[BenchmarkResult]:
    """Measure sequential searches with product grouping and facets. The baseline index has one field."""
    generator, rng = ListingGenerator(5), random.Random(7)
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        index, bare_index, ranking_context = _build_indexes(Path(directory), count, generator, rng)
        words = [generator.random_words(1) for _ in range(QUERY_COUNT)]
        searcher = bare_index.searcher()

        def search_bare(word: str) -> object:
            return searcher.search(bare_index.parse_query(word, ["text"]), 20)

        baseline = _mean([_measure_cpu_ms(partial(search_bare, word)) for word in words])
        params: dict[str, Any] = {"listings": count, "members": MEMBERS}
        single_word_ms = _mean(
            _time_queries(index, ranking_context, [SearchQuery(word, facets=False) for word in words])
        )
        baseline_label = "ms for a bare tantivy query"
        yield BenchmarkResult(
            "one word, ranked, grouped, without facets", single_word_ms, "ms", baseline, baseline_label, params
        )
        query_mixes = build_query_mixes(generator, rng, words)
        # Use new words, because earlier queries are partly cached.
        fresh_mixes = build_query_mixes(generator, rng, [generator.random_words(1) for _ in range(QUERY_COUNT)])
        all_queries = [query for mix in fresh_mixes.values() for query in mix]
        rng.shuffle(all_queries)
        for name, queries in {**query_mixes, "all queries, mixed": all_queries}.items():
            times = sorted(_time_queries(index, ranking_context, queries))
            yield BenchmarkResult(f"{name}: p50", times[len(times) // 2], "ms", baseline, baseline_label, params)
            for percentile in (95, 99):
                yield BenchmarkResult(f"  p{percentile}", times[len(times) * percentile // 100], "ms", None, "", {})
        index.close()


def build_query_mixes(
    generator: ListingGenerator, rng: random.Random, words: Sequence[str]
) -> dict[str, list[SearchQuery]]:
    """Return four query mixes: plain words, filters, other sort orders, and prefixes and typos."""

    def random_category() -> tuple[str, ...]:
        return classify_category(tuple(rng.choice(generator.categories)))[:1]

    location = SearchLocation(0, 0, 30_000)
    return {
        "words": [SearchQuery(word if number % 2 else generator.random_words(2)) for number, word in enumerate(words)],
        "words and filters": [
            (
                SearchQuery(word, category=random_category()),
                SearchQuery(word, price_from=1_000, price_to=20_000),
                SearchQuery(word, in_stock=True),
                SearchQuery(category=random_category(), in_stock=True),
            )[number % 4]
            for number, word in enumerate(words)
        ],
        "by price and distance": [
            (
                SearchQuery(word, sort=SearchSort.PRICE),
                SearchQuery(word, near=location),
                SearchQuery(word, near=location, sort=SearchSort.DISTANCE),
            )[number % 3]
            for number, word in enumerate(words)
        ],
        "prefixes and typos": [
            SearchQuery(word[: len(word) // 2 + 1] if number % 2 else word[:2] + word[3:])
            for number, word in enumerate(words)
        ],
    }


def _time_queries(index: SearchIndex, ranking_context: RankingContext, queries: Sequence[SearchQuery]) -> list[float]:
    return [_measure_cpu_ms(partial(index.search_products, query, ranking_context)) for query in queries]


def _measure_cpu_ms(work: Callable[[], object]) -> float:
    """Return the thread's CPU time in milliseconds, which is independent of other load."""
    started = time.thread_time()
    work()
    return (time.thread_time() - started) * 1_000


def _mean(values: Sequence[float]) -> float:
    return sum(values) / len(values)


def _build_indexes(
    directory: Path, count: int, generator: ListingGenerator, rng: random.Random
) -> tuple[SearchIndex, tantivy.Index, RankingContext]:
    """Index *count* listings twice: in the coopnode index, and titles and texts in a bare index."""
    builder = tantivy.SchemaBuilder()
    builder.add_text_field("text")
    (directory / "bare").mkdir()
    bare_index = tantivy.Index(builder.build(), str(directory / "bare"))
    writer = bare_index.writer(30_000_000, 1)
    index, stock = SearchIndex(directory / "index"), StockBitmap()
    sellers = {}
    listings = generator.generate_listings(count)
    for _ in range(MEMBERS):
        member_id = rng.randbytes(20)
        # Some sellers have been offline for a week, which lowers their score.
        age_ms = 7 * 86_400_000 if rng.random() < 0.03 else 60_000
        sellers[member_id.hex()] = SellerSignals(rng.randrange(100_000), age_ms)
        encoded = list(islice(listings, count // MEMBERS))
        index.add_listings(member_id, encoded, is_new=True)
        decoded = [(key, unpack(value)) for key, value in encoded]
        stock.update(member_id, ((key + b"\0", {"quantity_milli": rng.randrange(3)}) for key, _ in decoded))
        for _, listing in decoded:
            document = tantivy.Document()
            document.add_text("text", f"{listing['title']} {listing['text']}")
            writer.add_document(document)
    index.commit(1)
    writer.commit()
    bare_index.reload()
    signals = {seller: (0, seller_info.age_ms, None, 0) for seller, seller_info in sellers.items()}
    seller_scores = group_sellers_by_score(ranking.DEFAULT_WEIGHTS, signals)
    return (
        index,
        bare_index,
        RankingContext(seed=5, sellers=sellers, sellers_by_score=seller_scores, is_in_stock=stock.is_in_stock),
    )
