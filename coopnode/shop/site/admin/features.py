"""The admin page that explains the optional features and switches them on and off."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.node.runtime.rpc_schemas import DisableFeature, EnableFeature, ListFeatures
from coopnode.shop.site.admin.auth import AdminAuth
from coopnode.shop.site.admin.pages import AdminPage
from coopnode.shop.site.flash import flash


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for features."""
    page = AdminPage(admin, "/admin/features", "admin/features.html", ListFeatures)
    yield page.route(ListFeatures)
    yield page.action("/enable", EnableFeature, flash("feature_enabled", "The feature is on."))
    yield page.action("/disable", DisableFeature, flash("feature_disabled", "The feature is off. Its data is kept."))
