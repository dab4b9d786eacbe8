"""Ranking of candidate listings for a shopping list line, and the confidence of each match.

Search only retrieves the candidates; its scores are not used. This module does no I/O.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace

from coopnode.catalog.listing_views import ListingView
from coopnode.catalog.search import tokenizer
from coopnode.modules.shopping.listing_comparison import ListingComparison, compare_listing

CONFIDENCE_WEIGHTS = {
    "intercept": 2.24,
    "conflict": -5.0,
    "missing_words": -2.78,
    "neutral_words": 0.16,
    "extra_nouns": -1.0,
    "extra_words": -1.28,
    "uncertain_head": -1.0,
    "reordered": -1.03,
    "typo": -1.0,
    "synonym": -0.5,
    "later_reading": -1.25,
    "category_support": 4.05,
    "outranked": -1.92,
}
"""A logistic regression over `MatchScore.features`, fitted by `python -m benchmarks.recipe_matching --fit`.

The weights of conflicts, uncertain heads, typos and synonyms are set by hand, because the labels hardly cover them.
"""
_SIGNIFICANT_CRITERIA = 7
"""The leading part of `MatchScore.tier` that tells different products apart."""
_MAX_ESTIMATED_CONFIDENCE = 99
"""Only a product code gives certainty."""


@dataclass(frozen=True, slots=True)
class MatchScore:
    """How well a listing matches a shopping list line."""

    comparison: ListingComparison
    reading: int
    """Index of the reading of the line that fits best."""
    by_code: bool = False
    """Whether the line is the listing's GTIN, SKU or manufacturer part number."""
    category_support: float = 0.0
    """The share of the other plausible candidates that are in the listing's category."""
    is_outranked: bool = False
    """Whether another candidate is in a better tier."""

    @property
    def is_plausible(self) -> bool:
        """Whether the listing can be what the line asks for. Otherwise it is at best a substitute."""
        return self.by_code or not self.comparison.has_conflict

    @property
    def is_complete(self) -> bool:
        """Whether the listing has all words of the line's most literal reading and is not doubtful."""
        comparison = self.comparison
        is_doubtful = comparison.has_conflict or comparison.is_head_uncertain or comparison.extra_nouns
        return self.by_code or not (is_doubtful or comparison.missing_words or self.reading)

    def fits_as_well_as(self, other: MatchScore) -> bool:
        """Return whether the listing fits no worse than *other*, apart from additional adjectives in its title."""
        return self.tier[:_SIGNIFICANT_CRITERIA] <= other.tier[:_SIGNIFICANT_CRITERIA]

    @property
    def tier(self) -> tuple[int, ...]:
        """A sort key, best first. Listings of one tier fit equally well, so their price may decide."""
        if self.by_code:
            return (0,)
        comparison = self.comparison
        return (
            1 + comparison.has_conflict,
            len(comparison.missing_words) - comparison.neutral_count,
            comparison.has_typo,
            comparison.is_head_uncertain,
            self.reading,
            comparison.extra_nouns > 0,
            comparison.inversions,
            comparison.extra_words > 0,
            comparison.neutral_count,
        )

    @property
    def features(self) -> dict[str, float]:
        """The inputs of the confidence model."""
        comparison = self.comparison
        return {
            "intercept": 1,
            "conflict": comparison.has_conflict,
            "missing_words": math.log2(1 + len(comparison.missing_words) - comparison.neutral_count),
            "neutral_words": comparison.neutral_count > 0,
            "extra_nouns": comparison.extra_nouns > 0,
            "extra_words": comparison.extra_words > 0,
            "uncertain_head": comparison.is_head_uncertain,
            "reordered": comparison.inversions > 0,
            "typo": comparison.has_typo,
            "synonym": bool(comparison.synonyms),
            "later_reading": self.reading > 0,
            "category_support": self.category_support,
            "outranked": self.is_outranked,
        }

    @property
    def confidence(self) -> int:
        """The estimated probability, in percent, that this is exactly what the line names."""
        if self.by_code:
            return 100
        logit = sum(CONFIDENCE_WEIGHTS[name] * value for name, value in self.features.items())
        return min(round(100 / (1 + math.exp(-logit))), _MAX_ESTIMATED_CONFIDENCE)


def score_listing(readings: Sequence[str], listing: ListingView) -> MatchScore:
    """Score one listing against the reading of a line that fits it best. There must be at least one reading."""
    scores = (MatchScore(compare_listing(text, listing), index) for index, text in enumerate(readings))
    return replace(min(scores, key=lambda score: score.tier), by_code=_has_code(listing, readings[0]))


def rank_listings(readings: Sequence[str], listings: Sequence[ListingView]) -> list[tuple[int, MatchScore]]:
    """Return (index, score) for each listing, best first. Ties keep the order of *listings*.

    Within a tier, the most common category is preferred: most "peaches" are fruit, and a few are candy.
    """
    scores = [score_listing(readings, listing) for listing in listings]
    categories = [tuple(listing.get("category", ())) for listing in listings]
    counts = Counter(category for category, score in zip(categories, scores, strict=True) if score.is_plausible)
    scores = [
        replace(score, category_support=(counts[category] - 1) / counts.total())
        if category and score.is_plausible
        else score
        for category, score in zip(categories, scores, strict=True)
    ]
    best_tier = min((score.tier for score in scores), default=())
    scores = [replace(score, is_outranked=score.tier > best_tier) for score in scores]
    return sorted(enumerate(scores), key=lambda item: _get_sort_key(item[1]))


def _get_sort_key(score: MatchScore) -> tuple[tuple[int, ...], bool, float]:
    return score.tier, bool(score.comparison.synonyms), -score.category_support


def _has_code(listing: ListingView, text: str) -> bool:
    if not any(map(str.isdigit, text)):  # A coffee machine with the SKU "coffee" is no match for that word.
        return False
    code = tokenizer.normalize_code(text)
    is_gtin = len(code) >= 8 and code.zfill(14) == listing.get("gtin", "").zfill(14)
    return is_gtin or (
        bool(code)
        and code in (tokenizer.normalize_code(own) for own in (listing.get("sku", ""), listing.get("mpn", "")))
    )
