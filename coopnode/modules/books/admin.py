"""The month-end page."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.books.rpc_schemas import (
    CloseBooks,
    ExportBooks,
    GetBookReport,
    IssueMissingDocuments,
    ListAccounts,
    MapAccount,
)
from coopnode.node.server.headers import download_response
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import SAVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/books"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the month-end routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the report for the days from `first` to `last`, by default last month. With `coop`, the co-op's."""
        days = "..".join(filter(None, map(request.query.get, ("first", "last"))))
        is_coop = _is_coop(request, form)
        report = await admin.execute(request, GetBookReport(form.get("period", days), is_coop))
        return {"report": report, "is_coop": is_coop}

    async def download(request: web.Request, form: Form) -> web.StreamResponse:
        """Download a period in a `format`."""
        file = await admin.execute(request, parse_form(ExportBooks, form, accounts=[]))
        return download_response(file.content, file.filename, "application/octet-stream")

    async def complete(request: web.Request, form: Form) -> web.StreamResponse:
        """Issue the missing documents, in one transaction for each order."""
        report = await admin.execute(request, GetBookReport(period := form.get("period", "")))
        problems = []
        for order in report.undocumented:
            try:
                await admin.execute(request, IssueMissingDocuments(order, period))
            except NodeError as error:
                problems.append(InvalidInputError("Order {number}: {reason}", number=order, reason=error.message))
        if problems:
            raise problems[0]
        return see_other(PATH, first=report.first_day, last=report.last_day, done=SAVED)

    async def close(request: web.Request, form: Form) -> web.StreamResponse:
        """Close a `period`."""
        report = await admin.execute(request, parse_form(CloseBooks, form))
        return see_other(PATH, first=report.first_day, last=report.last_day, coop=form.get("coop", ""), done=SAVED)

    page = AdminPage(admin, PATH, "admin/books.html", load)
    yield page.route(GetBookReport)
    yield page.form("/export", download, ExportBooks)
    yield page.form("/complete", complete, IssueMissingDocuments)
    yield page.form("/close", close, CloseBooks)
    yield from _create_mapping_routes(admin)


def _create_mapping_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the account mapping."""
        is_coop = _is_coop(request, form)
        return {"accounts": (await admin.execute(request, ListAccounts(is_coop))).accounts, "is_coop": is_coop}

    async def save(request: web.Request, form: Form) -> web.StreamResponse:
        """Save the fields `name:CODE` and `number:CODE` of each account."""
        for code in (field.removeprefix("name:") for field in form if field.startswith("name:")):
            entered = form[f"name:{code}"], form.get(f"number:{code}")
            await admin.execute(request, MapAccount(code, *entered, coop=_is_coop(request, form)))
        return see_other(f"{PATH}/accounts", coop=form.get("coop", ""), done=SAVED)

    page = AdminPage(admin, f"{PATH}/accounts", "admin/book_accounts.html", load)
    yield page.route(ListAccounts)
    yield page.form("", save, MapAccount)


def _is_coop(request: web.Request, form: Form) -> bool:
    return bool((form or request.query).get("coop"))
