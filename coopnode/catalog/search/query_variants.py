"""Query variants, from the literal query to progressively looser fallbacks.

The executor tries them in order. Synonyms are searched only if the literal query has few matches, so common queries
cost nothing extra.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any

from tantivy import Occur, Query

from coopnode.catalog.search import ranking
from coopnode.catalog.search.query_builder import CompiledQuery, ExpandedQuery, SearchQueryBuilder
from coopnode.catalog.search.ranking import RankingWeights, ScoreComponent

ALL_TERMS, ALL_BUT_ONE_TERM, ANY_TERM, SYNONYMS, RELAXED_SYNONYMS = range(5)
"""Variant IDs. RELAXED_SYNONYMS makes qualifiers optional. The IDs appear in cursors and must not change."""
SYNONYM_THRESHOLD = 5
"""With fewer literal matches than this, synonym matches are included."""
_FALLBACK_ORDER = (ALL_TERMS, SYNONYMS, RELAXED_SYNONYMS, ALL_BUT_ONE_TERM, ANY_TERM)
_LITERAL_COMPONENT = ScoreComponent("exact_match", ranking.LITERAL_MATCH_SCORE, "It contains your exact search words.")


class QueryVariants:
    """Builds the variants of one search query: literal, with synonyms, and with fewer required words."""

    def __init__(
        self,
        builder: SearchQueryBuilder,
        compiled: CompiledQuery,
        weights: RankingWeights,
        *,
        is_quoted: bool,
        synonyms_only: bool,
    ) -> None:
        """Set up the variants of a query. *is_quoted* disables synonyms; *synonyms_only* excludes literal matches."""
        self._builder, self._compiled, self._weights = builder, compiled, weights
        self._is_quoted, self._synonyms_only = is_quoted, synonyms_only

    def get_fallback_order(self, start: int | None) -> Sequence[int]:
        """Return the query variants to try, from strictest to loosest.

        *start* is the variant that the previous page of results used. If it is given, stricter variants are skipped.
        """
        order = (SYNONYMS,) if self._synonyms_only else _FALLBACK_ORDER
        if start is None:
            return order
        return order[order.index(start) :] if start in order else ()

    def build_query(self, variant: int) -> Query | None:
        """Return the query for a variant, or None if the variant does not apply."""
        text_queries = self._compiled.text_queries
        if variant not in (SYNONYMS, RELAXED_SYNONYMS):
            if not text_queries and variant == ALL_TERMS:
                return self._builder.match_all()
            return text_queries[variant] if variant < len(text_queries) else None
        if self._expanded is None:
            return None
        if variant == RELAXED_SYNONYMS:
            return self._expanded.relaxed
        if self._synonyms_only:
            return Query.boolean_query([(Occur.Must, self._expanded.strict), (Occur.MustNot, text_queries[ALL_TERMS])])
        bonus = Query.const_score_query(self._builder.match_all(), ranking.LITERAL_MATCH_SCORE)
        literal = Query.boolean_query([(Occur.Must, text_queries[ALL_TERMS]), (Occur.Must, bonus)])
        return Query.disjunction_max_query([literal, self._expanded.strict])

    def explain_score(self, variant: int, listing: Mapping[str, Any], sku: str) -> tuple[ScoreComponent, ...]:
        """Return the score components of a listing that the query *variant* (literal, synonyms, ...) matched."""
        arguments = self._compiled.groups, self._compiled.codes, listing, sku
        if variant not in (SYNONYMS, RELAXED_SYNONYMS) or self._expanded is None:
            return ranking.explain_score(*arguments, self._weights)
        if variant == SYNONYMS and ranking.matches_all_terms(*arguments):
            return (*ranking.explain_score(*arguments, self._weights), _LITERAL_COMPONENT)
        explanations = [
            ranking.explain_score(interpretation.groups, (), listing, sku, self._weights)
            for interpretation in self._expanded.interpretations
            if ranking.matches_all_terms(
                interpretation.groups if variant == SYNONYMS else interpretation.required, (), listing, sku
            )
        ]  # The interpretation with the highest score applies.
        return max(explanations, key=lambda explanation: sum(component.score for component in explanation), default=())

    @cached_property
    def _expanded(self) -> ExpandedQuery | None:
        if not self._compiled.groups or self._is_quoted:
            return None
        return self._builder.expand_query(self._compiled, self._weights)
