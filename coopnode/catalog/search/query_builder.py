"""Translates a search into Tantivy queries.

User input never reaches Tantivy's query parser. Every clause has a constant score from `ranking`, which Tantivy only
sums. Scores are integers below 2^24, so the float sums are exact and equal offers tie.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise

import tantivy
from tantivy import FieldType, Occur, Query

from coopnode.catalog.models import SearchQuery, SearchSort
from coopnode.catalog.search import documents, ranking, score_bounds, tokenizer
from coopnode.catalog.search.documents import FILTER_TERMS, LABEL, LISTING_HASH, PRICE, SELLER, TEXT, TITLE, UNIT_PRICE
from coopnode.catalog.search.facets import FacetCounter
from coopnode.catalog.search.fuzzy_terms import QueryTerm, TermDictionary, TermForm, TermGroup
from coopnode.catalog.search.query_expansion import QueryInterpretation, interpret_query
from coopnode.catalog.search.query_parser import ParsedQuery, QueryToken
from coopnode.catalog.search.ranking import SCORE_SCALE, RankingWeights
from coopnode.catalog.search.score_bounds import MatchBounds
from coopnode.catalog.search.synonyms import load_thesaurus
from coopnode.common.units import BaseUnit
from coopnode.protocol.catalog.moderation import ModerationTarget

_BRAND_FIELD_NAMES = frozenset({"brand", "marke", "marque"})
_TERM_SET_THRESHOLD = 64
Clause = tuple[Occur, Query]


@dataclass(frozen=True, slots=True)
class CompiledQuery:
    """A search as separate Tantivy queries for its text and each filter, so that a filter can be left out."""

    groups: tuple[TermGroup, ...]
    codes: tuple[str, ...]
    text_queries: tuple[Query, ...]
    """Progressively looser fallbacks, each used if the previous one has no matches. Empty matches every listing."""
    filters: Mapping[str, Query] = field(default_factory=dict)
    """Filter queries by facet name."""
    subject_query: Query | None = None
    """The first text query restricted to titles whose main noun is a query term, if those are sure to rank first."""
    bounds: MatchBounds = field(default_factory=MatchBounds)
    """Estimates for the matches of the first text query."""


@dataclass(frozen=True, slots=True)
class ExpandedQuery:
    """A query expanded with synonyms."""

    interpretations: tuple[QueryInterpretation, ...]
    strict: Query
    """Requires every term."""
    relaxed: Query | None
    """Requires the product words but not qualifiers such as "organic". None if the query has no qualifiers."""


class SearchQueryBuilder:
    """Builds queries for one index snapshot."""

    def __init__(self, searcher: tantivy.Searcher, schema: tantivy.Schema, analyzer: tantivy.TextAnalyzer) -> None:
        self.searcher = searcher
        self.dictionary = TermDictionary(searcher, schema)
        self.schema = schema
        self._analyzer = analyzer
        self.counter = FacetCounter(searcher, self.sample_query)

    def compile_query(
        self,
        search: SearchQuery,
        parsed: ParsedQuery,
        weights: RankingWeights,
        *,
        currency: str,
        measure: BaseUnit | None,
    ) -> CompiledQuery:
        """Compile a search's text and filters into Tantivy queries. Filters on distance and seller criteria are
        omitted.
        """
        filters = self._build_filters(search, currency, measure)
        tokens = []
        for index, token in enumerate(parsed.tokens):
            if token.name and (field_filter := self._build_field_filter(token)):
                filters[f"{token.name}:{index}"] = field_filter
            else:
                tokens.append(token)
        if not tokens:
            return CompiledQuery((), (), (), filters)
        groups = self._build_term_groups(tokens, parsed.is_open_ended and tokens[-1] is parsed.tokens[-1])
        phrases = [token.text for token in tokens if token.is_phrase]
        return replace(
            self._compile_text(groups, self._filter_indexed_codes(parsed.codes), phrases, weights), filters=filters
        )

    def expand_query(self, compiled: CompiledQuery, weights: RankingWeights) -> ExpandedQuery | None:
        """Expand a query with synonyms, or return None if none are known."""
        terms = [term for group in compiled.groups for term in group.terms]
        interpretations = interpret_query(self.dictionary, terms, load_thesaurus())
        if not interpretations:
            return None
        strict = [
            self._build_interpretation_query(interpretation.groups, interpretation.groups, weights)
            for interpretation in interpretations
        ]
        is_strict = all(interpretation.required == interpretation.groups for interpretation in interpretations)
        relaxed = (
            None
            if is_strict
            else _build_dismax_query(
                [
                    self._build_interpretation_query(interpretation.groups, interpretation.required, weights)
                    for interpretation in interpretations
                ]
            )
        )
        return ExpandedQuery(interpretations, _build_dismax_query(strict), relaxed)

    # Text queries

    def _build_term_groups(self, tokens: Sequence[QueryToken], open_ended: bool) -> tuple[TermGroup, ...]:
        # A punctuation-only token is dropped so that it does not prevent the other tokens from matching.
        analyzed = [(token, self._analyzer.analyze(token.text)) for token in tokens]
        padded_words = [
            "",
            *[word for _, token_words in analyzed for word in token_words][: tokenizer.MAX_QUERY_TOKENS],
            "",
        ]
        groups, position, last = [], 0, len(padded_words) - 2
        for token, token_words in analyzed:
            terms = []
            for _ in token_words[: last - position]:
                position += 1
                terms.append(
                    self.dictionary.expand_word(
                        padded_words[position],
                        is_open_ended=open_ended and position == last,
                        before=padded_words[position - 1],
                        after=padded_words[position + 1],
                    )
                )
            if terms:
                groups.append(TermGroup(tuple(terms), self._filter_indexed_codes(token.codes)))
        return tuple(groups)

    def _filter_indexed_codes(self, codes: Iterable[str]) -> tuple[str, ...]:
        return tuple(code for code in codes if self.searcher.doc_freq(FILTER_TERMS, documents.code_term(code)))

    def _compile_text(
        self, groups: tuple[TermGroup, ...], codes: tuple[str, ...], phrases: Iterable[str], weights: RankingWeights
    ) -> CompiledQuery:
        term_count = sum(len(group.terms) for group in groups)
        if not term_count:
            code_query = self._build_code_query(codes, ranking.CODE_MATCH_SCORE) if codes else Query.empty_query()
            return CompiledQuery(groups, codes, (code_query,))
        must = [(Occur.Must, query) for query in self._iter_phrase_queries(phrases)]
        must += [(Occur.Must, self._build_group_query(group, weights, term_count)) for group in groups]
        subject_clauses, proximity_clauses = (
            self._build_subject_clauses(groups, weights, term_count),
            list(self._iter_proximity_clauses(groups, weights, term_count)),
        )
        text_queries = tuple(
            self._iter_text_queries(groups, codes, must, [*subject_clauses, *proximity_clauses], weights)
        )
        if codes or any(group.codes for group in groups):
            return CompiledQuery(groups, codes, text_queries)
        subject_query = (
            Query.boolean_query([*must, *((Occur.Must, query) for _, query in subject_clauses), *proximity_clauses])
            if subject_clauses
            else None
        )
        return CompiledQuery(
            groups,
            codes,
            text_queries,
            subject_query=subject_query,
            bounds=score_bounds.estimate_bounds(self.dictionary, groups, weights),
        )

    def _iter_text_queries(
        self,
        groups: Sequence[TermGroup],
        codes: Sequence[str],
        must: list[Clause],
        boosts: list[Clause],
        weights: RankingWeights,
    ) -> Iterable[Query]:
        """Yield the query that requires all search words, then fallback queries that require fewer of them."""
        all_terms = Query.boolean_query([*must, *boosts])
        yield (
            Query.boolean_query(
                [(Occur.Should, all_terms), (Occur.Should, self._build_code_query(codes, ranking.CODE_MATCH_SCORE))]
            )
            if codes
            else all_terms
        )
        terms = [term for group in groups for term in group.terms]
        term_count = len(terms)
        if term_count > 1:
            optional: list[Clause] = [
                (Occur.Should, self._build_term_query(term, weights, term_count)) for term in terms
            ]
            for min_matches in dict.fromkeys((term_count - 1, 1)):
                partial_query = Query.boolean_query(optional, minimum_number_should_match=min_matches)
                yield Query.boolean_query([(Occur.Must, partial_query), *boosts])

    def _build_interpretation_query(
        self, groups: Sequence[TermGroup], required: Sequence[TermGroup], weights: RankingWeights
    ) -> Query:
        """Return the query for search words that have been split into *groups*, one per thesaurus concept.

        Groups in *required* must match. The others only add to the score.
        """
        term_count = len(groups)
        clauses = [
            (Occur.Must if group in required else Occur.Should, self._build_group_query(group, weights, term_count))
            for group in groups
        ]
        return Query.boolean_query(
            [
                *clauses,
                *self._build_subject_clauses(groups, weights, term_count),
                *self._iter_proximity_clauses(groups, weights, term_count),
            ]
        )

    def _build_group_query(self, group: TermGroup, weights: RankingWeights, term_count: int) -> Query:
        term_queries = [self._build_term_query(term, weights, term_count) for term in group.terms]
        text_query = (
            term_queries[0]
            if len(term_queries) == 1
            else Query.boolean_query([(Occur.Must, query) for query in term_queries])
        )
        if not group.codes:
            return text_query
        # A constant score, so that all sellers of one GTIN match equally, whatever their text.
        return Query.boolean_query(
            [
                (Occur.Should, text_query),
                (Occur.Should, self._build_code_query(group.codes, ranking.TOKEN_CODE_MATCH_SCORE)),
            ]
        )

    def _build_term_query(self, term: QueryTerm, weights: RankingWeights, term_count: int) -> Query:
        clauses = []
        for name, weight in ((TITLE, weights.title), (LABEL, weights.label), (TEXT, weights.text)):
            form_queries = [
                Query.const_score_query(form_query, ranking.score_term(weight, form.percent, term_count))
                for form in term.forms
                if (form_query := self._build_form_query(name, term, form)) is not None
            ]
            if form_queries:
                clauses.append((Occur.Should, _build_dismax_query(form_queries)))
        return _combine_clauses(clauses) if clauses else Query.empty_query()

    def _build_form_query(self, name: str, term: QueryTerm, form: TermForm) -> Query | None:
        if form.max_edits:
            return Query.fuzzy_term_query(self.schema, name, term.word, form.max_edits)
        if form.parts:
            return self._build_multiword_query(name, form)
        # Omit words that are not in the index: they cannot match but would be checked for every hit.
        indexed_words = [word for word in form.words if self.dictionary.get_doc_frequency(name, word)]
        return self._restrict_language(self._match_any(name, indexed_words), form) if indexed_words else None

    def _build_multiword_query(self, name: str, form: TermForm) -> Query | None:
        """Return the query for a multi-word synonym such as "petits pains". All words must occur in field *name*."""
        indexed_parts = [
            [word for word in part if self.dictionary.get_doc_frequency(name, word)] for part in form.parts
        ]
        if not all(indexed_parts):
            return None
        return self._restrict_language(
            Query.boolean_query([(Occur.Must, self._match_any(name, part)) for part in indexed_parts]), form
        )

    def _restrict_language(self, query: Query, form: TermForm) -> Query:
        if not form.language:
            return query
        language = Query.const_score_query(self._match_filter_term(documents.language_term(form.language)), 0)
        return Query.boolean_query([(Occur.Must, query), (Occur.Must, language)])

    def _build_subject_clauses(
        self, groups: Sequence[TermGroup], weights: RankingWeights, term_count: int
    ) -> list[Clause]:
        """Return the clauses that boost titles whose main noun is a query term."""
        if not (weights.subject or weights.brevity):
            return []
        forms = (form for group in groups for term in group.terms for form in term.forms)
        queries = [
            query for form in forms if (query := self._build_subject_query(form, weights, term_count)) is not None
        ]
        return [(Occur.Should, _build_dismax_query(queries))] if queries else []

    def _iter_proximity_clauses(
        self, groups: Sequence[TermGroup], weights: RankingWeights, term_count: int
    ) -> Iterable[Clause]:
        """Yield query clauses that boost a title in which two consecutive query words also appear consecutively."""
        if weights.adjacency:
            score = weights.adjacency * SCORE_SCALE // max(term_count - 1, 1)
            query_words = [term.word for group in groups for term in group.terms]
            for pair in dict.fromkeys(pairwise(query_words)):
                phrase = Query.phrase_query(self.schema, TITLE, list(pair))
                yield Occur.Should, Query.const_score_query(phrase, score)

    def _build_subject_query(self, form: TermForm, weights: RankingWeights, term_count: int) -> Query | None:
        """Return the query for titles whose main noun is in `form.words`. Shorter titles score higher."""
        clauses = []
        for length in score_bounds.TITLE_LENGTHS:
            if subject_terms := score_bounds.count_subject_terms(self.dictionary, form, length):
                score = ranking.score_subject(weights, form.percent, term_count, length)
                clauses.append(
                    (Occur.Should, Query.const_score_query(self._match_any(FILTER_TERMS, list(subject_terms)), score))
                )
        return self._restrict_language(_combine_clauses(clauses), form) if clauses else None

    def _iter_phrase_queries(self, phrases: Iterable[str]) -> Iterable[Query]:
        for phrase in phrases:
            phrase_words = self._analyzer.analyze(phrase)
            if len(phrase_words) > 1:
                yield Query.const_score_query(Query.phrase_query(self.schema, TITLE, list(phrase_words)), 0)

    def _build_code_query(self, codes: Sequence[str], score: int) -> Query:
        return Query.const_score_query(
            self._match_any(FILTER_TERMS, [documents.code_term(code) for code in codes]), score
        )

    # Filters

    def _build_field_filter(self, token: QueryToken) -> Query | None:
        """Return the filter for a `name:value` token, or None if no listing has such an attribute."""
        name = tokenizer.normalize_code(token.name)
        if name in _BRAND_FIELD_NAMES:
            return self._match_filter_term(documents.brand_term(token.value))
        filter_term = documents.attribute_term(token.name, token.value)
        if not name or not self.searcher.terms_with_prefix(FILTER_TERMS, filter_term.partition("=")[0] + "=", limit=1):
            return None
        return self._match_filter_term(filter_term)

    def _build_filters(self, search: SearchQuery, currency: str, measure: BaseUnit | None) -> dict[str, Query]:
        filters = {}
        if search.category:
            filters["category"] = self._match_filter_term(documents.category_term(search.category))
        if search.brand:
            filters["brand"] = self._match_filter_term(documents.brand_term(search.brand))
        if search.seller is not None:
            filters["seller"] = self._match_any(SELLER, [search.seller.hex()])
        if search.language:
            filters["language"] = self._match_filter_term(documents.language_term(search.language))
        for name, value in search.attributes:
            filters[f"attribute {name}"] = self._match_filter_term(documents.attribute_term(name, value))
        if currency:
            filters["currency"] = self._match_any(FILTER_TERMS, documents.currency_terms(currency, measure))
        # Listings without a price cannot be sorted by price, whether or not a currency is given.
        if search.sort is SearchSort.PRICE or search.price_from is not None or search.price_to is not None:
            filters["price"] = self._match_range(PRICE, search.price_from, search.price_to)
        if (
            search.sort is SearchSort.UNIT_PRICE
            or search.unit_price_from is not None
            or search.unit_price_to is not None
        ):
            filters["unit price"] = self._match_range(UNIT_PRICE, search.unit_price_from, search.unit_price_to)
        return filters

    def _match_range(self, name: str, low: int | None, high: int | None) -> Query:
        return build_range_query(self.schema, name, low, high)

    def match_sellers(self, member_ids: Iterable[str]) -> Query:
        """Return a query for all offers of the sellers with these hex member IDs."""
        return self._match_any(SELLER, list(member_ids))

    def match_listings(self, targets: Iterable[ModerationTarget]) -> Query:
        """Return a query for the listings that moderation targets name, and their sellers' copies of them."""
        clauses: list[Clause] = []
        terms: dict[str, list[str]] = {}
        for member_id, sku, fingerprints in targets:
            key_query = Query.term_query(self.schema, documents.KEY, member_id + sku.encode(), "basic")
            clauses.append((Occur.Should, key_query))
            for fingerprint in fingerprints:
                terms.setdefault(member_id.hex(), []).append(documents.fingerprint_term(fingerprint))
        for seller, seller_terms in terms.items():
            copies = [
                (Occur.Must, self.match_sellers([seller])),
                (Occur.Must, self._match_any(FILTER_TERMS, seller_terms)),
            ]
            clauses.append((Occur.Should, Query.boolean_query(copies)))
        return Query.boolean_query(clauses)

    def _match_filter_term(self, filter_term: str) -> Query:
        return self._match_any(FILTER_TERMS, [filter_term])

    def _match_any(self, name: str, values: Sequence[str]) -> Query:
        """Return a query for any of the given terms.

        For a few terms, a Boolean query is ten times faster than Tantivy's term set query.
        """
        if len(values) > _TERM_SET_THRESHOLD:
            return Query.term_set_query(self.schema, name, list(values))
        return _combine_clauses(
            [(Occur.Should, Query.term_query(self.schema, name, value, "basic")) for value in values]
        )

    def match_all(self) -> Query:
        """Return a query for every listing, excluding the internal document that stores the index checkpoint."""
        return Query.const_score_query(Query.exists_query(LISTING_HASH), 0)

    def sample_query(self, query: Query, bucket_count: int) -> Query:
        """Restrict a query to a sample of the listings: those in the first *bucket_count* hash buckets."""
        bucket_query = self._match_any(FILTER_TERMS, [documents.bucket_term(bucket) for bucket in range(bucket_count)])
        return Query.boolean_query([(Occur.Must, Query.const_score_query(bucket_query, 0)), (Occur.Must, query)])

    def match_products(self, product_ids: Sequence[int]) -> Query:
        """Return a query for all offers of the given products.

        It can also match other listings, so the caller must check each hit's product ID.
        """
        return Query.const_score_query(
            self._match_any(FILTER_TERMS, [documents.product_term(product_id) for product_id in product_ids]), 0
        )


def build_range_query(schema: tantivy.Schema, name: str, low: int | None, high: int | None) -> Query:
    """Return a query for field values from *low* to *high*, inclusive."""
    first, last = (None if bound is None else min(max(bound, 0), 2**64 - 1) for bound in (low, high))
    if first is None and last is None:
        first = 0
    return Query.range_query(schema, name, FieldType.Unsigned, first, last)


def _combine_clauses(clauses: list[Clause]) -> Query:
    return clauses[0][1] if len(clauses) == 1 else Query.boolean_query(clauses)


def _build_dismax_query(queries: list[Query]) -> Query:
    return queries[0] if len(queries) == 1 else Query.disjunction_max_query(queries)
