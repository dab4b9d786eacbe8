"""Mapping of shopping list lines and listings to concepts: thesaurus entries that group a product's synonyms.

A title's head noun, the noun that names the product, comes last in English and German ("bread knife") and first in
French ("couteau à pain"). This is how a knife is told apart from bread.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from coopnode.catalog.search import tokenizer
from coopnode.catalog.search.synonyms import ConceptName, ConceptPhrase, load_thesaurus

_PREPOSITIONS = frozenset(tokenizer.split_words("aus avec for from fur im in mit ohne pour sans with without"))
"""The words after these describe accessories or purpose, not the product."""


@dataclass(frozen=True, slots=True)
class ListingConcepts:
    """The thesaurus concepts (kinds of product and attributes) that a listing mentions."""

    title: tuple[ConceptPhrase, ...]
    labels: tuple[ConceptPhrase, ...]
    """Phrases from the listing's categories and tags."""
    head: frozenset[int]
    """The concepts of the title's main noun, such as "knife" in "bread knife". Empty if unknown."""


@dataclass(frozen=True, slots=True)
class LineConcepts:
    """The thesaurus concepts (kinds of product and attributes) that a shopping list line mentions."""

    parts: tuple[ConceptPhrase, ...]
    concept_ids: frozenset[int]
    """The kinds of product mentioned, without attributes such as "organic"."""

    @classmethod
    def from_text(cls, text: str) -> LineConcepts:
        """Look up the words of a shopping list line in the thesaurus."""
        parts = load_thesaurus().segment(tokenizer.split_words(tokenizer.fold_title(text)))
        return cls(parts, frozenset().union(*(part.concepts for part in parts if not part.is_qualifier)))

    def is_same_concept(self, concepts: ListingConcepts) -> bool:
        """Return whether a listing is the requested kind of product or a more specific kind of it."""
        return not concepts.head.isdisjoint(load_thesaurus().get_narrower_concepts(self.concept_ids))

    def is_other_concept(self, concepts: ListingConcepts) -> bool:
        """Return whether a listing is known to be a different kind of product than the shopping list line asks for.

        Always False if the line has words that are not in the thesaurus.
        """
        if not (concepts.head and all(part.names for part in self.parts)) or self.is_same_concept(concepts):
            return False
        return self.concept_ids.isdisjoint(load_thesaurus().get_narrower_concepts(concepts.head))


def extract_listing_concepts(listing: Mapping[str, Any]) -> ListingConcepts:
    """Look up a listing's title, categories and tags in the thesaurus."""
    language = listing.get("language", "")[:2].lower()
    folded = tokenizer.fold_title(listing["title"])
    terms = tokenizer.split_words(folded)
    end = len(tokenizer.split_words(tokenizer.strip_details(folded)))
    end = next((index for index, word in enumerate(terms[:end]) if word in _PREPOSITIONS), end)
    main = _parse_concepts(tuple(terms[:end]), language)
    nouns = [part.concepts for part in main if part.names and not part.is_qualifier]
    head: frozenset[int] = frozenset() if not nouns else nouns[0 if language == "fr" else -1]
    labels = _parse_label_concepts((*listing.get("category", ()), *listing.get("tags", ())), language)
    return ListingConcepts(main + _parse_concepts(tuple(terms[end:]), language), labels, head)


def find_synonym(part: ConceptPhrase, concepts: ListingConcepts) -> tuple[Sequence[str], str] | None:
    """Find a synonym of the shopping list phrase *part* in a listing.

    Return (matching words, synonym to display), or None. The synonym is "" if the match is in a category or tag rather
    than the title.
    """
    concept_ids = load_thesaurus().get_narrower_concepts(part.concepts)
    for title_part, name in _iter_names(concepts.title):
        if name.concept in concept_ids:
            return title_part.words, name.text
    return next(((part.words, "") for _, name in _iter_names(concepts.labels) if name.concept in concept_ids), None)


def contradicts_attribute(part: ConceptPhrase, concepts: ListingConcepts) -> bool:
    """Return whether a listing states a conflicting attribute, such as blue instead of red."""
    others = load_thesaurus().get_exclusive_qualifiers(part.concepts)
    # Check single words too: "smoked salmon" is one concept but still smoked.
    single = (
        load_thesaurus().segment((word,))
        for title_part in concepts.title
        if not title_part.is_qualifier
        for word in title_part.words
    )
    return any(name.concept in others for parts in (concepts.title, *single) for _, name in _iter_names(parts))


def _iter_names(parts: Sequence[ConceptPhrase]) -> Iterator[tuple[ConceptPhrase, ConceptName]]:
    return ((part, name) for part in parts for name in part.names)


def _parse_concepts(terms: Sequence[str], language: str) -> tuple[ConceptPhrase, ...]:
    parts = load_thesaurus().segment(terms, language)
    # Some listings declare the wrong language.
    return parts if language == "" or any(part.names for part in parts) else load_thesaurus().segment(terms, "")


@lru_cache(maxsize=4_096)  # Labels repeat across listings.
def _parse_label_concepts(labels: tuple[str, ...], language: str) -> tuple[ConceptPhrase, ...]:
    return _parse_concepts(tokenizer.split_words(tokenizer.fold_text(" ".join(labels))), language)
