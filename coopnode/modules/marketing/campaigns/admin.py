"""Admin pages for starting and joining campaigns."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.modules.marketing.campaigns import rpc_schemas as schemas
from coopnode.shop.discounts.admin import to_code_form
from coopnode.shop.products.admin.images import MAX_UPLOAD_BYTES, ImageUploader
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import PROPOSED, REMOVED, SAVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/campaigns"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the campaign routes."""
    uploader = ImageUploader(admin.node)

    async def add_campaign(request: web.Request, form: Form) -> web.StreamResponse:
        """Start a campaign, and go on to this shop's offer."""
        digest = await uploader.store_form_file(request) or b""
        campaign = await admin.execute(request, parse_form(schemas.AddCampaign, form, image=digest.hex()))
        return see_other(f"{PATH}/{campaign.id}", done=SAVED)

    async def load_campaign(request: web.Request, form: Form) -> PageValues:
        """Show a campaign with this shop's offer and results."""
        report = await admin.execute(request, schemas.GetCampaign(request.match_info["campaign"]))
        saved = to_code_form(report.own_offer) if report.own_offer else {}
        return {**asdict(report), "form": {**saved, **form}}

    overview = AdminPage(admin, PATH, "admin/campaigns.html", schemas.ListCampaigns, inputs=schemas.AddCampaign)
    yield overview.route(schemas.ListCampaigns)
    yield overview.form("", add_campaign, schemas.AddCampaign, max_bytes=MAX_UPLOAD_BYTES)
    page = AdminPage(admin, PATH + "/{campaign}", "admin/campaign.html", load_campaign, inputs=schemas.JoinCampaign)
    yield page.route(schemas.GetCampaign)
    yield page.action("/join", schemas.JoinCampaign, SAVED)
    yield page.action("/leave", schemas.LeaveCampaign, REMOVED, to=PATH)
    yield operation_route(admin, f"{page.path}/propose", schemas.ProposeCampaign, "/votes/{result.id}", PROPOSED)
