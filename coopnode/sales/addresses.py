"""Check postal addresses: the country code, the postcode, and the fields that a carrier needs."""

from __future__ import annotations

import re
from functools import cache
from importlib import resources

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import Message
from coopnode.sales.schemas import PostalAddress

# From the Universal Postal Union's list of countries that do not require postal codes.
_WITHOUT_POSTCODES = (
    "AE AG AO AW BF BI BJ BO BS BW BZ CD CF CG CI CK CM CW DJ DM ER FJ GA GD GH GM GQ GY HK IE JM KI KM KP LY ML MO MR"
    " NR NU QA RW SB SC SL SR SS ST SX SY TD TG TK TL TO TV UG VU YE ZW"
)
_COUNTRIES_BY_DIGITS = {
    4: "AU AT BE BG CH DK HU LI LU NO NZ SI ZA",
    5: "CZ DE EE ES FI FR GR HR IT MX PL SE SK",
    7: "JP PT",
}
_POSTCODE_DIGITS = {code: digits for digits, codes in _COUNTRIES_BY_DIGITS.items() for code in codes.split()}
FIELD_LABELS = {
    "name": Message("name"),
    "street": Message("street address"),
    "postcode": Message("postal code"),
    "city": Message("city"),
    "country": Message("country"),
}


@cache
def list_country_codes() -> frozenset[str]:
    """Return the ISO 3166-1 alpha-2 codes, from the time zone database."""
    table = (resources.files("tzdata") / "zoneinfo" / "iso3166.tab").read_text("utf-8")
    return frozenset(line[:2] for line in table.splitlines() if not line.startswith("#"))


def uses_postcodes(country: str) -> bool:
    """Return whether addresses in a country need a postcode. True if the country is unknown."""
    return country not in _WITHOUT_POSTCODES.split()


def list_missing_fields(address: PostalAddress) -> list[str]:
    """Return the names of the required fields that are empty."""
    return [
        name
        for name in FIELD_LABELS
        if not getattr(address, name).strip() and (name != "postcode" or uses_postcodes(address.country))
    ]


def check_country_and_postcode(country: str, postcode: str) -> None:
    """Raise InvalidInputError if the country code or the postcode cannot exist. Empty values are accepted."""
    if country and country not in list_country_codes():
        raise InvalidInputError(
            "'{text}' is not a country code. Use the two letters of ISO 3166-1, such as DE.",
            text=truncate_input(country),
        )
    digits, expected = len(re.findall("[0-9]", postcode)), _POSTCODE_DIGITS.get(country)
    if postcode and expected is not None and digits != expected:
        raise InvalidInputError(
            "'{text}' is not a postal code in {country}: expected {count} digits.",
            text=truncate_input(postcode),
            country=country,
            count=expected,
        )


def join_labels(labels: list[Message]) -> Message:
    """Return one or more labels as a comma-separated list that is translated when it is displayed."""
    first, *others = labels
    return Message("{first}, {others}", first=first, others=join_labels(others)) if others else first
