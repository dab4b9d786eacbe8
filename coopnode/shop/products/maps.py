"""Layout of maps in the Web Mercator projection, on the tile grid that OpenStreetMap uses.

Coordinates in a layout are CSS pixels. Narrow screens crop the map's sides instead of scaling it, so all markers are
placed in its middle.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import count

from msgspec import Struct

from coopnode.node.catalog.geocoding import DEGREE_E7

WIDTH = 768
HEIGHT = 360
TILE_PX = 256
MAX_ZOOM = 15
_MARKER_AREA_PX = 260
"""Width and height of the area for markers. With a marker's radius, it fits the narrowest phone."""
_MIN_MARKER_DISTANCE_PX = 28
_MAX_DISPLACEMENT_PX = 42
_MAX_SCALE_BAR_PX = 120
_MAX_LATITUDE = 85.051
_EQUATOR_M = 40_075_017
_GOLDEN_ANGLE = math.pi * (3 - math.sqrt(5))
_SPIRAL = [
    (round(radius * math.cos(radius / 2 * _GOLDEN_ANGLE)), round(radius * math.sin(radius / 2 * _GOLDEN_ANGLE)))
    for radius in range(0, _MAX_DISPLACEMENT_PX + 1, 2)
]
_SCALE_STEPS_M = [step * 10**power for power in range(8) for step in (1, 2, 5)]


class MapMarker(Struct, frozen=True):
    """A named location that links to `path`. An empty path marks a location of the visitor."""

    name: str
    path: str
    lat_e7: int
    lon_e7: int


class PlacedMarker(Struct, frozen=True):
    """A marker on a map. It is drawn at `x`, `y`, which differs from `anchor` if another marker is in the way."""

    name: str
    path: str
    number: int | None
    """Counts the markers that have a path, from 1."""
    x: int
    y: int
    anchor: tuple[int, int]


class PlacedTile(Struct, frozen=True):
    """A tile with the position of its top left corner."""

    path: str
    x: int
    y: int


class MapLayout(Struct, frozen=True):
    """A map of `WIDTH` by `HEIGHT` pixels."""

    markers: tuple[PlacedMarker, ...]
    tiles: tuple[PlacedTile, ...]
    scale_px: int
    scale_m: int
    """The distance that `scale_px` represents."""


def layout_map(markers: Sequence[MapMarker]) -> MapLayout | None:
    """Fit the markers into a map, in their order. Returns None if there are none."""
    if not markers:
        return None
    points = [project(marker.lat_e7, marker.lon_e7) for marker in markers]
    xs, ys = zip(*points, strict=True)
    extent = max(max(xs) - min(xs), max(ys) - min(ys))
    zoom = max(level for level in range(MAX_ZOOM + 1) if extent * (TILE_PX << level) <= _MARKER_AREA_PX)
    world_px = TILE_PX << zoom
    left = round((min(xs) + max(xs)) / 2 * world_px - WIDTH / 2)
    top = round((min(ys) + max(ys)) / 2 * world_px - HEIGHT / 2)

    placed: list[PlacedMarker] = []
    numbers = count(1)
    for marker, (x, y) in zip(markers, points, strict=True):
        anchor = round(x * world_px) - left, round(y * world_px) - top
        number = next(numbers) if marker.path else None
        placed.append(PlacedMarker(marker.name, marker.path, number, *_find_free_position(anchor, placed), anchor))

    latitude = min(abs(sum(marker.lat_e7 for marker in markers)) / len(markers) / DEGREE_E7, _MAX_LATITUDE)
    pixel_m = _EQUATOR_M * math.cos(math.radians(latitude)) / world_px
    scale_m = max(step for step in _SCALE_STEPS_M if step <= _MAX_SCALE_BAR_PX * pixel_m)
    return MapLayout(tuple(placed), tuple(_iter_tiles(zoom, left, top)), round(scale_m / pixel_m), scale_m)


def project(lat_e7: int, lon_e7: int) -> tuple[float, float]:
    """Return a point's position on the world map, from (0, 0) in the northwest to (1, 1) in the southeast."""
    latitude = math.radians(max(-_MAX_LATITUDE, min(_MAX_LATITUDE, lat_e7 / DEGREE_E7)))
    return (lon_e7 / DEGREE_E7 + 180) / 360, (1 - math.asinh(math.tan(latitude)) / math.pi) / 2


def _find_free_position(anchor: tuple[int, int], placed: Sequence[PlacedMarker]) -> tuple[int, int]:
    """Return the first point on a spiral around `anchor` that covers no other marker, or else `anchor`."""
    others = sorted([(other.x, other.y) for other in placed], key=partial(math.dist, anchor))
    for offset_x, offset_y in _SPIRAL:
        point = anchor[0] + offset_x, anchor[1] + offset_y
        for other in others:
            if math.dist(point, other) < _MIN_MARKER_DISTANCE_PX:
                break
        else:
            return point
    return anchor


def _iter_tiles(zoom: int, left: int, top: int) -> Iterator[PlacedTile]:
    for row in range(max(0, top // TILE_PX), min(1 << zoom, -(-(top + HEIGHT) // TILE_PX))):
        for column in range(left // TILE_PX, -(-(left + WIDTH) // TILE_PX)):
            path = f"/map/{zoom}/{column % (1 << zoom)}/{row}"
            yield PlacedTile(path, column * TILE_PX - left, row * TILE_PX - top)
