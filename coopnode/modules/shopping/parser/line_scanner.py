"""Single-pass, rule-based scanner that splits a line into quantities, remarks and product words.

At each position the rules are tried in order. The first that consumes tokens wins; otherwise one token is kept as a
product word. Time is linear in the number of tokens, and `_get_rules` skips rules that cannot match. Totals are
computed by the caller.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import lru_cache

from coopnode.common import units
from coopnode.common.units import UNITS_BY_CODE, BaseUnit, UnitAlias
from coopnode.modules.shopping.parser import lexicon, quantities, remarks
from coopnode.modules.shopping.parser.quantities import ParsedNumber
from coopnode.modules.shopping.parser.tokens import (
    MAX_TOKEN_CHARS,
    NON_PURCHASE_UNITS,
    ListToken,
    join_tokens,
    tokenize,
)
from coopnode.protocol.catalog.records import is_valid_gtin

_PIECE = UnitAlias(UNITS_BY_CODE["C62"])
_REQUEST_STARTS = lexicon.FILLER_WORDS.union(phrase.split()[0] for phrase in lexicon.REQUEST_PHRASES)
_MAX_CONNECTORS = 4
"""Limit on consecutive words such as "of", which bounds parsing time."""
_MAX_SCANNED_TOKENS = 40
"""Later tokens are always product words."""
_POUNDS_AND_OUNCES = ("LBR", "ONZ")
_MIN_GRAMS = 5
"""Below this, "gr." before a capitalized noun means "large" rather than grams."""
_MAX_CRATE_SIZE = 24
"""A larger number after "2 x" is more likely a model number than a bottle count."""


@dataclass(frozen=True, slots=True)
class QuantityFactor:
    """One of the numbers that multiply to a line's total quantity, such as "2 x" or "500 g"."""

    value: Fraction
    named_unit: UnitAlias = _PIECE
    is_multiplier: bool = False
    """A bare count: "2 x", "x 50"."""
    is_pack_size: bool = False
    """The contents of one pack: "6er Pack", "25 kg Sack"."""
    unit_text: str = ""
    """The unit as written. In "6 glasses" it is also the product."""

    @property
    def is_package(self) -> bool:
        """Whether the number counts packages, such as boxes or cans, of any size."""
        return self.named_unit.unit.is_package

    @property
    def is_measured(self) -> bool:
        """Whether the quantity is a weight, volume, length or area."""
        return self.named_unit.unit.base_unit not in (None, BaseUnit.PIECE)


