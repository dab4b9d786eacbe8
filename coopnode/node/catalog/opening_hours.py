"""Parsing and formatting of opening hours, stored in OpenStreetMap syntax.

Times are local to the shop. Its time zone is derived offline from its coordinates.
"""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.search import tokenizer

DAYS = ("Mo", "Tu", "We", "Th", "Fr", "Sa", "Su")
MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_DAY_ABBREVIATIONS = {
    "en": DAYS,
    "de": ("Mo", "Di", "Mi", "Do", "Fr", "Sa", "So"),
    "fr": ("lu", "ma", "me", "je", "ve", "sa", "di"),
}
_DAY_NAMES = (
    *("monday montag lundi", "tuesday dienstag mardi", "wednesday mittwoch mercredi", "thursday donnerstag jeudi"),
    *("friday freitag vendredi", "saturday samstag sonnabend samedi", "sunday sonntag dimanche"),
)
_CLOSED = re.compile(r"\b(?:closed|geschlossen|zu|ruhetag|fermee?|off)\b", re.IGNORECASE)
_HOLIDAYS = re.compile(r"\b(?:public holidays?|holidays|feiertage?|jours? feries?)\b", re.IGNORECASE)
_WORD = re.compile(r"[^\W\d_]+\.?")
_CLOCK = r"(\d{1,2})(?:[:.h](\d{2}))?(?: ?(?:h|uhr|o'clock)\b)?"
_SPAN = re.compile(rf"\b{_CLOCK} ?(?:-|–|to|bis|a) ?{_CLOCK}", re.IGNORECASE)
_DAILY = re.compile(r"\b(?:daily|every day|taglich|tous les jours)\b", re.IGNORECASE)
_AM_PM = re.compile(r"\b(\d{1,2})(?:[:.](\d{2}))? ?([ap])\.?m\b\.?", re.IGNORECASE)
_MONTH = r"([a-z]{3,})\.?"
_DAY_OF_MONTH = r"(\d{1,2})(?:\.|st|nd|rd|th|er)?"
_UNTIL = r" ?(?:-|–|to|bis|au) ?"
_MONTH_FIRST = re.compile(rf"{_MONTH} {_DAY_OF_MONTH}(?:{_UNTIL}(?:{_MONTH} )?{_DAY_OF_MONTH})?:? (\w.*)")
_DAY_FIRST = re.compile(rf"(?:{_DAY_OF_MONTH}(?: {_MONTH})?{_UNTIL})?{_DAY_OF_MONTH} {_MONTH}:? (\w.*)")
_FRENCH_TUESDAY = re.compile(rf"\bmar(?= {_SPAN.pattern})", re.IGNORECASE)
"""Followed by hours, which would otherwise be read as days in March."""
_DATED_RULE = re.compile(rf"(?:{'|'.join(MONTHS)}) \d\d(?!:)")
_COMPLETE_RULE = re.compile(r"(?::\d\d|\boff)$")
_WORD_BEFORE_HOURS = re.compile(r"(?<![\w-])(?P<word>[A-Za-z]{3,})\.? ?\d\d:\d\d")
"""Not the end of a range of months, as in "Jun-Aug 09:00-17:00"."""
_NOON = 12
"""Years accepted for a departure time."""


def parse_opening_hours(text: str) -> str:
    """Convert opening hours to OpenStreetMap syntax: "Mon-Fri 8-18" becomes "Mo-Fr 08:00-18:00".

    Rules are separated by semicolons or commas. One may start with a date or a period: "25-28 December closed".
    Raises InvalidInputError if they cannot be parsed.
    """
    from opening_hours import validate  # a large library

    plain = " ".join(text.replace("\n", "; ").split()).strip("; ")
    if i18n.get_locale() == "fr":
        plain = _FRENCH_TUESDAY.sub("mardi", plain)
    plain = _separate_dates(plain)
    if validate(plain):
        return plain
    # "Dec 20-23" would be valid as hours, so dates come first.
    for candidate in ("; ".join(map(_normalize_rule, plain.split(";"))), _normalize_hours(plain)):
        if validate(candidate) and not _has_misread_date(candidate):
            return candidate
    raise InvalidInputError("Enter the opening hours in this form: Mo-Fr 08:00-12:00, 13:30-18:00; Dec 24 08:00-12:00.")


def format_opening_hours(hours: str) -> str:
    """Format opening hours in the current locale, one rule per line."""
    words = dict(zip(DAYS, _DAY_ABBREVIATIONS[i18n.get_locale()], strict=True))
    words |= {"PH": i18n._("public holidays"), "off": i18n._("closed"), "closed": i18n._("closed")}
    return "\n".join(_WORD.sub(lambda match: words.get(match[0], match[0]), rule.strip()) for rule in hours.split(";"))


def get_local_time(now_ms: int, place: SearchLocation) -> datetime:
    """Return the naive local time at a place."""
    return datetime.fromtimestamp(now_ms / 1_000, get_time_zone(place) or UTC).replace(tzinfo=None)


