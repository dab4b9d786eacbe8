"""Travel matrices, parsed from an OSRM server's response.

This module does no I/O; the caller makes the HTTP request.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from coopnode.common.distances import (
    UNREACHABLE,
    GeoPointE7,
    TravelMatrix,
)

MAX_PLACES = 1000
"""More than any shopping trip needs."""


class TravelMatrixError(ValueError):
    """A routing request or response is invalid."""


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
