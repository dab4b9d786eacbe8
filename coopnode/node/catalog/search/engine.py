"""The Tantivy schema, and constructors for the few kinds of query that searches are built from.

User input never reaches Tantivy's query parser. Every scoring clause has a constant integer score, and their sum is
below 2^24, so Tantivy's float sums are exact and equivalent offers tie.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import repeat

import tantivy
from tantivy import FieldType, Occur, Query

from coopnode.node.catalog.search import documents

_MUST = Occur.Must
_SHOULD = Occur.Should
_MUST_NOT = Occur.MustNot
_TERM_SET_THRESHOLD = 64
"""For fewer terms, a Boolean query is up to ten times faster than a term set query."""


def _build_schema() -> tantivy.Schema:
    builder = tantivy.SchemaBuilder()
    for name in (documents.TITLE, documents.LABEL, documents.SUFFIXES, documents.TERMS):
        builder.add_text_field(name, tokenizer_name="whitespace", index_option="basic")
    for name in (documents.TEXT, *documents.QUICK_FIELDS.values()):
        builder.add_text_field(name, tokenizer_name="default", index_option="basic")
    builder.add_bytes_field(documents.KEY, stored=True, indexed=True)
    for name in (documents.SELLER, documents.BRAND, documents.CATEGORY, documents.ATTRIBUTES):
        builder.add_text_field(name, tokenizer_name="raw", index_option="basic", fast=True)
    for name in (
        *documents.INTEGER_COLUMNS,
        documents.FACET_CODE,
        documents.BRAND_ID,
        documents.POSITION,
        documents.DIGEST,
    ):
        builder.add_unsigned_field(name, fast=True)
    builder.add_float_field(documents.BREVITY, fast=True)
    builder.add_unsigned_field(documents.CHECKPOINT, stored=True)
    return builder.build()


SCHEMA = _build_schema()
with_score = Query.const_score_query


def match_term(field: str, term: str | bytes) -> Query:
    """Return a query for one term."""
    return Query.term_query(SCHEMA, field, term, "basic")


def match_terms(field: str, terms: Sequence[str | bytes]) -> Query:
    """Return a query for any of the terms."""
    if len(terms) > _TERM_SET_THRESHOLD:
        return Query.term_set_query(SCHEMA, field, list(terms))
    return match_any([match_term(field, term) for term in terms])


def match_any(queries: Sequence[Query], min_matches: int = 1) -> Query:
    """Return a query that requires *min_matches* of the queries and sums their scores."""
    if len(queries) == 1:
        return queries[0]
    return Query.boolean_query([(_SHOULD, query) for query in queries], min_matches if min_matches > 1 else None)


def match_best(queries: Sequence[Query]) -> Query:
    """Return a query that requires one of the queries and takes the highest score."""
    return Query.disjunction_max_query(queries) if len(queries) > 1 else match_any(queries)


def combine(required: Iterable[Query], optional: Iterable[Query] = (), excluded: Iterable[Query] = ()) -> Query:
    """Return a query that sums the scores of the *required* queries, at least one, and the *optional* ones."""
    clauses = [*zip(repeat(_MUST), required), *zip(repeat(_SHOULD), optional), *zip(repeat(_MUST_NOT), excluded)]
    return clauses[0][1] if len(clauses) == 1 else Query.boolean_query(clauses)


def exclude_sellers(query: Query, sellers: Sequence[str]) -> Query:
    """Return *query* without the listings of these sellers, given by hex ID."""
    return combine([query], (), [match_terms(documents.SELLER, sellers)] if sellers else ())


def match_range(column: str, low: int | None, high: int | None) -> Query:
    """Return a query for the listings that have a value from *low* to *high*, inclusive."""
    first, last = (None if bound is None else min(max(bound, 0), 2**64 - 1) for bound in (low or 0, high))
    return Query.range_query(SCHEMA, column, FieldType.Unsigned, first, last)


def match_all_listings() -> Query:
    """Return a query for every document except the one that stores the index checkpoint. Its score is 0."""
    return combine([with_score(Query.all_query(), 0)], (), [match_term(documents.KEY, documents.CHECKPOINT_KEY)])


def count_matches(searcher: tantivy.Searcher, query: Query) -> int:
    """Return the number of documents that match."""
    return int(searcher.search(query, 1).count)  # type: ignore[attr-defined]  # Missing from the type stubs.
