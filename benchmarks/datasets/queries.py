"""Search queries with rule-based relevance judgments. `queries.txt` describes the format.

A rule judges every product by aisle and title, not only those that an engine returned, which avoids pooling bias.
"""

from __future__ import annotations

import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from benchmarks.datasets.products import JudgedProduct

RELEVANT = 2
ACCEPTABLE = 1
_PATH = Path(__file__).with_name("queries.txt")


@dataclass(frozen=True, slots=True)
class JudgedQuery:
    """A query and its relevance grades by product index."""

    kind: str
    text: str
    grades: dict[int, int]


def load_queries(products: Sequence[JudgedProduct]) -> list[JudgedQuery]:
    """Read the judged queries and apply their rules to *products*."""
    words = [_tokenize(product.title) for product in products]
    aisles: dict[str, list[int]] = defaultdict(list)
    for number, product in enumerate(products):
        aisles[_normalize(product.aisle)].append(number)
    queries = []
    for line in _PATH.read_text("utf-8").splitlines():
        if not line or line.startswith("#"):
            continue
        kind, text, relevant_rule, acceptable_rule = (part.strip() for part in line.split("|"))
        grades = dict.fromkeys(_match_rule(acceptable_rule, aisles, words), ACCEPTABLE)
        grades |= dict.fromkeys(_match_rule(relevant_rule, aisles, words), RELEVANT)
        if RELEVANT not in grades.values():
            raise ValueError(f"no product is relevant to {text!r}")
        queries.append(JudgedQuery(kind, text, grades))
    return queries


def _match_rule(rule: str, aisles: dict[str, list[int]], words: Sequence[tuple[str, ...]]) -> Iterable[int]:
    for alternative in rule.split(";"):
        aisle_names, _, terms = alternative.partition(":")
        names = [_normalize(name) for name in aisle_names.split(",")]
        matching_aisles = [aisle for aisle in aisles if names == ["*"] or aisle.startswith(tuple(names))]
        if not matching_aisles:
            raise ValueError(f"unknown aisle {aisle_names!r}")
        conditions = tuple(term for term in terms.split() if term != "*")
        for aisle in matching_aisles:
            yield from (
                number
                for number in aisles[aisle]
                if all(_matches_condition(words[number], term) for term in conditions)
            )


def _matches_condition(title: tuple[str, ...], condition: str) -> bool:
    if condition.startswith("-"):
        return not _matches_condition(title, condition[1:])
    if condition.startswith("^"):
        return _matches_condition(title[:1], condition[1:])
    return any(_has_word(title, option) for option in condition.split("/"))


def _has_word(title: tuple[str, ...], word: str) -> bool:
    if word.startswith("="):
        return word[1:] in title
    return any(token.startswith(word) for token in title)


@lru_cache(maxsize=100_000)
def _tokenize(title: str) -> tuple[str, ...]:
    return tuple(re.findall(r"[^\W_]+", _normalize(title)))


def _normalize(text: str) -> str:
    decomposed = unicodedata.normalize("NFKD", text.strip().casefold())
    return "".join(char for char in decomposed if not unicodedata.combining(char))
