"""Distances between coordinates, and travel estimated from them."""

from __future__ import annotations

from collections.abc import Sequence
from math import asin, cos, radians, sin, sqrt

from msgspec import Struct

EARTH_RADIUS_M = 6_371_009
"""Mean radius."""
DETOUR_FACTOR = 1.3
"""Average ratio of road distance to straight-line distance."""
SPEED_KMH = 30
"""Average driving speed in and between towns."""


class GeoPointE7(Struct, frozen=True):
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


UNREACHABLE = 10**9
"""The distance or duration between two places with no route."""


class TravelMatrix(Struct, frozen=True):
    """Distances and durations, indexed [from][to]. `UNREACHABLE` marks missing routes."""

    distances_m: tuple[tuple[int, ...], ...] = ()
    durations_s: tuple[tuple[int, ...], ...] = ()
    start: int | None = None
    """Index of the starting place. None starts at the first shop."""
    end: int | None = None
    """Index of the final place. None ends at the last shop."""
