"""Pages on which a buyer reports a listing, follows the decision and erases the report."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.quotas import Quota
from coopnode.common.schemas import Json
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.server.headers import mark_no_store, mark_private
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guest_quota import GuestQuota
from coopnode.shop.buyers.guests import retention
from coopnode.shop.moderation import reports
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.site import csrf
from coopnode.shop.site.admin.auth import Form, read_form
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import render_page

PATH = "/report"
REPORTS_PER_HOUR = Quota(total=200, per_client=10)
"""It is not a setting, because a site that takes no guest orders must still take reports."""


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the report routes."""
    node = services.node
    exceeded = Message("Too many requests in the last hour. Try again later.")
    quota = GuestQuota(node, exceeded, quota=REPORTS_PER_HOUR)

    async def find_listing(fields: Form) -> ListingView:
        member_id = parse_member_id(fields.get("member", ""))
        sku = fields.get("sku", "")
        for service in node.services:
            if listing := await service.find_external_listing(member_id, sku):
                return listing
        return await node.read(lambda tx: listing_lookup.require_listing(node.open_catalog(tx), member_id, sku))

    async def render(request: web.Request, template: str, values: Json, status: int = 200) -> web.Response:
        config = node.context.config
        values |= {
            "can_send_email": bool(config.smtp_server),
            "retention_days": config.guest_retention_days,
            "inactive_days": max(config.guest_retention_days, retention.INACTIVE_DAYS),
        }
        return mark_private(await render_page(node, request, template, values, status=status))

    async def show_form(request: web.Request) -> web.Response:
        """Show the form for reporting the listing that `member` and `sku` name."""
        return await render(request, "shop/new_report.html", {"listing": await find_listing(request.query)})

    async def submit_report(request: web.Request) -> web.Response:
        """Store a report and redirect to the reporter's private page."""
        csrf.check_origin(request, node.context.config.public_url)
        form = await read_form(request)
        listing = await find_listing(form)
        try:
            draft = reports.check_draft(_parse_draft(listing, form))
            async with quota.acquire(request):
                token = await node.write(reports.submit_report, node.context, draft)
        except NodeError as error:
            values = {"listing": listing, "form": form, "errors": {error.field: error.message}}
            return await render(request, "shop/new_report.html", values, error.status)
        return mark_no_store(see_other(f"{PATH}/{token}"))

    async def show_report(request: web.Request) -> web.Response:
        """Confirm receipt of a report, and show the decision once there is one."""

        def read(tx: Transaction) -> Json:
            row = reports.require_report(tx, node.context, request.match_info["token"])
            return {
                "report": reports.serialize_report(node.open_catalog(tx), row),
                "email_consent": tx.table(EmailSubscriptionTable).get_consent(row.report_id).name,
                "page_path": request.path,
            }

        return await render(request, "shop/report.html", await node.read(read))

    async def erase_report(request: web.Request) -> web.Response:
        """Erase a report at the reporter's request."""
        csrf.check_origin(request, node.context.config.public_url)
        token = request.match_info["token"]
        await node.write(lambda tx: reports.erase_report(tx, reports.require_report(tx, node.context, token).report_id))
        return await render(request, "shop/report.html", {"report": None})

    yield web.get(PATH, show_form)
    yield web.post(PATH, submit_report)
    yield web.get(f"{PATH}/{{token}}", show_report)
    yield web.post(f"{PATH}/{{token}}/erase", erase_report)


def _parse_draft(listing: ListingView, form: Form) -> reports.ReportDraft:
    return reports.ReportDraft(
        member_id=bytes.fromhex(listing["member"]),
        sku=listing["sku"],
        title=listing["title"],
        category=form.get("category", ""),
        explanation=form.get("explanation", ""),
        name=form.get("name", ""),
        email=form.get("email", ""),
        is_in_good_faith="good_faith" in form,
    )
