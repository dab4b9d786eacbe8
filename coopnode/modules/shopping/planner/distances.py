"""Travel matrices, estimated from straight lines or parsed from an OSRM server's response.

This module does no I/O; the caller makes the HTTP request.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from math import asin, cos, radians, sin, sqrt
from typing import Any

from coopnode.modules.shopping.planner.problem import UNREACHABLE, TravelMatrix

EARTH_RADIUS_M = 6_371_009
"""Mean radius."""
DETOUR_FACTOR = 1.3
"""Average ratio of road distance to straight-line distance."""
SPEED_KMH = 30
"""Average driving speed in and between towns."""
MAX_PLACES = 1000
"""More than any shopping trip needs."""


class TravelMatrixError(ValueError):
    """A routing request or response is invalid."""


@dataclass(frozen=True, slots=True)
class GeoPointE7:
    """Coordinates in degrees times 10^7."""

    lat_e7: int
    lon_e7: int


def haversine_m(a: GeoPointE7, b: GeoPointE7) -> int:
    """Return the great-circle distance between two points in meters."""
    lat_a, lon_a, lat_b, lon_b = (radians(value_e7 / 1e7) for value_e7 in (a.lat_e7, a.lon_e7, b.lat_e7, b.lon_e7))
    half = sin((lat_b - lat_a) / 2) ** 2 + cos(lat_a) * cos(lat_b) * sin((lon_b - lon_a) / 2) ** 2
    return round(2 * EARTH_RADIUS_M * asin(min(1.0, sqrt(half))))


def estimate_travel_matrix(
    points: Sequence[GeoPointE7], detour: float = DETOUR_FACTOR, speed_kmh: float = SPEED_KMH
) -> TravelMatrix:
    """Estimate travel between *points* as *detour* times the straight line, at constant speed."""
    distances_m = tuple(tuple(round(detour * haversine_m(a, b)) for b in points) for a in points)
    return TravelMatrix(
        distances_m, tuple(tuple(round(distance * 3.6 / speed_kmh) for distance in row) for row in distances_m)
    )


# OSRM


def build_osrm_table_path(points: Sequence[GeoPointE7], profile: str = "driving") -> str:
    """Return the path and query of an OSRM table request."""
    if not 1 <= len(points) <= MAX_PLACES:
        raise TravelMatrixError(f"a travel matrix needs 1 to {MAX_PLACES} places, not {len(points)}")
    if not profile.isascii() or not profile.replace("-", "").replace("_", "").isalnum():
        raise TravelMatrixError(f"'{profile}' is not a valid routing profile, such as driving, cycling or walking")
    places = ";".join(f"{point.lon_e7 / 1e7:.6f},{point.lat_e7 / 1e7:.6f}" for point in points)
    return f"/table/v1/{profile}/{places}?annotations=distance,duration"


def parse_osrm_table(response: bytes | str, count: int) -> TravelMatrix:
    """Parse an OSRM table response for *count* places. Unknown routes become `UNREACHABLE`.

    Raises TravelMatrixError if the server reported an error or the table is malformed.
    """
    value = _parse_json_object(response)
    if value.get("code") != "Ok":
        message = value.get("message") or value.get("code") or "nothing"
        raise TravelMatrixError(f"the routing server returned an error: {str(message)[:200]}")
    if "distances" not in value:
        raise TravelMatrixError("the routing server returned no distances; it is too old")
    return TravelMatrix(_parse_matrix(value, "distances", count), _parse_matrix(value, "durations", count))


def _parse_json_object(text: bytes | str) -> dict[str, Any]:
    try:
        value = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise TravelMatrixError("the response is not valid JSON") from error
    if not isinstance(value, dict):
        raise TravelMatrixError("the response is not a JSON object")
    return value


def _parse_matrix(value: dict[str, Any], name: str, count: int) -> tuple[tuple[int, ...], ...]:
    rows = value.get(name)
    if not isinstance(rows, list) or len(rows) != count:
        raise TravelMatrixError(f"'{name}' must have {count} rows, one for each place")
    return tuple(_parse_row(row, name, number, count) for number, row in enumerate(rows, 1))


def _parse_row(row: object, name: str, number: int, count: int) -> tuple[int, ...]:
    if not isinstance(row, list) or len(row) != count:
        raise TravelMatrixError(f"row {number} of '{name}' must have {count} numbers, one for each place")
    for distance in row:
        if distance is None:
            continue
        if type(distance) not in (int, float) or not 0 <= distance < UNREACHABLE:
            raise TravelMatrixError(
                f"row {number} of '{name}' contains '{str(distance)[:20]}', which is not a valid distance"
            )
    return tuple(UNREACHABLE if distance is None else round(distance) for distance in row)
