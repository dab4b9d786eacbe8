"""Admin page for peer connections and undelivered messages."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.node.catalog import publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.monitoring import peer_status
from coopnode.node.storage import Transaction
from coopnode.shop.orders.rpc_schemas import ListOutbox
from coopnode.shop.site.admin.auth import AdminAuth

PATH = "/admin/peers"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the connections page."""
    node = admin.node

    async def show_peers(request: web.Request) -> web.StreamResponse:
        """List the open connections and the undelivered messages."""
        peers = await peer_status.list_peers(node)
        outbox = await admin.execute(request, ListOutbox())

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            publication = publication_status.get_publication_status(tx, node.context)
            return {"peers": peers.peers, "versions": peers, "outbox": outbox, "publication": publication}

        return await admin.render_page(request, "admin/peers.html", build)

    yield admin.page_route(PATH, show_peers, ListOutbox)
