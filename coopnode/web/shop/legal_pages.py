"""The site operator's imprint, terms and privacy notice, and the page that an invitation link opens."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.common.schemas import Json
from coopnode.governance.guide_markup import parse_markup
from coopnode.node.legal_pages import LegalPage, load_legal_page
from coopnode.node.runtime import NodeRuntime
from coopnode.storage import Transaction
from coopnode.web.rendering.templates import render_page


def create_routes(node: NodeRuntime, cache: CatalogCache) -> Iterator[web.RouteDef]:
    """Return the routes of the legal pages and of invitation links."""

    async def show_legal_page(request: web.Request) -> web.StreamResponse:
        """Show one of the site operator's legal pages."""
        page = LegalPage(request.path.lstrip("/"))

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {"page": page, "text": load_legal_page(tx, page), "parse_markup": parse_markup}

        return await render_page(node, cache, request, "shop/legal_page.html", build, cacheable=True)

    async def show_invitation(request: web.Request) -> web.StreamResponse:
        """Explain how to use an invitation link. The invitation is in the fragment, which browsers never send."""
        return await render_page(node, cache, request, "shop/invitation.html", lambda _tx, _catalog: {})

    for page in LegalPage:
        yield web.get(f"/{page}", show_legal_page)
    yield web.get("/join", show_invitation)
