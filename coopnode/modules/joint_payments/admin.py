"""The admin pages for licenses to collect and for joint payments."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.modules.joint_payments import rpc_schemas as schemas
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import SAVED

PATH = "/admin/payments/joint"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of both pages."""

    async def load_list(request: web.Request, form: Form) -> PageValues:
        """Show the licenses, and a `page` of the payments that match a `query`."""
        search = parse_form(schemas.ListJointPayments, dict(request.query))
        result = await admin.execute(request, search)
        defaults = {"currency": admin.node.context.config.currency}
        return asdict(result) | {"search": search, "page_size": schemas.PAGE_SIZE, "form": form or defaults}

    async def load_payment(request: web.Request, _form: Form) -> PageValues:
        """Show one joint payment."""
        return {"view": await admin.execute(request, schemas.GetJointPayment(request.match_info["reference"]))}

    page = AdminPage(admin, PATH, "admin/joint_payments.html", load_list, inputs=schemas.GrantCollectingLicense)
    yield page.route(schemas.ListJointPayments)
    yield page.action("", schemas.GrantCollectingLicense, SAVED)
    yield page.button("/revoke", schemas.RevokeCollectingLicense, SAVED)
    yield page.button("/accept", schemas.StartCollecting, SAVED)
    yield page.button("/stop", schemas.StopCollecting, SAVED)
    yield page.action("/received", schemas.ConfirmRemittance, SAVED, refill=False)

    detail = AdminPage(admin, f"{PATH}/{{reference}}", "admin/joint_payment.html", load_payment)
    yield detail.route(schemas.GetJointPayment)
    yield detail.action("/record", schemas.RecordJointPayment, SAVED, refill=False)
    yield detail.action("/refund", schemas.RefundJointPayment, SAVED, refill=False)
    yield detail.action("/apply-refund", schemas.ApplyJointRefund, SAVED, refill=False)
