"""Lay out a simple map of members from their coordinates.

No map tiles are loaded, so no third party learns about visitors. The projection is equirectangular around the map's
middle latitude with north up, which is accurate enough for a region.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

WIDTH, HEIGHT, MARGIN = 1_000, 420, 70
DEGREE_E7 = 10_000_000
METERS_PER_DEGREE = 111_195
_SCALE_STEPS_M = [step * 10**power for power in range(2, 8) for step in (1, 2, 5)]
_CHAR_WIDTH = 20
"""Character width on phones, where labels are larger."""
_MIN_LABEL_DISTANCE = 40
"""Labels closer than this would overlap."""


@dataclass(frozen=True, slots=True)
class MapMarker:
    """A labeled location that links to `path`. An empty path marks the visitor's own location."""

    name: str
    path: str
    lat_e7: int
    lon_e7: int


@dataclass(frozen=True, slots=True)
class PlacedMarker:
    """A marker positioned on the member map. Its label is on the right, or on the left near the map's edge."""

    name: str
    path: str
    x: int
    y: int
    is_left: bool


@dataclass(frozen=True, slots=True)
class MemberMap:
    """A map laid out in a `WIDTH` by `HEIGHT` box."""

    spots: tuple[PlacedMarker, ...]
    bar: int
    """Length of the scale bar in map units."""
    bar_m: int
    """Distance that the scale bar represents."""


def layout_map(markers: Sequence[MapMarker]) -> MemberMap | None:
    """Place markers on the member map. Returns None if there are fewer than two distinct locations."""
    if len({(marker.lat_e7, marker.lon_e7) for marker in markers}) < 2:
        return None
    lats, lons = [marker.lat_e7 for marker in markers], [marker.lon_e7 for marker in markers]
    middle_lat = (max(lats) + min(lats)) / 2 / DEGREE_E7
    lon_factor = max(math.cos(math.radians(middle_lat)), 0.01)
    height, width = max(lats) - min(lats), (max(lons) - min(lons)) * lon_factor
    scale = min((WIDTH - 4 * MARGIN) / max(width, 1), (HEIGHT - 2 * MARGIN) / max(height, 1))
    left = (WIDTH - width * scale) / 2
    top = (HEIGHT - height * scale) / 2
    placed: list[PlacedMarker] = []
    for marker in sorted(markers, key=lambda marker: (-marker.lat_e7, marker.lon_e7, marker.path)):
        x = round(left + (marker.lon_e7 - min(lons)) * lon_factor * scale)
        y = round(top + (max(lats) - marker.lat_e7) * scale)
        while any(abs(other.y - y) < _MIN_LABEL_DISTANCE and abs(other.x - x) < WIDTH // 4 for other in placed):
            y += _MIN_LABEL_DISTANCE // 2
        is_left = x + _CHAR_WIDTH * (len(marker.name) + 1) > WIDTH
        placed.append(PlacedMarker(marker.name, marker.path, x, min(y, HEIGHT - 20), is_left))
    units_per_meter = scale * DEGREE_E7 / METERS_PER_DEGREE
    bar_m = max([step for step in _SCALE_STEPS_M if step * units_per_meter <= WIDTH // 4], default=_SCALE_STEPS_M[0])
    return MemberMap(tuple(placed), round(bar_m * units_per_meter), bar_m)


def build_route_path(member_map: MemberMap, paths: Sequence[str]) -> str:
    """Return SVG path data for a line that connects map markers in order.

    `paths` identifies the markers by the URL paths they link to. Those not on the map are skipped.
    """
    by_path = {marker.path: marker for marker in member_map.spots}
    return "M" + "L".join(f"{by_path[path].x} {by_path[path].y}" for path in paths if path in by_path)
