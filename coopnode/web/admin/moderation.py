"""Admin pages for buyers' reports, hiding, holds, and the log of every member's decisions."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.moderation import decisions, reports
from coopnode.moderation.rpc_schemas import (
    DismissReport,
    GetModerationLog,
    HideTarget,
    ListReports,
    ProposeHold,
    UnhideTarget,
)
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import holds
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.api.catalog import parse_int_param
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/moderation"
PAGE_SIZE = 25
HOLD_DAYS = (30, 90, 180, 365)
"""The choices for how long a confirmed hold lasts."""


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the moderation routes."""
    node = admin.node

    async def show_queue(request: web.Request) -> web.StreamResponse:
        """Show the reports, and the decisions about this member's own listings."""
        return await render_queue(request, {}, None)

    async def render_queue(request: web.Request, form: Form, error: NodeError | None) -> web.StreamResponse:
        page = parse_int_param(request, "page", 1, 1, 1_000_000)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            listing = ListReports(include_decided=True, limit=PAGE_SIZE, offset=(page - 1) * PAGE_SIZE)
            return {
                "queue": reports.list_reports(tx, node.context, listing),
                "log": decisions.get_moderation_log(tx, node.context, GetModerationLog()),
                "page": page,
                "page_size": PAGE_SIZE,
                "submitted": form,
                "errors": {} if error is None else {"": error.message},
            }

        return await admin.render_page(request, "admin/moderation.html", build, status=error.status if error else 200)

    async def show_log(request: web.Request) -> web.StreamResponse:
        """Show the holds, and what each member hides on their site."""
        page = parse_int_param(request, "page", 1, 1, 1_000_000)
        log = await admin.execute(request, GetModerationLog())
        values = {"log": log, "page": page, "page_size": PAGE_SIZE}
        return await admin.render_page(request, "admin/moderation_log.html", lambda *_unused: values)

    async def show_form(request: web.Request) -> web.StreamResponse:
        """Show the form for hiding or holding what `member` and `sku` name."""
        return await render_form(request, request.query, None)

    async def render_form(request: web.Request, form: Form, error: NodeError | None) -> web.StreamResponse:
        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            members = catalog.list_members(include_hidden=True)
            return {
                "form": {"days": "180", **form},
                "errors": {} if error is None else {error.field: error.message},
                "members": [(member["member"], member["name"]) for member in members],
                "hold_days": HOLD_DAYS,
                "is_steward": holds.is_steward(node.context.require_membership().roster, node.context.member_id),
            }

        status = error.status if error else 200
        return await admin.render_page(request, "admin/moderation_form.html", build, status=status)

    async def hide_target(request: web.Request, form: Form) -> web.StreamResponse:
        """Hide `member` or their listing `sku` on this site."""
        try:
            result = await admin.execute(
                request, HideTarget(form.get("member", ""), form.get("reason", ""), form.get("sku", ""))
            )
        except NodeError as error:
            return await render_form(request, form, error)
        return see_other(f"{PATH}/log", done="hidden" if result.is_published else "hidden_unpublished")

    async def unhide_target(request: web.Request, form: Form) -> web.StreamResponse:
        """Show `member` or their listing `sku` again."""
        await admin.execute(request, UnhideTarget(form.get("member", ""), form.get("sku", "")))
        return see_other(f"{PATH}/log", done="unhidden")

    async def propose_hold(request: web.Request, form: Form) -> web.StreamResponse:
        """Propose a hold for `days`. With `interim`, it applies before the vote."""
        days = next((choice for choice in HOLD_DAYS if str(choice) == form.get("days")), 0)
        member, reason, sku = (form.get(name, "") for name in ("member", "reason", "sku"))
        try:
            proposal = await admin.execute(request, ProposeHold(member, reason, days * DAY_MS, sku, "interim" in form))
        except NodeError as error:
            return await render_form(request, form, error)
        return see_other(f"/votes/{proposal.id}", done="proposed")

    async def dismiss_report(request: web.Request, form: Form) -> web.StreamResponse:
        """Close `report` without hiding anything."""
        try:
            await admin.execute(request, DismissReport(form.get("report", ""), form.get("reason", "")))
        except NodeError as error:
            return await render_queue(request, form, error)
        return see_other(PATH, done="report_dismissed")

    yield admin.page_route(PATH, show_queue, ListReports)
    yield admin.page_route(f"{PATH}/log", show_log, GetModerationLog)
    yield admin.page_route(f"{PATH}/new", show_form, Permission.MODERATION_WRITE)
    yield admin.form_route(f"{PATH}/hide", hide_target, HideTarget)
    yield admin.form_route(f"{PATH}/unhide", unhide_target, UnhideTarget)
    yield admin.form_route(f"{PATH}/dismiss", dismiss_report, DismissReport)
    yield admin.form_route(f"{PATH}/hold", propose_hold, ProposeHold)
