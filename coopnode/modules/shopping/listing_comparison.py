"""Word-by-word comparison of a shopping list line with one listing. This module does no I/O.

A listing is ruled out by a *conflict*: another head noun, a word in an incompatible role, or a missing word that must
not be guessed, such as a size, a model number or "gluten-free". Other differences only make the match less certain.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property, lru_cache
from itertools import combinations, groupby, pairwise

from msgspec import Struct
from rapidfuzz import fuzz

from coopnode.catalog.categories.classifier import NO_MAPPINGS, classify_listing
from coopnode.catalog.search import tokenizer
from coopnode.catalog.search.measures import parse_measure
from coopnode.catalog.search.stemming import LANGUAGES, stem_word
from coopnode.catalog.search.synonyms import load_thesaurus
from coopnode.common.units import find_unit
from coopnode.modules.shopping.match_models import EXCLUSION_SIGN
from coopnode.modules.shopping.product_text import (
    HEAD_FIRST_LANGUAGES,
    ProductText,
    ProductWord,
    WordRole,
    analyze_text,
)
from coopnode.protocol.catalog.listings import ListingDetails

_MIN_TYPO_SIMILARITY = 80
"""In percent."""
_MIN_TYPO_CHARS, _MIN_COMPOUND_PART_CHARS = 5, 4
_MAX_DESCRIPTION_CHARS = 2_000
_NEGATIONS = (WordRole.WITHOUT, WordRole.FREE)
_COMPLEMENTS = (WordRole.WITH, WordRole.FOR)
_NEUTRAL_WORDS = frozenset(
    tokenizer.tokenize(
        "fresh ripe large medium small big sized size good best quality nice plain natural pure regular extra very some"
        " more additional preferably homemade lg md sm organic bio frisch frische frischer frisches frischen reife"
        " reifer große großer großes kleine kleiner kleines mittelgroße frais fraîche fraîches mûr mûre mûrs mûres gros"
        " grosse grosses petit petite petits petites beau belle beaux belles"
    )
)
"""Words that rarely tell one product from another."""
_ESSENTIAL_WORDS = frozenset(
    tokenizer.tokenize(
        "vegan vegane veganer veganes vegetarian vegetarisch végétarien halal decaf decaffeinated entkoffeiniert"
        " décaféiné alcohol alkohol alcool caffeine koffein caféine gluten lactose laktose sugar zucker sucre dairy"
        " non not nicht electric elektrisch elektrische électrique cordless wireless male female left right"
    )
)
"""Words that a listing must state, with or without a negation, because a wrong guess makes the product useless."""


class ListingComparison(Struct, frozen=True):
    """The differences between a shopping list line and a listing."""

    has_conflict: bool
    """Whether the listing is not what the line asks for, or must not be assumed to be."""
    missing_words: tuple[str, ...]
    """Words of the line that the listing does not have."""
    neutral_count: int
    """How many of the missing words are like "fresh" or "large"."""
    are_attributes_missing: bool
    """Whether there are missing words and all are known attributes, such as "organic"."""
    extra_nouns: int
    """Kinds of product in the title's main part that the line does not name: "garlic butter" for "butter"."""
    extra_words: int
    """All words of the title that describe the product and that the line does not have, except brand and sizes."""
    is_head_uncertain: bool
    """Whether the title may be about something else, as when an unknown word follows the requested noun."""
    inversions: int
    """Pairs of words that the two main parts have in opposite order. "Flour, wheat" has none for "wheat flour"."""
    has_typo: bool
    synonyms: tuple[str, ...]
    """Synonyms that the listing uses for words of the line."""
    is_same_concept: bool
    """Whether the title's head noun is known to be the requested kind of product."""


def compare_listing(text: str, listing: ListingDetails) -> ListingComparison:
    """Compare the words of a shopping list line with a decoded listing."""
    return _WordAlignment(text, listing).summarize()


