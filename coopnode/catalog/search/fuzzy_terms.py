"""Expands a query word to the matching terms in the index's term dictionary.

Listings are indexed without stemming. A query word is expanded to indexed terms that share its stem, start with it, end
with it (in compounding languages) or, if it looks misspelled, are within edit distance 1 or 2. Exact matches can thus
score higher, and adding a language needs no reindex.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

import tantivy
from tantivy import Query

from coopnode.catalog.search.documents import COMPOUNDING_LANGUAGES, LABEL, SUFFIXES, TITLE
from coopnode.catalog.search.stemming import LANGUAGES, stem_word, stem_words

(
    EXACT_PERCENT,
    INFLECTED_PERCENT,
    COMPOUND_PERCENT,
    PREFIX_PERCENT,
    SYNONYM_PERCENT,
    ONE_TYPO_PERCENT,
    TWO_TYPOS_PERCENT,
) = 100, 90, 80, 70, 60, 50, 40
"""Weight of each kind of match, as a percentage of an exact match."""

_INFLECTION_SUFFIXES = frozenset({"", "e", "n", "s", "x", "y", "en", "er", "es", "ie", "ies"})
"""Words that differ only by these suffixes are treated as inflections in every language."""
_MAX_FORMS = 64  # Maximum number of terms considered per prefix, most frequent first.
_MAX_COMPLETIONS = 16
_MAX_TYPO_FREQUENCY = 200  # A word that occurs in this many listings is not treated as a typo.
_ONE_TYPO_RATIO = 3  # How many times more frequent a correction must be than the query word.
_TWO_TYPOS_RATIO = 20
_LATIN = frozenset("abcdefghijklmnopqrstuvwxyz")
_UMLAUT_SPELLINGS = (("ae", "a"), ("oe", "o"), ("ue", "u"))
"""Two-letter spellings used on keyboards without umlauts."""


@dataclass(frozen=True, slots=True)
class TermForm:
    """A set of index terms, such as a word's inflections, that all match one query word equally well."""

    percent: int
    words: tuple[str, ...] = ()
    max_edits: int = 0
    """If set, match any term within this edit distance of the query word instead of `words`."""
    language: str = ""
    """Restricts the form to listings in this language. Empty means all languages."""
    parts: tuple[tuple[str, ...], ...] = ()
    """If set, a multi-word name such as "petits pains". One term of each part must occur in the same field."""


@dataclass(frozen=True, slots=True)
class QueryTerm:
    """A query word and the index terms that it matches (exact, inflected, misspelled and so on), closest first."""

    word: str
    forms: tuple[TermForm, ...]


@dataclass(frozen=True, slots=True)
class TermGroup:
    """One token of a search query, with the index terms and product codes (such as SKUs) that it can match."""

    terms: tuple[QueryTerm, ...]
    codes: tuple[str, ...] = ()
    """Only codes that occur in the index."""


