"""Countries, currencies and languages: lists to choose from, and parsing of codes and names.

The data comes from the Unicode CLDR through Babel. Names are in the current locale.
"""

from __future__ import annotations

import os
import re
import unicodedata
from collections.abc import Callable, Iterable, Sequence
from datetime import datetime
from functools import cache
from zoneinfo import available_timezones

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.unicode import normalize_unicode

Choices = Sequence[tuple[str, str]]
"""(code, name) pairs in display order."""

_NOT_COUNTRIES = frozenset({"AC", "CP", "CQ", "DG", "EA", "EU", "EZ", "IC", "QO", "TA", "UN", "XA", "XB", "ZZ"})
"""CLDR territories that are not in ISO 3166-1. Kosovo (XK) is kept, because banks and carriers use it."""
_LANGUAGE_TAG = re.compile(r"([A-Za-z]{2,3})((?:-[A-Za-z0-9]{2,8})*)")


def list_countries(codes: Iterable[str] | None = None) -> Choices:
    """Return the given countries, or all, by name."""
    if codes is None:
        return _list_countries(i18n.get_locale())
    return _sort_by_name((code, i18n.get_country_name(code)) for code in codes)


@cache
def list_time_zones() -> Choices:
    """Return the IANA time zones that are named after a place."""
    names = sorted(name for name in available_timezones() if "/" in name and not name.startswith("Etc/"))
    return [(name, name.replace("_", " ")) for name in names]


def suggest_time_zone(country: str) -> str:
    """Return a country's time zone. If it has several, return this computer's if that is one of them, or else ""."""
    from babel.core import get_global

    names = sorted(get_global("territory_zones").get(country, ()))
    zones = filter(None, map(i18n.find_zone, names))
    offsets = {tuple(datetime(2027, month, 1, tzinfo=zone).utcoffset() for month in (1, 7)) for zone in zones}
    if len(offsets) == 1:
        return str(names[0])
    local = (os.environ.get("TZ") or os.path.realpath("/etc/localtime")).removeprefix(":").rpartition("zoneinfo/")[2]
    return local if get_global("zone_aliases").get(local, local) in names else ""


def suggest_currency(country: str) -> str:
    """Return a country's currency, or "" unless it has exactly one."""
    from babel.numbers import get_territory_currencies

    codes = get_territory_currencies(country)
    return codes[0] if len(codes) == 1 else ""


def suggest_language(country: str) -> str:
    """Return a country's most widely spoken official language if it has a translation, or else English."""
    language = next(iter(list_official_languages(country)), "")
    return language if language in i18n.LANGUAGES else "en"


def list_official_languages(country: str) -> tuple[str, ...]:
    """Return a country's official languages, the most widely spoken first."""
    from babel.languages import get_official_languages

    return get_official_languages(country, de_facto=True)


def list_currencies() -> Choices:
    """Return the currencies that are legal tender somewhere, by code: ("EUR", "EUR – Euro")."""
    return [(code, f"{code} – {name}") for code, name in _list_currencies(i18n.get_locale())]


def list_languages() -> Choices:
    """Return the languages that have an ISO 639-1 code, by name."""
    return _list_languages(i18n.get_locale())


def parse_country(text: str) -> str:
    """Return the ISO 3166-1 code for a code or a name in any supported language: "de", "Germany", "Allemagne".

    Raises:
        InvalidInputError: The text is neither.
    """
    if code := _find_code(text, _list_countries):
        return code
    raise InvalidInputError(
        "'{text}' is not a country. Use its name or its two-letter code, such as DE for Germany.",
        text=truncate_input(text),
    )


def parse_currency(text: str) -> str:
    """Return the ISO 4217 code for a code or a name: "eur", "Swiss franc". Raises InvalidInputError otherwise."""
    if (code := text.strip().upper()) in i18n.get_cldr_locale(i18n.ENGLISH).currencies:
        return code  # also a withdrawn currency, which old records may use
    if code := _find_code(text, _list_currencies) or "":
        return code
    raise InvalidInputError(
        "'{text}' is not a currency. Use its three-letter code, such as EUR.", text=truncate_input(text)
    )


def parse_language(text: str) -> str:
    """Return the language tag for a tag or a name: "DE", "de-CH", "German". Raises InvalidInputError otherwise."""
    tag = _LANGUAGE_TAG.fullmatch(text.strip())
    if tag and tag[1].lower() in i18n.get_cldr_locale(i18n.ENGLISH).languages:
        return tag[1].lower() + tag[2]
    if code := _find_code(text, _list_languages):
        return code
    raise InvalidInputError(
        "'{text}' is not a language. Use its name or its two-letter code, such as de for German.",
        text=truncate_input(text),
    )


def _find_code(text: str, list_choices: Callable[[str], Choices]) -> str | None:
    wanted = _fold(text.strip())
    for code, _name in list_choices(i18n.ENGLISH):
        if code.lower() == wanted:
            return code
    codes = {code for language in i18n.LANGUAGES for code, name in list_choices(language) if _fold(name) == wanted}
    return codes.pop() if len(codes) == 1 else None


@cache
def _list_countries(language: str) -> Choices:
    names = {str(code): name for code, name in i18n.get_cldr_locale(language).territories.items()}
    return _sort_by_name((code, names[code]) for code in names if code.isalpha() and code not in _NOT_COUNTRIES)


@cache
def _list_currencies(language: str) -> Choices:
    from babel.core import get_global

    periods = (period for territory in get_global("territory_currencies").values() for period in territory)
    codes = {code for code, _start, end, is_tender in periods if is_tender and end is None}
    names = i18n.get_cldr_locale(language).currencies
    return [(code, names.get(code, code)) for code in sorted(codes)]


@cache
def _list_languages(language: str) -> Choices:
    names = {str(code): name for code, name in i18n.get_cldr_locale(language).languages.items()}
    return _sort_by_name((code, names[code]) for code in names if len(code) == len("en"))


def _sort_by_name(choices: Iterable[tuple[str, str]]) -> Choices:
    return sorted(choices, key=lambda choice: _fold(choice[1]))


def _fold(name: str) -> str:
    return "".join(char for char in normalize_unicode("NFD", name.casefold()) if not unicodedata.combining(char))