@dataclass(slots=True)
class LineScanner:
    """Scanner state and grammar rules for parsing one shopping list line."""

    tokens: list[ListToken]
    keys: list[str]
    pos: int = 0
    words: list[ListToken] = field(default_factory=list)
    factors: list[QuantityFactor] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    code: str = ""

    # Cursor movement

    def keep_words(self, end: int) -> bool:
        """Keep the tokens up to *end* as product words."""
        self.words += self.tokens[self.pos : end]
        self.pos = end
        return True

    def consume_quantity(self, end: int, *factors: QuantityFactor) -> bool:
        """Consume the tokens up to *end* as a quantity, dropping adjacent words such as "of"."""
        self.factors += factors
        if self.words and self.words[-1].key in lexicon.CONNECTORS and self.words[-1].text.islower():
            self.words.pop()
        if self.words and self.tokens[end - 1].text.endswith(",") and not self.words[-1].text.endswith(","):
            self.words[-1] = replace(self.words[-1], text=self.words[-1].text + ",")
        self.pos = self.skip_connectors(end)
        return True

    def skip_connectors(self, pos: int) -> int:
        """Return the position after connectors such as "of", "de la" or "d'"."""
        start = pos
        for key in self.keys[start : start + _MAX_CONNECTORS]:
            if key not in lexicon.CONNECTORS and (pos == start or key not in lexicon.CONNECTOR_ARTICLES):
                break
            pos += 1
        return pos

    def peek(self, pos: int) -> str:
        """Return the lowercase token at *pos*, or "" past the end."""
        return self.keys[pos] if pos < len(self.keys) else ""

    # Rules

    def skip_preamble(self) -> None:
        """Skip leading words that are not a quantity: "some", "du", "a pinch of"."""
        self.pos = skip_request_phrase(self.keys)
        if self.keys[self.pos : self.pos + 2] == ["ein", "paar"] and self.tokens[self.pos + 1].text == "paar":
            self.pos += 2  # Capitalized, "Paar" would mean a pair.
            return
        for length in (1, 2):
            limit = " ".join(self.keys[self.pos : self.pos + length])
            if limit in lexicon.LIMIT_PHRASES and quantities.parse_number_at(
                self.keys, self.pos + length, allow_words=False
            ):
                self.pos += length
        if not lexicon.VAGUE_AMOUNTS.isdisjoint(self.keys):
            number = quantities.parse_number_at(self.keys, self.pos)
            vague = self.pos if number is None else number.end
            vague += self.peek(vague) in lexicon.SIZE_ADJECTIVES and self.peek(vague + 1) in lexicon.VAGUE_AMOUNTS
            if vague < len(self.keys) - 1 and self.keys[vague] in lexicon.VAGUE_AMOUNTS:
                self.pos = self.skip_connectors(vague + 1)
                return
        if self.peek(self.pos) == "de":
            self.pos = self.skip_connectors(self.pos)

    def match_remark(self) -> bool:
        """Match a price or preparation note: "max 3 €", "finely chopped"."""
        end = remarks.find_remark_end(self.tokens, self.keys, self.pos)
        if end == self.pos:
            return False
        self.notes.append(join_tokens(self.tokens[self.pos : end]).strip(" ,;.-\u2013\u2014"))
        self.pos = end
        return True

    def match_package(self) -> bool:
        """Match a package without a number: "box of nails", "Sack Zement", "batteries, pack of 8"."""
        unit = self.parse_unit(self.pos)
        if unit is None or unit[1] >= len(self.keys):
            return False
        named_unit, end = unit
        is_first = not self.words and not self.factors
        has_connector = self.peek(end) in lexicon.CONNECTORS
        if not named_unit.unit.is_package:
            is_one = is_first and self.keys[self.pos] in (
                lexicon.BARE_MEASURES if has_connector else lexicon.GERMAN_MEASURES
            )
            return is_one and self.consume_quantity(end, QuantityFactor(Fraction(named_unit.multiplier), named_unit))
        if not (is_first and (has_connector or self.keys[self.pos] in lexicon.GERMAN_PACKAGES)):
            number = quantities.parse_number_at(self.keys, end + 1, allow_words=False) if has_connector else None
            if number is None or self.factors:
                return False
        return self.consume_quantity(
            end, QuantityFactor(Fraction(1), named_unit, unit_text=join_tokens(self.tokens[self.pos : end]))
        )

    def match_multipack(self) -> bool:
        """Match a pack with a count: "6er Pack", "12-pack"."""
        pack = self.tokens[self.pos].pack_count
        return bool(pack) and self.consume_quantity(
            self.skip_package(self.pos + 1), QuantityFactor(Fraction(pack), is_pack_size=True)
        )

    def match_multiplier(self) -> bool:
        """Match a trailing count such as "bolts x 50", but not a size such as "M8 x 40" or "28 x 1.75"."""
        if self.keys[self.pos] not in lexicon.MULTIPLIERS:
            return False
        number = quantities.parse_number_at(self.keys, self.pos + 1, allow_words=False)
        if number is None:
            return self.keep_words(self.pos + 2) if self.words and self.words[-1].is_size else False
        if self.words and self.words[-1].is_size and not self._is_complete_size(number):
            return self.keep_words(self.pos + 2)  # In "M8 x 40 - 50 pieces", keep only the size.
        unit = self.parse_unit(number.end)
        if (unit is None or unit[0].unit.base_unit is BaseUnit.METER) and self._is_length(number):
            return self.keep_words(number.end)
        if unit is not None and unit[0].unit.code != "C62":
            return self.parse_measure(number, unit, QuantityFactor(Fraction(1), is_multiplier=True))
        return self.consume_quantity(
            number.end if unit is None else unit[1], QuantityFactor(number.value, is_multiplier=True)
        )

    def match_labeled_count(self) -> bool:
        """Match a count after a label or separator: "qty 3 hammer", "eggs: 12", "eggs - 12"."""
        has_label = self.keys[self.pos] in lexicon.COUNT_LABELS
        if not has_label and not (self.words and self.words[-1].text.endswith((":", ","))):
            return False
        if not has_label and self.words[-1].text.endswith(",") and not self._is_trailing_count():
            return False
        number = quantities.parse_number_at(self.keys, self.pos + has_label, allow_words=False)
        if number is None:
            return False
        is_last = number.end == len(self.keys) and bool(self.words)
        is_count = is_last or (has_label and self.keys[self.pos].isalpha())
        return is_count and self.consume_quantity(number.end, QuantityFactor(number.value))

    def match_number(self) -> bool:
        """Match a number with a unit, or a count at the start of the line. Ratings such as "230 V" stay words."""
        is_first = not self.words and not self.factors
        after_connector = self.pos > 0 and self.keys[self.pos - 1] in lexicon.CONNECTORS
        number = quantities.parse_number_at(self.keys, self.pos, allow_words=is_first or after_connector)
        if number is None:
            return False
        if is_first and self.peek(number.end) in lexicon.DASHES:  # "2 - cans of tomatoes"
            number = replace(number, end=number.end + 1)
        if self.peek(number.end) in lexicon.MULTIPLIERS:
            return self.parse_after_times(number)
        if self._is_specification_unit(number.end):
            return self.keep_words(number.end + 1)
        if is_first and self._is_abbreviated_size(number):
            self.notes.append(self.tokens[number.end].text)
            number = replace(number, end=number.end + 1)
        if (
            number.end < len(self.tokens)
            and self.tokens[number.end].text in lexicon.MULTIPACK_WORDS
            and number.value > 1
        ):
            # In German, "2 Pack" means two packs.
            return self.consume_quantity(number.end + 1, QuantityFactor(number.value, is_pack_size=True))
        unit = self.parse_unit(number.end)
        if (
            unit is None
            and is_first
            and self.peek(number.end) in lexicon.SIZE_ADJECTIVES
            and (unit := self.parse_unit(number.end + 1))
        ):
            if unit[1] < len(self.keys):  # "1 small can corn"
                self.notes.append(self.tokens[number.end].text)
            else:
                unit = None
        if unit is not None and unit[0].unit.is_package and not after_connector and self._is_model(number):
            return self.keep_words(unit[1])
        if unit is not None and (
            is_first or number.value == 1 or self.peek(number.end) not in lexicon.SINGULAR_PACKAGES
        ):
            return self.parse_measure(number, unit)
        is_pack_content = bool(self.factors) and self.factors[-1].is_package and (after_connector or not self.words)
        if (is_first and number.end < len(self.keys)) or is_pack_content:
            return self.consume_quantity(number.end, QuantityFactor(number.value, is_pack_size=is_pack_content))
        return self.keep_words(number.end)

    def match_gtin(self) -> bool:
        """Match a barcode number (GTIN). Other product codes are kept as product words."""
        digits = self.keys[self.pos]
        digits = digits.replace("-", "") if digits.startswith(("978", "979")) else digits
        if self.code or not is_valid_gtin(digits):
            return False
        if self.words and self.words[-1].key in lexicon.GTIN_LABELS:
            self.words.pop()
        self.code = digits
        self.pos += 1
        return True

    # Shared helpers

    def parse_after_times(self, number: ParsedNumber) -> bool:
        """Parse what follows "2 x": a quantity, a size or the product."""
        after = number.end + 1
        inner = quantities.parse_number_at(self.keys, after, allow_words=False)
        if inner is None or is_valid_gtin(self.keys[after]):
            if self.peek(after)[:1].isdigit() and (self.words or number.value >= 100):  # 700 x 25c; but 1 x 18V drill
                return self.keep_words(after + 1)
            return self.consume_quantity(after, QuantityFactor(number.value, is_multiplier=True))
        unit = self.parse_unit(inner.end)
        if unit is None:
            return self.keep_words(inner.end)
        return self.parse_measure(inner, unit, QuantityFactor(number.value, is_multiplier=True))

    def parse_measure(self, number: ParsedNumber, unit: tuple[UnitAlias, int], *before: QuantityFactor) -> bool:
        """Consume a number with its unit, such as "500 g".

        A second such amount in a line is read as the pack size or as part of the product name.
        """
        named_unit, end = unit
        half = quantities.skip_and_a_half(self.keys, end)
        # Before a large unit, a lone separator is a decimal mark: "1,500 kg" is 1.5 kg.
        is_large_unit = named_unit.unit.base_unit is not BaseUnit.PIECE and named_unit.unit.micro >= 1_000_000
        # But "2.000 l" is two thousand, since no one writes 2 with three decimal zeros.
        value = number.decimal_value if is_large_unit and number.decimal_value.denominator > 1 else number.value
        if half > end:
            value += Fraction(1, 2)
        extra, half = self._parse_addend(half, named_unit)
        value += extra
        if named_unit.unit.base_unit is BaseUnit.METER and (sides := self._find_dimensions_end(end)):
            return self.keep_words(sides)
        end = self.skip_package(half)
        is_pack_size = bool(before) or (named_unit.unit is _PIECE.unit and named_unit.multiplier > 1)
        is_pack_size = is_pack_size or (end > half and not named_unit.unit.is_package)
        word = join_tokens(self.tokens[number.end : unit[1]])
        factor = QuantityFactor(value * named_unit.multiplier, named_unit, is_pack_size=is_pack_size, unit_text=word)
        if named_unit.unit.base_unit is BaseUnit.LITER and not before and self._is_container(end):
            return self.keep_words(end)
        if factor.is_measured and any(other.is_measured for other in self.factors):
            return self.consume_quantity(end) if self.apply_pack_size(factor) else self.keep_words(end)
        return self.consume_quantity(end, *before, factor)

    def apply_pack_size(self, pack: QuantityFactor) -> bool:
        """Apply a pack size to the line's total: "1 kg pasta, 500 g" becomes two packs of 500 g.

        Return False if the total is not a whole number of packs.
        """
        if len(self.factors) != 1 or self.factors[0].named_unit.unit.base_unit is not pack.named_unit.unit.base_unit:
            return False
        total = self.factors[0]
        pack_count = total.value * total.named_unit.unit.micro / (pack.value * pack.named_unit.unit.micro)
        if pack_count.denominator != 1:
            return False
        self.factors = [QuantityFactor(pack_count, is_multiplier=True), replace(pack, is_pack_size=True)]
        return True

    def parse_unit(self, pos: int) -> tuple[UnitAlias, int] | None:
        """Return the unit starting at *pos* and its end position, or None."""
        for length in (3, 2, 1) if _lookup_unit(self.peek(pos))[1] else (1,):
            if pos + length > len(self.keys):
                continue
            named_unit, _ = _lookup_unit(" ".join(self.keys[pos : pos + length]) if length > 1 else self.keys[pos])
            if named_unit is None:
                continue
            end = pos + length
            compound_heads = {self.peek(end), self.peek(self.skip_connectors(end))} & lexicon.COMPOUND_HEADS
            has_pack_size = "à" in compound_heads and self.peek(end + 1)[:1].isdigit()  # "sacs à 25 kg"
            return None if compound_heads and not has_pack_size else (named_unit, end)
        return None

    def skip_package(self, pos: int) -> int:
        """Skip a package word after a quantity: "25 kg Sack", "6er Pack"."""
        unit = self.parse_unit(pos)
        return unit[1] if unit is not None and unit[0].unit.is_package else pos

    def _parse_addend(self, pos: int, base_unit: UnitAlias) -> tuple[Fraction | int, int]:
        """Parse the second amount in "1 cup plus 2 tbsp" or "2 lb 4 oz".

        Return its value in the unit of the first amount, and the token index after it.
        """
        has_plus = self.peek(pos) in lexicon.PLUS
        number = quantities.parse_number_at(self.keys, pos + has_plus, allow_words=False)
        unit = self.parse_unit(number.end) if number else None
        if number is None or unit is None or base_unit.unit.base_unit in (None, BaseUnit.PIECE):
            return 0, pos
        named_unit, end = unit
        if named_unit.unit.base_unit is not base_unit.unit.base_unit or not (
            has_plus or (base_unit.unit.code, named_unit.unit.code) == _POUNDS_AND_OUNCES
        ):
            return 0, pos
        return number.value * named_unit.multiplier * named_unit.unit.micro / (
            base_unit.multiplier * base_unit.unit.micro
        ), end

    def _is_trailing_count(self) -> bool:
        """Return whether a number after a comma is a count: "red onions, 3" but not "drills 6, 8"."""
        return not self.factors and self.keys[self.pos].isdecimal() and not any(map(str.isdigit, self.words[-1].key))

    def _is_specification_unit(self, pos: int) -> bool:
        """Return whether a word rates the product, as in "2 HP" and "2 To", unlike "2 HP 305" and "2 to go cups"."""
        word = self.peek(pos)
        following = self.peek(pos + 1)
        is_brand = word in lexicon.MODEL_BRANDS and following[:1].isdigit()
        return word in lexicon.SPECIFICATION_UNITS and not is_brand and (word, following) != ("to", "go")

    def _is_abbreviated_size(self, number: ParsedNumber) -> bool:
        """Return whether German "gr." or "kl." means large or small ("2 gr. Zwiebeln"), not grams ("200 gr.")."""
        if number.end + 1 >= len(self.tokens) or self.parse_unit(number.end + 1) is not None:
            return False
        abbreviation = self.tokens[number.end].text
        noun = self.tokens[number.end + 1].text
        return abbreviation == "kl." or (abbreviation == "gr." and number.value < _MIN_GRAMS and noun[0].isupper())

    def _is_model(self, number: ParsedNumber) -> bool:
        """Return whether a number before a word such as "cases" is a model number: "2 iPhone 15 cases"."""
        if self.words and self.words[-1].key in lexicon.MODEL_BRANDS:
            return True
        if (
            not self.words
            or len(self.factors) != 1
            or self.factors[0].named_unit is not _PIECE
            or self.factors[0].is_pack_size
        ):
            return False
        return not self.factors[0].is_multiplier or number.value > _MAX_CRATE_SIZE

    def _is_container(self, pos: int) -> bool:
        """Return whether the product is a container, so that a volume is its size, as in "13 gallon kitchen bags"."""
        last = self.keys[-1]
        if len(self.keys) - pos > 1 and last in lexicon.CONTAINERS and last.endswith("s"):  # "13 gallon kitchen bags"
            return True
        if not self.words:
            return False
        first_word = self.words[0].key
        last = self.words[-1].key
        return (
            first_word in lexicon.CONTAINERS
            or last in lexicon.CONTAINERS
            or last.endswith(("beutel", "sack", "eimer", "topf", "kanister"))
        )

    def _find_dimensions_end(self, pos: int) -> int:
        """Return the token index after dimensions such as "2 m x 3 m", or 0 if there are none. *pos* is at the "x"."""
        other = (
            quantities.parse_number_at(self.keys, pos + 1, allow_words=False)
            if self.peek(pos) in lexicon.MULTIPLIERS
            else None
        )
        side = units.find_unit(self.peek(other.end)) if other else None
        return other.end + 1 if other and side is not None and side.unit.base_unit is BaseUnit.METER else 0

    def _is_length(self, number: ParsedNumber) -> bool:
        """Return whether *number* is a length, as in "#8 x 3 screws" or "20 2x6 x 12", unlike in "filters #4 x 2"."""
        if not self.words or not self.words[-1].is_cross_section:
            return False
        if self.words[-1].key.startswith("#") and not lexicon.FASTENERS_WITH_LENGTH.isdisjoint(self.keys):
            return True
        has_count = any(not (factor.is_package or factor.is_measured) for factor in self.factors)
        is_before_product = len(self.words) == 1 and number.end < len(self.keys)
        return has_count or is_before_product or number.value.denominator > 1

    def _is_complete_size(self, number: ParsedNumber) -> bool:
        """Return whether the preceding words end in a full size ("M10 x 60", "50 mm"), making *number* a count."""
        if self.words[-1].key[0] == "m" and not lexicon.FASTENERS_WITHOUT_LENGTH.isdisjoint(self.keys):
            return lexicon.FASTENERS_WITH_LENGTH.isdisjoint(self.keys)  # "washers M8 x 100"
        if len(self.words) >= 3 and self.words[-2].key in lexicon.MULTIPLIERS:
            return self.words[-3].key.startswith("m") or self.words[-3].is_cross_section
        return (
            self.words[-1].has_length
            and number.value.denominator == 1
            and self.peek(number.end) not in lexicon.SPECIFICATION_UNITS
        )


