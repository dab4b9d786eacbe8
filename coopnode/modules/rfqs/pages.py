"""The public list of requests for quotation."""

from __future__ import annotations

from aiohttp import web

from coopnode.common.schemas import MAX_ROW_OFFSET, Json
from coopnode.modules.rfqs import postings
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api import catalog as catalog_api
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.site.rendering import render_page

RFQS_PER_PAGE = 50


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return its route."""
    node = services.node

    async def show_rfqs(request: web.Request) -> web.Response:
        """Show the members' open requests for quotation."""
        offset = catalog_api.parse_int_param(request, "offset", 0, 0, MAX_ROW_OFFSET)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            return postings.get_rfq_page(tx, node.context, catalog, RFQS_PER_PAGE, offset, help_last=True)

        return await render_page(node, request, "shop/rfqs.html", build)

    return [web.get("/rfqs", show_rfqs)]