class _WordAlignment:
    """Finds, for each word of a line, the words of a listing's title that mean the same."""

    def __init__(self, text: str, listing: ListingDetails) -> None:
        self._text, self._listing = text, listing
        language = listing.get("language", "")[:2].lower()
        self._language = language
        self._line = analyze_text(text, None, "" if language in LANGUAGES else language)
        self._title = analyze_text(listing["title"], language)
        self._links: list[set[int]] = [set() for _ in self._line.words]
        """For each word of the line, the indexes of its counterparts in the title."""
        self._synonyms: list[str] = []
        self._has_typo = False
        self._link_words()
        self._link_sizes()
        self._link_synonyms()
        self._link_inexact_words()
        self._linked = set().union(*self._links)

    def summarize(self) -> ListingComparison:
        words = self._line.words
        missing = [index for index, word in enumerate(words) if not self._links[index] and not self._is_stated(word)]
        brand = tokenizer.tokenize(self._listing.get("brand", ""))
        extras = {
            index: word
            for index, word in enumerate(self._title.words)
            if (word.role is WordRole.MAIN or (word.role is WordRole.DETAIL and _names_variety(word)))
            and index not in self._linked
            and not (word.number or word.text in brand or word.text in _NEUTRAL_WORDS)
            and word.phrase.concepts.isdisjoint(self._line.head_concepts)
        }
        is_same_concept = not self._title.head_concepts.isdisjoint(_with_subtypes(self._line.head_concepts))
        foreign_nouns = {
            word.phrase
            for word in extras.values()
            if word.is_noun and word.role is WordRole.MAIN and not self._is_head_phrase(word)
        }
        unrequested = sum(  # "Sugar-free cola" for "cola"
            word.role in (WordRole.WITH, *_NEGATIONS) and index not in self._linked
            for index, word in enumerate(self._title.words)
        )
        main_links = ([at for at in links if self._title.words[at].role is WordRole.MAIN] for links in self._links)
        order = [
            min(links)
            for word, links in zip(words, main_links, strict=True)
            if links and word.role is WordRole.MAIN and not word.is_identifier
        ]
        return ListingComparison(
            has_conflict=self._has_other_head(is_same_concept)
            or self._has_role_conflict()
            or any(self._is_required(index, extras) for index in missing),
            missing_words=tuple(dict.fromkeys(_format_word(words[index]) for index in missing)),
            neutral_count=len({words[index].text for index in missing} & _NEUTRAL_WORDS),
            are_attributes_missing=bool(missing)
            and all(words[index].phrase.is_qualifier or words[index].role in _NEGATIONS for index in missing),
            extra_nouns=len(foreign_nouns),
            extra_words=len(extras) + unrequested,
            is_head_uncertain=self._is_head_uncertain(extras),
            inversions=0 if self._synonyms else sum(first > second for first, second in combinations(order, 2)),
            has_typo=self._has_typo,
            synonyms=tuple(dict.fromkeys(self._synonyms)),
            is_same_concept=is_same_concept,
        )

    # Alignment

    def _stem(self, word: str) -> str:
        return _stem_word(word.lower(), self._language)

    def _iter_spellings(self, text: ProductText) -> Iterator[tuple[str, tuple[int, ...]]]:
        """Yield the stem of each word and of each adjacent pair written together, with the words' indexes."""
        for index, word in enumerate(text.words):
            if not word.number:
                yield self._stem(word.text), (index,)
        for index, (first, second) in enumerate(pairwise(text.words)):
            is_rating = first.text == first.number and second.text.isalpha()  # "2700 K"
            if first.role is second.role and (is_rating or not first.number):
                yield self._stem(first.text + second.text), (index, index + 1)

    def _link_words(self) -> None:
        positions: dict[str, set[int]] = {}
        for spelling, indexes in self._iter_spellings(self._title):
            positions.setdefault(spelling, set()).update(indexes)
        for spelling, indexes in self._iter_spellings(self._line):
            for index in indexes:
                if spelling in positions and len(indexes) == 1:
                    word, others = self._line.words[index], self._title.words
                    self._links[index] |= {
                        at for at in positions[spelling] if not _are_different_products(word, others[at])
                    }
                elif spelling in positions and not self._links[index]:
                    self._links[index] |= positions[spelling]

    def _link_sizes(self) -> None:
        """Link equal sizes. The parts of a dimension, such as "4 x 40" or "M8 x 40", must follow each other."""
        line, title = self._line.words, self._title.words
        for label, group in groupby(range(len(line)), key=lambda index: line[index].label):
            if not label:
                continue
            indexes = list(group)
            starts: Iterable[int] = range(len(title))
            if label.startswith("x ") and indexes[0] and line[indexes[0] - 1].is_identifier:
                starts = [position + 1 for position in self._links[indexes[0] - 1]]
            for start in starts:
                others = title[start : start + len(indexes)]
                if len(others) == len(indexes) and all(map(_is_same_size, line[indexes[0] :], others)):
                    for position, index in enumerate(indexes, start):
                        self._links[index].add(position)

    def _link_synonyms(self) -> None:
        words = self._line.words
        for phrase, group in groupby(range(len(words)), key=lambda index: words[index].phrase):
            indexes = list(group)
            if all(self._links[index] for index in indexes) or self._link_concepts(indexes, phrase.concepts):
                continue
            for index in indexes:  # A tire in a title is the "tyre" of "bike tyre".
                if not self._links[index]:
                    self._link_concepts([index], _get_word_concepts(words[index].text))

    def _link_concepts(self, indexes: Iterable[int], concepts: frozenset[int]) -> bool:
        wanted = _with_subtypes(concepts)
        names = {
            position: name
            for position, word in enumerate(self._title.words)
            for name in word.phrase.names
            if name.concept in wanted
        }
        if names:
            self._synonyms.append(next(iter(names.values())).text)
            for index in indexes:
                self._links[index].update(names)
        return bool(names)

    def _link_inexact_words(self) -> None:
        """Link parts of compounds, and misspellings of words that the thesaurus does not know."""
        head = None if self._line.head is None else self._line.words[self._line.head]
        for word, links in zip(self._line.words, self._links, strict=True):
            if links or word.is_identifier or len(word.text) < _MIN_COMPOUND_PART_CHARS:
                continue
            may_be_typo = len(word.text) >= _MIN_TYPO_CHARS and not word.phrase.names
            for position, other in enumerate(self._title.words):
                is_part = other.text.endswith(word.text) or (other.text.startswith(word.text) and word is not head)
                if is_part and self._language != "en" and not _are_different_products(word, other):
                    links.add(position)
                elif may_be_typo and _is_misspelling(word.text, other.text):
                    links.add(position)
                    self._has_typo = True

    # Fields other than the title

    @cached_property
    def _label_words(self) -> list[ProductWord]:
        listing = self._listing
        labels = (
            listing.get("brand", ""),
            *listing.get("category", ()),
            *listing.get("tags", ()),
            *(f"{name} {value}" for name, value in listing.get("attributes", {}).items()),
        )
        return [word for label in labels for word in analyze_text(label, self._language).words]

    @cached_property
    def _description_words(self) -> list[ProductWord]:
        sentences = self._listing.get("text", "")[:_MAX_DESCRIPTION_CHARS].replace("\n", ". ").split(". ")
        return [word for sentence in sentences for word in analyze_text(sentence, self._language).words]

    def _find_outside_title(self, word: ProductWord) -> Iterator[ProductWord]:
        """Yield the counterparts of a line's word in the listing's other fields. Only labels can name the product."""
        concepts, stem = _with_subtypes(word.phrase.concepts | _get_word_concepts(word.text)), self._stem(word.text)
        is_head = self._line.head is not None and word is self._line.words[self._line.head]
        for other in self._label_words if is_head else (*self._label_words, *self._description_words):
            if _is_same_size(word, other) or self._stem(other.text) == stem or concepts & other.phrase.concepts:
                yield other

    def _is_stated(self, word: ProductWord) -> bool:
        """Return whether other fields state a word that the title lacks. They cannot overrule the title's size."""
        if word.is_identifier and any(_is_same_kind(word, other) for other in self._title.words):
            return False
        is_negated = word.role in _NEGATIONS
        return any((other.role in _NEGATIONS) == is_negated for other in self._find_outside_title(word))

    # Conflicts

    def _is_head_phrase(self, word: ProductWord) -> bool:
        return self._title.head is not None and word.phrase is self._title.words[self._title.head].phrase

    def _has_other_head(self, is_same_concept: bool) -> bool:
        """Return whether the title names another kind of product, such as a bread knife for "bread"."""
        line, title = self._line, self._title
        if _spell_main_part(line) == _spell_main_part(title):  # However differently the two were analyzed.
            return False
        if line.head is None or title.head is None:
            return not self._linked
        links = self._links[line.head]
        if links and all(title.words[position].role in _COMPLEMENTS for position in links):
            return True
        if is_same_concept or not title.words[title.head].is_noun:
            return False
        head_words = {index for index, word in enumerate(title.words) if self._is_head_phrase(word)}
        if head_words & links and not line.head_concepts:
            return False
        if title.head not in self._linked:
            # A noun that only modifies the requested one is harmless, as in "garden sprayer".
            is_modifier = any(
                title.words[position].role is WordRole.MAIN and (position < title.head) == title.is_head_first
                for position in links
            )
            return not is_modifier and bool(links or line.head_concepts)
        categories = map(self._stem, self._listing.get("category", ()))
        if not links and self._stem(line.words[line.head].text) in categories:  # "Carrot" in the category "Seeds"
            return False
        if line.head_concepts and title.head_concepts:
            if not line.head_concepts.isdisjoint(_with_subtypes(title.head_concepts)):
                return False
            # The same words may be segmented differently: "pepper, black".
            return not (head_words <= self._linked and title.head in links)
        return line.words[line.head].is_noun and title.head not in links

    def _has_role_conflict(self) -> bool:
        """Return whether the title reverses a direction, or has a word of the line in an incompatible role."""
        if any(
            (after, before) in self._title.directions
            for before, after in self._line.directions - self._title.directions
        ):
            return True
        for word, links in zip(self._line.words, self._links, strict=True):
            roles = {self._title.words[position].role for position in links}
            if word.role in _NEGATIONS:
                others = roles or {other.role for other in self._find_outside_title(word)}
                if others and others.isdisjoint(_NEGATIONS):
                    return True
            elif roles and (
                roles <= {*_NEGATIONS} or ({word.role, *roles} == {*_COMPLEMENTS} and word.role not in roles)
            ):
                return True
        return False

    def _is_required(self, index: int, extras: Mapping[int, ProductWord]) -> bool:
        """Return whether the listing is ruled out because it lacks the line's word at *index*."""
        word = self._line.words[index]
        if word.number and f"({word.label})" in self._text.lower():  # A remark need not be confirmed.
            return any(_is_same_kind(word, other) for other in self._title.words)
        if word.is_identifier or word.text in _ESSENTIAL_WORDS or word.role in (WordRole.FREE, WordRole.WITH):
            return True
        if word.role is WordRole.WITHOUT:
            return False
        if word.role is WordRole.FOR:
            return bool(extras or self._synonyms) or any(other.role is WordRole.FOR for other in self._title.words)
        if index == self._line.head:
            return True
        if word.phrase.is_qualifier or word.text in _NEUTRAL_WORDS:
            return self._is_contradicted(word)
        if self._is_sellers_trade(word):
            return any(other.is_noun for other in extras.values()) or self._is_head_uncertain(extras)
        # An unknown word is forgiven only if the rest is beyond doubt: "guitar strings" must not buy string cheese.
        unknown_extras = sum(not other.phrase.names for other in extras.values())
        if self._synonyms or self._has_typo or unknown_extras > 1 or self._is_head_uncertain(extras):
            return True
        return word.is_noun or self._may_be_head(index) or self._has_rival(index, extras)

    def _is_sellers_trade(self, word: ProductWord) -> bool:
        """Return whether the seller's name supplies a noun that its titles omit: a bicycle shop's lock is a bike lock.

        In the name of a food, such a noun is an ingredient and cannot be assumed.
        """
        fields: Mapping[str, object] = self._listing  # A bare record does not name its seller.
        name = tokenizer.tokenize(str(fields.get("member_name", "")))
        if not any(_get_word_concepts(word.text) & _get_word_concepts(part) for part in name):
            return False
        return classify_listing((), self._listing["title"], self._language, NO_MAPPINGS)[:1] != ("food",)

    def _is_contradicted(self, word: ProductWord) -> bool:
        """Return whether the title states a conflicting attribute. "Smoked salmon" is one concept but still smoked."""
        opposites = load_thesaurus().get_exclusive_qualifiers(word.phrase.concepts | _get_word_concepts(word.text))
        return any(opposites & (other.phrase.concepts | _get_word_concepts(other.text)) for other in self._title.words)

    def _may_be_head(self, index: int) -> bool:
        """Return whether an unknown word ends an English name, so that it is the real head: "lemon zester"."""
        line = self._line
        if line.head is None or index < line.head or line.words[index].role is not WordRole.MAIN:
            return False
        if line.words[index].text.endswith(("ed", "ly")):
            return False
        languages = {name.language for name in line.words[line.head].phrase.names}
        return self._language not in ("de", *HEAD_FIRST_LANGUAGES) and (not languages or "en" in languages)

    def _has_rival(self, index: int, extras: Mapping[int, ProductWord]) -> bool:
        """Return whether the title has another word in place of an unknown one: "Norvik drill" for "Acme drill"."""
        word = self._line.words[index]
        is_name = any(part[0].isupper() and word.text in tokenizer.tokenize(part) for part in self._text.split())
        if is_name and self._listing.get("brand") and self._language != "de":
            return True
        neighbors = {position - 1 for links in self._links[index + 1 : index + 2] for position in links}
        neighbors |= {position + 1 for links in self._links[max(index - 1, 0) : index] for position in links}
        return any(not extras[position].phrase.names for position in neighbors & extras.keys())

    def _is_head_uncertain(self, extras: Mapping[int, ProductWord]) -> bool:
        links = set() if self._line.head is None else self._links[self._line.head]
        if not links:
            return self._line.head is not None
        is_first = self._title.is_head_first
        return any(
            position < min(links) if is_first else position > max(links)
            for position, word in extras.items()
            if word.role is WordRole.MAIN and not word.phrase.is_qualifier
        )


