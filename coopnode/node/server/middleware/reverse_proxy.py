"""Helpers for passing a request on to another process."""

from __future__ import annotations

from collections.abc import Mapping

import aiohttp
from aiohttp import hdrs, web

from coopnode.node.server.api.streams import abort_on_error

PROXY_TIMEOUT = aiohttp.ClientTimeout(total=None, sock_connect=5, sock_read=120)
"""The read timeout is long because inventory files are imported while the client waits."""
CHUNK_BYTES = 64 * 1024
# Hop-by-hop headers (RFC 9110, 7.6.1) and headers that the proxy sets itself.
_HOP_BY_HOP_HEADERS = frozenset(
    (
        *("connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "te", "trailer"),
        *("transfer-encoding", "upgrade", "expect", "x-forwarded-for"),
    )
)
REGENERATED_RESPONSE_HEADERS = (hdrs.SERVER, hdrs.DATE, hdrs.CONTENT_LENGTH)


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
