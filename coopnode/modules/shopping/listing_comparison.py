"""Word-by-word comparison of a shopping list line with one listing. This module does no I/O.

A listing is ruled out by a *conflict*: another head noun, a word in an incompatible role, or another size or model.
Other differences are *doubts*, which `match_scoring` weighs.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cached_property, lru_cache
from itertools import groupby

from msgspec import Struct
from rapidfuzz.distance import OSA

from coopnode.common.units import find_unit
from coopnode.modules.shopping.match_models import EXCLUSION_SIGN
from coopnode.modules.shopping.product_text import MAX_ENDING_CHARS, ProductText, ProductWord, WordRole, analyze_text
from coopnode.node.catalog.categories.classifier import LIST_SEPARATOR, classify_category
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.search import tokenizer
from coopnode.node.catalog.search.measures import parse_measure
from coopnode.node.catalog.search.stemming import LANGUAGES, STEMMERS, generate_inflections, stem_word
from coopnode.node.catalog.search.synonyms import load_thesaurus
from coopnode.node.catalog.search.title_terms import COMPOUNDING_LANGUAGES

_MIN_TYPO_CHARS = 5
_MIN_COMPOUND_PART_CHARS = 4
MIN_COMPOUND_CHARS = 2 * _MIN_COMPOUND_PART_CHARS + 1
_MIN_LIKENESS = 0.4
"""A title with this share of the head noun is worth asking about."""
_MAX_DESCRIPTION_CHARS = 2_000
_ADJECTIVE_ENDINGS = ("e", "er", "es")
"""In German. After any other word, a noun is likely to be a flavor: "Haferfleks Honig"."""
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


class ListingComparison(Struct, frozen=True):
    """The differences between a shopping list line and a listing."""

    has_conflict: bool
    """Whether the listing is not what the line asks for, or must not be assumed to be."""
    missing_words: tuple[str, ...]
    """Words of the line that the listing does not have."""
    are_attributes_missing: bool
    """Whether all missing words are known attributes, such as "organic"."""
    synonyms: tuple[str, ...]
    """Synonyms that the listing uses for words of the line."""
    doubts: dict[str, float]
    """By their names in `match_scoring.CONFIDENCE_WEIGHTS`."""


def compare_listing(text: str, listing: ListingView) -> ListingComparison:
    """Compare the words of a shopping list line with a decoded listing."""
    return _WordAlignment(text, listing).summarize()


class _WordAlignment:
    """Finds, for each word of a line, the words of a listing's title that mean the same."""

    def __init__(self, text: str, listing: ListingView) -> None:
        self._text = text
        self._listing = listing
        self._language = language = listing.get("language", "")[:2].lower()
        self._line = analyze_text(text, None, language)
        self._head = None if self._line.head is None else self._line.words[self._line.head]
        self._title = analyze_text(_remove_brand(listing, text), language)
        self._category = _split_category("".join(listing.get("category", ())[-1:]))
        self._links: list[set[int]] = [set() for _ in self._line.words]
        """For each word of the line, the indexes of its counterparts in the title."""
        self._synonyms: list[str] = []
        self._has_typo = self._has_part = self._has_variety = False
        self._link_words()
        self._link_sizes()
        self._link_synonyms()
        self._link_inexact_words()
        self._linked = set().union(*self._links)

    def summarize(self) -> ListingComparison:
        line = self._line
        title = self._title
        missing = [
            word for word, links in zip(line.words, self._links, strict=True) if not (links or self._is_stated(word))
        ]
        head_links = set() if line.head is None else self._links[line.head]
        # "Carrot" in the category "Seeds"
        is_category = bool(self._linked) and any(
            is_same_word(line.words[line.head or 0].text, tokenizer.fold_text(name), self._language)
            for name in self._listing.get("category", ())
            if classify_category((name,)) != ("food",)
        )
        if not head_links and self._linked and line.head is not None and not is_category:
            missing = list(dict.fromkeys([*missing, line.words[line.head]]))
        return ListingComparison(
            has_conflict=self._has_other_head(head_links)
            or self._has_role_conflict()
            or any(map(self._is_required, missing)),
            missing_words=tuple(dict.fromkeys(map(_format_word, missing))),
            are_attributes_missing=all(word.phrase.is_qualifier or word.role in _NEGATIONS for word in missing),
            synonyms=tuple(dict.fromkeys(self._synonyms)),
            doubts={
                "missing_words": sum(
                    (1 + (word is line.words[-1]) / 2) * (1 - self._measure_likeness(word) / 2)
                    for word in missing
                    if not self._is_neutral(word)
                ),
                "neutral_words": any(map(self._is_neutral, missing)),
                "typo": self._has_typo,
                "variety": self._has_variety or (self._language in LANGUAGES and self._is_false_friend(head_links)),
                # A word with several meanings is easily mistranslated: "pepper".
                "synonym": bool(self._synonyms) * (3 if len(line.head_concepts) > 1 else 1),
                "near_synonym": bool(self._synonyms)
                and any(name.language == self._language for name in line.words[line.head or 0].phrase.names),
                "outside_name": not any(title.words[at].role is WordRole.MAIN for at in head_links) and not is_category,
                "complement": any(
                    word.role is WordRole.MAIN and {title.words[at].role for at in links} == {WordRole.WITH}
                    for word, links in zip(line.words, self._links, strict=True)
                ),
                **({} if is_category and not head_links else self._weigh_title(head_links)),
            },
        )

    def _weigh_title(self, head_links: set[int]) -> dict[str, float]:
        """Return the doubts that arise from the title's other words and their order."""
        line = self._line
        title = self._title
        extras = {
            index: word
            for index, word in enumerate(title.words)
            if index not in self._linked
            and not (word.is_identifier or word.text in _NEUTRAL_WORDS or is_packaging(title, index))
            and word.phrase.concepts.isdisjoint(_with_supertypes(line.head_concepts))
        }
        main = {index: word for index, word in extras.items() if word.role is WordRole.MAIN}
        subtypes = _with_subtypes(line.head_concepts)
        foreign = [word for word in main.values() if word.phrase.concepts.isdisjoint(subtypes)]
        main_links = ([at for at in links if title.words[at].role is WordRole.MAIN] for links in self._links)
        order = [
            min(links)
            for word, links in zip(line.words, main_links, strict=True)
            if links and word.role is WordRole.MAIN and not word.is_identifier
        ]
        # Any word in the place of the head noun may name an accessory.
        rivals = [
            word
            for index, word in main.items()
            if order and word in foreign and not word.phrase.is_qualifier
            if (index < min(order) if title.is_head_first else index > max(*order, *head_links, 0))
        ]
        is_swapped = (
            bool(line.head_concepts and title.head_concepts and head_links) and title.head in self._linked - head_links
        )
        extra_count = sum(
            0.5 if word.phrase.is_qualifier else word.role is not WordRole.DETAIL or word.is_noun
            for word in extras.values()
        )
        shelves = {part for at in head_links for part in self._find_in_category(title.words[at])}
        german = self._language == "de" and self._weigh_german(head_links, main.get(min(order, default=0) - 1), rivals)
        return {
            "uncertain_head": bool(rivals),
            "unknown_head": self._language != "de" and bool(rivals) and not any(word.is_noun for word in rivals),
            "named_category": bool(shelves) and not self._synonyms,
            "other_category": any(self._find_in_category(word) - shelves for word in extras.values()),
            "general": len(subtypes) > len(line.head_concepts) + 2 and bool(foreign or self._synonyms),
            "mixed": any(
                word.is_food
                and word.role in (WordRole.WITH, WordRole.DETAIL)
                and word.phrase.concepts.isdisjoint(subtypes)
                for word in extras.values()
            ),
            "purpose": any(word.role is WordRole.FOR for word in extras.values()),
            "singular": self._language == "en"
            and any(word.is_noun for word in foreign)
            and any(f"{title.words[at].text}s" == line.words[-1].text for at in head_links if title.words[at].is_food),
            "swapped_nouns": is_swapped and title.head_concepts.isdisjoint(subtypes),
            "subtype": not title.head_concepts.isdisjoint(subtypes - line.head_concepts),
            "compound": self._has_part,
            "extra_nouns": max(
                (word.is_noun + (word.is_food and self._language in ("en", "fr")) for word in foreign), default=0
            ),
            "extra_words": math.log2(1 + extra_count),
            "reordered": not self._synonyms and order != sorted(order),
            **(german or {}),
        }

    def _find_in_category(self, word: ProductWord) -> set[str]:
        """Return the parts of the seller's category that are named after a word of the title."""
        alike = (entry for entry in self._category if entry[0][0] == word.text[0] and not word.phrase.is_qualifier)
        return {part for other, part in alike if is_same_word(word.text, other, self._language)}

    def _weigh_german(self, links: set[int], before: ProductWord | None, after: list[ProductWord]) -> dict[str, float]:
        """German joins a noun to its modifiers. After a space, a food has its variety or flavor: "Apfel Elstar"."""
        title = self._listing["title"]
        heads = [self._title.words[at] for at in links]
        folded = tokenizer.fold_text(title)
        nouns = tokenizer.fold_text(" ".join(filter(str.istitle, title.split())))
        is_food = any(word.is_food or (word.number and word.text.endswith(("g", "ml"))) for word in self._title.words)
        is_modifier = (not is_food and any(word.text in nouns for word in after)) or any(
            re.search(rf"{re.escape(word.text)}(?:-[a-z]|[a-z]{{3}})", folded)
            or {name.language for name in word.phrase.names} == {"en"}
            for word in heads
        )
        is_joined = before is not None and f"{before.text} " not in folded
        is_flavor = before is not None and not (
            is_joined or (before.text.endswith(_ADJECTIVE_ENDINGS) and not before.is_noun)
        )
        return {
            "uncertain_head": bool(after) and is_modifier,
            "compound": is_joined or self._has_part,
            "flavor": is_flavor or any(word.text in nouns for word in after) / 2,
        }

    # Alignment

    def _link_words(self) -> None:
        spellings = self._title.spellings
        for spelling, indexes in self._line.spellings:
            alike = [entry for entry in spellings if entry[0][0].lower() == spelling[0].lower()]
            positions = {at for other, ats in alike if is_same_word(spelling, other, self._language) for at in ats}
            for index in indexes:
                if len(indexes) == 1:
                    word = self._line.words[index]
                    others = self._title.words
                    self._links[index] |= {at for at in positions if not _are_different_products(word, others[at])}
                elif not self._links[index]:
                    self._links[index] |= positions

    def _link_sizes(self) -> None:
        """Link equal sizes. The parts of a dimension, such as "4 x 40" or "M8 x 40", must follow each other."""
        line = self._line.words
        title = self._title.words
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

    def _link_concepts(self, indexes: list[int], concepts: frozenset[int]) -> bool:
        if not concepts:
            return False
        wanted = _with_subtypes(concepts)
        literal = {at for index in indexes for at in self._links[index]}
        # A roller may be a paint roller, but a lawn roller is not.
        main = (word for word in self._title.words if word.role is WordRole.MAIN)
        is_bare = sum(not (word.number or word.phrase.is_qualifier) for word in main) < 2
        names = {
            position: name
            for position, word in enumerate(self._title.words)
            for name in word.phrase.names
            if name.concept in wanted and (is_bare or len(name.words) >= len(indexes) or position not in literal)
        }
        if self._language == "de" and not names:  # "Soja Drink"
            for spelling, positions in self._title.spellings:
                if len(positions) > 1 and wanted & _get_word_concepts(spelling):
                    names |= dict.fromkeys(positions, load_thesaurus().segment((spelling,))[0].names[0])
        if names:
            self._synonyms.append(next(iter(names.values())).text)
            own_names = [name for name in self._line.words[indexes[0]].phrase.names if name.concept in concepts]
            self._has_variety |= any(name.is_variety for name in own_names) or all(
                name.is_relative for name in names.values()
            )
            for index in indexes:
                self._links[index].update(names)
        return bool(names)

    def _is_false_friend(self, links: set[int]) -> bool:
        """Return whether the match rests on what an ambiguous word means in another language, as with "raisins"."""
        if len(self._line.words) != 1 or len(self._line.words[0].phrase.concepts) < 2:
            return False
        meanings: dict[str, frozenset[int]] = defaultdict(frozenset)
        for name in self._line.words[0].phrase.names:
            meanings[name.language] |= {name.concept}
        found = {concept for at in links for concept in self._title.words[at].phrase.concepts}
        is_ambiguous = not frozenset.intersection(*meanings.values())
        return is_ambiguous and bool(found) and found.isdisjoint(_with_subtypes(meanings[self._language]))

    def _link_inexact_words(self) -> None:
        """Link parts of compounds, and misspellings of words that the thesaurus does not know."""
        for word, links in zip(self._line.words, self._links, strict=True):
            if links or word.is_identifier or len(word.text) < _MIN_COMPOUND_PART_CHARS:
                continue
            may_be_typo = len(word.text) >= _MIN_TYPO_CHARS and not word.phrase.names
            for position, other in enumerate(self._title.words):
                is_part = other.text.endswith(word.text) or (
                    other.text.startswith(word.text) and word is not self._head
                )
                if is_part and self._language != "en" and not _are_different_products(word, other):
                    links.add(position)
                    self._has_part |= word is self._head
            for spelling, positions in self._title.spellings if may_be_typo and not links else ():
                if _is_misspelling(word.text, spelling):
                    links.update(positions)
                    self._has_typo = True

    # Fields other than the title

    @cached_property
    def _label_words(self) -> list[ProductWord]:
        listing = self._listing
        labels = (
            listing.get("brand", ""),
            # Not everything in "Pasta & rice" is rice.
            *(name for name in listing.get("category", ()) if not LIST_SEPARATOR.search(name)),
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
        concepts = _with_subtypes(word.phrase.concepts | _get_word_concepts(word.text))
        is_head = word is self._head
        for other in self._label_words if is_head else (*self._label_words, *self._description_words):
            if (
                _is_same_size(word, other)
                or is_same_word(word.text, other.text, self._language)
                or concepts & other.phrase.concepts
            ):
                yield other

    def _is_stated(self, word: ProductWord) -> bool:
        """Return whether other fields state a word that the title lacks. They cannot overrule the title's size."""
        if word.is_identifier and any(_is_same_kind(word, other) for other in self._title.words):
            return False
        # A bicycle shop's lock is a bike lock, but an almond farm's milk is not almond milk.
        if word is not self._line.words[self._line.head or 0] and not any(
            other.is_food or (other.is_noun and at not in self._linked) for at, other in enumerate(self._title.words)
        ):
            seller = tokenizer.tokenize(self._listing.get("member_name", ""))
            if any(_get_word_concepts(word.text) & _get_word_concepts(part) for part in seller):
                return True
        is_negated = word.role in _NEGATIONS
        return any((other.role in _NEGATIONS) == is_negated for other in self._find_outside_title(word))

    # Conflicts

    def _has_other_head(self, links: set[int]) -> bool:
        """Return whether the title names another kind of product. *links* are its words for the line's head noun."""
        line = self._line
        title = self._title
        if not links or _spell_main_part(line) == _spell_main_part(title):
            return False
        return all(
            word.role in _COMPLEMENTS
            # The noun is only a part of another product's name: "oat milk", "bread knife".
            or (
                word.is_noun
                and word.phrase.concepts.isdisjoint(_with_subtypes(line.head_concepts))
                and any(other.phrase is word.phrase and at not in self._linked for at, other in enumerate(title.words))
                and bool(line.head_concepts)
                and (len(line.words[line.head or 0].phrase.words) == 1 or bool(self._synonyms))
            )
            for word in (title.words[at] for at in links)
        )

    def _has_role_conflict(self) -> bool:
        """Return whether the title reverses a direction, or has a word of the line in an incompatible role."""
        if any(
            (after, before) in self._title.directions
            for before, after in self._line.directions - self._title.directions
        ):
            return True
        for word, links in zip(self._line.words, self._links, strict=True):
            roles = {self._title.words[position].role for position in links}
            opposites = _get_opposites(word) - word.phrase.concepts if links else None
            if opposites and all(self._title.words[at].phrase.concepts & opposites for at in links):
                return True  # "semi skimmed" for "skimmed"
            if word.role in _NEGATIONS:
                others = roles or {other.role for other in self._find_outside_title(word)}
                if others and others.isdisjoint(_NEGATIONS):
                    return True
            elif roles and (
                roles <= {*_NEGATIONS} or ({word.role, *roles} == {*_COMPLEMENTS} and word.role not in roles)
            ):
                return True
        return False

    def _is_neutral(self, word: ProductWord) -> bool:
        """Return whether a word need not be confirmed: a size in brackets, or an attribute that has no opposite."""
        if word.role in _NEGATIONS:
            return False
        if word.number:
            return f"({word.label})" in self._text.lower()
        return word.text in _NEUTRAL_WORDS or (word.phrase.is_qualifier and not _get_opposites(word))

    def _measure_likeness(self, word: ProductWord) -> float:
        """Return the share of a missing word that the title spells out, as "Hafercookie" does of "Haferkekse"."""
        if len(word.text) < MIN_COMPOUND_CHARS or word.is_identifier or self._language not in COMPOUNDING_LANGUAGES:
            return 0
        title = tokenizer.fold_text(self._listing["title"])
        sizes = range(_MIN_COMPOUND_PART_CHARS, len(word.text))
        start = max((size for size in sizes if word.text[:size] in title), default=0)
        end = max((size for size in sizes if word.text[-size:] in title), default=0)
        return min((start + end / 2) / len(word.text), 1)  # The last part is often general: "Pulver", "Mittel".

    def _is_required(self, word: ProductWord) -> bool:
        """Return whether the listing is ruled out because it lacks this word of the line."""
        if word.role in (WordRole.FREE, WordRole.WITH):
            return True
        if word.is_identifier:
            return not self._is_neutral(word) or any(_is_same_kind(word, other) for other in self._title.words)
        if word is self._head:
            return self._measure_likeness(word) < _MIN_LIKENESS
        opposites = _get_opposites(word)  # "Smoked salmon" is one concept but still smoked.
        others = self._title.words if opposites else ()
        return any(opposites & (other.phrase.concepts | _get_word_concepts(other.text)) for other in others)


def is_same_word(word: str, other: str, language: str) -> bool:
    """Return whether two words differ only by inflection. A stem alone would also equate "sauce" and "saucisse"."""
    if word[:1] != other[:1] or not word.isalpha():
        return word.lower() == other.lower()
    language = language if language in STEMMERS else "en"
    return other in generate_inflections(word) or (
        abs(len(word) - len(other)) <= MAX_ENDING_CHARS and stem_word(word, language) == stem_word(other, language)
    )


@lru_cache(maxsize=1_024)
def _split_category(name: str) -> list[tuple[str, str]]:
    """Return the words of a category such as "Pasta & brown rice", each with the part that it is in."""
    return [(word, part) for part in LIST_SEPARATOR.split(name) for word in tokenizer.tokenize(part)]


def _remove_brand(listing: ListingView, text: str) -> str:
    """Return the title without the brand, unless the line asks for that. "Honey Farm" makes nothing honey."""
    title = listing["title"]
    brand = listing.get("brand", "")
    if not brand or tokenizer.fold_text(brand) in tokenizer.fold_text(text):
        return title
    return f" {title} ".replace(f" {brand} ", " ", 1).strip() or title


def _get_opposites(word: ProductWord) -> frozenset[int]:
    return load_thesaurus().get_exclusive_qualifiers(word.phrase.concepts | _get_word_concepts(word.text))


def _are_different_products(word: ProductWord, other: ProductWord) -> bool:
    """Return whether the thesaurus tells two similar words apart: "agrafe" and "agrafeuse", "Lauch" and "Knoblauch"."""
    if word.text == other.text or len(word.phrase.words) > 1 or len(other.phrase.words) > 1:
        return False
    concepts = word.phrase.concepts
    other_concepts = other.phrase.concepts
    return bool(concepts and other_concepts) and _with_subtypes(concepts).isdisjoint(other_concepts)


def _spell_main_part(text: ProductText) -> str:
    return "".join(word.text for word in text.words if word.role is WordRole.MAIN and not word.number)


def is_packaging(title: ProductText, index: int) -> bool:
    """Return whether a word is like "bag" in "Onions 2 kg bag" and "Onions, bag", but not in "Tool bag"."""
    word = title.words[index]
    return (word.role is WordRole.DETAIL or bool(index and title.words[index - 1].number)) and find_unit(
        word.text
    ) is not None


@lru_cache(maxsize=256)
def _with_supertypes(concepts: frozenset[int]) -> frozenset[int]:
    return concepts | load_thesaurus().get_broader_concepts(concepts)


@lru_cache(maxsize=256)
def _with_subtypes(concepts: frozenset[int]) -> frozenset[int]:
    return load_thesaurus().get_narrower_concepts(concepts)


@lru_cache(maxsize=16_384)
def _get_word_concepts(word: str) -> frozenset[int]:
    phrases = load_thesaurus().segment((word,))
    return phrases[0].concepts if len(phrases) == 1 else frozenset()


def _is_misspelling(word: str, other: str) -> bool:
    """A prefix such as "un" is no typo, and neither is a longer word: "unsweetened", "screwdriver"."""
    max_edits = 1 + (len(word) >= 2 * _MIN_COMPOUND_PART_CHARS)
    return word[0] == other[0] and abs(len(word) - len(other)) <= 1 and OSA.distance(word, other) <= max_edits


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
