"""The server side of the HTTP tunnel. See protocol/spec/core.md section 6.3.

Tunnels end in an aiohttp application of their own, which has only the routes that other nodes need. The admin pages,
the metrics, hosted sellers and the channel itself are therefore out of reach, whatever a request claims.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from aiohttp import hdrs, web

from coopnode.common.errors import NodeError
from coopnode.node.p2p.image_fetcher import IMAGE_PATH
from coopnode.node.p2p.secure_socket import ConnectionOrigin, SecureSocket
from coopnode.node.p2p.tunnel_transport import TunnelTransport
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.middleware.connection_limits import create_limited_runner
from coopnode.node.server.middleware.rate_limit import IS_TUNNEL_KEY, RELAY_CLIENT_PREFIX
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.tunnel import sign_listener_proof


class TunnelServer:
    """Serves *app* on the channels that ask for the `http` service."""

    def __init__(self, node: NodeRuntime, app: web.Application, shutdown_timeout_s: float) -> None:
        self._node = node
        app[IS_TUNNEL_KEY] = True
        self._runner = create_limited_runner(
            app, node.context.config, node.context.env, shutdown_timeout_s, node.context.tasks
        )
        self._server: web.Server | None = None
        """None unless tunnels are being accepted."""

    async def start(self) -> None:
        """Accept tunnels."""
        await self._runner.setup()
        self._server = self._runner.server
        self._node.channel_listener.handlers[ChannelService.HTTP] = self._serve

    async def stop(self) -> None:
        """Let requests in flight finish and close all tunnels. Idempotent."""
        if self._server is not None:
            self._server = None
            await self._runner.cleanup()

    async def _serve(self, socket: SecureSocket, origin: ConnectionOrigin) -> None:
        if self._server is None:
            return
        context = self._node.context
        coop_id = context.require_coop().coop_id
        keys = context.keys
        await socket.send(sign_listener_proof(keys.identity, keys.signing_seed, coop_id, socket.handshake_hash))
        # The dialer is anonymous so far, so this is all the admission there is. The connection limiter takes over.
        origin.on_admitted()
        # If a relay's callers shared their limits, one could block the rest. The relay limits each caller's tunnels.
        client = origin.address if origin.relay_id is None else RELAY_CLIENT_PREFIX + socket.handshake_hash.hex()
        if (server := self._server) is not None:  # it may have stopped meanwhile
            await TunnelTransport(socket, server(), client or "").run()


def select_shared_routes(public_routes: Iterable[web.RouteDef]) -> Iterator[web.RouteDef]:
    """Return those public routes that other nodes also request through the tunnel."""
    from coopnode.node.server.api import endpoints

    shared = (endpoints.GENESIS, endpoints.ROSTER_PROOF, endpoints.MEMBERS)
    paths = {endpoint.path for endpoint in shared}
    return (
        route
        for route in public_routes
        if route.method == hdrs.METH_GET and (route.path in paths or route.path.startswith(IMAGE_PATH))
    )


def create_plaintext_rejections(tunnel_only_routes: Iterable[web.RouteDef]) -> Iterator[web.RouteDef]:
    """Return public routes that explain why *tunnel_only_routes* are not served there."""

    async def reject_plaintext(_: web.Request) -> web.Response:
        raise NodeError(
            "This request is accepted only inside the encrypted channel between nodes. Upgrade coopnode to send it.",
            status=403,
            code="encryption_required",
        )

    return (web.route(route.method, route.path, reject_plaintext) for route in tunnel_only_routes)