def skip_request_phrase(keys: Sequence[str]) -> int:
    """Return where the product starts in a request such as "could you please bring us some milk"."""
    pos = 0
    while pos < len(keys) - 1 and (keys[pos] in _REQUEST_STARTS or (pos and keys[pos] in lexicon.OBJECT_PRONOUNS)):
        phrases = (size for size in (3, 2, 1) if " ".join(keys[pos : pos + size]) in lexicon.REQUEST_PHRASES)
        is_filler = keys[pos] in lexicon.FILLER_WORDS or keys[pos] in lexicon.OBJECT_PRONOUNS
        if not (length := next((size for size in phrases if pos + size < len(keys)), int(is_filler))):
            break
        pos += length
    return pos


@lru_cache(maxsize=4_096)
def _lookup_unit(words: str) -> tuple[UnitAlias | None, bool]:
    """Return the unit (such as kg or box) named by *words*, and whether a longer unit name starts with them."""
    if len(words) > MAX_TOKEN_CHARS:
        return None, False
    named_unit = units.find_unit(words.replace(".", ""))
    is_purchase_unit = named_unit is not None and named_unit.unit.code not in NON_PURCHASE_UNITS
    return named_unit if is_purchase_unit else None, units.normalize_word(words).rstrip(".") in units.MULTIWORD_PREFIXES


