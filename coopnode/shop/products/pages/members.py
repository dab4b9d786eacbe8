"""Seller pages: the member directory with a map, and member profiles."""

from __future__ import annotations

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.common.image_processing import LARGE_SIZE_PX
from coopnode.common.schemas import MAX_ROW_OFFSET, Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import guide_markup
from coopnode.node.server.api import catalog
from coopnode.node.server.api.images import YEAR_S
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.products import maps
from coopnode.shop.products.home_sites import get_home_site
from coopnode.shop.products.image_proxy import ImageProxy
from coopnode.shop.products.pages.catalog import build_shop_page
from coopnode.shop.site.identity import ShopPage, get_identity
from coopnode.shop.site.rendering import render_page

MEMBERS_PER_PAGE = 100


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

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            catalog.require_shown_member(member_id)
            return build_shop_page(services, tx, catalog, member_id)

        return await render_page(node, request, "shop/member.html", build)

    async def show_page(request: web.Request) -> web.Response:
        """Show a page that a member has written."""
        member_id = parse_member_id(request.match_info["member"])

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            return {
                "page": _require_page(tx, catalog, member_id, request.match_info["page"]),
                "seller": member_id.hex(),
                "shop": get_identity(tx, catalog, member_id),
                "home_site": get_home_site(tx, node, catalog, member_id),
            }

        return await render_page(node, request, "shop/member_page.html", build, cacheable=True)

    async def get_page_image(request: web.Request) -> web.Response:
        """Return an image in the text of a member's page."""
        member_id = parse_member_id(request.match_info["member"])

        def find_url(tx: Transaction) -> str | None:
            page = _require_page(tx, node.open_catalog(tx), member_id, request.match_info["page"])
            return guide_markup.extract_images(page.text).get(request.match_info["image"])

        source = await node.read(find_url) if node.context.config.images else None
        return await services.get(ImageProxy).respond(member_id, source, LARGE_SIZE_PX, YEAR_S)

    return [
        web.get("/members", list_members),
        web.get("/members/{member}", show_member),
        web.get("/members/{member}/pages/{page}", show_page),
        web.get("/members/{member}/pages/{page}/{image}", get_page_image),
    ]


def _require_page(tx: Transaction, catalog: CatalogReader, member_id: bytes, key: str) -> ShopPage:
    catalog.require_shown_member(member_id)
    for page in get_identity(tx, catalog, member_id).pages:
        if page.key == key:
            return page
    raise NotFoundError("This shop has no such page.")
