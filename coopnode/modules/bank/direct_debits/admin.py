"""Admin page for SEPA direct debits: a member's mandate, and the treasurer's collection of monthly statements."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json
from coopnode.modules.bank.direct_debits.rpc_schemas import (
    MIN_NOTICE_DAYS,
    CollectStatements,
    CreditorSettings,
    GetCollectionPlan,
    GetDirectDebitFile,
    GetMandate,
    GrantMandate,
    RequestMandates,
    RevokeMandate,
)
from coopnode.sales.payments.pain import MEDIA_TYPE
from coopnode.treasury import reports
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/treasury/direct-debit"


def _get_fields(form: Form, *names: str) -> list[str]:
    return [form.get(name, "") for name in names]


def _parse_collection(form: Form) -> CollectStatements:
    count = form.get("file_count", "")
    expected = int(count) if count.isascii() and count.isdigit() and len(count) < 6 else None
    return CollectStatements(
        form.get("period", ""), form.get("date", ""), tuple(form.get("again", "").split()), expected
    )


_ACTIONS: dict[str, Callable[[Form], RpcRequest[Any]]] = {
    "grant": lambda form: GrantMandate(*_get_fields(form, "creditor", "account_holder", "iban", "bic", "treasurer")),
    "revoke": lambda _: RevokeMandate(),
    "setup": lambda form: RequestMandates(
        CreditorSettings(*_get_fields(form, "creditor_id", "creditor_name", "creditor_iban", "creditor_bic"))
    ),
    "collect": _parse_collection,
}


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the direct debit routes."""

    async def show_direct_debits(request: web.Request) -> web.StreamResponse:
        """Show this member's mandate and, to the treasurer, what can be collected for `period`."""
        return await render(request, {}, "")

    async def render(request: web.Request, form: Form, error_message: str) -> web.StreamResponse:
        is_treasurer = await admin.node.read(reports.is_treasurer, admin.node.context)
        period = form.get("period") or request.query.get("period", "")
        values: Json = {
            "own": await admin.execute(request, GetMandate()),
            "plan": None,
            "notice_days": MIN_NOTICE_DAYS,
            "form": form,
            "error_message": error_message,
        }
        if is_treasurer:
            values["plan"] = await admin.execute(request, GetCollectionPlan(period))
        return await admin.render_page(
            request, "admin/direct_debits.html", lambda *_: values, status=400 if error_message else 200
        )

    async def submit(request: web.Request, form: Form) -> web.StreamResponse:
        """Give or revoke a mandate, request mandates, or collect a month's statements."""
        action = request.match_info["action"]
        try:
            await admin.execute(request, _ACTIONS[action](form))
        except NodeError as error:
            return await render(request, form, translate_message(error))
        return see_other(PATH, period=form.get("period", ""), done=f"direct_debit_{action}")

    async def download_file(request: web.Request) -> web.StreamResponse:
        """Download the direct debit file with the given `id`."""
        file = await admin.execute(request, GetDirectDebitFile(request.query.get("id", "")))
        headers = {"Content-Disposition": f'attachment; filename="direct-debits-{file.file_id}.xml"'}
        return web.Response(text=file.xml, content_type=MEDIA_TYPE, headers=headers)

    yield admin.page_route(PATH, show_direct_debits, GetMandate)
    yield admin.page_route(f"{PATH}/file", download_file, GetDirectDebitFile)
    yield admin.form_route(f"{PATH}/{{action:{'|'.join(_ACTIONS)}}}", submit, Permission.TREASURY_WRITE)
