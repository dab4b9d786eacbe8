"""Completes a search text while the buyer types it.

Completions are words from titles, ordered by how many listings they find. They favor no seller or product, and nothing
about earlier searches is stored.
"""

from __future__ import annotations

import re

from tantivy import Query

from coopnode.node.catalog.search import engine, facets, filters, query_parser, title_terms, tokenizer
from coopnode.node.catalog.search.documents import KEY, TITLE
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.node.catalog.search.text_query import TextQuery
from coopnode.node.catalog.search.vocabulary import Vocabulary
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES

MIN_PREFIX_LENGTH = 2
"""Completing a single letter would read a large part of the index."""
_WORD_PATTERN = re.compile(r"[^\W\d_]\w*")
_LAST_WORD_PATTERN = re.compile(rf"(?<!\S){_WORD_PATTERN.pattern}$")


def complete_text(vocabulary: Vocabulary, text: str, limit: int, context: RankingContext) -> list[str]:
    """Return up to *limit* texts that complete the last word of *text* and match a listing that this site shows."""
    text = text[: query_parser.MAX_QUERY_CHARS].encode("utf-8", "replace").decode()
    last_word = _LAST_WORD_PATTERN.search(text)
    if last_word is None or len(prefix := tokenizer.fold_text(last_word[0])) < MIN_PREFIX_LENGTH:
        return []
    start = text[: last_word.start()]
    parsed = query_parser.parse_query(start, lambda _: False)
    stop_words = title_terms.get_stop_words(start)
    before = TextQuery(vocabulary, parsed, context.weights)
    has_words = any(word.text not in stop_words for word in parsed.words)
    matches = engine.combine(
        [before.build_filter(0) if has_words else engine.match_all_listings()],
        excluded=[*filters.build_exclusions(context.hidden, context.hidden_listings), *before.excluded],
    )
    skipped = stop_words | {word.text for word in parsed.words}
    terms = facets.list_common_terms(
        vocabulary.searcher, TITLE, prefix, matches, limit + sum(word.startswith(prefix) for word in skipped)
    )
    completions = [term for term in terms if term not in skipped][:limit]
    return [start + _restore_spelling(vocabulary, term, matches, context) for term in completions]


def _restore_spelling(vocabulary: Vocabulary, term: str, matches: Query, context: RankingContext) -> str:
    """Return an index term with the accents that one of its titles has: "müsli" for "musli"."""
    searcher = vocabulary.searcher
    for _, address in searcher.search(engine.combine([engine.match_term(TITLE, term), matches]), 1, count=False).hits:
        key = bytes(searcher.doc(address)[KEY][0])
        listing = context.get_listing(key[:MEMBER_ID_BYTES], key[MEMBER_ID_BYTES:].decode()) or {"title": ""}
        for word in _WORD_PATTERN.findall(listing["title"]):
            if tokenizer.fold_text(word) == term:
                return str(word.lower())
    return term
