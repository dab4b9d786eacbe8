"""Parses search text into words, measures, exclusions, phrases, product codes and filters such as `color:red`.

Parsing never fails; malformed syntax is treated as words.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from itertools import islice
from typing import NamedTuple

from msgspec import Struct

from coopnode.node.catalog.search import title_terms, tokenizer
from coopnode.node.catalog.search.measures import read_sizes
from coopnode.node.catalog.search.title_terms import CONJUNCTIONS, NEGATIONS

MAX_QUERY_CHARS = 500
MAX_QUERY_WORDS = 16
"""Further words are ignored, which bounds the cost of a search."""
_CHUNK_PATTERN = re.compile(r'(?:([^\s:"]+):(?=\S))?(?:"([^"]*)"?|(\S+))')
_MINUS_PATTERN = re.compile(r"(?<!\S)-(?=[^\W\d_]+(?![\w-]))")
_FREE_MARK = "ǂ"
"""A letter that marks the word of "sugar-free" while the text is being scanned."""


class QueryWord(NamedTuple):
    """A normalized word or measure that a listing should contain."""

    text: str
    number: str = ""
    """For a measure or number, its value as written: "2" in "2 in."."""
    typed: str = ""
    """For a measure or number, the text that it was read from."""
    is_absent: bool = False
    """Whether the listing should say that it is free from this, as in "sugar-free"."""


class ParsedQuery(Struct, frozen=True):
    """A parsed search text."""

    text: str
    """The text without its filters. Empty matches every listing."""
    words: tuple[QueryWord, ...]
    """Stop words are left out, unless there are no others."""
    excluded: tuple[str, ...]
    """What the product must not have, as in "without nuts" and "-nuts"."""
    phrases: tuple[tuple[str, ...], ...]
    filters: tuple[tuple[str, str], ...]
    """(name, value) pairs."""
    is_open_ended: bool
    """Whether the last word may be incomplete."""


def parse_query(text: str, is_filter_name: Callable[[str], bool] = bool) -> ParsedQuery:
    """Parse any string. `name:value` is a filter if *is_filter_name* accepts the name, and otherwise words."""
    # A lone surrogate cannot be encoded as UTF-8 and would fail in the index, so replace it with "?".
    clean = text.lstrip()[:MAX_QUERY_CHARS].encode("utf-8", "replace").decode()
    chunks = []
    phrases = []
    filters = []
    is_open_ended = False
    for name, quoted, plain in _CHUNK_PATTERN.findall(clean):
        is_open_ended = False
        if name and is_filter_name(name):
            filters.append((name, quoted or plain))
            continue
        chunks.append(f"{name}:{quoted}{plain}" if name else quoted or plain or '""')
        if quoted:
            phrases.append(tuple(word.text for word in _read_words(quoted)[0]))
        else:
            is_open_ended = not clean[-1].isspace()
    words, excluded = _read_words(rest := " ".join(chunks))
    is_open_ended = is_open_ended and bool(words) and tokenizer.fold_text(rest).rstrip(" *").endswith(words[-1].text)
    limit = MAX_QUERY_WORDS
    return ParsedQuery(rest, words, excluded, tuple(phrases[:limit]), tuple(filters[:limit]), is_open_ended)


def _read_words(text: str) -> tuple[tuple[QueryWord, ...], tuple[str, ...]]:
    """Return the wanted and the excluded words of a text."""
    tokens = list(islice(_iter_tokens(text), MAX_QUERY_WORDS))
    stop_words = title_terms.get_stop_words(text)
    words = []
    excluded = []
    is_negated = was_negated = False
    for position, token in enumerate(tokens, 1):
        following = tokens[position].text if position < len(tokens) else ""
        if token.text in NEGATIONS or (token.text == "no" and following.isalpha()):
            is_negated = True
            was_negated = False
        elif token.text in stop_words and (following or len(token.text) > 1):  # Keeps the letter in "vitamin A".
            if was_negated:  # "And" continues a list of what is absent, but "and with" ends it.
                is_negated = token.text in CONJUNCTIONS
        else:
            if is_negated or token.is_absent:
                excluded.append(token.text)
            if not is_negated:
                words.append(token)
            was_negated = is_negated
            is_negated = False
    return tuple(words if words or excluded else tokens), tuple(excluded)


def _iter_tokens(text: str) -> Iterator[QueryWord]:
    folded = tokenizer.fold_text(_MINUS_PATTERN.sub("without ", text)).replace(_FREE_MARK, "")
    for match in reversed(title_terms.find_free_from(folded)):
        folded = f"{folded[: match.start()]}{_FREE_MARK}{match[1]}{folded[match.end() :]}"
    for sizes, word in tokenizer.scan_text(folded):
        if sizes:
            yield from (QueryWord(token, number, sizes) for token, number in read_sizes(sizes))
        elif word:
            yield QueryWord(word.replace(_FREE_MARK, ""), is_absent=_FREE_MARK in word)
