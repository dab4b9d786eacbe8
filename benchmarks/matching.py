"""Measure how often the top match for a shopping-list line is the intended product.

The lines are the judged queries, except prefix queries, plus products that no shop sells, which should match nothing.
"""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from benchmarks.datasets.products import JudgedProduct, load_products
from benchmarks.datasets.queries import RELEVANT, load_queries
from benchmarks.results import BenchmarkResult
from coopnode.catalog.models import SearchQuery
from coopnode.catalog.search.index import SearchIndex
from coopnode.catalog.search.ranking_context import RankingContext
from coopnode.protocol.encoding import encode
from coopnode.shopping.match_scoring import MatchCandidate, MatchScore, score_hits
from coopnode.shopping.matching import retrieve_candidates

UNAVAILABLE_PRODUCTS = (
    *("passport photo", "printer toner", "concrete mixer", "guitar strings", "hdmi cable", "usb stick", "sim card"),
    *(
        "unicorn",
        "umbrella",
        "wallpaper",
        "lego",
        "socks",
        "fishing rod",
        "mattress",
        "violin",
        "surfboard",
        "doorbell",
    ),
    *("skateboard", "trousers", "raincoat", "postcard", "cement", "laptop charger", "car wax", "wheelbarrow"),
    "diesel",
)
"""Products that are not in the judged catalog."""
_HIGH_CONFIDENCE = 90
NO_MATCH = -1


def benchmark_matching() -> Iterator[BenchmarkResult]:
    """Measure the share of correct top matches and the reliability of the confidence score."""
    all_products = load_products()
    judged = [query for query in load_queries(all_products) if query.kind != "prefix"]
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        index, numbers = _build_index(all_products, Path(directory))
        started = time.process_time()
        results = [(query, *_find_top_match(index, numbers, all_products, query.text)) for query in judged]
        cpu_ms_per_line = (time.process_time() - started) / len(judged) * 1_000
        absent = [_find_top_match(index, numbers, all_products, text) for text in UNAVAILABLE_PRODUCTS]
    params = {"lines": len(judged), "products": len(all_products)}
    outcomes = [(score, query.grades.get(number) == RELEVANT) for query, number, score, _ in results]
    yield _percentage_result("top match is correct", [is_correct for _, is_correct in outcomes], params)
    search_only = [query.grades.get(first) == RELEVANT for query, _, _, first in results]
    yield _percentage_result("  by search ranking alone", search_only, {})
    confident = [
        is_correct for score, is_correct in outcomes if score is not None and score.confidence >= _HIGH_CONFIDENCE
    ]
    yield _percentage_result(
        f"  with confidence of at least {_HIGH_CONFIDENCE} %", confident, {"lines": len(confident)}
    )
    rejected = [score is None or not score.is_confident for _, score, _ in absent]
    yield _percentage_result("unavailable products have no match", rejected, {"lines": len(UNAVAILABLE_PRODUCTS)})
    yield BenchmarkResult("CPU time", cpu_ms_per_line, "ms/line", None, "", {})


def _percentage_result(name: str, outcomes: Sequence[bool], params: dict[str, int]) -> BenchmarkResult:
    return BenchmarkResult(name, 100 * sum(outcomes) / len(outcomes), "%", None, "", params)


def _build_index(
    all_products: Sequence[JudgedProduct], directory: Path
) -> tuple[SearchIndex, dict[tuple[bytes, str], int]]:
    """Index the products in batches of 1,000 per seller, because some SKUs are not unique."""
    index = SearchIndex(directory)
    numbers: dict[tuple[bytes, str], int] = {}
    for start in range(0, len(all_products), 1_000):
        seller, batch = (start // 1_000).to_bytes(20), all_products[start : start + 1_000]
        index.add_listings(seller, [(product.sku.encode(), encode(product.listing)) for product in batch], is_new=True)
        numbers |= {(seller, product.sku): start + offset for offset, product in enumerate(batch)}
    index.commit(1)
    return index, numbers


def _find_top_match(
    index: SearchIndex, numbers: dict[tuple[bytes, str], int], all_products: Sequence[JudgedProduct], text: str
) -> tuple[int, MatchScore | None, int]:
    """Return the top product, its match score, and the top product by search ranking alone."""
    matches = retrieve_candidates(
        lambda query: index.search_products(query, RankingContext()), SearchQuery(f"{text} ", facets=False)
    )
    product_numbers = [numbers[candidate.offer.member_id, candidate.offer.sku] for candidate in matches]
    hits = [
        MatchCandidate(all_products[number].listing, candidate.offer.score)
        for number, candidate in zip(product_numbers, matches, strict=True)
    ]
    scores = score_hits(text, hits)
    return (
        (product_numbers[scores[0].hit_index], scores[0], product_numbers[0]) if scores else (NO_MATCH, None, NO_MATCH)
    )
