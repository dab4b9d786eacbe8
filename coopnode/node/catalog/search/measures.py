"""Numbers with their units in product text, each reduced to one canonical token.

`0,5 l`, `1/2 Liter` and `500ml` all become `500ml`; `2"` and `2 in.` become `50.8mm`. A number without a unit keeps its
value: `1-1/2` becomes `1.5`. Input must be normalized with `tokenizer.fold_text`.
"""

from __future__ import annotations

import re
from functools import lru_cache

from msgspec import Struct

from coopnode.common.patterns import compile_lazily

# (canonical unit, size in that unit, names). Gallons, quarts and fluid ounces are the US ones.
_UNIT_TABLE: tuple[tuple[str, float, str], ...] = (
    ("g", 0.001, "mg"),
    ("g", 1, "g gr gram grams gramm gramme grammes gramos г гр"),
    ("g", 1_000, "kg kgs kilo kilos kilogram kilograms kilogramm kilogramme kilogrammes кг"),
    ("g", 28.349523125, "oz ounce ounces"),
    ("g", 453.59237, "lb lbs pound pounds"),
    ("ml", 1, "ml milliliter milliliters millilitre millilitres мл"),
    ("ml", 10, "cl"),
    ("ml", 100, "dl"),
    ("ml", 1_000, "l ltr liter liters litre litres litro litros л"),
    ("ml", 29.5735295625, "fl_oz"),
    ("ml", 946.352946, "qt quart quarts"),
    ("ml", 3_785.411784, "gal gallon gallons"),
    ("ml", 28_316_846.592 / 1_000, "cu_ft cubic_foot cubic_feet"),
    ("mm", 1, "mm millimeter millimeters millimetre millimetres мм"),
    ("mm", 10, "cm centimeter centimeters centimetre centimetres zentimeter см"),
    ("mm", 1_000, "m meter meters metre metres metro metros м"),
    ("mm", 25.4, "\" '' in inch inches zoll pouce pouces"),
    ("mm", 304.8, "' ft foot feet"),
    ("mm", 914.4, "yd yds yard yards"),
    ("sqm", 1, "m2 qm sqm"),
    ("sqm", 0.09290304, "sq_ft square_foot square_feet"),
    ("w", 1, "w watt watts"),
    ("w", 1_000, "kw kilowatt"),
    ("v", 1, "v volt volts"),
    ("amp", 1, "a amp amps ampere amperes"),
    ("mah", 1, "mah"),
    ("mah", 1_000, "ah"),
    ("gb", 0.001, "mb"),
    ("gb", 1, "gb go"),
    ("gb", 1_000, "tb"),
    ("%", 1, "% percent prozent"),
)
_UNITS = {name.replace("_", ""): (unit, size) for unit, size, names in _UNIT_TABLE for name in names.split()}
_UNIT_NAMES = sorted((name for *_, names in _UNIT_TABLE for name in names.split()), key=len, reverse=True)
_WORD_UNITS = "|".join(name.replace("_", r"\.? ?") for name in _UNIT_NAMES if name[0].isalpha() and name != "a")

_NUMBER = r"(?:\d{1,4}[ -])?\d{1,2}/[1-9]\d?(?![\d/])|\d{1,3}(?:,\d{3}){2,4}|\d{1,15}(?:[.,]\d{1,6})?|\.\d{1,6}"
# "a" is a unit only directly after the number, and "in" is none in "3 in 1".
_WORD_UNIT = rf"(?:a|[ -]?(?!in[ -]?1(?![.,-]?\d|/| \d+/))(?:{_WORD_UNITS}))(?:(?![^\W_])\.?|(?=x\.?\d))"
_UNIT = rf"""\ ?(?:"|''|%)|'(?!s)|{_WORD_UNIT}"""
_SIZE = compile_lazily(rf"({_NUMBER})({_UNIT})?")
SIZES_PATTERN = compile_lazily(
    rf"(?=[\d.])(?:(?<![^\W_])|(?<=\dx))"
    rf"(?>{_NUMBER})(?:{_UNIT})?(?: ?[x*] ?(?>{_NUMBER})(?:{_UNIT})?){{0,3}}(?![^\W_])"
)
"""Matches a number with an optional unit, or several joined by "x", as in "6 x 20 mm"."""
_TOKEN = re.compile(rf"(\d+(?:\.\d+)?)({'|'.join({unit: None for unit, *_ in _UNIT_TABLE})})")
_GROUPED_THOUSANDS = re.compile(r"[1-9]\d{0,2}([.,])\d{3}(?:,\d{3})*")


class Measure(Struct, frozen=True):
    """A number with its unit, converted to the canonical unit of its dimension."""

    value: float
    """Rounded to six significant digits, so that equal amounts in different units compare equal."""
    unit: str
    """`g`, `ml`, `mm`, `sqm`, `w`, `v`, `amp`, `mah`, `gb` or `%`."""


def parse_measure(token: str) -> Measure | None:
    """Return the measure that a token of `tokenizer.tokenize` stands for, or None if it is a word or a bare number."""
    match = _TOKEN.fullmatch(token)
    return None if match is None else Measure(float(match[1]), match[2])


@lru_cache(maxsize=16_384)
def read_sizes(text: str) -> tuple[tuple[str, str], ...]:
    """Return (canonical token, number as written) for each size in a match of `SIZES_PATTERN`.

    A final unit of length applies to all sizes, so "6 x 20 mm" gives `6mm` and `20mm`, but "6 x 1 l" gives `6` and
    `1000ml`.
    """
    sizes = [(number, _UNITS.get(re.sub(r"[ .-]", "", name))) for number, name in _SIZE.findall(text)]
    last_unit = sizes[-1][1]
    default_unit = last_unit if last_unit is not None and last_unit[0] == "mm" else None
    return tuple(_read_size(number, *(unit or default_unit or ("", 1))) for number, unit in sizes)


def _read_size(number: str, unit: str, size: float) -> tuple[str, str]:
    if not unit and number.isdecimal():
        return number, number  # Possibly a code, in which every digit matters.
    value = _parse_number(number, unit, size)
    return _format_number(value * size) + unit, _format_number(value)


def _parse_number(text: str, unit: str, size: float) -> float:
    if "/" in text:
        *whole, numerator, denominator = map(int, re.split("[ /-]", text))
        return sum(whole) + numerator / denominator
    if grouped := _GROUPED_THOUSANDS.fullmatch(text):
        # "1,500" is ambiguous, and the unit tells which reading is plausible: 1.5 kg, but 1500 g and 1500 W.
        is_kilo_unit = size == 1_000
        is_inch = size == _UNITS["in"][1]
        is_decimal = is_kilo_unit or (grouped[1] == "." and (is_inch or not (unit or text.endswith("000"))))
        if not is_decimal or text.count(",") + text.count(".") > 1:
            return int(re.sub("[.,]", "", text))
    return float(text.replace(",", "."))


def _format_number(value: float) -> str:
    return f"{float(f'{value:.6g}'):f}".rstrip("0").rstrip(".")
