"""The admin page for API tokens. A new one is shown in the response to its form, so that it is not stored."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.admin_api import rpc_schemas
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for tokens."""

    async def load_tokens(request: web.Request, _form: Form) -> PageValues:
        """List the API tokens, with a form to create one."""
        return {"tokens": (await admin.execute(request, rpc_schemas.ListApiTokens())).tokens, "issued": None}

    async def add_token(request: web.Request, form: Form) -> web.StreamResponse:
        """Create an API token and show it."""
        issued = await admin.execute(request, parse_form(rpc_schemas.AddApiToken, form))
        return await tokens.render(request, issued=issued)

    tokens = AdminPage(admin, "/admin/tokens", "admin/tokens.html", load_tokens, inputs=rpc_schemas.AddApiToken)
    yield tokens.route(rpc_schemas.ListApiTokens)
    yield tokens.form("", add_token, rpc_schemas.AddApiToken)
    yield tokens.button("/revoke", rpc_schemas.RevokeApiToken, REMOVED)
