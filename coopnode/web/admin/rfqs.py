"""Admin pages for requests for quotation and their responses.

Requests are public, while responses are visible only to the requester and the responder.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec import structs

from coopnode.accounts.permissions import Permission
from coopnode.catalog.queries import CatalogReader
from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.goal_rooms import rfq_responses
from coopnode.goal_rooms.rpc_schemas import AcceptRfqResponses, ListRfqResponses, RespondToRfq, SendPrivateRfq
from coopnode.shopping.rpc_schemas import AddRfq, RemoveRfq
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

_ = i18n._
PATH = "/admin/rfqs"
ROOMS_PATH = "/admin/rooms"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for requests for quotation."""

    async def show_responses(request: web.Request) -> web.StreamResponse:
        """Show the responses to requests for quotation that the member has received and sent."""

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return structs.asdict(rfq_responses.list_rfq_responses(tx, admin.node.context, ListRfqResponses()))

        return await admin.render_page(request, "admin/rfq_responses.html", build)

    async def publish_rfq(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Publish a request for quotation to all members."""
        days = form.get("days", "").strip() or "30"
        if not (days.isascii() and days.isdigit() and len(days) < 5):
            raise InvalidInputError("Enter the number of days as a whole number, such as 30.")
        fields = {name: form.get(name, "") for name in ("item", "description", "purpose", "location", "budget", "kind")}
        await admin.node.execute(AddRfq(days=int(days), **fields))
        return see_other("/rfqs", done="rfq_published")

    async def withdraw_rfq(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Withdraw a request for quotation."""
        await admin.node.execute(RemoveRfq(form.get("rfq", "")))
        return see_other("/rfqs", done="gone")

    async def respond_to_rfq(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Respond to another member's request for quotation."""
        await admin.node.execute(
            RespondToRfq(
                member=form.get("member", ""),
                rfq=form.get("rfq", ""),
                text=form.get("text", ""),
                kind=form.get("kind", ""),
                skus=form.get("skus", "").splitlines(),
            )
        )
        return see_other("/rfqs", done="response_sent")

    async def accept_responses(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Open a goal room with the sellers whose responses to a request for quotation were selected."""
        room = await admin.node.execute(AcceptRfqResponses(form.get("responses", "").split(), form.get("title", "")))
        return see_other(f"{ROOMS_PATH}/{room.room}")

    async def send_private_rfq(_unused: web.Request, form: Form) -> web.StreamResponse:
        """Send a request for quotation only to the members listed in the form, one per line."""
        members = [line for line in form.get("members", "").splitlines() if line.strip()]
        goal = {"goal": form["goal"]} if form.get("goal", "").strip() else None
        request = SendPrivateRfq(members, form.get("title", ""), goal, separate=bool(form.get("separate")))
        rooms = (await admin.node.execute(request)).rooms
        return see_other(f"{ROOMS_PATH}/{rooms[0].room}" if len(rooms) == 1 else ROOMS_PATH)

    yield admin.page_route(PATH, show_responses, Permission.PURCHASING_READ)
    yield admin.form_route(PATH, publish_rfq, Permission.PURCHASING_WRITE)
    yield admin.form_route(f"{PATH}/remove", withdraw_rfq, Permission.PURCHASING_WRITE)
    yield admin.form_route(f"{PATH}/respond", respond_to_rfq, Permission.PURCHASING_WRITE)
    yield admin.form_route(f"{PATH}/accept", accept_responses, Permission.PURCHASING_WRITE)
    yield admin.form_route(f"{PATH}/send", send_private_rfq, Permission.PURCHASING_WRITE)
