"""The page that an invitation link opens."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.node.server.services.container import WebServices
from coopnode.shop.site.rendering import render_page


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the route of invitation links."""
    node = services.node

    async def show_invitation(request: web.Request) -> web.StreamResponse:
        """Explain how to use an invitation link. The invitation is in the fragment, which browsers never send."""
        values = {"token": node.context.env.random_bytes(16).hex(), "is_hosted": bool(node.context.config.hosting_url)}
        return await render_page(node, request, "shop/invitation.html", values)

    yield web.get("/join", show_invitation)
