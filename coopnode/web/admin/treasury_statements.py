"""Admin pages for members' monthly billing statements: view, print and export them, and mark them as paid."""

from __future__ import annotations

import re
from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import translate_message
from coopnode.treasury.rpc_schemas import (
    ExportStatements,
    GetStatement,
    MarkStatementPaid,
    SetTreasuryAccount,
    TreasuryBankAccount,
)
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/treasury/statement"
CSV = "csv"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the monthly statement routes."""

    async def show_statement(request: web.Request) -> web.StreamResponse:
        """Show the billing statement for `period` and `member`, or download all statements with `format=csv`."""
        period = request.query.get("period", "")
        if request.query.get("format") == CSV:
            result = await admin.execute(request, ExportStatements(period))
            headers = {"Content-Disposition": 'attachment; filename="statements.csv"'}
            return web.Response(text=result.text, content_type="text/csv", headers=headers)
        return await render(request, period, request.query.get("member", ""), "")

    async def render(
        request: web.Request, period: str, member: str, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        statement = await admin.execute(request, GetStatement(period=period, member=member))
        values = {
            **asdict(statement),
            "error_message": error_message,
            "previous_period": _shift_month(statement.first_month, -1),
            "next_period": _shift_month(statement.last_month, 1),
        }
        return await admin.render_page(request, "admin/treasury_statement.html", lambda *_: values, status=status)

    async def mark_paid(request: web.Request, form: Form) -> web.StreamResponse:
        """Mark a member's monthly billing statement as paid (treasurer only).

        Form fields: `member`, `period`, `currency` and `expected_minor`.
        """
        period, expected = form.get("period", ""), form.get("expected_minor", "")
        if expected and not re.fullmatch("-?[0-9]{1,19}", expected):
            raise InvalidInputError("'{text}' is not a number", text=expected[:40])
        settlement = MarkStatementPaid(
            member=form.get("member", ""),
            period=period,
            currency=form.get("currency", ""),
            expected_minor=int(expected) if expected else None,
        )
        try:
            await admin.execute(request, settlement)
        except NodeError as error:
            return await render(request, period, "", translate_message(error), 400)
        return see_other(PATH, period=period, done="journal_entry_recorded")

    async def set_account(request: web.Request, form: Form) -> web.StreamResponse:
        """Set the co-op's bank account (treasurer only)."""
        account = TreasuryBankAccount(*(form.get(name, "") for name in ("name", "iban", "bic")))
        try:
            await admin.execute(request, SetTreasuryAccount(account))
        except NodeError as error:
            return await render(request, "", "", translate_message(error), 400)
        return see_other(PATH, done="journal_entry_recorded")

    yield admin.form_route("/admin/treasury/account", set_account, SetTreasuryAccount)
    yield admin.page_route(PATH, show_statement, ExportStatements)
    yield admin.form_route(PATH, mark_paid, MarkStatementPaid)


def _shift_month(month: int, offset: int) -> str:
    """Add `offset` months to a YYYYMM number and format it for a URL: "2026-12"."""
    year, month_index = divmod(month // 100 * 12 + month % 100 - 1 + offset, 12)
    return f"{year:04}-{month_index + 1:02}"
