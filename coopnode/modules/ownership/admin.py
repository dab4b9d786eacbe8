"""The pages of the share register, the rebates and the annual report."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.modules.ownership.rpc_schemas import DivideRebate, GetAnnualReport, GetShareRegister, ListRebates
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import SAVED

PATH = "/admin/ownership"
SHARES_PER_PAGE = 200


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes."""

    async def load_shares(request: web.Request, _form: Form) -> PageValues:
        """Show one `page` of the share register."""
        register = await admin.execute(request, GetShareRegister())
        return asdict(register) | {"page": lists.parse_page(request), "page_size": SHARES_PER_PAGE}

    async def load_report(request: web.Request, _form: Form) -> PageValues:
        """Show the annual report for a `year`."""
        return {"report": await admin.execute(request, GetAnnualReport(request.query.get("year", "")))}

    yield AdminPage(admin, f"{PATH}/shares", "admin/share_register.html", load_shares).route(GetShareRegister)
    yield AdminPage(admin, f"{PATH}/report", "admin/annual_report.html", load_report).route(GetAnnualReport)
    rebates = AdminPage(admin, f"{PATH}/rebates", "admin/rebates.html", ListRebates)
    yield rebates.route(ListRebates)
    yield rebates.action("", DivideRebate, SAVED)
