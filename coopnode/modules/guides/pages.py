"""Public pages for the co-op's guides and brands.

Members-only guides are shown only after login.
"""

from __future__ import annotations

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common import i18n
from coopnode.common.image_processing import LARGE_SIZE_PX
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.modules.guides import office_records, operations
from coopnode.modules.guides.brands import operations as brands
from coopnode.modules.guides.rpc_schemas import GetGuide, ListGuides
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api import catalog
from coopnode.node.server.api.images import YEAR_S
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.office_records import EDITOR
from coopnode.shop.products.image_proxy import ImageProxy
from coopnode.shop.site.admin.auth import AdminAuth
from coopnode.shop.site.rendering import render_page

MAX_VERSION = 1_000_000


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the guide page routes."""
    node = services.node
    images = services.get(ImageProxy)
    auth = AdminAuth(node)

    async def list_guides(request: web.Request) -> web.Response:
        """Show the co-op's guides and brands."""
        is_member = await auth.is_allowed(request, Permission.ADMIN_ACCESS)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            listed = operations.list_guides(tx, node.context, ListGuides(i18n.get_locale()), is_member=is_member)
            return {**asdict(listed), "brands": brands.build_brand_views(tx, node.context, catalog)}

        return await render_page(node, request, "shop/guides.html", build, cacheable=not is_member)

    async def show_guide(request: web.Request) -> web.Response:
        """Show one guide. Query parameters: `language`, and `version` for an earlier revision."""
        is_member = await auth.is_allowed(request, Permission.ADMIN_ACCESS)
        name = request.match_info["name"]
        language = request.query.get("language", i18n.get_locale())
        version = catalog.parse_int_param(request, "version", 0, 0, MAX_VERSION)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            guide = operations.get_guide(tx, node.context, GetGuide(name, language, version), is_member=is_member)
            return {
                "guide": guide,
                "is_editor": is_member and office_records.holds_office(tx, node.context, EDITOR),
            }

        return await render_page(node, request, "shop/guide.html", build, cacheable=not is_member)

    async def get_guide_image(request: web.Request) -> web.Response:
        """Return an image in a guide, by the name the guide uses for it."""
        names = request.match_info["name"], request.match_info["image"]
        source = (
            await node.read(operations.find_guide_image_url, node.context, *names)
            if node.context.config.images
            else None
        )
        return await images.respond(b"", source, LARGE_SIZE_PX, YEAR_S)

    return [
        web.get("/guides", list_guides),
        web.get("/guides/{name}", show_guide),
        web.get("/guides/{name}/image/{image}", get_guide_image),
    ]
