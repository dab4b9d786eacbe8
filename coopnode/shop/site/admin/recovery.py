"""Admin page that says what has happened to this node and offers the remedy, like `coopnode recover`."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.permissions import Permission
from coopnode.node.governance.members.rpc_schemas import FollowOtherChain, RewindChain
from coopnode.node.runtime.recovery.rpc_schemas import ConfirmDestinations, DiagnoseNode, ListDestinations
from coopnode.node.runtime.rpc_schemas import DismissOtherCopy, MergeOtherCopy, TakeOverPublishing
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash

PATH = "/admin/recover"
_REPAIRED = flash("repaired", "The node is repaired.")
_ORDERS_ADDED = flash("orders_added", "The other copy's orders were added.")
_CONFIRMED = flash("destinations_confirmed", "What you have kept is in use again.")


def _parse_confirmation(form: Form) -> ConfirmDestinations:
    """Keep only what the page has shown, so that nothing added since is confirmed unseen."""
    remove = form.get("remove", "").split()
    return ConfirmDestinations([key_id for key_id in form.get("shown", "").split() if key_id not in remove], remove)


def _parse_merge(form: Form) -> MergeOtherCopy:
    """Take no path from a form, because that would read the machine's files."""
    return MergeOtherCopy(secret=form.get("recovery_key", ""), branch=form.get("branch", ""))


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the recovery page."""

    async def load(request: web.Request, _form: Form) -> PageValues:
        """Show the accidents and, to the owner, what is paused since a recovery."""
        can_confirm = admin.can(request, Permission.SECURITY_WRITE)
        return {
            "accidents": (await admin.execute(request, DiagnoseNode())).accidents,
            "destinations": (await admin.execute(request, ListDestinations())).destinations if can_confirm else [],
        }

    page = AdminPage(admin, PATH, "admin/recover.html", load)
    yield page.route(DiagnoseNode)
    yield page.action("/take-over", TakeOverPublishing, _REPAIRED)
    yield page.action("/add-orders", MergeOtherCopy, _ORDERS_ADDED, _parse_merge, refill=False)
    yield page.action("/dismiss", DismissOtherCopy)
    yield page.action("/rewind", RewindChain, _REPAIRED)
    yield page.action("/follow", FollowOtherChain, _REPAIRED)
    yield page.action("/confirm", ConfirmDestinations, _CONFIRMED, _parse_confirmation)
