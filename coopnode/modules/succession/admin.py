"""Founding or joining a successor from the forms on /admin/continue, and the page with the predecessor's records."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.schemas import Json
from coopnode.modules.succession import handover
from coopnode.modules.succession.rpc_schemas import (
    CreateSuccessor,
    GetPredecessorFile,
    JoinSuccessor,
    ListPredecessorFiles,
)
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.members.rpc_schemas import CreateInvitation
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.server.headers import download_response
from coopnode.node.server.shutdown import SHUTDOWN_KEY
from coopnode.node.storage import Transaction
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.redirects import see_other

PATH = "/admin/successor"
INVITATION_USES = 100
INVITATION_DAYS = 30


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the successor page."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show how to continue as a successor co-op, and the records of any predecessor."""
        can_create = (await liveness.get_report(node)).offers_successor

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {
                "can_create": can_create,
                "is_moving": handover.is_handover_scheduled(tx),
                "is_admitted": node.context.is_member,
                "records": [path for path in tx.predecessors.list_paths() if path.endswith((".html", ".csv"))],
                "invitation": "",
            }

        return build

    async def move(request: web.Request, form: Form) -> web.StreamResponse:
        """Found a successor, or join the one in `invitation`, and restart the node."""
        if form.get("confirm") != "1":
            raise InvalidInputError("Confirm that you want to leave this co-op.")
        if "invitation" in form:
            await admin.execute(request, JoinSuccessor(form["invitation"].strip()))
        elif (await liveness.get_report(node)).offers_successor:
            await admin.execute(request, CreateSuccessor(form.get("name", "")))
        else:
            raise NodeError("Enough members remain, so the co-op needs no successor.")
        if shutdown := request.config_dict.get(SHUTDOWN_KEY):
            shutdown.restart()
        return see_other(PATH)

    async def invite(request: web.Request, _form: Form) -> web.StreamResponse:
        """Show a new invitation for the other members of the predecessor."""
        urls = node.relay_client.get_invitation_urls() or await node.reachability.get_invitation_urls()
        created = await admin.execute(
            request, CreateInvitation(uses=INVITATION_USES, days=INVITATION_DAYS, endpoints=urls)
        )
        return await page.render(request, invitation=created.invitation)

    async def download_record(request: web.Request) -> web.StreamResponse:
        """Download one of the predecessor's records."""
        path = request.query.get("path", "")
        record = await admin.execute(request, GetPredecessorFile(path))
        return download_response(record.data, path.replace("/", "-"), "application/octet-stream")

    page = AdminPage(admin, PATH, "admin/successor.html", load)
    yield page.route(ListPredecessorFiles)
    yield page.form("", move, CreateSuccessor(name=""))
    yield admin.form_route(f"{PATH}/invite", invite, CreateInvitation)
    yield admin.page_route(f"{PATH}/record", download_record, GetPredecessorFile)