@lru_cache(maxsize=4_096)
def _get_rules(key: str) -> tuple[Callable[[LineScanner], bool], ...]:
    """Return the grammar rules that can match at the current token, in priority order."""
    is_number = quantities.parse_numeral(key) is not None
    is_unit = _lookup_unit(key) != (None, False)
    candidates = (
        (LineScanner.match_remark, is_number or remarks.can_start_remark(key)),
        (LineScanner.match_package, is_unit),
        (LineScanner.match_multipack, key[:1].isdigit()),
        (LineScanner.match_multiplier, key in lexicon.MULTIPLIERS),
        (LineScanner.match_labeled_count, is_number or key in lexicon.COUNT_LABELS or quantities.can_start_number(key)),
        (LineScanner.match_gtin, is_valid_gtin(key.replace("-", ""))),
        (LineScanner.match_number, is_number or quantities.can_start_number(key)),
    )
    return tuple(rule for rule, can_match in candidates if can_match)


def scan_line(text: str) -> LineScanner:
    """Split a shopping list line into quantities, remarks and product words, scanning from left to right."""
    line_tokens = tokenize(text)
    scanner = LineScanner(line_tokens, [token.key for token in line_tokens])
    scanner.skip_preamble()
    while scanner.pos < len(line_tokens):
        if scanner.pos > _MAX_SCANNED_TOKENS:
            scanner.keep_words(len(line_tokens))
            break
        key = scanner.keys[scanner.pos]
        if scanner.pos and line_tokens[scanner.pos - 1].text.endswith(",") and scanner.match_remark():
            continue  # After a comma, any word can start a remark.
        for rule in _get_rules(key) if len(key) <= MAX_TOKEN_CHARS else ():
            if rule(scanner):
                break
        else:
            scanner.keep_words(scanner.pos + 1)
    return scanner
