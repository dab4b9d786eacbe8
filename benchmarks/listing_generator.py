"""Generate deterministic listings of about 300 bytes each.

Word frequencies follow a Zipf-like distribution, as in real catalogs. GTINs and prices are random.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from itertools import accumulate, cycle

from coopnode.node.catalog.categories.tree import get_default_tree
from coopnode.protocol.catalog import records

VOCABULARY_SIZE = 6_000
CONSONANTS = "bdfgklmnprstvwz"
VOWELS = "aeiou"
SYLLABLES = [consonant + vowel for consonant in CONSONANTS for vowel in VOWELS]


class ListingGenerator:
    """Generates a reproducible sequence of listings from a seed."""

    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed)
        words = ["".join(self._random.choices(SYLLABLES, k=self._random.randint(2, 4))) for _ in range(VOCABULARY_SIZE)]
        self._words = words
        self._weights = list(accumulate(1 / (rank + 10) for rank in range(VOCABULARY_SIZE)))
        self._brands = [word.capitalize() for word in self._random.sample(words, 200)]
        labels = [category.labels[0] for category in get_default_tree() if len(category.path) == 1]
        own_names = (self._random.sample(words, 2)[0].capitalize() for _ in range(120))
        self.categories = [[label, name] for label, name in zip(cycle(labels), own_names)]

    def random_words(self, count: int) -> str:
        """Return *count* random words, separated by spaces."""
        return " ".join(self._random.choices(self._words, cum_weights=self._weights, k=count))

    def generate_listing(self, number: int) -> tuple[bytes, bytes]:
        """Return (key, encoded value) of one listing."""
        rng = self._random
        key = records.make_listing_key(f"A{number:08d}")
        gtin = f"2{rng.randrange(10**11):011d}"
        total = sum(int(digit) * (3 if position % 2 == 0 else 1) for position, digit in enumerate(reversed(gtin)))
        value = {
            "title": self.random_words(5).capitalize(),
            "text": self.random_words(20),
            "brand": rng.choice(self._brands),
            "category": rng.choice(self.categories),
            "gtin": gtin + str((10 - total % 10) % 10),
            "price_minor": rng.randrange(50, 50_000),
            "currency": "EUR",
            "tax_bp": rng.choice((700, 1900)),
            "unit": "C62",
        }
        return key, records.encode_record(records.LISTING, key, value)

    def generate_listings(self, count: int) -> Iterator[tuple[bytes, bytes]]:
        """Yield the first *count* listings."""
        for number in range(count):
            yield self.generate_listing(number)
