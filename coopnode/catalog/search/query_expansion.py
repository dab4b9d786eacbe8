"""Query expansion with synonyms and translations.

A query can have two interpretations: "bike tire" is one concept (German "Fahrradreifen"), or two separate words (a tire
in the bicycle category). Each may find listings that the other misses.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from coopnode.catalog.search.fuzzy_terms import (
    EXACT_PERCENT,
    SYNONYM_PERCENT,
    QueryTerm,
    TermDictionary,
    TermForm,
    TermGroup,
)
from coopnode.catalog.search.synonyms import ConceptPhrase, ProductThesaurus


@dataclass(frozen=True, slots=True)
class QueryInterpretation:
    """One way of splitting the query into thesaurus concepts: "bike tire" can be one concept or two."""

    groups: tuple[TermGroup, ...]
    required: tuple[TermGroup, ...]
    """The word groups that name the product, as opposed to qualifiers such as "organic"."""


def interpret_query(
    dictionary: TermDictionary, terms: Sequence[QueryTerm], thesaurus: ProductThesaurus
) -> tuple[QueryInterpretation, ...]:
    """Return the possible ways to split the query into thesaurus concepts. Empty if no word is in the thesaurus."""
    query_words = [term.word for term in terms]
    terms_by_word = {term.word: term for term in terms}
    longest_phrases = thesaurus.segment(query_words)
    if not any(phrase.names for phrase in longest_phrases):
        return ()
    segmentations = [longest_phrases]
    if any(len(phrase.words) > 1 for phrase in longest_phrases):
        segmentations.append(tuple(phrase for word in query_words for phrase in thesaurus.segment((word,))))
    return tuple(_build_interpretation(dictionary, phrases, terms_by_word, thesaurus) for phrases in segmentations)


def _build_interpretation(
    dictionary: TermDictionary,
    phrases: Iterable[ConceptPhrase],
    terms_by_word: Mapping[str, QueryTerm],
    thesaurus: ProductThesaurus,
) -> QueryInterpretation:
    groups = [
        (phrase, TermGroup((_expand_phrase(dictionary, phrase, terms_by_word, thesaurus),))) for phrase in phrases
    ]
    required = tuple(group for phrase, group in groups if phrase.names and not phrase.is_qualifier)
    all_groups = tuple(group for _, group in groups)
    return QueryInterpretation(all_groups, required or all_groups)


def _expand_phrase(
    dictionary: TermDictionary,
    phrase: ConceptPhrase,
    terms_by_word: Mapping[str, QueryTerm],
    thesaurus: ProductThesaurus,
) -> QueryTerm:
    text = " ".join(phrase.words)
    literal_forms = terms_by_word[text].forms if text in terms_by_word else (TermForm(EXACT_PERCENT, (text,)),)
    return QueryTerm(text, (*literal_forms, *_iter_synonym_forms(dictionary, phrase, thesaurus)))


def _iter_synonym_forms(
    dictionary: TermDictionary, phrase: ConceptPhrase, thesaurus: ProductThesaurus
) -> Iterator[TermForm]:
    """Yield the synonyms of a phrase, and the names of more specific products, that occur in the index."""
    single_words: dict[str, set[str]] = defaultdict(set)
    for synonym in thesaurus.iter_names(thesaurus.get_narrower_concepts(phrase.concepts)):
        language = synonym.language if synonym.is_language_specific else ""
        word_forms = tuple(dictionary.expand_synonym(word, synonym.language) for word in synonym.words)
        if len(word_forms) == 1:
            single_words[language].update(word_forms[0])
        elif all(word_forms):
            yield TermForm(SYNONYM_PERCENT, language=language, parts=word_forms)
    for language, indexed_words in single_words.items():
        if indexed_words:
            yield TermForm(SYNONYM_PERCENT, tuple(sorted(indexed_words)), language=language)
