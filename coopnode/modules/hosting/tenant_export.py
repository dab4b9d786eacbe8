"""Self-service export that lets a tenant (a seller hosted by another member) move to their own machine.

The tenant's node asks for the archive with a response header, which the host's proxy intercepts. The archive contains
the member's keys, so fresh authentication is required in case a browser was left open or stolen.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.modules.hosting.web_operations import CloseTenant, RequestTenantExport, ShowTenantExport
from coopnode.node.runtime.archives import archive_encryption
from coopnode.shop.site.admin.auth import AdminAuth, Form

MOVE_PATH = "/admin/move"
HOST_COMMAND_HEADER = "Coopnode-Host-Command"
"""Response header that carries a command to the host, which strips it: `EXPORT_COMMAND` and a code, or
`CLOSE_COMMAND`.
"""
EXPORT_COMMAND = "export"
CLOSE_COMMAND = "close"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes that let a hosted seller export their data and move to another machine."""
    node = admin.node

    def require_tenant() -> None:
        if not node.context.config.hosting_url:
            raise NotFoundError(
                "This node is not hosted by another member. To move it, follow the how-to guide in the documentation."
            )

    async def show_export(request: web.Request) -> web.StreamResponse:
        """Show a hosted seller's export page, with a newly generated code that will encrypt the archive."""
        require_tenant()
        code = archive_encryption.format_code(node.context.env.random_bytes(archive_encryption.CODE_BYTES))
        return await admin.render_page(request, "admin/tenant_export.html", {"code": code})

    async def request_export(_request: web.Request, form: Form) -> web.StreamResponse:
        """Ask the hosting node to send this hosted seller's export archive as a download."""
        require_tenant()
        code = archive_encryption.format_code(archive_encryption.parse_code(form.get("code", "")))
        return web.Response(status=204, headers={HOST_COMMAND_HEADER: f"{EXPORT_COMMAND} {code}"})

    async def close_tenant(_request: web.Request, _form: Form) -> web.StreamResponse:
        """Tell the hosting node that this hosted seller has moved elsewhere, so that it stops their node for good."""
        require_tenant()
        return web.Response(status=204, headers={HOST_COMMAND_HEADER: CLOSE_COMMAND})

    yield admin.page_route(MOVE_PATH, show_export, ShowTenantExport)
    yield admin.form_route(MOVE_PATH, request_export, RequestTenantExport)
    yield admin.form_route(f"{MOVE_PATH}/close", close_tenant, CloseTenant)
