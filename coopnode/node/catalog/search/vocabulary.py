"""Expands a query word to everything in the index that it matches, each with a quality in percent.

Listings are indexed without stemming, so that suggestions and typo corrections are real words, and a new language
needs no reindex. Expansions are cached for as long as the index snapshot lives.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from enum import Enum
from functools import cached_property
from string import ascii_lowercase
from typing import NamedTuple

import tantivy
from msgspec import Struct
from tantivy import Query

from coopnode.node.catalog.search import engine, facets, title_terms, tokenizer
from coopnode.node.catalog.search.documents import (
    LABEL,
    QUICK_FIELDS,
    QUICK_TERM,
    SELLER,
    SUFFIXES,
    TERMS,
    TEXT,
    TITLE,
    code_term,
    gtin_term,
    language_term,
)
from coopnode.node.catalog.search.query_parser import QueryWord
from coopnode.node.catalog.search.shared_products import SharedProducts
from coopnode.node.catalog.search.stemming import STEMMERS, generate_inflections, stem_word
from coopnode.node.catalog.search.synonyms import ConceptName, ConceptPhrase, load_thesaurus
from coopnode.node.catalog.search.title_terms import ABSENT, PAIR, PART, to_key

MAX_EXPANSIONS = 16
"""Most terms of one kind that a word expands to; the most frequent are taken."""
RARE_COUNT = 20
"""A word in fewer listings than this may be the start of another word."""
TYPO_RATIO = 8
"""How many times more frequent than a word its correction must be."""
_MAX_TYPO_COUNT = 10
_MAX_CORRECTIONS = 3
_SECOND_EDIT_ODDS = 30
_MAX_TERMS_PER_INITIAL = 5_000
_MIN_COMPONENT_LENGTH = 3
_CACHE_SIZE = 4_096
_MAX_CURRENCY_TERMS = 32


class MatchKind(Enum):
    """How a listing's word relates to a query word: (quality in percent, wording in explanations)."""

    EXACT = 100, "'{}'"
    COMPOUND = 90, "'{}' as part of a word or in two words"
    CODE = 90, "A product code with '{}'"
    STEM = 85, "A form of '{}'"
    TYPO = 85, "A word spelled like '{}'"
    PREFIX = 70, "A word that starts with '{}'"
    CODE_PREFIX = 70, "The start of a product code with '{}'"
    SYNONYM = 60, "A synonym of '{}'"
    NUMBER = 50, "The number of '{}'"

    def __init__(self, percent: int, wording: str) -> None:
        self.percent = percent
        self.wording = wording


CODE_KINDS = (MatchKind.CODE, MatchKind.CODE_PREFIX)


class WordMatch(NamedTuple):
    """One way in which listings match a query word."""

    kind: MatchKind
    field: str
    """TITLE, LABEL or TEXT."""
    query: Query
    doc_count: int
    term: str = ""
    """The matching word, if it is a single one."""


class WordExpansion(Struct, frozen=True):
    """All ways in which listings match a query word."""

    matches: tuple[WordMatch, ...]
    subjects: tuple[tuple[MatchKind, Query], ...]
    """Queries for the titles whose head noun is the word."""
    keys: tuple[str, ...]
    """The word's closest spellings in titles, for looking up derived terms."""
    doc_count: int
    """Approximate number of listings with the word in its closest spelling."""


