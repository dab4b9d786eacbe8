"""The public API for sellers' legal texts."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.node.server.api import catalog
from coopnode.node.server.api.routing import bind_operation, no_store_json_response
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.legal.endpoints import LEGAL_TEXTS
from coopnode.shop.legal.schemas import LegalTextsResponse
from coopnode.shop.legal.texts import load_texts


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the route for legal texts."""
    node = services.node

    async def get_legal_texts(request: web.Request) -> web.Response:
        """Return a member's legal texts."""
        catalog.require_coop(node)
        member_id = parse_member_id(request.match_info["member"])

        def build(tx: Transaction) -> LegalTextsResponse:
            node.open_catalog(tx).require_shown_member(member_id)
            return LegalTextsResponse(texts=tuple(load_texts(tx, node.context, member_id)))

        return no_store_json_response(await node.read(build))

    yield from bind_operation(LEGAL_TEXTS, get_legal_texts)
