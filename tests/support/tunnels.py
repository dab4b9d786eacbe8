"""Both ends of the HTTP tunnel for tests: a client that sends any request, and a server that gives any response."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any

import aiohttp
from aiohttp import web
from aiohttp.client_proto import ResponseHandler

from coopnode.node.p2p.secure_socket import (
    ChannelListener,
    ConnectionOrigin,
    SecureSocket,
    accept_websocket,
    dial_channel,
)
from coopnode.node.p2p.tunnel_transport import TunnelTransport
from coopnode.node.state.context import NodeContext
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.tunnel import sign_listener_proof
from tests.support.network import CanaryServer, run_canary

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


@asynccontextmanager
async def tunnel_session(
    context: NodeContext, url: str, outer_headers: dict[str, str] | None = None
) -> AsyncIterator[aiohttp.ClientSession]:
    """Return a session whose requests, given as paths, go through tunnels to `url`, no matter who answers there.

    `outer_headers` are sent with the WebSocket request, where a reverse proxy adds its own.
    """
    coop_id = context.require_coop().coop_id

    class Connector(aiohttp.BaseConnector):
        async def _create_connection(self, *_: Any, **__: Any) -> ResponseHandler:
            socket = await dial_channel(outer, url, coop_id, ChannelService.HTTP, context.env)
            await socket.receive()
            protocol = self._factory()
            tunnels.append(asyncio.create_task(TunnelTransport(socket, protocol).run()))
            return protocol

    tunnels: list[asyncio.Task[None]] = []
    async with aiohttp.ClientSession(headers=outer_headers) as outer:
        try:
            async with aiohttp.ClientSession("http://localhost", connector=Connector()) as session:
                yield session
        finally:
            await asyncio.gather(*tunnels)


def make_proof(context: NodeContext, coop_id: bytes, socket: SecureSocket) -> bytes:
    return sign_listener_proof(context.keys.identity, context.keys.signing_seed, coop_id, socket.handshake_hash)


@asynccontextmanager
async def run_tunnel_canary(
    context: NodeContext,
    handler: Handler,
    *,
    port: int = 0,
    prove: Callable[[SecureSocket], Awaitable[bytes]] | None = None,
) -> AsyncIterator[CanaryServer]:
    """Serve `handler` inside tunnels at any base path, as the member of `context`. `calls` counts the tunnels.

    `prove` replaces the member's proof of identity.
    """
    coop_id = context.require_coop().coop_id
    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handler)
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)

    async def serve_tunnel(socket: SecureSocket, _: ConnectionOrigin) -> None:
        await socket.send(make_proof(context, coop_id, socket) if prove is None else await prove(socket))
        if runner.server is not None:
            await TunnelTransport(socket, runner.server()).run()

    async def accept_channel(request: web.Request) -> web.StreamResponse:
        websocket = await accept_websocket(request)
        await listener.serve(websocket, ConnectionOrigin())
        return websocket

    listener = ChannelListener(context)
    listener.handlers[ChannelService.HTTP] = serve_tunnel
    listener.handlers[ChannelService.GOSSIP] = lambda socket, _: socket.close()
    await runner.setup()
    async with AsyncExitStack() as stack:
        server = await stack.enter_async_context(run_canary(accept_channel, port))
        stack.push_async_callback(runner.cleanup)
        yield server
