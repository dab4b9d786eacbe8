"""Internationalization: translation, and locale-aware number and date formatting.

Source strings are English; translations are gettext catalogs in `locale/`. The locale is a context variable set per
request with `use_locale`, and defaults to English.
"""

from __future__ import annotations

import gettext as gettext
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from typing import Any

LANGUAGES = {"en": "English", "de": "Deutsch", "fr": "Français"}
ENGLISH = "en"
LOCALE_DIR = Path(__file__).parents[1] / "locale"
DOMAIN = "coopnode"

_SEPARATORS = {"en": (".", ","), "de": (",", "."), "fr": (",", "\u202f")}
"""The decimal separator and the thousands separator."""
_MONTHS = {
    "en": "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec",
    "de": "Jan. Feb. März Apr. Mai Juni Juli Aug. Sep. Okt. Nov. Dez.",
    "fr": "janv. févr. mars avr. mai juin juil. août sept. oct. nov. déc.",
}
_VALUE_PATTERN = "((?:(?!: ).)+?)"
"""Matches a value in an error message. It cannot contain ": ", which starts the next part."""
_NUMBER_PATTERN = re.compile(r"([0-9]+)(?:\.([0-9]+))?")
_current_locale: ContextVar[str] = ContextVar("spoken", default=ENGLISH)


@contextmanager
def use_locale(language: str) -> Iterator[None]:
    """Set the locale, a key of `LANGUAGES`, for the duration of the block."""
    token = _current_locale.set(language)
    try:
        yield
    finally:
        _current_locale.reset(token)


def get_locale() -> str:
    """Return the current locale."""
    return _current_locale.get()


def _(text: str, /, **values: Any) -> str:
    """Translate `text` and fill in its `{name}` placeholders."""
    translated = _load_translations(get_locale()).gettext(text)
    return translated.format_map(values) if values else translated


def ngettext(singular: str, plural: str, number: int, /, **values: Any) -> str:
    """Translate a message with plural forms. `{number}` is the formatted number."""
    translated = _load_translations(get_locale()).ngettext(singular, plural, number)
    return translated.format_map({"number": format_integer(number)} | values)


def translate_message(text: str) -> str:
    """Translate an already formatted English message, such as an error; return it unchanged if unknown.

    Messages containing values are matched against catalog entries like `'{1}' is not a number`.
    """
    if not text or get_locale() == ENGLISH:
        return text
    translated = _load_translations(get_locale()).gettext(text)
    if translated != text:
        return translated
    for pattern, translation in _get_message_patterns(get_locale()):
        match = pattern.fullmatch(text)
        if match is not None:
            return translation.format("", *match.groups())
    prefix, colon, rest = text.partition(": ")  # "row 3: price: ..."
    return f"{translate_message(prefix)}{colon}{translate_message(rest)}" if colon else text


def format_integer(number: int) -> str:
    """Format an integer with thousands separators: "10,000"."""
    return f"{number:,}".replace(",", _SEPARATORS[get_locale()][1])


def format_decimal(text: str) -> str:
    """Localize a number such as "1234.50": "1,234.50" or "1.234,50"."""

    def localize(match: re.Match[str]) -> str:
        integer, fraction = match.groups()
        return format_integer(int(integer)) + (f"{_SEPARATORS[get_locale()][0]}{fraction}" if fraction else "")

    return _NUMBER_PATTERN.sub(localize, text, count=1)


def format_date(time: datetime) -> str:
    """Format a date: "14 Mar 2027"."""
    dot = "." if get_locale() == "de" else ""
    return f"{time.day}{dot} {_MONTHS[get_locale()].split()[time.month - 1]} {time.year}"


def format_datetime(time_ms: int) -> str:
    """Format a timestamp in UTC: "14 Mar 2027, 18:00 UTC"."""
    try:
        time = datetime.fromtimestamp(time_ms / 1000, UTC)
    except (OverflowError, ValueError, OSError):
        return _("the far future")
    return f"{format_date(time)}, {time:%H:%M} UTC"


def split_datetimes(text: str) -> Iterator[tuple[str, datetime | None]]:
    """Split text at timestamps produced by `format_datetime`, yielding (text, datetime or None)."""
    months = _MONTHS[get_locale()].split()
    pattern = re.compile(rf"(\d{{1,2}})\.? ({'|'.join(map(re.escape, months))}) (\d{{4}}), (\d\d):(\d\d) UTC")
    end = 0
    for match in pattern.finditer(text):
        date, month, year, hour, minute = match.groups()
        yield text[end : match.start()], None
        yield match[0], datetime(int(year), months.index(month) + 1, int(date), int(hour), int(minute), tzinfo=UTC)
        end = match.end()
    yield text[end:], None


def negotiate_locale(accept_language: str) -> str:
    """Choose a locale from an Accept-Language header, defaulting to English."""
    candidates: list[tuple[float, int, str]] = []
    for index, part in enumerate(accept_language[:500].split(",")):
        tag, _unused, weight = part.strip().partition(";")
        quality = re.fullmatch(r"\s*q=([01](?:\.[0-9]{0,3})?)\s*", weight)
        candidates.append((-float(quality[1]) if quality else -1.0, index, tag.strip().lower().partition("-")[0]))
    return find_supported_locale(tag for quality, _index, tag in sorted(candidates) if quality) or ENGLISH


def find_supported_locale(tags: Iterable[str]) -> str | None:
    """Return the first supported language among `tags`, or None."""
    return next((tag for tag in tags if tag in LANGUAGES), None)


@cache
def _get_message_patterns(language: str) -> list[tuple[re.Pattern[str], str]]:
    """Return (pattern, translation) for each message with numbered placeholders, longest first."""
    messages: dict[object, str] = getattr(
        _load_translations(language), "_catalog", {}
    )  # gettext has no public way to list messages
    templates = [text for text in messages if isinstance(text, str) and "{1}" in text]
    parts = {text: re.split(r"\{[0-9]\}", text) for text in templates}
    return [
        (re.compile(_VALUE_PATTERN.join(map(re.escape, parts[text])), re.S), messages[text])
        for text in sorted(templates, key=len, reverse=True)
    ]


@cache
def _load_translations(language: str) -> gettext.NullTranslations:
    if language == ENGLISH:
        return gettext.NullTranslations()
    return gettext.translation(DOMAIN, LOCALE_DIR, [language], fallback=True)
