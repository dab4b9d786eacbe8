"""Parsers for individual listing fields, shared by all import formats.

Parsers take the text of a cell and raise `ParseError`. Overlong titles are rejected, because truncation could make
products indistinguishable; descriptions, tags and images beyond the listing limits are dropped.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from datetime import date, datetime, time
from typing import Any, cast

from coopnode.common import units
from coopnode.common.errors import ParseError
from coopnode.common.measures import WEIGHT
from coopnode.common.money import format_amount, parse_number, parse_price, parse_tax_rate
from coopnode.node.inventory.cell_escaping import split_list
from coopnode.node.inventory.html_to_text import strip_title_markup, truncate_utf8
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import is_valid_gtin
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.limits import MAX_TITLE_BYTES

MAX_TAGS = 32
MAX_IMAGES = 16
MAX_ATTRIBUTES = 32
MAX_URL_BYTES = 500
_YES = frozenset({
    "1", "yes", "y", "true", "ja", "j", "wahr", "x", "oui", "vrai", "si", "sí", "available", "in-stock", "instock",
    "verfügbar", "vorrätig", "disponible", "active", "aktiv", "actif", "enabled", "published", "visible",
})  # fmt: skip
_NO = frozenset({
    "0", "no", "n", "false", "nein", "falsch", "-", "non", "faux", "out-of-stock", "outofstock", "sold-out",
    "ausverkauft", "épuisé", "inactive", "inaktiv", "inactif", "disabled", "draft", "hidden", "archived",
    "discontinued", "ausgelistet",
})  # fmt: skip
_UNIT_CODE = re.compile(r"[A-Z0-9]{2,3}")
_UNIT_CODE_SUFFIX = " (UN/ECE)"
_AMOUNT_WITH_UNIT = re.compile(r"([0-9][0-9.,]*)\s*([^\W\d_]+)")
BARCODE_ATTRIBUTE = "Barcode"
"""Holds a barcode that is no GTIN."""
_SCIENTIFIC_NOTATION = re.compile(r"[0-9](?:[.,][0-9]+)?e\+?[0-9]+", re.IGNORECASE)
_DATE = re.compile(
    r"(\d{1,4})([-./])(\d\d?)\2(\d{1,4})"
    r"(?:,?[ T](?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d))?\s?(?P<half>[AaPp][Mm])?)?"
)
_TRADE_UNIT_CODES = {
    "LT": "LTR",
    "DZ": "DZN",
    "DOZ": "DZN",
    "DTZ": "DZN",
    "PCE": "C62",
    "LFM": "MTR",
    "EINHEIT": "C62",
    "EINHEITEN": "C62",
    "UNITE": "C62",
    "UNITES": "C62",
    "RO": "XRO",
    "ROL": "XRO",
    "BX": "XBX",
    "PAK": "XPK",
    "KAR": "XCT",
    "KTN": "XCT",
    "CTN": "XCT",
    "PAA": "PR",
    "SQ M": "MTK",
}
"""Spellings in price lists and ERP systems that are too ambiguous for search queries."""
_DOCUMENT_UNIT_CODES = {"CT": "XCT", "CS": "XCS", "BG": "XBG", "BO": "XBO", "PT": "PTL", "QT": "QTL"}


def parse_title(text: str) -> str:
    """Return the title as one line without HTML. Raises ParseError if it is empty or too long."""
    one_line = " ".join((strip_title_markup(text) if "<" in text or "&" in text else text).split())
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
    gtin = find_gtin(text)
    if gtin:
        return gtin
    reject_rounded_number(text)
    raise ParseError("'{text}' is not a valid GTIN/EAN: wrong length or check digit", text=text[:40])


def find_gtin(text: str) -> str:
    """Return the GTIN that a barcode stands for, or "" if it is none, such as an in-house code.

    Expands UPC-E, and restores the leading zeros that a spreadsheet drops from a UPC.
    """
    digits = normalize_barcode(text)
    if len(digits) == 8 and digits[0] in "01":
        # EAN-8 codes that start with 0 are for in-house use, so UPC-E is the likelier reading.
        candidates = [_expand_upc_e(digits), digits][:: 1 if digits[0] == "0" else -1]
    else:
        candidates = [digits.zfill(12) if len(digits) in (10, 11) else digits]
    return next(filter(is_valid_gtin, candidates), "")


def _expand_upc_e(code: str) -> str:
    """Insert the zeros that UPC-E suppresses (GS1 General Specifications, section 5.2.2.4)."""
    if code[6] in "012":
        return f"{code[:3]}{code[6]}0000{code[3:6]}{code[7]}"
    if code[6] in "34":
        split = int(code[6]) + 1
        return f"{code[:split]}00000{code[split:6]}{code[7]}"
    return f"{code[:6]}0000{code[6:]}"


def reject_rounded_number(text: str) -> None:
    """Raise ParseError for a code that a spreadsheet has turned into scientific notation."""
    if _SCIENTIFIC_NOTATION.fullmatch(text.strip()):
        raise ParseError(
            "'{text}' was rounded by a spreadsheet: format the column as text and enter the value again", text=text
        )


def normalize_barcode(text: str) -> str:
    """Strip spaces, hyphens and a spreadsheet's leading apostrophe from a barcode."""
    return text.strip().lstrip("'").replace(" ", "").replace("-", "")