class Vocabulary:
    """The words of one index snapshot. Thread-safe."""

    def __init__(self, searcher: tantivy.Searcher) -> None:
        self.searcher = searcher
        self.shared_products = SharedProducts(searcher)
        self.unranked_count = engine.count_matches(searcher, engine.match_term(TERMS, QUICK_TERM))
        """The number of quick documents."""
        self._quick_fields = QUICK_FIELDS if self.unranked_count else {}
        self._default_currency: str | None = None
        self.has_many_currencies = False
        """Set by `get_default_currency`."""
        self._cache: dict[object, WordExpansion] = {}
        self._terms_by_initial: dict[str, dict[str, int]] = {}

    def expand_word(self, word: QueryWord, *, is_open_ended: bool = False) -> WordExpansion:
        """Return the matches of a word. If *is_open_ended*, it may be incomplete."""
        expansion = self._cache.get(word) or self._cache.get((word, is_open_ended))
        if expansion is None:
            matches = self._find_matches(word, is_open_ended)
            count = sum(match.doc_count for match in matches if match.kind is MatchKind.EXACT and match.field != TEXT)
            # A common word is never completed.
            expansion = self._remember(word if count >= RARE_COUNT else (word, is_open_ended), matches)
        return expansion

    def expand_phrase(self, phrase: ConceptPhrase) -> WordExpansion:
        """Return the matches of the synonyms of a thesaurus name of several words."""
        return self._cache.get(phrase.words) or self._remember(phrase.words, list(self._iter_synonyms(phrase)))

    def look_up(self, kind: MatchKind, terms: Iterable[str], fields: Sequence[str] = (TITLE, LABEL)) -> list[WordMatch]:
        """Return a match for each of the words that occurs in one of the fields."""
        count_docs = self.searcher.doc_freq
        if self._quick_fields:
            return [
                WordMatch(kind, field, engine.match_any([engine.match_term(name, term) for name in names]), count, term)
                for term in terms
                for field in fields
                for names in [{field, self._quick_fields.get(field, field)}]
                if (count := sum(count_docs(name, term) for name in names))
            ]
        return [
            WordMatch(kind, field, engine.match_term(field, term), count, term)
            for term in terms
            for field in fields
            if (count := count_docs(field, term))
        ]

    def look_up_derived(self, kind: MatchKind, terms: Iterable[str]) -> list[WordMatch]:
        """Return a match in the title for each of the derived terms that occurs."""
        return [WordMatch(kind, TITLE, match.query, match.doc_count) for match in self.look_up(kind, terms, (TERMS,))]

    def look_up_code(self, code: str) -> list[WordMatch]:
        """Return the matches of a normalized GTIN, SKU or MPN, or of its start. They weigh as much as a label."""
        matches = self.look_up_derived(MatchKind.CODE, [code_term(code), gtin_term(code)])
        # A number that is a whole code, or that titles use, stands for itself.
        if not (code.isdigit() and (matches or self.searcher.doc_freq(TERMS, PART + code))):
            matches += self.look_up_derived(MatchKind.CODE_PREFIX, self._complete_fairly(TERMS, code_term(code)))
        return [match._replace(field=LABEL) for match in matches]

    def complete(self, field: str, prefix: str, limit: int = MAX_EXPANSIONS) -> list[str]:
        """Return the most frequent terms of a field that start with *prefix*."""
        return list(self._count_terms(field, prefix, limit))

    def _count_terms(self, field: str, prefix: str, limit: int) -> dict[str, int]:
        """Like `complete`, with each term's frequency. The terms of quick documents follow, and displace none."""
        counts = dict(self.searcher.terms_with_prefix(field, prefix, limit=limit))
        if field in self._quick_fields:
            for term, count in self.searcher.terms_with_prefix(self._quick_fields[field], prefix, limit=limit):
                counts[term] = counts.get(term, 0) + count
        return counts

    def _complete_fairly(self, field: str, prefix: str, limit: int = MAX_EXPANSIONS) -> list[str]:
        """Like `complete`, but if one seller's words take the last places, also return those of the other sellers."""
        terms = self.complete(field, prefix, limit)
        if len(terms) < limit:
            return terms
        # The rarer half is cheap to count, and a seller that has little of it displaces few words.
        counts = facets.count_values(self.searcher, engine.match_terms(field, terms[limit // 2 :]), [SELLER])[SELLER]
        if 2 * max(counts.values(), default=0) <= sum(counts.values()):
            return terms
        others = engine.exclude_sellers(Query.all_query(), [max(counts, key=counts.__getitem__)])
        displaced = [term for term, count in self.searcher.terms_with_prefix(field, prefix, others, limit) if count]
        return list(dict.fromkeys(terms + displaced))

    def get_default_currency(self, own_seller: str) -> str:
        """Return the currency of most sellers, or "" if no listing has a price."""
        if self._default_currency is None:
            terms = self.complete(TERMS, "u", _MAX_CURRENCY_TERMS)
            if len(terms) == _MAX_CURRENCY_TERMS:
                terms = facets.list_common_terms(self.searcher, TERMS, "u", Query.all_query(), _MAX_CURRENCY_TERMS)
            codes = list(dict.fromkeys(term[1:4] for term in terms)) or [""]
            options = [engine.match_terms(TERMS, [term for term in terms if term[1:4] == code]) for code in codes]
            choice = facets.choose_by_sellers(self.searcher, options, own_seller) if len(codes) > 1 else 0
            self.has_many_currencies = len(codes) > 1
            self._default_currency = codes[choice].upper()
        return self._default_currency

    @cached_property
    def _languages(self) -> frozenset[str]:
        """The languages that listings declare."""
        return frozenset(term[1:] for term in self.complete(TERMS, "l", 100))

    def _remember(self, cache_key: object, found: list[WordMatch]) -> WordExpansion:
        best: dict[object, WordMatch] = {}
        for match in sorted(found, key=lambda match: -match.kind.percent):
            # A stem match holds only in one language, so it does not replace a weaker match of the same term.
            is_universal = match.term and match.kind is not MatchKind.STEM
            best.setdefault((match.field, match.term) if is_universal else id(match), match)
        matches = tuple(best.values())
        in_titles = [match for match in matches if match.field == TITLE]
        subjects = {to_key(match.term): match.kind for match in reversed(in_titles) if match.term}
        named = [match for match in matches if match.field != TEXT] or matches
        closest = [match for match in named if match.kind is named[0].kind]
        corrections = [match for match in in_titles if match.kind is MatchKind.TYPO]
        expansion = WordExpansion(
            matches,
            tuple(
                (kind, subject.query)
                for key, kind in subjects.items()
                for subject in self.look_up_derived(kind, [title_terms.SUBJECT + key])
            ),
            tuple(dict.fromkeys(to_key(match.term) for match in (*closest, *corrections) if match.term))[:3],
            sum(match.doc_count for match in (*closest, *corrections) if match.field == closest[0].field),
        )
        if len(self._cache) >= _CACHE_SIZE:
            ranked = sorted(self._cache.copy().items(), key=lambda entry: not isinstance(entry[0], QueryWord))
            self._cache = dict(ranked[: _CACHE_SIZE // 2])  # the common words first
        self._cache[cache_key] = expansion
        return expansion

    def _find_matches(self, word: QueryWord, is_open_ended: bool) -> list[WordMatch]:
        text = word.text
        if word.number:
            return self._find_number(word, is_open_ended)
        forms = generate_inflections(text)
        if word.is_absent:
            stated = self.look_up_derived(MatchKind.EXACT, {ABSENT + to_key(form) for form in forms})
            return stated + [
                match
                for field in (LABEL, *(self._quick_fields or [TEXT]))
                for match in self._match_all(MatchKind.EXACT, field, [forms, ["free", "frei"]])
            ]
        matches = self.look_up(MatchKind.EXACT, forms, (TITLE, LABEL, TEXT))
        count = sum(match.doc_count for match in matches if match.field != TEXT)
        matches += self.look_up_derived(MatchKind.COMPOUND, {PART + text, PAIR + to_key(text)} if len(text) > 2 else ())
        if text.isalpha():
            matches += self._iter_stem_matches(text)
            matches += self.look_up(MatchKind.COMPOUND, self._list_compounds(forms), (TITLE,))
        elif text.endswith("+"):
            matches += self.look_up(MatchKind.NUMBER, [text.rstrip("+")])
        if count < RARE_COUNT and (is_open_ended or (len(text) > 3 and not text.isalpha())):
            completions = {term for field in (TITLE, LABEL) for term in self._complete_fairly(field, text)}
            matches += self.look_up(MatchKind.PREFIX, sorted(completions.difference(forms)))
        if not matches:
            matches += self._iter_splits(text)
        phrases = load_thesaurus().segment((text,)) if text.isalpha() else ()
        # Neither a product's name nor a word that descriptions use is a typing error.
        known_count = sum(match.doc_count for match in matches if match.kind is not MatchKind.STEM)
        if known_count <= _MAX_TYPO_COUNT and text.isalpha() and not (len(phrases) == 1 and phrases[0].names):
            matches += self.look_up(MatchKind.TYPO, self._list_corrections(text, known_count))
        return matches + self._find_synonyms(phrases, count)

    def _find_number(self, word: QueryWord, is_open_ended: bool) -> list[WordMatch]:
        matches = self.look_up(MatchKind.EXACT, [word.text], (TITLE, LABEL, TEXT))
        if word.text == word.number:
            matches += self.look_up_derived(MatchKind.COMPOUND, [PART + word.number])
            if is_open_ended and not matches:
                matches += self.look_up(MatchKind.PREFIX, self.complete(TITLE, word.text))
            return matches
        # Descriptions are not searched for measures when they are indexed, which would take too long.
        for field in self._quick_fields or [TEXT]:
            matches += self._match_all(MatchKind.EXACT, field, [[part] for part in tokenizer.split_words(word.typed)])
        return matches + self.look_up(MatchKind.NUMBER, [word.number], (TITLE,))

    def _iter_stem_matches(self, word: str) -> Iterator[WordMatch]:
        """Yield the words with the same stem, in listings that do not declare another language than the stemmer's."""
        for language in STEMMERS:
            if language == "en" or language in self._languages:
                stem = stem_word(word, language)
                prefix = stem if word.startswith(stem) else stem[:-1]
                if language == "es":  # The stem's last letter may be spelled differently.
                    prefix = word[: len(stem) - 1]
                candidates = self._complete_fairly(TITLE, prefix, 64) if stem[2:] else ()
                related = [term for term in candidates if term != word and stem_word(term, language) == stem]
                others = [language_term(other) for other in self._languages if other != language]
                for match in self.look_up(MatchKind.STEM, related):
                    excluded = [engine.match_terms(TERMS, others)] if others else []
                    yield match._replace(query=engine.combine([match.query], (), excluded))

    def _list_compounds(self, words: Iterable[str]) -> list[str]:
        """Return the indexed compounds that end with one of *words*, such as "dinkelbrot" for "brot"."""
        return [
            term[::-1]
            for word in words
            if len(word) > _MIN_COMPONENT_LENGTH
            for term in self._complete_fairly(SUFFIXES, word[::-1], 2 * MAX_EXPANSIONS)
            if len(term) > len(word) + 1
        ]

    def _iter_splits(self, word: str) -> Iterator[WordMatch]:
        """Yield the titles that contain both halves of a compound, such as "Helm fürs Fahrrad" for "fahrradhelm"."""
        for cut in range(_MIN_COMPONENT_LENGTH, min(len(word), 40) - _MIN_COMPONENT_LENGTH + 1):
            start = word[:cut]
            if self.searcher.doc_freq(TITLE, start) or self.searcher.doc_freq(TITLE, start[:-1] * (start[-1] in "ns")):
                halves = [generate_inflections(start), generate_inflections(word[cut:])]
                yield from self._match_all(MatchKind.COMPOUND, TITLE, halves)

    def _match_all(self, kind: MatchKind, field: str, parts: Sequence[Iterable[str]]) -> list[WordMatch]:
        """Return the match of listings whose *field* has one word of every part, or nothing if there are none."""
        queries = []
        for part in parts:
            if not (matches := self.look_up(kind, part, (field,))):
                return []
            queries.append(engine.match_any([match.query for match in matches]))
        query = engine.combine(queries)
        count = engine.count_matches(self.searcher, query)
        return [WordMatch(kind, field, query, count)] if count else []

    def _list_corrections(self, word: str, count: int) -> list[str]:
        """Return much more frequent words that are one edit away, or two if the word is long."""
        if len(word) < 4:
            return []
        terms = self._terms_by_initial.get(word[0])
        if terms is None:
            terms = self._count_terms(TITLE, word[0], _MAX_TERMS_PER_INITIAL)
            self._terms_by_initial[word[0]] = terms
        from rapidfuzz import distance, process  # Only needed for typos.

        max_edits = 2 if len(word) > 5 and count < 3 else 1
        near = process.extract(word, list(terms), scorer=distance.OSA.distance, score_cutoff=max_edits, limit=None)
        odds = {term: terms[term] / _SECOND_EDIT_ODDS ** (edits - 1) for term, edits, _ in near if edits}
        if not count:
            odds |= {
                match.term: match.doc_count for match in self.look_up(MatchKind.TYPO, _edit_initial(word), (TITLE,))
            }
        likeliest = sorted(odds, key=lambda term: (-odds[term], term))[:_MAX_CORRECTIONS]
        return [
            form
            for term in likeliest
            if terms.get(term, 0) >= TYPO_RATIO * count and 10 * odds[term] >= odds[likeliest[0]]
            for form in generate_inflections(term)
        ]

    def _find_synonyms(self, phrases: Sequence[ConceptPhrase], count: int) -> list[WordMatch]:
        """Return the synonym matches of one word, which the thesaurus has read as one phrase or split into two."""
        if len(phrases) == 1:
            names = phrases[0].names
            if count:  # "Hose" means trousers only if German listings use the word.
                names = tuple(name for name in names if not name.is_language_specific or self._is_in_use(name))
            return list(self._iter_synonyms(load_thesaurus().make_phrase(phrases[0].words, names)))
        halves = [
            [*self.look_up(MatchKind.SYNONYM, generate_inflections(phrase.words[0])), *self._iter_synonyms(phrase)]
            for phrase in phrases
        ]
        if not halves or not all(halves):
            return []
        query = engine.combine([engine.match_any([match.query for match in half]) for half in halves])
        total = engine.count_matches(self.searcher, query)
        return [WordMatch(MatchKind.SYNONYM, TITLE, query, total)] if total else []

    def _is_in_use(self, name: ConceptName) -> bool:
        word = engine.match_terms(TITLE, generate_inflections(name.words[0]))
        language = engine.match_term(TERMS, language_term(name.language))
        return name.language in self._languages and bool(
            engine.count_matches(self.searcher, engine.combine([word, language]))
        )

    def _iter_synonyms(self, phrase: ConceptPhrase) -> Iterator[WordMatch]:
        """Yield the matches of a phrase's other names, and of the names of more specific products."""
        thesaurus = load_thesaurus()
        for name in thesaurus.iter_names(thesaurus.get_narrower_concepts(phrase.concepts)):
            if set(phrase.words).issubset(name.words) or (
                name.is_language_specific and name.language not in self._languages
            ):
                continue
            parts = [generate_inflections(word, name.language) for word in name.words]
            if len(parts) > 1:
                matches = self._match_all(MatchKind.SYNONYM, TITLE, parts)
            else:
                compounds = self._list_compounds(parts[0]) if name.language == "de" else []
                matches = self.look_up(MatchKind.SYNONYM, (*parts[0], *compounds))
            if name.is_language_specific:
                language = engine.match_term(TERMS, language_term(name.language))
                matches = [match._replace(query=engine.combine([match.query, language])) for match in matches]
            yield from matches


def _edit_initial(word: str) -> set[str]:
    """Return the words that differ from *word* by one edit of the first letter."""
    edits = {letter + rest for letter in ascii_lowercase for rest in (word, word[1:])}
    return (edits | {word[1:], word[1] + word[0] + word[2:]}) - {word}
