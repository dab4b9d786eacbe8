"""The circuit relay's two WebSocket endpoints: one for callers, and one for the member that picks them up."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

from aiohttp import WSCloseCode, web

from coopnode.common.errors import NotFoundError
from coopnode.node.p2p.secure_socket import CHANNEL_PATH, CLOSE_TIMEOUT_S, accept_websocket
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.middleware.fair_queue import release_slot
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.protocol.limits import CIRCUIT_TOKEN_BYTES
from coopnode.protocol.p2p.circuits import CIRCUIT_PATH

_MEMBER_PATH = CIRCUIT_PATH + "/{member:[0-9a-f]{40}}"
_TOKEN_SEGMENT = f"{{token:[0-9a-f]{{{2 * CIRCUIT_TOKEN_BYTES}}}}}"


def create_routes(node: NodeRuntime) -> list[web.RouteDef]:
    """Return the circuit relay's routes."""

    async def call_member(request: web.Request) -> web.StreamResponse:
        """Connect a caller to a member that holds a reservation here."""
        member_id = bytes.fromhex(request.match_info["member"])
        if not node.relay_server.has_reservation(member_id):
            raise NotFoundError("This node does not relay connections to that member now. Try again later.")
        async with _open_websocket(request) as websocket:
            await node.relay_server.serve_caller(
                websocket, member_id, get_client_key(request), partial(release_slot, request)
            )
        return websocket

    async def accept_caller(request: web.Request) -> web.StreamResponse:
        """Connect a member to the caller that a token stands for."""
        member_id, token = (bytes.fromhex(request.match_info[name]) for name in ("member", "token"))
        circuit = node.relay_server.redeem_token(member_id, token)
        if circuit is None:
            raise NotFoundError("The token is unknown, has expired or has already been used.")
        async with _open_websocket(request) as websocket:
            release_slot(request)
            await node.relay_server.serve_callee(websocket, circuit)
        return websocket

    return [
        web.get(_MEMBER_PATH + CHANNEL_PATH, call_member, allow_head=False),
        web.get(f"{_MEMBER_PATH}/accept/{_TOKEN_SEGMENT}", accept_caller, allow_head=False),
    ]


@asynccontextmanager
async def _open_websocket(request: web.Request) -> AsyncIterator[web.WebSocketResponse]:
    """Upgrade a request to a WebSocket, and close it afterwards even if the other end has stopped reading."""
    websocket = await accept_websocket(request)
    transport = request.transport
    try:
        yield websocket
    finally:
        try:
            async with asyncio.timeout(2 * CLOSE_TIMEOUT_S):
                await websocket.close(code=WSCloseCode.GOING_AWAY)
        except TimeoutError:
            if transport is not None:
                transport.abort()
