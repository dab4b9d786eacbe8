"""The admin page for partnerships."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.partners import rpc_schemas as schemas
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage
from coopnode.shop.site.flash import PROPOSED, SAVED


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the admin routes."""

    def parse(form: Form) -> schemas.AddPartner:
        return schemas.AddPartner(form.get("coop", ""), tuple(form.get("urls", "").split()))

    page = AdminPage(admin, "/admin/partners", "admin/partners.html", schemas.ListPartners)
    yield page.route(schemas.ListPartners)
    yield page.action("", schemas.AddPartner, PROPOSED, parse, to="/votes/{result.id}")
    yield page.action("/remove", schemas.RemovePartner, PROPOSED, to="/votes/{result.id}", refill=False)
    yield page.button("/check", schemas.CheckPartners)
    yield page.button("/disable", schemas.DisablePartner, SAVED)
    yield page.button("/enable", schemas.EnablePartner, SAVED)