def apply_barcode(text: str, listing: ListingRecord) -> None:
    """Store a barcode in `listing`: as its GTIN if it is one, otherwise as an attribute."""
    if gtin := find_gtin(text):
        listing["gtin"] = gtin
    elif normalize_barcode(text) and len(listing.get("attributes", ())) < MAX_ATTRIBUTES:
        listing["attributes"] = listing.get("attributes", {}) | build_attributes(
            [(BARCODE_ATTRIBUTE, text.lstrip("'"))]
        )


def parse_date(text: str, *, month_first: bool | None = None) -> date | None:
    """Parse a date with an optional time: ISO 8601, "31.12.2026" or "12/31/26". Empty and zero dates give None.

    Raises ParseError if day and month could be swapped and `month_first` is None.
    """
    if not text.strip("0-: "):
        return None
    try:
        match = _DATE.fullmatch(text)
        if match is None:
            return datetime.fromisoformat(text) if len(text) > 8 else date.fromisoformat(text)
        day = _build_date(match, month_first)
        if not match["hour"]:
            return day
        hour = int(match["hour"])
        if match["half"]:
            hour = hour % 12 + 12 * (match["half"].upper() == "PM")
        return datetime.combine(day, time(hour, int(match["minute"]), int(match["second"] or 0)))
    except ValueError as error:
        raise ParseError("'{text}' is not an unambiguous date: use the form 2026-12-31", text=text[:40]) from error


def _build_date(match: re.Match[str], month_first: bool | None) -> date:
    first = int(match[1])
    second = int(match[3])
    third = int(match[4])
    if len(match[1]) == 4:
        return date(first, second, third)
    if match[2] == "." or first > 12 or second > 12 or first == second:
        month_first = match[2] != "." and second > 12
    if month_first is None:
        raise ValueError(match[0])
    return date(third + 2000 * (third < 100), *((first, second) if month_first else (second, first)))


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
    """Parse a yes/no value in English, German or French, or a schema.org availability."""
    word = text.strip().casefold().replace(" ", "-").replace("_", "-").rpartition("://schema.org/")[2]
    if word in _YES:
        return True
    if word in _NO:
        return False
    raise ParseError("'{text}' is not a valid yes/no value", text=text[:40])


def parse_unit_code(text: str) -> str:
    """Return the UN/ECE Recommendation 20 code for a code or an English, German or French unit name."""
    name = text.strip()
    name = _TRADE_UNIT_CODES.get(units.normalize_word(name.rstrip(".")).upper(), name)
    named_unit = None if name in units.UNITS_BY_CODE else units.find_unit(name.rstrip("."))
    if named_unit is not None and named_unit.multiplier == 1:
        return named_unit.unit.code
    code = name.removesuffix(_UNIT_CODE_SUFFIX)
    if _UNIT_CODE.fullmatch(code):
        return code
    raise ParseError(
        "'{text}' is not a known unit: use piece, kg, g, l, m, pair, pack or a UN/ECE code", text=text[:40]
    )


