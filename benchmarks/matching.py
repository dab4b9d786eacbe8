"""Measure how often the top match for a shopping list line is the intended product.

The lines are the judged queries, except prefix queries, plus products that no shop sells, which should match nothing.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchmarks.datasets.products import load_products
from benchmarks.datasets.queries import RELEVANT, load_queries
from benchmarks.results import BenchmarkResult
from coopnode.modules.shopping import recipe_lines
from coopnode.modules.shopping.match_scoring import MatchScore
from coopnode.modules.shopping.matching import MAX_PRODUCTS
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.node.catalog.models import SearchQuery
from tests.modules.shopping.builders import PRICED, ShoppingScenario, open_scenario
from tests.support.web_harness import LocalCoop, copy_streams, listing_record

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
_BATCH_SIZE = 1_000


@dataclass(frozen=True, slots=True)
class LabeledMatch:
    """One of the best matches for a line, and whether it is the intended product."""

    score: MatchScore
    is_correct: bool
    rank: int
    """0 for the top match."""


def benchmark_matching() -> Iterator[BenchmarkResult]:
    """Measure the share of correct top matches and the reliability of the confidence score."""
    matches, line_count, false_matches = label_judged_queries()
    matches = [match for match in matches if not match.rank]
    correct = sum(match.is_correct for match in matches)
    yield _percentage_result("top match is correct", correct, line_count)
    confident = [match.is_correct for match in matches if match.score.confidence >= _HIGH_CONFIDENCE]
    yield _percentage_result(f"  with confidence of at least {_HIGH_CONFIDENCE} %", sum(confident), len(confident))
    absent = len(UNAVAILABLE_PRODUCTS)
    yield _percentage_result("unavailable products are not bought", absent - false_matches, absent)


def label_judged_queries() -> tuple[list[LabeledMatch], int, int]:
    """Return the best matches, the number of judged lines, and how many unavailable products are matched."""
    products = load_products()
    judged = [query for query in load_queries(products) if query.kind != "prefix"]
    matches = []
    false_matches = 0
    with open_shop([product.listing for product in products]) as shop:
        for text, grades in [
            *((query.text, query.grades) for query in judged),
            *dict.fromkeys(UNAVAILABLE_PRODUCTS).items(),
        ]:
            for rank, (index, score) in enumerate(find_best_scores(shop, ShoppingListLine(text, text))):
                matches.append(LabeledMatch(score, grades is not None and grades.get(index) == RELEVANT, rank))
                false_matches += grades is None and not rank and score.is_certain
    return matches, len(judged), false_matches


@contextmanager
def open_shop(listings: Sequence[dict[str, Any]], seller_count: int = 1) -> Iterator[ShoppingScenario]:
    """Open a co-op with *listings* dealt out among its shops. Their SKUs are their indexes."""

    def create_coop(path: Path) -> LocalCoop:
        coop = LocalCoop(path)
        shops = coop.create(*(f"Grocery {number}" for number in range(seller_count)))
        records = [listing_record(str(index), **{**PRICED, **listing}) for index, listing in enumerate(listings)]
        for number, shop in enumerate(shops):
            share = records[number::seller_count]
            for start in range(0, len(share), _BATCH_SIZE):
                shop.publish_records(share[start : start + _BATCH_SIZE])
        for shop in shops[1:]:
            copy_streams(shop.context, shops[0].context)
        return coop

    with (
        tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory,
        open_scenario(Path(directory), create_coop) as scenario,
    ):
        yield scenario


def find_best_scores(shop: ShoppingScenario, line: ShoppingListLine) -> list[tuple[int, MatchScore]]:
    """Return the index and score of the listings that match a line best, as many as a buyer is shown."""
    readings = recipe_lines.list_readings(recipe_lines.to_product_line(line))
    candidates = shop.read(lambda tx, catalog: shop.matcher.find_candidates(tx, catalog, readings, SearchQuery()))
    return [(int(candidate.listing["sku"]), candidate.score) for candidate in candidates[:MAX_PRODUCTS]]


def _percentage_result(name: str, count: int, total: int) -> BenchmarkResult:
    return BenchmarkResult(name, 100 * count / max(total, 1), "%", None, "", {"lines": total})
