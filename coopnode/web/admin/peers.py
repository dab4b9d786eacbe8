"""Admin page for peer connections and undelivered messages."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog import publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.schemas import Json
from coopnode.sales.orders.rpc_schemas import ListOutbox
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth
from coopnode.web.monitoring import peer_status

PATH = "/admin/peers"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the connections page."""
    node = admin.node

    async def show_peers(request: web.Request) -> web.StreamResponse:
        """List the open connections and the undelivered messages."""
        peers, outbox = await peer_status.list_peers(node), await admin.execute(request, ListOutbox())

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            publication = publication_status.get_publication_status(tx, node.context)
            return {"peers": peers.peers, "versions": peers, "outbox": outbox, "publication": publication}

        return await admin.render_page(request, "admin/peers.html", build)

    yield admin.page_route(PATH, show_peers, ListOutbox)
