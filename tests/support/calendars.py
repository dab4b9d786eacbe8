"""Parse iCalendar feeds independently of the library that writes them."""

from __future__ import annotations


def parse_events(text: str) -> list[dict[str, str]]:
    """Unfold a calendar and return the properties of each event."""
    assert text.endswith("\r\n")
    lines = text.replace("\r\n ", "").split("\r\n")[:-1]
    assert (lines[0], lines[-1]) == ("BEGIN:VCALENDAR", "END:VCALENDAR")
    events: list[dict[str, str]] = []
    for line in lines:
        name, _, value = line.partition(":")
        if line == "BEGIN:VEVENT":
            events.append({})
        elif events:
            events[-1].setdefault(name, value)
    return events
