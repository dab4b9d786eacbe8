"""Multilingual thesaurus of everyday products: "bread rolls", "Brötchen", "Semmeln", "petits pains".

A *concept* is one kind of product, or a *qualifier* such as "organic", with all its names. Text is segmented by longest
match, so "oat milk" is one concept and not a kind of milk. The data is in `synonyms.txt` and `qualities.txt`, whose
headers describe the format.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from itertools import chain
from pathlib import Path
from sys import intern

from msgspec import Struct

from coopnode.node.catalog.search import tokenizer
from coopnode.node.catalog.search.stemming import LANGUAGES, stem_word

DATA_DIRECTORY = Path(__file__).parent
STOP_WORDS = frozenset(
    tokenizer.split_words("a and au aux avec d de des du en et for fur l la le les mit of s und von with")
)
"""Ignored words, so that "huile d'olive" equals "huile olive". "The" is not included: it is French for tea."""
_MAX_NAME_WORDS = 5
"""Maximum number of words in a name, not counting stop words."""
_LINKING_ELEMENTS = ("", "s", "n", "en", "es", "e", "er")
"""Linking elements in German compounds, as in "Bienenhonig" and "Rindergulasch"."""
_MIN_COMPONENT_LENGTH = 3
_MIN_UNAMBIGUOUS_LENGTH = 5
"""A known suffix of this length is split off even if the rest of the compound is unknown."""


class ConceptName(Struct, frozen=True):
    """One name of a thesaurus concept, such as "Semmeln" for bread rolls."""

    concept: int
    text: str
    """Original spelling."""
    words: tuple[str, ...]
    """The words, lowercase and without diacritics or stop words."""
    language: str
    is_language_specific: bool
    """Whether the name means something else in other languages."""

    is_variety: bool
    """Whether it names only a variety or a relative of the concept, so that the other names do not replace it."""

    is_relative: bool
    """Whether it does not replace the other names either."""


class ConceptPhrase(Struct, frozen=True):
    """A sequence of words and the thesaurus concepts, such as kinds of product, that it may refer to."""

    words: tuple[str, ...]
    names: tuple[ConceptName, ...] = ()
    """Empty if the words are not in the thesaurus."""
    is_qualifier: bool = False
    """Whether the words describe a property of a product rather than name it."""
    concepts: frozenset[int] = frozenset()
    """The IDs of the concepts in `names`."""


class ProductThesaurus:
    """A thesaurus of concepts: kinds of product and qualifiers such as "organic", each with its synonyms.

    Concept IDs are valid only in this process.
    """

    def __init__(self, products_text: str, qualifiers_text: str) -> None:
        """Parse the product and qualifier lists. Raises ValueError for a malformed line."""
        self._narrower: dict[int, frozenset[int]] = {}
        self._names: dict[int, tuple[ConceptName, ...]] = {}
        self._exclusive: dict[int, frozenset[int]] = {}
        self._names_by_stems: dict[str, dict[tuple[str, ...], tuple[ConceptName, ...]]] = {
            language: {} for language in LANGUAGES
        }
        self._max_lengths: dict[str, dict[str, int]] = {language: {} for language in LANGUAGES}
        self._compound_cache: dict[str, tuple[ConceptPhrase, ...]] = {}
        rows = list(_iter_rows(products_text))
        self.aisles = dict(enumerate(_iter_aisles(products_text)))
        """For each kind of product, by ID, the subcategories of groceries where it belongs. Empty if it is no food."""
        self._add_concepts(row for _, row in rows)
        self._build_hierarchy([row for _, row in rows])
        self._first_qualifier = len(self._names)
        qualifier_rows = list(_iter_rows(qualifiers_text))
        self._add_concepts(row for _, row in qualifier_rows)
        paragraphs: dict[int, set[int]] = defaultdict(set)
        for concept, (paragraph, _) in enumerate(qualifier_rows, self._first_qualifier):
            paragraphs[paragraph].add(concept)
        for group in paragraphs.values():
            self._exclusive |= dict.fromkeys(group, frozenset(group))
        for name in chain.from_iterable(self._names.values()):
            # Most of these words never occur in a catalog, so they stay out of the cache of stems.
            key = tuple(intern(stem_word.__wrapped__(word, name.language)) for word in name.words)
            names_by_stems = self._names_by_stems[name.language]
            names_by_stems[key] = (*names_by_stems.get(key, ()), name)
            max_lengths = self._max_lengths[name.language]
            max_lengths[key[0]] = max(max_lengths.get(key[0], 0), len(key))

    def segment(self, tokens: Sequence[str], language: str | None = None) -> tuple[ConceptPhrase, ...]:
        """Split normalized words into phrases, each with the thesaurus concepts that it may refer to.

        For a listing, pass its *language*, or "" if unknown; "" skips thesaurus entries that are valid in only one
        language. For a search query, pass None to match entries in any language.
        """
        positions = [position for position, word in enumerate(tokens) if word not in STOP_WORDS]
        languages = (language,) if language in LANGUAGES else tuple(LANGUAGES)
        allow_language_specific = language is None or language in LANGUAGES
        phrases: list[ConceptPhrase] = []
        start = 0
        while start < len(positions):
            names: tuple[ConceptName, ...] = ()
            longest = max([self._get_max_name_length(tokens[positions[start]], code) for code in languages])
            length = min(longest, len(positions) - start)
            if not length and "de" not in languages:  # Most words start no name.
                phrases.append(ConceptPhrase((tokens[positions[start]],)))
                start += 1
                continue
            while length and not names:
                window = [tokens[position] for position in positions[start : start + length]]
                candidates = (
                    name for candidate_language in languages for name in self._look_up_names(window, candidate_language)
                )
                names = tuple(name for name in candidates if allow_language_specific or not name.is_language_specific)
                length -= not names
            length = max(length, 1)
            phrase_words = tuple(tokens[positions[start] : positions[start + length - 1] + 1])
            if names or "de" not in languages:
                phrases.append(self.make_phrase(phrase_words, _select_closest_names(names, phrase_words)))
            else:
                phrases += self._split_compound_cached(phrase_words[0])
            start += length
        return tuple(phrases)

    def starts_long_name(self, word: str) -> bool:
        """Return whether a name of several words starts with *word*. If no word does, `segment` joins none."""
        return any(self._get_max_name_length(word, language) > 1 for language in LANGUAGES)

    def get_narrower_concepts(self, concepts: Iterable[int]) -> frozenset[int]:
        """Return the given thesaurus concepts and all of their more specific kinds of product."""
        return frozenset().union(*(self._narrower.get(concept, frozenset((concept,))) for concept in concepts))

    def get_broader_concepts(self, concepts: frozenset[int]) -> frozenset[int]:
        """Return the more general kinds of product that include one of the given concepts."""
        return frozenset(key for key, narrower in self._narrower.items() if concepts & narrower) - concepts

    def __contains__(self, concept: object) -> bool:
        """Return whether the thesaurus has a concept with this ID."""
        return concept in self._names

    def iter_names(self, concepts: Iterable[int]) -> Iterator[ConceptName]:
        """Yield all names (synonyms and translations) of the given thesaurus concepts."""
        for concept in sorted(concepts):
            yield from self._names[concept]

    def get_exclusive_qualifiers(self, qualifiers: Iterable[int]) -> frozenset[int]:
        """Return the qualifiers that contradict the given ones, as "blue" contradicts "red"."""
        return frozenset().union(*(self._exclusive.get(concept, frozenset()) - {concept} for concept in qualifiers))

    def _add_concepts(self, rows: Iterable[Sequence[str]]) -> None:
        for columns in rows:
            concept = len(self._names)
            self._names[concept] = tuple(
                _parse_name(concept, text.strip(), language)
                for language, column in zip(LANGUAGES, columns, strict=False)
                for text in column.split(",")
            )

    def _build_hierarchy(self, rows: Sequence[Sequence[str]]) -> None:
        """Compute each thesaurus concept's descendants. *rows* has one row per concept, ending with its direct
        children.
        """
        ids_by_name = {self._names[concept][0].text: concept for concept in range(len(rows))}
        children: dict[int, tuple[int, ...]] = {}
        for concept, columns in enumerate(rows):
            child_names = [child_name.strip() for child_name in columns[3].split(",")] if len(columns) > 3 else []
            if unknown := [child_name for child_name in child_names if child_name not in ids_by_name]:
                raise ValueError(
                    f"{columns[0].strip()!r} lists narrower concepts that are not defined: {', '.join(unknown)}"
                )
            if child_names:
                children[concept] = tuple(ids_by_name[child_name] for child_name in child_names)
        for concept in children:
            descendants = {concept}
            pending = [concept]
            while pending:
                new = set(children.get(pending.pop(), ())) - descendants
                descendants |= new
                pending += new
            self._narrower[concept] = frozenset(descendants)

    def _get_max_name_length(self, word: str, language: str) -> int:
        """Return the word count of the longest thesaurus name that starts with *word*."""
        return self._max_lengths[language].get(stem_word(word, language), 0)

    def _look_up_names(self, window: Sequence[str], language: str) -> tuple[ConceptName, ...]:
        return self._names_by_stems[language].get(tuple([stem_word(word, language) for word in window]), ())

    def make_phrase(self, tokens: tuple[str, ...], names: tuple[ConceptName, ...]) -> ConceptPhrase:
        """Return the phrase whose words *tokens* have the given *names*."""
        concepts = frozenset([name.concept for name in names])
        return ConceptPhrase(tokens, names, bool(names) and min(concepts) >= self._first_qualifier, concepts)

    def _split_compound_cached(self, word: str) -> tuple[ConceptPhrase, ...]:
        """Split a German compound whose last component is known: "dinkelbrot" becomes "dinkel" and "brot"."""
        phrases = self._compound_cache.get(word)
        if phrases is None:
            if len(self._compound_cache) >= 10_000:
                self._compound_cache.clear()
            phrases = self._compound_cache[word] = self._split_compound(word)
        return phrases

    def _split_compound(self, word: str) -> tuple[ConceptPhrase, ...]:
        german = self._names_by_stems["de"]
        fallback: tuple[ConceptPhrase, ...] = (ConceptPhrase((word,)),)
        for cut in range(_MIN_COMPONENT_LENGTH, len(word) - _MIN_COMPONENT_LENGTH + 1):
            end = german.get((stem_word(word[cut:], "de"),))
            if not end:
                continue
            last = self.make_phrase((word[cut:],), end)
            for linking_element in _LINKING_ELEMENTS:
                start = word[:cut].removesuffix(linking_element)
                if len(start) >= _MIN_COMPONENT_LENGTH and (first := german.get((stem_word(start, "de"),))):
                    return self.make_phrase((word[:cut],), first), last
            if len(word) - cut >= _MIN_UNAMBIGUOUS_LENGTH and len(fallback) == 1:
                fallback = (ConceptPhrase((word[:cut],)), last)
        return fallback


@cache
def load_thesaurus() -> ProductThesaurus:
    """Return the bundled thesaurus. The first call takes about 0.1 s."""
    return ProductThesaurus(*((DATA_DIRECTORY / name).read_text("utf-8") for name in ("synonyms.txt", "qualities.txt")))


def _select_closest_names(names: tuple[ConceptName, ...], tokens: Sequence[str]) -> tuple[ConceptName, ...]:
    """Return the thesaurus names spelled most like *tokens*, out of several names that have the same stems.

    For example, this keeps "fraises" (strawberries) from matching "frais" (fresh).
    """
    if len(names) < 2:
        return names
    content_words = [word for word in tokens if word not in STOP_WORDS]
    costs = [sum(map(_suffix_distance, name.words, content_words)) for name in names]
    min_cost = min(costs)
    return tuple(name for name, cost in zip(names, costs, strict=True) if cost == min_cost)


def _suffix_distance(name: str, word: str) -> int:
    """Return how much the endings of *word* and the thesaurus word *name* differ.

    An extra letter at the end of *word* counts 1, and a missing one counts 2.
    """
    shared = next(
        (index for index, (name_char, word_char) in enumerate(zip(name, word, strict=False)) if name_char != word_char),
        None,
    )
    if shared is None:
        shared = min(len(name), len(word))
    return 2 * (len(name) - shared) + len(word) - shared


def _iter_rows(text: str) -> Iterator[tuple[int, list[str]]]:
    """Yield (paragraph number, columns) for each data line of a thesaurus file."""
    paragraph = 0
    for line in text.splitlines():
        if not line.strip():
            paragraph += 1
        elif not line.startswith("#"):
            columns = line.split("|")
            if not len(LANGUAGES) <= len(columns) <= len(LANGUAGES) + 1:
                raise ValueError(
                    f"expected names in {len(LANGUAGES)} languages and optional narrower concepts: {line!r}"
                )
            yield paragraph, columns


def _iter_aisles(text: str) -> Iterator[tuple[str, ...]]:
    aisles: tuple[str, ...] = ()
    for line in text.splitlines():
        if line.startswith("# ──"):
            aisles = tuple(line.rpartition("──")[2].split())
        elif line.strip() and not line.startswith("#"):
            yield aisles


def _parse_name(concept: int, text: str, language: str) -> ConceptName:
    plain = intern(text.strip("~*?"))  # A name, its words and their stems are often the same string.
    tokens = tuple(intern(word) for word in tokenizer.split_words(tokenizer.fold_text(plain)) if word not in STOP_WORDS)
    if not 0 < len(tokens) <= _MAX_NAME_WORDS:
        raise ValueError(f"a name must have 1 to {_MAX_NAME_WORDS} words: {text!r}")
    return ConceptName(concept, plain, tokens, language, text[0] == "~", text[-1] in "*?", text[-1] == "?")