@lru_cache(maxsize=16_384)
def _stem_word(word: str, language: str) -> str:
    if not word.isalpha():
        return word
    if language not in LANGUAGES or language == "en":
        return stem_word(
            word[:-3] + "f" if word.endswith(("eaves", "oaves", "alves")) and word != "valves" else word, "en"
        )
    return stem_word(word, language)


def _are_different_products(word: ProductWord, other: ProductWord) -> bool:
    """Return whether the thesaurus tells two similar words apart: "agrafe" and "agrafeuse", "Lauch" and "Knoblauch"."""
    if word.text == other.text or len(word.phrase.words) > 1 or len(other.phrase.words) > 1:
        return False
    concepts, other_concepts = word.phrase.concepts, other.phrase.concepts
    return bool(concepts and other_concepts) and _with_subtypes(concepts).isdisjoint(other_concepts)


def _spell_main_part(text: ProductText) -> str:
    return "".join(word.text for word in text.words if word.role is WordRole.MAIN and not word.number)


def _names_variety(word: ProductWord) -> bool:
    """Return whether a detail is like "wheat" in "Flour, wheat", rather than packaging or an unknown word."""
    return bool(word.phrase.names) and find_unit(word.text) is None


def _with_subtypes(concepts: Iterable[int]) -> frozenset[int]:
    return load_thesaurus().get_narrower_concepts(concepts)


