"""Grammatical analysis of a product title or shopping list line: its head noun and the role of every word.

The head noun names the product. It comes last in English and German ("bread knife") and first in French ("couteau à
pain"). Prepositions start a complement, which tells "drill with battery" from "battery for drill".
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from enum import Enum, auto
from functools import lru_cache
from itertools import groupby, pairwise

from msgspec import Struct

from coopnode.node.catalog.search import tokenizer
from coopnode.node.catalog.search.measures import SIZES_PATTERN, read_sizes
from coopnode.node.catalog.search.synonyms import STOP_WORDS, ConceptPhrase, load_thesaurus

MAX_ENDING_CHARS = 2
MAX_WORDS = 40
"""Further words are ignored, which bounds the cost of comparing two texts."""


class WordRole(Enum):
    """The part of a product's name in which a word stands."""

    MAIN = auto()
    DETAIL = auto()
    """After a comma, dash or bracket."""
    WITH = auto()
    FOR = auto()
    WITHOUT = auto()
    FREE = auto()
    """The "gluten" of "gluten-free"."""


_PREPOSITIONS = {
    word: role
    for role, words in (
        (WordRole.WITH, "with mit avec incl including includes inkl inklusive"),
        (WordRole.FOR, "for fur fuer pour fits compatible passend kompatibel"),
        (WordRole.WITHOUT, "without ohne sans no excluding kein keine"),
        (WordRole.DETAIL, "in im aus from"),
    )
    for word in words.split()
}
_TRANSLATED_PREPOSITIONS = {
    "es": {"con": "with", "para": "for", "sin": "without"},
    "it": {"con": "with", "per": "for", "senza": "without"},
    "pt": {"com": "with", "para": "for", "sem": "without"},
    "ar": {"مع": "with", "بدون": "without", "بلا": "without"},
}
"""These count only for a listing in that language, because elsewhere they are ordinary words: "chili con carne"."""
_FRENCH_LINK = re.compile(r" (?:de|du|a|au|aux|en|pour) ")
_DIRECTION_WORDS = frozenset({"to", "auf", "zu", "nach", "vers"})
_IGNORED_WORDS = STOP_WORDS | _DIRECTION_WORDS | {"x"}
_REWRITES = tuple(
    (hint, re.compile(pattern), replacement)  # A pattern is tried only if the text contains its hint.
    for hint, pattern, replacement in (
        ("x", r"(?<=\d)x(?=\d)", " x "),
        ("-", r"\b([a-z])-(?=\d)", r"\1"),
        ("'", r"\b[dl]'", "de "),
        ("plus", r"(?<=\d) plus\b", "+"),
        ("#", r"\b([a-z])#", r"\1sharp"),
        ("", r"(?<=\d)(?:er)?[ -]?(?:pack|pk|pcs|stuck|stk)\b", ""),
        ("", r" \+ |\bw/(?!o\b)", " with "),
        ("w/o", r"\bw/o\b", " without "),
        ("", r" ?(?:->|→) ?", " to "),
        ("-", r"(?<!\S)-(?=[^\W\d]{3})", " without "),
        ("ompatib", r"\b(?:compatible with|kompatibel mit|compatible avec)\b", " for "),
        ("no", r"\bno\.? ?(?=\d)", ""),
        ("fre", r"\b([^\W\d]{3,})(?:[ -]free\b(?![ -](?:range|standing|run))|frei(?:e[rsnm]?)?\b)", r"\1 free"),
    )
)
_TRAILING_COUNT = re.compile(r"(?<=[^\W\d_]{3}) x(\d{1,3})$")
"""In a title, "x6" is a piece count. A model number has a capital."""
_MINUS_SIGNS = (" -", " \u2212")
_CLAUSE_BREAK = re.compile(r",(?!\d)|(?<!\d),|[;:()\[\]|]| [-\u2013\u2014] ")


