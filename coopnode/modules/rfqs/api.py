"""The public API for requests for quotation."""

from __future__ import annotations

from collections.abc import Iterable

from aiohttp import web

from coopnode.common.schemas import Json, PaginationRequest
from coopnode.modules.rfqs import endpoints, postings
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api.catalog import require_coop, respond_from_snapshot
from coopnode.node.server.api.routing import bind_operation, parse_query
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction


def create_routes(services: WebServices) -> Iterable[web.RouteDef]:
    """Return its routes."""
    node = services.node

    async def list_rfqs(request: web.Request) -> web.Response:
        """Return the members' requests for quotation."""
        require_coop(node)
        paging = parse_query(request, PaginationRequest)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            return postings.get_rfq_page(tx, node.context, catalog, paging.limit, paging.offset)

        return await respond_from_snapshot(node, services.cache, request, build)

    return bind_operation(endpoints.RFQS, list_rfqs)
