"""Public pages for the co-op's guides and brands.

Members-only guides are shown only after login.
"""

from __future__ import annotations

from aiohttp import web

from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.common import i18n
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.governance import guide_markup
from coopnode.modules.guides import operations as guide_pages
from coopnode.modules.guides.brands import operations as brands
from coopnode.node.runtime import NodeRuntime
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth
from coopnode.web.api import catalog
from coopnode.web.rendering.templates import render_page

MAX_VERSION = 1_000_000


def create_routes(node: NodeRuntime, cache: CatalogCache) -> list[web.RouteDef]:
    """Return the guide page routes."""
    auth = AdminAuth(node, cache)

    async def list_guides(request: web.Request) -> web.Response:
        """Show the co-op's guides and brands."""
        is_member = await auth.is_allowed(request, Permission.ADMIN_ACCESS)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            return {
                "guides": guide_pages.list_guide_summaries(
                    tx, node.context, catalog, i18n.get_locale(), include_private=is_member
                ),
                "brands": brands.build_brand_views(tx, node.context, catalog),
                "is_editor": is_member and guide_pages.is_editor(tx, node.context),
            }

        return await render_page(node, cache, request, "shop/guides.html", build, cacheable=not is_member)

    async def show_guide(request: web.Request) -> web.Response:
        """Show one guide. Query parameters: `language`, and `version` for an earlier revision."""
        is_member = await auth.is_allowed(request, Permission.ADMIN_ACCESS)
        name, language = request.match_info["name"], request.query.get("language", i18n.get_locale())
        version = catalog.parse_int_param(request, "version", 0, 0, MAX_VERSION)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            guide = guide_pages.load_guide(
                tx, node.context, catalog, name, language, version, include_private=is_member
            )
            return {
                "guide": guide,
                "blocks": guide_markup.parse_markup(guide.text),
                "is_editor": is_member and guide_pages.is_editor(tx, node.context),
            }

        return await render_page(node, cache, request, "shop/guide.html", build, cacheable=not is_member)

    return [web.get("/guides", list_guides), web.get("/guides/{name}", show_guide)]
