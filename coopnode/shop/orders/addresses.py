"""Check, parse and format postal addresses by country, with Google's address metadata (libaddressinput)."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from importlib import resources
from itertools import zip_longest
from typing import Protocol

from msgspec import Struct

from coopnode.common.country_defaults import EU_COUNTRIES
from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import Message, get_country_name
from coopnode.common.regions import parse_country
from coopnode.shop.orders.schemas import PostalAddress

FIELD_LABELS = {
    "name": Message("name"),
    "street": Message("street address"),
    "postcode": Message("postal code"),
    "city": Message("city"),
    "country": Message("country"),
}
_MISSING_POSTCODES = {("US", "MD"): "20588", ("US", "MO"): "72643", ("US", "TX"): "73960", ("US", "VA"): "20598"}
"""Postal codes with a neighboring state's prefix that Google's metadata lacks. Like its own, they match both states."""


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
    layout: str = "%Z %C %S"
    """The lines below the street, with %C for the city, %S for the state and %Z for the postal code."""

    @property
    def is_city_first(self) -> bool:
        """Whether the city precedes the postal code."""
        return self.layout.index("%C") < self.layout.index("%Z")


class AddressLocality(Protocol):
    """The part of an address below the street."""

    @property
    def postcode(self) -> str:
        """The postal code."""

    @property
    def city(self) -> str:
        """The city."""

    @property
    def region(self) -> str:
        """The code of the state or province."""

    @property
    def country(self) -> str:
        """The country code."""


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
                missing = _MISSING_POSTCODES.get((country, code))
                regions.append(AddressRegion(code, name, f"{prefix}|{missing}" if prefix and missing else prefix))
    example = data.get("zipex", "").partition(",")[0]
    return AddressRules("Z" in required, data.get("zip", ".*"), example, tuple(regions), _extract_layout(data))


def _extract_layout(data: dict[str, str]) -> str:
    layout = data.get("lfmt") or data.get("fmt", "%Z %C")
    layout = layout.replace(data.get("postprefix", "") + "%Z", "%Z")  # the country has a line of its own
    layout = "\n".join(re.sub("%[^CSZ]", "", line) for line in layout.split("%n") if re.search("%[CSZ]", line))
    # What was entered is shown, even if the postal service does not need it.
    if "%C" not in layout:
        layout = "%C\n" + layout
    for field in ("%Z", "%S"):
        if field not in layout:
            layout = layout.replace("%C", f"%C {field}")
    return layout


def format_locality(address: AddressLocality) -> list[str]:
    """Return the lines between street and country, as that country writes them: "Houston, TX 77002", "10115 Berlin"."""
    region = address.region or suggest_region(address.country, address.postcode)
    values = {"%C": address.city, "%S": region, "%Z": address.postcode}
    layout = get_address_rules(address.country).layout
    lines = (re.sub("%[CSZ]", lambda field: values[field[0]], line) for line in layout.splitlines())
    return list(filter(None, (" ".join(line.split()).strip(" ,-/") for line in lines)))


def format_address_line(address: PostalAddress) -> str:
    """Return the street and the locality on one line."""
    return ", ".join([*address.street.splitlines(), *format_locality(address)])


def find_region(country: str, postcode: str) -> str:
    """Return the code of the state or province that a postal code lies in, or "" if it is unknown or ambiguous."""
    codes = {
        region.code
        for region in get_address_rules(country).regions
        if region.postcode_prefix and re.match(region.postcode_prefix, postcode.strip().upper())
    }
    return codes.pop() if len(codes) == 1 else ""


def suggest_region(country: str, postcode: str) -> str:
    """Like `find_region`, but "" in the EU, where a business address does without one."""
    return "" if country in EU_COUNTRIES else find_region(country, postcode)


def parse_region(country: str, text: str) -> str:
    """Return the code of a state or province, given as "TX", "US-TX" or "Texas". Raises InvalidInputError."""
    entered = text.strip().upper().removeprefix(f"{country}-")
    regions = get_address_rules(country).regions
    for region in regions:
        if entered in (region.code, region.name.upper()):
            return region.code
    if not entered or (not regions and re.fullmatch("[A-Z0-9]{1,3}", entered)):
        return entered
    raise InvalidInputError(
        "'{text}' is not a state or province of this country. Enter its code, or leave it blank.",
        text=truncate_input(text),
    ).for_field("region")


def parse_address_text(text: str, country: str) -> PostalAddress:
    """Split free text such as "1 Main St, Austin, TX 78701". Text that is not understood is returned as the street.

    The region is the one that the text names, if any; see `find_region`.
    """
    rules = get_address_rules(country)
    body = text.strip()
    if last_part := re.fullmatch(r"(?s)(.+)[\n,]([^\d\n,]+)", body):
        with suppress(InvalidInputError):
            if parse_country(last_part[2]) == country:
                body = last_part[1]
    pattern = rules.postcode_pattern if rules.postcode_example else r"\d[\d -]{2,7}\d(?: ?[A-Z]{2})?"
    postcode = rf"(?:[A-Z]{{1,2}}-)?(?P<postcode>{pattern})"
    names = "|".join(re.escape(name) for region in rules.regions for name in (region.code, region.name)) or "(?!)"
    street = r"(?:(?P<street>.+?)[\n,]\s*)??"
    region = rf"(?:[\s,]+(?P<region>{names}))?"
    if rules.is_city_first:
        # What follows the postal code is the country, as in "USA".
        locality = rf"(?P<city>[^\d\s,][^\d\n,]*?){region}[\s,]+{postcode}(?:[\s,]\D*)?"
    else:
        locality = rf"{postcode} +(?P<city>[^\s,][^\n,]*?){region}"
    parts = re.fullmatch(street + locality, body, re.DOTALL | re.IGNORECASE | re.ASCII)
    if parts is None or parts["city"].upper() in (region.code for region in rules.regions):
        return PostalAddress(street=text, country=country)
    return PostalAddress(
        street=(parts["street"] or "").strip(" ,\r\n"),
        postcode=parts["postcode"].upper(),
        city=parts["city"].strip(),
        region=parse_region(country, parts["region"] or ""),
        country=country,
    )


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
    zip_plus_four = f"{compact[:5]}-{compact[5:]}"  # The example is a short ZIP code, which has no separator.
    for candidate in (entered, bare, compact, separated, zip_plus_four, f"{country}-{compact}"):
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


def read_shipping_address(form: Mapping[str, str]) -> PostalAddress | None:
    """Return the optional address in a form's `shipping_` fields, not yet validated. A country alone is none."""
    names = ("street", "postcode", "city", "region", "country")
    fields = {name: form.get(f"shipping_{name}", "").replace("\r\n", "\n").strip() for name in names}
    if not (fields["street"] or fields["postcode"] or fields["city"]):
        return None
    return PostalAddress(**fields | {"region": fields["region"].upper()})
