"""Admin pages for requests for quotation and their responses.

Requests are public, while responses are visible only to the member.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.node.registry import require_operation
from coopnode.shopping.rpc_schemas import AddRfq, RemoveRfq
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form, see_other

_ = i18n._
PATH = "/admin/rfqs"
ROOMS_PATH = "/admin/rooms"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the RFQ routes."""

    async def show_responses(request: web.Request) -> web.StreamResponse:
        """Show the responses that the member has received and sent."""

        def build(tx: Transaction, _shelf: CatalogReader) -> Json:
            return require_operation("rfq.answers").run_legacy(tx, admin.node.context)[0]

        return await admin.render_page(request, "admin/rfq_responses.html", build)

    async def publish_rfq(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Publish a request to all members."""
        days = form.get("days", "").strip() or "30"
        if not (days.isascii() and days.isdigit() and len(days) < 5):
            raise InvalidInputError("Enter the number of days as a whole number, such as 30.")
        fields = {name: form.get(name, "") for name in ("item", "description", "purpose", "location", "budget", "kind")}
        await admin.node.execute(AddRfq(days=int(days), **fields))
        return see_other("/rfqs", done="rfq_published")

    async def withdraw_rfq(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Withdraw a request."""
        await admin.node.execute(RemoveRfq(form.get("rfq", "")))
        return see_other("/rfqs", done="gone")

    async def respond_to_rfq(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Respond to another member's request."""
        fields = {name: form.get(name, "") for name in ("member", "wish", "kind", "text", "goods")}
        await admin.run_operation("rfq.answer", **fields)
        return see_other("/rfqs", done="answered")

    async def open_room(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Open a goal room with the authors of the selected responses."""
        room = await admin.run_operation(
            "rfq.meet", answers=form.get("answers", "").split(), title=form.get("title", "")
        )
        return see_other(f"{ROOMS_PATH}/{room['room']}")

    async def send_private_rfq(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Send a request only to the given members, one per line."""
        members = [line for line in form.get("members", "").splitlines() if line.strip()]
        goal = {"goal": form["goal"]} if form.get("goal", "").strip() else None
        fields = {"members": members, "title": form.get("title", ""), "goal": goal, "apart": bool(form.get("apart"))}
        rooms = (await admin.run_operation("rfq.ask", **fields))["rooms"]
        return see_other(f"{ROOMS_PATH}/{rooms[0]['room']}" if len(rooms) == 1 else ROOMS_PATH)

    yield admin.page_route(PATH, show_responses)
    yield admin.form_route(PATH, publish_rfq)
    yield admin.form_route(f"{PATH}/remove", withdraw_rfq)
    yield admin.form_route(f"{PATH}/answer", respond_to_rfq)
    yield admin.form_route(f"{PATH}/meet", open_room)
    yield admin.form_route(f"{PATH}/ask", send_private_rfq)
