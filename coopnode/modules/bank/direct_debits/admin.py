"""Admin page for SEPA direct debits: a member's mandate, and the treasurer's collection of monthly statements."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.modules.bank.direct_debits import rpc_schemas as schemas
from coopnode.node.server.headers import download_response
from coopnode.shop.payments.pain import MEDIA_TYPE
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form, read_integer
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.treasury import reports

PATH = "/admin/treasury/direct-debit"
_DIRECT_DEBIT_GRANT = flash("direct_debit_grant", "Your mandate has been sent to the treasurer.")
_DIRECT_DEBIT_REVOKE = flash(
    "direct_debit_revoke",
    "Mandate revoked. To stop a debit that is already announced, contact the treasurer or your bank.",
)
_DIRECT_DEBIT_SETUP = flash("direct_debit_setup", "Saved. The members have been asked for a mandate.")
_DIRECT_DEBIT_COLLECT = flash(
    "direct_debit_collect", "The members have been notified. Download the file and upload it to the bank."
)


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the direct debit routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show this member's mandate and, to the treasurer, what can be collected for `period`."""
        is_treasurer = await admin.node.read(reports.is_treasurer, admin.node.context)
        period = form.get("period") or request.query.get("period", "")
        values: Json = {
            "own": await admin.execute(request, schemas.GetMandate()),
            "plan": None,
            "notice_days": schemas.MIN_NOTICE_DAYS,
        }
        if is_treasurer:
            values["plan"] = await admin.execute(request, schemas.GetCollectionPlan(period))
        return values

    async def collect(request: web.Request, form: Form) -> web.StreamResponse:
        """Collect a month's statements."""
        collection = parse_form(schemas.CollectStatements, form, expected_file_count=read_integer(form, "file_count"))
        await admin.execute(request, collection)
        return see_other(PATH, period=collection.period, done=_DIRECT_DEBIT_COLLECT)

    async def download_file(request: web.Request) -> web.StreamResponse:
        """Download the direct debit file with the given `id`."""
        file = await admin.execute(request, schemas.GetDirectDebitFile(request.query.get("id", "")))
        return download_response(file.xml, f"direct-debits-{file.file_id}.xml", MEDIA_TYPE)

    page = AdminPage(admin, PATH, "admin/direct_debits.html", load)
    yield page.route(schemas.GetMandate)
    yield page.action("/grant", schemas.GrantMandate, _DIRECT_DEBIT_GRANT, _parse_mandate)
    yield page.action("/revoke", schemas.RevokeMandate, _DIRECT_DEBIT_REVOKE)
    yield page.action("/setup", schemas.RequestMandates, _DIRECT_DEBIT_SETUP, _parse_creditor)
    yield page.form("/collect", collect, schemas.CollectStatements)
    yield admin.page_route(f"{PATH}/file", download_file, schemas.GetDirectDebitFile)


def _parse_mandate(form: Form) -> schemas.GrantMandate:
    return parse_form(schemas.GrantMandate, form, creditor_id=form.get("creditor", ""))


def _parse_creditor(form: Form) -> schemas.RequestMandates:
    values = (form.get(f"creditor_{name}", "") for name in ("id", "name", "iban", "bic"))
    return schemas.RequestMandates(schemas.CreditorSettings(*values))
