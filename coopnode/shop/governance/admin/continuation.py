"""The page on which a member goes on without absent members, like `coopnode coop continue`."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.node.governance.members.rpc_schemas import AcceptReconvening, CallToReconvene, GetTellers
from coopnode.node.runtime.liveness import report as liveness
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/continue"
_CALLED = flash("reconvene_called", "You have asked to go on. Keep your node running.")
_FOLLOWED = flash("reconvening_accepted", "Your node will apply their minutes once the date on them has come.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the page."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Say how the co-op can go on without absent members, and offer that."""
        report = await liveness.get_report(admin.node)
        if report.continuation is None:
            return see_other("/admin")
        return {"liveness": report, "panel": await admin.execute(request, GetTellers())}

    page = AdminPage(admin, PATH, "admin/continue.html", load)
    yield page.route(GetTellers)
    yield page.button("/call", CallToReconvene, _CALLED)
    yield page.button("/follow", AcceptReconvening, _FOLLOWED)
