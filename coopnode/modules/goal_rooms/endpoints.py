"""The public API endpoints for goal rooms, shared by the server, the OpenAPI document and the client."""

from __future__ import annotations

from coopnode.modules.goal_rooms import schemas
from coopnode.node.server.api.endpoints import ApiEndpoint

ROOM_OPEN = ApiEndpoint(
    "room_open",
    "/api/v1/rooms",
    "Open a goal room as a guest buyer.",
    schemas.OpenRoomResponse,
    body_type=schemas.OpenRoomRequest,
    is_mutating=True,
    can_return_404=True,
)
ROOM = ApiEndpoint(
    "room",
    "/api/v1/rooms/{access_token}",
    "Get the guest view of a goal room.",
    schemas.RoomResponse,
    can_return_404=True,
)
ROOM_ACTION = ApiEndpoint(
    "room_action",
    "/api/v1/rooms/{access_token}",
    "Perform an action in a goal room as a guest.",
    schemas.RoomActionResponse,
    body_type=schemas.RoomActionRequest,
    is_mutating=True,
    can_return_404=True,
)
ENDPOINTS = (ROOM_OPEN, ROOM, ROOM_ACTION)
