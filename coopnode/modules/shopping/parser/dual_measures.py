"""Reduction of an amount that a recipe states twice, as in "225g/8oz butter" or "1.5kg/3lb 5oz flour"."""

from __future__ import annotations

import re

from coopnode.common import units
from coopnode.common.units import BaseUnit

_FRACTION = r"[¼½¾⅐-⅞]|[0-9][/\u2044][0-9](?![0-9])"
_NUMBER = rf"(?:(?:[0-9]{{1,4}} ?)?(?:{_FRACTION})|[0-9]{{1,5}}(?:[.,][0-9]{{1,3}})?)"
_RANGE = r" ?(?:[-\u2013]|to|bis|à) ?"
_AMOUNT = re.compile(rf"{_NUMBER}(?:{_RANGE}{_NUMBER})?[ -]?(fl\.? ?oz|[^\W\d_]{{1,12}})(?![^\W\d_])\.?", re.IGNORECASE)
_SLASH = re.compile(r" ?[/|] ?(?:(?:about|approx\.?|ca\.|env\.|scant|generous) )?")
_CONTINUATION = re.compile(rf"{_RANGE}| (?:plus |\+ )?|")
"""Joins the parts of one amount: "3lb 5oz", "900g-1.2kg"."""
_UNIT_RANGE = re.compile(r"[-\u2013]| to ")
_ABBREVIATIONS = {"floz": "fl oz", "fl.oz": "fl oz", "fl. oz": "fl oz", "c": "cup", "stick": "oz", "sticks": "oz"}
"""Recipe spellings of units. Only their dimension matters here."""


def split_dual_measures(line: str) -> tuple[str, list[str]]:
    """Return a line with only the first statement of each amount, and the statements that were removed.

    A range between units keeps its upper end: "900g-1.2kg" becomes "1.2kg". Ratings such as "12V/24V" are unchanged.
    """
    kept = []
    removed = []
    position = 0
    for match in _AMOUNT.finditer(line):
        if match.start() < position or not _is_weight_or_volume(match[1]):
            continue
        if upper := _match_amount_after(_UNIT_RANGE, line, match.end()):
            kept.append(line[position : match.start()])
            position = upper.start()
            continue
        end = match.end()
        while amount := _match_amount_after(_SLASH, line, end):
            start = amount.start()
            end = amount.end()
            while amount := _match_amount_after(_CONTINUATION, line, end):
                end = amount.end()
            removed.append(line[start:end])
        if end > match.end():
            kept.append(line[position : match.end()])
            position = end
    return "".join(kept) + line[position:], removed


def _match_amount_after(separator: re.Pattern[str], line: str, position: int) -> re.Match[str] | None:
    gap = separator.match(line, position)
    amount = gap and _AMOUNT.match(line, gap.end())
    return amount if amount and _is_weight_or_volume(amount[1]) else None


def _is_weight_or_volume(word: str) -> bool:
    named_unit = units.find_unit(_ABBREVIATIONS.get(word.lower(), word))
    return named_unit is not None and named_unit.unit.base_unit in (BaseUnit.KILOGRAM, BaseUnit.LITER)
