"""Result types of the shopping list parser.

Parsing loses nothing: whatever is not a quantity stays a word, and `raw` keeps the original text.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class LineQuantity:
    """An amount of a unit: 1,500 thousandths of `KGM` is 1.5 kg."""

    milli: int
    """Thousandths of the unit."""
    unit: str
    """UN/ECE Recommendation 20; `C62` for pieces, `X..` for packages such as bottles (Recommendation 21)."""


@dataclass(frozen=True, slots=True)
class ShoppingListLine:
    """One parsed line of a shopping list."""

    raw: str
    """The original text."""
    words: str
    """The search words, in their original order: "M8x40 bolts"."""
    quantity: LineQuantity | None = None
    """The total: 50 pieces, or 1 kg for "2 x 500 g". None if not stated."""
    pack_size: LineQuantity | None = None
    """The size of one pack, if stated, in the same unit as `quantity`."""
    code: str = ""
    """A GTIN with a valid check digit, if the line has one. It is not part of `words`."""
    note: str = ""
    """Remarks, such as a price, bracketed text or "finely chopped"."""
