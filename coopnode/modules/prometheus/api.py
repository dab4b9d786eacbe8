"""The metrics endpoint.

It is limited to direct connections from localhost and the `metrics_allowed_networks` addresses. Proxied requests are
rejected because forwarding headers can be forged.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import ip_network

from aiohttp import HttpVersion11, hdrs, web

from coopnode.common import metrics as metrics_module
from coopnode.modules.prometheus.series import get_series
from coopnode.node.server.middleware.rate_limit import parse_client_address
from coopnode.node.server.monitoring.metrics import METRICS_KEY
from coopnode.node.server.monitoring.readiness import text_response
from coopnode.node.server.services.container import WebServices
from coopnode.shop.site import csrf

PROXY_HEADERS = ("X-Forwarded-For", "X-Real-IP", hdrs.FORWARDED, hdrs.VIA)
"""Headers that indicate a proxy."""


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the metrics route."""
    node = services.node

    async def metrics(request: web.Request) -> web.Response:
        """Return the metrics in Prometheus text format."""
        if not can_read_metrics(request, node.context.config.metrics_allowed_networks):
            return text_response(
                "Metrics are available only from localhost and the addresses in 'metrics_allowed_networks'.", 403
            )
        text = metrics_module.render_metrics(await get_series(node, request.app[METRICS_KEY]))
        headers = {hdrs.CONTENT_TYPE: metrics_module.CONTENT_TYPE, hdrs.CACHE_CONTROL: "no-store"}
        return web.Response(body=text.encode(), headers=headers)

    yield web.get("/metrics", metrics)


def can_read_metrics(request: web.Request, allowed_networks: Sequence[str]) -> bool:
    """Return whether the request comes directly from localhost or an allowed network."""
    # By default nginx adds no proxy headers, but it uses HTTP/1.0 upstream.
    if request.version < HttpVersion11 or any(name in request.headers for name in PROXY_HEADERS):
        return False
    if (address := parse_client_address(request.remote or "")) is None:
        return False
    # Check the Host header too: proxies often preserve it, and it defeats DNS rebinding in a local browser.
    is_local = address.is_loopback and csrf.is_ip_or_localhost(request)
    return is_local or any(address in ip_network(subnet) for subnet in allowed_networks)
