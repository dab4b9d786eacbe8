"""Admin page for importing bank statements and deciding about the transactions that did not match."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator
from datetime import date
from functools import cached_property

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError, TranslatableError
from coopnode.common.i18n import Message, format_calendar_date
from coopnode.common.schemas import Json
from coopnode.modules.bank import rpc_schemas as schemas
from coopnode.modules.bank.csv_grid import StatementTarget
from coopnode.modules.bank.reader import MAX_FILE_BYTES
from coopnode.node.server.headers import download_response
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.shop.imports.grid.editor import Draft, GridEditor
from coopnode.shop.imports.grid.views import build_view
from coopnode.shop.invoices.settings import load_account_scheme
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/bank"
_MAX_FORM_BYTES = 2 * MAX_FILE_BYTES
"""Leaves room to tell someone that their file is too large."""
_DEFAULT_CONTEXT: Json = {"report": None, "draft": None, "grid": None}
_BANK_REOPEN = flash("bank_reopen", "Undone. The transaction is back in review.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the bank statement routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the upload form and a `page` of the transactions with a `status`."""
        status = next(
            (status for status in schemas.TransactionStatus if status == request.query.get("status")),
            schemas.TransactionStatus.REVIEW,
        )
        page = int(text) if re.fullmatch("[1-9][0-9]{0,5}", text := request.query.get("page", "")) else 1
        listed = await admin.execute(request, schemas.ListBankTransactions(status, (page - 1) * schemas.PAGE_SIZE))
        return _DEFAULT_CONTEXT | {
            "listed": listed,
            "account_scheme": await admin.node.read(load_account_scheme, admin.node.context),
            "selected": status.value,
            "page": page,
            "has_more": listed.counts[status] > page * schemas.PAGE_SIZE,
            "format_day": lambda text: format_calendar_date(date.fromisoformat(text)),
        }

    async def download_transfers(request: web.Request, _: Form) -> web.StreamResponse:
        """Download a SEPA credit transfer file for all unpaid purchases."""
        transfers = await admin.execute(request, schemas.ExportTransfers([]))
        return download_response(transfers.xml, "transfers.xml", "application/xml")

    page = AdminPage(admin, PATH, "admin/bank.html", load)
    upload = _StatementUpload(page)
    yield admin.page_route(PATH, upload.show, schemas.ListBankTransactions)
    yield page.action(
        "/assign", schemas.AssignBankTransaction, flash("bank_assign", "Recorded on the order."), refill=False
    )
    yield page.action(
        "/settle", schemas.SettleBankTransaction, flash("bank_settle", "The order is paid."), refill=False
    )
    yield page.action(
        "/offset", schemas.OffsetBankTransaction, flash("bank_offset", "The refunds were offset."), refill=False
    )
    yield page.action(
        "/credit", schemas.CreditBankTransaction, flash("bank_credit", "Recorded as prepaid credit."), refill=False
    )
    yield page.action(
        "/ignore", schemas.IgnoreBankTransaction, flash("bank_ignore", "Transaction ignored."), refill=False
    )
    yield page.action("/reopen", schemas.ReopenBankTransaction, _BANK_REOPEN, refill=False)
    yield page.form("/transfers", download_transfers, schemas.ExportTransfers)
    yield page.form("", upload.receive, schemas.ImportBankStatements, refill=False, max_bytes=_MAX_FORM_BYTES)
    yield admin.form_route(f"{PATH}/continue", upload.continue_import, schemas.ImportBankStatements)


class _StatementUpload:
    """Imports a statement at once, or keeps it as a draft until a person has corrected or confirmed it."""

    def __init__(self, page: AdminPage) -> None:
        self._page = page
        self._admin = page.admin
        self._lock = asyncio.Lock()

    @cached_property
    def _editor(self) -> GridEditor:
        return GridEditor(self._admin.node.context.data_dir, StatementTarget.name)

    @property
    def _target(self) -> StatementTarget:
        context = self._admin.node.context
        return StatementTarget(context.data_dir.columns, context.config.currency, str(context.config.zone))

    async def show(self, request: web.Request) -> web.StreamResponse:
        """Show the page, with all rows of the draft checked."""
        async with self._lock:
            draft = await asyncio.to_thread(self._editor.load, self._target)
        return await self._render(request, draft)

    async def receive(self, request: web.Request, form: Form) -> web.StreamResponse:
        """Import an uploaded statement, or show it in the grid."""
        file = (await read_posted_form(request)).get_file("file")
        if not isinstance(file, web.FileField):
            raise InvalidInputError("Choose a file first.")
        async with self._lock:
            draft = await asyncio.to_thread(self._store, file)
            if draft.needs_review or (draft.table and form.get("review")):
                return await self._render(request, draft, is_quick=True)
            return await self._import(request, draft, ignore_balances=False)

    async def continue_import(self, request: web.Request, form: Form) -> web.StreamResponse:
        """Correct, import or discard the draft."""
        async with self._lock:
            try:
                draft = await asyncio.to_thread(self._editor.correct, self._target, form)
            except TranslatableError as error:
                return await self._render(request, await asyncio.to_thread(self._editor.load, self._target), error)
            if "discard" in form:
                await asyncio.to_thread(self._editor.discard)
                return see_other(PATH)
            if "correct" in form or draft.version != form["file"]:
                return await self._render(request, draft, is_quick=True)
            return await self._import(request, draft, ignore_balances=form.get("confirmed") == draft.version)

    def _store(self, upload: web.FileField) -> Draft:
        file = self._editor.prepare_upload(upload.filename)
        with upload.file:
            file.write_bytes(upload.file.read())
        return self._editor.start(self._target, file)

    async def _import(self, request: web.Request, draft: Draft, *, ignore_balances: bool) -> web.Response:
        try:
            statements = await asyncio.to_thread(self._target.read, draft)
            report = await self._admin.execute(request, schemas.ImportBankStatements(statements, ignore_balances))
            while report.has_queued:
                report.add(await self._admin.execute(request, schemas.RecordBankTransactions()))
        except NodeError as error:
            if error.code == schemas.UNBALANCED_STATEMENT:
                return await self._render(request, draft, question=error.message)
            if draft.table is None:
                await asyncio.to_thread(self._editor.discard)
            return await self._render(request, draft if draft.table else None, error)
        if draft.table:
            await asyncio.to_thread(self._target.remember, draft.table.recipe)
        await asyncio.to_thread(self._editor.discard)
        return await self._page.render(request, report=report)

    async def _render(
        self,
        request: web.Request,
        draft: Draft | None,
        error: TranslatableError | None = None,
        *,
        question: Message | None = None,
        is_quick: bool = False,
    ) -> web.Response:
        grid = await asyncio.to_thread(
            build_view, self._editor, self._target, draft, request.query.get("grid_page", ""), is_quick=is_quick
        )
        questions = grid.findings.questions if grid else []
        errors = FormErrors.of(error) if error else None
        return await self._page.render(
            request, errors=errors, draft=draft, grid=grid, questions=[question] if question else questions
        )
