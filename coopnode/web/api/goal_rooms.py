"""Goal room API for guests, and private calendar feeds.

As with orders, the access token in the URL is the only credential. Cookies are ignored, and cross-origin pages cannot
act in a room.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec
from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.core.post_commit import PostCommit
from coopnode.goal_rooms import calendar as room_calendar
from coopnode.goal_rooms import operations as room_operations
from coopnode.goal_rooms.schemas import OpenRoomRequest, OpenRoomResponse, RoomActionRequest, RoomResponse
from coopnode.node.runtime import NodeRuntime
from coopnode.storage import Transaction
from coopnode.web.api import catalog, endpoints
from coopnode.web.api.routing import bind_operation, parse_json_body
from coopnode.web.api.shopping import no_store_json_response
from coopnode.web.services.checkout import CheckoutService


def create_routes(node: NodeRuntime, checkout: CheckoutService) -> Iterator[web.RouteDef]:
    """Return the goal room API routes."""

    async def create_room(request: web.Request) -> web.Response:
        """Open a room for a guest."""
        body = await parse_json_body(request, OpenRoomRequest)
        catalog.require_coop(node)
        await checkout.check_room_limit(request)
        arguments = msgspec.structs.asdict(body) | {"invite": list(body.invite)}
        result = await node.run_action(lambda tx: room_operations.open_room_as_guest(tx, node.context, **arguments))
        return no_store_json_response(
            _to_api_schema(result | {"page": f"{catalog.get_site_url(node)}/room/{result['link']}"}, OpenRoomResponse)
        )

    async def get_room(request: web.Request) -> web.Response:
        """Return a room as the guest sees it."""
        access_token = request.match_info["link"]
        catalog.require_coop(node)

        def build(tx: Transaction) -> Json:
            guest = room_operations.require_guest(tx, access_token)
            view, _ = room_operations.show_room(tx, node.context, room=guest.room_id.hex(), seat=guest.seat)
            return view

        return no_store_json_response(_to_api_schema(await node.read(build), RoomResponse))

    async def post_action(request: web.Request) -> web.Response:
        """Perform an action in a room."""
        access_token, body = request.match_info["link"], await parse_json_body(request, RoomActionRequest)
        catalog.require_coop(node)
        guest = await node.read(room_operations.require_guest, access_token)
        checkout.check_action_limit(guest)

        def perform(tx: Transaction) -> tuple[Json, PostCommit]:
            return room_operations.perform_room_action(
                tx, node.context, room=guest.room_id.hex(), seat=guest.seat, action=body.action, data=body.data
            )

        return no_store_json_response(_to_api_schema(await node.run_action(perform), RoomResponse))

    async def get_room_calendar(request: web.Request) -> web.Response:
        """Return the due dates of a guest's room as iCalendar."""
        access_token = request.match_info["link"]
        catalog.require_coop(node)

        def build(tx: Transaction) -> str:
            guest = room_operations.require_guest(tx, access_token)
            view, _ = room_calendar.export_room_calendar(tx, node.context, room=guest.room_id.hex(), seat=guest.seat)
            return str(view["calendar"])

        return _calendar_response(await node.read(build))

    async def get_member_calendar(request: web.Request) -> web.Response:
        """Return the member's polls and room due dates as iCalendar."""
        access_token = request.match_info["link"]
        catalog.require_coop(node)
        return _calendar_response(await node.read(room_calendar.render_member_calendar, node.context, access_token))

    yield from bind_operation(endpoints.ROOM_OPEN, create_room)
    yield from bind_operation(endpoints.ROOM, get_room)
    yield from bind_operation(endpoints.ROOM_ACTION, post_action)
    yield web.get("/room/{link}/plan.ics", get_room_calendar)
    yield web.get("/calendar/{link}.ics", get_member_calendar)


def _to_api_schema(view: Json, schema: type[msgspec.Struct]) -> Any:
    """Reduce a room to the fields in the API schema; the web pages use more."""
    return msgspec.to_builtins(msgspec.convert(view, schema))


def _calendar_response(text: str) -> web.Response:
    headers = {"Content-Type": room_calendar.MEDIA_TYPE, "Cache-Control": "no-store"}
    return web.Response(body=text.encode(), headers=headers)
