"""Relevance scoring with the members' voted weights, and seeded tie-breaking.

Scores are integers that depend only on the listing, query, seller and day; index statistics, clicks and payments play
no part. Every node therefore computes the same scores, and `explain_score` reproduces them. `query_builder` makes the
index compute the same sums; a test compares the two.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, fields
from hashlib import blake2b
from itertools import pairwise
from typing import Any

from coopnode.catalog.search import tokenizer
from coopnode.catalog.search.fuzzy_terms import QueryTerm, TermForm, TermGroup, is_within_edit_distance
from coopnode.protocol.governance import parameters

SCORE_SCALE = 100
"""Scores are in hundredths of a point."""
CODE_MATCH_SCORE = 10_000 * SCORE_SCALE
"""Score if the whole query is a product code. Higher than any text score."""
TOKEN_CODE_MATCH_SCORE = 100 * SCORE_SCALE
"""Score if one token of the query is a product code."""
LITERAL_MATCH_SCORE = 250 * SCORE_SCALE
"""Bonus for literal matches when synonyms are also searched. Higher than any synonym score."""
_PRIME = 2**61 - 1
_DAY_MS = 86_400_000
DEFAULT_RADIUS_M = 50_000
"""Distance beyond which a seller gets no proximity score, unless the buyer sets a radius."""


@dataclass(frozen=True, slots=True)
class RankingWeights:
    """The ranking weights that the members vote on (`rank_*` policy parameters, protocol/spec/voting.md), in points."""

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
        *(parameters.get_int_parameter(policy, f"rank_{field.name}") for field in fields(RankingWeights))
    )


DEFAULT_WEIGHTS = get_weights({})


@dataclass(frozen=True, slots=True)
class ScoreComponent:
    """One component of a result's score, with a human-readable explanation."""

    name: str
    """The policy parameter it comes from (such as `rank_title`), or `code` or `exact_match`."""
    score: int
    """In hundredths of a point."""
    text: str


def score_term(weight: int, percent: int, term_count: int) -> int:
    """Return one query word's share of the score: *weight* times its match *percent*, divided by *term_count*."""
    return weight * percent // term_count


def score_subject(weights: RankingWeights, percent: int, term_count: int, length: int) -> int:
    """Return the score for a query word that matches a title's main noun. Titles with fewer words score higher."""
    return weights.subject * percent + score_brevity(weights, percent, term_count, length)


def score_brevity(weights: RankingWeights, percent: int, term_count: int, length: int) -> int:
    """Return the bonus for a short title."""
    return weights.brevity * percent * min(term_count, length) // length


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
        weights.freshness * SCORE_SCALE if age_ms is not None and age_ms < _DAY_MS else 0,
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


def explain_score(
    groups: Sequence[TermGroup],
    query_codes: Sequence[str],
    listing: Mapping[str, Any],
    sku: str,
    weights: RankingWeights,
) -> tuple[ScoreComponent, ...]:
    """Return the components of a listing's text relevance score.

    *query_codes* is the whole query text normalized as a product code, such as a GTIN, in each possible spelling.
    """
    analyzed = _AnalyzedListing.from_listing(listing)
    codes = _get_product_codes(listing, sku)
    code_score = CODE_MATCH_SCORE * (not codes.isdisjoint(query_codes)) + sum(
        TOKEN_CODE_MATCH_SCORE for group in groups if not codes.isdisjoint(group.codes)
    )
    components = [ScoreComponent("code", code_score, "The product code matches your search.")] if code_score else []
    terms = [term for group in groups for term in group.terms]
    if not terms:
        return tuple(components)
    # The words of a possible product code count only if all of them match.
    scored_terms = [
        term
        for group in groups
        if not group.codes or all(analyzed.contains(term) for term in group.terms)
        for term in group.terms
    ]
    term_count = len(terms)
    for name, weight, field_words, field_label in (
        ("rank_title", weights.title, analyzed.title, "in the title"),
        ("rank_label", weights.label, analyzed.label, "in the brand, category or tags"),
        ("rank_text", weights.text, analyzed.text, "in the description"),
    ):
        percents = [_get_match_percent(term, field_words, analyzed.language) for term in scored_terms]
        if score := sum(score_term(weight, match_percent, term_count) for match_percent in percents):
            components.append(
                ScoreComponent(name, score, f"{_describe_matches(scored_terms, percents)} {field_label}.")
            )
    if percent := max(
        _get_match_percent(term, {analyzed.subject}, analyzed.language, is_full_field=False) for term in terms
    ):
        components.append(
            ScoreComponent(
                "rank_subject", weights.subject * percent, f"The main word of the title is '{analyzed.subject}'."
            )
        )
        score = score_brevity(weights, percent, term_count, analyzed.length)
        extra_words = analyzed.length - min(term_count, analyzed.length)
        components.append(
            ScoreComponent("rank_brevity", score, f"The title has {extra_words or 'no'} additional words.")
        )
    if score := score_proximity(weights.adjacency, terms, analyzed.title_sequence):
        components.append(
            ScoreComponent("rank_adjacency", score, "Your search words appear next to each other in the title.")
        )
    return tuple(components)


