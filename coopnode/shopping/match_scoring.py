"""Re-ranking and confidence scoring of search hits for a shopping list line.

The most common category among the hits is preferred: if most hits for "apples" are in "fresh fruit", apple juice ranks
lower although its title matches too. This module does no I/O.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from rapidfuzz import fuzz

from coopnode.catalog.search import ranking, tokenizer
from coopnode.catalog.search.synonyms import STOP_WORDS, ConceptPhrase, load_thesaurus
from coopnode.shopping import thesaurus_lookup
from coopnode.shopping.thesaurus_lookup import LineConcepts, ListingConcepts

CATEGORY_WEIGHT, TITLE_WEIGHT = 1.0, 0.05
"""Weights of category share and title similarity relative to the search score, tuned on labeled test queries."""
CATEGORY_SAMPLE_SIZE = 30
"""Number of top hits used to infer the intended category."""
MIN_WORD_SIMILARITY = 0.75
"""Words that are less similar count as different."""
_AFFIX_SIMILARITY, _SUBSTRING_SIMILARITY = 0.95, 0.9
"""Similarity of a prefix or suffix match, and of a match within the concatenated title."""
MIN_CONFIDENCE = 40
"""In percent. Below this, a product is at best a substitute."""
SYNONYM_CONFIDENCE = 95
"""Confidence in percent that a synonym means the same product."""
_MIN_FUZZY_CHARS = 4
"""Shorter words must match exactly."""
_OPTIONAL_WORDS = STOP_WORDS | {"mm", "cm"}
"""Words that a listing may omit: "50 mm" can match a plain 50."""
_DIMENSIONS = re.compile(r"[a-z]{0,2}\d+(?:[.,]\d+)?(?: x \d+(?:[.,]\d+)?)+")
"""Dimensions in normalized text, matched as a whole: "m8 x 40", "3 x 1.5"."""
_SATURATION_SCORE = 10_000
_INTERCEPT, _CATEGORY_COEFFICIENT, _TITLE_COEFFICIENT, _SCORE_COEFFICIENT, _WORD_COEFFICIENT = -12.5, 2.3, 4.9, 3.6, 7.7
"""Confidence model: a logistic regression over labeled test queries and 60 queries for unavailable products."""


@dataclass(frozen=True, slots=True)
class MatchCandidate:
    """A product found by search, represented by one listing."""

    listing: Mapping[str, Any]
    search_score: int
    """The search engine's relevance score, computed with the weights that the members voted on."""


@dataclass(frozen=True, slots=True)
class MatchScore:
    """How well a search hit matches a shopping list line."""

    hit_index: int
    """Index into the input hits."""
    score: float
    """Comparable only within one line."""
    confidence: int
    """Estimated probability, in percent, that this is what the buyer means."""
    by_code: bool
    """Whether the product code matches exactly."""
    missing_words: tuple[str, ...]
    """Words of the line with no similar word in the listing."""
    synonyms: tuple[str, ...] = ()
    """Synonyms that the listing uses for words of the line."""
    is_same_concept: bool = False
    """Whether the title's main noun is known to be the requested kind of product."""
    is_other_concept: bool = False
    """Whether the listing is known to be another kind of product, such as a bread knife for "bread"."""
    is_attribute_unstated: bool = False
    """Whether the only missing words are attributes that the listing does not contradict."""

    @property
    def is_confident(self) -> bool:
        """Whether the search hit can be treated as the intended product rather than a substitute."""
        return self.by_code or not (self.missing_words or self.is_other_concept or self.confidence < MIN_CONFIDENCE)


def score_hits(text: str, hits: Sequence[MatchCandidate]) -> list[MatchScore]:
    """Score the search hits for a shopping list line, and sort them best first."""
    query, sizes = LineConcepts.from_text(text), _extract_dimensions(text)
    if not any(map(str.isdigit, text)):
        # A coffee machine with the SKU "coffee" should not count as a code match.
        hits = [replace(hit, search_score=hit.search_score % ranking.CODE_MATCH_SCORE) for hit in hits]
    top = max((hit.search_score for hit in hits), default=0) or 1
    categories = [tuple(hit.listing.get("category", ())) for hit in hits]
    category_shares = _compute_category_shares(categories, hits)
    scores = []
    for index, (hit, category) in enumerate(zip(hits, categories, strict=True)):
        category_share = category_shares.get(category, 0.0)
        if hit.search_score >= ranking.CODE_MATCH_SCORE:
            scores.append(MatchScore(index, hit.search_score / top + CATEGORY_WEIGHT * category_share, 100, True, ()))
            continue
        title, concepts = (
            tokenizer.split_words(tokenizer.fold_title(hit.listing["title"])),
            thesaurus_lookup.extract_listing_concepts(hit.listing),
        )
        part_matches = [_match_part(part, title, hit.listing, concepts) for part in query.parts]
        similarities = {
            word: similarity for part_match in part_matches for word, similarity in part_match.similarities.items()
        }
        similarities |= dict.fromkeys(sizes - _extract_dimensions(hit.listing["title"]), 0.0)
        missing_words = tuple(word for word, similarity in similarities.items() if similarity < MIN_WORD_SIMILARITY)
        title_similarity = (
            fuzz.ratio(" ".join(word for part_match in part_matches for word in part_match.words), " ".join(title))
            / 100
        )
        synonyms = tuple(part_match.synonym for part_match in part_matches if part_match.synonym)
        # Search scores synonyms lower and cannot identify a title's head noun.
        search_score = _SATURATION_SCORE if synonyms and query.is_same_concept(concepts) else hit.search_score
        confidence = _estimate_confidence(
            category_share, title_similarity, search_score, min(similarities.values(), default=0.0)
        )
        scores.append(
            MatchScore(
                index,
                hit.search_score / top + CATEGORY_WEIGHT * category_share + TITLE_WEIGHT * title_similarity,
                confidence * SYNONYM_CONFIDENCE // 100 if synonyms else confidence,
                False,
                missing_words,
                synonyms,
                query.is_same_concept(concepts),
                query.is_other_concept(concepts),
                is_attribute_unstated=bool(query.concept_ids)
                and all(missing in _get_uncontradicted_attributes(query.parts, concepts) for missing in missing_words),
            )
        )
    return sorted(scores, key=_sort_key)


