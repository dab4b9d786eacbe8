"""Internationalization: translation, and locale-aware number and date formatting.

Source strings are English; translations are gettext catalogs in `locale/`. The locale is a context variable set per
request with `use_locale`, and defaults to English. Formats are those of the reader's region, or else of the shop's
country. They come from the Unicode CLDR through Babel, which is imported on first use to keep the command line fast.
"""

from __future__ import annotations

import gettext as gettext
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from copy import copy
from dataclasses import dataclass
from datetime import UTC, date, datetime, tzinfo
from decimal import Decimal, localcontext
from functools import cache, lru_cache, reduce
from pathlib import Path
from string import Formatter
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from babel import Locale

LANGUAGES = {"en": "English", "de": "Deutsch", "fr": "Français"}
ENGLISH = "en"
LOCALE_DIR = Path(__file__).parents[1] / "locale"
DOMAIN = "coopnode"

_CLDR_LOCALES = {ENGLISH: "en_GB"}
"""Formatting locale overrides. Plain "en" would mean American formats, which put the month before the day."""
_MASK_DIGITS = str.maketrans("0123456789", "1" * 10)
_MAX_DIGITS = 400
"""Decimal precision for formatting. Peers can send any float, which has up to 309 digits; Python defaults to 28."""
OFFSET_PATTERN = r"[+-][0-9]{2}:[0-9]{2}"
_DAY_MS = 86_400_000
_current_zone: ContextVar[tzinfo] = ContextVar("zone", default=UTC)
_current_locale: ContextVar[str] = ContextVar("locale", default=ENGLISH)
_current_country: ContextVar[str] = ContextVar("country", default="")


@contextmanager
def use_locale(tag: str) -> Iterator[None]:
    """Set the locale for the duration of the block: a key of `LANGUAGES`, or a result of `parse_locale`."""
    token = _current_locale.set(tag)
    try:
        yield
    finally:
        _current_locale.reset(token)


@contextmanager
def use_country(country: str) -> Iterator[None]:
    """Set the shop's country for the duration of the block. It decides what the locale leaves open."""
    token = _current_country.set(country)
    try:
        yield
    finally:
        _current_country.reset(token)


def get_country() -> str:
    """Return the country set by `use_country`, or ""."""
    return _current_country.get()


@contextmanager
def use_zone(zone: tzinfo) -> Iterator[None]:
    """Set the time zone in which timestamps are formatted, for the duration of the block."""
    token = _current_zone.set(zone)
    try:
        yield
    finally:
        _current_zone.reset(token)


def get_zone() -> tzinfo:
    """Return the current time zone, by default UTC."""
    return _current_zone.get()


def find_zone(name: str | None) -> tzinfo | None:
    """Return the zone for an IANA name or an offset such as "+01:00", or None if it is unknown."""
    if not name:
        return None
    from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

    try:
        return datetime.strptime(name, "%z").tzinfo if re.fullmatch(OFFSET_PATTERN, name) else ZoneInfo(name)
    except (ZoneInfoNotFoundError, ValueError, OSError, TypeError):  # TypeError if the name leads through a module.
        return None


def get_locale() -> str:
    """Return the current language, a key of `LANGUAGES`."""
    return _current_locale.get()[:2]


def get_locale_tag() -> str:
    """Return the current language with the region whose formats apply, if any: "en-US", "de"."""
    return _add_region(_current_locale.get(), _current_country.get())


@lru_cache(maxsize=256)
def _add_region(tag: str, country: str) -> str:
    if "-" in tag or not country:
        return tag
    from babel.languages import get_official_languages

    # Someone who reads a German shop in English does not expect decimal commas.
    return parse_locale(f"{tag}-{country}") if tag in get_official_languages(country, de_facto=True) else tag


@lru_cache(maxsize=256)
def parse_locale(tag: str, default: str = ENGLISH) -> str:
    """Reduce a BCP 47 tag to its language and a region that has formats, or to *default* if it is not translated."""
    language, *subtags = tag.lower().split("-")
    if language not in LANGUAGES:
        return default
    if subtags and re.fullmatch("[a-z]{2}", subtags[0]):
        from babel import localedata

        if localedata.exists(f"{language}_{subtags[0].upper()}"):
            return f"{language}-{subtags[0].upper()}"
    return language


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
        with use_locale(ENGLISH), use_country(""):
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
        """Format the value of one message placeholder for the current locale."""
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
    return str(number) if 0 <= number < 1_000 else format_decimal(number)


