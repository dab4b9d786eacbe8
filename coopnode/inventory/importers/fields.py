"""Parsers for individual listing fields, shared by all import formats.

Parsers take the text of a cell and raise `ParseError`. Overlong titles are rejected, because truncation could make
products indistinguishable; descriptions, tags and images beyond the listing limits are dropped.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from decimal import Decimal
from typing import Any

from coopnode.common import units
from coopnode.common.errors import ParseError
from coopnode.common.money import parse_number, parse_quantity, parse_tax_rate
from coopnode.inventory.importers.cell_escaping import split_list
from coopnode.inventory.importers.html_to_text import strip_title_markup, truncate_utf8
from coopnode.protocol.catalog.records import is_valid_gtin
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.limits import MAX_TITLE_BYTES

MAX_TAGS = 32
MAX_IMAGES = 16
MAX_ATTRIBUTES = 32
MAX_URL_BYTES = 500
_YES = "1 yes y true ja j wahr x oui si sí available in-stock instock verfügbar vorrätig"
_NO = "0 no n false nein falsch - non out-of-stock outofstock ausverkauft"
_UNIT_CODE = re.compile(r"[A-Z0-9]{2,3}")
_UNIT_CODE_SUFFIX = " (UN/ECE)"
_AMOUNT_WITH_UNIT = re.compile(r"([0-9][0-9.,]*)\s*([^\W\d_]+)")
_GRAMS_PER_UNIT = {
    "kg": Decimal(1000),
    "g": Decimal(1),
    "lb": Decimal("453.59237"),
    "lbs": Decimal("453.59237"),
    "oz": Decimal("28.349523125"),
}
_SCIENTIFIC_NOTATION = re.compile(r"[0-9](?:[.,][0-9]+)?e\+?[0-9]+", re.IGNORECASE)


def parse_title(text: str) -> str:
    """Return the title as one line without HTML. Raises ParseError if it is empty or too long."""
    one_line = " ".join(strip_title_markup(text).split())
    size = len(one_line.encode())
    if not one_line:
        raise ParseError("has no title")
    if size > MAX_TITLE_BYTES:
        raise ParseError(
            "the title is {size} bytes long; shorten it to at most {limit}", size=size, limit=MAX_TITLE_BYTES
        )
    return one_line


def build_variant_title(parent: str, values: Iterable[str]) -> str:
    """Build a variant's title, such as "T-Shirt - Blue, Large"."""
    options = ", ".join(value for value in values if value)
    return parse_title(f"{parent} - {options}" if options else parent)


def parse_gtin(text: str) -> str:
    """Return the digits of a valid EAN, UPC or GTIN. Raises ParseError."""
    digits = normalize_barcode(text)
    if is_valid_gtin(digits):
        return digits
    if _SCIENTIFIC_NOTATION.fullmatch(text.strip()):
        raise ParseError(
            "'{text}' was rounded by a spreadsheet: format the column as text and enter the value again", text=text
        )
    raise ParseError("'{text}' is not a valid GTIN/EAN: wrong length or check digit", text=text[:40])


def normalize_barcode(text: str) -> str:
    """Strip spaces, hyphens and a spreadsheet's leading apostrophe from a barcode."""
    return text.strip().lstrip("'").replace(" ", "").replace("-", "")


def apply_barcode(text: str, listing: dict[str, Any]) -> None:
    """Store a barcode in `listing`: as its GTIN if valid, otherwise as an attribute."""
    digits = normalize_barcode(text)
    if is_valid_gtin(digits):
        listing["gtin"] = digits
    elif digits:
        listing.setdefault("attributes", {})["Barcode"] = text.strip().lstrip("'")


def parse_category_path(text: str) -> list[str]:
    """Split a category path such as "Food > Flour"."""
    return [name for name in (" ".join(part.split()) for part in split_list(text, ">")) if name]


def parse_tags(text: str, delimiters: str = ",;|") -> list[str]:
    """Return the distinct tags in a list, up to `MAX_TAGS`."""
    words = (" ".join(word.split()) for word in split_list(text, delimiters))
    return list(dict.fromkeys(word for word in words if word))[:MAX_TAGS]


