"""Tokenizer for shopping list lines, which splits forms such as "2x500g" and "4,99€".

Quantities such as "500g" are split into number and unit, but sizes and ratings ("M8x40", "230V", "3x1,5mm²") stay
whole. Regular expressions run only on short words, so time is linear in the line's length.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import zip_longest

from coopnode.common import i18n, units
from coopnode.modules.shopping.parser import quantities
from coopnode.modules.shopping.parser.lexicon import BOXES, CURRENCIES

NON_PURCHASE_UNITS = frozenset({"CMT", "MMT", "HUR"})
"""Units that give a product's size rather than a quantity: a 30 cm ruler, an 80 mm nail."""

_SINGLE_LETTER_UNITS = {
    "A": "ampere",
    "T": "tbsp",
    "Tb": "tbsp",
    "T.": "tbsp",
    "M": "size m",
    "c": "cup",
    "c.": "cup",
    "P.": "pack",
}
"""Short units whose meaning depends on letter case: "2 c" is two cups, but "2 C" is a battery size."""
MAX_TOKEN_CHARS = 40
"""Longer words are never quantities."""
_MAX_FRENCH_TOKENS = 10
"""How far a line is searched for a French word, which bounds parsing time."""
_NUMBER = r"[0-9]+(?:[.,'’][0-9]+)*(?:[-\u2013/][0-9]+(?:[.,/][0-9]+)?)?[¼½¾⅐-⅞]?|[¼½¾⅐-⅞]"
_LETTERS = r"[^\W\d_]+[²³]?"
_TIMES_SIGN = r"[x×*]"
_ABOUT = re.compile(rf"(~|≈|ca\.|env\.)((?:{_NUMBER}).*)", re.IGNORECASE)
_TIMES = re.compile(rf"({_NUMBER})({_TIMES_SIGN})({_NUMBER})", re.IGNORECASE)
_TIMES_AMOUNT = re.compile(rf"({_NUMBER})({_TIMES_SIGN})({_NUMBER})({_LETTERS})", re.IGNORECASE)
_TIMES_AFTER = re.compile(rf"({_NUMBER})({_TIMES_SIGN})", re.IGNORECASE)
_TIMES_BEFORE = re.compile(rf"({_TIMES_SIGN})({_NUMBER})", re.IGNORECASE)
_WITH_UNIT = re.compile(rf"({_NUMBER})-?({_LETTERS})", re.IGNORECASE)
_PRICE = re.compile(rf"(?:([€$£])({_NUMBER})|({_NUMBER})([€$£]))(?:,-)?(/\w+)?")
_PIECES = re.compile(r"[0-9]+-(?:piece|pc|pcs)", re.IGNORECASE)  # The size of one set.
_PACK = re.compile(r"([0-9]{1,4})(?:er|-?pack|-?pk|er-?\w+|-?pcs?-pack)", re.IGNORECASE)
_POUNDS = re.compile(rf"(?:({_NUMBER})({_TIMES_SIGN}))?({_NUMBER})(#)")  # "10#", but not the gauge "#10"
_FRENCH_OF = frozenset({"de", "d'", "du"})
_PLURAL = re.compile(r"(?<=\w)\(\w{1,2}\)")  # "1 Prise(n)", "2 can(s)"
_INCHES = re.compile(r"[^\"„“”]*[0-9¼-¾⅐-⅞]\"[.,;:!?]*")
_ELISION = re.compile(r"([dl]['’])(\w.*)", re.IGNORECASE)
_FRACTION_PREFIX = re.compile(r"(demi|halb|viertel|dreiviertel)-?(\w+)", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class ListToken:
    """A word or part of a word."""

    text: str
    """The original text, with trailing punctuation."""
    key: str
    """Lowercase and without punctuation, for lexicon lookups."""
    is_attached: bool = False
    """Whether it follows the previous token without a space."""
    pack_count: int = 0
    """The count in a multipack word: "6er", "12-pack"."""

    @property
    def is_size(self) -> bool:
        """Whether an "x" after this token would continue a size, as in "28 x 1.75" or "M6 x 20"."""
        return _SIZE.fullmatch(self.key) is not None

    @property
    def is_cross_section(self) -> bool:
        """Whether this is a size that a length may follow: the gauge "#8", or the board "2x6"."""
        return _CROSS_SECTION.fullmatch(self.key) is not None

    @property
    def has_length(self) -> bool:
        """Whether the token ends in a length unit. If so, a number after "x" is a count, as in "20 mm x 3"."""
        return _LENGTH.search(self.key) is not None


_SIZE = re.compile(r"[mø]?[0-9][0-9.,/]*(?:mm|cm|\"|'')?|mm|cm|zoll|inch|\"", re.IGNORECASE)
_CROSS_SECTION = re.compile(r"#[0-9]{1,2}|[0-9]{1,2}(?:/[0-9])?[x×](?:[1-9]|1[0-2])")
_LENGTH = re.compile(r"(?:mm|cm|zoll|inch|\"|'')$")


def tokenize(line: str) -> list[ListToken]:
    """Split *line* at whitespace and within attached quantities."""
    result: list[ListToken] = []
    chunks = line.split()
    for chunk, following in zip_longest(chunks, chunks[1:], fillvalue=""):
        if len(chunk) > MAX_TOKEN_CHARS:
            result.append(_make_token(chunk, is_attached=False))
        else:  # Lookahead is needed only for "2x10 l".
            result += _tokenize_word(chunk, following[:MAX_TOKEN_CHARS] if chunk[0].isnumeric() else "")
    for index, token in enumerate(result):
        if token.text in _SINGLE_LETTER_UNITS and index and result[index - 1].key[-1].isnumeric():
            is_spoon = token.key == "c" and [part.key for part in result[index + 1 : index + 2]] in (["à"], ["a"], [])
            result[index] = token if is_spoon else replace(token, key=_SINGLE_LETTER_UNITS[token.text])
        elif token.key == "#" and token.is_attached:
            result[index] = replace(token, key="lb")
        elif token.key == "cs" and not _is_french(result):  # A case, unless it is a "cuillère à soupe".
            result[index] = replace(token, key="cases")
    return result


def _is_french(tokens: list[ListToken]) -> bool:
    return i18n.get_locale() == "fr" or any(token.key in _FRENCH_OF for token in tokens[:_MAX_FRENCH_TOKENS])


def join_tokens(tokens: Iterable[ListToken]) -> str:
    """Join tokens with their original spacing."""
    return "".join(token.text if token.is_attached else f" {token.text}" for token in tokens).strip()


@lru_cache(maxsize=4_096)  # Lists repeat the same words.
def _tokenize_word(chunk: str, following: str) -> tuple[ListToken, ...]:
    return tuple(_make_token(part, is_attached=index > 0) for index, part in enumerate(_split_word(chunk, following)))


def _make_token(text: str, *, is_attached: bool) -> ListToken:
    if text.isalpha():
        return ListToken(text, text.casefold(), is_attached)
    key = text.casefold().replace("’", "'")
    key = _PLURAL.sub("", key) if "(" in key else key
    key = key if key in ("d'", "l'") else key.strip("\"'()[]„“”»«").rstrip(".,;:!?")
    key += '"' if '"' in text and _INCHES.fullmatch(text) else ""
    pack = _PACK.fullmatch(key) if key[:1].isdigit() and len(key) <= MAX_TOKEN_CHARS else None
    return ListToken(text, key or text, is_attached, int(pack[1]) if pack else 0)


def _split_word(chunk: str, following: str = "") -> tuple[str, ...]:
    """Split a word that contains a quantity, such as "2x500g", into tokens. Other words stay whole.

    *following* is the next word; if it is a unit, "2x10" is a quantity rather than a size.
    """
    if chunk.isalpha() and not _FRACTION_PREFIX.match(chunk):
        return (chunk,)  # Fast path for most words.
    stem = chunk.rstrip(".,;:!?)")
    if stem.isdecimal():
        return (chunk,)
    tail = chunk[len(stem) :]
    if elided := _ELISION.fullmatch(stem):
        return (elided[1], *_split_word(elided[2] + tail))
    if about := _ABOUT.fullmatch(stem):
        return (about[1], *_split_word(about[2] + tail))
    if stem.startswith("+") and len(stem) > 1:
        return _split_word(stem[1:] + tail)
    pieces = _split_quantity(stem) or _split_multiplication(stem, following)
    return (*pieces[:-1], pieces[-1] + tail) if pieces else (chunk,)


def _split_quantity(stem: str) -> tuple[str, ...]:
    if not any(map(str.isnumeric, stem)):
        part = _FRACTION_PREFIX.fullmatch(stem)
        return part.groups() if part and units.find_unit(part[2]) else ()
    if parts := _PRICE.fullmatch(stem) or _POUNDS.fullmatch(stem):
        return tuple(filter(None, parts.groups()))
    if multipack := _TIMES_AMOUNT.fullmatch(stem):
        return multipack.groups() if is_purchase_quantity(multipack[3], multipack[4]) else ()
    if times := _TIMES_AFTER.fullmatch(stem) or _TIMES_BEFORE.fullmatch(stem):
        return times.groups()
    if _PACK.fullmatch(stem) or _PIECES.fullmatch(stem):
        return ()
    amount = _WITH_UNIT.fullmatch(stem)
    return amount.groups() if amount and is_purchase_quantity(amount[1], amount[2]) else ()


def _split_multiplication(stem: str, following: str) -> tuple[str, ...]:
    """Split "2x10" into tokens if a unit follows, as in "2x10 l". Without a unit it is a size and stays whole."""
    match = _TIMES.fullmatch(stem)
    word = following.rstrip(".,;:!?)")
    return match.groups() if match and word.casefold() not in BOXES and is_purchase_quantity(match[3], word) else ()


def is_quantity_word(word: str) -> bool:
    """Return whether a word is a number with a unit: "500g"."""
    amount = _WITH_UNIT.fullmatch(word) if len(word) <= MAX_TOKEN_CHARS else None
    return amount is not None and is_purchase_quantity(amount[1], amount[2])


def is_purchase_quantity(number: str, unit: str) -> bool:
    """Return whether a number and unit form a quantity: "500g" does, but not "5G", "3M" or "80mm"."""
    named_unit = units.find_unit(unit)
    if named_unit is None or named_unit.unit.code in NON_PURCHASE_UNITS or quantities.parse_numeral(number) is None:
        return unit.casefold() in CURRENCIES
    if number[-1:] == "1" and unit.casefold() == "st":
        return False  # 1st
    return not (unit == "M" or (unit in ("G", "T") and len(number) == 1))
