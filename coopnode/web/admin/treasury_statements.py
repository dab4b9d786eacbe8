"""Admin pages for members' monthly billing statements: view, print and export them, and mark them as paid."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.treasury import rpc_schemas
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import parse_form
from coopnode.web.admin.pages import AdminPage, PageValues, create_handler
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.flash import flash
from coopnode.web.rendering.headers import download_response

PATH = "/admin/treasury/statement"
CSV = "csv"
_JOURNAL_ENTRY_RECORDED = flash("journal_entry_recorded", "Entry recorded. It is visible to all members.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the monthly statement routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the billing statement for `period` and `member`, or download all statements with `format=csv`."""
        period, member = (form or request.query).get("period", ""), request.query.get("member", "")
        if request.query.get("format") == CSV:
            result = await admin.execute(request, rpc_schemas.ExportStatements(period))
            return download_response(result.text, "statements.csv", "text/csv")
        statement = await admin.execute(request, rpc_schemas.GetStatement(period=period, member=member))
        return {
            **asdict(statement),
            "previous_period": _shift_month(statement.first_month, -1),
            "next_period": _shift_month(statement.last_month, 1),
        }

    async def mark_paid(request: web.Request, form: Form) -> web.StreamResponse:
        """Mark a member's monthly billing statement as paid (treasurer only).

        Form fields: `member`, `period`, `currency` and `expected_minor`.
        """
        settlement = parse_form(rpc_schemas.MarkStatementPaid, form)
        await admin.execute(request, settlement)
        return see_other(PATH, period=settlement.period, done=_JOURNAL_ENTRY_RECORDED)

    page = AdminPage(admin, PATH, "admin/treasury_statement.html", load)
    yield page.route(rpc_schemas.GetStatement)
    yield page.form("", mark_paid, rpc_schemas.MarkStatementPaid)
    set_account = create_handler(admin, rpc_schemas.SetTreasuryAccount, PATH, _JOURNAL_ENTRY_RECORDED, _parse_account)
    yield admin.form_route(
        "/admin/treasury/account", page.catch(set_account, refill=False), rpc_schemas.SetTreasuryAccount
    )


def _shift_month(month: int, offset: int) -> str:
    """Add `offset` months to a YYYYMM number and format it for a URL: "2026-12"."""
    year, month_index = divmod(month // 100 * 12 + month % 100 - 1 + offset, 12)
    return f"{year:04}-{month_index + 1:02}"


def _parse_account(form: Form) -> rpc_schemas.SetTreasuryAccount:
    return rpc_schemas.SetTreasuryAccount(parse_form(rpc_schemas.TreasuryBankAccount, form))
