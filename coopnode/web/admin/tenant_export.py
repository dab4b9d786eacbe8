"""Self-service export that lets a tenant (a seller hosted by another member) move to their own machine.

The tenant's node asks for the archive with a response header, which the host's proxy intercepts. The archive contains
the member's keys, so a recent login is required in case a browser was left open or stolen.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.accounts.permissions import Permission
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.node.hosting import archive_encryption
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware import admin_sessions

MOVE_PATH = "/admin/move"
HOST_COMMAND_HEADER = "Coopnode-Host-Command"
"""Response header that carries a command to the host, which strips it: `EXPORT_COMMAND` and a code, or
`CLOSE_COMMAND`.
"""
EXPORT_COMMAND, CLOSE_COMMAND = "export", "close"
RECENT_LOGIN_MS = 15 * admin_sessions.MINUTE_MS


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes that let a hosted seller export their data and move to another machine."""
    node = admin.node

    def is_recent_login(tx: Transaction, token: str) -> bool:
        now_ms = node.context.env.now_ms()
        session = admin_sessions.find_session(tx, token, now_ms)
        return session is not None and now_ms - session.created_at_ms < RECENT_LOGIN_MS

    def require_tenant() -> None:
        if not node.context.config.hosting_url:
            raise NotFoundError(
                "This node is not hosted by another member. To move it, follow the how-to guide in the documentation."
            )

    async def show_export(request: web.Request) -> web.StreamResponse:
        """Show a hosted seller's export page, with a newly generated code that will encrypt the archive."""
        require_tenant()
        code = archive_encryption.format_code(node.context.env.random_bytes(archive_encryption.CODE_BYTES))

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {"code": code, "is_recent_login": is_recent_login(tx, admin.get_session_token(request))}

        return await admin.render_page(request, "admin/tenant_export.html", build)

    async def request_export(request: web.Request, form: Form) -> web.StreamResponse:
        """Ask the hosting node to send this hosted seller's export archive as a download. Requires a recent login."""
        require_tenant()
        code = archive_encryption.format_code(archive_encryption.parse_code(form.get("code", "")))
        if not await node.read(is_recent_login, admin.get_session_token(request)):
            raise NodeError(
                "The export contains your keys. For security, log out and log in again first.",
                status=403,
                code="login_required",
            )
        return web.Response(status=204, headers={HOST_COMMAND_HEADER: f"{EXPORT_COMMAND} {code}"})

    async def close_tenant(_request: web.Request, _form: Form) -> web.StreamResponse:
        """Tell the hosting node that this hosted seller has moved elsewhere, so that it stops their node for good."""
        require_tenant()
        return web.Response(status=204, headers={HOST_COMMAND_HEADER: CLOSE_COMMAND})

    yield admin.page_route(MOVE_PATH, show_export, Permission.SECURITY_WRITE)
    yield admin.form_route(MOVE_PATH, request_export, Permission.SECURITY_WRITE, fresh=True)
    yield admin.form_route(f"{MOVE_PATH}/close", close_tenant, Permission.SECURITY_WRITE, fresh=True)
