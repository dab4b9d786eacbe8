"""Rule-based stemming, so that "potatoes" matches "potato". Input must be normalized with `tokenizer.fold_text`."""

from __future__ import annotations

from functools import lru_cache

import tantivy

LANGUAGES = {"en": "english", "de": "german", "fr": "french"}
"""Languages with stemming enabled. Tantivy supports eighteen."""
_SHORT_WORD_LENGTH = 3


@lru_cache(maxsize=4_096)
def stem_words(words: tuple[str, ...], language: str) -> tuple[str, ...]:
    """Return the stems of words that contain no spaces. *language* is a key of LANGUAGES."""
    return tuple(_get_stemmer(language).analyze(" ".join(words)))


@lru_cache(maxsize=65_536)
def stem_word(word: str, language: str) -> str:
    """Return the stem of a word. French plural endings are removed first, so "petit" and "petits" share a stem."""
    singular = word.rstrip("sx") if language == "fr" and len(word) > _SHORT_WORD_LENGTH else word
    return "".join(_get_stemmer(language).analyze(singular))


@lru_cache
def _get_stemmer(language: str) -> tantivy.TextAnalyzer:
    builder = tantivy.TextAnalyzerBuilder(tantivy.Tokenizer.whitespace())
    return builder.filter(tantivy.Filter.stemmer(LANGUAGES[language])).build()