class ProductWord(Struct, frozen=True):
    """A normalized word, model number or size."""

    text: str
    """For a size, its canonical token, such as `50.8mm`."""
    role: WordRole
    phrase: ConceptPhrase
    """The thesaurus phrase that the word is part of."""
    number: str = ""
    """For a size, its number before unit conversion."""
    label: str = ""
    """For a size, the text that it was read from. Sizes of one dimension such as "4 x 40" share it."""

    @property
    def is_identifier(self) -> bool:
        """Whether it is a size, model number or letter, as in "USB-C", which must match exactly."""
        if self.text.isalpha():
            return len(self.text) == 1 and self.text.isascii()
        return self.text.endswith("+") or any(map(str.isdigit, self.text))

    @property
    def is_noun(self) -> bool:
        """Whether it is known to name a kind of product."""
        return bool(self.phrase.names) and not self.phrase.is_qualifier

    @property
    def is_food(self) -> bool:
        """Whether it is known to name a food."""
        return any(map(load_thesaurus().aisles.get, self.phrase.concepts))


class ProductText(Struct, frozen=True):
    """The words of a product's name, without stop words."""

    words: tuple[ProductWord, ...]
    head: int | None
    """Index of the last known noun of the main part (the first in French), or else of its last ordinary word."""
    directions: frozenset[tuple[str, str]]
    """The pairs of "VGA to HDMI"."""
    is_head_first: bool
    spellings: tuple[tuple[str, tuple[int, ...]], ...]
    """Each word and each adjacent pair written together, with the words' indexes."""

    @property
    def head_concepts(self) -> frozenset[int]:
        """The thesaurus concepts of the head noun. Empty if it is unknown."""
        return frozenset() if self.head is None else self.words[self.head].phrase.concepts


@lru_cache(maxsize=4_096)
def analyze_text(text: str, language: str | None = None, grammar: str = "") -> ProductText:
    """Analyze a title in its *language* ("" if unknown), or a shopping list line in any language (None).

    For a line, *grammar* names the language to assume if the thesaurus cannot tell.
    """
    folded = tokenizer.fold_text(text if language is None else _TRAILING_COUNT.sub(r" \1", text))
    if translations := _TRANSLATED_PREPOSITIONS.get(language or grammar):
        folded = " ".join(translations.get(word, word) for word in folded.split())
    for hint, pattern, replacement in _REWRITES:
        folded = pattern.sub(replacement, folded) if hint in folded else folded
    tokens = list(_iter_tokens(folded))[:MAX_WORDS]
    words = _build_words(tokens, language)
    if language and not any(word.phrase.names for word in words):  # Some listings declare the wrong language.
        words = _build_words(tokens, "")
    chunks = (chunk.strip(",;()").replace("-", "") for chunk in folded.split())  # Keeps "USB-C" whole.
    names = [token.text for token in tokens]
    directions = frozenset(
        (before, after)
        for texts in (() if _DIRECTION_WORDS.isdisjoint(names) else (list(chunks), names))
        for before, word, after in zip(texts, texts[1:], texts[2:], strict=False)
        if word in _DIRECTION_WORDS and before != after
    )
    main = [index for index, word in enumerate(words) if word.role is WordRole.MAIN and not word.is_identifier]
    nouns = [index for index in main if words[index].is_noun]
    is_french = not language and (_is_french(words, nouns) or (grammar == "fr" and bool(_FRENCH_LINK.search(folded))))
    is_head_first = is_french or language == "fr" or (language or grammar) in _TRANSLATED_PREPOSITIONS
    if is_french and nouns and _FRENCH_LINK.search(folded.partition(words[nouns[0]].text)[0]):
        nouns = []  # "Pouding à la vanille" is no vanilla.
    candidates = nouns or [index for index in main if not words[index].phrase.is_qualifier] or main
    head_position = 0 if is_head_first else -1
    head = candidates[head_position] if candidates else None
    return ProductText(tuple(words), head, directions, is_head_first, tuple(_iter_spellings(words)))


