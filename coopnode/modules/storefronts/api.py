"""Public read-only storefront API. Every node serves every member's storefronts.

As on the web pages, items that a storefront is not allowed to show are omitted.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.schemas import Json
from coopnode.modules.storefronts import views
from coopnode.modules.storefronts.endpoints import STOREFRONT, STOREFRONTS
from coopnode.modules.storefronts.rpc_schemas import StorefrontSectionView
from coopnode.modules.storefronts.schemas import StorefrontSectionSchema
from coopnode.node.catalog.listing_links import add_links
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api.catalog import require_coop, respond_from_snapshot
from coopnode.node.server.api.routing import bind_operation
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the storefront API routes."""
    node = services.node
    cache = services.cache

    async def list_storefronts(request: web.Request) -> web.Response:
        """Return a member's storefronts."""
        require_coop(node)
        member_id = parse_member_id(request.match_info["member"])

        def build(tx: Transaction, _: CatalogReader) -> Json:
            return {"storefronts": views.list_storefronts(tx, node.context, member_id)}

        return await respond_from_snapshot(node, cache, request, build)

    async def get_storefront(request: web.Request) -> web.Response:
        """Return a storefront with its sections and items."""
        require_coop(node)
        member_id = parse_member_id(request.match_info["member"])
        key = request.match_info["storefront"]

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            storefront = views.get_storefront(tx, node.context, member_id, key)
            sections = views.resolve_sections(tx, node.context, catalog, storefront, partial(add_links, catalog))
            return {**asdict(storefront), "sections": list(map(_format_section, sections))}

        return await respond_from_snapshot(node, cache, request, build)

    yield from bind_operation(STOREFRONTS, list_storefronts)
    yield from bind_operation(STOREFRONT, get_storefront)


def _format_section(section: StorefrontSectionView[ListingView]) -> Json:
    """Return the public fields of a storefront section, without commissions and hidden items."""
    items = [{"listing": item.listing, "quantity": item.quantity, "note": item.note} for item in section.items]
    return {name: getattr(section, name) for name in StorefrontSectionSchema.__struct_fields__} | {"items": items}
