"""Seller pages: the member directory with a map, and member profiles."""

from __future__ import annotations

from aiohttp import web

from coopnode.common.schemas import MAX_ROW_OFFSET, Json
from coopnode.node.catalog import shipping_terms, testimonials
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api import catalog
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.products import maps
from coopnode.shop.products.pages.catalog import get_seller_showcase
from coopnode.shop.site.rendering import render_page

MEMBERS_PER_PAGE = 100
SHOWCASE_SIZE = 12


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the member page routes."""
    node = services.node

    async def list_members(request: web.Request) -> web.Response:
        """Show the co-op's members."""
        offset = catalog.parse_int_param(request, "offset", 0, 0, MAX_ROW_OFFSET)

        def build(_: Transaction, catalog: CatalogReader) -> Json:
            members = catalog.list_members(MEMBERS_PER_PAGE, offset)
            markers = [
                maps.MapMarker(member["name"], f"/members/{member['member']}", place["lat_e7"], place["lon_e7"])
                for member in members
                if (place := member["profile"].get("place"))
            ]
            return {
                "total": len(catalog.list_member_ids()),
                "offset": offset,
                "limit": MEMBERS_PER_PAGE,
                "members": members,
                "map": maps.layout_map(markers),
                "coverage": catalog.get_coverage(),
            }

        return await render_page(node, request, "shop/members.html", build)

    async def show_member(request: web.Request) -> web.Response:
        """Show one member."""
        member_id = parse_member_id(request.match_info["member"])
        coop = node.context.coop

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            assert coop is not None, "pages are not built without a co-op"
            catalog.require_shown_member(member_id)
            published = testimonials.serialize_published_testimonials(tx, node.context, catalog, member_id)
            return {
                "member": catalog.get_member(member_id),
                "testimonials": published,
                "membership": coop.state.members[member_id],
                "shipping_methods": shipping_terms.list_shipping_terms(tx, member_id),
                **get_seller_showcase(services.search, tx, catalog, member_id, SHOWCASE_SIZE),
            }

        return await render_page(node, request, "shop/member.html", build)

    return [web.get("/members", list_members), web.get("/members/{member}", show_member)]
