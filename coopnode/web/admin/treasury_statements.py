"""Admin pages for monthly statements: view, print and export them, and mark them as paid."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message
from coopnode.web.admin.auth import AdminAuth, Form, see_other

PATH = "/admin/treasury/statement"
CSV = "csv"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the monthly statement routes."""

    async def show_statement(request: web.Request) -> web.StreamResponse:
        """Show the statement for `period` and `member`, or download all of them with `format=csv`."""
        period = request.query.get("period", "")
        if request.query.get("format") == CSV:
            result = await admin.run_operation("treasury.bills", period=period)
            headers = {"Content-Disposition": 'attachment; filename="bills.csv"'}
            return web.Response(text=result["text"], content_type="text/csv", headers=headers)
        return await render(request, period, request.query.get("member", ""), "")

    async def render(
        request: web.Request, period: str, member: str, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        statement = await admin.run_operation("treasury.bill", period=period, member=member)
        values = {
            **statement,
            "error_message": error_message,
            "before": _shift_month(statement["first"], -1),
            "after": _shift_month(statement["last"], 1),
        }
        return await admin.render_page(request, "admin/treasury_statement.html", lambda *_: values, status=status)

    async def mark_paid(request: web.Request, form: Form) -> web.StreamResponse:
        """Mark a statement as paid (treasurer only). Fields: `member`, `period`, `currency`, and the total `seen`."""
        arguments = {name: form.get(name, "") for name in ("member", "period", "currency", "seen")}
        try:
            await admin.run_operation("treasury.settle", **arguments)
        except NodeError as error:
            return await render(request, arguments["period"], "", translate_message(error), 400)
        return see_other(PATH, period=arguments["period"], done="booked")

    yield admin.page_route(PATH, show_statement)
    yield admin.form_route(PATH, mark_paid)


def _shift_month(month: int, offset: int) -> str:
    """Add `offset` months to a YYYYMM number and format it for a URL: "2026-12"."""
    year, month_index = divmod(month // 100 * 12 + month % 100 - 1 + offset, 12)
    return f"{year:04}-{month_index + 1:02}"
