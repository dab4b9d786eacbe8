"""The admin page with the catalog's address."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.food_hubs import MODULE
from coopnode.shop.imports.formats.exporters.dfc import CATALOG_PATH
from coopnode.shop.imports.rpc_schemas import ExportInventory
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the admin route."""

    async def load(_request: web.Request, _form: Form) -> PageValues:
        """Show the address that a hub imports."""
        path = CATALOG_PATH.format(member=admin.node.context.member_id.hex())
        return lambda tx, _catalog: {"catalog_path": path, "is_on": tx.modules.is_enabled(MODULE)}

    yield AdminPage(admin, "/admin/food-hubs", "admin/food_hubs.html", load).route(ExportInventory)