def get_time_zone(place: SearchLocation) -> ZoneInfo | None:
    """Return the time zone of a place, or None if it is not known on this system."""
    # Hundredths of a degree are precise enough, and let nearby shops share a cache entry.
    return _lookup_time_zone(place.lat_e7 // 100_000, place.lon_e7 // 100_000)


# Helpers


@lru_cache(maxsize=4_096)
def _lookup_time_zone(lat_e2: int, lon_e2: int) -> ZoneInfo | None:
    from opening_hours import OpeningHours  # a large library

    begin = datetime(2027, 1, 1, tzinfo=ZoneInfo("UTC"))
    try:
        always = OpeningHours("24/7", coords=(lat_e2 / 100, lon_e2 / 100))
        tzinfo = next(iter(always.intervals(begin, begin + timedelta(days=1))))[0].tzinfo
    except (ZoneInfoNotFoundError, ValueError):
        return None
    return tzinfo if isinstance(tzinfo, ZoneInfo) else None


def _separate_dates(text: str) -> str:
    """Replace each comma between a complete rule and one with a date by a semicolon.

    In OpenStreetMap syntax, hours after a comma would add to the usual ones instead of replacing them.
    """
    separated, *parts = text.split(",")
    for part in parts:
        previous = _normalize_rule(separated.rpartition(";")[2])
        has_date = _DATED_RULE.match(_normalize_rule(part.partition(";")[0]))
        separated += (";" if has_date and _COMPLETE_RULE.search(previous) else ",") + part
    return separated


def _has_misread_date(hours: str) -> bool:
    """Return whether days of a month may have become hours, as in "dec 20:00-23:00 off"."""
    if re.search(r"\d, ?[\d:-]+ off", hours):  # "9-17, 10.12-23.12 closed"
        return True
    return any(_find_month(match["word"].lower()) for match in _WORD_BEFORE_HOURS.finditer(hours))


def _normalize_rule(text: str) -> str:
    """Like `_normalize_hours`, for one rule that may start with a date or a period."""
    plain = tokenizer.fold_text(text.strip())
    if match := _MONTH_FIRST.fullmatch(plain):
        first_month, first_day, last_month, last_day, hours = match.groups()
    elif match := _DAY_FIRST.fullmatch(plain):
        first_day, first_month, last_day, last_month, hours = match.groups()
    else:
        return _normalize_hours(plain)
    ends = ((first_month or last_month, first_day), (last_month or first_month, last_day))
    dates = [(_find_month(month), int(day)) for month, day in ends if day]
    if not all(month for month, _ in dates):
        return _normalize_hours(plain)
    period = "-".join(f"{month} {day:02d}" for month, day in dates)
    return f"{period} {_normalize_hours(hours)}"


def _find_month(word: str) -> str | None:
    """Return the standard abbreviation of the one month whose name starts with *word* in a supported language."""
    months = {
        MONTHS[number - 1]
        for language in i18n.LANGUAGES
        for number, name in i18n.get_cldr_locale(language).months["format"]["wide"].items()
        if tokenizer.fold_text(name).startswith(word)
    }
    return months.pop() if len(months) == 1 else None


def _normalize_hours(text: str) -> str:
    """Rewrite free-form opening hours in OpenStreetMap syntax."""
    plain = tokenizer.fold_text(text)
    for pattern, replacement in ((_HOLIDAYS, "PH"), (_CLOSED, "off"), (_DAILY, "Mo-Su"), (_AM_PM, _to_24_hour)):
        plain = pattern.sub(replacement, plain)
    plain = _WORD.sub(lambda match: _normalize_day(match[0]), plain)
    plain = _SPAN.sub(_format_time_range, plain).replace("–", "-")
    plain = re.sub(r"\b([A-Z][a-z]) ?(?:-|to|bis|a|au) ?([A-Z][a-z])\b", r"\1-\2", plain)
    plain = re.sub(r"([a-z]): ", r"\1 ", plain)
    return re.sub(r"(?<=\d),? (?=(?:[A-Z][a-z]|PH)\b)", "; ", plain)


def _normalize_day(word: str) -> str:
    """Return the standard abbreviation of a day name, or any other word unchanged."""
    plain = word.rstrip(".").lower()
    for names in (_DAY_ABBREVIATIONS[i18n.get_locale()], *_DAY_ABBREVIATIONS.values()):
        if plain in (name.lower() for name in names):
            return DAYS[[name.lower() for name in names].index(plain)]
    if len(plain) > 2:
        for day, full_names in zip(DAYS, _DAY_NAMES, strict=True):
            if any(name.startswith(plain) for name in full_names.split()):
                return day
    return word


def _to_24_hour(match: re.Match[str]) -> str:
    """Convert "5 pm" to "17:00"."""
    hour, minute, half = match.groups()
    return f"{int(hour) % _NOON + _NOON * (half.lower() == 'p')}:{minute or '00'}"


def _format_time_range(match: re.Match[str]) -> str:
    first, first_minute, last, last_minute = match.groups()
    return f"{int(first):02d}:{first_minute or '00'}-{int(last):02d}:{last_minute or '00'}"
