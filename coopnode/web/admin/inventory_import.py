"""Inventory upload page, with the same column mapping and report as `coopnode stock import`.

Nothing is imported if a row is invalid, unless the member chooses to skip bad rows. A file that needs column mapping or
a preview is stored until the next step, one file at a time.
"""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import aiohttp
from aiohttp import web

from coopnode.accounts.permissions import Permission
from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.common.i18n import Message, translate_message
from coopnode.common.schemas import Json
from coopnode.inventory.importers import column_mapping
from coopnode.inventory.importers import pipeline as import_pipeline
from coopnode.inventory.importers.pipeline import ImportReport
from coopnode.inventory.importers.reader import UnknownColumnsError, UnreadableFileError, has_vendor_format, open_table
from coopnode.inventory.rpc_schemas import (
    AddImportRows,
    BeginImport,
    FinishImport,
    ImportPreview,
    KeepUneditedRecords,
    PreviewImport,
)
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware import csrf

MAX_FILE_BYTES = 100 * 1024 * 1024
_CHUNK_BYTES = 256 * 1024
_MAX_FIELD_BYTES = 200
_UPLOAD_TIMEOUT_S = 15 * 60
"""Limits how long one upload can block others."""
_DEFAULT_CONTEXT: Json = {
    "report": None,
    "error_message": "",
    "imported": False,
    "preview": None,
    "columns": None,
    "file": "",
}


@dataclass(frozen=True, slots=True)
class UploadOptions:
    """Whether to only preview an import, and whether to skip invalid rows."""

    preview: bool
    skip_bad_rows: bool

    @classmethod
    def from_form(cls, form: Form) -> UploadOptions:
        """Read the import options from the upload form."""
        return cls(form.get("preview") == "1", form.get("skip_bad_rows") == "1")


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
        fields = {"fields": column_mapping.FIELD_LABELS}
        return await admin.render_page(
            request, "admin/inventory_import.html", lambda *_: _DEFAULT_CONTEXT | fields | values, status=status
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
                    request, {"error_message": translate_message(error) or i18n._("Please upload the file again.")}, 400
                )
            return await process_file(request, file, UploadOptions.from_form(form))

    async def continue_import(request: web.Request, form: Form) -> web.StreamResponse:
        """Continue an inventory import with the previously uploaded file and the submitted column mapping."""
        async with import_lock:
            return await continue_locked(request, form)

    async def continue_locked(request: web.Request, form: Form) -> web.StreamResponse:
        file = next(iter(get_upload_dir().glob("*")), None)
        if file is None or file.name != form.get("file"):
            return await render(request, {"error_message": i18n._("Please upload the file again.")}, 400)
        if "column-0" in form:
            try:
                await asyncio.to_thread(_save_column_mapping, admin, file, form)
            except ParseError as error:
                error_message = Message("{reason:sentence}", reason=error).translate()
                return await render(
                    request,
                    {**await asyncio.to_thread(_get_column_mapping, admin, file), "error_message": error_message},
                    400,
                )
        return await process_file(request, file, UploadOptions.from_form(form))

    async def process_file(request: web.Request, file: Path, options: UploadOptions) -> web.StreamResponse:
        report = ImportReport()
        values: Json = {"report": report, "file": file.name}
        try:
            values["imported"], values["preview"] = await run_import(file, report, options)
            if options.preview:
                values |= await asyncio.to_thread(_get_column_mapping, admin, file)
        except UnknownColumnsError:
            return await render(request, await asyncio.to_thread(_get_column_mapping, admin, file))
        except (InvalidInputError, UnreadableFileError) as error:
            await asyncio.to_thread(_remove_upload_dir, get_upload_dir())
            return await render(request, {"error_message": translate_message(error)}, 400)
        if values["imported"]:
            await asyncio.to_thread(_remove_upload_dir, get_upload_dir())
        return await render(request, values)

    async def run_import(file: Path, report: ImportReport, options: UploadOptions) -> tuple[bool, ImportPreview | None]:
        """Import an inventory file. Return whether it was applied and, for a preview, what would change."""
        with import_pipeline.acquire_import_lock(node.context.data_dir):
            await node.execute(BeginImport())
            try:
                updated_at_ms, currency = node.context.env.now_ms(), node.context.config.currency
                saved_mappings = await asyncio.to_thread(import_pipeline.load_column_mappings, node.context.data_dir)
                records = await asyncio.to_thread(
                    import_pipeline.read_records,
                    file,
                    "auto",
                    currency,
                    report,
                    updated_at_ms,
                    lookup_mapping=saved_mappings,
                )
                batches = import_pipeline.batch_records(records)
                while batch := await asyncio.to_thread(next, batches, None):
                    if options.skip_bad_rows or not report.invalid:
                        await node.execute(AddImportRows(batch))
                lossy_format = await asyncio.to_thread(
                    import_pipeline.detect_lossy_format, file, lookup_mapping=saved_mappings
                )
                if lossy_format:
                    await node.execute(KeepUneditedRecords(lossy_format))
                preview = None
                if options.preview:
                    preview = await node.execute(PreviewImport())
                elif report.imported and (options.skip_bad_rows or not report.invalid):
                    await node.execute(FinishImport())
                    return True, None
            except BaseException:
                await node.execute(BeginImport())
                raise
            await node.execute(BeginImport())
            return False, preview

    yield admin.page_route("/admin/stock/import", show_upload_form, Permission.PRODUCTS_WRITE)
    yield admin.upload_route("/admin/stock/import", upload_file, Permission.PRODUCTS_WRITE)
    yield admin.form_route("/admin/stock/import/continue", continue_import, Permission.PRODUCTS_WRITE)


def _get_column_mapping(admin: AdminAuth, file: Path) -> Json:
    """Return the template context for mapping an uploaded file's columns to listing fields, with suggestions."""
    saved_mappings = import_pipeline.load_column_mappings(admin.node.context.data_dir)
    try:
        table = open_table(file, saved_mappings)
    except UnreadableFileError:
        return {"file": file.name}  # not tabular: the format defines the fields
    mapping = saved_mappings(table.names)
    if mapping is None and has_vendor_format(table):
        return {"file": file.name}
    return {"file": file.name, "columns": column_mapping.suggest_mapping(table, mapping)}


def _save_column_mapping(admin: AdminAuth, file: Path, form: Form) -> None:
    """Save the submitted column mapping. Raises ParseError if it is invalid."""
    data_dir = admin.node.context.data_dir
    table = open_table(file, import_pipeline.load_column_mappings(data_dir))
    mapping = {column: form.get(f"column-{index}", "") for index, column in enumerate(table.columns)}
    column_mapping.validate_mapping(mapping)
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
    async for part in await request.multipart():
        if not isinstance(part, aiohttp.BodyPartReader):
            continue
        if part.name != "file":
            form[part.name or ""] = (await part.read_chunk(_MAX_FIELD_BYTES)).decode(errors="replace")
            continue
        csrf.check_csrf_token(session_token, form)
        if not part.filename:
            break
        # Use only the base name (shown in the report), never a client-supplied path.
        file = upload_dir / (Path(part.filename.replace("\\", "/")).name[:100] or "stock.csv")
        size = 0
        with file.open("wb") as output:
            while data := await part.read_chunk(_CHUNK_BYTES):
                size += len(data)
                if size > MAX_FILE_BYTES:
                    raise InvalidInputError("This file is too large to upload. Import it with `coopnode stock import`.")
                output.write(data)
    csrf.check_csrf_token(session_token, form)
    if file is None:
        raise InvalidInputError("Choose a file first.")
    return file, form
