"""Admin pages for requests for quotation and their responses.

A request is either posted for all members, or sent to chosen sellers who answer with prices. Responses are visible only
to the requester and the responder.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec import structs

from coopnode.catalog.queries import CatalogReader
from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms.rpc_schemas import AcceptRfqResponses, CreateRoom, ListRfqResponses, RespondToRfq
from coopnode.modules.rfqs import forms as rfq_forms
from coopnode.modules.rfqs import operations as quote_operations
from coopnode.modules.rfqs import requests
from coopnode.modules.rfqs import responses as rfq_responses
from coopnode.modules.rfqs.requests import MEMBER_ACCOUNT
from coopnode.modules.rfqs.rpc_schemas import CloseRfq
from coopnode.modules.shopping.rpc_schemas import AddRfq, RemoveRfq
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.sales.orders import loading, offers
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other

_ = i18n._
PATH = "/admin/rfqs"
QUOTES_PATH, ANSWER_PATH = f"{PATH}/quotes", "/admin/orders/{order}/quote"
ROOMS_PATH = "/admin/rooms"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for requests for quotation."""

    async def show_responses(request: web.Request) -> web.StreamResponse:
        """Show the responses to requests for quotation that the member has received and sent."""

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return structs.asdict(rfq_responses.list_rfq_responses(tx, admin.node.context, ListRfqResponses()))

        return await admin.render_page(request, "admin/rfq_responses.html", build)

    async def publish_rfq(request: web.Request, form: Form) -> web.StreamResponse:
        """Publish a request for quotation to all members."""
        days = form.get("days", "").strip() or "30"
        if not (days.isascii() and days.isdigit() and len(days) < 5):
            raise InvalidInputError("Enter the number of days as a whole number, such as 30.")
        fields = {name: form.get(name, "") for name in ("item", "description", "purpose", "location", "budget", "kind")}
        await admin.execute(request, AddRfq(days=int(days), **fields))
        return see_other("/rfqs", done="rfq_published")

    async def withdraw_rfq(request: web.Request, form: Form) -> web.StreamResponse:
        """Withdraw a request for quotation."""
        await admin.execute(request, RemoveRfq(form.get("rfq", "")))
        return see_other("/rfqs", done="gone")

    async def respond_to_rfq(request: web.Request, form: Form) -> web.StreamResponse:
        """Respond to another member's request for quotation."""
        await admin.execute(
            request,
            RespondToRfq(
                member=form.get("member", ""),
                rfq=form.get("rfq", ""),
                text=form.get("text", ""),
                kind=form.get("kind", ""),
                skus=form.get("skus", "").splitlines(),
            ),
        )
        return see_other("/rfqs", done="response_sent")

    async def accept_responses(request: web.Request, form: Form) -> web.StreamResponse:
        """Open a goal room with the sellers whose responses to a request for quotation were selected."""
        room = await admin.execute(
            request, AcceptRfqResponses(form.get("responses", "").split(), form.get("title", ""))
        )
        return see_other(f"{ROOMS_PATH}/{room.room}")

    async def request_help(request: web.Request, form: Form) -> web.StreamResponse:
        """Open a goal room with a member who has offered help."""
        goal = {"goal": form["goal"]} if form.get("goal", "").strip() else None
        room = await admin.execute(request, CreateRoom(form.get("title", ""), [form.get("member", "")], goal))
        return see_other(f"{ROOMS_PATH}/{room.room}")

    yield admin.page_route(PATH, show_responses, ListRfqResponses)
    yield admin.form_route(PATH, publish_rfq, AddRfq)
    yield admin.form_route(f"{PATH}/remove", withdraw_rfq, RemoveRfq)
    yield admin.form_route(f"{PATH}/respond", respond_to_rfq, RespondToRfq)
    yield admin.form_route(f"{PATH}/accept", accept_responses, AcceptRfqResponses)
    yield admin.form_route(f"{PATH}/help", request_help, CreateRoom)
    yield from _create_buyer_routes(admin)
    yield from _create_seller_routes(admin)


def _create_buyer_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def show_quotes(
        request: web.Request, form: Form | None = None, errors: FormErrors | None = None
    ) -> web.StreamResponse:
        """Compare the quotes for one request, or list the requests with a form for a new one."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            mailbox = MessageBox(tx, admin.node.context)
            if "id" in request.match_info:
                return {"rfq": requests.load_rfq(mailbox, MEMBER_ACCOUNT, request.match_info["id"])}
            listed = {"rfqs": requests.list_rfqs(mailbox, MEMBER_ACCOUNT), "sellers": rfq_forms.list_sellers(catalog)}
            return {"rfq": None, "form": form or {}, "errors": errors or {}, **listed}

        return await admin.render_page(request, "admin/rfq_quotes.html", build, status=400 if errors else 200)

    async def send_rfq(request: web.Request, form: Form) -> web.StreamResponse:
        """Ask the chosen sellers for prices."""
        try:
            rfq = await admin.execute(request, rfq_forms.parse_request(form))
        except NodeError as error:
            return await show_quotes(request, form, FormErrors({"": error.message}))
        return see_other(f"{QUOTES_PATH}/{rfq.id}")

    async def close_rfq(request: web.Request, form: Form) -> web.StreamResponse:
        """Close a request to chosen sellers."""
        await admin.execute(request, CloseRfq(form.get("rfq", "")))
        return see_other(QUOTES_PATH)

    yield admin.page_route(QUOTES_PATH, show_quotes, Permission.PURCHASING_READ)
    yield admin.page_route(f"{QUOTES_PATH}/{{id}}", show_quotes, Permission.PURCHASING_READ)
    yield admin.form_route(f"{PATH}/send", send_rfq, Permission.PURCHASING_WRITE)
    yield admin.form_route(f"{PATH}/close", close_rfq, CloseRfq)


def _create_seller_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def show_answer(
        request: web.Request, form: Form | None = None, errors: FormErrors | None = None
    ) -> web.StreamResponse:
        """Show the form with which a seller quotes a request."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            context = admin.node.context
            mailbox, terms = MessageBox(tx, context), SellerTerms(tx, context, context.member_id)
            row, order = quote_operations.find_received(mailbox, request.match_info["order"])
            address = loading.load_customer_details(mailbox, order).shipping_address
            return {
                "rfq": requests.build_view(mailbox, row.thread_id, [row]),
                "customer": row.customer or catalog.get_member_name(row.member_id),
                "destination": address and f"{address.postcode} {address.city}, {address.country}",
                "form": form or rfq_forms.build_answer_form(terms, order, offers.find_offer(tx, order)),
                "errors": errors or {},
            }

        return await admin.render_page(request, "admin/rfq_answer.html", build, status=400 if errors else 200)

    async def send_quote(request: web.Request, form: Form) -> web.StreamResponse:
        """Answer a request with prices."""
        try:
            rfq = await admin.execute(request, rfq_forms.parse_answer(request.match_info["order"], form))
        except NodeError as error:
            return await show_answer(request, form, FormErrors({"": error.message}))
        return see_other(f"/admin/orders/{rfq.id}", side="seller")

    yield admin.page_route(ANSWER_PATH, show_answer, Permission.CUSTOMER_PRICES_WRITE)
    yield admin.form_route(ANSWER_PATH, send_quote, Permission.CUSTOMER_PRICES_WRITE)
