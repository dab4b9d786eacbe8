"""Admin page for the member's keys: status, rotation, encryption on disk and the recovery sheet."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from datetime import UTC, datetime

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.permissions import Permission
from coopnode.core import keystore
from coopnode.governance.members.rpc_schemas import GetKey, GetRecoverySheet, RotateKey, SetKeyPassphrase
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.headers import download_response

PATH = "/admin/keys"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the key management routes."""
    node = admin.node

    async def show_keys(request: web.Request) -> web.StreamResponse:
        """Show whether the co-op accepts this node's key."""
        return await render(request, FormErrors())

    async def render(request: web.Request, errors: FormErrors, new_recovery_key: str = "") -> web.StreamResponse:
        values = {
            "key": await admin.execute(request, GetKey()),
            "is_encrypted": await asyncio.to_thread(keystore.is_encrypted, node.context.data_dir.keys),
            "new_recovery_key": new_recovery_key,
            "errors": errors,
        }
        return await admin.render_page(request, "admin/keys.html", lambda *_: values, status=400 if errors else 200)

    async def rotate_key(request: web.Request, form: Form) -> web.StreamResponse:
        """Switch to a new signing key. If the recovery key is given, show the one that replaces it."""
        errors, recovery_key = FormErrors(), form.get("recovery_key", "").strip() or None
        new_key = ""
        with errors.catch():
            new_key = (
                await admin.execute(request, RotateKey(recovery_key, form.get("passphrase") or None))
            ).recovery_key or ""
        return await render(request, errors, new_key) if errors or new_key else see_other(PATH, done="key_rotated")

    async def set_passphrase(request: web.Request, form: Form) -> web.StreamResponse:
        """Encrypt the key file with a new passphrase, or decrypt it with `remove`."""
        errors, new = FormErrors(), None if form.get("remove") else form.get("new_passphrase", "")
        with errors.catch():
            if new is not None and (not new or new != form.get("repeated")):
                raise InvalidInputError("Enter the same new passphrase twice.").for_field("repeated")
            await admin.execute(request, SetKeyPassphrase(form.get("passphrase") or None, new))
        return await render(request, errors) if errors else see_other(PATH, done="key_file_changed")

    async def download_recovery_sheet(request: web.Request, form: Form) -> web.StreamResponse:
        """Check a recovery key and download its printable sheet."""
        from coopnode.governance.members.recovery_sheet import render_recovery_sheet

        errors = FormErrors()
        with errors.catch("sheet_key"):
            sheet = await admin.execute(request, GetRecoverySheet(form.get("sheet_key", "").strip()))
        if errors:
            return await render(request, errors)
        today = f"{datetime.fromtimestamp(node.context.env.now_ms() // 1_000, UTC):%Y-%m-%d}"
        return download_response(render_recovery_sheet(sheet, today), "recovery-sheet.html", "text/html")

    yield admin.page_route(PATH, show_keys, GetKey)
    yield admin.form_route(f"{PATH}/rotate", rotate_key, RotateKey)
    yield admin.form_route(f"{PATH}/passphrase", set_passphrase, SetKeyPassphrase)
    yield admin.form_route(f"{PATH}/recovery-sheet", download_recovery_sheet, Permission.SECURITY_WRITE)
