"""Rule-based stemming, so that "potatoes" matches "potato". Input must be normalized with `tokenizer.fold_text`."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import tantivy

LANGUAGES = {"en": "english", "de": "german", "fr": "french"}
"""The languages of the thesaurus."""
STEMMERS = {**LANGUAGES, "es": "spanish"}
"""Languages with stemming enabled. Tantivy supports eighteen."""
_SHORT_WORD_LENGTH = 3
_PLURAL_ENDINGS = (
    *(("", "s"), ("y", "ies"), ("f", "ves"), ("fe", "ves"), ("e", "en"), ("u", "ux"), ("al", "aux")),
    *((ending, ending + "es") for ending in ("s", "x", "ch", "sh", "o", "or", "el", "on", "ad")),
)
"""(singular, plural) endings of English, German, French and Spanish that rarely connect unrelated words."""
_OTHER_ENDINGS = {"de": ("e", "n", "en", "er", "es"), "fr": ("e", "es")}
_UMLAUT_SPELLING = re.compile("([aou])e(?=.{2})")


@lru_cache(maxsize=8_192)
def generate_inflections(word: str, language: str = "") -> tuple[str, ...]:
    """Return a word and what may be its singular, plural or umlaut spelling in any language. Not all are words.

    If the word's *language* is known, its less distinctive endings are added too.
    """
    if not word.isalpha() or len(word) < 2:
        return (word,)
    spellings = dict.fromkeys((word, _UMLAUT_SPELLING.sub(r"\1", word)))
    forms = spellings | dict.fromkeys(word + ending for ending in _OTHER_ENDINGS.get(language, ()))
    for spelling in spellings:
        for singular, plural in _PLURAL_ENDINGS:
            for old, new in ((singular, plural), (plural, singular)):
                if spelling.endswith(old):
                    form = spelling.removesuffix(old) + new
                    if min(len(form), len(spelling)) >= _SHORT_WORD_LENGTH:
                        forms[form] = None
    return tuple(forms)


@lru_cache(maxsize=65_536)
def stem_word(word: str, language: str) -> str:
    """Return the stem of a word. French plural endings are removed first, so "petit" and "petits" share a stem."""
    singular = word.rstrip("sx") if language == "fr" and len(word) > _SHORT_WORD_LENGTH else word
    stem = "".join(_get_stemmer(language).analyze(singular))
    # Spanish spells one sound as c before e and i and as z elsewhere, which Snowball does not undo.
    return stem[:-1] + "z" if language == "es" and word.startswith(("ce", "ci"), len(stem) - 1) else stem


@lru_cache
def _get_stemmer(language: str) -> tantivy.TextAnalyzer:
    import tantivy  # Commands that never stem a word start faster without it.

    builder = tantivy.TextAnalyzerBuilder(tantivy.Tokenizer.whitespace())
    return builder.filter(tantivy.Filter.stemmer(STEMMERS[language])).build()