def filter_urls(urls: Iterable[str]) -> list[str]:
    """Return the distinct valid HTTP(S) URLs in order, up to `MAX_IMAGES`."""
    usable = (
        url
        for url in (url.strip() for url in urls)
        if url.startswith(("https://", "http://")) and len(url.encode()) <= MAX_URL_BYTES and " " not in url
    )
    return list(dict.fromkeys(usable))[:MAX_IMAGES]


def parse_bool(text: str) -> bool:
    """Parse a yes/no value in English, German or French."""
    word = text.strip().casefold()
    if word in _YES.split():
        return True
    if word in _NO.split():
        return False
    raise ParseError("'{text}' is not a valid yes/no value", text=text[:40])


def parse_unit_code(text: str) -> str:
    """Return the UN/ECE Recommendation 20 code for a code or an English, German or French unit name."""
    name = text.strip()
    named_unit = None if name in units.UNITS_BY_CODE else units.find_unit(name.rstrip("."))
    if named_unit is not None and named_unit.multiplier == 1:
        return named_unit.unit.code
    code = name.removesuffix(_UNIT_CODE_SUFFIX)
    if _UNIT_CODE.fullmatch(code):
        return code
    raise ParseError(
        "'{text}' is not a known unit: use piece, kg, g, l, m, pair, pack or a UN/ECE code", text=text[:40]
    )


def format_unit_code(code: str) -> str:
    """Format a unit code so that `parse_unit_code` reads it back; a bare "ST" would mean German "Stück"."""
    return code if parse_unit_code(code) == code else code + _UNIT_CODE_SUFFIX


def parse_integer(text: str, *, decimal: str | None = None) -> int:
    """Parse a non-negative integer."""
    number = parse_number(text, decimal=decimal)
    if number != number.to_integral_value():
        raise ParseError("'{text}' is not a whole number", text=text)
    return int(number)


def parse_tax_bp(text: str, *, allow_fraction: bool = False) -> int | str:
    """Parse a tax rate ("19", "8,875", "19 %") into a listing's `tax_bp`. With `allow_fraction`, 0.19 means 19 %."""
    if allow_fraction and "%" not in text and 0 < (fraction := parse_number(text, decimal=".,")) < 1:
        text = f"{fraction * 100:f}"  # spreadsheets store 19 % as 0.19, and no country has a rate below 1 %
    return encode_decimal(parse_tax_rate(text))


def drop_empty(values: dict[str, Any]) -> dict[str, Any]:
    """Remove None and empty strings, lists and dicts. Zero and False are kept."""
    return {name: value for name, value in values.items() if value not in (None, "", [], {})}


def parse_weight_g(text: str) -> int | None:
    """Parse a weight such as "1.5 oz" or "2 kg" into whole grams, or return None."""
    match = _AMOUNT_WITH_UNIT.fullmatch(text.strip())
    unit = _GRAMS_PER_UNIT.get(match[2].casefold()) if match else None
    return None if match is None or unit is None else round(parse_number(match[1], decimal=".,") * unit)


def parse_measure(text: str) -> tuple[str, int] | None:
    """Parse an amount such as "750 ml" into (unit code, thousandths of the unit), or return None."""
    match = _AMOUNT_WITH_UNIT.fullmatch(text.strip())
    named_unit = units.find_unit(match[2]) if match else None
    if match is None or named_unit is None:
        return None
    return named_unit.unit.code, parse_quantity(match[1], decimal=".,") * named_unit.multiplier


def build_attributes(pairs: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Build up to `MAX_ATTRIBUTES` attributes from non-empty (name, value) pairs, truncating long ones."""
    attributes: dict[str, str] = {}
    for name, value in pairs:
        if name.strip() and value.strip() and len(attributes) < MAX_ATTRIBUTES:
            attributes.setdefault(
                truncate_utf8(" ".join(name.split()), 100), truncate_utf8(" ".join(value.split()), 500)
            )
    return attributes
