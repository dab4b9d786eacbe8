"""Product matching on the labeled pairs of https://github.com/megagonlabs/ditto, compared with tf-idf.

    python -m benchmarks.product_matching PATH/TO/ditto/data [--split valid]

Both see the title, brand and model number of each listing. The baseline is the cosine of tf-idf word vectors, with the
threshold that is best on each dataset's training split; coopnode has one fixed threshold. Targets: merging has a
precision of at least 98 %, and merged and similar pairs together reach the baseline's F1 on every dataset.
"""

from __future__ import annotations

import argparse
import math
import re
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from benchmarks.datasets.product_pairs import JudgedPair
from coopnode.node.catalog import product_matching

DATASETS = ("Textual/Abt-Buy", "Structured/Amazon-Google", "Structured/Walmart-Amazon")
MIN_MERGE_PRECISION = 0.98
_FIELDS = {"name": "title", "title": "title", "manufacturer": "brand", "brand": "brand", "modelno": "mpn"}


def load_pairs(directory: Path, split: str) -> list[JudgedPair]:
    """Read one split, whose lines are two records of "COL name VAL value" and a label, separated by tabs."""

    def parse(record: str) -> Any:
        columns = (column.partition(" VAL ") for column in record.split("COL ")[1:])
        return {_FIELDS[name]: value.strip() for name, _, value in columns if name in _FIELDS}

    rows = (line.split("\t") for line in (directory / f"{split}.txt").read_text("utf-8").splitlines())
    return [JudgedPair(label == "1", parse(first), parse(second)) for first, second, label in rows]


def compute_f1(pairs: Sequence[JudgedPair], predictions: Sequence[bool]) -> float:
    """Return the F1 score in percent."""
    correct = sum(pair.is_same and is_match for pair, is_match in zip(pairs, predictions, strict=True))
    return 200 * correct / (sum(predictions) + sum(pair.is_same for pair in pairs))


def fit_tfidf(training: Sequence[JudgedPair], evaluated: Sequence[JudgedPair]) -> Callable[[JudgedPair], bool]:
    """Return the baseline classifier. Document frequencies come from the listings of both splits."""

    def split(listing: Any) -> tuple[str, ...]:
        return tuple(re.findall(r"\w+", " ".join(listing.values())))

    documents = {split(listing) for pair in (*training, *evaluated) for listing in (pair.first, pair.second)}
    frequencies = Counter(word for words in documents for word in set(words))
    vectors = {
        words: {word: count * math.log(len(documents) / frequencies[word]) for word, count in Counter(words).items()}
        for words in documents
    }

    def score(pair: JudgedPair) -> float:
        first = vectors[split(pair.first)]
        second = vectors[split(pair.second)]
        product = sum(weight * second.get(word, 0) for word, weight in first.items())
        return product / (math.hypot(*first.values()) * math.hypot(*second.values()) or 1)

    scores = [score(pair) for pair in training]
    threshold = max(range(100), key=lambda percent: compute_f1(training, [value * 100 >= percent for value in scores]))
    return lambda pair: score(pair) * 100 >= threshold


def main() -> int:
    """Print one row per dataset, and return 1 if a target is missed."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("data", type=Path)
    parser.add_argument("--split", choices=("train", "valid", "test"), default="test")
    arguments = parser.parse_args()
    all_merges: list[bool] = []
    is_behind = False
    print(
        "| dataset | matches | merged | of which correct | F1, merged and similar | F1, tf-idf |\n" + "|---" * 6 + "|"
    )
    for name in DATASETS:
        directory = arguments.data / "er_magellan" / name
        pairs = load_pairs(directory, arguments.split)
        profiles = [[product_matching.build_profile(side) for side in (pair.first, pair.second)] for pair in pairs]
        merged = [product_matching.match_products(*both) is not None for both in profiles]
        shown = [
            is_merged or product_matching.score_similarity(*both) >= product_matching.MIN_SIMILARITY
            for is_merged, both in zip(merged, profiles, strict=True)
        ]
        merges = [pair.is_same for pair, is_merged in zip(pairs, merged, strict=True) if is_merged]
        f1 = compute_f1(pairs, shown)
        baseline_f1 = compute_f1(pairs, list(map(fit_tfidf(load_pairs(directory, "train"), pairs), pairs)))
        matches = sum(pair.is_same for pair in pairs)
        print(f"| {directory.name} | {matches} | {len(merges)} | {sum(merges)} | {f1:.1f} | {baseline_f1:.1f} |")
        all_merges += merges
        is_behind |= f1 < baseline_f1
    precision = sum(all_merges) / len(all_merges)
    print(f"\nPrecision of merging: {precision:.1%}")
    return int(is_behind or precision < MIN_MERGE_PRECISION)


if __name__ == "__main__":
    sys.exit(main())
