"""Conversion of OpenStreetMap opening hours to time windows relative to a trip's start.

Times are local to the shop. Daylight saving transitions are ignored.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from enum import StrEnum
from math import ceil
from typing import Any

import opening_hours
from msgspec import Struct
from opening_hours import OpeningHours, State

_ERRORS: dict[str, Any] = vars(opening_hours)  # The library's type stubs omit its exceptions.


class OpeningHoursCaveat(StrEnum):
    """An assumption made while interpreting opening hours."""

    UNREADABLE = "unreadable"
    """They could not be parsed and are treated as unknown."""
    HOLIDAYS = "holidays"
    """They mention public holidays, which are ignored because the country is unknown."""
    SUN = "sun"
    """They depend on the sun, which is assumed to rise at 07:00 and set at 19:00."""
    PERHAPS = "perhaps"
    """The shop's state is unknown for part of the trip, and is treated as closed then."""


class OpeningWindows(Struct, frozen=True):
    """A shop's opening hours during one trip."""

    windows_s: tuple[tuple[int, int], ...] | None
    """(start, end) in seconds after departure. None if unknown."""
    caveats: tuple[OpeningHoursCaveat, ...] = ()
    comment: str = ""
    """The shop's comment on its opening times, such as "by appointment"."""


def compute_opening_windows(text: str, begin: datetime, horizon: timedelta, country: str = "") -> OpeningWindows:
    """Return the time windows within *horizon* of *begin*, a naive local time.

    *country* (ISO 3166-1) selects public holidays. Invalid *text* yields unknown hours instead of an error.
    """
    caveats: list[OpeningHoursCaveat] = []
    try:
        parsed = OpeningHours(text, country=country or None, auto_timezone=False)
    except _ERRORS["ParserError"]:
        return OpeningWindows(None, (OpeningHoursCaveat.UNREADABLE,))
    except _ERRORS["UnknownCountryError"]:
        country = ""
        parsed = OpeningHours(text, auto_timezone=False)
    if "PH" in text and not country:
        caveats.append(OpeningHoursCaveat.HOLIDAYS)
    if any(word in text for word in ("sunrise", "sunset", "dawn", "dusk")):
        caveats.append(OpeningHoursCaveat.SUN)
    try:
        intervals = list(parsed.intervals(begin, begin + horizon))
    except BaseException as error:
        # The library panics on input such as "(sunset+23:59)-26:00", which `except Exception` does not catch. One such
        # shop would break everyone's plans.
        if type(error).__name__ != "PanicException":
            raise
        return OpeningWindows(None, (OpeningHoursCaveat.UNREADABLE,))
    windows: list[tuple[int, int]] = []
    comment = ""
    for start, end, state, interval_comment in intervals:
        if state == State.UNKNOWN and OpeningHoursCaveat.PERHAPS not in caveats:
            caveats.append(OpeningHoursCaveat.PERHAPS)
        if state != State.OPEN:
            continue
        # Round the opening time up: at 7:59:59 the shop is still closed.
        since, until = ceil((start - begin).total_seconds()), int((end - begin).total_seconds())
        comment = comment or interval_comment
        if windows and windows[-1][1] >= since:
            since = windows.pop()[0]  # Merge intervals that differ only in their comment.
        if until > since:
            windows.append((since, until))
    return OpeningWindows(tuple(windows), tuple(caveats), comment)
