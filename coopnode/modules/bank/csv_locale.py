"""What a bank's CSV export leaves to its reader's language and country. Names and formats come from the CLDR."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from functools import cache
from typing import TYPE_CHECKING

from coopnode.common.i18n import is_current_currency

if TYPE_CHECKING:
    from babel import Locale  # imported on first use to keep startup fast

_LATIN = "en de fr es it nl pt pl cs hu ro sv da nb fi tr"
_SCRIPTS = {
    "[\u0370-\u03ff]": "el", "[\u0400-\u04ff]": "ru uk bg sr", "[\u0590-\u05ff]": "he", "[\u0600-\u06ff]": "ar fa",
    "[\u0e00-\u0e7f]": "th", "[\u3040-\u9fff]": "zh zh_Hant ja", "[\uac00-\ud7af]": "ko",
}  # fmt: skip
_CODE_PAGES = {
    "cp1250": "PL CZ SK HU SI HR RO", "cp1251": "RU UA BG BY KZ MK", "cp1253": "GR", "cp1254": "TR", "cp1255": "IL",
    "cp1257": "EE LV LT", "cp874": "TH", "cp932": "JP", "gb18030": "CN", "cp949": "KR", "cp950": "TW HK",
}  # fmt: skip
_IBAN = re.compile("([A-Z]{2})[0-9]{2}(?: ?[A-Z0-9]){11,30}")


def get_country(time_zone: str) -> str:
    """Return the country of an IANA time zone, or ""."""
    from babel.core import get_global

    zones = get_global("zone_territories")
    country = str(zones.get(time_zone) or zones.get(get_global("zone_aliases").get(time_zone, ""), ""))
    return country if country.isalpha() else ""


def get_code_page(country: str) -> str:
    """Return the encoding of a country's files that are not Unicode."""
    return next((name for name, countries in _CODE_PAGES.items() if country in countries.split()), "cp1252")


def get_date_order(country: str, currency: str) -> str:
    """Return the order in which a country writes dates, or "" if the account is in a foreign currency."""
    from babel.numbers import get_territory_currencies

    if currency not in get_territory_currencies(country) or not (locale := _find_locale(country)):
        return ""
    return "".join(dict.fromkeys(re.findall("[dmy]", locale.date_formats["short"].pattern.lower())))


def find_month(name: str) -> int:
    """Return the number of a month from its full or short name, or 0."""
    numbers = {_load_months(language).get(name.casefold(), 0) for language in _list_languages(name)} - {0}
    return numbers.pop() if len(numbers) == 1 else 0


def looks_foreign(currency: str, header: str, constants: Sequence[str], lines: Sequence[str]) -> bool:
    """Return whether the header's script, the account's IBAN or most lines speak against an assumed currency."""
    from babel.numbers import get_territory_currencies

    if re.search("[\u0080-\u00ff]{4}|\ufffd.?\ufffd", header):  # another country's code page
        return True
    if re.search(r"[^\W\x00-\u036f\u1e00-\u1eff]", header):
        locale = _find_locale(currency[:2])  # an ISO 4217 code starts with its country
        if locale is None or locale.language not in _list_languages(header) or locale.language in _LATIN.split():
            return True
    homes = [get_territory_currencies(match[1]) for text in constants if (match := _IBAN.fullmatch(text))]
    if any(homes) and not any(currency in codes for codes in homes):
        return True
    codes = Counter(code for line in lines for code in set(re.findall(r"\b[A-Z]{3}\b", line)))
    return currency not in codes and any(2 * n > len(lines) and is_current_currency(code) for code, n in codes.items())


def _list_languages(text: str) -> list[str]:
    return next((languages for script, languages in _SCRIPTS.items() if re.search(script, text)), _LATIN).split()


def _find_locale(country: str) -> Locale | None:
    from babel import Locale, UnknownLocaleError
    from babel.core import get_global

    spoken = get_global("territory_languages").get(country, {})
    try:
        return Locale.parse(f"{max(spoken, key=lambda name: spoken[name]['population_percent'])}_{country}")
    except (UnknownLocaleError, ValueError):
        return None


@cache
def _load_months(language: str) -> dict[str, int]:
    from babel import Locale

    months = Locale.parse(language).months["format"]
    return {name.casefold().strip("."): n for width in ("wide", "abbreviated") for n, name in months[width].items()}
