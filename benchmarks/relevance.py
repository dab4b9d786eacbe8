"""Compare the search relevance of three engines using judged queries over about 48,000 real products.

nDCG@10 is 100 % when the ten best products come first, with exact matches ahead of acceptable ones.
"""

from __future__ import annotations

import math
import re
import sqlite3
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import tantivy

from benchmarks.datasets.product_pairs import load_pairs
from benchmarks.datasets.products import JudgedProduct, load_products
from benchmarks.datasets.queries import ACCEPTABLE, RELEVANT, JudgedQuery, load_queries
from benchmarks.results import BenchmarkResult
from coopnode.node.catalog.search.index import SearchIndex
from coopnode.protocol.encoding import encode

TOP_K = 10
_GAIN = {0: 0, ACCEPTABLE: 1, RELEVANT: 3}
SearchFunction = Callable[[str], Sequence[int]]
"""Returns the indexes of the matching products, best first."""


def benchmark_relevance() -> Iterator[BenchmarkResult]:
    """Measure the quality, speed and index size of each engine, then product grouping."""
    all_products = load_products()
    judged = load_queries(all_products)
    for name, engine in (
        ("SQLite FTS5, default settings", _index_with_fts5),
        ("tantivy, BM25 with a stemmer", _index_with_tantivy),
        ("coopnode", _index_with_coopnode),
    ):
        with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
            started = time.process_time()
            search = engine(all_products, Path(directory))
            indexing_rate = len(all_products) / (time.process_time() - started)
            size = sum(file.stat().st_size for file in Path(directory).rglob("*") if file.is_file()) / len(all_products)
            results = [(query, search(query.text)) for query in judged]
            started = time.process_time()
            for query in judged:
                search(query.text)
            cpu_ms_per_query = (time.process_time() - started) / len(judged) * 1_000
            params = {"products": len(all_products), "queries": len(judged)}
            yield BenchmarkResult(
                f"{name}: nDCG@10", 100 * _mean(_ndcg(query, hits) for query, hits in results), "%", None, "", params
            )
            top_hit_rate = _mean(float(bool(hits) and query.grades.get(hits[0]) == RELEVANT) for query, hits in results)
            yield BenchmarkResult("  correct top result", 100 * top_hit_rate, "% of queries", None, "", {})
            for kind in dict.fromkeys(query.kind for query in judged):
                quality = _mean(_ndcg(query, hits) for query, hits in results if query.kind == kind)
                yield BenchmarkResult(f"    nDCG@10 of kind '{kind}'", 100 * quality, "%", None, "", {})
            yield BenchmarkResult("  CPU time", cpu_ms_per_query, "ms/query", None, "", {})
            yield BenchmarkResult("  indexing", indexing_rate, "products/CPU s", None, "", {})
            yield BenchmarkResult("  size", size, "bytes/product", None, "", {})
    yield from benchmark_product_grouping()


def benchmark_product_grouping() -> Iterator[BenchmarkResult]:
    """Measure the precision and recall of grouping listings into products."""
    judged_pairs = list(load_pairs())
    merged = [pair.is_same for pair in judged_pairs if pair.is_merged]
    params = {"pairs": len(judged_pairs)}
    yield BenchmarkResult("product grouping: precision", 100 * _mean(map(float, merged)), "%", None, "", params)
    recall = _mean(float(pair.is_merged) for pair in judged_pairs if pair.is_same)
    yield BenchmarkResult("product grouping: recall", 100 * recall, "%", None, "", params)


def _mean(values: Iterator[float]) -> float:
    items = list(values)
    return sum(items) / len(items)


def _ndcg(query: JudgedQuery, hits: Sequence[int]) -> float:
    def dcg(grades: Iterator[int]) -> float:
        return sum(
            _GAIN[grade] / math.log2(position + 2) for position, grade in zip(range(TOP_K), grades, strict=False)
        )

    ideal_grades = sorted(query.grades.values(), reverse=True)
    return dcg(query.grades.get(hit, 0) for hit in hits) / dcg(iter(ideal_grades))


# Search engines


def _build_body_text(product: JudgedProduct) -> str:
    listing = product.listing
    attributes = listing.get("attributes", {})
    parts = (listing.get("brand", ""), *listing.get("category", ()), *listing.get("tags", ()), listing.get("text", ""))
    codes = (product.sku, listing.get("gtin", ""), listing.get("mpn", ""))
    return " ".join((*parts, *attributes, *attributes.values(), *codes))


def _index_with_fts5(all_products: Sequence[JudgedProduct], directory: Path) -> SearchFunction:
    connection = sqlite3.connect(directory / "fts.db")
    connection.execute("CREATE VIRTUAL TABLE product USING fts5(title, body)")
    rows = ((number, product.title, _build_body_text(product)) for number, product in enumerate(all_products))
    connection.executemany("INSERT INTO product (rowid, title, body) VALUES (?, ?, ?)", rows)
    connection.commit()

    def search(text: str) -> Sequence[int]:
        any_word = " OR ".join(f'"{word}"' for word in re.findall(r"\w+", text))
        cursor = connection.execute(
            "SELECT rowid FROM product WHERE product MATCH ? ORDER BY rank LIMIT 10", (any_word,)
        )
        return [row[0] for row in cursor]

    return search


def _index_with_tantivy(all_products: Sequence[JudgedProduct], directory: Path) -> SearchFunction:
    builder = tantivy.SchemaBuilder()
    builder.add_text_field("title", tokenizer_name="en_stem")
    builder.add_text_field("body", tokenizer_name="en_stem")
    builder.add_unsigned_field("number", fast=True)
    index = tantivy.Index(builder.build(), str(directory))
    writer = index.writer(30_000_000, 1)
    for number, product in enumerate(all_products):
        document = tantivy.Document()
        document.add_text("title", product.title)
        document.add_text("body", _build_body_text(product))
        document.add_unsigned("number", number)
        writer.add_document(document)
    writer.commit()
    index.reload()
    searcher = index.searcher()

    def search(text: str) -> Sequence[int]:
        query, _ = index.parse_query_lenient(text, ["title", "body"])
        numbers = searcher.fast_field_values("number", [address for _, address in searcher.search(query, TOP_K).hits])
        return [int(value or 0) for value in numbers]

    return search


def _index_with_coopnode(all_products: Sequence[JudgedProduct], directory: Path) -> SearchFunction:
    index = SearchIndex(directory)
    # Use one seller per 1,000 products, because some SKUs are not unique.
    sellers = [number.to_bytes(20) for number in range(1 + len(all_products) // 1_000)]
    numbers: dict[tuple[bytes, str], int] = {}
    for seller, start in zip(sellers, range(0, len(all_products), 1_000), strict=False):
        batch = all_products[start : start + 1_000]
        index.add_listings(seller, [(product.sku.encode(), encode(product.listing)) for product in batch], is_new=True)
        numbers |= {(seller, product.sku): start + position for position, product in enumerate(batch)}
    index.commit(1)
    return lambda text: [numbers[hit.member_id, hit.sku] for hit in index.search(text, TOP_K).hits]
