"""Parse a unit of sale as price lists write it: "kg", "500 g", "4x250ml", "1/2 gal"."""

from __future__ import annotations

import re
from fractions import Fraction

from coopnode.common import units
from coopnode.common.errors import ParseError
from coopnode.common.money import parse_number
from coopnode.node.inventory.fields import parse_unit_code
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.models import ReadContext

_SIZE = re.compile(
    r"(?:(?:per|pro|je|par|le|la) |/ ?)?(?:(?P<count>\d{1,6}) ?[x×*] ?)?"
    r"(?P<amount>\d{1,3}/[1-9]\d?|[\d.,]{1,20})? ?(?P<name>\D.*)",
    re.IGNORECASE,
)
_US_MEASURE_COUNTRIES = frozenset({
    "US", "PR", "GU", "VI", "AS", "MP", "LR", "BZ", "CO", "DO", "EC", "GT", "HN", "HT", "NI", "PA", "PE", "SV",
})  # fmt: skip
_US_UNITS = {"GLI": "GLL", "QTI": "QTL", "PTI": "PTL"}
_IMPERIAL_UNITS = {"OZA": "OZI"}
_IMPERIAL_PREFIXES = ("imp ", "imperial ", "uk ")


def is_us_seller(context: ReadContext) -> bool:
    """Return whether the seller uses US measures, judging by their country or else by their currency."""
    return context.country in _US_MEASURE_COUNTRIES if context.country else context.currency == "USD"


def parse_size(text: str, context: ReadContext, decimal: str | None = ".,") -> ListingRecord:
    """Return a listing's `unit`, and `pack_milli` if the text has an amount. Raises ParseError.

    Gallons, quarts, pints and fluid ounces are US or imperial measures depending on the seller, unless the text says
    which ("US gal", "imp gal").
    """
    match = _SIZE.fullmatch(" ".join(text.split()))
    if match is None:
        return {"unit": parse_unit_code(text)}
    if not (match["amount"] or match["count"]):
        return {"unit": _parse_unit_name(match["name"], context)}
    try:
        unit = _parse_unit_name(match["name"], context)
    except ParseError:
        unit = ""
    if unit not in units.UNITS_BY_CODE:
        return {"unit": parse_unit_code(text)}  # a code that starts with a digit, or an error
    amount = match["amount"] or "1"
    size = Fraction(amount if "/" in amount else parse_number(amount, decimal=decimal)) * int(match["count"] or 1)
    if not size or (size * 1_000).denominator != 1:
        raise ParseError("'{text}' has more than three decimals", text=text[:40])
    return {"unit": unit, "pack_milli": int(size * 1_000)}


def _parse_unit_name(name: str, context: ReadContext) -> str:
    if name in units.UNITS_BY_CODE:
        return name
    word = " ".join(name.casefold().replace(".", " ").replace("floz", "fl oz").split())
    prefix = next((prefix for prefix in (*_IMPERIAL_PREFIXES, "us ") if word.startswith(prefix)), "")
    alias = units.find_unit(word.removeprefix(prefix))
    if alias is None or alias.multiplier != 1:
        return parse_unit_code(name)
    is_us = prefix == "us " if prefix else is_us_seller(context)
    return (_US_UNITS if is_us else _IMPERIAL_UNITS).get(alias.unit.code, alias.unit.code)
