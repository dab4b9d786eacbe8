"""Which government levies which part of a tax. Pure."""

from __future__ import annotations

import re
from fractions import Fraction

from msgspec import Struct

_GST_PERCENT = 5
_PROVINCIAL_TAXES = {"CA-BC": ("PST", 7), "CA-MB": ("RST", 7), "CA-SK": ("PST", 6)}
"""The name and percentage of each retail sales tax that is charged beside Canada's GST."""
_HST_PERCENTS = ("13", "14", "15")
_HST_PROVINCES = ("CA-NB", "CA-NL", "CA-NS", "CA-ON", "CA-PE")
FEDERAL_NAME = re.compile(r"\b(GST|TPS)\b")
PROVINCIAL_NAME = re.compile(r"\b([PQR]ST|TV[PQ])\b")


class BookedTax(Struct, frozen=True):
    """One jurisdiction's part of an entry's tax. The rate is "0" if the entry is exempt from it."""

    place: str
    name: str
    percent: str
    tax_minor: int


def is_value_added(tax: BookedTax) -> bool:
    """Return whether a tax is a VAT or GST, and not a retail sales tax, which a business does not get back."""
    return not tax.place.startswith(("US", *_PROVINCIAL_TAXES))


def get_tax_office(place: str) -> str:
    """Return the place with which a place's tax is filed. Canada has one return for GST and HST."""
    return "CA" if place in _HST_PROVINCES else place


def assign_tax(tax: BookedTax) -> tuple[BookedTax, ...]:
    """Return a row of a seller's tax table under the governments that levy it.

    A seller may have entered Canada's GST for a province, alone or in one rate with the province's own tax.
    """
    name = tax.name.upper().replace(".", "")
    is_federal = FEDERAL_NAME.search(name)
    if not tax.place.startswith("CA-") or (PROVINCIAL_NAME.search(name) and not is_federal):
        return (tax,)
    if tax.percent == str(_GST_PERCENT) or (is_federal and tax.percent == "0"):
        return (BookedTax("CA", tax.name or "GST", tax.percent, tax.tax_minor),)
    parts = split_tax(tax.place, tax.percent, tax.tax_minor)
    return parts if len(parts) > 1 else (tax,)


def split_tax(place: str, percent: str, tax_minor: int) -> tuple[BookedTax, ...]:
    """Return the taxes that a rate stands for by law in a state or province, if that is certain; else nothing."""
    country, _, region = place.partition("-")
    if country == "US" and tax_minor and re.fullmatch("[A-Z]{2}", region):
        return (BookedTax(place, "", percent, tax_minor),)
    if country == "CA" and percent == str(_GST_PERCENT):
        return (BookedTax(country, "GST", percent, tax_minor),)
    if place in _HST_PROVINCES and percent in _HST_PERCENTS:
        return (BookedTax(place, "HST", percent, tax_minor),)
    name, provincial_percent = _PROVINCIAL_TAXES.get(place, ("", 0))
    if not name or percent != str(_GST_PERCENT + provincial_percent):
        return ()
    federal_minor = round(Fraction(tax_minor * _GST_PERCENT, int(percent)))
    federal = BookedTax("CA", "GST", str(_GST_PERCENT), federal_minor)
    return federal, BookedTax(place, name, str(provincial_percent), tax_minor - federal_minor)