def _iter_spellings(words: Sequence[ProductWord]) -> Iterator[tuple[str, tuple[int, ...]]]:
    yield from ((word.text, (index,)) for index, word in enumerate(words) if not word.number)
    for index, (first, second) in enumerate(pairwise(words)):
        is_rating = first.text == first.number and second.text.isalpha()  # "2700 K"
        if first.role is second.role and (is_rating or not first.number):
            yield first.text + second.text, (index, index + 1)


def _is_french(words: Sequence[ProductWord], nouns: Sequence[int]) -> bool:
    """Return whether all known nouns can be French and one must be. "Fish sauce" is not French for its "sauce"."""
    languages = [{name.language for name in words[index].phrase.names} for index in nouns]
    return {"fr"} in languages and all("fr" in options for options in languages if options)


def _iter_tokens(folded: str) -> Iterator[ProductWord]:
    """Yield the tokens of a text with their roles, including stop words but not prepositions."""
    has_main = False
    for clause in _CLAUSE_BREAK.split(folded):
        tokens = list(_split_clause(clause))
        role = WordRole.DETAIL if has_main else WordRole.MAIN
        for index, (text, number, label) in enumerate(tokens):
            following = [token[0] for token in tokens[index + 1 : index + 3]]
            if text in _PREPOSITIONS and following and (has_main or _PREPOSITIONS[text] is not WordRole.DETAIL):
                role = _PREPOSITIONS[text]
            elif following[:1] == ["free"] and following[1:] not in (["range"], ["standing"]) and not number:
                yield ProductWord(text, WordRole.FREE, ConceptPhrase((text,)))
            elif text != "free" or index == 0 or following[:1] == ["range"]:
                # In upper case, the letter of "USB-A" or "size L" is not taken for a stop word.
                is_letter = text in ("d", "l", "s") or (text == "a" and (not following or "-a " in clause))
                yield ProductWord(text.upper() if is_letter else text, role, ConceptPhrase((text,)), number, label)
                # An adjective before a comma does not end the main part: "large, ripe tomatoes".
                has_main = has_main or (role is WordRole.MAIN and not _is_adjective(text))
                if not has_main and role is WordRole.WITHOUT:  # "no sugar muesli"
                    role = WordRole.MAIN


@lru_cache(maxsize=1_024)
def _is_adjective(text: str) -> bool:
    return text.endswith("less") or all(phrase.is_qualifier for phrase in load_thesaurus().segment((text,)))


def _split_clause(clause: str) -> Iterator[tuple[str, str, str]]:
    """Yield (token, number, label), where the last two are empty unless the token is a size."""
    position = 0
    for match in SIZES_PATTERN.finditer(clause):
        yield from ((token, "", "") for token in tokenizer.tokenize(clause[position : match.start()]))
        label = ("x " if clause.endswith(" x ", 0, match.start()) else "") + match[0].strip()
        sizes = read_sizes(match[0])
        # Before a weight or length, a dash is only punctuation.
        is_negative = f" {clause[: match.start()]}".endswith(_MINUS_SIGNS) and sizes[0][0] == sizes[0][1]
        sign = "-" if is_negative and len(sizes) == 1 else ""
        yield from ((sign + token, sign + number, sign + label) for token, number in sizes)
        position = match.end()
    yield from ((token, "", "") for token in tokenizer.tokenize(clause[position:]))


def _build_words(tokens: Sequence[ProductWord], language: str | None) -> list[ProductWord]:
    """Look up each run of words in the thesaurus, which also splits German compounds."""
    words: list[ProductWord] = []
    for (role, is_size), group in groupby(tokens, key=lambda token: (token.role, bool(token.number))):
        if is_size:
            words += group
            continue
        for phrase in load_thesaurus().segment([token.text for token in group], language):
            # A stem alone would make sausages ("saucisses") of a sauce.
            is_inflected = not phrase.names or any(
                abs(len(name.words[-1]) - len(phrase.words[-1])) <= MAX_ENDING_CHARS for name in phrase.names
            )
            known = phrase if is_inflected else ConceptPhrase(phrase.words)
            words += (ProductWord(text, role, known) for text in phrase.words if text not in _IGNORED_WORDS)
    return words
