"""Parser for shopping list lines: "2 kg flour", "M8x40 bolts x 50", "6er Pack Eier", "½ l de lait".

Parsing a line never fails and does not use the catalog: anything that is not a quantity is a product word. Quantities
multiply: "2 x 500 g" means two packs with a pack size of 500 g. Sizes, models and ratings ("M8x40", "230 V", "A4") are
not quantities.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction

from coopnode.common.errors import InvalidInputError
from coopnode.modules.shopping.parser import free_text, remarks
from coopnode.modules.shopping.parser.dual_measures import split_dual_measures
from coopnode.modules.shopping.parser.lexicon import REQUEST_ENDINGS
from coopnode.modules.shopping.parser.line_scanner import LineScanner, QuantityFactor, scan_line
from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.modules.shopping.parser.quantities import parse_numeral
from coopnode.modules.shopping.parser.tokens import join_tokens
from coopnode.protocol.catalog.records import is_valid_gtin

MAX_LINES = free_text.MAX_LINES
MAX_BYTES = 20_000
"""Larger than any list or recipe page. The worst case parses in about a sixth of a second."""

_EDGE_PUNCTUATION = " ,;:-\u2013\u2014=+.!?"
"""Punctuation left at the ends after a quantity is removed."""
_LIVRE = re.compile(r"(?<![^\W\d])livres?\b", re.IGNORECASE)
_CODE_AND_COUNT = re.compile(r"([0-9]{8,14})\s*[,;|\s]\s*([0-9]{1,4})")
"""Barcode scanner output: "4006381333931,5"."""
_COURTESY = re.compile(
    r"(?<=\S)[ ,]{1,3}(?:please|pls|thanks|bitte|svp|s['\u2019]il (?:vous|te) pla[iî]t)"
    r"[.!?]{0,3}(?=\s{0,3}(?:,|$))",
    re.IGNORECASE,
)
"""A polite ending of a clause, which is neither a product word nor something to leave out: "no nuts please"."""
_COUNT = re.compile("[0-9]{1,3}")
"""A count in brackets. Four digits are more likely a year."""


def parse_line(text: str) -> ShoppingListLine | None:
    """Parse one shopping list line. Return None if it names no item, as with a blank line or heading."""
    line = free_text.strip_markers(text)
    return None if free_text.is_noise_line(line) else _parse_item(text, line)


def strip_courtesy(text: str) -> str:
    """Remove "please" and the like from the end of each clause."""
    return _COURTESY.sub("", text)


def _parse_item(text: str, line: str) -> ShoppingListLine:
    """Parse one shopping list item. *text* is the original line, and *line* is the same without its bullet."""
    if line[:1].isdigit():
        if (match := _CODE_AND_COUNT.fullmatch(line)) and is_valid_gtin(match[1]):
            return ShoppingListLine(text, "", _to_quantity(Fraction(match[2])), code=match[1])
        digits = line.replace(" ", "").replace("-", "")
        if is_valid_gtin(digits):
            return ShoppingListLine(raw=text, words="", code=digits)
    line, restated_amounts = split_dual_measures(line)
    outside, inside = remarks.split_brackets(line)
    scanner = scan_line(strip_courtesy(outside))
    scanner.notes += restated_amounts
    for bracketed in inside:
        factors = _parse_bracketed_factors(bracketed)
        if factors and _accepts_factors(scanner, factors):
            scanner.factors += factors
        elif (
            len(factors) == 1
            and factors[0].is_measured
            and factors[0].is_pack_size
            and scanner.apply_pack_size(factors[0])
        ):
            continue  # For example "2 kg sugar (1 kg packs)".
        else:
            scanner.notes.append(bracketed)
    return _build_line(text, scanner)


def parse_list(text: str, max_items: int = MAX_LINES) -> list[ShoppingListLine]:
    """Parse a pasted list, recipe, email or spreadsheet.

    Parsing stops soon after *max_items*, so that a caller can reject a long list early. Raises InvalidInputError above
    `MAX_LINES` lines or items, or `MAX_BYTES` bytes.
    """
    if len(text.encode("utf-8", "replace")) > MAX_BYTES or len(text.splitlines()) > MAX_LINES:
        raise _too_long_error()
    entries = free_text.extract_entries(text, max_items)
    if len(entries) > MAX_LINES:
        raise _too_long_error()
    parsed = (
        (entry, _parse_item(entry.raw, entry.text) if entry.is_clean else parse_line(entry.text)) for entry in entries
    )
    return [replace(line, raw=entry.raw) for entry, line in parsed if line is not None]


def read_livres_as_pounds(line: ShoppingListLine) -> ShoppingListLine:
    """Return a line with the quantity that it has in Canada, where a "livre" is a pound rather than 500 g."""
    if line.quantity is None or line.quantity.unit != "GRM" or not _LIVRE.search(line.raw):
        return line
    in_pounds = parse_line(_LIVRE.sub("lb", line.raw))
    if in_pounds is None or in_pounds.quantity is None or in_pounds.quantity.unit != "LBR":
        return line
    return replace(line, quantity=in_pounds.quantity, pack_size=in_pounds.pack_size)


def _too_long_error() -> InvalidInputError:
    return InvalidInputError(
        "This list is too long. The limit is {max_lines:,} lines and {max_bytes:,} bytes.",
        max_lines=MAX_LINES,
        max_bytes=MAX_BYTES,
    )


def _parse_bracketed_factors(bracketed: str) -> Sequence[QuantityFactor]:
    """Return the quantities in brackets that contain nothing else: "(400 g)", "(12)"."""
    if _COUNT.fullmatch(bracketed):
        return (QuantityFactor(Fraction(bracketed), is_multiplier=True),)
    inner = scan_line(bracketed)
    return () if inner.words or inner.notes else inner.factors


def _accepts_factors(scanner: LineScanner, factors: Sequence[QuantityFactor]) -> bool:
    """Return whether a bracketed amount is part of the quantity: "3 cans (400 g)" but not "2 onions (200 g)"."""
    if factors[0].is_measured:
        return all(factor.is_package or factor.is_multiplier for factor in scanner.factors)
    if len(factors) > 1 and factors[0].is_package:  # For example "AA batteries (pack of 8) x 2".
        return not any(factor.is_measured for factor in scanner.factors)
    # Excludes "400 ml of milk (1 can)".
    return not scanner.factors or not factors[0].is_package or factors[0].value > 1


def _build_line(text: str, scanner: LineScanner) -> ShoppingListLine:
    if len(scanner.words) > 1 and scanner.words[-1].key in REQUEST_ENDINGS:
        scanner.words.pop()
    words = join_tokens(scanner.words).strip(_EDGE_PUNCTUATION)
    if scanner.code and not scanner.factors and (numeral := parse_numeral(words)) is not None:
        # For example "EAN 4006381333931: 5".
        words = ""
        scanner.factors = [QuantityFactor(numeral[0])]
    if not words and not scanner.code:
        return _build_wordless_line(text, scanner)
    note = "; ".join(scanner.notes)
    if not scanner.factors:
        return ShoppingListLine(text, words, code=scanner.code, note=note)
    inner = next((factor for factor in scanner.factors if factor.is_measured), None) or next(
        (factor for factor in reversed(scanner.factors) if not factor.is_multiplier), scanner.factors[-1]
    )
    total = math.prod((factor.value for factor in scanner.factors), start=Fraction(1))
    is_pack = (len(scanner.factors) > 1 or inner.is_pack_size) and not inner.is_package and not inner.is_multiplier
    pack = _to_quantity(inner.value, inner.named_unit.unit.code) if is_pack else None
    return ShoppingListLine(text, words, _to_quantity(total, inner.named_unit.unit.code), pack, scanner.code, note)


def _build_wordless_line(text: str, scanner: LineScanner) -> ShoppingListLine:
    """Build a shopping list line that has quantities but no product words.

    In "6 glasses", the unit becomes the product. A bare amount such as "2 kg" stays as text.
    """
    if len(scanner.factors) == 1 and scanner.factors[0].is_package:
        factor = scanner.factors[0]
        return ShoppingListLine(
            text, factor.unit_text.strip(_EDGE_PUNCTUATION), _to_quantity(factor.value), note="; ".join(scanner.notes)
        )
    if len(scanner.factors) == 2 and scanner.factors[0].is_package and scanner.factors[1].is_measured:
        count = parse_numeral(scanner.tokens[0].key)
        if count is not None:  # For example "3 buckets 12 l".
            return ShoppingListLine(
                text, join_tokens(scanner.tokens[1:]).strip(_EDGE_PUNCTUATION), _to_quantity(count[0])
            )
    return ShoppingListLine(text, " ".join(text.split()))


def _to_quantity(value: Fraction, unit: str = "C62") -> LineQuantity:
    return LineQuantity(round(value * 1_000), unit)
