"""Translates the filters of a search, and what this site hides, into Tantivy queries."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from itertools import starmap

from tantivy import Query

from coopnode.common.units import BaseUnit
from coopnode.node.catalog.models import SearchQuery, SearchSort
from coopnode.node.catalog.search import documents, engine, tokenizer
from coopnode.node.catalog.search.documents import KEY, PRICE, SELLER, TERMS, UNIT_PRICE
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.node.catalog.search.vocabulary import Vocabulary
from coopnode.protocol.catalog.moderation import ModerationTarget

_BRAND_NAMES = frozenset({"brand", "marke", "marque"})


def is_filter_name(vocabulary: Vocabulary, name: str) -> bool:
    """Return whether `name:value` in a search text is a filter: *name* is "brand" or an attribute of some listing."""
    code = tokenizer.normalize_code(name)
    return code in _BRAND_NAMES or bool(code and vocabulary.complete(TERMS, documents.attribute_term(name, ""), 1))


def build_filters(
    search: SearchQuery, typed: Iterable[tuple[str, str]], context: RankingContext, currency: str
) -> dict[str, Query]:
    """Return the queries that a listing must match, by facet name. *typed* are the filters of the search text."""
    terms = {term: term for term in starmap(documents.attribute_term, search.attributes)}
    for name, value in typed:
        is_brand = tokenizer.normalize_code(name) in _BRAND_NAMES
        terms[f"{name}:{value}"] = documents.brand_term(value) if is_brand else documents.attribute_term(name, value)
    if search.category:
        terms["category"] = documents.category_term(search.category)
    if search.brand:
        terms["brand"] = documents.brand_term(search.brand)
    if search.language:
        terms["language"] = documents.language_term(search.language)
    filters = {name: engine.match_term(TERMS, term) for name, term in terms.items()}
    if search.seller is not None:
        filters["seller"] = engine.match_term(SELLER, search.seller.hex())
    # Listings without a price cannot be sorted by price, whether or not a currency is given.
    if search.sort is SearchSort.PRICE or (search.price_from, search.price_to) != (None, None):
        filters["price"] = engine.match_range(PRICE, search.price_from, search.price_to)
    if search.sort is SearchSort.UNIT_PRICE or (search.unit_price_from, search.unit_price_to) != (None, None):
        filters["unit price"] = engine.match_range(UNIT_PRICE, search.unit_price_from, search.unit_price_to)
    if search.currency or search.measure or "price" in filters or "unit price" in filters:
        filters["currency"] = match_currency(currency, search.measure)
    if (allowed := _list_allowed_sellers(search, context)) is not None:
        filters["allowed sellers"] = engine.match_terms(SELLER, allowed)
    return filters


def match_currency(currency: str, measure: BaseUnit | None) -> Query:
    """Return a query for the listings priced in *currency* and, if given, sold by *measure*."""
    measures = (*BaseUnit, None) if measure is None else (measure,)
    return engine.match_terms(TERMS, [documents.currency_term(currency, each) for each in measures])


@lru_cache(maxsize=16)
def build_exclusions(sellers: frozenset[str], targets: frozenset[ModerationTarget]) -> tuple[Query, ...]:
    """Return queries for the hidden *sellers*, and for the listings that *targets* name and their sellers' copies."""
    queries = [engine.match_terms(SELLER, list(sellers))] if sellers else []
    if targets:
        queries.append(engine.match_terms(KEY, [member_id + sku.encode() for member_id, sku, _ in targets]))
    terms: dict[str, list[str]] = {}
    for member_id, _, fingerprints in targets:
        # A quick document has no fingerprints, so any of this seller's may be a copy.
        terms.setdefault(member_id.hex(), [documents.QUICK_TERM]).extend(map(documents.fingerprint_term, fingerprints))
    for seller, fingerprint_terms in terms.items():
        queries.append(
            engine.combine([engine.match_term(SELLER, seller), engine.match_terms(TERMS, fingerprint_terms)])
        )
    return tuple(queries)


def _list_allowed_sellers(search: SearchQuery, context: RankingContext) -> list[str] | None:
    """Return the sellers that pass the distance and seller criteria filters, or None if the search uses neither."""
    within_m = None if search.near is None else search.near.within_m
    needs_location = within_m is not None or search.sort is SearchSort.DISTANCE
    if not (needs_location or search.criteria):
        return None
    return [
        seller
        for seller, signals in context.sellers.items()
        if signals.criteria.issuperset(search.criteria)
        and not (needs_location and signals.distance_m is None)
        and (within_m is None or (signals.distance_m or 0) <= within_m)
    ]
