"""Goal room API for guests, and private calendar feeds.

As with orders, the access token in the URL is the only credential. Cookies are ignored, and cross-origin pages cannot
act in a room.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.goal_rooms import calendar, operations, seats
from coopnode.modules.goal_rooms.endpoints import ROOM, ROOM_ACTION, ROOM_OPEN
from coopnode.modules.goal_rooms.guest_limits import GuestRoomLimits
from coopnode.modules.goal_rooms.rpc_schemas import GetRoom, PerformRoomAction
from coopnode.modules.goal_rooms.schemas import OpenRoomRequest, RoomActionRequest
from coopnode.modules.goal_rooms.tables import RoomGuestRow
from coopnode.node.server.api import catalog
from coopnode.node.server.api.routing import bind_operation, no_store_json_response, parse_json_body
from coopnode.node.server.services.container import WebServices


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the goal room API routes."""
    node = services.node
    limits = services.get(GuestRoomLimits)

    async def create_room(request: web.Request) -> web.Response:
        """Open a goal room for a guest (a buyer without an account)."""
        body = await parse_json_body(request, OpenRoomRequest)
        catalog.require_coop(node)
        site_url = catalog.get_site_url(node)
        async with limits.invitations.acquire(request):
            room = await node.run_action(lambda tx: operations.create_guest_room(tx, node.context, body, site_url))
        return no_store_json_response(room)

    async def require_guest(request: web.Request) -> RoomGuestRow:
        """Return the guest that the access token belongs to. Raises NotFoundError."""
        catalog.require_coop(node)
        return await node.read(seats.require_guest_by_token, request.match_info["access_token"])

    async def get_room(request: web.Request) -> web.Response:
        """Return a goal room as the guest sees it."""
        guest = await require_guest(request)
        room = await node.execute(GetRoom(guest.room_id.hex(), guest.seat))
        return no_store_json_response(room)

    async def post_action(request: web.Request) -> web.Response:
        """Perform an action in a goal room as a guest."""
        body = await parse_json_body(request, RoomActionRequest)
        guest = await require_guest(request)
        limits.check_action_limit(guest)
        room = await node.execute(PerformRoomAction(guest.room_id.hex(), body.action, body.data, guest.seat))
        return no_store_json_response(room)

    async def get_room_calendar(request: web.Request) -> web.Response:
        """Return the due dates of a guest's goal room as iCalendar."""
        guest = await require_guest(request)
        return _calendar_response(
            await node.read(calendar.render_room_calendar, node.context, guest.room_id.hex(), guest.seat)
        )

    async def get_member_calendar(request: web.Request) -> web.Response:
        """Return the dates of the member's polls and goal room deadlines as iCalendar."""
        access_token = request.match_info["access_token"]
        catalog.require_coop(node)
        return _calendar_response(await node.read(calendar.render_member_calendar, node.context, access_token))

    yield from bind_operation(ROOM_OPEN, create_room)
    yield from bind_operation(ROOM, get_room)
    yield from bind_operation(ROOM_ACTION, post_action)
    yield web.get("/room/{access_token}/plan.ics", get_room_calendar)
    yield web.get("/calendar/{access_token}.ics", get_member_calendar)


def _calendar_response(text: str) -> web.Response:
    headers = {"Content-Type": calendar.MEDIA_TYPE, "Cache-Control": "no-store"}
    return web.Response(body=text.encode(), headers=headers)
