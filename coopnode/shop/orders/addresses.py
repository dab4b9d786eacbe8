"""Check postal addresses by country, with Google's address metadata (libaddressinput)."""

from __future__ import annotations

import re
from contextlib import suppress
from functools import cache
from importlib import resources
from itertools import zip_longest

from msgspec import Struct

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import Message, get_country_name
from coopnode.shop.orders.schemas import PostalAddress

FIELD_LABELS = {
    "name": Message("name"),
    "street": Message("street address"),
    "postcode": Message("postal code"),
    "city": Message("city"),
    "country": Message("country"),
}


class AddressRegion(Struct, frozen=True):
    """A state or province."""

    code: str
    """ISO 3166-2, without the country."""
    name: str
    postcode_prefix: str
    """A regular expression for the start of its postal codes; may be empty."""


class AddressRules(Struct, frozen=True):
    """What a country's postal service expects."""

    requires_postcode: bool = True
    postcode_pattern: str = ".*"
    postcode_example: str = ""
    regions: tuple[AddressRegion, ...] = ()
    """Empty unless an address needs one."""


@cache
def list_country_codes() -> frozenset[str]:
    """Return the ISO 3166-1 alpha-2 codes, from the time zone database."""
    table = (resources.files("tzdata") / "zoneinfo" / "iso3166.tab").read_text("utf-8")
    return frozenset(line[:2] for line in table.splitlines() if not line.startswith("#"))


def get_address_rules(country: str) -> AddressRules:
    """Return a country's rules. An unknown country needs a postal code, of any form."""
    return _load_rules(country) if country in list_country_codes() else AddressRules()


@cache
def _load_rules(country: str) -> AddressRules:
    import i18naddress  # imported on first use to keep startup fast

    data: dict[str, str] = {}
    with suppress(ValueError):  # a territory without rules of its own
        data = i18naddress.load_validation_data(country)[country]
    required = data.get("require", "")
    regions = []
    if "S" in required and "sub_isoids" in data:
        names = data.get("sub_lnames") or data.get("sub_names") or data["sub_keys"]
        columns = (text.split("~") for text in (data["sub_keys"], data["sub_isoids"], names, data.get("sub_zips", "")))
        for key, iso_code, name, prefix in zip_longest(*columns, fillvalue=""):
            code = iso_code or key  # the US armed forces and some territories have only a postal abbreviation
            if re.fullmatch("[A-Z0-9]{1,3}", code):
                regions.append(AddressRegion(code, name, prefix))
    return AddressRules("Z" in required, data.get("zip", ".*"), data.get("zipex", "").partition(",")[0], tuple(regions))


def list_missing_fields(address: PostalAddress) -> list[str]:
    """Return the names of the required fields that are empty."""
    return [
        name
        for name in FIELD_LABELS
        if not getattr(address, name).strip()
        and (name != "postcode" or get_address_rules(address.country).requires_postcode)
    ]


def parse_postcode(country: str, text: str) -> str:
    """Return a postal code as its country writes it. Empty values are accepted.

    Case, separators and a country prefix, as in CH-6003, do not matter. Raises InvalidInputError if the country code or
    the postal code cannot exist.
    """
    if country and country not in list_country_codes():
        raise InvalidInputError(
            "'{text}' is not a country code. Use the two letters of ISO 3166-1, such as DE.",
            text=truncate_input(country),
        ).for_field("country")
    if not text:
        return ""
    rules = get_address_rules(country)
    entered = " ".join(text.upper().split())
    bare = re.sub("^[A-Z]{1,3} ?- ?", "", entered)
    compact = re.sub("[ -]", "", bare)
    separator = re.search("[ -]", rules.postcode_example)
    separated = (
        compact if separator is None else compact[: separator.start()] + separator[0] + compact[separator.start() :]
    )
    for candidate in (entered, bare, compact, separated, f"{country}-{compact}"):
        if re.fullmatch(rules.postcode_pattern, candidate, re.ASCII):
            return candidate
    raise InvalidInputError(
        "'{text}' is not a postal code in {country}. Enter one such as {example}.",
        text=truncate_input(text),
        country=get_country_name(country),
        example=rules.postcode_example,
    ).for_field("postcode")


def check_region(address: PostalAddress) -> None:
    """Raise InvalidInputError if the country's addresses need a state, and this one's is unknown or does not match."""
    regions = get_address_rules(address.country).regions
    matches = [region for region in regions if region.code == address.region.upper()]
    if regions and not matches:
        raise InvalidInputError("Choose your state or province.").for_field("region")
    if matches and address.postcode and not any(re.match(row.postcode_prefix, address.postcode) for row in matches):
        raise InvalidInputError(
            "The postal code {postcode} is not in {region}. Check both.",
            postcode=address.postcode,
            region=matches[0].name,
        ).for_field("region")
