"""Scoring of candidate listings for a shopping list line, and the confidence of each match.

Search only retrieves the candidates; its scores are not used. This module does no I/O.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

from coopnode.modules.shopping.listing_comparison import ListingComparison, compare_listing
from coopnode.modules.shopping.product_kinds import weigh_kind
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.search import tokenizer

CONFIDENCE_WEIGHTS = {
    "intercept": 3.0,
    "conflict": -6.0,
    "missing_words": -4.0,
    "neutral_words": -0.8,
    "extra_nouns": -0.7,  # "garlic butter" for "butter"; a food counts twice
    "extra_words": -0.5,
    "uncertain_head": -2.8,  # "drill holster" for "drill"
    "outside_name": -3.0,  # only a remark, the brand or the category has the noun
    "swapped_nouns": -3.5,  # "chocolate milk" for "milk chocolate"
    "complement": -1.0,  # "adapter with plug" for "plug adapter"
    "flavor": -0.7,  # "Haferfleks Honig" for "Honig"
    "compound": -0.5,  # "Ostereier" for "Eier"
    "other_category": -1.3,  # "Cashew bar" in the category "Bars" for "cashews"
    "mixed": -0.8,  # "dates in bacon" for "dates"
    "unknown_head": 1.2,  # "ginger root" for "ginger": among its own kind of food, an unknown word is no accessory
    "named_category": 0.8,
    "general": -0.5,  # for "vegetables", the buyer has some in mind
    "purpose": -1.0,  # "ladder for pools" for "ladder"
    "singular": -1.0,  # "milk hazelnut" for "hazelnuts"
    "reordered": -1.0,
    "subtype": -0.25,
    "variety": -3.0,  # "Roquefort" for "Gorgonzola"
    "typo": -0.9,
    "synonym": -0.6,
    "near_synonym": -0.5,  # a seller in the buyer's language has chosen another word
    "later_reading": -1.0,
    "right_aisle": 1.0,
    "other_aisle": -0.5,
    "wrong_aisle": -2.0,
    "unplaced_mix": -1.0,  # "chocolate eggs" for "eggs", if no category vouches for them
    "wrong_unit": -3.0,
}
"""Log-odds of each piece of evidence, set after a logistic regression on the lines of `benchmarks.list_purchases`."""
_SIGNS_OF_ANOTHER_PRODUCT = (
    *("uncertain_head", "outside_name", "swapped_nouns", "complement", "mixed", "purpose", "singular", "variety"),
    *("other_category", "wrong_aisle", "unplaced_mix", "wrong_unit"),
)
"""The evidence that a listing has a line's words but is something else."""


@dataclass(frozen=True, slots=True)
class MatchScore:
    """How well a listing matches a shopping list line."""

    comparison: ListingComparison
    log_odds: float
    by_code: bool = False
    """Whether the line is the listing's GTIN, SKU or manufacturer part number."""

    is_misplaced: bool = False
    """Whether its category is not where the product is expected, so that a better match may be elsewhere."""

    may_be_another_product: bool = False

    @property
    def is_plausible(self) -> bool:
        """Whether the listing can be what the line asks for. Otherwise it is at best a substitute."""
        return self.by_code or not self.comparison.has_conflict

    @property
    def fits(self) -> bool:
        """Whether the listing may be proposed: it has all the words, and more speaks for it than against it."""
        return self.by_code or (self.is_plausible and not self.comparison.doubts["missing_words"] and self.log_odds > 0)

    @property
    def is_certain(self) -> bool:
        """Whether the listing fits, and nothing suggests that the buyer should look twice."""
        return self.by_code or (self.fits and not self.may_be_another_product)

    @property
    def confidence(self) -> int:
        """The estimated probability, in percent, that this is what the line names. Only a product code gives 100."""
        return 100 if self.by_code else min(round(100 / (1 + math.exp(-self.log_odds))), 99)


def score_listing(readings: Sequence[str], listing: ListingView) -> MatchScore:
    """Score one listing against the reading of a line that fits it best. There must be at least one reading."""
    scores = []
    by_code = _has_code(listing, readings[0])
    for index, text in enumerate(readings):
        comparison = compare_listing(text, listing)
        features = comparison.doubts | weigh_kind(text, listing)
        features |= {"intercept": 1, "conflict": comparison.has_conflict, "later_reading": index > 0}
        if " " in text and not comparison.doubts.get("extra_words"):
            features["wrong_aisle"] = False  # A whole name of several words is no flavor: "cheese puffs".
        features["unknown_head"] = features.pop("food_aisle") and features.get("unknown_head", 0)
        is_mix = features.get("extra_nouns") or features.get("flavor") == 1
        features["unplaced_mix"] = is_mix and not features["right_aisle"]
        log_odds = sum(CONFIDENCE_WEIGHTS[name] * value for name, value in features.items() if value)
        scores.append(
            MatchScore(
                comparison,
                math.inf if by_code else log_odds,
                by_code,
                is_misplaced=bool(features["other_aisle"]),
                may_be_another_product=any(map(features.get, _SIGNS_OF_ANOTHER_PRODUCT)),
            )
        )
    return max(scores, key=lambda score: score.log_odds)


def _has_code(listing: ListingView, text: str) -> bool:
    if not any(map(str.isdigit, text)):  # A coffee machine with the SKU "coffee" is no match for that word.
        return False
    code = tokenizer.normalize_code(text)
    is_gtin = len(code) >= 8 and code.zfill(14) == listing.get("gtin", "").zfill(14)
    own_codes = listing.get("sku", ""), listing.get("mpn", "")
    if code.isdigit() and len(code) < 5:  # "4*4" and "3/4" are sizes.
        return text in own_codes
    return is_gtin or (bool(code) and code in map(tokenizer.normalize_code, own_codes))
