"""Parsing of numbers in digits and words: "1,5", "½", "1 1/2", "2-3", "a dozen", "une demi".

Values are exact fractions. An ambiguous number such as "1.500" yields both readings, and the caller chooses by unit. A
range yields its upper end.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import lru_cache
from typing import TypeAlias

from coopnode.common.unicode import normalize_unicode
from coopnode.modules.shopping.parser.lexicon import APPROXIMATORS, ARTICLES, COLLECTIVE_NUMBERS, RANGE_WORDS

MAX_QUANTITY = 1_000_000_000
"""Larger numbers are probably product codes and stay words."""
_MAX_APPROXIMATORS = 2
"""Limit on words such as "ca." before a number, which bounds parsing time."""
_MAX_NUMERAL_CHARS = 20
_MAX_NUMBER_WORD_CHARS = 60
""""neunhundertneunundneunzigtausendneunhundertneunundneunzig" has 57 letters."""

_INTEGER = re.compile(r"[0-9]+")
_SEPARATOR = re.compile(r"[.,'’]")
_DASH = re.compile(r"[-\u2010-\u2015]")
_DENOMINATORS = frozenset({2, 3, 4, 5, 6, 8, 10, 12, 16})

_HALVES = frozenset({"halbe", "halber", "halbes", "half", "demi"})
_AND_A_HALF = (("and", "a", "half"), ("und", "ein", "halbes"), ("et", "demi"), ("et", "demie"))
_AND = frozenset(phrase[0] for phrase in _AND_A_HALF)

_ENGLISH = """
    one two three four five six seven eight nine ten eleven twelve thirteen fourteen fifteen sixteen seventeen eighteen
    nineteen"""
_ENGLISH_TENS = "twenty thirty forty fifty sixty seventy eighty ninety"
_GERMAN = """
    eins zwei drei vier fünf sechs sieben acht neun zehn elf zwölf dreizehn vierzehn fünfzehn sechzehn siebzehn achtzehn
    neunzehn"""
_GERMAN_TENS = "zwanzig dreissig vierzig fünfzig sechzig siebzig achtzig neunzig"
_FRENCH = """
    un deux trois quatre cinq six sept huit neuf dix onze douze treize quatorze quinze seize dix-sept dix-huit
    dix-neuf"""
_FRENCH_TENS = "vingt trente quarante cinquante soixante"
_SCALE_WORDS = {
    "hundred": 100,
    "hundert": 100,
    "cent": 100,
    "cents": 100,
    "thousand": 1_000,
    "tausend": 1_000,
    "mille": 1_000,
}
_PHRASES: dict[str, Fraction] = {
    phrase: Fraction(value)
    for value, phrases in (
        ("1/2", "half a, half an, half, a half, one half, ein halb, ein halbes, ein halber, eine halbe, einen halben"),
        ("1/2", "halbes, halber, halbe, un demi, une demi, une demie, demi, la moitié d'un, ½ a"),
        (
            "1/4",
            "a quarter of a, a quarter, quarter of a, quarter, ein viertel, viertel, un quart de, un quart, quart de",
        ),
        ("3/4", "three quarters of a, three quarters, dreiviertel, drei viertel, trois quarts de, trois quarts"),
        ("1/3", "a third of a, a third, ein drittel, un tiers de, un tiers"),
        ("3/2", "one and a half, a and a half, anderthalb, eineinhalb, ein und ein halbes, un et demi"),
        ("2", "a couple of, a couple, zwo"),
    )
    for phrase in phrases.split(", ")
}
_MAX_PHRASE_WORDS = max(phrase.count(" ") + 1 for phrase in _PHRASES)
_PHRASE_STARTS = frozenset(phrase.split()[0] for phrase in _PHRASES)


def _build_number_words() -> dict[str, int]:
    """Return the single or hyphenated number words from 1 to 99."""
    english = _ENGLISH.split()
    german = _GERMAN.split()
    french = _FRENCH.split()
    values = {word: number for words in (english, german, french) for number, word in enumerate(words, 1)}
    for ten, word in enumerate(_ENGLISH_TENS.split(), 2):
        values[word] = 10 * ten
        values |= {f"{word}-{unit_word}": 10 * ten + number for number, unit_word in enumerate(english[:9], 1)}
    for ten, word in enumerate(_GERMAN_TENS.split(), 2):
        values[word] = 10 * ten
        values |= {
            f"{unit_word}und{word}": 10 * ten + number for number, unit_word in enumerate(["ein", *german[1:9]], 1)
        }
    for ten, word in enumerate(_FRENCH_TENS.split(), 2):
        values |= {word: 10 * ten, f"{word}-et-un": 10 * ten + 1}
        values |= {
            f"{word}-{unit_word}": 10 * ten + number
            for number, unit_word in enumerate(french[: 19 if ten == 6 else 9], 1)
        }
    values |= {f"quatre-vingt-{unit_word}": 80 + number for number, unit_word in enumerate(french, 1)}
    return values | {"quatre-vingts": 80, "septante": 70, "huitante": 80, "nonante": 90}


_NUMBER_WORDS = _build_number_words()
_CONTINUATIONS = _AND | _HALVES | COLLECTIVE_NUMBERS.keys()
"""Words that can continue the preceding number."""
_ONE = Fraction(1)


NumeralReadings: TypeAlias = tuple[Fraction, Fraction]
"""A numeral's value with an ambiguous separator read as (thousands separator, decimal mark): "1.500" is (1500, 1.5).

