"""The product import page.

A file in a familiar layout is imported at once if nothing about it is doubtful. Any other becomes a draft, which the
seller corrects in the grid. Nothing is imported if a row is invalid, unless they choose to skip it.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Callable, Iterator, Mapping
from functools import cached_property
from pathlib import Path
from typing import TypeVar

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError, TranslatableError
from coopnode.common.i18n import Message
from coopnode.common.rpc import ResultT, RpcRequest
from coopnode.common.schemas import Json
from coopnode.node.server.request_bodies import MAX_FORM_FIELDS, MultipartBody
from coopnode.node.state.shop_country import get_shop_country
from coopnode.shop.imports import pipeline as import_pipeline
from coopnode.shop.imports import runner
from coopnode.shop.imports.grid.editor import Draft, GridEditor
from coopnode.shop.imports.grid.views import build_view
from coopnode.shop.imports.product_grid import ProductTarget
from coopnode.shop.imports.reader import has_vendor_format
from coopnode.shop.imports.rpc_schemas import BeginImport, ContinueImport, GetLastImport, UndoImport
from coopnode.shop.imports.runner import ImportOptions, ImportOutcome
from coopnode.shop.imports.table_sources import UnreadableFileError
from coopnode.shop.site import csrf
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other

MAX_FILE_BYTES = 100 * 1024 * 1024

_MAX_FIELD_BYTES = 200
_UPLOAD_TIMEOUT_S = 15 * 60
"""Limits how long one upload can block others."""
PATH = "/admin/stock/import"
T = TypeVar("T")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the inventory import routes."""
    page = _ImportPage(admin)
    yield admin.page_route(PATH, page.show, GetLastImport)
    yield admin.upload_route(PATH, page.upload_file, BeginImport)
    yield admin.form_route(f"{PATH}/continue", page.continue_import, ContinueImport)
    yield admin.form_route(f"{PATH}/undo", page.undo_import, UndoImport)


