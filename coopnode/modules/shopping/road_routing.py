"""Road distances from the routing server in the `routing_server_url` setting.

It is opt-in because the server learns where buyers start. On a timeout or error, planning falls back to straight-line
estimates.
"""

from __future__ import annotations

import logging

from yarl import URL

from coopnode.modules.shopping.planner import osrm
from coopnode.modules.shopping.planner.osrm import TravelMatrixError
from coopnode.modules.shopping.problem_builder import TravelVehicle, TripProblem
from coopnode.node.runtime import map_servers

_PROFILES = {TravelVehicle.CAR: "driving", TravelVehicle.BIKE: "cycling", TravelVehicle.FOOT: "walking"}
log = logging.getLogger(__name__)


async def add_road_distances(task: TripProblem, server: str) -> TripProblem:
    """Add road distances to a trip planning problem. Returns it unchanged if the routing server fails."""
    if not task.points:
        return task
    path = osrm.build_osrm_table_path(task.points, _PROFILES[task.options.vehicle])
    try:
        body = await map_servers.fetch(URL(server.rstrip("/") + path, encoded=True))
        table = osrm.parse_osrm_table(body, len(task.points))
    except (map_servers.MapServerError, TravelMatrixError) as error:
        # Log neither request nor response: they contain the buyer's location.
        log.warning("Routing server failed (%s); using estimated distances", type(error).__name__)
        return task
    return task.with_road_distances(table)