class TermDictionary:
    """Term lookups and expansion for one index snapshot."""

    def __init__(self, searcher: tantivy.Searcher, schema: tantivy.Schema) -> None:
        self._searcher = searcher
        self._schema = schema
        self._term_cache: dict[tuple[str, bool, str, str], QueryTerm] = {}
        self._frequency_cache: dict[tuple[str, str], int] = {}
        self._synonym_cache: dict[tuple[str, str], tuple[str, ...]] = {}

    def expand_word(self, word: str, *, is_open_ended: bool = False, before: str = "", after: str = "") -> QueryTerm:
        """Return the index terms that the query word *word* matches, grouped by how closely they match.

        *before* and *after* are the neighboring query words. If *is_open_ended*, the word may be incomplete and is also
        matched as a prefix.
        """
        cache_key = word, is_open_ended, before, after
        cached = self._term_cache.get(cache_key)
        if cached is None:
            if len(self._term_cache) >= 10_000:
                self._term_cache.clear()
            cached = self._term_cache[cache_key] = QueryTerm(word, tuple(self._iter_forms(*cache_key)))
        return cached

    def get_doc_frequency(self, field: str, word: str) -> int:
        """Return the number of listings with *word* in *field*, possibly including recently deleted ones."""
        cache_key = field, word
        cached = self._frequency_cache.get(cache_key)
        if cached is None:
            if len(self._frequency_cache) >= 100_000:
                self._frequency_cache.clear()
            cached = self._frequency_cache[cache_key] = int(self._searcher.doc_freq(field, word))
        return cached

    def expand_synonym(self, word: str, language: str) -> tuple[str, ...]:
        """Return the indexed inflections and compounds of a thesaurus word. Typos are not considered."""
        cache_key = word, language
        cached = self._synonym_cache.get(cache_key)
        if cached is None:
            root = stem_word(word, language)
            shared = next(
                (
                    index
                    for index, (word_char, root_char) in enumerate(zip(word, root, strict=False))
                    if word_char != root_char
                ),
                len(root),
            )
            candidates = set(self._iter_terms_with_prefix(word[: max(3, shared - 1)], _MAX_FORMS))
            terms = {term for term in candidates if stem_word(term, language) == root}
            if language in COMPOUNDING_LANGUAGES and len(word) > 3:
                terms |= {
                    *self._iter_compounds(terms or {word}),
                    *(term for term in candidates if term.startswith(word)),
                }
            cached = self._synonym_cache[cache_key] = tuple(sorted(terms))
        return cached

    def _iter_forms(self, word: str, is_open_ended: bool, before: str, after: str) -> Iterable[TermForm]:
        yield TermForm(EXACT_PERCENT, (word,))
        seen = {word}
        common_forms, forms_by_language = self._find_inflections(word)
        common_forms -= seen
        seen |= common_forms
        if common_forms:
            yield TermForm(INFLECTED_PERCENT, tuple(sorted(common_forms)))
        for language, forms in forms_by_language.items():
            if forms := forms - seen:
                yield TermForm(INFLECTED_PERCENT, tuple(sorted(forms)), language=language)
        compounds = set(self._iter_compounds(seen)) - seen if len(word) > 3 else set()
        # Match "pop corn" to "popcorn".
        concatenations = {before + word if before else "", word + after if after else ""} - {""}
        compounds |= {term for term in concatenations if self._searcher.doc_freq(TITLE, term)}
        seen |= compounds
        if compounds:
            yield TermForm(COMPOUND_PERCENT, tuple(sorted(compounds)))
        frequency = sum(self._searcher.doc_freq(field, term) for field in (TITLE, LABEL) for term in seen)
        completions = set(self._iter_completions(word)) - seen if is_open_ended else set()
        if completions:
            yield TermForm(PREFIX_PERCENT, tuple(sorted(completions)))
        if len(word) > 3 and word.isalpha() and not completions and frequency < _MAX_TYPO_FREQUENCY:
            yield from self._iter_typo_forms(word, frequency)

    def _iter_typo_forms(self, word: str, frequency: int) -> Iterable[TermForm]:
        counts = {term: self._searcher.doc_freq(TITLE, term) for term in generate_single_edits(word)}
        neighbor_frequency = sum(counts.values())
        if neighbor_frequency >= max(_ONE_TYPO_RATIO * frequency, 1):
            corrections = sorted(
                (term for term, count in counts.items() if count), key=lambda term: (-counts[term], term)
            )
            yield TermForm(ONE_TYPO_PERCENT, tuple(corrections[:_MAX_FORMS]))
        if len(word) > 5 and self._count_fuzzy_matches(word, 2) >= max(
            _TWO_TYPOS_RATIO * max(neighbor_frequency, frequency), 1
        ):
            yield TermForm(TWO_TYPOS_PERCENT, max_edits=2)

    def _count_fuzzy_matches(self, word: str, distance: int) -> int:
        query = Query.fuzzy_term_query(self._schema, TITLE, word, distance)
        return int(self._searcher.search(query, 1).count)  # type: ignore[attr-defined]  # Missing from the type stubs.

    def _iter_completions(self, word: str) -> Iterable[str]:
        return self._iter_terms_with_prefix(word, _MAX_COMPLETIONS)

    def _iter_terms_with_prefix(self, prefix: str, limit: int) -> Iterable[str]:
        for field in (TITLE, LABEL):
            for term, _ in self._searcher.terms_with_prefix(field, prefix, limit=limit):
                yield term

    def _iter_compounds(self, words: Iterable[str]) -> Iterable[str]:
        """Yield the indexed compound words that end with one of *words*, such as "dinkelbrot" for "brot"."""
        for word in words:
            for reversed_term, _ in self._searcher.terms_with_prefix(SUFFIXES, word[::-1], limit=_MAX_COMPLETIONS):
                yield reversed_term[::-1]

    def _find_inflections(self, word: str) -> tuple[set[str], dict[str, set[str]]]:
        """Return a word's indexed inflections as (forms valid in any language, other forms by language)."""
        common_forms: set[str] = set()
        forms_by_language: dict[str, set[str]] = {}
        spellings = {word, *(word.replace(old, new) for old, new in _UMLAUT_SPELLINGS if old in word)}
        for spelling in spellings:
            if spelling != word and self._searcher.doc_freq(TITLE, spelling):
                common_forms.add(spelling)
            for language in LANGUAGES:
                (root,) = stem_words((spelling,), language) or ("",)
                if len(root) < 2:
                    continue
                candidates = tuple(sorted(set(self._iter_terms_with_prefix(root[: max(3, len(root) - 1)], _MAX_FORMS))))
                forms = {
                    term
                    for term, term_stem in zip(candidates, stem_words(candidates, language), strict=True)
                    if term_stem == root
                }
                regular_forms = {term for term in forms if _differ_by_suffix(spelling, term)}
                common_forms |= regular_forms
                forms_by_language.setdefault(language, set()).update(forms - regular_forms)
        return common_forms, forms_by_language


