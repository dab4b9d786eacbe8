"""Admin page that says what has happened to this node and offers the remedy, like `coopnode recover`."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.governance.members.rpc_schemas import FollowOtherChain, RewindChain
from coopnode.node.recovery.rpc_schemas import DiagnoseNode
from coopnode.node.rpc_schemas import DismissOtherCopy, MergeOtherCopy, TakeOverPublishing
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.pages import AdminPage
from coopnode.web.rendering.flash import flash

PATH = "/admin/recover"
_REPAIRED = flash("repaired", "The node is repaired.")
_ORDERS_ADDED = flash("orders_added", "The other copy's orders were added.")


def _parse_merge(form: Form) -> MergeOtherCopy:
    """Take no path from a form, because that would read the machine's files."""
    return MergeOtherCopy(secret=form.get("recovery_key", ""))


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the recovery page."""
    page = AdminPage(admin, PATH, "admin/recover.html", DiagnoseNode)
    yield page.route(DiagnoseNode)
    yield page.action("/take-over", TakeOverPublishing, _REPAIRED)
    yield page.action("/add-orders", MergeOtherCopy, _ORDERS_ADDED, _parse_merge, refill=False)
    yield page.action("/dismiss", DismissOtherCopy)
    yield page.action("/rewind", RewindChain, _REPAIRED)
    yield page.action("/follow", FollowOtherChain, _REPAIRED)
