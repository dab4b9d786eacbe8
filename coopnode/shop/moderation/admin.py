"""Admin pages for buyers' reports, hiding, holds, and the log of every member's decisions."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import holds
from coopnode.shop.moderation import decisions, reports, rpc_schemas
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import PROPOSED, flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/moderation"
PAGE_SIZE = 25
HOLD_DAYS = (30, 90, 180, 365)
"""The choices for how long a confirmed hold lasts."""
_UNHIDDEN = flash("unhidden", "You no longer hide this.")
_HIDDEN = flash("hidden", "Hidden on your site. The seller and all members can see the reason.")
_HIDDEN_UNPUBLISHED = flash(
    "hidden_unpublished", "Hidden on your site. The other members will be told as soon as your node can publish."
)


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the moderation routes."""
    node = admin.node

    async def load_queue(request: web.Request, form: Form) -> PageValues:
        """Show the reports, and the decisions about this member's own listings."""
        page = lists.parse_page(request)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            listing = rpc_schemas.ListReports(include_decided=True, limit=PAGE_SIZE, offset=(page - 1) * PAGE_SIZE)
            return {
                "queue": reports.list_reports(tx, node.context, listing),
                "log": decisions.get_moderation_log(tx, node.context, rpc_schemas.GetModerationLog()),
                "page": page,
                "page_size": PAGE_SIZE,
                "submitted": form,
            }

        return build

    async def show_log(request: web.Request) -> web.StreamResponse:
        """Show the holds, and what each member hides on their site."""
        page = lists.parse_page(request)
        log = await admin.execute(request, rpc_schemas.GetModerationLog())
        values = {"log": log, "page": page, "page_size": PAGE_SIZE}
        return await admin.render_page(request, "admin/moderation_log.html", values)

    async def load_form(request: web.Request, form: Form) -> PageValues:
        """Show the form for hiding or holding what `member` and `sku` name."""

        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            return {
                "form": {"days": "180", **(form or request.query)},
                "members": catalog.list_member_names(include_hidden=True),
                "outsiders": {seller.hex(): name for seller, name in catalog.external_sellers.items()},
                "hold_days": HOLD_DAYS,
                "is_steward": holds.is_steward(node.context.require_state(), node.context.member_id),
            }

        return build

    async def hide_target(request: web.Request, form: Form) -> web.StreamResponse:
        """Hide `member` or their listing `sku` on this site."""
        result = await admin.execute(request, parse_form(rpc_schemas.HideTarget, form))
        return see_other(f"{PATH}/log", done=_HIDDEN if result.is_published else _HIDDEN_UNPUBLISHED)

    async def propose_hold(request: web.Request, form: Form) -> web.StreamResponse:
        """Propose a hold for `days`. With `interim`, it applies before the vote."""
        days = next((choice for choice in HOLD_DAYS if str(choice) == form.get("days")), 0)
        member, reason, sku = (form.get(name, "") for name in ("member", "reason", "sku"))
        proposal = await admin.execute(
            request, rpc_schemas.ProposeHold(member, reason, days * DAY_MS, sku, "interim" in form)
        )
        return see_other(f"/votes/{proposal.id}", done=PROPOSED)

    queue = AdminPage(admin, PATH, "admin/moderation.html", load_queue)
    yield queue.route(rpc_schemas.ListReports)
    yield queue.action("/dismiss", rpc_schemas.DismissReport, flash("report_dismissed", "Report dismissed."))
    yield operation_route(admin, f"{PATH}/unhide", rpc_schemas.UnhideTarget, f"{PATH}/log", _UNHIDDEN)
    editor = AdminPage(admin, f"{PATH}/new", "admin/moderation_form.html", load_form)
    yield editor.route(rpc_schemas.HideTarget)
    yield admin.form_route(f"{PATH}/hide", editor.catch(hide_target), rpc_schemas.HideTarget)
    yield admin.form_route(f"{PATH}/hold", editor.catch(propose_hold), rpc_schemas.ProposeHold)
    yield admin.page_route(f"{PATH}/log", show_log, rpc_schemas.GetModerationLog)
