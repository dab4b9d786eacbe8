"""iCalendar (RFC 5545) components. The icalendar package is imported on first use to keep startup fast."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date, timedelta
from typing import TYPE_CHECKING

from coopnode.common.i18n import to_datetime

if TYPE_CHECKING:
    from icalendar import Event, vText


def render_calendar(product: str, events: Iterable[Event], name: str | None = None) -> str:
    """Serialize events as a calendar. `product` goes into PRODID."""
    from icalendar import Calendar

    calendar = Calendar()
    calendar.add("version", "2.0")
    calendar.add("prodid", f"-//coopnode//{product}//EN")
    if name is not None:
        calendar.add("x-wr-calname", _build_text(name))
    for event in events:
        calendar.add_component(event)
    return str(calendar.to_ical(), "utf-8")


def build_event(
    uid: str, start: date, summary: str, description: str, now_ms: int, *, reminder: timedelta | None = None
) -> Event:
    """Build an event, with an alarm `reminder` before its start. A plain date makes it an all-day event."""
    from icalendar import Alarm, Event

    event = Event()
    event.add("uid", uid)
    event.add("dtstamp", to_datetime(now_ms) or start)
    event.add("dtstart", start)
    event.add("summary", _build_text(summary))
    event.add("description", _build_text(description))
    if reminder is not None:
        alarm = Alarm()
        alarm.add("action", "DISPLAY")
        alarm.add("description", _build_text(summary))
        alarm.add("trigger", -reminder)
        event.add_component(alarm)
    return event


def _build_text(text: str) -> vText:
    from icalendar import vText

    # The library escapes only CR and LF, but some clients also split lines at Unicode separators.
    return vText("\n".join(text.splitlines()))
