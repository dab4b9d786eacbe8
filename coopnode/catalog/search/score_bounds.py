"""Bounds on match counts and scores, estimated from document frequencies without running the query.

A title's *subject* is its main noun, such as "knife" in "bread knife". A search first fetches the few titles whose
subject is a query word, because they usually score highest. The bounds show whether any other match could outscore
them.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from coopnode.catalog.search import ranking, tokenizer
from coopnode.catalog.search.documents import FILTER_TERMS, LABEL, TEXT, TITLE, subject_term
from coopnode.catalog.search.fuzzy_terms import QueryTerm, TermDictionary, TermForm, TermGroup
from coopnode.catalog.search.ranking import SCORE_SCALE, RankingWeights

TITLE_LENGTHS = range(1, tokenizer.MAX_TITLE_WORDS + 1)
UNBOUNDED = 2**63


@dataclass(frozen=True, slots=True)
class MatchBounds:
    """Estimates of a query's match count and scores. They may include recently deleted listings."""

    max_other_score: int = 0
    """Highest possible score of a match whose title's main noun is not a query term."""
    subject_share: float = 0.0
    """Approximate share of matches whose title's main noun is a query term."""
    max_matches: int = UNBOUNDED
    """Upper bound on the number of matches."""


def count_subject_terms(dictionary: TermDictionary, form: TermForm, length: int) -> dict[str, int]:
    """Count the listings whose title has *length* words and a main noun in `form.words`, keyed by index term."""
    terms = (subject_term(word, length) for word in form.words)
    return {term: count for term in terms if (count := dictionary.get_doc_frequency(FILTER_TERMS, term))}


def estimate_bounds(dictionary: TermDictionary, groups: Sequence[TermGroup], weights: RankingWeights) -> MatchBounds:
    """Estimate bounds on the match count and scores of a search in which every query word must match."""
    terms = [term for group in groups for term in group.terms]
    max_other_score, subject_share, max_matches = (
        weights.adjacency * SCORE_SCALE if len(terms) > 1 else 0,
        0.0,
        UNBOUNDED,
    )
    for term in terms:
        counts = []
        for name, weight in ((TITLE, weights.title), (LABEL, weights.label), (TEXT, weights.text)):
            percent, count = _get_field_stats(dictionary, term, name)
            max_other_score += ranking.score_term(weight, percent, len(terms))
            counts.append(count)
        subject_count = sum(
            sum(count_subject_terms(dictionary, form, length).values())
            for form in term.forms
            for length in TITLE_LENGTHS
        )
        subject_share += subject_count / max(*counts, 1)
        max_matches = min(max_matches, sum(counts))
    return MatchBounds(max_other_score, subject_share, max_matches)


def _get_field_stats(dictionary: TermDictionary, term: QueryTerm, field: str) -> tuple[int, int]:
    """Return (closest match in percent, total document frequency) for a query word in an index *field*.

    Considers every index term that the word matches, such as its inflections.
    """
    best = total = 0
    for form in term.forms:
        count = UNBOUNDED if form.max_edits else sum(dictionary.get_doc_frequency(field, word) for word in form.words)
        if count:
            best, total = max(best, form.percent), total + count
    return best, total
