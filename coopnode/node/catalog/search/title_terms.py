"""Derives index terms from a title, and defines the function words that titles and queries have in common.

Besides its words, a title yields *derived terms*, each marked by its first character. A word that the title repeats is
neither its subject nor part of a scoring pair, so repetition can only cost points.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from itertools import pairwise, repeat
from operator import add

from coopnode.node.catalog.search import tokenizer
from coopnode.node.catalog.search.measures import read_sizes

SUBJECT = "s"
"""The head noun: "drill" in "Cordless drill with battery"."""
PAIR = "+"
"""Two adjacent words, joined: "+toothbrush" for "tooth brush"."""
REPEATED_PAIR = "~"
"""A pair with a repeated word. It matches a quoted phrase, but scores nothing."""
PART = "%"
"""The number of a measure as written, or a part of a model number."""
ABSENT = "!"
"""What the product is without: "!nut" for "without nuts" and "nut-free"."""

COMPOUNDING_LANGUAGES = frozenset(tokenizer.split_words("da de fi hu nb nl nn no sv"))
"""Languages that write compounds such as "wheat flour" as one word."""
PREPOSITIONS = frozenset(tokenizer.split_words("avec for from in mit pour to with"))
"""Words after which a title no longer names the product itself."""
CONJUNCTIONS = frozenset(tokenizer.split_words("and et ni noch nor oder or ou und"))
NEGATIONS = frozenset(tokenizer.split_words("ohne sans without"))
_FILLERS = frozenset(tokenizer.split_words("a an at au aux by das de der des du en la le les of on the von x"))
_STOP_WORDS = PREPOSITIONS | CONJUNCTIONS | _FILLERS
_ACCENTED_WORDS = {"thé": "the", "für": "fur"}
_FREE_FROM = re.compile(r"([^\W\d_]{3,})(?:[ -]free\b(?![ -](?:range|run|standing|shipping))|[ -]?frei(?:e[mnrs]?)?\b)")
_FUNCTION_WORDS = _STOP_WORDS | NEGATIONS | {"", "no", *_ACCENTED_WORDS.values()}
_CODE_PARTS = re.compile(r"[^\W\d]{3,}|\d{3,}|\w+(?=\+)")


def get_stop_words(text: str) -> frozenset[str]:
    """Return the normalized words that carry no meaning in *text*. Accents decide: "für" is one, and "thé" is none."""
    if text.isascii():
        return _STOP_WORDS
    lowercase = text.lower()
    return _STOP_WORDS ^ {plain for accented, plain in _ACCENTED_WORDS.items() if accented in lowercase}


def to_key(word: str) -> str:
    """Return the form in which a word appears in derived terms, where singular and plural should coincide."""
    return word.rstrip("s") or word


def find_free_from(folded: str) -> list[re.Match[str]]:
    """Find "sugar-free" and "zuckerfrei" in normalized text. Group 1 of each match is what is absent."""
    return list(_FREE_FROM.finditer(folded)) if "fre" in folded else []


def analyze_title(title: str, language: str, foods: Mapping[str, bool] | None = None) -> tuple[list[str], str, int]:
    """Return a title's words and measures, its derived terms separated by spaces, and its length for ranking.

    *foods* says which foods belong in the listing's category. One that does not is a flavor, and never the subject.
    """
    folded = tokenizer.fold_text(title)
    words = folded.split()
    is_plain = "".join(words).isalpha()
    if is_plain and _FUNCTION_WORDS.isdisjoint(words):
        # Most titles of everyday goods, at a third of the cost.
        content = words
        terms = ""
        nouns = words
    else:
        tokens = zip(repeat(""), words) if is_plain else tokenizer.scan_text(folded)
        words, content, terms, nouns = _scan_title(tokens, get_stop_words(title))
    if "fre" in folded:
        terms += "".join(f" {ABSENT}{to_key(match[1])}" for match in find_free_from(folded))
    keys = [word.rstrip("s") or word for word in content]
    head_position = 0 if language == "fr" else -1
    subject = nouns[head_position] if nouns else ""
    if foods and len(nouns) > 1:
        subject = subject if foods.get(subject, True) else ""
        if language == "de" and subject not in foods:  # A variety may follow the noun: "Apfel Elstar".
            subject = next(filter(foods.get, nouns), subject)
    subject = subject.rstrip("s") or subject
    if len(set(keys)) == len(keys):
        terms += f" {SUBJECT}{subject} {PAIR}" + f" {PAIR}".join(map(add, keys, keys[1:]))
    else:
        terms += _mark_repetitions(keys, subject)
    return words, terms, len(content)


def _scan_title(
    tokens: Iterable[tuple[str, str]], stop_words: frozenset[str]
) -> tuple[list[str], list[str], str, list[str]]:
    """Return (words, words other than stop words, derived terms, candidates for the subject)."""
    words: list[str] = []
    content: list[str] = []
    nouns: list[str] = []
    terms = ""
    negation = ""
    last_negation = ""
    is_detail = False
    for sizes, word in tokens:
        if sizes:
            negation = last_negation = ""
            for token, number in read_sizes(sizes):
                words.append(token)
                content.append(token)
                terms += f" {PART}{number}"
        elif not word or word in stop_words:
            words.append(word)
            if word in CONJUNCTIONS:
                negation = last_negation
            elif not word or last_negation:  # "And with" ends a list of what is absent.
                negation = ""
            is_detail = is_detail or (bool(nouns) and (not word or word in PREPOSITIONS or word == "fur"))
        elif word in NEGATIONS or word == "no":
            words.append(word)
            negation = word
            last_negation = ""
            is_detail = bool(nouns)
        else:
            content.append(word)
            if negation not in NEGATIONS:  # "No" is also part of names, as in "no dig fence".
                words.append(word)
            if negation:
                terms += f" {ABSENT}{to_key(word)}"
            elif not word.isalpha():
                terms += _get_part_terms(word)
            elif not is_detail:
                nouns.append(word)
            last_negation = negation
            negation = ""
    return words, content, terms, nouns


@lru_cache(maxsize=4_096)
def _get_part_terms(word: str) -> str:
    return "".join(f" {PART}{part}" for part in _CODE_PARTS.findall(word))


def _mark_repetitions(keys: list[str], subject: str) -> str:
    repeated = {key for key in keys if keys.count(key) > 1}
    terms = [] if subject in repeated else [SUBJECT + subject]
    for first, second in pairwise(keys):
        terms.append((REPEATED_PAIR if first in repeated or second in repeated else PAIR) + first + second)
    return " " + " ".join(terms)
