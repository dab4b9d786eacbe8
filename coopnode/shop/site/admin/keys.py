"""Admin page for the member's keys: status, rotation, encryption on disk and the recovery sheet."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from datetime import UTC, datetime

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.node.governance.members.rpc_schemas import (
    GetKey,
    GetRecoverySheet,
    ReplaceRecoverySheet,
    RotateKey,
    SetKeyPassphrase,
)
from coopnode.node.server.headers import download_response
from coopnode.node.state import keystore
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/keys"
_KEY_ROTATED = flash("key_rotated", "The signing key has been replaced.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the key management routes."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show whether the co-op accepts this node's key."""
        return {
            "key": await admin.execute(request, GetKey()),
            "is_encrypted": await asyncio.to_thread(keystore.is_encrypted, node.context.data_dir.keys),
            "new_recovery_key": "",
            "is_sheet_lost": False,
            "form": {},  # every field is a secret
        }

    async def rotate_key(request: web.Request, form: Form) -> web.StreamResponse:
        """Switch to a new signing key. If the recovery key is given, show the one that replaces it."""
        recovery_key = form.get("recovery_key", "").strip() or None
        rotated = await admin.execute(request, RotateKey(recovery_key, form.get("passphrase") or None))
        if rotated.recovery_key:
            token = await admin.resume_session(request)
            response = await page.render(request, new_recovery_key=rotated.recovery_key)
            return admin.set_session_cookie(request, response, token)
        return see_other(PATH, done=_KEY_ROTATED)

    async def replace_sheet(request: web.Request, form: Form) -> web.StreamResponse:
        """Ask for a new recovery sheet in place of a lost one, and show its key."""
        node.context.require_coop()  # Without one, the page with the key could not be shown.
        sheet = await admin.execute(request, ReplaceRecoverySheet(form.get("passphrase") or None))
        return await page.render(request, new_recovery_key=sheet.recovery_key, is_sheet_lost=True)

    async def set_passphrase(request: web.Request, form: Form) -> web.StreamResponse:
        """Encrypt the key file with a new passphrase, or decrypt it with `remove`."""
        new = None if form.get("remove") else form.get("new_passphrase", "")
        if new is not None and (not new or new != form.get("repeated")):
            raise InvalidInputError("Enter the same new passphrase twice.").for_field("repeated")
        await admin.execute(request, SetKeyPassphrase(form.get("passphrase") or None, new))
        return see_other(PATH, done=flash("key_file_changed", "Saved. Existing backups are not affected."))

    async def download_recovery_sheet(request: web.Request, form: Form) -> web.StreamResponse:
        """Check a recovery key and download its printable sheet."""
        from coopnode.node.governance.members.recovery_sheet import render_recovery_sheet

        errors = FormErrors()
        with errors.catch("sheet_key"):
            sheet = await admin.execute(request, GetRecoverySheet(form.get("sheet_key", "").strip()))
        if errors:
            return await page.render(request, errors=errors)
        today = f"{datetime.fromtimestamp(node.context.env.now_ms() // 1_000, UTC):%Y-%m-%d}"
        return download_response(render_recovery_sheet(sheet, today), "recovery-sheet.html", "text/html")

    page = AdminPage(admin, PATH, "admin/keys.html", load)
    yield page.route(GetKey)
    yield page.form("/rotate", rotate_key, RotateKey)
    yield page.form("/lost-sheet", replace_sheet, ReplaceRecoverySheet)
    yield page.form("/passphrase", set_passphrase, SetKeyPassphrase)
    yield admin.form_route(f"{PATH}/recovery-sheet", download_recovery_sheet, GetRecoverySheet)
