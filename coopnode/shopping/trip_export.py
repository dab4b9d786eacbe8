"""Export of a trip as a GPX route and as iCalendar events.

Event times are floating local times, which phones display unchanged.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from datetime import UTC, datetime
from xml.sax.saxutils import escape

from coopnode.catalog.models import SearchLocation
from coopnode.common.i18n import _
from coopnode.common.ical import escape_text, render_calendar
from coopnode.shopping import labels
from coopnode.shopping.trips import ShoppingTrip, TripVisit

DEGREE_E7 = 10_000_000


def format_coordinates(place: SearchLocation) -> tuple[str, str]:
    """Format latitude and longitude in decimal degrees: 47.05120, 8.30590."""
    return tuple(f"{value_e7 / DEGREE_E7:.5f}" for value_e7 in (place.lat_e7, place.lon_e7))  # type: ignore[return-value]


def export_gpx(trip: ShoppingTrip, start: SearchLocation | None, end: SearchLocation | None) -> str:
    """Return the trip as a GPX 1.1 route."""
    points = [_render_route_point(start, _("Start"))] if start is not None else []
    for number, visit in enumerate(trip.visits, 1):
        assert visit.seller.place is not None, "a visited shop has a location"
        description = "\n".join(labels.format_trip_item(item) for item in visit.items)
        points.append(_render_route_point(visit.seller.place, f"{number}. {visit.seller.name}", description))
    home = end or start
    if home is not None:
        points.append(_render_route_point(home, _("Home")))
    return (
        '<?xml version="1.0" encoding="UTF-8"?>\n'
        '<gpx version="1.1" creator="coopnode" xmlns="http://www.topografix.com/GPX/1/1">\n'
        f"<rte>\n{''.join(points)}</rte>\n</gpx>\n"
    )


def export_icalendar(trip: ShoppingTrip, now_ms: int) -> str:
    """Return the stops as calendar events, each listing what to pick up."""
    stamp = f"{datetime.fromtimestamp(now_ms / 1_000, UTC):%Y%m%dT%H%M%SZ}"
    lines = (line for visit in trip.visits for line in _render_event(visit, stamp))
    return render_calendar("shopping", lines)


def _render_route_point(place: SearchLocation, name: str, description: str = "") -> str:
    latitude, longitude = format_coordinates(place)
    element = f"<desc>{_escape_xml(description)}</desc>" if description else ""
    return f'<rtept lat="{latitude}" lon="{longitude}"><name>{_escape_xml(name)}</name>{element}</rtept>\n'


def _escape_xml(text: str) -> str:
    # A character that XML forbids would invalidate the file. Zero-width joiners and non-joiners are kept.
    return escape("".join(char if char in "\n\t\u200c\u200d" or char.isprintable() else " " for char in text))


def _render_event(visit: TripVisit, stamp: str) -> Iterator[str]:
    uid_source = f"{visit.seller.member} {visit.arrival.isoformat()}"
    yield "BEGIN:VEVENT"
    yield f"UID:{hashlib.sha256(uid_source.encode()).hexdigest()[:32]}"
    yield f"DTSTAMP:{stamp}"
    yield f"DTSTART:{visit.arrival:%Y%m%dT%H%M%S}"
    yield f"DTEND:{visit.departure:%Y%m%dT%H%M%S}"
    yield f"SUMMARY:{escape_text(visit.seller.name)}"
    yield f"DESCRIPTION:{escape_text(chr(10).join(labels.format_trip_item(item) for item in visit.items))}"
    if visit.seller.place is not None:
        yield f"GEO:{';'.join(format_coordinates(visit.seller.place))}"
    yield "END:VEVENT"
