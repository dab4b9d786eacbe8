"""Reverse proxy from workers to their node.

Responses are not cached and requests are never retried, because an order may already have been received. The node sees
the client's address only if this machine is in its `trusted_proxies`, and it does all authorization itself.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from http import HTTPStatus

import aiohttp
from aiohttp import hdrs, web
from yarl import URL

from coopnode.common.errors import NodeError
from coopnode.node.server.middleware.rate_limit import get_client_address
from coopnode.node.server.middleware.reverse_proxy import (
    PROXY_TIMEOUT,
    REGENERATED_RESPONSE_HEADERS,
    filter_proxy_headers,
    stream_upstream_response,
)

WORKER_VIA = "1.1 coopnode-worker"
_BODYLESS_STATUSES = (HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED)
_AUTO_HEADERS = (hdrs.ACCEPT, hdrs.ACCEPT_ENCODING, hdrs.CONTENT_TYPE, hdrs.USER_AGENT)
"""Headers that aiohttp would add if the client did not send them."""


class NodeProxy:
    """Forwards HTTP requests from a worker to its node."""

    def __init__(self, url: str) -> None:
        self._url = url.rstrip("/")
        self._client: aiohttp.ClientSession | None = None

    async def client_context(self, _: web.Application) -> AsyncIterator[None]:
        """Keep the HTTP client open for the lifetime of the application."""
        connector = aiohttp.TCPConnector(limit=0)
        jar = aiohttp.DummyCookieJar()
        async with aiohttp.ClientSession(
            connector=connector,
            cookie_jar=jar,
            timeout=PROXY_TIMEOUT,
            auto_decompress=False,
            skip_auto_headers=_AUTO_HEADERS,
        ) as self._client:
            yield

    async def forward(self, request: web.Request) -> web.StreamResponse:
        """Forward a request to the node. Raises NodeError if it is unreachable."""
        assert self._client is not None
        if request.headers.get(hdrs.UPGRADE, "").lower() == "websocket":
            raise NodeError(
                "Peers must connect to the node itself, not to its workers.", status=421, code="misdirected"
            )
        if any(WORKER_VIA in line for line in request.headers.getall(hdrs.VIA, ())):
            raise NodeError(
                "Proxy loop detected: `--node` points to the workers instead of the node.",
                status=508,
                code="loop",
            )
        headers = [
            *filter_proxy_headers(request.headers),
            (hdrs.X_FORWARDED_FOR, get_client_address(request)),
            (hdrs.VIA, WORKER_VIA),
        ]
        try:
            async with self._client.request(
                request.method,
                URL(self._url + request.rel_url.raw_path_qs, encoded=True),
                headers=headers,
                data=request.content if request.body_exists else None,
                allow_redirects=False,
            ) as upstream:
                headers = filter_proxy_headers(upstream.headers, *REGENERATED_RESPONSE_HEADERS)
                if request.method == hdrs.METH_HEAD or upstream.status in _BODYLESS_STATUSES:
                    return web.Response(status=upstream.status, headers=headers)
                return await stream_upstream_response(request, upstream, headers)
        except (aiohttp.ClientConnectionError, TimeoutError) as error:
            raise NodeError(
                "This feature is temporarily unavailable, but you can still search. Try again in a minute.",
                status=503,
                code="node_unavailable",
            ) from error