@lru_cache(maxsize=16_384)
def _get_word_concepts(word: str) -> frozenset[int]:
    phrases = load_thesaurus().segment((word,))
    return phrases[0].concepts if len(phrases) == 1 else frozenset()


def _is_misspelling(word: str, other: str) -> bool:
    """A prefix such as "un" is no typo, and neither is a longer word: "unsweetened", "screwdriver"."""
    return word[0] == other[0] and abs(len(word) - len(other)) <= 1 and fuzz.ratio(word, other) >= _MIN_TYPO_SIMILARITY


def _is_same_size(word: ProductWord, other: ProductWord) -> bool:
    """Return whether two sizes are equal. A number without a unit equals that number in any unit."""
    if not (word.number and other.number):
        return False
    return word.text == other.text or (word.number == other.number and word.number in (word.text, other.text))


def _is_same_kind(word: ProductWord, other: ProductWord) -> bool:
    """Return whether two identifiers are sizes in one dimension, or model numbers of one series."""
    if word.number or other.number:
        measures = parse_measure(word.text), parse_measure(other.text)
        return bool(word.number and other.number) and len({measure and measure.unit for measure in measures}) == 1
    return other.is_identifier and word.text[0] == other.text[0]


def _format_word(word: ProductWord) -> str:
    return EXCLUSION_SIGN + word.text if word.role in _NEGATIONS else word.label or word.text
