"""The page of fee and commission invoices."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.rpc import parse_request
from coopnode.modules.bills.rpc_schemas import ExportBill, IssueBill, ListBills, SetCoopDetails
from coopnode.node.server.headers import download_response
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import SAVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/bills"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the page's routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the charges for `period`, or download a `document` in a `format`."""
        if "document" in request.query:
            file = await admin.execute(request, parse_form(ExportBill, dict(request.query)))
            return download_response(file.content, file.filename, "application/octet-stream")
        result = await admin.execute(request, ListBills((form or request.query).get("period", "")))
        return asdict(result)

    async def issue(request: web.Request, form: Form) -> web.StreamResponse:
        """Issue an invoice or credit note. `untaxed` takes the place of a rate."""
        fields = {name: form.get(name, "") for name in IssueBill.__struct_fields__}
        tax = form.get("untaxed") or fields["tax"]
        await admin.execute(request, parse_request(IssueBill, {**fields, "tax": tax, "void": "void" in form}))
        return see_other(PATH, period=form.get("period", ""), done=SAVED)

    async def set_coop(request: web.Request, form: Form) -> web.StreamResponse:
        """Save the co-op's details."""
        await admin.execute(
            request, SetCoopDetails(**{name: form.get(name) for name in SetCoopDetails.__struct_fields__})
        )
        return see_other(PATH, period=form.get("period", ""), done=SAVED)

    page = AdminPage(admin, PATH, "admin/bills.html", load)
    yield page.route(ListBills)
    yield page.form("/issue", issue, IssueBill)
    yield page.form("/coop", set_coop, SetCoopDetails)
