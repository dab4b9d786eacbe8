"""Parses search text into words, product codes, phrases and filters such as `color:red`.

Parsing never fails; malformed syntax is treated as words. `query_builder` decides whether a filter names an existing
attribute.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from coopnode.catalog.search import tokenizer
from coopnode.catalog.search.tokenizer import MAX_QUERY_CHARS, MAX_QUERY_TOKENS

_TOKEN_PATTERN = re.compile(r'(?:([^\s:"]+):)?"([^"]*)"?|(\S+)')


@dataclass(frozen=True, slots=True)
class QueryToken:
    """A whitespace-delimited or quoted token, which may be a product code or words."""

    text: str
    """The text, lowercase and without diacritics."""
    codes: tuple[str, ...] = ()
    is_phrase: bool = False
    name: str = ""
    """The name in a `name:value` token. `text` then contains both name and value."""
    value: str = ""


@dataclass(frozen=True, slots=True)
class ParsedQuery:
    """A parsed search text: its tokens, and the whole text normalized as a possible product code such as a GTIN."""

    codes: tuple[str, ...]
    tokens: tuple[QueryToken, ...]
    is_open_ended: bool
    """Whether the last word may be incomplete."""


def parse_query(text: str) -> ParsedQuery:
    """Parse search text. Any string is accepted."""
    # A lone surrogate cannot be encoded as UTF-8 and would fail in the index, so replace it with "?".
    clean = text.lstrip()[:MAX_QUERY_CHARS].encode("utf-8", "replace").decode()
    matches = [match for _, match in zip(range(MAX_QUERY_TOKENS), _TOKEN_PATTERN.finditer(clean), strict=False)]
    return ParsedQuery(
        tokenizer.get_candidate_codes(clean), tuple(map(_parse_token, matches)), not clean.endswith((" ", '"'))
    )


def _parse_token(match: re.Match[str]) -> QueryToken:
    name, quoted, plain = match.groups()
    if plain is None:
        if name:
            return QueryToken(tokenizer.fold_title(f"{name} {quoted}"), (), name=name, value=quoted)
        return QueryToken(tokenizer.fold_title(quoted), tokenizer.get_candidate_codes(quoted), is_phrase=True)
    name, colon, value = plain.partition(":")
    if colon and name and value:
        return QueryToken(
            tokenizer.fold_title(f"{name} {value}"), tokenizer.get_candidate_codes(plain), name=name, value=value
        )
    return QueryToken(tokenizer.fold_title(plain), tokenizer.get_candidate_codes(plain))
