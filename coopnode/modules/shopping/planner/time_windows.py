"""Conversion of OpenStreetMap opening hours to time windows relative to a trip's start.

Times are local to the shop. Daylight saving transitions are ignored.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from math import ceil
from typing import Any

import opening_hours
from opening_hours import OpeningHours, State

_ERRORS: dict[str, Any] = vars(opening_hours)  # The library's type stubs omit its exceptions.


def compute_opening_windows(
    text: str, begin: datetime, horizon: timedelta, country: str = ""
) -> tuple[tuple[int, int], ...] | None:
    """Return the (start, end) windows within *horizon* of *begin*, a naive local time, in seconds after it.

    *country* (ISO 3166-1) selects public holidays. Empty or invalid *text* yields None instead of an error. A shop
    counts as closed while its state is unknown.
    """
    try:
        parsed = OpeningHours(text, country=country or None, auto_timezone=False)
    except _ERRORS["ParserError"]:
        return None
    except _ERRORS["UnknownCountryError"]:
        parsed = OpeningHours(text, auto_timezone=False)
    try:
        intervals = list(parsed.intervals(begin, begin + horizon))
    except BaseException as error:
        # The library panics on input such as "(sunset+23:59)-26:00", which `except Exception` does not catch. One such
        # shop would break everyone's plans.
        if type(error).__name__ != "PanicException":
            raise
        return None
    windows: list[tuple[int, int]] = []
    for start, end, state, _comment in intervals:
        if state != State.OPEN:
            continue
        # Round the opening time up: at 7:59:59 the shop is still closed.
        since = ceil((start - begin).total_seconds())
        until = int((end - begin).total_seconds())
        if windows and windows[-1][1] >= since:
            since = windows.pop()[0]  # Merge intervals that differ only in their comment.
        if until > since:
            windows.append((since, until))
    return tuple(windows)
