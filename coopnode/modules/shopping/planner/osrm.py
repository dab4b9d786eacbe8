"""Travel matrices, parsed from an OSRM server's response.

This module does no I/O; the caller makes the HTTP request.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Literal

import msgspec

from coopnode.common.distances import UNREACHABLE, GeoPointE7, TravelMatrix

MAX_PLACES = 1000
"""More than any shopping trip needs."""
_Rows = list[list[Annotated[float, msgspec.Meta(ge=0, lt=UNREACHABLE)] | None]]


class _OsrmTable(msgspec.Struct):
    code: Literal["Ok"]
    distances: _Rows
    durations: _Rows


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
    try:
        table = msgspec.json.decode(response, type=_OsrmTable)
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise TravelMatrixError(f"the routing server returned no valid table: {error}") from error
    return TravelMatrix(_round_matrix(table.distances, count), _round_matrix(table.durations, count))


def _round_matrix(rows: _Rows, count: int) -> tuple[tuple[int, ...], ...]:
    if {len(rows), *map(len, rows)} != {count}:
        raise TravelMatrixError(f"a table must have {count} rows and columns, one for each place")
    return tuple(tuple(UNREACHABLE if value is None else round(value) for value in row) for row in rows)