def matches_all_terms(
    groups: Sequence[TermGroup], query_codes: Sequence[str], listing: Mapping[str, Any], sku: str
) -> bool:
    """Return whether a listing matches the whole query, either by its text or by a product code such as its SKU."""
    analyzed, codes = _AnalyzedListing.from_listing(listing), _get_product_codes(listing, sku)
    return not codes.isdisjoint(query_codes) or all(
        not codes.isdisjoint(group.codes) or all(map(analyzed.contains, group.terms)) for group in groups
    )


def _get_product_codes(listing: Mapping[str, Any], sku: str) -> set[str]:
    return {
        tokenizer.normalize_code(sku),
        tokenizer.normalize_code(listing.get("mpn", "")),
        tokenizer.normalize_gtin(listing.get("gtin", "")),
    }


@dataclass(frozen=True, slots=True)
class _AnalyzedListing:
    """The tokenized fields of a listing."""

    title_sequence: list[str]
    title: set[str]
    label: set[str]
    text: set[str]
    subject: str
    length: int
    language: str

    @classmethod
    def from_listing(cls, listing: Mapping[str, Any]) -> _AnalyzedListing:
        title = tokenizer.fold_title(listing["title"])
        title_sequence = tokenizer.split_words(title)
        attributes = listing.get("attributes", {})
        label = " ".join((listing.get("brand", ""), *listing.get("category", ()), *listing.get("tags", ())))
        text = " ".join((listing.get("text", ""), *attributes, *attributes.values()))
        return cls(
            title_sequence,
            set(title_sequence),
            set(tokenizer.split_words(tokenizer.fold_text(label))),
            set(tokenizer.split_words(tokenizer.fold_text(text))),
            tokenizer.extract_subject(title),
            tokenizer.count_title_words(title),
            listing.get("language", "")[:2].lower(),
        )

    def contains(self, term: QueryTerm) -> bool:
        return any(
            _get_match_percent(term, field_words, self.language) for field_words in (self.title, self.label, self.text)
        )


def score_proximity(weight: int, terms: Sequence[QueryTerm], title: Sequence[str]) -> int:
    """Return the score for adjacent query words that are also adjacent in the title."""
    pairs = set(pairwise(title))
    query_words = [term.word for term in terms]
    return sum(weight * SCORE_SCALE // (len(query_words) - 1) for pair in set(pairwise(query_words)) if pair in pairs)


def _get_match_percent(term: QueryTerm, field_words: Set[str], language: str, *, is_full_field: bool = True) -> int:
    """Return how closely a listing field matches a query word, in percent, or 0 if it does not match.

    Pass `is_full_field=False` if *field_words* is just one word of the field. Typos and multi-word synonyms then do not
    match.
    """
    for form in sorted(term.forms, key=lambda form: -form.percent):
        if form.language not in ("", language):
            continue
        if not field_words.isdisjoint(form.words) or (
            is_full_field and _matches_multiword_or_typo(term, form, field_words)
        ):
            return form.percent
    return 0


def _matches_multiword_or_typo(term: QueryTerm, form: TermForm, field_words: Set[str]) -> bool:
    """Return whether a listing field matches a query word through a multi-word synonym or as a typo."""
    if form.parts:
        return not any(field_words.isdisjoint(part) for part in form.parts)
    return bool(form.max_edits) and any(
        is_within_edit_distance(term.word, word, form.max_edits) for word in field_words
    )


def _describe_matches(terms: Sequence[QueryTerm], percents: Sequence[int]) -> str:
    exact = [f"'{term.word}'" for term, percent in zip(terms, percents, strict=True) if percent == 100]
    similar = [f"'{term.word}'" for term, percent in zip(terms, percents, strict=True) if 0 < percent < 100]
    phrases = [f"{', '.join(exact)} {'appears' if len(exact) == 1 else 'appear'}"] if exact else []
    if similar:
        phrases.append(f"a word similar to {', '.join(similar)} appears")
    text = " and ".join(phrases)
    return text[0].upper() + text[1:]


# Tie-break keys for equal scores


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


def compute_tie_break_key(number: int, seed: int) -> int:
    """Return a pseudorandom sort key for *number*, determined by *seed*. Used to order tied search results."""
    multiplier, offset, prime = get_hash_parameters(seed)
    return (number * multiplier + offset) % prime