def _sort_key(score: MatchScore) -> tuple[bool, int, bool, bool, float, int]:
    return (
        not score.by_code,
        len(score.missing_words),
        score.is_other_concept,
        bool(score.synonyms),
        -score.score,
        score.hit_index,
    )


@dataclass(frozen=True, slots=True)
class _PartMatch:
    """How well a listing matches one phrase of a shopping list line."""

    similarities: Mapping[str, float]
    """The best similarity for each word of the phrase."""
    words: Sequence[str]
    """The phrase as worded in the listing."""
    synonym: str = ""
    """The synonym that the listing uses, if any."""


def _match_part(
    part: ConceptPhrase, title: Sequence[str], listing: Mapping[str, Any], concepts: ListingConcepts
) -> _PartMatch:
    similarities = {word: _match_word(word, title, listing) for word in part.words if word not in _OPTIONAL_WORDS}
    if (
        min(similarities.values(), default=1.0) >= _SUBSTRING_SIMILARITY
        or (synonym := thesaurus_lookup.find_synonym(part, concepts)) is None
    ):
        # Try word by word: a tire in a bicycle category is a bike tire.
        return _PartMatch(
            {
                word: max(similarity, _match_word_by_synonym(word, concepts))
                for word, similarity in similarities.items()
            },
            part.words,
        )
    return _PartMatch(dict.fromkeys(similarities, _SUBSTRING_SIMILARITY), *synonym)


def _match_word_by_synonym(word: str, concepts: ListingConcepts) -> float:
    """Return a fixed high similarity if the listing contains a synonym of *word*, else 0."""
    return (
        _SUBSTRING_SIMILARITY
        if all(thesaurus_lookup.find_synonym(part, concepts) for part in load_thesaurus().segment((word,)))
        else 0.0
    )


def _get_uncontradicted_attributes(parts: Sequence[ConceptPhrase], concepts: ListingConcepts) -> set[str]:
    """Return the attribute words of a shopping list line, such as "red", that the listing does not contradict."""
    return {
        word
        for part in parts
        if part.is_qualifier and not thesaurus_lookup.contradicts_attribute(part, concepts)
        for word in part.words
    }


def _extract_dimensions(text: str) -> set[str]:
    """Return the dimensions mentioned in a text, such as "8 x 40", in normalized form."""
    return {
        dimension.replace(" ", "").replace(",", ".") for dimension in _DIMENSIONS.findall(tokenizer.fold_title(text))
    }


def _estimate_confidence(
    category_share: float, title_similarity: float, search_score: int, word_similarity: float
) -> int:
    normalized_score = min(search_score / _SATURATION_SCORE, 1.0)
    logit = (
        _INTERCEPT
        + _CATEGORY_COEFFICIENT * category_share
        + _TITLE_COEFFICIENT * title_similarity
        + _SCORE_COEFFICIENT * normalized_score
        + _WORD_COEFFICIENT * word_similarity
    )
    return round(100 / (1 + math.exp(-logit)))


def _compute_category_shares(
    categories: Sequence[tuple[str, ...]], hits: Sequence[MatchCandidate]
) -> dict[tuple[str, ...], float]:
    """Return, for each product category, its fraction of the summed search scores of the top hits."""
    totals: dict[tuple[str, ...], float] = defaultdict(float)
    for category, hit in zip(categories[:CATEGORY_SAMPLE_SIZE], hits, strict=False):
        totals[category] += hit.search_score
    grand_total = sum(totals.values()) or 1.0
    return {category: total / grand_total for category, total in totals.items()}


def _match_word(word: str, title: Sequence[str], listing: Mapping[str, Any]) -> float:
    """Return the best similarity between *word* and any word of a listing, from 0 to 1."""
    best = _best_similarity(word, title)
    if best < 1 and len(word) >= _MIN_FUZZY_CHARS and word in "".join(title):
        best = max(best, _SUBSTRING_SIMILARITY)  # Part numbers and compounds may be written with spaces.
    if best >= _SUBSTRING_SIMILARITY:
        return best
    labels = (listing.get("brand", ""), *listing.get("category", ()), *listing.get("tags", ()))
    best = max(best, _best_similarity(word, tokenizer.split_words(tokenizer.fold_text(" ".join(labels)))))
    if best >= _SUBSTRING_SIMILARITY:
        return best
    texts = (listing.get("text", ""), *(f"{name} {value}" for name, value in listing.get("attributes", {}).items()))
    return max(best, _best_similarity(word, tokenizer.split_words(tokenizer.fold_text(" ".join(texts)))))


def _best_similarity(word: str, candidates: Sequence[str]) -> float:
    if word in candidates:
        return 1.0
    if len(word) < _MIN_FUZZY_CHARS or any(map(str.isdigit, word)):  # Numbers must match exactly.
        return 0.0
    if any(candidate.startswith(word) or candidate.endswith(word) for candidate in candidates):
        return _AFFIX_SIMILARITY
    return max((fuzz.ratio(word, candidate) / 100 for candidate in candidates), default=0.0)
