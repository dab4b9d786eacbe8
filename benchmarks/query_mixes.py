"""Four mixes of search queries for generated listings."""

from __future__ import annotations

import random
from collections.abc import Sequence

from benchmarks.listing_generator import ListingGenerator
from coopnode.node.catalog.categories.classifier import classify_category
from coopnode.node.catalog.models import SearchLocation, SearchQuery, SearchSort

MEMBERS = 200
QUERY_COUNT = 100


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
