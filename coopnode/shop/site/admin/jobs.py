"""The admin page for failed background jobs."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.node.runtime.rpc_schemas import DiscardJobs, ListFailedJobs, RetryJobs
from coopnode.shop.site.admin.auth import AdminAuth
from coopnode.shop.site.admin.pages import AdminPage
from coopnode.shop.site.flash import REMOVED, flash

PATH = "/admin/jobs"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for failed jobs."""
    page = AdminPage(admin, PATH, "admin/jobs.html", ListFailedJobs)
    yield page.route(ListFailedJobs)
    yield page.button("/retry", RetryJobs, flash("job_queued", "Queued. If it fails again, it returns to this page."))
    yield page.button("/discard", DiscardJobs, REMOVED)
