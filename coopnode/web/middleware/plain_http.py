"""The plain HTTP port of a node that serves HTTPS itself. It answers ACME challenges and redirects everything else."""

from __future__ import annotations

from aiohttp import hdrs, web
from aiohttp.typedefs import Middleware

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.node.runtime import NodeRuntime
from coopnode.web.middleware.responses import Handler

CHALLENGE_PATH_PREFIX = "/.well-known/acme-challenge/"
"""RFC 8555, 8.3."""


def create_plain_http_middleware(node: NodeRuntime) -> Middleware:
    """Return middleware that answers all requests to `http_port`, so that no page is served there unencrypted."""
    config = node.context.config

    @web.middleware
    async def answer_or_redirect(request: web.Request, handler: Handler) -> web.StreamResponse:
        address = request.protocol.sockname
        if not isinstance(address, tuple) or address[1] != config.http_port:
            return await handler(request)
        if request.path.startswith(CHALLENGE_PATH_PREFIX):
            response = node.certificates.key_authorizations.get(request.path.removeprefix(CHALLENGE_PATH_PREFIX))
            if response is None:
                raise NotFoundError("Page not found.")
            return web.Response(body=response.encode(), content_type="application/octet-stream")
        if node.certificates.ssl_context is None:
            raise NodeError("This shop is temporarily unavailable.", status=503, code="closed")
        # Neither the Host header nor a path such as "@evil.example" can choose the destination.
        path = request.rel_url.raw_path_qs.lstrip("/")
        return web.Response(status=308, headers={hdrs.LOCATION: f"{config.public_url}/{path}"})

    return answer_or_redirect
