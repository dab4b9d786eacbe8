"""Keeps the web pages on this machine when port mapping makes a node with a loopback `host` listen everywhere."""

from __future__ import annotations

from ipaddress import ip_address

from aiohttp import web
from aiohttp.typedefs import Handler

from coopnode.node.p2p.secure_socket import CHANNEL_PATH
from coopnode.protocol.p2p.circuits import CIRCUIT_PATH

PEER_PATH_PREFIXES = (CHANNEL_PATH, CIRCUIT_PATH)


@web.middleware
async def peer_only_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Serve only the encrypted channel and relayed circuits on connections to any address other than loopback."""
    # The socket's own address cannot be influenced by headers or by the `trusted_proxies` setting.
    local_address = request.get_extra_info("sockname")
    if (local_address and ip_address(local_address[0]).is_loopback) or request.path.startswith(PEER_PATH_PREFIXES):
        return await handler(request)
    return web.json_response({"detail": "This address serves only the nodes of other members."}, status=403)
