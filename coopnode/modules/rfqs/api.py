"""The public API for requests for quotation."""

from __future__ import annotations

from collections.abc import Iterable

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.schemas import Json, PaginationRequest
from coopnode.modules.rfqs import endpoints, postings
from coopnode.storage import Transaction
from coopnode.web.api.catalog import require_coop, respond_from_snapshot
from coopnode.web.api.routing import bind_operation, parse_query
from coopnode.web.services.container import WebServices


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
