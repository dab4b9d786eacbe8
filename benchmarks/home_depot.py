"""Search relevance on real hardware queries with human grades: `python -m benchmarks.home_depot TRAIN_CSV`.

The file is `train.csv` of Kaggle's "Home Depot Product Search Relevance". Only titles are indexed, and a result that
nobody graded counts 0. Queries whose SHA-256 starts with an odd byte are reserved and never used. Of the others, those
with an odd second byte are held out: tune on the development part, and report `--held-out`.
"""

from __future__ import annotations

import argparse
import csv
import math
import re
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from hashlib import sha256
from pathlib import Path
from statistics import fmean

import tantivy

from benchmarks.results import BenchmarkResult, format_table
from coopnode.node.catalog.models import SearchQuery
from coopnode.node.catalog.search.index import SearchIndex
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.protocol.encoding import encode

TOP_K = 10
MAX_REPORTED_LENGTH = 5
SearchFunction = Callable[[str], Sequence[str]]
"""Returns the IDs of the best products."""
Gains = Mapping[str, Mapping[str, float]]
"""For each query, the gain of each graded product."""


def load_judgments(path: Path, *, held_out: bool) -> tuple[dict[str, str], Gains]:
    """Return all titles by product ID, and the gains of one part of the queries. Grades 1 to 3 give gains 0 to 3."""
    titles: dict[str, str] = {}
    gains: dict[str, dict[str, float]] = defaultdict(dict)
    with path.open(encoding="latin-1", newline="") as file:
        for row in csv.DictReader(file):
            titles[row["product_uid"]] = row["product_title"]
            digest = sha256(row["search_term"].encode()).digest()
            if digest[0] % 2 == 0 and digest[1] % 2 == held_out:
                gains[row["search_term"]][row["product_uid"]] = 2 ** (float(row["relevance"]) - 1) - 1
    return titles, {query: graded for query, graded in gains.items() if any(graded.values())}


def compute_ndcg(gains: Iterable[float], ideal_gains: Iterable[float]) -> float:
    """Return nDCG@10, from 0 to 1, of results with these gains."""

    def discount(values: Iterable[float]) -> float:
        return sum(gain / math.log2(rank + 2) for rank, gain in zip(range(TOP_K), values, strict=False))

    return discount(gains) / discount(sorted(ideal_gains, reverse=True))


def index_with_bm25(documents: Mapping[str, Sequence[str]]) -> SearchFunction:
    """Index each document's fields with plain BM25 and an English stemmer. Any query word may match."""
    names = [f"field{number}" for number in range(len(next(iter(documents.values()))))]
    builder = tantivy.SchemaBuilder().add_text_field("id", stored=True, tokenizer_name="raw")
    for name in names:
        builder.add_text_field(name, tokenizer_name="en_stem")
    index = tantivy.Index(builder.build())
    writer = index.writer(30_000_000, 1)
    for document_id, fields in documents.items():
        writer.add_document(tantivy.Document(id=document_id, **dict(zip(names, fields, strict=True))))
    writer.commit()
    index.reload()
    searcher = index.searcher()

    def search(text: str) -> Sequence[str]:
        query, _ = index.parse_query_lenient(" ".join(re.findall(r"\w+", text.lower())), names)
        return [searcher.doc(address)["id"][0] for _, address in searcher.search(query, TOP_K).hits]

    return search


def evaluate(search: SearchFunction, gains: Gains) -> dict[int, list[float]]:
    """Return the nDCG@10 of each query in percent, by the query's number of words. Key 0 has all queries."""
    scores = defaultdict(list)
    for query, graded in gains.items():
        score = 100 * compute_ndcg((graded.get(product, 0) for product in search(query)), graded.values())
        scores[0].append(score)
        scores[min(len(query.split()), MAX_REPORTED_LENGTH)].append(score)
    return dict(sorted(scores.items()))


def benchmark_home_depot(path: Path, *, held_out: bool) -> Iterator[BenchmarkResult]:
    """Compare nDCG@10 with that of stemmed BM25, overall and by query length."""
    titles, gains = load_judgments(path, held_out=held_out)
    baseline = evaluate(index_with_bm25({product: [title] for product, title in titles.items()}), gains)
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        index = SearchIndex(Path(directory))
        listings = [(product.encode(), encode({"title": title})) for product, title in titles.items()]
        index.add_listings(bytes(20), listings, is_new=True)
        index.commit(1)

        def search(text: str) -> Sequence[str]:
            results = index.search_products(SearchQuery(text, limit=TOP_K, facets=False), RankingContext())
            return [product.offer.sku for product in results.products]

        for length, scores in evaluate(search, gains).items():
            name = f"  {length}{'+' * (length == MAX_REPORTED_LENGTH)} words" if length else "nDCG@10"
            yield BenchmarkResult(name, fmean(scores), "%", fmean(baseline[length]), "BM25", {"queries": len(scores)})
        index.close()


def main() -> None:
    """Run the benchmark and print its table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("path", type=Path)
    parser.add_argument("--held-out", action="store_true")
    arguments = parser.parse_args()
    print(format_table(list(benchmark_home_depot(arguments.path, held_out=arguments.held_out))))


if __name__ == "__main__":
    main()
