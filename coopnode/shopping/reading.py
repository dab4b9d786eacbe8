"""What a line of a shopping list means: "2 kg flour", "M8x40 bolts x 50", "6er Pack Eier", "½ l de lait".

Never fails for what a line says: what is no quantity is a word. Knows no catalogue.
The thing to understand: amounts multiply. "2 x 500 g" is two factors, "3 boxes of 100 nails" too; the innermost is
what one pack holds. Sizes, models and powers ("M8x40", "230 V", "A4") are no amounts, since nobody buys by them.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction

from coopnode.errors import BadInput
from coopnode.shopping import asides, pasted
from coopnode.shopping.amounts import written
from coopnode.shopping.grammar import Factor, Scan, scan
from coopnode.shopping.line import Line, Quantity
from coopnode.shopping.phrasebook import ENDINGS
from coopnode.shopping.tokens import joined
from protocol.records import gtin_is_valid

MAX_LINES = pasted.MAX_LINES
MAX_BYTES = 20_000
"""More than anybody brings home, and than the page of a recipe has. The worst text of it costs a sixth of a second."""

_AROUND = " ,;:-\u2013\u2014=+.!?"
"""Signs that are left at the ends where an amount was taken away."""
_CODE_AND_COUNT = re.compile(r"([0-9]{8,14})\s*[,;|\s]\s*([0-9]{1,4})")
"""As a scanner of barcodes writes them: "4006381333931,5"."""
_COUNT = re.compile("[0-9]{1,3}")
"""In brackets it is how many; four digits are rather a year."""


def read_line(text: str) -> Line | None:
    """Say what *text* asks for; None if there is nothing to buy in it, as in an empty line or a headline."""
    line = pasted.unmarked(text)
    return None if pasted.is_talk(line) else _read(text, line)


def _read(text: str, line: str) -> Line:
    """Say what *line* asks for, which is *text* without its bullet."""
    if line[:1].isdigit():
        if (counted := _CODE_AND_COUNT.fullmatch(line)) and gtin_is_valid(counted[1]):
            return Line(text, "", _quantity(Fraction(counted[2]), Factor(Fraction(1))), code=counted[1])
        digits = line.replace(" ", "").replace("-", "")
        if gtin_is_valid(digits):
            return Line(raw=text, words="", code=digits)
    outside, inside = asides.without_brackets(line)
    found = scan(outside)
    for said in inside:
        factors = _in_brackets(said)
        if factors and _takes(found, factors):
            found.factors += factors
        elif len(factors) == 1 and factors[0].is_measured and factors[0].bound and found.packed(factors[0]):
            continue  # "2 kg sugar (1 kg packs)"
        else:
            found.notes.append(said)
    return _line(text, found)


def read_list(text: str, most: int = MAX_LINES) -> list[Line]:
    """Say what a pasted text asks for: a list, a recipe, an e-mail, rows of a spreadsheet.

    Raises `BadInput` if it has more than `MAX_LINES` lines or things, or `MAX_BYTES` bytes. Of a text that asks for
    more than *most* things it reads some more than that, and not all: whoever refuses it need not wait for the rest.
    """
    if len(text.encode("utf-8", "replace")) > MAX_BYTES or len(text.splitlines()) > MAX_LINES:
        raise _too_long()
    found = pasted.entries(text, most)
    if len(found) > MAX_LINES:
        raise _too_long()
    read = ((entry, _read(entry.raw, entry.text) if entry.is_plain else read_line(entry.text)) for entry in found)
    return [line if line.raw == entry.raw else replace(line, raw=entry.raw) for entry, line in read if line is not None]


def _too_long() -> BadInput:
    return BadInput(f"This list is too long: at most {MAX_LINES:,} lines and {MAX_BYTES:,} bytes are read at once.")


def _in_brackets(said: str) -> Sequence[Factor]:
    """Return the amounts in brackets if there is nothing else: "(400 g)", "(12)"."""
    if _COUNT.fullmatch(said):
        return (Factor(Fraction(said), times=True),)
    inner = scan(said)
    return () if inner.words or inner.notes else inner.factors


def _takes(found: Scan, more: Sequence[Factor]) -> bool:
    """Whether an amount in brackets is one of the line's: "3 cans (400 g)" is, "2 onions (200 g)" is an aside."""
    if more[0].is_measured:
        return all(one.is_package or one.times for one in found.factors)
    if len(more) > 1 and more[0].is_package:  # "AA batteries (pack of 8) x 2"
        return not any(one.is_measured for one in found.factors)
    return not found.factors or not more[0].is_package or more[0].value > 1  # "400 ml of milk (1 can)"


def _line(text: str, found: Scan) -> Line:
    if len(found.words) > 1 and found.words[-1].key in ENDINGS:
        found.words.pop()
    words = joined(found.words).strip(_AROUND)
    if found.code and not found.factors and (alone := written(words)) is not None:
        words, found.factors = "", [Factor(alone[0])]  # "EAN 4006381333931: 5"
    if not words and not found.code:
        return _without_words(text, found)
    note = "; ".join(found.notes)
    if not found.factors:
        return Line(text, words, code=found.code, note=note)
    inner = next((one for one in found.factors if one.is_measured), None) or next(
        (one for one in reversed(found.factors) if not one.times), found.factors[-1]
    )
    total = math.prod((one.value for one in found.factors[1:] if one.value != 1), start=found.factors[0].value)
    is_pack = (len(found.factors) > 1 or inner.bound) and not inner.is_package and not inner.times
    pack = _quantity(inner.value, inner) if is_pack else None
    return Line(text, words, _quantity(total, inner), pack, found.code, note)


def _without_words(text: str, found: Scan) -> Line:
    """Understand "6 glasses" as six things; an amount of nothing, "2 kg", stays what it is."""
    if len(found.factors) == 1 and found.factors[0].is_package:
        one = found.factors[0]
        return Line(text, one.word.strip(_AROUND), _quantity(one.value, Factor(one.value)), note="; ".join(found.notes))
    if len(found.factors) == 2 and found.factors[0].is_package and found.factors[1].is_measured:
        count = written(found.parts[0].key)
        if count is not None:  # "3 buckets 12 l"
            return Line(text, joined(found.parts[1:]).strip(_AROUND), _quantity(count[0], Factor(count[0])))
    return Line(text, " ".join(text.split()))


def _quantity(value: Fraction, of: Factor) -> Quantity:
    milli = value.numerator * 1_000 if value.denominator == 1 else round(value * 1_000)
    return Quantity(milli, of.named.unit.code)
