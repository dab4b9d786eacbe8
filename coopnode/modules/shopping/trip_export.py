"""Export of a trip as a GPX route and as iCalendar events.

Event times are floating local times, which phones display unchanged.
"""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING
from xml.sax.saxutils import escape

from coopnode.common.i18n import _
from coopnode.common.ical import build_event, render_calendar
from coopnode.modules.shopping import labels
from coopnode.modules.shopping.trip_itinerary import ShoppingTrip, TripVisit
from coopnode.node.catalog.models import SearchLocation

if TYPE_CHECKING:
    from icalendar import Event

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
    return render_calendar("shopping", (_build_visit_event(visit, now_ms) for visit in trip.visits))


def _render_route_point(place: SearchLocation, name: str, description: str = "") -> str:
    latitude, longitude = format_coordinates(place)
    element = f"<desc>{_escape_xml(description)}</desc>" if description else ""
    return f'<rtept lat="{latitude}" lon="{longitude}"><name>{_escape_xml(name)}</name>{element}</rtept>\n'


def _escape_xml(text: str) -> str:
    # A character that XML forbids would invalidate the file. Zero-width joiners and non-joiners are kept.
    return escape("".join(char if char in "\n\t\u200c\u200d" or char.isprintable() else " " for char in text))


def _build_visit_event(visit: TripVisit, now_ms: int) -> Event:
    uid = hashlib.sha256(f"{visit.seller.member} {visit.arrival.isoformat()}".encode()).hexdigest()[:32]
    description = "\n".join(labels.format_trip_item(item) for item in visit.items)
    event = build_event(uid, visit.arrival.replace(tzinfo=None), visit.seller.name, description, now_ms)
    event.add("dtend", visit.departure.replace(tzinfo=None))
    if visit.seller.place is not None:
        event.add("geo", tuple(map(float, format_coordinates(visit.seller.place))))
    return event
