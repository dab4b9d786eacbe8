"""Split a requested item, such as "40 kg wheat flour", into its quantity, unit and title."""

from __future__ import annotations

import re
from typing import NamedTuple

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import parse_quantity_input
from coopnode.common.units import find_unit, get_unit_symbol
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.protocol.decimals import Quantity

_NUMBER = "(?P<number>[0-9][0-9.,]*)"
_MEASURED = re.compile(rf"{_NUMBER} ?(?P<unit>[^\W\d]+)\.? (?:of |de |d['\u2019])?(?P<title>.+)")
_COUNTED = re.compile(rf"{_NUMBER}(?: ?× ?| ?x(?: |(?=[0-9]))| )(?P<title>.+)")


class ItemParts(NamedTuple):
    """A requested item as a line of an order."""

    quantity: Quantity
    title: str
    unit: str = ""
    """The code of a measure, such as KGM. Packages stay in the title: 10 of "sacks of rye"."""


def split_item(description: str) -> ItemParts:
    """Return an item's parts. Unless it starts with a quantity, it is one of what it describes."""
    match = _MEASURED.fullmatch(description)
    unit = ""
    if match and _is_measure(match["unit"]):
        unit = _find_total_unit(description)
        if not unit:
            return ItemParts(1, description)
    else:
        match = _COUNTED.fullmatch(description)
    try:
        quantity = parse_quantity_input(match["number"]) if match else 0
    except InvalidInputError:
        quantity = 0
    return ItemParts(quantity, match["title"], unit) if match and quantity else ItemParts(1, description)


def _is_measure(word: str) -> bool:
    alias = find_unit(word)
    return alias is not None and alias.multiplier == 1 and bool(get_unit_symbol(alias.unit.code))


def _find_total_unit(description: str) -> str:
    """Return the unit of an item's amount, or "" if its measure is a size, as in "10mm bolts" or "25 kg rye x 4"."""
    parsed = parse_line(description)
    if parsed is None or parsed.quantity is None or parsed.pack_size not in (None, parsed.quantity):
        return ""
    return parsed.quantity.unit if get_unit_symbol(parsed.quantity.unit) else ""
