"""Inventory upload page, with the same column mapping and report as `coopnode stock import`.

Nothing is imported if a row is invalid, unless the member chooses to skip bad rows. A file that needs column mapping,
a preview or a confirmation is stored until the next step, one file at a time.
"""

from __future__ import annotations

import asyncio
import hashlib
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

from aiohttp import web

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, NodeError, ParseError
from coopnode.common.i18n import Message, translate_message
from coopnode.common.rpc import ResultT, RpcRequest
from coopnode.common.schemas import Json
from coopnode.node.server.request_bodies import MAX_FORM_FIELDS, MultipartBody
from coopnode.shop.imports import column_mapping, runner
from coopnode.shop.imports import pipeline as import_pipeline
from coopnode.shop.imports.column_suggestions import propose_mapping, suggest_mapping
from coopnode.shop.imports.formats import native_csv
from coopnode.shop.imports.reader import has_vendor_format, open_table
from coopnode.shop.imports.rpc_schemas import BeginImport, ContinueImport, GetLastImport, UndoImport
from coopnode.shop.imports.runner import ImportOptions, ImportOutcome
from coopnode.shop.imports.table_sources import UnknownColumnsError, UnreadableFileError
from coopnode.shop.site import csrf
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors

MAX_FILE_BYTES = 100 * 1024 * 1024

_MAX_FIELD_BYTES = 200
_UPLOAD_TIMEOUT_S = 15 * 60
"""Limits how long one upload can block others."""
_DEFAULT_CONTEXT: Json = {
    "outcome": None,
    "options": None,
    "columns": None,
    "file": "",
    "undone": False,
}
T = TypeVar("T")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the inventory import routes."""
    node = admin.node
    import_lock = asyncio.Lock()  # a double submit must not delete the first request's file

    def get_upload_dir() -> Path:
        """Return the directory that holds an uploaded inventory file until it is imported."""
        return node.context.data_dir.path / "import"

    async def show_upload_form(request: web.Request) -> web.StreamResponse:
        """Show the form for uploading an inventory file."""
        return await render(request, {})

    async def render(request: web.Request, values: Json, status: int = 200) -> web.Response:
        fields = {"fields": column_mapping.FIELD_LABELS, "last_import": await admin.execute(request, GetLastImport())}
        return await admin.render_page(
            request, "admin/inventory_import.html", _DEFAULT_CONTEXT | fields | values, status=status
        )

    async def upload_file(request: web.Request) -> web.StreamResponse:
        """Import an uploaded file, preview it, or ask for a column mapping."""
        async with import_lock:
            await asyncio.to_thread(_reset_upload_dir, get_upload_dir())
            try:
                async with asyncio.timeout(_UPLOAD_TIMEOUT_S):
                    file, form = await _receive_upload(request, admin.get_session_token(request), get_upload_dir())
            except (InvalidInputError, UnreadableFileError, TimeoutError) as error:
                await asyncio.to_thread(_remove_upload_dir, get_upload_dir())
                return await render(
                    request,
                    {"errors": FormErrors.of(translate_message(error) or i18n._("Please upload the file again."))},
                    400,
                )
            return await process_file(request, file, form)

    async def continue_import(request: web.Request, form: Form) -> web.StreamResponse:
        """Continue an inventory import with the previously uploaded file and the submitted column mapping."""
        async with import_lock:
            return await continue_locked(request, form)

    async def continue_locked(request: web.Request, form: Form) -> web.StreamResponse:
        file = next(iter(get_upload_dir().glob("*")), None)
        if file is None or _identify_upload(file) != form.get("file"):
            return await render(request, {"errors": FormErrors.of(i18n._("Please upload the file again."))}, 400)
        if "column-0" in form:
            try:
                await asyncio.to_thread(_save_column_mapping, admin, file, form)
            except ParseError as error:
                error_message = Message("{reason:sentence}", reason=error).translate()
                values = await asyncio.to_thread(_get_column_mapping, admin, file, form)
                values |= {"file": form["file"], "options": parse_options(form), "errors": FormErrors.of(error_message)}
                return await render(request, values, 400)
        return await process_file(request, file, form)

    def parse_options(form: Form) -> ImportOptions:
        return ImportOptions(
            node.context.config.currency,
            keep_going=form.get("skip_bad_rows") == "1",
            is_complete=form.get("complete") == "1",
            dry_run=form.get("preview") == "1",
            allow_free=form.get("allow_free") == "1",
        )

    async def process_file(request: web.Request, file: Path, form: Form) -> web.StreamResponse:
        data_dir = node.context.data_dir
        options = parse_options(form)

        def confirm(outcome: ImportOutcome) -> bool:
            return form.get("confirmed") == _hash_questions(outcome)

        values: Json = {"file": _identify_upload(file), "options": options}
        try:
            outcome = await run_locked(
                request, lambda execute: runner.run_import(execute, data_dir, file, options, confirm)
            )
        except UnknownColumnsError:
            return await render(request, values | await asyncio.to_thread(_get_column_mapping, admin, file))
        except (NodeError, UnreadableFileError) as error:
            await asyncio.to_thread(_remove_upload_dir, get_upload_dir())
            status = error.status if isinstance(error, NodeError) else 400
            return await render(request, {"errors": FormErrors.of(error)}, status)
        if outcome.is_imported:
            await asyncio.to_thread(_remove_upload_dir, get_upload_dir())
        elif options.dry_run or outcome.questions:
            values |= await asyncio.to_thread(_get_column_mapping, admin, file)
        return await render(request, values | {"outcome": outcome, "confirmation": _hash_questions(outcome)})

    async def undo_import(request: web.Request, form: Form) -> web.StreamResponse:
        """Undo the import that the page showed as the last one."""
        shown_ms = form.get("imported_at_ms", "")
        imported_at_ms = int(shown_ms) if shown_ms.isdecimal() and len(shown_ms) < 16 else 0
        try:
            await run_locked(request, lambda execute: runner.undo_import(execute, imported_at_ms))
        except NodeError as error:
            return await render(request, {"errors": FormErrors.of(error)}, 409)
        return await render(request, {"undone": True})

    async def run_locked(request: web.Request, work: Callable[[runner.RpcExecutor], T]) -> T:
        """Run `work` in a thread with the import lock, which it keeps to the end even if the request is canceled."""
        loop = asyncio.get_running_loop()

        def execute(operation: RpcRequest[ResultT]) -> ResultT:
            return asyncio.run_coroutine_threadsafe(admin.execute(request, operation), loop).result()

        def run() -> T:
            with import_pipeline.acquire_import_lock(node.context.data_dir):
                return work(execute)

        return await asyncio.to_thread(run)

    yield admin.page_route("/admin/stock/import", show_upload_form, GetLastImport)
    yield admin.upload_route("/admin/stock/import", upload_file, BeginImport)
    yield admin.form_route("/admin/stock/import/continue", continue_import, ContinueImport)
    yield admin.form_route("/admin/stock/import/undo", undo_import, UndoImport)


def _hash_questions(outcome: ImportOutcome) -> str:
    """Identify the questions, so that a confirmation counts only for those that the seller has seen."""
    return hashlib.sha256("\n".join(map(str, outcome.questions)).encode()).hexdigest()[:32]


def _identify_upload(file: Path) -> str:
    """Tell an upload from a later one with the same name, which the seller has not reviewed."""
    return str(file.stat().st_mtime_ns)


def _parse_mapping(columns: tuple[str, ...], form: Form) -> dict[str, str]:
    return {column: form.get(f"column-{index}", "") for index, column in enumerate(columns)}


def _get_column_mapping(admin: AdminAuth, file: Path, form: Form | None = None) -> Json:
    """Return the template context for mapping an uploaded file's columns to listing fields, with suggestions."""
    saved_mappings = import_pipeline.load_column_mappings(admin.node.context.data_dir)
    try:
        table = open_table(file, saved_mappings)
    except UnreadableFileError:
        return {}  # not tabular: the format defines the fields
    mapping = _parse_mapping(table.columns, form) if form else saved_mappings(table.names)
    if mapping is None and has_vendor_format(table):
        return {}
    return {"columns": suggest_mapping(table, mapping)}