def _differ_by_suffix(first: str, second: str) -> bool:
    shared = next(
        (index for index, (left, right) in enumerate(zip(first, second, strict=False)) if left != right), None
    )
    if shared is None:
        shared = min(len(first), len(second))
    return shared > 2 and first[shared:] in _INFLECTION_SUFFIXES and second[shared:] in _INFLECTION_SUFFIXES


def generate_single_edits(word: str) -> set[str]:
    """Return all strings one insertion, deletion, substitution or transposition away from *word*."""
    letters = _LATIN | set(word)
    splits = [(word[:index], word[index:]) for index in range(len(word) + 1)]
    edits = {head + tail[1:] for head, tail in splits if tail}
    edits |= {head + tail[1] + tail[0] + tail[2:] for head, tail in splits if len(tail) > 1}
    edits |= {head + letter + tail[1:] for head, tail in splits if tail for letter in letters}
    edits |= {head + letter + tail for head, tail in splits for letter in letters}
    return edits - {word}


def is_within_edit_distance(query_word: str, word: str, max_edits: int) -> bool:
    """Return whether two words are within *max_edits* (optimal string alignment distance)."""
    if abs(len(query_word) - len(word)) > max_edits:
        return False
    previous_row: list[int] = []
    row = list(range(len(word) + 1))
    for i, letter in enumerate(query_word, 1):
        next_row = [i]
        for j, other_letter in enumerate(word, 1):
            cost = min(row[j] + 1, next_row[j - 1] + 1, row[j - 1] + (letter != other_letter))
            if i > 1 and j > 1 and letter == word[j - 2] and query_word[i - 2] == other_letter:
                cost = min(cost, previous_row[j - 2] + 1)
            next_row.append(cost)
        previous_row, row = row, next_row
    return row[-1] <= max_edits
