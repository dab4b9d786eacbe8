"""Reverse proxy from remote workers to their node.

Responses are not cached and requests are never retried, because an order may already have been received. The node sees
the client's address only if this machine is in its `trusted_proxies`, and it does all authorization itself.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from http import HTTPStatus

import aiohttp
from aiohttp import hdrs, web
from yarl import URL

from coopnode.common.errors import NodeError
from coopnode.web.api.streams import abort_on_error
from coopnode.web.middleware.rate_limit import get_client_address

PROXY_TIMEOUT = aiohttp.ClientTimeout(total=None, sock_connect=5, sock_read=120)
"""The read timeout is long because inventory files are imported while the client waits."""
CHUNK_BYTES = 64 * 1024
WORKER_VIA = "1.1 coopnode-worker"
# Hop-by-hop headers (RFC 9110, 7.6.1) and headers that the proxy sets itself.
_HOP_BY_HOP_HEADERS = frozenset(
    (
        *("connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "te", "trailer"),
        *("transfer-encoding", "upgrade", "expect", "x-forwarded-for"),
    )
)
REGENERATED_RESPONSE_HEADERS = (hdrs.SERVER, hdrs.DATE, hdrs.CONTENT_LENGTH)
_BODYLESS_STATUSES = (HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED)
_AUTO_HEADERS = (hdrs.ACCEPT, hdrs.ACCEPT_ENCODING, hdrs.CONTENT_TYPE, hdrs.USER_AGENT)
"""Headers that aiohttp would add if the client did not send them."""


def filter_proxy_headers(headers: Mapping[str, str], *excluded: str) -> list[tuple[str, str]]:
    """Return the headers to forward, without hop-by-hop and `excluded` headers (case-insensitive)."""
    dropped = _HOP_BY_HOP_HEADERS | {name.lower() for name in excluded}
    return [(name, value) for name, value in headers.items() if name.lower() not in dropped]


async def stream_upstream_response(
    request: web.Request, upstream: aiohttp.ClientResponse, headers: list[tuple[str, str]]
) -> web.StreamResponse:
    """Stream an upstream response to the client, aborting if the upstream breaks off."""
    response = web.StreamResponse(status=upstream.status, headers=headers)
    response.content_length = upstream.content_length
    await response.prepare(request)
    with abort_on_error(request):
        async for chunk in upstream.content.iter_chunked(CHUNK_BYTES):
            await response.write(chunk)
        await response.write_eof()
    return response


class NodeProxy:
    """Forwards HTTP requests from a remote worker to its node."""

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