def format_decimal(number: Decimal | int | str) -> str:
    """Format a number with all of its decimal places. "1234.50" becomes "1,234.50" or "1.234,50"."""
    return _format_number(str(number), None, get_locale_tag())


def format_scaled(value: int, places: int) -> str:
    """Format `value / 10**places` without trailing zeros. 2500 with three places is "2.5"."""
    while places and value % 10 == 0:
        value = value // 10
        places = places - 1
    return format_decimal(f"{value}e-{places}")


def format_currency(amount: Decimal, currency: str) -> str:
    """Format an amount with all of its decimal places: "€1,234.50", "1.234,50 €", "CHF 12.00"."""
    return _format_number(str(amount), currency, get_locale_tag())


@lru_cache(maxsize=2_048)
def _format_number(number_text: str, currency: str | None, language: str) -> str:
    """Format a number or currency amount. Babel is slow, so it is asked only once for each arrangement of digits."""
    plain = f"{Decimal(number_text):f}"
    template = _get_number_template(plain.translate(_MASK_DIGITS), currency, language)
    return template.format(*plain.lstrip("-").replace(".", ""))


@lru_cache(maxsize=1_024)
def _get_number_template(number_text: str, currency: str | None, language: str) -> str:
    """Return a format string with one field for each digit of a number whose digits are all 1, such as "-11.11"."""
    from babel import numbers

    number = Decimal(number_text)
    locale = get_cldr_locale(language)
    pattern = locale.decimal_formats[None] if currency is None else locale.currency_formats["standard"]
    if currency is not None and numbers.get_currency_symbol(currency, locale)[-1:].isalpha():
        # Babel does not apply CLDR's currency spacing, which separates a symbol that ends in a letter from the digits.
        pattern = numbers.parse_pattern(pattern.pattern.replace("¤#", "¤\u00a0#"))
    pattern = copy(pattern)
    pattern.frac_prec = (max(0, -int(number.as_tuple().exponent)),) * 2
    with localcontext(prec=_MAX_DIGITS):
        return str(pattern.apply(number, locale, currency=currency, currency_digits=False)).replace("1", "{}")


def format_calendar_date(day: date) -> str:
    """Format a date: "14 Mar 2027", "14.03.2027"."""
    from babel import dates

    return dates.format_date(day, "medium", get_cldr_locale(get_locale_tag()))


def format_day(text: str) -> str:
    """Format a YYYY-MM-DD date with its weekday: "Sun, 14 Mar 2027". Other text is returned as it is."""
    try:
        day = date.fromisoformat(text)
    except ValueError:
        return text
    return f"{get_weekday_names()[day.isoweekday()]}, {format_calendar_date(day)}"


def get_weekday_names() -> dict[int, str]:
    """Return the abbreviated weekday names by ISO number, starting with 1 for Monday."""
    names = get_cldr_locale(get_locale()).days["format"]["abbreviated"]
    return {number + 1: names[number] for number in range(7)}


def format_local_datetime(time: datetime) -> str:
    """Format a date and time without converting or naming its time zone: "14 Mar 2027, 08:05"."""
    from babel import dates

    clock = dates.format_time(time.time(), "short", locale=get_cldr_locale(get_locale_tag()))
    return f"{format_calendar_date(time)}, {clock}"


def format_date(time_ms: int, zone: tzinfo | None = None) -> str:
    """Format the `to_entered_date` of a timestamp, by default in the current zone: "14 Mar 2027"."""
    day = to_entered_date(time_ms, zone or get_zone())
    return _("the far future") if day == date.max else format_calendar_date(day)


def to_date(time_ms: int, zone: tzinfo) -> date:
    """Return the date of a timestamp, or `date.max` if it is out of range."""
    time = to_datetime(time_ms, zone)
    return date.max if time is None else time.date()


def to_entered_date(time_ms: int, zone: tzinfo) -> date:
    """Like `to_date`, but the first or last millisecond of a day in UTC stands for a date without a zone."""
    return to_date(time_ms, UTC if time_ms % _DAY_MS in (0, _DAY_MS - 1) else zone)


