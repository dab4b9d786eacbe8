"""The operator's form for closing a company account."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.companies.rpc_schemas import CloseCompany
from coopnode.shop.site.admin.auth import AdminAuth
from coopnode.shop.site.admin.pages import operation_route
from coopnode.shop.site.flash import SAVED


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return its route."""
    yield operation_route(admin, "/admin/guests/close-company", CloseCompany, "/admin/guests", SAVED)