def parse_unit_name(name: str, *, is_us: bool) -> str:
    """Like `parse_unit_code`, with US or else imperial liquid measures, unless the name says which: "imp gal"."""
    if name in units.UNITS_BY_CODE:
        return name
    word = " ".join(name.casefold().replace(".", " ").replace("floz", "fl oz").split())
    prefix = next((prefix for prefix in ("imp ", "imperial ", "uk ", "us ") if word.startswith(prefix)), "")
    alias = units.find_unit(word.removeprefix(prefix))
    if alias is None or alias.multiplier != 1:
        return parse_unit_code(name)
    if prefix:
        is_us = prefix == "us "
    return (units.US_UNITS if is_us else units.IMPERIAL_UNITS).get(alias.unit.code, alias.unit.code)


def parse_document_unit(code: str) -> str:
    """Like `parse_unit_code`, for business documents, where "CT" is a carton and "PT" a US pint."""
    return _DOCUMENT_UNIT_CODES.get(code) or parse_unit_code(code)


def format_unit_code(code: str) -> str:
    """Format a unit code so that `parse_unit_code` reads it back; a bare "ST" would mean German "Stück"."""
    return code if parse_unit_code(code) == code else code + _UNIT_CODE_SUFFIX


def parse_price_tiers(text: str, parse_minor: Callable[[str], int]) -> list[list[int]]:
    """Parse "10: 3.90, 50: 3.50" (3.90 each from a quantity of 10) into [quantity, minor units] by quantity."""
    tiers = []
    # A comma separates only before a quantity, since it can also be a decimal separator.
    for tier in filter(str.strip, re.split(r"[;|\n]|,(?=\s|$|\d+\s*:)", text)):
        quantity, colon, price = tier.partition(":")
        if not colon:
            raise ParseError("'{tier}' has no minimum quantity: use the form 10: 3.90", tier=tier.strip()[:40])
        tiers.append([parse_integer(quantity), parse_minor(price)])
    return sorted(tiers)


def set_price_tiers(listing: dict[str, Any], text: str) -> None:
    """Replace a listing's tiers with those that a seller has typed, or remove them. Raises ParseError."""
    if "price_minor" not in listing:
        raise ParseError("has price tiers but no price: add the price of a single unit")
    tiers = parse_price_tiers(text, lambda price: parse_price(price, listing["currency"]))
    saved = listing.pop("price_tiers", [])
    # Imported tiers that nobody has edited must not block other changes.
    if tiers != saved and any(tier_minor > listing["price_minor"] for _, tier_minor in tiers):
        raise ParseError("a price tier must not be above the price of a single unit")
    if tiers:
        listing["price_tiers"] = tiers


def format_price_tiers(listing: Mapping[str, Any]) -> str:
    """Return a listing's tiers as `parse_price_tiers` reads them."""
    tiers = listing.get("price_tiers", ())
    return ", ".join(f"{quantity}: {format_amount(minor, listing['currency'])}" for quantity, minor in tiers)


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


def drop_empty(values: Mapping[str, object]) -> ListingRecord:
    """Remove None and empty strings, lists and dicts. Zero and False are kept."""
    return cast(ListingRecord, {name: value for name, value in values.items() if value not in (None, "", [], {})})


def parse_weight_g(text: str) -> int | None:
    """Parse a weight such as "1.5 oz" or "2 kg" into grams, rounded down (see `parse_limit`), or return None."""
    match = _AMOUNT_WITH_UNIT.fullmatch(text.strip())
    unit = WEIGHT.sizes.get(match[2].casefold()) if match else None
    return None if match is None or unit is None else int(parse_number(match[1], decimal=".,") * unit)


def build_attributes(pairs: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Build up to `MAX_ATTRIBUTES` attributes from non-empty (name, value) pairs, truncating long ones."""
    attributes: dict[str, str] = {}
    for name, value in pairs:
        if name.strip() and value.strip() and len(attributes) < MAX_ATTRIBUTES:
            attributes.setdefault(
                truncate_utf8(" ".join(name.split()), 100), truncate_utf8(" ".join(value.split()), 500)
            )
    return attributes
