"""The ranking formula: BM25F with the members' voted weights, and seeded tie-breaking (protocol/spec/ranking.md).

BM25F is from Robertson, Zaragoza and Taylor, "Simple BM25 Extension to Multiple Weighted Fields" (2004). Sellers write
the fields, so a word counts once, in its best field, instead of once per occurrence. Scores are integers, so that
equivalent offers tie exactly. Clicks and payments play no part.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from functools import lru_cache
from hashlib import blake2b

from msgspec import Struct

from coopnode.node.catalog.search import tokenizer
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import parameters

SCORE_SCALE = 100
"""Scores are in hundredths of a point."""
CODE_MATCH_SCORE = 10_000 * SCORE_SCALE
"""Score of a listing that the query identifies by its product code. Higher than any text score."""
SATURATION = 20
"""BM25's k1, on the scale of the voted weights."""
EQUAL_SHARE = 0.3
"""The part of the score that is divided equally among the query's words. The rest is divided by their rarity."""
_LENGTH_OFFSET = 8
"""Corresponds to BM25 with k1 = 1.2, b = 0.75 and an average title of 5.5 words."""
_PRIME = 2**61 - 1
DEFAULT_RADIUS_M = 50_000
"""Distance beyond which a seller gets no proximity score, unless the buyer sets a radius."""


class RankingWeights(Struct, frozen=True):
    """The ranking weights that the members vote on: the `rank_*` policy parameters."""

    title: int
    subject: int
    label: int
    text: int
    adjacency: int
    brevity: int
    proximity: int
    criterion: int
    freshness: int


def get_weights(policy: Mapping[str, parameters.PolicyValue]) -> RankingWeights:
    """Return the search ranking weights that the members voted on, falling back to the defaults."""
    return RankingWeights(
        *(parameters.get_int_parameter(policy, f"rank_{name}") for name in RankingWeights.__struct_fields__)
    )


DEFAULT_WEIGHTS = get_weights({})


class ScoreComponent(Struct, frozen=True):
    """One component of a result's score, with a human-readable explanation."""

    name: str
    """The policy parameter it comes from (such as `rank_title`), or `code`."""
    score: int
    """In hundredths of a point."""
    text: str


def compute_idf(doc_count: int, total_count: int) -> int:
    """Return BM25's inverse document frequency of a word found in *doc_count* listings, in hundredths, at least 1."""
    return max(round(100 * math.log(1 + (max(total_count - doc_count, 0) + 0.5) / (doc_count + 0.5))), 1)


def compute_shares(idfs: Sequence[int]) -> list[float]:
    """Return each query word's share of the score. Part is divided equally, so that more words beat one rare word."""
    total = sum(idfs)
    return [EQUAL_SHARE / len(idfs) + (1 - EQUAL_SHARE) * idf / total for idf in idfs]


def score_field(weight: int) -> float:
    """Return the score of a whole query found in a field with this voted weight: BM25F's saturation function."""
    return 100 * SCORE_SCALE * weight / (SATURATION + weight)


def compute_brevity(length: int) -> float:
    """Return BM25's length normalization for a title of *length* words: 1 for one word, then falling toward 0."""
    return (_LENGTH_OFFSET + 1) / (_LENGTH_OFFSET + max(length, 1))


def score_distance(weight: int, distance_m: int, within_m: int) -> int:
    """Return a seller's score bonus for being near the buyer.

    It is full in the first third of the radius *within_m*, 2/3 in the second, 1/3 in the last, and zero outside.
    """
    return weight * SCORE_SCALE * max(3 - 3 * distance_m // max(within_m, 1), 0) // 3


def score_seller(
    weights: RankingWeights,
    criteria_count: int = 0,
    age_ms: int | None = None,
    distance_m: int | None = None,
    within_m: int = 0,
) -> tuple[int, int, int]:
    """Return a seller's ranking bonuses for (being nearby, meeting the co-op's seller criteria, a recent catalog)."""
    return (
        0 if distance_m is None else score_distance(weights.proximity, distance_m, within_m),
        weights.criterion * SCORE_SCALE * criteria_count,
        weights.freshness * SCORE_SCALE if age_ms is not None and age_ms < DAY_MS else 0,
    )


def explain_seller_score(
    weights: RankingWeights,
    criteria_count: int = 0,
    age_ms: int | None = None,
    distance_m: int | None = None,
    within_m: int = 0,
) -> tuple[ScoreComponent, ...]:
    """Return the nonzero components of `score_seller` with explanations."""
    scores = score_seller(weights, criteria_count, age_ms, distance_m, within_m)
    criteria_text = "one criterion" if criteria_count == 1 else f"{criteria_count} criteria"
    texts = (
        ("rank_proximity", f"The seller is {(distance_m or 0) / 1000:.1f} km away."),
        ("rank_criterion", f"Members attest that the seller meets {criteria_text}."),
        ("rank_freshness", "The seller confirmed its catalog within the last day."),
    )
    return tuple(ScoreComponent(name, score, text) for score, (name, text) in zip(scores, texts, strict=True) if score)


# Tie-break keys for equal scores


@lru_cache(maxsize=8)
def derive_daily_seed(block_id: bytes, day: int) -> int:
    """Return the public random seed that orders tied search results on one day.

    It is derived from the day and the co-op's latest finalized consensus block, so nobody can predict it before that
    block and anyone can verify it afterwards.
    """
    return int.from_bytes(blake2b(b"%s%d" % (block_id, day), digest_size=16).digest())


def derive_query_seed(day_seed: int, text: str) -> int:
    """Return the tie-break seed for one query, so that no seller is favored in all of a day's searches."""
    normalized = " ".join(tokenizer.split_words(tokenizer.fold_text(text))).encode("utf-8", "replace")
    return int.from_bytes(blake2b(normalized, key=day_seed.to_bytes(16), digest_size=16).digest())


def get_hash_parameters(seed: int) -> tuple[int, int, int]:
    """Return (a, b, p) for the hash `(number * a + b) % p`, which orders tied search results.

    The order is fair: with a random seed, any two results are equally likely to appear in either order.
    """
    return seed % _PRIME or 1, seed // _PRIME % _PRIME, _PRIME
