"""Admin page that says what has happened to this node and offers the remedy, like `coopnode recover`."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.governance.members.rpc_schemas import RewindChain
from coopnode.node.recovery.rpc_schemas import DiagnoseNode
from coopnode.node.rpc_schemas import TakeOverPublishing
from coopnode.web.admin.auth import AdminAuth
from coopnode.web.admin.pages import AdminPage
from coopnode.web.rendering.flash import flash

PATH = "/admin/recover"
_REPAIRED = flash("repaired", "The node is repaired.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the recovery page."""
    page = AdminPage(admin, PATH, "admin/recover.html", DiagnoseNode)
    yield page.route(DiagnoseNode)
    yield page.action("/take-over", TakeOverPublishing, _REPAIRED)
    yield page.action("/rewind", RewindChain, _REPAIRED)
