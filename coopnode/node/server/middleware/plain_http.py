"""Plain HTTP on a node that serves HTTPS itself: answers ACME challenges and redirects requests for pages."""

from __future__ import annotations

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler, Middleware
from yarl import URL

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.node.p2p.address_policy import AddressKind, classify_ip, parse_ip
from coopnode.node.p2p.secure_socket import CHANNEL_PATH
from coopnode.node.runtime.https.addresses import get_host_name
from coopnode.node.runtime.node_runtime import NodeRuntime

CHALLENGE_PATH_PREFIX = "/.well-known/acme-challenge/"
"""RFC 8555, 8.3."""
MONITORING_PATHS = ("/healthz", "/readyz", "/metrics")


def create_plain_http_middleware(node: NodeRuntime) -> Middleware:
    """Return middleware that serves no page unencrypted on `http_port`, or on `port` to clients on the internet."""
    config = node.context.config

    @web.middleware
    async def answer_or_redirect(request: web.Request, handler: Handler) -> web.StreamResponse:
        address = request.protocol.sockname
        if not isinstance(address, tuple) or (address[1] != config.http_port and not _needs_https(request)):
            return await handler(request)
        if request.path.startswith(CHALLENGE_PATH_PREFIX):
            response = node.certificates.find_key_authorization(request.path.removeprefix(CHALLENGE_PATH_PREFIX))
            if response is None:
                raise NotFoundError("Page not found.")
            return web.Response(body=response.encode(), content_type="application/octet-stream")
        if node.certificates.ssl_context is None:
            raise NodeError("This shop is temporarily unavailable.", status=503, code="closed")
        # Neither an unknown Host header nor a path such as "@evil.example" can choose the destination.
        path = request.rel_url.raw_path_qs.lstrip("/")
        url = URL(config.public_url)
        if (name := get_host_name(request.host)) in node.certificates.domains:
            url = url.with_host(name)
        return web.Response(status=308, headers={hdrs.LOCATION: f"{url}/{path}"})

    return answer_or_redirect


def _needs_https(request: web.Request) -> bool:
    """Return whether a client on the internet asks for a page without TLS.

    The local network is exempt, because many routers do not let it reach their public address.
    """
    if request.secure or request.path.endswith(CHANNEL_PATH) or request.path in MONITORING_PATHS:
        return False
    peer = request.get_extra_info("peername")
    address = parse_ip(peer[0]) if isinstance(peer, tuple) else None
    return address is not None and classify_ip(address) is AddressKind.PUBLIC