def _save_column_mapping(admin: AdminAuth, file: Path, form: Form) -> None:
    """Save the submitted column mapping. Raises ParseError if it is invalid."""
    data_dir = admin.node.context.data_dir
    table = open_table(file, saved := import_pipeline.load_column_mappings(data_dir))
    mapping = _parse_mapping(table.columns, form)
    column_mapping.validate_mapping(mapping)
    is_native = native_csv.matches_format(table.names) and mapping == column_mapping.get_native_mapping(table)
    if saved(table.names) or not is_native or propose_mapping(table):  # else it would be a new layout
        import_pipeline.save_column_mapping(data_dir, table.columns, mapping)


def _remove_upload_dir(upload_dir: Path) -> None:
    shutil.rmtree(upload_dir, ignore_errors=True)


def _reset_upload_dir(upload_dir: Path) -> None:
    """Delete the previous upload and recreate the directory."""
    _remove_upload_dir(upload_dir)
    upload_dir.mkdir(mode=0o700)


async def _receive_upload(request: web.Request, session_token: str, upload_dir: Path) -> tuple[Path, dict[str, str]]:
    """Save the uploaded file in `upload_dir` and return its path and the other form fields.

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
        # Use only the base name (shown in the report), never a client-supplied path.
        file = upload_dir / (Path(part.filename.replace("\\", "/")).name[:100] or "stock.csv")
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