def to_entered_ms(time_ms: int, zone: tzinfo) -> int:
    """Return a time that is on `to_entered_date` in *zone*: noon for a date without a zone, or else the time itself."""
    if time_ms % _DAY_MS not in (0, _DAY_MS - 1):
        return time_ms
    day = to_date(time_ms, UTC)
    return int(datetime(day.year, day.month, day.day, 12, tzinfo=zone).timestamp()) * 1_000


def format_datetime(time_ms: int) -> str:
    """Format a timestamp in the current zone: "14 Mar 2027, 18:00 CET"."""
    time = to_datetime(time_ms, get_zone())
    return _("the far future") if time is None else f"{format_local_datetime(time)} {time.tzname()}"


def to_datetime(time_ms: int, zone: tzinfo = UTC) -> datetime | None:
    """Convert milliseconds since the epoch to a time in *zone*, or return None if the year would be out of range."""
    try:
        return datetime.fromtimestamp(time_ms / 1000, zone)
    except (OverflowError, ValueError, OSError):
        return None


@lru_cache(maxsize=256)
def is_current_currency(code: str) -> bool:
    """Return whether *code* is the ISO 4217 code of a currency that some country still uses, according to CLDR."""
    from babel.core import get_global

    periods = (period for territory in get_global("territory_currencies").values() for period in territory)
    return any(currency == code and end is None for currency, _start, end, _is_tender in periods)


def get_smallest_coin_minor(currency: str, exponent: int) -> int:
    """Return what CLDR rounds cash to, such as 5 for CAD. *exponent* is the number of the currency's decimals."""
    from babel.core import get_global

    *_unused, cash_digits, cash_rounding = get_global("currency_fractions").get(currency, (exponent, 0))
    return int(max(1, cash_rounding) * 10 ** max(0, exponent - cash_digits))


def get_country_name(code: str) -> str:
    """Return the name of a country in the current locale, or its ISO 3166-1 code if it is unknown."""
    return str(get_cldr_locale(get_locale()).territories.get(code, code))


def negotiate_locale(accept_language: str, language: str | None = None) -> str:
    """Choose a locale from an Accept-Language header, by default English. With *language*, choose only its region."""
    candidates: list[tuple[float, int, str]] = []
    for index, part in enumerate(accept_language[:500].split(",")):
        tag, _unused, weight = part.strip().partition(";")
        quality = re.fullmatch(r"\s*q=([01](?:\.[0-9]{0,3})?)\s*", weight)
        candidates.append((-float(quality[1]) if quality else -1.0, index, tag.strip()))
    tags = (parse_locale(tag, "") for quality, _index, tag in sorted(candidates) if quality)
    return next((tag for tag in tags if tag and tag.startswith(language or "")), language or ENGLISH)


def find_supported_locale(tags: Iterable[str]) -> str | None:
    """Return the first supported language among `tags`, or None."""
    return next((tag for tag in tags if tag in LANGUAGES), None)


@cache
def get_cldr_locale(language: str) -> Locale:
    """Return Babel's locale data for one of `LANGUAGES` or a result of `parse_locale`."""
    from babel import Locale

    return Locale.parse(_CLDR_LOCALES.get(language, language).replace("-", "_"))


@cache
def _load_translations(language: str) -> gettext.NullTranslations:
    if language == ENGLISH:
        return gettext.NullTranslations()
    return gettext.translation(DOMAIN, LOCALE_DIR, [language], fallback=True)


def format_month(month: int) -> str:
    """Format a YYYYMM number: "2026-12"."""
    return f"{month // 100}-{month % 100:02}"


def join_messages(messages: Iterable[Message]) -> Message:
    """Join one or more messages with commas."""
    return reduce(lambda first, second: Message("{first}, {second}", first=first, second=second), messages)


def join_sentences(sentences: Iterable[Message]) -> Message:
    """Join one or more messages with spaces."""
    return reduce(lambda first, second: Message("{first} {second}", first=first, second=second), sentences)


@lru_cache(maxsize=256)
def list_currency_symbols(currency: str) -> frozenset[str]:
    """Return a currency's CLDR symbols in English and in the official languages of its country: "FCFA", "Q"."""
    from babel import languages, localedata, numbers

    country = currency[:2]  # ISO 4217. A shared currency has none, and the same symbol everywhere.
    locales = (f"{language}_{country}" for language in languages.get_official_languages(country, de_facto=True))
    return frozenset(
        numbers.get_currency_symbol(currency, name) for name in ("en", *filter(localedata.exists, locales))
    )