class _ImportPage:
    def __init__(self, admin: AdminAuth) -> None:
        self._admin = admin
        self._lock = asyncio.Lock()  # a double submit must not delete the first request's file

    @cached_property
    def _editor(self) -> GridEditor:
        return GridEditor(self._admin.node.context.data_dir, ProductTarget.name)

    async def show(self, request: web.Request) -> web.StreamResponse:
        """Show the draft with all its rows checked, or else the upload form."""
        target = await self._create_target(request.query)
        async with self._lock:
            draft = await asyncio.to_thread(self._editor.load, target)
        return await self._render(request, target, draft)

    async def upload_file(self, request: web.Request) -> web.StreamResponse:
        """Import an uploaded file, or show it in the grid."""
        async with self._lock:
            try:
                async with asyncio.timeout(_UPLOAD_TIMEOUT_S):
                    file, form = await _receive_upload(request, self._admin.get_session_token(request), self._editor)
                target = await self._create_target(form)
                draft = await asyncio.to_thread(self._editor.start, target, file)
            except (InvalidInputError, UnreadableFileError, TimeoutError) as error:
                await asyncio.to_thread(self._editor.discard)
                reason = (
                    error
                    if isinstance(error, TranslatableError)
                    else InvalidInputError("Please upload the file again.")
                )
                return await self._render(request, await self._create_target({}), error=reason)
            # Another program's export rarely states its currency and tax basis.
            is_assumed = draft.table is not None and (
                has_vendor_format(draft.table) or await asyncio.to_thread(target.assumes_currency, draft.table)
            )
            if draft.needs_review or (is_assumed and not target.options.dry_run):
                return await self._render(request, target, draft, is_quick=True)
            return await self._import(request, target, draft, confirmed=None)

    async def continue_import(self, request: web.Request, form: Form) -> web.StreamResponse:
        """Correct, preview, import or discard the draft."""
        target = await self._create_target(form)
        async with self._lock:
            try:
                draft = await asyncio.to_thread(self._editor.correct, target, form)
            except TranslatableError as error:
                current = await asyncio.to_thread(self._editor.load, target)
                return await self._render(request, target, current, error=error, is_quick=True)
            if "discard" in form:
                await asyncio.to_thread(self._editor.discard)
                return see_other(PATH)
            if "correct" in form or draft.version != form["file"]:
                return await self._render(request, target, draft, is_quick=True)
            return await self._import(request, target, draft, form.get("confirmed", "").split())

    async def undo_import(self, request: web.Request, form: Form) -> web.StreamResponse:
        """Undo the import that the page showed as the last one."""
        shown_ms = form.get("imported_at_ms", "")
        imported_at_ms = int(shown_ms) if shown_ms.isdecimal() and len(shown_ms) < 16 else 0
        target = await self._create_target({})
        try:
            await self._run_locked(request, lambda execute: runner.undo_import(execute, imported_at_ms))
        except NodeError as error:
            return await self._render(request, target, error=NodeError(error.message, status=409))
        return await self._render(request, target, is_undone=True)

    async def _create_target(self, form: Mapping[str, str]) -> ProductTarget:
        context = self._admin.node.context
        options = ImportOptions(
            context.config.currency,
            keep_going=form.get("skip_bad_rows") == "1",
            is_complete=form.get("complete") == "1",
            dry_run=form.get("preview") == "1",
            allow_free=form.get("allow_free") == "1",
            has_grid=True,
        )
        country = await self._admin.node.read(get_shop_country, context)
        return ProductTarget(context.data_dir, options, country, context.env.now_ms())

    async def _import(
        self, request: web.Request, target: ProductTarget, draft: Draft, confirmed: list[str] | None
    ) -> web.Response:
        """Import the draft unless it raises new questions. `confirmed` is None if the seller has not seen it yet."""

        def confirm(outcome: ImportOutcome) -> bool:
            return set(map(_hash_question, outcome.questions)) <= set(confirmed or ())

        def run(execute: runner.RpcExecutor) -> ImportOutcome:
            data_dir = self._admin.node.context.data_dir
            table = None if confirmed is None else draft.table
            return runner.run_import(execute, data_dir, draft.file, target.options, confirm, table=table)

        try:
            outcome = await self._run_locked(request, run)
        except (NodeError, UnreadableFileError) as error:
            if draft.table is None:
                await asyncio.to_thread(self._editor.discard)
            return await self._render(request, target, draft if draft.table else None, error=error, is_quick=True)
        if outcome.is_imported:
            await asyncio.to_thread(self._editor.discard)
        return await self._render(request, target, None if outcome.is_imported else draft, outcome)

    async def _run_locked(self, request: web.Request, work: Callable[[runner.RpcExecutor], T]) -> T:
        """Run `work` in a thread with the import lock, which it keeps to the end even if the request is canceled."""
        loop = asyncio.get_running_loop()

        def execute(operation: RpcRequest[ResultT]) -> ResultT:
            return asyncio.run_coroutine_threadsafe(self._admin.execute(request, operation), loop).result()

        def run() -> T:
            with import_pipeline.acquire_import_lock(self._admin.node.context.data_dir):
                return work(execute)

        return await asyncio.to_thread(run)

    async def _render(
        self,
        request: web.Request,
        target: ProductTarget,
        draft: Draft | None = None,
        outcome: ImportOutcome | None = None,
        *,
        error: TranslatableError | None = None,
        is_quick: bool = False,
        is_undone: bool = False,
    ) -> web.Response:
        grid = await asyncio.to_thread(
            build_view, self._editor, target, draft, request.query.get("grid_page", ""), is_quick=is_quick
        )
        questions = outcome.questions if outcome and draft else []
        # For a familiar layout, the import's own questions also say what is different this time.
        if grid and draft and not (outcome and draft.is_familiar):
            questions = grid.findings.questions + (outcome.preview.warnings if outcome and outcome.preview else [])
        values: Json = {
            "draft": draft,
            "grid": grid,
            "outcome": outcome,
            "options": target.options,
            "questions": questions,
            "confirmation": " ".join(map(_hash_question, questions)),
            "errors": FormErrors.of(error) if error else {},
            "undone": is_undone,
            "last_import": await self._admin.execute(request, GetLastImport()),
        }
        status = getattr(error, "status", 400) if error else 200
        return await self._admin.render_page(request, "admin/inventory_import.html", values, status=status)


def _hash_question(question: Message) -> str:
    """Identify a question, so that a confirmation counts only for those that the seller has seen."""
    return hashlib.sha256(str(question).encode(errors="replace")).hexdigest()[:16]


async def _receive_upload(request: web.Request, session_token: str, editor: GridEditor) -> tuple[Path, dict[str, str]]:
    """Save the uploaded file and return its path and the other form fields.

    The CSRF token must precede the file, so a forged upload is never written to disk.
    """
    form: dict[str, str] = {}
    file: Path | None = None
    if not request.content_type.startswith("multipart/"):
        raise InvalidInputError("Choose a file first.")
    body = MultipartBody(request, 2 * MAX_FILE_BYTES, MAX_FORM_FIELDS)
    while (part := await body.next_part()) is not None:
        if part.name != "file":
            form[part.name or ""] = (await body.read_part(_MAX_FIELD_BYTES)).decode(errors="replace")
            continue
        csrf.check_csrf_token(session_token, form)
        if not part.filename:
            break
        file = await asyncio.to_thread(editor.prepare_upload, part.filename)
        size = 0
        with file.open("wb") as output:
            while data := await body.read_chunk():
                size += len(data)
                if size > MAX_FILE_BYTES:
                    raise InvalidInputError("This file is too large to upload. Import it with `coopnode stock import`.")
                output.write(data)
    csrf.check_csrf_token(session_token, form)
    if file is None:
        raise InvalidInputError("Choose a file first.")
    return file, form
