"""The public, read-only campaign API."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.modules.marketing.campaigns.endpoints import CAMPAIGNS
from coopnode.modules.marketing.campaigns.service import CampaignReader
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api.catalog import require_coop, respond_from_snapshot
from coopnode.node.server.api.routing import bind_operation
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the campaign API routes."""
    node = services.node

    def build(tx: Transaction, catalog: CatalogReader) -> Json:
        return {"campaigns": CampaignReader(tx, node.context, catalog).list_public()}

    async def list_campaigns(request: web.Request) -> web.Response:
        """Return the running and upcoming campaigns."""
        require_coop(node)
        return await respond_from_snapshot(node, services.cache, request, build)

    yield from bind_operation(CAMPAIGNS, list_campaigns)
