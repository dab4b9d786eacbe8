"""The admin page for failed background jobs."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.node.rpc_schemas import DiscardJobs, ListFailedJobs, RetryJobs
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/jobs"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for failed jobs."""

    async def show_jobs(request: web.Request) -> web.StreamResponse:
        """List the failed jobs with their cause and origin."""
        listed = await admin.execute(request, ListFailedJobs())
        return await admin.render_page(request, "admin/jobs.html", lambda *_: {"listed": listed})

    async def retry_jobs(request: web.Request, form: Form) -> web.StreamResponse:
        """Retry a failed job, or all of one kind."""
        await admin.execute(request, RetryJobs(form.get("job", "")))
        return see_other(PATH, done="job_queued")

    async def discard_jobs(request: web.Request, form: Form) -> web.StreamResponse:
        """Discard a failed job, or all of one kind."""
        await admin.execute(request, DiscardJobs(form.get("job", "")))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_jobs, ListFailedJobs)
    yield admin.form_route(f"{PATH}/retry", retry_jobs, RetryJobs)
    # Only for owners, because a job can be their notice of changed credentials.
    yield admin.form_route(f"{PATH}/discard", discard_jobs, DiscardJobs)
