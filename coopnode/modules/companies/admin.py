"""The operator's form for closing a company account."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.companies.rpc_schemas import CloseCompany
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return its route."""

    async def close_company(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete the company account with the ID `company`."""
        await admin.execute(request, CloseCompany(form.get("company", "")))
        return see_other("/admin/guests", done="saved")

    yield admin.form_route("/admin/guests/close-company", close_company, CloseCompany)