Both values are equal if the numeral is unambiguous.
"""


@dataclass(frozen=True, slots=True)
class ParsedNumber:
    """A parsed number and the index of the word after it."""

    value: Fraction
    decimal_value: Fraction
    """The reading with a decimal mark: 1.5 for "1.500"."""
    end: int


def parse_number_at(words: Sequence[str], pos: int, *, allow_words: bool = True) -> ParsedNumber | None:
    """Parse the number starting at *pos* in lowercase words, or return None.

    Without *allow_words* it must start with a digit, since "six" could be part of a name.
    """
    for _ in range(_MAX_APPROXIMATORS):
        pos += pos < len(words) and words[pos] in APPROXIMATORS
    first = _parse_single_number(words, pos, allow_words)
    if first is not None and not first.value:
        return None  # Zero is not a quantity.
    if first is None or first.end + 1 >= len(words) or words[first.end] not in RANGE_WORDS:
        return first
    last = _parse_single_number(words, first.end + 1, allow_words)
    return last if last is not None and _is_range(first.value, last.value) else first


def can_start_number(word: str) -> bool:
    """Return whether a word that is not a numeral can start a number."""
    is_known = any(word in vocabulary for vocabulary in (APPROXIMATORS, _PHRASE_STARTS, COLLECTIVE_NUMBERS, ARTICLES))
    return is_known or word.endswith("einhalb") or _parse_number_word(word) is not None


def skip_and_a_half(words: Sequence[str], pos: int) -> int:
    """Return the index after "and a half" at *pos*, or *pos* if it is not there."""
    for phrase in _AND_A_HALF if pos < len(words) and words[pos] in _AND else ():
        if tuple(words[pos : pos + len(phrase)]) == phrase:
            return pos + len(phrase)
    return pos


@lru_cache(maxsize=1_024)  # Lookahead parses the same word several times.
def parse_numeral(word: str) -> NumeralReadings | None:
    """Parse a one-word numeral: "12", "1,5", "1½", "3/4", "2-3"."""
    if word[:1] == "." and word[1:2].isdigit():
        word = "0" + word
    if (
        not word
        or len(word) > _MAX_NUMERAL_CHARS
        or not (word[0].isdigit() or unicodedata.numeric(word[0], None) is not None)
    ):
        return None
    parts = _DASH.split(word)
    if len(parts) == 2:
        low = _parse_digits(parts[0])
        high = _parse_digits(parts[1])
        if low is None or high is None:
            return None
        if high[0] < 1 <= low[0]:  # 1-1/2
            return _unambiguous(low[0] + high[0])
        return high if _is_range(low[0], high[0]) else None
    return _parse_digits(word) if len(parts) == 1 else None


def _parse_single_number(words: Sequence[str], pos: int, allow_words: bool) -> ParsedNumber | None:
    if pos >= len(words):
        return None
    readings = parse_numeral(words[pos])
    if readings is not None:
        number = ParsedNumber(*readings, pos + 1)
        following = words[pos + 1] if pos + 1 < len(words) else "x"
        if following.isalpha() and following not in _CONTINUATIONS:
            return number  # Fast path for the common case.
        return _extend_with_dozens(
            words, _extend_with_half(words, _extend_with_fraction(words, _extend_with_thousands(words, number)))
        )
    if not allow_words:
        return None
    for length in range(_MAX_PHRASE_WORDS if words[pos] in _PHRASE_STARTS else 0, 0, -1):
        value = _PHRASES.get(" ".join(words[pos : pos + length]))
        if value is not None and pos + length <= len(words):
            return _extend_with_dozens(words, ParsedNumber(value, value, pos + length))
    return _extend_with_dozens(words, _parse_spelled_number(words, pos))


def _parse_number_word(word: str) -> int | None:
    """Return the value of a number word in any language: "six", "zweihundertfünfzig"."""
    if word in _NUMBER_WORDS or word in _SCALE_WORDS:
        return _NUMBER_WORDS.get(word) or _SCALE_WORDS[word]
    if len(word) > _MAX_NUMBER_WORD_CHARS:
        return None
    for scale in ("tausend", "hundert"):
        before, separator, after = word.partition(scale)
        if separator:
            multiplier = 1 if before in ("", "ein") else _parse_number_word(before)
            rest = 0 if after == "" else _parse_number_word(after.removeprefix("und"))
            return None if multiplier is None or rest is None else multiplier * _SCALE_WORDS[scale] + rest
    return None


def _extend_with_ones(words: Sequence[str], value: int, end: int) -> tuple[int, int]:
    """Extend a parsed tens word with the following ones: "twenty five", "vingt et un", "soixante quinze"."""
    if not 20 <= value < 100 or value % 10:
        return value, end
    start = end + (end < len(words) and words[end] == "et")
    ones = _NUMBER_WORDS.get(words[start], 0) if start < len(words) else 0
    if words[start : start + 1] == ["une"]:
        ones = 1
    fits = 0 < ones < (20 if value in (60, 80) else 10)
    return (value + ones, start + 1) if fits else (value, end)


def _parse_spelled_number(words: Sequence[str], pos: int) -> ParsedNumber | None:
    word = words[pos]
    end = pos + 1
    if word in COLLECTIVE_NUMBERS:
        return ParsedNumber(_ONE, _ONE, pos)
    if (number := _parse_number_word(word)) is not None:
        number, end = _extend_with_ones(words, number, end)
        value = Fraction(number)
    elif word in ARTICLES:
        value = _ONE
    elif word.endswith("einhalb") and word[:-7] in _NUMBER_WORDS:
        value = _NUMBER_WORDS[word[:-7]] + Fraction(1, 2)
    else:
        return None
    if end < len(words) and words[end] in _SCALE_WORDS and value < 100:
        value = value * _SCALE_WORDS[words[end]]
        end = end + 1
    after = skip_and_a_half(words, end)
    value += Fraction(after > end, 2)
    return ParsedNumber(value, value, after)


def _extend_with_dozens(words: Sequence[str], number: ParsedNumber | None) -> ParsedNumber | None:
    if number is None or number.end >= len(words) or words[number.end] not in COLLECTIVE_NUMBERS:
        return number
    size = COLLECTIVE_NUMBERS[words[number.end]]
    end = number.end + 1
    half = skip_and_a_half(words, end)
    value = number.value * size + (Fraction(size, 2) if half > end else 0)
    return ParsedNumber(value, value, half)


def _extend_with_thousands(words: Sequence[str], number: ParsedNumber) -> ParsedNumber:
    """Extend a parsed number with a space-separated thousands group, as in "1 000".

    Only "000" is accepted, since "2 500 g" usually means two packs of 500 g.
    """
    value = number.value
    end = number.end
    while end < len(words) and words[end] == "000" and value.denominator == 1 and 0 < value < MAX_QUANTITY // 1_000:
        value = value * 1_000
        end = end + 1
    return ParsedNumber(value, value, end) if end > number.end else number


def _extend_with_fraction(words: Sequence[str], number: ParsedNumber) -> ParsedNumber:
    """Extend a parsed whole number with a following fraction: "1 1/2", "1 ½", "1 and 1/2"."""
    pos = number.end + (number.end < len(words) and words[number.end] in _AND)
    if number.value.denominator != 1 or pos >= len(words):
        return number
    part = parse_numeral(words[pos])
    if part is None or part[0].denominator == 1 or not 0 < part[0] < 1 or words[pos].startswith("0"):
        return number
    value = number.value + part[0]
    return ParsedNumber(value, value, pos + 1)


def _extend_with_half(words: Sequence[str], number: ParsedNumber) -> ParsedNumber:
    """Extend a parsed number with a following "half": "1 and a half" is 1.5, and German "1 halbe" is 0.5."""
    end = skip_and_a_half(words, number.end)
    if end > number.end:
        value = number.value + Fraction(1, 2)
        return ParsedNumber(value, value, end)
    if number.end < len(words) and words[number.end] in _HALVES and number.value == 1:
        return ParsedNumber(Fraction(1, 2), Fraction(1, 2), number.end + 1)
    return number


def _parse_digits(word: str) -> NumeralReadings | None:
    """Parse an integer, a fraction or digits with separators."""
    if _INTEGER.fullmatch(word):
        return _unambiguous(Fraction(int(word)))
    numerator, slash, denominator = normalize_unicode("NFKC", word[-1:]).partition("\u2044")
    if slash and denominator:
        integer_part = word[:-1]
        part = Fraction(int(numerator), int(denominator)) if numerator and int(denominator) else None
        if part is None or (integer_part and not _INTEGER.fullmatch(integer_part)):
            return None
        return _unambiguous(part + int(integer_part or 0))
    numerator, slash, denominator = word.replace("\u2044", "/").partition("/")
    if slash:
        if (
            not (_INTEGER.fullmatch(numerator) and _INTEGER.fullmatch(denominator))
            or int(denominator) not in _DENOMINATORS
        ):
            return None
        return (
            _unambiguous(Fraction(int(numerator), int(denominator))) if 0 < int(numerator) < int(denominator) else None
        )
    return _parse_separated(word)


def _parse_separated(word: str) -> NumeralReadings | None:
    separators = _SEPARATOR.findall(word)
    first, *groups = _SEPARATOR.split(word)
    if not separators or not all(map(_INTEGER.fullmatch, (first, *groups))):
        return None
    decimal = Fraction(int("".join((first, *groups))), 10 ** len(groups[-1]))
    has_groups_of_three = len(first) <= 3 and not first.startswith("0") and all(len(group) == 3 for group in groups)
    if has_groups_of_three and len(set(separators)) == 1:
        as_thousands = decimal * 1_000
        if as_thousands > MAX_QUANTITY:
            return None
        can_be_decimal = separators[0] in ".," and len(separators) == 1
        return as_thousands, decimal if can_be_decimal else as_thousands
    grouped = (
        len(set(separators[:-1])) == 1
        and separators[-1] != separators[0]
        and all(len(group) == 3 for group in groups[:-1])
    )
    if separators[-1] not in ".," or not (len(separators) == 1 or grouped):
        return None
    return _unambiguous(decimal)


def _unambiguous(value: Fraction) -> NumeralReadings | None:
    return (value, value) if value <= MAX_QUANTITY else None


def _is_range(low: Fraction, high: Fraction) -> bool:
    """Return whether a pair is a range such as "2-3" rather than a size such as "37-622"."""
    return 0 < low < high <= 10 * low
