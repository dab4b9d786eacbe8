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
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from string import Formatter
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
_NUMBER_PATTERN = re.compile(r"([0-9]+)(?:\.([0-9]+))?")
_current_locale: ContextVar[str] = ContextVar("locale", default=ENGLISH)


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


@dataclass(frozen=True, slots=True, init=False)
class Message:
    """A text that is translated when it is displayed, not when it is created.

    Use it for errors and for texts that are stored or sent to another process; msgspec can serialize it. `str()` gives
    the English text. Example: `Message("Row {row} has no {field}.", row=3, field=Message("price"))`.

    Placeholders use `str.format` syntax. `{count:,}` groups digits as the locale does, `{time:datetime}` formats
    milliseconds since the epoch, and `{text:sentence}` adds a capital letter and a period.
    """

    id: str
    """The English template, which is also the key in the gettext catalogs."""
    values: dict[str, str | int | float | Message]

    def __init__(self, id: str, /, **values: object) -> None:
        object.__setattr__(self, "id", id)
        object.__setattr__(self, "values", {name: _to_message_value(value) for name, value in values.items()})

    def __str__(self) -> str:
        """Return the text in English."""
        with use_locale(ENGLISH):
            return self.translate()

    def translate(self, formatter: MessageFormatter | None = None) -> str:
        """Return the text in the current locale."""
        template = _(self.id) if self.id else ""
        if not self.values:  # the text may come from elsewhere and contain braces
            template = template.replace("{", "{{").replace("}", "}}")
        return (formatter or MessageFormatter()).vformat(template, (), self.values)


def _to_message_value(value: object) -> str | int | float | Message:
    if isinstance(value, Exception):
        value = getattr(value, "message", value)
    return value if isinstance(value, Message) or type(value) in (int, float) else str(value)  # type: ignore[return-value]


class MessageFormatter(Formatter):
    """Fills in a message's placeholders as plain text."""

    def format_field(self, value: Any, format_spec: str) -> str:
        """Format one value for the current locale."""
        if isinstance(value, Message):
            value = value.translate(self)
        if format_spec == "datetime":
            return format_datetime(value)
        if format_spec == "sentence":
            return f"{value[:1].upper()}{value[1:].rstrip('.')}."
        return format_integer(value) if format_spec == "," else format(value, format_spec)


def translate_message(text: Message | Exception | str) -> str:
    """Return a message, or the message of an error, in the current locale. A string is treated as a message ID."""
    value = _to_message_value(text)
    return (value if isinstance(value, Message) else Message(str(value))).translate()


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
def _load_translations(language: str) -> gettext.NullTranslations:
    if language == ENGLISH:
        return gettext.NullTranslations()
    return gettext.translation(DOMAIN, LOCALE_DIR, [language], fallback=True)
